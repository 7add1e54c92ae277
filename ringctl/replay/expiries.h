/* ringctl/replay/expiries.h: which keys may expire, and when, in a fixed amount of memory.
 *
 * A table has the exact deadlines of as many keys as fit, by a hash of 64 bits. A key that is pushed
 * out goes into a Bloom filter, and its deadline is unknown from then on. So an answer may say
 * "unknown" for any key, but never says "none" for a key that has a deadline. One thread at a time.
 */
#ifndef RINGCTL_REPLAY_EXPIRIES_H
#define RINGCTL_REPLAY_EXPIRIES_H

#include <stdint.h>

#include "base/slice.h"

#define DEADLINE_NONE    0u
#define DEADLINE_UNKNOWN 1u /* like a time long ago */

struct deadline {
	uint64_t at;     /* Unix time in milliseconds, below 2^63 */
	bool has_fields; /* fields of the hash may have deadlines */
};

/* A Bloom filter of hashes. */
struct key_filter {
	uint8_t *bits;
	size_t bytes; /* a power of two */
};

/* False if memory is out. */
bool key_filter_init(struct key_filter *f, size_t bytes);
void key_filter_fini(struct key_filter *f);
void key_filter_add(struct key_filter *f, uint64_t hash);
bool key_filter_has(const struct key_filter *f, uint64_t hash);

/* Never 0. */
uint64_t key_hash(unsigned db, struct slice key);

struct expiries {
	struct deadline_slot *slots;
	size_t count;
	struct key_filter spilled;
	unsigned turn; /* chooses the key to push out */
};

/* Takes 32 bytes for each of COUNT keys, a power of two from 8 on. False if memory is out. */
bool expiries_init(struct expiries *d, size_t count);
void expiries_fini(struct expiries *d);

struct deadline expiries_get(const struct expiries *d, uint64_t hash);
void expiries_set(struct expiries *d, uint64_t hash, struct deadline deadline);

#endif
