/* t/slab/test_dense.c: random edits of dense structures against a model. The entries have the layouts
 * of the types, but the edits also break those. A store with smaller pages, and so with other forms,
 * follows by the reported edits alone. SEED=n chooses another run.
 */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <unistd.h>

#include "slab/structure_skip.h"
#include "slab/tree/state.h"
#include "t/slab/structures.h"

#define MODEL_MAX 5000u
#define PART_MAX  400u

struct part {
	uint16_t len;
	char bytes[PART_MAX];
};

struct sample {
	struct part key, value;
};

/* Samples never change, so a model is cheap to copy. */
struct model {
	uint32_t count, made;
	uint32_t entries[MODEL_MAX];
};

static struct sample samples[20 * MODEL_MAX];
static struct model model;

/* What the present structure is like. */
static struct {
	enum store_type type;
	bool is_sorted;
	unsigned bits;     /* of its integers */
	unsigned odd_one;  /* one word in so many is no integer */
	unsigned text_len; /* at most */
} life;

static struct store *replica;
static struct buffer reported;
static bool reported_new;
static unsigned seen[2][FORM_OUTSIDE], seen_widths, seen_links, seen_names;

static void
finish(void)
{
	store_free(&replica);
	buffer_fini(&reported);
	tear_down();
}

TestSuite(dense, .init = set_up, .fini = finish);

/* ---------------------------------------------------------------- entries */

static struct slice
bytes_of(const struct part *p)
{
	return slice_of(p->bytes, p->len);
}

static void
add(struct part *p, const void *bytes, size_t n)
{
	ASSERT(p->len + n <= PART_MAX);
	memcpy(p->bytes + p->len, bytes, n);
	p->len = (uint16_t)(p->len + n);
}

static void
add_big_endian(struct part *p, uint64_t n, size_t size)
{
	n = htobe64(n << (64 - 8 * size));
	add(p, &n, size);
}

static int64_t
random_integer(void)
{
	const uint64_t n =
	    (uint64_t)below(1u << 22) << 42 | (uint64_t)below(1u << 21) << 21 | below(1u << 21);

	return (int64_t)n >> (63 - below(life.bits));
}

static struct part
random_word(void)
{
	static const char *const odd[] = {"", "007", "-0", "+1", "00", "-", "1 ", " 1", "1.0",
	    "-01", "9223372036854775807", "9223372036854775808", "-9223372036854775808",
	    "-9223372036854775809", "18446744073709551616", "100000000000000000000"};
	const char *word = odd[below(sizeof(odd) / sizeof(*odd))];
	struct part p = {0};

	if (below(life.odd_one) > 0)
		p.len = (uint16_t)snprintf(p.bytes, PART_MAX, "%" PRId64, random_integer());
	else if (below(3) == 0)
		add(&p, word, strlen(word));
	else
		add(&p, noise + below(BYTES_MAX), below(life.text_len));
	return p;
}

static struct part
random_score(void)
{
	const double score = (double)random_integer() / (below(3) == 0 ? 8 : 1);
	struct part p = {0};
	uint64_t bits;

	memcpy(&bits, &score, sizeof(bits));
	add_big_endian(&p, below(20) == 0 ? bits ^ (uint64_t)below(4096) << 52 : bits, 8);
	while (p.len > 0 && p.bytes[p.len - 1] == 0 && below(50) > 0)
		p.len--;
	return p;
}

static struct part
random_message(void)
{
	const char *names = below(10) > 0 ? "abc" : "ax";
	struct part p = {0};

	for (; *names != '\0'; names++) {
		const struct part word = random_word();
		const uint16_t len = word.len % 80;

		add(&p, (char[]){8 + 1, *names, (char)(8 + len)}, 3);
		add(&p, word.bytes, len);
	}
	p.len = (uint16_t)(p.len - (below(30) == 0));
	return p;
}

