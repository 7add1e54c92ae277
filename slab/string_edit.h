/* slab/string_edit.h: changes that keep most of a string, so that a log need not repeat its value.
 *
 * These are a new expiry, new marks, patches, append and prepend. */
#ifndef SLAB_STRING_EDIT_H
#define SLAB_STRING_EDIT_H

#include "slab/store.h"

/* The LEN bytes at OFFSET are new. They have replaced as many bytes if the value has kept its size.
 * Otherwise they were added at one end. */
struct string_edit {
	uint64_t before; /* the item's previous sequence number; 0 = the change is no edit */
	uint32_t offset, len;
	bool has_copied; /* the store has made a new item, in time proportional to its size */
};

/* For observers: describes the STORE_EVENT_SET or STORE_EVENT_MARK that they are told. */
extern _Thread_local struct string_edit string_edit_reported;

/* Repeats EDIT, whose new bytes are at BYTES, so that the item is as HEAD and FORMER say. Returns
 * STORE_NOT_FOUND if the key has no string that the edit fits; else as store_alloc. After an error
 * the item is unchanged. No other thread may use the store. */
enum store_result string_edit_restore(struct store *st, const struct store_key *key,
    const struct string_edit *edit, const char *bytes, const struct store_head *head,
    const struct store_former *former);

#endif
