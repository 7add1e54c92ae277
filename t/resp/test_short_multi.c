/* t/resp/test_short_multi.c: transactions that arrive in one piece (server/resp/short_multi).
 * They are pipelined, keep their order, and behave like those that are planned.
 *
 *	SEED=n t/resp/test_short_multi
 */
#include "server/command/await.h"
#include "server/forward/request.h"
#include "server/resp/tally.h"
#include "server/txn/txn.h"
#include "slab/structure.h"
#include "t/resp/dialogue.h"

#define OK     "+OK\r\n"
#define QUEUED "+QUEUED\r\n"
#define NIL    "$-1\r\n"
#define TWO    OK QUEUED QUEUED "*2\r\n"
#define ONE    OK QUEUED "*1\r\n"

static struct talk *t;
static struct speaker *me, *other; /* on node 0 */
static char tags[3][64];           /* one of each node */

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static struct worker *
worker_of(unsigned node)
{
	return talk_machine(t, t->ns.count > 0 ? node : 0)->worker;
}

static void
start(unsigned nodes)
{
	t = talk_new_on_ring(nodes, 0, RING_NATIVE | RING_HASH_TAGS);
	me = talk_client(t, 0);
	other = talk_client(t, 0);
	for (unsigned i = 0; i < 3; i++) {
		char key[64];

		(void)talk_key_of(t, nodes > 0 ? i : 0, (const char[]){(char)('a' + i), 0}, key);
		(void)snprintf(tags[i], sizeof(tags[i]), "{%.32s}", key);
	}
	SAY(me, "SET first 1", OK);
	SAY(other, "PING", "+PONG\r\n");
	turns(30);
}

static void
stop(void)
{
	turns(30);
	for (unsigned i = 0; i < t->ns.count; i++)
		cr_assert_not(txn_is_busy(worker_of(i)), "node %u has locks left", i);
	talk_free(t);
}

/* Sends COMMANDS, which end at semicolons, in one piece. %a, %b and %c stand for the tags. The fast
 * path takes no transaction that IS_INLINE. */
static void
send_as(struct speaker *s, const char *commands, bool is_inline)
{
	struct answer all = {0};
	char line[256], *p = line;

	for (const char *at = commands; at == commands || at[-1] != '\0'; at++) {
		struct slice words[16], rest = slice_of(line, (size_t)(p - line));
		size_t n = 0;

		if (*at == '%') {
			p = stpcpy(p, tags[*++at - 'a']);
		} else if (*at != ';' && *at != '\0') {
			*p++ = *at;
		} else if (is_inline) {
			answer_add(&all, line, (size_t)(stpcpy(p, "\r\n") - line));
			p = line;
		} else {
			while (rest.len > 0)
				words[n++] = slice_take_until(&rest, ' ');
			talk_encode(&all, words, n);
			p = line;
		}
	}
	conn_input(s->c, all.bytes, all.len);
	answer_free(&all);
}

static void
ask(struct speaker *s, const char *commands)
{
	send_as(s, commands, false);
}

#define TALK(s, commands, wanted)                                                                  \
	do {                                                                                       \
		ask(s, commands);                                                                  \
		HEAR(s, wanted);                                                                   \
	} while (0)

static unsigned
under_way(const struct speaker *s)
{
	const struct forward *f;
	unsigned n = 0;

	LIST_FOREACH(f, &s->c->forwards, entry)
		n += f->state == FORWARD_ASKED;
	return n;
}

/* ---------------------------------------------------------------- like a plan */

/* Reads until the reply to a last ECHO. */
static void
read_all(struct speaker *s)
{
	ask(s, "ECHO over");
	for (unsigned i = 0; s->received.len < 6 ||
	     memcmp(s->received.bytes + s->received.len - 6, "over\r\n", 6) != 0;
	     i++) {
		cr_assert(i < TALK_TURNS);
		turns(1);
	}
}

