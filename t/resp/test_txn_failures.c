/* t/resp/test_txn_failures.c: transactions and blocked clients when memory is out, a link breaks, or
 * a peer is faulty. The reply must be true to what has happened, and no lock may stay. */
#include "t/lib/failures.h"

/* The buffers of the simulated clients and wires never fail. */
#define realloc real_realloc
#include "t/resp/dialogue.h"
#undef realloc

#include "base/log.h"
#include "server/txn/impl.h"
#include "server/txn/wake/impl.h"

FAILING(char *, pool_take, (void *pool, size_t n, size_t *capacity), (pool, n, capacity))
FAILING(void *, tsearch, (const void *key, void **root, int (*order)(const void *, const void *)),
    (key, root, order))

#define OK          "+OK\r\n"
#define QUEUED      "+QUEUED\r\n"
#define NIL         "$-1\r\n"
#define ONE         "$1\r\n1\r\n"
#define TWO         "$1\r\n2\r\n"
#define LAST        "$4\r\nlast\r\n"
#define INTERRUPTED "-ERR interrupted, and any of the writes may have been applied"

static struct talk *t;
static struct speaker *me, *other; /* both on node 0 */
static char keys[3][64];           /* one of each node */

TestSuite(txn_failures, .timeout = 300);

static struct worker *
worker_of(unsigned node)
{
	return talk_machine(t, node)->worker;
}

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static void
reconnect(struct speaker *s)
{
	talk_hang_up(s);
	wires_look(&t->ns); /* before a new connection gets the address of a closed link */
	s->c = machine_conn(talk_machine(t, 0));
	SAY(s, "PING", "+PONG\r\n");
}

static void
start(unsigned nodes)
{
	log_set_level(LOG_LEVEL_ERROR);
	t = talk_new(nodes);
	for (unsigned i = 0; i < 3; i++) {
		const unsigned node = nodes > 0 ? i : 0;

		talk_machine(t, node)->settings.scripts = true;
		talk_machine(t, node)->settings.script_timeout = 600000;
		(void)talk_key_of(t, node, (const char[]){(char)('a' + i), 0}, keys[i]);
	}
	reconnect(me = talk_client(t, 0));
	reconnect(other = talk_client(t, 0));
}

static void
mend_links(void)
{
	wires_look(&t->ns);
	for (unsigned from = 0; from < t->ns.count; from++)
		for (unsigned to = 0; to < t->ns.count; to++)
			if (from != to && link_conn(link_to(worker_of(from), to)) == NULL)
				nodes_link(&t->ns, from, to);
}

static void
cut_link_to(unsigned node)
{
	struct conn *c = (struct conn *)(uintptr_t)link_conn(link_to(worker_of(0), node));

	conn_free(&c);
	wires_look(&t->ns);
}

/* Waits until all transactions have ended, for less than the timeout of a lock. */
static void
settle(void)
{
	for (unsigned i = 0; i < t->ns.count; i++) {
		for (unsigned n = 0; n < 500 && txn_is_busy(worker_of(i)); n++) {
			mend_links();
			turns(1);
		}
		cr_assert_not(txn_is_busy(worker_of(i)), "node %u has locks left", i);
	}
	turns(2);
	mend_links();
}

static void
stop(void)
{
	settle();
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		cr_assert_eq(talk_machine(t, i)->server.txn_held, 0);
	talk_free(t);
}

/* Appends the inline command LINE to INPUT, as an array unless it begins with a space. */
static void
encode(struct answer *input, struct slice line)
{
	const struct resp_limits limits = {.command_max = RESP_INLINE_MAX};
	struct resp_reader reader;
	struct parse_error error;
	struct slice argv[16];
	struct command cmd;
	char text[256];

	if (line.ptr[0] == ' ') {
		answer_add(input, line.ptr, line.len);
		return;
	}
	cr_assert(resp_parse(line, &limits, NULL, &cmd, &error) == PARSE_COMMAND);
	reader = resp_reader_of(cmd.resp.bytes, text);
	for (uint32_t i = 0; i < cmd.resp.argc; i++)
		argv[i] = resp_read(&reader);
	talk_encode(input, argv, cmd.resp.argc);
}

