/* t/slab/test_structure.c: random edits of structures against a model, with store_check after each
 * step, under eviction and page moves. A second store follows by the reported edits alone.
 * SEED=n chooses another run.
 */
#include <criterion/criterion.h>
#include <unistd.h>

#include "t/slab/structures.h"

#define KEYS      4u
#define MODEL_MAX 6000u

/* Entries are made of their numbers, so that keys are in the order of ID. */
struct sample {
	uint32_t id, key_len, value_len, salt;
};

struct model {
	uint32_t count;
	struct sample entries[MODEL_MAX];
};

static struct store *replica;
static struct model models[KEYS];
static struct buffer reported;
static bool reported_new;
static unsigned retries, refusals, evictions;

static void
finish(void)
{
	store_free(&replica);
	buffer_fini(&reported);
	tear_down();
}

TestSuite(structure, .init = set_up, .fini = finish);

/* In structure 0 all keys begin with the same 8 bytes. */
static struct slice
prefix_of(unsigned k, uint32_t id, char to[12])
{
	memset(to, 'x', 8);
	for (unsigned i = 0; i < 4; i++)
		to[8 + i] = (char)(id >> (24 - 8 * i));
	return k == 0 ? slice_of(to, 12) : slice_of(to + 8, 4);
}

static struct slice
rest_of(const struct sample *e)
{
	return slice_of(noise + e->id % BYTES_MAX, e->key_len);
}

static struct slice
value_of(const struct sample *e)
{
	return slice_of(noise + e->salt, e->value_len);
}

static uint32_t
random_len(unsigned k)
{
	if (below(k == 1 ? 12 : 300) == 0)
		return below(below(4) > 0 ? 2200 : BYTES_MAX);
	return below(k == 0 ? 450 : 12);
}

/* ---------------------------------------------------------------- one step */

static void
put(struct structure *s, unsigned k, struct model *m, uint32_t id)
{
	struct sample e = {id, random_len(k), random_len(k), below(BYTES_MAX)};
	uint32_t rank = 0, found_at;
	char prefix[12];
	bool there;

	while (rank < m->count && m->entries[rank].id < id)
		rank++;
	there = rank < m->count && m->entries[rank].id == id;
	if (there)
		e.key_len = m->entries[rank].key_len;
	if (s->is_tree) {
		const uint64_t word = structure_word(prefix_of(k, id, prefix), rest_of(&e));
		const uint64_t words[] = {0, word, word, UINT64_MAX};

		/* Both searches take a hint if the word is first. The edit may outdate the second. */
		structure_look_ahead(s, words + id % 2, 4 - id % 2);
	}
	ASSERT(structure_find(s, prefix_of(k, id, prefix), rest_of(&e), &found_at) == there);
	ASSERT(found_at == rank);
	if (there) {
		structure_set_value(s, rank, value_of(&e));
	} else if (m->count < MODEL_MAX) {
		structure_insert(s, rank, prefix_of(k, id, prefix), rest_of(&e), value_of(&e));
		memmove(m->entries + rank + 1, m->entries + rank, (m->count++ - rank) * sizeof(e));
	} else {
		return;
	}
	m->entries[rank] = e;
	if (!structure_has_failed(s))
		ASSERT(structure_find(s, prefix_of(k, id, prefix), rest_of(&e), &found_at) &&
		    found_at == rank);
}

static void
cut(struct structure *s, struct model *m, uint32_t rank, uint32_t n)
{
	structure_remove(s, rank, n);
	m->count -= n;
	memmove(
	    m->entries + rank, m->entries + rank + n, (m->count - rank) * sizeof(struct sample));
}

/* Structure 3 stays small, and is often packed. */
static void
edit(struct structure *s, unsigned k, struct model *m)
{
	const unsigned what = below(16);
	uint32_t id = 1000 + below(1u << 20);

	if (what == 0 && m->count > 0 && (k == 3 || below(3) == 0)) {
		const uint32_t rank = below(2) ? 0 : below(m->count);

		cut(s, m, rank, m->count - rank - (below(2) ? 0 : below(m->count - rank)));
	}
	for (unsigned n = below(k == 3 ? 4 : 70); n > 0 && !structure_has_failed(s); n--) {
		if (what < 4 && m->count > 0)
			cut(s, m, what == 1 ? 0 : below(m->count), 1);
		else if (what < 6 && m->count > 0)
			put(s, k, m, m->entries[below(m->count)].id);
		else
			put(s, k, m, what < 8 ? id++ : what < 10 ? id-- : below(1u << 20));
	}
}

static void
compare(struct structure *s, unsigned k)
{
	const struct model *m = &models[k];
	char bytes[12];

	ASSERT(s->count == m->count);
	for (uint32_t rank = 0; rank < m->count; rank++) {
		const struct slice prefix = prefix_of(k, m->entries[rank].id, bytes);
		struct slice key = structure_key(s, rank);

		ASSERT(slice_equal(structure_value(s, rank), value_of(&m->entries[rank])));
		ASSERT(memcmp(key.ptr, prefix.ptr, prefix.len) == 0);
		slice_advance(&key, prefix.len);
		ASSERT(slice_equal(key, rest_of(&m->entries[rank])));
	}
}

