/* slab/moment/moment.c: see moment.h.
 *
 * The scan has the steps of store_scan. The tags of the index divide the keys of a step into 32
 * *cells*. A cell is copied whole and once, before any of its keys changes. So the items of a cell that
 * is not copied are those of the moment, whatever their sequence numbers are.
 */
#include <stdlib.h>

#include "slab/compress/frame.h"
#include "slab/compress/value.h"
#include "slab/flush_marks.h"
#include "slab/moment/impl.h"
#include "slab/read.h"
#include "slab/tree/state.h"

#define CELLS 32u

static uint32_t
cell_of(uint8_t tag)
{
	return 1u << tag % CELLS;
}

/* ---------------------------------------------------------------- copying */

static __attribute__((noinline)) bool
copy_structure(const struct store_moment *m, struct moment_item item)
{
	struct view_reader reader;
	bool is_copied;

	item.structure = view_reader_init(&reader, m->store, item.key, item.view, NULL);
	is_copied = item.structure != NULL && m->ops->copy(m->context, &item);
	view_reader_fini(&reader);
	return is_copied;
}

/* A writer may still need the value that is in its own decoder. */
static bool
copy_compressed(const struct store_moment *m, struct moment_item item)
{
	struct decoder *decoder = compressed_decode_apart(m->store, item.view->item);
	struct store_view plain = *item.view;
	bool is_copied;

	if (decoder == NULL)
		return false;
	plain.value = decoder->plain;
	item.view = &plain;
	is_copied = m->ops->copy(m->context, &item);
	free(decoder);
	return is_copied;
}

static void
copy_item(struct store_moment *m, uint32_t ref, bool is_scanned)
{
	struct item *it = item_at(m->store, ref);
	const struct store_key key = item_key(m->store, it);
	struct store_view view;
	struct moment_item item = {.key = &key, .view = &view, .is_scanned = is_scanned};
	bool is_copied = true;

	if (deaths_include(&m->deaths, m->store, it))
		return;
	item_view(m->store, ref, &view);
	if (!m->ops->wants(m->context, &key, &view))
		return;
	if (m->ops->reads_strings && view.type == STORE_STRING &&
	    view.size > STORE_COMPRESSED_MAX && !item_is_stub(it)) {
		trees_add(m, &key, &view);
		return;
	}
	if (!is_scanned && view.type == STORE_STRING && view.size > MOMENT_STRING_BYTES &&
	    !item_is_stub(it))
		item.tree = add_relaxed(&m->last_tree, 1) + 1;
	if (!is_scanned && item_is_compressed(it) && !item_is_stub(it))
		is_copied = copy_compressed(m, item);
	else if (view.type == STORE_STRING)
		is_copied = m->ops->copy(m->context, &item);
	else if (item_is_tree(it) && structure_view_bytes(&view) > MOMENT_TREE_BYTES)
		trees_add(m, &key, &view);
	else
		is_copied = copy_structure(m, item);
	if (!is_copied)
		moment_lose(m);
}

/* The caller holds the stripe of STEP. */
static void
copy_cells(struct store_moment *m, uint32_t step, uint32_t cells, bool is_scanned)
{
	const struct store *st = m->store;

	ASSERT(step < m->steps && (cells & m->copied[step]) == 0);
	for (uint64_t n = step; n < load_acquire(&st->nbuckets); n += m->steps)
		for (const struct bucket *b = &st->buckets[n]; b != NULL; b = bucket_next(st, b))
			for (unsigned i = 0; i < BUCKET_SLOTS; i++)
				if (b->refs[i] != 0 && (cells & cell_of(b->tags[i])))
					copy_item(m, b->refs[i], is_scanned);
}

static void
scan_step(struct store_moment *m, uint32_t step)
{
	const uint32_t nbuckets = load_acquire(&m->store->nbuckets);
	struct stripe *s = stripe_of_bucket(m->store, step);

	for (uint64_t n = step; n < nbuckets; n += m->steps)
		index_prefetch_after(m->store, (uint32_t)n, nbuckets);
	stripe_lock(s);
	copy_cells(m, step, ~m->copied[step], true);
	store_relaxed(&m->next, step + 1);
	stripe_unlock(s);
}

