/* t/stats/test_prefix.c: which prefixes were read lately, on a clock of the test's own. */
#include <criterion/criterion.h>
#include <string.h>

#include "server/core/latency.h"
#include "server/core/worker.h"
#include "server/stats/prefix.h"

#define HOUR 3600u

static struct worker worker;
static struct latency_history *workers;
static struct recent *recent;

static void
set_up(void)
{
	static struct worker *const all[] = {&worker};

	cr_assert(hotkeys_init(&worker.hotkeys, 1));
	workers = latency_history_new();
	latency_watch(workers, all, 1);
	recent = recent_new(':');
	recent_second(recent, workers, 1);
}

static void
tear_down(void)
{
	recent_free(&recent);
	latency_history_free(&workers);
	hotkeys_fini(&worker.hotkeys);
}

TestSuite(recent, .init = set_up, .fini = tear_down);

/* The worker reads KEY, and a second passes. So few reads are all counted. */
static void
get(const char *key, bool hit, uint32_t now)
{
	const struct store_key read = {.data = key, .len = (uint16_t)strlen(key)};

	hotkeys_count(&worker.hotkeys, &read, 1, HOTKEYS_READ, !hit);
	recent_second(recent, workers, now);
}

static void
expect(const char *name, uint64_t reads, uint64_t hits, const struct recent_prefix *prefix)
{
	cr_assert(slice_is(slice_of(prefix->name, prefix->len), name));
	cr_assert_eq(prefix->reads, reads);
	cr_assert_eq(prefix->hits, hits);
}

Test(recent, tells_the_most_read_first)
{
	struct recent_prefix top[RECENT_TOP];
	char key[8];

	get("b:1", true, 2);
	get("a:1", true, 2);
	get("a:2", false, 2);
	get("none", true, 2);
	cr_assert_eq(recent_top(recent, top), 2);
	expect("a", 2, 1, &top[0]);
	expect("b", 1, 1, &top[1]);
	for (unsigned i = 0; i < 2 * RECENT_TOP; i++) {
		(void)snprintf(key, sizeof(key), "%u:", i);
		get(key, false, 2);
	}
	get("b:2", false, 2);
	get("b:3", false, 2);
	cr_assert_eq(recent_top(recent, top), RECENT_TOP);
	expect("b", 3, 1, &top[0]);
	expect("a", 2, 1, &top[1]);
	recent_reset(recent);
	cr_assert_eq(recent_top(recent, top), 0);
}

Test(recent, forgets_what_is_over)
{
	struct recent_prefix top[RECENT_TOP];

	get("old:1", true, HOUR / 2);
	get("new:1", true, HOUR + HOUR / 4);
	cr_assert_eq(recent_top(recent, top), 2);
	get("new:2", true, 2 * HOUR + HOUR / 2);
	cr_assert_eq(recent_top(recent, top), 1);
	expect("new", 2, 2, &top[0]);
	for (uint32_t now = 3 * HOUR; now < 5 * HOUR; now += 60)
		recent_second(recent, workers, now);
	cr_assert_eq(recent_top(recent, top), 0);
}
