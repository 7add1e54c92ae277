/* server/forward/ask.c: a request is sent to its node, and sent again where the link breaks or its key has moved, until
 * its deadline.
 *
 * What may have changed something is never sent twice: a request is sent again only if the other node cannot have
 * executed it, or if executing it twice does no harm. Nothing is sent again once a part of the answer may be with the
 * client.
 */
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "server/command/await.h"
#include "server/command/delivery.h"
#include "server/core/logins.h"
#include "server/forward/fetching.h"
#include "server/forward/impl.h"
#include "server/forward/loading.h"
#include "server/forward/order.h"
#include "server/forward/readers.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/sync.h"
#include "server/forward/unavailable.h"
#include "server/link/write_tracking.h"
#include "server/replicate/wait.h"
#include "server/replicate/written_pools.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- later */

static void
enqueue(struct forward *f, enum outcome_kind error)
{
	struct conn *c = f->conn;

	ASSERT(worker_is_own(c->worker));
	forward_withdraw(f);
	forward_rewind(f);
	outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
	f->error = (uint8_t)error;
	f->outdated = f->failing = false;
	f->state = FORWARD_AWAITS_RETRY;
	TAILQ_INSERT_TAIL(&c->worker->cluster->forward->retries, f, retry);
}

void
forward_fail_later(struct forward *f, enum outcome_kind error)
{
	enqueue(f, error);
	f->deadline = 0;
	f->failing = true;
	f->conn->worker->cluster->forward->some_failed = true;
}

void
forward_retry_later(struct forward *f, enum outcome_kind error)
{
	if (f->outdated || !unavailable_lasts(f->conn->worker, forward_outcome(f, error))) {
		forward_trace(f, "waits for a retry", error);
		enqueue(f, error);
		return;
	}
	f->late = true;
	forward_fail_later(f, error);
}

uint64_t
forward_patience(const struct worker *w)
{
	const struct settings *s = w->server->settings;

	return w->cluster->votes && s->failover_wait > s->peer_timeout ? s->failover_wait
								       : s->peer_timeout;
}

bool
forward_node_timed_out(struct worker *w, unsigned node)
{
	uint64_t *down, now = link_now(w);

	/* No node owns the key; or none does for a moment, until the next topology or a lease is there. */
	if (node >= TOPOLOGY_NODES_MAX && w->cluster->standing != CLUSTER_ANSWERS)
		return link_now(w) - w->cluster->lapsed >= forward_patience(w);
	if (node >= TOPOLOGY_NODES_MAX && !w->cluster->votes &&
	    topology_options(w->cluster->topology)->paused == 0)
		return w->cluster->next == NULL;
	/* Where nodes vote, one that has the items gets the keys with the next list. */
	down = &w->cluster->forward->down[node < TOPOLOGY_NODES_MAX ? node : TOPOLOGY_NODES_MAX];
	if (*down == 0)
		*down = now;
	return now - *down >= forward_patience(w);
}

/* The node of F cannot be reached. Requests wait for it until it has been away for the peer timeout; later ones fail
 * at once. */
static void
await_node(struct forward *f)
{
	const struct link *l = link_to(f->conn->worker, f->node);

	f->late |= unavailable_lasts(f->conn->worker, forward_outcome(f, OUTCOME_PEER_DOWN));
	if (!f->reads && (l == NULL || !link_up(l)))
		forward_hold(f);
	else if (f->reads && (!f->resendable || forward_node_timed_out(f->conn->worker, f->node)))
		forward_fail_later(f, OUTCOME_PEER_DOWN);
	else
		forward_retry_later(f, OUTCOME_PEER_DOWN);
}

/* Whether F, whose deadline is over, is a read that has had no answer: it has a last try. */
static bool
has_last_try(struct forward *f)
{
	/* A transaction can keep this node in the old epoch for longer than a peer timeout. */
	const bool is_moving = f->error == OUTCOME_PEER_CHANGING && !f->declined;

	if (!f->reads || f->late ||
	    (f->error != OUTCOME_PEER_DOWN && f->error != OUTCOME_PEER_SILENT && !is_moving))
		return false;
	f->late = true;
	f->deadline = 0;
	return true;
}

/* No failover will replace a busy node. So a read that waits here for its silence to end gets as
 * much time as a request that waits on the link. */
static void
outwait_busy_node(struct forward *f)
{
	struct worker *w = f->conn->worker;
	const struct link *l = link_to(w, f->node);
	uint64_t busy_at;

	if (!f->reads || f->failing || !w->cluster->votes || l == NULL || link_answers(l))
		return;
	busy_at = link_busy_at(l);
	if (busy_at != 0)
		f->deadline = busy_at + forward_patience(w);
}

