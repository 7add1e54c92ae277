/* t/resp/test_pubsub.c: channels and patterns, on one server and between nodes. */
#include "server/push/subscriber.h"
#include "t/resp/pubsub.h"

/* Runs STORY with a subscriber's and a publisher's node, on a standalone server and in a cluster. */
static void
tell_twice(void (*story)(struct talk *t, unsigned here, unsigned there))
{
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		struct talk *t = talk_new(nodes);

		story(t, 0, nodes > 0 ? 2 : 0);
		talk_free(t);
	}
}

static void
three_namespaces(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = subscriber_of(t, here, "subscribe", "news"), *p = talk_client(t, there);

	SAY(s, "SUBSCRIBE news", array_of("subscribe news #1"));
	SAY(s, "PSUBSCRIBE n[ae]*", array_of("psubscribe n[ae]* #2"));
	SAY(s, "SSUBSCRIBE news", array_of("ssubscribe news #1"));
	SAY(p, "PUBLISH news one", ":2\r\n");
	HEAR(s, array_of("message news one"));
	HEAR(s, array_of("pmessage n[ae]* news one"));
	SAY(p, "SPUBLISH news two", ":1\r\n");
	HEAR(s, array_of("smessage news two"));
	SAY(p, "PUBLISH other three", ":0\r\n");
	SAY(s, "UNSUBSCRIBE", array_of("unsubscribe news #1"));
	SAY(s, "UNSUBSCRIBE", array_of("unsubscribe _ #1"));
	SAY(s, "PUNSUBSCRIBE x n[ae]*", array_of("punsubscribe x #1"));
	HEAR(s, array_of("punsubscribe n[ae]* #0"));
	SAY(p, "PUBLISH news four", ":0\r\n");
	SAY(s, "GET k",
	    "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
	    "QUIT / RESET are allowed in this context\r\n");
	SAY(s, "SUNSUBSCRIBE", array_of("sunsubscribe news #0"));
	SAY(s, "GET k", "$-1\r\n");
}

Test(pubsub, channels_patterns_and_shard_channels)
{
	tell_twice(three_namespaces);
}

static void
counts(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *a = subscriber_of(t, here, "subscribe", "news");
	struct speaker *b = subscriber_of(t, there, "subscribe", "news"),
		       *p = talk_client(t, there);

	(void)subscriber_of(t, here, "psubscribe", "x*");
	(void)subscriber_of(t, there, "psubscribe", "x*");
	(void)subscriber_of(t, here, "ssubscribe", "shard");
	SAY(p, "PUBSUB NUMSUB news shard", array_of("news #2 shard #0"));
	SAY(p, "PUBSUB SHARDNUMSUB news shard", array_of("news #0 shard #1"));
	SAY(p, "PUBSUB NUMPAT", ":1\r\n");
	SAY(p, "PUBSUB CHANNELS", array_of("news"));
	SAY(p, "PUBSUB CHANNELS x*", "*0\r\n");
	SAY(p, "PUBSUB SHARDCHANNELS s*", array_of("shard"));
	SAY(b, "RESET", "+RESET\r\n");
	talk_hang_up(a);
	pass_time(t, 20);
	SAY(p, "PUBSUB NUMSUB news", array_of("news #0"));
	SAY(p, "PUBSUB CHANNELS", "*0\r\n");
}

Test(pubsub, counts_cover_all_nodes)
{
	tell_twice(counts);
}

static struct speaker *
resp3_client(struct talk *t, unsigned node)
{
	struct speaker *s = talk_client(t, node);

	talk_ask(s, "HELLO 3");
	talk_turn(t);
	s->received.len = 0;
	return s;
}

static void
pushes(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = resp3_client(t, here), *p = talk_client(t, there);

	SAY(s, "UNSUBSCRIBE", ">3\r\n$11\r\nunsubscribe\r\n_\r\n:0\r\n");
	SAY(s, "SUBSCRIBE c", frame_of('>', "subscribe c #1"));
	SAY(s, "PUBLISH c own", ":1\r\n");
	HEAR(s, frame_of('>', "message c own"));
	SAY(s, "PING", "+PONG\r\n");

	/* The message waits for the end of a reply that takes several turns. */
	talk_ask(s, "PUBSUB CHANNELS");
	cr_assert_eq(s->c->state, CONN_REPORT);
	talk_ask(here == there ? p : talk_client(t, here), "PUBLISH c late");
	HEAR(s, array_of("c"));
	HEAR(s, frame_of('>', "message c late"));
}

