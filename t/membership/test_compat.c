/* t/membership/test_compat.c: the mark that keeps nodes of release 0.2.0 out, and the way back, on
 * three nodes in one thread. t/upgrade/redis_data.py runs the real release. */
#include <criterion/criterion.h>

#include "server/core/compat.h"
#include "server/membership/upgrade/compat.h"
#include "server/membership/upgrade/downgrade.h"
#include "t/lib/nodes.h"

#define KEYS 40u

enum { MARKED = 4, DROPPING, CLOSED, MARKED_AGAIN = 8 };

static struct nodes ns;
static char why[COMPAT_WHY_MAX];

static void
run(void)
{
	for (unsigned turn = 0; turn < 100; turn++) {
		nodes_turn(&ns, 5);
		for (unsigned i = 0; i < ns.count; i++)
			if (!ns.nodes[i].stands)
				downgrade_tick(node_worker(&ns, i));
	}
}

static void
start(uint32_t version)
{
	ns.replicas = 1;
	ns.version = version;
	nodes_init(&ns, 3, (struct random_state){1});
	run();
}

static void
stop(void)
{
	nodes_fini(&ns);
}

TestSuite(compat, .fini = stop);

static struct cluster *
node(unsigned i)
{
	return &ns.nodes[i].cluster;
}

static bool
permits(unsigned i, enum compat_use use)
{
	return compat_permits(node_worker(&ns, i), use, why);
}

static bool
keeps_out(unsigned i)
{
	return (node(i)->server->compat & COMPAT_HOLDS) != 0;
}

/* Stores KEYS items at their primaries; with TIMED, as a Redis client would with an expiry. */
static void
fill(const char *prefix, bool timed)
{
	for (unsigned n = 0; n < KEYS * ns.count; n++) {
		const struct cluster *cl = node(n % ns.count);
		struct store *st = cl->server->store;
		struct store_head head = {.size = 1};
		char name[32];
		const int len = snprintf(name, sizeof(name), "%s%u", prefix, n / ns.count);
		const struct store_key key = store_key(st, name, (size_t)len);

		if (timed)
			store_head_expire(&head, UINT64_C(1000000000500));
		if (cluster_owns(cl, cl->topology,
			ring_hash_key(topology_kind(cl->topology), slice_of_string(name))))
			cr_assert_eq(store_set(st, &key, &head, "v"), STORE_OK);
	}
}

static uint64_t
items(void)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < ns.count; i++) {
		struct store_stats stats;

		store_stats(node(i)->server->store, &stats);
		sum += stats.items;
	}
	return sum;
}

Test(compat, an_old_or_unknown_member_is_named)
{
	start(0);
	node(0)->old_member = node(2)->node_id;
	cr_expect(!permits(0, COMPAT_READS) && strstr(why, "node c runs a release before") == why);
	node(0)->old_member = 0;
	node(0)->unknown_member = node(1)->node_id;
	cr_expect(!permits(0, COMPAT_WRITES) && strstr(why, "node b has not been reached") == why);
	cr_expect(!keeps_out(0));
	cr_expect(permits(1, COMPAT_WRITES));
	run();
	cr_expect(permits(0, COMPAT_WRITES), "in a marked cluster, no member is old");
}

Test(compat, only_a_write_marks_and_all_nodes_learn_it)
{
	start(0);
	cr_expect(permits(0, COMPAT_READS));
	run();
	cr_expect(!keeps_out(0) && !keeps_out(1));
	cr_expect(permits(0, COMPAT_WRITES) && keeps_out(0));
	run();
	for (unsigned i = 0; i < ns.count; i++)
		cr_expect(keeps_out(i) && compat_is_settled(node(i)->server));
}

Test(compat, a_mark_closes_the_links_to_old_nodes)
{
	start(FRAME_VERSION_WARM);
	cr_expect(!permits(0, COMPAT_WRITES) && strstr(why, "node b runs") == why);
	compat_raise(node(0), MARKED);
	run();
	cr_expect(!link_up(link_to(node_worker(&ns, 0), 1)));
	cr_expect(!link_up(link_to(node_worker(&ns, 1), 0)));
	cr_expect(link_up(link_to(node_worker(&ns, 1), 2)) && !keeps_out(1));
}

Test(compat, a_downgrade_uncovers_no_previous_value)
{
	start(0);
	fill("plain", false);
	fill("both", false);
	cr_assert(permits(0, COMPAT_WRITES));
	fill("timed", true);
	run();
	cr_assert_eq(items(), 2 * 3 * KEYS);
	for (unsigned i = 0; i < ns.count; i++) {
		compat_raise(node(i), DROPPING);
		compat_tell(node_worker(&ns, i));
	}
	/* The replicas still have the previous values when the primaries delete these. */
	fill("both", true);
	for (unsigned i = 0; i < ns.count; i++)
		while (node(i)->downgrade.done != DROPPING)
			downgrade_tick(node_worker(&ns, i));
	cr_expect(!permits(1, COMPAT_READS) && strstr(why, "rolled back") != NULL && keeps_out(1));
	compat_raise(node(0), CLOSED);
	for (unsigned round = 0; round < 1000 && (keeps_out(0) || keeps_out(1) || keeps_out(2));
	     round++)
		run();
	cr_expect_eq(items(), 2 * KEYS);
	for (unsigned i = 0; i < ns.count; i++)
		cr_expect(!keeps_out(i) && !permits(i, COMPAT_WRITES));
	compat_raise(node(2), MARKED_AGAIN);
	compat_raise(node(2), CLOSED);
	run();
	cr_expect(keeps_out(0) && permits(0, COMPAT_WRITES));
}

Test(compat, loaded_items_mark_a_node_whose_note_is_older)
{
	start(0);
	fill("plain", false);
	compat_load(node(0), COMPAT_STATE_FIRST, false);
	cr_expect(!keeps_out(0));
	fill(KEY_MAGIC "\x81", false);
	compat_load(node(0), 0, false);
	cr_expect(
	    !keeps_out(0), "a binary key in a memory file of 0.2.0 can look like an encoded name");
	fill("timed", true);
	compat_load(node(0), COMPAT_STATE_FIRST, false);
	cr_expect(keeps_out(0) && compat_state(node(0)) == MARKED);
	compat_load(node(1), CLOSED, false);
	cr_expect(keeps_out(1) && compat_state(node(1)) == CLOSED);
}
