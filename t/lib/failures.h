/* t/lib/failures.h: makes one allocation of the heap or of the store fail, or all from that one on.
 * Link the test with $(WRAP_ALLOCATORS). One file of a program includes this header. */
#ifndef T_LIB_FAILURES_H
#define T_LIB_FAILURES_H

#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static struct {
	bool is_armed;  /* only then do allocations count */
	bool persists;  /* later ones fail too */
	unsigned first; /* that fails, from 1 */
	unsigned count; /* so far; below FIRST if nothing has failed */
} failures;

static inline bool
allocation_fails(void)
{
	if (!failures.is_armed)
		return false;
	return ++failures.count == failures.first ||
	    (failures.persists && failures.count > failures.first);
}

#define FAILING(type, name, parameters, arguments)                                                 \
	type real_##name parameters __asm__("__real_" #name);                                      \
	type wrap_##name parameters __asm__("__wrap_" #name);                                      \
	type wrap_##name parameters                                                                \
	{                                                                                          \
		return allocation_fails() ? 0 : real_##name arguments;                             \
	}

FAILING(void *, malloc, (size_t n), (n))
FAILING(void *, calloc, (size_t count, size_t n), (count, n))
FAILING(uint32_t, chunk_alloc, (void *st, uint32_t class, void *pending), (st, class, pending))
FAILING(uint32_t, chunk_alloc_node, (void *st, void *class), (st, class))

void *real_realloc(void *old, size_t n) __asm__("__real_realloc");
void *wrap_realloc(void *old, size_t n) __asm__("__wrap_realloc");

/* A block that gives most of its memory back is no allocation. */
void *
wrap_realloc(void *old, size_t n)
{
	const bool shrinks = old != NULL && n < malloc_usable_size(old) / 16;

	return !shrinks && allocation_fails() ? NULL : real_realloc(old, n);
}

#endif
