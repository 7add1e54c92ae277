/* server/core/outq_slot.c: slots: the places of replies that other nodes send later, see outq.h.
 *
 * The segment of a slot is its first piece; further ones are in a list of the slot's own. Each piece has a block of its
 * own, except a first piece that fits into the segment.
 * A slot that is closed becomes a segment of bytes, possibly of none, and its list follows it in the queue.
 */
#include "server/core/outq.h"
#include "server/core/segment.h"
#include "slab/store.h"

struct segment *
outq_slot(struct outq *q, struct outq_source *src, size_t weight)
{
	struct segment *slot;

	if (!segment_from_open(q, src, false) || (slot = segment_new(src, SEGMENT_SLOT)) == NULL) {
		q->broken = true;
		return NULL;
	}
	slot->left = weight;
	slot->delays = true;
	segment_append(q, slot);
	return slot;
}

/* Gives PIECE, which has none, a block for N bytes. False where memory is out. */
static bool
piece_begin(struct segment *piece, struct outq_source *src, size_t n)
{
	ASSERT(piece->block == NULL && piece->len == 0);
	piece->block = pool_take(src->pool, n, &piece->block_capacity);
	piece->ptr = piece->block;
	if (piece->block == NULL)
		return false;
	piece->counted = true;
	src->slot_memory += piece->block_capacity;
	return true;
}

/* Returns a piece of SLOT, its last, whose block has N free bytes; NULL where memory is out. */
static struct segment *
slot_reserve(struct segment *slot, struct outq_source *src, size_t n)
{
	struct segment *last = slot->more != NULL ? slot->more_last : slot, *piece;

	if (last->block == NULL && last->len == 0)
		return piece_begin(last, src, n) ? last : NULL;
	if (last->block != NULL && last->block_capacity - last->len >= n)
		return last;
	if ((piece = segment_new(src, SEGMENT_BYTES)) == NULL)
		return NULL;
	if (!piece_begin(piece, src, n)) {
		segment_free(piece, src);
		return NULL;
	}
	if (slot->more == NULL)
		slot->more = piece;
	else
		last->next = piece;
	slot->more_last = piece;
	return piece;
}

bool
outq_fill(struct outq *q, struct outq_source *src, struct segment *slot, const char *data, size_t n)
{
	struct segment *piece;

	ASSERT(slot->kind == SEGMENT_SLOT);
	if (n == 0 || slot->discards)
		return true;
	if (slot->len == 0 && n <= sizeof(slot->few)) {
		slot->ptr = memcpy(slot->few, data, n);
		slot->len = n;
		return true;
	}
	if ((piece = slot_reserve(slot, src, n)) == NULL) {
		q->broken = true;
		return false;
	}
	memcpy(piece->block + piece->len, data, n);
	piece->len += n;
	return true;
}

size_t
outq_slot_held(const struct segment *slot)
{
	size_t held = slot->len;

	ASSERT(slot->kind == SEGMENT_SLOT);
	for (const struct segment *piece = slot->more; piece != NULL; piece = piece->next)
		held += piece->len;
	return held;
}

void
outq_slot_empty(struct outq_source *src, struct segment *slot)
{
	ASSERT(slot->kind == SEGMENT_SLOT);
	while (slot->more != NULL) {
		struct segment *next = slot->more->next;

		segment_free(slot->more, src);
		slot->more = next;
	}
	if (slot->counted)
		segment_free_piece(slot, src);
	slot->ptr = NULL;
	slot->len = 0;
}

void
outq_slot_weigh(struct outq *q, struct segment *slot, size_t weight)
{
	ASSERT(slot->kind == SEGMENT_SLOT && q->closed >= slot->left);
	q->closed += weight - slot->left;
	slot->left = weight;
}

void
outq_slot_block(struct outq *q, struct segment *slot, bool blocked)
{
	ASSERT(slot->kind == SEGMENT_SLOT);
	if (slot->blocked == blocked)
		return;
	slot->blocked = blocked;
	ASSERT(blocked ? q->blocked < UINT16_MAX : q->blocked > 0);
	q->blocked = (uint16_t)(blocked ? q->blocked + 1 : q->blocked - 1);
}

struct segment *
outq_slot_first_blocked(const struct outq *q, size_t within)
{
	struct segment *seg = q->head;

	for (size_t before = 0; seg != NULL && before <= within; seg = seg->next) {
		if (seg->kind == SEGMENT_SLOT)
			return seg->blocked ? seg : NULL;
		before += seg->left;
	}
	return NULL;
}

