/* t/stats/test_slow.c: which requests of a turn the slow log has, what it says of them, and how many of a second.
 *
 * The times are made up: slow_served is told what the worker's clock would have said. */
#include <criterion/criterion.h>

#include "server/core/slow.h"
#include "server/stats/slow.h"
#include "t/lib/machine.h"

#define LIMIT   1000000 /* ticks; nothing that the test itself does takes so long */
#define MEMORY  ((size_t)8 << 20)
#define ENTRIES 256u

static struct machine m;
static struct slow_entry entries[ENTRIES];

static void
begin(void)
{
	machine_init(&m, MEMORY);
	m.worker->tally.limit = LIMIT;
	m.worker->tally.begun = 1000;
	m.worker->tally.mark = 10; /* of a turn before */
}

static void
end(void)
{
	machine_fini(&m);
}

TestSuite(slow, .init = begin, .fini = end);

/* The worker was busy with a client for so many TICKS, in which it has executed INPUT. Returns its connection. */
static struct conn *
serve(const char *input, uint64_t ticks)
{
	struct latency_tally *t = &m.worker->tally;
	struct conn *c = machine_conn(&m);
	uint64_t now = (t->mark > t->begun ? t->mark : t->begun) + ticks;

	c->protocol = PROTOCOL_TEXT;
	if (now - t->begun > LIMIT)
		slow_served(c, slice_of_string(input), now);
	t->mark = now;
	return c;
}

static void
serve_and_close(const char *input, uint64_t ticks)
{
	struct conn *c = serve(input, ticks);

	conn_free(&c);
}

static uint32_t
told(void)
{
	return slow_log_read(m.server.slow, entries, ENTRIES);
}

static void
check_key(const struct slow_entry *e, const char *key)
{
	cr_assert_eq(e->key_len, strlen(key));
	cr_assert_arr_eq(e->key, key, strlen(key));
}

/* ---------------------------------------------------------------- turns */

Test(slow, one_is_slow_and_others_wait)
{
	serve_and_close("get quick\r\n", 2000);
	serve_and_close("get slow\r\n", 3 * LIMIT);
	for (unsigned i = 0; i < 10; i++)
		serve_and_close("get late\r\n", 2000);
	cr_assert_eq(told(), 1);
	cr_assert_eq(entries[0].op, OP_GET);
	check_key(&entries[0], "slow");
	cr_assert_eq(entries[0].spent[SLOW_OTHERS], latency_microseconds(m.server.latency, 2000));
	cr_assert_gt(entries[0].spent[SLOW_WORK], 1000 * entries[0].spent[SLOW_OTHERS]);
	cr_assert_eq(m.worker->counters.slow_requests, 1);
	cr_assert_eq(m.worker->counters.slow_waits, 10);
}

Test(slow, many_are_quick_and_too_many)
{
	for (unsigned i = 0; i < 100; i++)
		serve_and_close("get k\r\n", LIMIT / 10);
	cr_assert_eq(told(), 1);
	cr_assert_gt(entries[0].spent[SLOW_OTHERS], 5 * entries[0].spent[SLOW_WORK]);
	cr_assert_eq(m.worker->counters.slow_requests, 0);
	cr_assert_eq(m.worker->counters.slow_waits, 90);
}

Test(slow, two_of_a_turn_are_slow)
{
	serve_and_close("get first\r\n", 2 * LIMIT);
	serve_and_close("get second\r\n", 3 * LIMIT);
	cr_assert_eq(told(), 2);
	cr_assert_eq(m.worker->counters.slow_requests, 2);
}

/* ---------------------------------------------------------------- what it was */

Test(slow, pipeline_names_the_one_with_most_to_do)
{
	serve_and_close("get a\r\nset b 0 0 5\r\nhello\r\nget c\r\nmn\r\n", 2 * LIMIT);
	serve_and_close("get a\r\nstats items\r\nget b\r\n", 3 * LIMIT);
	serve_and_close("get a\r\nget b c d e f\r\nget g\r\n", 4 * LIMIT);
	serve_and_close("no command\r\n", 5 * LIMIT);
	cr_assert_eq(told(), 4);
	for (unsigned i = 0; i < 4; i++) {
		const struct slow_entry *e = &entries[i];

		if (e->op == OP_SET) {
			check_key(e, "b");
			cr_assert_eq(e->bytes, 5);
		} else if (e->op == OP_GET) {
			check_key(e, "b");
			cr_assert_eq(e->keys, 5);
		} else {
			cr_assert(e->op == OP_STATS || e->op == OP_COUNT);
			cr_assert_eq(e->keys, 0);
		}
	}
}

Test(slow, long_key_keeps_both_ends)
{
	char input[300];
	struct slow_entry e = {0};
	struct conn *c = serve("", 0);

	memset(input, 'm', sizeof(input));
	memcpy(input, "get begin", 9);
	memcpy(input + 4 + PROTO_KEY_MAX - 3, "end\r\n", 6);
	slow_describe(c, slice_of_string(input), &e);
	conn_free(&c);
	cr_assert_eq(e.key_len, PROTO_KEY_MAX);
	cr_assert_arr_eq(e.key, "beginm", 6);
	cr_assert_arr_eq(e.key + SLOW_KEY_MAX - 4, "mend", 4);
}

/* ---------------------------------------------------------------- the log */

static void
put(struct slow_log *log, uint64_t second, uint64_t weight)
{
	const struct slow_entry e = {.ended = second * 1000000 + weight, .weight = weight};

	if (slow_log_wants(log, e.ended, weight))
		slow_log_add(log, &e);
}

Test(slow, second_keeps_its_slowest)
{
	struct slow_log *log = slow_log_new(ENTRIES, true);
	const uint64_t share = ENTRIES / SLOW_SECONDS;

	for (uint64_t second = 1; second <= 2 * SLOW_SECONDS; second++)
		for (uint64_t i = 0; i < 1000; i++)
			put(log, second, 1 + i * 7919 % 1000);
	cr_assert_eq(slow_log_read(log, entries, ENTRIES), ENTRIES);
	for (uint64_t i = 0; i < ENTRIES; i++) {
		cr_assert_eq(entries[i].ended / 1000000, 2 * SLOW_SECONDS - i / share);
		cr_assert_eq(entries[i].weight, 1000 - i % share);
	}
	slow_log_reset(log);
	cr_assert_eq(slow_log_read(log, entries, ENTRIES), 0);
	slow_log_free(&log);
}

Test(slow, who_only_waited_is_the_first_of_a_second)
{
	struct slow_log *log = slow_log_new(1, true);

	put(log, 1, 0);
	put(log, 1, 0);
	cr_assert_eq(slow_log_read(log, entries, ENTRIES), 1);
	put(log, 1, 5);
	put(log, 1, 0);
	cr_assert_eq(slow_log_read(log, entries, ENTRIES), 1);
	cr_assert_eq(entries[0].weight, 5);
	slow_log_free(&log);
}
