/* t/replicate/test_partial.c: when a resync is partial, and the set of changed keys. Failovers are in
 * t/membership/test_whole, with the variant `partial`. */
#include <criterion/criterion.h>

#include "server/replicate/round.h"
#include "server/replicate/session.h"
#include "slab/flush.h"
#include "t/replicate/steps.h"

#define ITEMS 2000u

static struct sim sim;
static char value[16];

/* Node 0 is the primary of the keys that the tests write, and node 1 is their replica. */
static void
begin(void)
{
	char name[NAME_ROOM];

	store_thread_join();
	sim = (struct sim){.count = 2, .copies = 1, .memory = 64u << 20, .backlog = 256u << 10};
	sim_begin(&sim);
	for (unsigned n = 0; n < ITEMS; n++)
		put(&sim, sim_primary(&sim, name_of(n, name)), name_of(n, name), 0);
	cr_assert(sim_settle(&sim));
}

static void
end(void)
{
	sim_stop(&sim);
	store_thread_leave();
}

TestSuite(partial, .init = begin, .fini = end);

static struct replicate_stats
stats(void)
{
	struct replicate_stats s;

	replicate_stats(sim.nodes[1].replicate, sim_ids[0], &s);
	return s;
}

static struct replicate_peer *
peer_at(unsigned node)
{
	return replicate_peer_get(sim.nodes[node].replicate, sim_ids[1 - node]);
}

/* Node 1 doubts its items. Returns whether a round without digests has cleared that. */
static bool
resyncs_partially(void)
{
	const struct replicate_stats before = stats();

	replicate_doubt_changes(sim.nodes[1].replicate, sim_ids[0]);
	cr_assert(sim_go_on(&sim));
	cr_assert_eq(replicate_trust(sim.nodes[1].replicate, sim_ids[0]), SOURCE_CURRENT);
	cr_assert_eq(stats().parts_compared == before.parts_compared,
	    stats().partial_resyncs > before.partial_resyncs);
	return stats().parts_compared == before.parts_compared;
}

static void
cut_stream_of_worker(unsigned worker)
{
	for (struct sim_link *link = sim.links; link < sim.links + SIM_LINKS; link++)
		if (link->up && link->side[0].node == 0 && link->side[0].worker == worker)
			sim_link_down(&sim, link);
}

static void
drop_silently(unsigned node, struct slice name)
{
	const struct store_key key = store_key(sim.nodes[node].store, name.ptr, name.len);

	cr_assert(apply_drop(sim.nodes[node].replicate, &key, STORE_SEQNO_MAX, 0));
}

Test(partial, brings_the_writes_of_a_stream_that_is_down)
{
	char names[2][NAME_ROOM];
	const struct slice set = name_of_primary(&sim, 0, names[0]);
	struct slice deleted;
	struct store_key key;
	unsigned n = ITEMS;

	while (sim_primary(&sim, deleted = name_of(--n, names[1])) != 0)
		continue;
	cut_stream_of_worker(1);
	put_by(&sim, 0, 1, set, 7);
	key = store_key(sim.nodes[0].store, deleted.ptr, deleted.len);
	cr_assert_eq(store_delete(sim.nodes[0].store, &key), STORE_OK);
	cr_assert(sim_go_on(&sim));
	cr_assert_eq(look(&sim, 1, set, value).flags, 0);
	cr_assert(resyncs_partially());
	cr_assert_eq(look(&sim, 1, set, value).flags, 7);
	cr_assert_not(look(&sim, 1, deleted, value).there);
}

Test(partial, the_recording_ends_by_itself)
{
	char name[NAME_ROOM];

	replicate_doubt_changes(sim.nodes[1].replicate, sim_ids[0]);
	put(&sim, 1, name_of_primary(&sim, 1, name), 7);
	cr_assert_gt(sim.nodes[1].replicate->partial.keys.bytes, 0);
	cr_assert(sim_go_on(&sim));
	for (unsigned node = 0; node < 2; node++) {
		cr_assert_not(partial_records(&sim.nodes[node].replicate->partial));
		cr_assert_eq(sim.nodes[node].replicate->partial.keys.bytes, 0);
	}
	cr_assert(resyncs_partially());
}

Test(partial, does_not_put_off_the_background_resync)
{
	struct replicate *r = sim.nodes[0].replicate;

	r->options.resync_interval = sim_time - peer_at(0)->walked + UINT64_C(100000000);
	for (unsigned i = 0; i < 20 && stats().checks == 0; i++) {
		replicate_doubt_changes(sim.nodes[1].replicate, sim_ids[0]);
		cr_assert(sim_go_on(&sim));
	}
	cr_assert_gt(stats().checks, 0);
}

/* A responder's lapse is covered by the second round that the peer begins. */
Test(partial, a_lapse_at_either_node_makes_the_round_full)
{
	char name[NAME_ROOM];
	const struct slice key = name_of_primary(&sim, 0, name);

	for (unsigned node = 0; node < 2; node++) {
		drop_silently(1, key);
		partial_lapse(peer_at(node));
		cr_assert_not(resyncs_partially());
		cr_assert(look(&sim, 1, key, value).there);
		cr_assert_eq(resyncs_partially(), node == 1);
		cr_assert(resyncs_partially());
	}
}

