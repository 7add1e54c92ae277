/* slab/tree/undo.c: where a tree's nodes come from, and how its edits are undone.
 *
 * A thread cannot evict while it holds a stripe, so it takes only free chunks. If there are none, it
 * restores the bytes that it has overwritten, unlocks, evicts for *spare* nodes, and starts again.
 */
#include <limits.h>

#include "slab/evict.h"
#include "slab/quota/slot.h"
#include "slab/tree/state.h"
#include "slab/tree/tree.h"

/* At each level, a step saves a few nodes and the parents of their children. */
#define UNDO_PER_LEVEL ((size_t)8 * NODE_SIZE_MAX)

/* For node.saved. A leaf adds to SAVED_SLOTS what its overwritten values take of the log. */
#define SAVED_SLOTS     1u
#define SAVED_CELLS_MAX 256u
#define SAVED_WHOLE     UINT16_MAX

static void
spare_push(struct structure *s, uint32_t ref)
{
	struct node *n = node_at(s->store, ref);

	store_relaxed(&n->parent, 0u);
	store_relaxed(&n->next, s->spare_nodes);
	s->spare_nodes = ref;
	s->spare_count++;
}

static uint32_t
spare_pop(struct structure *s)
{
	const uint32_t ref = s->spare_nodes;

	ASSERT(s->spare_count > 0);
	s->spare_nodes = node_at(s->store, ref)->next;
	s->spare_count--;
	return ref;
}

void
spare_nodes_fill(struct structure *s, uint32_t count)
{
	uint32_t ref;

	while (s->spare_count < count &&
	    (ref = chunk_alloc_node(s->store, quota_slot(s->store, s->key))) != 0)
		spare_push(s, ref);
}

void
spare_nodes_free(struct structure *s)
{
	while (s->spare_count > 0)
		chunk_free(s->store, spare_pop(s));
}

/* The bytes that a tree in SLOT may have beyond MOST. A consumer must get rid of the element that it has
 * popped, and a tree that is loaded may fill its nodes differently. */
static uint64_t
tolerance(const struct store *st, unsigned slot, uint64_t most)
{
	const bool evicts = eviction_takes_any(load_relaxed(&st->slots[slot].eviction));

	if (unlikely(st->overdraft.is_open))
		return evicts ? most / 2 : 2 * most;
	if (write_reserve_access != RESERVE_ACCESS_ALL)
		return 0;
	return evicts ? most / 8 : 2 * most;
}

static enum structure_result
provide(struct tree *t, uint32_t nodes)
{
	struct structure *s = t->owner;
	struct store *st = t->store;
	struct slab_class *c = slot_class(st, quota_slot(st, s->key), st->node_class);
	const uint64_t bytes = ((uint64_t)t->head.nodes + nodes) * st->node_size;
	const uint64_t most = quota_capacity(st, c->slot) / 2;
	uint32_t ref;

	if (bytes > most && bytes > most + tolerance(st, c->slot, most))
		return STRUCTURE_TOO_LARGE;
	if (unlikely(st->overdraft.is_open))
		st->overdraft.nodes += nodes;
	if (t->is_draft)
		spare_nodes_fill(s, nodes);
	while (s->spare_count < nodes && (ref = chunk_take(st, c)) != 0)
		spare_push(s, ref);
	if (s->spare_count >= nodes)
		return STRUCTURE_OK;
	t->lacking = nodes - s->spare_count;
	return t->is_draft ? STRUCTURE_NO_MEMORY : STRUCTURE_AGAIN;
}

bool
structure_has_room(const struct structure *s, uint64_t bytes)
{
	const struct store *st = s->store;
	const unsigned slot = quota_slot(st, s->key);
	const struct quota_slot *pool = &st->slots[slot];
	const uint64_t pages = (bytes >> st->page_shift) + 1;
	const uint64_t size = s->is_tree ? (uint64_t)s->state->tree.head.nodes * st->node_size : 0;

	if (size + bytes > quota_capacity(st, slot) / 2)
		return false;
	return eviction_takes_any(load_relaxed(&pool->eviction)) ||
	    (load_relaxed(&pool->pages) + pages <= load_relaxed(&pool->ceiling) &&
		load_relaxed(&st->pages_held) + load_relaxed(&st->pages_charged) + pages +
			write_reserve_pages_inside(st) <=
		    load_relaxed(&st->pages_limit));
}

bool
undo_prepare(struct tree *t, uint32_t nodes)
{
	const size_t room =
	    (t->head.depth + 2u) * UNDO_PER_LEVEL + nodes * sizeof(struct undo_record);

	if (structure_has_failed(t->owner))
		return false;
	if (!t->is_draft && !scratch_reserve(&t->undo, room))
		t->owner->failure = STRUCTURE_NO_MEMORY;
	else if (unlikely(nodes > 0))
		t->owner->failure = provide(t, nodes);
	return !structure_has_failed(t->owner);
}

