/* t/slab/test_moment.c: a moment's copies are the items of that moment, whatever happens later. */
#include <criterion/criterion.h>

#include "slab/flush.h"
#include "slab/moment/moment.h"
#include "t/lib/rounds.h"
#include "t/slab/structures.h"

#define KEYS      600u
#define TREES     6u /* the first keys begin as large trees */
#define LISTS     40u
#define PARTS_MAX 256u

/* The bytes of a string, or the encoded entries of a structure. */
struct image {
	bool exists;
	uint32_t exptime;
	struct buffer bytes;
};

struct reading {
	struct store_moment *moment;
	struct image expected[KEYS], copied[KEYS];
	struct buffer parts[LISTS][PARTS_MAX];
	uint32_t ranks[LISTS]; /* of read_tree */
};

static char names[KEYS][8];
static unsigned early_copies, part_copies, tree_reads;

static struct store_key
key_at(unsigned k)
{
	return store_key(st, names[k], (size_t)snprintf(names[k], sizeof(names[k]), "%03u", k));
}

static unsigned
number_of(const struct store_key *key)
{
	return (
	    unsigned)((key->data[0] - '0') * 100 + (key->data[1] - '0') * 10 + key->data[2] - '0');
}

/* ---------------------------------------------------------------- reading */

static void
take_image(struct image *image, const struct store_view *view, struct structure *s)
{
	ASSERT(!image->exists);
	image->exists = true;
	image->exptime = view->exptime;
	if (s != NULL)
		(void)structure_export(s, 0, SIZE_MAX, &image->bytes);
	else if (view->type == STORE_STRING)
		store_view_read(st, view, 0, buffer_extend(&image->bytes, view->size), view->size);
}

static bool
wants(void *reading UNUSED, const struct store_key *key, const struct store_view *view UNUSED)
{
	return key->data[0] != 's';
}

static bool
copy(void *reading, const struct moment_item *item)
{
	struct reading *r = reading;

	early_copies += !item->is_scanned;
	take_image(&r->copied[number_of(item->key)], item->view, item->structure);
	return true;
}

static bool
copy_part(void *reading, const struct moment_item *item, struct moment_part part)
{
	const unsigned k = number_of(item->key);
	struct reading *r = reading;

	ASSERT(k < LISTS && part.count <= PARTS_MAX && r->parts[k][part.index].len == 0);
	part_copies++;
	r->copied[k].bytes.len = 0;
	if (part.index == 0)
		take_image(&r->copied[k], item->view, NULL);
	for (uint32_t i = 0; i < part.entries; i++)
		(void)structure_export(item->structure, part.rank + i, 1, &r->parts[k][part.index]);
	return true;
}

static bool
read_tree(void *reading, const struct moment_item *item)
{
	const unsigned k = number_of(item->key);
	struct reading *r = reading;

	r->ranks[k] += structure_export(item->structure, r->ranks[k], 4000, &r->copied[k].bytes);
	if (r->ranks[k] < item->structure->count)
		return false;
	tree_reads++;
	take_image(&r->copied[k], item->view, NULL);
	return true;
}

static const struct moment_ops ops = {
    .wants = wants, .copy = copy, .copy_part = copy_part, .read_tree = read_tree};

/* A scan leaves dead items where they are, for the moment to find. */
static void
expect_item(
    void *reading, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct reading *r = reading;

	if (wants(r, key, view))
		take_image(&r->expected[number_of(key)], view, NULL);
}

static struct reading *
begin_reading(void)
{
	struct reading *r = calloc(1, sizeof(*r));
	struct store_scan scan = {0};
	struct structure s;

	ASSERT(r != NULL);
	while (store_scan(st, &scan, expect_item, r))
		continue;
	for (unsigned k = 0; k < LISTS; k++) {
		const struct store_key key = key_at(k);

		structure_init(&s, st, &key, NOTHING, STORE_LIST);
		if (r->expected[k].exists && structure_open(&s, STRUCTURE_LOCK) == STRUCTURE_OK) {
			(void)structure_export(&s, 0, SIZE_MAX, &r->expected[k].bytes);
			structure_cancel(&s);
		}
	}
	r->moment = store_moment_new(st, &ops, r);
	ASSERT(r->moment != NULL && store_moment_fix(r->moment));
	return r;
}

static void
check_reading(struct reading *r)
{
	store_moment_free(&r->moment);
	for (unsigned k = 0; k < KEYS; k++) {
		struct image *expected = &r->expected[k], *copied = &r->copied[k];

		for (unsigned i = 0; k < LISTS && i < PARTS_MAX; i++) {
			buffer_append(&copied->bytes, buffer_bytes(&r->parts[k][i]));
			buffer_fini(&r->parts[k][i]);
		}
		if (copied->exists != expected->exists || copied->exptime != expected->exptime ||
		    !slice_equal(buffer_bytes(&copied->bytes), buffer_bytes(&expected->bytes)))
			cr_assert_fail(
			    "key %u: %zu bytes for %zu", k, copied->bytes.len, expected->bytes.len);
		buffer_fini(&copied->bytes);
		buffer_fini(&expected->bytes);
	}
	free(r);
}

/* ---------------------------------------------------------------- writing */

static struct slice
some_bytes(void)
{
	return slice_of(noise + below(BYTES_MAX), 1 + below(400));
}

