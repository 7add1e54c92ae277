/* t/resp/test_script_shortcuts.c: scripts behave the same with and without their shortcuts: locks
 * without messages (server/txn/local.c), and commands that run on the interpreter's stack.
 *
 * The linker puts the __wrap_ functions in front of the shortcuts, the check for room, MONITOR's log
 * and the clock.
 *
 *	SEED=n t/resp/test_script_shortcuts
 */
#include "server/resp/tally.h"
#include "server/txn/txn.h"
#include "t/resp/dialogue.h"

#define OK "+OK\r\n"

#define ROUNDS 300u

struct program_frame;

static struct talk *t;
static struct speaker *me, *other;
static char tags[3][64]; /* one of each node */

static bool has_shortcuts = true;
static unsigned locks_at_once, unlocks_at_once, growths_at_once, commands_at_once;
static char full_key;              /* the last byte of the keys that have no room */
static struct answer monitored;    /* the lines for MONITOR */
static struct timespec stopped_at; /* the monotonic clock, unless it is zero */

/* NOLINTBEGIN */
void __wrap_monitor_log_append(struct worker *w, struct slice lines);
bool __real_txn_lock_at_once(struct txn *txn), __wrap_txn_lock_at_once(struct txn *txn);
bool __real_txn_unlock_at_once(struct txn *txn), __wrap_txn_unlock_at_once(struct txn *txn);
bool __real_txn_grow_at_once(struct txn *txn), __wrap_txn_grow_at_once(struct txn *txn);
bool __real_frame_run_ahead(struct program_frame *f);
bool __wrap_frame_run_ahead(struct program_frame *f);
bool __wrap_write_reserve_is_needed(const struct store *st);
enum pool_room __wrap_room_for_key(struct worker *w, const struct store_key *key, bool anywhere);
int __real_clock_gettime(clockid_t id, struct timespec *ts);
int __wrap_clock_gettime(clockid_t id, struct timespec *ts);

static bool
count(unsigned *counter, bool has_worked)
{
	*counter += has_worked;
	return has_worked;
}

bool
__wrap_txn_lock_at_once(struct txn *txn)
{
	return has_shortcuts && count(&locks_at_once, __real_txn_lock_at_once(txn));
}

bool
__wrap_txn_unlock_at_once(struct txn *txn)
{
	return count(&unlocks_at_once, __real_txn_unlock_at_once(txn));
}

bool
__wrap_txn_grow_at_once(struct txn *txn)
{
	return has_shortcuts && count(&growths_at_once, __real_txn_grow_at_once(txn));
}

bool
__wrap_frame_run_ahead(struct program_frame *f)
{
	return has_shortcuts && count(&commands_at_once, __real_frame_run_ahead(f));
}

bool
__wrap_write_reserve_is_needed(const struct store *st UNUSED)
{
	return true;
}

enum pool_room
__wrap_room_for_key(struct worker *w UNUSED, const struct store_key *key, bool anywhere UNUSED)
{
	return key->data[key->len - 1] == full_key ? POOL_ROOM_LOW : POOL_ROOM_FREE;
}

void
__wrap_monitor_log_append(struct worker *w UNUSED, struct slice lines)
{
	struct slice text;

	while (slice_take_counted(&lines, &text))
		answer_add(&monitored, text.ptr, text.len);
}

int
__wrap_clock_gettime(clockid_t id, struct timespec *ts)
{
	if (id != CLOCK_MONOTONIC || stopped_at.tv_sec == 0)
		return __real_clock_gettime(id, ts);
	*ts = stopped_at;
	return 0;
}
/* NOLINTEND */

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static struct worker *
worker_of(unsigned node)
{
	return talk_machine(t, node)->worker;
}

static void
start(unsigned nodes)
{
	t = talk_new_on_ring(nodes, nodes > 0, RING_NATIVE | RING_HASH_TAGS);
	for (unsigned i = 0; i < 3; i++) {
		char key[64];

		(void)talk_key_of(t, nodes > 0 ? i : 0, (const char[]){(char)('a' + i), 0}, key);
		(void)snprintf(tags[i], sizeof(tags[i]), "{%.32s}", key);
		talk_machine(t, nodes > 0 ? i : 0)->settings.scripts = true;
		talk_machine(t, nodes > 0 ? i : 0)->settings.script_timeout = 600000;
	}
	me = talk_client(t, 0);
	other = talk_client(t, 0);
	SAY(me, "SET first 1", OK);
	turns(30);
	locks_at_once = unlocks_at_once = growths_at_once = commands_at_once = 0;
}