static struct part
random_value(void)
{
	if (life.type == STORE_ZSET)
		return random_score();
	if (life.type == STORE_STREAM)
		return random_message();
	return life.type == STORE_HASH || below(life.odd_one * 20) == 0 ? random_word()
									: (struct part){0};
}

/* ---------------------------------------------------------------- edits */

static void
insert(struct structure *s, struct model *m, uint32_t rank, const struct sample *e)
{
	structure_insert(s, rank, NOTHING, bytes_of(&e->key), bytes_of(&e->value));
	memmove(m->entries + rank + 1, m->entries + rank, (m->count++ - rank) * sizeof(uint32_t));
	samples[m->entries[rank] = m->made++] = *e;
}

static void
cut(struct structure *s, struct model *m, uint32_t rank, uint32_t n)
{
	structure_remove(s, rank, n);
	m->count -= n;
	memmove(m->entries + rank, m->entries + rank + n, (m->count - rank) * sizeof(uint32_t));
}

/* Checks structure_find for KEY, whose first SPLIT bytes are the prefix. */
static bool
find(struct structure *s, const struct model *m, struct slice key, size_t split, uint32_t *rank)
{
	const struct sought sought = sought_of(key, NOTHING);
	const bool found = structure_find(
	    s, slice_of(key.ptr, split), slice_of(key.ptr + split, key.len - split), rank);
	uint32_t at;

	if (key.len >= HASH_PREFIX) {
		const struct slice member = slice_of(key.ptr + HASH_PREFIX, key.len - HASH_PREFIX);

		if (sought.word >> 24 == structure_hash(member))
			ASSERT(structure_find_member(s, member, &at) == found && at == *rank);
	}
	ASSERT(*rank <= m->count && (*rank < m->count || !found));
	ASSERT(
	    *rank == 0 || key_compare(bytes_of(&samples[m->entries[*rank - 1]].key), &sought) < 0);
	if (*rank < m->count) {
		const int order = key_compare(bytes_of(&samples[m->entries[*rank]].key), &sought);

		ASSERT(found ? order == 0 : order > 0);
	}
	return found;
}

static void
put(struct structure *s, struct model *m, const struct sample *e, size_t split)
{
	uint32_t rank;

	if (!find(s, m, bytes_of(&e->key), split, &rank))
		insert(s, m, rank, e);
}

/* The entry of the second section for MEMBER. It may also come too early, or twice. */
static void
add_follower(struct structure *s, struct model *m, const struct sample *member)
{
	const uint64_t sign = UINT64_C(1) << 63, bits = score_bits(bytes_of(&member->value));
	struct sample e = {.key = {1, {1}}};
	uint32_t first;

	if (life.type == STORE_ZSET) {
		add_big_endian(&e.key, bits > sign ? ~bits : bits | sign, 8);
		add(&e.key, member->key.bytes + HASH_PREFIX, member->key.len - HASH_PREFIX);
		put(s, m, &e, 9);
	} else if (life.type == STORE_HASH) {
		add(&e.value, member->key.bytes + 1, HASH_PREFIX - 1);
		(void)find(s, m, SLICE_LITERAL("\0\xff\xff\xff\xff\xff"), 1, &first);
		insert(s, m, below(8) > 0 ? m->count : first + below(m->count - first + 1), &e);
	}
}

static void
add_member(struct structure *s, struct model *m)
{
	const struct part word = random_word();
	const bool is_wrong = below(life.odd_one * 10) == 0, is_early = below(40) == 0;
	struct sample e = {.key = {1, {0}}, .value = random_value()};
	uint32_t rank;

	add_big_endian(&e.key, structure_hash(bytes_of(&word)) ^ is_wrong, 4);
	add(&e.key, word.bytes, word.len);
	if (find(s, m, bytes_of(&e.key), HASH_PREFIX, &rank))
		return;
	if (is_early)
		add_follower(s, m, &e);
	put(s, m, &e, below(HASH_PREFIX + 1));
	if (!is_early)
		add_follower(s, m, &e);
}

