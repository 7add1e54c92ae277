/* slab/tree/node.h: the nodes of trees, and what the rest of the store does with them.
 *
 * A node is a chunk of any class up to the store's NODE_CLASS, in which it is *full-sized*. It begins
 * like a piece (slab/item.h):
 *
 *	 0   8      12       16      18     20  21  22     24  26     27       28     30      31          32
 *	 +---+------+--------+-------+------+---+---+------+---+------+--------+------+-------+-----------+
 *	 | - | next | parent | count | heap | 0 | - | kind | - | form | traits | used | saved | shortfall |
 *	 +---+------+--------+-------+------+---+---+------+---+------+--------+------+-------+-----------+
 *
 *	leaf    COUNT *slots* of 16 bits in the order of rank, a gap, and from HEAP on the *cells*,
 *	        which take USED bytes with the legend (legend.h). A cell is an encoded entry, or the
 *	        *excerpt* of a large entry, and its slot is its offset. Integers have other slots.
 *	inner   three arrays with a row for each of COUNT children: the number of entries below the
 *	        child, its reference, and the key_word of its first entry
 *	blob    BLOB_FANOUT references, then bytes. The blobs of an entry are numbered like a heap.
 *	tail    the last blob of an entry: only bytes, from TAIL_HEADER on. TRAITS is the number of
 *	        the class that has its size.
 *
 * HEAP is the size of an inner node or a blob. Two excerpts may refer to the same blobs. The first blob
 * then has the second excerpt's leaf as its SHARER.
 *
 * The stripe of a tree's key guards its nodes. Only PARENT and KIND are read without that lock.
 * The root's parent is the item. PARENT is cleared or changed before the parent is freed, so it
 * never leads into a page that was divided anew.
 */
#ifndef SLAB_TREE_NODE_H
#define SLAB_TREE_NODE_H

#include "slab/class.h"
#include "slab/tree/encoding.h"

#define TREE_DEPTH_MAX 12u /* each level takes 60 times as many inserts as the one below */
#define BLOB_FANOUT    4u
#define CELL_BODY_MAX  960u /* two cells fit into a leaf */
#define SHORTFALL_UNIT 16u

#define LEAF_SPILLS 1u   /* a cell may be an excerpt */
#define LEGEND_MAX  254u /* bytes, which are even */

enum node_form { NODE_LEAF, NODE_INNER, NODE_BLOB, NODE_TAIL };

struct node {
	uint32_t unused[2];
	uint32_t next; /* in a list of spare or dropped nodes; otherwise 0 */
	uint32_t parent;
	union {
		struct {
			uint16_t count, heap;
		};
		uint32_t tail_sharer;
	};
	uint8_t nkey, unused_heat;
	uint16_t kind; /* CHUNK_NODE */
	uint16_t unused_atime;
	uint8_t form;
	uint8_t traits; /* of a leaf: LEAF_SPILLS, plus the size of its legend */
	union {
		struct {
			uint16_t used;
			uint8_t saved;     /* how much of it a long undo log has (undo.c) */
			uint8_t shortfall; /* of a leaf, from the full size */
		};
		uint32_t sharer; /* of a blob; 0 = none */
	};
	char data[];
};

#define NODE_HEADER ((uint32_t)offsetof(struct node, data))
#define TAIL_HEADER ((uint32_t)offsetof(struct node, sharer))
#define SLOT_BYTES  2u
#define ROW_BYTES   16u
#define REF_BYTES   4u

static_assert(NODE_HEADER == PIECE_HEADER, "layout");
static_assert(offsetof(struct node, parent) == offsetof(struct piece, owner), "layout");
static_assert(offsetof(struct node, kind) == offsetof(struct piece, kind), "layout");
static_assert(
    2 * (ENTRY_HEAD_MAX + CELL_BODY_MAX + REF_BYTES + SLOT_BYTES) <= NODE_SIZE_MIN - NODE_HEADER,
    "a split makes room");

typedef uint64_t node_word __attribute__((aligned(CHUNK_UNIT), may_alias));

static inline struct node *
node_at(const struct store *st, uint32_t ref)
{
	return chunk_at(st, ref);
}

