/* server/forward/sync.c: see sync.h. */
#include "server/forward/sync.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "cluster/arcs.h"
#include "server/command/await.h"
#include "server/command/delivery.h"
#include "server/command/hold.h"
#include "server/core/dismiss.h"
#include "server/core/durable.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/locked.h"
#include "server/forward/request.h"
#include "server/replicate/handover.h"
#include "server/replicate/prospect.h"
#include "server/replicate/replicate.h"
#include "server/replicate/restate.h"
#include "server/replicate/wait.h"
#include "server/replicate/wait_disk.h"
#include "server/replicate/wins.h"
#include "server/settings/settings.h"

/* A reply that waits for replicas or the disk, in the worker's list SYNCING. */
struct sync_hold {
	TAILQ_ENTRY(sync_hold) entry;
	struct replicate_wait wait;
	uint64_t position;  /* of the log: see commit_position */
	uint64_t begun;     /* as link_now */
	uint64_t beaten;    /* how long it had waited at its last heartbeat */
	uint64_t saving_at; /* see wait_disk_allows_more */
	bool is_flush;      /* it waits for no replica, and needs no lease */
	bool is_win;        /* the reply leaves even if the wait fails */
	bool is_pop;        /* a guarded one */
	bool has_popped;    /* the reply has removed data; a WAITER knows that itself */
	bool is_replicated; /* of a pop: whichever replica is promoted has it */
	bool awaits_note;   /* POSITION is not known yet: see flush_is_noted */
	bool hopeless;      /* the key has moved, or the cluster has too few nodes */

	/* For a client: its request, or a waiter. If both are NULL: for the request ID from LINK. */
	struct forward *forward;
	struct write_waiter *waiter;
	struct link *link;
	uint64_t id;
	uint16_t credit;
	struct worker *worker; /* of WAITER */
	struct outq out;
	size_t head_len;
	char head[];
};

/* The kind of request that is a client's write on this node. Its slot stays empty: the reply
 * follows the slot. */
static const struct forward_ops local_ops;

/* ---------------------------------------------------------------- holds */

void
sync_mark(struct worker *w)
{
	sync_mark_since(w, replicate_position(w->cluster->replicate));
	w->cluster->forward->sync_ran_write = false;
}

void
sync_mark_since(struct worker *w, uint64_t position)
{
	w->cluster->forward->sync_since = position;
	w->cluster->forward->sync_ran_write = true;
	w->cluster->forward->sync_ran_pop = w->cluster->forward->sync_has_popped = false;
}

void
sync_mark_pop(struct worker *w)
{
	w->cluster->forward->sync_ran_pop = true;
}

static bool
has_written(const struct worker *w)
{
	return w->cluster->forward->sync_since != replicate_position(w->cluster->replicate);
}

static bool
log_is_synced(struct worker *w)
{
	return commit_is_synced(w, commit_position(w));
}

/* Whether the reply to what was executed since sync_mark must wait. */
static bool
must_wait(struct worker *w)
{
	return has_written(w) || (w->cluster->forward->sync_ran_write && !log_is_synced(w));
}

/* A failover would lose a write that is only on the primary's disk. */
unsigned
sync_replicas_needed(const struct worker *w)
{
	const unsigned least =
	    w->commit.journal != NULL ? replicate_least_copies(w->cluster->replicate) : 0;
	const unsigned asked = w->server->settings->sync_replicas;

	return asked > least ? asked : least;
}

