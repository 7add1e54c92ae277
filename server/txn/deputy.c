/* server/txn/deputy.c: holds the guard of a database for a transaction within one hash tag.
 *
 * An open transaction may leave its tag after a write. It cannot start again then, and if it waited
 * for the guard of its database (open.c), the holder could be waiting for it. Writes cannot be undone,
 * so a *deputy* takes that guard first.
 *
 * The deputy is a transaction of its own, so that a failure of the guard's node cannot interrupt or
 * refuse a transaction that stays within its hash tag.
 */
#include <stdlib.h>
#include <string.h>

#include "server/txn/impl.h"

/* So long a deputy passes from one principal of its worker to the next, to save round trips. */
#define SERVES_MS 3u

/* The deputy has the guard, and keeps it until it is dismissed. */
static bool
on_plan(void *context, unsigned round UNUSED)
{
	struct txn *deputy = context;

	if (deputy->principal == NULL)
		return true;
	deputy->serves_until = link_now(deputy->worker) + SERVES_MS;
	txn_suspend(deputy);
	txn_resume(deputy->principal);
	return false;
}

/* The principal goes on without the guard only if the guard's node has failed, or memory is out. If
 * the deputy was cancelled, the worker is being freed. */
static void
on_done(void *context)
{
	struct txn *deputy = context, *t = deputy->principal;
	const enum outcome_kind why = deputy->failure.why.kind;

	txn_free(&deputy);
	if (t == NULL)
		return;
	t->deputy = NULL;
	if (why == OUTCOME_KEY_LOCKED || why == OUTCOME_PEER_CHANGING)
		t->parts[0].verdict = why == OUTCOME_KEY_LOCKED ? VERDICT_BUSY : VERDICT_MOVED;
	if (why != OUTCOME_OK)
		txn_resume(t);
}

bool
txn_send_deputy(struct txn *t)
{
	static const struct txn_ops ops = {.plan = on_plan, .done = on_done};
	struct txn *deputy;

	if (!t->options.writes_all || t->scope.reach != TXN_GROUP || t->role == ROLE_GUEST ||
	    t->part_count != 1 || t->options.expects_one_slot ||
	    (deputy = calloc(1, sizeof(*deputy))) == NULL)
		return false;
	deputy->worker = t->worker;
	deputy->ops = &ops;
	deputy->context = deputy;
	deputy->principal = t;
	deputy->role = ROLE_DEPUTY;
	deputy->kind = KIND_INTERACTIVE;
	deputy->options.stays = true;
	deputy->origin_len = t->origin_len;
	memcpy(deputy->origin, t->origin, t->origin_len);
	txn_open(deputy, TXN_WIDE, t->scope.db);
	t->deputy = deputy;
	txn_enter(t, PHASE_DEPUTY);
	txn_suspend(t);
	txn_start(deputy);
	return true;
}

/* Gives DEPUTY, which has no principal, to one that still waits. Returns the deputy that is spare. */
static struct txn *
pass_on(struct txn *deputy)
{
	struct txn *other;

	if (link_now(deputy->worker) >= deputy->serves_until || !part_is_linked(deputy->parts))
		return deputy;
	TAILQ_FOREACH(other, &deputy->worker->cluster->txn->txns, entry) {
		if (other->principal == NULL || !phase_is_locking(other->phase) ||
		    other->advancing || other->scope.db != deputy->scope.db)
			continue;
		deputy->principal = other->principal;
		deputy->principal->deputy = deputy;
		other->principal = NULL;
		txn_yield(deputy->principal);
		return other;
	}
	return deputy;
}

void
txn_dismiss_deputy(struct txn *t)
{
	struct txn *deputy = t->deputy;

	if (deputy == NULL)
		return;
	t->deputy = deputy->principal = NULL;
	deputy = pass_on(deputy);
	if (deputy->advancing)
		txn_resume(deputy);
	else
		txn_cancel(deputy);
}
