/* server/core/logins_audit.c: what follows from a connection's user: audit lines and the right to
 * refill. See logins.h. */
#include "auth/audit.h"
#include "auth/audited_keys.h"
#include "base/assert.h"
#include "base/key_name.h"
#include "base/monotonic.h"
#include "server/core/listen.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"

/* The origin of inner connections that execute the commands of ringctl. */
static const struct listener operators = {.fd = -1};

/* Whether C carries a request of server/http, which checks and audits its clients itself. */
static bool
is_http(const struct conn *c)
{
	return c->from != NULL && c->from != &operators && c->from->fd < 0 && !c->from->browses;
}

void
conn_audit_as_operator(struct conn *c)
{
	ASSERT(c->inner);
	c->from = &operators;
}

bool
conn_may_log_in(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return !c->authenticated && !c->inner &&
	    (user == NULL || slice_is(user->name, USER_ANYBODY));
}

bool
conn_may_refill(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return !is_http(c) && (user == NULL || user_has(user, USER_WRITE));
}

enum log_level
audit_level(const struct server *server)
{
	if (server->auth_required || logins_have_list(server->logins) || server->audited != NULL)
		return LOG_LEVEL_NOTICE;
	return LOG_LEVEL_INFO;
}

static struct slice
user_name(const struct conn *c)
{
	const struct user *user = conn_user(c);

	if (c->from == &operators)
		return SLICE_LITERAL("(operator)");
	if (c->from != NULL && c->from->has_token)
		return SLICE_LITERAL("(token)");
	return user != NULL ? user->name : SLICE_LITERAL("");
}

struct slice
conn_actor(const struct conn *c)
{
	const struct slice name = is_http(c) ? conn_user_name(c) : user_name(c);

	return slice_is(name, USER_ANYBODY) ? SLICE_LITERAL("") : name;
}

void
conn_audit(const struct conn *c, enum log_level level, const char *format, ...)
{
	char from[ENDPOINT_TEXT_MAX];
	va_list arguments;

	if (is_http(c) || level > log_get_level())
		return;
	endpoint_text(&c->endpoint, from);
	va_start(arguments, format);
	audit_va(level, user_name(c), from, format, arguments);
	va_end(arguments);
}

void
conn_audit_flush(const struct conn *c, const char *command, bool by_prefix)
{
	char from[ENDPOINT_TEXT_MAX];

	endpoint_text(&c->endpoint, from);
	audit_flush(user_name(c), from, command, by_prefix);
}

bool
conn_audit_key(const struct conn *c, const char *command, struct slice key, bool refused)
{
	struct audited_keys *audited = c->worker->server->audited;
	char from[ENDPOINT_TEXT_MAX];

	if ((c->inner && c->from != &operators && !conn_front(c)->scripted) || is_http(c) ||
	    !audited_keys_match(audited, key_name_parse(key).head))
		return false;
	endpoint_text(&c->endpoint, from);
	audited_keys_log(audited, &(struct key_access){user_name(c), from, command, key, refused});
	return true;
}

/* For scripts and the memcached protocols. Clients' parsers require these fields. */
static void
describe_briefly(const struct conn *c, struct slice user, struct buffer *text)
{
	char from[ENDPOINT_TEXT_MAX];
	struct slice address;

	endpoint_text(&c->endpoint, from);
	address = slice_of_string(from);
	(void)slice_take_until(&address, ':');
	buffer_printf(text,
	    "id=0 addr=%s name= age=0 idle=0 flags=N db=0 sub=0 psub=0 multi=-1 qbuf=0 qbuf-free=0"
	    " argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0 user=%.*s",
	    address.ptr, (int)user.len, user.ptr);
}

void
conn_note_denial(const struct conn *c, struct denial denial)
{
	const char *command = "auth";
	struct buffer client = {0};

	if (denial.user.len == 0 || slice_is(denial.user, USER_ANYBODY))
		denial.user = SLICE_LITERAL(USER_DEFAULT);
	if (!c->inner && protocol_of(c)->describe_client != NULL && c->session != NULL)
		command = protocol_of(c)->describe_client(c, &client);
	else
		describe_briefly(c, denial.user, &client);
	if (denial.reason == DENIED_LOGIN)
		denial.object = slice_of_string(command);
	denial.client = text_trimmed(buffer_bytes(&client));
	denials_add(denial, realtime_ms());
	buffer_fini(&client);
}

void
conn_note_failed_login(const struct conn *c, struct slice name, bool exists)
{
	if (!exists && !slice_is(name, USER_DEFAULT))
		name = SLICE_LITERAL("(unknown)");
	conn_note_denial(c, (struct denial){.reason = DENIED_LOGIN, .user = name});
}