/* Makes segments of bytes of SLOT and its pieces, all in their place in Q. */
static void
slot_to_bytes(struct outq *q, struct segment *slot)
{
	struct segment *last = slot->more != NULL ? slot->more_last : slot;
	bool ends_group = slot->ends_group;

	outq_slot_block(q, slot, false);
	outq_slot_weigh(q, slot, slot->len);
	slot->kind = SEGMENT_BYTES;
	if (last != slot) {
		last->next = slot->next;
		slot->next = slot->more;
		if (q->last == slot)
			q->last = last;
	}
	for (struct segment *piece = slot->more; piece != NULL; piece = piece->next) {
		piece->left = piece->len;
		q->closed += piece->left;
		if (piece == last)
			break;
	}
	slot->ends_group = false;
	last->ends_group = ends_group;
	slot->more = slot->more_last = NULL;
}

/* Makes NEXT a slot of WEIGHT like SLOT, and puts it behind LAST, the last piece of SLOT. */
static void
slot_insert(struct outq *q, const struct segment *slot, size_t weight, struct segment *last,
    struct segment *next)
{
	next->left = weight;
	next->discards = slot->discards;
	next->delays = slot->delays;
	next->ends_group = last->ends_group;
	last->ends_group = false;
	next->next = last->next;
	last->next = next;
	if (q->last == last)
		q->last = next;
	q->closed += next->left;
}

struct segment *
outq_slot_release(struct outq *q, struct outq_source *src, struct segment *slot)
{
	struct segment *next = segment_new(src, SEGMENT_SLOT), *last;
	size_t weight = slot->left;

	ASSERT(slot->kind == SEGMENT_SLOT);
	if (next == NULL) {
		q->broken = true;
		return NULL;
	}
	last = slot->more != NULL ? slot->more_last : slot;
	slot->delays = false;
	slot_to_bytes(q, slot);
	slot_insert(q, slot, weight, last, next);
	return next;
}

struct segment *
outq_slot_split(struct outq *q, struct outq_source *src, struct segment *slot)
{
	struct segment *next = segment_new(src, SEGMENT_SLOT);

	ASSERT(slot->kind == SEGMENT_SLOT && slot->len == 0);
	if (next == NULL) {
		q->broken = true;
		return NULL;
	}
	slot_insert(q, slot, slot->left, slot, next);
	return next;
}

void
outq_slot_close(struct outq *q, struct outq_source *src, struct segment *slot)
{
	ASSERT(slot->kind == SEGMENT_SLOT);
	slot_to_bytes(q, slot);
	if (q->head == slot)
		outq_sent(q, src,
		    0); /* frees it where it is empty: there is nothing to send that would */
}

/* The last slot owns the block, because it is freed last. */
void
outq_slots_close(struct outq *q, struct outq_source *src, const struct outq_share *shares,
    unsigned n, const char *data)
{
	const struct outq_share *last = &shares[n - 1];
	const char *copy = "";
	size_t at = 0;

	if (last->end > 0) {
		if (!piece_begin(last->slot, src, last->end)) {
			q->broken = true;
			return;
		}
		copy = memcpy(last->slot->block, data, last->end);
	}
	for (const struct outq_share *share = shares; share <= last; at = share++->end) {
		struct segment *slot = share->slot;

		ASSERT(slot->len == 0 && !slot->blocked);
		__builtin_prefetch(slot->next); /* the queue is about to be sent */
		slot->ptr = copy + at;
		slot->len = slot->discards ? 0 : share->end - at;
		outq_slot_weigh(q, slot, slot->len);
		slot->kind = SEGMENT_BYTES;
	}
	if (q->head == shares->slot)
		outq_sent(q, src, 0);
}

void
outq_slot_flush_now(struct segment *slot)
{
	ASSERT(slot->kind == SEGMENT_SLOT);
	slot->delays = false;
}

/* Drops the bytes of SEG. An open slot stays, and ignores what it is filled with. */
static void
segment_drop(struct outq *q, struct outq_source *src, struct segment *seg)
{
	if (seg->kind == SEGMENT_SLOT) {
		outq_slot_empty(src, seg);
		seg->discards = true;
		return;
	}
	if (seg->kind == SEGMENT_PIN) {
		store_unpin(src->store, seg->pin);
		seg->pin = NULL;
		seg->kind = SEGMENT_BYTES;
	}
	q->closed -= seg->left;
	seg->left = seg->len = 0;
}

bool
outq_cut_group(struct outq *q, struct outq_source *src, struct segment *slot)
{
	struct segment *seg = slot;

	ASSERT(slot->kind == SEGMENT_SLOT);
	while (!seg->ends_group) {
		seg = seg->next;
		if (seg == NULL) {
			q->at = q->open;
			return false;
		}
		segment_drop(q, src, seg);
	}
	return true;
}

void
outq_cut(struct outq *q, struct outq_source *src, struct segment *slot)
{
	ASSERT(slot->kind == SEGMENT_SLOT);
	for (struct segment *seg = slot->next; seg != NULL; seg = seg->next)
		segment_drop(q, src, seg);
	q->at = q->open;
}

bool
outq_slot_discards(const struct segment *slot)
{
	return slot->discards;
}
