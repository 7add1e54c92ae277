/* server/exec/watch.h: the `watch` command: connections that get a line for each event of the server.
 *
 * Code that makes an event asks watch_wanted first, which is one relaxed load where no connection watches. The worker
 * that made the event copies its line into a buffer of each watcher of that stream; the watcher's own worker moves the
 * lines from the buffer to the connection. A watcher that does not read loses lines and slows no other connection: the
 * lines are counted, and the next line that it gets says how many they were.
 */
#ifndef SERVER_EXEC_WATCH_H
#define SERVER_EXEC_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/atomics.h"
#include "proto/command.h"
#include "server/core/conn.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "slab/store.h"

/* memcached has as many. */
#define WATCHERS_MAX 20u

/* Stays set in server.watched under --audit-keys, so that the fast path needs no test of its own. */
#define WATCHED_BY_AUDIT (1u << WATCH_COUNT)

/* The same while a Redis client is in MONITOR, during CLIENT PAUSE, and during `backup pause`. */
#define WATCHED_BY_MONITOR      (2u << WATCH_COUNT)
#define WATCHED_BY_CLIENT_PAUSE (4u << WATCH_COUNT)
#define WATCHED_BY_BACKUP       (8u << WATCH_COUNT)
#define WATCHED_BY_LOAD         (16u << WATCH_COUNT) /* the load gate is closed */
#define WATCHED_BY_PAUSE        (WATCHED_BY_CLIENT_PAUSE | WATCHED_BY_BACKUP | WATCHED_BY_LOAD)
#define WATCHED_BY_OTHERS       (WATCHED_BY_AUDIT | WATCHED_BY_MONITOR | WATCHED_BY_PAUSE)

struct clock;
struct watchers;

/* Makes the list of watchers, which keeps the streams that some connection watches in *WATCHED. NULL
 * where memory is out. While a connection watches evictions the list observes ST, so it is freed when no thread
 * calls ST any more. */
struct watchers *watchers_new(struct store *st, const struct clock *clock, uint32_t *watched);
void watchers_free(struct watchers **watchers);

/* Replaces those of watchers_new, before any client has watched. */
void watchers_change_store(struct watchers *all, struct store *st, const struct clock *clock);

/* Any thread. */
void watch_stats(struct watchers *watchers, struct watch_stats *stats);

/* Gives a turn to the watchers among W's connections, if a line has come for one of them. Called by W, when it was
 * woken. */
void watch_wake(struct worker *w);

/* Whether a connection watches one of STREAMS (1 << enum watch_stream), or STREAM. Any thread. */
static inline bool
watch_wanted_any(const struct worker *w, uint32_t streams)
{
	return load_relaxed(&w->server->watched) & streams;
}

static inline bool
watch_wanted(const struct worker *w, enum watch_stream stream)
{
	return watch_wanted_any(w, 1u << stream);
}

/* What lines tell of an item; all 0 where there is none. */
struct watch_item {
	unsigned slab_class;
	uint32_t size;    /* bytes of the value */
	uint32_t exptime; /* 0 = never */
};

/* Reads the item KEY of W's store into ITEM. */
void watch_look(const struct worker *w, const struct store_key *key, struct watch_item *item);

/* Events that C's command has made, told by C's worker where watch_wanted says so: a read of KEY; a look-up of KEY
 * by a command that does not read, after which this function looks itself whether the item is there; a storage
 * command; an item that arithmetic made; a deletion of ITEM. */
void watch_fetch(struct conn *c, const struct store_key *key, bool hit);
void watch_lookup(struct conn *c, const struct store_key *key);
void watch_store(struct conn *c, const struct command *cmd, const struct store_key *key,
    enum store_result result);
void watch_created(struct conn *c, const struct store_key *key);
void watch_delete(struct conn *c, const struct command *cmd, const struct store_key *key,
    const struct watch_item *item);

/* The connection C was opened, or is about to be freed: these look themselves whether a connection watches. */
void watch_opened(struct conn *c);
void watch_closed(struct conn *c);

#endif