static void
add_anywhere(struct structure *s, struct model *m)
{
	const struct sample e = {random_word(), random_value()};
	uint32_t rank = 0, found_at;

	while (!s->is_tree && rank < m->count &&
	    !slice_equal(bytes_of(&samples[m->entries[rank]].key), bytes_of(&e.key)))
		rank++;
	ASSERT(s->is_tree ||
	    (structure_search(s, bytes_of(&e.key), &found_at) == (rank < m->count) &&
		found_at == rank));
	insert(s, m, below(2) ? below(m->count + 1) : below(2) * m->count, &e);
}

static void
add_entry(struct structure *s, struct model *m)
{
	struct sample e = {0};

	if (!life.is_sorted) {
		add_anywhere(s, m);
	} else if (life.type == STORE_STREAM) {
		add_big_endian(&e.key, UINT64_C(0xfd00) << 48 | (uint64_t)below(1u << 20) << 14, 8);
		e.value = random_message();
		put(s, m, &e, 8);
	} else {
		add_member(s, m);
	}
}

static void
edit(struct structure *s, struct model *m, bool shrinks)
{
	const unsigned what = below(12), rank = below(m->count + !m->count);

	if (life.is_sorted)
		structure_grow(s);
	if (m->count == 0 || what > (shrinks ? 9u : 2u)) {
		add_entry(s, m);
	} else if (what == 0 && (life.type != STORE_SET_TYPE || below(100) == 0)) {
		struct sample e = {samples[m->entries[rank]].key, random_word()};

		e.value = below(2) ? random_value() : e.value;
		structure_set_value(s, rank, bytes_of(&e.value));
		samples[m->entries[rank] = m->made++] = e;
	} else {
		cut(s, m, rank, shrinks && below(8) == 0 ? 1 + below(m->count - rank) % 150 : 1);
	}
}

/* ---------------------------------------------------------------- checks */

static void
compare_entry(struct structure *s, const struct model *m, uint32_t rank)
{
	const struct sample *e = &samples[m->entries[rank]];
	const struct slice key = structure_key(s, rank), value = structure_value(s, rank);
	uint32_t at;

	/* Neither ends the life of KEY and VALUE. */
	ASSERT(structure_value_len(s, rank) == e->value.len);
	if (life.is_sorted && life.type == STORE_HASH && key.len == 1 && value.len == 4) {
		char prefix[HASH_PREFIX] = {0};

		memcpy(prefix + 1, value.ptr, value.len);
		(void)find(s, m, slice_of(prefix, HASH_PREFIX), HASH_PREFIX, &at);
	} else if (life.is_sorted && key.len >= HASH_PREFIX && below(8) == 0) {
		ASSERT(find(s, m, key, HASH_PREFIX, &at) && at == rank);
	}
	ASSERT(slice_equal(key, bytes_of(&e->key)) && slice_equal(value, bytes_of(&e->value)));
}

static void
compare_copy(struct structure *s, const struct model *m)
{
	const uint32_t first = below(m->count + 1), n = below(m->count - first + 1);
	static struct structure_place places[MODEL_MAX];
	struct buffer to = {0};

	ASSERT(structure_copy(s, first, n, SIZE_MAX, &to, places) == n);
	for (uint32_t i = 0; i < n; i++) {
		const struct sample *e = &samples[m->entries[first + i]];
		const struct slice key = slice_of(to.data + places[i].offset, places[i].key_len);

		ASSERT(slice_equal(key, bytes_of(&e->key)));
		ASSERT(slice_equal(
		    slice_of(key.ptr + key.len, places[i].value_len), bytes_of(&e->value)));
	}
	buffer_fini(&to);
}