Test(pubsub, resp3_pushes_between_replies)
{
	tell_twice(pushes);
}

Test(pubsub, client_reply_off_mutes_no_message)
{
	struct talk *t = talk_new(0);
	struct speaker *s = resp3_client(t, 0);

	talk_ask(s, "CLIENT REPLY OFF");
	SAY(s, "SUBSCRIBE c", frame_of('>', "subscribe c #1"));
	SAY(s, "PUBLISH c m", frame_of('>', "message c m"));
	talk_ask(s, "MULTI");
	talk_ask(s, "UNSUBSCRIBE c");
	talk_ask(s, "DISCARD");
	SAY(s, "CLIENT REPLY ON", "+OK\r\n");
	talk_free(t);
}

static void
publish_bytes(struct speaker *p, const char *channel, const char *payload, size_t size)
{
	const struct slice argv[] = {
	    SLICE_LITERAL("PUBLISH"), slice_of_string(channel), slice_of(payload, size)};

	talk_send_words(p, argv, 3);
}

static void
pipeline(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = subscriber_of(t, here, "subscribe", "c"), *p = talk_client(t, there);
	char *large = calloc(1, PUSH_PAYLOAD_MAX + 1);

	for (size_t i = 0; i <= PUSH_PAYLOAD_MAX; i += 251)
		large[i] = (char)i;
	for (unsigned i = 0; i < 600; i++)
		talk_ask(p, "PUBLISH c %u", i);
	publish_bytes(p, "c", large, PUSH_PAYLOAD_MAX);
	publish_bytes(p, "c", large, PUSH_PAYLOAD_MAX + 1);
	for (unsigned i = 0; i < 600; i++) {
		HEAR(s, array_of("message c %u", i));
		HEAR(p, ":1\r\n");
	}
	HEAR(s, "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$8388608\r\n");
	cr_assert(talk_receives(s, slice_of(large, PUSH_PAYLOAD_MAX)));
	HEAR(p, ":1\r\n-ERR message is longer than 8388608 bytes\r\n");
	free(large);
}

Test(pubsub, a_pipeline_keeps_its_order)
{
	tell_twice(pipeline);
}

