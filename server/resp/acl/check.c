/* server/resp/acl/check.c: checks a whole command against the selectors of a user. See acl.h. */
#include "base/number.h"
#include "proto/resp/keys.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/key_specs.h"

static bool
has_key(const struct selector *s, const struct acl_request *r, uint32_t number, struct slice key)
{
	if (r->op == OP_RESP_PUBSUB_NUMSUB || r->op == OP_RESP_PUBSUB_SHARDNUMSUB)
		return true;
	if (resp_row(r->op)->flags & RESP_CHANNELS)
		return selector_has_channel(s, key, r->op == OP_RESP_PSUBSCRIBE);
	return selector_has_key(s, key, false, resp_key_access(r->op, r->argv, r->argc, number));
}

/* Key patterns restrict neither channels nor FLUSHDB and FLUSHALL. */
static struct auth_verdict
check_keys(const struct selector *s, const struct acl_request *r)
{
	const struct resp_row *row = resp_row(r->op);
	const struct resp_keys keys = resp_row_keys(row, r->argv, r->argc);
	const struct slice none = SLICE_LITERAL("");

	if (r->op == OP_RESP_FLUSH_PREFIX &&
	    !selector_has_key(s, r->argv[1], true, KEY_ACCESS_WRITE))
		return (struct auth_verdict){AUTH_FOREIGN_KEY, r->argv[1]};
	/* With permissions, each such key is checked when it is read. */
	if (r->reads_any_key && !selector_has_key(s, none, true, KEY_ACCESS_READ) &&
	    (selector_permissions(s) == 0 || s->later.len > 0))
		return (struct auth_verdict){AUTH_FOREIGN_KEY, none};
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = r->argv[resp_keys_index(row, keys, i)];

		if (!has_key(s, r, i, key))
			return (struct auth_verdict){AUTH_FOREIGN_KEY, key};
	}
	return (struct auth_verdict){AUTH_PERMITTED, none};
}

/* The command itself refuses a word that is no number. */
static bool
has_named_database(const struct selector *s, const struct acl_request *r, uint32_t i)
{
	uint32_t db;

	return i >= r->argc || !number_parse_u32(r->argv[i], &db) || selector_has_database(s, db);
}

/* Unlike in Valkey 9.1, MOVE and COPY need the selected database too. */
static bool
has_databases(const struct selector *s, const struct acl_request *r)
{
	const struct resp_row *row = resp_row(r->op);

	if (likely(selector_databases(s).len == 0))
		return true;
	if (r->op == OP_RESP_FLUSHALL)
		return false;
	if (r->op == OP_RESP_SELECT)
		return has_named_database(s, r, 1);
	if (r->op == OP_RESP_MOVE && !has_named_database(s, r, 2))
		return false;
	for (uint32_t i = 3; r->op == OP_RESP_COPY && i < r->argc; i++)
		if (resp_word_is(r->argv[i], "db") && !has_named_database(s, r, i + 1))
			return false;
	if (selector_has_database(s, r->db) || (row->flags & RESP_CHANNELS))
		return true;
	return !resp_uses_database(r->op) &&
	    (r->argc == 0 || resp_row_keys(row, r->argv, r->argc).count == 0);
}

bool
resp_acl_lacks_database(const struct user *user, const struct acl_request *request)
{
	for (struct selector s = selector_root(user); !has_databases(&s, request);)
		if (!selector_next(&s))
			return true;
	return false;
}

bool
resp_acl_may_run_there(const struct user *user, const struct acl_request *request)
{
	struct selector s = selector_root(user);

	while (!resp_acl_selects(&s, request) || !has_databases(&s, request))
		if (!selector_next(&s))
			return false;
	return true;
}

bool
resp_acl_may_read(const struct user *user, unsigned op, struct slice name)
{
	const struct acl_request request = {.op = op, .has_any_name = true};
	struct selector s = selector_root(user);

	while (!resp_acl_selects(&s, &request) || !selector_has_item(&s, name, KEY_ACCESS_READ))
		if (!selector_next(&s))
			return false;
	return user_has(user, USER_READ);
}

struct auth_verdict
resp_acl_check(const struct user *user, const struct acl_request *request)
{
	struct auth_verdict verdict = {AUTH_NO_PERMISSION, SLICE_LITERAL("")};
	struct selector s = selector_root(user);

	ASSERT(user->rules.len > 0);
	do {
		if (resp_acl_selects(&s, request) && has_databases(&s, request))
			verdict = check_keys(&s, request);
	} while (verdict.kind != AUTH_PERMITTED && selector_next(&s));
	return verdict;
}

struct denial
resp_acl_explain(const struct user *user, const struct acl_request *r, struct auth_verdict verdict,
    char number[ACL_NUMBER_MAX])
{
	const struct resp_row *row = resp_row(r->op);
	const struct acl_request stay = {.op = OP_RESP_DBSIZE, .db = r->db};
	struct denial d = {
	    .reason = DENIED_COMMAND, .object = slice_of_string(row->name), .user = user->name};

	if (verdict.kind == AUTH_FOREIGN_KEY && r->argc > 1) {
		d.reason = row->flags & RESP_CHANNELS ? DENIED_CHANNEL : DENIED_KEY;
		d.object = verdict.key;
	} else if (resp_acl_lacks_database(user, r)) {
		d.reason = DENIED_DATABASE;
		if (r->op != OP_RESP_SELECT && resp_acl_lacks_database(user, &stay)) {
			(void)snprintf(number, ACL_NUMBER_MAX, "%u", r->db);
			d.object = slice_of_string(number);
		} else if (r->op == OP_RESP_SELECT || r->op == OP_RESP_MOVE) {
			d.object = r->argv[r->argc - 1];
		}
	}
	return d;
}
