/* t/membership/test_read_leases.c: failovers, planned changes and flushes wait for read leases.
 *
 * The nodes are simulated (whole.h). The holder is cut off from the primary, so it hears of no
 * invalidation and serves its copy until its lease is over. It must not serve the old value
 * once a client of another node has seen the change.
 */
#include "cluster/agreement/read_lease.h"
#include "cluster/compat_state.h"
#include "server/grant/grant.h"
#include "server/membership/changes/regroup.h"
#include "slab/flush.h"
#include "t/lib/unit.h"
#include "t/membership/whole.h"

#define PATIENCE (5 * SECOND)
#define GET      "get key\r\n"
#define SET_NEW  "set key 0 0 3\r\nnew\r\n"
#define MISS     "END\r\n"

static struct whole all;
static unsigned primary, replica, holder;
static struct whole_client reader, observer, actor;
static const char *read_request;
static uint64_t lease_end; /* of the holder that is cut off, on the primary's clock */

/* ---------------------------------------------------------------- clients */

static void
step(void)
{
	whole_step(&all, all.now + MILLISECOND);
}

static void
run_for(uint64_t time)
{
	for (const uint64_t end = all.now + time; all.now < end;)
		step();
}

static void
send_to(struct whole_client *client, unsigned node, const char *request)
{
	if (client->node != node)
		whole_disconnect(&all, client);
	assert_true(client->c != NULL || whole_connect(&all, node, client));
	client->request.len = 0;
	answer_add(&client->request, request, strlen(request));
	whole_send(&all, client);
}

static bool
got(const struct whole_client *client, const char *reply)
{
	return slice_equal(
	    slice_of(client->reply.bytes, client->reply.len), slice_of_string(reply));
}

static void
await_reply(const struct whole_client *client)
{
	for (const uint64_t end = all.now + PATIENCE; client->reply.len == 0; step())
		assert_true(all.now < end);
}

static void
expect(unsigned node, const char *request, const char *reply)
{
	send_to(&actor, node, request);
	await_reply(&actor);
	assert_true(got(&actor, reply));
}

/* Takes one step. A forwarded read gets no reply so soon, and is abandoned. */
static bool
holder_serves_old(void)
{
	send_to(&reader, holder, read_request);
	whole_worker_run(&all.nodes[holder]);
	if (reader.reply.len == 0)
		whole_disconnect(&all, &reader);
	step();
	return reader.reply.len > 0 &&
	    memmem(reader.reply.bytes, reader.reply.len, "old", 3) != NULL;
}

static void
await_copy(void)
{
	for (const uint64_t end = all.now + PATIENCE; !holder_serves_old();)
		assert_true(all.now < end);
}

/* All other links work, so that nothing else delays the change. */
static void
stall_session(bool stalled)
{
	struct whole_end *e;

	LIST_FOREACH(e, &all.nodes[holder].ends, entry)
		if (e->other == primary && e->c != NULL && link_outgoing(e->c->link))
			e->stalled = stalled;
}

static void
cut_off_holder(void)
{
	await_copy();
	stall_session(true);
	assert_true(holder_serves_old());
	lease_end = all.nodes[primary].page.read_until;
}

/* This holder hears of a new topology from other nodes and stops early. A sidecar might not. */
static void
check_copy_is_dead(void)
{
	assert_true(lease_end <= whole_clock(&all.nodes[primary]));
	assert_false(holder_serves_old());
}

/* Repeats REQUEST at NODE until it gets REPLY, and returns how long that took. */
static uint64_t
await_change(unsigned node, const char *request, const char *reply)
{
	const uint64_t begun = all.now;

	do {
		assert_true(all.now < begun + PATIENCE);
		send_to(&observer, node, request);
		await_reply(&observer);
	} while (!got(&observer, reply));
	check_copy_is_dead();
	return all.now - begun;
}

/* ---------------------------------------------------------------- the cluster */

static unsigned
node_at(const struct topology *t, unsigned index)
{
	unsigned node = 0;

	while (all.nodes[node].id != topology_node(t, index)->id)
		node++;
	return node;
}

static int
setup(void **state UNUSED)
{
	const struct whole_options options = {
	    .count = 3, .replicas = 1, .ring_points = 1, .structures = true, .hot_keys = true};
	const struct topology *t;
	uint16_t nodes[2];

	whole_begin(&all, &options, (struct random_state){1});
	run_for(3 * SECOND);
	t = all.nodes[0].cluster->topology;
	assert_int_equal(
	    topology_holders(t, ring_hash_key(topology_kind(t), SLICE_LITERAL("key")), nodes, 2),
	    2);
	primary = node_at(t, nodes[0]);
	replica = node_at(t, nodes[1]);
	holder = 3 - primary - replica;
	read_request = GET;
	lease_end = 0;
	expect(primary, "set key 0 0 3\r\nold\r\n", "STORED\r\n");
	run_for(10 * MILLISECOND);
	return 0;
}

