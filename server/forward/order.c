/* server/forward/order.c: see order.h. A connection's list has its newest request first. */
#include "server/forward/order.h"

#include <stddef.h>

#include "base/assert.h"
#include "server/forward/impl.h"

/* ---------------------------------------------------------------- comparing requests */

static __attribute__((noinline)) uint64_t
hash_keys(const struct forward *f)
{
	uint64_t bits = 0;
	struct slice key;

	for (unsigned i = 0; f->ops->key != NULL && (key = f->ops->key(f, i)).len > 0; i++)
		bits |= UINT64_C(1)
		    << store_key(f->conn->worker->store, key.ptr, key.len).hash % 64;
	return bits;
}

static ALWAYS_INLINE uint64_t
key_bits(struct forward *f)
{
	if (f->key_bits == 0)
		f->key_bits = hash_keys(f);
	return f->key_bits;
}

static bool
have_equal_keys(const struct forward *a, const struct forward *b)
{
	struct slice key, other;

	for (unsigned i = 0; (key = a->ops->key(a, i)).len > 0; i++)
		for (unsigned j = 0; (other = b->ops->key(b, j)).len > 0; j++)
			if (slice_equal(key, other))
				return true;
	return false;
}

static ALWAYS_INLINE bool
share_a_key(struct forward *a, struct forward *b)
{
	return (key_bits(a) & key_bits(b)) != 0 && have_equal_keys(a, b);
}

static bool
write_one_key(struct forward *a, struct forward *b)
{
	return !a->reads && !b->reads && share_a_key(a, b);
}

/* Whether F may be sent before EARLIER has ended, even if they share a key. A write of several keys
 * is refused if any of them has moved, while the same node would execute F. */
static bool
may_follow(const struct forward *f, const struct forward *earlier)
{
	if (earlier->reads)
		return f->reads && earlier->state != FORWARD_DEFERRED;
	return earlier->state == FORWARD_ASKED && !earlier->outdated &&
	    (f->reads || !earlier->several_keys);
}

/* A local write that waits for replicas has been executed. */
static bool
is_pending_write(const struct forward *f)
{
	return !f->reads && f->sync == NULL;
}

/* Whether F has not been tried yet, and would still be routed to its node. */
static bool
keeps_node(const struct forward *f)
{
	return !f->outdated && f->deadline == 0 && f->node < TOPOLOGY_NODES_MAX;
}

/* Whether EARLIER is ahead on the link that F will take. */
static bool
is_ahead(const struct forward *f, const struct forward *earlier)
{
	return earlier->node == f->node && earlier->state == FORWARD_ASKED && !earlier->outdated &&
	    keeps_node(f);
}

static bool
must_await(struct forward *f, struct forward *earlier)
{
	if (unlikely(f->is_shed) ||
	    (f->is_push && is_pending_write(earlier) && !is_ahead(f, earlier)))
		return true;
	if (may_follow(f, earlier))
		return false;
	return (earlier->state == FORWARD_DEFERRED && !earlier->reads && !f->reads &&
		   earlier->node == f->node) ||
	    share_a_key(f, earlier);
}

/* The first request from EARLIER on that F must wait for, or NULL. */
static struct forward *
find_blocker(struct forward *f, struct forward *earlier)
{
	while (earlier != NULL && !must_await(f, earlier))
		earlier = LIST_NEXT(earlier, entry);
	return earlier;
}

/* A push that was sent has checked the requests before it, and their refusal is also its own. */
static bool
joins_run(const struct forward *f)
{
	const struct forward *before = LIST_NEXT(f, entry);

	return f->is_push && before != NULL && before->is_push && is_ahead(f, before) &&
	    !(f->pipeline & (ORDER_HAS_READ | ORDER_HAS_DEFERRED));
}

uint32_t
order_token(const struct forward *f)
{
	uint64_t id = 0;

	for (const struct forward *e = LIST_NEXT(f, entry); e != NULL; e = LIST_NEXT(e, entry)) {
		if (e->reads || e->state != FORWARD_ASKED || e->node != f->node)
			continue;
		if (f->is_push || e->has_token)
			id = e->call.id;
		if (e->is_push || (e->has_token && !f->is_push))
			break;
	}
	return (uint32_t)id != 0 || id == 0 ? (uint32_t)id : UINT32_MAX;
}

bool
order_has_key(struct conn *c, const struct store_key *key)
{
	struct forward *f;
	struct slice other;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry)) {
		if (!(key_bits(f) >> key->hash % 64 & 1))
			continue;
		for (unsigned i = 0; (other = f->ops->key(f, i)).len > 0; i++)
			if (slice_equal(other, slice_of(key->data, key->len)))
				return true;
	}
	return false;
}

/* ---------------------------------------------------------------- deferring */

/* The request that F's connection has made after F, or NULL. */
static struct forward *
next_later(struct forward *f)
{
	if (f == LIST_FIRST(&f->conn->forwards))
		return NULL;
	return (void *)((char *)f->entry.le_prev - offsetof(struct forward, entry.le_next));
}

bool
order_blocks_push(struct conn *c)
{
	struct forward *f;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		if (is_pending_write(f)) {
			outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
			return true;
		}
	return false;
}