static void
stop(void)
{
	turns(30);
	for (unsigned i = 0; i < t->ns.count; i++)
		cr_assert_not(txn_is_busy(worker_of(i)), "node %u has locks left", i);
	talk_free(t);
}

/* Appends a call of TEXT to A. Its keys have TAG and end with the letters of KEYS; its argument is TAG. */
static void
add_call(struct answer *a, const char *command, const char *text, const char *tag, const char *keys)
{
	const char number = (char)('0' + strlen(keys));
	struct slice words[6] = {slice_of_string(command), slice_of_string(text), {&number, 1}};
	char names[2][80];
	size_t n = 3;

	for (size_t i = 0; keys[i] != '\0'; i++) {
		(void)snprintf(names[i], sizeof(names[i]), "%.64s%c", tag, keys[i]);
		words[n++] = slice_of_string(names[i]);
	}
	words[n++] = slice_of_string(tag);
	talk_encode(a, words, n);
}

static void
send_calls(struct speaker *s, struct answer *calls)
{
	talk_send(s, slice_of(calls->bytes, calls->len));
	answer_free(calls);
}

static void
eval(struct speaker *s, const char *text, const char *keys)
{
	struct answer call = {0};

	add_call(&call, "EVAL", text, tags[0], keys);
	send_calls(s, &call);
}

#define EVAL(s, text, keys, wanted)                                                                \
	do {                                                                                       \
		eval(s, text, keys);                                                               \
		HEAR(s, wanted);                                                                   \
	} while (0)

/* ---------------------------------------------------------------- both ways */

#define LIBRARY                                                                                    \
	"#!lua name=l\nredis.register_function('hit', function(keys) "                             \
	"return redis.call('INCR', keys[1]) end)"

/* The command, the script, and its keys. The last four leave their declared keys or have none. */
static const char *const calls[][3] = {
    {"EVAL",
	"local n = redis.call('INCR', KEYS[1]) if n == 1 then "
	"redis.call('PEXPIRE', KEYS[1], 9e6) end return n",
	"n"},
    {"EVAL",
	"if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end "
	"return redis.call('SET', KEYS[1], ARGV[1], 'NX')",
	"s"},
    {"EVAL", "redis.call('DEL', KEYS[1]) return redis.call('INCR', KEYS[2])", "sn"},
    {"EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", "nl"},
    {"EVAL", "return {redis.pcall('INCR', KEYS[1]), redis.pcall('GET'), 1}", "l"},
    {"EVAL", "redis.call('RPUSH', KEYS[1], 'a', 2.5) return redis.call('LRANGE', KEYS[1], 0, 3)",
	"l"},
    {"EVAL", "return redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'RIGHT')", "lm"},
    {"EVAL", "for i = 1, 300 do redis.call('INCR', KEYS[1]) end return redis.call('GET', KEYS[1])",
	"n"},
    {"EVAL", "redis.call('SET', KEYS[1], ('x'):rep(40000)) return #redis.call('GET', KEYS[1])",
	"b"},
    {"EVAL", "redis.call('INCR', KEYS[1]) error('late')", "n"},
    {"EVAL", "table.insert(ARGV, 1) ARGV.x = (ARGV.x or 0) + #ARGV return ARGV.x", "n"},
    {"EVAL", "return redis.acl_check_cmd('GET', KEYS[1])", "n"},
    {"EVAL_RO", "return redis.call('MGET', KEYS[1], KEYS[2])", "ns"},
    {"EVAL_RO", "return redis.call('INCR', KEYS[1])", "n"},
    {"FCALL", "hit", "n"},
    {"EVAL", "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', 'c', 1)", "n"},
    {"EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1] .. 'u')", "n"},
    {"EVAL", "return redis.call('GET', ARGV[1] .. 'u')", ""},
    {"EVAL",
	"for i = 1, 40 do redis.call('INCR', ARGV[1] .. i % 30) end "
	"return redis.call('MGET', KEYS[1], ARGV[1] .. 'u', ARGV[1] .. 7, ARGV[1] .. 'u')",
	"n"},
};

