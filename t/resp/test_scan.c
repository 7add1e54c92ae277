/* t/resp/test_scan.c: SCAN, KEYS, RANDOMKEY and DBSIZE see the cluster as one keyspace. */
#include "server/forward/scan_cursor.h"
#include "t/resp/replies.h"

#define KEYS 300u

/* How often a listing has had each of the keys k0, k1 and so on. */
struct seen {
	unsigned times[KEYS];
	unsigned others, calls;
};

static void
fill(struct speaker *s, const char *prefix, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		talk_ask(s, "SET %s%u v", prefix, i);
	for (unsigned i = 0; i < count; i++)
		HEAR(s, "+OK\r\n");
}

static void
note_keys(struct speaker *s, struct seen *seen)
{
	for (int64_t n = hear_number(s, '*'); n > 0; n--) {
		char *key = hear_bulk(s);
		const unsigned long i = key[0] == 'k' ? strtoul(key + 1, NULL, 10) : KEYS;

		++*(i < KEYS ? &seen->times[i] : &seen->others);
		free(key);
	}
}

static uint64_t
scan_once(struct speaker *s, uint64_t cursor, const char *options, struct seen *seen)
{
	char *next;

	talk_ask(s, "SCAN %" PRIu64 " %s", cursor, options);
	HEAR(s, "*2\r\n");
	next = hear_bulk(s);
	cursor = strtoull(next, NULL, 10);
	free(next);
	cr_assert_lt(cursor, UINT64_C(1) << 31);
	cr_assert_lt(++seen->calls, 1000);
	note_keys(s, seen);
	return cursor;
}

static void
scan_rest(struct speaker *s, uint64_t cursor, const char *options, struct seen *seen)
{
	while ((cursor = scan_once(s, cursor, options, seen)) != 0)
		continue;
}

static void
expect_all(const struct seen *seen, unsigned most)
{
	for (unsigned i = 0; i < KEYS; i++)
		cr_assert(seen->times[i] >= 1 && seen->times[i] <= most, "k%u: %u times", i,
		    seen->times[i]);
}

static uint64_t
count_replicas(struct talk *t)
{
	struct store_stats stats;
	uint64_t copies = 0;

	for (unsigned i = 0; i < t->ns.count; i++) {
		store_stats(node_worker(&t->ns, i)->store, &stats);
		copies += stats.copies;
	}
	return copies;
}

/* Three nodes, whose replicas have all KEYS. */
static struct talk *
cluster_new(void)
{
	struct talk *t = talk_new_replicated(3, 1);
	struct speaker *s = talk_client(t, 0);

	fill(s, "k", KEYS);
	for (unsigned turns = 0; count_replicas(t) < KEYS; turns++) {
		cr_assert_lt(turns, TALK_TURNS);
		talk_turn(t);
	}
	return t;
}

static void
lose_last_node(struct talk *t)
{
	t->ns.nodes[2].stands = true;
	for (unsigned i = 0; i < 2; i++)
		link_break(link_to(node_worker(&t->ns, i), 2), "the test breaks it");
}

static void
fail_over(struct talk *t)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 2, .replicas = 1};

	for (unsigned i = 0; i < 2; i++) {
		struct topology *next;

		cr_assert(topology_parse(&next, &options, SLICE_LITERAL("a=x:1,b=x:2,c=x:3~")) ==
		    TOPOLOGY_OK);
		node_take(&t->ns, i, next);
	}
}

Test(scan, every_key_once_through_any_node)
{
	struct talk *t = cluster_new();
	struct speaker *s[3] = {&t->speakers[0], talk_client(t, 1), talk_client(t, 2)};
	struct seen scanned = {0}, listed = {0};
	uint64_t cursor = 0;

	do
		cursor = scan_once(s[scanned.calls % 3], cursor, "TYPE String", &scanned);
	while (cursor != 0);
	expect_all(&scanned, 1);
	cr_assert(scanned.calls > KEYS / 15 && scanned.calls <= KEYS / 10 + 1, "COUNT is obeyed");
	talk_ask(s[1], "KEYS *");
	note_keys(s[1], &listed);
	expect_all(&listed, 1);
	SAY(s[2], "DBSIZE", ":300\r\n");
	SAY(s[2], "KEYS k29[8]", "*1\r\n$4\r\nk298\r\n");
	SAY(s[2], "SCAN 0 TYPE hash", "*2\r\n$1\r\n0\r\n*0\r\n");
	talk_free(t);
}

Test(scan, earlier_writes_are_seen_and_a_small_database_takes_one_call)
{
	struct talk *t = cluster_new();
	struct speaker *s = &t->speakers[0];

	talk_ask(s, "SELECT 3");
	for (unsigned i = 0; i < 9; i++)
		talk_ask(s, "SET k%u v", i);
	talk_ask(s, "DBSIZE");
	talk_ask(s, "SET last v");
	talk_ask(s, "SCAN 0 MATCH l*");
	for (unsigned i = 0; i < 10; i++)
		HEAR(s, "+OK\r\n");
	HEAR(s, ":9\r\n+OK\r\n*2\r\n$1\r\n0\r\n*1\r\n$4\r\nlast\r\n");
	talk_free(t);
}

