/* t/types/test_list.c: lists, moves and blocking commands, on one node and on three. The stores' clock
 * stands still unless a test moves it. t/resp/diff.py compares the replies with Redis'. */
#include "base/log.h"
#include "server/resp/session.h"
#include "t/resp/replies.h"

#define WRONG     "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
#define B(letter) "$1\r\n" letter "\r\n"

#define TELL(s, wanted, ...)                                                                       \
	do {                                                                                       \
		talk_ask(s, __VA_ARGS__);                                                          \
		HEAR(s, wanted);                                                                   \
	} while (0)

#define BLOCK(s, ...)                                                                              \
	do {                                                                                       \
		talk_ask(s, __VA_ARGS__);                                                          \
		cr_assert(waits(s));                                                               \
	} while (0)

#define EVERYWHERE(name)                                                                           \
	static void name(void);                                                                    \
	Test(standalone, name)                                                                     \
	{                                                                                          \
		play(0, name);                                                                     \
	}                                                                                          \
	Test(cluster, name)                                                                        \
	{                                                                                          \
		play(3, name);                                                                     \
	}                                                                                          \
	static void name(void)

static struct talk *t;
static struct speaker *a, *b, *c; /* one on each node */
static char keys[3][64];          /* likewise */
static uint64_t now_ms;

static uint64_t
read_clock(void *context UNUSED)
{
	return now_ms;
}

static unsigned
node(unsigned i)
{
	return t->ns.count > 0 ? i % 3 : 0;
}

static void
settle(void)
{
	for (unsigned i = 0; i < 60; i++)
		talk_turn(t);
}

static bool
waits(const struct speaker *s)
{
	settle();
	return s->received.len == 0 && conn_is_blocked(s->c);
}

static uint64_t
wakeups(void)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i <= node(2); i++)
		sum += talk_machine(t, i)->worker->counters.blocked_wakeups;
	return sum;
}

static void
play(unsigned nodes, void (*story)(void))
{
	log_set_level(LOG_LEVEL_ERROR);
	t = talk_new(nodes);
	now_ms = store_clock_ms(talk_machine(t, 0)->server.store);
	for (unsigned i = 0; i < 3; i++) {
		store_clock_source_set(talk_machine(t, node(i))->server.store, read_clock, NULL);
		(void)talk_key_of(t, node(i), (const char *[]){"p", "q", "r"}[i], keys[i]);
	}
	a = talk_client(t, node(0));
	b = talk_client(t, node(1));
	c = talk_client(t, node(2));
	story();
	talk_free(t);
}

/* The reply is KEY and WORDS more elements, which are REST. */
static void
hear_pop(struct speaker *s, const char *key, unsigned words, const char *rest)
{
	char wanted[256];

	(void)snprintf(
	    wanted, sizeof(wanted), "*%u\r\n$%zu\r\n%s\r\n%s", 1 + words, strlen(key), key, rest);
	HEAR(s, wanted);
}

/* ---------------------------------------------------------------- without waiting */

EVERYWHERE(short_list)
{
	SAY(a, "LPUSHX l x", ":0\r\n");
	SAY(a, "LPOP l 1", "*-1\r\n");
	SAY(a, "LSET l 0 x", "-ERR no such key\r\n");
	SAY(b, "LPUSH l b a", ":2\r\n");
	SAY(c, "RPUSHX l a c", ":4\r\n");
	SAY(a, "LINSERT l AFTER b d", ":5\r\n");
	SAY(a, "LPOS l a RANK -1 COUNT 0", "*2\r\n:3\r\n:0\r\n");
	SAY(a, "LPOS l c MAXLEN 4", "$-1\r\n");
	SAY(a, "LREM l -1 a", ":1\r\n");
	SAY(a, "LSET l -1 e", "+OK\r\n");
	SAY(a, "LRANGE l -9223372036854775808 9223372036854775807",
	    "*4\r\n" B("a") B("b") B("d") B("e"));
	SAY(a, "LTRIM l 1 -2", "+OK\r\n");
	SAY(a, "RPOP l 9223372036854775807", "*2\r\n" B("d") B("b"));
	SAY(a, "EXISTS l", ":0\r\n");
}

