/* t/replicate/test_durable.c: a durable replica can be promoted at any moment. Node 0 is the primary,
 * and node 1 its successor. */
#include "cluster/key_encode.h"
#include "server/replicate/apply.h"
#include "server/replicate/lacks.h"
#include "server/replicate/state.h"
#include "slab/headroom/write_reserve.h"
#include "t/replicate/structures.h"

#define BIG     3000u /* entries: about 80 slices */
#define MEMBERS 4u
#define ORDERS  4u

static struct sim sim;
static struct slice name;

static struct replicate_worker *
enter(unsigned node)
{
	struct replicate_worker *w = sim.nodes[node].workers[0];

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	return w;
}

static int
start(void **state)
{
	static char room[NAME_ROOM];

	(void)state;
	sim = (struct sim){
	    .count = 3, .copies = 2, .memory = 32u << 20, .backlog = 1u << 20, .durable = true};
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	(void)enter(0);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	sim_stop(&sim);
	return 0;
}

/* ---------------------------------------------------------------- steps */

static void
cut(unsigned a, unsigned b)
{
	for (struct sim_link *l = sim.links; l < sim.links + SIM_LINKS; l++)
		if (l->up && (1u << l->side[0].node | 1u << l->side[1].node) == (1u << a | 1u << b))
			sim_link_down(&sim, l);
}

static void
heal(void)
{
	for (struct sim_link *l = sim.links; l < sim.links + SIM_LINKS; l++)
		if (l->used && !l->up)
			sim_link_up(&sim, l);
}

static void
fail_over(void)
{
	replicate_fence(sim.nodes[1].replicate, sim_ids[0], sim_epoch + 1);
	sim_move(&sim);
	sim_take_topology(&sim, 1);
	sim_take_topology(&sim, 2);
}

static struct store_key
key_at(unsigned node, struct slice key)
{
	return store_key(sim.nodes[node].store, key.ptr, key.len);
}

static enum store_result
set_at(unsigned node, struct slice text, uint32_t size)
{
	const struct store_key key = key_at(node, text);

	return store_set(sim.nodes[node].store, &key, &(struct store_head){.size = size},
	    some_bytes(&sim, size).ptr);
}

static void
delete_at(unsigned node, struct slice text)
{
	const struct store_key key = key_at(node, text);

	(void)store_delete(sim.nodes[node].store, &key);
}

static void
touch_at(unsigned node)
{
	const struct store_key key = key_at(node, name);
	struct store_entry entry;

	(void)enter(node);
	store_enter(sim.nodes[node].store, &key, &entry);
	store_entry_touch(&entry, 5000);
	store_leave(&entry);
}

static struct found
found_at(unsigned node)
{
	static char value[VALUE_MAX];

	return look(&sim, node, name, value);
}

/* Whether REPLICAS nodes have confirmed the writes of NODE since that position. */
static bool
is_confirmed(unsigned node, uint64_t since, unsigned replicas)
{
	struct replicate_wait wait;

	replicate_wait_begin(enter(node), &wait, 7, replicas, since);
	return replicate_wait_done(enter(node), &wait) &&
	    replicate_wait_end(enter(node), &wait) >= replicas;
}

/* Fills the memory of node 1 with keys of its own, or deletes them. */
static void
fill_successor(bool fills)
{
	char room[NAME_ROOM];

	(void)enter(1);
	for (unsigned n = 1000; n < 4000; n++) {
		if (sim_primary(&sim, name_of(n, room)) != 1)
			continue;
		if (fills)
			(void)set_at(1, name_of(n, room), 20000);
		else
			delete_at(1, name_of(n, room));
	}
	assert_true(sim_settle(&sim));
	(void)enter(0);
}

static void
shrink_successor(void)
{
	sim.memory = 8u << 20;
	sim_restart(&sim, 1);
	assert_true(sim_settle(&sim));
	(void)enter(0);
}

static void
free_successor(void)
{
	fill_successor(false);
	replicate_compare(sim.nodes[1].replicate, sim_ids[0]);
	assert_true(sim_settle(&sim));
	assert_true(replicate_is_current(enter(1), 0));
}

/* ---------------------------------------------------------------- a hash tag */

static struct slice
member(unsigned i)
{
	static char names[MEMBERS][9];
	char *text = names[i];

	(void)snprintf(text, sizeof(names[0]), DATABASE_1 "{a}%c", "0123"[i]);
	while (ring_hash_key(RING_NATIVE, slice_of_string(text)) % sim.count != 0)
		text[5]++;
	return slice_of_string(text);
}

