/* server/resp/acl/acl_log.c: ACL LOG. Like the slow log, it shows what has happened on this node. */
#include <sys/param.h>

#include "auth/denials.h"
#include "auth/selector.h"
#include "base/atomics.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/resp/admin/config_tuning.h"
#include "server/resp/admin/tools.h"
#include "server/settings/settings.h"

#define DEFAULT_COUNT 10

static uint64_t
longest_log(const struct server *server)
{
	const unsigned id = redis_tuning_find(SLICE_LITERAL("acllog-max-len"));
	const struct redis_tuning_value value = config_tuning_get(server, id);
	const char *text = value.is_set ? value.text : redis_tuning_row(id)->initial;
	uint64_t length;

	return number_parse_u64(slice_of_string(text), &length) ? length : 0;
}

/* Under Redis' rules, the right to run ACL LOG is enough. */
static bool
may_see_keys(const struct conn *c)
{
	const struct user *user = conn_user(c);

	if (!load_relaxed(&c->worker->server->settings->dump_enabled))
		return false;
	return user == NULL || user_has_only_rules(user) || user_has(user, USER_DUMP);
}

static void
reply_field(struct conn *c, const char *name, struct slice value)
{
	resp_bulk_string(c, name);
	resp_bulk(c, value);
}

static void
reply_entry(struct conn *c, const struct denial *d, uint64_t now_ms)
{
	static const char *const reasons[] = {[DENIED_LOGIN] = "auth",
	    [DENIED_COMMAND] = "command",
	    [DENIED_KEY] = "key",
	    [DENIED_CHANNEL] = "channel",
	    [DENIED_DATABASE] = "database"};
	static const char *const contexts[] = {
	    [DENIED_AT_TOP] = "toplevel", [DENIED_IN_MULTI] = "multi", [DENIED_IN_SCRIPT] = "lua"};
	const bool is_hidden = d->reason == DENIED_KEY && !may_see_keys(c);

	resp_map(c, 10);
	resp_integer_field(c, "count", (int64_t)d->count);
	reply_field(c, "reason", slice_of_string(reasons[d->reason]));
	reply_field(c, "context", slice_of_string(contexts[d->context]));
	reply_field(c, "object", is_hidden ? SLICE_LITERAL("(redacted)") : d->object);
	reply_field(c, "username", d->user);
	resp_bulk_string(c, "age-seconds");
	resp_double(c, (double)(now_ms - MIN(now_ms, d->updated_ms)) / 1000);
	reply_field(c, "client-info", d->client);
	resp_integer_field(c, "entry-id", (int64_t)d->id);
	resp_integer_field(c, "timestamp-created", (int64_t)d->created_ms);
	resp_integer_field(c, "timestamp-last-updated", (int64_t)d->updated_ms);
}

static void
reply_entries(struct conn *c, uint64_t wanted)
{
	const uint64_t longest = longest_log(c->worker->server), now_ms = realtime_ms();
	struct buffer copy = {0};
	const size_t count = denials_copy(&copy, MIN(wanted, longest));
	struct denial d;

	if (copy.failed) {
		resp_memory_error(c);
	} else {
		resp_array(c, count);
		for (struct slice rest = buffer_bytes(&copy); denials_take(&rest, &d);)
			reply_entry(c, &d, now_ms);
	}
	buffer_fini(&copy);
}

void
resp_exec_acl_log(const struct resp_call *call)
{
	int64_t wanted = DEFAULT_COUNT;

	if (call->argc > 3) {
		resp_subcommand_error(call);
	} else if (call->argc == 3 && resp_word_is(call->argv[2], "reset")) {
		denials_clear();
		authorize_note_admin(
		    call->conn, call->cmd, call->row->name, SLICE_LITERAL("reset"));
		resp_ok(call->conn);
	} else if (call->argc == 2 || resp_integer_arg(call, 2, &wanted)) {
		reply_entries(call->conn, (uint64_t)MAX(wanted, 0));
	}
}
