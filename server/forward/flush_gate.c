/* server/forward/flush_gate.c: see flush_gate.h. */
#include "server/forward/flush_gate.h"

#include <assert.h>
#include <stdlib.h>

#include "base/assert.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"

#define POLL_MS      1u
#define SLICE_FRAMES 16u

/* ---------------------------------------------------------------- gates */

static_assert(offsetof(struct flush_gate, alarm) == 0, "a gate begins with its alarm");

static void
poll_later(struct flush_gate *gate)
{
	alarm_set(gate->worker, &gate->alarm, worker_clock_ms(gate->worker) + POLL_MS);
}

static void
on_alarm(struct alarm *alarm)
{
	struct flush_gate *gate = (struct flush_gate *)alarm;

	if (flush_gate_enter(gate->worker, gate, gate->resume))
		gate->resume(gate);
}

bool
flush_gate_enter(struct worker *w, struct flush_gate *gate, void (*resume)(struct flush_gate *gate))
{
	struct cluster *cl = w->cluster->cluster;

	ASSERT(worker_is_own(w) && (gate->worker == NULL || gate->worker == w));
	gate->worker = w;
	gate->resume = resume;
	gate->alarm.ring = on_alarm;
	alarm_cancel(w, &gate->alarm);
	grant_barrier_begin(cl, &gate->barrier);
	if (grant_barrier_has_passed(cl, &gate->barrier))
		return true;
	poll_later(gate);
	return false;
}

void
flush_gate_leave(struct flush_gate *gate)
{
	if (gate->worker == NULL)
		return;
	alarm_cancel(gate->worker, &gate->alarm);
	grant_barrier_end(gate->worker->cluster->cluster, &gate->barrier);
	gate->worker = NULL;
}

/* ---------------------------------------------------------------- frames that wait */

struct waiting_frame {
	STAILQ_ENTRY(waiting_frame) entry;
	struct link *link; /* NULL = it went down */
	flush_handler *handle;
	struct frame frame;
	char body[];
};

static struct waiting_frame *
dequeue(struct flush_queue *q)
{
	struct waiting_frame *first = STAILQ_FIRST(&q->frames);

	STAILQ_REMOVE_HEAD(&q->frames, entry);
	q->bytes -= sizeof(*first) + first->frame.body.len;
	return first;
}

static void
handle_waiting(struct flush_gate *gate)
{
	struct flush_queue *q = (struct flush_queue *)gate;

	for (unsigned i = 0; i < SLICE_FRAMES && !STAILQ_EMPTY(&q->frames); i++) {
		struct waiting_frame *first = dequeue(q);

		if (first->link != NULL)
			first->handle(first->link, &first->frame);
		free(first);
	}
	(STAILQ_EMPTY(&q->frames) ? flush_gate_leave : poll_later)(gate);
}

static bool
enqueue(struct flush_queue *q, struct link *l, const struct frame *frame, flush_handler *handle)
{
	const size_t size = sizeof(struct waiting_frame) + frame->body.len;
	struct waiting_frame *last = q->bytes + size <= LINK_UNSENT_MAX ? malloc(size) : NULL;

	if (last == NULL)
		return false;
	*last = (struct waiting_frame){.link = l, .handle = handle, .frame = *frame};
	bytes_copy(last->body, frame->body.ptr, frame->body.len);
	last->frame.body.ptr = last->body;
	STAILQ_INSERT_TAIL(&q->frames, last, entry);
	q->bytes += size;
	return true;
}

void
flush_gate_pass(struct link *l, const struct frame *frame, bool removes, flush_handler *handle)
{
	struct worker *w = link_worker(l);
	struct flush_queue *q = &w->cluster->forward->flushes;

	if (STAILQ_EMPTY(&q->frames) &&
	    (!removes || flush_gate_enter(w, &q->gate, handle_waiting))) {
		handle(l, frame);
		flush_gate_leave(&q->gate);
	} else if (!enqueue(q, l, frame, handle)) {
		link_break(l, "no memory for a flush that waits for cached copies");
	}
}

void
forward_link_down(struct link *l)
{
	struct waiting_frame *waiting;

	STAILQ_FOREACH(waiting, &link_worker(l)->cluster->forward->flushes.frames, entry)
		if (waiting->link == l)
			waiting->link = NULL;
}

void
flush_gate_free(struct worker *w)
{
	struct flush_queue *q = &w->cluster->forward->flushes;

	while (!STAILQ_EMPTY(&q->frames))
		free(dequeue(q));
	flush_gate_leave(&q->gate);
}
