/* t/slab/test_move.c: pages change their class. No item is lost where none may be, pinned values
 * stay where they are, and memory above the limit goes back to the system.
 */
#include <stdio.h>

#include "slab/class.h"
#include "slab/index.h"
#include "slab/move.h"
#include "slab/ref.h"
#include "t/slab/model.h"

#define KEYS 1200u

struct world {
	struct random_state chance;
	struct store *st;
	size_t sizes[KEYS];
	char *value, *wanted;
};

static void
world_init(struct world *w, size_t memory, enum store_eviction eviction)
{
	struct store_options o = {
	    .memory_limit = memory, .index_power = 4, .eviction = eviction, MODEL_LAYOUT};
	const char *error;

	memset(w, 0, sizeof(*w));
	random_init(&w->chance);
	w->value = test_malloc(2u << 20);
	w->wanted = test_malloc(2u << 20);
	assert_int_equal(store_new(&w->st, &o, &error), 0);
}

static void
world_fini(struct world *w)
{
	store_check(w->st);
	store_free(&w->st);
	test_free(w->value);
	test_free(w->wanted);
}

static size_t
some_size(struct world *w)
{
	uint64_t kind = random_below(&w->chance, 100);

	return random_below(&w->chance, kind < 80 ? 900 : kind < 95 ? 20000 : 300000);
}

static enum store_result
put(struct world *w, uint32_t n, size_t size)
{
	const struct store_head head = {
	    .size = size, .flags = n % 2, .exptime = n % 3 ? 0 : 1000 + n};
	const struct store_put how = {.mode = STORE_SET};
	uint64_t version;

	return model_put(w->st, n, &head, n, &how, &version);
}

/* Whether key N holds the value that was put last; false = it is not there. */
static bool
sound(struct world *w, uint32_t n)
{
	struct store_view view;

	if (!model_get(w->st, n, &view, w->value))
		return false;
	model_fill(w->wanted, w->sizes[n], n);
	assert_int_equal(view.size, w->sizes[n]);
	assert_memory_equal(w->value, w->wanted, view.size);
	return true;
}

static void
put_all(struct world *w)
{
	for (uint32_t n = 0; n < KEYS; n++) {
		w->sizes[n] = some_size(w);
		assert_int_equal(put(w, n, w->sizes[n]), STORE_OK);
	}
}

/* Runs maintenance until no move is under way. */
static void
settle(struct store *st)
{
	do
		(void)store_maintenance(st);
	while (st->mover.page != NONE || st->mover.nleaving > 0);
}

static void
moved_items_are_whole(void **state)
{
	struct world w;
	struct store_stats s;

	(void)state;
	world_init(&w, 64u << 20, STORE_EVICT_NONE);
	put_all(&w);
	for (int i = 0; i < 300; i++) {
		(void)store_reassign(w.st, 1 + (int)random_below(&w.chance, w.st->nclasses),
		    1 + (int)random_below(&w.chance, w.st->nclasses));
		(void)store_reassign(w.st, (int)w.st->piece_class, 1);
		settle(w.st);
		assert_true(sound(&w, (uint32_t)random_below(&w.chance, KEYS)));
		if (i % 30 == 0)
			store_check(w.st);
	}
	store_stats(w.st, &s);
	assert_true(s.pages_moved > 30);
	for (uint32_t n = 0; n < KEYS; n++)
		assert_true(sound(&w, n));
	world_fini(&w);
}

/* The mover copies no dead items: a copy would lie where the walk for a flush has already been. */
static void
the_dead_are_not_moved(void **state)
{
	struct world w;
	struct store_stats before, after;
	uint32_t id;

	(void)state;
	world_init(&w, 16u << 20, STORE_EVICT_NONE);
	for (uint32_t n = 0; n < KEYS; n++)
		assert_int_equal(put(&w, n, 100), STORE_OK);
	store_flush(w.st, 0);
	store_stats(w.st, &before);
	id = class_for(w.st, ITEM_HEADER + 120);
	lock_take(&w.st->mover.lock);
	assert_true(move_start(w.st, id, 1));
	while (move_step(w.st, 64, true) == MOVE_UNDER_WAY)
		;
	lock_release(&w.st->mover.lock);
	store_stats(w.st, &after);
	assert_true(after.items < before.items);
	assert_int_equal(after.reclaimed, before.items - after.items);
	world_fini(&w);
}

/* How many of the queued large values would be evicted before an older one. */
static unsigned
queue_jumpers(struct store *st)
{
	const struct queue *q = &st->classes[st->piece_class].small;
	unsigned jumpers = 0;
	uint64_t last = 0;

	for (uint32_t ref = q->tail; ref != 0; ref = item_at(st, ref)->prev) {
		jumpers += item_seqno(item_at(st, ref)) < last;
		last = item_seqno(item_at(st, ref));
	}
	return jumpers;
}

