/* server/grant/barrier.c: see grant.h.
 *
 * Leases are granted under the node's lock, so none is extended while a barrier is open. A barrier
 * therefore passes with time alone, even if a worker hangs. That worker sends its RESET before its
 * next lease, because the number of barriers has changed.
 */
#include "base/assert.h"
#include "server/grant/impl.h"

static void
wake_all(const struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

void
grant_barrier_begin(struct cluster *cl, struct grant_barrier *b)
{
	struct grant_node *node = &cl->grant;

	if (b->number != 0)
		return;
	lock_take(&node->lock);
	b->number = node->barriers + 1;
	store_relaxed(&node->open_barriers, node->open_barriers + 1);
	store_release(&node->barriers, b->number); /* pairs with grant_session_follow */
	if (!LIST_EMPTY(&node->sessions))
		wake_all(cl->server);
	lock_release(&node->lock);
}

bool
grant_barrier_has_passed(struct cluster *cl, const struct grant_barrier *b)
{
	const uint64_t now = answer_clock();
	const struct grant_session *s;

	lock_take(&cl->grant.lock);
	LIST_FOREACH(s, &cl->grant.sessions, of_node)
		if (s->passed < b->number && !read_grant_is_over(&s->grant, now))
			break;
	lock_release(&cl->grant.lock);
	return s == NULL;
}

void
grant_barrier_end(struct cluster *cl, struct grant_barrier *b)
{
	struct grant_node *node = &cl->grant;

	if (b->number == 0)
		return;
	lock_take(&node->lock);
	ASSERT(node->open_barriers > 0);
	/* Pairs with the acquire before a COPY, which must see what the barrier was for. */
	store_release(&node->open_barriers, node->open_barriers - 1);
	lock_release(&node->lock);
	b->number = 0;
}

void
grant_barrier_note_reset(struct grant_session *s)
{
	struct cluster *cl = s->owner->worker->cluster->cluster;

	if (s->passed == s->barrier)
		return;
	lock_take(&cl->grant.lock);
	s->passed = s->barrier;
	lock_release(&cl->grant.lock);
}
