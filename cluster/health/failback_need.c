/* cluster/health/failback_need.c: see failback_need.h. */
#include "cluster/health/failback_need.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/assert.h"
#include "cluster/changes.h"

/* A holder with one of these is no reliable copy, or suffers under the keys of the missing node. */
static const enum cause faults[] = {PROBLEM_THREAD_HUNG, PROBLEM_DATA_INCOMPLETE,
    PROBLEM_RECOVERING, PROBLEM_DISK_FULL, PROBLEM_DISK_FAILING, PROBLEM_DISK_SLOW,
    PROBLEM_MEMORY_FULL, PROBLEM_TOO_FEW_REPLICAS, PROBLEM_REPLICA_INCOMPLETE, PROBLEM_KEEPER_DOWN,
    PROBLEM_STARTING, PROBLEM_STOPPING};

/* Returns the predicate for the name of NODE, or NULL. */
static const char *
fault_of(const struct facts *f, unsigned node)
{
	const struct topology_node *entry = topology_node(f->topology, node);
	const uint64_t causes = facts_causes_at(f, node);

	if (entry->witness)
		return NULL;
	if (facts_is_down(f, node))
		return entry->eligible || !entry->replaced ? "is down" : NULL;
	if (!entry->eligible)
		return NULL;
	if (f->nodes[node].stop_state.len > 0)
		return cause_row(PROBLEM_STOP_BLOCKED)->predicate;
	if (f->nodes[node].learning)
		return "has yet to copy some items";
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++)
		if (causes & cause_bit(faults[i]))
			return cause_row(faults[i])->predicate;
	return NULL;
}

/* Whether a range that SELF holds has fewer than WANTED eligible holders. */
static bool
lacks_holders(const struct topology *t, unsigned self, unsigned wanted)
{
	for (size_t range = 0; range < topology_range_count(t); range++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_holders(
		    t, topology_range_last(t, range), holders, TOPOLOGY_HOLDERS_MAX);
		unsigned eligible = 0;
		bool holds = false;

		for (unsigned i = 0; i < n; i++) {
			holds |= holders[i] == self;
			eligible += topology_node(t, holders[i])->eligible;
		}
		if (holds && eligible < wanted)
			return true;
	}
	return false;
}

bool
failback_is_needed(
    const struct facts *f, unsigned self, unsigned replicas, char reason[FAILBACK_REASON_MAX])
{
	const struct topology *t = f->topology;

	ASSERT(self < f->count);
	for (unsigned i = 0; i < f->count; i++) {
		const char *fault = i != self ? fault_of(f, i) : NULL;
		const struct slice name = topology_node_name(t, i);

		if (fault == NULL)
			continue;
		(void)snprintf(
		    reason, FAILBACK_REASON_MAX, "%.*s %s", (int)name.len, name.ptr, fault);
		return true;
	}
	/* WAIT counts only eligible holders. */
	for (unsigned i = 0; i < f->count; i++)
		if (f->nodes[i].awaits_replicas)
			replicas = MAX(replicas, topology_options(t)->replicas);
	/* One eligible holder is enough only if its failover would promote SELF (next_map.c). */
	if (replicas == 0 && (topology_is_durable(t) || !changes_waits_skip_nobody(t)))
		replicas = 1;
	if (!lacks_holders(t, self, 1 + replicas))
		return false;
	(void)snprintf(reason, FAILBACK_REASON_MAX, "some keys have too few copies without it");
	return true;
}
