/* t/slab/test_tree_memory.c: what trees take of the memory, and nodes of many sizes in a full store.
 * SEED=n chooses another run.
 */
#include <criterion/criterion.h>
#include <inttypes.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/progress.h"
#include "slab/stash.h"
#include "slab/tree/state.h"
#include "t/slab/structures.h"

#define MEMBERS 600u

TestSuite(tree_memory, .init = set_up, .fini = tear_down);

static uint64_t
chunk_bytes(void)
{
	uint64_t bytes = 0;

	stashes_empty_all(st);
	for (uint32_t id = 1; id <= classes_made(st); id++)
		bytes += st->classes[id].used * st->classes[id].chunk_size;
	return bytes;
}

typedef void editor(struct structure *s, uint32_t count, uint32_t size);

/* Returns the number of tries. */
static unsigned
change(uint32_t k, enum store_type type, editor *edit, uint32_t count, uint32_t size)
{
	const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
	const uint64_t start = chance;
	enum structure_result result = STRUCTURE_AGAIN;
	struct structure s;
	unsigned tries = 0;

	structure_init(&s, st, &key, NOTHING, type);
	for (; result == STRUCTURE_AGAIN; tries++) {
		ASSERT(structure_open(&s, STRUCTURE_WRITE | STRUCTURE_COUNT) == STRUCTURE_OK);
		chance = start;
		structure_grow(&s);
		edit(&s, count, size);
		result = structure_close(&s);
	}
	structure_fini(&s);
	ASSERT(result == STRUCTURE_OK);
	return tries;
}

static void
push_back(struct structure *s, uint32_t count, uint32_t size)
{
	while (count-- > 0)
		structure_insert(s, s->count, NOTHING, slice_of(noise, size), NOTHING);
}

static void
rotate(struct structure *s, uint32_t count, uint32_t size)
{
	while (count-- > 0) {
		structure_insert(s, 0, NOTHING, slice_of(noise, size), NOTHING);
		structure_remove(s, s->count - 1, 1);
	}
}

static void
scatter(struct structure *s, uint32_t count, uint32_t size)
{
	while (count-- > 0)
		structure_insert(
		    s, below(s->count + 1), NOTHING, slice_of(noise, 8), slice_of(noise, size - 8));
}

static void
thin_out(struct structure *s, uint32_t count, uint32_t size UNUSED)
{
	while (s->count > count)
		structure_remove(s, below(s->count), 1);
}

/* PERCENT is of the entries with their heads and slots. */
static void
expect_within(editor *edit, uint32_t edits, uint32_t count, uint32_t size, unsigned percent)
{
	const uint64_t data = (uint64_t)count * (size + 4);

	(void)change(0, STORE_LIST, edit, edits, size);
	cr_expect(chunk_bytes() <= data * percent / 100 + (count > 0 ? 1024 : 0), "%u x %u: %.2f",
	    count, size, (double)chunk_bytes() / (double)data);
}

Test(tree_memory, follows_the_data)
{
	st = make_store((struct store_options){.memory_limit = 64u << 20});
	for (uint32_t size = 24; size < 9000; size += 1 + size / 3 + below(8)) {
		for (uint32_t data = 17000; data < 400000; data *= 4) {
			const uint32_t count = data / size;

			expect_within(push_back, count, count, size, size < 600 ? 120 : 109);
			expect_within(
			    rotate, count + count / 3, count, size, size < 600 ? 128 : 112);
			expect_within(thin_out, 0, 0, size, 0);
			expect_within(scatter, count, count, size, size < 600 ? 136 : 112);
			expect_within(thin_out, count / 4, count / 4, size, size < 600 ? 165 : 125);
			expect_within(thin_out, 0, 0, size, 0);
		}
	}
}

/* ---------------------------------------------------------------- legends */

#define TEXTS 4000u

static uint32_t texts[TEXTS]; /* the seeds of the entries */

/* Most entries suit the legend of their run. The others look like coded cells, or are large. */
static void
entry_of_seed(
    enum store_type type, uint32_t seed, char room[64], struct slice *key, struct slice *value)
{
	static const int64_t edges[] = {
	    INT64_MIN, -32769, -4097, -129, -1, 127, 28671, INT64_MAX - 1};
	const uint32_t odd = seed % 64, n = seed / 64;

