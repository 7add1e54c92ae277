/* t/resp/test_structures.c: what all types of structures share: other commands' view of them, slices,
 * and copies. Tests in a cluster use a client of node 0. */
#include "proto/resp/keys.h"
#include "server/core/outq_edit.h"
#include "server/resp/reply.h"
#include "slab/locks/keylock.h"
#include "t/resp/dialogue.h"

#define WRONG        "-" RESP_WRONG_TYPE "\r\n"
#define MEMBERS      12000u /* of a big set: several slices, and several pieces */
#define MEMBER_REPLY (sizeof("$8\r\n12345678\r\n") - 1)

#define SAYF(s, wanted, ...)                                                                       \
	do {                                                                                       \
		talk_ask(s, __VA_ARGS__);                                                          \
		HEAR(s, wanted);                                                                   \
	} while (0)

static struct talk *t;
static struct speaker *a, *b;
static char keys[3][64]; /* one of each node */

static void
begin(unsigned nodes)
{
	static const char *const prefixes[] = {"x", "y", "z"};

	t = talk_new(nodes);
	a = talk_client(t, 0);
	b = talk_client(t, 0);
	for (unsigned i = 0; i < 3; i++)
		(void)talk_key_of(t, nodes > 0 ? i : 0, prefixes[i], keys[i]);
}

static void
end(void)
{
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		store_check(talk_machine(t, i)->worker->store);
	talk_free(t);
}

static void
fill(const char *key)
{
	struct slice words[1002] = {SLICE_LITERAL("SADD"), slice_of_string(key)};
	static char names[1000][16];

	for (unsigned i = 0; i < MEMBERS; i++) {
		(void)snprintf(names[i % 1000], sizeof(names[0]), "%08u", i);
		words[2 + i % 1000] = slice_of_string(names[i % 1000]);
		if (i % 1000 == 999) {
			talk_send_words(a, words, 1002);
			HEAR(a, ":1000\r\n");
		}
	}
}

/* Takes N different members of a big set off the replies to A. */
static void
hear_members(unsigned n)
{
	bool seen[MEMBERS] = {false};
	char head[32];

	(void)snprintf(head, sizeof(head), "*%u\r\n", n);
	HEAR(a, head);
	for (unsigned i = 0; a->received.len < n * MEMBER_REPLY && i < TALK_TURNS; i++)
		talk_turn(t);
	cr_assert_geq(a->received.len, n * MEMBER_REPLY);
	for (unsigned i = 0; i < n; i++) {
		uint64_t m;

		if (!number_parse_u64(slice_of(a->received.bytes + i * MEMBER_REPLY + 4, 8), &m) ||
		    m >= MEMBERS || seen[m])
			cr_assert_fail("element %u is wrong", i);
		seen[m] = true;
	}
	cr_assert(talk_receives(a, slice_of(a->received.bytes, n * MEMBER_REPLY)));
}

static struct store *
store_of(unsigned node)
{
	return talk_machine(t, node)->worker->store;
}

/* Returns when the key of NODE has been locked for N turns. */
static void
await_lock(unsigned node, unsigned n)
{
	const struct store_key key = store_key(store_of(node), keys[node], strlen(keys[node]));

	for (unsigned i = 0; n > 0; i++) {
		cr_assert_lt(i, 100, "the key of node %u is not locked for long enough", node);
		talk_turn(t);
		if (store_admit(store_of(node), &key))
			store_dismiss(store_of(node));
		else
			n--;
	}
}

/* Removes the key of NODE without regard to its lock. */
static void
evict(unsigned node)
{
	const struct store_key key = store_key(store_of(node), keys[node], strlen(keys[node]));

	cr_assert_eq(store_unlink_older(
			 store_of(node), &key, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF),
	    STORE_OK);
}

/* ---------------------------------------------------------------- other commands */

Test(structures, string_commands_refuse_them)
{
	static const char *const refused[][2] = {{"GET", ""}, {"GETDEL", ""}, {"GETEX", "PXAT 1"},
	    {"GETSET", "v"}, {"SET", "v GET"}, {"STRLEN", ""}, {"APPEND", "v"}, {"SETRANGE", "1 v"},
	    {"GETRANGE", "0 1"}, {"INCR", ""}, {"INCRBYFLOAT", "1"}, {"INCRBYFLOAT", "x"}};

	begin(3);
	fill(keys[0]);
	SAYF(a, ":1\r\n", "SADD %s 00000001", keys[1]);
	SAYF(a, "*2\r\n$-1\r\n$-1\r\n", "MGET %s %s", keys[0], keys[1]);
	SAYF(a, "-ERR The specified keys must contain string values\r\n", "LCS %s %s", keys[2],
	    keys[1]);
	for (unsigned k = 0; k < 2; k++) {
		for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
			SAYF(a, WRONG, "%s %s %s", refused[i][0], keys[k], refused[i][1]);
		SAYF(a, "$-1\r\n", "SET %s v NX", keys[k]);
		SAYF(a, ":1\r\n", "EXPIRE %s 100", keys[k]);
		SAYF(a, ":1\r\n", "EXISTS %s", keys[k]);
		SAYF(a, "+set\r\n", "TYPE %s", keys[k]);
		SAYF(a, k == 0 ? "$9\r\nhashtable\r\n" : "$8\r\nlistpack\r\n", "OBJECT ENCODING %s",
		    keys[k]);
		SAYF(a, ":1\r\n", "SISMEMBER %s 00000001", keys[k]);
		SAYF(a, "+OK\r\n", "SET %s v XX", keys[k]);
		SAYF(a, WRONG, "SCARD %s", keys[k]);
	}
	end();
}

