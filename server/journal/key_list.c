/* server/journal/key_list.c: see key_list.h. */
#include "server/journal/key_list.h"

#include <stdint.h>
#include <stdlib.h>

#define FIRST_ROOM 4096u

static bool
grow(struct key_list *list)
{
	const size_t room = list->room > 0 ? 2 * list->room : FIRST_ROOM;
	char *bytes = realloc(list->bytes, room);

	if (bytes == NULL)
		return false;
	list->bytes = bytes;
	list->room = room;
	return true;
}

void
key_list_add(struct key_list *list, struct slice key)
{
	ASSERT(key.len <= UINT8_MAX);
	if (list->taken == list->used)
		list->taken = list->used = 0;
	if (list->used + 1 + key.len > list->room && !grow(list)) {
		list->incomplete = true;
		return;
	}
	list->bytes[list->used] = (char)key.len;
	memcpy(list->bytes + list->used + 1, key.ptr, key.len);
	list->used += 1 + key.len;
}

bool
key_list_take(struct key_list *list, struct slice *key)
{
	if (list->taken == list->used)
		return false;
	*key = slice_of(list->bytes + list->taken + 1, (uint8_t)list->bytes[list->taken]);
	list->taken += 1 + key->len;
	return true;
}

void
key_list_fini(struct key_list *list)
{
	free(list->bytes);
	*list = (struct key_list){0};
}
