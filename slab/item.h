/* slab/item.h: what lies in a chunk.
 *
 * An item (offsets in bytes, native byte order):
 *
 *	 0        8     12     16     20 21 22   24    26
 *	 +--------+------+------+------+--+--+-----+-----+-----+-----+-----+-------+
 *	 |version | next | prev | life |nk|ht|vlen |atime| key | ext | aux | value |
 *	 +--------+------+------+------+--+--+-----+-----+-----+-----+-----+-------+
 *
 *	version  62 bits; 0 = not linked (in the making, or unlinked and still held). The top bit
 *	         says that there is ext. The bit below marks a copy (STORE_COPY); with ext it is one
 *	         more bit of the version
 *	next,    neighbours in the queue of the item's class: references, next is the older item.
 *	prev     Both are the item's own reference while it is in no queue; an orphan's prev is 0
 *	life     expiry (29 bits, 0 = never), queue bit, STALE, WON
 *	nk       key length; 0 = no item: a free chunk or a piece
 *	ht       heat: hit counter (7 bits) and "was read" (top bit)
 *	vlen     value length; VLEN_LARGE: aux holds the length, pieces hold the value
 *	atime    low 16 bits of the time of the last access
 *	ext      only with the top bit of the version: a byte of EXT_ bits, then the client's flags
 *	         (4 bytes), then the sequence number (8), then the milliseconds of the expiry (2)
 *	aux      only with values above PIN_MIN, aligned to 4: holds, length, first piece (4 bytes each)
 *
 * A structure has its type in the top three EXT_ bits. If it is a tree, it is a large item whose
 * pieces hold the tail of its key, and a struct tree_head follows aux. A compressed string has
 * all three bits set: see slab/compress/value.h.
 *
 * A piece of a large value, and a free chunk:
 *
 *	 0        8     12     16     20 21 22   24    26    28     32
 *	 +--------+------+------+------+--+--+-----+-----+-----+------+------+
 *	 |   -    | next |owner | used | 0| -|  1  |  -  | no. | prev | data |
 *	 |   -    | next |  -   |  -   | 0| -|  0  |  -  |     |      |      |
 *	 +--------+------+------+------+--+--+-----+-----+-----+------+------+
 *
 * Which thread may write what:
 * - The holder of an item's stripe writes version, STALE, WON, expiry, type and value of the linked
 *   item.
 * - The holder of its class writes next, prev and the queue bit. So two threads may change life at
 *   a time, and both do it by compare and swap.
 * - Any reader writes heat and atime, without a lock, and even a moment after the chunk was freed.
 *   So pieces and free chunks leave those bytes alone, and a page is cut anew only after a grace
 *   period.
 * - The size of a linked structure (vlen, or tree_bytes) changes under its stripe. So do the
 *   size and the last piece of a string that nobody has pinned (string_grow.c).
 *   The home of a tree changes under its stripe and the class that it leaves.
 * - All other fields stay as they are while the item is linked.
 *
 * Readers look at chunks without a lock, so each access to a field is a relaxed atomic one; the
 * sequence of the stripe orders them (index.c). The version is an exception: chunks begin at
 * multiples of 4, so its 8 bytes may be loaded in two parts. A thread that holds the stripe, or
 * looks at the sequence afterwards, sees no torn version. Two others may: one compares the age of
 * queued items, one asks whether an item is queued just now. For both a wrong answer is a bad guess
 * and no fault.
 */
#ifndef SLAB_ITEM_H
#define SLAB_ITEM_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/atomics.h"
#include "slab/store.h"

#define CHUNK_UNIT_SHIFT 2u
#define CHUNK_UNIT       (1u << CHUNK_UNIT_SHIFT) /* chunks begin at multiples of it */

struct item {
	uint32_t version[2]; /* 64 bits, at a multiple of 4 */
	uint32_t next;
	uint32_t prev;
	uint32_t life;
	uint8_t nkey;
	uint8_t heat;
	uint16_t vlen;
	uint16_t atime;
	char data[];
};

static_assert(offsetof(struct item, next) == 8, "layout");
static_assert(offsetof(struct item, life) == 16, "layout");
static_assert(offsetof(struct item, nkey) == 20, "layout");
static_assert(offsetof(struct item, vlen) == 22, "layout");
static_assert(offsetof(struct item, atime) == 24, "layout");
static_assert(offsetof(struct item, data) == 26, "layout");

