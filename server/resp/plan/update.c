/* server/resp/plan/update.c: the room that the writes of a plan need (server/command/room.h).
 *
 * If the first write is WRITE_MAY_UPDATE, the kind of its key matters while the room is FULL.
 * The transaction is then interactive. With one primary it is a guest, and the host decides. With
 * several, its first round probes the key.
 */
#include "server/resp/plan/plan_impl.h"

/* Only the first one that is not a script has to be looked up. */
void
plan_note_write(struct resp_plan *p, const struct resp_call *call, unsigned db)
{
	char buffer[STORE_KEY_MAX];
	struct store_key key;
	struct slice name;

	if (call->row->last == RESP_STORE_OPTION && resp_key_count(call) == 1)
		return; /* it has no STORE */
	if (p->need.has_plain_write || call->row->group == RESP_GROUP_SCRIPTING) {
		room_need_add(&p->need, p->worker, call->cmd, NULL);
		return;
	}
	if (call->key == NULL)
		return;
	name = stored_key_name(call, db, 0, buffer);
	key = store_key(p->worker->store, name.ptr, name.len);
	room_need_add(&p->need, p->worker, call->cmd, &key);
	p->may_update = p->need.effect == WRITE_MAY_UPDATE;
	if (p->may_update)
		p->first_write = p->commands.len / sizeof(struct planned) - 1;
	if (p->need.effect == WRITE_ADDS)
		txn_require_room(p->txn);
}

void
plan_prepare_update(struct resp_plan *p)
{
	p->may_update = txn_room(p->txn) == POOL_ROOM_FULL;
	if (p->may_update && p->programs.worker == NULL)
		p->commands.failed |= !program_context_init(&p->programs, p->client, p->txn);
}

bool
plan_admit_update(struct resp_plan *p, unsigned round)
{
	const struct planned *command = plan_command_at(p, p->first_write);
	const unsigned part = part_of(p, command, 0);
	struct stored_call parsed;

	if (round == 0) {
		p->awaits_probe = room_need_is_update(&p->need) && !txn_is_guest(p->txn) &&
		    txn_room(p->txn) == POOL_ROOM_FULL;
		if (p->awaits_probe && plan_parse(p, command, &parsed)) {
			step_add_probe(p->txn, part, &parsed.call);
			resp_call_fini(&parsed.call);
		}
		return !p->awaits_probe;
	}
	if (p->awaits_probe && !step_shows_update(txn_next_reply(p->txn, part))) {
		txn_count_refusal(p->txn);
		txn_lacks_memory(p->txn);
		return false;
	}
	p->awaits_probe = false;
	return true;
}
