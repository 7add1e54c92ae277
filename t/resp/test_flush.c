/* t/resp/test_flush.c: FLUSHDB, FLUSHALL and flush_prefix, on one server and across nodes. */
#include "server/core/region_hooks.h"
#include "slab/flush.h"
#include "t/resp/dialogue.h"

#define OK  "+OK\r\n"
#define NIL "$-1\r\n"
#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"

static struct store *
store_of(struct talk *t, unsigned node)
{
	return talk_machine(t, node)->worker->store;
}

static void
put(struct store *st, const char *name)
{
	const struct store_key key = store_key(st, name, strlen(name));

	ASSERT(store_set(st, &key, &(struct store_head){.size = 3}, "old") == STORE_OK);
}

static bool
holds(struct talk *t, unsigned node, const char *name)
{
	const struct store_key key = store_key(store_of(t, node), name, strlen(name));
	struct store_entry entry;

	store_enter(store_of(t, node), &key, &entry);
	store_leave(&entry);
	return entry.found;
}

/* With replicas and dead items. */
static uint64_t
items_of(struct talk *t)
{
	uint64_t items = 0;
	struct store_stats stats;

	for (unsigned i = 0; i == 0 || i < t->ns.count; i++) {
		store_stats(store_of(t, i), &stats);
		items += stats.items;
	}
	return items;
}

/* Lets time pass, in which the maintenance threads work too. */
static void
pass(struct talk *t, unsigned milliseconds)
{
	for (unsigned i = 0; i < milliseconds; i += 20)
		nodes_turn(&t->ns, 20);
	for (unsigned i = 0; i < t->ns.count; i++)
		store_sweep_all(store_of(t, i));
}

static void
say_text(struct speaker *s, const char *line, const char *wanted)
{
	talk_send(s, slice_of_string(line));
	HEAR(s, wanted);
}

static void
flushes_only_the_prefix(unsigned nodes)
{
	struct talk *t = talk_new_replicated(nodes, nodes > 0);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, nodes / 2);

	SAY(s, "MSET a old a: old a:1 old a*1 old ab old \"a:\\x00\" old", OK);
	talk_ask(s, "SET a:%0900d old", 0);
	HEAR(s, OK);
	SAY(s, "SELECT 3", OK);
	SAY(s, "MSET a:1 old b old", OK);
	say_text(other, "flush_prefix a:\r\n", "OK\r\n");
	SAY(s, "MGET a:1 b", "*2\r\n" OLD OLD);
	SAY(s, "FLUSH_PREFIX a", OK);
	SAY(s, "MGET a:1 b", "*2\r\n" NIL OLD);
	SAY(s, "SELECT 0", OK);
	SAY(s, "FLUSH_PREFIX a*", OK);
	SAY(s, "MGET a a: a:1 a*1 ab \"a:\\x00\"", "*6\r\n" OLD NIL NIL NIL OLD NIL);
	talk_ask(s, "GET a:%0900d", 0);
	HEAR(s, NIL);
	say_text(other, "flush_prefix ab noreply\r\nget ab\r\nadd ab 0 0 3\r\nnew\r\n",
	    "END\r\nSTORED\r\n");
	SAY(s, "GET ab", NEW);
	talk_free(t);
}

Test(flush, takes_only_the_prefix_of_the_database)
{
	flushes_only_the_prefix(0);
	flushes_only_the_prefix(3);
}

static void
flushes_in_a_row(unsigned nodes)
{
	static const char *const flushes[] = {"FLUSHDB", "flushdb async", "FLUSHALL SYNC"};
	struct talk *t = talk_new_replicated(nodes, nodes > 0);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, nodes / 2);

	for (unsigned i = 0; i < 24; i++) {
		talk_ask(s, "SELECT %u", i % 2 * 15);
		talk_ask(other, "SELECT %u", i % 2 * 15);
		talk_ask(s, "MSET a old b old c old d old e old f old");
		talk_ask(s, "%s", flushes[i % 3]);
		HEAR(s, OK OK OK);
		talk_ask(other, "SET a new");
		HEAR(other, OK OK);
		SAY(other, "DBSIZE", ":1\r\n");
		SAY(s, "MGET a b", "*2\r\n" NEW NIL);
	}
	for (unsigned i = 0; i == 0 || i < nodes; i++)
		cr_assert_leq(store_flush_stats(store_of(t, i)).marks, 2);
	talk_free(t);
}

Test(flush, is_exact_many_times_in_a_row)
{
	flushes_in_a_row(0);
	flushes_in_a_row(3);
}

