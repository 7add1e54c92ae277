/* t/slab/test_quota.c: pools: scenarios, then a model under random tables, also in threads.
 * SEED and STEPS vary the model. */
#include <pthread.h>
#include <unistd.h>

#include "slab/balance/donor.h"
#include "slab/move.h"
#include "slab/thread.h"
#include "t/lib/rounds.h"
#include "t/slab/pools.h"

#define MEMORY (4 * MB) /* 256 pages, as in a store of the default size */
#define PAGE   (MEMORY / 256)

static int
begin(void **state UNUSED)
{
	set_up();
	st = make_store((struct store_options){.memory_limit = MEMORY});
	return 0;
}

static int
end(void **state UNUSED)
{
	tear_down();
	return 0;
}

/* Writes COUNT keys from FIRST on, of SIZE to twice as many bytes. Returns how many were stored. */
static uint32_t
fill(char letter, uint32_t first, uint32_t count, uint32_t size)
{
	uint32_t stored = 0;

	for (uint32_t n = first; n < first + count; n++) {
		stored += put(letter, n, size + n * 7919 % size);
		if (n % 100 == 0)
			maintain();
	}
	return stored;
}

static uint32_t
present(char letter, uint32_t first, uint32_t count)
{
	uint32_t found = 0;

	for (uint32_t n = first; n < first + count; n++)
		found += get(letter, n);
	return found;
}

static void
settle(void)
{
	for (unsigned i = 0; i < 4; i++) {
		store_clock_set(st, store_clock(st) + 40);
		maintain();
	}
	store_check(st);
}

static unsigned
slot_of(const char *name)
{
	return quota_match(quota_rules(st), slice_of_string(name));
}

static void
longest_prefix_wins_and_slots_stay(void **state UNUSED)
{
	install("m,prefix=ab;n,prefix=a;o,prefix=abc");
	assert_true(slot_of("ab") == 1 && slot_of("ax") == 2 && slot_of("abcd") == 3);
	assert_true(slot_of("b") == 0 &&
	    slot_of(KEY_MAGIC "\x83"
			      "abx") == 1 &&
	    slot_of(KEY_MAGIC "\x80") == 0);
	assert_true(put('a', 0, 10) && get('a', 0) && !get('a', 1));
	assert_true(
	    stats_of('a').sets == 1 && stats_of('a').hits == 1 && stats_of('a').misses == 1);
	install("a,prefix=a;o,prefix=x");
	assert_true(slot_of("x") == 3 && slot_of("a") == 2);
	assert_true(stats_of('a').hits == 0 && stats_of('a').items == 1);
	install("");
	settle();
	assert_true(quota_rules(st) == NULL && !store_has_pools(st) && get('a', 0));
}

static void
small_maximum_is_refused(void **state UNUSED)
{
	struct store *large = make_store((struct store_options){.memory_limit = 256 * MB});
	char error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	assert_true(quota_table_parse(&table, SLICE_LITERAL("a,prefix=a,max=11m"), error));
	assert_false(quota_fits(large, &table, error));
	assert_non_null(strstr(error, "at least 12 MB"));
	assert_true(quota_table_set(&table, SLICE_LITERAL("a,max=12m"), error));
	assert_true(quota_fits(large, &table, error));
	store_free(&large);
}

static void
pool_at_its_maximum_follows_its_sizes(void **state UNUSED)
{
	install("a,prefix=a,max=5%");
	for (uint32_t n = 0; n < 5000; n++) {
		assert_true(put('a', n, below(16u << below(12))));
		assert_within_maximums();
	}
	install("a,prefix=a,max=25%");
	assert_int_equal(fill('a', 0, 15000, 50), 15000);
	assert_int_equal(fill('a', 20000, 4000, 1000), 4000);
	assert_in_range(present('a', 20000, 4000), 450, 700);
	assert_int_equal(stats_of('a').memory, MEMORY / 4);
	assert_int_equal(stats_of('a').evictions_max, stats_of('a').evictions);
}

