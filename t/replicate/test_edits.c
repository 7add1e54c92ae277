/* t/replicate/test_edits.c: edits and copies of one structure, from node 0 to node 1. */
#include "server/replicate/edits/backoff.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/state.h"
#include "t/replicate/structures.h"

#define BIG 3000u /* entries: about 80 slices */

static struct sim sim;
static struct slice name;
static bool lags; /* the links that node 0 has made deliver nothing */

static struct replicate_worker *
enter(unsigned worker)
{
	struct replicate_worker *w = sim.nodes[0].workers[worker % SIM_WORKERS];

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	return w;
}

static void
begin_with_backlog(size_t bytes)
{
	static char room[NAME_ROOM];

	sim = (struct sim){.count = 2, .copies = 1, .memory = 32u << 20, .backlog = bytes};
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	(void)enter(0);
	link_whole(&sim, 0, name, BIG);
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
}

static int
start(void **state)
{
	(void)state;
	begin_with_backlog(1u << 20);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	sim_stop(&sim);
	return 0;
}

/* Every worker has a turn and a tick, and all frames arrive. */
static void
exchange(void)
{
	sim_time += 2000;
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++) {
		(void)sim_tick(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		sim_turn(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
	}
	for (unsigned i = lags ? 2 * SIM_WORKERS : 0; i < 2 * SIM_LINKS; i++)
		while (sim_deliver(&sim, &sim.links[i / 2], i % 2))
			continue;
}

static void
write_and_exchange(unsigned times)
{
	for (unsigned i = 0; i < times; i++) {
		for (unsigned n = 0; n < 4; n++) {
			(void)enter(n);
			edit(&sim, 0, name, 2, 2);
		}
		exchange();
	}
}

/* Makes an edit and waits for it while others write. Returns the replicas that count. */
static unsigned
waited_edit(void)
{
	struct replicate_worker *w = enter(0);
	const uint64_t since = replicate_position(w);
	struct replicate_wait wait;

	edit(&sim, 0, name, 1, 0);
	replicate_wait_begin(w, &wait, 7, 1, since);
	for (unsigned i = 0; !replicate_wait_done(enter(0), &wait); i++) {
		assert_true(i < 200);
		write_and_exchange(1);
	}
	return replicate_wait_end(w, &wait);
}

static void
restart(unsigned node)
{
	sim_restart(&sim, node);
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++)
		sim_link_up(&sim, &sim.links[i]);
}

static void
reconnect(void)
{
	for (unsigned i = 0; i < SIM_WORKERS; i++) {
		sim_link_down(&sim, &sim.links[i]);
		sim_link_up(&sim, &sim.links[i]);
	}
}

static void
fail_over(void)
{
	replicate_fence(sim.nodes[1].replicate, sim_ids[0], sim_epoch + 1);
	replicate_set_successor(sim.nodes[1].replicate, sim_epoch + 1);
	sim_move(&sim);
	assert_true(sim_settle(&sim));
}

/* Changes the primary's tree behind the back of replication. */
static void
lose_an_edit(void)
{
	const struct store_key key = store_key(sim.nodes[0].store, name.ptr, name.len);
	struct structure s;

	structure_init(&s, sim.nodes[0].store, &key, SLICE_LITERAL(""), STORE_LIST);
	assert_int_equal(structure_open(&s, STRUCTURE_WRITE), STRUCTURE_OK);
	structure_remove(&s, 0, 1);
	s.stamp.origin = STORE_FROM_DISK;
	assert_int_equal(structure_close(&s), STRUCTURE_OK);
	structure_fini(&s);
}

static void
an_edit_sends_little_besides_its_data(void **state)
{
	const uint64_t before = stats_of(&sim, 0, 1).edit_bytes;

	(void)state;
	(void)enter(1);
	edit(&sim, 0, name, 1, 0);
	exchange();
	assert_same(&sim, 0, 1, name);
	assert_in_range(
	    stats_of(&sim, 0, 1).edit_bytes - before + FRAME_HEAD, ENTRY_BYTES, ENTRY_BYTES + 200);
}

