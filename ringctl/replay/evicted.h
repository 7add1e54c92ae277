/* ringctl/replay/evicted.h: the keys that a starting server has evicted while it replays a log.
 *
 * A command that reads such a key would build a part of it anew, or carry the gap to another key. So
 * the keys that it writes are *lost* too, and are deleted before the next batch. A key stays lost
 * until a command replaces or deletes it. The server reports its evictions before its replies, but
 * not their place in the batch, so a key that a batch has evicted is lost for all of that batch.
 *
 * The memory is fixed, so after very many evictions other keys may count as lost too. Unless the
 * server may evict any key, a lost key fails the load if it has no deadline or may lose it. All
 * databases are the target's. */
#ifndef RINGCTL_REPLAY_EVICTED_H
#define RINGCTL_REPLAY_EVICTED_H

#include "ringctl/replay/doubts.h"
#include "ringctl/replay/expiries.h"
#include "ringctl/replay/target.h"

struct evicted;

/* A key of a command, with its deadline before and after the command. */
struct evicted_key {
	unsigned db;
	struct slice key;
	uint64_t before, after;
};

/* Returns NULL unless a starting server has run this program. */
struct evicted *evicted_new(void);
void evicted_free(struct evicted **e);

/* Reads the server's reports. Call it between the replies to a batch and the functions below. */
void evicted_begin_batch(struct evicted *e);

bool evicted_is_lost(const struct evicted *e, const struct evicted_key *k);

/* Whether the target's reply ERROR to a write only means that the key has to be evicted. */
bool evicted_excuses(const char *error);

/* The command has written K from a lost key; or it has replaced or deleted K. */
void evicted_lose(struct evicted *e, const struct evicted_key *k);
void evicted_replace(struct evicted *e, const struct evicted_key *k);

/* Deletes the keys that the batch has lost. No command may be on its way to T. */
void evicted_end_batch(struct evicted *e, struct target *t);

/* Database DB was flushed after the last batch. */
void evicted_flush(struct evicted *e, unsigned db);

/* After the log: adds the lost keys that the server may not evict to DOUBTS. Returns how many keys
 * were lost without an eviction of their own. */
uint64_t evicted_conclude(struct evicted *e, struct doubts *doubts);

#endif
