/* t/replicate/test_failures.c: each allocation of a node fails in turn while it starts, resyncs, or
 * replicates a write. Node 0 is the primary. */
#include "server/replicate/apply.h"
#include "server/replicate/shortfall.h"
#include "t/lib/failures.h"

#define malloc real_malloc /* for the simulator's frames */
#include "t/replicate/structures.h"

enum write { SMALL, IN_PARTS, PACKED, TREE, PACKED_EDITS, TREE_EDITS, WRITES };

static struct sim sim;
static unsigned failing; /* the node; SIM_NODES = none */

static void
write_new(struct slice name, enum write write)
{
	struct store *st = sim.nodes[0].store;
	const struct store_key key = store_key(st, name.ptr, name.len);
	const struct store_head head = {.size = write == SMALL ? 500 : 200000};

	replicate_worker_enter(sim.nodes[0].workers[0]);
	if (write <= IN_PARTS)
		assert_int_equal(store_set(st, &key, &head, some_bytes(&sim, 0).ptr), STORE_OK);
	else if (write <= TREE)
		link_whole(&sim, 0, name, write == PACKED ? 3 : 100);
	else
		edit(&sim, 0, name, write == PACKED_EDITS ? 3 : 3000, 1);
}

/* False if the receiver has given up LINK. */
static bool
deliver_all(struct sim_link *link, unsigned which)
{
	struct sim_side *from = &link->side[which], *to = &link->side[!which];
	bool is_good = true;

	for (struct sim_message *m; is_good && (m = STAILQ_FIRST(&from->sent)) != NULL; free(m)) {
		STAILQ_REMOVE_HEAD(&from->sent, entry);
		from->unsent -= m->frame.body.len;
		replicate_worker_enter(sim.nodes[to->node].workers[to->worker]);
		failures.is_armed = to->node == failing;
		is_good = replica_session_receive(to->session, &m->frame);
		failures.is_armed = false;
	}
	return is_good;
}

