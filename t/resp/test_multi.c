/* t/resp/test_multi.c: MULTI, WATCH and commands with several keys: Redis' semantics on one server
 * and across nodes, and each way in which a transaction's locks end. */
#include "server/command/await.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/resp/plan/multi.h"
#include "server/resp/plan/several.h"
#include "t/resp/dialogue.h"

#define OK     "+OK\r\n"
#define QUEUED "+QUEUED\r\n"
#define NIL    "$-1\r\n"
#define ABORT  "-EXECABORT Transaction discarded because of previous errors.\r\n"

static struct talk *t;
static struct speaker *me, *other; /* on nodes 0 and 1 */
static char keys[3][64];           /* one of each node */

static struct speaker *
client_of(unsigned node)
{
	struct speaker *s = talk_client(t, node);

	SAY(s, "PING", "+PONG\r\n");
	return s;
}

static void
start(unsigned nodes, unsigned replicas)
{
	t = talk_new_replicated(nodes, replicas);
	me = client_of(0);
	other = client_of(nodes > 0);
	for (unsigned i = 0; i < 3; i++)
		(void)talk_key_of(
		    t, nodes > 0 ? i : 0, (const char[]){(char)('a' + i), 0}, keys[i]);
}

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static void
stop(void)
{
	turns(30);
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		cr_assert_eq(talk_machine(t, i)->server.txn_held, 0, "node %u has memory left", i);
	for (unsigned i = 0; i < t->ns.count; i++)
		cr_assert_not(txn_is_busy(node_worker(&t->ns, i)), "node %u has locks left", i);
	talk_free(t);
}

/* Sends COMMANDS, which end at semicolons, even while the connection waits. %a, %b and %c stand for the keys. */
static void
ask(struct speaker *s, const char *commands)
{
	char line[1024], *p = line;

	for (const char *at = commands;; at++) {
		if (*at == '%') {
			p = stpcpy(p, keys[*++at - 'a']);
		} else if (*at != ';' && *at != '\0') {
			*p++ = *at;
		} else {
			conn_input(s->c, line, (size_t)(stpcpy(p, "\r\n") - line));
			p = line;
		}
		if (*at == '\0')
			return;
	}
}

#define TALK(s, commands, wanted)                                                                  \
	do {                                                                                       \
		ask(s, commands);                                                                  \
		HEAR(s, wanted);                                                                   \
	} while (0)

static void
everywhere(void (*story)(void))
{
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		start(nodes, 0);
		story();
		stop();
	}
}

#define STORY(name)                                                                                \
	static void name(void);                                                                    \
	Test(multi, name)                                                                          \
	{                                                                                          \
		everywhere(name);                                                                  \
	}                                                                                          \
	static void name(void)

/* ---------------------------------------------------------------- Redis' semantics */

STORY(commands_are_queued_and_answered_in_order)
{
	TALK(me, "MULTI;SET %a 1;PING;SET %b x;INCR %b;INCR %a;MSET %c 1 %a;MGET %b %c %a",
	    OK QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED);
	TALK(other, "GET %a", NIL);
	TALK(me, "EXEC;GET %a",
	    "*7\r\n" OK "+PONG\r\n" OK "-ERR value is not an integer or out of range\r\n:2\r\n"
	    "-ERR wrong number of arguments for 'mset' command\r\n"
	    "*3\r\n$1\r\nx\r\n" NIL "$1\r\n2\r\n$1\r\n2\r\n");
	TALK(me, "MULTI;EXEC;MULTI;PING;EXEC", OK "*0\r\n" OK QUEUED "*1\r\n+PONG\r\n");
}

/* The primary of the only key hosts the transaction. */
STORY(the_last_program_has_no_keys)
{
	TALK(me, "MULTI;SET %b 1;SINTERCARD 3 %a %b;EXEC",
	    OK QUEUED QUEUED "*2\r\n" OK
			     "-ERR Number of keys can't be greater than number of args\r\n");
}

