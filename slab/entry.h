/* slab/entry.h: what the verbs need beyond store_enter and its like (entry.c). In all of these the
 * caller has entered, and so holds the stripe of the key.
 */
#ifndef SLAB_ENTRY_H
#define SLAB_ENTRY_H

#include "slab/state.h"

/* store_enter, but of VIEW only ITEM, REF and STRIPE are filled in. */
void entry_open(struct store *st, const struct store_key *key, struct store_entry *entry);

/* store_entry_put of a change with the number SEQNO. REPLACES is as in struct store_mutation. */
bool entry_link(struct store_entry *entry, struct store_pending *pending, uint64_t seqno,
    uint64_t version, uint8_t marks, bool replaces);

static inline bool
entry_put(struct store_entry *entry, struct store_pending *pending, uint64_t seqno,
    uint64_t version, uint8_t marks)
{
	return entry_link(entry, pending, seqno, version, marks, false);
}

/* Completes a change of a structure in place: sets its sequence number, expiry and STORE_COPY, and
 * reports it as a new item. */
void entry_restamp(
    struct store_entry *entry, uint64_t seqno, uint32_t exptime, uint16_t ms, uint8_t marks);

/* Completes a patch of a string, which becomes as HEAD and FORMER say, and reports it as a new item.
 * It has room for both. */
void entry_restore(
    struct store_entry *entry, const struct store_head *head, const struct store_former *former);

/* Whether the change of another node may be stored (write.c). If so, later numbers are above its. */
bool entry_admits(const struct store_entry *entry, const struct store_newer *newer);

/* store_entry_delete; observers are told VERSION, or the next number where that is 0. */
void entry_delete(struct store_entry *entry, uint64_t version);

/* Unlinks the item of ENTRY as an evicted one. */
void entry_evict(struct store_entry *entry);

#endif
