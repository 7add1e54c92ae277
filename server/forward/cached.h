/* server/forward/cached.h: answers reads from the near cache (server/near) instead of forwarding
 * them. The connection's worker calls all functions, and has a near cache. */
#ifndef SERVER_FORWARD_CACHED_H
#define SERVER_FORWARD_CACHED_H

#include "server/command/keys.h"
#include "server/near/near.h"

/* The copies for a batch of keys. */
struct cached_batch {
	struct near_reader reader;
	uint32_t hits; /* a bit for each key that a copy answers */
	bool drains;   /* a copy was not used because of an earlier read */
	const struct near_copy *copies[WORKER_BATCH];
};

/* Finds the strings for N KEYS, whose primaries are NODES. */
void cached_begin(struct cached_batch *b, struct conn *c, const struct store_key *keys,
    const int *nodes, unsigned n);

/* Answers up to N of KEYS from FIRST on, which are hits, while the output has room.
 * Returns how many. */
unsigned cached_answer(const struct cached_batch *b, struct conn *c, struct store_key *keys,
    unsigned first, unsigned n, const struct key_plan *plan);

/* The other keys have been forwarded. */
void cached_end(const struct cached_batch *b, struct conn *c);

/* command_routes.execute_cached and read_cached. */
bool cached_execute(struct conn *c, const struct command_call *call, unsigned node);
void cached_read(struct conn *c, struct store_key *key, unsigned node, struct slice bytes,
    const struct forward_how *how, const struct key_plan *plan);

#endif
