/* server/region/values/values.h: what share=values adds: the table of recent changes, and items in records. */
#ifndef SERVER_REGION_VALUES_VALUES_H
#define SERVER_REGION_VALUES_VALUES_H

#include "server/region/log/log.h"

/* ---------------------------------------------------------------- clients' changes; the caller has locked the stripe */

/* Logs M, a client's SET, DELETE, TOUCH or MARK in the pool in SLOT, and gives its key an entry. */
void values_observe(struct region *r, unsigned slot, const struct store_mutation *m);

/* The same for a delete that has found no item. */
void values_observe_missing(struct region *r, unsigned slot, const struct store_key *key);

/* ---------------------------------------------------------------- the horizon; any thread */

/* Call it BEFORE keys of the pool in SLOT are flushed at TIME, and again after that. */
void values_raise_horizon(struct region *r, unsigned slot, uint64_t time);

/* Any key may have changed without an entry until now. */
void values_forget_histories(struct region *r);

/* The base that a copied item needs to be stored. */
uint64_t values_horizon(struct region *r, unsigned slot);

/* ---------------------------------------------------------------- sending; the worker of the connection */

struct values_sender;

/* For the keys in RANGES, which must outlive it, by the topology_kind KIND. NULL if memory is out. */
struct values_sender *values_sender_new(
    struct worker *w, unsigned slot, const struct ring_times *ranges, uint32_t kind);
void values_sender_free(struct values_sender **s);

/* Queues ENTRY, which is no flush and is in the sender's ranges. Read no more of the log while it is full. */
void values_sender_add(struct values_sender *s, const struct region_entry *entry);
bool values_sender_is_full(const struct values_sender *s);

/* Appends records to TO for well below a millisecond, and begins none after TO has ROOM bytes. PROGRESS is the last that
 * the stream has sent. Returns whether it has more to write at once. If memory is out, TO fails. */
bool values_sender_write(
    struct values_sender *s, struct buffer *to, size_t room, uint64_t progress);

/* The earliest `logged` of the entries whose records are not written yet, or REGION_NEVER. */
uint64_t values_sender_holds(const struct values_sender *s);

/* Begins a copy, or begins it again. It waits until its stamps have reached HORIZON. The second function returns true
 * once when all its records are written. */
void values_sender_copy(struct values_sender *s, uint64_t horizon);
bool values_sender_take_copied(struct values_sender *s);

/* ---------------------------------------------------------------- receiving; the worker of the inflow */

struct values_receiver;

/* It keeps the item whose parts are arriving. NULL if memory is out. */
struct values_receiver *values_receiver_new(struct worker *w, unsigned slot);
void values_receiver_free(struct values_receiver **v);

enum values_result {
	VALUES_PART,     /* more of the item follows */
	VALUES_IGNORED,  /* nothing has changed */
	VALUES_APPLIED,  /* stored, deleted or touched */
	VALUES_CONFLICT, /* the key was deleted instead; also if its item did not fit */
	VALUES_INVALID,  /* no source writes that */
};

/* Applies RECORD, which is no flush, to its KEY. The caller is the key's primary, has been admitted to the key, and has
 * set region_is_applying. MAY_STORE is false if the gate refuses writes. */
enum values_result values_apply(struct values_receiver *v, const struct region_record *record,
    const struct store_key *key, bool may_store);

#endif
