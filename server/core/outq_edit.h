/* server/core/outq_edit.h: takes back and rearranges the end of an output queue (outq.h).
 *
 * A mark is valid while nothing is sent, and only bytes are appended: no pins and no slots. If memory
 * is out, the queue is broken. The worker that owns the queue calls all functions.
 */
#ifndef SERVER_CORE_OUTQ_EDIT_H
#define SERVER_CORE_OUTQ_EDIT_H

#include "server/core/outq.h"

/* The place OFFSET bytes behind the segment AFTER, or behind the start if that is NULL. */
struct outq_mark {
	struct segment *after;
	size_t offset;
};

static inline struct outq_mark
outq_mark(const struct outq *q)
{
	return (struct outq_mark){q->last, (size_t)(q->at - q->open)};
}

/* Drops all that follows MARK, which is not valid afterwards. */
void outq_truncate(struct outq *q, struct outq_source *src, struct outq_mark mark);

/* Moves the few bytes that follow FROM to the earlier place TO. Neither is valid afterwards. */
void outq_move_back(
    struct outq *q, struct outq_source *src, struct outq_mark from, struct outq_mark to);

#endif
