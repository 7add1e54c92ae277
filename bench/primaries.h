/* bench/primaries.h: the primary of each slot, as a Redis Cluster reports it in CLUSTER SLOTS. */
#ifndef BENCH_PRIMARIES_H
#define BENCH_PRIMARIES_H

#include <stdint.h>

#include "bench/net.h"
#include "cluster/slot.h"

#define PRIMARIES_MAX 1024u

struct primaries {
	unsigned count;
	struct primary {
		char host[256];
		unsigned port;
	} all[PRIMARIES_MAX];
	uint16_t of_slot[SLOT_COUNT]; /* indexes into ALL */
};

struct redisReply;

/* Fills in P from a reply of the node at SEED_HOST. Returns NULL, or what is wrong with the reply. */
const char *primaries_read(
    struct primaries *p, const struct redisReply *ranges, const char *seed_host);

/* Asks the node at SEED, and blocks meanwhile. Returns false after a message on stderr, also if a
 * slot has no primary. */
bool primaries_fetch(struct primaries *p, const struct address *seed);

#endif
