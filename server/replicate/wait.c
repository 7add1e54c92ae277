/* server/replicate/wait.c: see wait.h.
 *
 * Each worker has a list of waiters. A waiter of a connection is that connection's report and is
 * freed with it. A waiter of another node belongs to the list and is freed with its answer or its
 * link; for each link there is a limit of them, and what comes above it is answered at once.
 */
#include "server/replicate/wait.h"

#include <endian.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/buffer.h"
#include "server/command/outcome.h"
#include "server/core/durable.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/link/write_tracking.h"
#include "server/replicate/handover.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait_disk.h"
#include "server/replicate/wait_failback.h"
#include "server/replicate/written_pools.h"
#include "server/settings/settings.h"

#define WAITERS_MAX 16384u /* of the other end of one link */
#define REPLY_MS    60u    /* another node answers so long before the deadline, to be in time */

/* How often a waiting Redis client is checked for having left, in milliseconds. */
#define LOOK_MS 1000u

/* In the count of a reply: the wait with WAIT_SYNCED has succeeded. */
#define COUNT_SYNCED (UINT32_C(1) << 31)

/* The question to one other node. */
struct wait_question {
	struct pending_call pending_call;
	struct waiter *waiter;
	uint32_t link_bit; /* see link_write_bit */
};

struct waiter {
	struct conn_report report; /* of CONN */
	struct worker *worker;
	LIST_ENTRY(waiter) entry; /* in the worker's list */

	/* Where the answer goes: to CONN, or where that is NULL, to the other end of
	 * LINK as the reply to ID. */
	struct conn *conn;
	struct link *link;
	uint64_t id;

	/* How a client gets it. */
	const struct protocol_ops *protocol;
	struct reply_to reply_to;

	/* What it waits for: see replicate_wait_begin. */
	struct replicate_wait wait;
	uint32_t writer;
	uint64_t since;
	uint64_t pools; /* those that a FRAME_WAIT has named, or POOL_SET_ALL */
	unsigned need, flags;
	struct wait_disk disk;   /* in a cache, with WAIT_SYNCED */
	uint64_t position;       /* of this node's log: see commit_position */
	uint64_t made, deadline; /* as link_now */
	uint64_t looked;         /* the same: see client_has_left */

	/* How far it is. */
	bool begun;       /* WAIT has begun, and other nodes are asked */
	bool done;        /* ACKED is the result */
	bool unconfirmed; /* nobody can say where some of the changes are: the result is 0 */
	bool unsynced;    /* this node's disk was too late: the result is 0 */
	bool is_synced;   /* it has WAIT_SYNCED, and no node has failed that */
	unsigned acked;   /* the changes are on at most so many replicas, by the answers so far */

	/* The questions to other nodes, of which UNANSWERED have no answer yet. */
	struct wait_question *questions;
	unsigned question_count, unanswered;

	/* Psync: the answer that is held back. Otherwise the answer is ACKED. */
	bool holds;
	uint32_t held_size;
	char held[]; /* PROTO_SHORT_REPLY_MAX bytes where HOLDS */
};

/* The number by which write tracking knows a connection. What inner connections execute for another
 * node counts as written by the connection of the link. The port of the client tells it from one that had the same memory before. */
static uint32_t
writer_of(const struct conn *c)
{
	uint32_t number = (uint32_t)((uintptr_t)c >> 6) ^ (uint32_t)c->endpoint.port << 16;

	return number == 0 ? 1 : number;
}

void
replicate_track_conn(struct conn *c)
{
	conn_note_executed(c, true);
	replicate_track_writer(c->worker->cluster->replicate, writer_of(c));
}

void
replicate_fail_conn(struct conn *c)
{
	struct replicate_worker *r = c->worker->cluster->replicate;
	const uint32_t running = replicate_tracked_writer(r);

	replicate_track_writer(r, c->inner ? running : writer_of(c));
	replicate_fail_writer(r);
	replicate_track_writer(r, running);
}

void
replicate_track_link(struct link *l)
{
	link_note_executed(l);
	replicate_track_writer(link_worker(l)->cluster->replicate, writer_of(link_conn(l)));
}

/* ---------------------------------------------------------------- missing replicas */

/* A replica that is up acknowledges within this many milliseconds. */
#define STALLED_MS 50u

