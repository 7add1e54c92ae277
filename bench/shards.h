/* bench/shards.h: client-side sharding: the address of each node, and the keys whose primary it is.
 *
 * All keys are placed once, before the run, on the native ring with the default number of points, or
 * by the slot map of a Redis Cluster. Afterwards, any number of threads may read the result.
 */
#ifndef BENCH_SHARDS_H
#define BENCH_SHARDS_H

#include <stdbool.h>
#include <stdint.h>

#include "bench/content.h"
#include "bench/net.h"
#include "bench/options.h"

struct shard {
	struct address address;
	uint32_t *keys; /* key numbers; never empty */
	size_t key_count, capacity;
	_Atomic size_t prefilled; /* keys that any thread has taken for the prefill */
};

struct shards {
	struct shard *nodes;
	unsigned count; /* 0 without --shard and --slots */
};

/* Reads the option --shard, or with --slots asks the node at MODEL. The addresses borrow TLS and the
 * login from MODEL. Returns false after a message on stderr. Call shards_fini in either case. */
bool shards_init(struct shards *s, const struct options *o, const struct content *c,
    const struct address *model);
void shards_fini(struct shards *s);

#endif
