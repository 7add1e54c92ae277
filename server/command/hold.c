/* server/command/hold.c: see hold.h. */
#include "server/command/hold.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/command/delivery.h"
#include "server/command/gate.h"
#include "server/command/outcome.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"

/* What a hold counts in its connection's output. This limits the holds of a client whose writes
 * have no replies. */
#define HOLD_WEIGHT 128u

struct hold {
	TAILQ_ENTRY(hold) entry; /* in the worker's list, which is sorted by BEGUN */
	LIST_ENTRY(hold) of_conn;
	struct conn *conn;
	struct segment *slot; /* NULL: it has a WAITER instead */
	struct write_waiter *waiter;
	uint64_t position;
	uint32_t begun; /* on the store's clock */
	uint32_t count;
	struct reply_to to;
	uint64_t popped_at; /* in latency ticks; 0 unless the reply has removed data */
};

struct hold *
hold_begin(struct conn *c)
{
	struct worker *w = c->worker;
	struct segment *slot = outq_slot(&c->out, &w->source, HOLD_WEIGHT);
	struct hold *h = slot != NULL ? malloc(sizeof(*h)) : NULL;

	ASSERT(worker_is_own(w) && w->cluster == NULL && conn_can_wait(c));
	if (h == NULL) {
		c->out.broken = true;
		return NULL;
	}
	outq_slot_flush_now(slot);
	c->out.is_kept = false;
	*h = (struct hold){.conn = c, .slot = slot, .begun = w->now};
	TAILQ_INSERT_TAIL(&w->commit.holds, h, entry);
	LIST_INSERT_HEAD(&c->holds, h, of_conn);
	return h;
}

static void
hold_free(struct hold *h)
{
	struct worker *w = h->conn->worker;

	TAILQ_REMOVE(&w->commit.holds, h, entry);
	LIST_REMOVE(h, of_conn);
	if (h->waiter != NULL)
		h->waiter->hold = NULL;
	free(h);
}

static void
release(struct hold *h)
{
	outq_slot_close(&h->conn->out, &h->conn->worker->source, h->slot);
	hold_free(h);
}

void
hold_end(struct hold *h, struct reply_to to, unsigned count, bool whole)
{
	struct worker *w;

	if (h == NULL)
		return;
	w = h->conn->worker;
	if (whole)
		(void)outq_end_group(&h->conn->out, &w->source);
	h->to = to;
	h->count = count;
	if (h->conn->out.is_kept)
		h->popped_at = w->tally.begun;
	h->position = commit_position(w);
	if (count == 0 || commit_is_synced(w, h->position))
		release(h);
}

static void
cancel_waiter(struct write_waiter *waiter)
{
	hold_free(waiter->hold);
}

void
hold_wait(struct conn *c, struct write_waiter *waiter)
{
	struct worker *w = c->worker;
	const uint64_t position = commit_position(w);
	const bool synced = commit_is_synced(w, position);
	struct hold *h = synced ? NULL : malloc(sizeof(*h));

	ASSERT(worker_is_own(w) && w->cluster == NULL && conn_can_wait(c));
	if (h == NULL) {
		waiter->done(waiter, synced ? OUTCOME_OK : OUTCOME_NOT_SYNCED);
		return;
	}
	*h = (struct hold){.conn = c, .waiter = waiter, .position = position, .begun = w->now};
	TAILQ_INSERT_TAIL(&w->commit.holds, h, entry);
	LIST_INSERT_HEAD(&c->holds, h, of_conn);
	waiter->hold = h;
	waiter->cancel = cancel_waiter;
}

static void
end_wait(struct hold *h, bool synced)
{
	struct write_waiter *waiter = h->waiter;

	(void)add_relaxed(&h->conn->worker->server->commits.timeouts, !synced);
	hold_free(h);
	waiter->done(waiter, synced ? OUTCOME_OK : OUTCOME_NOT_SYNCED);
}

/* Puts errors in the place of the replies behind the slot of H. */
static void
replace_replies(const struct hold *h)
{
	const struct outcome outcome = {.kind = OUTCOME_NOT_SYNCED};
	struct conn *c = h->conn;
	struct outq_source *src = &c->worker->source;
	char reply[OUTCOME_REPLY_MAX];
	const char *end = protocol_of(c)->write_outcome(reply, &h->to, &outcome);

	outcome_count(c, outcome.kind);
	(void)add_relaxed(&c->worker->server->commits.timeouts, h->count);
	if (!outq_cut_group(&c->out, src, h->slot) && c->state == CONN_KEYS)
		c->keys.failed = true;
	for (unsigned i = 0; i < h->count; i++)
		(void)outq_fill(&c->out, src, h->slot, reply, (size_t)(end - reply));
}

/* H is overdue. A pop goes to the end of the list, so that the writes behind it can still fail. */
static bool
waits_longer(struct worker *w, struct hold *h)
{
	const bool pops = h->waiter != NULL ? h->waiter->pops : delivery_is_pop(h->to.op);

	if (!pops || !delivery_is_guarded(w))
		return false;
	h->begun = w->now;
	TAILQ_REMOVE(&w->commit.holds, h, entry);
	TAILQ_INSERT_TAIL(&w->commit.holds, h, entry);
	return true;
}

void
holds_check(struct worker *w)
{
	struct hold *h;

	ASSERT(worker_is_own(w));
	gate_check(w);
	while ((h = TAILQ_FIRST(&w->commit.holds)) != NULL) {
		const bool synced = commit_is_synced(w, h->position);

		if (!synced && w->now <= h->begun + HOLD_SECONDS)
			return;
		if (!synced && waits_longer(w, h))
			continue;
		if (h->waiter != NULL) {
			end_wait(h, synced);
			continue;
		}
		if (!synced)
			replace_replies(h);
		else if (h->popped_at != 0 && delivery_is_given_up(h->conn, h->popped_at))
			delivery_fail(w, DELIVERY_CLOSED);
		worker_queue_turn(w, h->conn);
		release(h);
	}
}

void
holds_drop(struct conn *c)
{
	struct hold *h, *next;

	ASSERT(c->worker->cluster == NULL);
	for (h = LIST_FIRST(&c->holds); h != NULL; h = next) {
		next = LIST_NEXT(h, of_conn);
		if (h->popped_at != 0)
			delivery_fail(c->worker, DELIVERY_CLOSED);
		hold_free(h);
	}
}
