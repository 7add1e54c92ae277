/* t/slab/test_in_place.c: strings that grow and change in place, while pages move. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "slab/class.h"
#include "slab/strings/string_edit.h"
#include "t/lib/random.h"

#define KEYS     4u
#define LONGEST  (1500u << 10)
#define PART_MAX 150000u

static struct store *st;
static struct random_state chance;
static char part[PART_MAX], got[LONGEST];

static struct model {
	char name, bytes[LONGEST];
	size_t size;
	struct store_key key;
} models[KEYS];

static void
reset(struct model *m)
{
	m->size = 0;
	cr_assert_eq(store_set(st, &m->key, &(struct store_head){0}, ""), STORE_OK);
}

static void
begin(void)
{
	const struct store_options options = {
	    .memory_limit = 64 << 20, .item_size_max = LONGEST + 1000, .index_power = 8};
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
	random_init(&chance);
	for (size_t i = 0; i < PART_MAX; i++)
		part[i] = (char)random_below(&chance, 256);
	for (struct model *m = models; m < models + KEYS; m++) {
		m->name = (char)('a' + (m - models));
		m->key = store_key(st, &m->name, 1);
		reset(m);
	}
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(in_place, .init = begin, .fini = end);

static struct store_view
view_of(const struct model *m, bool pins)
{
	struct store_entry entry;

	store_enter(st, &m->key, &entry);
	cr_assert(entry.found && entry.view.size == m->size);
	if (pins)
		entry.view.pin = store_entry_pin(&entry);
	store_leave(&entry);
	return entry.view;
}

static void
expect(const struct model *m, size_t offset, size_t n)
{
	struct store_entry entry;

	store_enter(st, &m->key, &entry);
	store_view_read(st, &entry.view, offset, got, n);
	store_leave(&entry);
	cr_assert(entry.view.size == m->size && memcmp(got, m->bytes + offset, n) == 0);
}

static void
append(struct model *m, size_t n)
{
	const char *bytes = part + random_below(&chance, PART_MAX - n + 1);
	struct store_pending pending;
	uint64_t version;
	size_t size = m->size + n;

	if (random_below(&chance, 2) == 0) {
		cr_assert_eq(string_append(st, &m->key, slice_of(bytes, n), &size), STORE_OK);
	} else {
		(void)store_offer(st, &pending, &m->key, &(struct store_head){.size = n}, bytes);
		cr_assert_eq(store_put(st, &m->key, &pending,
				 &(struct store_put){.mode = STORE_APPEND}, &version),
		    STORE_OK);
	}
	memcpy(m->bytes + m->size, bytes, n);
	m->size += n;
	cr_assert_eq(size, m->size);
}

/* Adds GROWTH zeros, and overwrites some bytes anywhere. */
static void
patch(struct model *m, size_t growth)
{
	const size_t size = m->size + growth, at = random_below(&chance, size + 1);
	const size_t n = size - at < 100 ? size - at : 100;
	struct store_entry entry;

	store_enter(st, &m->key, &entry);
	if (string_grow(&entry, size) == STORE_OK) {
		store_entry_patch(&entry, at, part, n);
		string_written(&entry, 0);
		memset(m->bytes + m->size, 0, growth);
		memcpy(m->bytes + at, part, n);
		m->size = size;
	}
	store_leave(&entry);
}

static void
move_a_page(const struct model *m)
{
	const uint32_t head = ref_class(st, view_of(m, false).ref);

	(void)store_reassign(st, (int)(random_below(&chance, 2) ? st->piece_class : head), 0);
	(void)store_maintenance(st);
}

Test(in_place, follows_a_model)
{
	for (unsigned i = 0; i < 3000; i++) {
		struct model *m = &models[random_below(&chance, KEYS)];
		const size_t n = random_below(&chance, PART_MAX >> random_below(&chance, 14));
		const size_t at = random_below(&chance, m->size + 1);

		expect(m, at, n < m->size - at ? n : m->size - at);
		if (m->size + n > LONGEST) {
			expect(m, 0, m->size);
			reset(m);
		}
		(i % 3 == 0 ? patch : append)(m, n);
		if (i % 5 == 0)
			move_a_page(m);
		if (i % 20 == 0)
			store_check(st);
	}
}

Test(in_place, appends_copy_a_bounded_multiple_of_their_bytes)
{
	size_t copied = 0;

	for (uint32_t ref = 0; models->size + 100 <= LONGEST; ref = view_of(models, false).ref) {
		append(models, 100);
		copied += view_of(models, false).ref != ref ? models->size : 0;
	}
	cr_assert_lt(copied, 6 * CHUNK_TOP);
	expect(models, 0, models->size);
}

Test(in_place, a_pinned_string_never_changes)
{
	for (size_t n = 9000; n < PART_MAX; n *= 4) {
		struct store_view pinned;
		const char *data;
		size_t len, size = 0;

		append(models, n);
		pinned = view_of(models, true);
		append(models, 1);
		for (uint32_t at = 0; store_pin_next(st, pinned.pin, &at, &data, &len);)
			size += len;
		store_unpin(st, pinned.pin);
		cr_assert_eq(size, models->size - 1);
		expect(models, 0, models->size);
	}
}

Test(in_place, stops_at_the_largest_item)
{
	size_t size;

	while (models->size + PART_MAX <= LONGEST)
		append(models, PART_MAX);
	append(models, LONGEST - models->size);
	cr_assert_eq(string_append(st, &models->key, slice_of(part, 1000), &size), STORE_TOO_LARGE);
	expect(models, 0, LONGEST);
}
