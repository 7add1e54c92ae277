/* server/resp/types/list/list.h: what the list commands share. An element is the key of an entry with
 * an empty value, and its index is the entry's rank. */
#ifndef SERVER_RESP_TYPES_LIST_LIST_H
#define SERVER_RESP_TYPES_LIST_LIST_H

#include "server/resp/types/collection.h"

static inline void
list_insert(struct structure *s, uint32_t rank, struct slice element)
{
	structure_insert(s, rank, SLICE_LITERAL(""), element, SLICE_LITERAL(""));
}

/* Parses argument I. Unless it is an integer from LEAST on, replies with ERROR and returns false. */
bool list_count_arg(
    const struct resp_call *call, uint32_t i, int64_t least, const char *error, int64_t *n);

#endif
