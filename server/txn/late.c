/* server/txn/late.c: open transactions that leave their hash tag after a write.
 *
 * Such a transaction is *late*: it needs the guard of its database (open.c), and cannot start again.
 * The holder of that guard may be waiting for it. Writes cannot be undone, so a deadlock is prevented
 * where it can be foreseen, and is otherwise broken with the least damage:
 *
 *	1. A transaction on probation has a *deputy* take the guard first, so it is never late.
 *	2. A holder that has not written gives way (txn_lock_further).
 *	3. Any other holder cannot go on before the late one ends, which therefore *borrows* the guard.
 *	4. If the borrower then needs a key of the holder, no serial order is left, and it fails.
 *
 * The deputy is a transaction of its own, so that a failure of the guard's node cannot interrupt or
 * refuse a transaction that stays within its hash tag.
 */
#include <stdlib.h>
#include <string.h>

#include "server/txn/impl.h"

/* A borrower fails after so many ticks without its next key. */
#define BORROWER_TICKS 5u

/* ---------------------------------------------------------------- probation */

void
txn_put_on_probation(struct txn *t)
{
	t->is_on_probation = true;
}

/* The deputy has the guard, and keeps it until it is dismissed. */
static bool
on_plan(void *context, unsigned round UNUSED)
{
	struct txn *deputy = context;

	if (deputy->principal == NULL)
		return true;
	txn_suspend(deputy);
	txn_resume(deputy->principal);
	return false;
}

/* If the deputy has failed, its principal goes on without the guard. If it was cancelled, the worker
 * is being freed. */
static void
on_done(void *context)
{
	struct txn *deputy = context, *t = deputy->principal;
	const bool has_failed = deputy->why.kind != OUTCOME_OK;

	txn_free(&deputy);
	if (t == NULL)
		return;
	t->deputy = NULL;
	if (has_failed)
		txn_resume(t);
}

bool
txn_send_deputy(struct txn *t)
{
	static const struct txn_ops ops = {.plan = on_plan, .done = on_done};
	struct txn *deputy;

	if (!t->is_on_probation || t->reach != TXN_GROUP || t->is_guest || t->part_count != 1 ||
	    (deputy = calloc(1, sizeof(*deputy))) == NULL)
		return false;
	deputy->worker = t->worker;
	deputy->ops = &ops;
	deputy->context = deputy;
	deputy->principal = t;
	deputy->is_deputy = deputy->is_interactive = deputy->stays = true;
	deputy->origin_len = t->origin_len;
	memcpy(deputy->origin, t->origin, t->origin_len);
	txn_open(deputy, TXN_WIDE, t->db);
	t->deputy = deputy;
	t->awaits_deputy = true;
	txn_suspend(t);
	txn_start(deputy);
	return true;
}

void
txn_dismiss_deputy(struct txn *t)
{
	struct txn *deputy = t->deputy;

	if (deputy == NULL)
		return;
	t->deputy = deputy->principal = NULL;
	if (deputy->advancing)
		txn_resume(deputy);
	else
		txn_cancel(deputy);
}

/* ---------------------------------------------------------------- breaking a deadlock */

/* Whether a transaction that will not give way waits for a guard that T has on this node. */
static bool
is_in_the_way(const struct txn *t)
{
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		if (p->is_here && p->holds)
			return store_claim_is_insisted_on(t->worker->store, &p->branch.wait.claim);
	return false;
}

/* P has been asked for the guard. Another node can only release all keys of a part. */
static void
borrow(struct txn *t, struct part *p)
{
	t->has_borrowed = p->is_here || !p->holds;
	if (!p->holds) {
		part_release(p);
		txn_on_verdict(t);
	} else if (p->is_here) {
		branch_forgo(&p->branch);
	}
}

void
txn_break_deadlock(struct txn *t)
{
	struct part *p = t->parts;

	if (t->pending == 0 || !(t->is_late || t->has_borrowed) || !is_in_the_way(t))
		return;
	while (!p->asked)
		p++;
	if (t->is_late && !t->has_borrowed) {
		borrow(t, p);
	} else if (++t->ticks_in_the_way >= BORROWER_TICKS) {
		t->why = (struct outcome){.kind = OUTCOME_KEY_LOCKED};
		t->verdict = VERDICT_BUSY;
		txn_cancel(t);
	}
}
