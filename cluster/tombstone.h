/* cluster/tombstone.h: the sequence numbers of deletions, so that a node recognises an older copy of a deleted key that
 * arrives late.
 *
 * The table has a fixed size: buckets of a few entries, chosen by the hash of the key. A full bucket drops its entry
 * with the lowest number. tombstones_forgotten is the highest number that was ever dropped: a key without an entry may
 * have been deleted up to that number, but not after it. So a copy with a lower number, from before nodes were
 * separated, may be that of a deleted key. Entries do not age: they stay until newer ones push them out.
 *
 * Two keys with one 64-bit hash share an entry, so the hash must depend on a secret of the process.
 */
#ifndef CLUSTER_TOMBSTONE_H
#define CLUSTER_TOMBSTONE_H

#include <stddef.h>
#include <stdint.h>

struct tombstones;

/* Makes a table of about ENTRIES entries, of 16 bytes each. NULL: memory is out. */
struct tombstones *tombstones_new(size_t entries);
void tombstones_free(struct tombstones **t);

/* tombstone_put remembers SEQNO for the key of HASH, unless it has a higher one; tombstone_find returns the number, or
 * 0 without an entry. Any thread may call both, with a stripe of the store locked or without. A find and a put that
 * belong together need the stripe of the key. */
void tombstone_put(struct tombstones *t, uint64_t hash, uint64_t seqno);
uint64_t tombstone_find(const struct tombstones *t, uint64_t hash);

/* Drops all entries; tombstones_forgotten then covers them. Any thread. */
void tombstones_clear(struct tombstones *t);

/* Fetches what the next call for HASH will touch into the cache. Any thread. */
void tombstone_prefetch(const struct tombstones *t, uint64_t hash);

/* Returns the highest number that the table has dropped; 0 = none. */
uint64_t tombstones_forgotten(const struct tombstones *t);

/* Returns how many entries the table has. */
size_t tombstones_count(const struct tombstones *t);

#endif