static void
compare_view(const struct structure *s)
{
	struct slice entries, key, value;

	ASSERT(structure_view_count(&s->entry.view) == model.count);
	ASSERT(structure_view_is_tree(&s->entry.view) == s->is_tree);
	if (s->is_tree)
		return;
	entries = structure_view_entries(&s->entry.view);
	for (uint32_t rank = 0; rank < model.count; rank++) {
		ASSERT(structure_take_entry(&entries, &key, &value));
		ASSERT(slice_equal(key, bytes_of(&samples[model.entries[rank]].key)));
		ASSERT(slice_equal(value, bytes_of(&samples[model.entries[rank]].value)));
	}
	ASSERT(entries.len == 0);
}

/* Returns whether the structure is a tree. */
static bool
verify(struct store *in, unsigned k)
{
	const struct store_key key = key_of(in, k);
	const unsigned how = below(2) ? STRUCTURE_LOCK : 0, order = below(3);
	struct structure s;

	structure_init(&s, in, &key, NOTHING, life.type);
	ASSERT(structure_open(&s, how) == STRUCTURE_OK);
	cr_assert_eq(s.count, model.count, "%u of %u entries under key %u of type %d in the %s",
	    s.count, model.count, k, life.type, in == st ? "primary" : "replica");
	for (uint32_t i = 0; i < model.count; i++)
		compare_entry(&s, &model, order == 0 ? model.count - 1 - i : i);
	compare_copy(&s, &model);
	if (how == STRUCTURE_LOCK && s.found)
		compare_view(&s);
	seen[s.is_tree][s.form] += in == st;
	seen_widths += s.form == FORM_DENSE && s.state->dense.width != 0;
	seen_links += s.form == FORM_DENSE && s.state->dense.link_count > 0;
	seen_names += s.form == FORM_DENSE && s.state->dense.names.len > 0;
	structure_cancel(&s);
	return s.is_tree;
}

/* ---------------------------------------------------------------- steps */

/* One change in ten is cancelled. */
static void
change(unsigned edits, bool shrinks)
{
	static struct model edited;
	const struct store_key key = key_of(st, 0);
	const bool cancels = below(10) == 0;
	const uint64_t start = chance;
	enum structure_result result = STRUCTURE_AGAIN;
	struct structure s;

	structure_init(&s, st, &key, NOTHING, life.type);
	reported.len = 0;
	while (result == STRUCTURE_AGAIN) {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		chance = start;
		edited = model;
		for (unsigned n = 0; n < edits && !structure_has_failed(&s); n++) {
			edit(&s, &edited, shrinks);
			if (edited.count > 0 && !structure_has_failed(&s))
				compare_entry(&s, &edited, below(edited.count));
		}
		if (cancels)
			structure_cancel(&s);
		result = cancels ? STRUCTURE_REFUSED : structure_close(&s);
	}
	structure_fini(&s);
	ASSERT(cancels || result == STRUCTURE_OK);
	if (!cancels)
		model = edited;
}

static void
observe(void *context, const struct store_mutation *m)
{
	(void)context;
	if (m->change == NULL)
		return;
	buffer_append(&reported, m->change->edits);
	reported_new = m->change->before == 0;
}

static void
follow(void)
{
	const struct store_key key = key_of(replica, 0);
	const unsigned how = STRUCTURE_WRITE | (reported_new ? STRUCTURE_REPLACE : 0);
	enum structure_result result = STRUCTURE_AGAIN;
	struct structure s;

	structure_init(&s, replica, &key, NOTHING, life.type);
	while (reported.len > 0 && result == STRUCTURE_AGAIN) {
		ASSERT(structure_open(&s, how) == STRUCTURE_OK);
		structure_apply(&s, buffer_bytes(&reported));
		result = structure_close(&s);
	}
	structure_fini(&s);
}