static ALWAYS_INLINE void
prefetch_bytes(const void *from, size_t n)
{
	for (size_t at = 0; at < n; at += CACHE_LINE)
		__builtin_prefetch((const char *)from + at);
	__builtin_prefetch((const char *)from + n);
}

/* REF may be any number. */
static ALWAYS_INLINE void
prefetch_chunk(const struct store *st, uint32_t ref, size_t n)
{
	if (ref != 0 && ref_page(st, ref) < st->pages_max)
		prefetch_bytes(chunk_at(st, ref), n);
}

static inline bool
node_is_blob(const struct node *n)
{
	return n->form >= NODE_BLOB;
}

static inline uint32_t
leaf_size(const struct store *st, const struct node *n)
{
	return st->node_size - n->shortfall * SHORTFALL_UNIT;
}

static inline uint32_t
legend_size(const struct node *n)
{
	return n->traits & ~LEAF_SPILLS;
}

static inline bool
leaf_spills(const struct node *n)
{
	return n->traits & LEAF_SPILLS;
}

static inline uint32_t
node_size(const struct store *st, const struct node *n)
{
	if (n->form == NODE_TAIL)
		return n->traits < st->node_class ? st->classes[n->traits].chunk_size
						  : st->node_size;
	return n->form == NODE_LEAF ? leaf_size(st, n) : n->heap;
}

static inline uint32_t *
blob_sharer(struct node *n)
{
	return n->form == NODE_TAIL ? &n->tail_sharer : &n->sharer;
}

/* The size of the smallest node that has BYTES, or the full size. */
uint32_t node_size_for(const struct store *st, uint64_t bytes);

static inline uint32_t
inner_room(const struct node *n)
{
	return (n->heap - NODE_HEADER) / ROW_BYTES;
}

static inline uint32_t *
inner_counts(struct node *n)
{
	return (uint32_t *)(void *)n->data;
}

static inline uint32_t *
inner_refs(struct node *n)
{
	return inner_counts(n) + inner_room(n);
}

static inline node_word *
inner_words(struct node *n)
{
	return (node_word *)(void *)(inner_refs(n) + inner_room(n));
}

static inline uint16_t *
leaf_slots(struct node *n)
{
	return (uint16_t *)(void *)n->data;
}

/* The slots of a list's integers (legend.h):
 *
 *	0sss oooooooooooo   a cell at the offset O has only the integer, in S + 1 bytes; S is not 0
 *	1nnn nnnnnnnnnnnn   the integer is N + SLOT_INTEGER_MIN, and has no cell
 */
#define SLOT_TAG         0x1000u
#define SLOT_IMMEDIATE   0x8000u
#define SLOT_INTEGER_MIN (-4096)

static_assert(NODE_SIZE_MAX <= SLOT_TAG, "an offset leaves room for the tag");

static inline bool
slot_is_integer(uint32_t slot)
{
	return unlikely(slot >= SLOT_TAG);
}

static inline uint32_t
slot_integer_size(uint32_t slot)
{
	return slot < SLOT_IMMEDIATE ? slot / SLOT_TAG + 1 : 0;
}

/* SLOT, for a cell that lies at OFFSET. */
static inline uint16_t
slot_moved(uint32_t slot, uint32_t offset)
{
	return (uint16_t)(slot < SLOT_IMMEDIATE ? slot - slot % SLOT_TAG + offset : slot);
}

/* Not for an integer. */
static inline char *
leaf_cell(struct node *n, uint32_t i)
{
	return (char *)n + leaf_slots(n)[i];
}

static inline uint32_t
blob_room(const struct store *st)
{
	return st->node_size - NODE_HEADER - BLOB_FANOUT * REF_BYTES;
}

static inline uint32_t
blob_count(const struct store *st, uint32_t len)
{
	return (len - 1) / blob_room(st) + 1;
}

/* An excerpt looks like an entry whose value length is padded with a zero byte:
 *
 *	key     the FRONT of the large entry's key: all of it, or at least its key_word
 *	value   the reference of the first blob; the head of an entry, for the bytes of the key and
 *	        of the value in the blobs; the BACK of the value
 *
 * An excerpt of release 0.3.0 has the head of an entry above CELL_BODY_MAX, the front of its body, and
 * the reference. */