static void
a_missed_edit_drops_the_replica_until_it_is_copied(void **state)
{
	(void)state;
	lose_an_edit();
	write_and_exchange(1);
	assert_int_equal(seqno_at(&sim, 1, name), 0);
	assert_int_equal(waited_edit(), 1);
	assert_same(&sim, 0, 1, name);
	assert_int_equal(stats_of(&sim, 0, 1).tree_copies, 2);
}

static void
a_resync_does_not_copy_a_busy_tree(void **state)
{
	const uint64_t differing = stats_of(&sim, 0, 1).parts_differing;

	(void)state;
	for (unsigned i = 0; i < 6; i++) {
		replicate_compare(sim.nodes[i % 2].replicate, sim_ids[1 - i % 2]);
		lags = true;
		write_and_exchange(10);
		lags = false;
		write_and_exchange(20);
		assert_int_equal(stats_of(&sim, i % 2, 1 - i % 2).compared, sim_epoch);
	}
	assert_true(stats_of(&sim, 0, 1).parts_differing > differing);
	assert_int_equal(stats_of(&sim, 0, 1).tree_copies + stats_of(&sim, 1, 0).tree_copies, 1);
}

static void
a_resync_ends_only_with_the_whole_tree(void **state)
{
	const uint64_t seqno = seqno_at(&sim, 0, name);

	(void)state;
	for (unsigned node = 0; node < 2; node++) {
		restart(node);
		for (unsigned i = 0; stats_of(&sim, node, 1 - node).compared == 0; i++) {
			assert_true(i < 200);
			exchange();
		}
		assert_int_equal(seqno_at(&sim, node, name), seqno);
		assert_same(&sim, 0, 1, name);
	}
}

static void
a_refill_obeys_the_rate(void **state)
{
	const uint64_t began = sim_time;

	(void)state;
	sim.nodes[0].replicate->options.refill_rate = (size_t)BIG * ENTRY_BYTES;
	restart(1);
	while (seqno_at(&sim, 1, name) == 0 && sim_time - began < 3000000)
		write_and_exchange(1);
	assert_in_range(sim_time - began, 800000, 1500000);
	assert_same(&sim, 0, 1, name);
}

static void
a_small_replica_causes_few_copies(void **state)
{
	(void)state;
	sim.memory = 2u << 20;
	restart(1);
	assert_true(sim_settle(&sim));
	for (unsigned i = 0; i < 600; i++) {
		sim_time += 100000;
		write_and_exchange(1);
	}
	assert_int_equal(waited_edit(), 0);
	assert_int_equal(seqno_at(&sim, 1, name), 0);
	assert_in_range(stats_of(&sim, 0, 1).tree_copies, 3, 6);
}

static void
a_replica_drops_a_tree_that_outgrows_it(void **state)
{
	(void)state;
	sim.memory = 6u << 20;
	restart(1);
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
	for (unsigned i = 0; i < 60; i++) {
		(void)enter(i);
		edit(&sim, 0, name, 100, 0);
		exchange();
		assert_true(seqno_at(&sim, 1, name) == 0 ||
		    seqno_at(&sim, 1, name) == seqno_at(&sim, 0, name));
	}
	assert_int_equal(waited_edit(), 0);
}

/* ---------------------------------------------------------------- holds */

/* Member I of the hash tag TAG, 0 or 1. Both tags are in one log of node 0. */
static struct slice
member(unsigned tag, unsigned i)
{
	static char names[2][4][9];
	char *text = names[tag][i];

	(void)snprintf(text, sizeof(names[0][0]), DATABASE_1 "{%c}%c", "aA"[tag], "0123"[i]);
	while (sim_primary(&sim, slice_of_string(text)) != 0)
		text[5]++;
	return slice_of_string(text);
}

/* Returns a number that changes with each key of the first tag. */
static uint64_t
tag_at(unsigned node)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < 4; i++)
		sum = sum * 1000003 + seqno_at(&sim, node, member(0, i));
	return sum;
}

/* One group edits member 0, deletes member 1 and replaces member 2 with a large tree. Returns the
 * earlier state, while the copy is under way. */
static uint64_t
begin_hold(void)
{
	struct change_group group = {0};
	uint64_t before;

	(void)enter(0);
	for (unsigned i = 0; i < 3; i++)
		edit(&sim, 0, member(0, i), 20, 0);
	assert_true(sim_settle(&sim));
	before = tag_at(0);
	(void)enter(1);
	(void)change_group_enter(&group);
	edit(&sim, 0, member(0, 0), 1, 0);
	edit(&sim, 0, member(0, 1), 0, 20);
	link_whole(&sim, 0, member(0, 2), 2 * BIG);
	change_group_leave(NULL);
	change_group_end(&group);
	for (unsigned i = 0; i < 3; i++)
		exchange();
	return before;
}