/* Copies the structure through a draft, and renames the copy if it is a tree. */
static void
copy_and_rename(void)
{
	const struct store_key keys[] = {key_of(st, 0), key_of(st, 1), key_of(st, 2)};
	struct buffer entries = {0};
	struct structure s, *draft;
	uint64_t seqno;

	structure_init(&s, st, &keys[0], NOTHING, life.type);
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	(void)structure_export(&s, 0, SIZE_MAX, &entries);
	structure_cancel(&s);
	draft = structure_draft_new(st, &keys[1], NOTHING, life.type, s.is_tree);
	structure_import(draft, buffer_bytes(&entries));
	ASSERT(structure_draft_link(draft, NULL, NULL) == STRUCTURE_OK);
	seqno = draft->seqno;
	structure_draft_free(&draft);
	buffer_fini(&entries);
	if (!verify(st, 1))
		return;
	draft = structure_draft_new(st, &keys[2], NOTHING, life.type, true);
	ASSERT(structure_draft_take(draft, &keys[1], seqno));
	ASSERT(structure_draft_link(draft, NULL, NULL) == STRUCTURE_OK);
	structure_draft_free(&draft);
	ASSERT(verify(st, 2));
}

/* Grows a new structure to about SIZE entries. Then it shrinks to half of that. */
static void
live(enum store_type type, uint32_t size)
{
	const struct store_key key = key_of(st, 0);
	struct store_entry entry;
	bool shrinks = false;

	store_enter(st, &key, &entry);
	if (entry.found)
		store_entry_delete(&entry);
	store_leave(&entry);
	model.count = model.made = 0;
	life.type = type;
	life.is_sorted = type != STORE_LIST && below(3) > 0;
	life.bits = below(2) ? 64 : 12 + below(30);
	life.odd_one = below(3) == 0 ? 1 + below(3) : below(2) ? 30 : 5000;
	if (type == STORE_SET_TYPE && below(2) == 0)
		life.odd_one = 2000;
	life.text_len = below(4) == 0 ? 350 : type == STORE_LIST ? 24 : 70;
	for (unsigned step = 0; step < 200 && (!shrinks || model.count > size / 2); step++) {
		change(1 + below(below(2) ? 2 : size / 4), shrinks);
		follow();
		if (model.count > 0)
			ASSERT(verify(st, 0) == verify(replica, 0));
		if (below(10) == 0)
			copy_and_rename();
		shrinks |= model.count >= size;
	}
	store_check(st);
	store_check(replica);
}

static void
run(struct store_options options, unsigned lives)
{
	static const uint32_t sizes[STORE_TYPES] = {[STORE_HASH] = 1200,
	    [STORE_SET_TYPE] = 600,
	    [STORE_LIST] = 3000,
	    [STORE_ZSET] = 300,
	    [STORE_STREAM] = 700};

	st = make_store(options);
	replica = make_store((struct store_options){.memory_limit = 8u << 20});
	store_observe(st, observe, NULL);
	for (unsigned i = 0; i < lives; i++) {
		const enum store_type type = STORE_HASH + i % (STORE_STREAM - STORE_HASH + 1);

		live(type, 8 + below(below(3) > 0 ? sizes[type] : 60));
	}
}

Test(dense, follows_a_model)
{
	run((struct store_options){.memory_limit = 64u << 20}, 150);
	cr_assert(seen[0][FORM_PLAIN] > 0 && seen[0][FORM_DENSE] > 0);
	cr_assert(seen[1][FORM_DENSE] > 0 && seen[1][FORM_NODES] > 0);
	cr_assert(seen_widths > 0 && seen_links > 0 && seen_names > 0);
}

/* ---------------------------------------------------------------- single cases */

/* Adds or removes elements at the end of the list under the first key. */
static enum structure_result
resize_list(uint32_t count, struct structure *s)
{
	static struct store_key key;
	const struct sample e = {.key = {20, "twenty bytes of text"}};
	enum structure_result result;

	key = key_of(st, 0);
	life.type = STORE_LIST;
	structure_init(s, st, &key, NOTHING, STORE_LIST);
	ASSERT(structure_open(s, STRUCTURE_WRITE) == STRUCTURE_OK);
	while (model.count < count)
		insert(s, &model, model.count, &e);
	cut(s, &model, count, model.count - count);
	result = structure_close(s);
	structure_fini(s);
	return result;
}

