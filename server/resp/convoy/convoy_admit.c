/* server/resp/convoy/convoy_admit.c: admits the members of a convoy one by one, on their primary.
 *
 * The client's node cannot know what a member will find, so the primary decides just before each
 * member whether to run, refuse or skip it. A member without room (server/command/room.h) is
 * refused with OOM, and the convoy continues. A skip ends the convoy: that member and all later
 * ones get empty replies, and the client's node runs them again. For example, node B runs
 * RPUSH jobs j1 and DEL jobs for a client of node A, while another client waits in BLPOP jobs 0.
 * The push reserves the key for the blocked client, which must pop first, so B skips the DEL.
 */
#include "base/monotonic.h"
#include "proto/resp/take.h"
#include "server/resp/blocking/conditions.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/types/pops.h"
#include "slab/locks/keylock.h"
#include "slab/quota.h"

enum admission { MEMBER_RUNS, MEMBER_LACKS_ROOM, MEMBER_IS_SKIPPED };

static bool
is_script(const struct planned *command)
{
	return resp_row(command->op)->group == RESP_GROUP_SCRIPTING;
}

static struct store_key
key_of(const struct resp_call *call, uint32_t i, char buffer[STORE_KEY_MAX])
{
	const struct slice name = stored_key_name(call, resp_db(call->conn), i, buffer);

	return store_key(call->conn->worker->store, name.ptr, name.len);
}

/* ---------------------------------------------------------------- when to stop */

static bool
has_reserved_key(const struct resp_call *call)
{
	char buffer[STORE_KEY_MAX];

	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct store_key key = key_of(call, i, buffer);

		if (store_is_reserved(call->conn->worker->store, &key))
			return true;
	}
	return false;
}

/* Blocked clients must pop before a later command uses their key. Further pushes are exempt, or
 * idle consumers would cause a sync for each job. */
static bool
passes_blocked_client(const struct resp_plan *p, const struct resp_call *call)
{
	return p->planned > 0 && !resp_is_push(call->cmd->op) && has_reserved_key(call);
}

/* A script may use any key, so it must wait if any key is reserved for a blocked client. */
static bool
meets_reservation(const struct resp_plan *p)
{
	return p->planned > 0 && txn_has_reserved(p->txn);
}

/* Whether the previous member was an attempt that must block, so that later members must wait. */
static bool
has_found_nothing(const struct resp_plan *p)
{
	struct slice replies = buffer_bytes(&p->replies), reply;
	struct resp_element head;

	if (p->planned == 0 || !is_attempt(plan_command_at(p, p->planned - 1)))
		return false;
	if (p->replies.failed)
		return true;
	slice_advance(&replies, p->member_reply);
	return slice_take_counted(&replies, &reply) && resp_take(&reply, &head) && head.type == '_';
}

/* Whether the convoy must end: it has kept other clients from its keys for long enough, or its
 * replies are long, or the next member would pop many elements far above the budget. */
static bool
has_had_its_turn(struct resp_plan *p)
{
	const uint64_t now = monotonic_us();

	if (p->planned == 0)
		p->convoy_ends = now + PLAN_CONVOY_US;
	else if (plan_command_at(p, p->planned)->pops == POPS_MANY &&
	    txn_budget_is_overdrawn(p->worker->server))
		return true;
	return p->replies.len > TXN_SHARE_FREE || now >= p->convoy_ends;
}

/* Skips the remaining members. If the previous member was a read that made the replies too long for
 * a receipt, its reply is dropped, and it counts as skipped too. */
static void
skip_rest(struct resp_plan *p)
{
	const struct planned *last = p->planned > 0 ? plan_command_at(p, p->planned - 1) : NULL;
	const bool has_read = last != NULL && last->place == PLACE_ALONE && last->is_whole &&
	    !last->is_program && !(resp_row(last->op)->flags & CMD_WRITE);

	if (has_read && p->replies.len > TXN_SHARE_FREE && !p->replies.failed) {
		p->replies.len = p->member_reply;
		buffer_append_counted(&p->replies, SLICE_LITERAL(""));
		txn_share_clear(&p->share);
	}
	plan_skip_rest(p);
}

/* ---------------------------------------------------------------- single commands */

/* A script needs no room to start: script/eval.c checks the room at its first write. */
static enum admission
admit_script(struct resp_plan *p)
{
	if (meets_reservation(p))
		return MEMBER_IS_SKIPPED;
	p->programs.access = RESERVE_ACCESS_NONE;
	return MEMBER_RUNS;
}

static bool
has_room(struct resp_plan *p, const struct resp_call *call)
{
	char buffer[STORE_KEY_MAX];
	enum write_effect effect;

	if (!call_writes(call))
		return true;
	effect = write_effect_of(p->worker, call->cmd, call->key);
	p->programs.access = effect == WRITE_REMOVES ? RESERVE_ACCESS_ALL : RESERVE_ACCESS_PART;
	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct store_key key = key_of(call, i, buffer);

		if (resp_row_writes_key(call->row, i) &&
		    !room_admits(room_for_key(p->worker, &key, false), effect) &&
		    room_for_command(p->worker, call->cmd, &key) == RESERVE_ACCESS_NONE) {
			quota_count_refusal(p->worker->store, &key);
			return false;
		}
	}
	return true;
}

