/* server/command/await.h: waiting for locked keys (slab/locks/keylock.h) without blocking the worker.
 *
 * A command whose key is locked is not executed. It stays in its connection's input, and a claim
 * takes its place in the key's queue. When the claim is granted, the connection runs again. So
 * commands and transactions get a key in the order in which they have asked for it.
 *
 * With --flash, a claim counts as granted only once its keys have their values in memory. A command
 * that finds a stub waits for its key in the same way, so no executor knows about the file.
 *
 * Without --durable or --flash, commands do not look for locks until the first claim of the process. That claim
 * waits until every worker has begun to look.
 *
 * The worker that owns the connection or the wait calls all functions.
 */
#ifndef SERVER_COMMAND_AWAIT_H
#define SERVER_COMMAND_AWAIT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/core/worker.h"
#include "server/flash/loads.h"
#include "slab/locks/keylock.h"

/* ---------------------------------------------------------------- claims of a worker */

struct key_wait {
	struct store_claim claim; /* the caller sets LOCKS and COUNT */

	/* Called on the worker, between commands. It may end the wait and free it. */
	void (*granted)(struct key_wait *wait);

	bool skips_values; /* its holder reads no string, so stubs may stay */

	/* await.c's own. */
	struct worker *worker; /* NULL: it has not begun, or has ended */
	TAILQ_ENTRY(key_wait) entry;
	uint64_t held_since; /* microseconds, if the claim has met holds */
	bool early;          /* not queued yet, because some workers do not look for locks */
	bool delayed;        /* see key_wait_delay */
	bool ready;          /* in the worker's list of grants */
	bool needs_values;   /* it has yet to look for stubs */
	struct flash_wait load;
};

/* Queues WAIT for its keys. True if it has them at once; otherwise GRANTED is called later. */
bool key_wait_begin(struct worker *w, struct key_wait *wait);

/* Releases the keys of WAIT, or gives up waiting. Harmless for a zeroed or ended wait. */
void key_wait_end(struct key_wait *wait);

/* WAIT keeps its keys, and GRANTED is called again after the worker has served its sockets. */
void key_wait_yield(struct key_wait *wait);

/* The same, but GRANTED is called only after the next await_end_delays. */
void key_wait_delay(struct key_wait *wait);
void await_end_delays(struct worker *w);

/* W was woken: calls GRANTED for the waits that have got their keys. */
void await_wake(struct worker *w);

/* ---------------------------------------------------------------- commands */

/* Whether commands of W must be admitted to their keys. */
static inline bool
await_is_on(const struct worker *w)
{
	return unlikely(w->awaits.on);
}

/* store_admit, or store_admit_read, for a command of C.
 * If KEY is locked or held, C's output counts as full (conn_full) until the
 * command can be run again. An inner connection has no claim: it also gets met_lock, and whoever owns
 * it calls await_take_barred. */
bool await_admit(struct conn *c, const struct store_key *key, bool reads);

/* Follows a successful await_admit for a command that needs the value of KEY. If that is on flash, this
 * dismisses the command, which waits as for a lock, and returns false. */
bool await_value(struct conn *c, const struct store_key *key, bool reads);

/* The command of C, a client's connection, runs again after the other connections have had a turn. */
void await_turn(struct conn *c);

/* The command of C, a client's connection whose output counts as full, has not begun. It stays in
 * the input: the loop over commands asks await_take_stay. */
void await_stay(const struct conn *c);
bool await_take_stay(const struct conn *c);

/* The gate has delayed the command of C. For an inner connection, KEY counts as locked, and its
 * owner tells the two cases apart by await_was_delayed. */
void await_delay(struct conn *c, const struct store_key *key);
bool await_was_delayed(void);

/* await_delay for a few milliseconds, while the flash disk or the evictions catch up. */
void await_disk(struct conn *c, const struct store_key *key);

/* C is about to store a value of SIZE bytes. If the flash disks could not take what that displaces,
 * this calls await_disk and returns true. */
bool await_flash_room(struct conn *c, size_t size);

/* Treats KEY as locked for the running command of V, an inner connection. */
void await_bar(struct conn *v, const struct store_key *key);

/* Has all workers begin to look for locks. True if they do, so that a claim locks its keys at once. */
bool await_prepare(struct worker *w);

/* Whether the last command of C has met a lock, so that it has to stay in the input. */
bool command_waits(const struct conn *c);

/* Whether the command that C is about to run has been audited before it had to wait. */
static inline bool
command_has_waited(const struct conn *c)
{
	return c->worker->awaits.resumed == c;
}

/* Whether the inner connection V has met a lock. If so, stores the key's hash, and empties the
 * output of V. The command is still in its input. */
bool await_take_barred(struct conn *v, uint64_t *hash);

/* After await_take_barred: whether the command's claim may leave cached copies alone. */
bool await_barred_reads(void);

/* A write of C has left KEY reserved for blocked clients. Its reply and the later commands of C wait
 * until those are served. For an inner connection, whoever owns it asks await_take_served. */
void await_served(struct conn *c, const struct store_key *key);
bool await_take_served(const struct conn *v, uint64_t *hash);

/* C has removed KEY without being admitted. Its next reply waits in the same way until the key's
 * cached copies are invalidated. */
void await_invalidated(struct conn *c, const struct store_key *key);

/* C, a client's connection, is about to be freed. */
void await_conn_closed(struct conn *c);

#endif