enum moment_step
store_moment_step(struct store_moment *m)
{
	const uint32_t step = load_relaxed(&m->next);
	bool has_more = true;

	ASSERT(load_relaxed(m->place) == m && step <= m->steps);
	if (step < m->steps)
		scan_step(m, step);
	else
		has_more = trees_step(m);
	if (load_relaxed(&m->is_lost))
		return MOMENT_LOST;
	return has_more ? MOMENT_MORE : MOMENT_DONE;
}

/* ---------------------------------------------------------------- writers */

/* The next moment from place *I on that is not lost, or NULL. Pairs with store_moment_fix. */
static struct store_moment *
next_moment(const struct store *st, unsigned *i)
{
	while (*i < MOMENTS_MAX) {
		struct store_moment *m = load_acquire(&st->moments[*i]);

		++*i;
		if (m != NULL && !load_relaxed(&m->is_lost))
			return m;
	}
	return NULL;
}

void
moments_before_change(struct store *st, const struct store_key *key)
{
	const uint32_t cell = cell_of(hash_tag(key->hash));
	struct store_moment *m;

	ASSERT(lock_is_held(&stripe_of(st, key->hash)->lock));
	for (unsigned i = 0; (m = next_moment(st, &i)) != NULL;) {
		const uint32_t step = bucket_number(key->hash, m->steps);

		if (step >= load_relaxed(&m->next) && !(m->copied[step] & cell)) {
			copy_cells(m, step, cell, false);
			m->copied[step] |= cell;
		}
		trees_before_change(m, key);
	}
}

void
moments_before_removal(struct store *st, const struct store_key *key)
{
	struct store_moment *m;

	moments_before_change(st, key);
	for (unsigned i = 0; (m = next_moment(st, &i)) != NULL;)
		trees_before_removal(m, key);
}

/* A draft, or a structure that replaces the key's item, has found none. */
void
moments_before_edit(const struct structure *s, uint32_t rank, uint32_t removed, uint32_t added)
{
	struct store_moment *m;

	if (!s->found || !structure_has_nodes(s))
		return;
	for (unsigned i = 0; (m = next_moment(s->store, &i)) != NULL;)
		trees_before_edit(m, s, rank, removed, added);
}

/* ---------------------------------------------------------------- life */

struct store_moment *
store_moment_new(struct store *st, const struct moment_ops *ops, void *context)
{
	struct store_moment *m = malloc(sizeof(*m));

	if (m == NULL)
		return NULL;
	*m = (struct store_moment){.store = st,
	    .ops = ops,
	    .context = context,
	    .steps = store_scan_steps(st),
	    .stripes = (uint32_t)(st->stripe_bits / CACHE_LINE) + 1};
	ASSERT(m->steps % m->stripes == 0);
	m->copied = calloc(m->steps, sizeof(m->copied[0]));
	m->trees = calloc(m->stripes, sizeof(struct large_tree *));
	if (m->copied == NULL || m->trees == NULL)
		store_moment_free(&m);
	return m;
}

bool
store_moment_fix(struct store_moment *m)
{
	struct store *st = m->store;

	ASSERT(m->place == NULL);
	for (unsigned i = 0; i < MOMENTS_MAX && m->place == NULL; i++)
		if (load_relaxed(&st->moments[i]) == NULL)
			m->place = &st->moments[i];
	if (m->place == NULL)
		return false;
	if (!deaths_init(&m->deaths, st))
		moment_lose(m);
	store_release(m->place, m);
	(void)add_relaxed(&st->moment_count, 1);
	return true;
}

void
store_moment_free(struct store_moment **moment)
{
	struct store_moment *m = *moment;

	if (m == NULL)
		return;
	if (m->place != NULL) {
		store_release(m->place, (struct store_moment *)NULL);
		(void)add_relaxed(&m->store->moment_count, UINT32_MAX);
		sweep_await_writers(m->store);
		trees_free(m);
	}
	buffer_fini(&m->deaths.marks);
	free(m->trees);
	free(m->copied);
	free(m);
	*moment = NULL;
}