void
replicate_want_replica(struct worker *w)
{
	bool *wanted = &w->cluster->cluster->replica_wanted;

	if (!load_relaxed(wanted))
		store_relaxed(wanted, true);
}

void
replicate_note_waiting(struct worker *w, uint64_t milliseconds)
{
	if (milliseconds >= STALLED_MS)
		replicate_want_replica(w);
}

uint64_t
replicate_hold_limit(const struct worker *w)
{
	return (uint64_t)w->server->settings->peer_timeout * 3 / 4;
}

/* ---------------------------------------------------------------- making and freeing */

/* A waiter in W's list that has not begun. NULL where memory is out. */
static struct waiter *
waiter_new(struct worker *w, unsigned need, uint64_t milliseconds, bool holds)
{
	struct waiter *waiter = calloc(1, sizeof(*waiter) + (holds ? PROTO_SHORT_REPLY_MAX : 0));

	ASSERT(worker_is_own(w));
	if (waiter == NULL)
		return NULL;
	waiter->worker = w;
	waiter->need = need;
	waiter->holds = holds;
	waiter->acked = replicate_copies(w->cluster->replicate);
	waiter->made = waiter->looked = link_now(w);
	waiter->deadline = waiter->made + milliseconds;
	LIST_INSERT_HEAD(&w->cluster->waiters, waiter, entry);
	return waiter;
}

static void
waiter_free(struct conn_report *report)
{
	struct waiter *waiter = (struct waiter *)report;

	ASSERT(worker_is_own(waiter->worker));
	for (unsigned i = 0; i < waiter->question_count; i++)
		link_cancel(&waiter->questions[i].pending_call);
	LIST_REMOVE(waiter, entry);
	if (waiter->link != NULL)
		--*link_waiters(waiter->link);
	free(waiter->questions);
	free(waiter);
}

/* ---------------------------------------------------------------- the answer */

/* The answer to a client, which may lie in TEXT. */
static struct slice
waiter_reply(const struct waiter *waiter, char text[OUTCOME_REPLY_MAX])
{
	const enum outcome_kind failure =
	    waiter->unsynced ? OUTCOME_NOT_SYNCED : OUTCOME_NOT_REPLICATED;
	const struct outcome outcome = {
	    .kind = waiter->holds ? failure : OUTCOME_REPLICAS, .replicas = waiter->acked};

	ASSERT(waiter->done);
	if (waiter->holds && waiter->acked >= waiter->need)
		return slice_of(waiter->held, waiter->held_size);
	return slice_of(text,
	    (size_t)(waiter->protocol->write_outcome(text, &waiter->reply_to, &outcome) - text));
}

/* The reply to a FRAME_WAIT, in TEXT: the number of replicas in 4 bytes. If writes are lost, 8 more
 * bytes have the set of their pools. Older nodes take a reply of that length for 0 replicas. */
static struct slice
count_reply(const struct waiter *waiter, char text[OUTCOME_REPLY_MAX])
{
	const uint32_t acked = htole32(waiter->acked | (waiter->is_synced ? COUNT_SYNCED : 0));
	char *end = mempcpy(text, &acked, sizeof(acked));
	uint64_t pools;

	if (replicate_wait_lost(waiter->worker->cluster->replicate, &waiter->wait, &pools))
		end = mempcpy(end, &(uint64_t){htole64(pools)}, sizeof(pools));
	return slice_of(text, (size_t)(end - text));
}

/* Answers the other end of the link and frees the waiter. */
static void
reply_to_link(struct waiter *waiter)
{
	char text[OUTCOME_REPLY_MAX];
	struct slice body = waiter->holds ? waiter_reply(waiter, text) : count_reply(waiter, text);

	link_note_executed(waiter->link);
	(void)link_write(waiter->link, FRAME_REPLY, FRAME_LAST, waiter->id, body);
	waiter_free(&waiter->report);
}

/* A Redis client can wait without a timeout, and its connection is not read meanwhile. Clients that
 * give up and reconnect would use up the connection limit while a replica is down. */
static bool
client_has_left(struct waiter *waiter)
{
	const struct conn *c = waiter->conn;
	struct pollfd end;

	if (c == NULL || c->session == NULL || link_now(waiter->worker) < waiter->looked + LOOK_MS)
		return false;
	waiter->looked = link_now(waiter->worker);
	end = (struct pollfd){.fd = c->fd, .events = POLLRDHUP};
	return poll(&end, 1, 0) > 0;
}

