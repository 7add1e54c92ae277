/* slab/moment/trees.c: copies large trees in parts, so that no edit waits for a whole tree.
 *
 * The entries of the moment are divided into parts of equal count. Every entry of the present tree
 * belongs to a part too, and an edit copies the parts that it touches first. So a part that is not
 * copied still has the entries of the moment, and only their rank has moved. A binary indexed tree
 * (Fenwick, 1994) over the present counts finds that rank.
 *
 * While a tree is listed, its key has that tree, with nodes. The key's stripe guards it.
 *
 * With moment_ops.reads_strings, large strings are listed too. They have no parts.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "slab/flash/stubs.h"
#include "slab/moment/impl.h"
#include "slab/read.h"
#include "slab/tree/state.h"

#define PART_BYTES 16384u /* of memory, on average */

struct part_state {
	uint32_t sum; /* the node of the binary indexed tree */
	bool is_copied;
};

/* A part has grown by so many entries, modulo 2^32. */
struct part_growth {
	uint32_t index, entries;
};

struct large_tree {
	struct large_tree *next;
	struct store_key key;
	uint32_t number;

	/* As of the moment. */
	uint32_t entries, exptime;
	uint16_t ms;
	uint8_t type;

	uint32_t per_part, part_count, copied_count;
	uint32_t cursor;          /* the parts before it are copied */
	struct part_state *parts; /* NULL while the tree is unchanged */

	/* The growths since the tree was last opened, which was with SEQNO. */
	struct buffer growths;
	uint64_t seqno;

	char name[];
};

/* ---------------------------------------------------------------- the list */

static struct large_tree **
place_of(const struct store_moment *m, const struct store_key *key)
{
	struct large_tree **at = &m->trees[bucket_number(key->hash, m->stripes)];
	const struct slice name = slice_of(key->data, key->len);

	while (*at != NULL && !slice_equal(name, slice_of((*at)->name, (*at)->key.len)))
		at = &(*at)->next;
	return at;
}

static void
unlist(struct large_tree **at)
{
	struct large_tree *t = *at;

	*at = t->next;
	buffer_fini(&t->growths);
	free(t->parts);
	free(t);
}

void
trees_add(struct store_moment *m, const struct store_key *key, const struct store_view *view)
{
	struct large_tree **at = place_of(m, key), *t = malloc(sizeof(*t) + key->len);

	ASSERT(*at == NULL);
	if (t == NULL) {
		moment_lose(m);
		return;
	}
	*t = (struct large_tree){.number = add_relaxed(&m->last_tree, 1) + 1,
	    .exptime = view->exptime,
	    .ms = view->ms,
	    .type = view->type};
	if (t->type != STORE_STRING) {
		t->entries = structure_view_count(view);
		ASSERT(t->entries > 0);
		t->per_part =
		    1 + (uint32_t)((uint64_t)t->entries * PART_BYTES / structure_view_bytes(view));
		t->part_count = (t->entries - 1) / t->per_part + 1;
	}
	t->key = store_key(m->store, memcpy(t->name, key->data, key->len), key->len);
	*at = t;
}

void
trees_free(struct store_moment *m)
{
	for (uint32_t i = 0; i < m->stripes; i++)
		while (m->trees[i] != NULL)
			unlist(&m->trees[i]);
}

/* ---------------------------------------------------------------- ranks */

static uint32_t
lowest_bit(uint32_t n)
{
	return 1u << __builtin_ctz(n);
}

static uint32_t
rank_at_moment(const struct large_tree *t, uint32_t index)
{
	return index < t->part_count ? index * t->per_part : t->entries;
}

/* False if memory is out. */
static bool
divide(struct large_tree *t)
{
	if (t->parts != NULL)
		return true;
	if ((t->parts = calloc(t->part_count, sizeof(t->parts[0]))) == NULL)
		return false;
	for (uint32_t n = 1; n <= t->part_count; n++)
		t->parts[n - 1].sum = rank_at_moment(t, n) - rank_at_moment(t, n - lowest_bit(n));
	return true;
}

/* The entries that are now in the parts before INDEX. */
static uint32_t
rank_of(const struct large_tree *t, uint32_t index)
{
	uint32_t rank = 0;

	for (uint32_t n = index; n > 0; n -= lowest_bit(n))
		rank += t->parts[n - 1].sum;
	return rank;
}

/* The end of the tree belongs to the last part. */
static uint32_t
part_at(const struct large_tree *t, uint32_t rank)
{
	uint32_t index = 0;

	for (uint32_t n = 1u << (31 - __builtin_clz(t->part_count)); n > 0; n /= 2) {
		if (index + n < t->part_count && t->parts[index + n - 1].sum <= rank) {
			index += n;
			rank -= t->parts[index - 1].sum;
		}
	}
	return index;
}

static void
grow(struct large_tree *t, uint32_t index, uint32_t entries)
{
	for (uint32_t n = index + 1; n <= t->part_count; n += lowest_bit(n))
		t->parts[n - 1].sum += entries;
}

static void
grow_by_edit(struct large_tree *t, uint32_t index, uint32_t entries)
{
	const struct part_growth growth = {index, entries};

	grow(t, index, entries);
	buffer_append(&t->growths, slice_of((const char *)&growth, sizeof(growth)));
}

/* The present item of T, with the type and the expiry of the moment. */
static struct store_view
view_of(const struct store_moment *m, const struct large_tree *t)
{
	struct store_view view = {0};
	struct slot slot;
	const uint32_t ref = index_find(m->store, &t->key, &slot);

	ASSERT(ref != 0 && (t->type == STORE_STRING || item_is_tree(item_at(m->store, ref))));
	item_view(m->store, ref, &view);
	view.type = t->type;
	view.exptime = t->exptime;
	view.ms = t->ms;
	return view;
}

