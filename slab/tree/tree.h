/* slab/tree/tree.h: a counted B+tree of entries, while one thread reads or edits it.
 *
 * The thread holds the tree's stripe, or the tree is a draft. An edit takes all the memory that it
 * needs before it writes, so a failed edit leaves a sound tree with the same entries.
 */
#ifndef SLAB_TREE_TREE_H
#define SLAB_TREE_TREE_H

#include "base/buffer.h"
#include "slab/structure.h"
#include "slab/tree/dense_cell.h"
#include "slab/tree/node.h"

/* For structure.effort. */
#define EFFORT_ENTRY 20u
#define EFFORT_EDIT  100u
#define EFFORT_SEEK  300u
#define EFFORT_BYTES 4u /* copied bytes for one unit */

/* Where a look ahead has found the place of WORD. Any values will do, because a search checks them. */
struct tree_hint {
	uint64_t word;
	uint8_t rows[TREE_DEPTH_MAX];
};

struct tree {
	struct store *store;
	struct structure *owner; /* has the spare nodes, the effort and the failure */
	struct tree_head head;   /* the item gets it when the edits are complete */

	/* The *finger*: the leaf that was used last, and the way to it from the root. */
	struct node *leaf; /* NULL = none */
	uint32_t base;     /* the rank of its first entry */
	struct {
		struct node *node;
		uint32_t row;
	} path[TREE_DEPTH_MAX];

	/* A search has ended at this index of its leaf. Any values will do: see is_close_to_last. */
	uint64_t last_word;
	uint32_t last_place;

	uint32_t next_hint; /* the searches usually come in the order of the look ahead */
	struct tree_hint hints[STRUCTURE_AHEAD_MAX];

	/* Large keys and values are put together here. Both have room for head.longest. */
	struct buffer key, value;
	size_t written; /* the most bytes that either has held */
	char digits[DIGITS_MAX], message[SHORT_MAX + DIGITS_MAX]; /* and coded ones here */

	/* The only blob of the member that was written last, or NULL; and its bytes. */
	struct node *twin;
	uint32_t twin_len;

	/* For undo.c. */
	bool is_draft;
	struct buffer undo;
	uint32_t dropped; /* a list of nodes */
	bool needs_home;  /* head.home may have lost its last node, or the tree has doubled */

	/* What the step needed for which there was no memory: full-sized nodes, and a smaller size. */
	uint32_t lacking, lacking_size;
};

/* Makes B hold N more bytes without growing. False if memory is out. */
static inline bool
scratch_reserve(struct buffer *b, size_t n)
{
	if (likely(b->capacity - b->len >= n))
		return true;

	if (buffer_extend(b, n) == NULL) {
		b->failed = false;
		return false;
	}
	b->len -= n;
	return true;
}

/* Makes room to put a key and a value of N bytes together. False if memory is out. */
static inline bool
scratch_reserve_entry(struct tree *t, size_t n)
{
	if (likely(t->key.capacity >= n && t->value.capacity >= n))
		return true;
	/* realloc may copy the old buffers. */
	t->written = t->key.capacity;
	return scratch_reserve(&t->key, n) && scratch_reserve(&t->value, n);
}

/* ---------------------------------------------------------------- find.c */

/* Puts the finger on the leaf that has RANK. */
void tree_descend(struct tree *t, uint32_t rank);

/* Returns the index of RANK in t->leaf. */
static inline uint32_t
tree_seek(struct tree *t, uint32_t rank)
{
	if (t->leaf == NULL || rank - t->base >= t->leaf->count)
		tree_descend(t, rank);
	return rank - t->base;
}

/* The cell as it is stored; not for a list. */
static inline struct entry
tree_entry(struct tree *t, uint32_t rank)
{
	const uint32_t i = tree_seek(t, rank);

	return entry_at(leaf_cell(t->leaf, i));
}

/* Fetches into the cache what the removal of N RANKS touches. The root is not a leaf. */
void tree_fetch_ranks(struct tree *t, const uint32_t *ranks, unsigned n);

/* The number of a class that has a node of T, and probably most of its memory. T is not empty. */
uint32_t tree_home(struct tree *t);

