/* server/replicate/partial/changed_keys.h: a set of keys with a limit on its memory.
 *
 * The set has a fixed number of *steps*, which are the buckets of a hash table. So a walk over the set
 * looks like one over the store (../span.h), and visits each key that was added before it began.
 *
 * Any thread may call these functions, under any other lock. The owner makes the calls that open and
 * close the set one at a time.
 */
#ifndef SERVER_REPLICATE_PARTIAL_CHANGED_KEYS_H
#define SERVER_REPLICATE_PARTIAL_CHANGED_KEYS_H

#include "base/atomics.h"
#include "base/buffer.h"
#include "base/lock.h"
#include "slab/store.h"

#define CHANGED_SHARES 64u

struct changed_keys {
	/* Never changed. */
	size_t limit;
	uint32_t steps;

	/* Atomic. */
	bool is_open;
	bool is_incomplete; /* a key is missing since the set was opened */
	size_t bytes;

	struct changed_share {
		struct lock lock;
		struct changed_step *steps; /* NULL until the first key */
		char apart[64];             /* from the next share, by a cache line */
	} shares[CHANGED_SHARES];
};

/* A new set is closed, and takes no memory. */
void changed_keys_init(struct changed_keys *set, size_t limit);
void changed_keys_fini(struct changed_keys *set);

/* A closed set is empty, and ignores new keys. */
void changed_keys_open(struct changed_keys *set);
void changed_keys_close(struct changed_keys *set);

/* If there is no room for KEY, the set becomes incomplete. */
void changed_keys_add(struct changed_keys *set, const struct store_key *key);

static inline uint32_t
changed_keys_step(const struct changed_keys *set, uint64_t hash)
{
	return (uint32_t)(hash >> 32) % set->steps;
}

/* Appends the keys of STEP to TO, for changed_keys_take. */
void changed_keys_read(struct changed_keys *set, uint32_t step, struct buffer *to);

/* Takes the first key off FROM. False if there is none. */
bool changed_keys_take(struct slice *from, struct slice *key);

#endif
