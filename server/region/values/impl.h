/* server/region/values/impl.h: what the files of this directory share. */
#ifndef SERVER_REGION_VALUES_IMPL_H
#define SERVER_REGION_VALUES_IMPL_H

#include "items/record.h"
#include "server/region/values/recent.h"
#include "server/region/values/values.h"

/* All fields are atomic. */
struct region_values {
	struct recent_changes *table; /* NULL until a pool shares values, or if memory is out */
	struct values_pool {
		uint64_t horizon;    /* of flushes and takeovers */
		uint64_t void_until; /* entries up to this time count as dropped */
		uint64_t author;
	} pools[QUOTA_SLOTS];
	uint64_t authors; /* the last one that was given */
	uint64_t lost;    /* when this node last stopped being the primary of a range */

	_Alignas(
	    64) uint64_t copies_until; /* monotonic_ns: copies have used up their rate until then */
	uint64_t unshareable,
	    warned; /* items that were not sent; monotonic_ms of the last warning */
};

static inline bool
view_is_provisional(const struct store_view *view)
{
	return item_record_is_provisional(
	    &(struct item_record){.marks = view->marks, .size = view->size});
}

/* What this node knows about the past of one key. */
struct key_history {
	struct region_stamp stamp; /* of its entry; zero without one */
	uint64_t horizon;
};

static inline const struct region_stamp *
key_history_entry(const struct key_history *h)
{
	return h->stamp.time != 0 ? &h->stamp : NULL;
}

/* The history of the key with HASH in the pool in SLOT. It describes the key's item while the stripe is locked. */
struct key_history key_history_of(struct region *r, unsigned slot, uint64_t hash);

void key_history_prefetch(struct region *r, uint64_t hash);

/* Gives the key the entry STAMP. Its stripe is locked. */
void key_history_note(struct region *r, uint64_t hash, const struct region_stamp *stamp);

/* If the changes of KEY from the time FIRST to LAST were touches that found no item, returns their TTL in
 * milliseconds. Otherwise, or if that is not known any more, 0. H is the key's history, read before. */
uint64_t key_history_missed_touch(struct region *r, unsigned slot, const struct store_key *key,
    const struct key_history *h, uint64_t first, uint64_t last);

#endif