/* The heads of large values lie among small items. When the pages of these go to more large values,
 * the heads move. Their values must not count as the newest for that: newer ones would be evicted
 * first. */
static void
values_with_moved_heads_keep_their_turn(void **state)
{
	enum { LARGE = 60 };
	struct world w;

	(void)state;
	world_init(&w, 64u << 20, STORE_EVICT_S3FIFO);
	for (uint32_t n = 0; n < LARGE; n++) {
		w.sizes[n] = 300000;
		assert_int_equal(put(&w, n, w.sizes[n]), STORE_OK);
	}
	assert_int_equal(queue_jumpers(w.st), 0);
	for (uint32_t id = 1; id < w.st->piece_class; id++) {
		lock_take(&w.st->mover.lock);
		if (move_start(w.st, id, w.st->piece_class))
			while (move_step(w.st, 64, true) == MOVE_UNDER_WAY)
				;
		lock_release(&w.st->mover.lock);
		settle(w.st);
	}
	assert_true(w.st->pages_moved > 0);
	assert_int_equal(queue_jumpers(w.st), 0);
	for (uint32_t n = 0; n < LARGE; n++)
		assert_true(sound(&w, n));
	world_fini(&w);
}

/* A page holds pieces of old and new values side by side. When the class loses the page, only the
 * oldest values may be evicted for it. */
static void
large_values_are_evicted_oldest_first(void **state)
{
	enum { LARGE = 300, MOVES = 20 };
	struct world w;
	uint32_t n = 0;

	(void)state;
	world_init(&w, 32u << 20, STORE_EVICT_S3FIFO);
	for (uint32_t key = 0; key < LARGE; key++) {
		w.sizes[key] = 500000;
		assert_int_equal(put(&w, key, w.sizes[key]), STORE_OK);
	}
	for (int i = 0; i < MOVES; i++) {
		settle(w.st);
		assert_int_equal(
		    store_reassign(w.st, (int)w.st->piece_class, 1), STORE_REASSIGN_OK);
	}
	settle(w.st);
	while (n < LARGE && !sound(&w, n))
		n++;
	assert_in_range(n, 1, LARGE - 30);
	for (; n < LARGE; n++)
		assert_true(sound(&w, n));
	world_fini(&w);
}

/* Pins the values of keys 0 to N-1, which are larger than PIN_MIN. */
static void
pin_all(struct world *w, struct store_pin **pins, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		char name[STORE_KEY_MAX];
		struct store_key key = model_key(w->st, name, i);
		struct store_view view;

		assert_true(store_read_begin(w->st, &key, STORE_READ_VALUE, &view));
		assert_non_null(view.pin);
		pins[i] = view.pin;
		assert_true(store_read_end(w->st, &view));
	}
}

static void
check_pin(struct world *w, struct store_pin *pin, uint32_t n)
{
	uint32_t cursor = 0;
	const char *data;
	size_t len, done = 0;

	model_fill(w->wanted, w->sizes[n], n);
	while (store_pin_next(w->st, pin, &cursor, &data, &len)) {
		assert_true(done + len <= w->sizes[n]);
		assert_memory_equal(data, w->wanted + done, len);
		done += len;
	}
	assert_int_equal(done, w->sizes[n]);
}

/* Pinned values stay whatever happens: moves, a full memory, new values, deletion, a flush. */
static void
pinned_values_stay(void **state)
{
	enum { PINNED = 12 };
	struct store_pin *pins[PINNED];
	struct store_class_stats c;
	struct world w;

	(void)state;
	world_init(&w, 8u << 20, STORE_EVICT_S3FIFO);
	for (uint32_t n = 0; n < PINNED; n++) {
		w.sizes[n] = PIN_MIN + 1 + random_below(&w.chance, n % 2 ? 3000 : 200000);
		assert_int_equal(put(&w, n, w.sizes[n]), STORE_OK);
	}
	pin_all(&w, pins, PINNED);
	for (uint32_t i = 0; i < 3000; i++) {
		(void)put(&w, PINNED + i % 500, some_size(&w));
		if (i % 10 == 0)
			(void)store_reassign(w.st, i % 20 ? -1 : (int)w.st->piece_class,
			    1 + (int)random_below(&w.chance, w.st->nclasses));
		settle(w.st);
		if (i % 100 == 0)
			check_pin(&w, pins[i / 100 % PINNED], i / 100 % PINNED);
	}
	store_flush(w.st, 0);
	for (int i = 0; i < 300; i++)
		(void)store_maintenance(w.st);
	store_check(w.st);
	for (uint32_t n = 0; n < PINNED; n++) {
		check_pin(&w, pins[n], n);
		store_unpin(w.st, pins[n]);
	}
	for (unsigned id = 1; store_class_stats(w.st, id, &c); id++)
		assert_int_equal(c.used_chunks, 0);
	world_fini(&w);
}

