/* t/resp/test_tracking.c: CLIENT TRACKING on a standalone server, and between nodes in one thread. */
#include <inttypes.h>

#include "server/resp/session.h"
#include "t/resp/pubsub.h"

#define OK       "+OK\r\n"
#define NIL      "_\r\n"
#define QUEUED   "+QUEUED\r\n"
#define PUSH     ">2\r\n$10\r\ninvalidate\r\n"
#define MESSAGE  "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
#define DROP_ALL PUSH NIL

#define ASK(s, wanted, ...)                                                                        \
	do {                                                                                       \
		talk_ask(s, __VA_ARGS__);                                                          \
		HEAR(s, wanted);                                                                   \
	} while (0)
#define INVALIDATED(s, key)                                                                        \
	do {                                                                                       \
		HEAR(s, PUSH);                                                                     \
		HEAR(s, frame_of('*', key));                                                       \
	} while (0)
#define QUIET(s)                                                                                   \
	do {                                                                                       \
		pass_time((s)->talk, 20);                                                          \
		SAY(s, "PING", "+PONG\r\n");                                                       \
	} while (0)

/* READER is on node 0. In a cluster, node 1 has KEY and OTHER, and WRITER is on node 2. */
static struct talk *t;
static struct speaker *reader, *writer;
static char key[64], other[64];
static unsigned primary;

static void
begin(unsigned nodes, unsigned replicas, const char *options)
{
	t = talk_new_replicated(nodes, replicas);
	primary = nodes > 0;
	reader = talk_client(t, 0);
	writer = talk_client(t, 2 * primary);
	(void)talk_key_of(t, primary, "key", key);
	(void)talk_key_of(t, primary, "other", other);
	talk_ask(reader, "HELLO 3");
	pass_time(t, replicas > 0 ? 2000 : 20);
	reader->received.len = 0;
	ASK(reader, OK, "CLIENT TRACKING ON %s", options);
}

#define EVERYWHERE(name, options)                                                                  \
	static void name(void);                                                                    \
	Test(tracking, name)                                                                       \
	{                                                                                          \
		for (unsigned nodes = 0; nodes <= 3; nodes += 3) {                                 \
			begin(nodes, 0, options);                                                  \
			name();                                                                    \
			talk_free(t);                                                              \
		}                                                                                  \
	}                                                                                          \
	static void name(void)

static const struct client_tracking_stats *
stats(unsigned node)
{
	pass_time(t, 20);
	return &talk_machine(t, node)->server.client_tracking;
}

EVERYWHERE(a_read_is_invalidated_once, "")
{
	struct speaker *memcached = talk_client(t, 0);
	char line[128];

	ASK(reader, "*2\r\n" NIL NIL, "MGET %s %s", key, key);
	cr_assert_eq(stats(primary)->keys, 1);
	ASK(writer, OK, "MSET %s 1 %s 1", key, other);
	ASK(writer, OK, "SET %s 2", key);
	INVALIDATED(reader, key);
	QUIET(reader);
	ASK(reader, ":1\r\n", "STRLEN %s", key);
	talk_send(
	    memcached, slice_of(line, (size_t)snprintf(line, sizeof(line), "delete %s\r\n", key)));
	INVALIDATED(reader, key);
	ASK(reader, NIL, "GET %s", key);
	SAY(reader, "RESET", "+RESET\r\n");
	SAY(reader, "CLIENT GETREDIR", ":-1\r\n");
	cr_assert_eq(stats(primary)->keys + stats(0)->clients, 0);
}

EVERYWHERE(a_transaction_is_not_interrupted, "")
{
	SAY(reader, "MULTI", OK);
	SAY(reader, "SELECT 3", QUEUED);
	SAY(reader, "GET k", QUEUED);
	SAY(reader, "INCR k", QUEUED);
	SAY(reader, "EXEC", "*3\r\n" OK NIL ":1\r\n");
	INVALIDATED(reader, "k");
}

