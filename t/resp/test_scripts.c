/* t/resp/test_scripts.c: the limits, locks and cache of Lua scripts. scripts.py has their replies. */
#include "server/resp/program/frame.h"
#include "server/resp/script/cache.h"
#include "server/resp/session.h"
#include "server/txn/budget.h"
#include "t/resp/dialogue.h"

#define OK  "+OK\r\n"
#define NIL "$-1\r\n"

static struct talk *t;
static struct speaker *me, *other;
static char keys[3][64]; /* one of each node */

static struct settings *
settings_of(unsigned node)
{
	return &talk_machine(t, node)->settings;
}

static struct scripts *
cache_of(unsigned node)
{
	return talk_machine(t, node)->server.resp->scripts;
}

static void
start(unsigned nodes)
{
	t = talk_new(nodes);
	for (unsigned i = 0; i == 0 || i < nodes; i++) {
		settings_of(i)->scripts = true;
		settings_of(i)->script_timeout = 600000;
		(void)talk_key_of(t, i, "k", keys[i]);
	}
	me = talk_client(t, 0);
	other = talk_client(t, nodes / 2);
}

static void
stop(void)
{
	talk_free(t);
}

TestSuite(scripts, .fini = stop, .timeout = 300);

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static void
eval(struct speaker *s, const char *script, const char *key)
{
	const struct slice words[] = {SLICE_LITERAL("EVAL"), slice_of_string(script),
	    SLICE_LITERAL("1"), slice_of_string(key)};

	talk_send_words(s, words, 4);
}

/* The next reply of S, which is short, must contain TEXT. */
static void
expect(struct speaker *s, const char *text, const char *context)
{
	while (s->received.len == 0)
		talk_turn(t);
	cr_assert(memmem(s->received.bytes, s->received.len, text, strlen(text)) != NULL,
	    "%s: got %.*s", context, (int)s->received.len, s->received.bytes);
	s->received.len = 0;
}

static void
expect_of_all(const char *text, const char *const *scripts)
{
	for (; *scripts != NULL; scripts++) {
		eval(me, *scripts, "k");
		expect(me, text, *scripts);
		SAY(other, "SET k unlocked", OK);
	}
}
#define ALL_GIVE(text, ...) expect_of_all(text, (const char *const[]){__VA_ARGS__, NULL})

/* ---------------------------------------------------------------- limits */

Test(scripts, are_off_by_default)
{
	t = talk_new(0);
	me = talk_client(t, 0);
	eval(me, "return 1", "k");
	expect(me, "--scripts", "EVAL");
	cr_assert_eq(talk_machine(t, 0)->worker->counters.scripts_refused, 1);
	cr_assert_eq(cache_of(0)->count, 0);
}

Test(scripts, an_endless_script_is_stopped)
{
	start(0);
	settings_of(0)->script_timeout = 15;
	ALL_GIVE("--script-timeout", "while true do end",
	    "while true do pcall(function() while true do end end) end",
	    "xpcall(error, function() while true do end end)",
	    "coroutine.wrap(function() while true do end end)()",
	    "while true do redis.pcall('get', 'k') end", "local function f() return f() end f()",
	    "('a'):gsub('.', function() while true do end end)",
	    "table.sort({1, 2}, function() while true do end end)",
	    "('a'):rep(99):find(('a*'):rep(30) .. 'b')", "table.insert({}, -2^31, 1)",
	    "local s = '[' .. ('[],'):rep(30000) .. '1]' while true do cjson.decode(s) end");
	cr_assert_eq(cache_of(0)->memory, 0);
}

Test(scripts, many_short_ones_in_a_transaction_let_others_run)
{
	const unsigned scripts = 1000;

	start(0);
	ALL_GIVE(NIL, "return");
	SAY(me, "MULTI", OK);
	for (unsigned i = 0; i < scripts; i++)
		SAY(me, "EVAL \"for i = 1, 20000 do end\" 0", "+QUEUED\r\n");
	talk_ask(me, "EXEC");
	for (uint64_t before = 1, after; before <= scripts; before = after) {
		talk_turn(t);
		after = talk_machine(t, 0)->worker->counters.scripts_run;
		cr_assert_leq(after - before, scripts / 4);
	}
}

#define DOUBLING "local t = {} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end "