	*key = slice_of(noise + n % 999, odd == 1 ? 0 : odd == 2 ? 300 : 1 + n % 10);
	*value = slice_of(odd == 3 ? "\3\0\0" : noise + n % 99, odd > 0 ? n % 4 : 0);
	if (odd < 6)
		return;
	if (type == STORE_LIST) {
		const int64_t number = odd < 12
		    ? edges[n % 8] + n / 8 % 2
		    : ((int64_t)n - 9) * (INT64_C(1) << (odd - 12) % 44) / 1024;

		*key = slice_of(
		    room, (size_t)snprintf(room, 64, odd == 7 ? "0%" PRId64 : "%" PRId64, number));
		*value = NOTHING;
	} else {
		*key = SLICE_LITERAL("\xfd-the-ID");
		*value = slice_of(room,
		    (size_t)snprintf(room, 64, "\x0e%s%c%.*s\x13temperature\x0d%05u",
			odd == 6 ? "device" : "sensor", 8 + n % 3, (int)(n % 3), "12", n % 100000));
	}
}

static void
verify_texts(struct structure *s, uint32_t count)
{
	struct slice key, value;
	char room[64];

	ASSERT(s->count == count);
	for (uint32_t rank = 0; rank < count; rank++) {
		entry_of_seed(s->wanted_type, texts[rank], room, &key, &value);
		ASSERT(slice_equal(structure_key(s, rank), key));
		ASSERT(slice_equal(structure_value(s, rank), value));
		ASSERT(structure_value_len(s, rank) == value.len);
	}
}

static void
edit_texts(struct structure *s, uint32_t *model, unsigned where)
{
	const uint32_t rank = where == 0 ? 0 : where == 1 ? below(s->count + 1) : s->count;
	const uint32_t seed = below(1u << 26),
		       n = rank < s->count ? 1 + below(s->count - rank) / 64 : 0;
	struct slice key, value;
	char room[64];

	if (s->count == TEXTS || (s->count > TEXTS / 2 && below(8) == 0)) {
		memmove(model + rank, model + rank + n, (s->count - rank - n) * sizeof(*model));
		structure_remove(s, rank, n);
		return;
	}
	memmove(model + rank + 1, model + rank, (s->count - rank) * sizeof(*model));
	entry_of_seed(s->wanted_type, model[rank] = seed, room, &key, &value);
	structure_insert(s, rank, NOTHING, key, seed % 7 > 0 ? value : slice_of(noise, value.len));
	if (seed % 7 == 0)
		structure_set_value(s, rank, value);
}

static void
code_texts(enum store_type type)
{
	struct store_key key;
	struct structure s;
	uint32_t count = 0;

	st = make_store((struct store_options){.memory_limit = 4u << 20});
	key = key_of(st, 0);
	structure_init(&s, st, &key, NOTHING, type);
	for (unsigned step = 0; step < 120; step++) {
		static uint32_t edited[TEXTS];
		const unsigned where = below(4);

		memcpy(edited, texts, sizeof(texts));
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		verify_texts(&s, count);
		for (unsigned n = below(300); n > 0; n--)
			edit_texts(&s, edited, where);
		if (below(8) == 0) {
			structure_cancel(&s);
		} else {
			ASSERT(structure_close(&s) == STRUCTURE_OK);
			memcpy(texts, edited, sizeof(texts));
			count = s.count;
		}
		structure_fini(&s);
		move_a_page();
		store_check(st);
	}
	cr_assert_gt(count, TEXTS / 4);
}

Test(tree_memory, lists_keep_integers_and_whatever_resembles_them)
{
	code_texts(STORE_LIST);
}

Test(tree_memory, streams_keep_messages_with_any_names)
{
	code_texts(STORE_STREAM);
}

static void
push_suitable(struct structure *s, uint32_t count, uint32_t size UNUSED)
{
	struct slice key, value;
	char room[64];

	while (count-- > 0) {
		entry_of_seed(
		    s->wanted_type, 64 * (1000000 + below(99999)) + 22, room, &key, &value);
		structure_insert(s, s->count, NOTHING, key, value);
	}
}