/* Begins to wait for the writes since sync_mark. NULL if memory is out. */
static struct sync_hold *
hold_new(struct worker *w, size_t head_len)
{
	struct replicate_worker *r = w->cluster->replicate;
	struct forward_worker *fw = w->cluster->forward;
	const bool is_win = fw->has_won;
	const unsigned need = is_win ? 1 : sync_replicas_needed(w);
	struct sync_hold *h = calloc(1, sizeof(*h) + head_len);

	ASSERT(worker_is_own(w) && (w->gates_writes || is_win));
	fw->has_won = false;
	counter_add(w, sync_writes, !is_win);
	counter_add(w, win_waits, is_win);
	if (h == NULL) {
		counter_add(w, sync_failures, 1);
		return NULL;
	}
	replicate_wait_begin(r, &h->wait, replicate_tracked_writer(r), need, fw->sync_since);
	h->position = commit_position(w);
	h->begun = link_now(w);
	h->hopeless = need > replicate_copies(r);
	h->is_win = is_win;
	h->has_popped = fw->sync_has_popped;
	h->is_pop = (fw->sync_ran_pop || h->has_popped) && delivery_is_guarded(w);
	h->head_len = head_len;
	outq_init(&h->out);
	TAILQ_INSERT_TAIL(&fw->syncing, h, entry);
	return h;
}

static void
hold_free(struct worker *w, struct sync_hold *h)
{
	TAILQ_REMOVE(&w->cluster->forward->syncing, h, entry);
	if (h->forward != NULL)
		h->forward->sync = NULL;
	if (h->waiter != NULL)
		h->waiter->hold = NULL;
	outq_clear(&h->out, &w->source);
	free(h);
}

void
sync_cancel(struct forward *f)
{
	if (f->sync->has_popped)
		delivery_fail(f->conn->worker, DELIVERY_CLOSED);
	hold_free(f->conn->worker, f->sync);
}

void
sync_link_closed(struct link *l)
{
	struct worker *w = link_worker(l);
	struct sync_hold *h, *next;

	for (h = TAILQ_FIRST(&w->cluster->forward->syncing); h != NULL; h = next) {
		next = TAILQ_NEXT(h, entry);
		if (h->link != l)
			continue;
		if (h->has_popped)
			delivery_fail(w, DELIVERY_LINK);
		hold_free(w, h);
	}
}

/* A long wait can outlast its entries in the backlog, and then nobody knows its keys. */
static bool
keeps_all_keys(const struct cluster_worker *cw, const struct topology *from)
{
	struct arcs arcs = arcs_of(from, cw->topology);

	while (arcs_next(&arcs))
		if (cluster_owns(cw->cluster, from, (uint32_t)arcs.begin) &&
		    !cluster_owns(cw->cluster, cw->topology, (uint32_t)arcs.begin))
			return false;
	return true;
}

void
forward_on_topology(struct worker *w, const struct topology *from)
{
	const struct cluster_worker *cw = w->cluster;
	const bool planned = handover_was_planned(w->cluster->cluster, from, w->cluster->topology);
	const bool keeps_keys = forward_is_syncing(w) && keeps_all_keys(cw, from);
	struct sync_hold *h;

	TAILQ_FOREACH(h, &cw->forward->syncing, entry)
		if (!h->is_flush && !(h->is_pop && keeps_keys) &&
		    !replicate_wait_survives(cw->replicate, &h->wait, from, cw->topology, planned))
			h->hopeless = true;
}

bool
forward_is_syncing(const struct worker *w)
{
	return !TAILQ_EMPTY(&w->cluster->forward->syncing);
}

/* ---------------------------------------------------------------- replies for clients */

/* Lets the reply of F leave. */
static void
succeed(struct forward *f)
{
	struct conn *c = f->conn;

	conn_note_executed(c, true); /* so the lease is checked before the send */
	if (f->ops != &local_ops) {
		forward_answered(f);
		return;
	}
	outq_slot_close(&c->out, &c->worker->source, f->slot);
	forward_end(f);
}

static void
local_fail(struct forward *f, struct slice error)
{
	struct conn *c = f->conn;

	if (!outq_cut_group(&c->out, &c->worker->source, f->slot) && c->state == CONN_KEYS)
		c->keys.failed = true;
	forward_fail_one(f, error);
}

static const struct forward_ops local_ops = {
    .fail = local_fail, .describe = forward_describe_local};

