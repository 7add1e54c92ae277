/* t/forward/test_gets.c: Redis' GET and MGET travel in batches, and behave like single commands. */
#include "server/forward/request.h"
#include "server/link/impl.h"
#include "server/resp/tally.h"
#include "t/resp/dialogue.h"

#define KEYS  60u
#define LARGE 300000u /* more than the first credit */

enum kind { STRING, MISSING, LIST, TIMED, LONG_KEY };

static struct talk *t;
static struct speaker *s;

static void
start(unsigned replicas)
{
	t = talk_new_replicated(3, replicas);
	s = talk_client(t, 0);
}

static void
stop(void)
{
	talk_free(t);
}

TestSuite(batched, .fini = stop);

static void __attribute__((format(printf, 2, 3))) append(struct answer *a, const char *format, ...)
{
	va_list arguments;
	char *text;
	int n;

	va_start(arguments, format);
	n = vasprintf(&text, format, arguments);
	va_end(arguments);
	cr_assert(n >= 0);
	answer_add(a, text, (size_t)n);
	free(text);
}

static enum kind
kind_of(unsigned i)
{
	return i == KEYS - 2 ? LONG_KEY : (enum kind)(i % LONG_KEY);
}

static void
append_key(struct answer *a, unsigned i)
{
	const int len = kind_of(i) == LONG_KEY ? 300 : (int)i * 4;

	append(a, "$%d\r\n%.*u\r\n", len, len, i);
}

static void
append_value(struct answer *a, unsigned db, unsigned i)
{
	const int len = i % 12 == 8 ? (int)LARGE : 10;

	append(a, "$%d\r\n%*u\r\n", len, len, db * KEYS + i);
}

static struct answer asked, wanted;

static void
send_all(void)
{
	talk_send(s, slice_of(asked.bytes, asked.len));
	answer_free(&asked);
}

static void
hear_all(void)
{
	answer_add(&wanted, "", 1);
	HEAR(s, wanted.bytes);
	answer_free(&wanted);
}

static void
add_select(unsigned db)
{
	append(&asked, "*2\r\n$6\r\nSELECT\r\n$1\r\n%u\r\n", db);
	append(&wanted, "+OK\r\n");
}

static void
fill(unsigned db)
{
	add_select(db);
	for (unsigned i = 0; i < KEYS; i++) {
		const enum kind kind = kind_of(i);

		if (kind == MISSING)
			continue;
		append(&asked, "*%d\r\n%s\r\n", kind == TIMED ? 5 : 3,
		    kind == LIST ? "$5\r\nRPUSH" : "$3\r\nSET");
		append_key(&asked, i);
		append_value(&asked, db, i);
		if (kind == TIMED)
			append(&asked, "$2\r\nPX\r\n$8\r\n99999999\r\n");
		append(&wanted, kind == LIST ? ":1\r\n" : "+OK\r\n");
	}
	send_all();
	hear_all();
}

/* Reads all keys with a pipeline of GETs, then with an MGET. */
static void
add_reads(unsigned db, const char *null)
{
	add_select(db);
	for (unsigned i = 0; i < 2 * KEYS; i++) {
		const enum kind kind = kind_of(i % KEYS);

		if (i < KEYS)
			append(&asked, "*2\r\n$3\r\nGET\r\n");
		if (i == KEYS) {
			append(&asked, "*%u\r\n$4\r\nMGET\r\n", KEYS + 1);
			append(&wanted, "*%u\r\n", KEYS);
		}
		append_key(&asked, i % KEYS);
		if (kind == LIST && i < KEYS)
			append(&wanted,
			    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
		else if (kind == LIST || kind == MISSING)
			append(&wanted, "%s", null);
		else
			append_value(&wanted, db, i % KEYS);
	}
}

static void
add_get(const char *key, const char *reply)
{
	append(&asked, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(key), key);
	append(&wanted, "%s", reply);
}

static void
wait_turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static void
use_resp3(void)
{
	talk_ask(s, "HELLO 3");
	talk_turn(t);
	s->received.len = 0;
}

Test(batched, every_kind_of_key_in_both_versions_and_two_databases)
{
	start(0);
	fill(0);
	fill(5);
	add_reads(0, "$-1\r\n");
	add_reads(5, "$-1\r\n");
	send_all();
	hear_all();
	use_resp3();
	add_reads(5, "_\r\n");
	add_reads(0, "_\r\n");
	send_all();
	hear_all();
}

Test(batched, a_retry_at_a_replica_has_the_dialect_of_its_command)
{
	start(1);
	fill(5);
	use_resp3();
	for (unsigned i = 0; i < 300; i++)
		nodes_turn(&t->ns, 20);
	t->ns.nodes[2].stands = true;
	add_reads(5, "_\r\n");
	append(&asked, "RESET\r\n");
	append(&wanted, "+RESET\r\n");
	send_all();
	hear_all();
}

Test(batched, a_batch_for_an_old_peer_fails_with_an_error_for_each_get)
{
	char key[64];

	start(0);
	fill(0);
	link_to(node_worker(&t->ns, 0), 1)->version = FRAME_VERSION_0_2;
	for (unsigned i = 0; i < 3; i++)
		add_get(talk_key_of(t, 1, "k", key),
		    "-ERR peer b runs a release that does not know this protocol\r\n");
	send_all();
	cr_assert_null(LIST_NEXT(LIST_FIRST(&s->c->forwards), entry));
	hear_all();
}

Test(batched, a_batch_waits_for_a_lock_in_order_and_counts_once)
{
	struct store_lock lock;
	struct key_wait holder = {.claim = {.locks = &lock, .count = 1}};
	char unlocked[64], locked[64];
	struct worker *w;

	start(0);
	w = node_worker(&t->ns, 1);
	talk_ask(
	    s, "MSET %s a %s b", talk_key_of(t, 1, "u", unlocked), talk_key_of(t, 1, "l", locked));
	HEAR(s, "+OK\r\n");
	wait_turns(100);
	lock.note.hash = store_key(w->store, locked, strlen(locked)).hash;
	cr_assert(key_wait_begin(w, &holder));
	add_get(unlocked, "$1\r\na\r\n");
	add_get(locked, "$1\r\nb\r\n");
	append(&asked, "SET %s c\r\n", unlocked);
	append(&wanted, "+OK\r\n");
	add_get(unlocked, "$1\r\nc\r\n");
	send_all();
	wait_turns(200);
	cr_assert(s->received.len <= strlen("$1\r\na\r\n"));
	key_wait_end(&holder);
	hear_all();
	cr_assert_eq(w->counters.get_hits, 3);
	cr_assert_eq(resp_tally_command(w, OP_RESP_GET)->calls, 3);
}

Test(batched, the_first_key_of_a_text_multi_get_travels_with_the_others)
{
	char first[64], second[64];

	start(0);
	append(
	    &asked, "get %s %s\r\n", talk_key_of(t, 1, "a", first), talk_key_of(t, 1, "b", second));
	send_all();
	cr_assert_null(LIST_NEXT(LIST_FIRST(&s->c->forwards), entry));
	HEAR(s, "END\r\n");
}
