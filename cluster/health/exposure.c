/* cluster/health/exposure.c: see exposure.h. */
#include "cluster/health/exposure.h"

#include <sys/param.h>

#include "base/assert.h"
#include "cluster/arcs.h"

#define NO_WRITE "no acknowledged write"

static const struct {
	const char *name;
	const char *crash; /* what a crash or a power cut can lose */
} persistences[PERSISTENCES] = {
    [PERSISTENCE_NONE] = {"none", "all items"},
    [PERSISTENCE_MEMORY_FILE] = {"memory_file", "all items"},
    [PERSISTENCE_JOURNAL_KEYS] = {"journal_keys", "the items written in the last 5 minutes"},
    [PERSISTENCE_SYNC_NEVER] = {"sync_never", "about 30 s of writes"},
    [PERSISTENCE_SYNC_SECOND] = {"sync_second", "up to 2 s of writes"},
    [PERSISTENCE_SYNC_ALWAYS] = {"sync_always", NO_WRITE},
};

/* The weakest options among the nodes that are up and store items. */
struct weakest {
	enum persistence persistence; /* PERSISTENCES: unknown */
	bool replies_early;           /* before a replica has the write */
	bool has_bad_journal, skips_pools, has_voters;
	bool evicts; /* in spite of --durable */
};

const char *
persistence_name(enum persistence persistence)
{
	ASSERT(persistence < PERSISTENCES);
	return persistences[persistence].name;
}

static enum persistence
persistence_of(const struct node_facts *n)
{
	enum persistence persistence = 0;

	while (
	    persistence < PERSISTENCES && !slice_is(n->persistence, persistences[persistence].name))
		persistence++;
	return persistence;
}

static bool
stores_items(const struct facts *f, unsigned node)
{
	if (node == f->count)
		return f->topology == NULL;
	return !topology_node(f->topology, node)->witness && !facts_is_down(f, node);
}

static struct weakest
weakest_of(const struct facts *f)
{
	struct weakest w = {.persistence = PERSISTENCES};

	for (unsigned i = 0; i <= f->count; i++) {
		const struct node_facts *n = &f->nodes[i];
		const enum persistence persistence = persistence_of(n);

		if (!stores_items(f, i))
			continue;
		if (persistence == PERSISTENCES)
			return (struct weakest){.persistence = PERSISTENCES};
		w.persistence = MIN(w.persistence, persistence);
		w.replies_early |= persistence != PERSISTENCE_SYNC_ALWAYS && n->sync_replicas == 0;
		/* With --durable or --sync=always, writes wait for such a journal. */
		w.has_bad_journal |= persistence != PERSISTENCE_SYNC_ALWAYS && !n->durable &&
		    n->journal_state.len > 0 && !slice_is(n->journal_state, "ok");
		w.skips_pools |= n->pools_without_journal > 0;
		w.has_voters |= n->voters > 0;
		w.evicts |= n->evicting_pools > 0;
	}
	return w;
}

/* Whether some keys have fewer than two complete copies at present. A drained node is not promoted, so
 * its copies do not count. */
static bool
lacks_replicas(const struct facts *f)
{
	const uint64_t behind = cause_bit(PROBLEM_CATCHING_UP) | cause_bit(PROBLEM_STARTING) |
	    cause_bit(PROBLEM_REPLICA_INCOMPLETE) | cause_bit(PROBLEM_DATA_INCOMPLETE);
	const struct topology *t = f->topology;
	bool is_complete[TOPOLOGY_NODES_MAX];
	struct arcs arcs = arcs_of(t, t);

	for (unsigned i = 0; i < f->count; i++)
		is_complete[i] = !facts_is_down(f, i) && !(facts_causes_at(f, i) & behind) &&
		    !f->nodes[i].learning && topology_node(t, i)->eligible;
	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_copies(t, (uint32_t)arcs.begin, holders);
		unsigned complete = 0;

		for (unsigned i = 0; i < n; i++)
			complete += is_complete[holders[i]];
		if (complete < 2)
			return true;
	}
	return false;
}

static const char *
lost_in_crash(const struct weakest *w)
{
	if (w->has_bad_journal && w->persistence > PERSISTENCE_MEMORY_FILE)
		return "any item until the journal has recovered";
	return persistences[w->persistence].crash;
}

static void
describe_server(const struct weakest *w, struct buffer *text)
{
	if (w->persistence == PERSISTENCE_NONE)
		buffer_printf(text, "A restart or a crash loses all items");
	else if (w->persistence == PERSISTENCE_MEMORY_FILE)
		buffer_printf(
		    text, "A crash or a reboot loses all items; a clean restart keeps them");
	else
		buffer_printf(
		    text, "A crash can lose %s; a lost disk, all items", lost_in_crash(w));
}

static void
describe_durable(const struct facts *f, const struct weakest *w, struct buffer *text)
{
	if (w->replies_early)
		buffer_printf(text,
		    "A node failure can lose about 1 s of writes; a crash of all nodes, up to 2 s");
	else
		buffer_printf(text, "A node failure or a crash of all nodes loses " NO_WRITE);
	if (lacks_replicas(f))
		buffer_printf(text, ". A lost disk can lose the items that now have no replica");
	if (w->evicts)
		buffer_printf(text, ". Pools that evict can lose any item");
}

/* A cache promises nothing: a replica can have evicted an item, or be too far behind. */
static const char *
effect_of_node_failure(const struct facts *f, const struct weakest *w)
{
	if (topology_options(f->topology)->replicas == 0)
		return "can lose that node's items";
	if (lacks_replicas(f))
		return "can lose the items that now have no replica";
	if (!w->has_voters)
		return "can lose the last writes, or that node's items if it restarts empty";
	return w->replies_early ? "usually loses a few ms of writes" : "usually loses " NO_WRITE;
}

static void
describe_cache(const struct facts *f, const struct weakest *w, struct buffer *text)
{
	buffer_printf(
	    text, "A node failure %s; a crash of all nodes, ", effect_of_node_failure(f, w));
	if (w->persistence <= PERSISTENCE_MEMORY_FILE || w->has_bad_journal)
		buffer_printf(text, "%s", lost_in_crash(w));
	else if (!w->has_voters)
		buffer_printf(text, "all items if one node starts late or empty, and otherwise %s",
		    lost_in_crash(w));
	else if (w->persistence == PERSISTENCE_SYNC_ALWAYS)
		buffer_printf(text, "the items of nodes that start late");
	else
		buffer_printf(text, "%s and the items of nodes that start late", lost_in_crash(w));
}

void
exposure_describe(const struct facts *f, struct buffer *text)
{
	const struct weakest w = weakest_of(f);

	if (w.persistence == PERSISTENCES)
		return;
	if (f->topology == NULL || topology_members(f->topology) == 1)
		describe_server(&w, text);
	else if (topology_is_durable(f->topology))
		describe_durable(f, &w, text);
	else
		describe_cache(f, &w, text);
	if (w.skips_pools && w.persistence > PERSISTENCE_MEMORY_FILE)
		buffer_printf(text, ". Pools with journal=no can lose all items");
}
