/* t/slab/test_codec.c: compression is invisible. Random operations run against a model, mixed with
 * compression, page moves, changes of dictionaries and pools, and restarts. $SCALE makes it longer.
 *
 * The model learns of evictions from an observer, so any other lost item is a failure.
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "slab/structure.h"
#include "t/slab/compressed.h"

#define KEYS 90u

static struct expected {
	bool present, is_structure;
	uint64_t version, seqno;
	struct store_head head;
	uint8_t marks;
	char value[2 * TEXT_MAX];
} model[KEYS];

static struct store *st;
static struct random_state chance;
static char file[64], meta[80], got[2 * TEXT_MAX];
static struct codec_item *item, *delayed;
static bool has_delayed;
static uint64_t changes, swaps;

static uint32_t
draw(uint64_t n)
{
	return below(&chance, n);
}

/* NULL for the items that only fill the memory. */
static struct expected *
expected_of(const struct store_key *key)
{
	const char *head = key_name_parse(slice_of(key->data, key->len)).head.ptr;
	uint32_t n;

	memcpy(&n, head + 1, sizeof(n));
	return n < KEYS ? &model[n] : NULL;
}

static bool
is_alive(const struct expected *e)
{
	return e->present &&
	    (e->head.exptime == 0 || e->head.exptime + (e->head.ms != 0) > store_clock(st));
}

static void
expect_head(const struct expected *e, const struct store_view *view)
{
	assert_int_equal(view->type, STORE_STRING);
	assert_int_equal(view->size, e->head.size);
	assert_int_equal(view->version, e->version);
	assert_int_equal(view->flags, e->head.flags);
	assert_int_equal(view->exptime, e->head.exptime);
	assert_int_equal(view->ms, e->head.ms);
	assert_int_equal(view->marks, e->marks | (e->head.tagged ? STORE_TAGGED : 0));
}

static void
expect_locked(void *count, const struct store_key *key, const struct store_view *view, int id)
{
	const struct expected *e = expected_of(key);
	const struct store_view rest = store_value_view(key, view);
	const size_t tail = view->size - rest.size, at = draw(rest.size + 1);
	const char *value;

	(void)id;
	if (e == NULL)
		return;
	assert_true(e->present);
	if (count != NULL)
		++*(unsigned *)count;
	if (e->is_structure)
		return;
	expect_head(e, view);
	assert_int_equal(store_view_seqno(view), e->seqno);
	store_view_read(st, view, 0, got, tail);
	assert_true(memcmp(got, e->value, tail) == 0);
	store_view_read(st, &rest, at, got, rest.size - at);
	assert_true(memcmp(got, e->value + tail + at, rest.size - at) == 0);
	value = store_view_value(st, &rest);
	assert_true(value != NULL ? memcmp(value, e->value + tail, rest.size) == 0
				  : rest.size == 0 || view->size > PIN_MIN);
}

static void
observe(void *context, const struct store_mutation *m)
{
	struct expected *e = m->key != NULL ? expected_of(m->key) : NULL;

	(void)context;
	if (e == NULL || m->event == STORE_EVENT_EXPIRE)
		return;
	changes += m->event != STORE_EVENT_EVICT;
	if (m->event == STORE_EVENT_EVICT || m->event == STORE_EVENT_DELETE) {
		expect_locked(NULL, m->key, m->view, 0);
		e->present = false;
	} else {
		e->version = m->view->version;
		e->seqno = store_view_seqno(m->view);
	}
}

static bool
open_store(void)
{
	const struct store_options options = {
	    .memory_limit = 12 << 20, .index_power = 10, .memory_file = file, .wall = 1};
	const char *why;

	assert_int_equal(store_new(&st, &options, &why), 0);
	store_observe(st, observe, NULL);
	return store_restarted(st, &why);
}

static void
close_store(void)
{
	assert_int_equal(store_save(st, 1, NULL, 0), 0);
	store_free(&st);
}

/* ---------------------------------------------------------------- commands */