/* There are no ticks, so no resync hides what the replica has done. False if a link is down. */
static bool
exchange(void)
{
	for (unsigned round = 0; round < 40; round++) {
		sim_time += 2000;
		for (unsigned i = 0; i < 2 * SIM_WORKERS; i++)
			sim_turn(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		for (unsigned i = 0; i < 2 * SIM_LINKS; i++)
			if (sim.links[i / 2].up && !deliver_all(&sim.links[i / 2], i % 2)) {
				sim_link_down(&sim, &sim.links[i / 2]);
				return false;
			}
	}
	return true;
}

/* Returns whether the replica has lost the key. */
static bool
fail_at(enum write write, unsigned first, bool persists)
{
	char room[NAME_ROOM];
	struct slice name;
	bool is_lost;

	sim = (struct sim){.count = 2, .copies = 1, .memory = 16u << 20};
	/* AddressSanitizer marks every byte of a backlog, so only the many edits get a large one. */
	sim.backlog = write == TREE_EDITS ? 32u << 20 : 4u << 20;
	sim.chance.state = 1;
	sim_start(&sim);
	name = name_of_primary(&sim, 0, room);
	put(&sim, 0, name, 0);
	if (write >= PACKED_EDITS)
		link_whole(&sim, 0, name, write == PACKED_EDITS ? 2 : 100);
	assert_true(sim_settle(&sim));
	assert_same(&sim, 0, 1, name);

	failures = (__typeof__(failures)){.persists = persists, .first = first};
	failing = 1;
	write_new(name, write);
	if (!exchange())
		assert_true(sim_settle(&sim));
	if (!(is_lost = seqno_at(&sim, 1, name) == 0))
		assert_same(&sim, 0, 1, name);
	assert_true(!is_lost || failures.count >= first);
	store_check(sim.nodes[1].store);
	sim_stop(&sim);
	return is_lost;
}

static void
no_failure_leaves_the_overwritten_value(void **state)
{
	unsigned losses = 0;

	(void)state;
	for (enum write write = 0; write < WRITES; write++) {
		unsigned first = 0;

		do {
			assert_true(++first < 1000);
			losses += fail_at(write, first, false);
			losses += fail_at(write, first, true);
		} while (failures.count >= first);
		print_message("write %d: %u allocations\n", write, first - 1);
		assert_true(first > 1);
	}
	assert_int_not_equal(losses, 0);
}

/* ---------------------------------------------------------------- starts and resyncs */

static void
start(bool durable)
{
	sim = (struct sim){
	    .count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1u << 20, .durable = durable};
	sim.chance.state = 1;
	sim_start(&sim);
	assert_true(sim_settle(&sim));
}

/* Each worker has a turn and a tick, and all frames arrive. A link that fails comes up again. */
static void
step(void)
{
	sim_time += 2000;
	for (unsigned i = 0; i < 2 * SIM_WORKERS; i++) {
		failures.is_armed = i / SIM_WORKERS == failing;
		sim_turn(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		(void)sim_tick(&sim, i / SIM_WORKERS, i % SIM_WORKERS);
		failures.is_armed = false;
	}
	for (struct sim_link *l = sim.links; l->used; l++)
		if (!deliver_all(l, 0) || !deliver_all(l, 1) || l->side[0].has_failed) {
			sim_link_down(&sim, l);
			sim_link_up(&sim, l);
		}
}

static void
a_start_reports_each_failure(void **state)
{
	const struct store_options small = {
	    .memory_limit = 2u << 20, .index_power = 8, .item_size_max = 1u << 20};
	struct replicate_options options = {.transport = &sim_transport, .workers = 1};
	unsigned first = 0;

	(void)state;
	start(false);
	do {
		struct sim_side side = {.placement = &sim.nodes[0].placement};
		struct replica_session *session = NULL;
		struct replicate_worker *w = NULL;
		struct replicate *r;
		const char *error;

		assert_int_equal(store_new(&options.store, &small, &error), 0);
		STAILQ_INIT(&side.sent);
		failures = (__typeof__(failures)){.is_armed = true, .first = ++first};
		r = replicate_new(&options);
		if (r != NULL)
			w = replicate_worker_new(r, 0);
		if (w != NULL) {
			replicate_worker_enter(w);
			replicate_set_placement(w, side.placement);
			session = replica_session_up(w, &side, 1, sim_ids[1], 1, true);
		}
		failures.is_armed = false;
		assert_int_equal(session == NULL, failures.count >= first);
		replicate_worker_free(&w);
		store_free(&options.store);
		replicate_free(&r);
		sim_free_messages(&side);
	} while (failures.count >= first);
	sim_stop(&sim);
}

static void
a_resync_begins_when_memory_returns(void **state)
{
	char room[NAME_ROOM];

	(void)state;
	for (failing = 0; failing < 2; failing++) {
		struct store_key key;
		struct slice name;

		start(false);
		name = name_of_primary(&sim, 0, room);
		put(&sim, 0, name, 0);
		assert_true(sim_settle(&sim));
		key = store_key(sim.nodes[1].store, name.ptr, name.len);
		assert_true(apply_drop(sim.nodes[1].replicate, &key, STORE_SEQNO_MAX, 0));
		sim_epoch++;
		sim_take_topology(&sim, 0);
		sim_take_topology(&sim, 1);
		failures = (__typeof__(failures)){.persists = true, .first = 1};
		for (unsigned i = 0; i < 40; i++)
			step();
		assert_int_equal(seqno_at(&sim, 1, name), 0);
		/* The scan after a topology change needs no memory. */
		assert_int_equal(replicate_marked_epoch(sim.nodes[failing].replicate), sim_epoch);
		assert_true(sim_settle(&sim));
		assert_int_not_equal(seqno_at(&sim, 1, name), 0);
		sim_stop(&sim);
	}
}

/* ---------------------------------------------------------------- durable transactions */

/* Each deletes the source and creates the target. */
enum transfer { MOVE, COPY, BULK_COPY };

static struct slice source, target;

static struct slice
with_own_tag(char *text)
{
	while (sim_primary(&sim, slice_of_string(text)) != 0)
		strchr(text, '{')[1]++;
	return slice_of_string(text);
}

static void
start_with_source(void)
{
	static char first[] = DATABASE_1 "{a}1", second[] = DATABASE_1 "{a}2";

	start(true);
	source = with_own_tag(first);
	target = with_own_tag(second);
	replicate_worker_enter(sim.nodes[0].workers[0]);
	link_whole(&sim, 0, source, 30);
	assert_true(sim_settle(&sim));
	/* New links have no buffers yet. */
	for (struct sim_link *l = sim.links; l->used; l++)
		sim_link_down(&sim, l);
	assert_true(sim_settle(&sim));
	replicate_worker_enter(sim.nodes[0].workers[0]);
}

static void
transfer(enum transfer how)
{
	const struct store_key key = store_key(sim.nodes[0].store, source.ptr, source.len);
	struct change_group group = {0};

	if (how == MOVE) {
		move_item(&sim, 0, source, target);
		return;
	}
	(void)change_group_enter(&group);
	assert_int_equal(store_delete(sim.nodes[0].store, &key), STORE_OK);
	link_whole(&sim, 0, target, how == COPY ? 30 : 1400);
	change_group_leave(NULL);
	change_group_end(&group);
}

/* NODE lacks memory for a while. The replica can be promoted at any moment, so it must always have
 * exactly one of the keys. */
static void
expect_whole_transfer(unsigned node)
{
	for (unsigned i = 0; i < 1000 && seqno_at(&sim, 1, target) == 0; i++) {
		failing = i < 10 ? node : SIM_NODES;
		step();
		if ((seqno_at(&sim, 1, source) == 0) == (seqno_at(&sim, 1, target) == 0))
			fail_msg(
			    "allocation %u tears the transaction in step %u", failures.first, i);
		if (i > 20 && shortfall_is_binding(sim.nodes[1].replicate, sim_ids[0]))
			return;
	}
	assert_same(&sim, 0, 1, target);
	replicate_compare(sim.nodes[1].replicate, sim_ids[0]); /* ends a shortfall */
	assert_true(sim_settle(&sim));
	assert_true(replicate_is_fit(sim.nodes[0].replicate, sim_ids[1]));
}

/* Later allocations only repeat for each slice. */
static void
fail_transfers(unsigned node, enum transfer how)
{
	for (unsigned i = 0; i < 2 * 6; i++) {
		start_with_source();
		failures = (__typeof__(failures)){.persists = i % 2, .first = 1 + i / 2};
		transfer(how);
		expect_whole_transfer(node);
		sim_stop(&sim);
		if (failures.count < failures.first)
			break;
	}
	assert_true(failures.first > 1);
}

static void
a_primary_sends_a_move_again(void **state)
{
	(void)state;
	fail_transfers(0, MOVE);
}

static void
a_replica_deletes_no_source_without_its_copy(void **state)
{
	(void)state;
	fail_transfers(1, COPY);
}

static void
a_primary_sends_no_deletion_without_its_copy(void **state)
{
	(void)state;
	fail_transfers(0, BULK_COPY);
}

static void
a_replica_keeps_the_source_of_a_failed_move(void **state)
{
	(void)state;
	fail_transfers(1, MOVE);
}

static void
a_group_without_memory_arrives_whole(void **state)
{
	(void)state;
	start_with_source();
	failures = (__typeof__(failures)){.is_armed = true, .first = 1};
	transfer(BULK_COPY);
	failures.is_armed = false;
	expect_whole_transfer(SIM_NODES);
	sim_stop(&sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(no_failure_leaves_the_overwritten_value),
	    cmocka_unit_test(a_start_reports_each_failure),
	    cmocka_unit_test(a_resync_begins_when_memory_returns),
	    cmocka_unit_test(a_primary_sends_a_move_again),
	    cmocka_unit_test(a_replica_deletes_no_source_without_its_copy),
	    cmocka_unit_test(a_primary_sends_no_deletion_without_its_copy),
	    cmocka_unit_test(a_replica_keeps_the_source_of_a_failed_move),
	    cmocka_unit_test(a_group_without_memory_arrives_whole),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