/* An attempt on a key with waiters is skipped, because only blocking.c knows who comes first. */
static enum admission
admit_command(struct resp_plan *p)
{
	const struct planned *command = plan_command_at(p, p->planned);
	enum admission admission = MEMBER_RUNS;
	struct stored_call s;

	if (!plan_parse(p, command, &s))
		return MEMBER_RUNS; /* the transaction fails before this step */
	if (passes_blocked_client(p, &s.call) || (is_attempt(command) && pop_has_waiters(&s.call)))
		admission = MEMBER_IS_SKIPPED;
	else if (!has_room(p, &s.call))
		admission = MEMBER_LACKS_ROOM;
	resp_call_fini(&s.call);
	return admission;
}

/* ---------------------------------------------------------------- blocks */

/* The room that the writes of a block need, and the worst room among their keys. */
struct block_room {
	struct room_need need;
	enum pool_room worst;
	struct first_key fullest; /* a key that has this room, unless it is POOL_ROOM_FREE */
};

static void
note_write(struct block_room *b, const struct resp_call *call)
{
	char buffer[STORE_KEY_MAX];

	room_need_add(&b->need, call->conn->worker, call->cmd, call->key);
	if (!write_reserve_is_needed(call->conn->worker->store))
		return;
	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct store_key key = key_of(call, i, buffer);
		enum pool_room room;

		if (!resp_row_writes_key(call->row, i))
			continue;
		if ((room = room_for_key(call->conn->worker, &key, false)) > b->worst) {
			b->worst = room;
			first_key_set(&b->fullest, &key);
		}
	}
}

/* If any block of the plan has a SELECT, a block without room is skipped instead of refused. A
 * refusal would cancel its SELECT, but the later members were planned for the new database. */
static enum admission
judge_room(struct resp_plan *p, const struct block_room *b)
{
	struct store *st = p->worker->store;
	struct store_key key;

	p->programs.access = b->need.access;
	if (!b->need.has_plain_write || room_admits(b->worst, b->need.effect))
		return MEMBER_RUNS;
	if (p->programs.selects_in_block)
		return MEMBER_IS_SKIPPED;
	key = store_key(st, b->fullest.name, b->fullest.len);
	quota_count_refusal(st, &key);
	return MEMBER_LACKS_ROOM;
}

/* A block runs whole or not at all, so all of its commands are checked before the first runs. */
static enum admission
admit_block(struct resp_plan *p)
{
	const size_t end = convoy_member_end(p, p->planned);
	struct block_room room = {.worst = POOL_ROOM_FREE};

	for (size_t i = p->planned; i < end; i++) {
		const struct planned *command = plan_command_at(p, i);
		struct stored_call s;
		bool passes;

		if (command->pops != POPS_NOTHING && txn_budget_is_overdrawn(p->worker->server))
			return MEMBER_IS_SKIPPED;
		if (is_script(command) && meets_reservation(p))
			return MEMBER_IS_SKIPPED;
		if (!plan_parse(p, command, &s))
			return MEMBER_IS_SKIPPED;
		passes = passes_blocked_client(p, &s.call);
		if (s.call.row->flags & CMD_WRITE)
			note_write(&room, &s.call);
		resp_call_fini(&s.call);
		if (passes)
			return MEMBER_IS_SKIPPED;
	}
	return judge_room(p, &room);
}

/* ---------------------------------------------------------------- any member */

static enum admission
admit(struct resp_plan *p)
{
	const struct planned *command = plan_command_at(p, p->planned);

	if (has_had_its_turn(p) || has_found_nothing(p))
		return MEMBER_IS_SKIPPED;
	if (command->place == PLACE_BEGINS_BLOCK)
		return admit_block(p);
	if (is_script(command))
		return admit_script(p);
	return admit_command(p);
}

static void
refuse(struct resp_plan *p)
{
	const size_t end = convoy_member_end(p, p->planned);
	const struct slice reply = plan_command_at(p, p->planned)->place == PLACE_BEGINS_BLOCK
	    ? CONVOY_BLOCK_REFUSED
	    : SLICE_LITERAL("-" ITEM_NO_MEMORY "\r\n");

	counter_add(p->worker, store_no_memory, 1);
	for (; p->planned < end; p->joined = ++p->planned)
		buffer_append_counted(&p->replies, reply);
}

bool
write_convoy_admit(struct resp_plan *p)
{
	enum admission admission;

	ASSERT(p->programs.is_convoy && !txn_is_guest(p->txn));
	ASSERT(p->joined == p->planned && p->planned < plan_client_commands(p));
	if ((admission = admit(p)) == MEMBER_IS_SKIPPED) {
		skip_rest(p);
		return false;
	}
	p->member_reply = p->replies.len;
	p->programs.member_has_written = false;
	if (admission == MEMBER_LACKS_ROOM)
		refuse(p);
	return admission == MEMBER_RUNS;
}