void
forward_work_retries(struct worker *w, bool again)
{
	struct forward_worker *fw = w->cluster->forward;
	uint64_t now = link_now(w);
	struct forward *f;

	ASSERT(worker_is_own(w));
	fw->some_failed = false;
	fw->round++;
	/* A failure may free any others. Those that this walk has seen, or made, stand at the end of the list. */
	while ((f = TAILQ_FIRST(&fw->retries)) != NULL && f->round != fw->round) {
		ASSERT(f->state == FORWARD_AWAITS_RETRY);
		f->round = fw->round;
		TAILQ_REMOVE(&fw->retries, f, retry);
		if ((now < f->deadline && !again) || f->loading != NULL ||
		    (!f->failing && !order_allows_retry(f))) {
			TAILQ_INSERT_TAIL(&fw->retries, f, retry);
			continue;
		}
		f->state = FORWARD_IDLE;
		if (now >= f->deadline)
			outwait_busy_node(f);
		if (now >= f->deadline && !has_last_try(f))
			forward_fail(f, (enum outcome_kind)f->error);
		else
			order_again(f);
	}
}

/* ---------------------------------------------------------------- sending */

bool
forward_call(struct forward *f, struct link *l, const struct frame *frame)
{
	uint8_t flags = frame->flags;
	uint64_t id;
	char *p;

	ASSERT(f->state == FORWARD_IDLE && link_conn(l) != NULL);
	if (f->reads) {
		struct worker *w = f->conn->worker;

		if (unlikely(--w->cluster->forward->shared.skip < 0) &&
		    shared_read_joins(f, l, frame))
			return false;
		if (unlikely(f->reads_primary)) {
			flags |= FORWARD_FLAG_PRIMARY;
			counter_add(w, primary_reads, 1);
		}
	} else if (f->follows_write && link_version(l) >= FRAME_VERSION_REDIS) {
		flags |= FORWARD_FLAG_FOLLOWS;
	}
	f->call.kind = &forward_call_kind;
	f->call.deadline = 0;
	f->link_bit = link_write_bit(l);
	id = link_expect(l, &f->call);
	if (likely(id != 0))
		f->state = FORWARD_ASKED;
	if (unlikely(id == 0 || (p = link_frame(l, frame->body.len)) == NULL)) {
		forward_fail_later(f, OUTCOME_PEER_BUSY);
		return false;
	}
	/* A node that is behind may refuse this write, catch up, and execute the next one first. */
	if (!f->reads && unlikely(link_is_behind(l))) {
		f->outdated = true;
		outq_slot_weigh(&f->conn->out, f->slot, FORWARD_BLOCKS);
	}
	memcpy(p, frame->body.ptr, frame->body.len);
	link_frame_end_credit(
	    l, (enum frame_type)frame->type, flags, id, frame->credit, p + frame->body.len);
	return true;
}

/* Whether copies can answer in place of owners. */
static bool
has_copies(const struct worker *w)
{
	return topology_options(w->cluster->topology)->replicas > 0;
}

/* Whether F can be sent on L, the link to its node. A request stays here while the node is silent
 * if another node may soon take it: a replica takes a read, and a new primary takes a write. Once
 * sent, a write could never be retried. */
static bool
can_send(const struct forward *f, const struct link *l)
{
	const struct worker *w = f->conn->worker;

	if (unlikely(l == NULL))
		return false;
	if (likely(link_answers(l)))
		return true;
	if (!link_up(l) || !f->resendable)
		return link_up(l);
	return !link_retires(l) && !(f->reads ? has_copies(w) : w->cluster->votes);
}

void
forward_ask(struct forward *f)
{
	struct worker *w = f->conn->worker;
	struct link *l = link_to(w, f->node);

	ASSERT(f->state == FORWARD_IDLE);
	if (unlikely(f->held) && l != NULL && link_up(l))
		forward_unhold(f);
	if (f->deadline == 0)
		f->deadline = link_now(w) + forward_patience(w);
	if (likely(can_send(f, l)))
		f->ops->send(f, l);
	else
		await_node(f);
}

