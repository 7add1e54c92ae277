/* t/resp/test_local.c: on the cluster port, commands without keys see one node, so that the replies of
 * all nodes add up to each key, event and subscriber once. t/resp/fan_out.py uses real nodes. */
#include "server/resp/script/vm.h"
#include "server/resp/session.h"
#include "t/resp/pubsub.h"
#include "t/resp/replies.h"

#define NODES 3u
#define KEYS  120u
#define OK    "+OK\r\n"
#define DOWN  "-CLUSTERDOWN The cluster is down\r\n"
#define ALL   "a=x:1,b=x:2,c=x:3"

static struct talk *t;
static struct speaker *plain, *nodes[NODES];

/* How often the listings have had each key, by the number at its end. */
static unsigned seen[KEYS];

static struct speaker *
client_on(unsigned node, enum port_role port)
{
	struct speaker *s = talk_client(t, node);

	SAY(s, "PING", "+PONG\r\n");
	s->c->session->port = (uint8_t)port;
	return s;
}

static void
start(unsigned replicas)
{
	t = talk_new_replicated(NODES, replicas);
	plain = talk_client(t, 0);
	for (unsigned i = 0; i < NODES; i++) {
		nodes[i] = client_on(i, PORT_CLUSTER);
		talk_machine(t, i)->settings.scripts = true;
		talk_machine(t, i)->settings.script_timeout = 600000;
	}
}

static void
stop(void)
{
	talk_free(t);
}

TestSuite(local, .fini = stop);

static void
change_topology(uint64_t epoch, enum ring_kind kind, unsigned points, const char *list)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"),
	    .epoch = epoch,
	    .kind = kind,
	    .points = points,
	    .replicas = t->ns.replicas};

	for (unsigned i = 0; i < NODES; i++) {
		struct topology *next;

		cr_assert(topology_parse(&next, &options, slice_of_string(list)) == TOPOLOGY_OK);
		node_take(&t->ns, i, next);
	}
	pass_time(t, 100);
}

static const struct topology *
topology(void)
{
	return node_worker(&t->ns, 0)->cluster->topology;
}

static unsigned
primary_of(const char *key)
{
	uint16_t primary;

	topology_primaries(
	    topology(), &(uint32_t){topology_point(topology(), slice_of_string(key))}, 1, &primary);
	return primary;
}

static void
fill(const char *prefix)
{
	for (unsigned i = 0; i < KEYS; i++)
		talk_ask(plain, "SET %s:%u v", prefix, i);
	for (unsigned i = 0; i < KEYS; i++)
		HEAR(plain, OK);
	pass_time(t, 100);
}

/* Unless PRIMARY is NODES, all keys must be that node's. Returns their number. */
static int64_t
hear_keys(struct speaker *s, unsigned primary)
{
	const int64_t count = hear_number(s, '*');

	for (int64_t i = 0; i < count; i++) {
		char *key = hear_bulk(s);

		cr_assert(primary == NODES || primary_of(key) == primary, "%s", key);
		seen[strtoul(strrchr(key, ':') + 1, NULL, 10)]++;
		free(key);
	}
	return count;
}

static uint64_t
scan_once(struct speaker *s, uint64_t cursor, const char *pattern, unsigned primary)
{
	char *next;

	talk_ask(s, "SCAN %" PRIu64 " MATCH %s COUNT 5", cursor, pattern);
	HEAR(s, "*2\r\n");
	next = hear_bulk(s);
	cursor = strtoull(next, NULL, 10);
	free(next);
	cr_assert_lt(cursor, UINT64_C(1) << 53);
	(void)hear_keys(s, primary);
	return cursor;
}

static void
scan_from(struct speaker *s, uint64_t cursor, const char *pattern, unsigned primary)
{
	for (unsigned calls = 0; (cursor = scan_once(s, cursor, pattern, primary)) != 0; calls++)
		cr_assert_lt(calls, 2 * KEYS);
}

static void
expect_all(unsigned most)
{
	for (unsigned i = 0; i < KEYS; i++)
		cr_assert(seen[i] >= 1 && seen[i] <= most, "key %u: %u times", i, seen[i]);
	memset(seen, 0, sizeof(seen));
}

static int64_t
number_of(struct speaker *s, const char *command)
{
	talk_ask(s, "%s", command);
	return hear_number(s, ':');
}

/* ---------------------------------------------------------------- keys */