Test(partial, an_item_that_only_the_primary_keeps_is_a_lapse)
{
	char name[NAME_ROOM];
	const struct slice kept = name_of_primary(&sim, 0, name);
	const struct store_key key = store_key(sim.nodes[1].store, kept.ptr, kept.len);

	replicate_worker_enter(sim.nodes[1].workers[0]);
	cr_assert_eq(store_unlink_older(sim.nodes[1].store, &key, STORE_SEQNO_MAX,
			 STORE_EVENT_EVICT, STORE_FROM_SELF),
	    STORE_OK);
	cr_assert(sim_go_on(&sim));
	cr_assert(look(&sim, 0, kept, value).there);
	cr_assert_not(resyncs_partially());
}

Test(partial, a_backlog_that_has_overflowed_is_a_lapse)
{
	char name[NAME_ROOM];
	const struct slice key = name_of_primary(&sim, 0, name);
	char other[NAME_ROOM];

	cut_stream_of_worker(1);
	put_by(&sim, 0, 1, key, 7);
	for (unsigned n = ITEMS; n < 5 * ITEMS; n++)
		if (sim_primary(&sim, name_of(n, other)) == 0)
			put_by(&sim, 0, 1, name_of(n, other), 0);
	cr_assert_not(resyncs_partially());
	cr_assert_eq(look(&sim, 1, key, value).flags, 7);
}

Test(partial, a_recording_that_overflows_is_a_lapse)
{
	struct replicate *r = sim.nodes[0].replicate;
	char name[NAME_ROOM];

	replicate_compare_changes(r, sim_ids[1]);
	for (unsigned n = 0; partial_is_complete(&r->partial); n++) {
		cr_assert_lt(n, 100000);
		partial_note_name(r, name_of(n, name));
	}
	cr_assert_leq(r->partial.keys.bytes, sim.backlog);
	r->partial.rounds++; /* keeps it */
	cr_assert_not(resyncs_partially());
	r->partial.rounds--;
}

Test(partial, a_flush_that_only_the_primary_has_had_makes_the_round_full)
{
	char name[NAME_ROOM];

	cr_assert_gt(store_flush_now(sim.nodes[0].store, STORE_FROM_CLIENT, STORE_SEQNO_MAX), 0);
	cr_assert_not(resyncs_partially());
	cr_assert_not(look(&sim, 1, name_of_primary(&sim, 0, name), value).there);
}

Test(partial, so_does_a_flush_by_prefix)
{
	char name[NAME_ROOM];

	store_keep_flush_marks(sim.nodes[0].store, true);
	cr_assert_gt(store_flush_prefix_now(sim.nodes[0].store, 0, SLICE_LITERAL("key-"),
			 STORE_FROM_CLIENT, STORE_SEQNO_MAX),
	    0);
	cr_assert_not(resyncs_partially());
	cr_assert_not(look(&sim, 1, name_of_primary(&sim, 0, name), value).there);
}

Test(partial, an_older_release_gets_no_partial_round)
{
	for (struct sim_link *link = sim.links; link < sim.links + SIM_LINKS; link++)
		for (unsigned i = 0; i < 2 && link->up; i++)
			link->side[i].session->is_before_0_6 = true;
	cr_assert_not(resyncs_partially());
}

Test(partial, a_durable_cluster_gets_no_partial_round)
{
	sim_stop(&sim);
	sim = (struct sim){
	    .count = 2, .copies = 1, .memory = 64u << 20, .backlog = 4096, .durable = true};
	sim_begin(&sim);
	cr_assert_not(resyncs_partially());
}

Test(partial, a_key_that_runs_past_its_frame_closes_the_link)
{
	const struct frame frame = {.type = FRAME_DIGESTS,
	    .flags = ROUND_PARTIAL,
	    .id = 1,
	    .epoch = sim_epoch,
	    .body = SLICE_LITERAL("\0\0\0\0\0\0\0\0\1a\3bc")};
	struct sim_side *side = &sim.links[0].side[1];

	replicate_worker_enter(sim.nodes[side->node].workers[side->worker]);
	cr_assert_not(replica_session_receive(side->session, &frame));
}

/* Keys are added several times, and many share a step and a tag. */
Test(partial, the_set_has_each_key_once)
{
	static unsigned seen[ITEMS];
	static struct changed_keys set;
	struct buffer all = {0};
	struct slice rest, name;

	changed_keys_init(&set, 1u << 20);
	changed_keys_open(&set);
	for (unsigned i = 0; i < 3 * ITEMS; i++) {
		char text[NAME_ROOM];
		const unsigned n = i % ITEMS;

		name = name_of(n, text);
		changed_keys_add(&set,
		    &(struct store_key){.data = name.ptr,
			.len = (uint16_t)name.len,
			.hash = (uint64_t)(n % 97) << 32 | n % 3});
	}
	for (uint32_t step = 0; step < set.steps; step++)
		changed_keys_read(&set, step, &all);
	for (rest = buffer_bytes(&all); changed_keys_take(&rest, &name);) {
		char text[NAME_ROOM] = {0};

		seen[strtoul(memcpy(text, name.ptr + 4, name.len - 4), NULL, 10)]++;
	}
	for (unsigned n = 0; n < ITEMS; n++)
		cr_assert_eq(seen[n], 1, "key %u", n);
	buffer_fini(&all);
	changed_keys_fini(&set);
}
