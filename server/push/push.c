/* server/push/push.c: the life of struct push, its statistics, and publishing. See push.h. */
#include <stdlib.h>

#include "server/push/impl.h"

struct push *
push_new(struct server *server)
{
	struct push *push = aligned_alloc(_Alignof(struct push), sizeof(*push));

	if (push == NULL)
		return NULL;
	memset(push, 0, sizeof(*push));
	push->server = server;
	if ((push->registry = registry_new()) == NULL) {
		free(push);
		return NULL;
	}
	for (uint32_t id = 0; id < PUSH_WORKERS_MAX; id++) {
		mailbox_init(&push->workers[id].box);
		STAILQ_INIT(&push->workers[id].taken);
		push->workers[id].owner.worker = id;
	}
	notify_init(push);
	return push;
}

/* Frees the retired owners of PW, until one has more than MOST holders. */
static void
reap_owners(struct push *push, struct push_worker *pw, size_t most)
{
	struct registry_owner *owner, *next;

	for (owner = LIST_FIRST(&pw->retired); owner != NULL; owner = next) {
		next = LIST_NEXT(owner, entry);
		if (!registry_clear(push->registry, owner, most))
			return;
		LIST_REMOVE(owner, entry);
		free(owner);
	}
}

void
push_reap(struct worker *w)
{
	struct push_worker *pw = push_worker_of(w);

	subscribers_reap(pw, false);
	reap_owners(w->server->push, pw, PUSH_FREED_AT_ONCE);
	if (!LIST_EMPTY(&pw->orphans) || !LIST_EMPTY(&pw->retired))
		push_deliver_soon(w);
}

void
push_retire_owner(struct worker *w, struct registry_owner *owner)
{
	if (registry_clear(w->server->push->registry, owner, PUSH_FREED_AT_ONCE)) {
		free(owner);
		return;
	}
	LIST_INSERT_HEAD(&push_worker_of(w)->retired, owner, entry);
	push_deliver_soon(w);
}

void
push_free(struct push **push)
{
	struct push *p = *push;

	*push = NULL;
	if (p == NULL)
		return;
	notify_fini(p);
	for (uint32_t id = 0; id < PUSH_WORKERS_MAX; id++) {
		struct push_worker *pw = &p->workers[id];

		ASSERT(LIST_EMPTY(&pw->subscribers) && LIST_EMPTY(&pw->waiters));
		subscribers_reap(pw, true);
		reap_owners(p, pw, SIZE_MAX);
		mailbox_fini(&pw->box);
		mail_free_all(&pw->taken);
		buffer_fini(&pw->patterns);
	}
	registry_free(&p->registry);
	free(p);
}

struct registry *
push_registry(struct push *push)
{
	return push->registry;
}

struct registry_owner *
push_owner(const struct worker *w)
{
	return &push_worker_of(w)->owner;
}

void
push_set_relay(struct push *push, const struct push_relay *relay)
{
	store_relaxed(&push->relay, relay);
}

void
push_stats(struct push *push, struct push_stats *stats)
{
	const struct registry_totals totals = registry_totals(push->registry);

	*stats = (struct push_stats){
	    .channels = totals.topics[PUSH_CHANNEL],
	    .patterns = totals.topics[PUSH_PATTERN],
	    .shard_channels = totals.topics[PUSH_SHARD],
	    .subscriptions = totals.subscriptions,
	    .notifications = load_relaxed(&push->notifications),
	};
	for (uint32_t id = 0; id < push->server->worker_count; id++) {
		const struct push_worker *pw = &push->workers[id];

		stats->clients += load_relaxed(&pw->clients);
		stats->published += load_relaxed(&pw->published);
		stats->delivered += load_relaxed(&pw->delivered);
		stats->closed_slow += load_relaxed(&pw->closed_slow);
		stats->closed_missed += load_relaxed(&pw->closed_missed);
	}
}

/* ---------------------------------------------------------------- publishing */

/* Who receives a message. */
struct audience {
	struct registry *registry;
	const struct push_peers *peers;
	uint64_t receivers;
	bool workers[PUSH_WORKERS_MAX];
};

static void
add_holder(void *context, const struct holder *h)
{
	struct audience *audience = context;

	if (h->owner->node_id == 0) {
		audience->workers[h->owner->worker] = true;
		audience->receivers += h->count;
	} else if (audience->peers != NULL) {
		audience->peers->found(audience->peers->context, h->owner->node_id);
	}
}

static void
add_topic(void *context, enum push_kind kind, struct slice name)
{
	struct audience *audience = context;

	registry_visit_holders(audience->registry, kind, name, add_holder, audience);
}

uint64_t
push_publish(struct worker *w, struct push_message *m, const struct push_peers *peers)
{
	struct push *push = w->server->push;
	struct audience audience = {.registry = push->registry, .peers = peers};

	if (!match_topics(w, m, add_topic, &audience))
		push_report_loss(w, m->at, m->is_event);
	for (uint32_t id = 0; id < w->server->worker_count; id++)
		if (audience.workers[id])
			mailbox_post(push, id, m, id != w->id ? MAILBOX_WAKE : 0);
	return audience.receivers;
}

void
push_find_peers(struct worker *w, const struct push_message *m, const struct push_peers *peers)
{
	struct audience audience = {.registry = w->server->push->registry, .peers = peers};

	if (!match_topics(w, m, add_topic, &audience))
		w->server->push->relay->lost(w, m->at);
}

void
push_count_published(struct worker *w)
{
	bump_relaxed(&push_worker_of(w)->published, 1);
}

static void
report_losses(struct worker *w, struct losses lost)
{
	for (uint32_t id = 0; id < w->server->worker_count; id++)
		mailbox_report(w->server->push, id, &lost);
}

void
push_report_loss(struct worker *w, uint64_t at, bool event)
{
	report_losses(w, (struct losses){.message = event ? 0 : at, .event = event ? at : 0});
}

void
push_report_foreign_loss(struct worker *w, uint64_t at)
{
	report_losses(w, (struct losses){.foreign_event = at});
}
