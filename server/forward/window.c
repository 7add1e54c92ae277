/* server/forward/window.c: how much of the answers of other nodes is here at a time, however slowly clients read.
 *
 *	this node                                            the other node
 *	COMMAND or KEYS, credit n KiB  ------------------->  executes it
 *	                               <-------------------  REPLY, LAST: all of the answer
 *	                            or <-------------------  REPLY, WAITS: n KiB of it, and how much is left
 *	the client reads what stands in front of the reply slot
 *	CREDIT, n KiB                  ------------------->
 *	                               <-------------------  REPLY: n KiB more, or all that is left
 *
 * The length of an answer is not known before it comes. A connection expects each to be as long as those before it:
 * that is the weight of a reply slot, which bounds how many answers are asked for ahead. The first credit is twice the
 * weight. What exceeds it stays at the other node, as a local value stays in the store, until the client has read
 * nearly all that stands in front of the slot.
 *
 * Then this node asks for all that is left, so that the answer is whole before its first byte goes out: if the other
 * node is lost meanwhile, the request is sent again. Only an answer that is very long, or one that comes while the
 * worker holds many, passes in pieces of PIECE bytes, each when the client has read the one before.
 *
 *	a connection holds  2 CONN_OUTPUT_LIMIT of answers asked for ahead (ALONE of the only one), and the first answer
 *	a first answer      FORWARD_WHOLE_MAX; those of all connections of all workers together HELD_MAX
 */
#include "base/assert.h"
#include "server/forward/impl.h"
#include "server/forward/order.h"
#include "server/forward/request.h"

/* What a connection expects of an answer: up to FORWARD_WEIGHT << class bytes. */
#define CLASS_NEW 3u
#define CLASS_MAX 5u

/* One of so many answers that are shorter than expected lowers the class of its connection. */
#define SHORTER_MAX 16u

/* The least credit of the only request of a connection. */
#define ALONE CONN_OUTPUT_LIMIT

/* Ask for the remainder of an answer when fewer bytes than this are queued in front of its slot. */
#define NEAR (CONN_OUTPUT_LIMIT / 2)

#define PIECE ((size_t)128 << 10)

/* Bytes that all workers together hold of answers that are to be whole. */
#define HELD_MAX ((size_t)32 << 20)

/* ---------------------------------------------------------------- what is expected */

size_t
forward_weight(const struct conn *c)
{
	return FORWARD_WEIGHT << c->expects;
}

void
forward_conn_opened(struct conn *c)
{
	c->expects = CLASS_NEW;
}

void
forward_note_size(struct conn *c, size_t n)
{
	struct forward_worker *fw = c->worker->cluster->forward;
	unsigned class = 0;

	ASSERT(c->expects <= CLASS_MAX);
	while (class < CLASS_MAX && n > FORWARD_WEIGHT << class)
		class ++;
	if (class > c->expects)
		c->expects = (uint8_t)(class & 7);
	else if (class < c->expects && ++fw->shorter % SHORTER_MAX == 0)
		c->expects--;
}

/* BYTES, more than 0, in the unit of a frame's credit. */
static uint16_t
units(size_t bytes)
{
	size_t n = (bytes + FRAME_CREDIT_UNIT - 1) / FRAME_CREDIT_UNIT;

	ASSERT(n > 0);
	return n < UINT16_MAX ? (uint16_t)n : UINT16_MAX;
}

uint16_t
forward_first_credit(const struct forward *f, unsigned n)
{
	size_t credit = 2 * n * forward_weight(f->conn);
	bool alone = LIST_FIRST(&f->conn->forwards) == f && LIST_NEXT(f, entry) == NULL;

	if (unlikely(f->is_shed))
		return FORWARD_CREDIT_NEXT;
	return units(alone && credit < ALONE ? ALONE : credit);
}

/* ---------------------------------------------------------------- credit for remainders */

void
forward_use_credit(struct forward *f, size_t n)
{
	uint32_t used = n < f->credit ? (uint32_t)n : f->credit;

	if (likely(used == 0))
		return;
	f->credit -= used;
	f->conn->worker->cluster->forward->credit -= used;
}

void
forward_release_credit(struct forward *f)
{
	forward_use_credit(f, f->credit);
	f->remainder = 0;
}

void
forward_block(struct forward *f)
{
	struct conn *c = f->conn;

	ASSERT(f->state == FORWARD_ASKED && f->remainder > 0);
	forward_use_credit(f, f->credit);
	f->unread -= latency_ticks();
	outq_slot_block(&c->out, f->slot, true);
	worker_queue_turn(c->worker, c);
}

/* The request of C whose answer is blocked at SLOT. */
static struct forward *
blocked_at(const struct conn *c, const struct segment *slot)
{
	struct forward *f;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		if (f->remainder > 0 && f->slot == slot)
			return f;
	return NULL;
}

/* Whether all that is left of F's answer can stay here until it is whole. */
static bool
can_hold(const struct forward *f)
{
	const struct worker *w = f->conn->worker;
	size_t held = w->source.slot_memory + w->cluster->forward->credit;

	return !f->partial && outq_slot_held(f->slot) + f->remainder <= FORWARD_WHOLE_MAX &&
	    held + f->remainder <= HELD_MAX / w->server->worker_count;
}

/* The request of C that gets credit next, or NULL. Later commands have passed an unsent write, so that
 * must not wait until the client reads. */
static struct forward *
next_to_resume(const struct conn *c)
{
	const struct segment *slot = outq_slot_first_blocked(&c->out, NEAR);
	struct forward *f;

	if (slot != NULL)
		return blocked_at(c, slot);
	if (!forward_has_unsent(c) || (slot = outq_slot_first_blocked(&c->out, SIZE_MAX)) == NULL)
		return NULL;
	f = blocked_at(c, slot);
	return f != NULL && can_hold(f) ? f : NULL;
}

bool
forward_can_resume(const struct conn *c)
{
	return order_newest(c) != NULL && next_to_resume(c) != NULL;
}

/* Lets the client have what there is of F's answer; F is blocked at a new slot behind it. False where memory is out. */
static bool
pass_on(struct forward *f)
{
	struct conn *c = f->conn;

	if (outq_slot_held(f->slot) == 0)
		return true;
	f->partial = true;
	f->slot = outq_slot_release(&c->out, &c->worker->source, f->slot);
	if (f->slot == NULL)
		return false;
	outq_slot_block(&c->out, f->slot, true);
	return true;
}

void
forward_resume(struct conn *c)
{
	struct forward *f = next_to_resume(c);
	size_t credit;

	ASSERT(worker_is_own(c->worker));
	if (f == NULL)
		return;
	credit = f->remainder;
	if (can_hold(f)) {
		f->credit = f->remainder;
		c->worker->cluster->forward->credit += credit;
	} else {
		credit = credit < PIECE ? credit : PIECE;
		if (!pass_on(f)) {
			forward_break(c);
			return;
		}
		/* What was passed on may be too much in front of the new slot. */
		if (outq_slot_first_blocked(&c->out, NEAR) == NULL)
			return;
	}
	outq_slot_block(&c->out, f->slot, false);
	f->unread += latency_ticks();
	f->remainder = 0;
	if (unlikely(!link_resume(&f->call, units(credit))))
		forward_fail_later(f, OUTCOME_PEER_BUSY);
}

size_t
forward_unfetched(const struct conn *c)
{
	const struct forward *f;
	size_t bytes = 0;

	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		bytes += f->remainder;
	return bytes;
}
