/* server/link/output.c: writes frames into the output of links, and sends it at the end of the worker's turn.
 *
 * A link on which a frame was written, or that is to end, is dirty: it stands in a list that links_flush works off.
 * So a link never ends while a function further up in the same turn still holds it.
 */
#include <string.h>

#include "server/link/impl.h"

size_t
link_unsent(const struct link *l)
{
	return l->conn == NULL ? 0 : outq_bytes(&l->conn->out);
}

static void
mark_dirty(struct link *l)
{
	if (l->dirty)
		return;
	l->dirty = true;
	TAILQ_INSERT_TAIL(&l->worker->cluster->links->dirty, l, flush);
}

void
link_break(struct link *l, const char *why)
{
	ASSERT(worker_is_own(l->worker));
	if (l->conn == NULL || l->broken != NULL)
		return;
	l->broken = why;
	/* Writes are held from now on, although the socket is closed only at the end of the turn. */
	l->lost = link_now(l->worker);
	mark_dirty(l);
}

/* ---------------------------------------------------------------- frames */

char *
link_frame(struct link *l, size_t body_max)
{
	struct worker *w = l->worker;

	ASSERT(worker_is_own(w) && body_max <= FRAME_BODY_MAX);
	l->frame = NULL;
	if (unlikely(!link_up(l) || link_unsent(l) + body_max > LINK_UNSENT_MAX))
		return NULL;
	l->frame = outq_reserve(&l->conn->out, &w->source, FRAME_HEAD + body_max);
	if (unlikely(l->frame == NULL)) {
		link_break(l, "out of memory for the output buffer");
		return NULL;
	}
	return l->frame + FRAME_HEAD;
}

void
link_frame_end(struct link *l, enum frame_type type, uint8_t flags, uint64_t id, const char *end)
{
	link_frame_end_credit(l, type, flags, id, 0, end);
}

void
link_frame_end_credit(struct link *l, enum frame_type type, uint8_t flags, uint64_t id,
    uint16_t credit, const char *end)
{
	const struct frame frame = {
	    .id = id,
	    .epoch = topology_epoch(l->worker->cluster->topology),
	    .credit = credit,
	    .type = (uint8_t)type,
	    .flags = flags,
	};
	size_t body;

	ASSERT(l->frame != NULL && end >= l->frame + FRAME_HEAD);
	body = (size_t)(end - l->frame) - FRAME_HEAD;
	frame_seal(&l->out, l->frame, &frame, body);
	outq_commit(&l->conn->out, l->frame + FRAME_HEAD + body);
	l->frame = NULL;
	l->written += FRAME_HEAD + body;
	mark_dirty(l);
}

bool
link_write(struct link *l, enum frame_type type, uint8_t flags, uint64_t id, struct slice body)
{
	char *p = link_frame(l, body.len);

	if (p != NULL)
		link_frame_end(l, type, flags, id, mempcpy(p, body.ptr, body.len));
	return p != NULL;
}

/* ---------------------------------------------------------------- the end of a turn */

void
links_flush(struct worker *w)
{
	struct link_set *set = w->cluster->links;
	struct link *l;

	ASSERT(worker_is_own(w));
	while ((l = TAILQ_FIRST(&set->dirty)) != NULL) {
		struct conn *c = l->conn;

		ASSERT(l->dirty);
		TAILQ_REMOVE(&set->dirty, l, flush);
		l->dirty = false;
		if (c == NULL)
			continue;
		if (unlikely(l->broken != NULL)) {
			conn_close(c, CONN_ERROR);
			w->driver->close(c);
			continue;
		}
		w->driver->serve(c);
	}
}
