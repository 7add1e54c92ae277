/* slab/headroom/memory_ceiling.h: memory above the limit, for writes that were accepted before.
 *
 * The limit decides whether a client may add data. A write that a primary has accepted, or that a
 * journal holds, is past that decision: refusing it would lose it. So in a pool that cannot evict
 * any item, a thread that repeats such writes may take pages up to the ceiling, whatever the limit
 * and the pool's max are.
 *
 *	0                          limit                       ceiling
 *	<------ clients' writes ----->
 *	<------ replication, resyncs and loads ------------------>
 *
 * A pool above its limit keeps its items and counts as full. The write reserve (write_reserve.h)
 * comes on top of what the store holds, so removals work even at the ceiling. Maintenance returns
 * the pages above the limit to the system as they become free.
 *
 * If store_options.memory_ceiling is set, the ceiling begins when a pool first keeps items, and then
 * stays. Any thread that has joined the store may call the functions, with no lock held unless
 * noted. */
#ifndef SLAB_HEADROOM_MEMORY_CEILING_H
#define SLAB_HEADROOM_MEMORY_CEILING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "slab/store_options.h"

struct item;
struct quota_table;
struct slab_class;
struct store;

/* Whether the writes of this thread were accepted before. */
extern _Thread_local bool memory_ceiling_applies;

/* The highest ceiling for which a store with LIMIT needs no more addresses than without one. */
uint64_t memory_ceiling_mappable(uint64_t limit);

bool memory_ceiling_exists(const struct store *st);

/* Whether the policy of some pool forbids evicting some or all of its items. Any lock may be held. */
bool store_keeps_items(const struct store *st);

/* The same for a store that would have TABLE, and the policy EVICTION for pools without their own. */
bool store_would_keep_items(const struct quota_table *table, enum store_eviction eviction);

/* In bytes. It is never below the limit. Any lock may be held. */
uint64_t memory_ceiling(const struct store *st);

/* Whether a page is left below the ceiling. Any lock may be held. */
bool memory_ceiling_has_room(const struct store *st);

/* Whether a pool holds more than its limit and the reserve that is in use. */
bool memory_ceiling_is_in_use(const struct store *st);

/* A replica keeps a value until its replacement is complete. If the items that are never evicted
 * leave too little room for a second copy of the largest item, or less than MARGIN bytes, returns a
 * bit for each of their slots, and otherwise 0. One thread calls it, several times a second. */
uint32_t memory_ceiling_cramped_slots(struct store *st, uint64_t margin);

/* The bytes of the chunks whose items may not be evicted, also in a store without a ceiling. For a
 * volatile policy, this is estimated from the share of keys without a TTL. */
uint64_t store_unevictable_bytes(const struct store *st);

/* Has the volatile policies treat an item like one without a TTL if IS_SPARED says so, until a call
 * with NULL. IS_SPARED runs under locks of the store, in any thread, also shortly after that call. */
void store_spare_keys(struct store *st, bool (*is_spared)(struct slice name));

/* While HALVES is set, a key may take only half of its pool, as in a store without a ceiling. */
void memory_ceiling_halve_keys(struct store *st, bool halves);

/* Whether the ceiling, and not the limit, bounds the size of a key in every pool. */
bool memory_ceiling_limits_keys(const struct store *st);

/* ---------------------------------------------------------------- in a container */

/* The pages and the tables together may take BYTES; 0 means any size. If the tables leave less than
 * the limit, the difference is charged to it (slab/budget.h). */
void store_room_set(struct store *st, uint64_t bytes);

/* Buffers outside the store need BYTES of that room, which are charged like the tables. A claim
 * lapses unless it is renewed within a few seconds. */
void store_room_claim(struct store *st, uint64_t bytes);

/* Returns the memory of all free pages to the system, and whether there were any. The caller may hold
 * the lock of a stripe. */
bool store_room_release(struct store *st);

/* The part of the room that pages and tables do not use, or UINT64_MAX. Any lock may be held. */
uint64_t store_room_left(const struct store *st);

/* ---------------------------------------------------------------- for slab/ */

/* Of all keys, from 0 to 1. */
double share_without_ttl(const struct store *st);

bool item_is_spared(const struct store *st, const struct item *it);

/* Sets the ceiling if it is due: in a new store, and under pages_lock after a change of policies. */
void memory_ceiling_review(struct store *st);

/* Whether this thread may exceed the limits of SLOT. Any lock may be held. */
bool memory_ceiling_covers(const struct store *st, unsigned slot);

/* The bytes to which this thread may grow a structure in SLOT. Any lock may be held. */
uint64_t memory_ceiling_key_max(const struct store *st, unsigned slot);

/* Gives C a page if memory_ceiling_covers it and one is left. */
bool memory_ceiling_take_page(struct store *st, struct slab_class *c);

/* A copy in progress has gone from BEFORE to NOW pages. They do not count against the limit, so
 * that a large copy does not stop the clients' writes. */
void memory_ceiling_count_draft(struct store *st, uint32_t before, uint32_t now);

#endif
