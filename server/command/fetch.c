/* server/command/fetch.c: see fetch.h. */
#include "server/command/fetch.h"

#include "server/command/command.h"

static bool
replaces_any_item(const struct command *cmd)
{
	const struct command_info *info = &command_infos[cmd->op];

	if (!(info->flags & CMD_SET))
		return false;
	if (info->surface == SURFACE_META || info->surface == SURFACE_REST)
		return cmd->meta.mode == 'S' && !(cmd->meta.flags & META_FLAG('C'));
	return info->surface != SURFACE_BINARY || cmd->cas == 0;
}

unsigned
fetch_needs(enum parse_result result, const struct command *cmd, const struct parse_error *error)
{
	if (result == PARSE_ERROR)
		return error->too_large && error->drop_key ? FETCH_DROP : 0;
	if (result == PARSE_MORE || !(command_infos[cmd->op].flags & (CMD_KEY | CMD_KEYS)))
		return 0;
	if (command_infos[cmd->op].surface == SURFACE_RESP &&
	    (cmd->resp.queued || cmd->resp.keyless))
		return 0;
	if (command_only_reads(cmd))
		return FETCH_ITEM;
	return replaces_any_item(cmd) ? FETCH_DROP : FETCH_ITEM | FETCH_DROP;
}

void
fetch_begin(struct worker *w, struct fetch_wait *wait)
{
	ASSERT(worker_is_own(w));
	fetch_cancel(w, wait);
	*wait =
	    (struct fetch_wait){.done = wait->done, .routes = route_view_of(w), .users = w->users};
}

void
fetch_ask(struct worker *w, struct fetch_wait *wait, struct slice name, unsigned needs)
{
	struct store_key key;

	if (needs == 0)
		return;
	key = store_key(w->store, name.ptr, name.len);
	if (w->cluster == NULL || command_routes(w)->primary(w, &key, false) == ROUTE_LOCAL)
		w->server->source->ask(w, wait, &key, needs);
}

bool
fetch_is_current(const struct worker *w, const struct fetch_wait *wait)
{
	return wait->users == w->users && route_view_equal(wait->routes, route_view_of(w));
}