void
order_drain(struct conn *c)
{
	struct forward *f;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		if (f->state == FORWARD_ASKED)
			outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
}

bool
order_defers(struct forward *f)
{
	ASSERT(f->state == FORWARD_IDLE);
	f->blocker = joins_run(f) ? NULL : find_blocker(f, LIST_NEXT(f, entry));
	if (f->blocker == NULL)
		return false;
	f->blocker->blocks++;
	f->state = FORWARD_DEFERRED;
	f->pipeline |= ORDER_HAS_DEFERRED;
	/* If no node accepts writes of the key, this node may still serve its reads. */
	if (f->node >= TOPOLOGY_NODES_MAX)
		outq_slot_weigh(&f->conn->out, f->slot, FORWARD_BLOCKS);
	return true;
}

bool
order_admits(struct forward *f)
{
	return find_blocker(f, LIST_FIRST(&f->conn->forwards)) == NULL;
}

void
order_wake(struct forward *f)
{
	struct forward_list *woken = &f->conn->worker->cluster->forward->woken;

	for (struct forward *l = f; f->blocks > 0 && (l = next_later(l)) != NULL;) {
		if (l->blocker != f)
			continue;
		ASSERT(l->state == FORWARD_DEFERRED);
		l->blocker = NULL;
		f->blocks--;
		TAILQ_INSERT_TAIL(woken, l, retry);
	}
	f->blocks = 0;
}

void
order_again(struct forward *f)
{
	if (order_defers(f))
		return;
	if (f->blocks > 0)
		order_wake(f);
	if (f->is_push && keeps_node(f)) {
		f->follows_write = LIST_NEXT(f, entry) != NULL;
		forward_ask(f);
		return;
	}
	f->outdated = false;
	f->ops->again(f);
}

void
order_resume(struct worker *w)
{
	struct forward *f;

	while ((f = TAILQ_FIRST(&w->cluster->forward->woken)) != NULL) {
		forward_withdraw(f);
		order_again(f);
	}
}

void
order_pause(struct worker *w)
{
	struct forward *f;
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all)
		for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry)) {
			f->outdated = f->state == FORWARD_ASKED || f->state == FORWARD_DEFERRED;
			if (f->outdated)
				outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
		}
}

/* ---------------------------------------------------------------- retries */

static bool
follows_retry(const struct forward *f)
{
	for (const struct forward *e = LIST_NEXT(f, entry); e != NULL; e = LIST_NEXT(e, entry))
		if (e->state == FORWARD_AWAITS_RETRY && !(e->reads && f->reads))
			return true;
	return false;
}

/* Whether a later write of F's key is under way. If its node executes it, F must not follow. */
static bool
may_be_overtaken(struct forward *f)
{
	for (struct forward *l = LIST_FIRST(&f->conn->forwards); l != f; l = LIST_NEXT(l, entry))
		if (l->state == FORWARD_ASKED && write_one_key(f, l))
			return true;
	return false;
}

bool
order_allows_retry(struct forward *f)
{
	return !follows_retry(f) && !may_be_overtaken(f);
}

void
order_recall_reads(struct forward *write)
{
	struct forward *l;

	for (l = LIST_FIRST(&write->conn->forwards); l != write; l = LIST_NEXT(l, entry))
		if (l->reads && l->state == FORWARD_ASKED && !l->partial && share_a_key(write, l))
			forward_retry_later(l, OUTCOME_PEER_CHANGING);
}

static bool
shares_a_key_with_any(struct forward *f, const struct forward_list *list)
{
	struct forward *other;

	TAILQ_FOREACH(other, list, retry)
		if (share_a_key(f, other))
			return true;
	return false;
}

void
order_repeat_read(struct forward *read)
{
	struct forward_list woken = TAILQ_HEAD_INITIALIZER(woken);

	ASSERT(read->reads && read->state == FORWARD_ASKED);
	for (struct forward *l = read; l != NULL; l = next_later(l)) {
		l->pipeline |= ORDER_HAS_DEFERRED;
		if (!l->reads || l->state != FORWARD_ASKED || l->partial ||
		    (l != read && !shares_a_key_with_any(l, &woken)))
			continue;
		forward_withdraw(l);
		forward_rewind(l);
		l->state = FORWARD_DEFERRED;
		if (unlikely(read->is_shed)) {
			l->is_shed = true;
			l->deadline = 0;
		}
		TAILQ_INSERT_TAIL(&woken, l, retry);
	}
	TAILQ_CONCAT(&read->conn->worker->cluster->forward->woken, &woken, retry);
}

void
order_shed_read(struct forward *read)
{
	read->is_shed = true;
	read->state = FORWARD_ASKED;
	order_repeat_read(read);
}

void
order_fail_overtaken(struct forward *write)
{
	for (struct forward *e = LIST_NEXT(write, entry); e != NULL; e = LIST_NEXT(e, entry))
		if (e->state == FORWARD_AWAITS_RETRY && !e->failing && write_one_key(e, write))
			forward_fail_later(e, OUTCOME_PEER_OVERTAKEN);
}
