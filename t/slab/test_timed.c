/* t/slab/test_timed.c: expiries in milliseconds, tails of long keys, and counts per database. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "slab/look.h"

#define EPOCH_MS INT64_C(1700000000250)
#define LARGE    100000u

static struct store *st;
static uint64_t now_ms;
static char bytes[KEY_BYTES_MAX + LARGE];

static uint64_t
read_clock(void *context)
{
	return *(uint64_t *)context;
}

static void
set_clock(uint64_t ms)
{
	now_ms = ms;
	store_clock_set(st, (uint32_t)(ms / 1000));
}

static void
open_store(struct store_options options)
{
	const char *error;

	options.memory_limit = 8u << 20;
	options.index_power = 10;
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
	store_clock_source_set(st, read_clock, &now_ms);
}

static void
close_store(void)
{
	store_check(st);
	store_free(&st);
}

static void
set_up(void)
{
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (char)(i % 251);
	store_thread_join();
	open_store((struct store_options){.eviction = STORE_EVICT_NONE});
	set_clock(10000);
}

static void
tear_down(void)
{
	close_store();
	store_thread_leave();
}

TestSuite(timed, .init = set_up, .fini = tear_down);

static struct store_key
key_of(const char *name)
{
	return store_key(st, name, strlen(name));
}

static enum store_result
put(const char *name, size_t size, uint32_t flags, uint64_t at)
{
	const struct store_key key = key_of(name);
	struct store_head head = {.size = size, .flags = flags};

	store_head_expire(&head, at);
	return store_set(st, &key, &head, bytes);
}

/* The view of NAME, whose size is UINT32_MAX if it has no item. Its value must be that of put. */
static struct store_view
seen(const char *name)
{
	static char value[sizeof(bytes)];
	const struct store_key key = key_of(name);
	struct store_view view = {.size = UINT32_MAX};
	struct store_entry entry;

	store_enter(st, &key, &entry);
	if (entry.found) {
		view = entry.view;
		store_view_read(st, &view, 0, value, view.size);
	}
	store_leave(&entry);
	cr_assert(!entry.found || memcmp(value, bytes, view.size) == 0);
	return view;
}

static bool
lives(const char *name)
{
	return seen(name).size != UINT32_MAX;
}

static uint64_t
expiry(const char *name)
{
	const struct store_view view = seen(name);

	cr_assert_neq(view.size, UINT32_MAX);
	return store_view_expiry(&view);
}

/* What EXPIRE does. Returns whether that was possible in place. */
static bool
expire(const char *name, uint64_t at)
{
	const struct store_key key = key_of(name);
	struct store_entry entry;
	uint64_t seqno;
	bool in_place;

	store_enter(st, &key, &entry);
	seqno = store_view_seqno(&entry.view);
	in_place = store_entry_expire(&entry, at);
	store_leave(&entry);
	if (!in_place)
		cr_assert_eq(store_expire(st, &key, seqno, at), STORE_OK);
	return in_place;
}

static void
assert_keyspace(unsigned db, uint64_t keys, uint64_t expiring)
{
	cr_assert_eq(store_keyspace(st, db).keys, keys);
	cr_assert_eq(store_keyspace(st, db).expiring, expiring);
}

/* ---------------------------------------------------------------- milliseconds */

Test(timed, an_item_lives_through_its_last_millisecond)
{
	static const uint64_t times[] = {10000, 10500, 10999, 12000, 13001};

	for (unsigned i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
		cr_assert_eq(put("k", 10, i % 2, times[i]), STORE_OK);
		set_clock(times[i]);
		cr_assert_eq(expiry("k"), times[i]);
		set_clock(times[i] + 1);
		cr_assert_not(lives("k"));
	}
}

Test(timed, a_set_in_place_replaces_the_milliseconds)
{
	void *chunk;

	put("k", 10, 7, 10100);
	chunk = seen("k").item;
	put("k", 10, 8, 11900);
	cr_assert(seen("k").item == chunk && seen("k").flags == 8);
	cr_assert_eq(expiry("k"), 11900);
	put("k", 10, 8, 0);
	cr_assert_eq(expiry("k"), 0);
}

Test(timed, a_held_clock_keeps_items_alive)
{
	put("k", 10, 0, 10100);
	store_clock_hold(10050);
	set_clock(15000);
	cr_assert(lives("k"));
	store_clock_hold(0);
	cr_assert_not(lives("k"));
}

