/* server/resp/acl/check.c: checks a whole command against the selectors of a user. See acl.h. */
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
	if (r->reads_any_key && !selector_has_key(s, none, true, KEY_ACCESS_READ))
		return (struct auth_verdict){AUTH_FOREIGN_KEY, none};
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = r->argv[resp_keys_index(row, keys, i)];

		if (!has_key(s, r, i, key))
			return (struct auth_verdict){AUTH_FOREIGN_KEY, key};
	}
	return (struct auth_verdict){AUTH_PERMITTED, none};
}

struct auth_verdict
resp_acl_check(const struct user *user, const struct acl_request *request)
{
	struct auth_verdict verdict = {AUTH_NO_PERMISSION, SLICE_LITERAL("")};
	struct selector s = selector_root(user);

	ASSERT(user->rules.len > 0);
	do {
		if (resp_acl_selects(&s, request))
			verdict = check_keys(&s, request);
	} while (verdict.kind != AUTH_PERMITTED && selector_next(&s));
	return verdict;
}
