/* server/command/gate.c: see gate.h. */
#include "server/command/gate.h"

#include "base/assert.h"
#include "proto/resp/table.h"
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/command/delivery.h"
#include "server/command/room.h"
#include "server/command/routes.h"
#include "server/core/durable.h"
#include "server/core/load_gate.h"
#include "server/journal/journal.h"
#include "slab/quota.h"

/* Whether writes wait for a journal in STATE. The time counts from the first write that has. */
static bool
awaits_disk(struct worker *w, enum journal_state state)
{
	uint64_t *since = &w->commit.behind_since;

	if (state != JOURNAL_BEHIND || !DURABLE_OPTION(WRITES_WAIT, w->server->settings)) {
		*since = 0;
		return false;
	}
	if (*since == 0)
		*since = worker_clock_ms(w);
	/* Only the importer writes, and it cannot repeat a command that has failed. */
	if (load_gate_is_closed(w->server))
		return true;
	return worker_clock_ms(w) - *since < load_relaxed(&w->server->settings->failover_wait);
}

/* A pop begins to wait earlier than other writes. */
static bool
pop_awaits_disk(const struct worker *w, enum journal_state state)
{
	return state == JOURNAL_OK && w->holds_writes && journal_is_stalled(w->commit.journal);
}

/* Only a working disk is awaited like this; a fault has a deadline. */
static bool
awaits_sync(const struct worker *w, enum journal_state state)
{
	return state == JOURNAL_OK && journal_is_crowded(w->commit.journal);
}

bool
gate_is_crowded(struct worker *w)
{
	if (!DURABLE_OPTION(WRITES_WAIT, w->server->settings) || w->commit.journal == NULL ||
	    !awaits_sync(w, journal_write_state(w->commit.journal)))
		return false;
	(void)commit_position(w); /* the sync wakes W */
	return true;
}

bool
gate_delays(struct worker *w, enum gate_change change, const struct store_key *key)
{
	enum journal_state state;

	if (!DURABLE_OPTION(WRITES_WAIT, w->server->settings) || w->commit.journal == NULL)
		return false;
	state = journal_write_state(w->commit.journal);
	if (awaits_disk(w, state) || awaits_sync(w, state) ||
	    (change == GATE_POP && pop_awaits_disk(w, state))) {
		(void)commit_position(w); /* the sync wakes W */
		return true;
	}
	if (w->cluster == NULL)
		return false;
	if (command_routes(w)->awaits_replicas(w, key))
		return true;
	return change == GATE_POP && command_routes(w)->delays_pop(w, key) &&
	    !command_routes(w)->lacks_replicas(w, key);
}

void
gate_check(struct worker *w)
{
	if (!TAILQ_EMPTY(&w->awaits.delayed) && gate_is_crowded(w)) {
		w->commit.behind_since = 0;
		return;
	}
	if (w->commit.behind_since == 0 ||
	    !awaits_disk(w, journal_write_state(w->commit.journal)) || w->cluster != NULL)
		await_end_delays(w);
}

/* Why a change could not be synced now. */
static enum outcome_kind
disk_refusal(struct worker *w)
{
	static const enum outcome_kind refusals[] = {
	    [JOURNAL_OK] = OUTCOME_OK,
	    [JOURNAL_BEHIND] = OUTCOME_DISK_BEHIND,
	    [JOURNAL_FULL] = OUTCOME_DISK_FULL,
	    [JOURNAL_FAILED] = OUTCOME_DISK_FAILED,
	};
	const enum journal_state state =
	    w->commit.journal != NULL ? journal_write_state(w->commit.journal) : JOURNAL_OK;

	return awaits_disk(w, state) ? OUTCOME_OK : refusals[state];
}

bool
gate_lacks_cluster(const struct worker *w)
{
	return w->cluster == NULL && load_relaxed(&w->server->settings->min_replicas) > 0 &&
	    !load_gate_is_closed(w->server);
}

/* Only writes need replicas. A refused touch would cost the client its read; a refused removal would leave an old
 * value where the client expects a new one. */
enum outcome_kind
gate_refusal(struct worker *w, enum gate_change change, const struct store_key *key)
{
	ASSERT(worker_is_own(w));
	if ((change != GATE_WRITE && change != GATE_POP) || likely(gate_is_open(w)))
		return OUTCOME_OK;
	if (gate_lacks_cluster(w))
		return OUTCOME_TOO_FEW_REPLICAS;
	if (w->cluster != NULL && command_routes(w)->lacks_replicas(w, key))
		return OUTCOME_TOO_FEW_REPLICAS;
	if (w->cluster != NULL && change == GATE_POP && command_routes(w)->refuses_pop(w, key))
		return OUTCOME_TOO_FEW_REPLICAS;
	return disk_refusal(w);
}

/* A cluster refuses what a replica might not store. */
static bool
has_room(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;

	if (w->cluster == NULL ||
	    !(DURABLE_OPTION(REPLICA_ROOM, w->server->settings) || w->checks_room) || key == NULL ||
	    room_for_key(w, key, false) == POOL_ROOM_FREE ||
	    room_for_command(w, cmd, key) != RESERVE_ACCESS_NONE)
		return true;
	/* With STORE, such a command has two keys and runs as a transaction. */
	if (cmd->op >= RESP_OP_FIRST && resp_row(cmd->op)->last == RESP_STORE_OPTION)
		return true;
	counter_add(w, store_no_memory, 1);
	quota_count_refusal(w->store, key);
	if (write_replaces_value(cmd))
		command_unlink(c, cmd, key);
	outcome_reply(c, command_reply_to(cmd), (struct outcome){.kind = OUTCOME_NO_MEMORY});
	return false;
}

bool
gate_passes(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	unsigned flags = command_infos[cmd->op].flags;
	enum gate_change change = GATE_TOUCH;
	enum outcome_kind refusal;

	if (!(flags & CMD_WRITE) || gate_is_open(c->worker))
		return true;
	if (!(flags & CMD_READ))
		change = delivery_is_pop(cmd->op) ? GATE_POP : GATE_WRITE;
	if (change != GATE_TOUCH && gate_delays(c->worker, change, key)) {
		await_delay(c, key);
		return false;
	}
	refusal = gate_refusal(c->worker, change, key);
	if (likely(refusal == OUTCOME_OK))
		return has_room(c, cmd, key);
	if (refusal != OUTCOME_TOO_FEW_REPLICAS)
		(void)add_relaxed(&c->worker->server->commits.refused, 1);
	outcome_reply(c, command_reply_to(cmd), (struct outcome){.kind = refusal});
	return false;
}
