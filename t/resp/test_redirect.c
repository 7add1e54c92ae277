/* t/resp/test_redirect.c: when a command on the cluster port gets MOVED, when it stays, and the codes
 * of its errors. */
#include "server/command/await.h"
#include "server/resp/announce.h"
#include "server/resp/session.h"
#include "t/resp/dialogue.h"

#define OK     "+OK\r\n"
#define QUEUED "+QUEUED\r\n"
#define NIL    "$-1\r\n"
#define ABORT  "-EXECABORT Transaction discarded because of previous errors.\r\n"
#define FOLLOW                                                                                     \
	"-TRYAGAIN an earlier command of this pipeline was redirected: nothing was changed\r\n"

#define NODES      3u
#define FIRST_PORT 7000u
#define ALL_TO_A   "a=x:1,b=x:2!,c=x:3!"
#define ALL_TO_B   "a=x:1!,b=x:2,c=x:3!"

static struct talk *t;
static struct speaker *me, *plain; /* on node 0: at the cluster port, and at the client port */
static char keys[NODES][16];       /* one in a slot of each node */

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static struct worker *
worker(unsigned node)
{
	return node_worker(&t->ns, node);
}

static struct speaker *
client_of(unsigned node, enum port_role port)
{
	struct speaker *s = talk_client(t, node);

	SAY(s, "PING", "+PONG\r\n");
	s->c->session->port = (uint16_t)port;
	return s;
}

static void
announce_port(unsigned node, unsigned port)
{
	talk_machine(t, node)->settings.redis_cluster_port = (uint16_t)port;
	for (unsigned peer = 0; peer < NODES; peer++)
		if (peer != node)
			announce_link_up(link_to(worker(node), peer));
	turns(20);
}

static void
start(enum ring_kind kind)
{
	t = talk_new_on_ring(NODES, 0, kind);
	for (unsigned node = 0, n = 0; node < NODES; node++) {
		announce_port(node, FIRST_PORT + node);
		do
			(void)snprintf(keys[node], sizeof(keys[node]), "{k%u}", n++);
		while (topology_slot_primary(worker(0)->cluster->topology,
			   slot_of_key(slice_of_string(keys[node]))) != node);
	}
	me = client_of(0, PORT_CLUSTER);
	plain = client_of(0, PORT_CLIENT);
}

static void
start_slots(void)
{
	start(RING_SLOTS | RING_HASH_TAGS);
}

static void
stop(void)
{
	talk_free(t);
}

static void
take_topology(unsigned node, uint64_t epoch, const char *list)
{
	struct topology_options options = *topology_options(worker(node)->cluster->topology);
	struct topology *next;

	options.epoch = epoch;
	cr_assert_eq(topology_parse(&next, &options, slice_of_string(list)), TOPOLOGY_OK);
	node_take(&t->ns, node, next);
}

/* %a, %b and %c stand for the keys, and %A, %B and %C for their redirects. */
static const char *
expand(char out[1024], const char *text)
{
	char *p = out;

	for (; *text != '\0'; text++) {
		if (*text != '%') {
			*p++ = *text;
		} else if (*++text >= 'a') {
			p = stpcpy(p, keys[*text - 'a']);
		} else {
			const unsigned node = (unsigned)(*text - 'A');

			p += snprintf(p, 64, "-MOVED %u x:%u\r\n",
			    slot_of_key(slice_of_string(keys[node])), FIRST_PORT + node);
		}
	}
	*p = '\0';
	return out;
}

/* Appends COMMANDS, which end at semicolons, to A as arrays. */
static void
encode(struct answer *a, const char *commands)
{
	char text[1024];
	struct slice rest = slice_of_string(expand(text, commands));

	while (rest.len > 0) {
		struct slice command = slice_take_until(&rest, ';'), words[16];
		size_t n = 0;

		while (command.len > 0)
			words[n++] = slice_take_until(&command, ' ');
		talk_encode(a, words, n);
	}
}

/* Sends COMMANDS as one pipeline, apart from its last HELD_BACK bytes. */
static void
ask_partly(struct speaker *s, const char *commands, size_t held_back)
{
	struct answer a = {0};

	encode(&a, commands);
	talk_send(s, slice_of(a.bytes, a.len - held_back));
	answer_free(&a);
}

static void
ask(struct speaker *s, const char *commands)
{
	ask_partly(s, commands, 0);
}

static void
exchange(struct speaker *s, const char *commands, const char *wanted, int line)
{
	char text[1024];

	ask(s, commands);
	talk_hear(s, expand(text, wanted), __FILE__, line);
}

#define TALK(s, commands, wanted) exchange(s, commands, wanted, __LINE__)