static void
transaction(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = resp3_client(t, here),
		       *other = subscriber_of(t, there, "subscribe", "c");
	char key[64];

	SAY(s, "SUBSCRIBE c", frame_of('>', "subscribe c #1"));
	SAY(s, "MULTI", "+OK\r\n");
	talk_ask(s, "SET %s v", talk_key_of(t, there, "k", key));
	talk_ask(s, "PUBLISH c one");
	talk_ask(s, "PUBLISH c two");
	talk_ask(s, "STRLEN %s", key);
	HEAR(s, "+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
	HEAR_NOTHING(other);
	SAY(s, "EXEC", "*4\r\n+OK\r\n:2\r\n:2\r\n:1\r\n");
	HEAR(s, frame_of('>', "message c one"));
	HEAR(s, frame_of('>', "message c two"));
	HEAR(other, array_of("message c one"));
	HEAR(other, array_of("message c two"));
}

Test(pubsub, publish_works_in_a_transaction)
{
	tell_twice(transaction);
}

static void
unsubscribing_transaction(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = resp3_client(t, here), *publisher = talk_client(t, there);

	SAY(s, "SUBSCRIBE c", frame_of('>', "subscribe c #1"));
	SAY(s, "MULTI", "+OK\r\n");
	SAY(s, "PUBLISH c last", "+QUEUED\r\n");
	SAY(s, "UNSUBSCRIBE c", "+QUEUED\r\n");
	SAY(s, "PING", "+QUEUED\r\n");
	SAY(s, "EXEC", "*3\r\n:1\r\n");
	HEAR(s, frame_of('>', "unsubscribe c #0"));
	HEAR(s, "+PONG\r\n");
	HEAR(s, frame_of('>', "message c last"));
	SAY(publisher, "PUBLISH c late", ":0\r\n");
	SAY(s, "MULTI", "+OK\r\n");
	SAY(s, "SUBSCRIBE c", "-ERR Command not allowed inside a transaction\r\n");
}

Test(pubsub, unsubscribe_works_in_a_transaction)
{
	tell_twice(unsubscribing_transaction);
}

/* Adds MEGABYTES of messages to the mailbox of NODE, whose worker has a subscriber of "c". */
static void
congest(struct talk *t, unsigned node, unsigned megabytes)
{
	static const char payload[1 << 20];
	struct push_message *m =
	    push_message_new(PUSH_CHANNEL, SLICE_LITERAL("c"), slice_of(payload, sizeof(payload)));

	while (megabytes-- > 0)
		(void)push_publish(talk_machine(t, node)->worker, m, NULL);
	push_message_release(&m);
}

Test(pubsub, a_publisher_waits_for_a_worker_that_is_behind)
{
	struct talk *t = talk_new(0);
	struct speaker *p = talk_client(t, 0);

	(void)subscriber_of(t, 0, "subscribe", "c");
	congest(t, 0, 12);
	talk_send(p, SLICE_LITERAL("PING\r\nPUBLISH c one\r\nPUBLISH c two\r\n"));
	cr_assert_eq(stats_of(t, 0).published, 1);
	HEAR(p, "+PONG\r\n:1\r\n:1\r\n");
	talk_free(t);
}

Test(pubsub, a_publisher_waits_for_a_peer_that_is_behind)
{
	struct talk *t = talk_new(2);
	struct speaker *p = talk_client(t, 0);

	(void)subscriber_of(t, 1, "subscribe", "c");
	talk_machine(t, 1)->settings.subscriber_buffer = (size_t)256 << 20;
	congest(t, 1, 40);
	SAY(p, "PUBLISH c m", ":1\r\n");
	cr_assert_not(push_is_congested(talk_machine(t, 1)->worker));
	talk_free(t);
}

/* ---------------------------------------------------------------- limits */

/* Sends COMMAND with COUNT names that begin with PREFIX, a short one. */
static void
subscribe_to_many(struct speaker *s, const char *command, const char *prefix, unsigned count)
{
	struct slice *argv = calloc(count + 2, sizeof(*argv)), words = slice_of_string(command);
	char(*names)[16] = calloc(count, sizeof(*names));
	size_t argc = 0;

	while (words.len > 0)
		argv[argc++] = slice_take_until(&words, ' ');
	for (unsigned i = 0; i < count; i++)
		argv[argc++] =
		    slice_of(names[i], (size_t)snprintf(names[i], 16, "%s%u", prefix, i));
	talk_send_words(s, argv, argc);
	free(names);
	free(argv);
}

Test(pubsub, a_command_beyond_a_limit_subscribes_to_nothing)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct registry *r = push_registry(talk_machine(t, 0)->server.push);
	struct registry_owner peer = {.node_id = 1};

	subscribe_to_many(s, "SUBSCRIBE", "c", SUBSCRIBER_SUBSCRIPTIONS_MAX + 1);
	HEAR(s, "-ERR a connection can have at most 100000 subscriptions\r\n");
	subscribe_to_many(s, "PSUBSCRIBE", "p", REGISTRY_PATTERNS_MAX + 1);
	HEAR(s, "-ERR all clients together can subscribe to at most 10000 patterns\r\n");
	talk_ask(s, "PSUBSCRIBE a %01025d", 0);
	HEAR(s, "-ERR pattern is longer than 1024 bytes\r\n");
	cr_assert_eq(stats_of(t, 0).subscriptions, 0);

	(void)registry_add(
	    r, &peer, PUSH_CHANNEL, SLICE_LITERAL("a"), REGISTRY_SUBSCRIPTIONS_MAX - 1);
	SAY(s, "SUBSCRIBE a b",
	    "-ERR all clients together can have at most 1000000 subscriptions\r\n");
	SAY(s, "SUBSCRIBE a", array_of("subscribe a #1"));
	SAY(s, "SUBSCRIBE a", array_of("subscribe a #1"));
	(void)registry_clear(r, &peer, 1);
	talk_free(t);
}

