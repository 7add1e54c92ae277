/* server/forward/flush.c: the kind of request that is a flush for the whole cluster.
 *
 * It begins when the earlier requests of its connection are answered, and the connection is not read until it has
 * ended. It goes in two rounds, because versions order all changes of all nodes:
 *
 *	FLUSH, ASK to every node      each answers with its highest version      F = a version above all of them
 *	FLUSH, TELL F to every node   an item with a version up to F is gone, and what comes later is above F
 *
 * Each node invalidates its cached copies before it takes a round (flush_gate.h).
 *
 * With a delay there is one round, in which every node notes when it is due: flush_news.c.
 *
 * A flush of a prefix or a database takes the same two rounds with a mark in place of the bare
 * version (marks.h). If the client waits for the clean-up, SWEEP rounds follow, in each of which
 * every node does one slice. The flush has succeeded by then, so a node that fails is left out.
 *
 * With automatic failover, the client gets OK only if every node that has keys has answered each
 * round. Otherwise the flush starts again, until the missing node is back or has failed over, or
 * --failover-wait is over. A node without keys serves nothing, and learns of the flush from its
 * first link (flush_news.c).
 *
 * Without automatic failover, the flush waits for a lost node for up to the peer timeout after the
 * loss. Then it goes ahead without that node, unless most nodes are unreachable. Under
 * --minority=refuse it goes ahead only if the lost node has exited.
 */
#include <assert.h>
#include <stddef.h>

#include "base/assert.h"
#include "server/command/flush.h"
#include "server/core/clock.h"
#include "server/core/durable.h"
#include "server/core/protocol.h"
#include "server/forward/call_round.h"
#include "server/forward/flush_news.h"
#include "server/forward/impl.h"
#include "server/forward/marks.h"
#include "server/forward/request.h"
#include "server/forward/sync.h"
#include "server/journal/announce.h"
#include "server/replicate/attach.h"
#include "server/settings/settings.h"

/* What the rounds so far have shown about one node. */
struct flush_node {
	bool silent; /* it could not be asked, or did not answer */
	bool swept;
	uint64_t ticket; /* of its sweep; 0 = not begun */
};

struct flush {
	struct forward head;
	struct flush_request request; /* its prefix lies in PREFIX */
	char prefix[STORE_PREFIX_MAX];
	uint64_t ticket; /* of this node's sweep */
	bool swept;
	bool is_noted; /* for the dashboards, which show one flush however often it starts again */
	struct flush_gate
	    gate; /* entered from before the first round until this node has flushed */

	/* Until then (ms, as link_now; 0 = not set yet) it waits for nodes that cannot be reached. */
	uint64_t timeout;

	uint8_t round;    /* the flag that was sent last; 0 = it has not begun */
	uint64_t asked;   /* this node's highest version when the first round began */
	uint64_t version; /* the highest that another node has answered */
	struct call_round calls;
	struct flush_node nodes[TOPOLOGY_NODES_MAX]; /* with the indexes of CALLS */
};

static_assert(offsetof(struct flush, head) == 0, "a request begins with its head");

static struct flush *
of(struct forward *f)
{
	return (void *)f;
}

/* ---------------------------------------------------------------- the answer for the client */

static void
finish(struct flush *flush)
{
	struct forward *f = &flush->head;
	struct conn *c = f->conn;
	char reply[OUTCOME_REPLY_MAX];
	const char *end = protocol_of(c)->write_outcome(
	    reply, &f->reply_to, &(struct outcome){.kind = OUTCOME_OK});

	ASSERT(flush->calls.open == 0 && f->state == FORWARD_IDLE);
	if (end == reply || forward_fill(f, slice_of(reply, (size_t)(end - reply))))
		sync_answer_flush(f);
	else
		forward_break(c);
}

/* ---------------------------------------------------------------- rounds */

static void round_done(struct call_round *calls);

/* The link to the node of A; NULL where it is down, or the node has left. */
static struct link *
link_of(const struct flush *flush, const struct node_answer *a)
{
	struct worker *w = flush->head.conn->worker;
	struct link *l;
	unsigned node;

	if (!topology_find_id(w->cluster->topology, a->node_id, &node))
		return NULL;
	l = link_to(w, node);
	if (flush->request.by_mark)
		return marks_can_send(l) ? l : NULL;
	return l != NULL && link_up(l) ? l : NULL;
}

static struct store_flush_mark
mark_of(const struct flush *flush, uint64_t version)
{
	return (struct store_flush_mark){version, flush->request.database, flush->request.prefix};
}