EVERYWHERE(caching_covers_one_command_or_transaction, "OPTIN")
{
	SAY(reader, "CLIENT CACHING YES", OK);
	SAY(reader, "MULTI", OK);
	ASK(reader, QUEUED, "GET %s", key);
	SAY(reader, "EXEC", "*1\r\n" NIL);
	ASK(reader, NIL, "GET %s", other);
	ASK(writer, OK, "MSET %s 1 %s 1", other, key);
	INVALIDATED(reader, key);
	QUIET(reader);
}

EVERYWHERE(noloop_skips_only_own_writes, "NOLOOP")
{
	ASK(reader, NIL, "GET %s", key);
	ASK(reader, OK, "SET %s 1", key);
	ASK(reader, OK, "MSET %s 2 a 1 b 1 c 1", key);
	QUIET(reader);
	ASK(writer, OK, "SET %s 3", key);
	INVALIDATED(reader, key);
}

EVERYWHERE(bcast_reports_its_prefixes, "BCAST PREFIX key NOLOOP")
{
	ASK(writer, OK, "MSET %s 1 %s 1", key, other);
	INVALIDATED(reader, key);
	ASK(reader, OK, "SET %s 2", key);
	QUIET(reader);
	ASK(writer, ":1\r\n", "DEL %s", key);
	INVALIDATED(reader, key);
	SAY(writer, "FLUSHDB", OK);
	HEAR(reader, DROP_ALL);
	talk_hang_up(reader);
	cr_assert_eq(stats(primary)->prefixes, 0);
}

EVERYWHERE(a_flush_is_reported_once, "")
{
	for (unsigned i = 0; i < 2; i++) {
		ASK(reader, NIL, "GET %s", key);
		ASK(writer, OK, "SET %s v", other);
		SAY(writer, "FLUSHALL", OK);
		HEAR(reader, DROP_ALL);
		QUIET(reader);
	}
}

Test(tracking, a_flush_of_nothing_is_reported)
{
	begin(0, 0, "");
	for (unsigned i = 0; i < 3; i++)
		SAY(reader, "FLUSHALL", OK DROP_ALL);
	talk_free(t);
}

EVERYWHERE(keys_expire_in_order, "")
{
	struct store *st = talk_machine(t, primary)->server.store;
	char keys[20][64];

	for (unsigned i = 0; i < 20; i++) {
		const unsigned place = i * 7 % 20;

		(void)talk_key_of(t, primary, (char[]){(char)('a' + i), '\0'}, keys[place]);
		ASK(writer, OK, "SET %s v EX %u", keys[place], place * 10 + 5);
		ASK(reader, ":1\r\n", "EXISTS %s", keys[place]);
	}
	for (unsigned i = 0; i < 20; i++) {
		QUIET(reader);
		store_clock_set(st, store_clock(st) + 10);
		INVALIDATED(reader, keys[i]);
	}
}

EVERYWHERE(a_full_table_invalidates_its_oldest, "")
{
	struct speaker *admin = talk_client(t, primary);

	SAY(admin, "CONFIG SET tracking-table-max-keys 1", OK);
	ASK(reader, "*2\r\n" NIL NIL, "MGET %s %s", key, other);
	INVALIDATED(reader, key);
	cr_assert_eq(stats(primary)->keys, 1);
}

EVERYWHERE(a_blocked_read_is_invalidated_after_its_reply, "")
{
	talk_ask(reader, "XREAD BLOCK 0 STREAMS s 0");
	pass_time(t, 20);
	SAY(writer, "XADD s 1-1 f v", "$3\r\n1-1\r\n");
	HEAR(reader, "%1\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n");
	INVALIDATED(reader, "s");
}

EVERYWHERE(a_client_that_does_not_read_is_closed, "BCAST")
{
	struct conn *c = reader->c;

	talk_machine(t, 0)->settings.subscriber_buffer = 64 << 10;
	reader->c = NULL;
	for (unsigned i = 0; i < 20; i++)
		ASK(writer, OK, "SET %04000u v", i);
	cr_assert_eq(stats(0)->closed_slow, 1);
	reader->c = c;
	cr_assert(talk_is_closed(reader));
}

