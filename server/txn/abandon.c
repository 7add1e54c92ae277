/* server/txn/abandon.c: a transaction whose client leaves ends at once, or runs to its end. */
#include "base/log.h"
#include "server/core/finish.h"
#include "server/txn/impl.h"

bool
txn_is_idle(const struct txn *t)
{
	return t->repetition != REPETITION_BEGUN &&
	    (t->phase == PHASE_NEW || t->phase == PHASE_PAUSED || phase_is_locking(t->phase));
}

bool
txn_must_go_on(const struct txn *t)
{
	return t->repetition == REPETITION_BEGUN || conn_report_owes(t->conn);
}

/* Whether ending T now could leave a part of it. HERE is its part on this node, if that is asked. */
static bool
must_run_to_end(const struct txn *t, const struct part *here)
{
	if (t->phase == PHASE_GROW || t->phase == PHASE_GROW_LATER)
		return true;
	if (t->phase != PHASE_RUN && t->phase != PHASE_LAST_ROUND)
		return false;
	if (t->kind == KIND_LOOSE || (t->options.stays && txn_is_on_sidecar(t)))
		return false;
	return here == NULL || here->branch.state != BRANCH_WAITING;
}

/* A single part on another node goes on by itself once it has all of its message. */
void
txn_abandon(struct txn *t)
{
	struct part *here = NULL;

	ASSERT(t->phase != PHASE_NEW && t->phase != PHASE_OVER && !t->advancing);
	(void)txn_end_delay(t);
	for (unsigned i = 0; i < t->part_count; i++)
		if (t->parts[i].is_here && t->parts[i].asked)
			here = &t->parts[i];
	if (!must_run_to_end(t, here)) {
		txn_log(t, "cancelled: its client has left");
		txn_cancel(t);
		return;
	}
	txn_log(t, "continuing without its client");
	t->conn = NULL;
	if (t->role != ROLE_SIDECAR_HOST)
		t->watch = NULL;
	if (here != NULL && here->branch.state == BRANCH_OVER)
		here->sync.done(&here->sync, OUTCOME_OK);
	else if (here != NULL && t->worker->cluster == NULL && t->kind != KIND_INTERACTIVE)
		branch_hurry(&here->branch);
}

/* Other primaries keep their writes, which may have removed what this node has added. */
void
txn_cut_off(struct txn *t)
{
	char name[TXN_NAME_MAX];

	if (t->part_count == 1 && t->parts[0].is_here && t->parts[0].has_branch) {
		struct branch *b = &t->parts[0].branch;

		if (change_group_abort(&b->group)) {
			b->ops->describe(b, name);
			log_warn(
			    "the shutdown has interrupted %s; the next start undoes its writes",
			    name);
		}
	}
	txn_cancel(t);
}
