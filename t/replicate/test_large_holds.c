/* t/replicate/test_large_holds.c: which writes to a long queue begin a hold, and how much a hold parks,
 * in a durable cluster of two nodes. */
#include <criterion/criterion.h>

#include "cluster/agreement/complete.h"
#include "server/replicate/state.h"
#include "t/replicate/structures.h"

#define LONG  12000u /* entries of the queue */
#define BATCH 1500u  /* entries that take more than a log's share */

#define QUEUE SLICE_LITERAL(DATABASE_1 "{t}queue")
#define OTHER SLICE_LITERAL(DATABASE_1 "{t}other")

static struct sim sim;
static unsigned primary, replica;
static struct change_group group;

__typeof__(holder_place_of) wrap_place_of __asm__("__wrap_holder_place_of");

/* The simulated nodes are in no topology. */
struct holder_place
wrap_place_of(const struct topology *t UNUSED, uint32_t point UNUSED, uint64_t id UNUSED)
{
	return (struct holder_place){.holds = true, .rank = RANK_SUCCESSOR};
}

static void
enter(void)
{
	replicate_worker_enter(sim.nodes[primary].workers[0]);
}

static void
start(void)
{
	(void)sim_join(NULL);
	sim = (struct sim){
	    .count = 2, .copies = 1, .memory = 64u << 20, .backlog = 1u << 20, .durable = true};
	sim_begin(&sim);
	primary = sim_primary(&sim, QUEUE);
	replica = 1 - primary;
	enter();
	link_whole(&sim, primary, QUEUE, LONG);
	cr_assert(sim_settle(&sim));
	enter();
}

static void
stop(void)
{
	sim_stop(&sim);
	(void)sim_leave(NULL);
}

TestSuite(long_writes, .init = start, .fini = stop);
TestSuite(stand_ins, .init = start, .fini = stop);

/* Every worker has a turn and a tick, and all frames arrive. */
static void
exchange(void)
{
	sim_time += 2000;
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++) {
		(void)sim_tick(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		sim_turn(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
	}
	for (unsigned i = 0; i < 2 * SIM_LINKS; i++)
		while (sim_deliver(&sim, &sim.links[i / 2], i % 2))
			continue;
	enter();
}

/* Returns the copies of trees that the replica has needed to catch up. */
static uint64_t
catch_up(void)
{
	const uint64_t before = stats_of(&sim, primary, replica).tree_copies;

	cr_assert(sim_settle(&sim));
	assert_same(&sim, primary, replica, QUEUE);
	assert_same(&sim, primary, replica, OTHER);
	cr_assert_eq(stats_of(&sim, primary, replica).overruns, 0);
	for (unsigned i = 0; i < 10; i++) {
		sim_time += 500000;
		exchange();
	}
	cr_assert_eq(sim.nodes[primary].replicate->log_growth, 0);
	return stats_of(&sim, primary, replica).tree_copies - before;
}

static void
end_group(void)
{
	change_group_leave(NULL);
	change_group_end(&group);
}

Test(long_writes, need_no_copy)
{
	for (unsigned i = 0; i < 3; i++)
		edit(&sim, primary, QUEUE, BATCH, 0);
	cr_assert_eq(catch_up(), 0);
}

Test(long_writes, need_no_copy_in_a_group)
{
	(void)change_group_enter(&group);
	for (unsigned i = 0; i < BATCH; i++) {
		put(&sim, primary, OTHER, i);
		edit(&sim, primary, QUEUE, 1, 0);
	}
	end_group();
	cr_assert_eq(catch_up(), 0);
}

Test(long_writes, that_outrun_the_replica_cause_a_copy_and_no_gap)
{
	for (unsigned is_grouped = 0; is_grouped < 2; is_grouped++) {
		for (unsigned i = 0; i < 12; i++) {
			(void)change_group_enter(is_grouped ? &group : NULL);
			edit(&sim, primary, QUEUE, BATCH, BATCH);
			end_group();
		}
		cr_assert_leq(sim.nodes[primary].replicate->log_growth, 4 * sim.backlog);
		cr_assert_eq(catch_up(), 1);
	}
}

Test(long_writes, of_an_endless_group_take_about_one_backlog)
{
	(void)change_group_enter(&group);
	for (unsigned i = 0; i < 10000; i++)
		edit(&sim, primary, QUEUE, 1, 1);
	cr_assert_leq(group.replication.changes.len, sim.backlog + 1000);
	end_group();
	cr_assert_eq(catch_up(), 1);
}

/* Writes more than the backlog during a copy. Returns whether the replica has applied that. */
static bool
applies_during_copy(void)
{
	link_whole(&sim, primary, QUEUE, LONG);
	for (unsigned i = 0; i < 12; i++) {
		edit(&sim, primary, OTHER, 250, 249);
		exchange();
	}
	for (unsigned i = 0; i < 200; i++)
		sim_turn(&sim, replica, i % SIM_WORKERS);
	cr_assert_gt(stats_of(&sim, primary, replica).copies_pending, 0);
	return seqno_at(&sim, replica, OTHER) == seqno_at(&sim, primary, OTHER);
}

Test(stand_ins, park_all_writes_without_a_waiver)
{
	cr_assert_not(applies_during_copy());
	(void)catch_up();
}

Test(stand_ins, park_no_more_than_the_backlog_with_a_waiver)
{
	struct replicate *r = sim.nodes[replica].replicate;

	waiver_give(
	    r, sim_ids[primary], (struct waiver_terms){.epoch = sim_epoch, .rank = RANK_SUCCESSOR});
	sim_time += 20000;
	exchange();
	cr_assert(waiver_is_in_effect(sim.nodes[primary].workers[0], replica));
	cr_assert(applies_during_copy());
	for (unsigned i = 0; !waiver_withdraw(r, sim_ids[primary]); i++) {
		cr_assert_lt(i, 2000);
		exchange();
	}
	assert_same(&sim, primary, replica, QUEUE);
}