Test(scan, a_transaction_sees_its_own_writes)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);

	talk_ask(s, "MULTI");
	talk_ask(s, "MSET a 1 b 2 c 3 d 4");
	talk_ask(s, "DBSIZE");
	talk_ask(s, "DEL a b c");
	talk_ask(s, "KEYS *");
	HEAR(s, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
	SAY(s, "EXEC", "*4\r\n+OK\r\n:4\r\n:3\r\n*1\r\n$1\r\nd\r\n");
	talk_free(t);
}

Test(scan, a_failover_loses_no_key)
{
	struct talk *t = cluster_new();
	struct speaker *s = &t->speakers[0];
	struct seen seen = {0};
	uint64_t cursor = scan_once(s, 0, "COUNT 150", &seen);

	lose_last_node(t);
	talk_ask(s, "DBSIZE");
	talk_turn(t);
	fail_over(t);
	HEAR(s, ":300\r\n");
	scan_rest(s, cursor, "COUNT 50", &seen);
	expect_all(&seen, 2);
	talk_free(t);
}

/* Some keys of that node move to a node that the scan has left behind. */
Test(scan, a_failover_of_the_node_being_scanned_loses_no_key)
{
	struct talk *t = cluster_new();
	struct speaker *s = &t->speakers[0];
	struct seen seen = {0};
	uint64_t cursor = scan_once(s, 0, "COUNT 270", &seen);

	cr_assert_eq((cursor >> 16) % 3, 2);
	lose_last_node(t);
	fail_over(t);
	scan_rest(s, cursor, "COUNT 50", &seen);
	expect_all(&seen, 2);
	talk_free(t);
}

Test(scan, an_unreachable_node_is_an_error_but_not_for_info)
{
	struct talk *t = cluster_new();
	struct speaker *s = &t->speakers[0];

	EXPECT_TEXT(s, "INFO ringcache keyspace", "not_counted:0\r\n", "db0:keys=300,expires=0,");
	lose_last_node(t);
	EXPECT_TEXT(s, "INFO", "ringcache_nodes_not_counted:1\r\n");
	SAY(s, "KEYS *", "-ERR peer c cannot be reached\r\n");
	SAY(s, "SCAN 0 COUNT 1000", "-ERR peer c cannot be reached\r\n");
	SAY(s, "DBSIZE", "-ERR peer c cannot be reached\r\n");
	SAY(s, "PING", "+PONG\r\n");
	talk_free(t);
}

Test(scan, an_old_node_is_not_asked)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0);

	link_break(link_to(node_worker(&t->ns, 0), 1), "the test breaks it");
	talk_turn(t);
	t->ns.version = FRAME_VERSION_WARM;
	nodes_link(&t->ns, 0, 1);
	EXPECT_TEXT(s, "INFO", "ringcache_nodes_not_counted:1\r\n");
	SAY(s, "DBSIZE", "-ERR peer b runs a release that does not know this protocol\r\n");
	talk_free(t);
}

Test(scan, a_client_may_leave_while_a_node_is_silent)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0), *gone = talk_client(t, 0), *ends = talk_client(t, 0);

	t->ns.nodes[2].stands = true;
	talk_ask(gone, "DBSIZE");
	talk_ask(ends, "DBSIZE");
	EXPECT_TEXT(s, "INFO", "ringcache_nodes_not_counted:1\r\n");
	talk_hang_up(gone);
	conn_eof(ends->c);
	cr_assert(talk_is_closed(ends));
	t->ns.nodes[2].stands = false;
	SAY(s, "DBSIZE", ":0\r\n");
	talk_free(t);
}

Test(scan, growth_loses_no_key)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct store *st = s->c->worker->store;
	const uint32_t steps = store_scan_steps(st);
	struct seen seen = {0};
	uint64_t cursor;

	fill(s, "k", KEYS);
	cursor = scan_once(s, 0, "COUNT 150", &seen);
	for (unsigned i = 0; store_scan_steps(st) < 2 * steps; i++) {
		char name[16];
		const struct store_key key =
		    store_key(st, name, (size_t)snprintf(name, sizeof(name), "other%u", i));

		cr_assert(store_set(st, &key, &(struct store_head){.size = 1}, "v") == STORE_OK);
	}
	scan_rest(s, cursor, "MATCH k* COUNT 50", &seen);
	expect_all(&seen, 1);
	cr_assert_eq(seen.others, 0);
	talk_free(t);
}

/* Each of these cursors is from another process, or made up. */
Test(scan, a_foreign_cursor_starts_over)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct seen first = {0};
	uint64_t cursor;

	fill(s, "k", KEYS);
	cursor = scan_once(s, 0, "COUNT 150", &first);
	const uint64_t cursors[] = {cursor ^ UINT64_C(1) << 40, cursor ^ 1u << 30,
	    cursor >> 30 << 30 | 1, cursor | ((1u << 30) - 1), cursor | UINT64_C(200) << 30,
	    UINT64_MAX};

	for (size_t i = 0; i < sizeof(cursors) / sizeof(cursors[0]); i++) {
		struct seen seen = {0};

		scan_rest(s, cursors[i], "COUNT 100", &seen);
		expect_all(&seen, 1);
	}
	talk_free(t);
}

