/* server/resp/tracking/worker.c: the life of the shared state, the store's observer, and a worker's
 * wake-ups and ticks. */
#include <stdlib.h>
#include <sys/random.h>

#include "base/number.h"
#include "server/core/load_gate.h"
#include "server/resp/tracking/impl.h"

_Thread_local uint64_t tracking_writer;

void *
tracking_find(void *const *tree, uint64_t number)
{
	void **found = tfind(&number, tree, number_compare_u64);

	return found != NULL ? *found : NULL;
}

/* ---------------------------------------------------------------- life */

bool
tracking_init(struct server *server)
{
	struct tracking_node *node = aligned_alloc(_Alignof(struct tracking_node), sizeof(*node));

	if (node == NULL)
		return false;
	memset(node, 0, sizeof(*node));
	server->resp->tracking = node;
	lock_init(&node->lock, LOCK_CLIENT_TRACKING);
	for (uint32_t id = 0; id < TRACKING_WORKERS_MAX; id++) {
		struct tracking_worker *tw = &node->workers[id];

		tw->server = server;
		tw->id = id;
		lock_init(&tw->lock, LOCK_CLIENT_TRACKING);
		STAILQ_INIT(&tw->changed);
		STAILQ_INIT(&tw->letters);
		TAILQ_INIT(&tw->by_age);
	}
	if (getrandom(&node->tokens, sizeof(node->tokens), 0) != sizeof(node->tokens))
		return false;
	node->tokens /= 2; /* so that it never wraps to 0 */
	return true;
}

void
tracking_fini(struct server *server)
{
	struct tracking_node *node = tracking_node_of(server);
	struct letter *letter, *next;

	if (node == NULL)
		return;
	for (uint32_t id = 0; id < TRACKING_WORKERS_MAX; id++) {
		for (letter = STAILQ_FIRST(&node->workers[id].letters); letter != NULL;
		     letter = next) {
			next = STAILQ_NEXT(letter, entry);
			free(letter);
		}
		lock_fini(&node->workers[id].lock);
	}
	lock_fini(&node->lock);
	free(node);
}

/* Tests have servers without the Redis front end. */
void
tracking_worker_fini(struct worker *w)
{
	struct tracking_worker *tw = w->server->resp != NULL ? tracking_worker_of(w) : NULL;

	if (tw == NULL)
		return;
	ASSERT(LIST_EMPTY(&tw->trackers) && LIST_EMPTY(&tw->followers));
	while (interests_serve(tw))
		;
	alarm_cancel(w, &tw->alarm);
	buffer_fini(&tw->expiries);
	tracking_peers_free(tw);
}

/* ---------------------------------------------------------------- any thread */

/* The exchange pairs with that in tracking_serve. */
void
tracking_wake(struct tracking_worker *tw)
{
	if (!__atomic_exchange_n(&tw->has_news, true, __ATOMIC_ACQ_REL))
		push_wake(tw->server->push, tw->id);
}

void
tracking_note_flush(const struct server *server)
{
	struct tracking_node *node = tracking_node_of(server);

	for (uint32_t id = 0; id < load_relaxed(&node->used); id++) {
		store_release(&node->workers[id].flushed, true);
		tracking_wake(&node->workers[id]);
	}
}

static void
observe(void *server, const struct store_mutation *m)
{
	struct tracking_node *node = tracking_node_of(server);

	/* No client has read a key yet. */
	if (load_gate_is_closed(server))
		return;
	if (m->event == STORE_EVENT_FLUSH || m->event == STORE_EVENT_FLUSH_MARK)
		tracking_note_flush(server);
	for (uint32_t id = 0; m->key != NULL && id < load_relaxed(&node->used); id++)
		if (load_relaxed(&node->workers[id].listens) > 0)
			broadcast_note(&node->workers[id], m);
}

/* ---------------------------------------------------------------- the worker */

void
tracking_observe(struct tracking_worker *tw, bool on)
{
	struct tracking_node *node = tracking_node_of(tw->server);

	lock_take(&node->lock);
	if (node->used <= tw->id)
		store_relaxed(&node->used, tw->id + 1);
	if (on && node->observing++ == 0)
		store_observe(tw->server->store, observe, tw->server);
	else if (!on && --node->observing == 0)
		store_unobserve(tw->server->store, observe, tw->server);
	lock_release(&node->lock);
}

void
tracking_change_store(struct server *server)
{
	struct tracking_node *node = tracking_node_of(server);

	lock_take(&node->lock);
	if (node->observing > 0)
		store_observe(server->store, observe, server);
	lock_release(&node->lock);
}

void
tracking_serve(struct worker *w)
{
	struct tracking_worker *tw = tracking_worker_of(w);

	if (!load_relaxed(&tw->has_news))
		return;
	(void)__atomic_exchange_n(&tw->has_news, false, __ATOMIC_ACQ_REL);
	followers_take_flush(tw);
	if (interests_serve(tw))
		tracking_wake(tw);
	broadcast_serve(tw);
	recipients_serve(tw);
}

void
tracking_tick(struct worker *w)
{
	struct tracking_worker *tw = w->server->resp != NULL ? tracking_worker_of(w) : NULL;

	if (likely(tw == NULL || LIST_EMPTY(&tw->followers)))
		return;
	followers_tick(tw);
	if (tw->trackers_by_token != NULL)
		(void)tracking_peers_follow(tw);
}
