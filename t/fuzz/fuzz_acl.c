/* t/fuzz/fuzz_acl.c: any lines of ACL rules, each starting with a user's name. An accepted user has
 * the permissions that its commands need, and no more in the other protocols. */
#include <stdint.h>

#include "auth/acl.h"
#include "auth/password.h"
#include "proto/resp/table.h"
#include "server/main/redis_conf/syntax.h"
#include "server/resp/acl/acl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
look(const struct users *users, struct user *u)
{
	struct user *copy;

	resp_acl_grant(u);
	ASSERT(users_find(users, u->name) == u && (u->shared & ~USER_INFO & ~u->groups) == 0);
	ASSERT(password_list_count(u->hash) <= PASSWORD_LIST_MAX);
	ASSERT(u->is_disabled ? u->groups == 0
			      : !resp_acl_permits(u->rules, OP_RESP_GET) || user_has(u, USER_READ));
	ASSERT(!user_is_free(u) ||
	    (resp_acl_permits(u->rules, OP_RESP_SET) && user_has_key(u, SLICE_LITERAL(""))));
	for (unsigned i = 0; i < u->prefix_count; i++)
		ASSERT(u->rules.len > 0 && user_has_key(u, u->prefixes[i]));
	if (u->rules.len > 0)
		(void)user_has_channel(u, u->name, false);
	copy = user_copy(u);
	ASSERT(copy != NULL && slice_equal(copy->rules, u->rules));
	free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char problem[ACL_PROBLEM_MAX], *text = strndup(size > 0 ? (const char *)data : "", size);
	struct acl acl = {.is_known = resp_acl_is_known, .has_all_channels = size % 2 != 0};
	struct users users;

	ASSERT(text != NULL);
	for (char *rest = text; rest != NULL;) {
		struct redis_words words;

		if (redis_words_split(&words, strsep(&rest, "\n"), size % 3 == 0) == NULL &&
		    words.count > 0)
			(void)acl_add(&acl, words.list, words.count, problem);
		free(words.list);
	}
	ASSERT(acl_finish(&acl, NULL, &users));
	acl_fini(&acl);
	for (unsigned i = 0; i < users.count; i++)
		look(&users, &users.list[i]);
	users_fini(&users);
	free(text);
	return 0;
}
