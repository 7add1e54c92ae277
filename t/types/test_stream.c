/* t/types/test_stream.c: what stream_diff.py cannot compare: time, trimming by blocks, events, long
 * commands and waiting. */
#include "server/resp/types/stream/build.h"
#include "t/resp/pubsub.h"
#include "t/resp/replies.h"

#define OK     "+OK\r\n"
#define NIL    "*-1\r\n"
#define FIELDS "*2\r\n$1\r\nf\r\n$1\r\nv\r\n"

static void
hear_word(struct speaker *s, const char *wanted)
{
	char text[128];

	(void)snprintf(text, sizeof(text), "$%zu\r\n%s\r\n", strlen(wanted), wanted);
	if (!talk_receives(s, slice_of_string(text)))
		HEAR(s, text);
}

static void
hear_id(struct speaker *s, unsigned ms)
{
	char id[32];

	(void)snprintf(id, sizeof(id), "%u-0", ms);
	hear_word(s, id);
}

/* Adds the messages FIRST-0 to LAST-0. */
static void
fill(struct speaker *s, const char *key, unsigned first, unsigned last)
{
	for (unsigned i = first; i <= last; i++)
		talk_ask(s, "XADD %s %u f v", key, i);
	for (unsigned i = first; i <= last; i++)
		hear_id(s, i);
}

static void
hear_messages(struct speaker *s, unsigned first, unsigned last)
{
	struct buffer wanted = {0};

	buffer_printf(&wanted, "*%u\r\n", last - first + 1);
	for (unsigned i = first; i <= last; i++)
		buffer_printf(
		    &wanted, "*2\r\n$%d\r\n%u-0\r\n" FIELDS, snprintf(NULL, 0, "%u-0", i), i);
	cr_assert(talk_receives(s, buffer_bytes(&wanted)), "messages %u to %u", first, last);
	buffer_fini(&wanted);
}

/* The reply to a read that has found messages in one stream. */
static void
hear_stream(struct speaker *s, const char *key, unsigned first, unsigned last)
{
	HEAR(s, "*1\r\n*2\r\n");
	hear_word(s, key);
	hear_messages(s, first, last);
}

static void
pass(struct talk *t, unsigned ms)
{
	while (ms-- > 0)
		talk_turn(t);
}

Test(stream, generated_ids_grow_even_if_the_clock_is_behind)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	SAY(s, "XADD k MAXLEN 0 99999999999999-7 f v", "$16\r\n99999999999999-7\r\n");
	SAY(s, "XLEN k", ":0\r\n");
	SAY(s, "XADD k * f v", "$16\r\n99999999999999-8\r\n");
	SAY(s, "XSETID k 99999999999999-18446744073709551615", OK);
	SAY(s, "XADD k * f v", "$17\r\n100000000000000-0\r\n");
	talk_free(t);
}

Test(stream, the_size_of_a_block_is_set_on_all_nodes)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0);
	char key[64];

	SAY(s, "CONFIG SET stream-node-max-entries 3", OK);
	s = talk_client(t, 1);
	SAY(s, "CONFIG SET notify-keyspace-events Kt", OK);
	for (unsigned i = 0; i < 3; i++) {
		fill(s, talk_key_of(t, i, "k", key), 1, 8);
		talk_ask(s, "XTRIM %s MAXLEN ~ 1", key);
		HEAR(s, ":6\r\n");
	}
	talk_free(t);
}

Test(stream, approximate_trimming_removes_whole_blocks)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	fill(s, "k", 1, 550);
	SAY(s, "XTRIM k MAXLEN ~ 451", ":0\r\n");
	SAY(s, "XTRIM k MAXLEN ~ 0 LIMIT 199", ":100\r\n");
	SAY(s, "XTRIM k MINID 131", ":30\r\n");
	SAY(s, "XTRIM k MINID ~ 400", ":170\r\n");
	SAY(s, "CONFIG SET stream-node-max-entries 2", OK);
	SAY(s, "XTRIM k MAXLEN ~ 0", ":200\r\n");
	SAY(s, "XTRIM k MAXLEN ~ 0", ":50\r\n");
	for (unsigned i = 1; i <= 5; i++) {
		talk_ask(s, "XADD large MAXLEN ~ 2 %u f %05000d", i, 0);
		hear_id(s, i);
	}
	SAY(s, "XLEN large", ":2\r\n");
	talk_free(t);
}

static uint64_t
read_clock(void *ms)
{
	return *(const uint64_t *)ms;
}