static void
expect_own_keys(struct speaker *s, unsigned node)
{
	char text[64];
	int64_t count;
	char *key;

	talk_ask(s, "KEYS *");
	count = hear_keys(s, node);
	cr_assert_eq(number_of(s, "DBSIZE"), count);
	(void)snprintf(text, sizeof(text), "db0:keys=%" PRId64 ",", count);
	EXPECT_TEXT(s, "INFO keyspace", count > 0 ? text : "!db0");
	SAY(s, "MULTI", OK);
	SAY(s, "DBSIZE", "+QUEUED\r\n");
	SAY(s, "EXEC", "*1\r\n");
	cr_assert_eq(hear_number(s, ':'), count);
	for (unsigned i = 0; i < 10 && count > 0; i++) {
		talk_ask(s, "RANDOMKEY");
		key = hear_bulk(s);
		cr_assert_eq(primary_of(key), node);
		free(key);
	}
	if (count == 0)
		SAY(s, "RANDOMKEY", "$-1\r\n");
}

static void
each_key_once(enum ring_kind kind, const char *list)
{
	start(1);
	change_topology(2, kind, 0, list);
	fill("k");
	for (unsigned i = 0; i < NODES; i++)
		scan_from(nodes[i], 0, "*", i);
	expect_all(1);
	for (unsigned i = 0; i < NODES; i++)
		expect_own_keys(nodes[i], i);
	expect_all(1);
	/* With one primary, each replica port shows that primary's keys. */
	for (unsigned i = 0; i < NODES; i++) {
		expect_own_keys(
		    client_on(i, PORT_REPLICA), kind == RING_SINGLE ? primary_of("k") : i);
		if (kind == RING_SINGLE || i == NODES - 1)
			expect_all(1);
	}
	cr_assert_eq(number_of(plain, "DBSIZE"), KEYS);
}

Test(local, each_key_once_on_the_native_ring)
{
	each_key_once(RING_NATIVE, ALL);
}

Test(local, each_key_once_on_slots)
{
	each_key_once(RING_SLOTS | RING_HASH_TAGS, ALL);
}

Test(local, each_key_once_with_one_primary)
{
	each_key_once(RING_SINGLE, ALL);
}

Test(local, each_key_once_with_a_drained_node)
{
	each_key_once(RING_NATIVE, ALL "~");
}

Test(local, the_owner_of_a_tag_lists_all_that_matches)
{
	unsigned owner;

	start(0);
	fill("{user}");
	owner = topology_slot_primary(topology(), slot_of_key(SLICE_LITERAL("user")));
	for (unsigned i = 0; i < NODES; i++) {
		talk_ask(nodes[i], "KEYS {user}*");
		cr_assert_eq(hear_keys(nodes[i], NODES), i == owner ? KEYS : 0);
	}
	expect_all(1);
	for (unsigned i = 0; i < NODES; i++)
		scan_from(nodes[i], 0, "{user}*", NODES);
	expect_all(1);
}

/* Node 0 has ended its scan when it gets keys of node 2, which the client then leaves out. */
Test(local, a_scan_across_a_failover_misses_nothing)
{
	uint64_t cursor;

	start(1);
	fill("k");
	scan_from(nodes[0], 0, "*", 0);
	cursor = scan_once(nodes[1], 0, "*", 1);
	cr_assert_neq(cursor, 0);
	change_topology(2, RING_NATIVE, 0, ALL "~");
	scan_from(nodes[1], cursor, "*", NODES);
	expect_all(2);
}

Test(local, a_scan_goes_on_when_its_node_is_drained)
{
	uint64_t cursor;

	start(1);
	fill("k");
	cursor = scan_once(nodes[2], 0, "*", 2);
	change_topology(2, RING_NATIVE, 0, ALL "~");
	scan_from(nodes[2], cursor, "*", NODES);
	expect_all(2);
}

Test(local, the_cursor_of_another_node_misses_nothing)
{
	start(0);
	fill("k");
	scan_from(nodes[1], scan_once(nodes[2], 0, "*", 2), "*", NODES);
	expect_all(2);
}

Test(local, a_primary_needs_no_other_node)
{
	start(0);
	fill("k");
	t->ns.nodes[2].stands = true;
	cut_link(t, 0, 2);
	expect_own_keys(nodes[0], 0);
	scan_from(nodes[0], 0, "*", 0);
}