/* Whether this node's own part is over. In a durable cluster, every wait covers the disks. */
static bool
is_done_here(struct waiter *waiter)
{
	struct worker *w = waiter->worker;
	struct replicate_worker *r = w->cluster->replicate;

	if ((waiter->flags & WAIT_SYNCED) && !DURABLE_TOPOLOGY(WAIT_SYNCS, w->cluster->topology))
		return wait_disk_is_over(w, &waiter->disk, waiter->flags, waiter->need);
	if ((waiter->flags & WAIT_SYNCED) && replicate_least_copies(r) == 0)
		waiter->wait.need = 0;
	return commit_is_synced(w, waiter->position) && replicate_wait_done(r, &waiter->wait);
}

/* Whether nothing can change the result any more. */
static bool
waiter_is_over(struct waiter *waiter)
{
	const bool is_done = waiter->begun && (waiter->unanswered == 0 || waiter->flags != 0) &&
	    waiter->worker->cluster->standing == CLUSTER_ANSWERS && is_done_here(waiter);

	if (link_now(waiter->worker) >= waiter->deadline || waiter->unconfirmed ||
	    client_has_left(waiter))
		return true;
	return is_done && waiter->unanswered == 0;
}

static void
waiter_finish(struct waiter *waiter)
{
	struct replicate_worker *r = waiter->worker->cluster->replicate;
	unsigned acked = waiter->begun ? replicate_wait_end(r, &waiter->wait) : 0;
	const struct conn *c = waiter->conn != NULL ? waiter->conn : link_conn(waiter->link);

	ASSERT(!waiter->done);
	waiter->done = true;
	waiter->unconfirmed |= c != NULL && !waiter->holds && c->unconfirmed;
	waiter->unsynced = !commit_is_synced(waiter->worker, waiter->position);
	if (acked < waiter->acked)
		waiter->acked = acked;
	/* Without a lease, another primary may have overwritten the keys. */
	if (waiter->unanswered > 0 || waiter->unconfirmed || waiter->unsynced ||
	    waiter->worker->cluster->standing != CLUSTER_ANSWERS) {
		waiter->acked = 0;
		waiter->is_synced = false;
	}
	waiter->is_synced &= waiter->begun &&
	    (DURABLE_TOPOLOGY(WAIT_SYNCS, waiter->worker->cluster->topology)
		    ? replicate_wait_is_met(&waiter->wait)
		    : waiter->disk.state == WAIT_DISK_SYNCED && !waiter->wait.refused);
	if (waiter->conn != NULL && !waiter->holds && waiter->acked == 0 && !waiter->is_synced)
		wait_failback_gather(waiter->conn, waiter->writer);
	if (waiter->acked < waiter->need && waiter->need <= replicate_copies(r))
		replicate_want_replica(waiter->worker);
}

/* Answers WAITER where it is over, which may free it. A connection is only woken: its report
 * then answers (wait_more), or begins the wait. Inner connections are not:
 * replicate_hold_take_over follows at once. */
static void
waiter_check(struct waiter *waiter)
{
	struct conn *c = waiter->conn;

	if (!waiter->done && waiter_is_over(waiter))
		waiter_finish(waiter);
	if (!waiter->done && waiter->need <= waiter->acked)
		replicate_note_waiting(waiter->worker, link_now(waiter->worker) - waiter->made);
	if (c == NULL && waiter->done)
		reply_to_link(waiter);
	else if (c != NULL && !c->inner && (waiter->done || !waiter->begun))
		conn_wake(c);
}

void
wait_check_all(struct worker *w)
{
	struct waiter *waiter, *next;

	ASSERT(worker_is_own(w));
	for (waiter = LIST_FIRST(&w->cluster->waiters); waiter != NULL; waiter = next) {
		next = LIST_NEXT(waiter, entry);
		waiter_check(waiter);
	}
}

void
wait_on_topology(struct worker *w, const struct topology *from)
{
	const struct cluster_worker *cw = w->cluster;
	const bool planned = handover_was_planned(w->cluster->cluster, from, w->cluster->topology);
	struct waiter *waiter;
	unsigned self;

	ASSERT(worker_is_own(w));
	if (!planned && topology_find_id(from, cw->cluster->node_id, &self) &&
	    topology_node(from, self)->eligible &&
	    (!cluster_has_keys(cw) ||
		(topology_node(cw->topology, cw->self)->awaited &&
		    !topology_node(from, self)->awaited)))
		replicate_fail_writes(cw->replicate);
	LIST_FOREACH(waiter, &cw->waiters, entry)
		if (waiter->begun && !waiter->done &&
		    !replicate_wait_survives(
			cw->replicate, &waiter->wait, from, cw->topology, planned))
			waiter->unconfirmed = true;
}