/* Reads until the reply to a last ECHO. */
static void
read_all(struct speaker *s, struct answer *result)
{
	turns(1);
	talk_ask(s, "ECHO over");
	for (unsigned i = 0; s->received.len < 6 ||
	     memcmp(s->received.bytes + s->received.len - 6, "over\r\n", 6) != 0;
	     i++) {
		cr_assert(i < TALK_TURNS);
		turns(1);
	}
	answer_add(result, s->received.bytes, s->received.len);
	s->received.len = 0;
}

static void
add_number(struct answer *result, uint64_t n)
{
	answer_add(result, (const char *)&n, sizeof(n));
}

/* How many scripts share a transaction depends on time, unless each one IS_LONE. */
static void
add_statistics(struct answer *result, const struct worker *w, bool is_lone)
{
	static struct resp_tally sum;

	add_number(result, w->counters.scripts_run);
	add_number(result, w->counters.store_no_memory);
	add_number(result, w->counters.get_hits);
	add_number(result, w->counters.txn_failures);
	add_number(result, is_lone ? w->counters.txn_commits : 0);
	add_number(result, is_lone ? w->counters.planned_here : 0);
	resp_tally_sum(w->server, &sum);
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		add_number(result, sum.commands[op - OP_RESP_INVALID].calls);
		add_number(result, sum.commands[op - OP_RESP_INVALID].failed);
		add_number(result, sum.commands[op - OP_RESP_INVALID].rejected);
	}
}

