/* server/near/session.c: what a holder sends to a primary. */
#include <assert.h>

#include "server/near/impl.h"

/* Copies share their link with invalidations and with clients' replies, so few are under way. */
#define ASKED_MAX  64u
#define WANTED_MAX 4096u
#define NOTES_MAX  ((size_t)64 << 10)

#define UNREACHABLE_REST (100 * NEAR_MS)

static_assert(NOTES_MAX + (size_t)(ASKED_MAX + 4) * NEAR_HEAD_MAX <= FRAME_BODY_MAX, "one frame");

void
near_kick(struct worker *w, const struct near_session *s)
{
	struct near *n = w->near->near;
	struct near_worker *owner = &n->workers[s->node_id % n->worker_count];

	lock_assert_held(&n->lock);
	if (owner->is_due)
		return;
	store_relaxed(&owner->is_due, true);
	if (owner->worker != NULL && owner->worker != w)
		worker_wake(owner->worker);
}

void
near_want(struct worker *w, struct near_session *s, const struct store_key *key, unsigned user)
{
	struct near *n = w->near->near;
	struct near_entry *e = near_lookup(n, s, key);

	ASSERT(user < NEAR_USERS);
	if (s->wanted_count == WANTED_MAX)
		return;
	if (e == NULL)
		e = near_insert(n, s, key, w->now);
	if (e == NULL || e->retry_at == NEAR_FETCHING)
		return;
	store_relaxed(&e->retry_at, NEAR_FETCHING);
	e->user = (uint8_t)user;
	STAILQ_INSERT_TAIL(&s->wanted, e, fetch);
	s->wanted_count++;
	if (s->asked_count == 0) /* otherwise the next answer sends it */
		near_kick(w, s);
}

void
near_note(const struct near_entry *e, enum near_kind kind, uint64_t number)
{
	const struct near_message m = {.kind = kind, .number = number, .key = {e->key, e->len}};
	struct buffer *notes = &e->session->notes;
	char *p;

	if (notes->len < NOTES_MAX && (p = buffer_extend(notes, near_wire_size(&m))) != NULL)
		(void)near_wire_put(p, &m);
}

void
near_drop_all(struct near_session *s)
{
	store_release(&s->generation, s->generation + 1);
	s->items = 0;
	buffer_fini(&s->notes);
}

void
near_close(struct near_session *s)
{
	struct near_entry *e;

	read_lease_close(&s->lease);
	near_drop_all(s);
	STAILQ_CONCAT(&s->wanted, &s->asked);
	STAILQ_FOREACH(e, &s->wanted, fetch)
		store_relaxed(&e->retry_at, 0);
	STAILQ_INIT(&s->wanted);
	s->wanted_count = s->asked_count = 0;
	s->unacked = 0;
	s->link = NULL;
}

/* ---------------------------------------------------------------- sending */

static char *
put_name(char *p, const struct cluster_worker *cw)
{
	struct near_message m = {
	    .kind = NEAR_NAME, .key = slice_of_string(cw->cluster->near->name)};

	if (cw->self != CLUSTER_NOT_LISTED)
		m.key = topology_node(cw->topology, cw->self)->name;
	return m.key.len > 0 && m.key.len <= STORE_KEY_MAX ? near_wire_put(p, &m) : p;
}

static char *
put_renewal(char *p, const struct near *n, uint64_t now)
{
	struct near_message m = {.kind = NEAR_RENEW, .asked_at = now};

	near_sum_reads(n, &m.hits, &m.misses);
	return near_wire_put(p, &m);
}

static char *
put_fetch(char *p, struct near *n, struct near_session *s, uint64_t now)
{
	struct near_entry *e = STAILQ_FIRST(&s->wanted);
	const struct near_user *user = &n->users[e->user];
	const struct near_message m = {.kind = NEAR_FETCH,
	    .asked_at = now,
	    .key = {e->key, e->len},
	    .user = {user->name, user->len}};

	STAILQ_REMOVE_HEAD(&s->wanted, fetch);
	STAILQ_INSERT_TAIL(&s->asked, e, fetch);
	s->wanted_count--;
	s->asked_count++;
	n->fetches++;
	return near_wire_put(p, &m);
}

static bool
wants_lease(const struct worker *w, const struct near_session *s)
{
	return s->items > 0 && w->now < load_relaxed(&s->read_until);
}

/* If the link is full, the next tick tries again. */
static void
send_frame(struct worker *w, struct near_session *s, struct link *l, uint64_t now)
{
	const uint32_t room = ASKED_MAX - s->asked_count;
	const uint32_t fetches = s->wanted_count < room ? s->wanted_count : room;
	char *begin = link_frame(l, s->notes.len + (size_t)(fetches + 3) * NEAR_HEAD_MAX),
	     *p = begin;

	if (p == NULL)
		return;
	if (s->link == NULL)
		p = put_name(p, w->cluster);
	s->link = l;
	if (s->unacked != 0)
		p = near_wire_put(
		    p, &(struct near_message){.kind = NEAR_ACK, .number = s->unacked});
	s->unacked = 0;
	if (wants_lease(w, s) && read_lease_ask(&s->lease, now))
		p = put_renewal(p, w->near->near, now);
	p = mempcpy(p, buffer_bytes(&s->notes).ptr, s->notes.len);
	buffer_clear(&s->notes);
	for (uint32_t i = 0; i < fetches; i++)
		p = put_fetch(p, w->near->near, s, now);
	if (p != begin)
		link_frame_end(l, FRAME_NEAR, 0, 0, p);
}

void
near_send(struct worker *w, struct near_session *s, struct link *l)
{
	ASSERT(worker_is_own(w) && near_owns(w, s));
	if (s->unacked == 0 && s->wanted_count == 0 && s->notes.len == 0 && !wants_lease(w, s))
		return;
	if (l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_REDIS &&
	    (s->link == NULL || s->link == l)) {
		send_frame(w, s, l, answer_clock());
		return;
	}
	near_close(s);
	store_relaxed(&s->retry_at, answer_clock() + UNREACHABLE_REST);
}