STORY(errors_before_exec)
{
	TALK(me, "EXEC;DISCARD", "-ERR EXEC without MULTI\r\n-ERR DISCARD without MULTI\r\n");
	TALK(me, "MULTI;MULTI;WATCH %a;SET %a 1;EXEC",
	    OK
	    "-ERR MULTI calls can not be nested\r\n-ERR WATCH inside MULTI is not allowed\r\n" QUEUED
	    "*1\r\n" OK);
	TALK(me, "MULTI;SET %a 2;GET;SET %b 2;EXEC",
	    OK QUEUED "-ERR wrong number of arguments for 'get' command\r\n" QUEUED ABORT);
	TALK(me, "MULTI;SET %a 3;EXEC now;EXEC",
	    OK QUEUED "-EXECABORT Transaction discarded because of: wrong number of arguments for "
		      "'exec' command\r\n-ERR EXEC without MULTI\r\n");
	TALK(me, "MULTI;SET %a 4;DISCARD;MULTI;SET %a 5;RESET;MGET %a %b",
	    OK QUEUED OK OK QUEUED "+RESET\r\n*2\r\n$1\r\n1\r\n" NIL);
}

STORY(select_applies_to_the_commands_behind_it)
{
	TALK(me, "MULTI;SET %a 0;SELECT 3;SET %a 3;SELECT 99;COPY %a %b;MOVE %b 0;EXEC;GET %a",
	    OK QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED
	    "*6\r\n" OK OK OK "-ERR DB index is out of range\r\n:1\r\n:1\r\n$1\r\n3\r\n");
	TALK(other, "MGET %a %b", "*2\r\n$1\r\n0\r\n$1\r\n3\r\n");
}

STORY(commands_on_all_keys_run_in_their_place)
{
	TALK(me, "MULTI;DBSIZE;MSET %a 1 %b 1 %c 1;DBSIZE;DEL %a %b %c;RANDOMKEY;SET %b 1;EXEC",
	    OK QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED "*6\r\n:0\r\n" OK ":3\r\n:3\r\n" NIL OK);
}