Test(scripts, a_hungry_script_is_stopped)
{
	start(0);
	settings_of(0)->script_memory = 1 << 20;
	ALL_GIVE("--script-memory", "local t while true do t = {t} end",
	    "while true do pcall(string.rep, 'x', 2^30) end", DOUBLING "return t",
	    DOUBLING "cjson.encode(t)", DOUBLING "cmsgpack.pack(t)",
	    "cjson.decode('[' .. ('[],'):rep(50000) .. '1]')",
	    "cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})",
	    "local t = {} for i = 1, 99 do t[i] = ('x'):rep(50000) end redis.call('del', unpack(t))");
	cr_assert_eq(cache_of(0)->memory, 0);
}

#define DIGITS "local t = {} for i = 1, 99 do t[i] = ('0'):rep(50000) end "

Test(scripts, cannot_convert_without_limit_in_one_call)
{
	start(0);
	settings_of(0)->script_memory = 1 << 20;
	ALL_GIVE("--script-memory", DIGITS "math.max(unpack(t))", DIGITS "bit.bor(unpack(t))",
	    DIGITS "string.char(unpack(t))", DIGITS "string.format(('%d'):rep(99), unpack(t))",
	    DIGITS "struct.pack(('b'):rep(99), unpack(t))");
	ALL_GIVE(":7\r", "return math.max(1, 2, '7', 3, 4, 5)");
	ALL_GIVE("user_script:1: bad argument #2 to 'min'", "math.min(1, nil)");
}

Test(scripts, recursion_ends_with_an_error)
{
	start(0);
	ALL_GIVE("stack overflow", "local function f() f() end f()",
	    "local function f() ('a'):gsub('.', f) end f()",
	    "local function f() coroutine.wrap(f)() end f()",
	    "local function f() table.sort({1, 2}, f) end f()",
	    "tostring(setmetatable({}, {__tostring = tostring}))",
	    "cmsgpack.unpack(('\\145'):rep(99999))");
	ALL_GIVE("too complex", "('a'):rep(99999):find(('a?'):rep(99999))");
	ALL_GIVE("nest", "cjson.decode_max_depth(2^30) cjson.decode(('['):rep(99999))",
	    "local t = {} t[1] = t cjson.encode(t)");
	ALL_GIVE("too many results", "unpack({}, 1, 2^31 - 1)", "unpack({}, -2^31, 2^31 - 1)");
}

Test(scripts, see_only_their_libraries)
{
	start(0);
	ALL_GIVE("nonexistent global", "return io", "return debug", "return package",
	    "return require", "return ffi", "return jit", "return loadfile", "return dofile",
	    "return newproxy", "return getfenv", "return setfenv",
	    "return loadstring('return io')()");
	ALL_GIVE(NIL, "return os.execute or os.exit or os.getenv or os.remove or os.time",
	    "return loadstring(string.dump(function() end)) ~= nil",
	    "return loadstring('return 1LL') ~= nil", "return loadstring('return 2.e+1i') ~= nil",
	    "return cjson.new ~= nil");
}

Test(scripts, leave_nothing_for_the_next)
{
	start(0);
	ALL_GIVE("readonly table", "x = 1", "type = 1", "rawset(_G, 'x', 1)", "string.len = 1",
	    "table.insert(redis, 1)", "setmetatable(math, nil)", "getmetatable('').__index = 1",
	    "loadstring('x = 1')()", "coroutine.wrap(function() loadstring('x = 1')() end)()");
	ALL_GIVE("0.12\r", "cjson.encode_number_precision(2) return cjson.encode(0.123)");
	ALL_GIVE("0.123\r", "return cjson.encode(0.123)");
}

Test(scripts, encode_equal_tables_alike)
{
	static const char json[] = "{\"a\":[2,1,{},{\"x\":[3],\"y\":\"},\\\"[\\\\\"}],\"b\":1,"
				   "\"c\":{\"k\":null},\"d\":2,\"e\":3,\"f\":4,\"g\":5}";

	start(0);
	eval(me, "local g, c, e = 'g', 'c', 'e' return cjson.encode(cjson.decode(KEYS[1]))", json);
	expect(me, json, "cjson");
	ALL_GIVE("\x85\xa1p\1\xa1q\x82\xa1x\2\xa1y\3\xa1r\4\xa1s\5\xa1t\6",
	    "return cmsgpack.pack{s = 5, q = {y = 3, x = 2}, t = 6, p = 1, r = 4}");
}

