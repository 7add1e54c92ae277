/* slab/page_size.h: the size of a store's pages, which follows from its first memory limit. */
#ifndef SLAB_PAGE_SIZE_H
#define SLAB_PAGE_SIZE_H

#include <stdint.h>

#define PAGE_SIZE_MAX (1u << 20)
#define PAGES_WANTED  256u

/* Returns the binary logarithm of the page size for LIMIT bytes. */
static inline uint32_t
page_shift_for(uint64_t limit)
{
	uint32_t shift = 14;

	while ((1u << shift) < PAGE_SIZE_MAX && (limit >> shift) > PAGES_WANTED)
		shift++;
	return shift;
}

#endif
