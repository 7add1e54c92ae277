/* server/core/commit.h: the group commit, as the workers see it.
 *
 * A write is executed at once, and only its reply waits, for a position of the journal. At the end of
 * its turn a worker asks for one sync that covers all the turn's writes. It never waits for the
 * disk: the journal's thread wakes it afterwards.
 *
 *	worker                                          the journal's thread
 *	commit_position     after each write
 *	commit_turn_end     ---- journal_hurry ---->    writes and syncs
 *	commit_check        <------- wake ----------    calls its listener
 *
 * The position is that of the whole log, not of the write's own record. So a reply also waits for
 * the writes of other connections that it depends on: a delete that finds nothing must not be
 * acknowledged while the delete before it can still be lost.
 *
 * The replies wait in server/command/hold.h, and in a cluster in server/forward/sync.h. Unless a
 * comment says otherwise, the worker's own thread calls these functions.
 */
#ifndef SERVER_CORE_COMMIT_H
#define SERVER_CORE_COMMIT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/journal/journal.h"

struct server;
struct worker;

/* For `stats journal`. Any worker adds to these atomic counters. */
struct commit_stats {
	uint64_t refused;  /* writes that the gate has refused because of the disk */
	uint64_t timeouts; /* writes whose sync came too late */
};

/* While it is in its worker's list, commit_check calls CHECK, which may remove only this entry. */
struct commit_watch {
	void (*check)(struct commit_watch *watch);
	LIST_ENTRY(commit_watch) entry;
};

/* A worker's part. */
struct commit_worker {
	struct journal *journal;  /* NULL unless commit_is_on */
	uint64_t needed;          /* the highest position that anything waits for */
	uint64_t seen;            /* all that waited for this position has been released */
	bool due;                 /* NEEDED has grown in this turn */
	bool waits;               /* atomic: the journal is to wake the worker */
	TAILQ_HEAD(, hold) holds; /* server/command/hold.c: oldest first */
	LIST_HEAD(, commit_watch) watches;
	struct journal_flushes flushes;
	uint64_t behind_since; /* server/command/gate.c: writes have waited since; 0 = none has */
};

/* Returns the position that covers all changes so far, by any thread. W calls commit_check once
 * that is synced. 0 unless commit_is_on. */
uint64_t commit_position(struct worker *w);

/* The same for any server that has a journal. */
uint64_t commit_demand(struct worker *w);

/* Whether POSITION, a result of commit_position, is synced. */
bool commit_is_synced(const struct worker *w, uint64_t position);

/* Whether W has asked for a sync whose end it has not seen yet. */
static inline bool
commit_is_pending(const struct commit_worker *cw)
{
	return cw->needed > cw->seen;
}

/* Asks for the sync that this turn needs. Only if w->commit.due is set. */
void commit_turn_end(struct worker *w);

/* Releases what is synced, and fails what has waited too long. Called when W is woken, and once a
 * second. */
void commit_check(struct worker *w);

/* Whether confirmations wait for the disk: with --sync=always or --durable. Any thread. */
bool commit_is_on(const struct server *server);

/* The journal wakes the workers of SERVER between these two calls, which workers_start and
 * workers_stop make. */
void commit_start(struct server *server);
void commit_stop(struct server *server);

#endif
