/* slab/tree/spare.c: see spare.h.
 *
 * The full-sized chunks are one list. The smaller chunks are a list for each size, in ascending
 * order. The first chunk of such a list has the size in HEAP, and the next list in SHARER.
 */
#include "slab/tree/spare.h"

#include "slab/alloc.h"
#include "slab/quota/slot.h"
#include "slab/sharing.h"
#include "slab/tree/state.h"

#define BORROW_FACTOR 2u /* a node takes a spare chunk up to so many times its size */
#define LACKING_PART  8u /* of the spare bytes are added in a size that was lacking */

struct slab_class *
spare_class(const struct structure *s, uint32_t size)
{
	struct store *st = s->store;

	if (size == st->node_size)
		return slot_class(st, quota_slot(st, s->key), st->node_class);
	return &st->classes[quota_class_of_key(st, s->key, size)];
}

/* ---------------------------------------------------------------- the lists */

/* Where the first list for SIZE or more is linked. */
static uint32_t *
list_for(struct structure *s, uint32_t size)
{
	uint32_t *link = &s->spare_small;

	while (*link != 0 && node_at(s->store, *link)->heap < size)
		link = &node_at(s->store, *link)->sharer;
	return link;
}

/* The size of the chunks in the list at LINK; UINT32_MAX behind the last list. */
static uint32_t
list_size(const struct structure *s, const uint32_t *link)
{
	return *link != 0 ? node_at(s->store, *link)->heap : UINT32_MAX;
}

static uint32_t
list_length(const struct structure *s, uint32_t ref)
{
	uint32_t length = 0;

	for (; ref != 0; ref = node_at(s->store, ref)->next)
		length++;
	return length;
}

static uint32_t
list_pop(struct structure *s, uint32_t *link)
{
	const uint32_t ref = *link;
	const struct node *n = node_at(s->store, ref);

	if (n->next != 0)
		store_relaxed(&node_at(s->store, n->next)->sharer, n->sharer);
	store_relaxed(link, n->next != 0 ? n->next : n->sharer);
	return ref;
}

void
spare_push(struct structure *s, uint32_t ref, uint32_t size)
{
	struct node *n = node_at(s->store, ref);
	uint32_t *link = &s->spare_nodes;
	bool has_list = true;

	if (size == s->store->node_size) {
		s->spare_count++;
	} else {
		link = list_for(s, size);
		has_list = list_size(s, link) == size;
		store_relaxed(&n->heap, (uint16_t)size);
		store_relaxed(&n->sharer, has_list ? node_at(s->store, *link)->sharer : *link);
	}
	store_relaxed(&n->parent, 0u);
	store_relaxed(&n->next, has_list ? *link : 0);
	store_relaxed(link, ref);
}

uint32_t
spare_pop(struct structure *s)
{
	const uint32_t ref = s->spare_nodes;

	ASSERT(s->spare_count > 0);
	s->spare_nodes = node_at(s->store, ref)->next;
	s->spare_count--;
	return ref;
}

void
spare_nodes_free(struct structure *s)
{
	while (s->spare_count > 0)
		chunk_free(s->store, spare_pop(s));
	while (s->spare_small != 0)
		chunk_free(s->store, list_pop(s, &s->spare_small));
}

/* ---------------------------------------------------------------- evicting */

/* Adds N chunks for nodes of SIZE. False if memory is out. */
static bool
add_chunks(struct structure *s, uint32_t size, uint64_t n)
{
	for (; n > 0; n--) {
		const uint32_t ref = chunk_alloc_node(s->store, spare_class(s, size));

		if (ref == 0)
			return false;
		spare_push(s, ref, size);
	}
	return true;
}

