/* t/fuzz/fuzz_acl.c: any lines of ACL rules, each starting with a user's name, or
 * "= COMMAND NEW-NAME". An accepted user has the permissions that its commands need, and no more
 * in the other protocols. */
#include <stdint.h>

#include "auth/acl.h"
#include "auth/password.h"
#include "base/redis_words.h"
#include "proto/resp/table.h"
#include "server/resp/acl/acl.h"
#include "server/resp/acl/renames.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The user's name serves as a key and as a channel. */
static void
check_rules(const struct user *u)
{
	const struct slice words[] = {SLICE_LITERAL("get"), u->name};
	const struct acl_request get = {.op = OP_RESP_GET, .argc = 2, .argv = words};

	(void)user_has_channel(u, u->name, false);
	if (resp_acl_check(u, &get).kind == AUTH_PERMITTED)
		ASSERT(u->is_disabled || user_has(u, USER_READ));
	else
		ASSERT(!user_shares(u, USER_READ) || !user_shares_key(u, USER_READ, u->name));
	if (user_has_selectors(u)) /* as release 0.4.0 reads them */
		ASSERT(!resp_acl_permits(u->rules, OP_RESP_GET) && !user_has_key(u, u->name));
}

static void
add_line(struct acl *acl, const struct redis_words *words)
{
	char problem[ACL_PROBLEM_MAX];

	if (words->count == 3 && strcmp(words->list[0], "=") == 0)
		(void)resp_renames_add(acl, words->list[1], words->list[2], problem);
	else
		(void)acl_add(acl, words->list, words->count, problem);
}

static void
look(const struct users *users, struct user *u)
{
	struct user *copy;

	ASSERT(users_find(users, u->name) == u &&
	    (u->shared & ~(USER_INFO | USER_SHUTDOWN | USER_PAUSE) & ~u->groups) == 0);
	ASSERT(password_list_count(u->hash) <= PASSWORD_LIST_MAX);
	ASSERT(!u->is_disabled || u->groups == 0);
	ASSERT(!user_is_free(u) ||
	    (resp_acl_permits(u->rules, OP_RESP_SET) && user_has_key(u, SLICE_LITERAL(""))));
	for (unsigned i = 0; i < u->prefix_count; i++)
		ASSERT(u->rules.len > 0 && user_has_key(u, u->prefixes[i]));
	if (u->rules.len > 0)
		check_rules(u);
	copy = user_copy(u);
	ASSERT(copy != NULL && slice_equal(copy->rules, u->rules));
	free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup(size > 0 ? (const char *)data : "", size);
	struct acl acl = {.check_rule = resp_acl_check_rule, .has_all_channels = size % 2 != 0};
	struct users users;

	ASSERT(text != NULL);
	for (char *rest = text; rest != NULL;) {
		struct redis_words words;

		if (redis_words_split(&words, strsep(&rest, "\n"), size % 3 == 0) == NULL &&
		    words.count > 0)
			add_line(&acl, &words);
		free(words.list);
	}
	ASSERT(acl_finish(&acl, NULL, &users));
	acl_fini(&acl);
	resp_acl_grant(&users);
	for (unsigned i = 0; i < users.count; i++)
		look(&users, &users.list[i]);
	users_fini(&users);
	free(text);
	return 0;
}
