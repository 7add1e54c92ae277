/* server/forward/request.c: the life of a request to another node: memory, lists, the reply slot, the end. See
 * impl.h for its states. */
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "base/probes.h"
#include "server/command/delivery.h"
#include "server/core/finish.h"
#include "server/core/protocol.h"
#include "server/forward/fetching.h"
#include "server/forward/impl.h"
#include "server/forward/loading.h"
#include "server/forward/order.h"
#include "server/forward/request.h"
#include "server/forward/sync.h"
#include "server/stats/pools.h"
#include "slab/quota.h"

static struct forward_worker *
part_of(const struct forward *f)
{
	return f->conn->worker->cluster->forward;
}

/* ---------------------------------------------------------------- memory and lists */

void *
forward_alloc(struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more)
{
	struct forward *f;
	size_t capacity;

	/* What another node has forwarded is never forwarded again. */
	ASSERT(worker_is_own(c->worker) && conn_can_wait(c));
	f = (void *)pool_take(&c->worker->pool, fixed + more, &capacity);
	if (f == NULL)
		return NULL;
	memset(f, 0, fixed);
	f->ops = ops;
	f->conn = c;
	f->capacity = capacity;
	f->begun = c->worker->tally.begun;
	f->resendable = true;
	f->reads_primary = c->reads_primary;
	PROBE_FIRE(2, forward_begin, f, c->fd);
	return f;
}

/* Tells the slow log of F, which is over: answered, failed, or given up by its client. */
static __attribute__((noinline)) void
tell_slow(const struct forward *f)
{
	uint64_t now = latency_ticks(), all = now - f->begun, unread = f->unread;
	struct slow_entry e = {.op = f->reply_to.op};
	struct slice name = forward_name_text(f->name);

	if ((int64_t)unread < 0)
		unread += now;
	e.spent[SLOW_CLIENT] = unread < all ? unread : all;
	e.spent[SLOW_NODE] = all - e.spent[SLOW_CLIENT];
	if (f->name != NULL && name.len < sizeof(e.node))
		memcpy(e.node, name.ptr, name.len);
	if (f->ops->describe != NULL)
		f->ops->describe(f, &e);
	slow_tell(f->conn, &e);
}

void
forward_release(struct forward *f)
{
	ASSERT(f->state == FORWARD_IDLE);
	PROBE_FIRE(2, forward_end, f, f->conn->fd);
	if (slow_is_since(f->conn->worker, f->begun))
		tell_slow(f);
	if (unlikely(f->held))
		forward_unhold(f);
	if (unlikely(f->sync != NULL))
		sync_cancel(f);
	if (unlikely(f->fetching != NULL))
		fetching_cancel(f);
	if (f->ops->free != NULL)
		f->ops->free(f);
	pool_release(&f->conn->worker->pool, (char *)f, f->capacity);
}

static void
delay_begin(struct forward *f)
{
	struct forward_worker *fw = part_of(f);

	f->born = fw->ticks;
	f->is_delaying = true;
	TAILQ_INSERT_TAIL(&fw->delaying, f, delay);
}

void
forward_enlist(struct forward *f)
{
	const struct forward *before = LIST_FIRST(&f->conn->forwards);

	ASSERT(f->state == FORWARD_IDLE && !f->is_delaying);
	f->follows_write = before != NULL && (!before->reads || before->follows_write);
	f->pipeline = before != NULL ? before->pipeline : 0;
	LIST_INSERT_HEAD(&f->conn->forwards, f, entry);
	delay_begin(f);
}

void *
forward_new(struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more)
{
	struct forward *f = forward_alloc(c, ops, fixed, more);

	if (f == NULL)
		c->out.broken = true;
	else
		forward_enlist(f);
	return f;
}

void *
forward_open(
    struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more, size_t weight)
{
	struct forward *f = forward_new(c, ops, fixed, more);

	if (f == NULL || (f->slot = outq_slot(&c->out, &c->worker->source, weight)) != NULL)
		return f;
	forward_free(f);
	return NULL;
}

struct local_write {
	struct forward forward;
	struct slow_entry noted; /* not cleared */
};

struct forward *
forward_open_local(struct conn *c, const struct forward_ops *ops, const struct command *cmd,
    const struct store_key *key)
{
	struct local_write *r = forward_open(
	    c, ops, offsetof(struct local_write, noted), sizeof(r->noted), FORWARD_WEIGHT);

	if (r == NULL)
		return NULL;
	slow_note_write(c, cmd, key, &r->noted);
	r->forward.begun--; /* a log of all requests must see it if it is confirmed in this turn */
	return &r->forward;
}

void
forward_describe_local(const struct forward *f, struct slow_entry *e)
{
	slow_describe_noted(&((const struct local_write *)f)->noted, e);
}

void
forward_withdraw(struct forward *f)
{
	if (unlikely(f->shared != NULL))
		shared_read_leave(f);
	if (f->state == FORWARD_ASKED) {
		link_cancel(&f->call);
	} else if (f->state == FORWARD_AWAITS_RETRY) {
		TAILQ_REMOVE(&part_of(f)->retries, f, retry);
		if (f->loading != NULL)
			loading_cancel(f);
	} else if (f->state == FORWARD_DEFERRED && f->blocker == NULL) {
		TAILQ_REMOVE(&part_of(f)->woken, f, retry);
	}
	forward_release_credit(f);
	f->state = FORWARD_IDLE;
}

