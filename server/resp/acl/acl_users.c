/* server/resp/acl/acl_users.c: ACL USERS, LIST and GETUSER. Users of every source are described by the
 * rules of Redis that permit the same commands. */
#include "auth/password.h"
#include "auth/user_rules.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/core/logins.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"
#include "server/settings/settings.h"

/* The users of this node, under their names for Redis clients. */
struct roll {
	const struct users *source;           /* NULL without a file of users */
	struct buffer users;                  /* struct user */
	struct buffer names;                  /* of -Y or -S */
	struct buffer commands[USER_ALL + 1]; /* the rules for each set of permissions, on demand */
	struct buffer keys, channels, rules;  /* of the selector that is being described */
	struct buffer line;
};

static void
add_user(struct roll *r, struct user user)
{
	buffer_append(&r->users, slice_of((const char *)&user, sizeof(user)));
}

/* Clients that have not logged in are the user "default" to Redis, unless that name is taken. */
static void
add_list(struct roll *r, const struct users *users)
{
	const bool has_default = users_find(users, SLICE_LITERAL(USER_DEFAULT)) != NULL;

	for (unsigned i = 0; i < users->count; i++) {
		struct user user = users->list[i];

		if (slice_is(user.name, USER_ANYBODY)) {
			if (user.is_implied)
				continue;
			user.hash = SLICE_LITERAL(PASSWORD_ANY);
			user.name = has_default ? user.name : SLICE_LITERAL(USER_DEFAULT);
		}
		add_user(r, user);
	}
}

static void
roll_fini(struct roll *r)
{
	for (unsigned i = 0; i <= USER_ALL; i++)
		buffer_fini(&r->commands[i]);
	buffer_fini(&r->users);
	buffer_fini(&r->names);
	buffer_fini(&r->keys);
	buffer_fini(&r->channels);
	buffer_fini(&r->rules);
	buffer_fini(&r->line);
}

/* If memory is out, replies and returns false. */
static bool
roll_init(struct roll *r, struct conn *c)
{
	const struct worker *w = c->worker;
	struct user user = {.name = SLICE_LITERAL(USER_DEFAULT), .groups = USER_ALL};

	*r = (struct roll){0};
	if (w->users != NULL) {
		r->source = &w->users->users;
		add_list(r, r->source);
	} else if (worker_has_logins(w)) {
		logins_names(w->server->logins, &r->names);
		for (struct slice rest = buffer_bytes(&r->names);
		     slice_take_counted(&rest, &user.name);)
			add_user(r, user);
	} else {
		user.hash = SLICE_LITERAL(PASSWORD_ANY);
		add_user(r, user);
	}
	if (!r->users.failed && !r->names.failed)
		return true;
	roll_fini(r);
	resp_memory_error(c);
	return false;
}

static size_t
count_of(const struct roll *r)
{
	return r->users.len / sizeof(struct user);
}

static const struct user *
user_at(const struct roll *r, size_t i)
{
	ASSERT(i < count_of(r));
	return (const struct user *)(const void *)r->users.data + i;
}

/* ---------------------------------------------------------------- descriptions */

static bool
permits(const struct user *user, unsigned op)
{
	return user_has(
	    user, op == OP_RESP_CONFIG_SET ? USER_ADMINISTER : command_rows[op].permission);
}

/* Writes the categories that USER lacks, and then the commands for which those are wrong. */
static void
write_commands(struct buffer *text, const struct user *user)
{
	char coarse[64];

	(void)snprintf(coarse, sizeof(coarse), "+@all%s%s%s%s",
	    user_has(user, USER_READ) ? "" : " -@read",
	    user_has(user, USER_WRITE) ? "" : " -@write",
	    user_has(user, USER_SCRIPT) ? "" : " -@scripting",
	    user_has(user, USER_ADMINISTER) ? "" : " -@admin");
	buffer_printf(text, "%s", coarse);
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (resp_is_public(op) &&
		    permits(user, op) != resp_acl_permits(slice_of_string(coarse), op))
			buffer_printf(
			    text, " %c%s", permits(user, op) ? '+' : '-', resp_row(op)->name);
}

/* Replaces r->rules. */
static void
describe_permissions(struct roll *r, unsigned permissions)
{
	struct buffer *text = &r->commands[permissions & USER_ALL];

	if (text->len == 0)
		write_commands(text, &(struct user){.groups = permissions & USER_ALL});
	r->rules.len = 0;
	buffer_append(&r->rules, buffer_bytes(text));
}

static void
append_word(struct buffer *text, struct slice word)
{
	if (text->len > 0 && word.len > 0)
		buffer_printf(text, " ");
	buffer_append(text, word);
}

static struct selector
root_of(const struct roll *r, const struct user *user)
{
	return r->source != NULL ? resp_acl_own_root(r->source, user) : selector_root(user);
}

/* Fills r->keys, r->channels and r->rules. */
static void
describe(struct roll *r, const struct selector *s)
{
	r->keys.len = r->channels.len = r->rules.len = 0;
	user_rules_of_prefixes(s->user, '~', &r->keys);
	if (s->rules.len == 0) {
		user_rules_of_prefixes(s->user, '&', &r->channels);
		describe_permissions(r, s->user->groups | s->user->permissions);
	}
	for (struct slice rules = s->rules; rules.len > 0;) {
		const struct slice rule = slice_take_until(&rules, s->separator);

		ASSERT(rule.len > 0);
		if (rule.ptr[0] == '~' || rule.ptr[0] == '%')
			append_word(&r->keys, rule);
		else if (rule.ptr[0] == '&')
			append_word(&r->channels, rule);
		else if (selector_rule_permissions(rule) != 0)
			describe_permissions(r, selector_rule_permissions(rule));
		else if (rule.ptr[0] == '+' || rule.ptr[0] == '-')
			append_word(&r->rules, rule);
	}
}