static void
many_channels(struct talk *t, unsigned here, unsigned there)
{
	struct speaker *s = talk_client(t, here), *gone = talk_client(t, here);

	subscribe_to_many(s, "SUBSCRIBE", "c", 600);
	for (unsigned i = 0; i < 600; i++)
		HEAR(s, array_of("subscribe c%u #%u", i, i + 1));
	cr_assert_eq(stats_of(t, there).channels, 600);
	talk_ask(gone, "PUBSUB NUMSUB");
	HEAR(gone, "*0\r\n");
	subscribe_to_many(gone, "PUBSUB NUMSUB", "c", 9000);
	cr_assert_eq(gone->c->state, CONN_REPORT, "the worker has served nobody else");
	HEAR(gone, "*18000\r\n");
	for (unsigned i = 0; i < 700; i++)
		HEAR(gone, array_of("c%u #%u", i, i < 600) + strlen("*2\r\n"));
	pass_time(t, 10);
	talk_ask(s, "UNSUBSCRIBE");
	for (unsigned i = 0; i < 600; i++)
		HEAR(s, array_of("unsubscribe c%u #%u", i, 599 - i));
	cr_assert_eq(stats_of(t, there).channels, 0);

	subscribe_to_many(gone, "SUBSCRIBE", "c", 6000);
	cr_assert_lt(stats_of(t, here).channels, 6000, "the worker has served nobody else");
	pass_time(t, 100);
	talk_hang_up(gone);
	cr_assert_eq(stats_of(t, here).channels, 6000);
	talk_ask(s, "PUBLISH c5999 m");
	pass_time(t, 100);
	cr_assert_eq(stats_of(t, there).channels + stats_of(t, here).delivered, 0);
}

Test(pubsub, many_subscriptions_come_and_go_in_slices)
{
	tell_twice(many_channels);
}

Test(pubsub, a_channel_that_is_too_costly_to_match_is_refused)
{
	static char channel[60001];
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0), *p = talk_client(t, 0);

	memset(channel, '0', sizeof(channel) - 1);
	talk_ask(s, "PSUBSCRIBE *[^%01000d]", 0);
	HEAR(s, array_of("psubscribe *[^%01000d] #1", 0));
	publish_bytes(p, channel, "m", 1);
	HEAR(p, "-ERR comparing this channel with the subscribed patterns takes too long\r\n");
	HEAR_NOTHING(s);
	SAY(p, "PUBLISH 0001 m", ":1\r\n");
	talk_send_words(
	    s, (struct slice[]){SLICE_LITERAL("SUBSCRIBE"), slice_of_string(channel)}, 2);
	talk_ask(p, "PUBSUB CHANNELS *[^%01000d]", 0);
	HEAR(p, "-ERR comparing a channel with this pattern takes too long\r\n");
	SAY(p, "PUBSUB CHANNELS *0", "*1\r\n$60000\r\n");
	talk_free(t);
}

/* Connects a subscriber of "c" whose output nobody takes. The caller frees it. */
static struct conn *
deaf_subscriber(struct talk *t)
{
	struct speaker *s = subscriber_of(t, 0, "subscribe", "c");
	struct conn *c = s->c;

	s->c = NULL;
	return c;
}

/* Returns how many of DEAF subscribers are closed after KILOBYTES of messages, with a limit of 64. */
static unsigned
closed_after(unsigned deaf, unsigned kilobytes)
{
	struct talk *t = talk_new(0);
	struct speaker *s = subscriber_of(t, 0, "subscribe", "c"), *p = talk_client(t, 0);
	struct conn *conns[TALK_CLIENTS];
	unsigned closed = 0;

	talk_machine(t, 0)->settings.subscriber_buffer = 64 << 10;
	for (unsigned i = 0; i < deaf; i++)
		conns[i] = deaf_subscriber(t);
	for (unsigned i = 0; i < kilobytes; i++) {
		talk_ask(p, "PUBLISH c %0992u", i);
		HEAR(s, array_of("message c %0992u", i));
	}
	for (unsigned i = 0; i < deaf; i++) {
		closed += conn_want(conns[i]) == CONN_WANT_CLOSE;
		conn_free(&conns[i]);
	}
	cr_assert_eq(stats_of(t, 0).closed_slow, closed);
	talk_free(t);
	return closed;
}

Test(pubsub, a_subscriber_that_does_not_read_is_closed)
{
	cr_expect_eq(closed_after(1, 60), 0);
	cr_expect_eq(closed_after(1, 70), 1);
}

Test(pubsub, subscribers_that_do_not_read_share_a_limit)
{
	const unsigned closed = closed_after(20, 60);

	cr_expect(closed >= 20 - 8 && closed < 20, "%u were closed", closed);
}