/* A runs COMMAND by itself, and B, in another database, as a program. The replies must be the same. */
static void
compare_with_program(const char *command)
{
	talk_ask(a, "%s", command);
	talk_ask(b, "MULTI");
	talk_ask(b, "%s", command);
	talk_ask(b, "EXEC");
	HEAR(b, "+OK\r\n+QUEUED\r\n*1\r\n");
	settle();
	cr_assert(a->received.len > 0 && a->received.len == b->received.len &&
		memcmp(a->received.bytes, b->received.bytes, a->received.len) == 0,
	    "%.60s", command);
	a->received.len = b->received.len = 0;
}

static void
compare_pops(void)
{
	static const char *const commands[] = {"LMOVE l m LEFT RIGHT", "RPOPLPUSH l l",
	    "BLMOVE l m RIGHT LEFT 0", "LMOVE none l LEFT LEFT", "LMOVE l s LEFT LEFT",
	    "LMOVE s l LEFT LEFT", "LMOVE l m UP LEFT", "BLPOP none l 1", "BRPOP m l 0.5",
	    "BLPOP none s l 1", "LMPOP 2 none l RIGHT COUNT 40", "BLMPOP 1 1 l LEFT",
	    "LMPOP 1 none LEFT", "BZPOPMIN none z 1", "BZPOPMAX z 1", "ZMPOP 2 none z MAX COUNT 37",
	    "ZMPOP 1 z MIN", "BZMPOP 1 1 z MIN COUNT 20", "ZMPOP 1 l MIN", "SMOVE s u 1",
	    "SMOVE s u 1", "SMOVE s s 2", "SMOVE s l 2", "SMOVE u s 1", "SCARD s", "EXISTS u",
	    "LMPOP 1 m LEFT COUNT 9", "LMPOP 1 l LEFT COUNT 9999", "ZMPOP 1 z MAX COUNT 9999",
	    "EXISTS l m z"};
	char fill[256];

	for (unsigned count = 70; count <= 700; count *= 10) {
		compare_with_program("DEL s");
		for (unsigned i = 0; i < 3 * count; i++) {
			if (i % 3 == 0)
				(void)snprintf(fill, sizeof(fill), "RPUSH l %u", i / 3);
			else if (i % 3 == 1)
				(void)snprintf(fill, sizeof(fill), "SADD s %u", i / 3);
			else
				(void)snprintf(fill, sizeof(fill), "ZADD z %u.5 m%u", i % 50, i);
			TELL(a, ":", "%s", fill);
			TELL(b, ":", "%s", fill);
			a->received.len = b->received.len = 0;
		}
		for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
			compare_with_program(commands[i]);
	}
}

static void
pops_at_once(void)
{
	SAY(b, "SELECT 1", "+OK\r\n");
	compare_pops();
	TELL(a, "%", "HELLO 3");
	TELL(b, "%", "HELLO 3");
	settle();
	a->received.len = b->received.len = 0;
	compare_pops();
}

Test(standalone, pops_without_a_plan_equal_their_programs)
{
	play(0, pops_at_once);
}

static void
hear_times(struct speaker *s, unsigned times, const char *text)
{
	struct answer wanted = {0};

	for (unsigned i = 0; i < times; i++)
		answer_add(&wanted, text, strlen(text));
	cr_assert(talk_receives(s, slice_of(wanted.bytes, wanted.len)));
	answer_free(&wanted);
}

EVERYWHERE(long_list_in_slices)
{
	static struct slice words[2 + 60000];
	const char *l = keys[1];

	for (unsigned i = 0; i < 2 + 60000; i++)
		words[i] = slice_of_string(i == 0 ? "RPUSH" : i == 1 ? l : i % 2 == 0 ? "x" : "y");
	talk_send_words(b, words, 2 + 60000);
	HEAR(b, ":60000\r\n");
	TELL(a, "*60000\r\n", "LRANGE %s 0 -1", l);
	hear_times(a, 30000, B("x") B("y"));
	TELL(a, "+OK\r\n", "LSET %s 59998 z", l);
	TELL(a, ":60001\r\n", "LINSERT %s BEFORE z z", l);
	TELL(a, "*2\r\n:59998\r\n:59999\r\n", "LPOS %s z COUNT 0", l);
	talk_ask(a, "LMPOP 2 %s %s LEFT COUNT 30000", keys[0], l);
	hear_pop(a, l, 1, "*30000\r\n");
	hear_times(a, 15000, B("x") B("y"));
	TELL(a, ":14999\r\n", "LREM %s 0 x", l);
	TELL(a, "+OK\r\n", "LTRIM %s -4 -3", l);
	TELL(a, "*2\r\n" B("y") B("z"), "LRANGE %s 0 -1", l);
}