/* Each store needs several slices of the sweep. */
static void
waits_for_the_sweep(unsigned nodes, const char *command, unsigned full_node)
{
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0);
	char name[16];

	for (unsigned i = 0; i < 5000; i++) {
		(void)snprintf(name, sizeof(name), "k%u", i);
		put(store_of(t, full_node), name);
	}
	talk_ask(s, "%s", command);
	talk_ask(s, "PING");
	HEAR(s, OK "+PONG\r\n");
	cr_assert_eq(items_of(t), 0, "%s on %u nodes", command, nodes);
	talk_free(t);
}

Test(flush, replies_after_the_sweep)
{
	waits_for_the_sweep(0, "FLUSHDB", 0);
	waits_for_the_sweep(1, "FLUSHALL", 0);
	waits_for_the_sweep(2, "FLUSHDB", 0);
	waits_for_the_sweep(2, "FLUSHALL", 1);
}

static void
is_noticed_by_watch(unsigned nodes)
{
	static const char *const flushes[] = {"FLUSHDB", "FLUSHALL", "FLUSH_PREFIX k"};
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, 0);
	char key[64];

	for (unsigned i = 0; i < 6; i++) {
		const bool exists = i % 2 == 0;

		talk_ask(
		    s, exists ? "SET %s old" : "WATCH %s", talk_key_of(t, nodes / 2, "k", key));
		talk_ask(s, "WATCH %s", key);
		HEAR(s, OK OK);
		SAY(other, flushes[i / 2], OK);
		SAY(s, "MULTI", OK);
		SAY(s, "EXEC", exists ? "*-1\r\n" : "*0\r\n");
	}
	talk_free(t);
}

Test(flush, aborts_a_watch_of_a_key_that_existed)
{
	is_noticed_by_watch(0);
	is_noticed_by_watch(3);
}

static void
keeps_its_place(unsigned nodes)
{
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0);

	SAY(s, "MULTI", OK);
	SAY(s, "MSET a old b old c old d old", "+QUEUED\r\n");
	SAY(s, "FLUSHDB", "+QUEUED\r\n");
	SAY(s, "SET a new", "+QUEUED\r\n");
	SAY(s, "EXEC", "*3\r\n" OK OK OK);
	SAY(s, "MGET a b c d", "*4\r\n" NEW NIL NIL NIL);
	talk_free(t);
}

Test(flush, keeps_its_place_in_a_transaction)
{
	keeps_its_place(0);
	keeps_its_place(3);
}

Test(flush, refuses_bad_arguments)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0), *text = talk_client(t, 0);
	const char *bad = "CLIENT_ERROR expected one prefix of 1 to 200 bytes\r\n";
	char line[256];

	SAY(s, "SET k old", OK);
	SAY(s, "FLUSHDB NOW", "-ERR syntax error\r\n");
	SAY(s, "FLUSHALL SYNC ASYNC", "-ERR syntax error\r\n");
	SAY(s, "FLUSH_PREFIX \"\"", "-ERR the prefix must be 1 to 200 bytes long\r\n");
	talk_ask(s, "FLUSH_PREFIX %0201d", 0);
	talk_ask(s, "FLUSH_PREFIX %0200d", 0);
	HEAR(s, "-ERR the prefix must be 1 to 200 bytes long\r\n" OK);
	SAY(s, "SWAPDB 0 1",
	    "-ERR SWAPDB is not supported: a key's database is part of its name\r\n");
	say_text(text, "flush_prefix\r\n", bad);
	say_text(text, "flush_prefix k l\r\n", bad);
	(void)snprintf(line, sizeof(line), "flush_prefix %0201d\r\n", 0);
	say_text(text, line, bad);
	say_text(text, "flush_prefix noreply\r\n", "OK\r\n");
	talk_machine(t, 0)->server.settings->flush_enabled = false;
	SAY(s, "FLUSHDB", "-ERR flushing is disabled on this server (-F)\r\n");
	say_text(text, "flush_prefix k\r\n", "CLIENT_ERROR flush_prefix not allowed\r\n");
	SAY(s, "GET k", OLD);
	talk_free(t);
}

Test(flush, is_refused_with_too_many_marks)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	char prefix[16];

	SAY(s, "SET k old", OK);
	for (unsigned i = 0; i < STORE_FLUSH_MARKS_MAX; i++) {
		const struct store_flush_mark mark = {
		    1, 0, slice_of(prefix, (size_t)snprintf(prefix, sizeof(prefix), "%u", i))};

		(void)store_flush_prefix(store_of(t, 0), &mark, STORE_FROM_CLIENT);
	}
	SAY(s, "FLUSH_PREFIX 7", OK);
	SAY(s, "FLUSH_PREFIX k",
	    "-ERR cannot flush: 65536 prefix flushes are pending; try again later, and start or "
	    "drain any node that is down\r\n");
	SAY(s, "GET k", OLD);
	cr_assert(store_has_room_for_mark(store_of(t, 0), 0, SLICE_LITERAL("")), "for FLUSHDB");
	store_sweep_all(store_of(t, 0));
	SAY(s, "FLUSH_PREFIX k", OK);
	SAY(s, "GET k", NIL);
	talk_free(t);
}