/* The replica goes from BEFORE to the primary's state, with no other state in between. */
static void
end_hold(uint64_t before)
{
	assert_int_equal(tag_at(1), before);
	for (unsigned i = 0; tag_at(1) == before; i++) {
		assert_true(i < 200);
		exchange();
	}
	for (unsigned i = 0; i < 4; i++)
		assert_same(&sim, 0, 1, member(0, i));
}

/* Whether the changes of worker 0 since that position are confirmed within a few round trips. */
static bool
is_confirmed_soon(uint64_t since)
{
	struct replicate_wait wait;

	replicate_wait_begin(enter(0), &wait, 7, 1, since);
	for (unsigned i = 0; i < 5; i++)
		exchange();
	return replicate_wait_done(enter(0), &wait) && replicate_wait_end(enter(0), &wait) == 1;
}

static void
a_copy_holds_only_its_own_tag(void **state)
{
	const uint64_t before = begin_hold();
	uint64_t since = replicate_position(enter(0));

	(void)state;
	edit(&sim, 0, member(1, 0), 1, 0);
	link_whole(&sim, 0, member(1, 1), 50);
	edit(&sim, 0, name, 1, 0);
	put(&sim, 0, name, 0); /* a plain string that has to follow the log */
	assert_true(is_confirmed_soon(since));
	assert_same(&sim, 0, 1, member(1, 0));
	assert_same(&sim, 0, 1, member(1, 1));
	assert_same(&sim, 0, 1, name);
	assert_int_equal(stats_of(&sim, 0, 1).lag_operations, 0);

	since = replicate_position(enter(0));
	edit(&sim, 0, member(0, 3), 1, 0);
	assert_false(is_confirmed_soon(since));
	end_hold(before);
	assert_true(is_confirmed_soon(since));
}

static void
a_hold_outlasts_time_resyncs_and_links(void **state)
{
	const uint64_t before = begin_hold();

	(void)state;
	for (unsigned i = 0; i < 30; i++) {
		sim_time += 1000000;
		(void)enter(i);
		edit(&sim, 0, member(0, 2), 1, 1);
		if (i % 15 == 0)
			replicate_compare(sim.nodes[i % 2].replicate, sim_ids[1 - i % 2]);
		if (i == 14)
			reconnect();
		exchange();
	}
	end_hold(before);
}

static void
a_failover_during_a_copy_keeps_the_earlier_state(void **state)
{
	struct buffer before = {0}, after = {0};
	const struct slice keys[] = {member(0, 0), member(0, 1), member(0, 2), member(0, 3)};
	const uint64_t earlier = begin_hold();

	(void)state;
	sim_time += 5000000;
	exchange();
	assert_int_equal(tag_at(1), earlier);
	for (unsigned i = 0; i < 4; i++)
		dump(&sim, 1, member(0, i), &before);
	fail_over();
	for (unsigned i = 0; i < 4; i++) {
		assert_same(&sim, 0, 1, keys[i]);
		dump(&sim, 1, keys[i], &after);
	}
	assert_true(slice_equal(buffer_bytes(&before), buffer_bytes(&after)));
	buffer_fini(&before);
	buffer_fini(&after);
}

static bool
is_first_node(const void *topology, unsigned node)
{
	(void)topology;
	return node == 0;
}

/* A drained node takes the topology before its successor sets the fence. */
static void
a_drain_during_a_copy_keeps_the_earlier_state(void **state)
{
	const uint64_t before = begin_hold();

	(void)state;
	sim.nodes[0].placement.is_drained = is_first_node;
	sim_same[++sim_epoch] = false;
	sim.shift++;
	sim_take_topology(&sim, 0);
	sim.shift--; /* so that member() finds the same names */
	for (unsigned i = 0; i < 5; i++)
		exchange();
	assert_int_equal(stats_of(&sim, 0, 1).copies_pending, 0);
	assert_int_equal(tag_at(1), before);
}