EVERYWHERE(moves)
{
	TELL(a, "+OK\r\n", "SET %s v", keys[0]);
	TELL(a, "$-1\r\n", "RPOPLPUSH %s %s", keys[1], keys[0]);
	TELL(a, ":0\r\n", "SMOVE %s %s m", keys[1], keys[0]);
	TELL(a, ":2\r\n", "RPUSH %s x y", keys[1]);
	TELL(a, WRONG, "RPOPLPUSH %s %s", keys[1], keys[0]);
	TELL(a, B("x"), "LMOVE %s %s LEFT RIGHT", keys[1], keys[1]);
	TELL(a, B("x"), "RPOPLPUSH %s %s", keys[1], keys[2]);
	TELL(a, B("y"), "LMOVE %s %s LEFT RIGHT", keys[1], keys[2]);
	TELL(a, "*2\r\n" B("x") B("y"), "LPOP %s 3", keys[2]);
	TELL(a, ":1\r\n", "SADD %s m", keys[1]);
	TELL(a, WRONG, "SMOVE %s %s other", keys[1], keys[0]);
	TELL(a, ":1\r\n", "SMOVE %s %s m", keys[1], keys[1]);
	TELL(a, ":1\r\n", "SMOVE %s %s m", keys[1], keys[2]);
	TELL(a, ":0\r\n", "EXISTS %s", keys[1]);
	TELL(a, "*1\r\n" B("m"), "SMEMBERS %s", keys[2]);
}

EVERYWHERE(multi_and_bad_timeouts_never_wait)
{
	SAY(a, "MULTI", "+OK\r\n");
	SAY(a, "BLPOP l m 0", "+QUEUED\r\n");
	SAY(a, "BRPOPLPUSH l m 0", "+QUEUED\r\n");
	SAY(a, "EXEC", "*2\r\n*-1\r\n$-1\r\n");
	SAY(a, "BLPOP l -1", "-ERR timeout is negative\r\n");
	SAY(a, "BLPOP l inf", "-ERR timeout is out of range\r\n");
	SAY(a, "BLPOP l nan", "-ERR timeout is not a float or out of range\r\n");
	SAY(a, "BLMPOP 0 9223372036854775807 l LEFT", "-ERR syntax error\r\n");
}

/* ---------------------------------------------------------------- waiting */

EVERYWHERE(one_element_wakes_the_oldest_waiter)
{
	struct speaker *waiters[9];

	for (unsigned i = 0; i < 9; i++) {
		waiters[i] = talk_client(t, node(i));
		BLOCK(waiters[i], "BLPOP %s %s 0", keys[2], keys[1]);
	}
	for (unsigned i = 0; i < 9; i += 3) {
		TELL(a, ":3\r\n", "RPUSH %s x y z", keys[1 + i % 2]);
		hear_pop(waiters[i], keys[1 + i % 2], 1, B("x"));
		hear_pop(waiters[i + 1], keys[1 + i % 2], 1, B("y"));
		hear_pop(waiters[i + 2], keys[1 + i % 2], 1, B("z"));
		settle();
		cr_assert_eq(wakeups(), i + 3);
	}
}

EVERYWHERE(a_newcomer_does_not_overtake)
{
	BLOCK(a, "BLPOP %s 0", keys[1]);
	talk_ask(b, "LPUSH %s x", keys[1]);
	TELL(b, ":1\r\n", "BLPOP %s 0", keys[1]);
	hear_pop(a, keys[1], 1, B("x"));
	cr_assert(waits(b));
}