static uint64_t
tag_at(unsigned node)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < MEMBERS; i++)
		sum = sum * 1000003 + seqno_at(&sim, node, member(i));
	return sum;
}

static void
make_tag(void)
{
	link_whole(&sim, 0, member(0), 300);
	edit(&sim, 0, member(1), 2, 0);
	put(&sim, 0, member(2), 0);
	assert_true(sim_settle(&sim));
}

/* Edits, deletes, overwrites and creates a key in one transaction. */
static void
change_tag(unsigned entries)
{
	struct change_group group = {0};

	(void)enter(0);
	(void)change_group_enter(&group);
	edit(&sim, 0, member(0), 0, 1);
	delete_at(0, member(1));
	put(&sim, 0, member(2), 1);
	link_whole(&sim, 0, member(3), entries);
	change_group_leave(NULL);
	change_group_end(&group);
}

/* REPLICA gets the state of PRIMARY, with no other state in between. */
static void
converge_at_once(unsigned primary, unsigned replica)
{
	const uint64_t before = tag_at(replica);

	for (unsigned i = 0; tag_at(replica) == before; i++) {
		assert_true(i < 100000);
		sim_step(&sim);
	}
	for (unsigned i = 0; i < MEMBERS; i++)
		assert_same(&sim, primary, replica, member(i));
}

/* ---------------------------------------------------------------- tests */

static void
a_missed_edit_keeps_the_tree_and_is_not_confirmed(void **state)
{
	const struct store_key key = key_at(0, name);
	struct store_entry entry;
	uint64_t before, since;

	(void)state;
	link_whole(&sim, 0, name, BIG);
	assert_true(sim_settle(&sim));
	before = seqno_at(&sim, 1, name);
	since = replicate_position(enter(0));
	store_enter_from(sim.nodes[0].store, &key, &entry, STORE_FROM_DISK);
	store_entry_touch(&entry, 0);
	store_leave(&entry);
	edit(&sim, 0, name, 1, 0);
	for (unsigned i = 0; seqno_at(&sim, 1, name) == before; i++) {
		assert_true(i < 100000 && !is_confirmed(0, since, 1));
		sim_step(&sim);
	}
	assert_same(&sim, 0, 1, name);
}

static void
a_full_replica_keeps_the_value_and_serves_no_read(void **state)
{
	uint64_t before, since;

	(void)state;
	shrink_successor();
	put(&sim, 0, name, 0);
	assert_true(sim_settle(&sim));
	before = seqno_at(&sim, 1, name);
	fill_successor(true);
	since = replicate_position(enter(0));
	assert_int_equal(set_at(0, name, 20000), STORE_OK);
	assert_true(sim_settle(&sim));
	assert_int_equal(seqno_at(&sim, 1, name), before);
	assert_false(is_confirmed(0, since, 1));
	assert_false(replicate_is_current(enter(1), 0));
	free_successor();
	assert_same(&sim, 0, 1, name);
}

static void
a_refused_copy_keeps_the_whole_tag(void **state)
{
	uint64_t before;

	(void)state;
	shrink_successor();
	make_tag();
	before = tag_at(1);
	write_reserve_access = RESERVE_ACCESS_ALL; /* or the copy would fit into the reserve */
	fill_successor(true);
	write_reserve_access = RESERVE_ACCESS_NONE;
	change_tag(BIG);
	assert_true(sim_settle(&sim));
	assert_int_equal(tag_at(1), before);
	for (unsigned node = 0; node < 2; node++) {
		replicate_compare(sim.nodes[node].replicate, sim_ids[1 - node]);
		assert_true(sim_settle(&sim));
		assert_int_equal(tag_at(1), before);
	}
	free_successor();
	assert_int_equal(tag_at(1), tag_at(0));
}

static bool
is_successor(const void *topology, unsigned node)
{
	(void)topology;
	return node == 1;
}

static void
a_drained_node_that_refuses_a_write_gets_no_keys(void **state)
{
	(void)state;
	shrink_successor();
	fill_successor(true);
	for (unsigned node = 0; node < sim.count; node++)
		sim.nodes[node].placement.is_drained = is_successor;
	sim_publish(&sim, true);
	assert_true(sim_settle(&sim));
	assert_false(replicate_would_drop(sim.nodes[0].replicate, sim_ids[1]));
	(void)enter(0);
	assert_int_equal(set_at(0, name, 20000), STORE_OK);
	copy_to(&sim, 0, 1);
	assert_true(replicate_would_drop(sim.nodes[0].replicate, sim_ids[1]));
	free_successor();
	assert_false(replicate_would_drop(sim.nodes[0].replicate, sim_ids[1]));
}