static void
delay_end(struct forward *f)
{
	if (f->is_delaying)
		TAILQ_REMOVE(&part_of(f)->delaying, f, delay);
	f->is_delaying = false;
}

void
forward_end_delays(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;
	struct forward *f;

	while ((f = TAILQ_FIRST(&fw->delaying)) != NULL && f->born != fw->ticks) {
		delay_end(f);
		/* Its blocker is in front of it. Otherwise each push of a chain would cost a packet. */
		if (f->is_push && f->blocker != NULL) {
			delay_begin(f);
			continue;
		}
		if (f->slot != NULL)
			outq_slot_flush_now(f->slot);
		worker_queue_turn(w, f->conn);
	}
}

void
forward_free(struct forward *f)
{
	ASSERT(worker_is_own(f->conn->worker));
	forward_withdraw(f);
	delay_end(f);
	if (f->blocks > 0)
		order_wake(f);
	LIST_REMOVE(f, entry);
	forward_release(f);
}

void
forward_end(struct forward *f)
{
	struct conn *c = f->conn;
	struct forward *left;

	forward_free(f);
	left = order_newest(c);
	if (left != NULL && unlikely(left->begins_alone) && LIST_NEXT(left, entry) == NULL)
		left->ops->again(left);
	if (unlikely(c->paused) && c->state == CONN_REPORT && LIST_EMPTY(&c->forwards))
		conn_wake(c);
	worker_queue_turn(c->worker, c);
}

void
forward_conn_closed(struct conn *c)
{
	struct forward *f;

	while ((f = order_newest(c)) != NULL) {
		if (f->state == FORWARD_ASKED && delivery_is_pop(f->reply_to.op))
			delivery_fail(c->worker, DELIVERY_CLOSED);
		forward_free(f);
	}
}

bool
forward_has_unsent(const struct conn *c)
{
	for (const struct forward *f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		if (f->begins_alone || (f->state == FORWARD_DEFERRED && !f->reads))
			return true;
	return false;
}

void
forward_break(struct conn *c)
{
	forward_conn_closed(c);
	conn_abort(c, CONN_ERROR);
	worker_queue_turn(c->worker, c);
}

/* ---------------------------------------------------------------- the reply slot */

bool
forward_fill(struct forward *f, struct slice bytes)
{
	struct conn *c = f->conn;
	struct outq_source *src = &c->worker->source;

	if (!outq_fill(&c->out, src, f->slot, bytes.ptr, bytes.len))
		return false;
	if (likely(bytes.len < FORWARD_WHOLE_MAX / 64) ||
	    outq_slot_held(f->slot) < FORWARD_WHOLE_MAX)
		return true;
	f->partial = true;
	worker_queue_turn(c->worker, c);
	f->slot = outq_slot_release(&c->out, src, f->slot);
	return f->slot != NULL;
}

bool
forward_fill_from(struct forward *f, struct conn *v)
{
	struct outq_source *src = &v->worker->source;
	bool good = !v->out.broken;
	struct iovec iov[16];
	unsigned n;

	ASSERT(v->inner && v->worker == f->conn->worker);
	while (good && (n = outq_gather(&v->out, src, iov, 16)) > 0) {
		size_t sent = 0;

		for (unsigned i = 0; good && i < n; i++) {
			good = forward_fill(f, slice_of(iov[i].iov_base, iov[i].iov_len));
			sent += iov[i].iov_len;
		}
		outq_sent(&v->out, src, sent);
	}
	outq_clear(&v->out, src);
	v->out.broken = false;
	conn_inner_reset(v);
	return good;
}

void
forward_rewind(struct forward *f)
{
	struct conn *c = f->conn;

	f->received = 0;
	outq_slot_block(&c->out, f->slot, false);
	outq_slot_empty(&c->worker->source, f->slot);
}

/* One of the N keys of F stands for all. The clock's noisy bits choose it. */
static __attribute__((noinline)) void
note_pool_latency(const struct forward *f, uint32_t n)
{
	if (f->reads && f->ops->key != NULL && n > 0)
		pools_sample_forwarded(
		    f->conn->worker, f->ops->key(f, (uint32_t)(f->begun >> 6) % n), f->begun, n);
}

void
forward_note_latency(const struct forward *f, uint32_t n)
{
	const struct conn *c = f->conn;

	latency_note_late(c->worker->latencies,
	    LATENCY_CLASS(protocol_of(c)->latency,
		f->reads ? LATENCY_FORWARDED_READ : LATENCY_FORWARDED_CHANGE),
	    f->begun, n);
	if (unlikely(quota_rules(c->worker->store) != NULL))
		note_pool_latency(f, n);
}

void
forward_answered(struct forward *f)
{
	struct conn *c = f->conn;

	forward_note_latency(f, 1);
	outq_slot_close(&c->out, &c->worker->source, f->slot);
	forward_end(f);
}

void
forward_reply(struct forward *f, struct slice body, bool last)
{
	ASSERT(f->state == (last ? FORWARD_IDLE : FORWARD_ASKED));
	if (unlikely(!forward_fill(f, body))) {
		forward_break(f->conn);
		return;
	}
	f->received += (uint32_t)body.len;
	if (last) {
		if (unlikely(f->conn->out.is_dropped) && delivery_is_pop(f->reply_to.op))
			delivery_fail(f->conn->worker, DELIVERY_CLOSED);
		forward_note_size(f->conn, f->received);
		forward_answered(f);
	} else if (f->remainder > 0) {
		forward_block(f);
	}
}
