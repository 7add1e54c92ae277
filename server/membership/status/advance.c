/* server/membership/status/advance.c: see advance.h. */
#include "server/membership/status/advance.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "base/number.h"
#include "cluster/resync_meter.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/consult.h"
#include "server/link/link.h"
#include "server/membership/impl.h"
#include "server/replicate/progress.h"
#include "server/stats/stats.h"

#define SAMPLE_MS 1000u
#define SHOWN_MS  10000u /* a load is reported for so long after its last notice */

struct peer_advance {
	uint64_t node_id, at;
	uint64_t done, total, seconds_left; /* of a load; otherwise TOTAL is 0 */
	uint64_t most_done;                 /* by any load since the node last served */
	bool is_new;                        /* to the keeper */
};

struct advance {
	uint64_t due; /* of the next sample; only worker 0 uses it */

	/* Atomic. */
	uint64_t resynced_at, loaded_at;
	bool has_new;

	struct lock lock;
	struct resync_meter meter GUARDED_BY(lock);
	struct peer_advance notices[TOPOLOGY_NODES_MAX] GUARDED_BY(
	    lock); /* by index in the topology */
};

struct advance *
advance_new(void)
{
	struct advance *a = calloc(1, sizeof(*a));

	if (a != NULL)
		lock_init(&a->lock, LOCK_CLUSTER);
	return a;
}

void
advance_free(struct advance **a)
{
	if (*a != NULL)
		lock_fini(&(*a)->lock);
	free(*a);
	*a = NULL;
}

/* ---------------------------------------------------------------- this node */

void
advance_announce_load(
    const struct cluster *cl, uint64_t done, uint64_t total, uint64_t seconds_left)
{
	char text[sizeof(ADVANCE_NOTICE) + 4 * (size_t)(NUMBER_U64_MAX_LEN + 1)];

	ASSERT(cl->thread == NULL);
	(void)snprintf(text, sizeof(text),
	    ADVANCE_NOTICE " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, cl->node_id, done,
	    total, seconds_left);
	for (unsigned i = 0; i < topology_count(cl->topology); i++)
		if (topology_node(cl->topology, i)->id != cl->node_id)
			consult_notify(
			    cl->topology, i, slice_of_string(text), cl->secrets, cl->tls);
}

static bool
has_advanced(struct advance *a, struct worker *w, uint64_t now)
{
	struct replicate_progress p;
	struct store_stats store;
	struct resync_sample s;
	bool advances;

	replicate_progress(w->server->cluster->replicate, &p);
	store_stats(w->server->store, &store);
	s = (struct resync_sample){now, topology_epoch(w->cluster->topology), store.items,
	    store.bytes, p.done, p.steps_done, p.steps_total};
	lock_take(&a->lock);
	advances = resync_meter_add(&a->meter, &s);
	lock_release(&a->lock);
	return advances;
}

/* A peer with links has finished its load, so its next one counts from the start. */
static void
forget_finished_loads(struct advance *a, struct worker *w)
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct link *l = link_to(w, i);

		if (l == NULL || !link_up(l))
			continue;
		lock_take(&a->lock);
		a->notices[i].most_done = 0;
		lock_release(&a->lock);
	}
}

void
advance_worker_tick(struct worker *w)
{
	struct advance *a = w->server->cluster->advance;
	uint64_t now;

	if (w->id != 0 || a == NULL || w->server->cluster->replicate == NULL ||
	    w->cluster->self == CLUSTER_NOT_LISTED || (now = monotonic_ms()) < a->due)
		return;
	a->due = now + SAMPLE_MS;
	forget_finished_loads(a, w);
	if (!has_advanced(a, w, now))
		return;
	raise_relaxed(&a->resynced_at, now);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_answers(l) && link_version(l) >= FRAME_VERSION_0_5)
			(void)link_write(l, FRAME_STATS, 0, 0, SLICE_LITERAL(ADVANCE_NOTICE));
	}
}

/* ---------------------------------------------------------------- peers */

/* A later release may add words. */
static bool
parse_load(struct slice words, struct peer_advance *n)
{
	uint64_t *const fields[] = {&n->node_id, &n->done, &n->total, &n->seconds_left};

	if (!slice_take_prefix(&words, " "))
		return false;
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		if (!number_parse_u64(slice_take_until(&words, ' '), fields[i]))
			return false;
	return n->total > 0;
}