struct piece {
	uint32_t unused[2];
	uint32_t next;
	uint32_t owner; /* the large item; 0 = another chunk has taken the place of this piece */
	uint32_t used;  /* bytes of data */
	uint8_t nkey;   /* always 0 */
	uint8_t unused_heat;
	uint16_t kind; /* CHUNK_FREE or CHUNK_PIECE */
	uint16_t unused_atime;
	uint16_t number; /* the low bits of its place in the value, from 0; see seek.h */
	uint32_t prev;   /* the piece before this one; 0 = this is the first */
	char data[];
};

static_assert(offsetof(struct piece, nkey) == offsetof(struct item, nkey), "layout");
static_assert(offsetof(struct piece, kind) == offsetof(struct item, vlen), "layout");
static_assert(offsetof(struct piece, next) == offsetof(struct item, next), "layout");
static_assert(offsetof(struct piece, prev) == 28, "layout");
static_assert(offsetof(struct piece, data) == 32, "layout");
static_assert(_Alignof(struct item) == CHUNK_UNIT, "layout");

enum { CHUNK_FREE = 0, CHUNK_PIECE = 1, CHUNK_NODE = 3 };

/* Of a value that readers pin, and do not copy. */
struct aux {
	uint32_t references; /* holds: 1 for being linked or in the making, 1 for each pin */
	uint32_t size;
	uint32_t piece;
};

/* See slab/tree/node.h. */
struct tree_head {
	uint32_t root; /* while the item is being freed, a list of the nodes that are left */
	uint32_t count;
	uint32_t bytes_low; /* of its nodes */
	uint32_t longest;   /* no entry with blobs is longer */
	uint16_t bytes_high;
	uint8_t depth; /* levels of inner nodes */
	uint8_t home;  /* the number of the class that queues the item; it has one of the nodes */
};

static inline uint64_t
tree_bytes(const struct tree_head *head)
{
	return (uint64_t)load_relaxed(&head->bytes_high) << 32 | load_relaxed(&head->bytes_low);
}

static inline void
tree_set_bytes(struct tree_head *head, uint64_t bytes)
{
	store_relaxed(&head->bytes_low, (uint32_t)bytes);
	store_relaxed(&head->bytes_high, (uint16_t)(bytes >> 32));
}

#define NODE_SIZE_MIN 2048u
#define NODE_SIZE_MAX 4096u

#define ITEM_HEADER      ((uint32_t)offsetof(struct item, data))
#define PIECE_HEADER     ((uint32_t)offsetof(struct piece, data))
#define VERSION_EXT      (1ull << 63)
#define VERSION_COPY     (1ull << 62) /* only without VERSION_EXT */
#define LIFE_EXPIRY      ((1u << 29) - 1)
#define LIFE_MAIN        (1u << 29)
#define LIFE_STALE       (1u << 30)
#define LIFE_WON         (1u << 31)
#define HEAT_FETCHED     0x80u
#define HEAT_COUNT       0x7fu
#define HITS_MAX         3u /* S3-FIFO counts to here */
#define LFU_NEW          5u /* the LFU counter of a new item, as in Redis */
#define VLEN_LARGE       0xffffu
#define VERSION_EXPLICIT (1ull << 62) /* clients' versions from here on do not raise ours */
#define VERSION_NEAR     (1ull << 20) /* the same in a replicated store: so far above ours */
#define PIN_MIN          8192u
#define EXT_FLAGS        1u
#define EXT_SEQNO        2u
#define EXT_TAGGED       4u /* the item has STORE_TAGGED; takes no room */
#define EXT_COPY         8u /* a copy; only beside other bits */
#define EXT_MS           16u
#define EXT_TYPE_SHIFT   5u    /* enum store_type; only beside EXT_MS */
#define EXT_COMPRESSED   0xe0u /* in place of a type; with any other bits */
#define EXT_ALL          0xf7u /* all bits but EXT_COPY */

/* The bits that the plain and the compressed form of an item share. */
#define EXT_SHARED (EXT_FLAGS | EXT_SEQNO | EXT_TAGGED | EXT_MS)