static void
lower_limits_shrink_only_evicting_pools(void **state UNUSED)
{
	install("a,prefix=a;s,prefix=s,eviction=noeviction");
	assert_int_equal(fill('s', 0, 3000, 200) + fill('a', 0, 9000, 200), 12000);
	install("a,prefix=a,max=25%;s,prefix=s,eviction=noeviction,max=10%");
	settle();
	assert_int_equal(stats_of('a').memory, MEMORY / 4);
	assert_true(store_limit_set(st, MEMORY / 2));
	settle();
	assert_int_equal(stats_of('a').memory, MEMORY / 8);
	assert_in_range(fill('s', 3000, 1000, 200), 0, 400);
	assert_int_equal(present('s', 0, 3000), 3000);
}

static void
minimum_is_lent_and_comes_back(void **state UNUSED)
{
	install("a,prefix=a,min=40%");
	(void)fill('x', 0, 14000, 200);
	assert_true(present('x', 0, 14000) > 10000);
	assert_int_equal(fill('a', 0, 4000, 200), 4000);
	assert_true(stats_of('x').evictions_rebalance > 2000);
	settle();
	(void)fill('x', 20000, 5000, 2000);
	assert_int_equal(present('a', 0, 4000), 4000);
}

static void
full_pool_refuses_only_its_own_writes(void **state UNUSED)
{
	uint32_t stored;

	install("a,prefix=a,min=25%;s,prefix=s,eviction=noeviction;t,prefix=t,eviction=noeviction");
	(void)fill('x', 0, 14000, 200);
	assert_int_equal(fill('s', 0, 6800, 200), 6800);
	stored = 6800 + fill('s', 6800, 3200, 200);
	assert_int_equal(stats_of('s').refused_writes, 10000 - stored);
	assert_int_equal(stats_of('s').memory, (252 - 64 - 2 * QUOTA_PAGES_LEAST) * PAGE);
	assert_int_equal(fill('a', 0, 2400, 200) + fill('t', 0, 200, 200), 2600);
	for (uint32_t size = 10; size < 20000; size *= 2)
		assert_int_equal(fill('x', 0, 200, size), 200);
	assert_int_equal(present('s', 0, 10000) + present('a', 0, 2400), stored + 2400);
}

static void
emptied_pool_makes_room_for_another(void **state UNUSED)
{
	install("s,prefix=s,eviction=noeviction;t,prefix=t,eviction=noeviction");
	assert_in_range(fill('s', 0, 12000, 200), 9000, 11000);
	store_flush(st, 0);
	settle();
	assert_int_equal(fill('t', 0, 8000, 200), 8000);
}

static void
sixteen_pools_use_the_memory_well(void **state UNUSED)
{
	char text[QUOTA_TABLE_TEXT_SIZE] = "default";
	struct store_class_stats class;
	struct store_stats all;

	for (int c = 'a'; c < 'q'; c++)
		(void)snprintf(text + strlen(text), 20, ";%c,prefix=%c", c, c);
	install(text);
	for (uint32_t n = 0; n < 60000; n++) {
		assert_true(put((char)('a' + n % 17), n, below(16u << below(7))));
		store_clock_set(st, 10 + n / 1000);
		if (n % 500 == 0)
			maintain();
	}
	store_stats(st, &all);
	assert_in_range(all.bytes * 100 / MEMORY, 65, 100);
	for (unsigned n = 1; store_class_stats(st, n, &class); n++)
		all.items -= class.items;
	assert_int_equal(all.items, 0);
}

static void
earlier_sessions_move_in_a_full_store(void **state UNUSED)
{
	for (uint32_t n = 0; n < 3000; n += 10)
		assert_int_equal(fill('s', n, 10, 200) + fill('x', 3 * n, 27, 200), 37);
	assert_int_equal(stats_of('x').evictions, 0);
	install("s,prefix=s,min=20%,max=40%,eviction=noeviction");
	for (uint32_t n = 10000; n < 11000; n++)
		assert_true(put('x', n, 300));
	(void)fill('x', 20000, 20000, 200);
	assert_int_equal(stats_of('s').items, 3000);
	assert_int_equal(present('s', 0, 3000), 3000);
}

