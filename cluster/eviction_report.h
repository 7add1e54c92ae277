/* cluster/eviction_report.h: how a starting server tells `ringctl import --at-start` of evictions.
 *
 * The server appends a word for each evicted key to a file in memory, which ringctl inherits.
 * With a volatile policy, they share a second file, in which ringctl marks the keys that the server
 * must not evict (ringctl/aof/spared.h). */
#ifndef CLUSTER_EVICTION_REPORT_H
#define CLUSTER_EVICTION_REPORT_H

#include <xxhash.h>

#include "base/key_name.h"

#define EVICTION_REPORT_FD 3
#define SPARED_KEYS_FD     4

_Static_assert((KEY_DATABASES & (KEY_DATABASES - 1)) == 0, "a database takes the low bits");

/* NAME is the key as the store names it. */
static inline uint64_t
eviction_report(struct slice name)
{
	return (XXH3_64bits(name.ptr, name.len) & ~(uint64_t)(KEY_DATABASES - 1)) |
	    key_name_db(name);
}

static inline unsigned
eviction_report_db(uint64_t report)
{
	return (unsigned)(report % KEY_DATABASES);
}

/* A counting filter of keys, in any database. ringctl completes it before its first write. A byte has
 * SPARED_SOURCE if another key depends on one of its keys, and SPARED_LASTING for each of its keys that
 * may lose its TTL. */
enum { SPARED_SOURCE = 1, SPARED_LASTING = 2 };

struct spared_keys {
	uint8_t *counts;
	size_t size;
};

/* KEY is a client's key, or the part of it that its name has. */
static inline uint8_t *
spared_keys_count(const struct spared_keys *s, struct slice key)
{
	const size_t len = key.len < KEY_HEAD_MAX ? key.len : KEY_HEAD_MAX;

	return &s->counts[XXH3_64bits(key.ptr, len) % s->size];
}

#endif
