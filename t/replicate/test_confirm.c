/* t/replicate/test_confirm.c: when a durable cluster confirms a write of node 0. */
#include "server/replicate/restate.h"
#include "server/replicate/state.h"
#include "t/replicate/structures.h"

static struct sim sim;
static struct slice name;

/* A journal's position is the number of frames that the cluster has received. */
static uint64_t synced[SIM_NODES];

static uint64_t
disk_position(void *link UNUSED)
{
	return sim.delivered;
}

static bool
disk_is_synced(void *link, uint64_t position)
{
	return position <= synced[((const struct sim_side *)link)->node];
}

static void
hang_disk(unsigned node)
{
	synced[node] = sim.delivered;
}

static struct replicate_worker *
enter(unsigned worker)
{
	struct replicate_worker *w = sim.nodes[0].workers[worker];

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	return w;
}

static int
start(void **state UNUSED)
{
	static const struct replicate_disk disk = {disk_position, disk_is_synced};
	static char room[NAME_ROOM];

	memset(synced, 0xff, sizeof(synced));
	sim = (struct sim){.count = 3,
	    .copies = 2,
	    .memory = 16u << 20,
	    .backlog = 1u << 18,
	    .durable = true,
	    .disk = &disk};
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	return 0;
}

static int
stop(void **state UNUSED)
{
	sim_stop(&sim);
	return 0;
}

/* Unlike sim_settle, this does not expect the nodes to come to rest. */
static void
exchange(void)
{
	for (unsigned round = 0; round < 200; round++) {
		sim_time += 2000;
		for (unsigned i = 0; i < SIM_NODES * SIM_WORKERS; i++) {
			(void)sim_tick(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
			sim_turn(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		}
		for (unsigned i = 0; i < 2 * SIM_LINKS; i++)
			while (sim_deliver(&sim, &sim.links[i / 2], i % 2))
				continue;
	}
}

static void
assert_waits_for_disk(unsigned node)
{
	struct replicate_wait wait;

	replicate_wait_begin(enter(0), &wait, 7, 1, 0);
	exchange();
	assert_false(replicate_wait_done(enter(0), &wait));
	synced[node] = UINT64_MAX;
	assert_true(sim_settle(&sim));
	assert_true(replicate_wait_done(enter(0), &wait));
	assert_int_equal(replicate_wait_end(enter(0), &wait), 2);
}

static void
with_a_slow_second_replica(void **state UNUSED)
{
	hang_disk(2);
	(void)enter(0);
	put(&sim, 0, name, 1);
	assert_waits_for_disk(2);
}

/* The stream has nothing left to send, so no ACK follows the resync. */
static void
with_a_write_that_only_a_resync_brings(void **state UNUSED)
{
	struct replicate_worker *w = enter(0);

	hang_disk(1);
	put(&sim, 0, name, 1);
	backlog_release(&w->backlog, w->backlog.head);
	assert_waits_for_disk(1);
}

static void
with_a_replica_that_has_restarted(void **state UNUSED)
{
	struct replicate_worker *w = enter(0);

	put(&sim, 0, name, 1);
	assert_true(sim_settle(&sim));
	backlog_release(&w->backlog, w->backlog.head);
	sim_restart(&sim, 1);
	synced[1] = 0;
	for (unsigned i = 0; i < SIM_LINKS; i++)
		if (sim.links[i].used && !sim.links[i].up)
			sim_link_up(&sim, &sim.links[i]);
	assert_waits_for_disk(1);
}

static void
restate(void)
{
	const struct store_key key = store_key(sim.nodes[0].store, name.ptr, name.len);

	restate_unchanged(enter(0), &key, replicate_position(enter(0)));
}

static void
with_writes_that_depend_on_another_worker(void **state UNUSED)
{
	struct store *st = sim.nodes[0].store;
	const struct store_key key = store_key(st, name.ptr, name.len);

	for (unsigned kind = 0; kind < 4; kind++) {
		hang_disk(1);
		(void)enter(1);
		if (kind == 0)
			put_by(&sim, 0, 1, name, 1);
		else if (kind == 1)
			assert_int_equal(store_delete(st, &key), STORE_OK);
		else
			edit(&sim, 0, name, kind == 2 ? 1 : 300, 0);
		restate();
		assert_waits_for_disk(1);
		assert_same(&sim, 0, 1, name);
	}
}

/* After a failover, the primary can have a write that no backlog knows. */
static void
with_a_write_that_depends_on_an_inherited_one(void **state UNUSED)
{
	struct store *st = sim.nodes[0].store;

	store_unobserve(st, restate_observe, sim.nodes[0].replicate);
	link_whole(&sim, 0, name, 300);
	store_observe(st, restate_observe, sim.nodes[0].replicate);
	hang_disk(1);
	restate();
	assert_waits_for_disk(1);
	assert_same(&sim, 0, 1, name);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASE(with_a_slow_second_replica),
	    CASE(with_a_write_that_only_a_resync_brings),
	    CASE(with_a_replica_that_has_restarted),
	    CASE(with_writes_that_depend_on_another_worker),
	    CASE(with_a_write_that_depends_on_an_inherited_one),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
