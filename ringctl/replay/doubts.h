/* ringctl/replay/doubts.h: the set of doubtful keys, by the target's database. */
#ifndef RINGCTL_REPLAY_DOUBTS_H
#define RINGCTL_REPLAY_DOUBTS_H

#include <stdint.h>

#include "base/slice.h"

#define DOUBTS_BYTES_MAX ((size_t)128 << 20)

struct doubt {
	uint64_t hash;
	uint64_t refused_ms; /* monotonic: when REFUSALS last rose, or the doubt began */
	unsigned db, refusals;
	struct slice key;
	char *why;
};

/* A zeroed set is empty. */
struct doubts {
	struct doubt **slots; /* open addressing; NULL is free */
	size_t capacity, count, bytes;
	bool has_overflowed; /* a key was left out, because of DOUBTS_BYTES_MAX */
};

void doubts_fini(struct doubts *d);

struct doubt *doubts_find(const struct doubts *d, unsigned db, struct slice key);

/* Copies KEY and WHY. A key that is there keeps its reason. Returns NULL on overflow. */
struct doubt *doubts_add(struct doubts *d, unsigned db, struct slice key, const char *why);

void doubts_remove(struct doubts *d, unsigned db, struct slice key);

/* Removes the keys for which GOES is true. */
void doubts_remove_if(
    struct doubts *d, bool (*goes)(void *context, const struct doubt *doubt), void *context);

#endif