static void
a_long_hold_does_not_end_early(void **state)
{
	(void)state;
	make_tag();
	change_tag(BIG);
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++) {
		sim_time += 11000000;
		change_tag(BIG);
		sim_turn(&sim, 0, i % SIM_WORKERS);
	}
	converge_at_once(0, 1);
}

static void
a_replica_that_is_ahead_returns_to_the_primarys_tag(void **state)
{
	(void)state;
	make_tag();
	cut(0, 1);
	change_tag(50);
	assert_true(sim_go_on(&sim));
	cut(0, 2);
	fail_over();
	converge_at_once(1, 2);
	assert_int_not_equal(seqno_at(&sim, 2, member(1)), 0);
}

static void
a_new_process_gets_the_missed_transaction_whole(void **state)
{
	(void)state;
	make_tag();
	cut(0, 1);
	change_tag(300);
	sim.nodes[1].incarnation = ++sim.incarnations;
	heal();
	put(&sim, 0, member(2), 2);
	converge_at_once(0, 1);
}

/* Sets a string without a hash tag and a receipt at its point, in one transaction. */
static void
set_with_receipt(struct slice receipt, uint32_t size)
{
	struct change_group group = {0};

	(void)enter(0);
	(void)change_group_enter(&group);
	assert_int_equal(set_at(0, name, size), STORE_OK);
	assert_int_equal(set_at(0, receipt, 8), STORE_OK);
	change_group_leave(NULL);
	change_group_end(&group);
}

static void
a_string_reaches_the_replica_with_its_receipt(void **state)
{
	char room[KEY_NAME_MAX];
	const struct slice receipt =
	    key_encode_placed(room, SLICE_LITERAL("receipt"), ring_hash_key(RING_NATIVE, name));

	(void)state;
	for (unsigned node = 0; node < sim.count; node++)
		sim.nodes[node].replicate->options.holds_writes = true;
	sim_publish(&sim, true);
	assert_true(sim_settle(&sim));
	for (unsigned round = 0; round < 8; round++) {
		const bool needs_resync = round % 2 == 1;

		if (needs_resync)
			cut(0, 1);
		set_with_receipt(receipt, round % 4 < 2 ? 10 : 150000);
		if (needs_resync) {
			sim.nodes[1].incarnation = ++sim.incarnations;
			heal();
		}
		for (unsigned i = 0; i < 3000; i++) {
			sim_step(&sim);
			assert_int_equal(seqno_at(&sim, 1, name) == seqno_at(&sim, 0, name),
			    seqno_at(&sim, 1, receipt) == seqno_at(&sim, 0, receipt));
		}
		assert_true(sim_settle(&sim));
		assert_int_equal(seqno_at(&sim, 1, receipt), seqno_at(&sim, 0, receipt));
	}
}

/* Node 0 begins to mend node 1. */
static void
open_gap(void)
{
	lacks_gap(replicate_peer_get(sim.nodes[0].replicate, sim_ids[1]), "a test");
}

/* Node 0 sends what it has, and nothing arrives yet. */
static void
send_all(void)
{
	sim_time += 10000;
	for (unsigned w = 0; w < SIM_WORKERS; w++)
		sim_turn(&sim, 0, w);
}

/* All keys move by STEPS nodes. The nodes from FIRST on learn of it. */
static void
move_by(unsigned steps, unsigned first)
{
	sim_epoch++;
	sim.shift += steps;
	for (unsigned node = first; node < sim.count; node++)
		sim_take_topology(&sim, node);
}

/* Random steps vary the order of the rounds, one of which could repair the tag by chance. */
static void
converge_in_any_order(void)
{
	for (unsigned i = 0; i < 5000; i++)
		sim_step(&sim);
	assert_true(sim_settle(&sim));
	for (unsigned i = 0; i < MEMBERS; i++)
		assert_same(&sim, 0, 1, member(i));
}

static void
a_tag_that_leaves_and_returns_during_a_mend_is_repaired(void **state)
{
	(void)state;
	make_tag();
	for (unsigned round = 0; round < ORDERS; round++) {
		open_gap();
		change_tag(300);
		send_all();
		move_by(1, 0);
		send_all();
		move_by(2, 0);
		converge_in_any_order();
	}
}