static struct speaker *
redirect(void)
{
	struct speaker *s = subscriber_of(t, 2 * primary, "subscribe", "__redis__:invalidate");

	ASK(reader, OK, "CLIENT TRACKING ON REDIRECT %" PRIu64, s->c->session->id);
	return s;
}

EVERYWHERE(invalidations_are_redirected, "")
{
	struct speaker *recipient = redirect();
	const uint64_t id = recipient->c->session->id;

	ASK(reader, "*2\r\n" NIL NIL, "MGET %s %s", key, other);
	ASK(writer, OK, "SET %s 1", key);
	HEAR(recipient, MESSAGE);
	HEAR(recipient, frame_of('*', key));
	talk_hang_up(recipient);
	ASK(reader, "-ERR The client ID you want redirect to does not exist\r\n",
	    "CLIENT TRACKING ON REDIRECT %" PRIu64, id);
	ASK(writer, OK, "SET %s 1", other);
	HEAR(reader, ">2\r\n$21\r\ntracking-redir-broken\r\n");
}

Test(tracking, a_recipient_notices_a_silent_node)
{
	struct speaker *recipient;

	begin(3, 0, "");
	recipient = redirect();
	pass_time(t, 1000);
	HEAR_NOTHING(recipient);
	t->ns.nodes[0].stands = true;
	pass_time(t, 600);
	cr_assert_gt(recipient->received.len, 0);
	HEAR(recipient, MESSAGE "$-1\r\n");
	talk_free(t);
}

Test(tracking, an_invalidation_waits_for_earlier_replies)
{
	begin(3, 0, "");
	t->ns.nodes[1].stands = true;
	talk_ask(reader, "MGET %s %s", key, talk_key_of(t, 2, "k", other));
	pass_time(t, 10);
	ASK(writer, OK, "SET %s 1", other);
	pass_time(t, 10);
	t->ns.nodes[1].stands = false;
	HEAR(reader, "*2\r\n" NIL NIL);
	INVALIDATED(reader, other);
	talk_free(t);
}

Test(tracking, a_new_link_restores_the_prefixes)
{
	begin(3, 0, "BCAST");
	cut_link(t, 0, 1);
	HEAR(reader, DROP_ALL);
	nodes_link(&t->ns, 0, 1);
	HEAR(reader, DROP_ALL DROP_ALL);
	ASK(writer, OK, "SET %s 1", key);
	INVALIDATED(reader, key);
	talk_free(t);
}

Test(tracking, nothing_of_a_silent_primary_is_kept)
{
	begin(3, 1, "");
	ASK(reader, NIL, "GET %s", key);
	t->ns.nodes[1].stands = true;
	pass_time(t, 250);
	cr_assert_gt(reader->received.len, 0);
	HEAR(reader, DROP_ALL);
	ASK(reader, NIL, "GET %s", key);
	INVALIDATED(reader, key);
	talk_free(t);
}

Test(tracking, a_primary_without_a_lease_keeps_no_interest)
{
	begin(3, 0, "");
	ASK(reader, NIL, "GET %s", key);
	node_worker(&t->ns, 1)->cluster->standing = CLUSTER_WAITS;
	HEAR(reader, DROP_ALL);
	talk_free(t);
}

Test(tracking, a_starting_primary_keeps_no_interest)
{
	begin(3, 1, "");
	t->ns.nodes[1].cluster.settled = false;
	pass_time(t, 5);
	ASK(reader, NIL, "GET %s", key);
	INVALIDATED(reader, key);
	talk_free(t);
}

/* A shared read would run ahead of the write, and the interest behind it. */
Test(tracking, a_tracked_read_is_not_shared)
{
	struct speaker *first, *second;

	begin(3, 0, "");
	first = talk_client(t, 0);
	second = talk_client(t, 0);
	talk_ask(first, "HELLO 3");
	pass_time(t, 5);
	talk_ask(first, "STRLEN %s", key);
	talk_ask(second, "SET %s v", key);
	ASK(reader, ":1\r\n", "STRLEN %s", key);
	talk_free(t);
}