Test(timed, expire_keeps_the_item_and_raises_its_version)
{
	static const size_t sizes[] = {0, 10, 9000, LARGE};

	for (unsigned i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint64_t version;

		put("k", sizes[i], 5, 0);
		cr_assert_not(expire("k", 20123));
		cr_assert_eq(expiry("k"), 20123);
		version = seen("k").version;
		cr_assert(expire("k", 30456));
		cr_assert_eq(expiry("k"), 30456);
		cr_assert(seen("k").version > version);
		cr_assert(seen("k").size == sizes[i] && seen("k").flags == 5);
		cr_assert(expire("k", 0));
		cr_assert_eq(expiry("k"), 0);
	}
}

Test(timed, expire_leaves_a_newer_item_alone)
{
	const struct store_key key = key_of("k");

	cr_assert_eq(store_expire(st, &key, 1, 20000), STORE_NOT_FOUND);
	put("k", 10, 0, 0);
	cr_assert_eq(store_expire(st, &key, seen("k").version + 1, 20000), STORE_EXISTS);
	cr_assert_eq(expiry("k"), 0);
}

Test(timed, expire_rounds_up_if_memory_is_full)
{
	char name[16];
	unsigned n = 0;

	do
		(void)snprintf(name, sizeof(name), "%u", n++);
	while (put(name, LARGE, 0, 0) == STORE_OK && n < 1000);
	cr_assert_not(expire("0", 20123));
	cr_assert_eq(expiry("0"), 20999);
}

Test(timed, append_keeps_milliseconds_and_touch_drops_them)
{
	const struct store_key key = key_of("k");
	struct store_pending pending;
	struct store_entry entry;
	uint64_t version;

	put("k", 10, 0, 20123);
	store_offer(st, &pending, &key, &(struct store_head){.size = 5}, bytes + 10);
	cr_assert_eq(
	    store_put(st, &key, &pending, &(struct store_put){.mode = STORE_APPEND}, &version),
	    STORE_OK);
	cr_assert(seen("k").size == 15 && expiry("k") == 20123);
	store_enter(st, &key, &entry);
	store_entry_touch(&entry, 30);
	store_leave(&entry);
	set_clock(30000);
	cr_assert_not(lives("k"));
}

Test(timed, maintenance_frees_an_item_but_not_early)
{
	put("k", 10, 0, 11500);
	set_clock(11400);
	(void)store_maintenance(st);
	assert_keyspace(0, 1, 1);
	set_clock(12000);
	(void)store_maintenance(st);
	assert_keyspace(0, 0, 0);
}

static bool
looks(const char *name, struct store_view *view)
{
	const struct look look = look_of(st);
	struct store_key key = key_of(name);

	store_prepare_one(st, &key);
	return look_timed(&look, &key, 0, view) && look_end(&look, view, 0);
}

Test(timed, the_fast_look_takes_milliseconds_but_no_flags)
{
	struct store_view view;

	put("plain", 10, 0, 0);
	put("timed", 10, 0, 10500);
	put("flags", 10, 1, 10500);
	cr_assert(looks("plain", &view) && memcmp(view.value, bytes, 10) == 0);
	cr_assert(looks("timed", &view) && view.size == 10 && memcmp(view.value, bytes, 10) == 0);
	cr_assert_not(looks("flags", &view));
	set_clock(10501);
	cr_assert_not(looks("timed", &view));
}

Test(timed, a_memory_file_has_the_epoch_only_if_an_item_needs_it)
{
	char directory[] = "/tmp/ringcache-timed-XXXXXX", file[64], meta[80];
	const uint64_t wall = EPOCH_MS / 1000;

	cr_assert_not_null(mkdtemp(directory));
	(void)snprintf(file, sizeof(file), "%s/items", directory);
	close_store();
	open_store((struct store_options){.memory_file = file});
	set_clock(10000);
	store_epoch_set(st, EPOCH_MS);
	put("k", 10, 0, 99123);
	cr_assert_eq(store_save(st, wall + 10, NULL, 0), 0);
	cr_assert_eq(store_saved_format(file), STORE_FORMAT);
	close_store();

	open_store((struct store_options){.memory_file = file, .wall = wall + 31});
	cr_assert(store_epoch(st) == EPOCH_MS && store_clock(st) == 30);
	cr_assert_eq(expiry("k"), 99123);
	assert_keyspace(0, 1, 1);
	put("k", 10, 0, 0);
	cr_assert_eq(store_save(st, wall + 31, NULL, 0), 0);
	cr_assert_eq(store_saved_format(file), STORE_FORMAT_PLAIN);
	(void)snprintf(meta, sizeof(meta), "%s.meta", file);
	cr_assert(unlink(file) == 0 && unlink(meta) == 0 && rmdir(directory) == 0);
}

