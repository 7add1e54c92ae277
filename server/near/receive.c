/* server/near/receive.c: what a holder does with the messages of a primary. */
#include "cluster/agreement/lease.h"
#include "server/near/impl.h"
#include "slab/structure.h"

/* Milliseconds until the next fetch. They double with each further refusal, up to REST_MAX_MS. */
static const uint16_t rests[NEAR_REFUSALS] = {
    [NEAR_REFUSED_BUSY] = 2,
    [NEAR_REFUSED_MISSING] = 10,
    [NEAR_REFUSED_UNFIT] = 250,
    [NEAR_REFUSED_WRITTEN] = 250,
    [NEAR_REFUSED_CROWDED] = 500,
    [NEAR_REFUSED_NOT_MINE] = 20,
    [NEAR_REFUSED_DENIED] = 50,
    [NEAR_REFUSED_NO_LEASES] = 100,
};
#define REST_MAX_MS 1000u

/* Ends the fetch of E without a copy. */
static void
rest(struct near_entry *e, enum near_refusal why, uint64_t now)
{
	uint64_t ms = (uint64_t)rests[why] << e->refusals;

	ASSERT(e->retry_at == NEAR_FETCHING);
	if (ms < REST_MAX_MS)
		e->refusals++;
	else
		ms = REST_MAX_MS;
	store_relaxed(&e->retry_at, now + ms * NEAR_MS);
	if (why == NEAR_REFUSED_NO_LEASES)
		store_relaxed(&e->session->retry_at, now + rests[why] * NEAR_MS);
}

/* Takes the oldest fetch off S, if M answers it. */
static struct near_entry *
take_asked(struct near_session *s, const struct near_message *m, uint64_t now)
{
	struct near_entry *e = STAILQ_FIRST(&s->asked);

	if (e == NULL || m->asked_at > now || !slice_equal(m->key, slice_of(e->key, e->len)))
		return NULL;
	STAILQ_REMOVE_HEAD(&s->asked, fetch);
	s->asked_count--;
	return e;
}

/* Whether a store could have the item of M. Counts the entries of a structure. */
static bool
is_item(const struct near_message *m, uint16_t *count)
{
	const size_t tail_len = key_name_tail_len(m->key);
	struct slice entries = m->value, key, value;

	*count = 0;
	if (m->type >= STORE_TYPES || (m->marks & ~STORE_TAGGED) != 0 || m->ms > 1000 ||
	    m->ttl_ms > STORE_EXPIRY_MS_MAX || m->value.len < tail_len)
		return false;
	if (m->type == STORE_STRING)
		return true;
	slice_advance(&entries, tail_len);
	if (entries.len > STRUCTURE_PACKED_BYTES)
		return false;
	for (; entries.len > 0; ++*count)
		if (!structure_take_entry(&entries, &key, &value))
			return false;
	return *count > 0 && *count <= STRUCTURE_PACKED_ENTRIES;
}

static void
fill(struct near_copy *copy, const struct near_entry *e, const struct near_message *m)
{
	const struct near_copy *old = near_copy_of(e);

	copy->generation = e->session->generation;
	copy->users = (old != NULL ? old->users : 0) | UINT64_C(1) << e->user;
	copy->deadline = UINT64_MAX;
	if (m->ttl_ms != 0) {
		copy->expiry = m->asked_at + m->ttl_ms * NEAR_MS;
		copy->deadline = m->asked_at + lease_use((m->ttl_ms - 1) * NEAR_MS);
	}
	copy->version = m->version;
	copy->flags = m->flags;
	copy->size = (uint32_t)m->value.len;
	copy->ms = m->ms;
	copy->type = m->type;
	copy->marks = m->marks;
	memcpy(copy->value, m->value.ptr, m->value.len);
}

static bool
on_copy(struct worker *w, struct near_session *s, const struct near_message *m, uint64_t now)
{
	struct near *n = w->near->near;
	struct near_entry *e;
	struct near_copy *copy;
	uint16_t count;

	if (!is_item(m, &count) || (e = take_asked(s, m, now)) == NULL)
		return false;
	if ((copy = near_alloc(n, sizeof(*copy) + m->value.len)) == NULL) {
		near_note(e, NEAR_DROP, 0);
		rest(e, NEAR_REFUSED_UNFIT, now);
		return true;
	}
	fill(copy, e, m);
	copy->count = count;
	near_replace(n, e, copy);
	e->refusals = 0;
	store_relaxed(&e->retry_at, 0);
	store_relaxed(&s->read_until, w->now + NEAR_LINGER_S);
	return true;
}

static bool
on_refused(struct near *n, struct near_session *s, const struct near_message *m, uint64_t now)
{
	struct near_entry *e = m->why < NEAR_REFUSALS ? take_asked(s, m, now) : NULL;

	if (e == NULL)
		return false;
	n->refusals++;
	rest(e, m->why, now);
	return true;
}

/* The entry stays, so the next read fetches the key again. */
static void
on_invalidate(struct worker *w, const struct near_session *s, struct slice name)
{
	const struct store_key key = store_key(w->store, name.ptr, name.len);
	struct near *n = w->near->near;
	struct near_entry *e = near_lookup(n, s, &key);

	if (e == NULL)
		return;
	n->invalidations += near_copy_of(e) != NULL;
	near_replace(n, e, NULL);
}

static bool
take(struct worker *w, struct near_session *s, const struct near_message *m, uint64_t now)
{
	switch (m->kind) {
	case NEAR_COPY:
		return on_copy(w, s, m, now);
	case NEAR_REFUSED:
		return on_refused(w->near->near, s, m, now);
	case NEAR_LEASE:
		return read_lease_take(&s->lease, m->asked_at, m->length, now);
	case NEAR_INVALIDATE:
		on_invalidate(w, s, m->key);
		s->unacked = m->number;
		return true;
	case NEAR_RESET:
		w->near->near->invalidations += s->items;
		near_drop_all(s);
		s->unacked = m->number;
		return true;
	default:
		return false;
	}
}

/* A link without a session belongs to a node that has left. Its copies are gone. */
bool
near_on_frame(struct link *l, const struct frame *frame)
{
	const uint64_t now = answer_clock();
	struct worker *w = link_worker(l);
	struct slice body = frame->body;
	struct near_session *s;
	struct near_message m;
	bool is_valid = true;
	struct near *n;

	ASSERT(worker_is_own(w) && link_outgoing(l));
	if (w->near == NULL)
		return false;
	n = w->near->near;
	lock_take(&n->lock);
	if ((s = near_session_of(l)) != NULL) {
		while (is_valid && body.len > 0)
			is_valid = near_wire_take(&body, &m) && take(w, s, &m, now);
		fence_all(
		    &s->generation); /* all workers see the invalidations before the ACK leaves */
		if (is_valid)
			near_send(w, s, l);
		else
			near_close(s);
	}
	lock_release(&n->lock);
	return is_valid;
}