static char *
add_random_command(char *p, struct random_state *r, char tag)
{
	static const char *const forms[][2] = {{"SET", "s 5"}, {"SET", "s x GET"}, {"INCR", "s"},
	    {"GET", "s"}, {"APPEND", "s 1"}, {"DEL", "s"}, {"EXPIRE", "s 1000"}, {"PERSIST", "s"},
	    {"RPUSH", "l a b"}, {"LPOP", "l"}, {"LTRIM", "l 0 4"}, {"LRANGE", "l 0 -1"},
	    {"INCR", "l"}, {"HINCRBY", "h f 2"}, {"HGET", "h f"}, {"ZADD", "z 1 m"}, {"ZCARD", "z"},
	    {"MGET", "s"}, {"MSET", "s 7"}, {"SET", "s 1 nonsense"}};
	static const char *const rare[] = {"PING", "GET", "DEL %as %bs", "MULTI", "NONSENSE 1"};
	const char *const *form = forms[random_below(r, sizeof(forms) / sizeof(forms[0]))];

	if (random_below(r, 40) == 0)
		return stpcpy(stpcpy(p, rare[random_below(r, 5)]), ";");
	if (random_below(r, 20) == 0)
		tag = (char)('a' + random_below(r, 3));
	p = stpcpy(stpcpy(p, form[0]), (const char[]){' ', '%', tag, 0});
	return stpcpy(stpcpy(p, form[1]), ";");
}

/* Appends the replies to a random pipeline, and the statistics, to RESULT. */
static void
run_pipeline(struct random_state r, unsigned nodes, bool is_inline, struct answer *result)
{
	static char text[1 << 17];
	static struct resp_tally sum;
	char *p = text;

	start(nodes);
	for (unsigned i = 0; i < 300; i++) {
		const char tag = (char)('a' + random_below(&r, 3));
		const bool is_bare = random_below(&r, 4) == 0;
		uint64_t n = is_bare ? 1 : 1 + random_below(&r, i % 50 == 0 ? 250 : 4);

		p = stpcpy(p, is_bare ? "" : i % 2 ? "MULTI;" : "multi;");
		while (n-- > 0)
			p = add_random_command(p, &r, tag);
		p = stpcpy(p, is_bare ? "" : i % 3 ? "EXEC;" : "exec;");
	}
	(void)stpcpy(p, "DISCARD");
	send_as(me, text, is_inline);
	read_all(me);
	answer_add(result, me->received.bytes, me->received.len);
	for (unsigned i = 0; i == 0 || i < nodes; i++) {
		const uint64_t commits = worker_of(i)->counters.txn_commits;

		answer_add(result, (const char *)&commits, sizeof(commits));
		resp_tally_sum(worker_of(i)->server, &sum);
		for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
			const struct resp_command_tally *tally =
			    &sum.commands[op - OP_RESP_INVALID];

			answer_add(result, (const char *)&tally->calls, sizeof(tally->calls));
			answer_add(result, (const char *)&tally->failed, sizeof(tally->failed));
		}
	}
	stop();
}

Test(short_multi, replies_and_statistics_are_those_of_a_plan)
{
	struct random_state r;

	random_init(&r);
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		struct answer fast = {0}, planned = {0};
		size_t same = 0;

		run_pipeline(r, nodes, false, &fast);
		run_pipeline(r, nodes, true, &planned);
		while (same < fast.len && same < planned.len &&
		    fast.bytes[same] == planned.bytes[same])
			same++;
		cr_assert(same == fast.len && same == planned.len,
		    "%u nodes: byte %zu of %zu differs", nodes, same, fast.len);
		answer_free(&fast);
		answer_free(&planned);
	}
}

Test(short_multi, watched_keys_are_checked)
{
	start(3);
	TALK(me, "WATCH %ax", OK);
	TALK(other, "MULTI;SET %ax 1;EXEC", ONE OK);
	TALK(me, "MULTI;SET %ax 2;EXEC", OK QUEUED "*-1\r\n");
	stop();
}

Test(short_multi, a_blocked_client_is_served_before_the_next_command)
{
	for (unsigned node = 0; node < 2; node++) {
		start(3);
		ask(other, node == 0 ? "BLPOP %al 0" : "BLPOP %bl 0");
		turns(20);
		ask(me,
		    node == 0 ? "MULTI;RPUSH %al x;LLEN %al;EXEC;MULTI;LLEN %al;EXEC"
			      : "MULTI;RPUSH %bl x;LLEN %bl;EXEC;MULTI;LLEN %bl;EXEC");
		HEAR(me, TWO ":1\r\n:1\r\n" ONE ":0\r\n");
		HEAR(other, "*2\r\n");
		stop();
	}
}

/* ---------------------------------------------------------------- order */

Test(short_multi, consecutive_transactions_are_under_way_at_once)
{
	start(3);
	ask(me, "MULTI;INCR %bx;INCR %by;EXEC;MULTI;INCR %bx;EXEC;MULTI;INCR %cx;EXEC;INCR %bx");
	cr_assert_eq(under_way(me), 3);
	HEAR(me, TWO ":1\r\n:1\r\n" ONE ":2\r\n" ONE ":1\r\n:3\r\n");
	stop();
}