#define TYPE_COMPRESSED (EXT_COMPRESSED >> EXT_TYPE_SHIFT) /* only view_fill shows it */

static_assert(STORE_TYPES <= TYPE_COMPRESSED, "the type is free");
static_assert(LIFE_EXPIRY == STORE_EXPTIME_MAX, "expiry field");
static_assert(VERSION_COPY == VERSION_EXPLICIT, "the bit is free: such versions need EXT_SEQNO");
static_assert(STORE_SEQNO_MAX < VERSION_EXPLICIT, "sequence numbers are versions of our own");

/* Copy between chunks and private memory. Readers without a lock may look at the same bytes, and
 * throw away what they saw. So builds for the thread sanitizer copy by relaxed atomics, all others
 * by memcpy. */
#if defined(TSAN_BUILD)
void chunk_write(void *to, const void *from, size_t n);
void chunk_read(void *to, const void *from, size_t n);
#else
static inline void
chunk_write(void *to, const void *from, size_t n)
{
	memcpy(to, from, n);
}

static inline void
chunk_read(void *to, const void *from, size_t n)
{
	memcpy(to, from, n);
}
#endif

/* Load and store the version with its marks in one access, or in two where the processor needs
 * that. */
#if defined(TSAN_BUILD)
static inline uint64_t
version_load(const struct item *it)
{
	uint64_t version;

	chunk_read(&version, it->version, sizeof(version));
	return version;
}

static inline void
version_store(struct item *it, uint64_t version)
{
	chunk_write(it->version, &version, sizeof(version));
}
#else
typedef uint64_t version_bits __attribute__((aligned(CHUNK_UNIT), may_alias));

static inline uint64_t
version_load(const struct item *it)
{
	return *(const volatile version_bits *)it->version;
}

static inline void
version_store(struct item *it, uint64_t version)
{
	*(volatile version_bits *)it->version = version;
}
#endif

/* Load the version before all loads that follow, and after all that went before. */
static inline uint64_t
version_load_first(struct item *it)
{
	uint64_t version = version_load(it);

	fence_loads_after(it->version);
	return version;
}

static inline uint64_t
version_load_last(struct item *it)
{
	fence_loads_after(it->version);
	return version_load(it);
}

static inline uint64_t
item_version(const struct item *it)
{
	uint64_t version = version_load(it);

	return version & (version & VERSION_EXT ? ~VERSION_EXT : ~VERSION_COPY);
}

static inline bool
item_has_ext(const struct item *it)
{
	return version_load(it) & VERSION_EXT;
}

/* Sets the version. An item without ext is no copy from here on. */
static inline void
item_set_version(struct item *it, uint64_t version)
{
	version_store(it, version | (version_load(it) & VERSION_EXT));
}

/* The sizes of ext for one type: 16 without EXT_MS, of which FIRST has no bit at all, and 16 with it. */
#define EXT_SIZES(first)                                                                           \
	first, 5, 9, 13, 1, 5, 9, 13, 1, 5, 9, 13, 1, 5, 9, 13, 3, 7, 11, 15, 3, 7, 11, 15, 3, 7,  \
	    11, 15, 3, 7, 11, 15

/* Bytes of ext with the bits KIND. */
static inline uint32_t
item_ext_size(unsigned kind)
{
	static const uint8_t sizes[UINT8_MAX + 1] = {EXT_SIZES(0), EXT_SIZES(1), EXT_SIZES(1),
	    EXT_SIZES(1), EXT_SIZES(1), EXT_SIZES(1), EXT_SIZES(1), EXT_SIZES(1)};

	return sizes[(uint8_t)kind];
}

static inline unsigned
item_ext_kind(const struct item *it)
{
	return item_has_ext(it)
	    ? load_relaxed((const unsigned char *)it->data + load_relaxed(&it->nkey))
	    : 0;
}

static inline bool
item_is_copy(const struct item *it)
{
	return item_has_ext(it) ? item_ext_kind(it) & EXT_COPY : version_load(it) & VERSION_COPY;
}