static void
do_get(const struct store_key *key, struct expected *e)
{
	struct store_view view;
	const bool found = value_get(st, key, draw(2), &view, got);

	assert_int_equal(found, is_alive(e) && !e->is_structure);
	if (!found)
		return;
	expect_head(e, &view);
	assert_true(memcmp(got, e->value, view.size) == 0);
	assert_true(store_read_begin(st, key, STORE_READ_META | STORE_READ_ANY, &view));
	assert_true(store_read_end(st, &view));
	expect_head(e, &view);
}

/* The bytes that the value under KEY takes in its chunk. A write of that size looks as if it fitted. */
static size_t
stored_len(const struct store_key *key)
{
	struct slot slot;
	const struct item *it = index_find_item(st, key, &slot);

	return it != NULL ? it->vlen : 0;
}

static void
note_value(struct expected *e, struct store_head head, const char *value, uint8_t marks)
{
	e->present = true;
	e->is_structure = false;
	e->head = head;
	e->marks = marks;
	memcpy(e->value, value, head.size);
}

static void
do_put(const struct store_key *key, struct expected *e)
{
	const struct slice value = text_piece(&chance);
	const struct store_newer newer = {.seqno = store_seqno(st) + 1, .origin = STORE_FROM_PEER};
	struct store_head head = {.size = draw(5) > 0 ? value.len : stored_len(key),
	    .flags = draw(3) == 0 ? draw(UINT32_MAX) : 0,
	    .exptime = draw(3) == 0 ? store_clock(st) + 1 + draw(20) : 0,
	    .versioned = draw(8) == 0,
	    .tagged = draw(8) == 0};
	struct store_put put = {.version = head.versioned ? STORE_VERSION_MAX - draw(2) : 0};
	struct store_pending pending;
	enum store_result result;
	uint64_t version;

	head.ms = (uint16_t)(head.exptime != 0 ? draw(2) * draw(1000) : 0);
	if (draw(4) == 0) {
		put.newer = &newer;
		put.marks = STORE_COPY;
	} else if (is_alive(e) && !e->is_structure) {
		put.compare = draw(2);
		put.compare_to = e->version;
	}
	assert_int_equal(store_offer(st, &pending, key, &head, value.ptr), STORE_OK);
	result = plain_put(&head, &put) ? store_set(st, key, &head, value.ptr)
					: store_put(st, key, &pending, &put, &version);
	if (result == STORE_OK)
		note_value(e, head, value.ptr, put.marks);
	else
		assert_int_equal(
		    result, result == STORE_NOT_FOUND && !e->present ? result : STORE_NO_MEMORY);
}

/* Other bytes under the same sequence number. */
static void
do_restore(const struct store_key *key, struct expected *e)
{
	const char *value = text + draw(TEXT_MAX);
	struct store_pending pending;

	if (is_alive(e) && store_offer(st, &pending, key, &e->head, value) == STORE_OK &&
	    store_restore(st, key, &pending, &(struct store_former){.seqno = e->seqno}) == STORE_OK)
		note_value(e, e->head, value, 0);
}

static void
do_concat(const struct store_key *key, struct expected *e)
{
	const struct slice more = text_piece(&chance);
	const struct store_put put = {.mode = draw(2) ? STORE_APPEND : STORE_PREPEND};
	struct store_pending pending;
	enum store_result result;
	uint64_t version;

	if (e->head.size > TEXT_MAX)
		return;
	(void)store_offer(st, &pending, key, &(struct store_head){.size = more.len}, more.ptr);
	if ((result = store_put(st, key, &pending, &put, &version)) != STORE_OK) {
		assert_true(result == STORE_NO_MEMORY || !is_alive(e) || e->is_structure);
		return;
	}
	if (put.mode == STORE_PREPEND)
		memmove(e->value + more.len, e->value, e->head.size);
	memcpy(e->value + (put.mode == STORE_APPEND ? e->head.size : 0), more.ptr, more.len);
	e->head.size += more.len;
	e->marks = 0;
}

