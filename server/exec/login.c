/* server/exec/login.c: logins in the memcached protocols, and their replies. */
#include <string.h>
#include <strings.h>

#include "auth/auth_sasl.h"
#include "proto/binary.h"
#include "proto/reply.h"
#include "server/command/authorize.h"
#include "server/core/logins_sasl.h"
#include "server/exec/impl.h"

/* Answers the login COMMAND, whose slices may no longer be valid. */
static void
answer_login(struct conn *c, const void *command, bool right)
{
	const struct command *cmd = command;

	if (!right && authorize_refuse_outdated(c, command_reply_to(cmd)))
		return;
	if (c->protocol == PROTOCOL_TEXT)
		exec_reply(c, right ? REPLY_STORED : REPLY_AUTH_FAILURE);
	else if (right)
		binary_text(c, cmd, SLICE_LITERAL("Authenticated"));
	else
		binary_status(c, cmd, BINARY_STATUS_AUTH_ERROR, 0);
}

void
begin_login(struct conn *c, const struct command *cmd, struct slice name, struct slice password)
{
	conn_log_in(c, name, password, answer_login, cmd, sizeof(*cmd));
}

/* Splits a message of PLAIN (RFC 4616): an identity to act for, which is ignored, NUL, user, NUL, password. */
static bool
split_plain(struct slice message, struct slice *user, struct slice *password)
{
	const char *end = message.ptr + message.len;
	const char *first = message.len > 0 ? memchr(message.ptr, '\0', message.len) : NULL;
	const char *second;

	if (first == NULL)
		return false;
	second = memchr(first + 1, '\0', (size_t)(end - first - 1));
	if (second == NULL)
		return false;
	*user = slice_of(first + 1, (size_t)(second - first - 1));
	*password = slice_of(second + 1, (size_t)(end - second - 1));
	return true;
}

static void
send_challenge(struct conn *c, const void *command, struct slice challenge)
{
	const struct command *cmd = command;
	char *p = outq_reserve(&c->out, &c->worker->source, BINARY_HEADER_SIZE + challenge.len);

	if (p != NULL)
		outq_commit(&c->out,
		    reply_binary_failure(p, &cmd->binary, BINARY_STATUS_AUTH_CONTINUE, challenge));
}

static void
take_step(struct conn *c, const struct command *cmd, bool is_first)
{
	const struct login_step step = {
	    .is_first = is_first,
	    .mechanism = cmd->key,
	    .message = cmd->value,
	    .reply = answer_login,
	    .challenge = send_challenge,
	};

	conn_log_in_step(c, &step, cmd, sizeof(*cmd));
}

void
exec_sasl_mechanisms(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	binary_text(c, cmd, auth_sasl_mechanisms());
}

void
exec_sasl_auth(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const bool is_plain = cmd->key.len == 5 && strncasecmp(cmd->key.ptr, "PLAIN", 5) == 0;
	struct slice user, password;

	if (is_plain && auth_sasl_offers_plain() && split_plain(cmd->value, &user, &password))
		begin_login(c, cmd, user, password);
	else
		take_step(c, cmd, true);
}

void
exec_sasl_step(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	take_step(c, cmd, false);
}
