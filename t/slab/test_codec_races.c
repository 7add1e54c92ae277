/* t/slab/test_codec_races.c: threads write, read and compress the same few keys, while pages move and
 * dictionaries and pools change. In a second test, the compressor works on a full store.
 * No read is torn or stale. $SCALE makes it longer.
 *
 * Each key has one writer. An item's flags are the number of the write, which determines the value.
 */
#include <pthread.h>
#include <unistd.h>

#include "slab/compress/compressor.h"
#include "t/lib/rounds.h"
#include "t/slab/compressed.h"

#define THREADS 3u
#define KEYS    (4 * THREADS)
#define MANY    (2000 * THREADS)
#define STEPS   UNLESS_SANITIZED(2500u, SIZED(1000u, 2500u))

static struct store *st;
static uint32_t completed[MANY]; /* atomic: the number of the last write or delete */
static unsigned running;         /* atomic */
static uint64_t swaps;           /* atomic */

struct player {
	pthread_t thread;
	unsigned number;
	struct random_state chance;
	struct codec_item *item;
	char got[TEXT_MAX];
};

/* Four writes in a row have the same size, so they happen in place. */
static struct slice
value_of(uint32_t n, uint32_t write)
{
	struct slice value = text_piece(&(struct random_state){(uint64_t)(write / 4) * MANY + n});

	value.ptr += write % 4;
	return value;
}

static void
write_key(struct player *p, const struct store_key *key, uint32_t n)
{
	const uint32_t write = load_relaxed(&completed[n]) + 1;
	const struct slice value = value_of(n, write);
	const struct store_head head = {.size = value.len, .flags = write};

	if (below(&p->chance, 8) == 0 || store_set(st, key, &head, value.ptr) != STORE_OK)
		(void)store_delete(st, key);
	store_release(&completed[n], write);
}

static void
read_key(struct player *p, const struct store_key *key, uint32_t n)
{
	const uint32_t least = load_acquire(&completed[n]), way = below(&p->chance, 5);
	struct store_entry entry;
	struct slice value;

	if (way > 0) {
		entry.found = value_get(st, key, way % 2, &entry.view, p->got);
	} else {
		store_enter(st, key, &entry);
		if (entry.found)
			store_view_read(st, &entry.view, 0, p->got, entry.view.size);
		store_leave(&entry);
	}
	if (!entry.found)
		return;
	value = value_of(n, entry.view.flags);
	ASSERT(entry.view.flags >= least && entry.view.size == value.len);
	ASSERT(memcmp(p->got, value.ptr, value.len) == 0);
}

static void
step(struct player *p)
{
	const uint32_t n = below(&p->chance, KEYS), kind = below(&p->chance, 1000);
	char name[KEY_NAME_MAX];
	struct store_key key = key_make(st, name, n);

	store_prepare(st, &key, 1);
	if (kind < 2)
		change_pools(st, &p->chance);
	else if (kind < 10)
		change_dictionary(st, &p->chance);
	else if (kind < 30)
		move_page_of(st, &key);
	else if (kind < 60 && codec_take_key(st, &key, p->item))
		(void)codec_swap_plain(st, p->item, true);
	else if (kind < 250 && compress_key(st, &key, p->item, &p->chance))
		(void)add_relaxed(&swaps, codec_swap(st, p->item, true) == CODEC_SWAPPED);
	else if (kind < 700 && n % THREADS == p->number)
		write_key(p, &key, n);
	else
		read_key(p, &key, n);
}

static void *
play(void *context)
{
	struct player *p = context;

	store_thread_join();
	p->item = codec_item_new();
	for (uint32_t left = model_scaled(STEPS); left > 0; left--) {
		step(p);
		store_thread_quiescent();
	}
	codec_item_free(&p->item);
	store_thread_leave();
	(void)sub_relaxed(&running, 1);
	return NULL;
}

/* Writes many keys and reads a few of them often, until the compressor has had its turn. */
static void *
fill(void *context)
{
	struct player *p = context;

	store_thread_join();
	for (uint32_t i = 0; i < model_scaled(1500) || load_relaxed(&swaps) < 500; i++) {
		const uint32_t own = below(&p->chance, MANY / THREADS) * THREADS + p->number;
		const uint32_t n = i % 2 ? own : below(&p->chance, i % 4 ? 100 : MANY);
		const struct store_key key = store_key(st, (const char *)&n, sizeof(n));

		ASSERT(i < model_scaled(1000000));
		(i % 2 ? write_key : read_key)(p, &key, n);
		if (i % 1500 == 300 && p->number == 0 && load_relaxed(&swaps) > 0)
			store_flush(st, 0);
		store_thread_quiescent();
	}
	store_thread_leave();
	(void)sub_relaxed(&running, 1);
	return NULL;
}

static void
rest(void)
{
	store_thread_pause();
	(void)usleep(100);
	store_thread_resume();
}

static void *
run_slices(void *context UNUSED)
{
	store_thread_join();
	while (load_relaxed(&running) > 0) {
		(void)compressor_slice(st);
		store_relaxed(&swaps, compressor_stats(st).n.compressions);
		rest();
	}
	store_thread_leave();
	return NULL;
}

static void
race(const struct store_options *options, void *(*player)(void *))
{
	static struct player players[THREADS];
	const bool compresses = options->compress;
	struct random_state chance;
	pthread_t compressor = {0};
	const char *error;

	random_init(&chance);
	assert_int_equal(store_new(&st, options, &error), 0);
	(void)store_maintenance(st);
	running = THREADS;
	swaps = 0;
	if (compresses)
		assert_int_equal(pthread_create(&compressor, NULL, run_slices, NULL), 0);
	for (unsigned i = 0; i < THREADS; i++) {
		players[i].number = i;
		players[i].chance = (struct random_state){random_next(&chance)};
		assert_int_equal(pthread_create(&players[i].thread, NULL, player, &players[i]), 0);
	}
	for (unsigned turn = 1; load_relaxed(&running) > 0; turn++) {
		if (compresses && turn % 16 == 0)
			store_clock_set(st, store_clock(st) + 1);
		(void)store_maintenance(st);
		rest();
	}
	store_thread_pause();
	if (compresses)
		assert_int_equal(pthread_join(compressor, NULL), 0);
	store_thread_resume();
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(players[i].thread, NULL), 0);
	assert_true(swaps > 0);
	store_check(st);
	expect_nothing_left(st);
	store_free(&st);
}

static void
reads_are_whole_and_fresh(void **state UNUSED)
{
	race(&(struct store_options){.memory_limit = 12 << 20}, play);
}

/* There is no waker, so writers compete with the thread for the slices. */
static void
the_compressor_changes_no_value(void **state UNUSED)
{
	race(&(struct store_options){.memory_limit = 4 << 20, .compress = true}, fill);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(reads_are_whole_and_fresh),
	    cmocka_unit_test(the_compressor_changes_no_value)};

	text_make();
	return cmocka_run_group_tests(tests, model_join, model_leave);
}