/* As a stand-in after a failback: it has the new topology first, in which it holds the key no more. */
static void
a_dismissed_replica_fails_no_write(void **state)
{
	(void)state;
	sim.nodes[1].placement.copies = 0;
	sim_same[++sim_epoch] = false;
	sim_take_topology(&sim, 1);
	assert_int_equal(waited_edit(), 1);
}

/* No key of the tag is stale, and the tree is missing until its copy ends. */
static void
assert_hold_was_given_up(void)
{
	for (unsigned i = 0; i < 100; i++)
		sim_turn(&sim, 1, i % SIM_WORKERS);
	assert_same(&sim, 0, 1, member(0, 0));
	assert_same(&sim, 0, 1, member(0, 1));
	assert_int_equal(seqno_at(&sim, 1, member(0, 2)), 0);
	assert_true(stats_of(&sim, 0, 1).copies_pending > 0);
	assert_true(sim_settle(&sim));
	assert_int_equal(tag_at(1), tag_at(0));
}

static void
a_hold_takes_no_more_than_the_backlog(void **state)
{
	(void)state;
	(void)begin_hold();
	for (unsigned i = 0; i < 11; i++) {
		(void)enter(0);
		edit(&sim, 0, member(0, 0), 250, 250);
		exchange();
	}
	assert_hold_was_given_up();
}

static void
new_copies_do_not_extend_a_hold_for_ever(void **state)
{
	(void)state;
	(void)begin_hold();
	sim_time += 11000000;
	(void)enter(0);
	link_whole(&sim, 0, member(0, 2), BIG);
	exchange();
	assert_hold_was_given_up();
}

/* The end of the hold is lost with the link, after the replica has acknowledged all of the log. */
static void
a_lost_link_leaves_no_omitted_key_stale(void **state)
{
	const uint64_t before = begin_hold();

	(void)state;
	sim_time += 11000000;
	(void)enter(0);
	link_whole(&sim, 0, member(0, 3), 50);
	lags = true;
	exchange();
	exchange();
	lags = false;
	reconnect();
	end_hold(before);
}

static void
a_lost_link_leaves_no_refused_key_stale(void **state)
{
	const struct refusals *refusals = &sim.nodes[0].workers[0]->refusals;
	const uint64_t before = refusals->any_writer;
	const struct store_key key = store_key(sim.nodes[1].store, name.ptr, name.len);

	(void)state;
	backoff_begin(sim.nodes[1].replicate, &key);
	(void)enter(0);
	link_whole(&sim, 0, name, BIG);
	for (unsigned i = 0; refusals->any_writer == before; i++) {
		assert_true(i < 200);
		exchange();
	}
	reconnect();
	for (unsigned i = 0; i < 10; i++)
		exchange();
	assert_int_equal(seqno_at(&sim, 1, name), 0);
	assert_int_equal(stats_of(&sim, 0, 1).copies_pending, 0);
}

/* ---------------------------------------------------------------- bursts and groups */

/* Returns the KiB that node 0 sends in 30 turns, in which no time passes and no frame arrives. */
static uint64_t
burst(void)
{
	const uint64_t before = stats_of(&sim, 0, 1).edit_bytes;

	for (unsigned i = 0; i < 30 * SIM_WORKERS; i++)
		sim_turn(&sim, 0, i % SIM_WORKERS);
	return (stats_of(&sim, 0, 1).edit_bytes - before) >> 10;
}

static void
a_copy_does_not_fill_the_link(void **state)
{
	(void)state;
	(void)enter(0);
	link_whole(&sim, 0, name, BIG);
	sim_time += 2000;
	assert_in_range(burst(), 64, 85);
	sim_time += 1000;
	assert_int_equal(burst(), 0);
	sim_time += 1000;
	assert_in_range(burst(), 16, 20);
	exchange();
	exchange();
	assert_in_range(burst(), 32, 70);
	assert_int_equal(waited_edit(), 1);
	assert_same(&sim, 0, 1, name);
}

static void
a_burst_above_a_share_causes_no_resync(void **state)
{
	(void)state;
	for (unsigned round = 0; round < 3; round++) {
		(void)enter(round);
		for (unsigned i = 0; i < 20; i++)
			edit(&sim, 0, name, 100, 100);
		assert_true(sim_settle(&sim));
		assert_int_equal(stats_of(&sim, 0, 1).overruns, 0);
		assert_same(&sim, 0, 1, name);
		sim_time += 2000000;
		exchange();
		assert_int_equal(sim.nodes[0].replicate->log_growth, 0);
	}
}

