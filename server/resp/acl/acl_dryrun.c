/* server/resp/acl/acl_dryrun.c: ACL DRYRUN. */
#include "server/core/logins.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/renames.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"

/* Sets r->op. If the words are no command, replies and returns false. */
static bool
find_command(struct conn *c, struct acl_request *r)
{
	const struct user_list *list = c->worker->users;

	r->op = resp_find(RESP_OP_NONE, r->argv[0]);
	if (r->op != RESP_OP_NONE && (resp_row(r->op)->flags & RESP_CONTAINER) && r->argc > 1)
		r->op = resp_find(r->op, r->argv[1]);
	if (r->op == RESP_OP_NONE || !resp_is_public(r->op) ||
	    (list != NULL && resp_renames_hide(&list->users, r->argv[0]))) {
		resp_error(
		    c, "ERR Command '%.*s' not found", resp_shown(r->argv[0]), r->argv[0].ptr);
		return false;
	}
	if (resp_row_accepts(resp_row(r->op), r->argc))
		return true;
	resp_error(c, "ERR wrong number of arguments for '%s' command", resp_row(r->op)->name);
	return false;
}

/* CONFIG SET checks these itself, for each parameter. */
static unsigned
permissions_of(const struct acl_request *r)
{
	unsigned permissions =
	    command_rows[r->op].permission | resp_acl_option_needs(r->op, r->argc, r->argv);

	for (uint32_t i = 2; r->op == OP_RESP_CONFIG_SET && i < r->argc; i += 2)
		permissions |= resp_word_is(r->argv[i], "notify-keyspace-events") ? USER_WATCH
										  : USER_ADMINISTER;
	return permissions;
}

/* For a user without rules. As in Redis, it does not matter whether the user is off. */
static struct auth_verdict
check_permissions(const struct user *user, const struct acl_request *r)
{
	const struct resp_row *row = resp_row(r->op);
	const struct resp_keys keys = resp_row_keys(row, r->argv, r->argc);
	const unsigned granted = user->groups | user->permissions;

	if (!resp_acl_is_within(granted | (user->prefix_count > 0 ? SELECTOR_IS_PREFIXED : 0), r))
		return (struct auth_verdict){.kind = AUTH_NO_PERMISSION};
	if (r->op == OP_RESP_FLUSH_PREFIX && !user_has_key(user, r->argv[1]))
		return (struct auth_verdict){AUTH_FOREIGN_KEY, r->argv[1]};
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = r->argv[resp_keys_index(row, keys, i)];

		if (!user_has_key(user, key))
			return (struct auth_verdict){AUTH_FOREIGN_KEY, key};
	}
	return (struct auth_verdict){.kind = AUTH_PERMITTED};
}

static void
reply_denial(struct conn *c, const struct denial *d)
{
	static const char *const words[][2] = {[DENIED_COMMAND] = {"run the '", "' command"},
	    [DENIED_KEY] = {"access the '", "' key"},
	    [DENIED_CHANNEL] = {"access the '", "' channel"},
	    [DENIED_DATABASE] = {"access database ", ""}};
	struct buffer text = {0};

	buffer_printf(&text, "User %.*s has no permissions to %s", (int)d->user.len, d->user.ptr,
	    words[d->reason][0]);
	buffer_append(&text, d->object);
	buffer_printf(&text, "%s", words[d->reason][1]);
	if (text.failed)
		resp_memory_error(c);
	else
		resp_bulk(c, buffer_bytes(&text));
	buffer_fini(&text);
}

void
resp_acl_dry_run(const struct resp_call *call, const struct user *user)
{
	struct acl_request r = {
	    .argc = call->argc - 3, .argv = call->argv + 3, .db = resp_db(call->conn)};
	struct auth_verdict verdict;
	char number[ACL_NUMBER_MAX];
	struct denial denial;

	if (!find_command(call->conn, &r))
		return;
	r.permissions = permissions_of(&r);
	verdict = user->rules.len > 0 ? resp_acl_check(user, &r) : check_permissions(user, &r);
	if (verdict.kind == AUTH_PERMITTED) {
		resp_ok(call->conn);
		return;
	}
	denial = resp_acl_explain(user, &r, verdict, number);
	reply_denial(call->conn, &denial);
}
