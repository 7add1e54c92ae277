/* slab/tree/dense.h: a packed structure with numbers, or a small tree, in few bytes of one chunk.
 *
 * The dense form is a matter of this process. Callers, peers and the journal see the same entries
 * and the same is_tree as without it. In the item, these follow the tail of the key:
 *
 *	packed   16 bits: DENSE_MARK, width, entries | 16 bits: bytes of the plain entries | cells
 *	tree     struct dense_head | cells | marks, but not the first | links | field names | padding
 *
 * The first DIRECT cells (dense_cell.h) are the first entries. Each later entry is a *link* of 16 bits
 * to a cell. A hash's order and a sorted set's second section are computed from the member's cell.
 * Any other entry among them has a cell of its own behind the direct ones.
 *
 * The cells of a tree are divided into *blocks*, each with a *mark* that says where it begins. In a
 * set or a packed list of integers, the cells are only the integers, with one WIDTH, and need no marks.
 *
 * The item does not change before dense_store. Edits go to the *window*, a private copy of the
 * range of cells that they have touched. So a small edit copies little, and needs no undo log.
 */
#ifndef SLAB_TREE_DENSE_H
#define SLAB_TREE_DENSE_H

#include "slab/structure.h"
#include "slab/tree/dense_cell.h"

/* In the first 16 bits, where a plain packed structure has only its number of entries. */
#define DENSE_TREE        0x8000u
#define DENSE_MARK        0x4000u
#define DENSE_WIDTH_SHIFT 10u
#define DENSE_COUNT       ((1u << DENSE_WIDTH_SHIFT) - 1)

#define DENSE_PACKED_HEAD (2 * sizeof(uint16_t))
#define DENSE_WINDOW      ((size_t)UINT16_MAX) /* bytes */
#define DENSE_LINKS_MAX   512u
#define DENSE_BLOCKS_MAX  258u

struct dense_head {
	uint16_t bits, cells, direct, len, blocks, links, names;
};

struct dense_mark {
	uint16_t cell, offset;
	uint32_t word; /* the upper half of the key_word of that cell; not in the first mark */
};

/* A link is LINK_CELL times the number of its cell, plus its kind. */
#define LINK_CELL 4u
enum link_kind {
	LINK_OWN,
	LINK_ORDER, /* key: 1. Value: the hash of the cell's member */
	LINK_SCORE, /* key: 1, the cell's score as a number with the same order, the member */
};

struct dense {
	bool is_tree;
	bool is_reshaped; /* marks, links or names differ from the item's */
	uint8_t type;
	uint32_t width; /* 0 = the cells have heads */
	uint32_t cells, direct, link_count, block_count;
	uint32_t len;       /* bytes of the cells */
	uint32_t plain_len; /* bytes of the entries in the plain encoding; not of a tree */
	uint32_t size;      /* bytes in the item, as of dense_measure */
	uint32_t most;      /* a tree does not grow beyond so many bytes in the item */
	uint32_t hint;      /* the cell that was last written, or read through a link */

	/* The bytes from LOW to HIGH are at the same offsets of WINDOW. The others are at SOURCE,
	 * the later ones SHIFT bytes earlier (modulo 2^32). */
	const char *source;
	char *window; /* NULL, or DENSE_WINDOW bytes that stay until dense_fini */
	uint32_t low, high, shift;

	/* The offsets of the cells of BLOCK, from its first up to number KNOWN within it. */
	uint32_t block, known;
	uint16_t offsets[STRUCTURE_PACKED_ENTRIES + 1];

	struct dense_mark marks[DENSE_BLOCKS_MAX + 1]; /* the last is the end of the cells */
	uint16_t links[DENSE_LINKS_MAX];
	struct field_names names;
	char key[SHORT_MAX + DIGITS_MAX], value[SHORT_MAX + DIGITS_MAX]; /* what was read last */
};

static inline uint32_t
dense_count(const struct dense *d)
{
	return d->direct + d->link_count;
}

static ALWAYS_INLINE const char *
dense_bytes(const struct dense *d, uint32_t offset)
{
	if (offset < d->low)
		return d->source + offset;
	return offset < d->high ? d->window + offset : d->source + (uint32_t)(offset - d->shift);
}

static ALWAYS_INLINE struct dense_cell
dense_cell_at(const struct dense *d, const char *at)
{
	if (d->width == 0)
		return cell_at(at);
	return (struct dense_cell){at, at + d->width,
	    d->width << CELL_KEY_SHIFT | CELL_INTEGER | (d->is_tree ? CELL_HASHED : 0), 0};
}