static void
set_string(unsigned k)
{
	const struct store_key key = key_at(k);
	const struct store_head head = {.size = below(50) > 0 ? 20 + below(2) : BYTES_MAX,
	    .exptime = below(3) == 0 ? store_clock(st) + 1 + below(4) : 0};

	(void)store_set(st, &key, &head, noise + below(BYTES_MAX));
}

static void
make_edit(struct structure *s, bool only_adds)
{
	const uint32_t rank = below(3) > 0 ? below(s->count + 1) : below(2) * s->count;

	if (only_adds || rank == s->count || below(3) == 0)
		structure_insert(s, rank, NOTHING, some_bytes(), NOTHING);
	else if (below(2) == 0)
		structure_set_value(s, rank, some_bytes());
	else
		structure_remove(s, rank, below(20) > 0 ? 1 : 1 + below(s->count - rank));
}

/* Some edits are cancelled, and some run again for lack of memory. */
static void
edit(unsigned k, unsigned edits, bool replaces)
{
	const struct store_key key = key_at(k);
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	while (structure_open(&s, STRUCTURE_WRITE | (replaces ? STRUCTURE_REPLACE : 0)) ==
	    STRUCTURE_OK) {
		for (unsigned i = 0; i < edits && !structure_has_failed(&s); i++)
			make_edit(&s, replaces);
		if (!replaces && below(4) == 0) {
			structure_cancel(&s);
			break;
		}
		if (structure_close(&s) != STRUCTURE_AGAIN)
			break;
	}
	structure_fini(&s);
}

/* Returns the sequence number of the item, or 0. */
static uint64_t
touch(const struct store_key *key)
{
	struct store_entry entry;

	store_enter(st, key, &entry);
	if (entry.found)
		store_entry_touch(&entry, store_clock(st) + 1 + below(20));
	store_leave(&entry);
	return entry.found ? entry.view.version : 0;
}

static void
rename_tree(const struct store_key *from)
{
	const struct store_key to = key_at(below(LISTS));
	struct structure *draft = structure_draft_new(st, &to, NOTHING, STORE_LIST, true);

	if (structure_draft_take(draft, from, touch(from)))
		(void)structure_draft_link(draft, NULL, NULL);
	structure_draft_free(&draft);
}

static void
flush_some(const struct store_key *key)
{
	if (below(10) == 0)
		store_flush(st, 0);
	else
		(void)store_flush_prefix_now(
		    st, 0, slice_of(key->data, 1 + below(3)), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
}

static void
change_something(void)
{
	const unsigned k = below(below(8) > 0 ? KEYS : LISTS), choice = below(100);
	const struct store_key key = key_at(k), tree = key_at(below(TREES));

	if (choice < 35)
		set_string(k);
	else if (choice < 70)
		edit(below(below(2) ? TREES : LISTS), 1 + below(4), below(50) == 0);
	else if (choice < 80)
		(void)store_delete(st, &key);
	else if (choice < 90)
		(void)touch(&key);
	else if (choice < 91)
		rename_tree(&tree);
	else if (choice < 93)
		flush_some(&key);
	else if (choice < 95)
		store_clock_set(st, store_clock(st) + 1);
	else if (choice < 97)
		add_strings(1000, below(2) ? 8 : 3000);
	else
		move_a_page();
}

/* ---------------------------------------------------------------- tests */

/* Two moments overlap. Something changes once in about RARITY steps. */
static void
run_round(unsigned rarity)
{
	struct reading *readings[2];

	for (unsigned k = 0; k < KEYS; k++)
		set_string(k);
	for (unsigned k = 0; k < LISTS; k++)
		edit(k, k < TREES ? 1500 : 1 + below(40), true);
	for (unsigned i = 0; i < 2; i++) {
		const struct store_key key = key_at(100 + below(KEYS - 100));

		flush_some(&key);
		store_clock_set(st, store_clock(st) + 1);
		readings[i] = begin_reading();
		change_something();
	}
	for (unsigned i = 0; i < 2; i++) {
		while (store_moment_step(readings[i]->moment) == MOMENT_MORE)
			if (below(rarity) == 0)
				change_something();
		check_reading(readings[i]);
	}
}

Test(moment, copies_are_the_items_of_the_moment, .init = set_up)
{
	for (unsigned round = 0; round < SIZED(9u, 300u); round++) {
		st = make_store((struct store_options){.memory_limit = 8 << 20});
		run_round(8u << round % 3 * 3);
		store_check(st);
		store_free(&st);
	}
	cr_assert(early_copies > 0 && part_copies > 0 && tree_reads > 0);
}

static bool
refuse(void *context UNUSED, const struct moment_item *item UNUSED)
{
	return false;
}

Test(moment, a_failed_copy_loses_the_moment_and_not_the_write, .init = set_up)
{
	static const struct moment_ops refusing = {.wants = wants, .copy = refuse};
	struct store_moment *moment;
	struct store_key key;

	st = make_store((struct store_options){.memory_limit = 8 << 20});
	key = key_at(0);
	set_string(0);
	moment = store_moment_new(st, &refusing, NULL);
	cr_assert(store_moment_fix(moment));
	cr_assert_eq(store_delete(st, &key), STORE_OK);
	cr_assert_eq(store_moment_step(moment), MOMENT_LOST);
	store_moment_free(&moment);
	tear_down();
}
