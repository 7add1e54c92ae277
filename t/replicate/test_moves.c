/* t/replicate/test_moves.c: renames within one hash tag, in a durable cluster of two nodes. */
#include <criterion/criterion.h>

#include "server/replicate/state.h"
#include "t/replicate/structures.h"

#define BIG 3000u /* entries */

#define QUEUE SLICE_LITERAL(DATABASE_1 "{t}queue")
#define BATCH SLICE_LITERAL(DATABASE_1 "{t}batch")
#define OTHER SLICE_LITERAL(DATABASE_1 "{t}other")

static struct sim sim;
static unsigned primary, replica;
static struct replicate_stats before;
static struct change_group group;

static struct replicate_worker *
enter(void)
{
	struct replicate_worker *w = sim.nodes[primary].workers[0];

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	return w;
}

static void
settle(void)
{
	cr_assert(sim_settle(&sim));
	before = stats_of(&sim, primary, replica);
	(void)enter();
}

static void
start(void)
{
	(void)sim_join(NULL);
	sim = (struct sim){
	    .count = 2, .copies = 1, .memory = 32u << 20, .backlog = 1u << 20, .durable = true};
	sim_begin(&sim);
	primary = sim_primary(&sim, QUEUE);
	replica = 1 - primary;
	(void)enter();
	link_whole(&sim, primary, QUEUE, BIG);
	settle();
}

static void
stop(void)
{
	sim_stop(&sim);
	(void)sim_leave(NULL);
}

TestSuite(moves, .init = start, .fini = stop);

/* Renames QUEUE to BATCH and pushes to QUEUE again. The replica must never have the push alone, and
 * must have both when it confirms them. Returns the trees that were copied. */
static uint64_t
rename_and_push(void)
{
	struct replicate_wait wait;
	uint64_t pushed;

	(void)enter();
	move_item(&sim, primary, QUEUE, BATCH);
	change_group_leave(NULL);
	change_group_end(&group);
	edit(&sim, primary, QUEUE, 1, 0);
	pushed = seqno_at(&sim, primary, QUEUE);
	replicate_wait_begin(enter(), &wait, 7, 1, 0);
	for (unsigned i = 0; !replicate_wait_done(enter(), &wait); i++) {
		cr_assert_lt(i, 1000000);
		sim_step(&sim);
		if (seqno_at(&sim, replica, BATCH) == 0)
			cr_assert(seqno_at(&sim, replica, QUEUE) != 0 &&
			    seqno_at(&sim, replica, QUEUE) != pushed);
	}
	cr_assert_eq(replicate_wait_end(enter(), &wait), 1);
	assert_same(&sim, primary, replica, QUEUE);
	assert_same(&sim, primary, replica, BATCH);
	assert_same(&sim, primary, replica, OTHER);
	cr_assert_eq(stats_of(&sim, primary, replica).overruns, 0);
	return stats_of(&sim, primary, replica).tree_copies - before.tree_copies;
}

static void
expect_no_copy(void)
{
	cr_assert_eq(rename_and_push(), 0);
	cr_assert_lt(stats_of(&sim, primary, replica).edit_bytes, before.edit_bytes + 3000);
}

static uint64_t
halts(void)
{
	return stats_of(&sim, replica, primary).edits_missed;
}

static void
enter_queue(unsigned node, struct store_entry *entry)
{
	static struct store_key key;

	key = store_key(sim.nodes[node].store, QUEUE.ptr, QUEUE.len);
	store_enter_from(sim.nodes[node].store, &key, entry, STORE_FROM_DISK);
}

static void
set_large_string(void)
{
	struct store *st = sim.nodes[primary].store;
	const struct store_key key = store_key(st, QUEUE.ptr, QUEUE.len);
	const struct store_head head = {.size = 150000};

	cr_assert_eq(store_set(st, &key, &head, some_bytes(&sim, head.size).ptr), STORE_OK);
	settle();
}

Test(moves, send_no_tree)
{
	expect_no_copy();
}

Test(moves, send_no_string)
{
	set_large_string();
	expect_no_copy();
}

Test(moves, leave_a_reader_its_string)
{
	struct store_entry entry;
	struct store_pin *pin;
	size_t len, total = 0;
	uint32_t cursor = 0;
	const char *data;

	set_large_string();
	enter_queue(replica, &entry);
	pin = store_entry_pin(&entry);
	store_leave(&entry);
	expect_no_copy();
	while (store_pin_next(entry.store, pin, &cursor, &data, &len))
		total += len;
	cr_assert_eq(total, 150000);
	store_unpin(entry.store, pin);
}

Test(moves, follow_the_edits_and_moves_of_their_group)
{
	(void)change_group_enter(&group);
	edit(&sim, primary, QUEUE, 1, 1);
	move_item(&sim, primary, QUEUE, OTHER);
	edit(&sim, primary, OTHER, 1, 1);
	move_item(&sim, primary, OTHER, QUEUE);
	expect_no_copy();
}

Test(moves, wait_for_the_copy_of_another_key)
{
	link_whole(&sim, primary, OTHER, BIG);
	cr_assert_eq(rename_and_push(), 1);
}

Test(moves, become_a_copy_while_the_source_is_copied)
{
	link_whole(&sim, primary, QUEUE, BIG);
	for (unsigned i = 0; stats_of(&sim, primary, replica).tree_copies == before.tree_copies;
	     i++) {
		cr_assert_lt(i, 10000);
		sim_step(&sim);
	}
	cr_assert_eq(rename_and_push(), 2);
	cr_assert_eq(halts(), 0);
}

Test(moves, become_a_copy_if_the_replica_has_another_version)
{
	struct store_entry entry;

	enter_queue(primary, &entry);
	store_entry_touch(&entry, 0);
	store_leave(&entry);
	cr_assert_eq(rename_and_push(), 1);
	cr_assert_eq(halts(), 1);
}

Test(moves, become_a_copy_for_an_older_release)
{
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		sim.nodes[primary].workers[i]->outgoing[replica]->is_before_0_5 = true;
	cr_assert_eq(rename_and_push(), 1);
}

/* Without --durable, the next primary takes a late rename. Only it can tell the third node. */
Test(moves, are_passed_on_by_the_next_primary)
{
	unsigned third;

	sim_stop(&sim);
	sim = (struct sim){.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1u << 20};
	sim_begin(&sim);
	primary = sim_primary(&sim, QUEUE);
	replica = (primary + 1) % 3;
	third = (primary + 2) % 3;
	(void)enter();
	link_whole(&sim, primary, QUEUE, 100);
	settle();
	for (struct sim_link *l = sim.links; l->used; l++)
		if (l->side[0].node == primary && l->side[1].node == third)
			sim_link_down(&sim, l);
	(void)enter();
	move_item(&sim, primary, QUEUE, BATCH);
	sim_epoch++;
	sim.shift++;
	sim_take_topology(&sim, replica);
	sim_take_topology(&sim, third);
	/* Without ticks, no resync begins. */
	for (unsigned turn = 0; turn < 300; turn++) {
		sim_time += 2000;
		sim_turn(&sim, turn / SIM_WORKERS % 3, turn % SIM_WORKERS);
		for (unsigned i = 0; i < 2 * SIM_LINKS; i++)
			(void)sim_deliver(&sim, &sim.links[i / 2], i % 2);
	}
	assert_same(&sim, primary, third, BATCH);
	cr_assert_eq(seqno_at(&sim, third, QUEUE), 0);
}
