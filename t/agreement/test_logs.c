/* t/agreement/test_logs.c: the voters wait for nodes that may return with a log (assembly.h).
 *
 *	test_logs [ROUNDS]
 */
#include <stdlib.h>
#include <string.h>

#include "t/agreement/assembly.h"
#include "t/lib/unit.h"

static struct assembly all;
static unsigned rounds = 3;

static unsigned
any(unsigned n)
{
	return (unsigned)random_below(&all.r, n);
}

/* Whether NODE has keys by the newest map. */
static bool
owns_keys(unsigned node)
{
	const struct topology *t = assembly_newest_map(&all)->topology;
	unsigned index;

	return topology_find_id(t, all.nodes[node].id, &index) && topology_node(t, index)->eligible;
}

static bool
is_voter(unsigned node)
{
	const struct map *map = assembly_newest_map(&all);

	for (unsigned i = 0; i < map->voter_count; i++)
		if (map->voters[i].node == all.nodes[node].id)
			return true;
	return false;
}

#define LOG_WAIT_MS 6000u

static void
begin_with_ring(unsigned count, enum ring_kind kind)
{
	struct random_state r;

	random_init(&r);
	memset(&all, 0, sizeof(all));
	all.log_wait = LOG_WAIT_MS * MILLISECOND;
	all.kind = kind;
	assembly_begin(&all, count, r);
	assembly_run(&all, 2000);
	(void)assembly_settle(&all, 1000);
}

static void
begin_with_logs(unsigned count)
{
	begin_with_ring(count, RING_NATIVE);
}

/* Whether each key has a holder with keys by the newest map, and so a log that counts. */
static bool
no_log_is_void(void)
{
	for (unsigned p = 0; p < ASSEMBLY_POINTS; p++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n = topology_copies(all.list, all.points[p], holders), owners = 0;

		for (unsigned i = 0; i < n; i++)
			owners += owns_keys(holders[i]);
		if (owners == 0)
			return false;
	}
	return true;
}

static unsigned
any_node(bool running)
{
	unsigned node = any(all.count);

	while (all.nodes[node].server != running)
		node = (node + 1) % all.count;
	return node;
}

/* The nodes fail one after the other, so the last ones have time to fail the first ones over. */
static void
no_failover_voids_the_last_log_of_a_key(void **state)
{
	(void)state;
	for (unsigned i = 0; i < rounds; i++) {
		begin_with_logs(3 + any(6));
		for (unsigned n = 0; n < all.count; n++) {
			assert_true(no_log_is_void());
			(any(2) == 0 ? assembly_crash : assembly_kill)(&all, any_node(true));
			assembly_run(&all, any(300));
		}
		for (unsigned n = 0; n < all.count; n++) {
			assembly_start(&all, any_node(false), true);
			assembly_run(&all, any(300));
			assert_true(no_log_is_void());
		}
		(void)assembly_settle(&all, 5000);
		assembly_end(&all);
	}
}

/* Finds a key without whose HOLDERS a quorum remains, and returns how many they are. */
static unsigned
find_spare_holders(uint16_t *holders)
{
	for (unsigned p = 0;; p++) {
		unsigned voters = 0, n;

		assert_in_range(p, 0, 999);
		all.points[0] = (uint32_t)random_next(&all.r);
		n = topology_copies(all.list, all.points[0], holders);
		for (unsigned i = 0; i < n; i++)
			voters += is_voter(holders[i]);
		if (voters < 3)
			return n;
	}
}

/* All holders of a key fail. It gets an empty primary only when the wait, which is extended
 * once, is over. */
static void
the_wait_for_logs_ends(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n;

	(void)state;
	begin_with_logs(9);
	n = find_spare_holders(holders);
	for (unsigned i = 0; i < n; i++)
		assembly_crash(&all, holders[i]);
	assembly_run(&all, 2000);
	for (unsigned i = 0; i < all.count; i++)
		if (all.nodes[i].keeper)
			agreement_wait_again(&all.nodes[i].agreement, all.nodes[i].clock);
	assembly_run(&all, LOG_WAIT_MS - 1000);
	assert_true(no_log_is_void());
	(void)assembly_settle(&all, 3000);
	assembly_end(&all);
}

