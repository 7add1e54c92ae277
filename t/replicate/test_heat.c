/* t/replicate/test_heat.c: with full memory and Zipf's popularity, the copies of a replica answer
 * as many reads as the items of the primary.
 *
 * Two nodes, each the primary of half of the keys, which do not all fit. The primary sets a
 * key after each read that misses. Then the same reads go to the copies on the other node,
 * as after a failover.
 */
#include <math.h>
#include <stdio.h>

#include "t/replicate/sim.h"

#define KEYS  60000u
#define LOAD  1200000u
#define LOOKS 200000u

#define HOTTEST 10u

static double weights[KEYS];

/* Zipf's distribution with the exponent 0.9: WEIGHTS[I] is the chance of the first I + 1 keys. */
static void
weigh(void)
{
	double sum = 0;

	for (unsigned i = 0; i < KEYS; i++)
		weights[i] = sum += pow(i + 1, -0.9);
	for (unsigned i = 0; i < KEYS; i++)
		weights[i] /= sum;
}

static unsigned
draw(struct random_state *r)
{
	double x = (double)(random_next(r) >> 11) * 0x1p-53;
	unsigned low = 0, high = KEYS - 1;

	while (low < high) {
		unsigned middle = (low + high) / 2;

		if (weights[middle] < x)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static size_t
size_of(unsigned n)
{
	return 100 + n * 7919u % 600;
}

/* Whether the store has NAME. HOW are flags of store_read_begin. */
static bool
reads(struct store *st, struct slice name, unsigned how)
{
	struct store_key key = store_key(st, name.ptr, name.len);
	struct store_view view;

	do {
		if (!store_read_begin(st, &key, how, &view))
			return false;
	} while (!store_read_end(st, &view));
	return true;
}

static void
sets(struct store *st, struct slice name, size_t size)
{
	static const char value[1000];
	struct store_key key = store_key(st, name.ptr, name.len);
	struct store_head head = {.size = size};
	struct store_put how = {.mode = STORE_SET};
	struct store_pending pending;
	uint64_t version;

	assert_int_equal(store_offer(st, &pending, &key, &head, value), STORE_OK);
	assert_int_equal(store_put(st, &key, &pending, &how, &version), STORE_OK);
}

static void
turns(struct sim *sim, bool upkeep)
{
	for (unsigned n = 0; n < sim->count; n++) {
		for (unsigned w = 0; w < SIM_WORKERS; w++) {
			sim_turn(sim, n, w);
			sim_tick(sim, n, w);
		}
		if (upkeep)
			(void)store_maintenance(sim->nodes[n].store);
	}
	for (unsigned i = 0; i < SIM_LINKS; i++)
		for (unsigned which = 0; which < 2; which++)
			while (sim_deliver(sim, &sim->links[i], which))
				;
}

static void
load(struct sim *sim)
{
	char text[32];

	for (unsigned i = 0; i < LOAD; i++) {
		unsigned n = draw(&sim->chance);
		struct slice name = slice_of(text, (size_t)snprintf(text, sizeof(text), "k%u", n));
		struct sim_node *primary = &sim->nodes[sim_primary(sim, name)];

		replicate_worker_enter(primary->workers[i % SIM_WORKERS]);
		if (!reads(primary->store, name, STORE_READ_VALUE | STORE_READ_COUNT))
			sets(primary->store, name, size_of(n));
		if (i % 64 == 0)
			turns(sim, i % 4096 == 0);
		if (i % 40000 == 0)
			for (unsigned k = 0; k < sim->count; k++)
				store_clock_set(sim->nodes[k].store, 100 + i / 40000);
	}
	turns(sim, true);
}

/* Hits in 1000 reads at NODE, of keys whose primary is PRIMARY. A client refills a key after a miss.
 * That counts for the few hottest keys, each of which has several per cent of all reads. */
static double
ratio(struct sim *sim, unsigned primary, unsigned node, uint64_t seed)
{
	struct random_state r = {seed};
	char text[32];
	unsigned hits = 0, all = 0;
	bool refilled[HOTTEST] = {false};

	for (unsigned i = 0; i < LOOKS; i++) {
		unsigned n = draw(&r);
		struct slice name = slice_of(text, (size_t)snprintf(text, sizeof(text), "k%u", n));

		if (sim_primary(sim, name) != primary)
			continue;
		all++;
		hits += reads(sim->nodes[node].store, name, 0) || (n < HOTTEST && refilled[n]);
		if (n < HOTTEST)
			refilled[n] = true;
	}
	return 1000.0 * hits / all;
}

static void
copies_are_worth_as_much(void **state)
{
	struct sim sim = {
	    .count = 2, .copies = 1, .memory = 12u << 20, .backlog = 8u << 20, .counts_hits = true};
	struct store_stats stats;
	double mean = 0;

	(void)state;
	random_init(&sim.chance);
	weigh();
	sim_start(&sim);
	load(&sim);
	for (unsigned primary = 0; primary < 2; primary++) {
		uint64_t seed = random_next(&sim.chance);
		double before = ratio(&sim, primary, primary, seed);
		double after = ratio(&sim, primary, !primary, seed);

		store_stats(sim.nodes[primary].store, &stats);
		printf(
		    "node %u: %.1f hits of 1000; without it %.1f: %.2f %%; %llu items, %llu evictions\n",
		    primary, before, after, 100 * after / before, (unsigned long long)stats.items,
		    (unsigned long long)stats.evictions);
		assert_true(stats.evictions > KEYS / 4);
		assert_true(after >= 0.98 * before);
		mean += before / 2;
	}
	/* Without hints, the mean is about 830. */
	assert_true(mean >= 839);
	sim_stop(&sim);
}

static unsigned
queued_hint_frames(const struct sim *sim)
{
	const struct sim_message *m;
	unsigned n = 0;

	for (unsigned i = 0; i < SIM_LINKS; i++)
		STAILQ_FOREACH(m, &sim->links[i].side[0].sent, entry)
			n += m->frame.type == FRAME_HEAT;
	return n;
}

/* Reads a new key, and returns after how many ticks its hint leaves the primary. */
static unsigned
ticks_until_hint(struct sim *sim, struct slice name, size_t other_output)
{
	const unsigned primary = sim_primary(sim, name);
	struct sim_node *node = &sim->nodes[primary];
	unsigned ticks = 0;

	replicate_worker_enter(node->workers[0]);
	sets(node->store, name, 10);
	sim_settle(sim);
	replicate_worker_enter(node->workers[0]);
	assert_true(reads(node->store, name, STORE_READ_VALUE | STORE_READ_COUNT));
	sim_unsent_extra = other_output;
	for (sim_turn(sim, primary, 0); queued_hint_frames(sim) == 0 && ticks < 100; ticks++) {
		sim_time += 20000;
		sim_tick(sim, primary, 0);
		sim_turn(sim, primary, 0);
	}
	sim_unsent_extra = 0;
	return ticks;
}

static void
a_lone_hint_waits_for_another_packet(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 12u << 20, .backlog = 1u << 20};

	(void)state;
	random_init(&sim.chance);
	sim_start(&sim);
	assert_int_equal(ticks_until_hint(&sim, SLICE_LITERAL("alone"), 0), 25);
	assert_int_equal(ticks_until_hint(&sim, SLICE_LITERAL("with-ping"), FRAME_HEAD), 1);
	sim_stop(&sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(copies_are_worth_as_much),
	    cmocka_unit_test(a_lone_hint_waits_for_another_packet),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