static struct key_wait holder;
static struct store_lock held;

/* Locks the key with the tag of NODE and SUFFIX, as another transaction would. */
static void
hold(unsigned node, const char *suffix)
{
	char key[128];
	const size_t len = (size_t)(stpcpy(stpcpy(key, tags[node]), suffix) - key);

	held.note.hash = store_key(worker_of(node)->store, key, len).hash;
	holder = (struct key_wait){.claim = {.locks = &held, .count = 1}};
	cr_assert(key_wait_begin(worker_of(node), &holder));
}

Test(short_multi, no_command_passes_a_transaction_that_waits)
{
	for (unsigned node = 0; node < 2; node++) {
		start(3);
		hold(node, "y");
		ask(me,
		    node == 0 ? "MULTI;INCR %ax;INCR %ay;EXEC;INCR %ax;MULTI;INCR %ax;EXEC"
			      : "MULTI;INCR %bx;INCR %by;EXEC;INCR %bx;MULTI;INCR %bx;EXEC");
		turns(50);
		key_wait_end(&holder);
		HEAR(me, TWO ":1\r\n:1\r\n:2\r\n" ONE ":3\r\n");
		stop();
	}
}

/* The consumer of one key is on a paused node. The transaction is local, forwarded, or forwarded and
 * has to wait for a lock. */
Test(short_multi, the_reply_waits_for_the_blocked_clients_of_all_keys)
{
	static const char *const pops[] = {"BLPOP %bl 0", "BLPOP %bm 0", "BLPOP %bn 0"};

	for (unsigned i = 0; i < 9; i++) {
		struct speaker *consumers[3];

		start(3);
		for (unsigned key = 0; key < 3; key++)
			ask(consumers[key] = talk_client(t, key == i % 3 ? 2 : 0), pops[key]);
		turns(20);
		if (i >= 6)
			hold(1, "other");
		t->ns.nodes[2].stands = true;
		me = talk_client(t, i < 3 ? 1 : 0);
		ask(me, "MULTI;RPUSH %bl x;RPUSH %bm x;RPUSH %bn x;SET %bother 1;EXEC");
		turns(10);
		key_wait_end(&holder);
		turns(20);
		cr_assert_leq(me->received.len, strlen(OK QUEUED QUEUED QUEUED QUEUED "*4\r\n"),
		    "case %u", i);
		t->ns.nodes[2].stands = false;
		HEAR(me, OK QUEUED QUEUED QUEUED QUEUED "*4\r\n:1\r\n:1\r\n:1\r\n" OK);
		for (unsigned key = 0; key < 3; key++)
			HEAR(consumers[key], "*2\r\n");
		stop();
	}
}

/* Another worker of the primary does not look for locks yet. */
Test(short_multi, no_command_passes_the_first_transaction_of_a_process)
{
	start(3);
	worker_of(1)->awaits.on = true;
	ask(me, "MULTI;INCR %bx;EXEC;INCR %bx;GET %bx;MULTI;GET %bx;EXEC");
	turns(50);
	worker_of(1)->server->awaiting_workers = 1;
	HEAR(me, ONE ":1\r\n:2\r\n$1\r\n2\r\n" ONE "$1\r\n2\r\n");
	stop();
}

static void
fill_list(unsigned node)
{
	static char element[200];
	char key[128];
	const size_t len = (size_t)(stpcpy(stpcpy(key, tags[node]), "l") - key);
	const struct slice words[] = {
	    SLICE_LITERAL("RPUSH"), slice_of(key, len), slice_of(element, sizeof(element))};

	for (unsigned i = 0; i < 15000; i++)
		talk_send_words(other, words, 3);
	read_all(other);
	other->received.len = 0;
}

Test(short_multi, a_long_transaction_takes_turns_and_keeps_its_place)
{
	bool has_yielded = false;

	start(3);
	fill_list(0);
	ask(me, "MULTI;INCR %ax;LREM %al 0 none;EXEC");
	cr_assert_eq(me->c->state, CONN_REPORT);
	HEAR(me, TWO ":1\r\n:0\r\n");
	fill_list(1);
	hold(1, "x");
	ask(me, "MULTI;INCR %bx;LREM %bl 0 none;EXEC;INCR %bx;MULTI;INCR %bx;LPOP %bl 0;EXEC");
	turns(20);
	key_wait_end(&holder);
	for (unsigned i = 0; i < 20; i++) {
		turns(1);
		has_yielded |= txn_is_busy(worker_of(1));
	}
	cr_assert(has_yielded);
	HEAR(me, TWO ":1\r\n:0\r\n:2\r\n" TWO ":3\r\n*0\r\n");
	stop();
}