/* Node 1 could be promoted at any step. */
static void
converge_without(struct slice key)
{
	for (unsigned i = 0; i < 5000; i++) {
		sim_step(&sim);
		assert_int_equal(seqno_at(&sim, 1, key), 0);
	}
	converge_in_any_order();
	assert_int_equal(seqno_at(&sim, 0, key), 0);
}

/* Node 0 misses a topology, so it drops its items as stale. Its log still has the write. */
static void
a_parked_write_does_not_outlive_the_primarys_item(void **state)
{
	(void)state;
	for (unsigned round = 0; round < ORDERS; round++) {
		open_gap();
		put(&sim, 0, member(0), 1);
		send_all();
		move_by(1, 1);
		move_by(2, 0);
		converge_without(member(0));
	}
}

/* As a resync does with a write that the next primary lacks. */
static void
undo_at_node_0(struct slice text)
{
	const struct store_key key = key_at(0, text);

	(void)enter(0);
	assert_true(apply_drop(sim.nodes[0].replicate, &key, seqno_at(&sim, 0, text), 0));
}

static void
a_parked_write_that_was_undone_does_not_return_with_its_key(void **state)
{
	(void)state;
	for (unsigned round = 0; round < ORDERS; round++) {
		open_gap();
		put(&sim, 0, member(0), 1);
		send_all();
		move_by(1, 0);
		undo_at_node_0(member(0));
		move_by(2, 0);
		converge_without(member(0));
	}
}

static bool
is_first(const void *topology, unsigned node)
{
	(void)topology;
	return node == 0;
}

static void
nor_does_one_that_is_parked_only_after_the_failback(void **state)
{
	(void)state;
	for (unsigned round = 0; round < ORDERS; round++) {
		put(&sim, 0, member(0), 1);
		replicate_fence(sim.nodes[1].replicate, sim_ids[0], sim_epoch + 1);
		sim.nodes[0].placement.is_drained = is_first;
		move_by(1, 0);
		undo_at_node_0(member(0));
		sim.nodes[0].placement.is_drained = NULL;
		move_by(2, 0);
		open_gap();
		converge_without(member(0));
	}
}

/* Only node 1 has needed its reserve for these writes. */
static void
a_resync_restores_what_a_replica_had_in_its_reserve(void **state)
{
	char room[NAME_ROOM];
	uint64_t since;

	(void)state;
	shrink_successor();
	since = replicate_position(enter(0));
	for (unsigned n = 0, made = 0; made < 150; n++) {
		if (sim_primary(&sim, name_of(n, room)) != 0)
			continue;
		(void)enter(0);
		write_reserve_access = RESERVE_ACCESS_PART;
		if (made++ % 10 == 0)
			link_whole(&sim, 0, name_of(n, room), 1000);
		else
			assert_int_equal(set_at(0, name_of(n, room), 20000), STORE_OK);
		write_reserve_access = RESERVE_ACCESS_NONE;
	}
	assert_true(sim_settle(&sim));
	assert_true(is_confirmed(0, since, 1));
	assert_int_not_equal(write_reserve_room(sim.nodes[1].store, 0), POOL_ROOM_FREE);
	assert_int_equal(write_reserve_room(sim.nodes[0].store, 0), POOL_ROOM_FREE);
	sim_restart(&sim, 1);
	assert_true(sim_settle(&sim));
	for (unsigned n = 0; n < 1000; n++)
		assert_same(&sim, 0, 1, name_of(n, room));
	assert_true(replicate_is_current(enter(1), 0));
}

/* Worker 0 discards the items, but other workers may have all links. */
static void
a_discard_requests_rounds_without_the_links_of_worker_0(void **state)
{
	char room[NAME_ROOM];
	const struct slice key = name_of_primary(&sim, 1, room);

	(void)state;
	put(&sim, 1, key, 1);
	sim_restart(&sim, 2);
	for (struct sim_link *l = sim.links; l < sim.links + SIM_LINKS; l++)
		if (l->used && !l->up && (l->side[0].node != 2 || l->side[0].worker != 0))
			sim_link_up(&sim, l);
	assert_true(sim_go_on(&sim));
	assert_int_equal(replicate_peer_get(sim.nodes[2].replicate, sim_ids[1])->round_worker, 1);
	assert_same(&sim, 1, 2, key);
	replicate_discard(sim.nodes[2].replicate);
	assert_true(sim_go_on(&sim));
	assert_true(sim_settle(&sim));
	assert_same(&sim, 1, 2, key);
}