/* The map does not list node 2, whose keys return with its failback. */
Test(local, the_keys_of_a_failed_node_without_replicas_are_not_left_out)
{
	unsigned failures = 0;

	start(0);
	change_topology(2, RING_SLOTS | RING_HASH_TAGS, 0, ALL "~");
	for (unsigned i = 0; i < 2; i++) {
		talk_ask(nodes[i], "KEYS *");
		pass_time(t, 10000);
		cr_assert_gt(nodes[i]->received.len, 0);
		failures += nodes[i]->received.bytes[0] == '-';
	}
	cr_assert_eq(failures, 1);
}

Test(local, a_node_without_quorum_does_not_claim_to_be_empty)
{
	start(1);
	change_topology(2, RING_NATIVE, 0, ALL "~");
	SAY(nodes[2], "DBSIZE", ":0\r\n");
	cut_link(t, 2, 0);
	cut_link(t, 2, 1);
	SAY(nodes[2], "DBSIZE", DOWN);
	SAY(nodes[2], "KEYS *", DOWN);
	SAY(nodes[2], "SCAN 0", DOWN);
	SAY(nodes[2], "RANDOMKEY", DOWN);
	EXPECT_TEXT(nodes[2], "INFO", "# Keyspace");
}

Test(local, a_script_sees_the_node_of_its_client)
{
	char key[64], command[256];

	start(0);
	if (!vm_is_available)
		cr_skip_test("the server was built without Lua");
	fill("k");
	for (unsigned i = 0; i < NODES; i++) {
		talk_ask(nodes[i], "EVAL \"return redis.call('keys', '*')\" 0");
		(void)hear_keys(nodes[i], i);
		(void)snprintf(command, sizeof(command),
		    "EVAL \"return redis.call('dbsize')\" 1 %s",
		    talk_key_of(t, (i + 1) % NODES, "elsewhere", key));
		cr_assert_eq(number_of(nodes[i], command), number_of(nodes[i], "DBSIZE"));
		cr_assert_eq(number_of(plain, command), KEYS);
	}
	expect_all(1);
}

/* ---------------------------------------------------------------- events and subscribers */

static struct speaker *
subscriber_on(unsigned node, enum port_role port, const char *command, const char *name)
{
	struct speaker *s = client_on(node, port);

	talk_ask(s, "%s %s", command, name);
	HEAR(s, array_of("%s %s #1", command, name));
	return s;
}

static struct speaker *
listener_on(unsigned node, enum port_role port)
{
	return subscriber_on(node, port, "psubscribe", "*");
}

static void
hear_event(struct speaker *s, const char *event, const char *key)
{
	HEAR(s, array_of("pmessage * __keyevent@0__:%s %s", event, key));
}