/* Returns NULL if C is an inner connection or memory is out. */
static struct forward *
sync_begin(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct forward *f = c->inner ? NULL : forward_open_local(c, &local_ops, cmd, key);

	if (f == NULL)
		return NULL;
	f->node = (uint16_t)c->worker->cluster->self;
	f->reply_to = command_reply_to(cmd);
	sync_mark(c->worker);
	return f;
}

void
sync_answer(struct forward *f)
{
	struct worker *w = f->conn->worker;

	ASSERT(f->state == FORWARD_IDLE && f->sync == NULL);
	if (!must_wait(w))
		succeed(f);
	else if ((f->sync = hold_new(w, 0)) != NULL)
		f->sync->forward = f;
	else
		f->conn->out.broken = true;
}

/* A transaction that the command has begun restates its own keys. */
static void
execute_write(struct conn *c, const struct command_call *call)
{
	struct replicate_worker *r = c->worker->cluster->replicate;
	const uint64_t before = replicate_position(r);

	command_execute(c, call);
	if (restate_is_on(r) && !(command_infos[call->cmd->op].flags & CMD_READ) &&
	    !command_waits(c) && (c->inner || c->state != CONN_REPORT))
		restate_unchanged(r, call->key, before);
}

void
sync_execute(struct conn *c, const struct command_call *call, unsigned replicas)
{
	const unsigned least = sync_replicas_needed(c->worker);
	struct replicate_hold hold;
	struct forward *f;

	if (replicas > 0) {
		replicate_hold_begin(c, replicas > least ? replicas : least, &hold);
		execute_write(c, call);
		replicate_hold_end(c, command_reply_to(call->cmd), &hold);
		conn_owe_reply(c);
		return;
	}
	f = sync_is_on(c->worker) ? sync_begin(c, call->cmd, call->key) : NULL;
	c->out.is_kept = false;
	execute_write(c, call);
	c->worker->cluster->forward->sync_ran_pop = delivery_is_pop(call->cmd->op);
	c->worker->cluster->forward->sync_has_popped = c->out.is_kept;
	c->worker->cluster->forward->sync_ran_write = c->state != CONN_REPORT;
	if (f != NULL && !call->more_keys)
		(void)outq_end_group(&c->out, &c->worker->source);
	c->worker->cluster->acked |= c->out.is_kept; /* so that check_pop runs in this turn */
	if (f != NULL)
		sync_answer(f);
}

static uint32_t
win_token_of(const struct conn *c)
{
	const struct attempt *a = &c->worker->cluster->forward->attempt;

	if (!c->inner)
		return 0;
	if (a->win_token != 0 || a->link == NULL)
		return a->win_token;
	return link_call_token(a->link, a->id);
}

bool
sync_has_won(const struct conn *c, const struct store_key *key)
{
	const struct cluster_worker *cw = c->worker->cluster;
	const uint32_t token = cw->forward->attempt.win_token;

	return token != 0 && token == wins_token(cw->cluster->replicate, key);
}

/* With --sync-replicas the reply is held already, unless a client's mg counts as a read. */
void
sync_win_begin(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct forward_worker *fw = w->cluster->forward;

	ASSERT(!fw->is_winning);
	wins_note(w->cluster->cluster->replicate, key, win_token_of(c));
	if (replicate_copies(w->cluster->replicate) == 0 ||
	    (sync_is_on(w) && (c->inner || !command_only_reads(cmd))))
		return;
	sync_mark(w);
	fw->winner = sync_begin(c, cmd, key);
	fw->is_winning = c->inner || fw->winner != NULL;
}

void
sync_win_end(struct conn *c, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct forward_worker *fw = w->cluster->forward;

	if (!fw->is_winning)
		return;
	fw->is_winning = false;
	fw->has_won = has_written(w) && replicate_can_confirm(w->cluster->replicate, key);
	counter_add(w, win_unconfirmed, has_written(w) && !fw->has_won);
	if (c->inner)
		return;
	if (fw->has_won)
		sync_answer(fw->winner);
	else
		succeed(fw->winner);
}

