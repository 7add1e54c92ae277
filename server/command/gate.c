/* server/command/gate.c: see gate.h. */
#include "server/command/gate.h"

#include "base/assert.h"
#include "server/command/routes.h"
#include "server/journal/journal.h"

/* With --sync=always: why a change could not be synced now. */
static enum outcome_kind
disk_refusal(const struct journal *journal)
{
	static const enum outcome_kind refusals[] = {
	    [JOURNAL_OK] = OUTCOME_OK,
	    [JOURNAL_BEHIND] = OUTCOME_DISK_BEHIND,
	    [JOURNAL_FULL] = OUTCOME_DISK_FULL,
	    [JOURNAL_FAILED] = OUTCOME_DISK_FAILED,
	};

	return journal != NULL ? refusals[journal_write_state(journal)] : OUTCOME_OK;
}

/* Only writes need replicas. A refused touch would cost the client its read; a refused removal would leave an old
 * value where the client expects a new one. */
enum outcome_kind
gate_refusal(struct worker *w, enum gate_change change, const struct store_key *key)
{
	ASSERT(worker_is_own(w));
	if (change != GATE_WRITE || likely(gate_is_open(w)))
		return OUTCOME_OK;
	if (w->cluster != NULL && command_routes(w)->lacks_replicas(w, key))
		return OUTCOME_TOO_FEW_REPLICAS;
	return disk_refusal(w->commit.journal);
}

bool
gate_passes(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	unsigned flags = command_infos[cmd->op].flags;
	enum outcome_kind refusal;

	if (!(flags & CMD_WRITE))
		return true;
	refusal = gate_refusal(c->worker, flags & CMD_READ ? GATE_TOUCH : GATE_WRITE, key);
	if (likely(refusal == OUTCOME_OK))
		return true;
	if (refusal != OUTCOME_TOO_FEW_REPLICAS)
		(void)add_relaxed(&c->worker->server->commits.refused, 1);
	outcome_reply(c, command_reply_to(cmd), (struct outcome){.kind = refusal});
	return false;
}
