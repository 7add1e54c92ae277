/* t/membership/faults_list.c: the faults that aim at a large list (judge_list.h). See faults.h. */
#include "t/membership/faults.h"

#define MEGABYTE ((size_t)1 << 20)

/* Pops resume within 2 s of a failure. The consumers need a moment to notice. */
#define FAILOVER_GAP_MS 2500u

/* The same after the start of all nodes, which first have to vote. */
#define RESTART_GAP_MS 4000u

/* A replica without room is voted out within this time. */
#define REFUSAL_GAP_MS 5000u

static unsigned
below(struct round *r, unsigned n)
{
	return (unsigned)random_below(&r->all.r, n);
}

static unsigned
any_replica(struct round *r)
{
	return judge_list_holder(&r->judge, 1 + below(r, r->all.options.replicas));
}

static void
end_node(struct round *r, unsigned node)
{
	if (below(r, 2) == 0)
		act_stop(r, 1u << node);
	if (r->all.nodes[node].phase != WHOLE_DOWN)
		act_kill(r, 1u << node, below(r, 2) == 0);
}

static void
restart_with(struct round *r, unsigned node, size_t memory, size_t ceiling, unsigned lost_files)
{
	end_node(r, node);
	whole_note(&r->all, "%c gets -m %zu --memory-ceiling=%zu", 'a' + node, memory / MEGABYTE,
	    ceiling / MEGABYTE);
	r->all.nodes[node].memory = memory;
	r->all.nodes[node].ceiling = ceiling;
	act_start(r, 1u << node, lost_files);
}

static void
overlap(struct round *r)
{
	const struct family *f = r->overlap;

	r->overlap = NULL;
	if (f != NULL)
		fault_happen(r, f);
}

/* A replica that has refused the large write must not confirm the small one. */
static void
move_and_push(struct round *r)
{
	judge_list_move(&r->judge);
	judge_list_await_push(&r->judge, 3000);
}

/* One failure in a calm cluster: pops go on while a stand-in copies the list. */
void
list_holder_fails(struct round *r)
{
	const unsigned node = below(r, 3) > 0 ? judge_list_holder(&r->judge, 0) : any_replica(r);

	if (below(r, 2) == 0)
		move_and_push(r);
	end_node(r, node);
	judge_list_expect_pops(&r->judge, 1000 + below(r, 4000), FAILOVER_GAP_MS);
	judge_list_audit(&r->judge);
	overlap(r);
	act_start(r, 1u << node, KEEP_FILES);
}

/* The primary and a replica may differ by one edit. Pops must not wait for a copy of the list. */
void
all_crash_with_list(struct round *r)
{
	if (below(r, 3) > 0) {
		act_kill(r, 1u << any_replica(r), true);
		judge_run(&r->judge, below(r, 200));
	}
	act_kill(r, all_nodes(r), below(r, 2) == 0);
	act_start(r, all_nodes(r), KEEP_FILES);
	judge_list_expect_pops(&r->judge, 0, RESTART_GAP_MS);
	judge_list_expect_pops(&r->judge, below(r, 3000), FAILOVER_GAP_MS);
	overlap(r);
}

/* Some nodes restart in turn with another -m, which may be less than they hold. */
void
limits_change(struct round *r)
{
	const size_t memory = WHOLE_LIST_MEMORY / 4 * (1 + below(r, 6));
	const unsigned nodes = below(r, 2) == 0 ? all_nodes(r) : 1 + below(r, all_nodes(r));

	for (unsigned i = 0; i < r->all.options.count; i++) {
		if (!(nodes >> i & 1))
			continue;
		restart_with(r, i, memory, WHOLE_AMPLE_CEILING, KEEP_FILES);
		judge_await_calm(&r->judge);
	}
	judge_list_expect_pops(&r->judge, 300, FAILOVER_GAP_MS);
	overlap(r);
}

/* A replica has no room for a second copy of the list, or after the loss of its disk for the first.
 * The primary may fail before the operator has raised the ceiling. */
void
ceiling_is_low(struct round *r)
{
	const unsigned primary = judge_list_holder(&r->judge, 0), node = any_replica(r);
	const size_t ceiling = WHOLE_LIST_MEMORY / 4 * (1 + below(r, 5));

	restart_with(r, node, WHOLE_LIST_MEMORY / 4, ceiling,
	    below(r, 4) == 0 ? LOSE_MEMORY_FILE : KEEP_FILES);
	act_await_ready(r, 1u << node, 5000);
	for (unsigned moves = 1 + below(r, 3); moves > 0; moves--)
		move_and_push(r);
	if (below(r, 2) == 0)
		judge_list_expect_pops(&r->judge, below(r, 4000), REFUSAL_GAP_MS);
	if (below(r, 3) > 0) {
		end_node(r, primary);
		judge_run(&r->judge, below(r, 4000));
		act_start(r, 1u << primary, KEEP_FILES);
		judge_run(&r->judge, below(r, 2000));
	}
	restart_with(r, node, WHOLE_LIST_MEMORY, WHOLE_AMPLE_CEILING, KEEP_FILES);
}
