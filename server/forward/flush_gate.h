/* server/forward/flush_gate.h: invalidates this node's cached copies before a flush takes effect.
 *
 * Every step that removes items runs inside a barrier (server/grant/grant.h). A node takes a barrier
 * for each frame by itself, not from the first round to the second, so a coordinator that dies
 * leaves nothing behind. Without outstanding read leases no step waits.
 *
 * A waiting frame is overtaken by other traffic on its link. That is safe: a node with read leases
 * has keys, so no client gets OK for the flush before this node has replied.
 */
#ifndef SERVER_FORWARD_FLUSH_GATE_H
#define SERVER_FORWARD_FLUSH_GATE_H

#include "server/core/alarm.h"
#include "server/grant/grant.h"

/* Zeroed, it is not entered. It must not move while it is entered. */
struct flush_gate {
	struct alarm alarm;
	struct worker *worker;
	struct grant_barrier barrier;
	void (*resume)(struct flush_gate *gate);
};

/* Returns whether W may flush, until flush_gate_leave. If not, RESUME is called when it may, which
 * takes at most one read lease. A gate may be entered again without leaving it. */
bool flush_gate_enter(
    struct worker *w, struct flush_gate *gate, void (*resume)(struct flush_gate *gate));

/* Harmless if GATE is not entered. */
void flush_gate_leave(struct flush_gate *gate);

/* The flush frames that wait in one worker. The gate is entered while there are any. */
struct flush_queue {
	struct flush_gate gate;
	STAILQ_HEAD(, waiting_frame) frames;
	size_t bytes;
};

/* Applies a valid flush frame, and replies. */
typedef void flush_handler(struct link *l, const struct frame *frame);

/* Calls HANDLE for FRAME, now or when the copies are invalidated. REMOVES: it can remove items.
 * The flush frames of a worker keep their order, and are lost with their link. */
void flush_gate_pass(
    struct link *l, const struct frame *frame, bool removes, flush_handler *handle);

/* Frees W's queue of frames. */
void flush_gate_free(struct worker *w);

#endif