static void
edit(struct store_entry *entry, struct expected *e)
{
	const char *bytes = text + draw(TEXT_MAX);
	const size_t len = stored_len(entry->key), at = draw(e->head.size + 1);
	const unsigned kind = draw(4);

	if (kind == 0) {
		e->head.exptime = draw(2) * (store_clock(st) + 5);
		e->head.ms = 0;
		store_entry_touch(entry, e->head.exptime);
	} else if (kind == 1) {
		const uint8_t all = STORE_STALE | STORE_WON | STORE_COPY;

		e->marks = (uint8_t)(draw(16) & all);
		store_entry_mark(entry, e->marks, all, draw(2) ? STORE_VERSION_NEXT : 0);
	} else if (kind == 2 && store_entry_overwrite(entry, bytes, len, 0)) {
		memcpy(e->value, bytes, len);
		e->marks &= STORE_STALE | STORE_WON;
	} else if (store_entry_may_patch(entry)) {
		store_entry_patch(entry, at, bytes, e->head.size - at);
		store_entry_patched(entry);
		memcpy(e->value + at, bytes, e->head.size - at);
		e->marks &= STORE_STALE | STORE_WON;
	}
	expect_locked(NULL, entry->key, &entry->view, 0);
}

static void
do_edit(const struct store_key *key, struct expected *e)
{
	struct store_entry entry;

	store_enter(st, key, &entry);
	assert_int_equal(entry.found, is_alive(e));
	if (store_entry_has_string(&entry))
		edit(&entry, e);
	store_leave(&entry);
}

/* The last millisecond of a second: the same time even if there is no memory for a copy. */
static void
do_expire(const struct store_key *key, struct expected *e)
{
	const uint64_t at = (store_clock(st) + 9) * UINT64_C(1000) + 999, seqno = e->seqno;
	struct store_entry entry;
	bool done;

	store_enter(st, key, &entry);
	done = store_entry_has_string(&entry) && store_entry_expire(&entry, at);
	store_leave(&entry);
	if (!done && store_expire(st, key, seqno, at) != STORE_OK) {
		assert_true(!is_alive(e) || e->is_structure);
		return;
	}
	store_head_expire(&e->head, at);
	if (e->seqno != seqno) {
		e->marks &= STORE_STALE | STORE_WON;
	} else {
		e->head.exptime++;
		e->head.ms = 0;
	}
}

static void
do_delete(const struct store_key *key, struct expected *e)
{
	const enum store_result result = is_alive(e) ? STORE_OK : STORE_NOT_FOUND;

	assert_int_equal(draw(2)
		? store_delete(st, key)
		: store_unlink_older(st, key, e->seqno, STORE_EVENT_EVICT, STORE_FROM_PEER),
	    result);
}

