/* server/journal/key_list.h: a queue of keys, for work that a store's visitor or observer must leave
 * until the stripe is unlocked. All zero is an empty list. One thread uses a list. */
#ifndef SERVER_JOURNAL_KEY_LIST_H
#define SERVER_JOURNAL_KEY_LIST_H

#include "base/slice.h"

struct key_list {
	char *bytes; /* a length byte before each key */
	size_t taken, used, room;
	bool incomplete; /* memory was out for a key */
};

void key_list_add(struct key_list *list, struct slice key);

/* Takes the oldest key, which is valid until the next key_list_add. False if there is none. */
bool key_list_take(struct key_list *list, struct slice *key);

/* Leaves LIST all zero. */
void key_list_fini(struct key_list *list);

#endif
