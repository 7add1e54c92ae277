/* server/resp/types/prefetch.h: fetches into the CPU's cache what the next commands of a pipeline
 * will touch. This changes no result. */
#ifndef SERVER_RESP_TYPES_PREFETCH_H
#define SERVER_RESP_TYPES_PREFETCH_H

#include <stdbool.h>

#include "server/resp/call.h"
#include "slab/structure.h"

/* A smaller tree that many commands use is in the cache anyway. */
#define PREFETCH_ENTRIES_MIN 50000u

/* Fetches the item of the command after CALL, which is likely to be of the same kind. The first
 * command of a batch also fetches its own item. */
void prefetch_items(const struct resp_call *call, bool writes);

/* Fetches the members that CALL and the next commands look up in S, the open tree of CALL. */
void prefetch_members(const struct resp_call *call, const struct structure *s);

/* Fetches the members at I, I + STEP and so on in the arguments of CALL. */
void prefetch_arguments(
    const struct resp_call *call, const struct structure *s, uint32_t i, uint32_t step);

/* Whether a loop over the arguments should call prefetch_arguments before the member at I. */
static inline bool
prefetch_is_due(const struct structure *s, uint32_t i, uint32_t step)
{
	return i / step % STRUCTURE_AHEAD_MAX == 0 && s->count >= PREFETCH_ENTRIES_MIN;
}

#endif
