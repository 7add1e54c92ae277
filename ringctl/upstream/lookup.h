/* ringctl/upstream/lookup.h: reads the fingerprints of given keys, from a source or from the cluster.
 *
 * The cluster speaks the protocols of the sources, so the same fetcher serves. One thread at a time.
 */
#ifndef RINGCTL_UPSTREAM_LOOKUP_H
#define RINGCTL_UPSTREAM_LOOKUP_H

#include "ringctl/fleet.h"
#include "ringctl/upstream/fetcher.h"
#include "ringctl/upstream/fingerprint.h"

#define LOOKUP_KEYS 256u

/* The keys of one round trip. Begins zeroed. */
struct lookup {
	size_t count;
	uint64_t key_bytes, value_bytes;
	uint64_t cutoff_ms; /* as for fingerprint_init; 0: now */
	struct listed_key keys[LOOKUP_KEYS];
	struct fingerprint found[LOOKUP_KEYS];
};

bool lookup_is_full(const struct lookup *l);

/* KEY must outlive L. SIZE is what its value had before. */
void lookup_add(struct lookup *l, struct slice key, uint32_t size);

/* Fills L->found. After false, the keys that were not read are unreadable. */
bool lookup_read(struct lookup *l, struct fetcher *fetcher);

/* Returns the fingerprint of what a source has answered. */
struct fingerprint lookup_fingerprint(const struct reading *r, uint64_t cutoff_ms);

struct target_lookup;

/* Does not connect yet. FLEET must outlive the result. */
struct target_lookup *target_lookup_new(const struct fleet *fleet);
void target_lookup_free(struct target_lookup **t);

/* Reads L from DATABASE as a Redis client, or else as a memcached client, which sees flags but no
 * structures. Returns NULL, or why it failed; all later calls then fail too. */
const char *target_lookup_read(
    struct target_lookup *t, bool as_redis, unsigned database, struct lookup *l);

#endif