Test(stream, an_entry_can_be_claimed_once_it_is_idle)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct store *store = talk_machine(t, 0)->server.store;
	uint64_t now_ms = store_clock(store) * UINT64_C(1000);

	store_clock_source_set(store, read_clock, &now_ms);
	fill(s, "k", 1, 1);
	SAY(s, "XGROUP CREATE k g 0", OK);
	talk_ask(s, "XREADGROUP GROUP g ann STREAMS k >");
	hear_stream(s, "k", 1, 1);
	SAY(s, "XCLAIM k g bob 300 1", "*0\r\n");
	now_ms += 300;
	SAY(s, "XCLAIM k g bob 300 1 JUSTID", array_of("1-0"));
	SAY(s, "XCLAIM k g ann 300 1", "*0\r\n");
	SAY(s, "XINFO CONSUMERS k g",
	    "*2\r\n*8\r\n$4\r\nname\r\n$3\r\nann\r\n$7\r\npending\r\n:0\r\n");
	hear_word(s, "idle");
	cr_expect_eq(hear_number(s, ':'), 0);
	hear_word(s, "inactive");
	cr_expect_eq(hear_number(s, ':'), 300);
	talk_free(t);
}

Test(stream, commands_name_their_events)
{
	static const char *const steps[][3] = {
	    {"XGROUP CREATE k g 0 MKSTREAM", OK, "xgroup-create"},
	    {"XREADGROUP GROUP g ann STREAMS k >", NIL, "xgroup-createconsumer"},
	    {"XADD k MAXLEN 1 1 f v", "$3\r\n1-0\r\n", "xadd"},
	    {"XADD k MAXLEN 1 2 f v", "$3\r\n2-0\r\n", "xadd xtrim"},
	    {"XCLAIM k g ann 0 2 FORCE JUSTID", "*1\r\n$3\r\n2-0\r\n", ""},
	    {"XACK k g 2", ":1\r\n", ""},
	    {"XTRIM k MAXLEN 1", ":0\r\n", ""},
	    {"XDEL k 2", ":1\r\n", "xdel"},
	    {"XSETID k 9", OK, "xsetid"},
	    {"XGROUP SETID k g $", OK, "xgroup-setid"},
	    {"XGROUP DELCONSUMER k g ann", ":0\r\n", "xgroup-delconsumer"},
	    {"XGROUP DESTROY k g", ":1\r\n", "xgroup-destroy"},
	};
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0),
		       *listener = subscriber_of(t, 0, "subscribe", "__keyspace@0__:k");

	SAY(s, "CONFIG SET notify-keyspace-events Kt", OK);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		SAY(s, steps[i][0], steps[i][1]);
		for (struct slice rest = slice_of_string(steps[i][2]); rest.len > 0;) {
			const struct slice event = slice_take_until(&rest, ' ');

			HEAR(listener,
			    array_of("message __keyspace@0__:k %.*s", (int)event.len, event.ptr));
		}
	}
	talk_free(t);
}

Test(stream, long_commands_continue_in_later_slices)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	fill(s, "k", 1, 10000);
	talk_ask(s, "XRANGE k - +");
	hear_messages(s, 1, 10000);
	SAY(s, "XGROUP CREATE k g 0", OK);
	talk_ask(s, "XREADGROUP GROUP g ann STREAMS k >");
	hear_stream(s, "k", 1, 10000);
	SAY(s, "XTRIM k MINID 4001", ":4000\r\n");
	SAY(s, "XAUTOCLAIM k g bob 0 - COUNT 7000", "*3\r\n$6\r\n7001-0\r\n");
	hear_messages(s, 4001, 7000);
	HEAR(s, "*4000\r\n");
	for (unsigned i = 1; i <= 4000; i++)
		hear_id(s, i);
	talk_ask(s, "XREADGROUP GROUP g ann STREAMS k 0");
	hear_stream(s, "k", 7001, 10000);
	SAY(s, "XGROUP DELCONSUMER k g bob", ":3000\r\n");
	SAY(s, "XGROUP DESTROY k g", ":1\r\n");
	SAY(s, "XINFO GROUPS k", "*0\r\n");
	talk_ask(s, "XREAD STREAMS k 0");
	hear_stream(s, "k", 4001, 10000);
	talk_free(t);
}