static int
teardown(void **state UNUSED)
{
	struct whole_client *const clients[] = {&reader, &observer, &actor};

	whole_end(&all);
	for (unsigned i = 0; i < 3; i++) {
		answer_free(&clients[i]->request);
		answer_free(&clients[i]->reply);
		*clients[i] = (struct whole_client){0};
	}
	return 0;
}

static struct store *
store_of(unsigned node)
{
	all.current = &all.nodes[node];
	return all.nodes[node].m.server.store;
}

/* ---------------------------------------------------------------- another primary */

static void
crash_waits_for_the_lease(void **state UNUSED)
{
	cut_off_holder();
	whole_kill(&all, primary, false);
	assert_true(await_change(replica, SET_NEW, "STORED\r\n") < 2 * READ_LEASE_MAX);
}

static void
crash_without_leases_does_not_wait(void **state UNUSED)
{
	await_copy();
	run_for(5 * SECOND); /* the holder stops renewing */
	whole_kill(&all, primary, false);
	assert_true(await_change(replica, SET_NEW, "STORED\r\n") < READ_LEASE_MAX / 2);
}

static void
quick_restart(void **state UNUSED)
{
	cut_off_holder();
	whole_kill(&all, primary, false);
	step();
	whole_start(&all, primary);
	(void)await_change(replica, SET_NEW, "STORED\r\n");
}

/* The primary goes on granting read leases until it has lost its keys. */
static void
read_until_failover(void)
{
	const uint64_t end = all.now + PATIENCE;
	struct whole_node *n = &all.nodes[primary];
	const struct agreement *voter = &all.nodes[replica].keeper.agreement;

	for (const uint64_t epoch = map_epoch(voter->lease.map);
	     map_epoch(voter->lease.map) == epoch;) {
		assert_true(all.now < end);
		(void)holder_serves_old();
	}
	assert_true(n->page.read_until <= whole_clock(n));
}

/* The page lists a second worker, which never runs. */
static void
one_worker_hangs(void **state UNUSED)
{
	await_copy();
	all.nodes[primary].page.threads = 2;
	read_until_failover();
}

static void
keeper_hangs(void **state UNUSED)
{
	await_copy();
	all.nodes[primary].keeper_paused = all.now + PATIENCE;
	read_until_failover();
}

static void
await_handover(void)
{
	const uint64_t end = all.now + PATIENCE;

	while (cluster_has_keys(all.nodes[primary].m.worker->cluster)) {
		assert_true(all.now < end);
		step();
	}
	(void)await_change(replica, SET_NEW, "STORED\r\n");
}

static void
drain(void **state UNUSED)
{
	cut_off_holder();
	whole_mark(&all, primary, primary, false);
	await_handover();
}

static void
clean_stop(void **state UNUSED)
{
	cut_off_holder();
	whole_stop(&all, primary);
	await_handover();
}

static void
failback_revives_no_copy(void **state UNUSED)
{
	await_copy();
	all.nodes[primary].keeper_paused = all.now + 2 * SECOND;
	run_for(3 * SECOND / 2);
	expect(replica, SET_NEW, "STORED\r\n");
	for (const uint64_t end = all.now + 3 * SECOND; all.now < end; run_for(10 * MILLISECOND))
		assert_false(holder_serves_old());
	assert_true(cluster_has_keys(all.nodes[primary].m.worker->cluster));
}

/* ---------------------------------------------------------------- flushes */

/* No later lease may revive the copy, and no barrier may remain. */
static void
await_flush(void)
{
	(void)await_change(primary, GET, MISS);
	stall_session(false);
	for (unsigned i = 0; i < 200; i++)
		assert_false(holder_serves_old());
	run_for(11 * SECOND); /* a holder that was silent gets no copies for a while */
	expect(primary, "set key 0 0 3\r\nold\r\n", "STORED\r\n");
	await_copy();
}

static void
flush_at_the_primary(void **request)
{
	cut_off_holder();
	send_to(&actor, primary, *request);
	await_flush();
}

static void
flush_at_a_peer(void **request)
{
	cut_off_holder();
	send_to(&actor, replica, *request);
	await_flush();
}