/* Without a legend, these entries take 10 and 39 bytes. */
Test(tree_memory, legends_shorten_the_cells)
{
	uint64_t list;

	st = make_store((struct store_options){.memory_limit = 64u << 20});
	(void)change(0, STORE_LIST, push_suitable, 10000, 0);
	cr_assert_leq(list = chunk_bytes(), 54000);
	(void)change(1, STORE_STREAM, push_suitable, 10000, 0);
	cr_assert_leq(chunk_bytes() - list, 210000);
}

/* ---------------------------------------------------------------- sorted sets */

static uint32_t scores[MEMBERS]; /* 0 = the member is missing */

static struct slice
member_of(uint32_t i)
{
	return slice_of(noise + i, i % 50 == 0 ? 2000 + 7 * i : 30 + i);
}

/* Finds one of the two entries of member I, as server/resp/types/zset does. */
static bool
find_member(struct structure *s, uint32_t i, uint32_t score, struct slice *prefix, uint32_t *rank)
{
	static char bytes[9];
	const struct slice member = member_of(i);
	const uint32_t word =
	    htobe32(score > 0 ? score : (uint32_t)XXH3_64bits(member.ptr, member.len));

	bytes[0] = (char)(score > 0);
	memcpy(bytes + 1, &word, sizeof(word));
	*prefix = slice_of(bytes, score > 0 ? 9 : 5);
	return structure_find(s, *prefix, member, rank);
}

/* A score of 0 removes the member. The score is also the length of the first entry's value. */
static void
set_score(struct structure *s, uint32_t *model, uint32_t i, uint32_t score)
{
	struct slice prefix;
	uint32_t rank;

	ASSERT(find_member(s, i, 0, &prefix, &rank) == (model[i] > 0));
	if (model[i] == 0 && score > 0)
		structure_insert(s, rank, prefix, member_of(i), slice_of(noise + score, score));
	else if (score > 0)
		structure_set_value(s, rank, slice_of(noise + score, score));
	else if (model[i] > 0)
		structure_remove(s, rank, 1);
	if (model[i] > 0) {
		ASSERT(find_member(s, i, model[i], &prefix, &rank));
		structure_remove(s, rank, 1);
	}
	if (score > 0 && !find_member(s, i, score, &prefix, &rank))
		structure_insert(s, rank, prefix, member_of(i), NOTHING);
	model[i] = score;
}

/* Returns the bytes of the members. */
static uint64_t
verify_members(struct structure *s)
{
	struct slice prefix;
	uint64_t bytes = 0;
	uint32_t rank;

	for (uint32_t i = 0; i < MEMBERS; i++) {
		if (scores[i] == 0)
			continue;
		ASSERT(find_member(s, i, scores[i], &prefix, &rank));
		ASSERT(find_member(s, i, 0, &prefix, &rank));
		ASSERT(
		    slice_equal(structure_value(s, rank), slice_of(noise + scores[i], scores[i])));
		bytes += member_of(i).len;
	}
	return bytes;
}

Test(tree_memory, a_sorted_set_has_each_member_once)
{
	struct buffer entries = {0};
	struct structure s, *copy;
	struct store_key key;
	uint64_t bytes;

	st = make_store((struct store_options){.memory_limit = 4u << 20});
	key = key_of(st, 0);
	structure_init(&s, st, &key, NOTHING, STORE_ZSET);
	for (unsigned step = 0; step < 300; step++) {
		uint32_t edited[MEMBERS];

		memcpy(edited, scores, sizeof(scores));
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		if (step % 20 == 0)
			(void)verify_members(&s);
		structure_grow(&s);
		for (unsigned n = step % 100 == 50 ? 1500 : below(30); n > 0; n--)
			set_score(&s, edited, below(step < 60 ? 40 : MEMBERS), below(8));
		if (step == 150 || below(8) == 0) {
			structure_cancel(&s);
		} else {
			ASSERT(structure_close(&s) == STRUCTURE_OK);
			memcpy(scores, edited, sizeof(scores));
		}
		structure_fini(&s);
		move_a_page();
		store_check(st);
	}
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	bytes = verify_members(&s);
	(void)structure_export(&s, 0, SIZE_MAX, &entries);
	structure_cancel(&s);
	cr_assert_lt(chunk_bytes(), bytes * 13 / 10);
	cr_assert_gt(st->moves.piece_rescues, 0);

	copy = structure_draft_new(st, &key, NOTHING, STORE_ZSET, true);
	structure_import(copy, buffer_bytes(&entries));
	cr_assert_eq(verify_members(copy), bytes);
	cr_assert_eq(structure_draft_link(copy, NULL, NULL), STRUCTURE_OK);
	cr_assert_lt(chunk_bytes(), bytes * 13 / 10);
	structure_draft_free(&copy);
	buffer_fini(&entries);
}