/* Opens the list under the first key, which has the numbers below COUNT, and "007" behind them. */
static void
open_numbers(struct structure *s, uint32_t count)
{
	static struct store_key key;
	char text[DIGITS_MAX];

	key = key_of(st, 0);
	structure_init(s, st, &key, NOTHING, STORE_LIST);
	ASSERT(structure_open(s, STRUCTURE_WRITE | STRUCTURE_REPLACE) == STRUCTURE_OK);
	for (uint32_t n = 0; n < count; n++)
		structure_insert(s, n, NOTHING,
		    slice_of(text, (size_t)(number_format_u64(text, n) - text)), NOTHING);
	structure_insert(s, count, NOTHING, SLICE_LITERAL("007"), NOTHING);
	ASSERT(structure_close(s) == STRUCTURE_OK);
	ASSERT(structure_open(s, STRUCTURE_WRITE) == STRUCTURE_OK);
}

/* Two of them have one hash. Some have longer heads, and some lie in blobs. */
static struct slice
member_of(uint32_t n, char text[2 * PART_MAX])
{
	const uint32_t number = n == 1 ? 114776 : n == 2 ? 225967 : n;
	const size_t len = (size_t)snprintf(text, PART_MAX, "m%u", number);
	const size_t more = n % 50 == 49 ? n % PART_MAX : 0;

	memset(text + len, '.', more);
	return slice_of(text, n == 0 ? 0 : len + more);
}

/* If IS_UNEVEN, the hashes have gaps, so that guesses are far off. */
static bool
has_member(uint32_t n, uint32_t hash, bool is_uneven)
{
	return n % 3 != 2 && (!is_uneven || hash >> 22 & 3);
}

static int
compare_probes(const void *left, const void *right)
{
	const struct structure_probe *a = left, *b = right;

	return (a->hash > b->hash) - (a->hash < b->hash);
}

/* The value of a member is its first bytes. Returns how many probes were decided. */
static uint32_t
check_probes(uint32_t count, bool is_uneven, bool is_sorted)
{
	static char texts[20000][2 * PART_MAX];
	static struct structure_probe probes[20000];
	const struct store_key key = key_of(st, 0);
	struct structure *s = structure_draft_new(st, &key, NOTHING, STORE_ZSET, true);
	uint32_t rank, decided = 0;

	for (uint32_t n = 0; n < count; n++) {
		const struct slice member = member_of(n, texts[n]);
		struct part prefix = {.len = 1};

		probes[n] =
		    (struct structure_probe){.member = member, .hash = structure_hash(member)};
		add_big_endian(&prefix, probes[n].hash, 4);
		if (has_member(n, probes[n].hash, is_uneven) &&
		    !structure_find_member(s, member, &rank))
			structure_insert(s, rank, bytes_of(&prefix), member,
			    slice_of(member.ptr, member.len % 4));
		if (n % 16 == 0)
			structure_insert(s, s->count, NOTHING, SLICE_LITERAL("\1"), NOTHING);
	}
	if (is_sorted)
		qsort(probes, count, sizeof(*probes), compare_probes);
	for (uint32_t at = 0, n; at < count; at += n) {
		n = 1 + below(count - at < STRUCTURE_AHEAD_MAX ? count - at : STRUCTURE_AHEAD_MAX);
		structure_probe(s, probes + at, n);
	}
	for (const struct structure_probe *p = probes; p < probes + count; p++) {
		const bool is_there =
		    has_member((uint32_t)((size_t)(p->member.ptr - texts[0]) / sizeof(texts[0])),
			p->hash, is_uneven);

		ASSERT(p->verdict != (is_there ? STRUCTURE_MISSING : STRUCTURE_FOUND));
		ASSERT(p->verdict != STRUCTURE_FOUND ||
		    slice_equal(p->value, slice_of(p->member.ptr, p->member.len % 4)));
		decided += p->verdict != STRUCTURE_UNKNOWN;
	}
	structure_draft_free(&s);
	return decided;
}