EVERYWHERE(no_command_comes_between_a_push_and_its_waiters)
{
	for (unsigned i = 0; i < 3; i++) {
		BLOCK(a, "BLPOP %s 0", keys[i]);
		BLOCK(b, "BLPOP %s 0", keys[i]);
		talk_ask(c, "RPUSH %s x", keys[i]);
		talk_ask(c, "EXISTS %s", keys[i]);
		talk_ask(c, "RPUSH %s y z", keys[i]);
		TELL(c, ":1\r\n:0\r\n:2\r\n" B("z"), "LPOP %s", keys[i]);
		hear_pop(a, keys[i], 1, B("x"));
		hear_pop(b, keys[i], 1, B("y"));
	}
}

EVERYWHERE(a_push_is_answered_after_a_chain_of_moves)
{
	for (unsigned i = 0; i < 12; i++) {
		const char *first = keys[i % 3], *second = keys[(i + 1) % 3];
		const char *last = i < 6 ? keys[(i + 2) % 3] : first;

		BLOCK(a, "BRPOPLPUSH %s %s 0", first, second);
		BLOCK(b, "BRPOPLPUSH %s %s 0", second, last);
		if (i % 2 == 0)
			SAY(c, "MULTI", "+OK\r\n");
		TELL(c, i % 2 == 0 ? "+QUEUED\r\n" : ":1\r\n", "LPUSH %s x", first);
		if (i % 2 == 0)
			SAY(c, "EXEC", "*1\r\n:1\r\n");
		TELL(c, B("x"), "LPOP %s", last);
		HEAR(a, B("x"));
		HEAR(b, B("x"));
	}
}

/* The clock stands still, so a deadlock with the waiter would never end. */
EVERYWHERE(a_transaction_gives_way_to_a_waiter)
{
	for (unsigned i = 0; i < 36; i++) {
		const char *from = keys[i % 3], *to = keys[(i + 1 + i % 2) % 3];

		BLOCK(a, "BRPOPLPUSH %s %s 0", from, to);
		talk_ask(b, "LPUSH %s x", from);
		for (unsigned turn = 0; turn < i / 6; turn++)
			talk_turn(t);
		talk_ask(c, "COPY %s %s", from, to);
		(void)hear_number(c, ':');
		HEAR(a, B("x"));
		HEAR(b, ":1\r\n");
		TELL(c, ":1\r\n", "DEL %s %s", from, to);
	}
}

EVERYWHERE(a_waiter_pops_only_where_it_has_the_turn)
{
	BLOCK(a, "BLPOP %s 0", keys[1]);
	BLOCK(b, "BLMPOP 0 2 %s %s LEFT", keys[1], keys[2]);
	talk_ask(c, "MULTI");
	talk_ask(c, "LPUSH %s y", keys[2]);
	talk_ask(c, "LPUSH %s x", keys[1]);
	t->ns.nodes[0].stands = t->ns.count > 0;
	talk_ask(c, "EXEC");
	hear_pop(b, keys[2], 1, "*1\r\n" B("y"));
	t->ns.nodes[0].stands = false;
	hear_pop(a, keys[1], 1, B("x"));
}

EVERYWHERE(only_the_right_type_wakes)
{
	BLOCK(a, "BLMOVE k s LEFT LEFT 0");
	BLOCK(b, "BZMPOP 0 1 k MAX COUNT 2");
	SAY(c, "MSET k v s v", "+OK\r\n");
	cr_assert(waits(a) && wakeups() == 0);
	SAY(c, "ZADD z 1 x 2 y", ":2\r\n");
	SAY(c, "RENAME z k", "+OK\r\n");
	hear_pop(b, "k", 1, "*2\r\n*2\r\n" B("y") B("2") "*2\r\n" B("x") B("1"));
	BLOCK(b, "BRPOP k 0");
	SAY(c, "LPUSH k x", ":1\r\n");
	HEAR(a, WRONG);
	hear_pop(b, "k", 1, B("x"));
}

