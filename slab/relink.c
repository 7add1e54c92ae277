/* slab/relink.c: enters the items of a loaded memory file into a new index. See restart.c. */
#include "slab/relink.h"
#include "slab/compress/value.h"
#include "slab/index.h"
#include "slab/keyspace.h"
#include "slab/presence.h"
#include "slab/queue.h"
#include "slab/strings/seek.h"
#include "slab/subclass.h"
#include "slab/tree/node.h"
#include "slab/unlink.h"

/* Notes that chunk N of PAGE was reached; true = it was reached before. REACHED has a bit for each
 * chunk that a page of the smallest class has. */
static bool
reached_before(const struct store *st, uint64_t *reached, uint32_t page, uint32_t n)
{
	size_t place = (size_t)page * st->classes[1].per_page + n;
	uint64_t bit = 1ull << (place % 64);
	bool before = reached[place / 64] & bit;

	reached[place / 64] |= bit;
	return before;
}

/* Whether REF names a carved chunk that was not reached before. */
static bool
chunk_reach(const struct store *st, uint64_t *reached, uint32_t ref)
{
	uint32_t page, within;
	const struct slab_class *c;

	if (ref == 0 || (page = ref_page(st, ref)) >= st->pages_made || st->page_class[page] == 0)
		return false;
	c = &st->classes[st->page_class[page]];
	within = ref - page_chunk(st, page, c, 0);
	return within % c->ref_step == 0 && within / c->ref_step < st->pages[page].carved &&
	    !reached_before(st, reached, page, within / c->ref_step);
}

static bool
pieces_reach(const struct store *st, uint64_t *reached, uint32_t ref)
{
	uint64_t size = 0;
	uint32_t prev = 0;

	for (uint32_t p = item_aux(item_at(st, ref))->piece; p != 0; p = piece_at(st, p)->next) {
		if (!chunk_reach(st, reached, p) || piece_at(st, p)->owner != ref ||
		    piece_at(st, p)->prev != prev || size % piece_capacity(st) != 0 ||
		    piece_at(st, p)->used > st->classes[ref_class(st, p)].chunk_size - PIECE_HEADER)
			return false;
		/* Earlier releases do not number the pieces. */
		piece_at(st, p)->number = (uint16_t)(size / piece_capacity(st));
		size += piece_at(st, p)->used;
		prev = p;
	}
	return size == item_aux(item_at(st, ref))->size;
}

struct reach {
	const struct store *store;
	uint64_t *reached;
};

static bool
node_reach(void *context, uint32_t ref)
{
	const struct reach *r = context;

	if (!chunk_reach(r->store, r->reached, ref))
		return false;
	r->store->classes[ref_class(r->store, ref)].nodes++;
	return true;
}

static bool
item_index(struct store *st, uint32_t ref)
{
	const struct store_key key = item_key(st, item_at(st, ref));
	struct stripe *s = stripe_of(st, key.hash);
	bool done;

	stripe_lock(s);
	stripe_change(s);
	presence_note(st, s, &key);
	done = index_insert(st, key.hash, ref);
	stripe_unlock(s);
	return done;
}

static bool
item_load(struct store *st, struct slab_class *first, uint64_t *reached, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	if (!chunk_reach(st, reached, ref) || it->nkey == 0 || item_version(it) == 0 ||
	    item_head_size(it) > st->classes[ref_class(st, ref)].chunk_size)
		return false;
	if (item_is_tree(it))
		tree_head_upgrade(st, item_tree(it));
	if (queue_class(st, it)->first != first)
		return false;
	if (vlen_pinnable(it->vlen))
		item_aux(it)->references = 1;
	if (item_is_large(it) && !pieces_reach(st, reached, ref))
		return false;
	if (item_is_tree(it) && !tree_is_sound(st, ref, node_reach, &(struct reach){st, reached}))
		return false;
	if (item_is_compressed(it)) {
		if (!compressed_is_sound(st, it))
			return false;
		compressed_link(st, it);
	}
	thread_count_bytes(st, queue_class_id(st, it), item_asks(it));
	if (!item_index(st, ref))
		return false;
	if (item_is_copy(it))
		item_count_copy(st, it, true);
	keyspace_count(st, it, TALLY_NONE, item_tally(it));
	index_grow(st);
	return true;
}

/* Writes only where the link changes, so that the pages of a file on disk stay clean. */
static void
link_set(uint32_t *link, uint32_t ref)
{
	if (*link != ref)
		*link = ref;
}

void
queue_join(const struct store *st, struct queue *to, const struct queue *more)
{
	if (more->count == 0)
		return;
	link_set(&item_at(st, more->head)->prev, to->tail);
	link_set(to->tail != 0 ? &item_at(st, to->tail)->next : &to->head, more->head);
	to->tail = more->tail;
	to->count += more->count;
}

bool
queue_load(struct store *st, struct slab_class *first, uint64_t *reached, bool main,
    const struct queue *from)
{
	uint64_t count = 0;
	uint32_t prev = 0;

	for (uint32_t ref = from->head; ref != 0; ref = item_at(st, ref)->next, count++) {
		struct slab_class *c;

		if (!item_load(st, first, reached, ref) || item_at(st, ref)->prev != prev)
			return false;
		c = queue_class(st, item_at(st, ref));
		queue_join(st, main ? &c->main : &c->small, &(struct queue){ref, ref, 1});
		prev = ref;
	}
	for (unsigned n = 0; n < subclass_count(st, first); n++) {
		const struct slab_class *c = subclass_at(st, first, n);
		const uint32_t tail = main ? c->main.tail : c->small.tail;

		if (tail != 0)
			link_set(&item_at(st, tail)->next, 0);
	}
	return from->tail == prev && from->count == count;
}

void
free_unreached(struct store *st, uint64_t *reached)
{
	for (uint32_t page = 0; page < st->pages_made; page++) {
		struct slab_class *c = &st->classes[st->page_class[page]];

		for (uint32_t n = st->pages[page].carved; c->id != 0 && n-- > 0;)
			if (!reached_before(st, reached, page, n))
				chunk_free(st, page_chunk(st, page, c, n));
	}
}
