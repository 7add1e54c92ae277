/* server/replicate/sorting.h: the entries of one batch, sorted by the nodes that get them.
 *
 * All streams of a worker read the same ring (backlog.h), and in a large cluster most entries are for
 * other peers. A batch is therefore sorted once, and each stream jumps to its own entries. A stream
 * that is outside the batch, because it lags, looks at every entry.
 *
 * One thread makes all calls. A zeroed sorting is empty.
 */
#ifndef SERVER_REPLICATE_SORTING_H
#define SERVER_REPLICATE_SORTING_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/ring.h"

#define SORTING_SPANS 8192u

struct sorting {
	uint64_t begin, end; /* the sorted positions; the caller advances END */
	unsigned count;      /* of SPANS */

	/* Indexes of SPANS, from 1; 0 = none. */
	struct sorting_list {
		uint16_t first, last;
		uint16_t passed; /* by the previous sorting_skip */
	} nodes[RING_NODES_MAX];

	struct sorting_span {
		uint32_t from, to; /* offsets from BEGIN */
		uint16_t next;
	} spans[1 + SORTING_SPANS];
};

/* Forgets the previous batch, and begins one at POSITION for the nodes below NODES. */
void sorting_begin(struct sorting *s, uint64_t position, unsigned nodes);

/* The N NODES must look at the entries between the positions FROM and TO. Neither position may be
 * lower than in the previous call. False if S is full. */
bool sorting_add(struct sorting *s, uint64_t from, uint64_t to, const uint16_t *nodes, unsigned n);

static inline bool
sorting_covers(const struct sorting *s, uint64_t position)
{
	return position >= s->begin && position < s->end;
}

/* Returns the position to which the stream for NODE can advance from POSITION without missing an
 * entry. That is POSITION, a FROM of sorting_add, or END. */
uint64_t sorting_skip(struct sorting *s, unsigned node, uint64_t position);

#endif