static struct node *
node_around(const struct store *st, char *at)
{
	const uint32_t in_page =
	    (uint32_t)((size_t)(at - (char *)st->arena.base) & (st->page_size - 1));

	return (struct node *)(void *)(at - in_page % st->classes[st->node_class].chunk_size);
}

/* Saves the first END bytes of NODE, without those between HEAP and FORM, which other threads use. */
static void
save_front(struct tree *t, struct node *node, size_t end, uint16_t saved)
{
	const size_t rest = offsetof(struct node, form);

	undo_append(t, &node->count, sizeof(node->count));
	undo_append(t, &node->heap, sizeof(node->heap));
	undo_append(t, (char *)node + rest, end - rest);
	store_relaxed(&node->saved, saved);
}

/* Most edits of a leaf write only to its slots and its gap, which needs no saving. The gap grows
 * into the cells only when they are compacted, and that saves the whole leaf. */
void
undo_save_node(struct tree *t, void *at, size_t n)
{
	struct node *node = (uintptr_t)at - (uintptr_t)t->leaf < t->store->node_size
	    ? t->leaf
	    : node_around(t->store, at);
	const bool is_leaf = node->form == NODE_LEAF;
	const size_t offset = (size_t)((char *)at - (char *)node);

	if (at == &node->parent || at == &node->next) {
		undo_append(t, at, n);
		return;
	}
	if (is_leaf && node->saved == 0)
		save_front(t, node, NODE_HEADER + node->count * SLOT_BYTES, SAVED_SLOTS);
	if (node->saved == SAVED_WHOLE || (is_leaf && offset + n <= node->heap))
		return;
	if (is_leaf && offset >= node->heap && node->saved + n < SAVED_CELLS_MAX) {
		undo_append(t, at, n);
		store_relaxed(
		    &node->saved, (uint16_t)(node->saved + n + sizeof(struct undo_record)));
	} else {
		save_front(t, node, t->store->node_size, SAVED_WHOLE);
	}
}

void
node_write(struct tree *t, void *to, const void *from, size_t n)
{
#if defined(TSAN_BUILD)
	char copy[NODE_SIZE_MAX];

	undo_save(t, to, n);
	chunk_write(to, memcpy(copy, from, n), n);
#else
	undo_save(t, to, n);
	memmove(to, from, n);
#endif
}

struct node *
node_new(struct tree *t, enum node_form form, uint32_t parent)
{
	struct node *n = node_at(t->store, spare_pop(t->owner));
	const struct undo_record record = {.at = n};

	if (!t->is_draft)
		buffer_append(&t->undo, slice_of((const char *)&record, sizeof(record)));
	store_relaxed(&n->next, 0u);
	store_relaxed(&n->parent, parent);
	store_relaxed(&n->count, (uint16_t)0);
	store_relaxed(&n->heap, (uint16_t)t->store->node_size);
	store_relaxed(&n->form, (uint8_t)form);
	store_relaxed(&n->spills, (uint8_t)0);
	store_relaxed(&n->used, (uint16_t)0);
	store_relaxed(&n->saved, (uint16_t)0);
	store_release(&n->kind, (uint16_t)CHUNK_NODE);
	t->head.nodes++;
	return n;
}

void
node_drop(struct tree *t, struct node *n, uint32_t nodes)
{
	NODE_SET(t, n->parent, 0);
	NODE_SET(t, n->next, t->dropped);
	t->dropped = ref_of(t->store, n);
	t->head.nodes -= nodes;
	structure_spend(t->owner, (uint64_t)nodes * EFFORT_EDIT);
}

/* A parent must be restored in one access. */
static void
restore(void *at, const char *saved, size_t n)
{
	if (n == REF_BYTES && (uintptr_t)at % REF_BYTES == 0)
		store_relaxed((uint32_t *)at, link_load(saved));
	else
		chunk_write(at, saved, n);
}

static struct undo_record
undo_pop(struct tree *t)
{
	struct undo_record record;

	memcpy(&record, t->undo.data + t->undo.len - sizeof(record), sizeof(record));
	t->undo.len -= sizeof(record) + record.len;
	return record;
}

void
undo_unmark(struct tree *t)
{
	while (t->undo.len > 0)
		store_relaxed(&node_around(t->store, undo_pop(t).at)->saved, (uint16_t)0);
}

void
undo_all(struct tree *t)
{
	while (t->undo.len > 0) {
		const struct undo_record record = undo_pop(t);

		if (record.len == 0)
			spare_push(t->owner, ref_of(t->store, record.at));
		else
			restore(record.at, t->undo.data + t->undo.len, record.len);
	}
	t->dropped = 0;
}

void
undo_forget(struct tree *t)
{
	t->undo.len = 0;
	if (t->dropped != 0)
		(void)nodes_free(t->store, &t->dropped, UINT_MAX);
}
