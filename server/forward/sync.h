/* server/forward/sync.h: --sync-replicas: the primary delays the reply to a write until enough
 * replicas have the write. With --sync=always it waits for its own log too (server/core/commit.h),
 * and for at least one replica if the cluster has any.
 *
 * Only the reply waits. The connection keeps executing commands, so a pipeline shares the round
 * trips to the replicas. A reply for a client waits behind a reply slot, and a reply for a peer is
 * set aside. If the replicas do not acknowledge within three quarters of --peer-timeout, an error
 * replaces the reply. The write is not undone.
 *
 * The reply of a guarded pop (server/command/delivery.h) has no such limit. It fails only if a
 * failover takes its key away before the replicas have the pop.
 *
 * Without these options, only a reply of mg with the win flag waits, for one replica and at most a
 * quarter of --peer-timeout. It is never replaced by an error, which would leave the key without a
 * winner.
 *
 * A write that changed nothing waits only for the log, unless the cluster is durable
 * (server/replicate/restate.h). All functions are for the worker that executes the write.
 */
#ifndef SERVER_FORWARD_SYNC_H
#define SERVER_FORWARD_SYNC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/frame.h"
#include "proto/command.h"
#include "server/command/command.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"

struct forward;
struct link;
struct write_waiter;

static inline bool
sync_is_on(const struct worker *w)
{
	return unlikely(w->holds_writes);
}

/* Whether the reply of an inner connection must go to sync_answer or sync_defer. */
static inline bool
sync_may_hold(const struct worker *w)
{
	return sync_is_on(w) || unlikely(w->cluster->forward->has_won);
}

/* command_routes.win_begin, win_end and has_won. */
void sync_win_begin(struct conn *c, const struct command *cmd, const struct store_key *key);
void sync_win_end(struct conn *c, const struct store_key *key);
bool sync_has_won(const struct conn *c, const struct store_key *key);

/* Notes the position in the backlog, before a command is executed. */
void sync_mark(struct worker *w);

/* The same for writes that have begun earlier, at POSITION of the backlog. */
void sync_mark_since(struct worker *w, uint64_t position);

/* After either: the writes belong to a pop. */
void sync_mark_pop(struct worker *w);

/* How many replicas a reply waits for. */
unsigned sync_replicas_needed(const struct worker *w);

/* Has WAITER (server/command/hold.h) wait for the tracked writer's writes since POSITION. */
void sync_wait(struct worker *w, uint64_t position, struct write_waiter *waiter);

/* command_routes.execute_replicated. A command that asks for REPLICAS itself (Psync) pauses its
 * connection instead: see server/replicate/wait.h. */
void sync_execute(struct conn *c, const struct command_call *call, unsigned replicas);

/* F was executed on this node after sync_mark, and its slot has the reply. Ends F, now or later. */
void sync_answer(struct forward *f);

/* The inner connection V has executed REQUEST from L after sync_mark. Returns true if the reply,
 * which is HEAD and the output of V, has been taken over to be sent later. */
bool sync_defer(struct link *l, const struct frame *request, struct slice head, struct conn *v);

/* F is a flush that all nodes have carried out, and its slot has the reply. Ends F once this
 * node's log is synced. */
void sync_answer_flush(struct forward *f);

/* This node has carried out the flush REQUEST from L. Returns true if the reply, which is BODY, has
 * been taken over to be sent once the log is synced. */
bool sync_defer_flush(struct link *l, const struct frame *request, struct slice body);

/* Releases the replies whose writes are replicated, and fails those that are overdue. */
void sync_check(struct worker *w);

/* Drop what waits for F, which is being freed, or for the incoming link L, which has closed. */
void sync_cancel(struct forward *f);
void sync_link_closed(struct link *l);

#endif