/* ---------------------------------------------------------------- locks */

Test(reach, is_evident_for_locks_and_limiters)
{
	static const char *const closed[] = {"return 1 -- redis.call(x)",
	    "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call(\"DEL\", KEYS[1], KEYS[2]) end",
	    "local n, key = tonumber(ARGV[1]), KEYS[1] return redis.call('incrby', key, n)",
	    "for _, k in ipairs(KEYS) do redis.pcall('del', k) end redis.call('time')",
	    "return redis.call('mget', unpack(KEYS))", NULL};
	static const char *const open[] = {"redis.call('get', KEYS[1] .. 'x')",
	    "redis.call('del', KEYS[1], 'x')", "local call = redis.call", "redis.call(ARGV[1])",
	    "local k = KEYS[1] k = k .. 'x' redis.call('get', k)", "KEYS[1] = 'x'",
	    "local function f(a, k) redis.call('get', k) end", "table.insert(KEYS, 'x')",
	    "local k = KEYS[1] or 'x' redis.call('get', k)", "redis.call('select', 1)",
	    "KEYS[1], n = 'x', 1", "function a.b.c(k) redis.call('get', k) end", NULL};

	for (const char *const *s = closed; *s != NULL; s++)
		cr_expect(source_keeps_to_keys(slice_of_string(*s)), "%s", *s);
	for (const char *const *s = open; *s != NULL; s++)
		cr_expect_not(source_keeps_to_keys(slice_of_string(*s)), "%s", *s);
}

/* It goes on when the test has made a second key. */
#define PAUSE " while redis.call('dbsize') < 2 do end "

static void
wait_for_first_write(void)
{
	struct speaker *s = talk_client(t, 0);

	do {
		s->received.len = 0;
		talk_ask(s, "DBSIZE");
	} while (!talk_receives(s, SLICE_LITERAL(":1\r\n")));
}