static void
append_selector(struct roll *r, const struct selector *s)
{
	describe(r, s);
	if (!slice_is(buffer_bytes(&r->channels), "&*"))
		append_word(&r->keys, SLICE_LITERAL("resetchannels"));
	append_word(&r->keys, buffer_bytes(&r->channels));
	append_word(&r->keys, selector_databases(s));
	buffer_printf(&r->line, s->number > 0 ? " (" : " ");
	buffer_append(&r->line, buffer_bytes(&r->keys));
	append_word(&r->line, buffer_bytes(&r->rules));
	if (s->number > 0)
		buffer_printf(&r->line, ")");
}

static struct slice
line_of(struct roll *r, const struct user *user)
{
	struct selector s = root_of(r, user);
	struct buffer *line = &r->line;

	line->len = 0;
	buffer_printf(line, "user %.*s %s%s sanitize-payload", (int)user->name.len, user->name.ptr,
	    user->is_disabled ? "off" : "on", slice_is(user->hash, PASSWORD_ANY) ? " nopass" : "");
	for (unsigned i = 0; i < password_list_count(user->hash); i++)
		buffer_printf(
		    line, " #%.*s", (int)PASSWORD_SHA256_LEN, password_list_at(user->hash, i).ptr);
	do
		append_selector(r, &s);
	while (selector_next(&s));
	return buffer_bytes(line);
}

/* Writes three fields of a map, and a fourth for a user with database rules. */
static void
reply_selector(struct conn *c, struct roll *r, const struct selector *s, bool has_databases)
{
	const struct slice databases = selector_databases(s);

	describe(r, s);
	resp_bulk_string(c, "commands");
	resp_bulk(c, buffer_bytes(&r->rules));
	resp_bulk_string(c, "keys");
	resp_bulk(c, buffer_bytes(&r->keys));
	resp_bulk_string(c, "channels");
	resp_bulk(c, buffer_bytes(&r->channels));
	if (!has_databases)
		return;
	resp_bulk_string(c, "databases");
	resp_bulk(c, databases.len > 0 ? databases : SLICE_LITERAL("alldbs"));
}

static void
reply_user(struct conn *c, struct roll *r, const struct user *user)
{
	const bool needs_no_password = slice_is(user->hash, PASSWORD_ANY);
	const bool has_databases = user_has_database_rules(user);
	struct selector s = root_of(r, user), last = s;

	resp_map(c, has_databases ? 7 : 6);
	resp_bulk_string(c, "flags");
	resp_set(c, needs_no_password ? 3 : 2);
	resp_bulk_string(c, user->is_disabled ? "off" : "on");
	if (needs_no_password)
		resp_bulk_string(c, "nopass");
	resp_bulk_string(c, "sanitize-payload");
	resp_bulk_string(c, "passwords");
	resp_array(c, password_list_count(user->hash));
	for (unsigned i = 0; i < password_list_count(user->hash); i++)
		resp_bulk(c, password_list_at(user->hash, i));
	reply_selector(c, r, &s, has_databases);
	while (selector_next(&last))
		continue;
	resp_bulk_string(c, "selectors");
	resp_array(c, last.number);
	while (selector_next(&s)) {
		resp_map(c, has_databases ? 4 : 3);
		reply_selector(c, r, &s, has_databases);
	}
}

/* ---------------------------------------------------------------- the commands */

void
resp_exec_acl_list(const struct resp_call *call)
{
	const bool names_only = call->cmd->op == OP_RESP_ACL_USERS;
	struct roll r;

	if (!roll_init(&r, call->conn))
		return;
	resp_array(call->conn, count_of(&r));
	for (size_t i = 0; i < count_of(&r); i++)
		resp_bulk(
		    call->conn, names_only ? user_at(&r, i)->name : line_of(&r, user_at(&r, i)));
	roll_fini(&r);
}

static const struct user *
find_user(const struct roll *r, struct slice name)
{
	for (size_t i = 0; i < count_of(r); i++)
		if (slice_equal(user_at(r, i)->name, name))
			return user_at(r, i);
	return NULL;
}

void
resp_exec_acl_getuser(const struct resp_call *call)
{
	const struct user *user;
	struct roll r;

	if (!roll_init(&r, call->conn))
		return;
	if ((user = find_user(&r, call->argv[2])) != NULL)
		reply_user(call->conn, &r, user);
	else
		resp_null(call->conn);
	roll_fini(&r);
}

void
resp_exec_acl_dryrun(const struct resp_call *call)
{
	const struct slice name = call->argv[2];
	const struct user *user;
	struct roll r;

	if (!roll_init(&r, call->conn))
		return;
	if ((user = find_user(&r, name)) != NULL)
		resp_acl_dry_run(call, user);
	else
		resp_error(call->conn, "ERR User '%.*s' not found", resp_shown(name), name.ptr);
	roll_fini(&r);
}