/* All copies together are more than a worker's subscribers may have unread. */
Test(pubsub, a_large_message_is_copied_a_few_times_a_turn)
{
	static const char payload[1 << 20];
	struct talk *t = talk_new(0);
	struct speaker *p = talk_client(t, 0), *subscribers[20];

	talk_machine(t, 0)->settings.subscriber_buffer = 2 * sizeof(payload);
	for (unsigned i = 0; i < 20; i++)
		subscribers[i] = subscriber_of(t, 0, "subscribe", "c");
	publish_bytes(p, "c", payload, sizeof(payload));
	cr_assert_leq(stats_of(t, 0).delivered, 4);
	talk_ask(subscribers[0], "UNSUBSCRIBE");
	talk_hang_up(subscribers[1]);
	talk_ask(p, "PUBLISH c next");
	for (unsigned i = 0; i < 20; i += i == 0 ? 2 : 1) {
		HEAR(subscribers[i], "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1048576\r\n");
		cr_assert(talk_receives(subscribers[i], slice_of(payload, sizeof(payload))));
		HEAR(subscribers[i], "\r\n");
		HEAR(subscribers[i], array_of(i == 0 ? "unsubscribe c #0" : "message c next"));
	}
	talk_free(t);
}

Test(pubsub, a_subscriber_is_not_idle)
{
	struct talk *t = talk_new(0);
	struct speaker *s = subscriber_of(t, 0, "subscribe", "c"), *idle = talk_client(t, 0);
	struct worker *w = talk_machine(t, 0)->worker;

	SAY(idle, "PING", "+PONG\r\n");
	w->server->settings->idle_timeout = 1;
	w->now += 10;
	w->awake = true;
	worker_sweep(w);
	cr_assert(is_there(w, s->c) && !is_there(w, idle->c));
	idle->c = NULL;
	talk_free(t);
}

/* ---------------------------------------------------------------- between nodes */

Test(pubsub, subscribe_answers_when_all_nodes_know)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);

	t->ns.nodes[2].stands = true;
	talk_ask(s, "SUBSCRIBE c");
	pass_time(t, 200);
	cr_assert_eq(s->received.len, 0);
	t->ns.nodes[2].stands = false;
	HEAR(s, array_of("subscribe c #1"));
	cr_assert_eq(stats_of(t, 2).channels, 1);
	talk_free(t);
}

Test(pubsub, a_message_goes_only_to_nodes_with_subscribers)
{
	struct talk *t = talk_new(3);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);

	pass_time(t, 20);
	t->ns.nodes[2].stands = true;
	SAY(p, "PUBLISH c m", ":1\r\n");
	HEAR(s, array_of("message c m"));
	cr_assert(link_up(link_to(node_worker(&t->ns, 0), 2)), "it has waited for the paused node");
	talk_free(t);
}

Test(pubsub, publish_waits_for_earlier_writes)
{
	struct talk *t = talk_new(3);
	struct speaker *s = subscriber_of(t, 0, "subscribe", "c"), *p = talk_client(t, 0);
	char key[64];

	pass_time(t, 20);
	t->ns.nodes[2].stands = true;
	talk_ask(p, "SET %s v", talk_key_of(t, 2, "k", key));
	talk_ask(p, "PUBLISH c first");
	pass_time(t, 50);
	cr_assert_eq(s->received.len, 0);
	t->ns.nodes[2].stands = false;
	talk_ask(p, "PUBLISH c second");
	HEAR(p, "+OK\r\n:1\r\n:1\r\n");
	HEAR(s, array_of("message c first"));
	HEAR(s, array_of("message c second"));
	talk_free(t);
}

Test(pubsub, a_message_outlives_its_publisher)
{
	struct talk *t = talk_new(2);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);

	talk_ask(p, "PUBLISH c m");
	talk_hang_up(p);
	HEAR(s, array_of("message c m"));
	talk_free(t);
}