/* T is not open. If its last edits have not changed its sequence number, they were undone. */
static void
settle(const struct store_moment *m, struct large_tree *t)
{
	struct part_growth growth;

	if (t->growths.len > 0 && view_of(m, t).version == t->seqno) {
		for (size_t at = 0; at < t->growths.len; at += sizeof(growth)) {
			memcpy(&growth, t->growths.data + at, sizeof(growth));
			grow(t, growth.index, 0 - growth.entries);
		}
	}
	buffer_clear(&t->growths);
}

/* ---------------------------------------------------------------- copying */

/* HEAD is that of the edited tree while it is open, and otherwise NULL. */
static void
copy_part(
    struct store_moment *m, struct large_tree *t, uint32_t index, const struct tree_head *head)
{
	const struct store_view view = view_of(m, t);
	const struct moment_part part = {.index = index,
	    .count = t->part_count,
	    .rank = rank_of(t, index),
	    .entries = rank_at_moment(t, index + 1) - rank_at_moment(t, index)};
	struct moment_item item = {.key = &t->key, .view = &view, .tree = t->number};
	struct view_reader reader;

	ASSERT(!t->parts[index].is_copied && rank_of(t, index + 1) == part.rank + part.entries);
	item.structure = view_reader_init(&reader, m->store, &t->key, &view, head);
	ASSERT(reader.structure.count == rank_of(t, t->part_count));
	if (item.structure == NULL || !m->ops->copy_part(m->context, &item, part))
		moment_lose(m);
	view_reader_fini(&reader);
	t->parts[index].is_copied = true;
	t->copied_count++;
}

/* Returns whether that was the last part. */
static bool
copy_next_part(struct store_moment *m, struct large_tree *t)
{
	ASSERT(t->copied_count < t->part_count);
	while (t->parts[t->cursor].is_copied)
		t->cursor++;
	copy_part(m, t, t->cursor, NULL);
	return t->copied_count == t->part_count;
}

static void
copy_string(struct store_moment *m, const struct large_tree *t)
{
	const struct store_view view = view_of(m, t);
	const struct moment_item item = {.key = &t->key, .view = &view, .tree = t->number};

	if (!m->ops->copy(m->context, &item))
		moment_lose(m);
}

/* Returns whether the unchanged T has been read to its end. */
static bool
read_on(struct store_moment *m, const struct large_tree *t)
{
	const struct store_view view = view_of(m, t);
	struct moment_item item = {
	    .key = &t->key, .view = &view, .tree = t->number, .is_scanned = true};
	struct view_reader reader;
	bool is_done = false;

	if (store_view_is_stub(&view)) {
		copy_string(m, t);
		return true;
	}
	if (t->type == STORE_STRING)
		return m->ops->read_tree(m->context, &item);
	if ((item.structure = view_reader_init(&reader, m->store, &t->key, &view, NULL)) != NULL)
		is_done = m->ops->read_tree(m->context, &item);
	else
		moment_lose(m);
	view_reader_fini(&reader);
	return is_done;
}

/* Writers ignore a lost moment, so its trees may be gone. */
bool
trees_step(struct store_moment *m)
{
	struct large_tree *t;
	struct stripe *s;

	if (m->next_stripe == m->stripes)
		return false;
	s = stripe_of_bucket(m->store, m->next_stripe);
	stripe_lock(s);
	t = m->trees[m->next_stripe];
	if (t == NULL || load_relaxed(&m->is_lost)) {
		m->next_stripe++;
	} else {
		settle(m, t);
		if (t->parts == NULL ? read_on(m, t) : copy_next_part(m, t))
			unlist(&m->trees[m->next_stripe]);
	}
	stripe_unlock(s);
	return true;
}

/* ---------------------------------------------------------------- writers */

void
trees_before_change(struct store_moment *m, const struct store_key *key)
{
	struct large_tree **at = place_of(m, key);

	if (*at != NULL && (*at)->type == STORE_STRING) {
		copy_string(m, *at);
		unlist(at);
	} else if (*at != NULL) {
		settle(m, *at);
	}
}

void
trees_before_removal(struct store_moment *m, const struct store_key *key)
{
	struct large_tree **at = place_of(m, key);

	if (*at == NULL)
		return;
	ASSERT((*at)->type != STORE_STRING);
	if (!divide(*at))
		moment_lose(m);
	else
		while (!load_relaxed(&m->is_lost) && !copy_next_part(m, *at))
			continue;
	unlist(at);
}

void
trees_before_edit(struct store_moment *m, const struct structure *s, uint32_t rank,
    uint32_t removed, uint32_t added)
{
	struct large_tree **at = place_of(m, s->key), *t = *at;
	uint32_t first, last;

	if (t == NULL)
		return;
	if (!divide(t)) {
		moment_lose(m);
		return;
	}
	first = part_at(t, rank);
	last = removed > 1 ? part_at(t, rank + removed - 1) : first;
	for (uint32_t i = first; i <= last && !load_relaxed(&m->is_lost); i++)
		if (!t->parts[i].is_copied)
			copy_part(m, t, i, &s->state->tree.head);
	for (uint32_t i = first; i <= last && removed > 0; i++) {
		const uint32_t n = MIN(removed, rank_of(t, i + 1) - rank);

		grow_by_edit(t, i, 0 - n);
		removed -= n;
	}
	ASSERT(removed == 0);
	if (added > 0)
		grow_by_edit(t, first, added);
	t->seqno = s->seqno;
	if (t->growths.failed)
		moment_lose(m);
	if (t->copied_count == t->part_count)
		unlist(at);
}