bool tree_find(struct tree *t, const struct sought *sought, uint32_t *rank);
void tree_look_ahead(struct tree *t, const uint64_t *words, unsigned n);

/* ---------------------------------------------------------------- legend.c */

/* Whether the cells of the finger's leaf may differ from their entries. */
static ALWAYS_INLINE bool
tree_must_decode(const struct tree *t)
{
	return unlikely(t->leaf->traits != 0);
}

/* For entry I of the finger's leaf. Each result is valid until the next call of the same function. */
struct slice tree_decode_key(struct tree *t, uint32_t i);
struct slice tree_decode_value(struct tree *t, uint32_t i);

/* The result has no body. */
struct entry tree_decode_lengths(struct tree *t, uint32_t i);

/* ---------------------------------------------------------------- blob.c */

#define INLINE_MAX    256u /* a longer cell would waste more of its leaf than a blob costs */
#define EXCERPT_ABOVE 41u  /* no shorter entry gets an excerpt */
#define EXCERPT_MAX   320u /* bytes */

/* LEN bytes of a large entry's body, from OFFSET on: in place if possible, else copied to TO. */
struct slice blob_read(
    struct tree *t, const struct excerpt *excerpt, uint32_t offset, uint32_t len, char *to);

/* The key and the value of the large entry whose excerpt is CELL, in T's buffers if not in place. */
struct slice blob_key(struct tree *t, struct entry cell);
struct slice blob_value(struct tree *t, struct entry cell);

/* Whether E, which is above EXCERPT_ABOVE, is large. */
bool blob_is_wanted(const struct tree *t, struct entry e);

/* Finds or makes the blobs of the large entry E, and writes its excerpt to CELL. Returns the first blob,
 * or NULL after a failure. Call blob_adopt or blob_release with LEAF 0 next. It moves the finger. */
struct node *blob_make(struct tree *t, struct entry e, char cell[EXCERPT_MAX]);

/* LEAF has gained the excerpt of BLOB, or lost the excerpt CELL. */
void blob_adopt(struct tree *t, struct node *blob, uint32_t leaf);
void blob_release(struct tree *t, struct entry cell, uint32_t leaf);

/* tree_overwrite for an excerpt. */
bool blob_overwrite(struct tree *t, struct entry cell, struct slice value);

/* ---------------------------------------------------------------- leaf.c
 *
 * If these fail, they set the owner's failure. Their bytes do not lie in the tree. */

void tree_insert(struct tree *t, uint32_t rank, const char *encoded);
void tree_remove(struct tree *t, uint32_t rank, uint32_t n);

/* Puts the finger on a last leaf, which may be new, whose gap has LOAD bytes for cells and slots. */
bool tree_open_end(struct tree *t, uint32_t load);

/* Fills all leaves. It needs no memory and cannot be undone, so IS_DRAFT is set. */
void tree_compact(struct tree *t);

/* The same for a few leaves from RANK on, if they are thin. It also makes nodes smaller, with
 * compact_chunk. Returns the rank at which to continue, or 0 at the end. */
uint32_t tree_pack(struct tree *t, uint32_t rank);

/* False if the entry is coded, has several blobs, or has a value of another length. */
bool tree_overwrite(struct tree *t, uint32_t rank, struct slice value);

/* ---------------------------------------------------------------- inner.c */

/* Gives the finger's leaf a parent that either has a free row or is full-sized. */
bool inner_make_room(struct tree *t);

/* Makes a root with many free rows smaller, if that evicts nothing. */
void inner_trim(struct tree *t);

/* The same for tree_pack. */
void inner_pack(struct tree *t);

/* The inner nodes that a split of the finger's leaf takes. */
uint32_t inner_split_cost(const struct tree *t);

/* Links RIGHT, which has taken the last entries of LEFT. */
void inner_attach(struct tree *t, struct node *left, struct node *right);

/* Unlinks and drops N, which has no entries. */
void inner_detach(struct tree *t, struct node *n);

/* Links TO, which has taken all entries of FROM, in its place, and drops FROM. */
void inner_replace(struct tree *t, struct node *from, struct node *to);

/* Entries have moved between the leaf in ROW of PARENT and the leaf before. */
void inner_shift(struct tree *t, struct node *parent, uint32_t row);