struct conn *
forward_ask_owner(struct forward *f, struct slice key)
{
	struct conn *c = f->conn, *v;
	struct worker *w = c->worker;
	struct store_key k = store_key(w->store, key.ptr, key.len);
	int node = f->reads ? reader_again(f, &k) : route(w, &k, false);

	outq_slot_weigh(&c->out, f->slot, forward_weight(c));
	if (node != ROUTE_LOCAL) {
		forward_to(f, (unsigned)node);
		forward_ask(f);
		return NULL;
	}
	if (w->server->source != NULL && fetching_delays(f, key))
		return NULL;
	v = forward_inner(w, (enum protocol)c->protocol);
	if (v == NULL) {
		forward_fail(f, OUTCOME_PEER_MEMORY);
		return NULL;
	}
	reader_set_right(v, READER_CHOSEN);
	conn_front(v)->user = conn_user(c);
	replicate_track_conn(c);
	sync_mark(w);
	return v;
}

bool
forward_meets_lock(struct forward *f, struct conn *v)
{
	uint64_t hash;

	if (!await_take_barred(v, &hash))
		return false;
	conn_inner_reset(v);
	forward_retry_later(f, await_was_delayed() ? OUTCOME_TOO_FEW_REPLICAS : OUTCOME_KEY_LOCKED);
	if (!await_was_delayed())
		loading_begin(f, &(struct store_key){.hash = hash}, 1, false);
	return true;
}

static bool
is_muted_write(const struct forward *f)
{
	return !f->reads && f->slot != NULL && outq_slot_discards(f->slot);
}

void
forward_answer_here(struct forward *f, struct conn *v)
{
	ASSERT(f->state == FORWARD_IDLE && v->inner);
	if (forward_meets_lock(f, v))
		return;
	/* A change that V would hold back until it is copied: too much time has passed to wait for that as well. */
	if (v->state == CONN_REPORT) {
		conn_inner_reset(v);
		outcome_reply(v, f->reply_to, (struct outcome){.kind = OUTCOME_NOT_REPLICATED});
	}
	if (outcome_take_loss(v) && is_muted_write(f))
		write_tracking_lose(f->conn);
	if (!forward_fill_from(f, v))
		forward_break(f->conn);
	else if (sync_may_hold(v->worker))
		sync_answer(f);
	else
		forward_answered(f);
}

/* ---------------------------------------------------------------- what comes back */

static struct forward *
of_call(struct pending_call *call)
{
	struct forward *f = (void *)((char *)call - offsetof(struct forward, call));

	ASSERT(f->state == FORWARD_ASKED && worker_is_own(f->conn->worker));
	return f;
}

/* The other node does not own the key, or has no copy that can be believed. */
static void
on_refusal(struct forward *f, uint8_t flags)
{
	if (f->partial || !f->resendable) {
		forward_fail(f, OUTCOME_PEER_CHANGING);
	} else if (f->right == READER_OWNS) {
		f->declined = f->reads && !(flags & FORWARD_MOVING);
		forward_retry_later(f, OUTCOME_PEER_CHANGING);
		if (!f->reads)
			order_recall_reads(f);
	} else {
		if (f->refusals < UINT8_MAX)
			f->refusals++;
		forward_retry_later(f, OUTCOME_PEER_DOWN);
	}
}

static enum outcome_kind
outcome_of_refusal(uint8_t flags)
{
	if (flags & FORWARD_FORBIDDEN)
		return OUTCOME_NOT_PERMITTED;
	if (flags & FORWARD_UNSYNCED)
		return OUTCOME_NOT_SYNCED;
	return flags & FORWARD_UNREPLICATED ? OUTCOME_NOT_REPLICATED : OUTCOME_PEER_REFUSED;
}

static __attribute__((noinline)) void
note_pools(const struct forward *f, const struct quota_rules *rules)
{
	uint32_t bits = 0;
	struct slice key;

	for (unsigned i = 0; (key = f->ops->key(f, i)).len > 0; i++)
		bits |= pool_set_bit(rules, key);
	written_pools_note(f->conn, rules, bits);
}

/* A primary does not know of CLIENT REPLY OFF, and refuses a write in an ordinary reply. */
static __attribute__((noinline)) void
note_error(const struct forward *f, struct slice body)
{
	const struct slice words = SLICE_LITERAL(": nothing was changed");

	if (is_muted_write(f) && memmem(body.ptr, body.len, words.ptr, words.len) != NULL)
		write_tracking_lose(f->conn);
}

