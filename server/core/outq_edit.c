/* server/core/outq_edit.c: see outq_edit.h.
 *
 * A mark lies in the open block, or in the segment that this block has become. That segment and all
 * later ones own their blocks.
 */
#include "server/core/outq_edit.h"

#include "base/buffer.h"
#include "server/core/segment.h"

#define MOVED_IN_PLACE 128u

/* NULL if MARK is in the open block. */
static struct segment *
segment_at(const struct outq *q, struct outq_mark mark)
{
	return mark.after != NULL ? mark.after->next : q->head;
}

/* Ends Q at MARK, which is in SEG. Returns the segments that followed SEG; they still count in Q. */
static struct segment *
cut(struct outq *q, struct segment *seg, struct outq_mark mark)
{
	struct segment *rest = seg->next;

	ASSERT(seg->kind == SEGMENT_BYTES && mark.offset <= seg->len);
	q->closed -= seg->len - mark.offset;
	seg->len = seg->left = mark.offset;
	seg->next = NULL;
	q->last = seg;
	return rest;
}

void
outq_truncate(struct outq *q, struct outq_source *src, struct outq_mark mark)
{
	struct segment *seg = segment_at(q, mark), *next;

	if (seg == NULL) {
		q->at = q->open != NULL ? q->open + mark.offset : NULL;
		return;
	}
	for (seg = cut(q, seg, mark); seg != NULL; seg = next) {
		next = seg->next;
		q->closed -= seg->left;
		segment_free(seg, src);
	}
	outq_release_block(q, src);
}

static void
copy_from(const struct outq *q, struct outq_mark mark, struct buffer *to)
{
	for (const struct segment *seg = segment_at(q, mark); seg != NULL; seg = seg->next) {
		buffer_append(to, slice_of(seg->ptr + mark.offset, seg->len - mark.offset));
		mark.offset = 0;
	}
}

/* Q has no open block. Only the rest of the marked segment is copied. */
static void
insert(struct outq *q, struct outq_source *src, struct outq_mark mark, struct buffer *bytes)
{
	struct segment *seg = segment_at(q, mark), *last = q->last, *rest;

	buffer_append(bytes, slice_of(seg->ptr + mark.offset, seg->len - mark.offset));
	rest = cut(q, seg, mark);
	outq_append_slice(q, src, buffer_bytes(bytes));
	if (rest == NULL)
		return;
	(void)segment_from_open(q, src, true);
	q->last->next = rest;
	q->last = last;
}

void
outq_move_back(struct outq *q, struct outq_source *src, struct outq_mark from, struct outq_mark to)
{
	const size_t n = (size_t)(q->at - q->open) - from.offset;
	struct buffer moved = {0};
	char few[MOVED_IN_PLACE];

	if (q->broken || q->block == NULL)
		return;
	if (to.after == q->last && n <= sizeof(few)) {
		memcpy(few, q->open + from.offset, n);
		memmove(q->open + to.offset + n, q->open + to.offset, from.offset - to.offset);
		memcpy(q->open + to.offset, few, n);
		return;
	}
	if (!segment_from_open(q, src, true))
		return;
	copy_from(q, from, &moved);
	if (moved.len > 0) {
		outq_truncate(q, src, from);
		insert(q, src, to, &moved);
	}
	q->broken |= moved.failed;
	buffer_fini(&moved);
}