Test(stream, a_deleted_consumer_leaves_the_pending_entries_between_its_own)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	fill(s, "k", 1, 100);
	SAY(s, "XGROUP CREATE k g 0", OK);
	talk_ask(s, "XREADGROUP GROUP g ann STREAMS k >");
	hear_stream(s, "k", 1, 100);
	talk_ask(s, "XCLAIM k g bob 0 2 4 5 70 JUSTID");
	HEAR(s, "*4\r\n$3\r\n2-0\r\n$3\r\n4-0\r\n$3\r\n5-0\r\n$4\r\n70-0\r\n");
	SAY(s, "XGROUP DELCONSUMER k g ann", ":96\r\n");
	SAY(s, "XPENDING k g",
	    "*4\r\n:4\r\n$3\r\n2-0\r\n$4\r\n70-0\r\n*1\r\n*2\r\n$3\r\nbob\r\n$1\r\n4\r\n");
	SAY(s, "XACK k g 2 4 5 70", ":4\r\n");
	talk_free(t);
}

Test(stream, the_builder_refuses_contradictions)
{
	struct talk *t = talk_new(0);
	struct store *store = talk_machine(t, 0)->worker->store;
	const struct store_key key = store_key(store, "k", 1);
	struct structure *s =
	    structure_draft_new(store, &key, SLICE_LITERAL(""), STORE_STREAM, false);
	const struct slice name = SLICE_LITERAL("n"), words = SLICE_LITERAL("\tf\tv");
	const struct stream_id id = {5, 0};
	struct stream_builder b = {0};

	cr_expect_not(stream_build_message(&b, s, id, SLICE_LITERAL("\tf")));
	cr_expect_not(stream_build_group(&b, s, name, (struct stream_group){0}));
	for (int i = 0; i < 2; i++)
		cr_expect_eq(stream_build_message(&b, s, id, words), i == 0);
	cr_expect_not(stream_build_meta(&b, s, (struct stream_meta){.last_id = id}));
	cr_expect_not(
	    stream_build_meta(&b, s, (struct stream_meta){.length = 1, .entries_added = 1}));
	cr_expect(stream_build_meta(
	    &b, s, (struct stream_meta){.last_id = id, .length = 1, .entries_added = 1}));
	for (int i = 0; i < 2; i++) {
		cr_expect_eq(stream_build_group(&b, s, name, (struct stream_group){0}), i == 0);
		cr_expect_eq(
		    stream_build_pending(&b, s, (struct stream_pending){.id = id}), i == 0);
		cr_expect_eq(
		    stream_build_consumer(&b, s, name, (struct stream_consumer){0}), i == 0);
		cr_expect_eq(stream_build_is_complete(&b), i == 1);
		cr_expect_eq(stream_build_owned(&b, s, id), i == 0);
	}

	/* A removed group leaves nothing behind. */
	cr_expect_eq(stream_dismiss_consumer(s, b.group, b.consumer), 1);
	cr_expect_eq(stream_dismiss_consumer(s, b.group, b.consumer), 0);
	stream_remove_group(s, name);
	cr_expect_eq(s->count, 2);
	structure_draft_free(&s);
	talk_free(t);
}

Test(stream, a_message_wakes_every_reader_and_one_consumer_of_a_group)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0), *readers[3], *consumers[3];
	char quiet[64];

	(void)talk_key_of(t, 1, "quiet", quiet);
	fill(s, "k", 1, 1);
	SAY(s, "XGROUP CREATE k g $", OK);
	for (unsigned i = 0; i < 3; i++) {
		readers[i] = talk_client(t, i);
		consumers[i] = talk_client(t, i);
		talk_ask(readers[i], "XREAD BLOCK 0 STREAMS %s k $ $", quiet);
		talk_ask(consumers[i], "XREADGROUP GROUP g c%u BLOCK 0 STREAMS k >", i);
		pass(t, 100);
	}
	EXPECT_TEXT(s, "INFO clients", "total_blocking_keys:2\r", "keys_on_nokey:1\r");
	fill(s, "k", 2, 2);
	for (unsigned i = 0; i < 3; i++)
		hear_stream(readers[i], "k", 2, 2);
	hear_stream(consumers[0], "k", 2, 2);
	SAY(s, "XGROUP SETID k g 0", OK);
	hear_stream(consumers[1], "k", 1, 2);
	SAY(s, "XGROUP DESTROY k g", ":1\r\n");
	HEAR(consumers[2], "-NOGROUP ");
	EXPECT_TEXT(s, "INFO clients", "total_blocking_keys:0\r", "keys_on_nokey:0\r");
	talk_free(t);
}