static void
a_lost_write_does_not_undo_a_touch(void **state)
{
	(void)state;
	put(&sim, 0, name, 1);
	assert_true(sim_settle(&sim));
	put(&sim, 0, name, 2);
	sim_turn(&sim, 0, 0);
	fail_over();
	touch_at(1);
	assert_true(sim_settle(&sim));
	for (unsigned node = 0; node < sim.count; node++)
		assert_true(found_at(node).flags == 1 && found_at(node).expiry != 0);
}

static void
a_replica_with_a_leftover_confirms_no_touch(void **state)
{
	uint64_t position;

	(void)state;
	put(&sim, 0, name, 1);
	assert_true(sim_settle(&sim));
	put(&sim, 0, name, 2);
	copy_to(&sim, 0, 2);
	fail_over();
	position = replicate_position(enter(1));
	touch_at(1);
	copy_to(&sim, 1, 2);
	assert_true(backlog_next(&enter(1)->backlog, &position)->refused);
	assert_true(sim_settle(&sim));
	assert_true(found_at(2).flags == 1 && found_at(2).expiry != 0);
}

static void
a_delete_from_the_last_epoch_is_confirmed(void **state)
{
	const uint64_t since = replicate_position(enter(0));

	(void)state;
	put(&sim, 0, name, 1);
	delete_at(0, name);
	put(&sim, 0, name, 2);
	sim_epoch++;
	sim_take_topology(&sim, 0);
	copy_to(&sim, 0, 1);
	for (uint64_t position = since; position < replicate_position(enter(0));)
		assert_false(backlog_next(&enter(0)->backlog, &position)->refused);
	assert_int_equal(found_at(1).flags, 2);
}

static void
a_lost_delete_stays_lost(void **state)
{
	(void)state;
	put(&sim, 0, name, 1);
	assert_true(sim_settle(&sim));
	(void)enter(0);
	delete_at(0, name);
	copy_to(&sim, 0, 2);
	fail_over();
	assert_true(sim_settle(&sim));
	for (unsigned node = 0; node < sim.count; node++)
		assert_int_equal(found_at(node).flags, 1);
}

/* Only the primary knows that its link has refused a list of keys. */
static void
a_round_with_a_lost_list_is_not_complete(void **state)
{
	(void)state;
	edit(&sim, 0, name, 1, 0);
	for (unsigned round = 0; round < 100; round++) {
		assert_true(sim_settle(&sim));
		sim_restart(&sim, 1);
		heal();
		sim_full = 80;
		for (unsigned i = 0; stats_of(&sim, 1, 0).compared == 0; i++) {
			assert_true(i < 1000000);
			sim_step(&sim);
		}
		sim_full = 0;
		assert_same(&sim, 0, 1, name);
	}
}

static void
a_full_replica_has_the_touch_that_it_confirms(void **state)
{
	uint64_t since;

	(void)state;
	shrink_successor();
	assert_int_equal(set_at(0, name, 20000), STORE_OK);
	assert_true(sim_settle(&sim));
	fill_successor(true);
	since = replicate_position(enter(0));
	touch_at(0);
	assert_true(sim_settle(&sim));
	assert_true(is_confirmed(0, since, 1));
	assert_int_not_equal(found_at(1).expiry, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(a_missed_edit_keeps_the_tree_and_is_not_confirmed),
	    TEST(a_full_replica_keeps_the_value_and_serves_no_read),
	    TEST(a_full_replica_has_the_touch_that_it_confirms),
	    TEST(a_refused_copy_keeps_the_whole_tag),
	    TEST(a_drained_node_that_refuses_a_write_gets_no_keys),
	    TEST(a_long_hold_does_not_end_early),
	    TEST(a_replica_that_is_ahead_returns_to_the_primarys_tag),
	    TEST(a_new_process_gets_the_missed_transaction_whole),
	    TEST(a_string_reaches_the_replica_with_its_receipt),
	    TEST(a_tag_that_leaves_and_returns_during_a_mend_is_repaired),
	    TEST(a_parked_write_does_not_outlive_the_primarys_item),
	    TEST(a_parked_write_that_was_undone_does_not_return_with_its_key),
	    TEST(nor_does_one_that_is_parked_only_after_the_failback),
	    TEST(a_resync_restores_what_a_replica_had_in_its_reserve),
	    TEST(a_discard_requests_rounds_without_the_links_of_worker_0),
	    TEST(a_lost_write_does_not_undo_a_touch),
	    TEST(a_replica_with_a_leftover_confirms_no_touch),
	    TEST(a_delete_from_the_last_epoch_is_confirmed),
	    TEST(a_lost_delete_stays_lost),
	    TEST(a_round_with_a_lost_list_is_not_complete),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