/* Takes all that arrives until it ends with a line. */
static bool
reply_has(struct speaker *s, const char *part)
{
	struct answer *got = &s->received;
	bool has;

	for (unsigned i = 0; i < TALK_TURNS && (got->len == 0 || got->bytes[got->len - 1] != '\n');
	     i++)
		talk_turn(t);
	turns(20);
	has = got->len > 0 && memmem(got->bytes, got->len, part, strlen(part)) != NULL;
	got->len = 0;
	return has;
}

/* ---------------------------------------------------------------- single commands */

Test(redirect, the_first_key_decides_on_every_ring)
{
	static const enum ring_kind kinds[] = {RING_NATIVE, RING_SLOTS | RING_HASH_TAGS};

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		start(kinds[i]);
		for (enum port_role port = PORT_CLUSTER; port <= PORT_REPLICA; port++) {
			struct speaker *s = client_of(0, port);

			TALK(s, "SET %a 1;SET %b 2;SET %a 3;SET %c 4", OK "%B" OK "%C");
			TALK(s, "GET %a;GET %a2;GET %b;GET %a", "$1\r\n3\r\n" NIL "%B$1\r\n3\r\n");
			TALK(s, "GET %c", "%C");
			TALK(s, "MSET %a 5 %b 6;MSET %b 7 %a 8", OK "%B");
			TALK(s, "MGET %a %b %c", "*3\r\n$1\r\n5\r\n$1\r\n6\r\n" NIL);
			TALK(
			    s, "SELECT 3;SET %a 1;SET %b 1;GET %b;GET %a", OK OK "%B%B$1\r\n1\r\n");
			TALK(s, "GET", "-ERR wrong number of arguments for 'get' command\r\n");
		}
		TALK(plain, "GET %b;GET %c", "$1\r\n6\r\n" NIL);
		stop();
	}
}

Test(redirect, one_primary_has_every_slot, .fini = stop)
{
	t = talk_new_on_ring(NODES, 0, RING_SINGLE | RING_HASH_TAGS);
	announce_port(0, FIRST_PORT);
	TALK(client_of(0, PORT_CLUSTER), "SET foo 1;INCR foo", OK ":2\r\n");
	TALK(client_of(1, PORT_CLUSTER), "GET foo", "-MOVED 12182 x:7000\r\n");
}

Test(redirect, a_read_at_a_standby_follows_a_redirected_write, .fini = stop)
{
	struct speaker *s;

	t = talk_new_on_ring(NODES, 0, RING_SINGLE | RING_HASH_TAGS);
	announce_port(0, FIRST_PORT);
	s = client_of(1, PORT_REPLICA);
	TALK(s, "SET foo 1;GET bar;GET foo",
	    "-MOVED 12182 x:7000\r\n" NIL "-MOVED 12182 x:7000\r\n");
	TALK(s, "GET foo", NIL);
}

Test(redirect, a_standalone_server_has_every_slot, .fini = stop)
{
	t = talk_new(0);
	TALK(client_of(0, PORT_CLUSTER), "SET foo 1;INCR bar;GET foo", OK ":1\r\n$1\r\n1\r\n");
}

Test(redirect, a_long_key_goes_by_its_slot, .init = start_slots, .fini = stop)
{
	char text[1024];

	for (unsigned n = 0; n < 20; n++) {
		talk_ask(me, "GET %0300u%s", n, keys[1]);
		HEAR(me, expand(text, "%B"));
		talk_ask(me, "INCR %0300u%s", n, keys[0]);
		HEAR(me, ":1\r\n");
	}
}

Test(redirect, channels_have_no_slot, .init = start_slots, .fini = stop)
{
	TALK(me, "SPUBLISH %b m", ":0\r\n");
	ask(me, "SSUBSCRIBE %b");
	cr_assert(reply_has(me, "ssubscribe"));
}

Test(redirect, it_is_counted_as_a_refusal, .init = start_slots, .fini = stop)
{
	TALK(me, "GET %b;GET %c", "%B%C");
	cr_assert_eq(worker(0)->counters.redirects, 2);
	ask(plain, "INFO errorstats");
	cr_assert(reply_has(plain, "errorstat_MOVED:count=2\r\n"));
	ask(plain, "INFO commandstats");
	cr_assert(
	    reply_has(plain, "cmdstat_get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=2,"));
}

Test(redirect, a_muted_client_gets_no_reply, .init = start_slots, .fini = stop)
{
	TALK(me, "CLIENT REPLY SKIP;SET %b 1;GET %a", NIL);
	TALK(plain, "GET %b", NIL);
}