/* Sends random scripts in pipelines of up to DEPTH, and appends all that they cause to RESULT. */
static void
run_scripts(struct random_state r, unsigned nodes, unsigned depth, struct answer *result)
{
	const struct slice load[] = {
	    SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LOAD"), SLICE_LITERAL(LIBRARY)};

	full_key = 0;
	start(nodes);
	talk_send_words(me, load, 3);
	HEAR(me, "$1\r\nl\r\n");
	if (depth == 1)
		SAY(other, "MONITOR", OK);
	for (unsigned i = 0; i < ROUNDS; i++) {
		struct answer pipeline = {0};

		full_key = random_below(&r, 3) == 0 ? "nsl"[random_below(&r, 3)] : 0;
		for (uint64_t n = 1 + random_below(&r, depth); n > 0; n--) {
			const char *const *call =
			    calls[random_below(&r, sizeof(calls) / sizeof(calls[0]))];

			add_call(&pipeline, call[0], call[1], tags[random_below(&r, 3)], call[2]);
		}
		send_calls(me, &pipeline);
		read_all(me, result);
	}
	turns(100);
	for (unsigned i = 0; i == 0 || i < nodes; i++)
		add_statistics(result, worker_of(i), depth == 1);
	cr_assert(depth > 1 || monitored.len > ROUNDS);
	if (depth == 1)
		answer_add(result, monitored.bytes, monitored.len);
	answer_free(&monitored);
	monitored = (struct answer){0};
	stop();
}

static void
expect_same(struct answer with, struct answer without)
{
	size_t same = 0;

	while (same < with.len && same < without.len && with.bytes[same] == without.bytes[same])
		same++;
	cr_assert(
	    same == with.len && same == without.len, "byte %zu of %zu differs", same, with.len);
}

static void
compare(unsigned nodes, unsigned depth)
{
	struct answer with = {0}, without = {0};
	struct random_state r;

	random_init(&r);
	run_scripts(r, nodes, depth, &with);
	cr_assert(unlocks_at_once > ROUNDS / 3 && commands_at_once > ROUNDS);
	cr_assert_gt(growths_at_once, 0);
	has_shortcuts = false;
	run_scripts(r, nodes, depth, &without);
	cr_assert_eq(locks_at_once + unlocks_at_once + commands_at_once, 0);
	expect_same(with, without);
	answer_free(&with);
	answer_free(&without);
}

Test(script_shortcuts, change_nothing_for_lone_scripts)
{
	compare(0, 1);
}

Test(script_shortcuts, change_nothing_for_lone_scripts_in_a_cluster)
{
	compare(3, 1);
}

Test(script_shortcuts, change_nothing_for_pipelines)
{
	compare(0, 8);
}

Test(script_shortcuts, change_nothing_for_pipelines_in_a_cluster)
{
	compare(3, 8);
}

/* ---------------------------------------------------------------- when they do not apply */

#define INCR "return redis.call('INCR', KEYS[1])"

Test(script_shortcuts, a_long_script_keeps_its_keys_and_outlives_its_client)
{
	start(3);
	eval(me, "for i = 1, 2000 do redis.call('INCR', KEYS[1]) end", "n");
	cr_assert(locks_at_once == 1 && unlocks_at_once == 0);
	eval(other, INCR, "n");
	talk_hang_up(me);
	HEAR(other, ":2001\r\n");
	cr_assert(locks_at_once == 1 && worker_of(0)->counters.lock_waits == 1);
	stop();
}

Test(script_shortcuts, a_blocked_client_is_served_before_the_next_script)
{
	start(3);
	talk_ask(other, "BLPOP %sl 0", tags[0]);
	turns(20);
	unlocks_at_once = 0;
	eval(me, "return redis.call('RPUSH', KEYS[1], 'x')", "l");
	cr_assert_eq(unlocks_at_once, 0);
	EVAL(me, "return redis.call('LLEN', KEYS[1])", "l", ":1\r\n:0\r\n");
	HEAR(other, "*2\r\n");
	stop();
}

Test(script_shortcuts, do_not_pass_the_gate)
{
	start(3);
	talk_machine(t, 0)->settings.min_replicas = 2;
	t->ns.nodes[0].cluster.replicate->options.min_replicas = 2;
	EVAL(me, INCR, "n", "-NOREPLICAS");
	cr_assert_eq(locks_at_once, 0);
	stop();
}

Test(script_shortcuts, a_script_in_a_pipeline_needs_room_only_for_its_own_keys)
{
	struct answer pipeline = {0};

	start(0);
	/* After CONVOY_US, the second script would take its own locks. */
	cr_assert_eq(clock_gettime(CLOCK_MONOTONIC, &stopped_at), 0);
	full_key = 'f';
	add_call(&pipeline, "EVAL", INCR, tags[0], "n");
	add_call(&pipeline, "EVAL", INCR, tags[0], "f");
	send_calls(me, &pipeline);
	HEAR(me, ":1\r\n-OOM");
	cr_assert_eq(locks_at_once, 1);
	stop();
}

/* ---------------------------------------------------------------- KEYS and ARGV */

#define SIZES                                                                                      \
	"local n = getmetatable(KEYS) and 100 or 0 "                                               \
	"for _, t in ipairs{KEYS, ARGV} do for _ in pairs(t) do n = n + 1 end end return n"

Test(script_shortcuts, leave_nothing_in_the_arguments_of_the_next)
{
	static const char *const changes[] = {"KEYS[0] = 1 ARGV.x = 1", "ARGV[2] = 1 KEYS[1] = nil",
	    "setmetatable(KEYS, {})", "setmetatable(KEYS, ARGV)", "KEYS[0] = 1",
	    "for i = 1, 999 do ARGV[i] = i end"};

	start(0);
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		EVAL(me, SIZES, "n", ":2\r\n");
		EVAL(me, changes[i], "n", "$-1\r\n"); /* its compilation spoils the tables */
		EVAL(me, changes[i], "n", "$-1\r\n");
		EVAL(me, SIZES, "n", ":2\r\n");
	}
	EVAL(me, SIZES, "", ":1\r\n");
	EVAL(me, "return type(table.clear)", "", "$3\r\nnil\r\n");
	stop();
}

Test(script_shortcuts, do_not_change_the_order_of_the_next_arguments)
{
	static const char *const changes[] = {"for i = 1, 15 do ARGV['k' .. i] = 1 end",
	    "ARGV[1] = nil for i = 1, 15 do ARGV[-i] = 1 end for i = 1, 15 do ARGV[-i] = nil end",
	    "for i = 1, 15 do ARGV[-i] = 1 end redis.call('GET', KEYS[1])"};

	start(0);
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		EVAL(me, changes[i], "n", "$-1\r\n");
		EVAL(me, changes[i], "n", "$-1\r\n");
		EVAL(me,
		    "for i = 2, 8 do ARGV[i] = i end "
		    "local s = '' for i in pairs(ARGV) do s = s .. i end return s",
		    "n", "$8\r\n12345678\r\n");
	}
	stop();
}