/* An item in the making holds up the move of its own page only. */
static void
items_in_the_making_stay(void **state)
{
	struct store_pending pending;
	struct store_head head = {.size = 100};
	struct store_put how = {.mode = STORE_SET};
	char name[STORE_KEY_MAX];
	struct store_key key;
	struct world w;
	uint64_t version;
	uint32_t page;

	(void)state;
	world_init(&w, 8u << 20, STORE_EVICT_S3FIFO);
	for (uint32_t n = 1; n < 400; n++)
		assert_int_equal(put(&w, n, 100), STORE_OK);
	key = model_key(w.st, name, 0);
	assert_int_equal(store_alloc(w.st, &pending, &key, &head), STORE_OK);
	page = ref_page(w.st, pending.ref);
	w.st->mover.gave_up = store_clock(w.st) + 1;
	for (int i = 0; i < 50; i++) {
		(void)store_reassign(w.st, (int)ref_class(w.st, pending.ref), (int)w.st->nclasses);
		settle(w.st);
	}
	assert_int_equal(ref_page(w.st, pending.ref), page);
	assert_int_equal(w.st->page_class[page], class_for(w.st, ITEM_HEADER + 4 + 100));
	model_fill(w.value, 100, 0);
	w.sizes[0] = 100;
	assert_int_equal(store_pending_write(w.st, &pending, w.value, 100), STORE_OK);
	assert_int_equal(store_put(w.st, &key, &pending, &how, &version), STORE_OK);
	assert_true(sound(&w, 0));
	world_fini(&w);
}

/* Leaves the class of SIZE with two pages, and on each only an item that is being written. */
static void
occupy_two_pages(struct world *w, size_t size, struct store_pending kept[2])
{
	static struct store_pending others[4096];
	const struct store_head head = {.size = size};
	char name[STORE_KEY_MAX];
	const struct store_key key = model_key(w->st, name, 0);
	unsigned n = 0;

	assert_int_equal(store_alloc(w->st, &kept[0], &key, &head), STORE_OK);
	for (;;) {
		assert_int_equal(store_alloc(w->st, &kept[1], &key, &head), STORE_OK);
		if (ref_page(w->st, kept[1].ref) != ref_page(w->st, kept[0].ref))
			break;
		assert_true(n < 4096);
		others[n++] = kept[1];
	}
	while (n > 0)
		store_abort(w->st, &others[--n]);
}

/* A write evicts rather than trying every spare page that is busy. */
static void
busy_spare_pages_refuse_no_write(void **state)
{
	enum { BUSY = 18, FIRST = 8 };
	struct store_pending kept[BUSY][2];
	struct world w;

	(void)state;
	world_init(&w, 8u << 20, STORE_EVICT_S3FIFO);
	for (unsigned i = 0; i < BUSY; i++)
		occupy_two_pages(
		    &w, w.st->classes[FIRST + i].chunk_size - ITEM_HEADER - 4, kept[i]);
	for (uint32_t n = 1; n < 3000; n++)
		assert_int_equal(put(&w, n, 4000), STORE_OK);
	for (uint32_t n = 1; n < 4; n++)
		assert_int_equal(put(&w, n, 900000), STORE_OK);
	for (unsigned i = 0; i < 2 * BUSY; i++)
		store_abort(w.st, &kept[i / 2][i % 2]);
	world_fini(&w);
}

static uint64_t
memory_used(struct store *st)
{
	struct store_stats s;

	store_stats(st, &s);
	return s.memory_used;
}

static void
the_limit_goes_down_and_up(void **state)
{
	struct world w;

	(void)state;
	world_init(&w, 16u << 20, STORE_EVICT_S3FIFO);
	for (int round = 0; round < 6; round++) {
		for (uint32_t i = 0; i < 2000; i++)
			(void)put(&w, i, some_size(&w));
		assert_true(memory_used(w.st) > 8u << 20);
		assert_true(store_limit_set(w.st, 2u << 20));
		for (int i = 0; i < 5000 && memory_used(w.st) > 2u << 20; i++)
			(void)store_maintenance(w.st);
		assert_true(memory_used(w.st) <= 2u << 20);
		store_check(w.st);
		(void)put(&w, 0, 1000);
		assert_true(store_limit_set(w.st, 24u << 20));
	}
	world_fini(&w);
}