static void
verify(struct store *in, unsigned k)
{
	const struct store_key key = key_of(in, k);
	struct structure s;

	structure_init(&s, in, &key, NOTHING, STORE_HASH);
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	compare(&s, k);
	ASSERT(structure_close(&s) == STRUCTURE_OK);
}

/* One change in ten is cancelled. */
static void
change(unsigned k)
{
	static struct model edited;
	const struct store_key key = key_of(st, k);
	const bool cancels = below(10) == 0;
	const uint64_t start = chance;
	enum structure_result result = STRUCTURE_AGAIN;
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_HASH);
	reported.len = 0;
	while (result == STRUCTURE_AGAIN) {
		ASSERT(structure_open(&s, STRUCTURE_WRITE | STRUCTURE_COUNT) == STRUCTURE_OK);
		chance = start;
		edited = models[k];
		edit(&s, k, &edited);
		if (cancels)
			structure_cancel(&s);
		result = cancels ? STRUCTURE_REFUSED : structure_close(&s);
		retries += result == STRUCTURE_AGAIN;
	}
	structure_fini(&s);
	refusals += result == STRUCTURE_NO_MEMORY || result == STRUCTURE_TOO_LARGE;
	if (result == STRUCTURE_OK)
		models[k] = edited;
}

static void
observe(void *context, const struct store_mutation *m)
{
	(void)context;
	if (m->change != NULL) {
		buffer_append(&reported, m->change->edits);
		reported_new = m->change->before == 0;
	} else if (m->event == STORE_EVENT_EVICT && m->view->type != STORE_STRING) {
		models[m->key->data[0] - 'a'].count = 0;
		evictions++;
	}
}

static void
follow(unsigned k)
{
	const struct store_key key = key_of(replica, k);
	const unsigned how = STRUCTURE_WRITE | (reported_new ? STRUCTURE_REPLACE : 0);
	struct structure s;

	if (reported.len == 0)
		return;
	structure_init(&s, replica, &key, NOTHING, STORE_HASH);
	ASSERT(structure_open(&s, how) == STRUCTURE_OK);
	s.stamp.marks = below(8) > 0 ? STORE_COPY : 0;
	structure_apply(&s, buffer_bytes(&reported));
	ASSERT(structure_close(&s) == STRUCTURE_OK);
	structure_fini(&s);
	verify(replica, k);
}

static void
run(struct store_options options, unsigned steps)
{
	st = make_store(options);
	replica = make_store((struct store_options){.memory_limit = 64u << 20});
	store_observe(st, observe, NULL);
	for (unsigned step = 0; step < steps; step++) {
		const unsigned k = below(KEYS);

		change(k);
		verify(st, k);
		follow(k);
		add_strings(2, below(2) ? below(50) : 1000 + 1000 * below(3));
		move_a_page();
		store_clock_set(st, store_clock(st) + (below(100) == 0 ? 100 : 0));
		store_check(st);
	}
	store_check(replica);
	cr_assert_gt(st->moves.piece_rescues, 0);
}

Test(structure, deep_trees)
{
	run((struct store_options){.memory_limit = 16u << 20}, 700);
	cr_assert(evictions == 0 && refusals == 0);
}

/* Mostly one kind of edit, so that some leaves are saved only in part. */
static void
edit_widely(struct structure *s, unsigned kind)
{
	for (unsigned n = kind == 0 ? 9000 : 1500; n > 0; n--) {
		const uint32_t rank = below(s->count);
		const unsigned what = below(8) > 0 ? kind : below(3);

		if (what == 0)
			structure_set_value(
			    s, rank, slice_of(noise + n, structure_value_len(s, rank)));
		else if (what == 1)
			structure_remove(s, rank, 1);
		else
			structure_insert(s, rank, NOTHING, slice_of(noise + n, 9), NOTHING);
	}
}

/* Nothing else has saved the inner nodes when these inserts change their counts. */
static void
insert_late(struct structure *s)
{
	for (unsigned n = 0; n < 20000; n++) {
		const uint32_t rank = below(s->count);
		const size_t len = structure_value_len(s, rank);

		if (len < 12 && structure_key(s, rank).len < 16)
			structure_set_value(s, rank, slice_of(noise + n % 100, len));
	}
	for (unsigned n = 0; n < 10; n++)
		structure_insert(s, below(s->count), NOTHING, slice_of(noise + n, 9), NOTHING);
}

Test(structure, a_long_change_is_undone)
{
	struct store_key key;
	struct structure s;

	st = make_store((struct store_options){.memory_limit = 32u << 20});
	key = key_of(st, 2);
	structure_init(&s, st, &key, NOTHING, STORE_HASH);
	for (unsigned round = 0; round < 10; round++) {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		while (s.count < MODEL_MAX)
			put(&s, 2, &models[2], below(1u << 20));
		while (s.count > MODEL_MAX - 500)
			cut(&s, &models[2], below(s.count), 1);
		ASSERT(structure_close(&s) == STRUCTURE_OK);
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		if (round < 9)
			edit_widely(&s, round % 3);
		else
			insert_late(&s);
		structure_cancel(&s);
		structure_fini(&s);
		verify(st, 2);
		store_check(st);
	}
}

