/* slab/strings/string_grow.c: lets a linked string that nobody has pinned grow at its end.
 *
 * A string first uses the rest of its chunk, or of its last piece. Beyond that, a string in one chunk
 * must be copied; an append leaves spare room, so that happens ever more rarely. A string in
 * pieces gets a new last piece and any further ones. They are allocated and zeroed without the lock,
 * under a head of their own, which afterwards takes the former last piece away.
 *
 * Readers without a lock see the new length through the stripe's sequence, as they do a new value.
 */
#include "slab/strings/string_grow.h"

#include "slab/index.h"
#include "slab/large.h"
#include "slab/pending.h"
#include "slab/queue.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/strings/seek.h"
#include "slab/thread.h"

#define WRITTEN_MAX ((size_t)1 << 20) /* bytes, with the stripe locked */

static const char zeros[4096];

enum store_result
pending_write_zeros(struct store *st, struct store_pending *to, size_t n)
{
	enum store_result result = STORE_OK;

	for (size_t part; n > 0 && result == STORE_OK; n -= part) {
		part = n < sizeof(zeros) ? n : sizeof(zeros);
		result = store_pending_write(st, to, zeros, part);
	}
	return result;
}

/* ---------------------------------------------------------------- finding room */

static uint32_t
last_piece(const struct store_entry *entry)
{
	return seek_piece(entry->store, entry->view.item, entry->view.size - 1);
}

/* The bytes that the string can add without another chunk, and without another layout. */
static uint32_t
spare_bytes(const struct store_entry *entry)
{
	const struct store *st = entry->store;
	const struct item *it = entry->view.item;
	uint32_t spare, most, last;

	if (item_is_large(it)) {
		last = last_piece(entry);
		return st->classes[ref_class(st, last)].chunk_size - PIECE_HEADER -
		    piece_at(st, last)->used;
	}
	spare = st->classes[item_class(st, it)].chunk_size - item_head_size(it);
	most = (vlen_pinnable(it->vlen) ? VLEN_LARGE - 1 : PIN_MIN) - it->vlen;
	return spare < most ? spare : most;
}

/* Makes the pieces of a string with HEAD, from the one that has the byte at OFFSET on. */
static enum store_result
make_pieces(struct store *st, const struct store_key *key, const struct store_head *head,
    uint32_t offset, struct store_pending *room)
{
	enum store_result result = store_alloc(st, room, key, head);

	if (result != STORE_OK)
		return result;
	if (!item_is_large(item_at(st, room->ref)))
		return STORE_NOT_STORED;
	room->written = offset - offset % piece_capacity(st);
	room->size += room->size / SPARE_PART;
	return pending_write_zeros(st, room, head->size - room->written);
}

static __attribute__((noinline)) enum store_result
take_pieces(struct store_entry *entry, const struct store_head *head, struct store_pending *room)
{
	const struct store_entry before = *entry;
	struct store *st = entry->store;
	enum store_result result;

	store_leave(entry);
	thread_protected = before.view.ref;
	result = make_pieces(st, before.key, head, before.view.size - 1, room);
	thread_protected = 0;
	store_enter_from(st, before.key, entry, before.origin);
	if (!store_entry_has_string(entry) || entry->view.size != before.view.size)
		return STORE_EXISTS;
	if (result == STORE_OK &&
	    (!store_entry_may_patch(entry) || !item_is_large(entry->view.item) ||
		ref_slot(st, entry->view.ref) != ref_slot(st, room->ref)))
		return STORE_NOT_STORED;
	return result;
}

enum store_result
string_room_take(struct store_entry *entry, size_t size, struct store_pending *room)
{
	const struct store_head head = {.flags = entry->view.flags, .size = size};

	room->ref = 0;
	ASSERT(store_entry_has_string(entry) && size >= entry->view.size);
	if (!store_entry_may_patch(entry))
		return STORE_NOT_STORED;
	if (item_is_too_large(entry->store, entry->key, &head))
		return STORE_TOO_LARGE;
	if (size - entry->view.size <= spare_bytes(entry))
		return STORE_OK;
	return item_is_large(entry->view.item) ? take_pieces(entry, &head, room) : STORE_NOT_STORED;
}

void
string_room_release(struct store *st, struct store_pending *room)
{
	if (room->ref == 0)
		return;
	pieces_unhold(st, room);
	item_release_later(st, room->ref);
	room->ref = 0;
}

/* ---------------------------------------------------------------- growing */

static void
clear_spare_bytes(const struct store_entry *entry, uint32_t n)
{
	struct item *it = entry->view.item;
	char *to;

	if (item_is_large(it)) {
		struct piece *last = piece_at(entry->store, last_piece(entry));

		to = last->data + last->used;
		store_relaxed(&last->used, last->used + n);
	} else {
		to = item_value(it) + it->vlen;
	}
	for (uint32_t part; n > 0; n -= part, to += part) {
		part = n < sizeof(zeros) ? n : (uint32_t)sizeof(zeros);
		chunk_write(to, zeros, part);
	}
}

/* Like an item that is overwritten, this one keeps its place in the queue and gets one more hit. */
static void
resize(struct store_entry *entry, uint32_t size)
{
	struct store *st = entry->store;
	struct item *it = entry->view.item;
	const uint32_t id = queue_class_id(st, it), growth = size - entry->view.size;
	const unsigned hits = load_relaxed(&it->heat) & HEAT_COUNT;

	if (!item_is_large(it))
		store_relaxed(&it->vlen, (uint16_t)size);
	if (vlen_pinnable(it->vlen))
		store_relaxed(&item_aux(it)->size, size);
	store_relaxed(&it->heat, (uint8_t)(hits < HITS_MAX ? hits + 1 : hits));
	store_relaxed(&it->atime, (uint16_t)load_relaxed(&st->now));
	entry->view.size = size;
	thread_count_growth(st, id, item_is_copy(it), growth);
	thread_count_set(st, id, growth);
	sampled_put(st, entry->key->hash, it);
}

void
string_room_use(struct store_entry *entry, size_t size, struct store_pending *room)
{
	ASSERT(store_entry_may_patch(entry) && (room->ref == 0 || room->written == size));
	stripe_change(entry->view.stripe);
	if (room->ref != 0)
		pieces_swap_last(entry->store, entry->view.ref, room);
	else
		clear_spare_bytes(entry, (uint32_t)size - entry->view.size);
	resize(entry, (uint32_t)size);
}

enum store_result
string_grow(struct store_entry *entry, size_t size)
{
	struct store_pending room;
	const enum store_result result = string_room_take(entry, size, &room);

	if (result == STORE_OK)
		string_room_use(entry, size, &room);
	string_room_release(entry->store, &room);
	return result;
}

/* ---------------------------------------------------------------- writing */

/* A copy has no room for a version that a client chose, so later edits can go to replicas as patches. */
bool
string_may_write(const struct store_entry *entry, size_t n)
{
	return store_entry_may_patch(entry) && n <= WRITTEN_MAX &&
	    !(item_ext_kind(entry->view.item) & EXT_SEQNO);
}

void
string_written(struct store_entry *entry, uint8_t marks)
{
	const uint8_t both = STORE_STALE | STORE_WON;

	if (unlikely((entry->view.marks ^ marks) & both)) {
		item_life_change(entry->view.item, life_marks(both), life_marks(marks));
		entry->view.marks = (uint8_t)((entry->view.marks & ~both) | (marks & both));
	}
	store_entry_patched(entry);
}
