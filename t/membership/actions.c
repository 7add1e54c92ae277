/* t/membership/actions.c: the steps of which faults and scenarios are made. See faults.h. */
#include "t/membership/faults.h"

#define FOR_NODES(i, nodes)                                                                        \
	for (unsigned i = 0; (i) < WHOLE_NODES; (i)++)                                             \
		if ((nodes) >> (i)&1)

/* A node that has got SIGTERM exits within this time. */
#define STOP_TIMEOUT (20 * SECOND)

/* More than it takes to fill the node with the smallest share of the keys. */
#define FILL_BATCHES 40u

/* Longer than any fault. */
#define PAUSE_MS 600000u

static void
note_loss(struct round *r, unsigned node, enum judge_failure how)
{
	judge_note_failure(&r->judge, 1u << node, how);
	judge_note_lost_links(&r->judge, all_nodes(r) & ~(1u << node));
}

void
act_kill(struct round *r, unsigned nodes, bool machine)
{
	FOR_NODES(i, nodes) {
		note_loss(r, i,
		    r->all.options.journal ? JUDGE_ORDERLY
			: machine          ? JUDGE_UNNOTICED
					   : JUDGE_NOTICED);
		whole_kill(&r->all, i, machine);
	}
}

/* A server exits if its keeper hangs for 10 s, and is then restarted. A node that stops may wait for it. */
static void
restart_without_keepers(struct round *r, unsigned nodes)
{
	FOR_NODES(i, nodes) {
		const struct whole_node *n = &r->all.nodes[i];

		if (n->phase != WHOLE_SERVES || !load_relaxed(&n->cluster->keeper.failed))
			continue;
		act_kill(r, 1u << i, true);
		act_start(r, 1u << i, KEEP_FILES);
	}
}

void
act_stop(struct round *r, unsigned nodes)
{
	const struct whole_options *o = &r->all.options;
	bool keeps_votes = r->all.nodes[0].keeper_options.state_dir != NULL || o->replicas == 0;
	bool orderly = (o->memory_file || o->journal) && keeps_votes;
	uint64_t end = r->all.now + STOP_TIMEOUT;
	unsigned stopping = 0;

	FOR_NODES(i, nodes) {
		const struct whole_node *n = &r->all.nodes[i];

		if (n->phase != WHOLE_SERVES || !whole_is_running(n) || n->pause_for > 0)
			continue;
		note_loss(r, i, orderly ? JUDGE_ORDERLY : JUDGE_NOTICED);
		whole_stop(&r->all, i);
		stopping |= 1u << i;
	}
	while (stopping != 0) {
		if (r->all.now >= end)
			judge_fail(&r->judge, JUDGE_KEYS, "unsettled: a node does not exit");
		restart_without_keepers(r, all_nodes(r) & ~nodes);
		judge_step(&r->judge, NEVER);
		FOR_NODES(i, stopping) {
			if (r->all.nodes[i].phase != WHOLE_DOWN)
				continue;
			note_loss(r, i, orderly ? JUDGE_ORDERLY : JUDGE_NOTICED);
			stopping &= ~(1u << i);
		}
	}
}

void
act_start(struct round *r, unsigned nodes, unsigned lost_files)
{
	FOR_NODES(i, nodes) {
		if (r->all.nodes[i].phase != WHOLE_DOWN)
			continue;
		if (lost_files != KEEP_FILES)
			judge_note_failure(&r->judge, 1u << i, JUDGE_NOTICED);
		if ((r->all.nodes[i].keeper_options.state_dir == NULL ||
			(lost_files & LOSE_VOTE_FILE)) &&
		    r->all.options.replicas > 0)
			judge_note_lost_votes(&r->judge);
		if (lost_files & LOSE_VOTE_FILE)
			whole_lose_vote_file(&r->all, i);
		if (lost_files & LOSE_MEMORY_FILE)
			whole_lose_memory_file(&r->all, i);
		whole_start(&r->all, i);
	}
}

void
act_await_ready(struct round *r, unsigned nodes, unsigned milliseconds)
{
	uint64_t end = r->all.now + milliseconds * MILLISECOND;

	FOR_NODES(i, nodes)
		while (!r->all.nodes[i].ready && r->all.now < end)
			judge_step(&r->judge, end);
}

void
act_pause(struct round *r, unsigned node, bool machine, enum whole_part part)
{
	note_loss(r, node, JUDGE_UNNOTICED);
	whole_pause(&r->all, node, machine, part, PAUSE_MS);
}

static void
block(struct round *r, unsigned nodes, unsigned others, bool both_ways, bool blocked)
{
	char names[2][WHOLE_NODES + 1] = {"", ""};

	FOR_NODES(i, nodes | others) {
		char *name = names[others >> i & 1];

		name[strlen(name)] = (char)('a' + i);
	}
	whole_note(&r->all, "packets from %s to %s%s %s", names[0], names[1],
	    both_ways ? " and back" : "", blocked ? "are dropped" : "pass again");
	FOR_NODES(i, nodes)
		FOR_NODES(k, others) {
			whole_block(&r->all, i, k, blocked);
			if (both_ways)
				whole_block(&r->all, k, i, blocked);
		}
}

/* The smaller side has failed. A dead link between two nodes is a failure of the network. */
void
act_partition(struct round *r, unsigned nodes, unsigned others, bool both_ways)
{
	int size = __builtin_popcount(nodes), other_size = __builtin_popcount(others);
	unsigned failed = size <= other_size ? nodes : others;

	if (size + other_size == 2)
		failed = r->judge.failed & JUDGE_NETWORK ? JUDGE_NETWORK_2 : JUDGE_NETWORK;
	judge_note_failure(&r->judge, failed, JUDGE_UNNOTICED);
	judge_note_lost_links(&r->judge, nodes | others);
	block(r, nodes, others, both_ways, true);
}

void
act_heal(struct round *r, unsigned nodes, unsigned others, bool both_ways)
{
	block(r, nodes, others, both_ways, false);
}

void
act_overflow_backlog(struct round *r, unsigned node)
{
	judge_fill(&r->judge, node, 130 * r->all.options.count, 10);
}

static bool
are_all_full(struct round *r)
{
	struct store_stats stats;

	FOR_NODES(i, r->all.options.small_memory) {
		store_stats(r->all.nodes[i].m.server.store, &stats);
		if (stats.evictions == 0 && stats.no_memory == 0)
			return false;
	}
	return true;
}

void
act_fill_memory(struct round *r, unsigned node)
{
	for (unsigned batches = 0; batches < FILL_BATCHES && !are_all_full(r); batches++)
		judge_fill(&r->judge, node, 48, JUDGE_LARGE);
}
