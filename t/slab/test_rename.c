/* t/slab/test_rename.c: a rename keeps its value if the kernel gives the index no more memory. */
#include <criterion/criterion.h>

#include "slab/index.h"
#include "slab/strings/string_move.h"
#include "t/slab/structures.h"

#define SIZE    STRING_MOVE_SIZE_MIN
#define ENTRIES 100u

TestSuite(renames, .init = set_up, .fini = tear_down);

/* 0 if there is no item. */
static uint64_t
seqno_of(const struct store_key *key)
{
	struct store_entry entry;
	uint64_t seqno;

	store_enter(st, key, &entry);
	seqno = entry.found ? store_view_seqno(&entry.view) : 0;
	store_leave(&entry);
	return seqno;
}

/* Adds small items, and returns the first key for which the index has no room. */
static struct store_key
refused_key(char name[16])
{
	for (unsigned i = 0; i < 10000; i++) {
		const struct store_key key =
		    store_key(st, name, (size_t)snprintf(name, 16, "s%u", below(1u << 30)));

		if (store_set(st, &key, &(struct store_head){.size = 1}, noise) != STORE_OK)
			return key;
	}
	panic("the index does not fill up");
}

static bool
rename_string(const struct store_key *from, const struct store_key *to)
{
	struct store_pending pending;
	uint64_t version;

	cr_assert_eq(store_alloc(st, &pending, to, &(struct store_head){.size = SIZE}), STORE_OK);
	return string_move(st, from, seqno_of(from), STORE_FROM_CLIENT, &pending) == STORE_OK &&
	    store_put(st, to, &pending, &(struct store_put){.mode = STORE_SET}, &version) ==
	    STORE_OK;
}

static bool
rename_tree(const struct store_key *from, const struct store_key *to)
{
	struct structure *draft = structure_draft_new(st, to, NOTHING, STORE_LIST, true);
	const bool is_renamed = structure_draft_take(draft, from, seqno_of(from)) &&
	    structure_draft_link(draft, NULL, NULL) == STRUCTURE_OK;

	cr_assert(is_renamed || structure_has_failed(draft));
	structure_draft_free(&draft);
	return is_renamed;
}

/* The first rename takes a spare bucket, so the second is refused. */
static void
rename_twice(
    const struct store_key *first, bool (*move)(const struct store_key *, const struct store_key *))
{
	const size_t bytes = 10 * sizeof(struct bucket), size = st->overflow.size;
	struct store_key second, third;
	char names[2][16];

	cr_assert(reserve_grow(&st->overflow, bytes));
	st->overflow.size = st->overflow.committed = bytes;
	second = refused_key(names[0]);
	cr_assert(move(first, &second));
	third = refused_key(names[1]);
	cr_assert_not(move(&second, &third));
	st->overflow.size = size;
	st->overflow.committed = 0;
	cr_assert(move(&second, &third));
	cr_assert(seqno_of(first) == 0 && seqno_of(&second) == 0 && seqno_of(&third) != 0);
}

static struct store_key
start(void)
{
	st = make_store((struct store_options){.memory_limit = 16u << 20, .hash_seed = 1});
	chance = 1;
	return key_of(st, 0);
}

Test(renames, keep_a_string)
{
	static const char value[SIZE];
	const struct store_key key = start();

	cr_assert_eq(store_set(st, &key, &(struct store_head){.size = SIZE}, value), STORE_OK);
	rename_twice(&key, rename_string);
}

Test(renames, keep_a_tree)
{
	const struct store_key key = start();
	struct structure *draft = structure_draft_new(st, &key, NOTHING, STORE_LIST, true);

	for (uint32_t i = 0; i < ENTRIES; i++)
		structure_insert(draft, i, NOTHING, slice_of(noise, 300), NOTHING);
	cr_assert_eq(structure_draft_link(draft, NULL, NULL), STRUCTURE_OK);
	structure_draft_free(&draft);
	rename_twice(&key, rename_tree);
}