/* ---------------------------------------------------------------- other nodes */

static struct wait_question *
question_of(struct pending_call *call)
{
	char *question = (char *)call - offsetof(struct wait_question, pending_call);

	return (void *)question;
}

/* One of the nodes asked has the changes on ACKED replicas. */
static void
take_answer(struct waiter *waiter, unsigned acked)
{
	ASSERT(waiter->begun && waiter->unanswered > 0);
	waiter->unanswered--;
	waiter->is_synced &= (acked & COUNT_SYNCED) != 0;
	acked &= ~COUNT_SYNCED;
	if (acked < waiter->acked)
		waiter->acked = acked;
	waiter_check(waiter);
}

/* The other node has lost writes to POOLS. It cannot tell whose they were, and soon forgets them. So
 * the other clients that may have made them must remember the loss until their next wait. */
static void
share_loss(const struct wait_question *question, uint64_t pools)
{
	struct conn *c;

	TAILQ_FOREACH(c, &question->waiter->worker->conns, all)
		if ((c->links_written & question->link_bit) && !c->unconfirmed &&
		    c != question->waiter->conn && pool_sets_overlap(written_pools_of(c), pools))
			write_tracking_lose(c);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	uint32_t acked = 0;
	uint64_t pools;

	(void)flags;
	if (!last)
		return;
	if (body.len == sizeof(acked))
		memcpy(&acked, body.ptr, sizeof(acked));
	if (body.len == sizeof(acked) + sizeof(pools)) {
		memcpy(&pools, body.ptr + sizeof(acked), sizeof(pools));
		share_loss(question_of(call), le64toh(pools));
	}
	take_answer(question_of(call)->waiter, le32toh(acked));
}

static void
on_fail(struct pending_call *call, enum link_failure why)
{
	(void)why;
	take_answer(question_of(call)->waiter, 0);
}

static const struct pending_call_kind question_kind = {.reply = on_reply, .fail = on_fail};

/* Asks the node at the other end of L on how many replicas the changes are that came over L: a
 * FRAME_WAIT with NEED and the milliseconds that it has, 4 bytes each. If the client has written
 * only to some pools, 8 more bytes have their set. */
static void
ask(struct waiter *waiter, struct wait_question *question, struct link *l)
{
	uint64_t now = link_now(waiter->worker), id;
	uint32_t left = (uint32_t)(waiter->deadline > now ? waiter->deadline - now : 0);
	uint32_t there = left - (left / 2 < REPLY_MS ? left / 2 : REPLY_MS);
	const uint64_t pools =
	    waiter->conn != NULL ? written_pools_of(waiter->conn) : waiter->pools;
	const uint64_t body[] = {htole64(waiter->need | (uint64_t)there << 32), htole64(pools)};
	const bool has_pools = pools != POOL_SET_ALL && link_version(l) >= FRAME_VERSION_REDIS;
	const size_t len = has_pools ? sizeof(body) : sizeof(body[0]);
	struct pending_call *call = &question->pending_call;

	question->waiter = waiter;
	question->link_bit = link_write_bit(l);
	call->kind = &question_kind;
	call->deadline = waiter->deadline + waiter->worker->server->settings->peer_timeout;
	id = link_expect(l, call);
	if (id == 0 ||
	    !link_write(l, FRAME_WAIT, (uint8_t)(waiter->flags & (WAIT_SYNCED | WAIT_BARRIER)), id,
		slice_of((const char *)body, len))) {
		link_cancel(call);
		waiter->unconfirmed = true;
		return;
	}
	waiter->unanswered++;
}

/* Asks the nodes that have executed writes of the connection. Of writes that went over a link which
 * has broken since, nobody can say where they are. */
