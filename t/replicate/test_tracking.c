/* t/replicate/test_tracking.c: which replicas count for `wait`. */
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/prospect.h"
#include "t/replicate/steps.h"
#include "t/replicate/structures.h"

/* A wait for a change of node 0, for whose keys node 1 answers next, then node 2: on how many replicas it is when TO has it. */
static unsigned
copied_after(struct sim *sim, const unsigned *to, unsigned count)
{
	struct replicate_worker *w = sim->nodes[0].workers[0];
	uint64_t since = replicate_position(w);
	struct replicate_wait wait;
	char name[NAME_ROOM];
	bool done;
	unsigned acked;

	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	put(sim, 0, name_of_primary(sim, 0, name), 1);
	replicate_wait_begin(w, &wait, 7, 1, since);
	for (unsigned i = 0; i < count; i++)
		copy_to(sim, 0, to[i]);
	replicate_worker_enter(w);
	done = replicate_wait_done(w, &wait);
	acked = replicate_wait_end(w, &wait);
	assert_int_equal(done, acked > 0);
	assert_true(sim_settle(sim));
	return acked;
}

/* Replicas count from the successor on. One that the topology marks is the last to answer, and in nobody's way. */
static void
with_a_successor_that_lacks_the_change(void **state)
{
	static const bool marked[SIM_NODES] = {false, true, false};
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};

	(void)state;
	sim_begin(&sim);
	assert_int_equal(copied_after(&sim, (unsigned[]){2}, 1), 0);
	assert_int_equal(copied_after(&sim, (unsigned[]){1}, 1), 1);
	assert_int_equal(copied_after(&sim, (unsigned[]){2, 1}, 2), 2);
	sim.nodes[0].placement.last = marked;
	replicate_worker_enter(sim.nodes[0].workers[0]);
	replicate_set_placement(sim.nodes[0].workers[0], &sim.nodes[0].placement);
	assert_int_equal(copied_after(&sim, (unsigned[]){1}, 1), 0);
	assert_int_equal(copied_after(&sim, (unsigned[]){2}, 1), 1);
	sim_stop(&sim);
}

/* An extra holder can become the primary, so the one replica does not count without it. */
static void
with_an_extra_holder(void **state)
{
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};

	(void)state;
	sim_begin(&sim);
	sim.nodes[0].placement.copies = sim.nodes[0].placement.replaced = 1;
	replicate_worker_enter(sim.nodes[0].workers[0]);
	replicate_set_placement(sim.nodes[0].workers[0], &sim.nodes[0].placement);
	assert_int_equal(copied_after(&sim, (unsigned[]){1}, 1), 0);
	assert_int_equal(copied_after(&sim, (unsigned[]){1, 2}, 2), 1);
	sim_stop(&sim);
}

/* A failover costs a writer its write, and another writer takes its place in the tracking table. */
static void
with_a_lost_write_of_a_displaced_writer(void **state)
{
	enum { FIRST = 7, SECOND = FIRST + 4096 };
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	struct replicate_wait wait;
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	replicate_worker_enter(w);
	replicate_track_writer(w, FIRST);
	put(&sim, 0, name_of_primary(&sim, 0, name), 1);
	replicate_fail_writes(w);
	replicate_track_writer(w, SECOND);
	put(&sim, 0, name_of_primary(&sim, 0, name), 2);
	assert_true(sim_settle(&sim));
	replicate_worker_enter(w);
	/* Several clients behind one link are one writer. */
	for (unsigned client = 0; client < 2; client++) {
		replicate_wait_begin(w, &wait, FIRST, 1, 0);
		assert_true(replicate_wait_done(w, &wait));
		assert_int_equal(replicate_wait_end(w, &wait), 0);
	}
	sim_stop(&sim);
}