Test(structures, memcached_misses_them)
{
	begin(0);
	SAY(a, "HSET h f 1", ":1\r\n");
	talk_send(b,
	    SLICE_LITERAL(
		"get h\r\ngat 9 h\r\ntouch h 9\r\nmg h v T9\r\nmg h v N9\r\n"
		"add h 0 0 1\r\nx\r\nreplace h 0 0 1\r\nx\r\nappend h 0 0 1\r\nx\r\n"
		"cas h 0 0 1 1\r\nx\r\nms h 1 MA N9\r\nx\r\nms h 1 I C1\r\nx\r\nincr h 1\r\n"));
	HEAR(b,
	    "END\r\nEND\r\nNOT_FOUND\r\nEN\r\nEN\r\nNOT_STORED\r\nNOT_STORED\r\nNOT_STORED\r\n"
	    "NOT_FOUND\r\nNS\r\nNF\r\nCLIENT_ERROR cannot increment or decrement non-numeric value\r\n");
	SAY(a, "HGET h f", "$1\r\n1\r\n");
	SAY(a, "TTL h", ":-1\r\n");
	SAY(a, "COPY h i", ":1\r\n");
	SAY(a, "COPY h j", ":1\r\n");
	SAY(a, "COPY h k", ":1\r\n");
	talk_send(b, SLICE_LITERAL("set h 0 0 1\r\nx\r\ndelete i\r\nmd j I\r\n"));
	HEAR(b, "STORED\r\nDELETED\r\nHD\r\n");
	SAY(a, "SCAN 0 TYPE hash COUNT 100000", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n");
	SAY(a, "SCAN 0 TYPE string COUNT 100000", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nh\r\n");
	end();
}

Test(structures, movable_keys_are_found)
{
	static const struct {
		const char *line;
		uint8_t first;
		int8_t last;
		uint32_t argc, count, last_index;
	} cases[] = {
	    {"EVAL s 2 a b c", 3, RESP_NUMKEYS, 6, 2, 4},
	    {"EVAL s 0 a", 3, RESP_NUMKEYS, 4, 0, 0},
	    {"EVAL s 2 a", 3, RESP_NUMKEYS, 4, 0, 0},
	    {"EVAL s 4294967297 a", 3, RESP_NUMKEYS, 4, 0, 0},
	    {"ZDIFFSTORE d 2 a b", 1, RESP_DEST_NUMKEYS, 5, 3, 4},
	    {"ZDIFFSTORE d -1 a", 1, RESP_DEST_NUMKEYS, 4, 0, 0},
	    {"XREADGROUP GROUP streams streams NOACK STREAMS a b 0 0", 1, RESP_STREAMS, 10, 2, 7},
	    {"XREAD STREAMS a b 0", 1, RESP_STREAMS, 5, 0, 0},
	    {"XREAD COUNT 1 GROUP", 1, RESP_STREAMS, 4, 0, 0},
	    {"SORT store ALPHA", 1, RESP_STORE_OPTION, 3, 1, 1},
	    {"SORT k STORE", 1, RESP_STORE_OPTION, 3, 1, 1},
	    {"SORT k BY store GET store DESC", 1, RESP_STORE_OPTION, 7, 1, 1},
	    {"SORT k STORE store DESC", 1, RESP_STORE_OPTION, 5, 2, 3},
	    {"SORT k STORE a LIMIT 0 1 STOREDIST b", 1, RESP_STORE_OPTION, 9, 2, 8},
	};
	char text[128];

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct resp_row row = {
		    .arity = -2, .first = cases[i].first, .last = cases[i].last, .step = 1};
		const struct resp_keys found = resp_movable_keys(
		    &row, resp_reader_of(slice_of_string(cases[i].line), text), cases[i].argc);

		cr_assert_eq(found.count, cases[i].count, "%s", cases[i].line);
		if (found.count > 0)
			cr_assert_eq(
			    resp_keys_index(&row, found, found.count - 1), cases[i].last_index);
	}
}

Test(structures, a_job_does_not_overtake_its_data)
{
	begin(3);
	SAYF(a, "+OK\r\n", "SET %s old", keys[1]);
	t->ns.nodes[1].stands = true;
	talk_ask(a, "SET %s data", keys[1]);
	talk_ask(a, "XADD %s 1-1 job 1", keys[0]);
	SAYF(b, ":0\r\n", "XLEN %s", keys[0]);
	t->ns.nodes[1].stands = false;
	HEAR(a, "+OK\r\n$3\r\n1-1\r\n");
	end();
}

/* ---------------------------------------------------------------- slices */

Test(structures, output_is_taken_back_and_rearranged)
{
	static const size_t sizes[] = {0, 5, 200, OUTQ_BLOCK - 5, OUTQ_BLOCK, 2 * OUTQ_BLOCK + 1};
	static char text[8 * OUTQ_BLOCK], got[sizeof(text)];

	begin(0);
	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (char)(i % 251);
	for (unsigned i = 0; i < 6 * 6 * 6 * 6; i++) {
		const size_t before = sizes[i % 6], head = sizes[i / 6 % 6],
			     body = sizes[i / 36 % 6], all = before + head + body;
		struct outq_source *src = &a->c->worker->source;
		struct outq *q = &a->c->out;
		struct outq_mark start, mark;

		resp_raw(a->c, slice_of(text, before));
		start = outq_mark(q);
		resp_raw(a->c, slice_of(text + before + head, body));
		mark = outq_mark(q);
		resp_raw(a->c, slice_of(got, sizes[i / 216]));
		outq_truncate(q, src, mark);
		mark = outq_mark(q);
		resp_raw(a->c, slice_of(text + before, head));
		outq_move_back(q, src, mark, start);
		cr_assert_eq(outq_bytes(q), all);
		(void)outq_take(q, src, got, all);
		cr_assert(memcmp(got, text, all) == 0, "case %u", i);
		outq_clear(q, src);
	}
	end();
}

Test(structures, long_commands_are_atomic)
{
	char pipeline[512];

	begin(3);
	for (unsigned node = 0; node < 2; node++) {
		fill(keys[node]);
		talk_ask(a, "SMEMBERS %s", keys[node]);
		await_lock(node, 1);
		SAYF(b, ":1\r\n", "SREM %s 00000007", keys[node]);
		hear_members(MEMBERS);

		(void)snprintf(pipeline, sizeof(pipeline), "SPOP %s 3999\r\nSCARD %s\r\n",
		    keys[node], keys[node]);
		talk_send(a, slice_of_string(pipeline));
		await_lock(node, 1);
		SAYF(b, ":8000\r\n", "SCARD %s", keys[node]);
		hear_members(3999);
		HEAR(a, ":8000\r\n");

		SAY(a, "MULTI", "+OK\r\n");
		SAYF(a, "+QUEUED\r\n", "SPOP %s 8000", keys[node]);
		SAYF(a, "+QUEUED\r\n", "EXISTS %s", keys[node]);
		SAY(a, "EXEC", "*2\r\n");
		hear_members(8000);
		HEAR(a, ":0\r\n");
	}
	end();
}

Test(structures, an_eviction_tears_no_reply)
{
	begin(3);
	for (unsigned node = 0; node < 2; node++) {
		fill(keys[node]);
		talk_ask(a, "SPOP %s 9000", keys[node]);
		await_lock(node, 4);
		evict(node);
		HEAR(a, "*0\r\n");
		SAY(a, "PING", "+PONG\r\n");
	}
	end();
}

Test(structures, a_long_write_outlives_its_link)
{
	begin(3);
	fill(keys[1]);
	talk_ask(a, "SPOP %s 9000", keys[1]);
	await_lock(1, 4);
	link_break(link_to(talk_machine(t, 0)->worker, 1), "the test has cut it");
	HEAR(a, "-ERR ");
	b = talk_client(t, 1);
	SAYF(b, ":3000\r\n", "SCARD %s", keys[1]);
	end();
}

Test(structures, a_long_write_outlives_its_client_and_has_one_event)
{
	begin(0);
	fill(keys[0]);
	SAY(a, "CONFIG SET notify-keyspace-events KA", "+OK\r\n");
	SAY(b, "SUBSCRIBE __keyspace@0__:x0",
	    "*3\r\n$9\r\nsubscribe\r\n$17\r\n__keyspace@0__:x0\r\n:1\r\n");
	talk_ask(a, "SPOP x0 12000");
	await_lock(0, 2);
	talk_hang_up(a);
	HEAR(b,
	    "*3\r\n$7\r\nmessage\r\n$17\r\n__keyspace@0__:x0\r\n$4\r\nspop\r\n"
	    "*3\r\n$7\r\nmessage\r\n$17\r\n__keyspace@0__:x0\r\n$3\r\ndel\r\n");
	end();
}

#define PAIRS  9000u /* above COLLECTION_MANY_ARGUMENTS */
#define FIELDS 8000u

/* Pair I has the field I % FIELDS, and the value FIRST + I. */
static void
send_many_pairs(const char *key, unsigned first)
{
	static struct slice words[2 + 2 * PAIRS];
	static char texts[PAIRS][2][96];

	words[0] = SLICE_LITERAL("HSET");
	words[1] = slice_of_string(key);
	for (unsigned i = 0; i < PAIRS; i++) {
		(void)snprintf(texts[i][0], sizeof(texts[i][0]), "f%u", i % FIELDS);
		(void)snprintf(texts[i][1], sizeof(texts[i][1]), "%080u", first + i);
		words[2 + 2 * i] = slice_of_string(texts[i][0]);
		words[3 + 2 * i] = slice_of_string(texts[i][1]);
	}
	talk_send_words(a, words, 2 + 2 * PAIRS);
}

static void
check_many_pairs(const char *key, unsigned first)
{
	char reply[96];

	for (unsigned i = PAIRS - FIELDS; i < PAIRS; i += 7) {
		(void)snprintf(reply, sizeof(reply), "$80\r\n%080u\r\n", first + i);
		SAYF(a, reply, "HGET %s f%u", key, i % FIELDS);
	}
}

/* With NOLOOP the step has a longer front, and an invalidation would precede a reply. */
Test(structures, a_command_with_many_arguments_runs_once_on_any_node)
{
	begin(3);
	for (unsigned node = 0; node < 2; node++) {
		a = talk_client(t, 0);
		send_many_pairs(keys[node], 0);
		await_lock(node, 1);
		SAYF(b, ":8000\r\n", "HLEN %s", keys[node]);
		HEAR(a, ":8000\r\n");
		talk_ask(a, "HELLO 3");
		talk_ask(a, "CLIENT TRACKING ON NOLOOP");
		for (unsigned i = 0; i < 10; i++)
			talk_turn(t);
		cr_assert(talk_receives(a, slice_of(a->received.bytes, a->received.len - 5)));
		HEAR(a, "+OK\r\n");
		check_many_pairs(keys[node], 0);
		send_many_pairs(keys[node], PAIRS);
		HEAR(a, ":0\r\n");
		check_many_pairs(keys[node], PAIRS);
	}
	send_many_pairs(keys[2], 0);
	HEAR(a, ":8000\r\n");
	SAYF(b, "+OK\r\n", "SET %s 1", keys[0]);
	a = b;
	send_many_pairs(keys[0], 0);
	HEAR(a, WRONG);
	end();
}

/* ---------------------------------------------------------------- copies */

static void
pass_around(unsigned nodes)
{
	begin(nodes);
	fill(keys[0]);
	SAYF(a, ":1\r\n", "EXPIRE %s 100", keys[0]);
	SAYF(a, ":1\r\n", "HSET %s f v", keys[1]);
	SAYF(a, ":0\r\n", "RENAMENX %s %s", keys[0], keys[1]);
	SAYF(a, ":1\r\n", "RENAMENX %s %s", keys[1], keys[2]);
	SAYF(a, "$1\r\nv\r\n", "HGET %s f", keys[2]);
	SAYF(a, "+OK\r\n", "RENAME %s %s", keys[0], keys[2]);
	SAYF(a, ":0\r\n", "EXISTS %s %s", keys[0], keys[1]);
	SAYF(a, ":1\r\n", "COPY %s %s", keys[2], keys[1]);
	SAYF(a, ":1\r\n", "MOVE %s 3", keys[1]);
	SAY(a, "SELECT 3", "+OK\r\n");
	SAYF(a, "+OK\r\n", "RENAME %s %0400d", keys[1], 1);
	SAYF(a, ":1\r\n", "PERSIST %0400d", 1);
	SAYF(a, ":1\r\n", "SISMEMBER %0400d 00000007", 1);
	talk_ask(a, "SMEMBERS %0400d", 1);
	hear_members(MEMBERS);
	SAYF(b, ":12000\r\n", "SCARD %s", keys[2]);

	SAYF(b, "+OK\r\n", "SET %s kept", keys[1]);
	SAYF(b, "+OK\r\n", "RENAME %s %s", keys[2], keys[0]);
	talk_ask(b, "COPY %s %s REPLACE", keys[0], keys[1]);
	await_lock(0, nodes > 0 ? 6 : 1);
	evict(0);
	HEAR(b, ":0\r\n");
	SAYF(b, "$4\r\nkept\r\n", "GET %s", keys[1]);
	end();
}

Test(structures, move_on_one_node)
{
	pass_around(0);
}

Test(structures, move_across_nodes)
{
	pass_around(3);
}
