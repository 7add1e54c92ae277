/* ringctl/replay/doubts.c: see doubts.h. */
#include "ringctl/replay/doubts.h"

#include "ringctl/replay/expiries.h"
#include "ringctl/ringctl.h"

#define CAPACITY_MIN 64u

static size_t
size_of(const struct doubt *doubt)
{
	return sizeof(*doubt) + doubt->key.len + strlen(doubt->why) + 4 * sizeof(void *);
}

static void
doubt_free(struct doubt *doubt)
{
	if (doubt != NULL)
		free(doubt->why);
	free(doubt);
}

void
doubts_fini(struct doubts *d)
{
	for (size_t i = 0; i < d->capacity; i++)
		doubt_free(d->slots[i]);
	free(d->slots);
	*d = (struct doubts){0};
}

/* Returns the slot of the key, or the free slot that it would take. */
static size_t
place_of(const struct doubts *d, uint64_t hash, unsigned db, struct slice key)
{
	size_t i = (size_t)hash & (d->capacity - 1);

	while (d->slots[i] != NULL &&
	    (d->slots[i]->hash != hash || d->slots[i]->db != db ||
		!slice_equal(d->slots[i]->key, key)))
		i = (i + 1) & (d->capacity - 1);
	return i;
}

static void
insert(struct doubts *d, struct doubt *doubt)
{
	d->slots[place_of(d, doubt->hash, doubt->db, doubt->key)] = doubt;
}

static void
rebuild(struct doubts *d, size_t capacity)
{
	struct doubt **old = d->slots;
	const size_t old_capacity = d->capacity;

	d->slots = allocated(calloc(capacity, sizeof(void *)));
	d->capacity = capacity;
	for (size_t i = 0; i < old_capacity; i++)
		if (old[i] != NULL)
			insert(d, old[i]);
	free(old);
}

struct doubt *
doubts_find(const struct doubts *d, unsigned db, struct slice key)
{
	return d->count > 0 ? d->slots[place_of(d, key_hash(db, key), db, key)] : NULL;
}

struct doubt *
doubts_add(struct doubts *d, unsigned db, struct slice key, const char *why)
{
	struct doubt *doubt = doubts_find(d, db, key);

	if (doubt != NULL)
		return doubt;
	if (d->bytes > DOUBTS_BYTES_MAX) {
		d->has_overflowed = true;
		return NULL;
	}
	if (2 * d->count >= d->capacity)
		rebuild(d, d->capacity > 0 ? 2 * d->capacity : CAPACITY_MIN);
	doubt = allocated(malloc(sizeof(*doubt) + key.len));
	*doubt = (struct doubt){.hash = key_hash(db, key),
	    .refused_ms = monotonic_ms(),
	    .db = db,
	    .key = slice_of((char *)(doubt + 1), key.len),
	    .why = allocated(strdup(why))};
	bytes_copy((char *)(doubt + 1), key.ptr, key.len);
	d->count++;
	d->bytes += size_of(doubt);
	insert(d, doubt);
	return doubt;
}

static void
drop(struct doubts *d, size_t i)
{
	d->count--;
	d->bytes -= size_of(d->slots[i]);
	doubt_free(d->slots[i]);
	d->slots[i] = NULL;
}

void
doubts_remove(struct doubts *d, unsigned db, struct slice key)
{
	size_t i;

	if (d->count == 0 || d->slots[i = place_of(d, key_hash(db, key), db, key)] == NULL)
		return;
	drop(d, i);
	/* The rest of the run may have probed past this slot. */
	while (d->slots[i = (i + 1) & (d->capacity - 1)] != NULL) {
		struct doubt *moved = d->slots[i];

		d->slots[i] = NULL;
		insert(d, moved);
	}
	if (d->capacity > CAPACITY_MIN && d->count < d->capacity / 16)
		rebuild(d, d->capacity / 2);
}

void
doubts_remove_if(
    struct doubts *d, bool (*goes)(void *context, const struct doubt *doubt), void *context)
{
	if (d->count == 0)
		return;
	for (size_t i = 0; i < d->capacity; i++)
		if (d->slots[i] != NULL && goes(context, d->slots[i]))
			drop(d, i);
	rebuild(d, d->capacity);
}
