/* slab/tree/packed.h: a thread's view of a packed structure.
 *
 * In the item, the value is the tail of the key, the number of entries in 16 bits, and the encoded
 * entries.
 *
 * The entries of a locked item are read where they are. The first edit is *delayed* until
 * packed_store makes it in the item. Any access after that edit makes a private copy first.
 */
#ifndef SLAB_TREE_PACKED_H
#define SLAB_TREE_PACKED_H

#include <assert.h>

#include "slab/structure.h"
#include "slab/tree/encoding.h"

#define PACKED_HEADER 2u

struct packed {
	const char *entries; /* BYTES, or those in the locked item */
	uint32_t count, len;

	/* The item's bytes from CUT to REST give way to ADDED bytes, which are at CUT in BYTES. */
	bool is_delayed;
	uint32_t cut, rest, added;

	uint32_t known; /* OFFSETS is valid up to this rank */
	uint16_t offsets[STRUCTURE_PACKED_ENTRIES + 1];
	uint16_t header; /* as in the item, after a copy */
	char bytes[STRUCTURE_PACKED_BYTES];
};

static_assert(offsetof(struct packed, bytes) == offsetof(struct packed, header) + PACKED_HEADER,
    "a dense structure is read from both");

/* Makes the private copy, unless P has it. What was read from P stays valid. */
void packed_detach(struct packed *p);

/* TO is in another chunk, or the place of the entries in the item. P is not read afterwards. */
void packed_store(struct packed *p, char *to);

static inline const char *
packed_entries(struct packed *p)
{
	if (unlikely(p->is_delayed))
		packed_detach(p);
	return p->entries;
}

/* The entries without a delayed edit. */
static inline struct slice
packed_before_delay(const struct packed *p)
{
	return slice_of(p->entries, p->is_delayed ? p->len - p->added + p->rest - p->cut : p->len);
}

/* Fills in the offsets up to RANK. */
void packed_index(struct packed *p, uint32_t rank);

static inline struct entry
packed_entry(struct packed *p, uint32_t rank)
{
	if (rank > p->known)
		packed_index(p, rank);
	return entry_at(packed_entries(p) + p->offsets[rank]);
}

bool packed_find(struct packed *p, const struct sought *sought, uint32_t *rank);
bool packed_search(struct packed *p, struct slice key, uint32_t *rank);

/* Replaces N entries at RANK with ENCODED, which is one entry or empty, and fits. */
void packed_splice(struct packed *p, uint32_t rank, uint32_t n, struct slice encoded);

/* False if the entry has a value of another length. */
bool packed_overwrite(struct packed *p, uint32_t rank, struct slice value);

#endif