/* The sessions are next in line, and no other class has a page to give. */
static void
oldest_items_move_during_a_flood(void **state UNUSED)
{
	for (uint32_t n = 0; st->pages_held < 252; n++)
		assert_true(put(n < 7000 ? 's' : 'x', n, 300));
	install("s,prefix=s,eviction=noeviction");
	for (uint32_t n = 0; n < 8000; n++) {
		assert_true(put('y', n, n < 1500 ? 300 : 1000));
		if (n % 200 == 199)
			(void)store_maintenance(st);
	}
	settle();
	assert_int_equal(stats_of('s').items, 7000);
}

static void
put_list(char letter, uint32_t n)
{
	const struct store_key key = key_in(letter, n);
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	do {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		for (unsigned i = 0; i < 200; i++)
			structure_insert(&s, s.count, NOTHING, NOTHING, slice_of(noise, 100));
	} while (structure_close(&s) == STRUCTURE_AGAIN);
	structure_fini(&s);
}

/* All heads fit into the new pool, but most pieces or nodes do not. */
static void
overflow_new_pool(void)
{
	const uint64_t items = items_exactly(st);

	install("s,prefix=s,max=20%,eviction=noeviction");
	settle();
	assert_int_equal(items_exactly(st), items);
	for (uint32_t i = 0; i < 8; i++) {
		assert_int_equal(fill('x', i * 1000, 1000, 1000), 1000);
		settle();
	}
	assert_in_range(stats_of('s').bytes * 100 / MEMORY, 14, 20);
	assert_false(quota_is_moving(st));
}

static void
large_values_do_not_stay_beyond_a_maximum(void **state UNUSED)
{
	assert_int_equal(fill('s', 0, 150, 12000), 150);
	overflow_new_pool();
}

static void
trees_do_not_stay_beyond_a_maximum(void **state UNUSED)
{
	for (uint32_t n = 0; n < 100; n++)
		put_list('s', n);
	overflow_new_pool();
}

static void
removal_in_a_full_store_loses_nothing(void **state UNUSED)
{
	uint64_t items;

	install("s,prefix=s,max=40%,eviction=noeviction");
	for (uint32_t n = 0; n < 6000; n++)
		(void)put('s', n, 100 + below(100u << below(4)));
	(void)fill('x', 0, 2000, 3000);
	settle();
	items = items_exactly(st);
	install("t,prefix=t");
	settle();
	assert_int_equal(stats_of('x').items, items);
}

/* Writes or strays can use up the room that made a page spare, before the mover has emptied it. */
static void
page_move_spares_a_pool_below_its_minimum(void **state UNUSED)
{
	struct slab_class *c;
	uint32_t n;

	install("a,prefix=a,min=50%");
	for (n = 0; n < 1000; n++)
		assert_true(put('a', n, 300));
	(void)fill('x', 0, 14000, 200);
	for (c = slot_class(st, 1, st->nclasses); c->npages < 10; c--)
		;
	for (uint32_t i = 0; i < n; i += 10)
		assert_true(put('a', i, 20));
	assert_true(class_has_spare_page(c));
	lock_take(&st->mover.lock);
	ASSERT(move_start(st, c->id, 0));
	lock_release(&st->mover.lock);
	while (class_has_room(c))
		assert_true(put('a', n++, 300));
	settle();
	assert_int_equal(present('a', 0, n), n);
}

static bool
balancer_takes_from(unsigned slot)
{
	uint32_t from = 0, to;

	lock_take(&st->mover.lock);
	(void)donor_pair(st, &from, &to);
	lock_release(&st->mover.lock);
	return from != 0 && st->classes[from].slot == slot;
}