/* Sends COMMANDS, which end at semicolons, in one piece. %a, %b and %c stand for the keys. */
static void
ask(struct speaker *s, const char *commands)
{
	struct answer input = {0};
	char line[256], *p = line;

	for (const char *at = commands; at <= strchr(commands, '\0'); at++) {
		if (*at == '%') {
			p = stpcpy(p, keys[*++at - 'a']);
		} else if (*at != ';' && *at != '\0') {
			*p++ = *at;
		} else {
			encode(&input, slice_of(line, (size_t)(stpcpy(p, "\r\n") - line)));
			p = line;
		}
	}
	if (s->c->state != CONN_CLOSING)
		conn_input(s->c, input.bytes, input.len);
	answer_free(&input);
}

#define TALK(s, commands, wanted) (ask(s, commands), HEAR(s, wanted))

/* Takes all outstanding replies of S, which are valid until its next ones. NULL if the server closes
 * the connection. A shortage of memory ends after 30 turns. */
static const char *
replies_of(struct speaker *s)
{
	struct answer *got = &s->received;

	ask(s, "ECHO last");
	for (unsigned i = 0; i < TALK_TURNS; i++) {
		char *end = got->len > 0 ? memmem(got->bytes, got->len, LAST, strlen(LAST)) : NULL;

		if (end != NULL) {
			*end = '\0';
			got->len = 0;
			return got->bytes;
		}
		if (talk_is_closed(s))
			return NULL;
		if (i >= 30) {
			failures.is_armed = false;
			mend_links();
		}
	}
	panic("no reply after allocation %u has failed", failures.first);
}

static const char *
query(const char *commands)
{
	const char *replies;

	ask(other, commands);
	replies = replies_of(other);
	ASSERT(replies != NULL);
	return replies;
}

/* ---------------------------------------------------------------- memory */

/* Before each run, the three keys have the value 1. */
struct story {
	const char *prelude; /* runs before memory is out */
	const char *commands;
	const char *replies, *values; /* after a success */
	bool moves;                   /* a value 2, which must survive */
};

static void
arm(void)
{
	failures.count = 0;
	failures.is_armed = true;
}

/* Calls RUN for each allocation that it makes, on a standalone server and in a cluster. */
static void
fail_each_allocation(void (*run)(const struct story *), const struct story *story)
{
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		start(nodes);
		for (unsigned persists = 0; persists <= 1; persists++) {
			failures.persists = false;
			failures.first = 0;
			run(story);
			cr_assert(failures.count > 0 || nodes == 0);
			failures.persists = persists;
			while (failures.count >= failures.first++)
				run(story);
		}
		stop();
	}
}

/* The table of replies in doc/transactions.md. */
static bool
admits_writes(const char *replies)
{
	return replies == NULL || strstr(replies, INTERRUPTED) != NULL ||
	    strstr(replies, "did not answer") != NULL || strstr(replies, "was executed") != NULL ||
	    strstr(replies, " script: ") != NULL || strstr(replies, "*2\r\n-") != NULL ||
	    strstr(replies, "*2\r\n:2\r\n-") != NULL;
}

static void
run_transaction(const struct story *story)
{
	const char *replies, *values;
	char before[128];
	bool is_right;

	TALK(other, "MSET %a 1 %b 1 %c 1", OK);
	if (story->prelude != NULL) {
		ask(me, story->prelude);
		(void)replies_of(me);
	}
	(void)snprintf(before, sizeof(before), "%s", query("GET %a;GET %b;GET %c"));
	arm();
	ask(me, story->commands);
	replies = replies_of(me);
	failures.is_armed = false;
	if (replies == NULL)
		reconnect(me);
	settle();
	values = query("GET %a;GET %b;GET %c");
	if (replies != NULL && strcmp(replies, story->replies) == 0)
		is_right = strcmp(values, story->values) == 0;
	else if (failures.first == 0 || failures.count < failures.first)
		is_right = false;
	else if (admits_writes(replies))
		is_right = !story->moves || strstr(values, TWO) != NULL;
	else
		is_right = strchr(replies, '-') != NULL && strcmp(values, before) == 0;
	cr_expect(is_right, "%s: %u nodes, allocation %u%s: got %s, and the keys have %s",
	    story->commands, t->ns.count, failures.first, failures.persists ? " and later" : "",
	    replies != NULL ? replies : "nothing", values);
	reconnect(me);
}

