/* t/replicate/test_failures.c: each allocation of a replica fails in turn while it applies a write.
 * The replica then has the new value or none, or it gives up the link and resyncs. */
#include "t/lib/failures.h"

#define malloc real_malloc /* for the simulator's frames */
#include "t/replicate/structures.h"

enum write { SMALL, IN_PARTS, PACKED, TREE, PACKED_EDITS, TREE_EDITS, WRITES };

static struct sim sim;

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

/* False if node 1 has given up LINK. */
static bool
deliver_all(struct sim_link *link, unsigned which)
{
	struct sim_side *from = &link->side[which], *to = &link->side[!which];
	bool is_good = true;

	for (struct sim_message *m; is_good && (m = STAILQ_FIRST(&from->sent)) != NULL; free(m)) {
		STAILQ_REMOVE_HEAD(&from->sent, entry);
		from->unsent -= m->frame.body.len;
		replicate_worker_enter(sim.nodes[to->node].workers[to->worker]);
		failures.is_armed = to->node == 1;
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

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(no_failure_leaves_the_overwritten_value),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
