/* server/command/authorize.c: see authorize.h. */
#include "server/command/authorize.h"

#include <stdio.h>

#include "auth/selector.h"
#include "base/printable.h"
#include "server/command/command.h"
#include "server/command/outcome.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/settings/settings.h"

/* Returns what `stats` needs with LINE behind it. */
static unsigned
groups_of_stats(struct slice line)
{
	static const struct {
		const char *word, *next; /* NULL: any */
		unsigned groups;
	} rows[] = {
	    {"cachedump", NULL, USER_DUMP},
	    {"bigkeys", NULL, USER_DUMP},
	    {"hotkeys", NULL, USER_DUMP},
	    {"nearkeys", NULL, USER_DUMP},
	    {"slow", NULL, USER_DUMP},
	    {"actions", NULL, USER_DUMP},
	    {"activity", NULL, USER_DUMP},
	    {"detail", "dump", USER_DUMP},
	    {"detail", NULL, USER_ADMINISTER},
	    {"reset", NULL, USER_ADMINISTER},
	    {"sizes_enable", NULL, USER_ADMINISTER},
	    {"sizes_disable", NULL, USER_ADMINISTER},
	};
	struct slice word, next;

	(void)proto_token_next(&line, &word);
	if (slice_is(word, "nodes"))
		(void)proto_token_next(&line, &word);
	/* With a prefix, even the totals show which keys exist. */
	if (proto_token_next(&line, &next) && slice_is(word, "memory"))
		return USER_DUMP;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (slice_is(word, rows[i].word) &&
		    (rows[i].next == NULL || slice_is(next, rows[i].next)))
			return rows[i].groups;
	return 0;
}

unsigned
command_groups(const struct command *cmd)
{
	const unsigned needs = command_rows[cmd->op].permission;

	if (needs == NEEDS_BY_GROUP)
		return groups_of_stats(cmd->rest);
	return needs == NEEDS_READ_WRITE && command_only_reads(cmd) ? NEEDS_READ : needs;
}

bool
command_is_flush(const struct command *cmd)
{
	return command_rows[cmd->op].permission == NEEDS_FLUSH;
}

struct auth_verdict
authorize_user(const struct user *user, struct demand demand)
{
	const struct slice first = demand.key_count > 0 ? demand.keys[0] : SLICE_LITERAL("");

	if (user == NULL)
		return (struct auth_verdict){AUTH_NO_LOGIN, first};
	if (!user_has(user, demand.permissions))
		return (struct auth_verdict){AUTH_NO_PERMISSION, first};
	for (size_t i = 0; i < demand.key_count; i++)
		if (!user_shares_key(user, demand.permissions, demand.keys[i * demand.stride]))
			return (struct auth_verdict){
			    AUTH_FOREIGN_KEY, demand.keys[i * demand.stride]};
	return (struct auth_verdict){AUTH_PERMITTED, first};
}

/* A connection is authenticated without a user if there is no users file, or if it is trusted. */
struct auth_verdict
authorize_client(const struct conn *c, struct demand demand)
{
	struct auth_verdict verdict = authorize_user(conn_user(c), demand);

	if (verdict.kind == AUTH_NO_LOGIN && c->authenticated)
		verdict.kind = AUTH_PERMITTED;
	return verdict;
}

void
authorize_note_denial(
    const struct conn *c, const char *name, struct slice key, struct denial denial)
{
	denial.user = conn_user_name(c);
	conn_note_denial(c, denial);
	if (key.len == 0 || !conn_audit_key(c, name, key, true))
		conn_audit(c, LOG_LEVEL_WARN, "%s%s%.*s refused", name, key.len > 0 ? " " : "",
		    (int)key.len, key.ptr);
}

static void
note_refusal(const struct conn *c, const char *name, struct slice key, bool is_for_key)
{
	const struct denial of_key = {.reason = DENIED_KEY, .object = key};
	const struct denial of_command = {
	    .reason = DENIED_COMMAND, .object = slice_of_string(name)};

	authorize_note_denial(c, name, key, is_for_key && key.len > 0 ? of_key : of_command);
}

void
authorize_note_refusal(const struct conn *c, const char *name, struct slice key)
{
	note_refusal(c, name, key, true);
}

/* Replies that the client may not run the command, and audits the attempt. */
static void
refuse(struct conn *c, struct reply_to to, struct auth_verdict verdict)
{
	outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NOT_PERMITTED});
	note_refusal(c, command_infos[to.op].name, verdict.key, verdict.kind == AUTH_FOREIGN_KEY);
}