/* ---------------------------------------------------------------- faults */

Test(flush, is_refused_beside_an_old_node)
{
	struct talk *t = calloc(1, sizeof(*t));
	struct speaker *s;

	t->ns.version = FRAME_VERSION_WARM;
	nodes_init(&t->ns, 2, (struct random_state){1});
	for (unsigned i = 0; i < 2; i++)
		cr_assert(resp_init(&talk_machine(t, i)->server));
	pass(t, 200);
	put(store_of(t, 0), "k");
	s = talk_client(t, 0);
	say_text(s, "flush_prefix k\r\n", "SERVER_ERROR node ");
	cr_assert(holds(t, 0, "k"));
	talk_free(t);
}

Test(flush, reaches_a_node_that_was_away_and_then_drops_the_mark)
{
	struct talk *t = talk_new_replicated(3, 1);
	struct speaker *s = talk_client(t, 0);
	char key[64];

	talk_ask(s, "SET %s old", talk_key_of(t, 2, "k", key));
	HEAR(s, OK);
	pass(t, 200);
	t->ns.nodes[2].stands = true;
	pass(t, 5000);
	SAY(s, "FLUSH_PREFIX k", OK);
	pass(t, 25000);
	cr_assert(holds(t, 2, key) && items_of(t) == 1);
	cr_assert_eq(store_flush_stats(store_of(t, 1)).marks, 1);
	t->ns.nodes[2].stands = false;
	pass(t, 100);
	/* No tick comes, and node 2 has only its outgoing link: the marks must come first on it. */
	nodes_link(&t->ns, 2, 1);
	for (unsigned i = 0; i < 50; i++)
		nodes_turn(&t->ns, 0);
	cr_assert(!holds(t, 2, key));
	nodes_link(&t->ns, 2, 0);
	nodes_link(&t->ns, 0, 2);
	nodes_link(&t->ns, 1, 2);
	pass(t, 25000);
	for (unsigned i = 0; i < 3; i++)
		cr_assert_eq(store_flush_stats(store_of(t, i)).marks, 0, "node %u", i);
	talk_free(t);
}

/* The node that took the command may have been partitioned from some of the others. */
Test(flush, is_passed_on_by_any_node_that_knows_it)
{
	struct talk *t = talk_new(3);
	char key[64];

	pass(t, 200);
	put(store_of(t, 2), talk_key_of(t, 2, "k", key));
	(void)store_flush_prefix(store_of(t, 1),
	    &(struct store_flush_mark){store_seqno(store_of(t, 2)), 0, SLICE_LITERAL("k")},
	    STORE_FROM_PEER);
	pass(t, 200);
	cr_assert(!holds(t, 2, key));
	talk_free(t);
}

/* The flush comes after a growing number of turns of the RENAME. */
Test(flush, is_not_undone_by_a_rename_in_flight)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);
	char from[64], to[64];

	talk_key_of(t, 1, "k", from);
	talk_key_of(t, 2, "k", to);
	for (unsigned turns = 0; turns < 30; turns++) {
		struct store_flush_mark mark = {.prefix = SLICE_LITERAL("k")};

		talk_ask(s, "SET %s old", from);
		HEAR(s, OK);
		talk_ask(s, "RENAME %s %s", from, to);
		for (unsigned i = 0; i < turns; i++)
			talk_turn(t);
		for (unsigned i = 0; i < 3; i++)
			raise_relaxed(&mark.seqno, store_seqno(store_of(t, i)) + 1);
		for (unsigned i = 0; i < 3; i++)
			(void)store_flush_prefix(store_of(t, i), &mark, STORE_FROM_PEER);
		for (unsigned i = 0; i < 100; i++)
			talk_turn(t);
		cr_assert(s->received.len > 0 && !holds(t, 2, to), "%u turns", turns);
		s->received.len = 0;
	}
	talk_free(t);
}

/* The flush reaches the target's primary first, which passes it on. */
Test(flush, is_not_outrun_by_a_rename)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);
	char from[64], to[64];

	talk_key_of(t, 0, "k-from", from);
	talk_key_of(t, 2, "k-to", to);
	for (unsigned turns = 0; turns < 20; turns++) {
		struct store_flush_mark mark = {.prefix = SLICE_LITERAL("k")};

		talk_ask(s, "SET %s old", from);
		HEAR(s, OK);
		talk_ask(s, "RENAME %s %s", from, to);
		for (unsigned i = 0; i < turns; i++)
			talk_turn(t);
		for (unsigned i = 0; i < 3; i++)
			raise_relaxed(&mark.seqno, store_seqno(store_of(t, i)) + 1);
		(void)store_flush_prefix(store_of(t, 2), &mark, STORE_FROM_PEER);
		for (unsigned i = 0; i < 100; i++)
			talk_turn(t);
		cr_assert(s->received.len > 0 && !holds(t, 2, to), "%u turns", turns);
		s->received.len = 0;
	}
	talk_ask(s, "SET %s kept", from);
	HEAR(s, OK);
	SAY(s, "FLUSH_PREFIX k-to", OK);
	talk_ask(s, "RENAME %s %s", from, to);
	HEAR(s, OK);
	cr_assert(holds(t, 2, to));
	talk_free(t);
}