EVERYWHERE(timeouts_in_any_order)
{
	struct speaker *waiters[23];

	for (unsigned i = 0; i < 23; i++) {
		const unsigned n = i * 7 % 23;

		waiters[n] = talk_client(t, 0);
		BLOCK(waiters[n], "BRPOPLPUSH l m 0.%03u5", n);
	}
	now_ms++;
	for (unsigned i = 0; i < 23; i++) {
		cr_assert(waiters[i]->c == NULL || waits(waiters[i]));
		now_ms++;
		if (waiters[i]->c != NULL)
			HEAR(waiters[i], "*-1\r\n");
		if (i < 7)
			talk_hang_up(waiters[3 * i + 2]);
	}
}

EVERYWHERE(unblock_and_leave)
{
	struct speaker *admin = talk_client(t, 0);

	BLOCK(a, "BLPOP l 0");
	BLOCK(a, "BZPOPMIN l 0");
	EXPECT_TEXT(admin, "CLIENT LIST", "flags=b");
	EXPECT_TEXT(admin, "INFO clients", "blocked_clients:1\r\n");
	TELL(admin, ":1\r\n", "CLIENT UNBLOCK %" PRIu64, a->c->session->id);
	HEAR(a, "*-1\r\n");
	cr_assert(waits(a));
	TELL(admin, ":1\r\n", "CLIENT UNBLOCK %" PRIu64 " ERROR", a->c->session->id);
	HEAR(a, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
	TELL(admin, ":0\r\n", "CLIENT UNBLOCK %" PRIu64, a->c->session->id);

	BLOCK(a, "BLPOP %s 0", keys[0]);
	BLOCK(b, "BLPOP %s 0", keys[0]);
	talk_ask(admin, "LPUSH %s x", keys[0]);
	talk_wake(a->c->worker);
	conn_end_of_input(a->c);
	hear_pop(b, keys[0], 1, B("x"));
	HEAR(admin, ":1\r\n");
	EXPECT_TEXT(admin, "INFO clients", "blocked_clients:0\r\n");
}

EVERYWHERE(info_counts_changes_and_calls)
{
	BLOCK(a, "BRPOPLPUSH %s %s 0", keys[1], keys[1]);
	TELL(c, ":1\r\n", "LPUSH %s x", keys[1]);
	HEAR(a, B("x"));
	SAY(c, "SETBIT bits 1 0", ":0\r\n");
	SAY(c, "SETBIT bits 1 0", ":0\r\n");
	SAY(c, "SETNX bits 1", ":0\r\n");
	SAY(c, "INCR n", ":1\r\n");
	SAY(c, "DEL n none", ":1\r\n");
	EXPECT_TEXT(b, "INFO persistence", "rdb_changes_since_last_save:5\r\n");
	EXPECT_TEXT(a, "INFO commandstats", "cmdstat_brpoplpush:calls=1,");
}

#define ENTRY(id) "*1\r\n*2\r\n" B("s") "*1\r\n*2\r\n$3\r\n" id "\r\n*2\r\n" B("f") B("v")

EVERYWHERE(streams)
{
	TELL(c, "$3\r\n1-0\r\n", "XADD s 1 f %05000d", 0); /* a tree */
	BLOCK(a, "XREAD BLOCK 0 STREAMS s $");
	BLOCK(b, "XREAD BLOCK 0 STREAMS other s $ 1");
	SAY(c, "XADD s 2 f v", "$3\r\n2-0\r\n");
	HEAR(a, ENTRY("2-0"));
	HEAR(b, ENTRY("2-0"));

	SAY(c, "XGROUP CREATE s g $", "+OK\r\n");
	BLOCK(a, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
	BLOCK(b, "XREADGROUP GROUP g b BLOCK 0 STREAMS s >");
	SAY(c, "XADD s 3 f v", "$3\r\n3-0\r\n");
	HEAR(a, ENTRY("3-0"));
	BLOCK(a, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
	cr_assert_eq(wakeups(), 3);
	SAY(c, "DEL s", ":1\r\n");
	HEAR(a, "-NOGROUP");
	HEAR(b, "-NOGROUP");
}

EVERYWHERE(an_error_counts_once_on_the_node_of_the_blocked_client)
{
	TELL(b, "+OK\r\n", "XGROUP CREATE %s g $ MKSTREAM", keys[1]);
	BLOCK(a, "XREADGROUP GROUP g a BLOCK 0 STREAMS %s >", keys[1]);
	TELL(b, ":1\r\n", "XGROUP DESTROY %s g", keys[1]);
	HEAR(a, "-NOGROUP");
	a = talk_client(t, 0);
	TELL(a, WRONG, "BLPOP %s 0", keys[1]);
	TELL(a, WRONG, "RPOPLPUSH %s %s", keys[1], keys[2]);
	EXPECT_TEXT(a, "INFO all", "errorstat_NOGROUP:count=1\r\n",
	    "errorstat_WRONGTYPE:count=2\r\n", "cmdstat_xreadgroup:calls=1,");
	if (t->ns.count > 0)
		EXPECT_TEXT(b, "INFO all", "!errorstat_", "!cmdstat_xreadgroup");
}

/* ---------------------------------------------------------------- faults */

static void
hung_node(void)
{
	BLOCK(c, "BLPOP %s 0", keys[0]);
	BLOCK(b, "BLPOP %s 0", keys[0]);
	t->ns.nodes[2].stands = true;
	talk_ask(a, "LPUSH %s x", keys[0]);
	cr_assert(waits(b));
	now_ms += 128;
	HEAR(a, ":1\r\n");
	hear_pop(b, keys[0], 1, B("x"));
	t->ns.nodes[2].stands = false;
	BLOCK(b, "BLPOP %s 0", keys[0]);
	TELL(a, ":1\r\n", "LPUSH %s y", keys[0]);
	hear_pop(c, keys[0], 1, B("y"));
}

Test(cluster, a_hung_node_holds_up_nobody)
{
	play(3, hung_node);
}

/* The waiter needs TO. The holder of TO needs OTHER, where it is behind a command that needs FROM. */
static void
circle_through_a_reservation(void)
{
	struct speaker *near = talk_client(t, 0), *across = talk_client(t, 0);
	char other[64];

	for (unsigned i = 0; i < 2; i++) {
		const char *from = keys[i], *to = keys[1 - i];

		(void)talk_key_of(t, i, "other", other);
		BLOCK(c, "BRPOPLPUSH %s %s 0", from, to);
		t->ns.nodes[2].stands = true;
		talk_ask(a, "LPUSH %s x", from);
		settle();
		talk_ask(near, "DEL %s %s", from, other);
		settle();
		talk_ask(across, "COPY %s %s", other, to);
		settle();
		t->ns.nodes[2].stands = false;
		now_ms += 2;
		cr_assert(!waits(c));
		HEAR(across, ":0\r\n");
		HEAR(c, B("x"));
		HEAR(a, ":1\r\n");
		HEAR(near, ":0\r\n");
		TELL(a, ":1\r\n", "DEL %s", to);
	}
}

Test(cluster, a_reservation_is_no_part_of_a_deadlock)
{
	play(3, circle_through_a_reservation);
}

static void
hang_after_pop(struct store_interest *interest UNUSED, enum store_event event)
{
	t->ns.nodes[2].stands |= event == STORE_EVENT_DELETE;
}

/* The first waiter's node hangs before it can say that the waiter has left. */
static void
turn_ends_with_the_pop(void)
{
	struct store *store = talk_machine(t, 0)->server.store;
	const struct store_key key = store_key(store, keys[0], strlen(keys[0]));
	struct store_interest interest = {.changed = hang_after_pop};

	store_interest_add(store, &key, &interest);
	BLOCK(c, "BLPOP %s 0", keys[0]);
	BLOCK(b, "BLPOP %s 0", keys[0]);
	talk_ask(a, "LPUSH %s x", keys[0]);
	talk_ask(a, "LPUSH %s y", keys[0]);
	cr_assert(!waits(b));
	store_interest_remove(store, &interest);
	HEAR(a, ":1\r\n:1\r\n");
	hear_pop(b, keys[0], 1, B("y"));
	t->ns.nodes[2].stands = false;
	hear_pop(c, keys[0], 1, B("x"));
}

Test(cluster, the_pop_of_the_last_element_passes_the_turn_on)
{
	play(3, turn_ends_with_the_pop);
}

static void
new_routes(void)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = 2};
	struct speaker *producer;
	struct topology *next;

	BLOCK(a, "BLPOP %s 0", keys[2]);
	link_break(link_to(a->c->worker, 2), "test");
	settle();
	TELL(c, ":1\r\n", "LPUSH %s x", keys[2]);
	nodes_link(&t->ns, 0, 2);
	hear_pop(a, keys[2], 1, B("x"));

	for (unsigned i = 3; i-- > 0; now_ms++)
		BLOCK(&t->speakers[i], "BLPOP %s 0", keys[2]);
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_eq(
		    topology_parse(&next, &options, SLICE_LITERAL("a=x:1*100,b=x:2*100,c=x:3*1")),
		    TOPOLOGY_OK);
		node_take(&t->ns, i, next);
	}
	settle();
	producer = talk_client(t, 0);
	TELL(producer, ":3\r\n", "RPUSH %s x y z", keys[2]);
	hear_pop(c, keys[2], 1, B("x"));
	hear_pop(b, keys[2], 1, B("y"));
	hear_pop(a, keys[2], 1, B("z"));
}