static bool
send_round(const struct flush *flush, struct link *l, uint64_t id, const struct flush_news *news)
{
	const struct store_flush_mark mark = mark_of(flush, news->version);

	return flush->request.by_mark ? marks_send(l, flush->round, id, &mark)
				      : flush_send(l, flush->round, id, news);
}

/* Sends one frame to node I. If the link is up and takes none, it has to be made anew, since the
 * node hears of the flush only with that. */
static void
ask_one(struct flush *flush, unsigned i, const struct flush_news *news)
{
	struct node_answer *a = &flush->calls.answers[i];
	struct link *l = link_of(flush, a);
	const uint64_t id = flush->nodes[i].silent ? 0 : call_round_expect(a, l);

	/* flush_note_unanswered would overlook a first round without a call. */
	if (l == NULL || (id == 0 && flush->round == FLUSH_FLAG_ASK))
		return;
	if (send_round(flush, l, id, news))
		return;
	call_round_withdraw(a);
	if (flush->round != FLUSH_FLAG_ASK)
		link_break(l, "no buffer space to send a flush");
}

/* Begins a round: FLAG says what is asked. A node that was silent in the first round is not waited for in the second. */
static void
ask_all(struct flush *flush, uint8_t flag, const struct flush_news *news)
{
	ASSERT(flush->round < flag);
	flush->round = flag;
	if (flag == FLUSH_FLAG_TELL && !flush->is_noted) {
		flush->is_noted = true;
		command_note_flush(flush->head.conn, &flush->request);
	}
	call_round_clear(&flush->calls);
	for (unsigned i = 0; i < flush->calls.count; i++)
		ask_one(flush, i, news);
	if (flush->calls.open == 0)
		round_done(&flush->calls);
}

/* Starts FLUSH again at the next tick, or fails it with ERROR if its time is over. */
static void
start_again(struct flush *flush, enum outcome_kind error)
{
	struct forward *f = &flush->head;

	flush_gate_leave(&flush->gate);
	flush->round = 0;
	if (link_now(f->conn->worker) < flush->timeout)
		forward_retry_later(f, error);
	else
		forward_fail_later(f, error);
}

/* Whether the node with this id has answered the last round. */
static bool
has_answered(const struct flush *flush, uint64_t node_id)
{
	const struct node_answer *a = call_round_find(&flush->calls, node_id);

	return a != NULL && a->error == OUTCOME_OK;
}

/* Whether every other node that has keys has answered the last round. If not, names one in the
 * request, for the error. With ONLY_NEEDED, nodes count only if flush_needs them. */
static bool
all_have_answered(struct flush *flush, bool only_needed)
{
	struct worker *w = flush->head.conn->worker;
	const struct cluster_worker *cw = w->cluster;

	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		const struct topology_node *node = topology_node(cw->topology, i);

		if (i != cw->self && node->eligible && !node->witness &&
		    (!only_needed || flush_needs(w, i)) && !has_answered(flush, node->id)) {
			forward_to(&flush->head, i);
			return false;
		}
	}
	return true;
}

/* Whether more than half of the nodes may be running and have not answered the last round. A link
 * stays up for a while after it has gone silent, so flush_has_quorum does not see that yet. */
static bool
most_are_silent(const struct flush *flush)
{
	const struct worker *w = flush->head.conn->worker;
	const struct topology *t = w->cluster->topology;
	unsigned silent = 0;

	for (unsigned i = 0; i < topology_count(t); i++)
		silent += i != w->cluster->self && topology_node(t, i)->eligible &&
		    !has_answered(flush, topology_node(t, i)->id) && !replicate_has_exited(w, i);
	return 2 * silent > topology_count(t);
}

/* ---------------------------------------------------------------- the sweep */

static void
ask_to_sweep(struct flush *flush, unsigned i)
{
	struct node_answer *a = &flush->calls.answers[i];
	struct link *l = link_of(flush, a);
	const uint64_t id = marks_can_send(l) ? call_round_expect(a, l) : 0;

	if (id != 0 &&
	    !marks_send_sweep(l, id, flush->nodes[i].ticket, flush_databases(&flush->request)))
		call_round_withdraw(a);
}

/* The peers' replies drive the rounds. So while this node is not done it asks them all the same. */
static void
sweep_round(struct flush *flush)
{
	flush->swept = flush->swept || store_sweep(flush->head.conn->worker->store, flush->ticket);
	if (flush->request.slices-- == 0) {
		finish(flush);
		return;
	}
	call_round_clear(&flush->calls);
	for (unsigned i = 0; i < flush->calls.count; i++) {
		flush->nodes[i].swept &= flush->swept;
		if (!flush->nodes[i].silent && !flush->nodes[i].swept)
			ask_to_sweep(flush, i);
	}
	if (flush->calls.open == 0 && flush->swept)
		finish(flush);
	else if (flush->calls.open == 0)
		forward_retry_later(&flush->head, OUTCOME_PEER_SILENT);
}