/* Each increment comes before or after the flush, so the counter must start again. */
Test(flush, is_not_survived_by_a_busy_counter)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0), *counter = talk_client(t, 2);
	char key[64];

	talk_ask(s, "SET %s 1000000", talk_key_of(t, 2, "k", key));
	HEAR(s, OK);
	talk_ask(s, "FLUSH_PREFIX k");
	for (unsigned i = 0; s->received.len == 0 && i < 1000; i++) {
		for (unsigned n = 0; n < 10; n++)
			talk_ask(counter, "INCR %s", key);
		talk_turn(t);
	}
	HEAR(s, OK);
	talk_ask(s, "GETRANGE %s 6 6", key);
	HEAR(s, "$0\r\n\r\n");
	talk_free(t);
}

/* The other node's mark would remove the writes that follow the flush, whose versions are late. */
Test(flush, does_not_end_on_a_node_in_an_earlier_epoch)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);
	struct cluster_worker *cw = talk_machine(t, 0)->worker->cluster;
	const uint64_t next = (topology_epoch(cw->topology) + 1) << TOPOLOGY_EPOCH_SHIFT;

	SAY(s, "FLUSH_PREFIX k", OK);
	store_version_stride(store_of(t, 0), 8, 0, next);
	store_version_late(store_of(t, 0), next - 4096);
	for (unsigned i = 0; i < 3; i++)
		store_seqno_raise(store_of(t, i), next + 1);
	talk_ask(s, "FLUSH_PREFIX k");
	for (unsigned i = 0; i < 20; i++) {
		cw->votes = true;
		talk_turn(t);
	}
	cr_assert(s->received.len == 0);
	talk_free(t);
}

static void
take_list(struct talk *t, unsigned node, uint64_t epoch, const char *list)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = epoch};
	struct topology *next;

	cr_assert_eq(topology_parse(&next, &options, slice_of_string(list)), TOPOLOGY_OK);
	node_take(&t->ns, node, next);
}

Test(flush, asks_a_node_that_has_joined_since_it_began)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);

	talk_machine(t, 0)->settings.minority = MINORITY_REFUSE;
	put(store_of(t, 2), "k");
	take_list(t, 0, 2, "a=x:1,b=x:2");
	t->ns.nodes[1].stands = true;
	talk_ask(s, "FLUSHALL");
	pass(t, 40);
	for (unsigned i = 0; i < 3; i++)
		take_list(t, i, 3, "a=x:1,b=x:2,c=x:3");
	nodes_link(&t->ns, 0, 2);
	t->ns.nodes[1].stands = false;
	HEAR(s, OK);
	cr_assert_not(holds(t, 2, "k"));
	talk_free(t);
}

static unsigned missed_flushes;

static void
count_missed(
    struct region *r UNUSED, const struct store_flush_mark *mark UNUSED, enum flush_step step)
{
	missed_flushes += step == FLUSH_STEP_MISSED;
}

/* The rounds take the link of the client's worker, and the receipt comes on that of worker 0. So a receipt
 * does not show that the node has put the flush into its region log. */
Test(flush, counts_as_missed_on_a_new_link_to_a_drained_node)
{
	static const struct region_hooks hooks = {.flush = count_missed};
	struct talk *t = talk_new_replicated(3, 1);
	struct speaker *s = talk_client(t, 0);
	struct server *drained = &talk_machine(t, 2)->server;

	for (unsigned i = 0; i < 3; i++) {
		talk_machine(t, i)->settings.region = strdup("east");
		take_list(t, i, 2, "a=x:1,b=x:2,c=x:3~");
	}
	talk_ask(s, "FLUSH_PREFIX k");
	pass(t, 400);
	HEAR(s, OK);
	link_break(link_to(node_worker(&t->ns, 0), 2), "a test");
	pass(t, 40);
	drained->region = (struct region *)(void *)t;
	drained->region_hooks = &hooks;
	nodes_link(&t->ns, 0, 2);
	for (unsigned i = 0; i < 50; i++)
		nodes_turn(&t->ns, 0);
	drained->region = NULL;
	cr_assert_gt(missed_flushes, 0);
	talk_free(t);
}