static void
do_structure(const struct store_key *key, struct expected *e)
{
	const size_t tail_len = key_name_parse(slice_of(key->data, key->len)).tail_len;
	enum structure_result result;
	struct structure s;

	structure_init(&s, st, key, slice_of(text, tail_len), STORE_HASH);
	if (is_alive(e) && !e->is_structure)
		assert_int_equal(structure_open(&s, 0), STRUCTURE_WRONG_TYPE);
	do {
		assert_int_equal(
		    structure_open(&s, STRUCTURE_WRITE | STRUCTURE_REPLACE), STRUCTURE_OK);
		structure_insert(&s, 0, slice_of(text, 0), slice_of(text, 9), slice_of(text, 200));
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	if (result == STRUCTURE_OK) {
		note_value(e, (struct store_head){0}, text, 0);
		e->is_structure = true;
	}
}

/* ---------------------------------------------------------------- in the background */

static void
do_compress(const struct store_key *key, struct expected *e)
{
	const uint64_t before = changes;

	(void)e;
	if (draw(6) == 0 && codec_take_key(st, key, item))
		(void)codec_swap_plain(st, item, draw(2));
	else if (compress_key(st, key, item, &chance))
		swaps += codec_swap(st, item, draw(2)) == CODEC_SWAPPED;
	assert_int_equal(changes, before);
}

/* Anything may happen between the copy and the swap. */
static void
do_compress_slowly(const struct store_key *key, struct expected *e)
{
	if (has_delayed)
		(void)codec_swap(st, delayed, true);
	has_delayed = compress_key(st, key, delayed, &chance);
	if (draw(4) > 0)
		(draw(2) ? do_edit : do_restore)(key, e);
}

static void
fill_memory(void)
{
	const struct store_head head = {.size = 2000 + draw(9000), .exptime = store_clock(st) + 9};
	char name[KEY_NAME_MAX];

	for (unsigned i = 0; i < 600; i++) {
		const struct store_key key = key_make(st, name, KEYS + draw(1000000));

		(void)store_set(st, &key, &head, text);
	}
}

static void
expect_all(void)
{
	struct store_scan scan = {0};
	unsigned count = 0;

	while (store_scan(st, &scan, expect_locked, &count))
		;
	for (unsigned n = 0; n < KEYS; n++)
		count -= is_alive(&model[n]);
	assert_int_equal(count, 0);
	store_check(st);
}

static void
do_background(const struct store_key *key, struct expected *e)
{
	const unsigned kind = draw(100);

	(void)e;
	if (kind < 1) {
		close_store();
		assert_true(open_store());
	} else if (kind < 2) {
		(void)store_flush_prefix_now(
		    st, 0, SLICE_LITERAL("a"), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
		for (unsigned n = 0; n < KEYS; n += 3)
			model[n].present = false;
	} else if (kind < 4) {
		fill_memory();
	} else if (kind < 8) {
		change_pools(st, &chance);
	} else if (kind < 18) {
		store_clock_set(st, store_clock(st) + 1);
	} else if (kind < 35) {
		change_dictionary(st, &chance);
	} else {
		move_page_of(st, key);
	}
	(void)store_maintenance(st);
	if (kind % 10 == 0)
		expect_all();
}

/* ---------------------------------------------------------------- tests */

static void
random_operations(void **state)
{
	static void (*const steps[])(const struct store_key *, struct expected *) = {do_get, do_get,
	    do_get, do_put, do_put, do_put, do_put, do_restore, do_concat, do_edit, do_edit,
	    do_expire, do_delete, do_structure, do_compress, do_compress, do_compress, do_compress,
	    do_compress, do_compress_slowly, do_background};
	const uint32_t count = model_scaled(20000);
	char name[KEY_NAME_MAX];

	(void)state;
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t n = draw(KEYS);
		struct store_key key = key_make(st, name, n);

		if (draw(2))
			store_prepare(st, &key, 1);
		steps[draw(sizeof(steps) / sizeof(steps[0]))](&key, &model[n]);
	}
	expect_all();
	assert_true(swaps > count / 50);
	expect_nothing_left(st);
}

static struct store_key
set_compressed(char name[KEY_NAME_MAX], uint32_t n)
{
	const struct store_key key = key_make(st, name, KEYS + n);

	assert_int_equal(store_set(st, &key, &(struct store_head){.size = 9000}, text), STORE_OK);
	assert_true(compress_key(st, &key, item, &chance));
	assert_int_equal(codec_swap(st, item, true), CODEC_SWAPPED);
	return key;
}

static void
swap_keeps_standing_and_spares_pins(void **state)
{
	char name[KEY_NAME_MAX];
	const struct store_key key = set_compressed(name, 1);
	struct store_view view;

	(void)state;
	assert_true(value_get(st, &key, false, &view, got));
	store_clock_set(st, store_clock(st) + 7);
	assert_int_equal(codec_swap_plain(st, item, true), CODEC_SWAPPED);
	assert_true(store_read_begin(st, &key, STORE_READ_VALUE | STORE_READ_META, &view));
	assert_true(store_read_end(st, &view));
	assert_true(view.fetched && view.age == 7 && store_view_hits(st, &view) == 1);
	assert_int_equal(codec_swap(st, item, true), CODEC_CHANGED);
	store_unpin(st, view.pin);
	assert_int_equal(codec_swap(st, item, true), CODEC_SWAPPED);
}

static void
dictionary_numbers_are_reused(void **state)
{
	char name[KEY_NAME_MAX];
	struct store_key key;

	(void)state;
	for (unsigned n = 0; n < CODEC_DICTIONARIES; n++) {
		key = set_compressed(name, n);
		codec_retire(st, 0);
		(void)store_maintenance(st);
	}
	assert_false(dictionary_install(st, 0, &chance));
	assert_int_equal(codec_swap_plain(st, item, true), CODEC_SWAPPED);
	(void)store_maintenance(st);
	assert_true(dictionary_install(st, 0, &chance));
	assert_int_equal(codec_swap(st, item, true), CODEC_CHANGED);
	assert_int_equal(store_delete(st, &key), STORE_OK);
}

static void
only_compressed_items_change_the_format(void **state)
{
	char name[KEY_NAME_MAX];

	(void)state;
	(void)set_compressed(name, 1);
	close_store();
	assert_int_equal(store_saved_format(file), STORE_FORMAT);
	assert_true(open_store());
	assert_true(dictionary_install(st, 0, &chance));
	assert_int_equal(codec_swap_plain(st, item, true), CODEC_SWAPPED);
	close_store();
	assert_int_equal(store_saved_format(file), STORE_FORMAT_PLAIN);
	assert_true(open_store());
}

static void
damaged_files_are_refused(void **state)
{
	char name[KEY_NAME_MAX];
	int fd;

	(void)state;
	(void)set_compressed(name, 1);
	close_store();
	assert_true((fd = open(meta, O_WRONLY)) >= 0);
	assert_int_equal(pwrite(fd, "damage", 6, lseek(fd, -8, SEEK_END)), 6);
	assert_int_equal(close(fd), 0);
	assert_false(open_store());

	/* With sound checksums: an unknown dictionary, and an impossible size. */
	for (unsigned at = 0; at < 2; at++) {
		(void)set_compressed(name, 1);
		memset(item_value(item_at(st, item->ref)) + at, 0, at + 1);
		close_store();
		assert_false(open_store());
		assert_int_equal(codec_stats(st, 0).dictionaries, 0);
	}
}

/* All keys would fit into twice the memory, but only because they are compressed. */
static void
advice_counts_compressed_sizes(void **state)
{
	struct random_state fixed = {1};
	struct store_misses misses;
	struct store_view view;
	char name[KEY_NAME_MAX], value[8000] = {0};

	(void)state;
	model_fill(value, 900, 1);
	assert_true(store_limit_set(st, 4 << 20));
	for (unsigned i = 0; i < 50000; i++) {
		const struct store_key key =
		    key_make(st, name, KEYS + 1 + 40 * below(&fixed, 6000));

		if (value_get(st, &key, true, &view, got))
			continue;
		store_missed(st, &key);
		(void)store_set(st, &key, &(struct store_head){.size = sizeof(value)}, value);
		if (compress_key(st, &key, item, &fixed))
			(void)codec_swap(st, item, true);
	}
	store_misses(st, &misses);
	assert_in_range(misses.saved[ADVICES - 1], misses.lately * 2 / 5 + 1, misses.lately);
}

static int
set_up(void **state)
{
	(void)state;
	(void)snprintf(file, sizeof(file), "./test_codec.%d.mem", (int)getpid());
	(void)snprintf(meta, sizeof(meta), "%s.meta", file);
	item = codec_item_new();
	delayed = codec_item_new();
	return open_store();
}

static int
tear_down(void **state)
{
	(void)state;
	codec_item_free(&item);
	codec_item_free(&delayed);
	store_free(&st);
	(void)snprintf(meta, sizeof(meta), "%s.meta.new", file);
	return unlink(file) | unlink(meta);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(swap_keeps_standing_and_spares_pins),
	    TEST(dictionary_numbers_are_reused),
	    TEST(only_compressed_items_change_the_format),
	    TEST(damaged_files_are_refused),
	    TEST(advice_counts_compressed_sizes),
	    TEST(random_operations),
	};

	random_init(&chance);
	text_make();
	return cmocka_run_group_tests(tests, model_join, model_leave);
}
