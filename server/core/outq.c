/* server/core/outq.c: see outq.h; outq_slot.c has the slots.
 *
 * Several segments may lie in one block. The last of them owns the block, or the queue while the block is open:
 * segments are sent in order, so the others are gone by then.
 */
#include "server/core/outq.h"

#include <stdlib.h>

#include "base/progress.h"
#include "server/core/segment.h"
#include "slab/store.h"

/* The most segments that a worker keeps for later use. */
#define SEGMENTS_KEPT 4096u

/* The kernel's cost for one more piece of a send equals that of copying about this many bytes. */
#define JOINED_BELOW 512u

void
outq_source_init(struct outq_source *src, struct pool *pool, struct store *st)
{
	*src = (struct outq_source){.pool = pool, .store = st};
}

void
outq_source_fini(struct outq_source *src)
{
	while (src->free != NULL) {
		struct segment *next = src->free->next;

		free(src->free);
		src->free = next;
	}
	src->free_count = 0;
	ASSERT(!src->lent && src->slot_memory == 0);
	if (src->spare != NULL) {
		pool_count_used(src->pool, OUTQ_BLOCK);
		pool_release(src->pool, src->spare, OUTQ_BLOCK);
	}
	src->spare = NULL;
}

/* Frees BLOCK, which no queue needs any more, or makes it the spare one. */
static void
block_release(struct outq_source *src, char *block, size_t capacity)
{
	if (src->spare != NULL || capacity != OUTQ_BLOCK) {
		pool_release(src->pool, block, capacity);
		return;
	}
	src->spare = block;
	if (!src->lent)
		pool_count_free(src->pool, OUTQ_BLOCK);
	store_relaxed(&src->lent, false);
}

struct segment *
segment_new(struct outq_source *src, enum segment_kind kind)
{
	struct segment *seg = src->free;

	if (seg != NULL) {
		src->free = seg->next;
		src->free_count--;
		__builtin_prefetch(src->free, 1);
	} else if ((seg = malloc(sizeof(*seg))) == NULL) {
		return NULL;
	}
	*seg = (struct segment){.kind = kind};
	return seg;
}

void
segment_free_piece(struct segment *piece, struct outq_source *src)
{
	ASSERT(piece->counted && src->slot_memory >= piece->block_capacity);
	src->slot_memory -= piece->block_capacity;
	pool_release(src->pool, piece->block, piece->block_capacity);
	piece->block = NULL;
	piece->counted = false;
}

void
segment_free(struct segment *seg, struct outq_source *src)
{
	if (seg->kind == SEGMENT_PIN)
		store_unpin(src->store, seg->pin);
	else if (unlikely(seg->kind == SEGMENT_SLOT))
		outq_slot_empty(src, seg);
	if (seg->counted)
		segment_free_piece(seg, src);
	else if (seg->block != NULL)
		block_release(src, seg->block, seg->block_capacity);
	if (src->free_count == SEGMENTS_KEPT) {
		free(seg);
		return;
	}
	seg->next = src->free;
	src->free = seg;
	src->free_count++;
}

void
segment_append(struct outq *q, struct segment *seg)
{
	if (q->last == NULL)
		q->head = seg;
	else
		q->last->next = seg;
	q->last = seg;
	q->closed += seg->left;
}

void
outq_init(struct outq *q)
{
	*q = (struct outq){0};
}

void
outq_release_block(struct outq *q, struct outq_source *src)
{
	if (q->block != NULL)
		block_release(src, q->block, (size_t)(q->end - q->block));
	q->block = q->open = q->at = q->end = NULL;
}

bool
segment_from_open(struct outq *q, struct outq_source *src, bool whole)
{
	struct segment *seg;

	if (q->at == q->open && !whole)
		return true;
	if (q->at == q->block) {
		outq_release_block(q, src);
		return true;
	}
	if ((seg = segment_new(src, SEGMENT_BYTES)) == NULL) {
		q->broken = true;
		return false;
	}
	seg->ptr = q->open;
	seg->len = seg->left = (size_t)(q->at - q->open);
	if (whole) {
		seg->block = q->block;
		seg->block_capacity = (size_t)(q->end - q->block);
		q->block = q->at = q->end = NULL;
	}
	q->open = q->at;
	segment_append(q, seg);
	return true;
}

void
outq_clear(struct outq *q, struct outq_source *src)
{
	while (q->head != NULL) {
		struct segment *next = q->head->next;

		segment_free(q->head, src);
		q->head = next;
	}
	outq_release_block(q, src);
	*q = (struct outq){.broken = q->broken};
}

char *
outq_grow(struct outq *q, struct outq_source *src, size_t n)
{
	size_t capacity;
	char *block;

	ASSERT((size_t)(q->end - q->at) < n);
	if (q->block != NULL) {
		progress_add((size_t)(q->at - q->open));
		if (!segment_from_open(q, src, true))
			return NULL;
	}
	if (src->spare != NULL && n <= OUTQ_BLOCK)
		return outq_take_spare(q, src);
	block = pool_take(src->pool, n > OUTQ_BLOCK ? n : OUTQ_BLOCK, &capacity);
	if (block == NULL) {
		q->broken = true;
		return NULL;
	}
	q->block = q->open = q->at = block;
	q->end = block + capacity;
	return block;
}

void
outq_pin(struct outq *q, struct outq_source *src, struct store_pin *pin, size_t size)
{
	struct segment *seg = NULL;

	if (!segment_from_open(q, src, false) || (seg = segment_new(src, SEGMENT_PIN)) == NULL) {
		store_unpin(src->store, pin);
		q->broken = true;
		return;
	}
	seg->pin = pin;
	seg->left = size;
	(void)store_pin_next(src->store, pin, &seg->cursor, &seg->ptr, &seg->len);
	segment_append(q, seg);
}

