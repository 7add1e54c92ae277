/* t/slab/test_sampled.c: why reads miss, what more memory would bring, and how old evicted items were: beside what the test
 * has seen itself, and beside stores that have that memory. */
#include <criterion/criterion.h>
#include <math.h>

#include <string.h>

#include "slab/seqno.h"
#include "slab/store.h"
#include "t/lib/random.h"

#define MIB  (1u << 20)
#define TURN 64u /* requests between two quiescent points */

static struct store *st;
static uint64_t requests;

/* SEED chooses the sample. */
static void
begin_with(size_t memory, enum store_eviction eviction, uint64_t seed)
{
	const struct store_options options = {
	    .memory_limit = memory, .eviction = eviction, .hash_seed = seed};
	const char *error;

	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
}

static void
begin(size_t memory, enum store_eviction eviction)
{
	begin_with(memory, eviction, 1);
}

static void
tear_down(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(sampled, .init = store_thread_join, .fini = tear_down);

/* ---------------------------------------------------------------- requests */

/* Makes the key of NUMBER, which holds until the next call. All are of one length, and so all items of one class. */
static struct store_key
key_of(uint32_t number)
{
	static char text[14] = "key:";

	if (++requests % TURN == 0)
		store_thread_quiescent();
	if (requests % 1024 == 0)
		(void)store_maintenance(st);
	memcpy(text + 4, &number, sizeof(number));
	return store_key(st, text, sizeof(text));
}

static void
put(uint32_t number, uint32_t exptime)
{
	static const char value[100];
	const struct store_key key = key_of(number);
	const struct store_head head = {.size = sizeof(value), .exptime = exptime};

	cr_assert_eq(store_set(st, &key, &head, value), STORE_OK);
}

static void
put_all(uint32_t first, uint32_t n, uint32_t exptime)
{
	for (uint32_t i = 0; i < n; i++)
		put(first + i, exptime);
}

/* Reads a key as a client does; false where it is missed. */
static bool
get(uint32_t number)
{
	const struct store_key key = key_of(number);
	struct store_view view;

	do {
		if (!store_read_begin(st, &key, STORE_READ_COUNT, &view)) {
			store_missed(st, &key);
			return false;
		}
	} while (!store_read_end(st, &view));
	return true;
}

/* Reads N keys; returns how many of those that are missed are in the sample. */
static uint64_t
miss_all(uint32_t first, uint32_t n)
{
	uint64_t sampled = 0;

	for (uint32_t i = 0; i < n; i++)
		if (!get(first + i))
			sampled += store_samples(key_of(first + i).hash);
	return sampled;
}

/* ---------------------------------------------------------------- reasons */

#define N 10000u

/* Whether the store says of so many sampled keys that they were missed for REASON, since it was asked last, and says nothing else. */
static void
expect(enum store_miss reason, uint64_t sampled)
{
	struct store_misses m;

	cr_assert_gt(sampled, 0);
	store_misses(st, &m);
	cr_assert_eq(m.one_in, 64);
	for (unsigned i = 0; i < STORE_MISSES; i++)
		cr_assert_eq(m.first[i], i == reason ? 64 * sampled : 0, "%u: %lu, not %lu", i,
		    m.first[i], i == reason ? 64 * sampled : 0);
	store_stats_reset(st);
}

Test(sampled, tells_why_reads_miss)
{
	begin(64 * MIB, STORE_EVICT_S3FIFO);
	expect(STORE_MISS_UNKNOWN, miss_all(0, N));

	put_all(0, N, 10);
	store_clock_set(st, 10);
	expect(STORE_MISS_EXPIRED, miss_all(0, N));

	put_all(0, N, 0);
	for (uint32_t i = 0; i < N; i++) {
		const struct store_key key = key_of(i);

		cr_assert_eq(store_delete(st, &key), STORE_OK);
	}
	expect(STORE_MISS_DELETED, miss_all(0, N));

	put_all(0, N, 0);
	store_flush(st, 0);
	expect(STORE_MISS_FLUSHED, miss_all(0, N));
}

/* What was evicted and has expired or was flushed since would be gone with any memory. */
Test(sampled, tells_what_was_evicted)
{
	begin(MIB, STORE_EVICT_S3FIFO);
	put_all(0, N, 10);
	put_all(N, N, 0);
	expect(STORE_MISS_EVICTED, miss_all(0, N / 2));
	store_clock_set(st, 10);
	expect(STORE_MISS_EXPIRED, miss_all(N / 2, N / 2));
	put_all(2 * N, N, 0);
	store_flush(st, 0);
	expect(STORE_MISS_FLUSHED, miss_all(N, N));
}

Test(sampled, counts_a_miss_once)
{
	uint64_t sampled;

	begin(64 * MIB, STORE_EVICT_S3FIFO);
	sampled = miss_all(0, 1000);
	cr_assert_eq(miss_all(0, 1000), sampled);
	expect(STORE_MISS_UNKNOWN, sampled);
	put_all(0, 1000, 10);
	store_clock_set(st, 10);
	sampled = miss_all(0, 1000);
	cr_assert_eq(miss_all(0, 1000), sampled);
	expect(STORE_MISS_EXPIRED, sampled);
}

/* A cluster moves items to other nodes: nobody has deleted them. */
Test(sampled, forgets_what_has_moved)
{
	begin(64 * MIB, STORE_EVICT_S3FIFO);
	put_all(0, N, 0);
	for (uint32_t i = 0; i < N; i++) {
		const struct store_key key = key_of(i);
		struct store_entry entry;

		store_enter(st, &key, &entry);
		cr_assert(entry.found);
		store_entry_drop(&entry);
		store_leave(&entry);
	}
	expect(STORE_MISS_UNKNOWN, miss_all(0, N));
}

/* With more keys than its table has room for, the sample becomes smaller, and its estimates stay right. */
Test(sampled, thins_out)
{
	const uint32_t many = 500000;
	struct store_misses m;
	uint64_t missed = 0;

	begin(4 * MIB, STORE_EVICT_S3FIFO);
	put_all(0, many, 0);
	store_misses(st, &m);
	cr_assert_gt(m.one_in, 64);
	for (uint32_t i = many - 100000; i < many; i++)
		missed += !get(i);
	store_misses(st, &m);
	cr_assert_gt(missed, 50000);
	cr_assert_float_eq((double)m.first[STORE_MISS_EVICTED] / (double)missed, 1, 0.35);
	cr_assert_eq(m.first[STORE_MISS_DELETED] + m.first[STORE_MISS_EXPIRED], 0);
}

/* ---------------------------------------------------------------- advice */

#define KEYS     400000u
#define REQUESTS 1000000u

/* The store holds some 60,000 items, and the sample 900 of them; with more it would say more surely. */
#define TOLERANCE 0.06

/* Clients ask for keys by a power law, and store what they miss. Returns how many they miss once the store is full. */
static uint64_t
replay(size_t memory, enum store_eviction eviction, struct random_state trace)
{
	uint64_t missed = 0;

	begin_with(memory, eviction, trace.state);
	for (uint32_t i = 0; i < 2 * REQUESTS; i++) {
		double u = (double)(random_next(&trace) >> 11) * 0x1p-53;
		uint32_t number = (uint32_t)(KEYS * pow(u, 5));

		if (i == REQUESTS) {
			missed = 0;
			store_stats_reset(st);
		}
		store_clock_set(st, 1 + i / 20000);
		if (get(number))
			continue;
		put(number, 0);
		missed++;
	}
	return missed;
}

/* Compares what a store says with stores that have the memory: from number FIRST of ADVICE_PERCENTS on. Both are shares of
 * the misses. */
static void
check_advice(enum store_eviction eviction, unsigned first)
{
	static const unsigned percents[] = {ADVICE_PERCENTS};
	const size_t memory = 8 * MIB;
	struct random_state trace;
	struct store_misses m;
	uint64_t missed;

	random_init(&trace);
	missed = replay(memory, eviction, trace);
	store_misses(st, &m);
	cr_assert_gt(m.lately, 0);
	for (unsigned i = first; i < ADVICES; i++) {
		double said = (double)m.saved[i] / (double)m.lately;
		size_t more = memory + memory * percents[i] / 100;
		double was;

		store_free(&st);
		was = 1 - (double)replay(more, eviction, trace) / (double)missed;
		printf("+%u %% memory: said %.3f, was %.3f\n", percents[i], said, was);
		cr_expect_float_eq(said, was, TOLERANCE, "said %.3f, was %.3f", said, was);
	}
}

Test(sampled, advises_s3fifo)
{
	check_advice(STORE_EVICT_S3FIFO, 0);
}

Test(sampled, advises_lru)
{
	check_advice(STORE_EVICT_LRU, ADVICES - 1);
}

/* ---------------------------------------------------------------- what is evicted */

/* A store that nobody reads evicts the oldest first. */
Test(sampled, knows_the_age_of_what_is_evicted)
{
	const uint32_t each_second = 100;
	struct store_class_stats c = {0};
	struct store_stats all;
	double age;

	begin(MIB, STORE_EVICT_S3FIFO);
	for (uint32_t now = 1; now < 400; now++) {
		store_clock_set(st, now);
		(void)store_maintenance(st);
		put_all(now * each_second, each_second, 0);
	}
	store_stats(st, &all);
	for (unsigned id = 1; id <= all.classes && c.evicted == 0; id++)
		cr_assert(store_class_stats(st, id, &c));
	cr_assert_gt(c.evicted, 1000);
	age = (double)all.items / each_second;
	cr_assert_float_eq(c.evicted_age, age, age / 10, "%.1f, not %.1f", c.evicted_age, age);
	cr_assert_float_eq(c.evicted_idle, age, age / 10);
	cr_assert_float_eq(c.evicted_unread, 1, 1e-9);
}

Test(sampled, knows_the_age_of_a_number)
{
	uint64_t numbers[3000];

	begin(MIB, STORE_EVICT_S3FIFO);
	for (uint32_t now = 1; now < 3000; now++) {
		store_clock_set(st, now);
		(void)store_maintenance(st);
		numbers[now] = store_seqno_take(st);
	}
	for (uint32_t then = 1; then < 3000; then++) {
		double age = 2999 - then;

		cr_assert_float_eq(seqno_age(st, numbers[then]), age, age / 8 + 1, "%u, not %.0f",
		    seqno_age(st, numbers[then]), age);
	}
}