Test(redirect, a_tracking_client_is_redirected_too, .init = start_slots, .fini = stop)
{
	ask(me, "HELLO 3");
	cr_assert(reply_has(me, "proto"));
	TALK(me, "CLIENT TRACKING ON;GET %b;GET %a", OK "%B_\r\n");
	TALK(plain, "SET %b 1;SET %a 1", OK OK);
	turns(100);
	cr_assert_null(memmem(me->received.bytes, me->received.len, keys[1], strlen(keys[1])));
	cr_assert(reply_has(me, keys[0]));
}

/* ---------------------------------------------------------------- transactions and scripts */

Test(redirect, the_first_key_of_a_multi_decides, .init = start_slots, .fini = stop)
{
	TALK(me, "MULTI;PING;INCR %b;INCR %a;INCR %c;EXEC", OK QUEUED "%B%B%B" ABORT);
	TALK(me, "MULTI;INCR %a;INCR %b;EXEC", OK QUEUED QUEUED "*2\r\n:1\r\n:1\r\n");
	TALK(me, "MULTI;INCR %c;DISCARD;INCR %a", OK "%C" OK ":2\r\n");
}

Test(redirect, exec_follows_a_slot_that_has_moved, .init = start_slots, .fini = stop)
{
	TALK(me, "MULTI;INCR %a", OK QUEUED);
	for (unsigned node = 0; node < NODES; node++)
		take_topology(node, 2, ALL_TO_B);
	turns(50);
	TALK(me, "INCR %a;EXEC", QUEUED "*2\r\n:1\r\n:2\r\n");
	ask(me, "GET %a");
	cr_assert(reply_has(me, " x:7001\r\n"));
}

Test(redirect, a_watch_keeps_its_transaction_here, .init = start_slots, .fini = stop)
{
	TALK(me, "WATCH %b", "%B");
	TALK(me, "WATCH %a;WATCH %b;GET %b", OK OK NIL);
	TALK(plain, "SET %b 1", OK);
	TALK(me, "MULTI;INCR %c;EXEC", OK QUEUED "*-1\r\n");
	TALK(me, "GET %b", "%B");
}

Test(redirect, a_multi_follows_its_redirected_watch, .init = start_slots, .fini = stop)
{
	TALK(me, "WATCH %b;MULTI;INCR %a;EXEC;MULTI;INCR %a;EXEC",
	    "%B" OK "%B" ABORT OK QUEUED "*1\r\n:1\r\n");
}

Test(redirect, a_refusal_of_several_tags_is_no_crossslot, .init = start_slots, .fini = stop)
{
	talk_machine(t, 0)->settings.ungrouped_transactions = false;
	ask(me, "MSET %a 1 %b 1");
	cr_assert(reply_has(me, "-ERR the keys need one hash tag"));
	ask(plain, "MSET %a 1 %b 1");
	cr_assert(reply_has(plain, "-CROSSSLOT the keys need one hash tag"));
}

/* ---------------------------------------------------------------- commands that wait */

static void
on_granted(struct key_wait *wait UNUSED)
{
}

Test(redirect, a_command_that_waits_for_a_lock_stays, .init = start_slots, .fini = stop)
{
	struct store_lock lock = {
	    .note.hash = store_key(worker(0)->store, keys[0], strlen(keys[0])).hash};
	struct key_wait holder = {.claim = {.locks = &lock, .count = 1}, .granted = on_granted};

	cr_assert(key_wait_begin(worker(0), &holder));
	ask(me, "INCR %a");
	for (unsigned node = 0; node < NODES; node++)
		take_topology(node, 2, ALL_TO_B);
	turns(50);
	cr_assert_eq(me->received.len, 0);
	key_wait_end(&holder);
	HEAR(me, ":1\r\n");
	TALK(me, "GET %b", "%B");
}

Test(redirect, a_pause_holds_only_commands_that_stay, .init = start_slots, .fini = stop)
{
	TALK(plain, "CLIENT PAUSE 1000000 WRITE", OK);
	TALK(me, "SET %b 1", "%B");
	ask(me, "SET %a 1");
	for (unsigned node = 0; node < NODES; node++)
		take_topology(node, 2, ALL_TO_B);
	turns(50);
	cr_assert_eq(me->received.len, 0);
	TALK(plain, "CLIENT UNPAUSE", OK);
	HEAR(me, OK);
	TALK(me, "GET %b", "%B");
}

Test(redirect, a_blocked_client_waits_for_any_slot, .init = start_slots, .fini = stop)
{
	TALK(me, "BLPOP %b %a 0", "%B");
	ask(me, "BLPOP %a %b 0");
	turns(50);
	TALK(plain, "LPUSH %b job", ":1\r\n");
	cr_assert(reply_has(me, "job"));
}