Test(scripts, an_undeclared_key_is_taken_from_those_who_wait)
{
	start(0);
	eval(me, "redis.call('incr', 'a')" PAUSE "return redis.call('incr', 'b')", "a");
	wait_for_first_write();
	talk_ask(other, "MGET a b");
	turns(5);
	cr_assert_eq(other->received.len, 0);
	talk_ask(talk_client(t, 0), "SET go 1");
	HEAR(me, ":1\r\n");
	HEAR(other, "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
}

/* For one of the two orders, MSET holds the second key while it waits for the first. */
Test(scripts, a_transaction_across_nodes_gives_way)
{
	start(3);
	for (unsigned first = 1; first <= 2; first++) {
		SAY(me, "FLUSHALL", OK);
		talk_ask(me,
		    "EVAL \"redis.call('incr', ARGV[1])" PAUSE
		    "return redis.call('incr', ARGV[2])\" 0 %s %s",
		    keys[first], keys[3 - first]);
		wait_for_first_write();
		talk_ask(other, "MSET %s 7 %s 7", keys[1], keys[2]);
		turns(20);
		talk_ask(talk_client(t, 0), "SET go 1");
		turns(300); /* far less than the timeout of a lock */
		cr_assert_gt(me->received.len, 0);
		HEAR(me, ":1\r\n");
		HEAR(other, OK);
	}
}

Test(scripts, do_not_block)
{
	start(3);
	ALL_GIVE(NIL, "return redis.call('blpop', 'a', 'b', 0)",
	    "return redis.call('brpoplpush', 'a', 'b', 0)",
	    "return redis.call('xread', 'block', 0, 'streams', 'a', '$')");
}

Test(scripts, end_without_their_client)
{
	start(0);
	eval(me, "redis.call('incr', 'a')" PAUSE "redis.call('incr', 'a')", "a");
	wait_for_first_write();
	talk_hang_up(me);
	SAY(other, "SET go 1", OK);
	SAY(other, "GET a", "$1\r\n2\r\n");
	eval(other, "while true do end", "a"); /* the worker must free it */
	turns(3);
}

Test(scripts, run_at_the_primary_and_honour_watch)
{
	start(3);
	for (int changes = 0; changes <= 1; changes++) {
		talk_ask(me, "WATCH %s", keys[2]);
		HEAR(me, OK);
		talk_ask(other, changes ? "DEL %s" : "EXISTS %s", keys[2]);
		HEAR(other, changes ? ":1\r\n" : ":0\r\n");
		talk_ask(me, "MULTI");
		talk_ask(me, "INCR %s", keys[2]);
		eval(me, "return redis.call('incr', KEYS[1])", keys[2]);
		talk_ask(me, "INCR %s", keys[2]);
		SAY(me, "EXEC", OK "+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
		HEAR(me, changes ? "*-1\r\n" : "*3\r\n:1\r\n:2\r\n:3\r\n");
	}
	cr_assert_eq(talk_machine(t, 2)->worker->counters.scripts_run, 1);
}

Test(scripts, may_leave_their_group_after_a_write)
{
	start(3);
	SAY(me, "SELECT 1", OK);
	for (unsigned i = 1; i <= 12; i++) {
		char script[200], key[16], reply[16];

		(void)snprintf(script, sizeof(script),
		    "redis.call('incr', KEYS[1]) return redis.call('incr', 'all') -- %u", i / 3);
		(void)snprintf(key, sizeof(key), "{%u}", i);
		(void)snprintf(reply, sizeof(reply), ":%u\r\n", i);
		eval(me, script, key);
		HEAR(me, reply);
		talk_ask(me, "GET %s", key);
		HEAR(me, "$1\r\n1\r\n");
	}
}

/* Runs COMMAND on its key, waits until the database has ARGV[1] keys, and increments ARGV[2]. */
#define LEAVER                                                                                     \
	"EVAL \"redis.call('%s', KEYS[1]) while redis.call('dbsize') < 0 + ARGV[1] do end "        \
	"return redis.call('incr', ARGV[2])\" 1 "

/* ME runs a script from the tag of A to TARGET, and OTHER one from B to A, after RUNS within these
 * tags. Each has its first key before either goes on, unless they wait for each other from the start. */
static void
cross(const char *a, const char *command, const char *b, const char *target, unsigned runs)
{
	struct speaker *third = talk_client(t, 2);

	SAY(me, "SELECT 1", OK);
	SAY(other, "SELECT 1", OK);
	SAY(third, "SELECT 1", OK);
	SAY(me, "SCRIPT FLUSH", OK);
	for (unsigned i = 0; i < runs; i++) {
		talk_ask(me, LEAVER "%s 0 %s", "incr", a, a);
		expect(me, ":", "within the tag");
	}
	SAY(me, "FLUSHALL", OK);
	talk_ask(me, LEAVER "%s 3 %s", "incr", a, target);
	turns(30);
	talk_ask(other, LEAVER "%s 3 %s", command, b, a);
	turns(30);
	talk_send(third, SLICE_LITERAL("SET go 1\r\nSET on 1\r\n"));
}

static const char *const tags[] = {"{a}", "{b}", "{c}", "{d}", "{e}", "{f}", NULL};

Test(scripts, do_not_deadlock_on_their_first_runs)
{
	start(3);
	for (const char *const *tag = tags; *tag != NULL; tag++) {
		cross(*tag, "incr", "{z}", "{z}", 0);
		HEAR(me, ":1\r\n");
		HEAR(other, ":2\r\n");
	}
}

Test(scripts, do_not_deadlock_after_many_runs_within_their_tag)
{
	start(3);
	for (const char *const *tag = tags; *tag != NULL; tag++) {
		cross(*tag, tag == tags ? "get" : "decr", "z", "z", 70);
		HEAR(me, ":1\r\n");
		HEAR(other, ":2\r\n");
	}
}

Test(scripts, of_one_node_take_the_guard_in_turn)
{
	struct speaker *clients[6];

	start(3);
	for (unsigned i = 0; i < 6; i++) {
		clients[i] = talk_client(t, 0);
		SAY(clients[i], "SELECT 1", OK);
	}
	for (const char *const *tag = tags; *tag != NULL; tag++) {
		for (unsigned i = 0; i < 6; i++)
			talk_ask(clients[i],
			    "EVAL \"redis.call('incr', ARGV[1]) return 1\" 1 %s %s", *tag, *tag);
		for (unsigned i = 0; i < 6; i++)
			HEAR(clients[i], ":1\r\n");
		talk_ask(clients[0], "GET %s", *tag);
		HEAR(clients[0], "$1\r\n6\r\n");
	}
}

Test(scripts, do_not_start_without_a_guard_that_stays_locked)
{
	start(3);
	for (unsigned i = 0; i < 3; i++)
		settings_of(i)->peer_timeout = 200;
	SAY(me, "SELECT 1", OK);
	SAY(other, "SELECT 1", OK);
	talk_ask(other, LEAVER "z 2 {a}", "decr");
	turns(30);
	talk_ask(me, LEAVER "{a} 0 z", "incr");
	turns(450);
	talk_send(talk_client(t, 2), SLICE_LITERAL("SELECT 1\r\nSET go 1\r\n"));
	HEAR(other, ":1\r\n");
	HEAR(me, ":0\r\n");
}

Test(scripts, lose_no_pop_to_the_reply_budget)
{
	start(3);
	for (unsigned node = 0; node < 2; node++) {
		size_t *held[] = {
		    &talk_machine(t, 0)->server.txn_held, &talk_machine(t, 1)->server.txn_held};

		me = talk_client(t, 0);
		eval(me, "return redis.call('rpush', KEYS[1], ('x'):rep(400000))", keys[node]);
		HEAR(me, ":1\r\n");
		for (size_t budgets = 2; budgets > 0; budgets--) {
			*held[0] = *held[1] = budgets * MEMORY_BUDGET_MIN;
			eval(me, "return redis.call('lpop', KEYS[1])", keys[node]);
			expect(me, budgets == 2 ? "-OOM" : "$400000\r\n", keys[node]);
		}
		turns(20);
		*held[0] = *held[1] = 0;
	}
}

/* Each COPY begins a new round. All transactions that a node hosts for a sidecar run this way. */
Test(scripts, replies_of_earlier_rounds_count_against_the_budget)
{
	start(3);
	talk_ask(me, "SETRANGE %s 99999 x", keys[0]);
	HEAR(me, ":100000\r\n");
	talk_machine(t, 0)->server.txn_held = 2 * MEMORY_BUDGET_MIN - 1000000;
	SAY(me, "MULTI", OK);
	SAY(me, "EVAL_RO return 0", "+QUEUED\r\n");
	for (unsigned i = 0; i < 10; i++) {
		talk_ask(me, "MGET %s %s %s %s", keys[0], keys[0], keys[0], keys[0]);
		HEAR(me, "+QUEUED\r\n");
		talk_ask(me, "COPY %s %s", keys[1], keys[2]);
		HEAR(me, "+QUEUED\r\n");
	}
	talk_ask(me, "EXEC");
	HEAR(me, "*21\r\n");
	turns(100);
	cr_assert(me->received.len > 1000000 && me->received.len < 2000000);
	cr_assert_eq(talk_machine(t, 0)->server.txn_held, 2 * MEMORY_BUDGET_MIN - 1000000);
}

/* The second key needs a wider guard, for which a transaction without writes starts again. */
Test(scripts, run_once_if_they_write_a_key_that_was_only_read)
{
	static const char *const readers[] = {"WATCH {a}\r\nMULTI", "MULTI\r\nGET {a}",
	    "MULTI\r\nEVAL_RO \"redis.call('get', '{a}')\" 1 {a}other"};

	start(3);
	SAY(me, "SELECT 1", OK);
	for (unsigned i = 0; i < 3; i++) {
		talk_send(me, slice_of_string(readers[i]));
		talk_send(me, SLICE_LITERAL("\r\n"));
		talk_ask(me, "EVAL \"redis.call('incr', '{a}') redis.call('get', '%u')\" 0", i);
		talk_ask(me, "EXEC");
		HEAR(me,
		    i == 0 ? OK OK "+QUEUED\r\n*1\r\n" NIL
			   : OK "+QUEUED\r\n+QUEUED\r\n*2\r\n" NIL NIL);
		SAY(me, "GETDEL {a}", "$1\r\n1\r\n");
	}
}

Test(scripts, are_killed_through_any_node_unless_they_have_written)
{
	start(3);
	eval(me, "while true do end", keys[2]);
	while (cache_of(2)->busy[false] == 0)
		turns(1);
	SAY(other, "SCRIPT KILL", OK);
	expect(me, "killed by user", "reader");
	eval(me, "redis.call('incr', KEYS[1]) while true do end", keys[2]);
	while (cache_of(2)->busy[true] == 0)
		turns(1);
	SAY(other, "SCRIPT KILL", "-UNKILLABLE");
}

Test(scripts, are_spared_until_the_time_limit)
{
	start(0);
	SAY(other, "CONFIG SET lua-time-limit 600000", OK);
	eval(me, "while true do end", "k");
	turns(5);
	SAY(other, "SCRIPT KILL", "-NOTBUSY");
	other = talk_client(t, 0);
	SAY(other, "CONFIG SET busy-reply-threshold 0", OK);
	turns(2);
	SAY(other, "SCRIPT KILL", OK);
	expect(me, "killed by user", "after the limit");
}

Test(scripts, have_their_error_codes_counted)
{
	start(0);
	ALL_GIVE("-", "return {err = 'OVER_QUOTA a'}", "return {err = 'OVER_QUOTA b'}",
	    "return {err = 'No code'}");
	for (int i = 0; i < 40; i++) {
		talk_ask(me, "EVAL \"return {err = '%c%c x'}\" 0", 'A' + i / 10, 'A' + i % 10);
		expect(me, " x", "more codes than are kept");
	}
	talk_ask(me, "INFO errorstats");
	expect(me, "errorstat_ERR:count=10\r\nerrorstat_OVER_QUOTA:count=2\r\n", "INFO");
}

/* ---------------------------------------------------------------- pipelines */

#define INCR "return redis.call('incr', KEYS[1])"
#define PUSH "return redis.call('rpush', KEYS[1], 'x')"
#define SLOW                                                                                       \
	("local function now() local t = redis.call('time') return t[1] * 1e6 + t[2] end "         \
	 "local ends = now() + 6000 while now() < ends do end " INCR)

/* Sends pairs of a script and its key at once. */
static void
send_pipeline(const char *const *pairs)
{
	struct buffer b = {0};

	for (; *pairs != NULL; pairs += 2)
		buffer_printf(&b, "EVAL \"%s\" 1 %s\r\n", pairs[0], pairs[1]);
	SAY(me, "PING", "+PONG\r\n");
	talk_send(me, buffer_bytes(&b));
	buffer_fini(&b);
}
#define PIPE(...) send_pipeline((const char *const[]){__VA_ARGS__, NULL})

Test(scripts, pass_a_slow_node_unless_they_need_the_order)
{
	static const char *const seconds[] = {INCR, PUSH, ("redis.call('publish', 'c', 1) " INCR),
	    "return redis.call('incr', KEYS[1] .. '')"};

	start(3);
	for (unsigned i = 0; i < 4; i++) {
		SAY(me, "FLUSHALL", OK);
		t->ns.nodes[2].stands = true;
		PIPE(INCR, keys[2], seconds[i], keys[1], INCR, keys[2]);
		turns(20);
		talk_ask(other, "EXISTS %s", keys[1]);
		HEAR(other, i == 0 ? ":1\r\n" : ":0\r\n");
		t->ns.nodes[2].stands = false;
		HEAR(me, ":1\r\n:1\r\n:2\r\n");
	}
}

Test(scripts, a_slow_one_in_a_pipeline_releases_the_keys_of_the_next)
{
	char key[64];

	start(3);
	PIPE(
	    SLOW, keys[1], INCR, talk_key_of(t, 1, "next", key), INCR, keys[2], "error()", keys[1]);
	while (talk_machine(t, 1)->worker->programs == NULL)
		turns(1);
	talk_ask(other, "INCR %s", key);
	HEAR(other, ":1\r\n");
	HEAR(me, ":1\r\n:2\r\n:1\r\n-ERR");
}

Test(scripts, in_a_pipeline_serve_blocked_clients_first)
{
	start(3);
	for (unsigned node = 0; node < 3; node++) {
		eval(me, "return", keys[node]);
		HEAR(me, NIL);
		talk_ask(other, "BLPOP %s 0", keys[node]);
		turns(20);
		PIPE(PUSH, keys[node], "return redis.call('lpop', KEYS[1])", keys[node]);
		HEAR(me, ":1\r\n" NIL);
		expect(other, "$1\r\nx", keys[node]);
	}
}

Test(scripts, in_a_pipeline_run_once_after_a_refusal)
{
	start(3);
	for (unsigned i = 0; i < 3; i++)
		settings_of(i)->peer_timeout = 200;
	eval(other, "while redis.call('dbsize') < 2 do end", keys[1]);
	turns(5);
	PIPE(INCR, keys[1], INCR, keys[0], INCR, keys[1], INCR, keys[0]);
	turns(400);
	talk_ask(talk_client(t, 0), "SET go 1");
	HEAR(me, ":1\r\n:1\r\n:2\r\n:2\r\n");
	PIPE(SLOW, keys[0], SLOW, keys[1], INCR, keys[2]);
	talk_hang_up(me);
	turns(5);
}

/* ---------------------------------------------------------------- the cache */

#define SHA_OF_ONE "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

Test(scripts, a_node_fetches_what_it_lacks)
{
	start(3);
	SAY(me, "SCRIPT LOAD \"return 1\"", "$40\r\n" SHA_OF_ONE "\r\n");
	scripts_flush(cache_of(0));
	scripts_flush(cache_of(2));
	talk_ask(me, "EVALSHA " SHA_OF_ONE " 1 %s", keys[2]);
	HEAR(me, ":1\r\n");
	cr_assert_eq(talk_machine(t, 2)->worker->counters.scripts_run, 1);
	SAY(other, "SCRIPT FLUSH", OK);
	SAY(other, "SCRIPT EXISTS x " SHA_OF_ONE, "*2\r\n:0\r\n:0\r\n");
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", "-NOSCRIPT");
}

Test(scripts, the_cache_is_bounded_and_keeps_loaded_ones)
{
	start(0);
	SAY(me, "SCRIPT LOAD \"return 1\"", "$40\r\n" SHA_OF_ONE "\r\n");
	for (unsigned i = 0; i < SCRIPTS_MAX + 10; i++) {
		talk_ask(me, "EVAL \"-- %u\" 0", i);
		HEAR(me, NIL);
	}
	cr_assert_eq(cache_of(0)->count, SCRIPTS_MAX);
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", ":1\r\n");
}

static void
run_in_turn(unsigned first, unsigned count)
{
	for (unsigned i = first; i < first + count; i++) {
		char reply[16];

		(void)snprintf(reply, sizeof(reply), ":%u\r\n", i);
		talk_ask(me, "EVAL \"return %u\" 0", i);
		HEAR(me, reply);
	}
}

static const char *
oldest_script(void)
{
	return TAILQ_FIRST(&cache_of(0)->ages[false])->sha;
}

/* A look-up in the cache would make the script the youngest. */
Test(scripts, that_alternate_refresh_their_age_once_a_second)
{
	start(0);
	run_in_turn(2, SCRIPT_MEMO_MAX - 1);
	run_in_turn(1, SCRIPT_MEMO_MAX);
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", ":1\r\n");
	cr_assert_str_eq(oldest_script(), SHA_OF_ONE);
	talk_machine(t, 0)->worker->programs->memo.second--;
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", ":1\r\n");
	cr_assert_str_neq(oldest_script(), SHA_OF_ONE);
	run_in_turn(1, 3 * SCRIPT_MEMO_MAX);
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", ":1\r\n");
	SAY(other, "SCRIPT FLUSH", OK);
	SAY(me, "EVALSHA " SHA_OF_ONE " 0", "-NOSCRIPT");
}

Test(scripts, that_run_outlive_a_flush)
{
	const char *const waits = "while redis.call('dbsize') == 0 do end return 7";
	struct script *s;

	start(0);
	eval(other, waits, "k");
	turns(5);
	s = TAILQ_FIRST(&cache_of(0)->ages[false]);
	cr_assert_eq(s->references, 2, "the cache and the worker");
	s->references++;
	SAY(me, "SCRIPT FLUSH", OK);
	run_in_turn(1, 2);
	cr_assert_eq(s->references, 2, "the run and this test");
	SAY(me, "SET go 1", OK);
	HEAR(other, ":7\r\n");
	turns(5);
	cr_assert_eq(s->references, 1);
	script_release(&s);
}
