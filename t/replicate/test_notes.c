/* t/replicate/test_notes.c: a replica hears of a logged change no later than of the key's state after it. */
#include <criterion/criterion.h>

#include "server/replicate/edits/log.h"
#include "server/replicate/notes.h"
#include "t/replicate/structures.h"

#define NAMES 12u

static struct sim sim;
static char rooms[NAMES][NAME_ROOM];
static struct slice names[NAMES]; /* of node 0; the edit log of the first is that of worker 0 */
static uint64_t clock_now = UINT64_C(1) << 60;

/* What each node has been told of each key. */
static struct told {
	uint64_t time;
	unsigned count;
	bool is_touch;
} told[SIM_NODES][NAMES];

static void
take(void *context, const struct store_key *key, uint64_t time, bool is_touch)
{
	struct told *all = context;

	for (unsigned i = 0; i < NAMES; i++)
		if (slice_equal(names[i], slice_of(key->data, key->len)))
			all[i] = (struct told){
			    time > all[i].time ? time : all[i].time, all[i].count + 1, is_touch};
}

static uint64_t clocks[SIM_NODES];

static uint64_t
raise_clock(void *context, uint64_t time)
{
	uint64_t *clock = &clocks[((struct told *)context - told[0]) / NAMES];

	if (time > *clock)
		*clock = time;
	return *clock;
}

static uint64_t
now(void)
{
	return clock_now += 1000000;
}

static void
begin(unsigned copies, bool durable)
{
	struct quota_table table;
	char error[QUOTA_ERROR_SIZE];

	store_thread_join();
	sim = (struct sim){.count = SIM_NODES,
	    .copies = copies,
	    .memory = 16u << 20,
	    .backlog = 8u << 20,
	    .durable = durable};
	sim_begin(&sim);
	cr_assert(
	    quota_table_parse(&table, SLICE_LITERAL("default,share=values"), error), "%s", error);
	for (unsigned i = 0; i < SIM_NODES; i++)
		cr_assert(quota_install(sim.nodes[i].store, &table) &&
		    notes_start(sim.nodes[i].replicate, take, raise_clock, told[i]));
	for (unsigned n = 0, i = 0; i < NAMES; n++) {
		names[i] = name_of(n, rooms[i]);
		i += sim_primary(&sim, names[i]) == 0 &&
		    (i > 0 ||
			edit_log_of(sim.nodes[0].replicate, ring_hash_key(RING_NATIVE, names[i])) ==
			    0);
	}
}

static void
end(void)
{
	sim_stop(&sim);
	store_thread_leave();
}

TestSuite(notes, .fini = end);

static struct store_key
key_of(unsigned i)
{
	return store_key(sim.nodes[0].store, names[i].ptr, names[i].len);
}

static uint64_t
log_change(unsigned i, bool is_touch)
{
	const struct store_key key = key_of(i);
	const uint64_t time = now();

	notes_enter(sim.nodes[0].replicate, &key, time, is_touch);
	return time;
}

static uint64_t
delete_by(unsigned worker, unsigned i)
{
	const struct store_key key = key_of(i);

	replicate_worker_enter(sim.nodes[0].workers[worker]);
	if (store_delete(sim.nodes[0].store, &key) == STORE_NOT_FOUND)
		(void)replicate_delete_missing(sim.nodes[0].workers[worker], &key);
	return log_change(i, false);
}

static void
tick(unsigned worker)
{
	replicate_worker_enter(sim.nodes[0].workers[worker]);
	notes_tick(sim.nodes[0].workers[worker], now());
}

/* Only worker 0's changes arrive. */
static void
send_first(void)
{
	for (unsigned round = 0; round < 3; round++) {
		sim_time += 10000;
		copy_to(&sim, 0, 1);
		tick(0);
		tick(1);
	}
}

static void
settle(void)
{
	for (unsigned round = 0; round < 2; round++) {
		cr_assert(sim_settle(&sim));
		tick(0);
		tick(1);
	}
}

Test(notes, the_delete_of_an_absent_key_is_told_to_its_replica_only)
{
	uint64_t time;

	begin(1, false);
	time = delete_by(0, 0);
	settle();
	cr_assert(
	    told[1][0].count == 1 && told[1][0].time >= time && told[1][0].time < time + 70000);
	cr_assert_eq(told[2][0].count + told[0][0].count, 0);
}

Test(notes, a_write_that_overtakes_a_delete_brings_its_note)
{
	uint64_t time;

	begin(1, false);
	time = delete_by(1, 0);
	send_first();
	put_by(&sim, 0, 0, names[0], 0);
	send_first();
	cr_assert_eq(seqno_at(&sim, 1, names[0]), seqno_at(&sim, 0, names[0]));
	cr_assert_geq(told[1][0].time, time);
}

Test(notes, an_edit_that_overtakes_a_delete_brings_its_note)
{
	uint64_t time;

	begin(1, true);
	time = delete_by(1, 0);
	replicate_worker_enter(sim.nodes[0].workers[0]);
	edit(&sim, 0, names[0], 1, 0);
	send_first();
	cr_assert_eq(seqno_at(&sim, 1, names[0]), seqno_at(&sim, 0, names[0]));
	cr_assert_geq(told[1][0].time, time);
}

Test(notes, a_write_after_an_acknowledged_change_has_no_note)
{
	begin(1, false);
	(void)delete_by(1, 0);
	settle();
	put_by(&sim, 0, 0, names[0], 0);
	put_by(&sim, 0, 0, names[1], 0);
	settle();
	cr_assert(told[1][0].count == 1 && told[1][1].count == 0);
}