/* F is a write that has taken more than a tick, and BODY is the end of its reply. */
static __attribute__((noinline)) void
check_delivery(const struct forward *f, struct slice body)
{
	if (delivery_is_pop(f->reply_to.op) && (f->received > 0 || delivery_has_data(body)) &&
	    delivery_is_given_up(f->conn, f->begun))
		delivery_fail(f->conn->worker, DELIVERY_CLOSED);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct forward *f = of_call(call);

	/* A heartbeat (locked.h). If the node fails later, F still has time for the failover. */
	if (unlikely(flags == 0 && body.len == 0)) {
		f->had_heartbeat = true;
		f->deadline = link_now(f->conn->worker) + forward_patience(f->conn->worker);
		return;
	}
	if (last)
		f->state = FORWARD_IDLE;
	forward_use_credit(f, body.len);
	if (unlikely(flags & FRAME_NOT_MINE)) {
		on_refusal(f, flags);
		return;
	}
	if (unlikely((flags & FORWARD_SHED) == FORWARD_SHED)) {
		store_relaxed(&f->conn->worker->server->shed_at, f->conn->worker->now);
		if (last && f->reads && f->resendable && !f->partial && f->received == 0) {
			order_shed_read(f);
			return;
		}
	}
	if (last && !f->reads) {
		const struct quota_rules *rules = quota_rules(f->conn->worker->store);

		if (unlikely(rules != NULL))
			note_pools(f, rules);
		write_tracking_note(f->conn, f->link_bit);
		if (body.len > 0 && unlikely(body.ptr[0] == '-'))
			note_error(f, body);
		if (unlikely(!TAILQ_EMPTY(&f->conn->worker->cluster->forward->retries)))
			order_fail_overtaken(f);
		if (unlikely(!f->is_delaying))
			check_delivery(f, body);
	}
	if (unlikely(flags & FORWARD_REFUSES))
		forward_fail(f, outcome_of_refusal(flags));
	else
		f->ops->reply(f, body, last);
}

/* The reply that comes next uses up the credit: KIB of the answer are left. */
static void
on_remainder(struct pending_call *call, uint16_t kib)
{
	of_call(call)->remainder = kib * FRAME_CREDIT_UNIT;
}

/* Whether F, a write without a reply, is an mg that has either changed nothing or can claim its win
 * with its token. After a timeout, only a failover could answer it. */
static bool
may_repeat_mg(const struct forward *f, enum link_failure why)
{
	return !f->reads && !f->partial && f->only_wins && f->win_token != 0 &&
	    (why != LINK_TIMEOUT || f->conn->worker->cluster->votes);
}

static void
on_failure(struct pending_call *call, enum link_failure why)
{
	struct forward *f = of_call(call);
	struct worker *w = f->conn->worker;

	f->state = FORWARD_IDLE;
	if (why != LINK_UNSENT && may_repeat_mg(f, why)) {
		why = LINK_UNSENT;
		f->only_wins = false; /* once, because it gets a new deadline */
	}
	/* A write that has not left waits for an owner, however long its link was silent before it broke. */
	if (why == LINK_UNSENT && !f->reads)
		f->deadline = link_now(w) + w->server->settings->peer_timeout;
	if (why != LINK_UNSENT)
		order_fail_overtaken(f);
	if (why == LINK_UNSENT && !f->resendable)
		forward_fail(f, OUTCOME_PEER_CUT);
	else if (f->partial || (why != LINK_UNSENT && !f->idempotent))
		forward_fail(f, OUTCOME_PEER_SILENT);
	else
		forward_retry_later(f, OUTCOME_PEER_SILENT);
}

/* Whether the client has sent a write behind F for the same node, and so waits for it anyway. */
static bool
precedes_write(const struct forward *f)
{
	const struct forward *later;

	LIST_FOREACH(later, &f->conn->forwards, entry) {
		if (later == f)
			return false;
		if (!later->reads && later->node == f->node)
			return true;
	}
	return false;
}

/* A read need not wait for the node: it is sent again with this tick. One that must see an earlier
 * write of its pipeline does wait. So does a read the second time, if it is long or no replica has
 * taken it: it may itself cause the silence, and would then never get its reply. */
static void
on_silence(struct pending_call *call)
{
	struct forward *f = of_call(call);

	if (f->met_silence && (f->had_heartbeat || f->right == READER_OWNS))
		return;
	f->met_silence = true;
	if (f->reads && !f->partial && !f->follows_write && has_copies(f->conn->worker) &&
	    !precedes_write(f))
		forward_retry_later(f, OUTCOME_PEER_SILENT);
}

const struct pending_call_kind forward_call_kind = {
    .blocked = on_remainder, .reply = on_reply, .fail = on_failure, .silent = on_silence};