/* Points the finger at LEAF, whose first rank is BASE. */
void inner_point(struct tree *t, struct node *leaf, uint32_t base);

/* The finger's leaf has gained CHANGE entries, modulo 2^32, at the index AT. */
void inner_recount(struct tree *t, uint32_t at, uint32_t change);

/* The finger's leaf has another first entry. */
void inner_note_first(struct tree *t);

/* inner_recount for counts that are saved. */
static ALWAYS_INLINE void
inner_add(struct tree *t, uint32_t at, uint32_t change)
{
	t->head.count += change;
	for (size_t level = 0, depth = t->head.depth; level < depth; level++) {
		uint32_t *count = &inner_counts(t->path[level].node)[t->path[level].row];

		store_relaxed(count, *count + change);
	}
	if (unlikely(at == 0))
		inner_note_first(t);
}

/* For undo_all: adds CHANGE to the counts in the DEPTH nodes above N. */
void inner_restore(const struct tree *t, const struct node *n, unsigned depth, uint32_t change);

/* ---------------------------------------------------------------- undo.c */

/* At each level, a step saves a few nodes and the parents of their children. */
#define UNDO_PER_LEVEL ((size_t)8 * NODE_SIZE_MAX)

static inline size_t
undo_step_size(const struct tree *t)
{
	return (t->head.depth + 2u) * UNDO_PER_LEVEL;
}

/* The slow half of undo_prepare. */
bool undo_provide(struct tree *t, uint32_t nodes);

/* Makes sure of NODES full-sized spare nodes, and of room to undo one step of an edit. */
static ALWAYS_INLINE bool
undo_prepare(struct tree *t, uint32_t nodes)
{
	if (likely(nodes == 0 && t->undo.capacity - t->undo.len >= undo_step_size(t)))
		return !structure_has_failed(t->owner);
	return undo_provide(t, nodes);
}

enum undo_kind {
	UNDO_BYTES, /* LEN bytes were at AT */
	UNDO_NODE,  /* the node AT is new */

	/* The leaf AT, below DEPTH inner nodes, has gained or lost the SLOT at INDEX. Its other slots
	 * and the counts are not saved, because the opposite edit restores them. */
	UNDO_INSERT,
	UNDO_REMOVE,
};

/* In the log, each record follows the LEN bytes that it has saved. */
struct undo_record {
	void *at;
	uint16_t len;
	uint8_t kind, depth;
	uint16_t index, slot;
};

static_assert(NODE_SIZE_MAX <= UINT16_MAX, "a record saves at most a node");

/* A longer log saves each node only a few times, so it grows with the tree and not with the edits. */
#define UNDO_LONG ((size_t)128 << 10)

/* Adds N bytes to the log, and returns them. */
static ALWAYS_INLINE char *
undo_extend(struct tree *t, size_t n)
{
	ASSERT(t->undo.capacity - t->undo.len >= n);
	t->undo.len += n;
	return t->undo.data + (t->undo.len - n);
}

static ALWAYS_INLINE void
undo_append(struct tree *t, void *at, size_t n)
{
	const struct undo_record record = {.at = at, .len = (uint16_t)n, .kind = UNDO_BYTES};
	char *to = undo_extend(t, n + sizeof(record));

	memcpy(to, at, n);
	memcpy(to + n, &record, sizeof(record));
}

void undo_save_node(struct tree *t, void *at, size_t n);

/* Call this before N bytes at AT change. */
static ALWAYS_INLINE void
undo_save(struct tree *t, void *at, size_t n)
{
	if (t->is_draft || n == 0)
		return;
	if (likely(t->undo.len < UNDO_LONG))
		undo_append(t, at, n);
	else
		undo_save_node(t, at, n);
}

/* Saves the slots and sizes of the finger's leaf, and the counts above it, in a long log. */
void undo_save_finger(struct tree *t);

/* Call this before the finger's leaf gains or loses the SLOT at INDEX, which changes its sizes and the
 * counts above it. Save nothing else until all of that is done. */
