/* t/resp/test_notify.c: keyspace notifications. t/resp/pubsub.py checks the permissions. */
#include "server/push/notify.h"
#include "t/resp/pubsub.h"

static void
turn_on(struct talk *t, const char *letters)
{
	struct speaker *s = talk_client(t, 0);

	talk_ask(s, "CONFIG SET notify-keyspace-events \"%s\"", letters);
	HEAR(s, "+OK\r\n");
}

/* S listens to all event channels. EVENTS are the names that it must hear for KEY, in database 0. */
static void
hear_events(struct speaker *s, const char *key, const char *events)
{
	for (struct slice rest = slice_of_string(events); rest.len > 0;) {
		const struct slice event = slice_take_until(&rest, ' ');

		HEAR(s,
		    array_of("pmessage __keyevent@* __keyevent@0__:%.*s %s", (int)event.len,
			event.ptr, key));
	}
}

static struct speaker *
listener_of(struct talk *t, unsigned node)
{
	return subscriber_of(t, node, "psubscribe", "__keyevent@*");
}

Test(notify, letters_are_those_of_redis)
{
	static const char *const cases[][2] = {{"", ""}, {"KEA", "AKE"}, {"Ex", "xE"},
	    {"mK$g", "g$Km"}, {"g$lshzxetdE", "AE"}, {"nEA", "AE"}};
	char text[NOTIFY_TEXT_MAX];
	uint32_t flags;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		cr_assert(notify_flags_parse(slice_of_string(cases[i][0]), &flags));
		cr_expect_str_eq(notify_flags_text(flags, text).ptr, cases[i][1]);
	}
	cr_expect_not(notify_flags_parse(SLICE_LITERAL("Ek"), &flags));
	cr_expect_not(notify_flags_parse(SLICE_LITERAL("E\0"), &flags));
}

Test(notify, each_command_names_its_event_once)
{
	static const char *const steps[][3] = {
	    {"GET k", "$-1\r\n", "keymiss"},
	    {"SET k 1", "+OK\r\n", "new set"},
	    {"SET k 2 NX", "$-1\r\n", ""},
	    {"SET k 2 EX 100", "+OK\r\n", "set expire"},
	    {"SET k 3 KEEPTTL", "+OK\r\n", "set"},
	    {"DECR k", ":2\r\n", "incrby"},
	    {"APPEND k 0", ":2\r\n", "append"},
	    {"PERSIST k", ":1\r\n", "persist"},
	    {"PEXPIRE k 100000", ":1\r\n", "expire"},
	    {"EXPIRE k -1", ":1\r\n", "del"},
	    {"DEL k", ":0\r\n", ""},
	    {"GETEX k EX 100", "$-1\r\n", "keymiss"},
	    {"SET k 1 GET", "$-1\r\n", "keymiss new set"},
	};
	struct talk *t = talk_new_replicated(3, 1);
	struct speaker *s = listener_of(t, 1), *writer = talk_client(t, 2);

	turn_on(t, "EAnm");
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		SAY(writer, steps[i][0], steps[i][1]);
		hear_events(s, "k", steps[i][2]);
	}
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(notify, a_replaced_destination_is_new)
{
	struct talk *t = talk_new(0);
	struct speaker *s = listener_of(t, 0), *writer = talk_client(t, 0);

	SAY(writer, "MSET a 1 k 2", "+OK\r\n");
	turn_on(t, "En");
	SAY(writer, "COPY a k REPLACE", ":1\r\n");
	SAY(writer, "RENAME a k", "+OK\r\n");
	hear_events(s, "k", "new new");
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(notify, memcached_clients_cause_events)
{
	struct talk *t = talk_new(0);
	struct speaker *s = listener_of(t, 0), *writer = talk_client(t, 0);

	turn_on(t, "EA");
	talk_send(writer,
	    SLICE_LITERAL("set k 0 0 1\r\n1\r\nset k 0 0 1\r\n2\r\ntouch k 100\r\ndelete k\r\n"));
	HEAR(writer, "STORED\r\nSTORED\r\nTOUCHED\r\nDELETED\r\n");
	hear_events(s, "k", "set set expire del");
	turn_on(t, "");
	talk_send(writer, SLICE_LITERAL("set k 0 0 1\r\n1\r\n"));
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(notify, a_channel_has_the_database_and_the_whole_key)
{
	struct talk *t = talk_new(2);
	struct speaker *s = subscriber_of(t, 1, "psubscribe", "__keyspace@15__:*");
	struct speaker *writer = talk_client(t, 0);

	turn_on(t, "Kg");
	SAY(writer, "SELECT 15", "+OK\r\n");
	talk_ask(writer, "SET %01000d v", 7);
	talk_ask(writer, "DEL %01000d", 7);
	HEAR(s, array_of("pmessage __keyspace@15__:* __keyspace@15__:%01000d del", 7));
	HEAR_NOTHING(s);
	talk_free(t);
}

/* Stores a key of node 0, and waits until node 1 has its copy. */
static const char *
replicated_key(struct talk *t, const char *prefix, unsigned exptime, char key[64])
{
	struct speaker *writer = talk_client(t, 0);
	struct store *replica = talk_machine(t, 1)->server.store;
	struct store_key k;
	struct store_entry entry = {0};
	char line[128];

	(void)snprintf(
	    line, sizeof(line), "set %s 0 %u 1\r\nv\r\n", talk_key_of(t, 0, prefix, key), exptime);
	talk_send(writer, slice_of_string(line));
	HEAR(writer, "STORED\r\n");
	k = store_key(replica, key, strlen(key));
	for (unsigned i = 0; !entry.found && i < TALK_TURNS; i++) {
		talk_turn(t);
		store_enter(replica, &k, &entry);
		store_leave(&entry);
	}
	cr_assert(entry.found);
	return key;
}

/* Lets SECONDS pass for the stores of both nodes, which then remove their dead items. */
static void
reclaim_after(struct talk *t, unsigned seconds)
{
	for (unsigned node = 0; node < 2; node++) {
		struct store *st = talk_machine(t, node)->server.store;

		store_clock_set(st, store_clock(st) + seconds);
		for (unsigned i = 0; i < 10; i++)
			(void)store_maintenance(st);
	}
}

Test(notify, only_the_primary_reports_an_expiry_and_needs_no_read)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *s = listener_of(t, 1);
	char key[64];

	turn_on(t, "Ex");
	(void)replicated_key(t, "k", 1000, key);
	reclaim_after(t, 2000);
	hear_events(s, key, "expired");
	HEAR_NOTHING(s);
	talk_free(t);
}

Test(notify, a_flush_is_no_expiry)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *s = listener_of(t, 1), *writer = talk_client(t, 0);
	char key[64];

	turn_on(t, "Exe");
	(void)replicated_key(t, "k", 1000, key);
	talk_send(writer, SLICE_LITERAL("flush_all\r\n"));
	HEAR(writer, "OK\r\n");
	reclaim_after(t, 1);
	HEAR_NOTHING(s);
	talk_free(t);
}