/* Where no page can go back to the system, maintenance does not try without end. */
static void
what_cannot_be_given_back_is_left(void **state)
{
	struct world w;
	uint32_t n = 0;

	(void)state;
	world_init(&w, 4u << 20, STORE_EVICT_NONE);
	while (put(&w, n, 500) == STORE_OK)
		n++;
	assert_true(store_limit_set(w.st, 1u << 20));
	for (int i = 0, resting = 0; resting < 20; i++) {
		assert_true(i < 5000);
		resting = store_maintenance(w.st) > 0 ? resting + 1 : resting;
	}
	for (uint32_t i = 0; i < n; i++) {
		struct store_view view;

		assert_true(model_get(w.st, i, &view, w.value));
	}
	world_fini(&w);
}

static void
maintain(struct store *st)
{
	for (int i = 0; i < 200; i++)
		(void)store_maintenance(st);
}

/* khugepaged gives memory to a released page whose neighbour is in use. */
static void
charged_pages_are_released_again(void **state)
{
	struct world w;
	char *page;

	(void)state;
	world_init(&w, 64u << 20, STORE_EVICT_S3FIFO);
	w.st->options.process_overhead = 16u << 20;
	/* As if the index had grown to 8 MiB, and all pages had been in use. */
	w.st->overflow_made += (8u << 20) / (uint32_t)sizeof(struct bucket);
	assert_true(reserve_grow(&w.st->arena, 64u << 20));
	reserve_touched(&w.st->arena, 64u << 20);
	for (unsigned round = 0; round < 3; round++) {
		store_clock_set(w.st, store_clock(w.st) + 10);
		maintain(w.st);
		assert_true(w.st->free_released > 0);
		page = w.st->arena.base + ((size_t)w.st->free_last << w.st->page_shift);
		assert_int_equal(page[0], 0);
		page[0] = 1;
	}
	w.st->overflow_made -= (8u << 20) / (uint32_t)sizeof(struct bucket);
	world_fini(&w);
}

/* Whether the mapping of PAGE has FLAG: "hg" asks for huge pages, and "nh" forbids them. */
static bool
page_has_flag(const struct store *st, uint32_t page, const char *flag)
{
	const uintptr_t address = (uintptr_t)st->arena.base + ((size_t)page << st->page_shift);
	FILE *maps = fopen("/proc/self/smaps", "r");
	bool is_inside = false, has_flag = false;
	char line[512], *end;

	assert_non_null(maps);
	while (fgets(line, sizeof(line), maps) != NULL) {
		const uintptr_t from = strtoul(line, &end, 16);

		if (*end == '-')
			is_inside = from <= address && address < strtoul(end + 1, NULL, 16);
		else if (is_inside && strncmp(line, "VmFlags:", 8) == 0)
			has_flag = strstr(line, flag) != NULL;
	}
	assert_int_equal(fclose(maps), 0);
	return has_flag;
}

static void
released_pages_keep_huge_pages_out_until_they_are_taken(void **state)
{
	uint32_t first, second;
	struct world w;
	bool has_huge_pages;

	(void)state;
	world_init(&w, 64u << 20, STORE_EVICT_S3FIFO);
	has_huge_pages = page_has_flag(w.st, 0, " hg");
	first = page_pool_take(w.st, 0, RESERVE_ALL);
	second = page_pool_take(w.st, 0, RESERVE_ALL);
	page_pool_release(w.st, first);
	page_pool_release(w.st, second);
	assert_false(page_has_flag(w.st, first, " nh"));

	assert_true(page_pool_trim(w.st, true) && page_pool_trim(w.st, true));
	assert_int_equal(page_has_flag(w.st, first, " nh"), has_huge_pages);
	first = page_pool_take(w.st, 0, RESERVE_ALL);
	assert_int_equal(page_has_flag(w.st, first, " nh"), has_huge_pages);
	second = page_pool_take(w.st, 0, RESERVE_ALL);
	assert_int_equal(page_has_flag(w.st, first, " hg"), has_huge_pages);

	page_pool_release(w.st, first);
	page_pool_release(w.st, second);
	world_fini(&w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(moved_items_are_whole),
	    cmocka_unit_test(the_dead_are_not_moved),
	    cmocka_unit_test(values_with_moved_heads_keep_their_turn),
	    cmocka_unit_test(large_values_are_evicted_oldest_first),
	    cmocka_unit_test(pinned_values_stay),
	    cmocka_unit_test(busy_spare_pages_refuse_no_write),
	    cmocka_unit_test(items_in_the_making_stay),
	    cmocka_unit_test(the_limit_goes_down_and_up),
	    cmocka_unit_test(what_cannot_be_given_back_is_left),
	    cmocka_unit_test(charged_pages_are_released_again),
	    cmocka_unit_test(released_pages_keep_huge_pages_out_until_they_are_taken),
	};

	return cmocka_run_group_tests(tests, model_join, model_leave);
}