static void
ask_other_nodes(struct waiter *waiter, const struct conn *c)
{
	unsigned nodes = (unsigned)topology_count(waiter->worker->cluster->topology);
	uint32_t asked = 0;

	waiter->questions = calloc(nodes, sizeof(waiter->questions[0]));
	for (unsigned i = 0; waiter->questions != NULL && i < nodes; i++) {
		struct link *l = link_to(waiter->worker, i);
		const struct topology_node *node =
		    topology_node(waiter->worker->cluster->topology, i);
		const bool must =
		    (waiter->flags & WAIT_EVERYWHERE) && node->eligible && !node->witness;

		if (l == NULL || !(must || (link_write_bit(l) & c->links_written)))
			continue;
		asked |= link_write_bit(l);
		ask(waiter, &waiter->questions[waiter->question_count++], l);
	}
	waiter->unconfirmed |=
	    waiter->questions == NULL || c->unconfirmed || (c->links_written & ~asked);
}

/* ---------------------------------------------------------------- the wait */

/* A sidecar's link writes to other nodes too, by the transactions that this node hosts. */
static void
waiter_begin(struct waiter *waiter)
{
	const struct conn *c = waiter->conn != NULL ? waiter->conn : link_conn(waiter->link);

	ASSERT(!waiter->begun);
	replicate_wait_begin_in(waiter->worker->cluster->replicate, &waiter->wait, waiter->writer,
	    waiter->need, waiter->since, waiter->pools);
	/* A node that has lost its keys to a bad disk still forwards writes. */
	if (waiter->wait.begin != UINT64_MAX || cluster_has_keys(waiter->worker->cluster))
		waiter->position = commit_position(waiter->worker);
	waiter->is_synced = waiter->flags & WAIT_SYNCED;
	waiter->begun = true;
	if (c != NULL && !waiter->holds &&
	    (c->links_written != 0 || c->unconfirmed || (waiter->flags & WAIT_EVERYWHERE)))
		ask_other_nodes(waiter, c);
}

/* The wait begins when the connection has the answers to all that it has asked of other nodes,
 * since only then those writes are known to be executed. */
static bool
advance(struct waiter *waiter)
{
	if (!waiter->begun && LIST_EMPTY(&waiter->conn->forwards) && !waiter->done) {
		waiter_begin(waiter);
		waiter_check(waiter);
	}
	if (waiter->done)
		conn_note_executed(
		    waiter->conn, true); /* so the lease is checked before the send */
	return waiter->done;
}

/* The connection's report: answers when the wait is done. */
static enum report_result
wait_more(struct conn *c, struct conn_report *report)
{
	struct waiter *waiter = (struct waiter *)report;
	char text[OUTCOME_REPLY_MAX];

	ASSERT(waiter->conn == c && worker_is_own(c->worker));
	if (!advance(waiter))
		return REPORT_PAUSE;
	if (!waiter->holds)
		write_tracking_settle(
		    c, waiter->acked == replicate_copies(c->worker->cluster->replicate));
	outq_append_slice(&c->out, &c->worker->source, waiter_reply(waiter, text));
	return REPORT_DONE;
}

/* Makes WAITER the report of C. */
static void
wait_for_conn(struct conn *c, struct reply_to to, struct waiter *waiter)
{
	waiter->protocol = protocol_of(c);
	waiter->reply_to = to;
	waiter->report = (struct conn_report){.more = wait_more, .free = waiter_free};
	waiter->conn = c;
	waiter->writer = replicate_tracked_writer(c->worker->cluster->replicate);
	report_begin(c, &waiter->report);
}

/* Makes WAITER answer the other end of L with the reply to ID. This may free it. */
static void
wait_for_link(struct waiter *waiter, struct link *l, uint64_t id)
{
	waiter->conn = NULL;
	waiter->link = l;
	waiter->id = id;
	waiter->unconfirmed |= (*link_waiters(l))++ >= WAITERS_MAX;
	if (!waiter->begun)
		waiter_begin(waiter);
	waiter_check(waiter);
}

void
replicate_exec_wait(struct conn *c, struct reply_to to, unsigned replicas, uint64_t milliseconds)
{
	struct waiter *waiter = waiter_new(c->worker, replicas, milliseconds, false);

	if (waiter == NULL)
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NO_MEMORY});
	else
		wait_for_conn(c, to, waiter);
}

struct waiter *
wait_new(struct conn *c, unsigned flags, unsigned replicas, uint64_t milliseconds)
{
	struct waiter *waiter = waiter_new(c->worker, replicas, milliseconds, false);

	if (waiter == NULL)
		return NULL;
	waiter->conn = c;
	waiter->writer = writer_of(c);
	waiter->flags = flags;
	return waiter;
}