/* The mover would evict nothing there, so it would give up the same move again and again. */
static void
balancer_takes_no_page_from_a_pool_below_its_minimum(void **state UNUSED)
{
	struct slab_class *c;
	uint32_t n = 0;

	install("a,prefix=a");
	for (; n < 2000; n++)
		assert_true(put('a', n, n % 2 ? 100 : 300));
	(void)fill('x', 0, 20000, 200);
	for (c = slot_class(st, 1, st->nclasses); c->npages < 10; c--)
		;
	while (!class_is_full(st, c))
		assert_true(put('a', n++, 300));
	for (unsigned i = 1; i <= st->nclasses; i++)
		slot_class(st, 0, i)->worth = 1;
	c->pool->lacks_spare = true; /* as after any eviction */
	c->ghost_rate = 1;
	c->worth = 100;
	assert_true(balancer_takes_from(1));
	install("a,prefix=a,min=50%");
	assert_false(balancer_takes_from(1));
}

static void
flood_spares_a_pool_that_is_seldom_read(void **state UNUSED)
{
	install("a,prefix=a");
	(void)fill('a', 0, 6000, 200);
	for (uint32_t i = 0; i < 6; i++) {
		assert_in_range(present('a', 0, 6000), 5940, 6000);
		(void)fill('x', i * 10000, 6000, 100u << i);
		store_clock_set(st, store_clock(st) + 1);
	}
}

static void
each_pool_counts_hits_its_own_way(void **state UNUSED)
{
	install("a,prefix=a,eviction=lfu,max=10%;b,prefix=b,eviction=volatile-lru,max=10%");
	for (const char *c = "ax"; *c != '\0'; c++) {
		const struct store_key key = key_in(*c, 0);
		struct store_entry entry;

		assert_true(put(*c, 0, 300));
		for (unsigned i = 0; i < 5000; i++)
			assert_true(get(*c, 0));
		store_enter(st, &key, &entry);
		ASSERT((store_view_hits(st, &entry.view) > HITS_MAX) == (*c == 'a'));
		store_leave(&entry);
	}
	assert_in_range(fill('b', 0, 2000, 200), 900, 1300);
	assert_int_equal(stats_of('b').evictions, 0);
}

/* ---------------------------------------------------------------- the model */

#define KEYS    600u
#define WRITERS 3u

/* One writer's keys. Every 50th is a list. SIZE is a string's bytes or a list's entries. */
struct model {
	uint32_t base;
	uint64_t seed;
	bool is_roomy; /* everything fits, so nothing may be lost or refused */
	uint32_t size[KEYS];
	uint64_t version[KEYS]; /* 0 = no item */
};

static uint32_t steps;

static char
letter_of(uint32_t k)
{
	return (char)('a' + k % 7);
}

static void
install_random(bool is_roomy)
{
	char text[QUOTA_TABLE_TEXT_SIZE] = "default";
	const unsigned shift = below(7);

	for (unsigned i = below(5); i < 4; i++)
		(void)snprintf(text + strlen(text), 100,
		    ";p%u,prefix=%c,min=%u%%,max=%u%%,eviction=%s", 2 * i + below(2),
		    letter_of(i + shift), below(6), is_roomy ? 60 : 5 + below(20),
		    store_eviction_name((enum store_eviction)below(STORE_EVICT_NONE + 1)));
	install(text);
}

/* IS_NEW: the key has just been written. */
static void
verify(struct model *m, uint32_t k, bool is_new)
{
	const struct store_key key = key_in(letter_of(k), m->base + k);
	struct store_entry entry;
	char value[BYTES_MAX];

	store_enter(st, &key, &entry);
	ASSERT(entry.found || !m->is_roomy || (!is_new && m->version[k] == 0));
	ASSERT(!entry.found || is_new || entry.view.version == m->version[k]);
	m->version[k] = entry.found ? entry.view.version : 0;
	if (store_entry_has_string(&entry)) {
		ASSERT(entry.view.size == m->size[k]);
		store_view_read(st, &entry.view, 0, value, m->size[k]);
		ASSERT(memcmp(value, noise + m->size[k] % 99, m->size[k]) == 0);
	}
	store_leave(&entry);
}