bool
authorize_refuse_outdated(struct conn *c, struct reply_to to)
{
	if (!user_list_is_outdated(c->worker->users))
		return false;
	to.noreply = false;
	outcome_reply(c, to,
	    (struct outcome){.kind = OUTCOME_REFUSED, .why = SLICE_LITERAL(LOGINS_NOT_CURRENT)});
	return true;
}

/* The log always shows who has stopped the server. */
static enum log_level
admin_level(const struct server *server, const char *name)
{
	return strcmp(name, "shutdown") == 0 ? LOG_LEVEL_NOTICE : audit_level(server);
}

/* What the user's key prefixes must cover: the first key, or the prefix of a flush. */
static struct slice
scope_of(const struct command *cmd)
{
	const bool has_key = (command_infos[cmd->op].flags & (CMD_KEY | CMD_KEYS)) != 0;

	return has_key || cmd->op == OP_FLUSH_PREFIX ? cmd->key : SLICE_LITERAL("");
}

void
authorize_note_admin(
    const struct conn *c, const struct command *cmd, const char *name, struct slice prefix)
{
	const struct server *server = c->worker->server;
	const bool flushes =
	    command_is_flush(cmd) && load_relaxed(&server->settings->flush_enabled);
	const enum log_level level = admin_level(server, name);
	char text[PRINTABLE_MAX(PROTO_PREFIX_MAX)], line[LOG_LINE_MAX];

	if (!flushes && level > log_get_level())
		return;
	prefix.len = prefix.len < PROTO_PREFIX_MAX ? prefix.len : PROTO_PREFIX_MAX;
	prefix = printable_write(text, prefix);
	(void)snprintf(line, sizeof(line), "%s%s%.*s", name, prefix.len > 0 ? " " : "",
	    (int)prefix.len, prefix.ptr);
	if (flushes)
		conn_audit_flush(c, line, prefix.len > 0);
	else
		conn_audit(c, level, "%s", line);
}

bool
authorize_any(struct conn *c, const struct command *cmd, struct reply_to to)
{
	const struct command_info *info = &command_infos[cmd->op];
	const struct protocol_ops *protocol = protocol_of(c);
	const bool has_key = (info->flags & (CMD_KEY | CMD_KEYS)) != 0;
	const struct user *user = conn_user(c);
	const struct slice scope = scope_of(cmd);
	struct auth_verdict verdict;

	if (protocol->log_in != NULL && conn_may_log_in(c) && protocol->log_in(c, cmd))
		return false;
	if (info->flags & CMD_UNAUTHENTICATED)
		return true;
	verdict = authorize_client(c,
	    demand_of_key(command_groups(cmd), has_key || command_is_flush(cmd) ? &scope : NULL));
	if (verdict.kind == AUTH_NO_LOGIN) {
		if (!authorize_refuse_outdated(c, to))
			outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NOT_PERMITTED});
		conn_close(c, CONN_ERROR);
		return false;
	}
	if (verdict.kind != AUTH_PERMITTED ||
	    (user != NULL &&
		!user_shares(
		    user, command_groups(cmd) | (info->flags & CMD_STATS ? USER_INFO : 0)))) {
		refuse(c, to, verdict);
		return false;
	}
	/* From here on, a command is never taken for a login. */
	c->authenticated |= user != NULL && has_key && user_is_free(user);
	if (info->flags & CMD_ADMIN)
		authorize_note_admin(
		    c, cmd, info->name, cmd->op == OP_CHANGES ? cmd->admin.words[0] : scope);
	return true;
}

/* A reload may have removed the user in the middle of the command. */
bool
authorize_key(struct conn *c, enum opcode op, struct slice key)
{
	const struct demand demand = demand_of_key(command_rows[op].permission, &key);

	if (authorize_user(conn_user(c), demand).kind == AUTH_PERMITTED)
		return true;
	refuse(
	    c, (struct reply_to){.op = (uint16_t)op}, (struct auth_verdict){AUTH_FOREIGN_KEY, key});
	return false;
}

void
authorize_audit(const struct conn *c, const struct command *cmd)
{
	const struct command_info *info = &command_infos[cmd->op];

	if (info->flags & (CMD_KEY | CMD_KEYS))
		(void)conn_audit_key(c, info->name, cmd->key, false);
}