Test(local, each_event_once_and_each_message_everywhere)
{
	struct speaker *everything, *own[NODES];
	char key[64];

	start(1);
	SAY(plain, "CONFIG SET notify-keyspace-events E$e", OK);
	everything = listener_on(0, PORT_CLIENT);
	for (unsigned i = 0; i < NODES; i++)
		own[i] = listener_on(i, i == 1 ? PORT_REPLICA : PORT_CLUSTER);
	for (unsigned i = 0; i < NODES; i++) {
		struct store *st = talk_machine(t, i)->server.store;
		const char *name = talk_key_of(t, i, "k", key);
		const struct store_key k = store_key(st, name, strlen(name));

		talk_ask(plain, "SET %s v", key);
		HEAR(plain, OK);
		(void)store_unlink_older(
		    st, &k, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
		for (unsigned j = 0; j < 2; j++) {
			hear_event(j == 0 ? everything : own[i], "set", key);
			hear_event(j == 0 ? everything : own[i], "evicted", key);
		}
	}
	SAY(nodes[1], "PUBLISH news hello", ":4\r\n");
	for (unsigned i = 0; i < NODES; i++) {
		HEAR(own[i], array_of("pmessage * news hello"));
		HEAR_NOTHING(own[i]);
	}
}

Test(local, every_replica_of_a_single_primary_has_all_events)
{
	struct speaker *replicas[NODES];

	start(1);
	change_topology(2, RING_SINGLE, 0, ALL);
	SAY(plain, "CONFIG SET notify-keyspace-events E$", OK);
	for (unsigned i = 0; i < NODES; i++)
		replicas[i] = listener_on(i, PORT_REPLICA);
	SAY(plain, "SET k v", OK);
	for (unsigned i = 0; i < NODES; i++) {
		hear_event(replicas[i], "set", "k");
		HEAR_NOTHING(replicas[i]);
	}
}

Test(local, a_lost_event_of_another_node_closes_no_cluster_client)
{
	struct speaker *everything, *own;
	char key[64];

	start(0);
	SAY(plain, "CONFIG SET notify-keyspace-events E$", OK);
	everything = listener_on(1, PORT_CLIENT);
	own = listener_on(1, PORT_CLUSTER);
	cut_link(t, 0, 1);
	talk_ask(plain, "SET %s v", talk_key_of(t, 0, "k", key));
	HEAR(plain, OK);
	pass_time(t, 2500);
	nodes_link(&t->ns, 0, 1);
	pass_time(t, 100);
	cr_assert(talk_is_closed(everything));
	HEAR_NOTHING(own);
}

/* With one point each, the third name puts its node right behind node a, within one slot. */
Test(local, another_node_reports_for_a_primary_without_slots)
{
	struct speaker *own[NODES];
	char list[128], key[32];
	unsigned reporter, n = 0;

	start(0);
	(void)snprintf(list, sizeof(list), "a=x:1,b=x:2,c109598=x:3#%016" PRIx64,
	    t->ns.nodes[2].cluster.node_id);
	change_topology(2, RING_NATIVE, 1, list);
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		ASSERT(topology_slot_primary(topology(), slot) != 2);
	do
		(void)snprintf(key, sizeof(key), "k%u:0", n++);
	while (primary_of(key) != 2);
	reporter = topology_reporter(topology(), 2);
	cr_assert_lt(reporter, 2);
	SAY(plain, "CONFIG SET notify-keyspace-events E$", OK);
	for (unsigned i = 0; i < NODES; i++)
		own[i] = listener_on(i, PORT_CLUSTER);
	talk_ask(plain, "SET %s v", key);
	HEAR(plain, OK);
	hear_event(own[reporter], "set", key);
	for (unsigned i = 0; i < NODES; i++) {
		HEAR_NOTHING(own[i]);
		cr_assert_eq(number_of(nodes[i], "DBSIZE"), i == reporter);
		scan_from(nodes[i], 0, "*", 2);
		cr_assert_eq(seen[0], i >= reporter);
	}
}

Test(local, pubsub_counts_the_subscribers_of_one_port)
{
	struct speaker *replica, *leaving;

	start(0);
	replica = client_on(0, PORT_REPLICA);
	(void)subscriber_on(0, PORT_CLIENT, "subscribe", "other");
	(void)subscriber_on(1, PORT_CLUSTER, "subscribe", "news");
	(void)subscriber_on(0, PORT_CLUSTER, "subscribe", "news");
	leaving = subscriber_on(0, PORT_CLUSTER, "subscribe", "news");
	(void)subscriber_on(0, PORT_REPLICA, "psubscribe", "n*");
	(void)subscriber_on(2, PORT_CLUSTER, "ssubscribe", "shard");
	SAY(nodes[0], "PUBSUB NUMSUB news other", array_of("news #2 other #0"));
	SAY(replica, "PUBSUB NUMSUB news", array_of("news #0"));
	SAY(plain, "PUBSUB NUMSUB news other", array_of("news #3 other #1"));
	SAY(nodes[0], "PUBSUB CHANNELS", array_of("news"));
	SAY(nodes[2], "PUBSUB CHANNELS", "*0\r\n");
	SAY(nodes[0], "PUBSUB NUMPAT", ":0\r\n");
	SAY(replica, "PUBSUB NUMPAT", ":1\r\n");
	SAY(nodes[0], "PUBSUB SHARDCHANNELS", "*0\r\n");
	SAY(nodes[2], "PUBSUB SHARDCHANNELS", array_of("shard"));
	SAY(nodes[2], "PUBSUB SHARDNUMSUB shard", array_of("shard #1"));
	SAY(nodes[0], "SPUBLISH shard hello", ":1\r\n");
	talk_hang_up(leaving);
	SAY(nodes[0], "PUBSUB NUMSUB news", array_of("news #1"));
	EXPECT_TEXT(nodes[0], "INFO stats", "pubsub_channels:1\r", "pubsub_patterns:0\r");
}
