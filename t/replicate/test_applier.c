/* t/replicate/test_applier.c: node 1 is in the middle of a long group from node 0. */
#include <pthread.h>
#include <unistd.h>

#include "server/replicate/placement.h"
#include "server/replicate/state.h"
#include "t/replicate/structures.h"

#define EDITS 2000u

static struct sim sim;
static struct slice name;
static struct replicate_wait group_wait;

static struct replicate_worker *
enter(void)
{
	struct replicate_worker *w = sim.nodes[0].workers[0];

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	return w;
}

static void
turn(unsigned node)
{
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		sim_turn(&sim, node, i);
}

static void
exchange(void)
{
	sim_time += 2000;
	turn(0);
	turn(1);
	for (unsigned i = 0; i < 2 * SIM_LINKS; i++)
		while (sim_deliver(&sim, &sim.links[i / 2], i % 2))
			continue;
}

static int
start(void **state)
{
	static char room[NAME_ROOM];
	struct change_group group = {0};
	uint64_t before, since;

	(void)state;
	sim = (struct sim){.count = 2, .copies = 1, .memory = 32u << 20, .backlog = 16u << 20};
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	(void)enter();
	link_whole(&sim, 0, name, EDITS + 100);
	assert_true(sim_settle(&sim));
	before = seqno_at(&sim, 1, name);

	since = replicate_position(enter());
	(void)change_group_enter(&group);
	for (unsigned i = 0; i < EDITS; i++)
		edit(&sim, 0, name, 0, 1);
	change_group_leave(NULL);
	change_group_end(&group);
	replicate_wait_begin(enter(), &group_wait, 7, 1, since);
	for (unsigned i = 0; i < 100 && seqno_at(&sim, 1, name) == before; i++)
		exchange();
	exchange();
	assert_in_range(seqno_at(&sim, 1, name), before + 1, seqno_at(&sim, 0, name) - 1);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	(void)replicate_wait_end(enter(), &group_wait);
	sim_stop(&sim);
	return 0;
}

static void
a_wait_ends_after_the_last_slice(void **state)
{
	(void)state;
	for (unsigned i = 0; !replicate_wait_done(enter(), &group_wait); i++) {
		assert_true(i < 200);
		exchange();
	}
	assert_same(&sim, 0, 1, name);
}

static void
later_edits_keep_their_order(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 5; i++) {
		(void)enter();
		edit(&sim, 0, name, 2, 1);
		exchange();
	}
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
	assert_int_equal(stats_of(&sim, 1, 0).edits_missed, 0);
}

static void
a_lost_link_leaves_the_whole_group(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++)
		sim_link_down(&sim, &sim.links[i]);
	assert_same(&sim, 0, 1, name);
}

static void
a_new_topology_finds_the_whole_group(void **state)
{
	(void)state;
	sim_publish(&sim, true);
	sim_take_topology(&sim, 1);
	assert_same(&sim, 0, 1, name);
}

static void *
fence(void *has_returned)
{
	replicate_fence(sim.nodes[1].replicate, sim_ids[0], sim_epoch + 1);
	store_release((bool *)has_returned, true);
	return NULL;
}

static void
a_failover_waits_for_the_whole_group(void **state)
{
	const struct replicate_peer *peer = replicate_peer_get(sim.nodes[1].replicate, sim_ids[0]);
	static bool has_returned;
	pthread_t thread;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, fence, &has_returned), 0);
	for (unsigned i = 0; i < 6000 && load_acquire(&peer->fence) == 0; i++)
		(void)usleep(10000);
	assert_false(load_acquire(&has_returned));
	turn(1);
	assert_same(&sim, 0, 1, name);
	assert_int_equal(pthread_join(thread, NULL), 0);
}

/* ---------------------------------------------------------------- groups of over a megabyte */

/* Replaces the entries of the small tree many times, after a write to OTHER unless that is empty. */
static void
churn(struct slice other)
{
	struct change_group group = {0};

	assert_true(sim_settle(&sim));
	(void)enter();
	(void)change_group_enter(&group);
	if (other.len > 0)
		edit(&sim, 0, other, 1, 0);
	for (unsigned i = 0; i < 300; i++)
		edit(&sim, 0, name, 10, 10);
	change_group_leave(NULL);
	change_group_end(&group);
}

static void
a_tree_is_copied_if_its_edits_are_longer(void **state)
{
	const uint64_t before = stats_of(&sim, 0, 1).edit_bytes;

	(void)state;
	churn(SLICE_LITERAL(""));
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
	assert_in_range(stats_of(&sim, 0, 1).edit_bytes - before, 1, 100000);
}

static void
a_large_group_waits_for_its_receiver(void **state)
{
	const uint64_t before = stats_of(&sim, 0, 1).edit_bytes;
	char room[NAME_ROOM + 1];
	struct slice other = slice_of(memcpy(room, name.ptr, name.len), name.len + 1);

	(void)state;
	for (room[name.len] = 'a'; !placement_is_primary(enter(), other, 0);)
		room[name.len]++;
	churn(other);
	for (unsigned i = 0; i < 10; i++)
		turn(0);
	assert_in_range(stats_of(&sim, 0, 1).edit_bytes - before, 1, 100000);
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);
	assert_same(&sim, 0, 1, other);
	assert_int_equal(stats_of(&sim, 0, 1).tree_copies, 1);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASE(a_wait_ends_after_the_last_slice),
	    CASE(later_edits_keep_their_order),
	    CASE(a_lost_link_leaves_the_whole_group),
	    CASE(a_new_topology_finds_the_whole_group),
	    CASE(a_failover_waits_for_the_whole_group),
	    CASE(a_tree_is_copied_if_its_edits_are_longer),
	    CASE(a_large_group_waits_for_its_receiver),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