struct excerpt {
	uint32_t key_len, value_len; /* of the large entry */
	struct slice front, back;
	const char *link;
};

static ALWAYS_INLINE bool
cell_is_excerpt(struct entry e)
{
	return unlikely(entry_len(e) > (e.body[-1] == 0 ? 0 : CELL_BODY_MAX));
}

struct excerpt excerpt_of(const struct store *st, struct entry cell);

/* The bytes that are in its blobs. */
static inline uint32_t
excerpt_spilled(const struct excerpt *excerpt)
{
	return excerpt->key_len + excerpt->value_len -
	    (uint32_t)(excerpt->front.len + excerpt->back.len);
}

static ALWAYS_INLINE uint32_t
cell_size(const struct store *st, const char *cell)
{
	const struct entry e = entry_at(cell);

	if (unlikely(entry_len(e) > CELL_BODY_MAX))
		return (uint32_t)(excerpt_of(st, e).link - cell) + REF_BYTES;
	return (uint32_t)(e.body - cell) + entry_len(e);
}

/* The bytes that entry I has in the heap of the leaf N. */
static ALWAYS_INLINE struct slice
leaf_bytes(const struct store *st, struct node *n, uint32_t i)
{
	const uint32_t slot = leaf_slots(n)[i];

	if (slot_is_integer(slot))
		return slice_of((char *)n + (slot < SLOT_IMMEDIATE ? slot % SLOT_TAG : 0),
		    slot_integer_size(slot));
	return slice_of((char *)n + slot, cell_size(st, (char *)n + slot));
}

static ALWAYS_INLINE bool
leaf_has_excerpt(struct node *n, uint32_t i)
{
	return !slot_is_integer(leaf_slots(n)[i]) && cell_is_excerpt(entry_at(leaf_cell(n, i)));
}

/* The reference at LINK, which may be unaligned; 0 if LINK is NULL. */
static inline uint32_t
link_load(const char *link)
{
	uint32_t ref = 0;

	if (link != NULL)
		memcpy(&ref, link, sizeof(ref));
	return ref;
}

/* Where N refers to child I, which is below n->count. NULL for a cell without a blob. */
char *node_link(const struct store *st, struct node *n, uint32_t i);

/* The field in which CHILD names PARENT. */
static inline uint32_t *
node_holder(struct node *child, uint32_t parent)
{
	return child->parent == parent ? &child->parent : blob_sharer(child);
}

/* Counts the chunk REF as CHANGE more nodes of its class. */
void node_count(struct store *st, uint32_t ref, int change);

/* The entries below the leaf or inner node N, and the key_word of the first (0 without one). */
uint32_t node_total(struct node *n);
uint64_t node_first_word(struct node *n);

/* ---------------------------------------------------------------- for the rest of the store */

/* The item above the node REF, or 0. Without that item's stripe the result is a guess, but it is the
 * start of a chunk. */
uint32_t node_owner(const struct store *st, uint32_t ref);

/* The node_size of REF, for a thread without the stripe. The result may be any number. */
uint32_t node_size_guess(const struct store *st, uint32_t ref);

/* Puts the fresh chunk COPY in the place of the node REF. False if REF does not belong to the tree
 * OWNER, which is linked and whose stripe is locked. */
bool node_replace(struct store *st, uint32_t owner, uint32_t ref, uint32_t copy);

/* Frees up to MOST nodes of the list *FIRST and of those below them, and returns how many. *FIRST
 * lists the rest. The caller holds no stripe. */
unsigned nodes_free(struct store *st, uint32_t *first, unsigned most);

bool nodes_exist(const struct store *st);

/* Converts HEAD if release 0.3.0 wrote it. The nodes of that release are valid as they are. */
void tree_head_upgrade(const struct store *st, struct tree_head *head);

/* Fills the leaves of all linked trees, and frees the other leaves. Observers are not told. No
 * other thread may use the store. */
void trees_compact(struct store *st);

/* Whether the tree of the item REF has all its invariants (check.c). REACH is asked about each node
 * before that is read. */
typedef bool node_filter(void *context, uint32_t ref);
bool tree_is_sound(const struct store *st, uint32_t ref, node_filter *reach, void *context);

#endif