Test(scan, one_primary_has_short_cursors_for_any_table)
{
	const struct scan_form form = {SCAN_FORM_SINGLE, 3, 2};

	for (uint32_t steps = 64; steps <= SCAN_STEPS_MAX; steps *= 2) {
		const struct scan_place place = {77, 2, 2 * steps - 1, 0x7abc};
		const uint64_t cursor = scan_cursor_write(form, &place, false);
		struct scan_place read = {.epoch = place.epoch};
		bool is_local;

		cr_assert(cursor > 0 && cursor <= INT32_MAX);
		cr_assert(scan_cursor_read(form, cursor, &read, &is_local) && read.node == 2);
		cr_assert_eq(
		    scan_cursor_seal(read.position, place.seal, read.seal >> SCAN_SEAL_BITS),
		    place.position);
		while (++read.epoch < place.epoch + 8)
			cr_assert_not(scan_cursor_read(form, cursor, &read, &is_local));
	}
}

Test(scan, keys_are_any_bytes)
{
	static char key[KEY_BYTES_MAX + 1];
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, 1);
	const struct slice set[] = {
	    SLICE_LITERAL("SET"), slice_of(key, KEY_BYTES_MAX), SLICE_LITERAL("value")};

	memset(key, 'x', KEY_BYTES_MAX);
	key[KEY_BYTES_MAX - 1] = 'z';
	talk_send_words(s, set, 3);
	HEAR(s, "+OK\r\n");
	for (struct speaker *asker = s; asker <= other; asker++) {
		SAY(asker, "KEYS x*z", "*1\r\n$65536\r\n");
		HEAR(asker, key);
		HEAR(asker, "\r\n");
		SAY(asker, "KEYS x*x", "*0\r\n");
	}
	SAY(s, "SELECT 1", "+OK\r\n");
	SAY(s, "SET \"\" v", "+OK\r\n");
	SAY(s, "KEYS *", "*1\r\n$0\r\n\r\n");
	talk_free(t);
}

Test(scan, randomkey_finds_the_keys_of_every_node)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);
	unsigned found = 0;
	char keys[3][64];

	SAY(s, "RANDOMKEY", "$-1\r\n");
	for (unsigned node = 0; node < 3; node++) {
		talk_ask(s, "SET %s v", talk_key_of(t, node, "k", keys[node]));
		HEAR(s, "+OK\r\n");
	}
	for (unsigned tries = 0; found != 7; tries++) {
		char *key;

		cr_assert_lt(tries, 200);
		talk_ask(s, "RANDOMKEY");
		key = hear_bulk(s);
		for (unsigned node = 0; node < 3; node++)
			found |= (unsigned)(strcmp(key, keys[node]) == 0) << node;
		free(key);
	}
	talk_free(t);
}

Test(scan, randomkey_can_return_every_key)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	uint64_t missing = (UINT64_C(1) << 40) - 1;

	fill(s, "k", 40);
	for (unsigned tries = 0; missing != 0; tries++) {
		char *key;

		cr_assert_lt(tries, 200000);
		talk_ask(s, "RANDOMKEY");
		key = hear_bulk(s);
		missing &= ~(UINT64_C(1) << strtoul(key + 1, NULL, 10));
		free(key);
	}
	talk_free(t);
}

Test(scan, refusals)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	const char *const off =
	    "-ERR listing keys is disabled on this server (--disable-dumping)\r\n";

	SAY(s, "SCAN x", "-ERR invalid cursor\r\n");
	SAY(s, "SCAN 0 COUNT 0", "-ERR syntax error\r\n");
	SAY(s, "SCAN 0 COUNT x", "-ERR value is not an integer or out of range\r\n");
	SAY(s, "SCAN 0 MATCH", "-ERR syntax error\r\n");
	talk_ask(s, "KEYS %04097d", 0);
	HEAR(s, "-ERR the pattern is longer than 4096 bytes\r\n");
	talk_machine(t, 0)->settings.dump_enabled = false;
	SAY(s, "SCAN 0", off);
	SAY(s, "KEYS *", off);
	SAY(s, "RANDOMKEY", off);
	talk_free(t);
}

Test(scan, a_match_that_would_stall_the_worker_is_refused)
{
	static const char error[] = "-ERR comparing a key with this pattern takes too long\r\n";
	struct talk *t = talk_new(2);
	struct speaker *s = NULL;

	for (unsigned node = 0; node < 2; node++) {
		s = talk_client(t, node);
		talk_ask(s, "SET %08000d v", 0);
		HEAR(s, "+OK\r\n");
		talk_ask(s, "KEYS *%01000d", 1);
		HEAR(s, error);
		talk_ask(s, "SCAN 0 MATCH *%01000d", 1);
		HEAR(s, error);
	}
	SAY(s, "KEYS *0001", "*0\r\n");
	talk_free(t);
}