/* The primary, node 0, has free memory, so it keeps an item whose copy is evicted. */
Test(notify, only_the_primary_reports_an_eviction)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *s = listener_of(t, 1);
	char key[64];

	turn_on(t, "Ee");
	for (unsigned node = 0; node < 2; node++) {
		struct store *st = talk_machine(t, node)->server.store;
		const char *name = replicated_key(t, node == 0 ? "a" : "b", 0, key);
		const struct store_key k = store_key(st, name, strlen(name));

		cr_assert_eq(
		    store_unlink_older(st, &k, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF),
		    STORE_OK);
		if (node == 0)
			hear_events(s, key, "evicted");
		HEAR_NOTHING(s);
	}
	talk_free(t);
}

Test(notify, a_node_that_was_away_learns_the_last_setting)
{
	struct talk *t = talk_new(3);
	const struct server *away = &talk_machine(t, 2)->server;

	turn_on(t, "Eg");
	cr_assert_eq(notify_flags(away), NOTIFY_KEYEVENT | NOTIFY_CLASS_GENERIC);
	cut_link(t, 0, 2);
	cut_link(t, 1, 2);
	turn_on(t, "Kx");
	pass_time(t, 50);
	cr_assert_eq(notify_flags(away), NOTIFY_KEYEVENT | NOTIFY_CLASS_GENERIC);
	nodes_link(&t->ns, 1, 2);
	pass_time(t, 50);
	for (unsigned node = 0; node < 3; node++)
		cr_assert_eq(notify_flags(&talk_machine(t, node)->server),
		    NOTIFY_KEYSPACE | NOTIFY_CLASS_EXPIRED);
	talk_free(t);
}

Test(notify, a_lost_event_closes_only_those_who_listen_to_events)
{
	struct talk *t = talk_new(2);
	struct speaker *s = listener_of(t, 1), *other = subscriber_of(t, 1, "psubscribe", "news*");
	struct speaker *writer = talk_client(t, 0);
	char key[64];

	turn_on(t, "EA");
	cut_link(t, 0, 1);
	talk_ask(writer, "SET %s v", talk_key_of(t, 0, "k", key));
	HEAR(writer, "+OK\r\n");
	pass_time(t, 2100);
	nodes_link(&t->ns, 0, 1);
	HEAR_NOTHING(other);
	cr_assert(talk_is_closed(s));
	talk_free(t);
}

/* The worker gets no turn, so its mailbox overflows. */
Test(notify, events_that_pile_up_close_their_listeners)
{
	static const char large[60000];
	struct talk *t = talk_new(0);
	struct speaker *s = listener_of(t, 0);

	turn_on(t, "Em");
	for (unsigned i = 0; i < 1200; i++)
		notify_miss(talk_machine(t, 0)->worker, 0, slice_of(large, sizeof(large)));
	cr_assert(talk_is_closed(s));
	cr_assert_eq(stats_of(t, 0).closed_missed, 1);
	talk_free(t);
}

Test(notify, disable_watch_turns_everything_off)
{
	struct talk *t = talk_new(0);
	struct speaker *all = subscriber_of(t, 0, "psubscribe", "*"), *s = talk_client(t, 0);

	turn_on(t, "KEA");
	talk_machine(t, 0)->settings.watch_enabled = false;
	SAY(s, "SET k v", "+OK\r\n");
	HEAR_NOTHING(all);
	SAY(s, "PSUBSCRIBE __key*__:*", "-NOPERM No permissions to access a channel\r\n");
	SAY(s, "PUBLISH __keyspace@0__:k del", "-NOPERM No permissions to access a channel\r\n");
	SAY(s, "CONFIG SET notify-keyspace-events Ex", "-NOPERM ");
	talk_free(t);
}