static uint64_t
log_bytes(void)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < SIM_WORKERS; i++)
		bytes += sim.nodes[0].replicate->logs[i].entries.mask + 1;
	return bytes;
}

/* Appends at least BYTES to the logs, with an exchange after each edit. */
static void
write_slowly(uint64_t bytes)
{
	for (uint64_t done = 0; done < bytes; done += 20 * ENTRY_BYTES) {
		(void)enter(0);
		edit(&sim, 0, name, 20, 20);
		exchange();
	}
}

static void
a_log_takes_memory_only_for_what_a_peer_lacks(void **state)
{
	const uint64_t first = SIM_WORKERS * (UINT64_C(256) << 10);

	(void)state;
	sim_stop(&sim);
	begin_with_backlog(32u << 20);
	write_slowly(1u << 20);
	assert_int_equal(log_bytes(), first);
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		sim_link_down(&sim, &sim.links[i]);
	write_slowly(3u << 20);
	assert_in_range(log_bytes(), 4u << 20, 32u << 20);
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		sim_link_up(&sim, &sim.links[i]);
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
	assert_int_equal(stats_of(&sim, 0, 1).overruns, 0);
	assert_int_equal(stats_of(&sim, 1, 0).edits_missed, 0);
	sim_time += 2000000;
	exchange();
	assert_int_equal(log_bytes(), first);
}

static uint64_t paused_us;

static void
count_pause(uint32_t us)
{
	paused_us += us;
}

/* Ends the turn of worker 0, and returns for how long it has paused. */
static uint64_t
pause_of_turn(void)
{
	struct replicate_transport pausing = sim_transport;

	pausing.pause = count_pause;
	paused_us = 0;
	sim.nodes[0].replicate->transport = &pausing;
	(void)replicate_turn_end(sim.nodes[0].workers[0]);
	sim.nodes[0].replicate->transport = &sim_transport;
	return paused_us;
}

static void
edits_slow_down_after_a_quiet_time_too(void **state)
{
	(void)state;
	sim_time += 5000000;
	for (unsigned i = 0; i < 8; i++) {
		(void)enter(0);
		edit(&sim, 0, name, 100, 100);
		(void)pause_of_turn();
	}
	assert_true(paused_us > 0);
}

static void
strings_slow_down_only_for_a_healthy_replica(void **state)
{
	uint64_t healthy, hung;

	(void)state;
	sim_unsent_extra = (size_t)2 << 20;
	(void)enter(0);
	for (unsigned i = 0; i < 5000; i++)
		put(&sim, 0, name, 0);
	healthy = pause_of_turn();
	sim_time += 2000000;
	put(&sim, 0, name, 0);
	hung = pause_of_turn();
	sim_unsent_extra = 0;
	assert_true(healthy > 0 && hung == 0);
}

static void
an_overflow_makes_the_replica_doubt(void **state)
{
	(void)state;
	(void)enter(0);
	for (unsigned i = 0; i < 40; i++)
		edit(&sim, 0, name, 100, 100);
	exchange();
	assert_int_equal(replicate_trust(sim.nodes[1].replicate, sim_ids[0]), SOURCE_BEHIND);
	assert_int_equal(waited_edit(), 1);
	assert_same(&sim, 0, 1, name);
}

/* Each turn overwrites eight strings of one hash tag. The longer ones are not logged. */
static void
long_tagged_strings_do_not_hold_a_log_for_ever(void **state)
{
	struct store *st = sim.nodes[0].store;
	char text[] = DATABASE_1 "{a}0";
	const struct slice tagged = slice_of_string(text);

	(void)state;
	while (sim_primary(&sim, tagged) != 0)
		text[5]++;
	for (unsigned turn = 0; turn < 8; turn++) {
		const struct store_head head = {.size = turn < 4 ? 20000 : 70000};

		(void)enter(turn);
		for (text[7] = '0'; text[7] < '8'; text[7]++) {
			const struct store_key key = store_key(st, tagged.ptr, tagged.len);

			assert_int_equal(
			    store_set(st, &key, &head, some_bytes(&sim, head.size).ptr), STORE_OK);
		}
		exchange();
		exchange();
		for (text[7] = '0'; text[7] < '8'; text[7]++)
			assert_same(&sim, 0, 1, tagged);
	}
}