/* The rest of a command probably needs the same sizes as its start, or the one that was lacking. */
bool
spare_nodes_fill(struct tree *t)
{
	struct structure *s = t->owner;
	const uint32_t full = s->store->node_size, used = s->spare_count;
	uint64_t bytes = (uint64_t)used * full;
	bool has_more;

	if (!add_chunks(s, full, t->lacking) ||
	    !add_chunks(s, t->lacking_size, t->lacking_size != 0))
		return false;
	has_more = add_chunks(s, full, used / 2);
	for (uint32_t size = 0; has_more && (size = list_size(s, list_for(s, size + 1))) < full;) {
		const uint32_t length = list_length(s, *list_for(s, size));

		bytes += (uint64_t)length * size;
		has_more = add_chunks(s, size, length / 2);
	}
	/* Without blobs, a tree needs only a few small nodes. */
	if (has_more && t->lacking_size != 0 && t->head.longest > 0)
		(void)add_chunks(s, t->lacking_size, bytes / LACKING_PART / t->lacking_size);
	return true;
}

/* ---------------------------------------------------------------- for an edit */

static bool
may_grow(const struct tree *t, unsigned slot, uint64_t growth)
{
	const uint64_t bytes = tree_bytes(&t->head) + growth;

	return bytes <= quota_capacity(t->store, slot) / 2 ||
	    bytes <= memory_ceiling_key_max(t->store, slot);
}

static enum structure_result
lack(struct tree *t, uint32_t nodes, uint32_t size)
{
	t->lacking = nodes;
	t->lacking_size = size;
	return t->is_draft ? STRUCTURE_NO_MEMORY : STRUCTURE_AGAIN;
}

enum structure_result
spare_provide(struct tree *t, uint32_t nodes)
{
	struct structure *s = t->owner;
	struct store *st = t->store;
	struct slab_class *c = spare_class(s, st->node_size);
	uint32_t ref;

	if (!may_grow(t, c->slot, (uint64_t)nodes * st->node_size))
		return STRUCTURE_TOO_LARGE;
	if (unlikely(st->overdraft.is_open) && nodes > 0)
		(void)add_relaxed(&st->overdraft.nodes, nodes);
	while (s->spare_count < nodes &&
	    (ref = t->is_draft ? chunk_alloc_node(st, c) : chunk_take(st, c)) != 0)
		spare_push(s, ref, st->node_size);
	return s->spare_count >= nodes ? STRUCTURE_OK : lack(t, nodes, 0);
}

enum structure_result
spare_provide_small(struct tree *t, uint32_t nodes, uint32_t size, uint32_t *ref)
{
	struct structure *s = t->owner;
	struct slab_class *c = spare_class(s, size);
	uint32_t *list = list_for(s, size);

	if (!may_grow(t, c->slot, (uint64_t)nodes * t->store->node_size + size))
		return STRUCTURE_TOO_LARGE;
	*ref = 0;
	if (list_size(s, list) != size)
		*ref = t->is_draft ? chunk_alloc_node(t->store, c) : chunk_take(t->store, c);
	if (*ref == 0 && list_size(s, list) <= BORROW_FACTOR * size)
		*ref = list_pop(s, list);
	return *ref != 0 ? STRUCTURE_OK : lack(t, nodes, size);
}

bool
structure_has_room(const struct structure *s, uint64_t bytes)
{
	const struct store *st = s->store;
	const unsigned slot = quota_slot(st, s->key);
	const struct quota_slot *pool = &st->slots[slot];
	const uint64_t pages = (bytes >> st->page_shift) + 1;
	const uint64_t size = structure_has_nodes(s) ? tree_bytes(&s->state->tree.head) : 0;

	if (size + bytes > memory_ceiling_key_max(st, slot) ||
	    ((size + bytes) * STRUCTURE_DATA_PER_BYTE > STRUCTURE_SHARED_MAX &&
		store_shares_values(st, s->key)))
		return false;
	return eviction_takes_any(load_relaxed(&pool->eviction)) ||
	    (load_relaxed(&pool->pages) + pages <= load_relaxed(&pool->ceiling) &&
		load_relaxed(&st->pages_held) + load_relaxed(&st->pages_charged) + pages +
			write_reserve_pages_inside(st) <=
		    load_relaxed(&st->pages_limit));
}