#define WITHOUT_MEMORY(name, ...)                                                                  \
	Test(txn_failures, name##_without_memory)                                                  \
	{                                                                                          \
		fail_each_allocation(run_transaction, &(const struct story){__VA_ARGS__});         \
	}

WITHOUT_MEMORY(exec, .commands = "MULTI;INCR %a;INCR %b;EXEC",
    .replies = OK QUEUED QUEUED "*2\r\n:2\r\n:2\r\n", .values = TWO TWO ONE)

WITHOUT_MEMORY(inline_exec, .commands = " WATCH %a; MULTI; INCR %a; INCR %b; EXEC",
    .replies = OK OK QUEUED QUEUED "*2\r\n:2\r\n:2\r\n", .values = TWO TWO ONE)

WITHOUT_MEMORY(short_exec, .commands = "MULTI;INCR %b;GET %b;EXEC",
    .replies = OK QUEUED QUEUED "*2\r\n:2\r\n" TWO, .values = ONE TWO ONE)

WITHOUT_MEMORY(watch, .commands = "WATCH %a %b;MULTI;INCR %b;INCR %c;EXEC",
    .replies = OK OK QUEUED QUEUED "*2\r\n:2\r\n:2\r\n", .values = ONE TWO TWO)

WITHOUT_MEMORY(conflict, .prelude = "WATCH %a %b;INCR %b", .commands = "MULTI;INCR %c;EXEC",
    .replies = OK QUEUED "*-1\r\n", .values = ONE TWO ONE)

WITHOUT_MEMORY(del, .commands = "DEL %a %b %c", .replies = ":3\r\n", .values = NIL NIL NIL)

WITHOUT_MEMORY(rename, .prelude = "INCR %b", .commands = "RENAME %b %c", .replies = OK,
    .values = ONE NIL TWO, .moves = true)

WITHOUT_MEMORY(hosted_program, .commands = "MULTI;INCR %b;SUNIONSTORE %b %b;EXEC",
    .replies = OK QUEUED QUEUED
    "*2\r\n:2\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n",
    .values = ONE TWO ONE)

#ifdef HAVE_LUA
#define INCR_BOTH "EVAL \"redis.call('incr', KEYS[1]) return redis.call('incr', ARGV[1])\" 1 "

WITHOUT_MEMORY(hosted_script, .commands = "EVAL \"return redis.call('incr', KEYS[1])\" 1 %b",
    .replies = ":2\r\n", .values = ONE TWO ONE)

WITHOUT_MEMORY(
    open_script, .commands = INCR_BOTH "%b %a", .replies = ":2\r\n", .values = TWO TWO ONE)
#endif

/* The client gets the element, or it stays in its list. */
static void
run_blocked_pop(const struct story *story)
{
	const char *replies;

	(void)query("DEL %b");
	arm();
	ask(me, story->commands);
	turns(20);
	failures.is_armed = false;
	if (talk_is_closed(me))
		reconnect(me);
	settle();
	TALK(other, "RPUSH %b job", ":1\r\n");
	replies = replies_of(me);
	TALK(other, "LLEN %b",
	    replies != NULL && strstr(replies, "job") != NULL ? ":0\r\n" : ":1\r\n");
	cr_assert_eq(wake_census(worker_of(0)->server).all, 0);
	reconnect(me);
}

Test(txn_failures, blocked_pop_without_memory)
{
	fail_each_allocation(run_blocked_pop, &(const struct story){.commands = "BLPOP %a %b 0"});
}

/* Lets pipelined writes travel in convoys, although nothing has to be synced. */
static void
hold_writes(void)
{
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		worker_of(i)->holds_writes = worker_of(i)->gates_writes = true;
}

/* Each pop has its element, or has left it in the list. */
static void
run_convoy(const struct story *story)
{
	const char *replies;
	unsigned left = 4;
	char length[16];
	bool is_sure;

	hold_writes();
	(void)query("DEL %b");
	TALK(other, "RPUSH %b job job job job", ":4\r\n");
	arm();
	ask(me, story->commands);
	replies = replies_of(me);
	failures.is_armed = false;
	is_sure = !admits_writes(replies);
	for (const char *at = replies; at != NULL && (at = strstr(at, "job")) != NULL; at++)
		left--;
	cr_assert(left == 0 || (failures.first > 0 && failures.count >= failures.first));
	reconnect(me);
	settle();
	(void)snprintf(length, sizeof(length), ":%u\r\n", left);
	cr_assert(
	    !is_sure || strcmp(query("LLEN %b"), length) == 0, "allocation %u", failures.first);
}

Test(txn_failures, convoy_without_memory)
{
	fail_each_allocation(run_convoy,
	    &(const struct story){
		.commands = "MULTI;LPOP %b;LPOP %b;EXEC;BLPOP %b 0;MULTI;LPOP %b;EXEC"});
	fail_each_allocation(run_convoy,
	    &(const struct story){.commands = "BLPOP %b 0;MULTI;LPOP %b;LPOP %b;EXEC;BRPOP %b 0"});
}

Test(txn_failures, a_convoy_above_the_budget_pops_only_single_elements)
{
	struct txn_share hoard = {0};

	start(0);
	hold_writes();
	TALK(me, "RPUSH %a 1 2 3 4", ":4\r\n");
	txn_share_overdraw(&hoard, worker_of(0)->server, 2 * MEMORY_BUDGET_MIN + TXN_SHARE_FREE);
	ask(me, "BLPOP %b %a 0;LMPOP 1 %a LEFT COUNT 2");
	cr_assert_not_null(strstr(replies_of(me), ONE "-OOM"));
	ask(me, "BLPOP %b %a 0;MULTI;LPOP %a;LPOP %a;EXEC");
	cr_assert_not_null(strstr(replies_of(me), TWO OK QUEUED QUEUED "-OOM"));
	txn_share_clear(&hoard);
	TALK(me, "LLEN %a", ":2\r\n");
	stop();
}

Test(txn_failures, an_answer_above_the_budget_leaves_no_locks)
{
	struct txn_share hoard = {0};

	start(3);
	TALK(me, "SETRANGE %b 299999 x", ":300000\r\n");
	txn_share_overdraw(&hoard, worker_of(0)->server, 2 * MEMORY_BUDGET_MIN + TXN_SHARE_FREE);
	TALK(me, "RENAME %b %c", "-OOM");
	txn_share_clear(&hoard);
	settle();
	TALK(other, "STRLEN %b;EXISTS %c", ":300000\r\n:0\r\n");
	stop();
}

Test(txn_failures, a_full_budget_stops_only_the_largest_transactions)
{
	struct txn_share large = {0}, modest = {0};
	struct server *server;

	start(0);
	server = worker_of(0)->server;
	cr_assert(txn_share_grow(&large, server, MEMORY_BUDGET_MIN + TXN_SHARE_FREE));
	cr_assert_not(txn_share_grow(&large, server, 1));
	cr_assert_eq(server->txn_held, MEMORY_BUDGET_MIN);
	cr_assert(txn_share_grow(&modest, server, 2 * TXN_SHARE_FREE));
	txn_share_clear(&large);
	txn_share_clear(&modest);
	stop();
}

/* ---------------------------------------------------------------- links and clients */

/* Waits until the only transaction of node 0 is in PHASE. */
static struct txn *
await_phase(enum phase phase)
{
	for (unsigned i = 0; i < TALK_TURNS; i++) {
		struct txn *txn = TAILQ_FIRST(&worker_of(0)->cluster->txn->txns);

		if (txn != NULL && txn->phase == phase)
			return txn;
		turns(1);
	}
	panic("no transaction reaches %s", phase_name(phase));
}

#ifdef HAVE_LUA
/* Starts a script that has written the key of node 1, and waits to lock that of node 2. */
static void
start_growing(void)
{
	start(3);
	TALK(me, INCR_BOTH "%b %c", ":1\r\n");
	ask(me, INCR_BOTH "%b %c");
	cr_assert(txn_has_written(await_phase(PHASE_GROW)));
}

Test(txn_failures, a_script_that_waits_for_a_further_key_outlives_its_client)
{
	start_growing();
	talk_hang_up(me);
	settle();
	TALK(other, "GET %b;GET %c", TWO TWO);
	stop();
}

/* A host's SIDECAR_UNCONFIRMED may arrive before its answer. */
Test(txn_failures, a_guest_inherits_the_lost_writes_of_its_host)
{
	start(3);
	ask(me, "EVAL \"return redis.call('incr', KEYS[1])\" 1 %b");
	cr_assert(txn_is_guest(await_phase(PHASE_LAST_ROUND)));
	txn_lose_writes(link_to(worker_of(0), 2));
	cr_assert_not(me->c->unconfirmed);
	txn_lose_writes(link_to(worker_of(0), 1));
	cr_assert(me->c->unconfirmed && !other->c->unconfirmed);
	HEAR(me, ":1\r\n");
	stop();
}

Test(txn_failures, a_hash_tag_may_be_too_long_for_a_guard)
{
	start(3);
	TALK(me, "SELECT 1", OK);
	talk_ask(me, INCR_BOTH "{%0240d} k", 0);
	HEAR(me, ":1\r\n");
	talk_ask(me, "GET {%0240d}", 0);
	HEAR(me, ONE);
	stop();
}

Test(txn_failures, a_script_stops_when_it_has_lost_a_lock)
{
	start_growing();
	cut_link_to(1);
	mend_links();
	HEAR(me, INTERRUPTED);
	TALK(other, "GET %b;GET %c", TWO ONE);
	stop();
}
#endif

Test(txn_failures, a_long_message_is_sent_again_if_its_link_breaks_halfway)
{
	static char value[1000000];
	struct slice words[] = {SLICE_LITERAL("SET"), {0}, slice_of(value, sizeof(value))};

	start(3);
	words[1] = slice_of_string(keys[1]);
	TALK(me, "MULTI;EXISTS %b", OK QUEUED);
	for (unsigned i = 0; i < 9; i++) {
		talk_send_words(me, words, 3);
		HEAR(me, QUEUED);
	}
	t->ns.nodes[1].stands = true;
	ask(me, "EXEC");
	cr_assert(await_phase(PHASE_LAST_ROUND)->parts[0].is_sending);
	t->ns.nodes[1].stands = false;
	turns(1);
	cut_link_to(1);
	mend_links();
	HEAR(me, "*10\r\n:0\r\n" OK OK OK OK OK OK OK OK OK);
	TALK(other, "STRLEN %b", ":1000000\r\n");
	stop();
}

Test(txn_failures, a_transaction_starts_again_if_a_primary_has_dropped_its_locks)
{
	start(3);
	TALK(me, "SET %b 1", OK);
	ask(me, "RENAME %b %c");
	txn_tell(worker_of(0), t->ns.nodes[1].cluster.node_id, TXN_RELEASE,
	    await_phase(PHASE_LOCK_TRY)->number);
	HEAR(me, OK);
	TALK(other, "GET %b;GET %c", NIL ONE);
	stop();
}

Test(txn_failures, a_peer_without_transactions_is_not_asked)
{
	start(3);
	TALK(me, "MSET %b 1 %c 1", OK);
	turns(100);
	cut_link_to(1);
	t->ns.version = FRAME_VERSION_WARM;
	mend_links();
	TALK(me, "MSET %a 1 %b 1", "-ERR peer b runs a release that does not know this protocol");
	TALK(other, "GET %a", NIL);
	stop();
}

/* The primary knows the watch, but only its second key. */
Test(txn_failures, a_watch_that_is_partly_lost_fails_exec)
{
	char second[64];

	start(3);
	TALK(me, "WATCH %b", OK);
	cut_link_to(1);
	mend_links();
	talk_ask(me, "WATCH %s", talk_key_of(t, 1, "second", second));
	TALK(me, "MULTI;SET %a 1;EXEC;GET %a", OK OK QUEUED "*-1\r\n" NIL);
	stop();
}

Test(txn_failures, one_write_wakes_more_readers_than_a_turn_tests)
{
	enum { READERS = 300 };
	static struct speaker readers[READERS];

	start(0);
	for (struct speaker *s = readers; s < readers + READERS; s++) {
		*s = (struct speaker){.talk = t, .c = machine_conn(talk_machine(t, 0))};
		talk_ask(s, "XREAD BLOCK 0 STREAMS s 0");
		turns(1);
	}
	TALK(me, "XADD s 1-1 f v", "$3\r\n1-1\r\n");
	turns(3);
	for (struct speaker *s = readers; s < readers + READERS; s++) {
		machine_settle(s->c, &s->received, SIZE_MAX);
		HEAR(s, "*1\r\n*2\r\n$1\r\ns\r\n");
		talk_hang_up(s);
	}
	stop();
}

/* ---------------------------------------------------------------- faulty peers */

Test(txn_failures, a_malformed_answer_is_not_a_success)
{
	const struct slice answers[] = {SLICE_LITERAL(""), SLICE_LITERAL("\377"),
	    SLICE_LITERAL("\0"), SLICE_LITERAL("\0\5\0\0\0" OK "x")};
	bool has_run = false;

	start(3);
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		struct part *p;

		ask(me, "MSET %a 1 %b 1");
		p = await_phase(PHASE_LAST_ROUND)->parts;
		p += p->is_here;
		p->call.kind->reply(&p->call, FRAME_LAST, answers[i], true);
		HEAR(me, INTERRUPTED);
		reconnect(me);
		settle();
	}
	cr_assert_eq(txn_forwarded_failure(VERDICT_OK, &has_run), OUTCOME_PEER_WRONG);
	cr_assert_eq(txn_forwarded_failure(UINT8_MAX, &has_run), OUTCOME_PEER_WRONG);
	cr_assert(has_run);
	stop();
}