/* Marks a linked item as a copy, or clears the mark. The caller holds its stripe. */
static inline void
item_set_copy(struct item *it, bool copy)
{
	uint64_t version = version_load(it);
	unsigned char *ext = (unsigned char *)it->data + it->nkey;

	if (version & VERSION_EXT)
		store_relaxed(
		    ext, (unsigned char)((load_relaxed(ext) & EXT_ALL) | (copy ? EXT_COPY : 0)));
	else
		version_store(it, (version & ~VERSION_COPY) | (copy ? VERSION_COPY : 0));
}

/* The client's flags of an item whose ext is at EXT. */
static inline uint32_t
ext_flags(const char *ext)
{
	uint32_t flags = 0;

	if (load_relaxed((const unsigned char *)ext) & EXT_FLAGS)
		chunk_read(&flags, ext + 1, sizeof(flags));
	return flags;
}

/* Reads and writes store_head.ms in the ext at EXT. It is 0 without EXT_MS. */
static inline uint16_t
ext_ms(const char *ext)
{
	const unsigned kind = load_relaxed((const unsigned char *)ext);
	uint16_t ms = 0;

	if (kind & EXT_MS)
		chunk_read(&ms, ext + item_ext_size(kind) - sizeof(ms), sizeof(ms));
	return ms;
}

static inline void
ext_set_ms(char *ext, uint16_t ms)
{
	const unsigned kind = load_relaxed((const unsigned char *)ext);

	if (kind & EXT_MS)
		chunk_write(ext + item_ext_size(kind) - sizeof(ms), &ms, sizeof(ms));
}

/* Writes what HEAD has for the ext at EXT, whose bits are those of ext_kind_of. */
static inline void
ext_fill(char *ext, const struct store_head *head)
{
	if (head->flags != 0)
		chunk_write(ext + 1, &head->flags, sizeof(head->flags));
	if (head->ms != 0)
		ext_set_ms(ext, head->ms);
}

static inline uint16_t
item_ms(const struct item *it)
{
	return item_has_ext(it) ? ext_ms(it->data + load_relaxed(&it->nkey)) : 0;
}

/* The sequence number of IT: its version, unless a client chose that. */
static inline uint64_t
item_seqno(const struct item *it)
{
	unsigned kind = item_ext_kind(it);
	uint64_t birth;

	if (!(kind & EXT_SEQNO))
		return item_version(it);
	chunk_read(&birth, it->data + load_relaxed(&it->nkey) + 1 + ((kind & EXT_FLAGS) ? 4 : 0),
	    sizeof(birth));
	return birth;
}

/* Whether readers pin a value with the length field VLEN. */
static inline bool
vlen_pinnable(uint32_t vlen)
{
	return vlen > PIN_MIN;
}

/* The offset of aux in an item with a key of NKEY bytes and an ext of EXT bytes. */
static inline uint32_t
aux_offset(uint32_t nkey, uint32_t ext)
{
	return (ITEM_HEADER + nkey + ext + 3) & ~3u;
}

/* The offset of the value in the chunk, unless it is in pieces. */
static inline uint32_t
value_offset(uint32_t nkey, uint32_t ext, uint32_t vlen)
{
	if (vlen_pinnable(vlen))
		return aux_offset(nkey, ext) + (uint32_t)sizeof(struct aux);
	return ITEM_HEADER + nkey + ext;
}

static inline struct aux *
aux_at(struct item *it, uint32_t nkey, uint32_t ext)
{
	return (struct aux *)(void *)((char *)it + aux_offset(nkey, ext));
}

static inline struct aux *
item_aux(struct item *it)
{
	return aux_at(it, load_relaxed(&it->nkey), item_ext_size(item_ext_kind(it)));
}

static inline bool
item_is_large(const struct item *it)
{
	return load_relaxed(&it->vlen) == VLEN_LARGE;
}

static inline bool
item_is_compressed(const struct item *it)
{
	return unlikely(item_ext_kind(it) >= EXT_COMPRESSED);
}

static inline unsigned
item_type(const struct item *it)
{
	const unsigned type = item_ext_kind(it) >> EXT_TYPE_SHIFT;

	return type == TYPE_COMPRESSED ? STORE_STRING : type;
}

