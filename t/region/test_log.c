/* t/region/test_log.c: the entries of the region log, and its cursors. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/region/log/impl.h"

#define KEYS    20000u
#define WRITERS 2u

enum { BUSY, QUIET };

static struct region region;
static struct region_log state;

/* What a cursor has visited. */
static struct seen {
	uint64_t times[KEYS];
	unsigned entries, before_flush;
} seen;

/* The clock is ahead of the wall clock, so each time is one more than the last. */
static void
begin(void)
{
	region.log = &state;
	region.clock.last = region_wall() + 100000 * REGION_SECOND;
	state.chunks_max = 1024;
	cr_assert(log_pool_reset(&region, BUSY) && log_pool_reset(&region, QUIET));
}

static void
end(void)
{
	log_pool_free(&state.pools[BUSY]);
	log_pool_free(&state.pools[QUIET]);
}

TestSuite(log, .init = begin, .fini = end);

static uint64_t
now(void)
{
	return region_now(&region.clock);
}

static void
pass(uint64_t milliseconds)
{
	(void)add_relaxed(&region.clock.last, milliseconds * REGION_MS);
}

static uint64_t
change(unsigned slot, unsigned n)
{
	char key[16];
	const int len = snprintf(key, sizeof(key), "%08u", n);

	return log_append(&region, slot, n * UINT64_C(0x9e3779b97f4a7c15) >> 20,
	    (struct region_entry){.kind = REGION_DELETE, .key = slice_of(key, (size_t)len)});
}

static void
visit(void *context UNUSED, const struct region_entry *e)
{
	unsigned n = 0;

	if (e->kind == REGION_FLUSH) {
		seen.before_flush = seen.entries;
		return;
	}
	for (size_t i = 0; i < e->key.len; i++)
		n = 10 * n + (unsigned)(e->key.ptr[i] - '0');
	if (n >= KEYS || e->time <= seen.times[n])
		cr_assert_fail("key %u is repeated or out of order", n);
	seen.times[n] = e->time;
	seen.entries++;
}

static void
read_until(struct region_cursor *c, uint64_t until)
{
	for (bool more = true; more;) {
		const unsigned before = seen.entries;

		more = region_cursor_read(c, until, visit, NULL);
		if (seen.entries - before > REGION_CURSOR_ENTRIES)
			cr_assert_fail("one call has visited %u entries", seen.entries - before);
	}
}

/* Reads all from SINCE on with a new cursor, and returns its loss. */
static uint64_t
read_all(unsigned slot, uint64_t since)
{
	struct region_cursor *c = region_cursor_new(&region, slot, since);
	uint64_t loss;

	memset(&seen, 0, sizeof(seen));
	read_until(c, now());
	loss = region_cursor_take_loss(c);
	cr_assert_eq(region_cursor_take_loss(c), 0);
	region_cursor_free(&c);
	return loss;
}

Test(log, a_cursor_begins_at_its_time)
{
	static uint64_t times[KEYS];

	for (unsigned n = 0; n < KEYS; n++) {
		times[n] = change(BUSY, n);
		pass(n % 7 == 0);
	}
	for (unsigned first = 0; first < KEYS; first += 1999) {
		cr_assert_eq(read_all(BUSY, times[first]), 0);
		cr_assert_eq(seen.entries, KEYS - first);
		cr_assert_eq(seen.times[first], times[first]);
	}
	cr_assert_eq(read_all(QUIET, times[0]) + seen.entries, 0);
}

Test(log, a_cursor_stops_at_its_limit)
{
	struct region_cursor *c = region_cursor_new(&region, BUSY, now());
	const uint64_t first = change(BUSY, 1), second = change(BUSY, 2);

	read_until(c, second);
	cr_assert(seen.times[1] == first && seen.times[2] == 0);
	cr_assert_eq(region_cursor_reached(c), second);
	read_until(c, now());
	cr_assert_eq(seen.times[2], second);
	region_cursor_free(&c);
}

