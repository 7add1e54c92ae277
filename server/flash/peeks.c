/* server/flash/peeks.c: private copies of values, for senders. See loads.h.
 *
 * A sender keeps no state here. It asks for the same stub in each turn until the value is there.
 */
#include <stdlib.h>

#include "server/flash/impl.h"

/* Its sender may have ended, or the item may have changed. A paced sender comes back much sooner. */
#define KEPT_MS 2000u

#define STALL_MS 10000u

/* Reading ahead leaves a part of the budget to the values that other senders need next. */
#define AHEAD_PARTS 2u

static bool
has_given_up(const struct flash_worker *fw, const struct flash_queue *q)
{
	return q->is_hung && fw->clock_ms > q->hung_ms + STALL_MS;
}

static bool
begin_within(struct flash_worker *fw, const struct stub *stub, unsigned parts)
{
	if (value_find(fw, stub, true) != NULL)
		return true;
	return !queue_of(fw, &stub->place)->is_hung && value_fits(fw, stub, true, parts) &&
	    value_begin(fw, stub, true) != NULL;
}

/* The value that a sender needs next may exceed the budget, or values that were read ahead for a
 * slow sender would block the others. */
enum flash_peek
flash_peek(const struct stub *stub, struct flash_value **value)
{
	struct flash_worker *fw = worker_running->flash;
	const struct flash_queue *q = queue_of(fw, &stub->place);
	struct flash_value *v = value_find(fw, stub, true);

	*value = NULL;
	if (v == NULL || !v->has_ended) {
		if (q->is_hung)
			return has_given_up(fw, q) ? PEEK_HUNG : PEEK_STALLED;
		if (v == NULL)
			(void)value_begin(fw, stub, true);
		return PEEK_PENDING;
	}
	TAILQ_REMOVE(&fw->peeked, v, by_age);
	value_remove(fw, v);
	if (v->read.result != READ_OK) {
		free(v);
		return PEEK_GONE;
	}
	*value = v;
	return PEEK_READY;
}

bool
flash_peek_ahead(const struct stub *stub)
{
	return begin_within(worker_running->flash, stub, AHEAD_PARTS);
}

bool
flash_is_peeking(void)
{
	const struct flash_worker *fw = worker_running->flash;
	const struct flash_value *v;

	FOR_EACH_QUEUE(q, fw) {
		if (has_given_up(fw, q))
			continue;
		if (q->is_hung)
			return true;
		TAILQ_FOREACH(v, &q->reading, by_age)
			if (v->is_peek)
				return true;
	}
	return false;
}

bool
flash_peek_is_pending(const struct stub *stub)
{
	struct flash_worker *fw = worker_running->flash;
	const struct flash_value *v = value_find(fw, stub, true);

	if (v == NULL)
		(void)begin_within(fw, stub, 1);
	return (v == NULL || !v->has_ended) && !queue_of(fw, &stub->place)->is_hung;
}

void
flash_count_unsent(void)
{
	(void)add_relaxed(&worker_running->flash->flash->n.unsent, 1);
}

struct slice
flash_value_bytes(const struct flash_value *value)
{
	ASSERT(value->has_ended && value->read.result == READ_OK);
	return slice_of(value->read.value, value->read.stub.place.size);
}

void
flash_value_free(struct flash_value **value)
{
	free(*value);
	*value = NULL;
}

void
peek_end(struct flash_worker *fw, struct flash_value *v)
{
	TAILQ_INSERT_TAIL(&fw->peeked, v, by_age);
}

void
peeks_expire(struct flash_worker *fw, uint64_t now)
{
	struct flash_value *v = TAILQ_FIRST(&fw->peeked), *next;

	for (; v != NULL && now >= v->since + KEPT_MS; v = next) {
		next = TAILQ_NEXT(v, by_age);
		TAILQ_REMOVE(&fw->peeked, v, by_age);
		value_remove(fw, v);
		free(v);
	}
}

/* ---------------------------------------------------------------- listeners */

void
flash_listen(struct worker *w, struct flash_listener *listener)
{
	if (!listener->listens)
		LIST_INSERT_HEAD(&w->flash->listeners, listener, entry);
	listener->listens = true;
}

void
flash_unlisten(struct flash_listener *listener)
{
	if (listener->listens)
		LIST_REMOVE(listener, entry);
	listener->listens = false;
}

/* One that listens again comes to the front, which this has passed. */
void
peeks_tell(struct flash_worker *fw)
{
	for (struct flash_listener *l = LIST_FIRST(&fw->listeners), *next; l != NULL; l = next) {
		next = LIST_NEXT(l, entry);
		flash_unlisten(l);
		l->ready(l);
	}
}
