/* slab/strings/string_grow.h: the two steps of string_grow, for callers that have a condition to check in
 * between (string_grow.c). */
#ifndef SLAB_STRINGS_STRING_GROW_H
#define SLAB_STRINGS_STRING_GROW_H

#include "slab/strings/string_edit.h"

/* Takes any memory that the string of ENTRY needs for SIZE bytes, and changes nothing. Results, and
 * what may happen to ENTRY, as for string_grow. Whatever the result, the caller passes ROOM to
 * string_room_release before it leaves ENTRY. */
enum store_result string_room_take(
    struct store_entry *entry, size_t size, struct store_pending *room);
void string_room_release(struct store *st, struct store_pending *room);

/* Lets the string grow, after STORE_OK from string_room_take. */
void string_room_use(struct store_entry *entry, size_t size, struct store_pending *room);

/* Appends N zeros; results as of store_pending_write. */
enum store_result pending_write_zeros(struct store *st, struct store_pending *to, size_t n);

#endif