/* The write is on its replica, although a peer that is no replica has not acknowledged it. */
static void
with_a_confirmed_write_before_a_failover(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	struct replicate_wait wait;
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	for (unsigned round = 0; round < 2; round++) {
		put(&sim, 0, name_of_primary(&sim, 0, name), round);
		assert_true(sim_settle(&sim));
		replicate_worker_enter(w);
		replicate_wait_begin(w, &wait, 7, 1, 0);
		assert_true(replicate_wait_done(w, &wait));
		assert_int_equal(replicate_wait_end(w, &wait), 1);
		w->outgoing[2]->stream.acked--;
		replicate_fail_writes(w);
		w->outgoing[2]->stream.acked++;
	}
	sim_stop(&sim);
}

/* The primary discards its items while a client waits. The resync removes the replica's copy. */
static void
with_a_discard(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	struct replicate_wait wait;
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	put(&sim, 0, name_of_primary(&sim, 0, name), 1);
	replicate_wait_begin(w, &wait, 7, 1, 0);
	replicate_discard(sim.nodes[0].replicate);
	replicate_worker_enter(w);
	copy_to(&sim, 0, 1);
	replicate_worker_enter(w);
	assert_true(replicate_wait_done(w, &wait));
	assert_int_equal(replicate_wait_end(w, &wait), 0);
	sim_stop(&sim);
}

/* The primary is two topologies behind its replica, which shares other keys with it by now. */
static void
with_a_delete_from_an_old_epoch(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	struct replicate_wait wait;
	char name[NAME_ROOM], value[VALUE_MAX];
	struct store_key key;
	struct slice text;

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	text = name_of_primary(&sim, 0, name);
	put(&sim, 0, text, 1);
	assert_true(sim_settle(&sim));
	for (unsigned i = 0; i < 2; i++) {
		sim_same[++sim_epoch] = false;
		sim_take_topology(&sim, 1);
	}
	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	key = store_key(sim.nodes[0].store, text.ptr, text.len);
	assert_int_equal(store_delete(sim.nodes[0].store, &key), STORE_OK);
	replicate_wait_begin(w, &wait, 7, 1, 0);
	copy_to(&sim, 0, 1);
	assert_false(look(&sim, 1, text, value).there);
	replicate_worker_enter(w);
	assert_true(replicate_wait_done(w, &wait));
	assert_int_equal(replicate_wait_end(w, &wait), 0);
	sim_stop(&sim);
}

/* A replica that doubts its items would drop them in a failover, the new ones too. It counts again
 * after its resync, without another write. */
static void
with_a_replica_in_doubt(void **state)
{
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	struct replicate_wait wait;
	char name[NAME_ROOM];
	uint64_t since;

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	since = replicate_position(w);
	replicate_doubt(sim.nodes[1].replicate, w->placement.ids[0], SOURCE_VOID);
	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	put(&sim, 0, name_of_primary(&sim, 0, name), 1);
	replicate_wait_begin(w, &wait, 7, 1, since);
	copy_to(&sim, 0, 1);
	replicate_worker_enter(w);
	assert_false(replicate_wait_done(w, &wait));
	assert_true(sim_settle(&sim));
	replicate_worker_enter(w);
	assert_true(replicate_wait_done(w, &wait));
	assert_int_equal(replicate_wait_end(w, &wait), 2);
	sim_stop(&sim);
}

/* Both nodes have a turn. Returns whether node 1 has acknowledged all writes of node 0. */
static bool
is_acknowledged(struct sim *sim)
{
	copy_to(sim, 0, 1);
	sim_turn(sim, 0, 0);
	return stats_of(sim, 0, 1).lag_operations == 0;
}

static bool
write_is_acknowledged(struct sim *sim, struct slice name)
{
	sim_time += 2000;
	replicate_worker_enter(sim->nodes[0].workers[0]);
	put(sim, 0, name, 1);
	return is_acknowledged(sim);
}

