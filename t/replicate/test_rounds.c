/* t/replicate/test_rounds.c: which resyncs run, on which workers, and how much they send. */
#include <criterion/criterion.h>

#include "t/replicate/steps.h"

#define SECOND_US UINT64_C(1000000)

static struct sim sim;

static void
begin(unsigned nodes)
{
	store_thread_join();
	sim = (struct sim){.count = nodes, .copies = 1, .memory = 64u << 20, .backlog = 4096};
	sim_begin(&sim);
}

static void
end(void)
{
	sim_stop(&sim);
	store_thread_leave();
}

TestSuite(rounds, .fini = end);

static struct replicate_stats
stats_of(unsigned node, unsigned peer)
{
	struct replicate_stats stats;

	replicate_stats(sim.nodes[node].replicate, sim_ids[peer], &stats);
	return stats;
}

static void
tick_all_workers(unsigned node)
{
	for (unsigned worker = 0; worker < SIM_WORKERS; worker++)
		(void)sim_tick(&sim, node, worker);
}

Test(rounds, two_at_once_repeat_only_items_in_flight)
{
	enum { ITEMS = 20000, IN_FLIGHT = 8000 };
	struct store_stats store;
	uint64_t before;
	char name[32];

	begin(2);
	for (unsigned n = 0; n < ITEMS; n++) {
		const struct slice key =
		    slice_of(name, (size_t)snprintf(name, sizeof(name), "k%u", n));

		put(&sim, sim_primary(&sim, key), key, n);
	}
	cr_assert(sim_settle(&sim));
	before = stats_of(0, 1).compared_sent;
	sim_restart(&sim, 1);
	replicate_compare(sim.nodes[1].replicate, sim_ids[0]);
	for (unsigned i = 0; i < SIM_LINKS; i++)
		if (sim.links[i].used)
			sim_link_up(&sim, &sim.links[i]);
	/* The frames arrive slowly, so the round that is behind catches up. */
	for (unsigned i = 0; i < 20000; i++)
		sim_step(&sim);
	cr_assert(sim_settle(&sim));
	store_stats(sim.nodes[1].store, &store);
	cr_assert_eq(store.items, ITEMS);
	cr_assert_geq(stats_of(1, 0).comparisons, 2);
	cr_assert_leq(stats_of(0, 1).compared_sent - before, ITEMS + IN_FLIGHT);
}

/* The missing keys are three times what the queue of wanted keys takes. */
Test(rounds, one_round_refills_an_empty_node)
{
	enum { ITEMS = 24000 };
	struct store_stats store;
	char name[STORE_KEY_MAX + 1];

	begin(2);
	for (unsigned n = 0; n < ITEMS; n++) {
		const struct slice key =
		    slice_of(name, (size_t)snprintf(name, sizeof(name), "%0250u", n));

		put(&sim, sim_primary(&sim, key), key, n);
	}
	cr_assert(sim_settle(&sim));
	sim_restart(&sim, 1);
	cr_assert(sim_settle(&sim));
	store_stats(sim.nodes[1].store, &store);
	cr_assert_eq(store.items, ITEMS);
	cr_assert_eq(stats_of(1, 0).comparisons, 1);
}

Test(rounds, each_peer_has_another_worker)
{
	uint64_t before;

	begin(3);
	before = stats_of(0, 1).comparisons + stats_of(0, 2).comparisons;
	replicate_compare(sim.nodes[0].replicate, sim_ids[1]);
	replicate_compare(sim.nodes[0].replicate, sim_ids[2]);
	for (unsigned worker = 0; worker < SIM_WORKERS; worker++) {
		(void)sim_tick(&sim, 0, worker);
		cr_assert_eq(
		    stats_of(0, 1).comparisons + stats_of(0, 2).comparisons, before + worker + 1);
	}
	cr_assert(sim_settle(&sim));
}

/* Node 0 should begin the round, but never gets to send its digests. */
Test(rounds, a_large_node_gives_its_peer_more_time)
{
	uint64_t before;

	begin(2);
	store_expect(sim.nodes[1].store, 1200000);
	before = stats_of(1, 0).comparisons;
	sim_move(&sim);
	sim_take_topology(&sim, 1);
	sim_time += 6 * SECOND_US;
	tick_all_workers(1);
	cr_assert_eq(stats_of(1, 0).comparisons, before);
	sim_time += 2 * SECOND_US;
	tick_all_workers(1);
	cr_assert_eq(stats_of(1, 0).comparisons, before + 1);
}

Test(witness, the_only_data_node_holds_each_key_once)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 1, .replicas = 1};
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	struct topology *t;

	cr_assert_eq(topology_parse(&t, &options, SLICE_LITERAL("a:1,w:1!")), TOPOLOGY_OK);
	cr_assert_eq(topology_holders(t, 12345, holders, TOPOLOGY_HOLDERS_MAX), 1);
	topology_free(&t);
}