Test(short_multi, a_job_does_not_arrive_before_its_data)
{
	static const char *const pipelines[][2] = {
	    {"SET %cdata 1;MULTI;RPUSH %al job;EXEC", OK ONE ":1\r\n"},
	    {"SET %cdata 1;MULTI;RPUSH %bl job;EXEC", OK ONE ":1\r\n"},
	    {"MULTI;SET %cdata 1;EXEC;RPUSH %al job", ONE OK ":1\r\n"},
	    {"MULTI;SET %cdata 1;EXEC;RPUSH %bl job", ONE OK ":1\r\n"},
	    {"MULTI;SET %cdata 1;EXEC;MULTI;RPUSH %bl job;EXEC", ONE OK ONE ":1\r\n"}};

	for (size_t i = 0; i < sizeof(pipelines) / sizeof(pipelines[0]); i++) {
		start(3);
		t->ns.nodes[2].stands = true;
		ask(me, pipelines[i][0]);
		turns(50);
		TALK(other, "LLEN %al;LLEN %bl", ":0\r\n:0\r\n");
		t->ns.nodes[2].stands = false;
		HEAR(me, pipelines[i][1]);
		stop();
	}
}

Test(short_multi, a_transaction_follows_earlier_commands_and_precedes_later_ones)
{
	static const char *const pipelines[][2] = {
	    {"SET %cdata 1;MULTI;SET %aflag 1;EXEC", OK ONE OK},
	    {"SET %cdata 1;MULTI;SET %bflag 1;EXEC", OK ONE OK},
	    {"GET %cdata;MULTI;SET %aflag 1;EXEC", NIL ONE OK},
	    {"MULTI;SET %cdata 1;EXEC;SET %aflag 1", ONE OK OK},
	    {"MULTI;SET %cdata 1;EXEC;SET %bflag 1", ONE OK OK},
	    {"MULTI;GET %cdata;EXEC;SET %aflag 1", ONE NIL OK},
	    {"MULTI;SET %cdata 1;EXEC;MULTI;SET %aflag 1;RPUSH %al job;EXEC",
		ONE OK TWO OK ":1\r\n"},
	    {"MULTI;SET %cdata 1;EXEC;MULTI;SET %bflag 1;RPUSH %bl job;EXEC",
		ONE OK TWO OK ":1\r\n"},
	    {"MULTI;SET %cdata 1;EXEC;PUBLISH news 1;SET %aflag 1", ONE OK ":0\r\n" OK}};

	for (size_t i = 0; i < sizeof(pipelines) / sizeof(pipelines[0]); i++) {
		start(3);
		t->ns.nodes[2].stands = true;
		ask(me, pipelines[i][0]);
		turns(20);
		TALK(other, "GET %aflag;GET %bflag", NIL NIL);
		t->ns.nodes[2].stands = false;
		HEAR(me, pipelines[i][1]);
		stop();
	}
}

static bool
has_list(unsigned node)
{
	char name[128];
	const size_t len = (size_t)(stpcpy(stpcpy(name, tags[node]), "l") - name);
	const struct store_key key = store_key(worker_of(node)->store, name, len);
	struct store_entry entry;
	bool is_found;

	store_enter(worker_of(node)->store, &key, &entry);
	is_found = entry.found;
	store_leave(&entry);
	return is_found;
}

/* The data could still be refused, or be lost with its node. */
Test(short_multi, a_job_does_not_pass_data_that_waits_for_a_lock)
{
	static const char *const pipelines[][2] = {
	    {"SET %bdata 1;SET %bx 1;RPUSH %bl job", OK OK ":1\r\n"},
	    {"RPUSH %bdata 1;RPUSH %bx 1;RPUSH %bl job", ":1\r\n:1\r\n:1\r\n"},
	    {"MULTI;SET %bdata 1;EXEC;MULTI;RPUSH %bl job;EXEC", ONE OK ONE ":1\r\n"}};

	for (size_t i = 0; i < sizeof(pipelines) / sizeof(pipelines[0]); i++) {
		start(3);
		hold(1, "data");
		ask(me, pipelines[i][0]);
		turns(20);
		TALK(other, "SET %by 1;RPUSH %bother job", OK ":1\r\n");
		cr_assert_not(has_list(1), "pipeline %zu", i);
		key_wait_end(&holder);
		HEAR(me, pipelines[i][1]);
		cr_assert(has_list(1));
		stop();
	}
}