STORY(a_message_does_not_land_inside_the_reply)
{
	TALK(other, "SUBSCRIBE news", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
	resp_set_dialect(me->c, 0, true);
	TALK(me, "SUBSCRIBE news", ">3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
	TALK(me, "MULTI;PUBLISH news x;SET %b 1;GET %c;EXEC",
	    OK QUEUED QUEUED QUEUED "*3\r\n:2\r\n" OK "_\r\n"
				    ">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n");
}

STORY(a_flush_runs_in_its_place)
{
	TALK(me, "MULTI;MSET %a 1 %b 1;FLUSHDB;SET %c 1;EXEC;EXISTS %a %b;EXISTS %c",
	    OK QUEUED QUEUED QUEUED "*3\r\n" OK OK OK ":0\r\n:1\r\n");
}

STORY(commands_with_several_keys)
{
	TALK(me, "MSET %a 1 %b 2 %c 3 %b 4;MGET %c none %b;EXISTS %a %b %b none;TOUCH %a %c",
	    OK "*3\r\n$1\r\n3\r\n" NIL "$1\r\n4\r\n:3\r\n:2\r\n");
	TALK(me, "DEL %a %b %b none;MSETNX %a 5 %c 5;MSETNX %a ohmytext %b mynewtext;LCS %a %b",
	    ":2\r\n:0\r\n:1\r\n$6\r\nmytext\r\n");
	TALK(me, "EXPIRE %b 1000000;RENAME %b %c;EXISTS %b;PERSIST %c;RENAME %b %c;RENAMENX %c %a",
	    ":1\r\n" OK ":0\r\n:1\r\n-ERR no such key\r\n:0\r\n");
	TALK(me, "COPY %c %a;COPY %c %a REPLACE;UNLINK %c %b;GET %a",
	    ":0\r\n:1\r\n:1\r\n$9\r\nmynewtext\r\n");
	TALK(me, "MULTI;SET %b 1;RENAME %b %c;INCR %c;RENAME %c %a;MGET %a %b %c;EXEC",
	    OK QUEUED QUEUED QUEUED QUEUED QUEUED "*5\r\n" OK OK ":2\r\n" OK
						  "*3\r\n$1\r\n2\r\n" NIL NIL);
}

static void
expect_exec(const char *change, bool runs)
{
	TALK(me, "WATCH %a %b;WATCH %b %c", OK OK);
	ask(other, change);
	ask(other, "ECHO over");
	while (memmem(other->received.len > 0 ? other->received.bytes : "", other->received.len,
		   "over", 4) == NULL)
		talk_turn(t);
	other->received.len = 0;
	TALK(me, "MULTI;PING;EXEC", runs ? OK QUEUED "*1\r\n+PONG\r\n" : OK QUEUED "*-1\r\n");
}

STORY(a_refused_value_leaves_no_part_of_msetnx)
{
	static char large[2 << 20];
	const struct slice words[] = {SLICE_LITERAL("MSETNX"), slice_of_string(keys[1]),
	    SLICE_LITERAL("1"), slice_of_string(keys[2]), slice_of(large, sizeof(large))};

	talk_send_words(me, words, 5);
	HEAR(me, "-ERR");
	TALK(other, "EXISTS %b %c", ":0\r\n");
}

STORY(exec_fails_if_a_watched_key_has_changed)
{
	expect_exec("GET %a;DEL %b;SET unrelated 1", true);
	expect_exec("SET %c 1;DEL %c", false);
	expect_exec("SET %b 1", false);
	expect_exec("SETNX %b 2", true);
	expect_exec("SET %b 1", false);
	expect_exec("EXPIRE %b 1000000", false);
	expect_exec("RENAME %b %a", false);
	TALK(me, "WATCH %a;UNWATCH;SET %a 2;MULTI;INCR %a;EXEC", OK OK OK OK QUEUED "*1\r\n:3\r\n");
	TALK(me, "WATCH %b;SET %b 2;MULTI;INCR %a;EXEC;GET %a",
	    OK OK OK QUEUED "*-1\r\n$1\r\n3\r\n");
}

STORY(a_watched_key_expires_or_is_flushed)
{
	struct store *st = talk_machine(t, t->ns.count > 0 ? 2 : 0)->server.store;

	TALK(me, "SET %c 1 EX 1000;WATCH %c", OK OK);
	store_clock_set(st, store_clock(st) + 2000);
	TALK(me, "MULTI;EXEC;WATCH %c;MULTI;EXEC", OK "*-1\r\n" OK OK "*0\r\n");
	TALK(me, "SET %c 1;WATCH %c", OK OK);
	store_flush(st, 0);
	TALK(me, "MULTI;EXEC;WATCH %c", OK "*-1\r\n" OK);
	store_flush(st, 0);
	TALK(me, "MULTI;EXEC", OK "*0\r\n");
}

/* More keys than fit into a frame, a slice of steps or one step. */
STORY(thousands_of_keys)
{
	enum { COUNT = 5000 };
	static char names[COUNT][48];
	static struct slice words[1 + 2 * COUNT], names_only[1 + COUNT];
	struct answer values = {0};

	answer_add(&values, "*5000\r\n", 7);
	for (unsigned i = 0; i < COUNT; i++) {
		(void)snprintf(names[i], sizeof(names[i]), "%040u", i);
		words[1 + 2 * i] = words[2 + 2 * i] = names_only[1 + i] = slice_of(names[i], 40);
		answer_add(&values, "$40\r\n", 5);
		answer_add(&values, names[i], 40);
		answer_add(&values, "\r\n", 2);
	}
	words[0] = SLICE_LITERAL("MSET");
	talk_send_words(me, words, 1 + 2 * COUNT);
	HEAR(me, OK);
	names_only[0] = SLICE_LITERAL("MGET");
	talk_send_words(other, names_only, 1 + COUNT);
	cr_assert(talk_receives(other, slice_of(values.bytes, values.len)));
	names_only[0] = SLICE_LITERAL("DEL");
	talk_send_words(me, names_only, 1 + COUNT);
	HEAR(me, ":5000\r\n");
	answer_free(&values);
}

Test(multi, an_endless_multi_meets_its_limit)
{
	start(0, 0);
	TALK(me, "MULTI;SET %a 1", OK QUEUED);
	me->c->session->multi->commands = MULTI_COMMANDS_MAX;
	TALK(me, "SET %b 1;SET %c 1",
	    "-ERR a transaction can have at most 250000 commands\r\n" QUEUED);
	cr_assert_eq(me->c->session->multi->queue.capacity, 0);
	TALK(me, "EXEC;EXISTS %a %b %c", ABORT ":0\r\n");
	stop();
}

/* ---------------------------------------------------------------- locks */

static struct key_wait holder;
static struct store_lock held;

/* Locks the key of NODE, as another transaction would. */
static void
hold(unsigned node)
{
	struct worker *w = talk_machine(t, t->ns.count > 0 ? node : 0)->worker;

	held.note.hash = store_key(w->store, keys[node], strlen(keys[node])).hash;
	holder = (struct key_wait){.claim = {.locks = &held, .count = 1}};
	cr_assert(key_wait_begin(w, &holder));
}

STORY(everything_waits_for_a_locked_key)
{
	static char large[200000];
	const struct slice set[] = {
	    SLICE_LITERAL("APPEND"), slice_of_string(keys[2]), slice_of(large, sizeof(large))};
	struct speaker *third = client_of(0);

	hold(2);
	ask(me, "MSET %a 1 %c 1;STRLEN %c");
	turns(50);
	talk_send_words(other, set, 3);
	turns(200);
	ask(third, "MGET %b none;EXISTS %b %c");
	turns(50);
	HEAR(third, "*2\r\n" NIL NIL);
	cr_assert(me->received.len == 0 && other->received.len == 0 && third->received.len == 0);
	key_wait_end(&holder);
	HEAR(me, OK ":200001\r\n");
	HEAR(other, ":200001\r\n");
	HEAR(third, ":1\r\n");
}

STORY(a_client_that_leaves_while_it_waits_changes_nothing)
{
	hold(2);
	ask(me, "MSET %a 1 %b 1 %c 1");
	turns(50);
	talk_hang_up(me);
	turns(50);
	key_wait_end(&holder);
	TALK(other, "EXISTS %a %b %c", ":0\r\n");
}

Test(multi, a_client_that_leaves_leaves_no_half_rename)
{
	for (unsigned wait = 0; wait < 16; wait++) {
		start(3, 0);
		TALK(me, "SET %b 1", OK);
		ask(me, "RENAME %b %c");
		turns(wait);
		talk_hang_up(me);
		TALK(other, "MULTI;EXISTS %b %c;EXEC", OK QUEUED "*1\r\n:1\r\n");
		stop();
	}
}

Test(multi, a_key_that_stays_locked_fails_the_transaction)
{
	start(3, 0);
	hold(2);
	TALK(me, "MSET %b 1 %c 1",
	    "-ERR another transaction has locked a key for too long: nothing was changed\r\n");
	key_wait_end(&holder);
	TALK(me, "EXISTS %b %c", ":0\r\n");
	stop();
}

static bool
is_locked(unsigned node)
{
	struct store *st = talk_machine(t, node)->server.store;
	const struct store_key key = store_key(st, keys[node], strlen(keys[node]));
	const bool admitted = store_admit(st, &key);

	if (admitted)
		store_dismiss(st);
	return !admitted;
}

/* Node 0 begins to write the keys of nodes 1 and 2, and has only the lock at node 1. */
static void
lock_first_key(void)
{
	start(3, 0);
	t->ns.nodes[2].stands = true;
	ask(me, "MSET %b 1 %c 1");
	for (unsigned i = 0; i < TALK_TURNS && !is_locked(1); i++)
		turns(1);
	cr_assert(is_locked(1));
}

static void
cut_link(unsigned from, unsigned to)
{
	struct conn *c =
	    (struct conn *)(uintptr_t)link_conn(link_to(node_worker(&t->ns, from), to));

	conn_free(&c);
	wires_look(&t->ns);
}

static uint64_t
expired_at(unsigned node)
{
	return talk_machine(t, node)->worker->counters.txn_expired;
}

Test(multi, locks_end_with_their_link)
{
	lock_first_key();
	cut_link(0, 1);
	cr_assert(!is_locked(1) && expired_at(1) == 1);
	TALK(other, "SET %b 2", OK);
	nodes_link(&t->ns, 0, 1);
	t->ns.nodes[2].stands = false;
	HEAR(me, OK);
	TALK(other, "MGET %b %c", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
	stop();
}

Test(multi, locks_end_when_the_coordinator_is_silent)
{
	lock_first_key();
	t->ns.nodes[0].stands = true;
	t->ns.nodes[2].stands = false;
	TALK(other, "MSET %b 2 %c 2", OK);
	cr_assert_eq(expired_at(1), 1);
	t->ns.nodes[0].stands = false;
	for (unsigned i = 0; i < 200; i++) {
		turns(1);
		for (unsigned from = 0; from < 3; from++)
			for (unsigned to = 0; to < 3; to++)
				if (from != to && !link_up(link_to(node_worker(&t->ns, from), to)))
					nodes_link(&t->ns, from, to);
	}
	HEAR(me, OK);
	TALK(other, "MGET %b %c", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
	stop();
}

static bool
lets_go(struct worker *w)
{
	char name[TXN_NAME_MAX];

	return txn_drain(w, TXN_DRAIN_MS, name) != TXN_DRAIN_WAITS;
}

Test(multi, a_move_of_keys_waits_for_locks_but_not_for_ever)
{
	struct worker *w;

	lock_first_key();
	w = node_worker(&t->ns, 1);
	cr_assert_not(lets_go(w));
	turns(110);
	cr_assert(lets_go(w));
	t->ns.nodes[2].stands = false;
	HEAR(me, OK);
	cr_assert(lets_go(w));
	stop();
}

static void
set_standing(unsigned node, enum cluster_standing standing)
{
	struct worker *w = node_worker(&t->ns, node);

	w->cluster->standing = standing;
	w->cluster->lapsed = link_now(w);
	forward_on_standing(w);
}

Test(multi, a_former_primary_executes_nothing)
{
	lock_first_key();
	set_standing(1, CLUSTER_WAITS);
	t->ns.nodes[2].stands = false;
	HEAR(me,
	    "-ERR interrupted, and any of the writes may have been applied: peer b does not own "
	    "this key: the cluster is changing\r\n");
	set_standing(1, CLUSTER_ANSWERS);
	TALK(other, "MGET %b %c", "*2\r\n" NIL "$1\r\n1\r\n");
	stop();
}

/* While the transaction waits for its last lock, node 1 loses its keys, or is about to. */
Test(multi, a_slow_transaction_stays_whole_if_keys_move)
{
	for (unsigned is_planned = 0; is_planned <= 1; is_planned++) {
		lock_first_key();
		turns(60);
		if (is_planned)
			cr_assert_not(lets_go(node_worker(&t->ns, 1)));
		else
			set_standing(1, CLUSTER_WAITS);
		t->ns.nodes[2].stands = false;
		turns(100);
		cr_assert_eq(me->received.len, 0);
		TALK(other, "GET %c", NIL);
		cr_assert(lets_go(node_worker(&t->ns, 1)));
		set_standing(1, CLUSTER_ANSWERS);
		HEAR(me, OK);
		TALK(other, "MGET %b %c", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
		stop();
	}
}

Test(multi, a_rename_that_has_only_read_starts_again)
{
	start(3, 0);
	TALK(me, "SET %b 1", OK);
	ask(me, "RENAME %b %c");
	for (unsigned i = 0; i < TALK_TURNS && !is_locked(1); i++)
		turns(1);
	set_standing(1, CLUSTER_WAITS);
	turns(100);
	set_standing(1, CLUSTER_ANSWERS);
	HEAR(me, OK);
	TALK(other, "MGET %b %c", "*2\r\n" NIL "$1\r\n1\r\n");
	stop();
}

/* The worker was paused within its turn, so it has not noticed that the key may have failed over. */
Test(multi, a_primary_whose_lease_has_ended_reads_nothing)
{
	static const struct answer_lease ended;
	struct speaker *third;

	start(3, 0);
	third = client_of(0);
	TALK(me, "SET %a 1", OK);
	node_worker(&t->ns, 0)->lease = &ended;
	ask(me, "EXISTS %a %b");
	node_worker(&t->ns, 0)->lease = NULL;
	talk_ask(third, "DEL %s", keys[0]);
	HEAR(me, ":0\r\n");
	stop();
}

static void
end_lease_within_exec(bool durable, const char *count)
{
	static const struct answer_lease ended;
	struct speaker *third;

	start(3, 1);
	third = client_of(0);
	talk_machine(t, 0)->settings.durable = durable;
	TALK(me, "MULTI", OK);
	for (unsigned i = 0; i < 600; i++)
		TALK(me, "INCR %a", QUEUED);
	replicate_worker_enter(node_worker(&t->ns, 0)->cluster->replicate);
	ask(me, "EXEC");
	node_worker(&t->ns, 0)->lease = &ended;
	await_wake(node_worker(&t->ns, 0));
	replicate_current = NULL;
	node_worker(&t->ns, 0)->lease = NULL;
	TALK(third, "GET %a", count);
	stop();
}

Test(multi, a_durable_primary_finishes_a_transaction_without_its_lease)
{
	end_lease_within_exec(false, "$3\r\n512\r\n");
	end_lease_within_exec(true, "$3\r\n600\r\n");
}

Test(multi, no_replica_answers_a_client_that_watches)
{
	start(3, 2);
	TALK(me, "WATCH %c", OK);
	t->ns.nodes[2].stands = true;
	ask(me, "GET %c");
	TALK(other, "GET %c", NIL);
	turns(100);
	cr_assert_eq(me->received.len, 0);
	t->ns.nodes[2].stands = false;
	HEAR(me, NIL);
	stop();
}

Test(multi, a_watch_that_is_lost_fails_exec)
{
	start(3, 0);
	TALK(me, "WATCH %b", OK);
	cut_link(0, 1);
	nodes_link(&t->ns, 0, 1);
	TALK(me, "WATCH %c;MULTI;SET %a 1;EXEC;GET %a", OK OK QUEUED "*-1\r\n" NIL);
	stop();
}

/* ---------------------------------------------------------------- large transactions */

static char large_value[300000];

static void
send_large(struct speaker *s, unsigned node)
{
	const struct slice words[] = {SLICE_LITERAL("SET"), slice_of_string(keys[node]),
	    slice_of(memset(large_value, 'x', sizeof(large_value)), sizeof(large_value))};

	talk_send_words(s, words, 3);
}

static void
hear_large(unsigned count)
{
	while (count-- > 0) {
		HEAR(me, "$300000\r\n");
		cr_assert(talk_receives(me, slice_of(large_value, sizeof(large_value))));
		HEAR(me, "\r\n");
	}
}

Test(multi, a_long_answer_does_not_fill_its_link)
{
	bool delays_exit = false;
	struct conn *c;

	start(3, 0);
	send_large(me, 1);
	cr_assert(talk_receives(me, SLICE_LITERAL(OK)));
	ask(me, "MULTI;GET %b;GET %b;GET %b;EXEC");
	for (unsigned i = 0; i < 50; i++) {
		talk_turn(t);
		TAILQ_FOREACH(c, &node_worker(&t->ns, 1)->conns, all)
			cr_assert_lt(outq_bytes(&c->out), sizeof(large_value));
		delays_exit |= !is_locked(1) && txn_is_busy(node_worker(&t->ns, 1));
	}
	cr_assert(delays_exit);
	cr_assert(talk_receives(me, SLICE_LITERAL(OK QUEUED QUEUED QUEUED "*3\r\n")));
	hear_large(3);
	stop();
}

Test(multi, a_long_reply_is_copied_in_slices)
{
	start(3, 0);
	send_large(me, 0);
	send_large(me, 1);
	HEAR(me, OK OK);
	ask(me, "MULTI;MGET %a %a %a %a %a %a;EXEC");
	cr_assert(is_locked(0));
	for (unsigned i = 0; i < 20; i++) {
		talk_wake(me->c->worker);
		conn_resume(me->c);
	}
	cr_assert(!is_locked(0) && outq_bytes(&me->c->out) < 2 * CONN_OUTPUT_LIMIT);
	HEAR(me, OK QUEUED "*1\r\n*6\r\n");
	hear_large(6);
	TALK(me, "MULTI;MGET %b %b %b %b;MGET %b %a;RENAME %c %a;MGET %a %b;EXEC",
	    OK QUEUED QUEUED QUEUED QUEUED "*4\r\n*4\r\n");
	hear_large(4);
	HEAR(me, "*2\r\n");
	hear_large(2);
	HEAR(me, "-ERR no such key\r\n*2\r\n");
	hear_large(2);
	stop();
}

/* Sends BEFORE, 20 times COMMAND, and AFTER in one piece. Another client must get a turn before the
 * last of them has run. */
static void
expect_turns(const char *before, const char *command, const char *after)
{
	struct buffer input = {0};
	uint64_t misses;

	start(0, 0);
	send_large(me, 0);
	talk_ask(me, "SET text %04000d", 0);
	HEAR(me, OK OK);
	buffer_printf(&input, "%s\r\n", before);
	for (unsigned i = 0; i < 20; i++)
		buffer_printf(&input, "%s\r\n", command);
	buffer_printf(&input, "GET missing\r\n%s\r\n", after);
	misses = me->c->worker->counters.get_misses;
	conn_input(me->c, input.data, input.len);
	cr_expect_eq(me->c->worker->counters.get_misses, misses, "%s: %s", before, command);
	turns(50);
	cr_expect_eq(me->c->worker->counters.get_misses, misses + 1, "%s: %s", before, command);
	buffer_fini(&input);
	stop();
}

Test(multi, expensive_commands_with_short_replies_take_turns)
{
	static const char *const commands[] = {"LCS text text LEN", "COPY a0 copy REPLACE"};

	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		expect_turns("PING", commands[i], "PING");
		expect_turns("MULTI", commands[i], "EXEC");
	}
	expect_turns("CLIENT REPLY OFF", "DUMP a0", "PING");
}

Test(multi, the_unread_reply_of_a_large_mget_counts_against_the_budget)
{
	enum { COUNT = 1000 };
	struct slice words[1 + COUNT] = {SLICE_LITERAL("MGET")};
	char element[8100];

	start(0, 0);
	talk_ask(me, "SET k %08000d", 0);
	HEAR(me, OK);
	for (unsigned i = 1; i <= COUNT; i++)
		words[i] = SLICE_LITERAL("k");
	talk_send_words(me, words, 1 + COUNT);
	cr_assert_lt(outq_bytes(&me->c->out), 2 * CONN_OUTPUT_LIMIT);
	cr_assert_gt(talk_machine(t, 0)->server.txn_held, 0);
	HEAR(me, "*1000\r\n");
	(void)snprintf(element, sizeof(element), "$8000\r\n%08000d\r\n", 0);
	HEAR(me, element);
	turns(50);
	cr_assert_eq(me->received.len, (COUNT - 1) * strlen(element));
	stop();
}

Test(multi, large_transactions_share_a_budget)
{
	struct txn_share hoard = {0};

	start(3, 0);
	send_large(me, 0);
	send_large(me, 1);
	TALK(me, "MULTI", OK OK OK);
	send_large(me, 0);
	HEAR(me, QUEUED);
	cr_assert(txn_share_grow(
	    &hoard, &talk_machine(t, 0)->server, 2 * MEMORY_BUDGET_MIN + TXN_SHARE_FREE));
	TALK(me, "PING;EXEC",
	    "-OOM large transactions take too much memory on this node; try again later\r\n" ABORT);
	TALK(me, "MULTI;GET %a;INCR %c;EXEC",
	    OK QUEUED QUEUED
	    "*2\r\n"
	    "-ERR the command was executed, but the replies of this transaction are too large\r\n:1\r\n");
	TALK(me, "MULTI;GET %b;EXEC", OK QUEUED "-OOM out of memory\r\n");
	txn_share_shrink(&hoard, MEMORY_BUDGET_MIN);
	TALK(me, "MULTI;GET %b;EXEC", OK QUEUED "*1\r\n");
	hear_large(1);
	txn_share_clear(&hoard);
	stop();
}

/* The first key and the last one are in different portions. */
Test(multi, a_command_with_too_many_keys_runs_in_portions)
{
	enum { COUNT = PORTION_KEYS + 1 };
	static struct slice words[1 + COUNT];
	const uint64_t *commits;
	uint64_t before;

	start(0, 0);
	TALK(me, "MSET %a 1 %b 1", OK);
	commits = &me->c->worker->counters.txn_commits;
	before = *commits;
	words[0] = SLICE_LITERAL("DEL");
	for (unsigned i = 1; i <= COUNT; i++)
		words[i] = slice_of_string(keys[i == COUNT]);
	talk_send_words(me, words, 1 + COUNT);
	HEAR(me, ":2\r\n");
	cr_assert_eq(*commits, before + 2);
	stop();
}

/* ---------------------------------------------------------------- the steps around a write */

Test(multi, a_transaction_follows_the_earlier_writes_of_its_connection)
{
	start(3, 0);
	t->ns.nodes[2].stands = true;
	ask(me, "SET %c 1;MULTI;SET %a 1;EXEC");
	turns(50);
	TALK(other, "GET %a", NIL);
	t->ns.nodes[2].stands = false;
	HEAR(me, OK OK QUEUED "*1\r\n" OK);
	stop();
}

Test(multi, one_closed_gate_refuses_all_writes)
{
	start(3, 0);
	talk_machine(t, 2)->settings.min_replicas = 1;
	t->ns.nodes[2].cluster.replicate->options.min_replicas = 1;
	TALK(me, "MSET %a 1 %b 1 %c 1", "-NOREPLICAS too few replicas: nothing was changed\r\n");
	TALK(me, "MULTI;EXISTS %a %b %c;SET %b 1;EXEC", OK QUEUED QUEUED "*2\r\n:0\r\n" OK);
	stop();
}

/* A step for a key that is not locked, or of a user without the permission. */
Test(multi, the_primary_checks_each_step)
{
	static const char step[] = "\0\0*3\r\n$3\r\nSET\r\n$2\r\nc0\r\n$1\r\n1\r\n";
	const struct user reader = {.name = SLICE_LITERAL("reader"), .groups = USER_READ};
	struct answer replies = {0};
	struct conn *v;

	start(0, 0);
	v = conn_inner_new(talk_machine(t, 0)->worker, PROTOCOL_RESP);
	hold(2);
	for (unsigned i = 0; i < 3; i++) {
		struct store_claim *outer =
		    i > 0 ? store_claim_enter(v->worker->store, &holder.claim) : NULL;

		conn_front(v)->user = i == 1 ? &reader : NULL;
		protocol_of(v)->run_step(v, slice_of(step, sizeof(step) - 1));
		store_claim_leave(outer);
		replies.len = 0;
		(void)machine_take(v, &replies, SIZE_MAX);
		cr_assert(memcmp(replies.bytes, i < 2 ? "-NOPE" : OK, 5) == 0, "step %u", i);
	}
	key_wait_end(&holder);
	conn_free(&v);
	answer_free(&replies);
	stop();
}
