/* slab/tree/packed.h: a thread's private copy of a packed structure.
 *
 * In the item, the value is the tail of the key, the number of entries in 16 bits, and the encoded
 * entries.
 */
#ifndef SLAB_TREE_PACKED_H
#define SLAB_TREE_PACKED_H

#include <assert.h>

#include "slab/structure.h"
#include "slab/tree/encoding.h"

#define PACKED_HEADER 2u

struct packed {
	uint32_t count, len;
	uint32_t known; /* OFFSETS is valid up to this rank */
	uint16_t offsets[STRUCTURE_PACKED_ENTRIES + 1];
	uint16_t header; /* as in the item, after a copy */
	char bytes[STRUCTURE_PACKED_BYTES];
};

static_assert(offsetof(struct packed, bytes) == offsetof(struct packed, header) + PACKED_HEADER,
    "a dense structure is read from both");

/* Fills in the offsets up to RANK. */
void packed_index(struct packed *p, uint32_t rank);

static inline struct entry
packed_entry(struct packed *p, uint32_t rank)
{
	if (rank > p->known)
		packed_index(p, rank);
	return entry_at(p->bytes + p->offsets[rank]);
}

bool packed_find(struct packed *p, const struct sought *sought, uint32_t *rank);
bool packed_search(struct packed *p, struct slice key, uint32_t *rank);

/* Replaces N entries at RANK with ENCODED, which is one entry or empty, and fits. */
void packed_splice(struct packed *p, uint32_t rank, uint32_t n, struct slice encoded);

/* False if the entry has a value of another length. */
bool packed_overwrite(struct packed *p, uint32_t rank, struct slice value);

#endif