static void
sweep_all(struct flush *flush)
{
	flush->round = MARKS_FLAG_SWEEP;
	flush->ticket =
	    store_sweep_begin(flush->head.conn->worker->store, flush_databases(&flush->request));
	sweep_round(flush);
}

/* A is the answer to a SWEEP. A ticket that is done stays done. A sweep goes on while the link is up. */
static void
note_sweep(struct flush_node *node, const struct node_answer *a)
{
	uint64_t ticket = 0;

	node->silent |= a->error == OUTCOME_PEER_REFUSED;
	if (a->error != OUTCOME_OK)
		return;
	flush_note_version(&ticket, buffer_bytes(&a->body));
	node->swept = ticket == 0;
	node->ticket = ticket != 0 ? ticket : 1;
}

/* ---------------------------------------------------------------- the end of a round */

/* Returns false if the flush has to start again. */
static bool
apply_here(struct flush *flush, const struct flush_news *news)
{
	struct worker *w = flush->head.conn->worker;
	const struct store_flush_mark mark = mark_of(flush, news->version);

	if (flush->request.by_mark)
		return marks_set(w, &mark, STORE_FROM_CLIENT);
	flush_hear(w, news);
	journal_announce_end(w->server->journal, NULL, news->version);
	return true;
}

/* The first round is over: flushes this node, and tells the others. */
static void
tell_all(struct flush *flush, bool complete)
{
	struct worker *w = flush->head.conn->worker;
	struct flush_news news = {0};

	news.version = news.order = flush_version(w, flush->version, complete);
	if (!apply_here(flush, &news)) {
		start_again(flush, OUTCOME_NO_QUORUM);
		return;
	}
	flush_gate_leave(&flush->gate);
	ask_all(flush, FLUSH_FLAG_TELL, &news);
}

/* A node refuses if it has flushed, but could not sync its log, or is in an earlier epoch. */
static void
note_answers(struct flush *flush)
{
	if (flush->round == FLUSH_FLAG_ASK)
		flush_note_unanswered(&flush->calls, flush->asked);
	for (unsigned i = 0; i < flush->calls.count; i++) {
		const struct node_answer *a = &flush->calls.answers[i];

		if (flush->round == MARKS_FLAG_SWEEP) {
			note_sweep(&flush->nodes[i], a);
		} else {
			flush->nodes[i].silent = a->error != OUTCOME_OK;
			flush_note_version(&flush->version, buffer_bytes(&a->body));
		}
	}
}

/* All nodes have answered the round, or cannot. */
static void
round_done(struct call_round *calls)
{
	struct flush *flush = (void *)((char *)calls - offsetof(struct flush, calls));
	struct worker *w = flush->head.conn->worker;

	ASSERT(worker_is_own(w) && flush->head.state == FORWARD_IDLE && flush->round != 0);
	note_answers(flush);
	if (flush->round == MARKS_FLAG_SWEEP) {
		sweep_round(flush);
	} else if (!flush_has_quorum(w) || (!w->cluster->votes && most_are_silent(flush)) ||
	    (flush->round == FLUSH_FLAG_ASK && all_have_answered(flush, true) &&
		flush_is_ahead(w, flush->version))) {
		start_again(flush, OUTCOME_NO_QUORUM);
	} else if (!all_have_answered(flush, true)) {
		start_again(flush, OUTCOME_PEER_SILENT);
	} else if (flush->round != FLUSH_FLAG_ASK) {
		(flush->request.slices > 0 ? sweep_all : finish)(flush);
	} else if (flush_is_outdated(flush->asked, flush->version) &&
	    link_now(w) < flush->timeout) {
		store_seqno_raise(w->store, flush->version);
		start_again(flush, OUTCOME_PEER_SILENT);
	} else {
		tell_all(flush, all_have_answered(flush, false));
	}
}

/* ---------------------------------------------------------------- beginning */

/* Whether a node cannot be reached that may soon be. Nobody waits for one that an operator has marked. */
static bool
must_wait(const struct flush *flush)
{
	struct worker *w = flush->head.conn->worker;
	const struct topology *t = w->cluster->topology;
	uint64_t timeout = w->server->settings->peer_timeout;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct link *l = link_to(w, i);

		if (l == NULL || link_up(l) || !topology_node(t, i)->eligible)
			continue;
		if (link_lost(l) == 0 ? !forward_node_timed_out(w, i)
				      : link_now(w) < link_lost(l) + timeout)
			return true;
	}
	return false;
}