/* Whether node 1 keeps its link after this frame of node 0. */
static bool
accepts(enum frame_type type, unsigned flags, struct slice body)
{
	bool is_up;

	cr_assert(link_write(link_to(worker_of(0), 1), type, (uint8_t)flags, 1, body));
	turns(20);
	is_up = link_up(link_to(worker_of(0), 1));
	mend_links();
	return is_up;
}

#define NUMBER "\377\0\0\0\0\0\0\0"

/* The same for a first message that locks the key of node 1, without its last MISSING bytes. */
static bool
accepts_first(size_t missing)
{
	struct buffer b = {0};
	char origin[ORIGIN_MAX];
	bool is_up;
	size_t begin;

	buffer_append(&b, SLICE_LITERAL(NUMBER));
	buffer_append(&b, slice_of(origin, origin_write(me->c, origin)));
	buffer_append_u64(&b, 0);
	begin = buffer_begin_counted(&b);
	buffer_printf(&b, "%c%c%s", USE_WRITES, (int)strlen(keys[1]), keys[1]);
	buffer_end_counted(&b, begin);
	is_up = accepts(FRAME_TXN, TXN_BEGINS | ASK_WAIT, slice_of(b.data, b.len - missing));
	buffer_fini(&b);
	return is_up;
}

Test(txn_failures, a_malformed_message_ends_the_link_and_its_locks)
{
	const struct {
		unsigned flags;
		struct slice body;
	} later[] = {
	    {0, SLICE_LITERAL("\377")},                        /* a short number */
	    {0, SLICE_LITERAL(NUMBER "\2\0\0\0x")},            /* a short step */
	    {ASK_GROW, SLICE_LITERAL(NUMBER "\3\0\0\0\0\2k")}, /* a short key */
	    {ASK_GROW, SLICE_LITERAL(NUMBER "\0\0\0\0x")},     /* bytes after the keys */
	};

	start(3);
	for (size_t missing = 1; missing < 20; missing++)
		cr_assert_not(accepts_first(missing));
	for (size_t i = 0; i < sizeof(later) / sizeof(later[0]); i++) {
		cr_assert(accepts_first(0) && txn_is_busy(worker_of(1)));
		cr_assert_not(accepts(FRAME_TXN, later[i].flags, later[i].body), "case %zu", i);
		cr_assert_not(txn_is_busy(worker_of(1)));
	}
	stop();
}

