/* server/resp/admin/config_fixed.c: see config_fixed.h. */
#include "server/resp/admin/config_fixed.h"

#include "auth/password.h"
#include "proto/resp/table.h"
#include "server/core/conn.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/local_users.h"
#include "server/resp/impl.h"
#include "server/settings/redis_tuning.h"
#include "server/settings/settings.h"

/* The default of -I under a profile has this much room for a key. */
#define KEY_ROOM ((uint64_t)65 << 10)

const char *
config_check_appendonly(const struct conn *c, struct slice value)
{
	if (resp_word_is(value, "no"))
		return NULL;
	if (!resp_word_is(value, "yes"))
		return "argument must be 'yes' or 'no'";
	if (c->worker->server->journal == NULL)
		return "this server saves no keys: restart it with --appendonly yes or --data-dir";
	return NULL;
}

const char *
config_check_appendfsync(const struct conn *c, struct slice value)
{
	const struct settings *s = c->worker->server->settings;
	const bool wants_always = resp_word_is(value, "always");

	if (resp_word_is(value, "no"))
		return NULL;
	if (!wants_always && !resp_word_is(value, "everysec"))
		return "argument(s) must be one of the following: everysec, always, no";
	if (s->sync == JOURNAL_SYNC_NEVER || (wants_always && s->sync != JOURNAL_SYNC_ALWAYS))
		return "syncing more often needs a restart, with --appendonly yes and --appendfsync, or with --sync";
	return NULL;
}

/* As in redis.conf, a limit that is too high stands for the highest one. */
const char *
config_check_bulk_length(const struct conn *c, struct slice value)
{
	const uint64_t limit = c->worker->server->settings->item_size_max;
	uint64_t bytes;

	if (!redis_size_parse(value, &bytes) || bytes > INT64_MAX)
		return "argument must be a memory value";
	if (bytes + KEY_ROOM < limit)
		return "a lower limit needs a restart, with --proto-max-bulk-len or -I";
	return NULL;
}

static bool
is_only_password(const struct worker *w, struct slice value)
{
	const struct user *user;

	if (w->users == NULL || !w->users->users.is_acl)
		return value.len == 0 && !w->server->auth_required;
	user = users_find(&w->users->users, SLICE_LITERAL(USER_DEFAULT));
	if (value.len == 0)
		return slice_is(user->hash, PASSWORD_ANY);
	return password_list_count(user->hash) == 1 && password_list_fits(value, user->hash);
}

const char *
config_check_password(const struct conn *c, struct slice value)
{
	if (c->worker->server->local_users != NULL)
		return memchr(value.ptr, '\0', value.len) != NULL || value.len > USERS_EDIT_MAX
		    ? "a password has at most 32768 bytes, and no zero byte"
		    : NULL;
	if (is_only_password(c->worker, value))
		return NULL;
	if (c->worker->server->users != NULL)
		return "the password is unchanged: the users are cluster state, so use ringctl users password NAME, or ACL SETUSER";
	return "the password is unchanged: set it in the configuration of every node, and restart them, or send SIGHUP if a file already has one";
}

bool
config_shows_password(const struct conn *c)
{
	const struct user *user = conn_user(c);

	if (!worker_has_logins(c->worker))
		return true;
	return c->worker->server->local_users != NULL && user != NULL &&
	    resp_acl_has_for(user, OP_RESP_CONFIG_SET, USER_ADMINISTER);
}

void
config_reply_local(struct conn *c, bool is_password)
{
	struct buffer text = {0};

	if (is_password)
		local_users_get_password(c->worker->server->local_users, &text);
	else
		local_users_get_acl_file(c->worker->server->local_users, &text);
	if (text.failed)
		resp_memory_error(c);
	else
		resp_bulk(c, buffer_bytes(&text));
	if (text.len > 0)
		explicit_bzero(text.data, text.len);
	buffer_fini(&text);
}