/* ---------------------------------------------------------------- dense.c: items and reading */

/* The first 16 bits of STORED, which is the value of a structure's item behind the tail. */
static inline unsigned
dense_bits(struct slice stored)
{
	uint16_t bits;

	memcpy(&bits, stored.ptr, sizeof(bits));
	return bits;
}

/* Makes D an empty structure. */
void dense_begin(struct dense *d, enum store_type type, bool is_tree);

/* Makes D the structure in STORED, which must not change while D is used. */
void dense_load(struct dense *d, enum store_type type, struct slice stored);

void dense_fini(struct dense *d);

/* Updates d->size. The caller may raise that of a tree afterwards. */
static inline void
dense_measure(struct dense *d)
{
	d->size = d->len +
	    (uint32_t)(!d->is_tree
		    ? DENSE_PACKED_HEAD
		    : sizeof(struct dense_head) + (d->block_count - 1) * sizeof(d->marks[0]) +
			d->link_count * sizeof(d->links[0]) + d->names.len);
}

/* TO is another chunk, or the place from which D was loaded. D is not used afterwards. */
void dense_store(struct dense *d, char *to);

uint32_t dense_seek(struct dense *d, uint32_t cell);

/* Where CELL begins, which may be d->cells. Afterwards d->block is its block. */
static inline uint32_t
dense_offset(struct dense *d, uint32_t cell)
{
	const uint32_t i = cell - d->marks[d->block].cell;

	if (i <= d->known && cell < d->marks[d->block + 1].cell)
		return d->offsets[i];
	return dense_seek(d, cell);
}

struct dense_cell dense_cell(struct dense *d, uint32_t cell);

/* An entry whose parts may point into itself. */
struct dense_entry {
	struct split_key key;
	struct slice value;
	char room[SHORT_MAX + DIGITS_MAX];
};

/* Decodes the entry at RANK, or the entry of a link. */
void dense_entry(struct dense *d, uint32_t rank, struct dense_entry *e);
void dense_follow(struct dense *d, uint32_t link, struct dense_entry *e);

/* The bytes of E in the plain encoding; writes them, and returns their end. */
uint32_t dense_entry_size(const struct dense_entry *e);
char *dense_entry_put(const struct dense_entry *e, char *to);

/* The entry at RANK without a body. */
struct entry dense_lengths(struct dense *d, uint32_t rank);

/* As the functions of slab/structure.h. RANK is below dense_count. */
struct slice dense_key(struct dense *d, uint32_t rank);
struct slice dense_value(struct dense *d, uint32_t rank);
bool dense_find(struct dense *d, const struct sought *sought, uint32_t *rank);
bool dense_find_member(struct dense *d, const struct sought *sought, uint32_t *rank);
bool dense_search(struct dense *d, struct slice key, uint32_t *rank);
uint32_t dense_follower(const struct dense *d, uint32_t rank);

/* ---------------------------------------------------------------- dense_edit.c
 *
 * These need a window, and their arguments do not point into D. False means that the tree has become
 * too large for this form; its entries are unchanged then. A packed structure always has room. */

/* False if memory is out. */
bool dense_reserve_window(struct dense *d);

/* Copies the bytes from FROM to TO, or all, to the window. What was read from D stays valid. */
void dense_widen(struct dense *d, uint32_t from, uint32_t to);
void dense_detach(struct dense *d);

/* How many members or other direct entries a tree of TYPE may have at most. */
uint32_t dense_direct_max(enum store_type type);

/* Whether a tree that has the member KEY at RANK has too many members for this form. */
bool dense_is_outgrown(enum store_type type, uint32_t rank, struct slice key);

bool dense_insert(struct dense *d, uint32_t rank, struct entry e);
bool dense_set_value(struct dense *d, uint32_t rank, struct slice value);
bool dense_remove(struct dense *d, uint32_t rank, uint32_t n);

/* dense_set_value for the tree of a hash, if that moves no cell. It reserves the window itself. */
bool dense_overwrite(struct dense *d, uint32_t rank, struct slice value);

/* Makes the packed D a tree. What was read from D stays valid. */
void dense_grow(struct dense *d);

/* About how many bytes E takes less in a dense packed structure of TYPE. May be negative. */
int dense_saving(enum store_type type, struct entry e);

#endif