Test(log, a_flush_comes_before_later_changes)
{
	const uint64_t since = now();

	(void)log_append(&region, BUSY, 0,
	    (struct region_entry){.kind = REGION_FLUSH, .key = SLICE_LITERAL("")});
	for (unsigned n = 0; n < 2000; n++)
		(void)change(BUSY, n);
	(void)read_all(BUSY, since);
	cr_assert(seen.entries == 2000 && seen.before_flush == 0);
}

Test(log, an_overflow_is_a_loss_only_for_the_busy_pool)
{
	const uint64_t since = now();
	uint64_t loss;

	state.chunks_max = 64;
	for (unsigned n = 0; n < 100; n++)
		(void)change(QUIET, n);
	for (unsigned n = 0; n < KEYS; n++)
		(void)change(BUSY, n);
	cr_assert_leq(state.chunks, state.chunks_max);
	cr_assert(read_all(QUIET, since) == 0 && seen.entries == 100);

	loss = read_all(BUSY, since);
	cr_assert_eq(seen.entries + region_log_stats(&region).overwritten, KEYS);
	for (unsigned n = 0; n < KEYS; n++)
		if (seen.times[n] == 0 && since + 101 + n >= loss)
			cr_assert_fail("key %u is lost, and was logged after the loss", n);
	cr_assert_eq(read_all(BUSY, loss), 0);
	cr_assert_gt(seen.entries, KEYS / 4);
}

Test(log, a_cursor_that_keeps_up_loses_nothing)
{
	struct region_cursor *c = region_cursor_new(&region, BUSY, now());

	state.chunks_max = 2 * LOG_SHARES;
	for (unsigned n = 0; n < KEYS; n++) {
		(void)change(BUSY, n);
		if (n % 500 == 499)
			read_until(c, now());
	}
	cr_assert_gt(region_log_stats(&region).overwritten, 0);
	cr_assert(region_cursor_take_loss(c) == 0 && seen.entries == KEYS);
	region_cursor_free(&c);
}

Test(log, a_hot_key_takes_little_room)
{
	const uint64_t since = now();
	uint64_t last = 0;

	for (unsigned i = 0; i < 10000; i++) {
		last = change(BUSY, 1);
		pass(i % 100 == 0);
	}
	cr_assert_eq(read_all(BUSY, since), 0);
	cr_assert(seen.entries <= 11 && seen.times[1] == last);
	(void)read_all(BUSY, last);
	cr_assert_eq(seen.times[1], last);
}

Test(log, an_entry_that_was_read_takes_no_later_change)
{
	struct region_cursor *c = region_cursor_new(&region, BUSY, now());

	for (unsigned i = 0; i < 3; i++) {
		const uint64_t time = change(BUSY, 1);

		read_until(c, now());
		cr_assert_eq(seen.times[1], time);
	}
	region_cursor_free(&c);
}

static uint64_t written[KEYS]; /* atomic */

static void *
write_keys(void *first)
{
	for (unsigned n = *(const unsigned *)first; n < KEYS; n += WRITERS)
		store_relaxed(&written[n], change(BUSY, n));
	return NULL;
}

Test(log, a_cursor_has_seen_all_before_the_time_it_has_reached)
{
	static uint64_t reached_unseen[KEYS];
	static unsigned firsts[WRITERS] = {0, 1};
	struct region_cursor *c = region_cursor_new(&region, BUSY, now());
	pthread_t threads[WRITERS];

	for (unsigned i = 0; i < WRITERS; i++)
		cr_assert_eq(pthread_create(&threads[i], NULL, write_keys, &firsts[i]), 0);
	for (unsigned round = 0; round < 100 && seen.entries < KEYS; round++) {
		read_until(c, now());
		for (unsigned n = 0; n < KEYS; n++)
			if (seen.times[n] == 0)
				reached_unseen[n] = region_cursor_reached(c);
	}
	for (unsigned i = 0; i < WRITERS; i++)
		cr_assert_eq(pthread_join(threads[i], NULL), 0);
	read_until(c, now());
	for (unsigned n = 0; n < KEYS; n++)
		if (seen.times[n] != written[n] || written[n] < reached_unseen[n])
			cr_assert_fail("the cursor has passed key %u", n);
	region_cursor_free(&c);
}
