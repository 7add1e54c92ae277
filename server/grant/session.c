/* server/grant/session.c: the life of a session, and its output. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/grant/impl.h"

#define FRAME_ROOM 4096u /* bytes, unless one message needs more */
#define PENALTY_MS 10000u

/* A name must fit into a STAT line, and into a list with commas. */
static void
set_name(struct grant_session *s, struct slice name)
{
	const struct topology *t = s->owner->worker->cluster->topology;
	char address[ENDPOINT_TEXT_MAX];
	unsigned index;

	if (!s->facts.is_sidecar && topology_find_id(t, link_node_id(s->link), &index))
		name = topology_node_name(t, index);
	if (name.len == 0) {
		endpoint_text(&link_conn(s->link)->endpoint, address);
		name = slice_of_string(address);
	}
	for (size_t i = 0; i < name.len && i < HOLDER_NAME_MAX - 1; i++) {
		const char c = name.ptr[i];

		s->facts.name[i] = (char)(c > ' ' && c <= '~' && c != ',' ? c : '_');
	}
}

struct grant_session *
grant_session_new(struct grant_worker *gw, struct link *l, struct slice name)
{
	struct grant_node *node = grant_node_of(gw->worker);
	struct grant_session *s = malloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	*s = (struct grant_session){
	    .holder = {.recall = granted_recall, .name = s->facts.name},
	    .owner = gw,
	    .link = l,
	    .identity = link_node_id(l) ^ link_incarnation(l),
	    .facts.is_sidecar = link_role(l) != HANDSHAKE_PEER,
	};
	set_name(s, name);
	TAILQ_INIT(&s->live);
	LIST_INSERT_HEAD(&gw->sessions, s, of_worker);
	lock_take(&node->lock);
	s->barrier = s->passed = node->barriers;
	if (node->penalties[s->identity % GRANT_PENALTIES].identity == s->identity)
		s->refused_until = node->penalties[s->identity % GRANT_PENALTIES].until;
	LIST_INSERT_HEAD(&node->sessions, s, of_node);
	store_relaxed(&node->session_count, node->session_count + 1);
	lock_release(&node->lock);
	return s;
}

void
grant_session_free(struct grant_session **session)
{
	struct grant_session *s = *session;
	struct grant_node *node = grant_node_of(s->owner->worker);

	ASSERT(s->link == NULL && !s->is_busy && TAILQ_EMPTY(&s->live) && s->sent.first == NULL);
	LIST_REMOVE(s, of_worker);
	lock_take(&node->lock);
	LIST_REMOVE(s, of_node);
	store_relaxed(&node->session_count, node->session_count - 1);
	lock_release(&node->lock);
	free(s);
	*session = NULL;
}

void
grant_link_closed(struct link *l)
{
	struct grant_session *s = *link_grant(l);

	if (s == NULL)
		return;
	ASSERT(s->frame_at == NULL);
	*link_grant(l) = NULL;
	s->link = NULL;
	grant_session_reset(s);
}

void
grant_session_attend(struct grant_session *s)
{
	if (!s->is_busy)
		LIST_INSERT_HEAD(&s->owner->busy, s, of_busy);
	s->is_busy = true;
}

/* ---------------------------------------------------------------- output */

void
grant_session_flush(struct grant_session *s)
{
	if (s->frame_at != NULL)
		link_frame_end(s->link, FRAME_NEAR, 0, 0, s->frame_at);
	s->frame_at = NULL;
}

/* No lease may follow a lost invalidation, so a full link breaks. */
char *
grant_session_send(struct grant_session *s, const struct near_message *m)
{
	const size_t size = near_wire_size(m), room = size > FRAME_ROOM ? size : FRAME_ROOM;

	if (s->link == NULL)
		return NULL;
	if (s->frame_at == NULL || (size_t)(s->frame_end - s->frame_at) < size) {
		grant_session_flush(s);
		if ((s->frame_at = link_frame(s->link, room)) == NULL) {
			link_break(s->link, "the holder of cached copies does not read");
			return NULL;
		}
		s->frame_end = s->frame_at + room;
	}
	return s->frame_at = near_wire_put(s->frame_at, m);
}

/* ---------------------------------------------------------------- resets and penalties */

void
grant_session_reset(struct grant_session *s)
{
	grant_session_attend(s);
	if (!s->has_copies)
		return;
	s->has_copies = false;
	s->generation++;
	s->reset = read_grant_invalidate(&s->grant);
	(void)grant_session_send(
	    s, &(struct near_message){.kind = NEAR_RESET, .number = s->reset.number});
}

void
grant_session_follow(struct grant_session *s)
{
	const struct worker *w = s->owner->worker;
	const uint64_t barrier = load_acquire(&grant_node_of(w)->barriers);
	const bool has_new_users = s->facts.is_sidecar && s->users != (uintptr_t)w->users;

	if (read_grant_enter(&s->grant, topology_epoch(w->cluster->topology)) ||
	    barrier != s->barrier || has_new_users)
		grant_session_reset(s);
	s->barrier = barrier;
	s->users = (uintptr_t)w->users;
}

void
grant_revoke(struct link *l)
{
	struct grant_session *s = *link_grant(l);

	if (s == NULL)
		return;
	grant_session_reset(s);
	grant_session_flush(s);
}

bool
grant_session_is_refused(const struct grant_session *s)
{
	return s->refused_until != 0 && monotonic_ms() < s->refused_until;
}

/* The node remembers the penalty, because the holder may return on a new link. */
void
grant_session_penalize(struct grant_session *s)
{
	struct worker *w = s->owner->worker;
	struct grant_node *node = grant_node_of(w);

	if (grant_session_is_refused(s))
		return;
	counter_add(w, grant_lease_timeouts, 1);
	log_notice("%s did not acknowledge an invalidation, and gets no cached copies for %u s",
	    s->facts.name, PENALTY_MS / 1000);
	s->refused_until = monotonic_ms() + PENALTY_MS;
	lock_take(&node->lock);
	node->penalties[s->identity % GRANT_PENALTIES] =
	    (struct grant_penalty){s->identity, s->refused_until};
	lock_release(&node->lock);
	grant_session_reset(s);
}