/* Returns whether N is an advance. A node that crashes in each load gets no further than before. */
static bool
take_notice(struct advance *a, unsigned index, struct peer_advance n)
{
	struct peer_advance *last = &a->notices[index];
	bool advances = true;

	lock_take(&a->lock);
	if (n.total > 0 && last->node_id == n.node_id) {
		advances = n.done > last->most_done;
		n.most_done = last->most_done;
		n.is_new = advances || last->is_new;
	}
	n.most_done = MAX(n.most_done, n.done);
	*last = n;
	lock_release(&a->lock);
	return advances;
}

bool
advance_on_notice(struct link *l, struct slice words)
{
	const struct worker *w = link_worker(l);
	struct advance *a = w->server->cluster->advance;
	struct peer_advance n = {.node_id = link_node_id(l), .at = monotonic_ms(), .is_new = true};
	unsigned index;

	if (link_role(l) != HANDSHAKE_PEER && !parse_load(words, &n))
		return false;
	if (a == NULL || !topology_find_id(w->cluster->topology, n.node_id, &index))
		return true;
	if (!take_notice(a, index, n))
		return true;
	raise_relaxed(n.total > 0 ? &a->loaded_at : &a->resynced_at, n.at);
	store_relaxed(&a->has_new, true);
	return true;
}

void
advance_tick(struct membership_thread *t)
{
	struct advance *a = t->cluster->advance;
	uint64_t nodes[TOPOLOGY_NODES_MAX];
	unsigned count = 0;

	ASSERT(membership_thread_is_own(t));
	if (a == NULL || !load_relaxed(&a->has_new))
		return;
	lock_take(&a->lock);
	store_relaxed(&a->has_new, false);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (a->notices[i].is_new)
			nodes[count++] = a->notices[i].node_id;
		a->notices[i].is_new = false;
	}
	lock_release(&a->lock);
	for (unsigned i = 0; i < count && votes_may_rule(t->cluster); i++)
		votes_report(t, KEEPER_ADVANCE, nodes[i]);
}

uint64_t
advance_last_resync(const struct cluster *cl)
{
	return cl->advance != NULL ? load_relaxed(&cl->advance->resynced_at) : 0;
}

uint64_t
advance_last_load(const struct cluster *cl)
{
	return cl->advance != NULL ? load_relaxed(&cl->advance->loaded_at) : 0;
}

/* ---------------------------------------------------------------- statistics */

/* node_figures in stats.c describes these statistics. */
void
advance_tell(const struct cluster *cl, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	struct resync_meter m;

	if (cl->advance == NULL)
		return;
	lock_take(&cl->advance->lock);
	m = cl->advance->meter;
	lock_release(&cl->advance->lock);
	STAT(resync_progress, COUNTER, "number", m.progress, "");
	STAT(resync_steps_done, GAUGE, "number", m.last.steps_done, "");
	STAT(resync_steps_total, GAUGE, "number", m.last.steps_total, "");
	STAT(resync_seconds_left, GAUGE, "seconds", resync_meter_seconds_left(&m), "");
	STAT(resync_item_rate, GAUGE, "items", (uint64_t)m.items, "");
}

void
advance_tell_load(const struct cluster *cl, uint64_t node_id, const struct stats_label *label,
    struct stats_sink *sink)
{
	struct peer_advance n = {0};

	if (cl->advance == NULL)
		return;
	lock_take(&cl->advance->lock);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (cl->advance->notices[i].node_id == node_id && cl->advance->notices[i].at > n.at)
			n = cl->advance->notices[i];
	lock_release(&cl->advance->lock);
	if (n.total == 0 || monotonic_ms() - n.at >= SHOWN_MS)
		return;
	STAT(load_done_bytes, GAUGE, "bytes", n.done,
	    "part of its journal or memory file that the node has loaded");
	STAT(load_total_bytes, GAUGE, "bytes", n.total, "size of that file");
	STAT(load_seconds_left, GAUGE, "seconds", n.seconds_left, "time that the load still needs");
}