static void
cancel_waiter(struct write_waiter *waiter)
{
	struct sync_hold *h = waiter->hold;

	hold_free(h->worker, h);
}

void
sync_wait(struct worker *w, uint64_t position, struct write_waiter *waiter)
{
	struct sync_hold *h;

	sync_mark_since(w, position);
	if (waiter->pops)
		sync_mark_pop(w);
	if (!must_wait(w)) {
		waiter->done(waiter, OUTCOME_OK);
	} else if ((h = hold_new(w, 0)) == NULL) {
		waiter->done(waiter, OUTCOME_NOT_REPLICATED);
	} else {
		h->worker = w;
		h->waiter = waiter;
		waiter->hold = h;
		waiter->cancel = cancel_waiter;
	}
}

/* ---------------------------------------------------------------- replies for peers */

/* A peer that does not know a flag reports the more general error. */
static void
reply_failure(struct link *l, uint64_t id, enum outcome_kind why)
{
	reply_flags(l, id,
	    FORWARD_REFUSES | FORWARD_UNREPLICATED |
		(why == OUTCOME_NOT_SYNCED ? FORWARD_UNSYNCED : 0));
}

/* Makes H the reply to REQUEST from L, which begins with HEAD. */
static void
address_hold(struct sync_hold *h, struct link *l, const struct frame *request, struct slice head)
{
	h->link = l;
	h->id = request->id;
	h->credit = request->credit;
	memcpy(h->head, head.ptr, head.len);
}

bool
sync_defer(struct link *l, const struct frame *request, struct slice head, struct conn *v)
{
	struct worker *w = v->worker;
	struct sync_hold *h;

	if (!must_wait(w))
		return false;
	w->cluster->forward->sync_has_popped = v->out.is_kept;
	if ((h = hold_new(w, head.len)) == NULL) {
		outq_clear(&v->out, &w->source);
		reply_failure(l, request->id, OUTCOME_NOT_REPLICATED);
		return true;
	}
	address_hold(h, l, request, head);
	h->out = v->out;
	outq_init(&v->out);
	return true;
}

static void
reply_to_peer(struct worker *w, struct sync_hold *h, enum outcome_kind result)
{
	struct conn *v = result == OUTCOME_OK ? forward_inner(w, PROTOCOL_FIRST) : NULL;

	link_note_executed(h->link);
	if (v == NULL) {
		reply_failure(h->link, h->id, result);
		return;
	}
	outq_clear(&v->out, &w->source);
	v->out = h->out;
	outq_init(&h->out);
	reply_from(h->link, h->id, slice_of(h->head, h->head_len), v, h->credit);
}

/* ---------------------------------------------------------------- flushes */

/* A delayed flush is not in the store. It reaches the log with the node's next note, at a tick of
 * the cluster's thread, and so does its cancellation by another flush. */
static bool
flush_is_noted(struct worker *w)
{
	struct cluster *cl = w->cluster->cluster;
	uint64_t left;
	const uint64_t order = flush_plan_last(&cl->flush, 0, &left);

	return w->commit.journal == NULL ||
	    load_acquire(&cl->noted_flush) == (left > 0 ? order : 0);
}

static bool
flush_is_synced(struct worker *w)
{
	return flush_is_noted(w) && log_is_synced(w);
}

static struct sync_hold *
flush_hold_new(struct worker *w, size_t head_len)
{
	const bool is_noted = flush_is_noted(w); /* before hold_new takes the position */
	struct sync_hold *h;

	sync_mark(w);
	if ((h = hold_new(w, head_len)) != NULL) {
		h->is_flush = true;
		h->awaits_note = !is_noted;
		h->hopeless = false;
	}
	return h;
}

void
sync_answer_flush(struct forward *f)
{
	struct worker *w = f->conn->worker;

	ASSERT(f->state == FORWARD_IDLE && f->sync == NULL);
	if (flush_is_synced(w))
		forward_answered(f);
	else if ((f->sync = flush_hold_new(w, 0)) != NULL)
		f->sync->forward = f;
	else
		forward_break(f->conn);
}

