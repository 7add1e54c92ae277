/* server/near/read.c: finds the copies that may be served. A hit takes no lock. */
#include "server/near/impl.h"

struct near_reader
near_reader_of(const struct conn *c, bool any_type)
{
	struct worker *w = c->worker;

	ASSERT(worker_is_own(w) && !c->inner);
	return (struct near_reader){
	    .worker = w, .user = near_user_of(w->near->near, c), .any_type = any_type};
}

static ALWAYS_INLINE uint64_t
clock_of(struct near_reader *r)
{
	if (r->now == 0)
		r->now = answer_clock();
	return r->now;
}

/* KEY has no copy for this reader. E is its entry, or NULL. */
static __attribute__((noinline)) void
miss(struct near_reader *r, struct near_session *s, const struct near_entry *e,
    const struct store_key *key)
{
	struct worker *w = r->worker;
	struct near *n = w->near->near;

	if (e != NULL ? clock_of(r) < load_relaxed(&e->retry_at) : !near_admits(w, key))
		return;
	if (r->user == NEAR_USERS || clock_of(r) < load_relaxed(&s->retry_at))
		return;
	lock_take(&n->lock);
	near_want(w, s, key, r->user);
	lock_release(&n->lock);
}

/* Happens once a second. After a pause, the renewal does not wait for a tick. */
static __attribute__((noinline)) void
keep_renewing(struct worker *w, struct near_session *s)
{
	struct near *n = w->near->near;

	lock_take(&n->lock);
	store_relaxed(&s->read_until, w->now + NEAR_LINGER_S);
	near_kick(w, s);
	lock_release(&n->lock);
}

static ALWAYS_INLINE const struct near_copy *
find(struct near_reader *r, const struct near *n, struct near_session *s,
    const struct store_key *key)
{
	const uint64_t until = read_lease_until(&s->lease); /* before the lookup */
	struct near_entry *e = near_lookup(n, s, key);
	const struct near_copy *copy = e != NULL ? near_copy_of(e) : NULL;

	/* The count stops early, so that the cache line of a hot key stays shared. */
	if (e != NULL && unlikely(load_relaxed(&e->reads) < n->warm_reads))
		add_relaxed(&e->reads, 1);
	if (copy == NULL || !(copy->users >> r->user & 1) || clock_of(r) >= copy->deadline) {
		miss(r, s, e, key);
		return NULL;
	}
	if (unlikely(load_relaxed(&s->read_until) < r->worker->now + NEAR_LINGER_S))
		keep_renewing(r->worker, s);
	if (unlikely(copy->type != STORE_STRING) && !r->any_type)
		return NULL;
	return read_lease_covers(until, r->now) ? copy : NULL;
}

uint32_t
near_find(struct near_reader *r, const struct store_key *keys, const int *nodes, unsigned n,
    const struct near_copy **copies)
{
	struct near_worker *nw = r->worker->near;
	const struct near *near = nw->near;
	uint32_t found = 0;

	ASSERT(n <= WORKER_BATCH);
	for (unsigned i = 0; i < n; i++) {
		const unsigned node = (unsigned)nodes[i];

		if (node >= TOPOLOGY_NODES_MAX || nw->sessions[node] == NULL)
			continue;
		if ((copies[i] = find(r, near, nw->sessions[node], &keys[i])) != NULL)
			found |= UINT32_C(1) << i;
		else
			bump_relaxed(&nw->misses, 1);
	}
	return found;
}

void
near_count_unused(const struct near_reader *r, unsigned n)
{
	bump_relaxed(&r->worker->near->misses, n);
}

/* Seconds begin at different moments on each node, so memcached's TTL is rounded as on the primary. */
static void
show_expiry(
    const struct near_reader *r, const struct near_copy *copy, bool in_ms, struct store_view *view)
{
	const uint64_t left = (copy->expiry - r->now) / NEAR_MS;
	struct store_head head;

	ASSERT(r->now < copy->expiry);
	if (!in_ms) {
		view->exptime = r->worker->now + (uint32_t)((left + 999 - copy->ms) / 1000);
		return;
	}
	store_head_expire(&head, r->worker->now_ms + left - 1);
	view->exptime = head.exptime;
	view->ms = head.ms;
}

void
near_serve(
    const struct near_reader *r, const struct near_copy *copy, bool in_ms, struct store_loan *loan)
{
	bump_relaxed(&r->worker->near->hits, 1);
	loan->count = copy->count;
	loan->view = (struct store_view){
	    .version = copy->version,
	    .value = copy->value,
	    .size = copy->size,
	    .flags = copy->flags,
	    .marks = copy->marks,
	    .type = copy->type,
	};
	if (copy->expiry != 0)
		show_expiry(r, copy, in_ms, &loan->view);
}