static bool
push(struct model *m, uint32_t k)
{
	const struct store_key key = key_in(letter_of(k), m->base + k);
	enum structure_result result;
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	do {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		ASSERT(!s.found || s.count == m->size[k]);
		for (uint32_t i = 0; i < s.count; i++)
			ASSERT(slice_equal(
			    structure_value(&s, i), slice_of(noise + i, (size_t)i * 90)));
		for (unsigned i = 0; i < 4 && s.count < 40; i++)
			structure_insert(&s, s.count, NOTHING, NOTHING,
			    slice_of(noise + s.count, (size_t)s.count * 90));
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	if (result == STRUCTURE_OK)
		m->size[k] = s.count;
	return result == STRUCTURE_OK;
}

static void
step(struct model *m)
{
	const uint32_t k = below(KEYS), size = below(BYTES_MAX >> below(10));
	const struct store_key key = key_in(letter_of(k), m->base + k);

	verify(m, k, false);
	if (below(10) == 0) {
		(void)store_delete(st, &key);
		m->version[k] = 0;
	} else if (below(3) == 0) {
		(void)get(letter_of(k), m->base + k);
	} else if (k % 50 == 0 ? push(m, k) : put(letter_of(k), m->base + k, size)) {
		m->size[k] = k % 50 == 0 ? m->size[k] : size;
		verify(m, k, true);
	} else {
		ASSERT(!m->is_roomy);
	}
}

/* Without pools, everything must end up in slot 0. */
static void
finish(struct model *models, unsigned count)
{
	install("");
	settle();
	assert_false(quota_is_moving(st) || store_has_pools(st));
	for (uint32_t i = 0; i < count * KEYS; i++)
		verify(&models[i / KEYS], i % KEYS, false);
}

static void
assert_sorted(const struct model *m)
{
	uint64_t items[QUOTA_SLOTS] = {0};
	struct quota_stats stats;

	settle();
	for (uint32_t k = 0; k < KEYS; k++) {
		const struct store_key key = key_in(letter_of(k), k);

		items[quota_slot(st, &key)] += m->version[k] != 0;
	}
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		assert_int_equal(
		    quota_stats(st, slot, &stats) ? stats.items : st->slots[slot].pages,
		    items[slot]);
}

static void
restart(struct store_options options)
{
	const char *why;

	assert_int_equal(store_save(st, 0, NULL, 0), 0);
	store_free(&st);
	st = make_store(options);
	assert_true(store_restarted(st, &why));
}

static void
run_model(struct store_options options, bool is_roomy)
{
	char path[] = "/tmp/ringcache-pools-XXXXXX", meta[sizeof(path) + 10];
	struct model m = {.is_roomy = is_roomy};

	assert_int_equal(close(mkstemp(path)), 0);
	options.memory_file = path;
	set_up();
	st = make_store(options);
	for (uint32_t i = 1; i <= steps; i++) {
		uint32_t before[QUOTA_SLOTS];

		for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
			before[slot] = st->slots[slot].pages;
		step(&m);
		if (i % 20 == 0)
			(void)store_maintenance(st);
		for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
			ASSERT(st->slots[slot].pages <= before[slot] + st->slots[slot].advance ||
			    st->slots[slot].pages <=
				(uint64_t)st->slots[slot].max + st->slots[slot].advance);
		if (i % 900 == 0 && is_roomy)
			assert_sorted(&m);
		if (i % 2500 == 0)
			restart(options);
		if (i % 100 == 0 && below(3) == 0)
			install_random(is_roomy);
		if (i % 100 == 0) {
			store_clock_set(st, store_clock(st) + 1);
			store_check(st);
		}
	}
	finish(&m, 1);
	tear_down();
	(void)snprintf(meta, sizeof(meta), "%s.meta.new", path);
	assert_int_equal(unlink(path) | unlink(meta), 0);
}

static void
changes_and_restarts_lose_nothing_that_fits(void **state UNUSED)
{
	run_model((struct store_options){.memory_limit = 8 * MB}, true);
}

static void
changes_and_restarts_under_pressure(void **state UNUSED)
{
	run_model(
	    (struct store_options){
		.memory_limit = 2 * MB, .by_page = true, .subclasses = 4, .split_pages = 2},
	    false);
}

static uint32_t steps_done;

static void *
writer(void *context)
{
	struct model *m = context;

	chance = m->seed;
	store_thread_join();
	for (uint32_t i = 0; i < steps / 2; i++) {
		step(m);
		(void)get(letter_of(i % KEYS), i % KEYS);
		store_thread_quiescent();
		(void)add_relaxed(&steps_done, 1);
	}
	store_thread_leave();
	return NULL;
}

static void
wake(void *context UNUSED)
{
}

static void
tables_change_under_threads(void **state UNUSED)
{
	static struct model models[WRITERS];
	pthread_t threads[WRITERS];
	struct quota_stats stats;

	store_waker_set(st, wake, NULL);
	for (unsigned i = 0; i < WRITERS; i++) {
		models[i] = (struct model){.base = i * KEYS, .seed = below(1u << 30)};
		assert_int_equal(pthread_create(&threads[i], NULL, writer, &models[i]), 0);
	}
	for (uint32_t next = 0, done; (done = load_relaxed(&steps_done)) < steps / 2 * WRITERS;) {
		if (done >= next) {
			install_random(false);
			store_clock_set(st, store_clock(st) + 1);
			(void)quota_stats(st, below(5), &stats);
			next = done + below(1000);
		}
		(void)store_maintenance(st);
		store_thread_quiescent();
	}
	store_thread_pause();
	for (unsigned i = 0; i < WRITERS; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	store_thread_resume();
	finish(models, WRITERS);
}

#define SCENARIO(name) cmocka_unit_test_setup_teardown(name, begin, end)

/* It replaces SEED and STEPS, so it runs last. */
static void
found_seeds_lose_nothing(void **state)
{
	/* Compaction would take the pages that strays have left. */
	assert_int_equal(setenv("SEED", "3", 1), 0);
	(void)begin(state);
	removal_in_a_full_store_loses_nothing(state);
	(void)end(state);
	/* The first spare page is busy. */
	assert_int_equal(setenv("SEED", "4", 1), 0);
	steps = 12000;
	changes_and_restarts_lose_nothing_that_fits(state);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    SCENARIO(longest_prefix_wins_and_slots_stay),
	    SCENARIO(small_maximum_is_refused),
	    SCENARIO(pool_at_its_maximum_follows_its_sizes),
	    SCENARIO(lower_limits_shrink_only_evicting_pools),
	    SCENARIO(minimum_is_lent_and_comes_back),
	    SCENARIO(full_pool_refuses_only_its_own_writes),
	    SCENARIO(emptied_pool_makes_room_for_another),
	    SCENARIO(sixteen_pools_use_the_memory_well),
	    SCENARIO(earlier_sessions_move_in_a_full_store),
	    SCENARIO(oldest_items_move_during_a_flood),
	    SCENARIO(large_values_do_not_stay_beyond_a_maximum),
	    SCENARIO(trees_do_not_stay_beyond_a_maximum),
	    SCENARIO(removal_in_a_full_store_loses_nothing),
	    SCENARIO(page_move_spares_a_pool_below_its_minimum),
	    SCENARIO(balancer_takes_no_page_from_a_pool_below_its_minimum),
	    SCENARIO(flood_spares_a_pool_that_is_seldom_read),
	    SCENARIO(each_pool_counts_hits_its_own_way),
	    cmocka_unit_test(changes_and_restarts_lose_nothing_that_fits),
	    cmocka_unit_test(changes_and_restarts_under_pressure),
	    SCENARIO(tables_change_under_threads),
	    cmocka_unit_test(found_seeds_lose_nothing),
	};
	const char *count = getenv("STEPS");

	steps = count != NULL ? (uint32_t)strtoul(count, NULL, 10)
			      : SIZED(UNLESS_SANITIZED(6000, 3000), 12000);
#if defined(TSAN_BUILD)
	cmocka_set_test_filter("*threads");
#endif
	return cmocka_run_group_tests(tests, NULL, NULL);
}
