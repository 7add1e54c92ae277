/* server/resp/short_multi/execute.c: executes a short transaction at its primary, in one piece.
 *
 * Nothing here can pause. So the work is estimated first, when the keys are locked, from the sizes of
 * the values that the commands may go through.
 */
#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/needs_value.h"
#include "server/command/room.h"
#include "server/command/write_scope.h"
#include "server/core/compat.h"
#include "server/resp/plan/several.h"
#include "server/resp/short_multi/impl.h"
#include "server/txn/budget.h"
#include "slab/structure.h"

/* Bytes of those values. No budget counts replies of this size. */
#define WORK_MAX TXN_SHARE_FREE

/* ---------------------------------------------------------------- admission */

bool
short_has_room(struct worker *w, const struct short_txn *t)
{
	if (!t->writes || !write_reserve_is_needed(w->store))
		return true;
	for (unsigned i = 0; i < t->count; i++)
		if (short_writes_key(t, i) && room_for_key(w, &t->keys[i], false) != POOL_ROOM_FREE)
			return false;
	return true;
}

bool
short_is_admitted(struct worker *w, const struct short_txn *t)
{
	return (!t->writes || (gate_is_open(w) && compat_is_settled(w->server))) &&
	    short_has_room(w, t) && !worker_lease_has_ended(w);
}

/* ---------------------------------------------------------------- the estimate */

/* The values that make a command take longer, the larger they are. */
enum slowed_by { SLOWED_BY_ANY, SLOWED_BY_STRINGS, SLOWED_BY_NONE };

static enum slowed_by
slowed_by(const struct command *cmd)
{
	/* Without options, SET returns no value and XADD trims nothing. */
	if ((cmd->op == OP_RESP_SET && cmd->resp.argc == 3) ||
	    (cmd->op == OP_RESP_XADD && slice_is(cmd->resp.words[2], "*")))
		return SLOWED_BY_NONE;
	if (resp_has_trait(cmd->op, TRAIT_BOUNDED))
		return SLOWED_BY_NONE;
	return resp_has_trait(cmd->op, TRAIT_COPIES_STRING) ? SLOWED_BY_STRINGS : SLOWED_BY_ANY;
}

static uint64_t
size_of(struct store *st, const struct store_key *key, enum slowed_by slowed)
{
	struct store_entry entry;
	uint64_t size = 0;

	store_enter(st, key, &entry);
	if (store_entry_has_string(&entry))
		size = entry.view.size;
	else if (entry.found && slowed == SLOWED_BY_ANY)
		size = structure_view_bytes(&entry.view);
	store_leave(&entry);
	return size;
}

/* Earlier commands may have added their bytes to a value. */
static bool
may_take_long(struct store *st, const struct short_txn *t)
{
	uint64_t work = 0;

	for (unsigned i = 0; i < t->count && work <= WORK_MAX; i++) {
		const enum slowed_by slowed = slowed_by(&t->commands[i]);

		if (slowed != SLOWED_BY_NONE)
			work += size_of(st, &t->keys[i], slowed) +
			    (slowed == SLOWED_BY_ANY ? t->bytes.len / 16 : 0);
	}
	return work > WORK_MAX;
}

/* ---------------------------------------------------------------- executing */

static void
execute_commands(struct conn *c, const struct short_txn *t)
{
	struct resp_call call;

	resp_array(c, t->count);
	for (unsigned i = 0; i < t->count; i++) {
		if (!resp_call_init_hashed(&call, c, &t->commands[i], &t->keys[i]))
			continue;
		write_scope_next_command(short_removes(t, i));
		step_execute(&call);
		resp_call_fini(&call);
	}
	ASSERT(c->state == CONN_COMMANDS);
}

bool
short_execute(struct conn *c, const struct short_txn *t, bool must_run)
{
	struct store_claim *claim = store_claim_entered();
	struct change_group group = {0};
	struct write_scope scope = {.group = &group, .ends_group = true};
	struct worker *w = c->worker;

	ASSERT(claim != NULL && claim->count >= t->count);
	if (!must_run && may_take_long(w->store, t))
		return false;
	scope.now_ms = worker_clock_ms(w);
	store_claim_stop_expiry(claim, scope.now_ms);
	c->slicing = SLICING_NONE;
	c->session->is_amid_reply = true;
	write_scope_enter(&scope, w->store);
	execute_commands(c, t);
	write_scope_leave(&scope);
	c->session->is_amid_reply = false;
	await_blocked_clients(c, claim);
	return true;
}

static __attribute__((noinline)) bool
lacks_value(struct worker *w, const struct short_txn *t)
{
	struct stub stub;

	for (unsigned i = 0; i < t->count; i++)
		if (command_needs_value(&t->commands[i]) &&
		    store_find_stub(w->store, t->keys[i].hash, &stub))
			return true;
	return false;
}

bool
short_lock_and_execute(struct conn *c, const struct short_txn *t, bool must_run)
{
	struct store_claim claim = {.locks = t->locks,
	    .count = t->count,
	    .only_reads = !t->writes,
	    .is_lone = t->count == 1};
	struct store *st = c->worker->store;
	struct write_scope scope = {.claim = &claim};
	bool has_run;

	for (unsigned i = 0; i < t->count; i++)
		t->locks[i].note.hash = t->keys[i].hash;
	if (!await_prepare(c->worker) || !store_claim_try(st, &claim))
		return false;
	if (unlikely(c->worker->flash != NULL) && lacks_value(c->worker, t)) {
		store_claim_end(st, &claim);
		return false;
	}
	write_scope_enter(&scope, st);
	has_run = short_execute(c, t, must_run);
	write_scope_leave(&scope);
	store_claim_end(st, &claim);
	return has_run;
}
