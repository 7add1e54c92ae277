/* t/types/test_replies.c: large replies and requests: no popped element is lost to the budget, and
 * other clients have their turns. Each case has its key on the client's node, and on another. */
#include "base/log.h"
#include "proto/resp/dump.h"
#include "server/txn/budget.h"
#include "t/resp/replies.h"

#define SIZE     300000u /* of an element: more than TXN_SHARE_FREE */
#define ELEMENTS 3u

static struct talk *t;
static struct speaker *s;
static char key[64], element[SIZE];

static void
setup(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	t = talk_new(2);
	s = talk_client(t, 0);
}

static void
teardown(void)
{
	talk_free(t);
}

TestSuite(replies, .init = setup, .fini = teardown);

/* Sends the words of LINE, with the key for "K" and the element for "E". */
static void
ask(const char *line)
{
	struct slice words[12];
	size_t n = 0;

	for (; *line != '\0'; n++) {
		const struct slice word = slice_of(line, strcspn(line, " "));

		words[n] = slice_is(word, "K") ? slice_of_string(key) : word;
		if (slice_is(word, "E"))
			words[n] = slice_of(element, SIZE);
		line += word.len + (line[word.len] == ' ');
	}
	talk_send_words(s, words, n);
}

/* Drops all replies so far, and returns how many elements they had. */
static size_t
drain(void)
{
	struct answer *got = &s->received;
	size_t n;

	ask("PING");
	for (unsigned i = 0; got->len < 7 || memcmp(got->bytes + got->len - 7, "+PONG", 5) != 0;
	     i++) {
		cr_assert_lt(i, TALK_TURNS);
		talk_turn(t);
	}
	n = got->len / SIZE;
	got->len = 0;
	return n;
}

static const struct pop {
	const char *add, *pop, *rest;
} pops[] = {
    {"RPUSH K E", "LMPOP 1 K LEFT COUNT 9", "LRANGE K 0 -1"},
    {"RPUSH K E", "BLMPOP 0 2 none K RIGHT COUNT 9", "LRANGE K 0 -1"},
    {"RPUSH K E", "BLPOP K 0", "LRANGE K 0 -1"},
    {"RPUSH K E", "RPOP K 2", "LRANGE K 0 -1"},
    {"ZADD K 0 E", "ZMPOP 1 K MAX COUNT 2", "ZRANGE K 0 -1"},
    {"ZADD K 0 E", "BZPOPMIN K 0", "ZRANGE K 0 -1"},
    {"SADD K E", "SPOP K 9", "SMEMBERS K"},
    {"XADD K * f E", "XREADGROUP GROUP g c NOACK STREAMS K >", "XREADGROUP GROUP g c STREAMS K >"},
    {"XADD K * f E", "XREADGROUP GROUP g c STREAMS K K > >", "XREADGROUP GROUP g c STREAMS K >"},
    {"APPEND K E", "GETDEL K", "GET K"},
};

static void
try_pop(const struct pop *pop, unsigned full_node, bool in_multi)
{
	struct txn_share hoard = {0};
	size_t popped;

	for (unsigned i = 0; i < ELEMENTS; i++) {
		element[0] = (char)i;
		ask(pop->add);
	}
	ask("XGROUP CREATE K g 0");
	(void)drain();
	cr_assert(txn_share_grow(
	    &hoard, &talk_machine(t, full_node)->server, MEMORY_BUDGET_MIN + TXN_SHARE_FREE));
	ask(in_multi ? "MULTI" : "ECHO x");
	ask(pop->pop);
	ask(in_multi ? "EXEC" : "ECHO x");
	popped = drain();
	txn_share_clear(&hoard);
	ask(pop->rest);
	ask("DEL K");
	cr_expect_eq(popped + drain(), ELEMENTS, "%s loses elements", pop->pop);
}

Test(replies, a_pop_delivers_or_changes_nothing)
{
	for (size_t i = 0; i < sizeof(pops) / sizeof(pops[0]); i++)
		for (unsigned n = 0; n < 6; n++) {
			(void)talk_key_of(t, n >= 2, "k", key);
			try_pop(&pops[i], n >= 4, n % 2);
		}
}

Test(replies, a_host_passes_long_replies_on_in_order)
{
	(void)talk_key_of(t, 1, "k", key);
	for (unsigned i = 0; i < SIZE; i++)
		element[i] = (char)(i % 251);
	ask("RPUSH K E");
	ask("MULTI");
	ask("LINDEX K 0");
	ask("RPOPLPUSH K K");
	ask("LPOP K");
	SAY(s, "EXEC", ":1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n");
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_eq(hear_number(s, '$'), SIZE);
		cr_assert(talk_receives(s, slice_of(element, SIZE)));
		HEAR(s, "\r\n");
	}
}

/* The client leaves after any number of turns, or stays. */
Test(replies, a_long_restore_is_copied_in_slices)
{
	static char payload[(ELEMENTS + 1) * SIZE] = {1, ELEMENTS};
	struct slice words[] = {
	    SLICE_LITERAL("RESTORE"), {0}, SLICE_LITERAL("0"), {0}, SLICE_LITERAL("REPLACE")};
	char *p = payload + 2;

	for (unsigned i = 0; i < ELEMENTS; i++)
		p = dump_write_length(p, SIZE) + SIZE;
	p = dump_write_tail(
	    p, DUMP_FOR_REDIS_5, dump_checksum(0, slice_of(payload, (size_t)(p - payload))));
	words[3] = slice_of(payload, (size_t)(p - payload));
	for (unsigned i = 0; i < 16; i++) {
		struct speaker *leaver = talk_client(t, 0);

		words[1] = slice_of_string(talk_key_of(t, i % 2, "k", key));
		talk_send_words(leaver, words, 5);
		cr_assert_eq(leaver->c->state, CONN_COMMANDS, "it is still in the input");
		for (unsigned turn = 0; turn < i / 2; turn++)
			talk_turn(t);
		talk_hang_up(leaver);
		talk_send_words(s, words, 5);
		ask("LLEN K");
		HEAR(s, "+OK\r\n:3\r\n");
	}
}