Test(dense, probes_of_many_members_follow_a_model)
{
	st = make_store((struct store_options){.memory_limit = 64u << 20});
	for (unsigned i = 0; i < 4; i++) {
		(void)check_probes(300, i & 1, i & 2);
		cr_assert_gt(check_probes(20000, i & 1, i & 2), i & 1 ? 10000 : 19000);
	}
}

Test(dense, a_search_skips_coded_integers)
{
	struct structure s;

	st = make_store((struct store_options){.memory_limit = 64u << 20});
	for (uint32_t count = 200; count <= 20000; count *= 10) {
		open_numbers(&s, count);
		cr_assert_eq(s.form, count < 20000 ? FORM_DENSE : FORM_NODES);
		cr_assert_eq(structure_skip(&s, 0, count, false, SLICE_LITERAL("150")), 150);
		cr_assert_eq(structure_skip(&s, 0, 100, false, SLICE_LITERAL("150")), 100);
		cr_assert_eq(structure_skip(&s, 199, 200, true, SLICE_LITERAL("7")), 192);
		cr_assert_eq(structure_skip(&s, 199, 200, true, SLICE_LITERAL("\7")), 200);
		cr_assert_eq(structure_skip(&s, count - 9, 10, false, SLICE_LITERAL("007")), 9);
		structure_cancel(&s);
		structure_fini(&s);
	}
}

Test(dense, an_emptied_packed_structure_is_plain)
{
	struct structure s;

	st = make_store((struct store_options){.memory_limit = 64u << 20});
	open_numbers(&s, 200);
	cr_assert_eq(s.form, FORM_DENSE);
	structure_remove(&s, 0, s.count);
	structure_insert(&s, 0, NOTHING, SLICE_LITERAL("text"), NOTHING);
	cr_assert_eq(structure_close(&s), STRUCTURE_OK);
	cr_assert_not(forms_have_dense(st));
	structure_fini(&s);
}

Test(dense, shrinks_when_memory_is_full)
{
	struct structure s;

	st = make_store(
	    (struct store_options){.memory_limit = 32u << 20, .eviction = STORE_EVICT_NONE});
	cr_assert_eq(resize_list(500, &s), STRUCTURE_OK);
	cr_assert(s.form == FORM_DENSE && s.state->dense.size > PIN_MIN);
	add_strings(1500, 29000);
	for (uint32_t count = 400; count > 0; count -= 50) {
		cr_assert_eq(resize_list(count, &s), STRUCTURE_OK);
		cr_assert(verify(st, 0));
		store_check(st);
	}
	cr_assert_eq(resize_list(450, &s), STRUCTURE_OK);
	cr_assert(verify(st, 0));
}

Test(dense, survives_in_a_memory_file)
{
	char directory[] = "/tmp/ringcache-dense-XXXXXX", path[64];
	const struct store_options options = {.memory_limit = 32u << 20, .memory_file = path};
	struct structure s;
	const char *why;

	cr_assert_not_null(mkdtemp(directory));
	(void)snprintf(path, sizeof(path), "%s/m", directory);
	st = make_store(options);
	cr_assert_eq(resize_list(50, &s), STRUCTURE_OK);
	cr_assert_not(forms_have_dense(st));
	cr_assert_eq(resize_list(500, &s), STRUCTURE_OK);
	cr_assert(forms_have_dense(st));
	cr_assert_eq(store_save(st, 0, NULL, 0), 0);
	store_free(&st);
	st = make_store(options);
	cr_assert(store_restarted(st, &why), "%s", why);
	cr_assert(verify(st, 0));
	(void)unlink(path);
	(void)snprintf(path, sizeof(path), "%s/m.meta.new", directory);
	(void)unlink(path);
	(void)rmdir(directory);
}