size_t
outq_memory(const struct outq *q)
{
	size_t memory = (size_t)(q->end - q->block);

	for (const struct segment *seg = q->head; seg != NULL; seg = seg->next)
		memory += seg->block != NULL ? seg->block_capacity : 0;
	return memory;
}

static void
iov_set(struct iovec *iov, const char *ptr, size_t len)
{
	iov->iov_base = (void *)(uintptr_t)ptr;
	iov->iov_len = len;
}

/* Fills IOV with the pieces of SEG that are not sent, at most MAX; returns how many there are. */
static unsigned
segment_gather(const struct segment *seg, struct outq_source *src, struct iovec *iov, unsigned max)
{
	uint32_t cursor = seg->cursor;
	const char *ptr;
	unsigned n = 0;
	size_t len;

	if (seg->len > 0 && n < max)
		iov_set(&iov[n++], seg->ptr, seg->len);
	if (seg->kind != SEGMENT_PIN || seg->left == seg->len)
		return n;
	while (n < max && store_pin_next(src->store, seg->pin, &cursor, &ptr, &len))
		iov_set(&iov[n++], ptr, len);
	return n;
}

unsigned
outq_gather(const struct outq *q, struct outq_source *src, struct iovec *iov, unsigned max)
{
	unsigned n = 0;

	for (const struct segment *seg = q->head; seg != NULL && n < max; seg = seg->next) {
		if (unlikely(seg->kind == SEGMENT_SLOT))
			return n;
		n += segment_gather(seg, src, iov + n, max - n);
	}
	if (q->at > q->open && n < max)
		iov_set(&iov[n++], q->open, (size_t)(q->at - q->open));
	return n;
}

static bool
is_worth_joining(const struct outq *q)
{
	unsigned n = 0;

	if (outq_bytes(q) == 0 || outq_bytes(q) > OUTQ_BLOCK)
		return false;
	for (const struct segment *seg = q->head; seg != NULL; seg = seg->next, n++)
		if (seg->kind != SEGMENT_BYTES)
			return false;
	return n > 2 && outq_bytes(q) / n < JOINED_BELOW;
}

void
outq_join(struct outq *q, struct outq_source *src)
{
	size_t capacity;
	char *block, *at;

	if (!is_worth_joining(q) ||
	    (block = at = pool_take(src->pool, outq_bytes(q), &capacity)) == NULL)
		return;
	for (struct segment *seg = q->head, *next; seg != NULL; seg = next) {
		next = seg->next;
		if (seg->len > 0)
			at = mempcpy(at, seg->ptr, seg->len);
		segment_free(seg, src);
	}
	if (q->at > q->open)
		at = mempcpy(at, q->open, (size_t)(q->at - q->open));
	outq_release_block(q, src);
	q->head = q->last = NULL;
	q->closed = 0;
	q->block = q->open = block;
	q->at = at;
	q->end = block + capacity;
}

/* Takes N bytes, which the kernel has, off the front of SEG, which has more of them. */
static void
segment_advance(struct segment *seg, struct outq_source *src, size_t n)
{
	ASSERT(n < seg->left);
	seg->left -= n;
	while (n >= seg->len && seg->left > 0) {
		n -= seg->len;
		if (!store_pin_next(src->store, seg->pin, &seg->cursor, &seg->ptr, &seg->len))
			panic("a pinned value is shorter than it said");
	}
	seg->ptr += n;
	seg->len -= n;
}

void
outq_sent_segments(struct outq *q, struct outq_source *src, size_t n)
{
	while (q->head != NULL) {
		struct segment *seg = q->head;
		size_t take = n < seg->left ? n : seg->left;

		if (unlikely(seg->kind == SEGMENT_SLOT)) {
			ASSERT(n == 0);
			return;
		}
		q->closed -= take;
		n -= take;
		if (take < seg->left) {
			segment_advance(seg, src, take);
			return;
		}
		q->head = seg->next;
		if (q->head == NULL)
			q->last = NULL;
		segment_free(seg, src);
	}
	ASSERT((size_t)(q->at - q->open) >= n);
	if (n > 0) /* OPEN is NULL without a block */
		q->open += n;
	if (q->open == q->at && q->block != NULL)
		outq_release_block(q, src);
}

bool
outq_front_ready(const struct outq *q)
{
	size_t ready = 0;

	for (const struct segment *seg = q->head; seg != NULL && ready < OUTQ_SEND_MIN;
	     seg = seg->next) {
		if (seg->kind == SEGMENT_SLOT)
			return ready > 0 && !seg->delays;
		ready += seg->left;
	}
	return ready > 0 || q->at > q->open;
}

bool
outq_end_group(struct outq *q, struct outq_source *src)
{
	if (!segment_from_open(q, src, false))
		return false;
	if (q->last != NULL)
		q->last->ends_group = true;
	return true;
}

char *
outq_take(struct outq *q, struct outq_source *src, char *p, size_t n)
{
	struct iovec iov[16];

	while (n > 0) {
		unsigned pieces = outq_gather(q, src, iov, 16);
		size_t taken = 0;

		for (unsigned i = 0; i < pieces && taken < n; i++) {
			size_t part = iov[i].iov_len < n - taken ? iov[i].iov_len : n - taken;

			memcpy(p, iov[i].iov_base, part);
			p += part;
			taken += part;
		}
		ASSERT(taken > 0);
		outq_sent(q, src, taken);
		n -= taken;
	}
	return p;
}