/* ---------------------------------------------------------------- failures */

/* Node 1 gives up its keys, and NODE gets the tag %b. */
static void
move_keys_to(unsigned node)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 2, .kind = t->ns.kind, .replicas = 2};
	const char *list = node == 0 ? "a=x:1,b=x:2~,c=x:3~" : "a=x:1~,b=x:2~,c=x:3";

	for (unsigned i = 0; i < 3; i++) {
		struct topology *next;

		cr_assert_eq(topology_parse(&next, &options, slice_of_string(list)), TOPOLOGY_OK);
		node_take(&t->ns, i, next);
	}
}

Test(short_multi, a_refused_pipeline_runs_at_the_next_primary)
{
	for (unsigned node = 0; node <= 2; node += 2) {
		start(3);
		ask(me, "MULTI;INCR %bx;INCR %by;EXEC;MULTI;INCR %by;GET %bx;EXEC;INCR %by");
		move_keys_to(node);
		HEAR(me, TWO ":1\r\n:1\r\n" TWO ":2\r\n$1\r\n1\r\n:3\r\n");
		stop();
	}
}

/* The consumer is on a paused node, and the key moves to the producer's node. */
Test(short_multi, a_repeated_push_waits_for_the_blocked_clients)
{
	static const char *const pushes[][3] = {{"RPUSH %bl x", "", ":1\r\n"},
	    {"MULTI;RPUSH %bl x;RPUSH %bm x;EXEC", TWO, TWO ":1\r\n:1\r\n"}};

	for (size_t i = 0; i < sizeof(pushes) / sizeof(pushes[0]); i++) {
		struct speaker *consumer;

		start(3);
		ask(consumer = talk_client(t, 2), "BLPOP %bl 0");
		ask(other, "BLPOP %bm 0");
		turns(20);
		t->ns.nodes[1].stands = true;
		ask(me, pushes[i][0]);
		turns(2);
		move_keys_to(0);
		turns(20);
		t->ns.nodes[1].stands = false;
		t->ns.nodes[2].stands = true;
		turns(30);
		cr_assert_leq(me->received.len, strlen(pushes[i][1]), "case %zu", i);
		t->ns.nodes[2].stands = false;
		HEAR(me, pushes[i][2]);
		HEAR(consumer, "*2\r\n");
		stop();
	}
}

/* What node 0 has for node 1 is sent, and never arrives. */
static void
break_link(void)
{
	struct conn *c = (struct conn *)(uintptr_t)link_conn(link_to(worker_of(0), 1));
	struct answer lost = {0};

	node_turn(&t->ns, 0);
	while (conn_want(c) & CONN_WANT_OUTPUT)
		(void)machine_take(c, &lost, SIZE_MAX);
	answer_free(&lost);
	conn_free(&c);
	wires_look(&t->ns);
	nodes_link(&t->ns, 0, 1);
}

Test(short_multi, only_a_read_is_repeated_after_a_lost_answer)
{
	start(3);
	ask(me, "MULTI;GET %bx;EXEC");
	break_link();
	HEAR(me, ONE NIL);
	ask(me, "MULTI;INCR %bx;EXEC");
	break_link();
	HEAR(me,
	    OK QUEUED "-ERR interrupted, and any of the writes may have been applied: peer b did "
		      "not answer\r\n");
	stop();
}

Test(short_multi, the_gate_of_the_primary_refuses_all_writes)
{
	start(3);
	talk_machine(t, 1)->settings.min_replicas = 1;
	t->ns.nodes[1].cluster.replicate->options.min_replicas = 1;
	TALK(me, "MULTI;GET %bx;SET %bx 1;EXEC;MULTI;GET %bx;EXEC",
	    OK QUEUED QUEUED "-NOREPLICAS too few replicas: nothing was changed\r\n" ONE NIL);
	stop();
}

Test(short_multi, an_older_peer_gets_no_forwarded_transaction)
{
	start(3);
	t->ns.version = FRAME_VERSION_REDIS;
	break_link();
	ask(me, "MULTI;INCR %bx;EXEC");
	cr_assert_eq(under_way(me), 0);
	HEAR(me, ONE ":1\r\n");
	stop();
}