Test(cluster, waiters_follow_their_key_in_order)
{
	play(3, new_routes);
}

/* ---------------------------------------------------------------- the model */

#define ELEMENTS  1500u
#define CONSUMERS 12u

static struct random_state chance;
static bool delivered[ELEMENTS];
static unsigned deliveries;

/* The first three consumers serve one key each without a timeout. The last three only move. */
static void
consume(struct speaker *s, unsigned i)
{
	const unsigned ms = (unsigned)random_below(&chance, 9);
	const char *one = keys[random_below(&chance, 3)], *other = keys[random_below(&chance, 3)];

	if (i < 3)
		talk_ask(s, "BRPOP %s 0", keys[2 - i]);
	else if (i < CONSUMERS - 3)
		talk_ask(s, "BLPOP %s %s 0.00%u", one, other, ms);
	else
		talk_ask(s, "BLMOVE %s %s LEFT RIGHT 0.00%u", keys[i % 2], keys[i % 2 + 1], ms);
}

static void
take_reply(struct speaker *s)
{
	unsigned long n;
	char *text;

	if (s->received.bytes[0] == '$') {
		free(hear_bulk(s));
	} else if (hear_number(s, '*') == 2) {
		free(hear_bulk(s));
		text = hear_bulk(s);
		n = strtoul(text, NULL, 10);
		free(text);
		cr_assert(n < ELEMENTS && !delivered[n], "element %lu came twice", n);
		delivered[n] = true;
		deliveries++;
	}
}

