/* server/membership/coverage.c: see coverage.h. */
#include "server/membership/coverage.h"

#include "base/atomics.h"
#include "server/membership/impl.h"

#define PERIOD_MS 1000u

static uint32_t
count_unserved(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;
	bool down[TOPOLOGY_NODES_MAX], is_whole = true;
	uint32_t unserved = 0;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		down[i] = node->id != t->cluster->node_id && known_is_failing(&t->known, node->id);
		is_whole &= node->witness || (node->eligible && !down[i]);
	}
	for (uint32_t i = 0; i < COVERAGE_POINTS && !is_whole; i++) {
		uint16_t primary;

		unserved +=
		    topology_holders(top, i * (UINT32_MAX / COVERAGE_POINTS), &primary, 1) == 0 ||
		    down[primary];
	}
	return unserved;
}

void
coverage_tick(struct membership_thread *t)
{
	const uint64_t now = monotonic_ms();

	if (now < t->coverage_due)
		return;
	t->coverage_due = now + PERIOD_MS;
	store_relaxed(&t->cluster->unserved_points, count_unserved(t));
}
