/* t/replicate/test_rounds.c: which resyncs run, on which workers, and how much they send.
 * Also the frames that close a link. */
#include <criterion/criterion.h>

#include "server/replicate/compare.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/session.h"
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

static uint64_t
items_at(unsigned node)
{
	struct store_stats stats;

	store_stats(sim.nodes[node].store, &stats);
	return stats.items;
}

#define MANY_KEYS (MEND_JOBS_MAX + 2000)

/* Starts a durable cluster, and writes MANY_KEYS under one hash tag of node 0. GROUP may be NULL. */
static void
write_many_keys(struct change_group *group)
{
	char name[32], tag[] = KEY_MAGIC "\x81{a}";

	store_thread_join();
	sim = (struct sim){
	    .count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1u << 16, .durable = true};
	sim_begin(&sim);
	while (sim_primary(&sim, slice_of_string(tag)) != 0)
		strchr(tag, '{')[1]++;
	(void)change_group_enter(group);
	for (unsigned n = 0; n < MANY_KEYS; n++)
		put(&sim, 0, slice_of(name, (size_t)snprintf(name, sizeof(name), "%s%u", tag, n)),
		    0);
	change_group_leave(NULL);
}

Test(rounds, a_transaction_larger_than_the_backlog_needs_none)
{
	struct change_group group = {0};
	const struct backlog *backlog;

	write_many_keys(&group);
	change_group_end(&group);
	backlog = &sim.nodes[0].workers[0]->backlog;
	(void)sim_tick(&sim, 0, 0);
	cr_assert_gt(backlog->mask, sim.backlog);
	cr_assert(sim_settle(&sim));
	cr_assert_eq(items_at(1), MANY_KEYS);
	cr_assert_eq(stats_of(0, 1).overruns, 0);
	cr_assert_eq(backlog->mask + 1, sim.backlog / SIM_WORKERS);
}

Test(rounds, one_with_too_many_keys_for_a_mend_ends)
{
	write_many_keys(NULL);
	cr_assert(sim_settle(&sim));
	cr_assert_gt(stats_of(0, 1).overruns, 0);
	cr_assert_eq(items_at(1), MANY_KEYS);
	cr_assert(replicate_is_fit(sim.nodes[0].replicate, sim_ids[1]));
}

/* The restarted primary passes on what it gets back. A gap would make its replicas drop the rest. */
Test(rounds, a_refill_that_overflows_the_backlog_loses_nothing)
{
	enum { ITEMS = 3000 };
	char room[NAME_ROOM];

	store_thread_join();
	sim = (struct sim){.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 4096};
	sim_begin(&sim);
	for (unsigned n = 0; n < ITEMS; n++)
		put(&sim, sim_primary(&sim, name_of(n, room)), name_of(n, room), n);
	cr_assert(sim_settle(&sim));
	sim_restart(&sim, 0);
	cr_assert(sim_settle(&sim));
	cr_assert_gt(stats_of(0, 1).overruns, 0);
	cr_assert_eq(replicate_peer_get(sim.nodes[0].replicate, sim_ids[1])->gaps, 0);
	for (unsigned node = 0; node < sim.count; node++)
		cr_assert_eq(items_at(node), ITEMS);
}

/* A journal is final for its pools: a key that it lacks was deleted. */
Test(rounds, a_replica_refills_only_the_pools_without_a_journal)
{
	char room[NAME_ROOM], error[QUOTA_ERROR_SIZE];
	static struct quota_table table;
	struct replicate *r;

	begin(2);
	cr_assert(quota_table_parse(&table,
		      SLICE_LITERAL("kept,prefix=key-12;cache,prefix=key-1,journal=no"), error),
	    "%s", error);
	for (unsigned n = 0; n < KEYS; n++)
		put(&sim, sim_primary(&sim, name_of(n, room)), name_of(n, room), n);
	cr_assert(sim_settle(&sim));
	sim_restart(&sim, 0);
	r = sim.nodes[0].replicate;
	replicate_take_nothing_until(r, store_seqno(sim.nodes[1].store));
	replicate_set_log_pools(r, &table);
	replicate_set_source(r, sim_ids[1], REPLICATE_UNJOURNALED_ITEMS);
	cr_assert(sim_settle(&sim));
	for (unsigned n = 0; n < KEYS; n++) {
		const struct slice name = name_of(n, room);
		const bool is_cache = room[4] == '1' && room[5] != '2';
		static char value[VALUE_MAX];

		if (sim_primary(&sim, name) == 0)
			cr_assert_eq(look(&sim, 0, name, value).there, is_cache, "%s", room);
	}
}

