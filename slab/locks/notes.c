/* slab/locks/notes.c: a hash table of queues, one queue for each key that has notes.
 *
 * The notes are the caller's memory, so adding one cannot fail. A table with few keys is a single
 * chain. It gets buckets when it grows, and frees them when it is empty.
 */
#include <stdlib.h>

#include "slab/locks/notes.h"

#define CHAIN_MAX 4u /* keys for each bucket, on average */

/* The low bits of a hash have chosen the stripe. */
static struct key_note **
chain_of(struct note_table *table, uint64_t hash)
{
	return table->mask == 0 ? &table->only : &table->buckets[(hash >> 32) & table->mask];
}

/* The pointer to the first note of HASH, or the NULL that ends its chain. */
static struct key_note **
place_of(struct note_table *table, uint64_t hash)
{
	struct key_note **place = chain_of(table, hash);

	while (*place != NULL && (*place)->hash != hash)
		place = &(*place)->chain;
	return place;
}

static void
move_chain(struct note_table *to, struct key_note *note)
{
	while (note != NULL) {
		struct key_note *rest = note->chain, **chain = chain_of(to, note->hash);

		note->chain = *chain;
		*chain = note;
		note = rest;
	}
}

/* If memory is out, the chains just get longer. */
static void
grow(struct note_table *table)
{
	struct note_table larger = {.mask = table->mask * 4 + 3, .count = table->count};

	larger.buckets = calloc((size_t)larger.mask + 1, sizeof(struct key_note *));
	if (larger.buckets == NULL)
		return;
	for (uint64_t i = 0; i <= table->mask; i++)
		move_chain(&larger, *chain_of(table, i << 32));
	if (table->mask > 0)
		free(table->buckets);
	*table = larger;
}

struct key_note *
notes_first(struct note_table *table, uint64_t hash)
{
	return *place_of(table, hash);
}

bool
notes_add(struct note_table *table, struct key_note *note)
{
	struct key_note **place = place_of(table, note->hash), *first = *place;

	note->chain = NULL;
	if (first != NULL) {
		note->next = first;
		note->prev = first->prev;
		first->prev->next = note;
		first->prev = note;
		return false;
	}
	*place = note->next = note->prev = note;
	if (++table->count / CHAIN_MAX > table->mask + 1)
		grow(table);
	return true;
}

void
notes_insert(struct note_table *table, struct key_note *note, struct key_note *next)
{
	struct key_note **place = place_of(table, note->hash);

	note->chain = next->chain;
	note->next = next;
	note->prev = next->prev;
	next->prev->next = note;
	next->prev = note;
	if (*place == next)
		*place = note;
}

struct key_note *
notes_remove(struct note_table *table, struct key_note *note)
{
	struct key_note **place = place_of(table, note->hash), *next = note->next;

	ASSERT(*place != NULL);
	note->prev->next = next;
	next->prev = note->prev;
	if (*place != note)
		return NULL;
	if (next != note) {
		next->chain = note->chain;
		return *place = next;
	}
	*place = note->chain;
	if (--table->count == 0 && table->mask > 0) {
		free(table->buckets);
		*table = (struct note_table){0};
	}
	return NULL;
}
