/* t/resp/test_further_keys.c: a script that has written reaches an undeclared key which changes its
 * primary. Node A has the client. The next topology gives A some keys of B and C. */
#include "t/resp/dialogue.h"

#include "base/log.h"
#include "server/txn/impl.h"

#ifdef HAVE_LUA
#define INCR_ALL    "EVAL \"for _, k in ipairs(ARGV) do redis.call('incr', k) end return #ARGV\" 0 "
#define INTERRUPTED "-ERR interrupted, and any of the writes may have been applied"
#define NIL         "$-1\r\n"
#define ONE         "$1\r\n1\r\n"

enum { A, B, C, NODES };

static struct talk *t;
static struct speaker *me, *other;
static char stays[NODES][64], moves[NODES][64]; /* by their first primary */

static struct topology *
next_topology(void)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = 2};
	struct topology *next;

	cr_assert_eq(
	    topology_parse(&next, &options, SLICE_LITERAL("a=x:1*2,b=x:2,c=x:3")), TOPOLOGY_OK);
	return next;
}

static unsigned
primary_of(const struct topology *topology, const char *key)
{
	uint16_t primary;

	cr_assert_eq(
	    topology_holders(topology, topology_point(topology, slice_of_string(key)), &primary, 1),
	    1);
	return primary;
}

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static void
start(void)
{
	struct topology *next = next_topology();

	log_set_level(LOG_LEVEL_ERROR);
	t = talk_new(NODES);
	for (unsigned i = 0; i < NODES; i++) {
		talk_machine(t, i)->settings.scripts = true;
		talk_machine(t, i)->settings.script_timeout = 600000;
	}
	for (unsigned i = 0; i < 100; i++) {
		char key[64];
		unsigned node;

		(void)snprintf(key, sizeof(key), "key%u", i);
		node = primary_of(node_worker(&t->ns, A)->cluster->topology, key);
		(void)stpcpy(primary_of(next, key) == node ? stays[node] : moves[node], key);
	}
	cr_assert_eq(primary_of(next, TXN_GUARD_NAME "{}"), B);
	topology_free(&next);
	me = talk_client(t, A);
	other = talk_client(t, A);
}

static void
stop(void)
{
	turns(30);
	for (unsigned i = 0; i < NODES; i++)
		cr_assert_not(txn_is_busy(node_worker(&t->ns, i)), "node %u has locks left", i);
	talk_free(t);
}

static void
take_next(unsigned node)
{
	node_take(&t->ns, node, next_topology());
}

/* The script writes FIRST, and then wants a key that C no longer has, and A does not have yet. */
static void
start_waiting(const char *first)
{
	const struct txn *txn = NULL;

	take_next(C);
	talk_ask(me, INCR_ALL "%s %s %s", first, moves[C], stays[A]);
	for (unsigned i = 0; txn == NULL || txn->times.further_until == 0; i++) {
		cr_assert(i < TALK_TURNS && me->received.len == 0, "the script does not wait: %.*s",
		    (int)me->received.len, me->received.bytes);
		turns(1);
		txn = TAILQ_FIRST(&node_worker(&t->ns, A)->cluster->txn->txns);
	}
}

static void
expect_values(const char *first, const char *of_first, const char *of_others)
{
	turns(100);
	talk_ask(other, "MGET %s %s %s", first, moves[C], stays[A]);
	HEAR(other, "*3\r\n");
	HEAR(other, of_first);
	HEAR(other, of_others);
	HEAR(other, of_others);
}

TestSuite(further_keys, .timeout = 120);

/* C has a branch of the script, which must keep its lock, or has none yet. The guard is on B. */
Test(further_keys, a_script_waits_for_the_next_primary_and_keeps_its_locks)
{
	for (unsigned node = B; node <= C; node++) {
		start();
		start_waiting(stays[node]);
		talk_ask(other, "GET %s", stays[node]);
		turns(200);
		cr_assert(me->received.len == 0 && other->received.len == 0);
		take_next(A);
		take_next(B);
		HEAR(me, ":3\r\n");
		HEAR(other, ONE);
		expect_values(stays[node], ONE, ONE);
		stop();
	}
}

Test(further_keys, a_waiting_script_outlives_its_client)
{
	start();
	start_waiting(stays[B]);
	talk_hang_up(me);
	take_next(A);
	take_next(B);
	expect_values(stays[B], ONE, ONE);
	stop();
}

Test(further_keys, the_wait_has_a_limit)
{
	start();
	start_waiting(stays[B]);
	HEAR(me, INTERRUPTED);
	take_next(A);
	take_next(B);
	expect_values(stays[B], ONE, NIL);
	stop();
}

/* As after a failover, the next primary of the first key lacks its write. */
Test(further_keys, a_script_that_has_lost_a_key_writes_no_other)
{
	start();
	start_waiting(moves[B]);
	take_next(A);
	HEAR(me, INTERRUPTED);
	take_next(B);
	expect_values(moves[B], NIL, NIL);
	stop();
}

static enum txn_drain
drain(unsigned node)
{
	char name[TXN_NAME_MAX];

	return txn_drain(node_worker(&t->ns, node), TXN_DRAIN_MS, name);
}

/* B has only the guard, and C does not answer. A script that only reads can start again. */
Test(further_keys, the_guard_of_a_script_that_writes_does_not_move)
{
	for (unsigned writes = 0; writes <= 1; writes++) {
		start();
		t->ns.nodes[C].stands = true;
		talk_ask(me,
		    "%s \"for _, k in ipairs(ARGV) do redis.call('%s', k) end return 1\" 0 %s %s",
		    writes ? "EVAL" : "EVAL_RO", writes ? "incr" : "get", stays[A], stays[C]);
		turns(30);
		cr_assert_eq(drain(B), TXN_DRAIN_WAITS);
		turns(TXN_DRAIN_MS + 10);
		cr_assert_eq(drain(B), writes ? TXN_DRAIN_BLOCKED : TXN_DRAIN_DONE);
		t->ns.nodes[C].stands = false;
		HEAR(me, ":1\r\n");
		stop();
	}
}

Test(further_keys, a_drain_holds_new_scripts_back_on_all_nodes)
{
	start();
	txn_drain_announce(node_worker(&t->ns, B));
	cr_assert_eq(drain(B), TXN_DRAIN_DONE);
	turns(10);
	cr_assert_eq(t->ns.nodes[C].cluster.wide_held_until, 0);
	talk_ask(me, INCR_ALL "%s %s", stays[A], stays[B]);
	HEAR(me, ":2\r\n");
	txn_drain_announce(node_worker(&t->ns, B));
	cr_assert_eq(drain(B), TXN_DRAIN_WAITS);
	turns(TXN_DRAIN_MS / 2);
	cr_assert_eq(drain(B), TXN_DRAIN_DONE);
	for (unsigned i = 0; i < NODES; i++) {
		cr_assert_neq(t->ns.nodes[i].cluster.wide_held_until, 0);
		t->ns.nodes[i].cluster.wide_held_until = UINT64_MAX;
	}
	talk_ask(me, INCR_ALL "%s", stays[C]);
	talk_ask(other, "MSET %s 1 %s 1", stays[A], stays[B]);
	HEAR(other, "+OK\r\n");
	turns(100);
	cr_assert_eq(me->received.len, 0);
	for (unsigned i = 0; i < NODES; i++)
		t->ns.nodes[i].cluster.wide_held_until = 0;
	HEAR(me, ":1\r\n");
	stop();
}
#endif