static ALWAYS_INLINE void
undo_save_slot(struct tree *t, enum undo_kind kind, uint32_t index, uint16_t slot)
{
	const struct undo_record record = {
	    t->leaf, 0, (uint8_t)kind, t->head.depth, (uint16_t)index, slot};

	if (t->is_draft)
		return;
	if (likely(t->undo.len < UNDO_LONG))
		memcpy(undo_extend(t, sizeof(record)), &record, sizeof(record));
	else
		undo_save_finger(t);
}

/* Assigns to a field of a node. Release: a thread that climbs to a new parent sees it as a node. */
#define NODE_SET(t, field, value)                                                                  \
	(undo_save(t, &(field), sizeof(field)), store_release(&(field), (__typeof__(field))(value)))

/* Copies a cell into the gap of a leaf. */
static ALWAYS_INLINE void
node_put(char *to, const char *cell, size_t size)
{
#if defined(TSAN_BUILD)
	chunk_write(to, cell, size);
#else
	bytes_copy(to, cell, size);
#endif
}

/* memmove into a node, without and with saving. */
static ALWAYS_INLINE void
node_move(void *to, const void *from, size_t n)
{
#if defined(TSAN_BUILD)
	char copy[NODE_SIZE_MAX];

	chunk_write(to, memcpy(copy, from, n), n);
#else
	memmove(to, from, n);
#endif
}

void node_write(struct tree *t, void *to, const void *from, size_t n);

static ALWAYS_INLINE void
leaf_set_sizes(struct node *n, uint32_t count, uint32_t heap, uint32_t used)
{
	store_relaxed(&n->count, (uint16_t)count);
	store_relaxed(&n->heap, (uint16_t)heap);
	store_relaxed(&n->used, (uint16_t)used);
}

/* Gives the leaf N a SLOT at INDEX, whose cell has SIZE, or takes it away. They save nothing, and leave
 * the heap as it is. */
static ALWAYS_INLINE void
slot_insert(struct node *n, uint32_t index, uint16_t slot, uint32_t size)
{
	const uint32_t count = n->count;
	uint16_t *at = leaf_slots(n) + index;

	store_relaxed(&n->count, (uint16_t)(count + 1));
	store_relaxed(&n->used, (uint16_t)(n->used + size));
	node_move(at + 1, at, (size_t)(count - index) * SLOT_BYTES);
	store_relaxed(at, slot);
}

static ALWAYS_INLINE void
slot_remove(struct node *n, uint32_t index, uint32_t size)
{
	const uint32_t count = n->count - 1u;
	uint16_t *at = leaf_slots(n) + index;

	store_relaxed(&n->count, (uint16_t)count);
	store_relaxed(&n->used, (uint16_t)(n->used - size));
	node_move(at, at + 1, (size_t)(count - index) * SLOT_BYTES);
}

/* Copies N cells of FROM, from FIRST on, to below HEAP in the leaf TO, which may be FROM. SLOTS gets
 * their slots there. Returns the offset of the last cell. It saves nothing (node.c). */
uint32_t leaf_copy_cells(const struct store *st, struct node *to, uint32_t heap, uint16_t *slots,
    struct node *from, uint32_t first, uint32_t n);

/* Takes a full-sized spare node. */
struct node *node_new(struct tree *t, enum node_form form);

/* Like undo_prepare, and returns one more node. NULL after a failure. */
struct node *node_take(struct tree *t, uint32_t nodes, enum node_form form, uint32_t size);

/* Returns a node for a step that is prepared, if there is a free chunk. NULL is no failure. */
struct node *node_try(struct tree *t, enum node_form form, uint32_t size);

/* For tree_pack: a node of SIZE that saves memory in place of OLD, or NULL. */
struct node *node_smaller(struct tree *t, const struct node *old, uint32_t size);

/* Has N freed when the edits are complete. With the nodes below it, it has BYTES. */
void node_drop(struct tree *t, struct node *n, uint64_t bytes);

/* Restores all nodes. New nodes become spare. */
void undo_all(struct tree *t);

/* Clears SAVED in all nodes and empties the log. The caller still holds the stripe. */
void undo_unmark(struct tree *t);

/* Makes the edits final, and frees the dropped nodes. The caller holds no stripe. */
void undo_forget(struct tree *t);

#endif