/* IT is a structure. The caller holds its stripe, or makes it. */
static inline void
item_set_type(struct item *it, unsigned type)
{
	unsigned char *ext = (unsigned char *)it->data + it->nkey;

	store_relaxed(
	    ext, (unsigned char)((load_relaxed(ext) & ~EXT_COMPRESSED) | type << EXT_TYPE_SHIFT));
}

static inline bool
item_is_tree(const struct item *it)
{
	return unlikely(item_is_large(it)) && item_type(it) != STORE_STRING;
}

static inline struct tree_head *
item_tree(struct item *it)
{
	return (struct tree_head *)(item_aux(it) + 1);
}

static inline uint32_t
item_tree_home(const struct item *it)
{
	const uint32_t aux = aux_offset(load_relaxed(&it->nkey), item_ext_size(item_ext_kind(it)));

	return load_relaxed(
	    (const uint8_t *)it + aux + sizeof(struct aux) + offsetof(struct tree_head, home));
}

/* Bytes that the item takes of its own chunk. */
static inline uint32_t
item_head_size(const struct item *it)
{
	uint32_t vlen = load_relaxed(&it->vlen);
	uint32_t head =
	    value_offset(load_relaxed(&it->nkey), item_ext_size(item_ext_kind(it)), vlen);

	if (likely(vlen != VLEN_LARGE))
		return head + vlen;
	return head + (item_is_tree(it) ? (uint32_t)sizeof(struct tree_head) : 0);
}

/* Bytes that the item asks for, its value included. */
static inline uint64_t
item_asks(struct item *it)
{
	uint64_t bytes = item_head_size(it);

	if (likely(!item_is_large(it)))
		return bytes;
	if (item_is_tree(it))
		bytes += tree_bytes(item_tree(it));
	return bytes + load_relaxed(&item_aux(it)->size);
}

/* Sets the sequence number of an item that keeps one beside its version; else the version is the
 * number. The caller holds the stripe, or makes the item. */
static inline void
item_set_seqno(struct item *it, uint64_t seqno)
{
	unsigned kind = item_ext_kind(it);

	if (kind & EXT_SEQNO)
		chunk_write(
		    it->data + it->nkey + 1 + ((kind & EXT_FLAGS) ? 4 : 0), &seqno, sizeof(seqno));
}

static inline char *
item_value(struct item *it)
{
	return (char *)it +
	    value_offset(
		load_relaxed(&it->nkey), item_ext_size(item_ext_kind(it)), load_relaxed(&it->vlen));
}

static inline uint32_t
item_expiry(const struct item *it)
{
	return load_relaxed(&it->life) & LIFE_EXPIRY;
}

/* Clears and sets bits of life, and returns it as it was. Two locks guard one half each. */
static inline uint32_t
item_life_change(struct item *it, uint32_t clear, uint32_t set)
{
	uint32_t old = load_relaxed(&it->life);

	while (!__atomic_compare_exchange_n(
	    &it->life, &old, (old & ~clear) | set, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
	return old;
}

/* Sets the expiry as in struct store_head. An item without room for MS lives a little longer. */
static inline void
item_set_expiry(struct item *it, uint32_t exptime, uint16_t ms)
{
	if (item_ext_kind(it) & EXT_MS)
		ext_set_ms(it->data + it->nkey, ms);
	else if (ms != 0 && exptime < LIFE_EXPIRY)
		exptime++;
	item_life_change(it, LIFE_EXPIRY, exptime < LIFE_EXPIRY ? exptime : LIFE_EXPIRY);
}

/* ---------------------------------------------------------------- what an item shall be */

static inline uint32_t
expiry_of(const struct store_head *head)
{
	return head->exptime < LIFE_EXPIRY ? head->exptime : LIFE_EXPIRY;
}

static inline unsigned
ext_kind_of(const struct store_head *head)
{
	if (likely((head->flags | head->versioned | head->tagged | head->ms) == 0))
		return 0;
	return (head->flags != 0 ? EXT_FLAGS : 0) | (head->versioned ? EXT_SEQNO : 0) |
	    (head->tagged ? EXT_TAGGED : 0) | (head->ms != 0 ? EXT_MS : 0);
}

static inline uint32_t
life_marks(uint8_t marks)
{
	return ((marks & STORE_STALE) ? LIFE_STALE : 0) | ((marks & STORE_WON) ? LIFE_WON : 0);
}

#endif