/* The N HOLDERS keep their keys while their loads advance, and for one wait more. */
static void
load_and_hang(const uint16_t *holders, unsigned n)
{
	for (unsigned ms = 0; ms < 3 * LOG_WAIT_MS; ms += 2000) {
		assembly_run(&all, 2000);
		for (struct assembly_node *node = all.nodes; node < all.nodes + all.count; node++)
			for (unsigned i = 0; i < n && node->keeper; i++)
				agreement_peer_advances(
				    &node->agreement, all.nodes[holders[i]].id, node->clock);
	}
	assembly_run(&all, LOG_WAIT_MS - 1000);
	assert_true(no_log_is_void());
	(void)assembly_settle(&all, 3000);
}

/* The same, but the holders are loading their logs, and then hang. */
static void
the_wait_counts_from_the_last_advance(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n;

	(void)state;
	begin_with_logs(9);
	n = find_spare_holders(holders);
	for (unsigned i = 0; i < n; i++)
		assembly_crash(&all, holders[i]);
	load_and_hang(holders, n);
	assembly_end(&all);
}

/* The nodes stop cleanly, and are not ready before then. They have memory files instead of logs. */
static void
stop_with_memory_files(const uint16_t *nodes, unsigned count)
{
	for (unsigned i = 0; i < all.count; i++)
		all.nodes[i].agreement.options.logs = false;
	for (unsigned i = 0; i < count; i++) {
		all.nodes[nodes[i]].ready_due = all.now + LOG_WAIT_MS * MILLISECOND;
		agreement_leave(&all.nodes[nodes[i]].agreement, all.nodes[nodes[i]].clock);
	}
	assembly_run(&all, 500);
	for (unsigned i = 0; i < count; i++)
		assembly_kill(&all, nodes[i]);
	assembly_run(&all, 1000);
}

static void
a_second_stop_voids_no_memory_file(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n;

	(void)state;
	begin_with_logs(9);
	n = find_spare_holders(holders);
	for (unsigned stop = 0; stop < 3; stop++) {
		stop_with_memory_files(holders, n);
		assert_true(no_log_is_void());
		for (unsigned i = 0; i < n; i++)
			assembly_start(&all, holders[i], true);
	}
	(void)assembly_settle(&all, 5000);
	assembly_end(&all);
}

static void
the_wait_for_a_memory_file_counts_from_the_last_advance(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n;

	(void)state;
	begin_with_logs(9);
	n = find_spare_holders(holders);
	stop_with_memory_files(holders, n);
	load_and_hang(holders, n);
	assembly_end(&all);
}

/* The other nodes have forgotten that the holders stopped cleanly. */
static void
it_does_so_after_a_full_restart(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	bool is_late[TOPOLOGY_NODES_MAX] = {false};
	unsigned n;

	(void)state;
	begin_with_logs(9);
	n = find_spare_holders(holders);
	for (unsigned i = 0; i < n; i++)
		is_late[holders[i]] = true;
	for (unsigned i = 0; i < all.count; i++)
		assembly_kill(&all, i);
	for (unsigned i = 0; i < all.count; i++) {
		if (!is_late[i])
			assembly_start(&all, i, true);
		all.nodes[i].agreement.options.logs = false;
	}
	load_and_hang(holders, n);
	assembly_end(&all);
}

/* By the old file the node has no keys, so its old lease never ends. */
static void
a_node_with_an_old_file_follows_the_newest_map(void **state)
{
	struct assembly_node *n = &all.nodes[0];
	char *old;
	size_t size;

	(void)state;
	begin_with_logs(3);
	while (owns_keys(0)) {
		agreement_leave(&n->agreement, n->clock);
		assembly_run(&all, 20);
	}
	assembly_run(&all, 100);
	assembly_kill(&all, 0);
	size = n->file_size;
	assert_non_null(old = malloc(size));
	memcpy(old, n->file, size);
	assembly_start(&all, 0, true);
	assembly_run(&all, 2000);
	assert_true(owns_keys(0));
	for (unsigned i = 0; i < all.count; i++)
		assembly_kill(&all, i);
	free(n->file);
	n->file = old;
	n->file_size = size;
	for (unsigned i = 0; i < all.count; i++)
		assembly_start(&all, i, true);
	(void)assembly_settle(&all, LOG_WAIT_MS / 2);
	assembly_end(&all);
}