static void
with_a_busy_stream(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char room[NAME_ROOM];
	unsigned acks = 0;
	struct slice name;

	(void)state;
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	sim_time += 1000000;
	assert_true(write_is_acknowledged(&sim, name));

	/* Without a tick, the stream asks for an ACK after an eighth of the worker's backlog. */
	for (unsigned i = 0; i < 200; i++)
		acks += write_is_acknowledged(&sim, name);
	assert_int_equal(acks, 2);

	/* A wait needs neither a further write nor a tick, and later writes are acknowledged at once. */
	assert_false(is_acknowledged(&sim));
	replicate_worker_enter(sim.nodes[0].workers[0]);
	replicate_hurry(sim.nodes[0].workers[0]);
	assert_true(is_acknowledged(&sim));
	assert_true(write_is_acknowledged(&sim, name));

	sim_time += 1000000;
	assert_true(write_is_acknowledged(&sim, name));
	assert_false(write_is_acknowledged(&sim, name));
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		(void)sim_tick(&sim, 1, i);
	assert_true(is_acknowledged(&sim));
	sim_stop(&sim);
}

static unsigned
replicas_in_pool_of(struct replicate_worker *w, struct slice key)
{
	struct replicate_wait wait;

	replicate_worker_enter(w);
	replicate_wait_begin_in(w, &wait, 7, 1, 0, pool_set_of(w->replicate->store, key));
	assert_true(replicate_wait_done(w, &wait));
	return replicate_wait_end(w, &wait);
}

/* Two clients behind one link are one writer. The wait of one must not hide the other's loss. */
static void
with_a_refused_write_to_another_pool(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char room[NAME_ROOM], error[QUOTA_ERROR_SIZE];
	struct replicate_worker *w;
	struct quota_table table;
	struct slice name;

	(void)state;
	sim_begin(&sim);
	assert_true(quota_table_parse(&table, SLICE_LITERAL("keys,prefix=key-"), error));
	assert_true(quota_install(sim.nodes[0].store, &table));
	w = sim.nodes[0].workers[0];
	name = name_of_primary(&sim, 0, room);
	replicate_worker_enter(w);
	replicate_track_writer(w, 7);
	put(&sim, 0, name, 1);
	stream_mark_refused(
	    w->outgoing[1], replicate_position(w), pool_set_of(sim.nodes[0].store, name), false);
	copy_to(&sim, 0, 1);
	assert_int_equal(replicas_in_pool_of(w, SLICE_LITERAL("other")), 1);
	assert_int_equal(replicas_in_pool_of(w, name), 0);
	sim_stop(&sim);
}

static void
with_a_pop(void **state)
{
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_worker *w;
	char room[NAME_ROOM];
	struct store_key key;
	struct slice name;

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	name = name_of_primary(&sim, 0, room);
	key = store_key(sim.nodes[0].store, name.ptr, name.len);
	put(&sim, 0, name, 1);
	assert_true(prospect_is_good(w, &key, 2));
	copy_to(&sim, 0, 1);
	assert_false(prospect_is_level(w, replicate_position(w), 1));
	copy_to(&sim, 0, 2);
	assert_true(prospect_is_level(w, replicate_position(w), 2));
	assert_false(prospect_is_level(w, replicate_position(w), 3));

	replicate_worker_enter(w);
	lacks_gap(w->outgoing[2]->peer, "a test");
	assert_false(prospect_is_level(w, replicate_position(w), 1));
	assert_false(prospect_is_good(w, &key, 2));
	assert_true(prospect_is_good(w, &key, 1));
	sim_stop(&sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(with_a_successor_that_lacks_the_change),
	    cmocka_unit_test(with_an_extra_holder),
	    cmocka_unit_test(with_a_delete_from_an_old_epoch),
	    cmocka_unit_test(with_a_discard),
	    cmocka_unit_test(with_a_busy_stream),
	    cmocka_unit_test(with_a_lost_write_of_a_displaced_writer),
	    cmocka_unit_test(with_a_confirmed_write_before_a_failover),
	    cmocka_unit_test(with_a_replica_in_doubt),
	    cmocka_unit_test(with_a_refused_write_to_another_pool),
	    cmocka_unit_test(with_a_pop),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