static void
model_turn(void)
{
	talk_turn(t);
	for (unsigned i = 0; i < CONSUMERS; i++) {
		struct speaker *s = &t->speakers[3 + i];

		if (s->received.len == 0 || random_below(&chance, 3) > 0)
			continue;
		take_reply(s);
		consume(s, i);
	}
}

/* After each burst the clock stops, so that no timeout can make up for a lost wake-up. */
EVERYWHERE(each_element_is_delivered_once)
{
	const char *seed = getenv("SEED");

	chance = (struct random_state){seed != NULL ? strtoull(seed, NULL, 10) : 1};
	for (unsigned i = 0; i < CONSUMERS; i++)
		consume(talk_client(t, node(i)), i);
	for (unsigned n = 0; n < ELEMENTS; n++) {
		struct speaker *producer = &t->speakers[random_below(&chance, 3)];

		talk_ask(producer, "RPUSH %s %u", keys[random_below(&chance, 3)], n);
		for (uint64_t i = random_below(&chance, 6); i > 0; i--, now_ms++)
			model_turn();
		for (unsigned i = 0; n % 10 == 9 && deliveries <= n; i++) {
			cr_assert(i < TALK_TURNS, "only %u of %u have come", deliveries, n + 1);
			model_turn();
		}
	}
	c = talk_client(t, 0);
	TELL(c, ":0\r\n", "EXISTS %s %s %s", keys[0], keys[1], keys[2]);
}