/* ---------------------------------------------------------------- the target */

Test(redirect, a_node_without_a_cluster_port_is_no_target, .init = start_slots, .fini = stop)
{
	announce_port(1, 0);
	TALK(me, "SET %b 1;GET %b;GET %c", OK "$1\r\n1\r\n%C");
}

Test(redirect, a_silent_node_is_no_target, .init = start_slots, .fini = stop)
{
	t->ns.nodes[1].stands = true;
	turns(60);
	TALK(me, "GET %b", "%B");
	turns(120);
	ask(me, "INCR %b");
	turns(100);
	cr_assert_eq(me->received.len, 0);
	t->ns.nodes[1].stands = false;
	HEAR(me, ":1\r\n");
	TALK(me, "GET %b", "%B");
}

/* Each of the two maps gives the key to the other node. */
Test(redirect, nodes_of_two_epochs_do_not_redirect, .init = start_slots, .fini = stop)
{
	struct speaker *behind = client_of(1, PORT_CLUSTER);

	take_topology(0, 2, ALL_TO_B);
	ask(me, "INCR %a");
	turns(50);
	ask(behind, "INCR %a");
	turns(50);
	cr_assert(me->received.len == 0 && behind->received.len == 0);
	take_topology(1, 2, ALL_TO_B);
	cr_assert(reply_has(me, ":") && reply_has(behind, ":"));
	TALK(behind, "GET %a", "$1\r\n2\r\n");
	TALK(me, "GET %b", "%B");
	cr_assert_eq(worker(0)->counters.redirects + worker(1)->counters.redirects, 1);
}

Test(redirect, a_node_without_a_lease_does_not_redirect, .init = start_slots, .fini = stop)
{
	worker(0)->cluster->standing = CLUSTER_WAITS;
	worker(0)->cluster->lapsed = link_now(worker(0));
	forward_on_standing(worker(0));
	TALK(me, "INCR %b", ":1\r\n");
	TALK(me, "INCR %a", "-CLUSTERDOWN no node can answer for this key at the moment\r\n");
	TALK(plain, "INCR %a", "-ERR no node can answer for this key at the moment\r\n");
}

/* ---------------------------------------------------------------- order and retries */

Test(redirect, no_command_passes_a_redirected_one, .init = start_slots, .fini = stop)
{
	char text[1024];

	ask_partly(me, "SET %b 1;SET %b 2", 1);
	HEAR(me, expand(text, "%B"));
	for (unsigned node = 0; node < NODES; node++)
		take_topology(node, 2, ALL_TO_A);
	turns(50);
	talk_send(me, SLICE_LITERAL("\n*1\r\n$4\r\nPING\r"));
	HEAR(me, FOLLOW);
	talk_send(me, SLICE_LITERAL("\n"));
	HEAR(me, "+PONG\r\n");
	TALK(me, "GET %b;SET %b 1;SET %b 2;GET %b", NIL OK OK "$1\r\n2\r\n");
}

Test(redirect, a_refused_command_ends_a_pipeline_too, .init = start_slots, .fini = stop)
{
	TALK(me, "SET %b 1;GET", "%B-ERR wrong number of arguments for 'get' command\r\n");
	for (unsigned node = 0; node < NODES; node++)
		take_topology(node, 2, ALL_TO_A);
	turns(50);
	TALK(me, "SET %b 1", OK);
}

Test(redirect, a_write_that_may_be_applied_is_not_repeated, .init = start_slots, .fini = stop)
{
	struct speaker *reader = client_of(0, PORT_CLUSTER);

	announce_port(1, 0);
	t->ns.nodes[1].stands = true;
	ask(me, "INCR %b");
	ask(reader, "EXISTS %b %b2");
	cr_assert(reply_has(me, "-ERR peer b did not answer"));
	cr_assert(reply_has(reader, "-CLUSTERDOWN peer b "));
	turns(1000);
	TALK(me, "INCR %b", "-CLUSTERDOWN peer b cannot be reached\r\n");
}

Test(redirect, loading_says_that_a_write_may_be_applied, .init = start_slots, .fini = stop)
{
	struct speaker *reader = client_of(0, PORT_CLIENT);

	talk_machine(t, 0)->settings.retryable_errors = true;
	t->ns.nodes[1].stands = true;
	ask(plain, "INCR %b");
	ask(reader, "GET %b");
	cr_assert(reply_has(
	    plain, "-LOADING peer b did not answer; the write may have been executed\r\n"));
	cr_assert(!reply_has(reader, "may have been executed"));
}