static void
flush_with_a_live_holder_is_quick(void **request)
{
	uint64_t begun;

	await_copy();
	begun = all.now;
	expect(replica, *request, "OK\r\n");
	assert_true(all.now - begun < READ_LEASE_MAX / 2);
	assert_false(holder_serves_old());
}

static void
delayed_flush(void **state UNUSED)
{
	expect(replica, "flush_all 2\r\n", "OK\r\n");
	for (const uint64_t end = all.now + 1980 * MILLISECOND; all.now < end;)
		(void)holder_serves_old();
	cut_off_holder();
	await_flush();
}

static void
flush_as_news(void **state UNUSED)
{
	cut_off_holder();
	(void)store_flush_now(store_of(replica), STORE_FROM_PEER, STORE_SEQNO_MAX);
	await_flush();
}

static void
mark_as_news(void **state UNUSED)
{
	cut_off_holder();
	(void)store_flush_prefix_now(
	    store_of(replica), 0, SLICE_LITERAL("k"), STORE_FROM_PEER, STORE_SEQNO_MAX);
	await_flush();
}

static void
flush_in_a_handshake(void **state UNUSED)
{
	cut_off_holder();
	whole_break(&all, primary, replica);
	(void)store_flush_now(store_of(replica), STORE_FROM_PEER, STORE_SEQNO_MAX);
	await_flush();
}

static void
coordinator_dies(void **state UNUSED)
{
	cut_off_holder();
	send_to(&actor, replica, "flush_all\r\n");
	run_for(10 * MILLISECOND);
	whole_kill(&all, replica, false);
	run_for(READ_LEASE_MAX);
	whole_start(&all, replica);
	await_flush();
}

/* The teardown frees the workers while the barrier is open. */
static void
exit_during_a_barrier(void **state UNUSED)
{
	cut_off_holder();
	grant_barrier_begin(all.nodes[primary].cluster, &(struct grant_barrier){0});
	run_for(READ_LEASE_MAX / 2);
}

static void
downgrade(void **state UNUSED)
{
	struct cluster *cl = all.nodes[primary].cluster;

	expect(primary, "delete key\r\n", "DELETED\r\n");
	expect(replica, "*4\r\n$4\r\nHSET\r\n$3\r\nkey\r\n$1\r\nf\r\n$3\r\nold\r\n", ":1\r\n");
	read_request = "*3\r\n$4\r\nHGET\r\n$3\r\nkey\r\n$1\r\nf\r\n";
	cut_off_holder();
	compat_raise(cl, compat_state_next(compat_state(cl), COMPAT_DROPPING));
	for (const uint64_t end = all.now + PATIENCE; cl->downgrade.deleted == 0; step())
		assert_true(all.now < end);
	check_copy_is_dead();
	run_for(SECOND);
	assert_int_equal(cl->downgrade.barrier, 0);
}

static void
regroup(void **state UNUSED)
{
	cut_off_holder();
	all.current = &all.nodes[primary];
	regroup_flush(&(struct regrouping){.epochs[1] = 1}, all.current->cluster);
	check_copy_is_dead();
}

#define TEST(f)            cmocka_unit_test_setup_teardown(f, setup, teardown)
#define TEST_WITH(f, data) cmocka_unit_test_prestate_setup_teardown(f, setup, teardown, data)

int
main(void)
{
	static char everything[] = "flush_all\r\n", prefix[] = "flush_prefix k\r\n";
	const struct CMUnitTest tests[] = {
	    TEST(crash_waits_for_the_lease),
	    TEST(crash_without_leases_does_not_wait),
	    TEST(quick_restart),
	    TEST(one_worker_hangs),
	    TEST(keeper_hangs),
	    TEST(drain),
	    TEST(clean_stop),
	    TEST(failback_revives_no_copy),
	    TEST_WITH(flush_at_the_primary, everything),
	    TEST_WITH(flush_at_the_primary, prefix),
	    TEST_WITH(flush_at_a_peer, everything),
	    TEST_WITH(flush_at_a_peer, prefix),
	    TEST_WITH(flush_with_a_live_holder_is_quick, everything),
	    TEST_WITH(flush_with_a_live_holder_is_quick, prefix),
	    TEST(delayed_flush),
	    TEST(flush_as_news),
	    TEST(mark_as_news),
	    TEST(flush_in_a_handshake),
	    TEST(coordinator_dies),
	    TEST(exit_during_a_barrier),
	    TEST(downgrade),
	    TEST(regroup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