Test(pubsub, messages_wait_for_a_link_that_returns_soon)
{
	struct talk *t = talk_new(2);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);

	cut_link(t, 0, 1);
	SAY(p, "PUBLISH c m", ":0\r\n");
	pass_time(t, 1500);
	nodes_link(&t->ns, 0, 1);
	HEAR(s, array_of("message c m"));
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(pubsub, a_subscriber_that_missed_a_message_is_closed)
{
	struct talk *t = talk_new(3);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);
	struct speaker *elsewhere = subscriber_of(t, 2, "subscribe", "c");

	cut_link(t, 0, 1);
	SAY(p, "PUBLISH c lost", ":1\r\n");
	pass_time(t, 2100);
	nodes_link(&t->ns, 0, 1);
	talk_ask(p, "PUBLISH c next");
	HEAR(elsewhere, array_of("message c lost"));
	HEAR(elsewhere, array_of("message c next"));
	pass_time(t, 20);
	cr_assert(talk_is_closed(s));
	cr_assert_eq(s->received.len, 0, "it got a message after the gap");
	cr_assert_eq(stats_of(t, 1).closed_missed, 1);
	s = subscriber_of(t, 1, "subscribe", "c");
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(pubsub, a_message_without_a_reply_is_not_sent_again)
{
	struct talk *t = talk_new(2);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);

	t->ns.nodes[1].stands = true;
	SAY(p, "PUBLISH c m", ":0\r\n");
	talk_turn(t); /* frees the wires, before a new connection can take the old one's address */
	t->ns.nodes[1].stands = false;
	nodes_link(&t->ns, 0, 1);
	pass_time(t, 20);
	cr_assert(talk_is_closed(s));
	cr_assert_eq(s->received.len, 0);
	talk_free(t);
}

/* Node 1 cannot announce, so node 0 sends it every message. */
Test(pubsub, unknown_subscriptions_miss_nothing)
{
	struct talk *t = talk_new(2);
	struct speaker *s = subscriber_of(t, 1, "subscribe", "c"), *p = talk_client(t, 0);

	pass_time(t, 20);
	cut_link(t, 1, 0);
	SAY(p, "PUBSUB NUMSUB c", array_of("c #0"));
	SAY(p, "PUBLISH c m", ":1\r\n");
	HEAR(s, array_of("message c m"));
	nodes_link(&t->ns, 1, 0);
	HEAR_NOTHING(s);
	SAY(p, "PUBSUB NUMSUB c", array_of("c #1"));
	talk_free(t);
}

/* Returns whether a subscription that node 0 has not confirmed is closed when the link returns. */
static bool
closes_unconfirmed(bool restarted)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *older = subscriber_of(t, 1, "subscribe", "c"), *newer;
	bool closed;

	cut_link(t, 1, 0);
	newer = subscriber_of(t, 1, "subscribe", "d");
	t->ns.nodes[0].cluster.incarnation += restarted;
	nodes_link(&t->ns, 1, 0);
	HEAR_NOTHING(older);
	closed = talk_is_closed(newer);
	talk_free(t);
	return closed;
}

Test(pubsub, an_unconfirmed_subscription_is_closed_unless_the_peer_has_restarted)
{
	cr_expect(closes_unconfirmed(false));
	cr_expect_not(closes_unconfirmed(true));
}

Test(pubsub, a_new_link_gets_all_subscriptions)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 1);

	subscribe_to_many(s, "SUBSCRIBE", "channel", 10000);
	pass_time(t, 100);
	HEAR(s, array_of("subscribe channel0 #1"));
	cr_assert_eq(stats_of(t, 0).channels, 10000);
	cut_link(t, 1, 0);
	pass_time(t, 10);
	cr_assert_eq(stats_of(t, 0).channels, 0);
	nodes_link(&t->ns, 1, 0);
	pass_time(t, 100);
	cr_assert_eq(stats_of(t, 0).channels, 10000);
	talk_free(t);
}

/* The subscriptions change, and the link breaks again, while they are being announced. */
Test(pubsub, a_long_announcement_takes_several_turns)
{
	struct talk *t = talk_new(2);
	struct speaker *stays = talk_client(t, 1), *leaves = talk_client(t, 1);
	char channel[4001];

	for (unsigned i = 0; i < 600; i++)
		talk_ask(i % 2 ? stays : leaves, "SUBSCRIBE %04000u", i);
	pass_time(t, 100);
	for (unsigned i = 0; i < 2; i++) {
		cut_link(t, 1, 0);
		pass_time(t, 10);
		nodes_link(&t->ns, 1, 0);
		cr_assert_lt(link_unsent(link_to(node_worker(&t->ns, 1), 0)), 1 << 20);
	}
	talk_hang_up(leaves);
	talk_ask(stays, "SUBSCRIBE new");
	pass_time(t, 100);
	cr_assert_eq(stats_of(t, 0).channels, 301);
	(void)snprintf(channel, sizeof(channel), "%04000u", 1);
	cr_assert_eq(registry_count(push_registry(talk_machine(t, 0)->server.push), PORT_CLIENT,
			 PUSH_CHANNEL, slice_of_string(channel)),
	    1);
	talk_free(t);
}
