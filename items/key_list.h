/* items/key_list.h: a queue of keys, for work that a store's visitor or observer must leave until the
 * stripe is unlocked. All zero is an empty list. One thread uses a list. */
#ifndef ITEMS_KEY_LIST_H
#define ITEMS_KEY_LIST_H

#include "base/assert.h"
#include "base/buffer.h"

struct key_list {
	struct buffer
	    bytes; /* a length byte before each key. If it has failed, keys are missing. */
	size_t taken;
};

static inline void
key_list_add(struct key_list *list, struct slice key)
{
	char *to = buffer_extend(&list->bytes, 1 + key.len);

	ASSERT(key.len <= UINT8_MAX);
	if (to != NULL) {
		to[0] = (char)key.len;
		memcpy(to + 1, key.ptr, key.len);
	}
}

/* Takes the oldest key, which is valid until the next key_list_add. False if there is none. */
static inline bool
key_list_take(struct key_list *list, struct slice *key)
{
	if (list->taken == list->bytes.len)
		return false;
	*key = slice_of(list->bytes.data + list->taken + 1, (uint8_t)list->bytes.data[list->taken]);
	list->taken += 1 + key->len;
	if (list->taken == list->bytes.len)
		list->taken = list->bytes.len = 0;
	return true;
}

/* Leaves LIST all zero. */
static inline void
key_list_fini(struct key_list *list)
{
	buffer_fini(&list->bytes);
	list->taken = 0;
}

#endif