void
wait_free(struct waiter **waiter)
{
	if (*waiter != NULL)
		waiter_free(&(*waiter)->report);
	*waiter = NULL;
}

bool
wait_poll(struct waiter *waiter, unsigned *replicas, bool *is_synced)
{
	const bool is_over = advance(waiter);

	*replicas = waiter->acked;
	*is_synced = waiter->is_synced;
	return is_over;
}

/* ---------------------------------------------------------------- Psync */

void
replicate_hold_begin(struct conn *c, unsigned need, struct replicate_hold *hold)
{
	ASSERT(need > 0);
	*hold = (struct replicate_hold){.need = need,
	    .at = outq_reserve(&c->out, &c->worker->source, PROTO_SHORT_REPLY_MAX),
	    .position = replicate_position(c->worker->cluster->replicate)};
	hold->block = c->out.block;
}

/* Moves what the command has put into C's output to TO, which has PROTO_SHORT_REPLY_MAX bytes.
 * Returns how much that is. */
static size_t
take_back(struct conn *c, const struct replicate_hold *hold, char *to)
{
	size_t n;

	if (hold->at == NULL || c->out.block != hold->block)
		return 0;
	n = (size_t)(c->out.at - hold->at);
	ASSERT(n <= PROTO_SHORT_REPLY_MAX);
	memcpy(to, hold->at, n);
	c->out.at -= n;
	return n;
}

/* A command that has changed nothing here is answered once the log is synced. One that wants more
 * replicas than there are gets an error at once. */
void
replicate_hold_end(struct conn *c, struct reply_to to, const struct replicate_hold *hold)
{
	struct worker *w = c->worker;
	struct waiter *waiter;

	if (c->state != CONN_COMMANDS || c->out.broken)
		return;
	if (replicate_position(w->cluster->replicate) == hold->position &&
	    commit_is_synced(w, commit_position(w)))
		return;
	waiter = waiter_new(w, hold->need, replicate_hold_limit(w), true);
	if (waiter == NULL) {
		char ignored[PROTO_SHORT_REPLY_MAX];

		(void)take_back(c, hold, ignored);
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NOT_REPLICATED});
		return;
	}
	waiter->held_size = (uint32_t)take_back(c, hold, waiter->held);
	waiter->since = hold->position;
	if (hold->need > waiter->acked)
		waiter->deadline = 0;
	wait_for_conn(c, to, waiter);
}

bool
replicate_hold_take_over(struct link *l, uint64_t id, struct conn *v)
{
	struct waiter *waiter = (struct waiter *)v->report;

	ASSERT(v->inner && worker_is_own(v->worker));
	if (v->state != CONN_REPORT || waiter->report.more != wait_more)
		return false;
	v->report = NULL;
	conn_set_state(v, CONN_COMMANDS);
	wait_for_link(waiter, l, id);
	return true;
}

/* ---------------------------------------------------------------- links */

bool
replicate_on_wait(struct link *l, const struct frame *frame)
{
	struct slice rest = frame->body;
	uint64_t terms, pools = POOL_SET_ALL;
	struct waiter *waiter;

	if (link_outgoing(l) || !slice_take_u64(&rest, &terms) ||
	    (rest.len > 0 && !slice_take_u64(&rest, &pools)) || rest.len > 0)
		return false;
	if (frame->flags == WAIT_COLLECTS)
		return wait_failback_answer(l, frame->id, writer_of(link_conn(l)));
	waiter = waiter_new(link_worker(l), (uint32_t)terms, terms >> 32, false);
	if (waiter == NULL)
		return false;
	waiter->pools = pools;
	waiter->flags = frame->flags & (WAIT_SYNCED | WAIT_BARRIER);
	waiter->writer = writer_of(link_conn(l));
	wait_for_link(waiter, l, frame->id);
	return true;
}

void
wait_link_down(struct link *l)
{
	struct waiter *waiter, *next;

	for (waiter = LIST_FIRST(&link_worker(l)->cluster->waiters); waiter != NULL;
	     waiter = next) {
		next = LIST_NEXT(waiter, entry);
		if (waiter->conn == NULL && waiter->link == l)
			waiter_free(&waiter->report);
	}
}