/* ---------------------------------------------------------------- a full store */

/* Sizes are random if SIZE is 0, and else ascend. */
static void
push_many_sizes(struct structure *s, uint32_t count, uint32_t size)
{
	for (uint32_t i = 0; i < count && !structure_has_failed(s); i++)
		push_back(s, 1, 200 + (size > 0 ? i * size / count : below(2500)));
}

Test(tree_memory, a_large_change_finds_chunks_of_all_sizes)
{
	st = make_store((struct store_options){.memory_limit = 16u << 20});
	add_strings(6000, 3000);
	cr_assert_lt(change(0, STORE_LIST, push_many_sizes, 1500, 0), 80);
	cr_assert_lt(change(1, STORE_LIST, push_many_sizes, 1500, 2000), 80);
}

/* The clock stands still, so all trees are in use. The first ones were shielded from the strings. */
Test(tree_memory, new_trees_of_other_sizes_take_over)
{
	uint32_t kept = 0;

	st = make_store((struct store_options){.memory_limit = 16u << 20});
	add_strings(6000, 3000);
	for (uint32_t k = 0; k < 1600; k++) {
		(void)change(
		    k, STORE_LIST, k < 800 ? push_back : push_many_sizes, 30, k < 800 ? 1000 : 0);
		(void)store_maintenance(st);
	}
	for (uint32_t k = 800; k < 1600; k++) {
		const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
		struct store_entry entry;

		store_enter(st, &key, &entry);
		kept += entry.found;
		store_leave(&entry);
	}
	cr_assert_gt(kept, 250);
}

/* The trees have no full-sized nodes. */
static void
fill_with_trees_then_strings(enum store_eviction eviction)
{
	uint64_t nodes = 0;

	st = make_store((struct store_options){.memory_limit = 4u << 20, .eviction = eviction});
	for (uint32_t k = 0; k < 400; k++) {
		for (uint32_t size = 400; size < 1500; size += 450)
			(void)change(k, STORE_LIST, push_back, 1 + below(20), size);
		(void)store_maintenance(st);
	}
	store_check(st);
	cr_assert_gt(chunk_bytes(), 3u << 20);
	store_clock_set(st, 500);
	for (unsigned i = 0; i < 400; i++) {
		add_strings(10, 3000);
		(void)store_maintenance(st);
	}
	for (uint32_t id = 1; id <= st->nclasses; id++)
		nodes += st->classes[id].nodes * st->classes[id].chunk_size;
	cr_assert_lt(nodes, 1u << 20);
}

Test(tree_memory, idle_trees_give_way)
{
	fill_with_trees_then_strings(STORE_EVICT_S3FIFO);
}

Test(tree_memory, idle_trees_are_sampled)
{
	fill_with_trees_then_strings(STORE_EVICT_LRU);
}

static void
push_huge(struct structure *s, uint32_t count, uint32_t size)
{
	char *bytes = calloc(count, size);

	structure_insert(s, s->count, NOTHING, NOTHING, slice_of(bytes, size));
	free(bytes);
}

static void
read_first(struct structure *s, uint32_t count, uint32_t size)
{
	(void)count;
	cr_assert_eq(structure_value(s, 0).len, size);
}

/* The bytes that a buffer grows by count as work. */
static uint64_t
work_of_pushes(unsigned count)
{
	const uint64_t before = progress_count;

	while (count-- > 0)
		(void)change(0, STORE_LIST, push_back, 1, 100);
	return progress_count - before;
}

Test(tree_memory, a_huge_entry_does_not_slow_down_other_commands)
{
	const uint32_t size = 3u << 20;

	st = make_store(
	    (struct store_options){.memory_limit = 32u << 20, .item_size_max = 2 * size});
	(void)change(0, STORE_LIST, push_huge, 1, size);
	cr_assert_lt(work_of_pushes(20), size);
	(void)change(0, STORE_LIST, read_first, 1, size);
	cr_assert_gt(work_of_pushes(1), size, "buffers that were filled are freed");
}