bool
sync_defer_flush(struct link *l, const struct frame *request, struct slice body)
{
	struct worker *w = link_worker(l);
	struct sync_hold *h;

	if (request->id == 0 || link_outgoing(l) || flush_is_synced(w))
		return false;
	if ((h = flush_hold_new(w, body.len)) != NULL)
		address_hold(h, l, request, body);
	else
		reply_failure(l, request->id, OUTCOME_NOT_SYNCED);
	return true;
}

/* ---------------------------------------------------------------- the check */

static void
finish(struct worker *w, struct sync_hold *h, enum outcome_kind result)
{
	struct forward *f = h->forward;
	struct write_waiter *waiter = h->waiter;

	if (h->is_win && result != OUTCOME_OK) {
		counter_add(w, win_unconfirmed, 1);
		result = OUTCOME_OK;
	}
	if (result == OUTCOME_NOT_SYNCED)
		(void)add_relaxed(&w->server->commits.timeouts, 1);
	else if (result != OUTCOME_OK)
		counter_add(w, sync_failures, 1);
	else if (h->has_popped && f != NULL && delivery_is_given_up(f->conn, f->begun))
		delivery_fail(w, DELIVERY_CLOSED);
	if (result != OUTCOME_OK && f == NULL)
		forward_trace(NULL, "is not confirmed", result);
	if (h->link != NULL)
		reply_to_peer(w, h, result);
	hold_free(w, h);
	if (waiter != NULL)
		waiter->done(waiter, result);
	else if (f != NULL && result == OUTCOME_OK)
		succeed(f);
	else if (f != NULL)
		forward_fail(f, result);
}

static enum outcome_kind
replication_result(struct replicate_worker *r, const struct replicate_wait *wait)
{
	return replicate_wait_end(r, wait) >= wait->need &&
		(!wait->refused || replicate_copies(r) == 0)
	    ? OUTCOME_OK
	    : OUTCOME_NOT_REPLICATED;
}

static bool
is_on_disk(struct worker *w, struct sync_hold *h)
{
	if (h->awaits_note && flush_is_noted(w)) {
		h->awaits_note = false;
		h->position = commit_position(w);
	}
	return !h->awaits_note && commit_is_synced(w, h->position);
}

/* See locked.h. */
static void
send_heartbeat(struct sync_hold *h, uint64_t waited, uint64_t interval)
{
	if (h->link == NULL || waited < h->beaten + interval)
		return;
	h->beaten = waited;
	(void)link_write(h->link, FRAME_REPLY, 0, h->id, SLICE_LITERAL(""));
}

/* In a durable cluster, a reply outwaits the failover of a replica, and the time to save and copy
 * a large value. */
static bool
is_overdue(struct worker *w, struct sync_hold *h, uint64_t waited)
{
	const struct settings *s = w->server->settings;

	if (h->is_win)
		return waited >= s->peer_timeout / 4;
	if (!DURABLE_TOPOLOGY(OUTWAIT_FAILOVER, w->cluster->topology) ||
	    !cluster_has_keys(w->cluster) ||
	    (h->link != NULL && link_role(h->link) == HANDSHAKE_OPERATOR))
		return waited >= replicate_hold_limit(w);
	send_heartbeat(h, waited, s->peer_timeout / 4);
	return waited >= replicate_hold_limit(w) &&
	    !wait_disk_allows_more(w, waited, &h->saving_at, h->position, h->wait.end);
}

