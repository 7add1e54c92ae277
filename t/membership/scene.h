/* t/membership/scene.h: one node of several and its cluster's thread, which does not run: the test calls what it would call. */
#ifndef T_MEMBERSHIP_SCENE_H
#define T_MEMBERSHIP_SCENE_H

#include <sys/eventfd.h>
#include <unistd.h>

#include "cluster/agreement/stale.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/repair/failback.h"
#include "t/lib/nodes.h"
#include "t/lib/unit.h"

struct scene {
	struct nodes nodes;
	struct membership_thread thread;
	struct cluster *cluster;
};

/* The scene is about the first one of COUNT nodes. Each key has REPLICAS copies. */
static inline void
scene_begin(struct scene *s, unsigned count, unsigned replicas)
{
	struct random_state r;

	random_init(&r);
	memset(s, 0, sizeof(*s));
	s->nodes.replicas = replicas;
	nodes_init(&s->nodes, count, r);
	s->cluster = &s->nodes.nodes[0].cluster;
	s->thread = (struct membership_thread){.cluster = s->cluster, .wake_fd = -1, .met_fd = -1};
	TAILQ_INIT(&s->thread.dials);
	known_init(&s->thread.known, s->cluster);
	assert_true(failback_init(&s->thread));
	s->cluster->thread = &s->thread;
	node_worker(&s->nodes, 0)->wake_fd = eventfd(0, EFD_NONBLOCK);
}

/* The worker takes the present topology. */
static inline void
scene_take(struct scene *s)
{
	membership_turn_begin(node_worker(&s->nodes, 0));
}

static inline void
scene_end(struct scene *s)
{
	struct worker *w = node_worker(&s->nodes, 0);

	scene_take(s);
	assert_true(publish_reap(s->cluster));
	s->cluster->thread = NULL;
	(void)close(w->wake_fd);
	w->wake_fd = -1;
	topology_free(&s->thread.postponed);
	known_fini(&s->thread.known);
	failback_fini(&s->thread);
	nodes_fini(&s->nodes);
	stale_ownership_free(&s->cluster->stale);
	stale_ownership_free(&s->cluster->retired);
}

static inline uint64_t
scene_epoch(const struct scene *s)
{
	return topology_epoch(s->cluster->topology);
}

#endif
