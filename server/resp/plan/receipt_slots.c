/* server/resp/plan/receipt_slots.c: which transactions this node may still send again.
 *
 * A transaction with a receipt holds one of its worker's *slots* until it will not be sent again,
 * and gets a *serial*, which rises with each transaction. The slot is part of the receipt's name,
 * so receipts overwrite each other, and the serial distinguishes them. For example, node A sends
 * INCR n to node B with slot 0 and serial 7, and later another INCR n with slot 0 and serial 8. B
 * finds the receipt with serial 7, so the second INCR has not run, and B executes it. If B's sweep
 * asks about serial 7, A answers that it is over, because slot 0 no longer holds it. Any worker of
 * A may give that answer: a serial is stored before its transaction is sent, and B asks only about
 * receipts that it has, so the answering worker sees that serial or a later state of the slot.
 */
#include <stdlib.h>
#include <string.h>

#include "server/resp/plan/receipt_impl.h"

struct receipts *
receipts_new(unsigned workers)
{
	struct receipts *all = calloc(1, sizeof(*all) + workers * sizeof(struct receipt_worker *));

	if (all != NULL)
		all->count = workers;
	return all;
}

void
receipts_free(struct receipts **all)
{
	for (unsigned i = 0; *all != NULL && i < (*all)->count; i++)
		free((*all)->workers[i]);
	free(*all);
	*all = NULL;
}

struct receipt_worker *
receipt_worker_of(struct worker *w)
{
	struct receipts *all = w->server->resp->receipts;
	struct receipt_worker *rw;

	ASSERT(worker_is_own(w) && w->id < all->count);
	rw = load_relaxed(&all->workers[w->id]);
	if (rw != NULL || (rw = calloc(1, sizeof(*rw))) == NULL)
		return rw;
	TAILQ_INIT(&rw->waiting);
	rw->sweep.worker = w;
	store_release(&all->workers[w->id], rw); /* pairs with the load in receipt_fate */
	return rw;
}

static bool
take_free_slot(struct receipt_worker *rw, struct resp_plan *p)
{
	for (unsigned i = 0; i < RECEIPT_SLOTS / 64; i++) {
		unsigned bit;

		if (rw->used[i] == UINT64_MAX)
			continue;
		bit = (unsigned)__builtin_ctzll(~rw->used[i]);
		rw->used[i] |= UINT64_C(1) << bit;
		p->receipt.slot = 64 * i + bit + 1;
		return true;
	}
	return false;
}

uint64_t
receipt_take_slot(struct receipt_worker *rw, struct resp_plan *p)
{
	ASSERT(!p->started && p->receipt.count == 0);
	if (p->receipt.waits)
		return 0;
	if (p->receipt.slot == 0 && !take_free_slot(rw, p)) {
		txn_log(p->txn, "waiting for a receipt: all slots are in use");
		TAILQ_INSERT_TAIL(&rw->waiting, p, receipt.entry);
		p->receipt.waits = true;
		return 0;
	}
	store_release(&rw->serials[p->receipt.slot - 1], ++rw->serial);
	return rw->serial;
}

static void
end_wait(struct receipt_worker *rw, struct resp_plan *p)
{
	TAILQ_REMOVE(&rw->waiting, p, receipt.entry);
	p->receipt.waits = false;
}

/* Whether P has failed after a repetition or a recovery, so that an attempt may yet arrive. */
static bool
is_given_up(const struct resp_plan *p)
{
	if (!p->started || !resp_plan_has_failed(p))
		return false;
	return txn_is_repeated(p->txn) || p->receipt.count > 1;
}

void
receipt_release(struct resp_plan *p)
{
	const unsigned slot = p->receipt.slot - 1;
	struct receipt_worker *rw;
	struct resp_plan *next;

	if (likely(p->receipt.slot == 0 && !p->receipt.waits))
		return;
	rw = receipt_worker_of(p->worker);
	if (p->receipt.waits) {
		end_wait(rw, p);
		return;
	}
	p->receipt.slot = 0;
	if (is_given_up(p) && rw->serials[slot] > rw->given_up)
		store_relaxed(&rw->given_up, rw->serials[slot]); /* the next store releases it */
	store_release(&rw->serials[slot], UINT64_C(0));
	if ((next = TAILQ_FIRST(&rw->waiting)) == NULL) {
		rw->used[slot / 64] &= ~(UINT64_C(1) << slot % 64);
		return;
	}
	end_wait(rw, next);
	next->receipt.slot = slot + 1;
	conn_wake(next->client);
}

enum fate
receipt_fate(const struct worker *w, const struct receipt_owner *owner, uint64_t serial)
{
	const struct receipts *all = w->server->resp->receipts;
	const struct receipt_worker *rw;

	if (owner->worker >= all->count || owner->slot >= RECEIPT_SLOTS ||
	    (rw = load_acquire(&all->workers[owner->worker])) == NULL)
		return FATE_ORPHAN;
	if (load_acquire(&rw->serials[owner->slot]) == serial)
		return FATE_OPEN;
	return serial <= load_relaxed(&rw->given_up) ? FATE_ORPHAN : FATE_OVER;
}