/* How long a delay of flush_all is from now; 0 = there is none, or it is over. */
static uint64_t
milliseconds_to(const struct worker *w, int64_t delay)
{
	uint32_t at = delay > 0 ? clock_exptime(w->server->clock, delay) : 0;

	return at > w->now ? (uint64_t)(at - w->now) * 1000 : 0;
}

/* Whether FLUSH cannot begin now. It is then set to try again, or to fail. */
static bool
is_postponed(struct flush *flush)
{
	struct forward *f = &flush->head;
	struct worker *w = f->conn->worker;
	unsigned node;

	if (!flush_has_quorum(w)) {
		start_again(flush, OUTCOME_NO_QUORUM);
	} else if (w->cluster->votes && flush_find_unreachable(w, &node)) {
		forward_to(f, node);
		start_again(flush, OUTCOME_PEER_DOWN);
	} else if (link_now(w) < flush->timeout && must_wait(flush)) {
		forward_retry_later(f, OUTCOME_PEER_DOWN);
	} else {
		return false;
	}
	return true;
}

static void flush_begin(struct forward *f);

static void
on_invalidated(struct flush_gate *gate)
{
	flush_begin((void *)((char *)gate - offsetof(struct flush, gate)));
}

/* F is the only request of its connection, and has not begun. */
static void
flush_begin(struct forward *f)
{
	struct flush *flush = of(f);
	struct worker *w = f->conn->worker;
	struct flush_news news = {.milliseconds = milliseconds_to(w, flush->request.delay)};

	ASSERT(LIST_NEXT(f, entry) == NULL && flush->round == 0);
	if (flush->timeout == 0)
		flush->timeout = link_now(w) + forward_patience(w);
	if (is_postponed(flush))
		return;
	/* Each attempt asks the nodes of the present topology. */
	memset(flush->nodes, 0, sizeof(flush->nodes));
	call_round_fini(&flush->calls);
	if (!call_round_init(&flush->calls, w)) {
		start_again(flush, OUTCOME_NO_MEMORY);
	} else if (news.milliseconds > 0) {
		news.order = store_seqno_take(w->store);
		flush_hear(w, &news);
		ask_all(flush, FLUSH_FLAG_TELL, &news);
	} else if (flush_gate_enter(w, &flush->gate, on_invalidated)) {
		news.version = flush->asked = flush->version = flush->request.by_mark
		    ? marks_so_far(w, mark_of(flush, 0), STORE_FROM_CLIENT, STORE_SEQNO_MAX)
		    : flush_so_far(w);
		ask_all(flush, FLUSH_FLAG_ASK, &news);
	}
}

static void
flush_again(struct forward *f)
{
	if (of(f)->round == MARKS_FLAG_SWEEP)
		sweep_round(of(f));
	else
		flush_begin(f);
}

static void
flush_free(struct forward *f)
{
	struct flush *flush = of(f);

	if (flush->round == FLUSH_FLAG_ASK)
		flush_note_unanswered(&flush->calls, flush->asked);
	flush_gate_leave(&flush->gate);
	call_round_fini(&flush->calls);
}

static const struct forward_ops flush_ops = {
    .again = flush_again,
    .fail = forward_fail_one,
    .free = flush_free,
};

static void
begin_request(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	struct flush *flush = forward_open(c, &flush_ops, sizeof(*flush), 0, FORWARD_BLOCKS);
	struct forward *f;

	if (flush == NULL)
		return;
	f = &flush->head;
	f->begins_alone = true;
	f->deadline = UINT64_MAX; /* it begins in any case, and ends by itself */
	f->reply_to = to;
	flush->request = *request;
	flush->request.prefix.ptr = flush->prefix;
	bytes_copy(flush->prefix, request->prefix.ptr, request->prefix.len);
	flush->calls = (struct call_round){.done = round_done, .answer_limit = CALL_ROUND_SHORT};
	if (LIST_NEXT(f, entry) == NULL)
		flush_begin(f);
}

/* No vote records a delayed flush, so a restarted node could repeat it, or miss its cancellation. */
void
forward_flush(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	if (DURABLE_TOPOLOGY(NO_DELAYED_FLUSH, c->worker->cluster->topology) &&
	    milliseconds_to(c->worker, request->delay) > 0)
		outcome_reply(c, to,
		    (struct outcome){.kind = OUTCOME_REFUSED,
			.why = SLICE_LITERAL(
			    "a durable cluster has no delayed flush: send flush_all without a delay")});
	else
		begin_request(c, to, request);
}