/* -1, 0 or 1, for the key at RANK. */
static int
compare_key(struct structure *s, uint32_t rank, struct slice other)
{
	const struct slice key = structure_key(s, rank);
	const int order = memcmp(key.ptr, other.ptr, key.len < other.len ? key.len : other.len);

	if (order != 0)
		return order < 0 ? -1 : 1;
	return (key.len > other.len) - (key.len < other.len);
}

/* Keys with one or two equal words: of each length, with zeros like the padding of a word. */
Test(structure, keys_that_are_alike_have_the_order_of_memcmp)
{
	struct store_key key;
	struct structure s;

	st = make_store((struct store_options){.memory_limit = 32u << 20});
	key = key_of(st, 2);
	structure_init(&s, st, &key, NOTHING, STORE_HASH);
	ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
	for (unsigned i = 0; i < 4000; i++) {
		char bytes[30] = {0};
		const uint32_t len = below(sizeof(bytes)), split = below(len + 1);
		const struct slice prefix = slice_of(bytes, split),
				   rest = slice_of(bytes + split, len - split);
		uint32_t rank;
		bool found;

		for (unsigned n = below(3); n > 0; n--)
			bytes[below(sizeof(bytes))] = (char)(below(2) ? 1 : 0xff);
		found = structure_find(&s, prefix, rest, &rank);
		cr_assert(rank == 0 || compare_key(&s, rank - 1, slice_of(bytes, len)) < 0);
		cr_assert(rank == s.count ? !found
					  : compare_key(&s, rank, slice_of(bytes, len)) == !found);
		if (!found)
			structure_insert(&s, rank, prefix, rest, slice_of(noise, below(3)));
	}
	cr_assert(structure_has_nodes(&s) && !structure_has_failed(&s));
	structure_cancel(&s);
	structure_fini(&s);
}

Test(structure, under_eviction)
{
	run(
	    (struct store_options){
		.memory_limit = 1u << 20, .by_page = true, .subclasses = 4, .split_pages = 2},
	    700);
	cr_assert(evictions > 0 && retries > 0);
}

Test(structure, under_sampled_eviction)
{
	run((struct store_options){.memory_limit = 1u << 20, .eviction = STORE_EVICT_LRU}, 500);
	cr_assert(evictions > 0 && retries > 0);
}

Test(structure, a_refused_change_leaves_the_value)
{
	run((struct store_options){.memory_limit = 1u << 20, .eviction = STORE_EVICT_NONE}, 500);
	cr_assert(evictions == 0 && refusals > 0);
}

/* ---------------------------------------------------------------- copies and files */

/* Copies the next few entries of structure 1. False if that was the rest. */
static bool
copy_some(struct structure *draft)
{
	const struct store_key key = key_of(st, 1);
	struct buffer entries = {0};
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_STRING);
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	(void)structure_export(&s, draft->count, 20000, &entries);
	structure_cancel(&s);
	structure_import(draft, buffer_bytes(&entries));
	buffer_fini(&entries);
	return draft->count < s.count;
}

Test(structure, a_copy_keeps_up_with_edits)
{
	struct structure *draft;
	struct store_key key;

	run((struct store_options){.memory_limit = 16u << 20}, 200);
	key = key_of(replica, 1);
	draft = structure_draft_new(replica, &key, NOTHING, STORE_HASH, true);
	while (copy_some(draft)) {
		const uint32_t had = draft->count;

		change(1);
		structure_apply_part(draft, buffer_bytes(&reported));
		cr_assert_eq(draft->count, structure_edits_shift(buffer_bytes(&reported), had));
		if (models[1].count == 0)
			structure_remove(draft, 0, draft->count);
	}
	cr_assert_eq(structure_draft_link(draft, NULL, NULL), STRUCTURE_OK);
	structure_draft_free(&draft);
	verify(replica, 1);
	store_check(replica);
}

Test(structure, survives_in_a_memory_file)
{
	char directory[] = "/tmp/ringcache-structure-XXXXXX", path[64];
	const struct store_options options = {.memory_limit = 8u << 20, .memory_file = path};
	const char *why;

	cr_assert_not_null(mkdtemp(directory));
	(void)snprintf(path, sizeof(path), "%s/m", directory);
	run(options, 200);
	cr_assert_eq(store_save(st, 0, NULL, 0), 0);
	store_free(&st);
	st = make_store(options);
	cr_assert(store_restarted(st, &why), "%s", why);
	for (unsigned k = 0; k < KEYS; k++)
		verify(st, k);
	(void)unlink(path);
	(void)snprintf(path, sizeof(path), "%s/m.meta.new", directory);
	(void)unlink(path);
	(void)rmdir(directory);
}