Test(txn_failures, a_malformed_ticket_ends_the_link)
{
	start(3);
	cr_assert_not(accepts(FRAME_WAKE, WAKE_JOIN, SLICE_LITERAL(NUMBER)));
	cr_assert_not(accepts(FRAME_WAKE, WAKE_JOIN, SLICE_LITERAL(NUMBER "\377\1k")));
	cr_assert_not(accepts(FRAME_WAKE, WAKE_JOIN, SLICE_LITERAL(NUMBER "\0\2k")));
	cr_assert_not(accepts(FRAME_WAKE, WAKE_CALL, SLICE_LITERAL("")));
	cr_assert(accepts(FRAME_WAKE, WAKE_JOIN, SLICE_LITERAL(NUMBER "\0\1k")));
	stop();
}

/* Several passes over all keys run in one turn. Without progress, the worker loses its lease. */
Test(txn_failures, a_pass_over_many_keys_shows_progress)
{
	struct branch_key k;
	uint64_t before;

	start(3);
	before = progress_count;
	for (unsigned i = 0; i < 10000; i++) {
		const struct branch b = {.worker = worker_of(0)};
		struct slice key = SLICE_LITERAL("\0\1k");

		cr_assert(branch_take_key(&b, &key, &k));
	}
	cr_assert_geq(progress_count - before, 4 * PROGRESS_STEP);
	stop();
}
