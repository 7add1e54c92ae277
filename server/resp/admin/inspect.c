/* server/resp/admin/inspect.c: see inspect.h. */
#include "server/resp/admin/inspect.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cluster/key_encode.h"
#include "proto/resp/keys.h"
#include "server/resp/acl/acl.h"
#include "server/resp/session.h"

/* Visits the keys of CMD, which has CMD_KEY. TEXT is as for resp_reader_of. */
static void
visit_keys(
    const struct command *cmd, char *text, unsigned db, request_key_visitor *visit, void *context)
{
	const struct resp_row *row = resp_row(cmd->op);
	struct resp_reader reader = resp_reader_of(cmd->resp.bytes, text);
	const struct resp_keys keys = resp_row_is_movable(row)
	    ? resp_movable_keys(row, reader, cmd->resp.argc)
	    : resp_row_keys(row, NULL, cmd->resp.argc);
	const uint32_t count = MIN(keys.count, INSPECTED_KEYS_MAX);
	char name[KEY_NAME_MAX];

	for (uint32_t word = 0, i = 0; i < count && word < cmd->resp.argc; word++) {
		const struct slice key = resp_read(&reader);

		if (word != resp_keys_index(row, keys, i))
			continue;
		i++;
		if (key.len <= KEY_BYTES_MAX)
			visit(context, key_encode(name, db, key));
	}
}

size_t
resp_inspect_in(unsigned db, struct slice window, request_key_visitor *visit, void *context)
{
	const struct resp_limits limits = {.command_max = INT32_MAX};
	struct parse_error error;
	struct command cmd;
	char *text = NULL;

	if (resp_parse(window, &limits, NULL, &cmd, &error) != PARSE_COMMAND)
		return 0;
	if (!(resp_row(cmd.op)->flags & CMD_KEY))
		return cmd.used;
	if (!resp_is_inline(cmd.resp.bytes) || (text = malloc(cmd.resp.bytes.len)) != NULL)
		visit_keys(&cmd, text, db, visit, context);
	free(text);
	return cmd.used;
}

size_t
resp_inspect(const struct conn *c, struct slice window, request_key_visitor *visit, void *context)
{
	return c->session != NULL ? resp_inspect_in(resp_db(c), window, visit, context) : 0;
}

struct client_names
resp_names_of(const struct conn *c)
{
	const struct resp_session *s = c->session;

	return (struct client_names){s->name, s->library, s->library_version};
}

bool
resp_may_list_clients(const struct user *user, unsigned permissions)
{
	return resp_acl_has_for(user, OP_RESP_CLIENT_LIST, permissions);
}
