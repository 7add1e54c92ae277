/* t/resp/test_strings.c: what diff.py cannot compare with Redis: exact times, limits, statistics,
 * and items that memcached clients use too. */
#include "slab/flush.h"
#include "t/resp/dialogue.h"

#define TOO_LARGE "-ERR string exceeds maximum allowed size (--max-item-size is 1048576 bytes)\r\n"
#define NIL       "$-1\r\n"

static struct talk *t;
static struct speaker *redis, *memcached;
static uint64_t now_ms;

/* Stands for another thread, which acts right after the store's next reading of the clock. */
static void (*interruption)(struct store *st);

static uint64_t
read_clock(void *context UNUSED)
{
	void (*const act)(struct store *) = interruption;
	const uint64_t ms = now_ms;

	interruption = NULL;
	if (act != NULL)
		act(talk_machine(t, 0)->server.store);
	return ms;
}

static void
pass_ms(uint64_t ms)
{
	struct machine *m = talk_machine(t, 0);

	now_ms += ms;
	store_clock_set(m->server.store, (uint32_t)(now_ms / 1000));
}

static void
setup(void)
{
	t = talk_new(0);
	redis = talk_client(t, 0);
	memcached = talk_client(t, 0);
	now_ms = store_clock(talk_machine(t, 0)->server.store) * UINT64_C(1000) + 700;
	store_clock_source_set(talk_machine(t, 0)->server.store, read_clock, NULL);
}

static void
teardown(void)
{
	talk_free(t);
}

TestSuite(strings, .init = setup, .fini = teardown);

#define SAY_MEMCACHED(request, wanted)                                                             \
	do {                                                                                       \
		talk_send(memcached, SLICE_LITERAL(request));                                      \
		HEAR(memcached, wanted);                                                           \
	} while (0)

/* Sends the words of COMMAND, with a value of 1 MiB in place of "?". */
static void
send_too_large(const char *command)
{
	static char value[1 << 20];
	struct slice rest = slice_of_string(command), argv[8];
	size_t argc = 0;

	while (rest.len > 0) {
		const struct slice word = slice_take_until(&rest, ' ');

		argv[argc++] = slice_is(word, "?") ? slice_of(value, sizeof(value)) : word;
	}
	talk_send_words(redis, argv, argc);
	HEAR(redis, TOO_LARGE);
}

Test(strings, an_expiry_ends_after_its_last_millisecond)
{
	SAY(redis, "SET a 1 EX 1", "+OK\r\n");
	SAY(redis, "SET b 1", "+OK\r\n");
	SAY(redis, "PEXPIRE b 1000", ":1\r\n");
	pass_ms(500);
	SAY(redis, "TTL a", ":1\r\n");
	pass_ms(1);
	SAY(redis, "TTL a", ":0\r\n");
	SAY(redis, "PTTL b", ":499\r\n");
	pass_ms(499);
	SAY(redis, "EXISTS a b", ":2\r\n");
	pass_ms(1);
	SAY(redis, "MGET a b", "*2\r\n" NIL NIL);
}

Test(strings, changes_keep_the_milliseconds)
{
	SAY(redis, "PSETEX k 1234 9", "+OK\r\n");
	SAY(redis, "INCR k", ":10\r\n");
	SAY(redis, "INCRBYFLOAT k 0.5", "$4\r\n10.5\r\n");
	SAY(redis, "APPEND k x", ":5\r\n");
	SAY(redis, "SETRANGE k 20000 x", ":20001\r\n");
	SAY(redis, "SET k v KEEPTTL", "+OK\r\n");
	SAY(redis, "RENAME k l", "+OK\r\n");
	SAY(redis, "PTTL l", ":1234\r\n");
}

Test(strings, a_far_expiry_is_capped)
{
	char ttl[32];

	(void)snprintf(ttl, sizeof(ttl), ":%" PRIu64 "\r\n", STORE_EXPIRY_MS_MAX - now_ms);
	SAY(redis, "SET a v EX 3153600000", "+OK\r\n");
	SAY(redis, "PTTL a", ttl);
	SAY(redis, "SET b v", "+OK\r\n");
	SAY(redis, "PEXPIREAT b 9223372036854775807", ":1\r\n");
	SAY(redis, "PTTL b", ttl);
}

Test(strings, a_refused_overwrite_removes_the_previous_value)
{
	static const char *const commands[] = {
	    "SET k ?", "SET k ? XX", "SET k ? KEEPTTL", "SETEX k 9 ?", "GETSET k ?", "MSET k ?"};

	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		SAY(redis, "SET k old", "+OK\r\n");
		send_too_large(commands[i]);
		SAY(redis, "GET k", NIL);
	}
	SAY(redis, "MSET a old b old", "+OK\r\n");
	send_too_large("MSET a ? b new");
	SAY(redis, "MGET a b", "*2\r\n" NIL "$3\r\nnew\r\n");
}