/* All nodes are back. One is ready at once, and the others reload their keys from each other. */
static void
a_long_refill_voids_no_log(void **state)
{
	(void)state;
	begin_with_logs(5);
	for (unsigned i = 0; i < all.count; i++)
		assembly_kill(&all, i);
	for (unsigned i = 0; i < all.count; i++)
		assembly_start(&all, i, true);
	for (unsigned ms = 0; ms < 4 * LOG_WAIT_MS; ms++) {
		for (unsigned i = 1; i < all.count; i++) {
			all.nodes[i].ready_due = all.now + 10 * MILLISECOND;
			agreement_wait_again(&all.nodes[i].agreement, all.nodes[i].clock);
		}
		assembly_run(&all, 1);
	}
	assert_true(no_log_is_void());
	(void)assembly_settle(&all, 5000);
	assembly_end(&all);
}

static void
a_refill_delays_no_failover_of_a_bystander(void **state)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n, bystander = 0;

	(void)state;
	begin_with_ring(7, RING_SINGLE | RING_HASH_TAGS);
	n = topology_copies(all.list, 0, holders);
	for (unsigned i = 0; i < n; i++)
		assembly_kill(&all, holders[i]);
	while (!all.nodes[bystander].server)
		bystander++;
	for (unsigned i = 0; i < n; i++)
		assembly_start(&all, holders[i], true);
	assembly_kill(&all, bystander);
	for (unsigned ms = 0; ms < LOG_WAIT_MS / 2; ms++) {
		for (unsigned i = 0; i < n; i++)
			all.nodes[holders[i]].ready_due = all.now + 10 * MILLISECOND;
		assembly_run(&all, 1);
	}
	assert_true(no_log_is_void());
	assert_false(owns_keys(bystander));
	assembly_end(&all);
}

/* The first RANK nodes fail while the others are learners at that rank. */
static void
learners_delay_a_failover(unsigned rank)
{
	begin_with_logs(5);
	if (rank > RANK_SUCCESSOR) {
		const struct topology *t = assembly_newest_map(&all)->topology;
		struct topology_node nodes[5];
		struct topology *next;

		memcpy(nodes, topology_nodes(t), sizeof(nodes));
		nodes[0].replaced = true;
		assert_int_equal(
		    topology_with_nodes(&next, t, nodes, topology_epoch(t) + 1), TOPOLOGY_OK);
		assembly_wish(&all, 0, next);
		topology_free(&next);
	}
	for (unsigned i = rank; i < all.count; i++) {
		all.nodes[i].learner_rank = rank > RANK_SUCCESSOR ? rank : 0;
		all.nodes[i].lacks = (struct map_set){{rank == RANK_SUCCESSOR}};
	}
	assembly_run(&all, 1000);
	for (unsigned i = 0; i < rank; i++)
		assembly_crash(&all, i);
	assembly_run(&all, 2500);
	assert_true(owns_keys(0) || owns_keys(rank - 1));
	for (unsigned i = rank; i < all.count; i++) {
		all.nodes[i].learner_rank = 0;
		all.nodes[i].lacks = (struct map_set){{0}};
	}
	assembly_run(&all, 1500);
	assert_false(owns_keys(0) || owns_keys(rank - 1));
	assembly_end(&all);
}

static void
a_log_is_awaited_until_its_heirs_are_complete(void **state)
{
	(void)state;
	learners_delay_a_failover(RANK_SUCCESSOR);
	learners_delay_a_failover(RANK_SUCCESSOR + 1);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(no_failover_voids_the_last_log_of_a_key),
	    cmocka_unit_test(a_log_is_awaited_until_its_heirs_are_complete),
	    cmocka_unit_test(the_wait_for_logs_ends),
	    cmocka_unit_test(the_wait_counts_from_the_last_advance),
	    cmocka_unit_test(a_second_stop_voids_no_memory_file),
	    cmocka_unit_test(the_wait_for_a_memory_file_counts_from_the_last_advance),
	    cmocka_unit_test(it_does_so_after_a_full_restart),
	    cmocka_unit_test(a_long_refill_voids_no_log),
	    cmocka_unit_test(a_refill_delays_no_failover_of_a_bystander),
	    cmocka_unit_test(a_node_with_an_old_file_follows_the_newest_map),
	};

	if (argc > 1)
		rounds = (unsigned)strtoul(argv[1], NULL, 0);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