static void
a_long_group_on_few_keys_overflows_nothing(void **state)
{
	struct change_group group = {0};

	(void)state;
	(void)enter(0);
	(void)change_group_enter(&group);
	for (unsigned i = 0; i < 10000; i++)
		edit(&sim, 0, name, 1, 1);
	change_group_leave(NULL);
	assert_in_range(group.replication.changes.len, 1, sim.backlog / 4);
	change_group_end(&group);
	assert_int_equal(waited_edit(), 1);
	assert_same(&sim, 0, 1, name);
	assert_int_equal(stats_of(&sim, 0, 1).overruns, 0);
}

/* Node 0 makes a group that changes two keys, deletes one and creates one, and then fails over. Its
 * frames are still in flight. */
static void
a_successor_takes_no_part_of_a_lost_group(void **state)
{
	char names[4][9] = {
	    DATABASE_1 "{a}0", DATABASE_1 "{a}1", DATABASE_1 "{a}2", DATABASE_1 "{a}3"};
	struct buffer before = {0}, after = {0};
	struct change_group group = {0};
	struct slice keys[4];

	(void)state;
	for (unsigned i = 0; i < 4; i++)
		while (sim_primary(&sim, keys[i] = slice_of_string(names[i])) != 0)
			names[i][5]++;
	put(&sim, 0, keys[0], 0);
	edit(&sim, 0, keys[1], 50, 0);
	edit(&sim, 0, keys[2], 1, 0);
	assert_true(sim_settle(&sim));
	for (unsigned i = 0; i < 4; i++)
		dump(&sim, 1, keys[i], &before);

	(void)enter(0);
	(void)change_group_enter(&group);
	for (unsigned i = 0; i < 4; i++)
		edit(&sim, 0, keys[i], i != 2, i == 2);
	change_group_leave(NULL);
	change_group_end(&group);
	sim_turn(&sim, 0, 0);
	sim_turn(&sim, 0, 1);
	fail_over();

	for (unsigned i = 0; i < 4; i++) {
		assert_same(&sim, 0, 1, keys[i]);
		dump(&sim, 1, keys[i], &after);
	}
	assert_true(slice_equal(buffer_bytes(&before), buffer_bytes(&after)));
	buffer_fini(&before);
	buffer_fini(&after);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASE(an_edit_sends_little_besides_its_data),
	    CASE(a_missed_edit_drops_the_replica_until_it_is_copied),
	    CASE(a_resync_does_not_copy_a_busy_tree),
	    CASE(a_resync_ends_only_with_the_whole_tree),
	    CASE(a_refill_obeys_the_rate),
	    CASE(a_small_replica_causes_few_copies),
	    CASE(a_replica_drops_a_tree_that_outgrows_it),
	    CASE(a_copy_holds_only_its_own_tag),
	    CASE(a_hold_outlasts_time_resyncs_and_links),
	    CASE(a_failover_during_a_copy_keeps_the_earlier_state),
	    CASE(a_drain_during_a_copy_keeps_the_earlier_state),
	    CASE(a_dismissed_replica_fails_no_write),
	    CASE(a_hold_takes_no_more_than_the_backlog),
	    CASE(new_copies_do_not_extend_a_hold_for_ever),
	    CASE(a_lost_link_leaves_no_omitted_key_stale),
	    CASE(a_lost_link_leaves_no_refused_key_stale),
	    CASE(a_burst_above_a_share_causes_no_resync),
	    CASE(a_log_takes_memory_only_for_what_a_peer_lacks),
	    CASE(a_copy_does_not_fill_the_link),
	    CASE(edits_slow_down_after_a_quiet_time_too),
	    CASE(strings_slow_down_only_for_a_healthy_replica),
	    CASE(an_overflow_makes_the_replica_doubt),
	    CASE(long_tagged_strings_do_not_hold_a_log_for_ever),
	    CASE(a_long_group_on_few_keys_overflows_nothing),
	    CASE(a_successor_takes_no_part_of_a_lost_group),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