Test(timed, an_epoch_is_refused_if_the_wall_clock_went_back)
{
	cr_assert_not(store_epoch_resume(st, EPOCH_MS, 100, EPOCH_MS / 1000 + 90));
	cr_assert(store_epoch(st) == 0 && store_clock(st) == 10);
}

/* ---------------------------------------------------------------- counts */

static void
mark_copy(const char *name, bool copy)
{
	const struct store_key key = key_of(name);
	struct store_entry entry;

	store_enter(st, &key, &entry);
	store_entry_mark(&entry, copy ? STORE_COPY : 0, copy ? 0 : STORE_COPY, 0);
	store_leave(&entry);
}

Test(timed, each_database_counts_its_own_keys)
{
	static const char name[] = KEY_MAGIC "\x83k";

	put("k", 10, 0, 0);
	put(KEY_MAGIC "k", 10, 0, 0);
	put(name, 10, 0, 20000);
	assert_keyspace(0, 2, 0);
	assert_keyspace(3, 1, 1);
	mark_copy(name, true);
	assert_keyspace(3, 0, 0);
	expire(name, 0);
	mark_copy(name, false);
	assert_keyspace(3, 1, 0);
	mark_copy(name, true);
	expire(name, 20000);
	assert_keyspace(3, 1, 1);
	assert_keyspace(0, 2, 0);
}

/* ---------------------------------------------------------------- tails */

static struct store_key
long_key(char name[KEY_NAME_MAX], size_t tail_len)
{
	memset(name, 'h', KEY_NAME_MAX);
	memcpy(name, KEY_MAGIC, KEY_AT_FORM);
	name[KEY_AT_FORM] = (char)KEY_FORM_LONG;
	name[KEY_AT_TAIL_LEN] = (char)(tail_len & 0xff);
	name[KEY_AT_TAIL_LEN + 1] = (char)(tail_len >> 8);
	return store_key(st, name, KEY_NAME_MAX);
}

static void
assert_pin_yields(struct store_pin *pin, struct slice value)
{
	uint32_t cursor = 0;
	struct slice piece;

	while (store_pin_next(st, pin, &cursor, &piece.ptr, &piece.len)) {
		cr_assert(piece.len <= value.len && memcmp(piece.ptr, value.ptr, piece.len) == 0);
		slice_advance(&value, piece.len);
	}
	cr_assert_eq(value.len, 0);
	store_unpin(st, pin);
}

static void
assert_tail_is_hidden(const struct store_key *key, struct slice tail, struct slice value)
{
	static char copy[sizeof(bytes)];
	struct store_view whole, view;

	cr_assert(store_read_begin(st, key, STORE_READ_VALUE, &whole));
	view = store_value_view(key, &whole);
	cr_assert_eq(view.size, value.len);
	store_view_read(st, &view, 0, copy, value.len);
	cr_assert(memcmp(copy, value.ptr, value.len) == 0);
	memset(copy, '?', KEY_BYTES_MAX);
	cr_assert_eq(store_view_key(st, key, &whole, copy), KEY_HEAD_MAX + tail.len);
	cr_assert(copy[0] == 'h' && memcmp(copy + KEY_HEAD_MAX, tail.ptr, tail.len) == 0);
	cr_assert(store_read_end(st, &whole));
	if (view.pin != NULL)
		assert_pin_yields(view.pin, value);
}

Test(timed, a_tail_is_hidden_from_views_and_pins)
{
	static const size_t tails[] = {47, 8190, 16352, KEY_BYTES_MAX - KEY_HEAD_MAX};
	static const size_t sizes[] = {0, 1, 9000, LARGE};
	char name[KEY_NAME_MAX];

	for (unsigned i = 0; i < 16; i++) {
		const struct slice tail = {bytes + 1, tails[i / 4]}, value = {bytes, sizes[i % 4]};
		const struct store_key key = long_key(name, tail.len);
		struct store_pending pending;
		uint64_t version;

		cr_assert_eq(store_offer_value(st, &pending, &key,
				 &(struct store_head){.size = value.len}, tail, value.ptr),
		    STORE_OK);
		cr_assert_eq(
		    store_put(st, &key, &pending, &(struct store_put){0}, &version), STORE_OK);
		assert_tail_is_hidden(&key, tail, value);
	}
}

Test(timed, an_item_shorter_than_its_tail_is_empty_and_its_key_is_padded)
{
	char name[KEY_NAME_MAX];
	const struct store_key key = long_key(name, UINT16_MAX);
	static char tail[KEY_BYTES_MAX - KEY_HEAD_MAX];

	memcpy(tail, bytes, 30000);
	store_set(st, &key, &(struct store_head){.size = 30000}, bytes);
	assert_tail_is_hidden(&key, slice_of(tail, sizeof(tail)), SLICE_LITERAL(""));
}
