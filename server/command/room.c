/* server/command/room.c: see room.h. */
#include "server/command/room.h"

#include <stdlib.h>

#include "proto/resp/parse.h"
#include "proto/resp/table.h"
#include "server/command/routes.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "slab/quota.h"
#include "slab/structure.h"

#define UPDATE_BYTES 1024u

static bool
is_short_hash_write(const struct command *cmd)
{
	return cmd->op >= RESP_OP_FIRST && resp_row(cmd->op)->group == RESP_GROUP_HASH &&
	    cmd->resp.bytes.len <= UPDATE_BYTES;
}

bool
room_is_small_hash(struct worker *w, const struct store_key *key)
{
	struct store_entry entry;
	bool is_small;

	store_enter(w->store, key, &entry);
	is_small = entry.found && store_type_family(entry.view.type) == STORE_HASH &&
	    !structure_view_is_tree(&entry.view);
	store_leave(&entry);
	return is_small;
}

static bool
adds_data(const struct command *cmd)
{
	if (cmd->op >= RESP_OP_FIRST)
		return resp_adds_data(cmd->op);
	if (cmd->op == OP_RESTORE)
		return !(cmd->meta.flags & META_FLAG('d'));
	return command_infos[cmd->op].flags & CMD_VALUE;
}

/* Whether OPTION is among the arguments from FIRST on. If memory is out, the answer is IN_DOUBT. */
static bool
has_option(const struct resp_request *request, uint32_t first, const char *option, bool in_doubt)
{
	const bool is_inline = request->kept == 0;
	char *text = is_inline ? malloc(request->bytes.len) : NULL;
	struct resp_reader reader;
	bool is_found = false;

	if (is_inline && text == NULL)
		return in_doubt;
	reader = resp_reader_of(request->bytes, text);
	for (uint32_t i = 0; i < request->argc && !is_found; i++)
		is_found = resp_word_is(resp_read(&reader), option) && i >= first;
	free(text);
	return is_found;
}

bool
write_replaces_value(const struct command *cmd)
{
	switch (cmd->op) {
	case OP_RESP_SET:
		return !has_option(&cmd->resp, 3, "nx", true) &&
		    !has_option(&cmd->resp, 3, "ifeq", true);
	case OP_RESP_RESTORE:
		return has_option(&cmd->resp, 4, "replace", false);
	case OP_RESP_SETEX:
	case OP_RESP_PSETEX:
	case OP_RESP_GETSET:
		return true;
	default:
		return command_infos[cmd->op].flags & CMD_SET;
	}
}

enum write_effect
write_effect_of(struct worker *w, const struct command *cmd, const struct store_key *key)
{
	if (!adds_data(cmd))
		return WRITE_REMOVES;
	if (key == NULL || !is_short_hash_write(cmd))
		return WRITE_ADDS;
	if (w->cluster != NULL && command_routes(w)->primary(w, key, false) != ROUTE_LOCAL)
		return w->server->settings->sidecar ? WRITE_ADDS : WRITE_MAY_UPDATE;
	return room_is_small_hash(w, key) ? WRITE_UPDATES : WRITE_ADDS;
}

/* The first write decides. If that only tidies, what it removes may not exist, so a later addition
 * counts as an update. A script judges its own room, so a later write only adds a condition. */
void
room_need_add(
    struct room_need *n, struct worker *w, const struct command *cmd, const struct store_key *key)
{
	if (resp_row(cmd->op)->group == RESP_GROUP_SCRIPTING) {
		n->has_script = true;
		return;
	}
	if (!n->has_plain_write)
		n->effect = write_effect_of(w, cmd, key);
	else if (!n->only_tidies)
		return;
	else if (resp_adds_data(cmd->op))
		n->effect = WRITE_UPDATES;
	if (n->effect != WRITE_REMOVES)
		n->access = RESERVE_ACCESS_PART;
	else if (!n->has_script && !n->has_plain_write)
		n->access = RESERVE_ACCESS_ALL;
	n->has_plain_write = true;
	n->only_tidies = resp_has_trait(cmd->op, TRAIT_TIDIES);
}

enum pool_room
room_for_key(struct worker *w, const struct store_key *key, bool anywhere)
{
	if (w->cluster == NULL)
		return write_reserve_room(w->store, quota_slot(w->store, key));
	return w->server->settings->sidecar ? POOL_ROOM_FREE
					    : command_routes(w)->room(w, key, anywhere);
}

static bool
takes_lock(const struct command *cmd)
{
	const struct resp_request *request = &cmd->resp;

	if (cmd->op != OP_RESP_SET || request->argc < 6 || request->bytes.len > UPDATE_BYTES)
		return false;
	return has_option(request, 3, "nx", false) &&
	    (has_option(request, 3, "ex", false) || has_option(request, 3, "px", false));
}

/* Locks are new keys, and only the reserve bounds their number. So they are refused if a holder
 * lacks room while this node would not borrow for them. */
static bool
admits_lock(struct worker *w, const struct store_key *key)
{
	const enum pool_room room = room_for_key(w, key, false);

	if (room == POOL_ROOM_LOW || !write_reserve_is_ample(w->store))
		return false;
	return room == POOL_ROOM_FREE ||
	    write_reserve_room(w->store, quota_slot(w->store, key)) == POOL_ROOM_FULL;
}

enum reserve_access
room_for_command(struct worker *w, const struct command *cmd, const struct store_key *key)
{
	enum pool_room room;

	if (!adds_data(cmd))
		return RESERVE_ACCESS_ALL;
	if (key != NULL && takes_lock(cmd))
		return admits_lock(w, key) ? RESERVE_ACCESS_PART : RESERVE_ACCESS_NONE;
	if (key == NULL || !is_short_hash_write(cmd))
		return RESERVE_ACCESS_NONE;
	room = room_for_key(w, key, false);
	return room == POOL_ROOM_FREE || room_admits(room, write_effect_of(w, cmd, key))
	    ? RESERVE_ACCESS_PART
	    : RESERVE_ACCESS_NONE;
}