/* Whether the side WHICH of the first link takes a frame of LEN times the same BYTE. */
static bool
takes(unsigned which, enum frame_type type, uint8_t flags, size_t len, int byte)
{
	static char body[FRAME_BODY_MAX];
	struct replica_session *session = sim.links[0].side[which].session;
	const struct frame frame = {.type = (uint8_t)type,
	    .flags = flags,
	    .epoch = sim_epoch,
	    .body = slice_of(memset(body, byte, len), len)};

	replicate_worker_enter(session->worker);
	return replica_session_receive(session, &frame);
}

Test(frames, of_a_stream_are_checked, .fini = end)
{
	begin(2);
	cr_expect(takes(0, FRAME_ACK, 0, 24, 0));
	cr_expect_not(takes(1, FRAME_ACK, 0, 24, 0));
	cr_expect_not(takes(0, FRAME_ACK, 0, 24, 1)); /* messages that were never sent */
	cr_expect_not(takes(0, FRAME_ACK, 0, 41, 0));
	cr_expect_not(takes(0, FRAME_WANT, WANT_REPORTS, 28, 0));
	cr_expect(takes(1, FRAME_REPLICATE, 0, 8, 0));
	cr_expect_not(takes(1, FRAME_REPLICATE, 0, 7, 0));
	cr_expect_not(takes(1, FRAME_REPLICATE, DATA_NOTES, 3, 0));
	cr_expect_not(takes(1, FRAME_REPLICATE, DATA_NOTES, 8, 1));
	cr_expect_not(takes(0, FRAME_REPLICATE, DATA_EDITS, 20, 0));
	cr_expect(takes(1, FRAME_REPLICATE, DATA_EDITS, 1, MESSAGE_BRIEF));
	cr_expect_not(
	    takes(1, FRAME_REPLICATE, DATA_EDITS, 1, 0)); /* completes it without a record */
	cr_expect_not(takes(1, FRAME_HEAT, 0, 5, 5));
	cr_expect_not(takes(1, FRAME_WALL_CLOCK, 0, 7, 0));
	cr_expect_not(takes(1, FRAME_WALL_CLOCK, 0, 8, 0xff));
}

Test(frames, of_a_resync_are_checked, .fini = end)
{
	begin(2);
	cr_expect_not(takes(1, FRAME_DIGESTS, 0, 8, 0));
	cr_assert(takes(1, FRAME_DIGESTS, 0, sizeof(uint64_t) * DIGEST_PARTS, 0));
	cr_expect_not(takes(1, FRAME_DIFFER, 0, sizeof(struct digest_set), 0));
	cr_expect(takes(1, FRAME_LIST, 0, 0, 0));
	cr_expect_not(takes(1, FRAME_LIST, 0, LISTED_HEAD - 1, 1));
	cr_expect_not(takes(1, FRAME_LIST, 0, LISTED_HEAD, 1));
	cr_expect(takes(1, FRAME_WANT, 0, 6, 5));
	cr_expect_not(takes(1, FRAME_WANT, 0, 5, 5));
	cr_expect_not(takes(1, FRAME_GONE, 0, 5, 'k')); /* no version */
	cr_expect(takes(1, FRAME_COMPARED, 0, 1, 2));
	cr_expect_not(takes(1, FRAME_COMPARED, 0, 1, 3));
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

/* The link outlasts the topology, and the two nodes compare nothing on it. */
Test(rounds, one_with_a_removed_peer_clears_no_doubt)
{
	struct replicate_placement without;

	begin(3);
	replicate_doubt(sim.nodes[0].replicate, sim_ids[2], SOURCE_BEHIND);
	tick_all_workers(0);
	without = sim.nodes[0].placement;
	without.count = sim.nodes[0].count = 2;
	for (unsigned worker = 0; worker < SIM_WORKERS; worker++) {
		replicate_worker_enter(sim.nodes[0].workers[worker]);
		replicate_set_placement(sim.nodes[0].workers[worker], &without);
	}
	cr_assert(sim_settle(&sim));
	cr_assert_eq(replicate_trust(sim.nodes[0].replicate, sim_ids[2]), SOURCE_BEHIND);
}