/* Finishes H if its result is known. */
static void
check(struct worker *w, struct sync_hold *h)
{
	struct cluster_worker *cw = w->cluster;
	const uint64_t waited = link_now(w) - h->begun;
	const bool overdue = is_overdue(w, h, waited);

	if (!h->is_win && DURABLE_TOPOLOGY(LOWER_NEED, cw->topology))
		h->wait.need = MIN(h->wait.need, sync_replicas_needed(w));
	if (!h->hopeless && !is_on_disk(w, h)) {
		if (overdue)
			finish(w, h, OUTCOME_NOT_SYNCED);
		return;
	}
	if (h->is_flush)
		finish(w, h, OUTCOME_OK);
	else if (!h->hopeless && cw->standing == CLUSTER_ANSWERS &&
	    replicate_wait_done(cw->replicate, &h->wait))
		finish(w, h, replication_result(cw->replicate, &h->wait));
	else if (h->hopeless || overdue)
		finish(w, h, OUTCOME_NOT_REPLICATED);
	else if (!h->is_win)
		replicate_note_waiting(w, waited);
}

/* A promoted replica refuses all writes of its old primary, so its acknowledgement needs no lease.
 * Without one, WAIT must not advance, or a failover would no longer make it hopeless. */
static bool
is_acknowledged(struct replicate_worker *r, struct replicate_wait *wait)
{
	const uint64_t checked = wait->checked;

	if (replicate_wait_done(r, wait) && replication_result(r, wait) == OUTCOME_OK &&
	    replicate_wait_end(r, wait) > 0)
		return true;
	wait->checked = MAX(checked, wait->begin);
	return false;
}

/* Whether the replicas have the pop of H. One that has refused it catches up, or is voted out. */
static bool
is_replicated(struct cluster_worker *cw, struct sync_hold *h)
{
	if (!replicate_wait_done(cw->replicate, &h->wait))
		return false;
	if (replication_result(cw->replicate, &h->wait) == OUTCOME_OK)
		return true;
	h->hopeless = !cluster_has_keys(cw) || topology_node(cw->topology, cw->self)->awaited;
	return !h->hopeless && prospect_is_level(cw->replicate, h->wait.end, h->wait.need);
}

/* Finishes the pop H if its result is known. The disk of a node that was drained does not matter:
 * its heirs have the pop. */
static void
check_pop(struct worker *w, struct sync_hold *h)
{
	const uint64_t waited = link_now(w) - h->begun;

	h->wait.need = MIN(h->wait.need, sync_replicas_needed(w));
	if (h->hopeless && !h->is_replicated) {
		finish(w, h, OUTCOME_NOT_REPLICATED);
		return;
	}
	/* The end of the lease would close a connection whose replies have not been checked. */
	if (h->forward != NULL)
		(void)worker_may_send(w, h->forward->conn);
	send_heartbeat(h, waited, locked_heartbeat_ms(w));
	if (w->cluster->standing != CLUSTER_ANSWERS) {
		if (!h->is_replicated && DURABLE_TOPOLOGY(POP_AFTER_LEASE, w->cluster->topology))
			h->is_replicated = is_acknowledged(w->cluster->replicate, &h->wait);
		if (h->is_replicated)
			return;
	} else if (h->is_replicated || is_replicated(w->cluster, h)) {
		if (is_on_disk(w, h) || !cluster_has_keys(w->cluster))
			finish(w, h, OUTCOME_OK);
		return;
	}
	replicate_note_waiting(w, waited);
	if (waited >= replicate_hold_limit(w))
		prospect_note_waiting(w->cluster->replicate);
}

/* A failure can close a connection, which frees other holds. So the walk takes the first hold each
 * time and moves it to the end, until it meets its own marker. */
void
sync_check(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;
	static _Thread_local struct sync_hold marker;
	struct sync_hold *h;

	ASSERT(worker_is_own(w));
	TAILQ_INSERT_TAIL(&fw->syncing, &marker, entry);
	while ((h = TAILQ_FIRST(&fw->syncing)) != &marker) {
		TAILQ_REMOVE(&fw->syncing, h, entry);
		TAILQ_INSERT_TAIL(&fw->syncing, h, entry);
		if (h->is_pop)
			check_pop(w, h);
		else
			check(w, h);
	}
	TAILQ_REMOVE(&fw->syncing, &marker, entry);
}