Test(notes, a_key_that_loses_its_bucket_keeps_its_time)
{
	struct store_key other;
	uint64_t time;

	begin(1, false);
	time = delete_by(0, 0);
	other = key_of(0);
	other.hash ^= UINT64_C(1) << 40;
	notes_enter(sim.nodes[0].replicate, &other, now(), false);
	settle();
	cr_assert_geq(told[1][0].time, time);
}

Test(notes, a_touch_does_not_hide_the_write_before_it)
{
	begin(1, false);
	put_by(&sim, 0, 0, names[0], 0);
	(void)log_change(0, false);
	(void)log_change(0, true);
	settle();
	cr_assert(told[1][0].count == 1 && !told[1][0].is_touch);
	put_by(&sim, 0, 0, names[0], 0);
	(void)log_change(0, true);
	settle();
	cr_assert(told[1][0].count == 2 && told[1][0].is_touch);
}

Test(notes, a_change_after_the_clock_is_set_back_is_told)
{
	uint64_t time;

	begin(1, false);
	(void)delete_by(0, 0);
	settle();
	told[1][0] = (struct told){0};
	clock_now -= 1000000000;
	notes_forget(sim.nodes[0].replicate);
	tick(0);
	tick(1);
	time = delete_by(0, 0);
	settle();
	cr_assert(told[1][0].time >= time && told[1][0].time < time + 70000);
}

Test(notes, an_edit_waits_for_a_new_link_if_its_note_has_no_memory)
{
	begin(1, false);
	replicate_worker_enter(sim.nodes[0].workers[0]);
	edit(&sim, 0, names[0], 1, 0);
	(void)log_change(0, false);
	sim.links[0].side[0].session->notes.named.failed = true;
	send_first();
	cr_assert(sim.links[0].side[0].has_failed);
	cr_assert_eq(seqno_at(&sim, 1, names[0]), 0);
	sim_link_down(&sim, &sim.links[0]);
	settle();
	assert_same(&sim, 0, 1, names[0]);
	cr_assert_gt(told[1][0].count, 0);
}

Test(notes, a_removal_by_a_background_resync_is_told_without_a_time)
{
	struct store_key key;

	begin(1, false);
	put(&sim, 0, names[0], 0);
	settle();
	key = key_of(0);
	cr_assert(apply_delete(sim.nodes[0].replicate, &key, seqno_at(&sim, 0, names[0])));
	sim.nodes[0].replicate->options.resync_interval = 100000000;
	sim_time += 100000000;
	settle();
	cr_assert_eq(seqno_at(&sim, 1, names[0]), 0);
	cr_assert(told[1][0].count == 1 && told[1][0].time == 0);
	cr_assert_eq(stats_of(&sim, 1, 0).differences, 1);
}

static void
resync_after_a_change(bool is_before_0_6)
{
	begin(1, false);
	settle();
	for (struct sim_link *link = sim.links; link < sim.links + SIM_LINKS; link++)
		for (unsigned i = 0; i < 2 && link->used; i++)
			link->side[i].session->is_before_0_6 = is_before_0_6;
	clocks[0] = now();
	sim.nodes[0].replicate->options.resync_interval = 100000000;
	sim_time += 100000000;
	settle();
	cr_assert_gt(stats_of(&sim, 0, 1).checks + stats_of(&sim, 1, 0).checks, 0);
}

Test(notes, a_resync_without_items_raises_the_clock)
{
	resync_after_a_change(false);
	cr_assert_eq(clocks[1], clocks[0]);
}

Test(notes, an_older_peer_gets_no_note_without_a_key)
{
	resync_after_a_change(true);
	cr_assert_eq(clocks[1], 0);
}

/* Whichever replica has a state of a key has been told of every logged change before that state. */
static void
check_random_steps(void)
{
	static struct {
		uint64_t seqno, time;
	} changes[NAMES][4000];
	unsigned counts[NAMES] = {0};

	for (unsigned step = 0; step < 4000; step++) {
		const unsigned i = (unsigned)random_below(&sim.chance, NAMES);
		const unsigned worker = (unsigned)random_below(&sim.chance, SIM_WORKERS);
		struct sim_link *link = &sim.links[random_below(&sim.chance, SIM_LINKS)];

		sim_time += 300;
		if (step % 8 == 0) {
			changes[i][counts[i]].time = delete_by(worker, i);
			changes[i][counts[i]++].seqno = store_seqno(sim.nodes[0].store);
		} else if (step % 8 == 1 && i % 2 == 0) {
			put_by(&sim, 0, worker, names[i], 0);
		} else if (step % 8 == 1) {
			replicate_worker_enter(sim.nodes[0].workers[worker]);
			edit(&sim, 0, names[i], 1, 0);
		} else if (step % 64 == 2 && link->used) {
			(link->up ? sim_link_down : sim_link_up)(&sim, link);
		}
		tick(worker);
		for (unsigned n = 0; n < 4; n++)
			sim_step(&sim);
		for (unsigned node = 1; node < SIM_NODES; node++) {
			const uint64_t seqno = seqno_at(&sim, node, names[i]);

			for (unsigned n = 0; n < counts[i] && changes[i][n].seqno < seqno; n++)
				if (told[node][i].time < changes[i][n].time)
					cr_assert_fail("step %u: node %u lacks a note", step, node);
		}
	}
	settle();
	for (unsigned i = 0; i < NAMES; i++)
		cr_assert(counts[i] > 0 && told[1][i].time >= changes[i][counts[i] - 1].time);
}

Test(notes, random_steps)
{
	begin(2, false);
	check_random_steps();
}

Test(notes, random_steps_in_a_durable_cluster)
{
	begin(1, true);
	check_random_steps();
}
