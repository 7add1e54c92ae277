/* server/txn/writes.c: what a branch does for the keys that it may write, before and after its steps. */
#include "server/command/gate.h"
#include "server/command/write_scope.h"
#include "server/core/barrier.h"
#include "server/core/compat.h"
#include "server/core/protocol.h"
#include "server/journal/journal.h"
#include "server/link/cluster.h"
#include "server/replicate/replicate.h"
#include "server/replicate/restate.h"
#include "server/txn/impl.h"
#include "slab/quota.h"

void
branch_note_locks(struct branch *b)
{
	if (b->worker->server->journal != NULL)
		b->locked_at = journal_position(b->worker->server->journal);
}

void
branch_start_clock(struct branch *b)
{
	struct worker *w = b->worker;

	b->now_ms = worker_clock_ms(w);
	store_claim_stop_expiry(&b->wait.claim, b->now_ms);
	if (w->cluster == NULL)
		return;
	b->position = replicate_position(w->cluster->replicate);
	branch_note_locks(b);
}

static enum gate_change
change_of(const struct branch *b)
{
	return b->asked & ASK_POPS ? GATE_POP : GATE_WRITE;
}

bool
branch_is_delayed(const struct branch *b, struct key_wait *wait)
{
	struct branch_key k;

	if (!b->writes || b->is_gated || b->state != BRANCH_WAITING)
		return false;
	if (barrier_delays(b->worker) && !branch_follows_flush(b)) {
		key_wait_delay(wait);
		return true;
	}
	if (!b->worker->gates_writes)
		return false;
	for (struct slice keys = b->wanted; branch_take_key(b, &keys, &k);)
		if ((k.use & USE_WRITES) && gate_delays(b->worker, change_of(b), &k.key)) {
			key_wait_delay(wait);
			return true;
		}
	return false;
}

/* Sets K to the first key that has no room for a first write of this KIND. */
static bool
find_full_key(const struct branch *b, enum write_effect kind, struct branch_key *k)
{
	for (struct slice keys = b->wanted; branch_take_key(b, &keys, k);)
		if ((k->use & (USE_ADDS | USE_GUARD)) == USE_ADDS &&
		    !room_admits(room_for_key(b->worker, &k->key, false), kind))
			return true;
	return false;
}

/* A sidecar cannot tell an update from an addition, but its steps come with the keys. */
static bool
lacks_room(const struct branch *b, struct branch_key *k)
{
	if (!(b->uses & USE_ADDS) || !write_reserve_is_needed(b->worker->store) ||
	    !find_full_key(b, WRITE_ADDS, k))
		return false;
	return !protocol_of(b->conn)->updates_first(b->conn, b->steps) ||
	    find_full_key(b, WRITE_UPDATES, k);
}

enum verdict
branch_gate_verdict(const struct branch *b)
{
	enum outcome_kind refusal = OUTCOME_OK;
	struct slice keys = b->wanted;
	enum verdict verdict = VERDICT_OK;
	char why[COMPAT_WHY_MAX];
	struct branch_key k;

	if (b->writes && !compat_permits(b->worker, COMPAT_WRITES, why))
		return VERDICT_REFUSED;
	if (lacks_room(b, &k)) {
		counter_add(b->worker, store_no_memory, 1);
		quota_count_refusal(b->worker->store, &k.key);
		return VERDICT_NO_MEMORY;
	}
	if (!b->writes || gate_is_open(b->worker))
		return VERDICT_OK;
	while (refusal == OUTCOME_OK && branch_take_key(b, &keys, &k))
		if (k.use & USE_WRITES)
			refusal = gate_refusal(b->worker, change_of(b), &k.key);
	while (verdict < VERDICT_REFUSED && verdict_outcome(verdict) != refusal)
		verdict++;
	return verdict;
}

void
branch_restate_keys(struct branch *b)
{
	struct write_scope scope = {.group = &b->group};
	struct branch_key k;

	write_scope_enter(&scope, b->worker->store);
	for (struct slice keys = b->keys; branch_take_key(b, &keys, &k);)
		if ((k.use & (USE_WRITES | USE_GUARD)) == USE_WRITES)
			restate_unchanged(b->worker->cluster->replicate, &k.key, b->position);
	write_scope_leave(&scope);
}