Test(strings, other_refusals_change_nothing)
{
	static const char *const commands[] = {
	    "SET k ? NX", "SETNX k ?", "APPEND k ?", "SETRANGE k 1 ?", "SETRANGE k 2000000 x"};

	SAY(redis, "SET k old", "+OK\r\n");
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		send_too_large(commands[i]);
		SAY(redis, "GET k", "$3\r\nold\r\n");
	}
}

Test(strings, changes_keep_the_flags_of_memcached_clients)
{
	SAY_MEMCACHED("set k 77 0 1\r\n9\r\n", "STORED\r\n");
	SAY(redis, "INCR k", ":10\r\n");
	SAY(redis, "APPEND k x", ":3\r\n");
	SAY(redis, "SETRANGE k 0 2", ":3\r\n");
	SAY(redis, "EXPIRE k 100", ":1\r\n");
	SAY(redis, "COPY k l", ":1\r\n");
	SAY_MEMCACHED("get l\r\n", "VALUE l 77 3\r\n20x\r\nEND\r\n");
	SAY(redis, "SET l new KEEPTTL", "+OK\r\n");
	SAY_MEMCACHED("get l\r\n", "VALUE l 0 3\r\nnew\r\nEND\r\n");
}

Test(strings, commands_count_in_stats)
{
	const struct counters *n = &talk_machine(t, 0)->worker->counters;

	SAY(redis, "MSET a 1 b 2", "+OK\r\n");
	SAY(redis, "SETNX a 1", ":0\r\n");
	SAY(redis, "APPEND a 0", ":2\r\n");
	send_too_large("SETNX c ?");
	cr_expect(n->cmd_set == 4 && n->store_too_large == 1);
	SAY(redis, "MGET a c", "*2\r\n$2\r\n10\r\n" NIL);
	SAY(redis, "EXISTS a c", ":1\r\n");
	cr_expect(n->get_hits == 1 && n->get_misses == 1);
	SAY(redis, "INCR a", ":11\r\n");
	SAY(redis, "DECR c", ":-1\r\n");
	cr_expect(n->incr_hits == 1 && n->decr_misses == 1);
	SAY(redis, "EXPIRE a 9", ":1\r\n");
	SAY(redis, "PERSIST d", ":0\r\n");
	cr_expect(n->touch_hits == 1 && n->touch_misses == 1);
	SAY(redis, "DEL a b d", ":2\r\n");
	cr_expect(n->delete_hits == 2 && n->delete_misses == 1);
}

Test(strings, reads_of_a_description_are_no_access)
{
	SAY(redis, "SET k v", "+OK\r\n");
	pass_ms(5000);
	SAY(redis, "TYPE k", "+string\r\n");
	SAY(redis, "TTL k", ":-1\r\n");
	SAY(redis, "OBJECT ENCODING k", "$6\r\nembstr\r\n");
	SAY(redis, "OBJECT IDLETIME k", ":5\r\n");
	SAY(redis, "OBJECT FREQ k", ":0\r\n");
	SAY(redis, "TOUCH k", ":1\r\n");
	SAY(redis, "OBJECT IDLETIME k", ":0\r\n");
	SAY(redis, "OBJECT FREQ k", ":1\r\n");
}

static void
expire_and_remove_b(struct store *st)
{
	const struct store_key b = store_key(st, "b", 1);

	pass_ms(200);
	(void)store_delete(st, &b);
}

static void
set_b(struct store *st)
{
	const struct store_key b = store_key(st, "b", 1);

	cr_assert(store_set(st, &b, &(struct store_head){.size = 3}, "new") == STORE_OK);
}

static void
expire_and_set_b(struct store *st)
{
	pass_ms(200);
	set_b(st);
}

static void
flush_and_set_b(struct store *st)
{
	(void)store_flush_prefix_now(
	    st, 0, SLICE_LITERAL("lasting"), STORE_FROM_SELF, STORE_SEQNO_MAX);
	set_b(st);
}

/* ACT runs after an MGET has found "a" alive, and before it looks for "b". The reply must not mix
 * the states before and after ACT. With client flags, "a" is checked as soon as it is found. */
static void
interrupt_mget(void (*act)(struct store *), const char *reply)
{
	SAY_MEMCACHED("set a 1 0 3\r\nold\r\n", "STORED\r\n");
	SAY(redis, "PEXPIRE a 100", ":1\r\n");
	SAY(redis, "SET b old PX 100", "+OK\r\n");
	SAY(redis, "SET lasting old", "+OK\r\n");
	interruption = act;
	SAY(redis, "MGET lasting a b", reply);
}

Test(strings, the_keys_of_an_mget_expire_together)
{
	interrupt_mget(expire_and_remove_b, "*3\r\n$3\r\nold\r\n" NIL NIL);
}

Test(strings, an_mget_has_no_value_that_expired_before_another_was_written)
{
	interrupt_mget(expire_and_set_b, "*3\r\n$3\r\nold\r\n" NIL "$3\r\nnew\r\n");
}

Test(strings, an_mget_has_no_value_that_was_flushed_before_another_was_written)
{
	interrupt_mget(flush_and_set_b, "*3\r\n" NIL "$3\r\nold\r\n$3\r\nnew\r\n");
}
