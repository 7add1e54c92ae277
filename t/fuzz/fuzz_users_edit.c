/* t/fuzz/fuzz_users_edit.c: each line is an edit, and then the arguments of ACL SETUSER with tabs
 * between them. The text stays valid, and keeps a user whom the server permits ACL SETUSER. */
#include <stdint.h>

#include "auth/setuser.h"
#include "server/resp/acl/acl.h"

#define EDITS_MAX 16u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check(struct slice text)
{
	const struct acl_request request = {.op = OP_RESP_ACL_SETUSER};
	char error[USERS_ERROR_MAX];
	struct users users;

	ASSERT(users_init_text(&users, text, error) && users_have_administrator(&users));
	for (unsigned i = 0; i < users.count; i++) {
		const struct user *u = &users.list[i];

		ASSERT(!user_is_administrator(u) ||
		    (user_has(u, USER_ADMINISTER) && resp_acl_may_run(u, &request)));
	}
	users_fini(&users);
}

static void
apply(struct buffer *text, struct slice edit)
{
	struct users_edit_result result;
	struct buffer out = {0};

	(void)users_edit_summary(edit);
	if (!users_edit(buffer_bytes(text), edit, &out, &result)) {
		ASSERT(result.status != USERS_EDIT_DONE && result.problem[0] != '\0');
		buffer_fini(&out);
		return;
	}
	buffer_fini(text);
	*text = out;
	check(buffer_bytes(text));
}

static void
apply_arguments(struct buffer *text, struct slice line)
{
	struct buffer arguments = {0}, edit = {0};
	char problem[USERS_ERROR_MAX];

	while (line.len > 0)
		buffer_append_counted(&arguments, slice_take_until(&line, '\t'));
	if (setuser_prepare(
		buffer_bytes(&arguments), SLICE_LITERAL(""), resp_acl_check_rule, &edit, problem))
		apply(text, buffer_bytes(&edit));
	buffer_fini(&arguments);
	buffer_fini(&edit);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice rest = slice_of((const char *)data, size);
	struct buffer text = {0};

	buffer_printf(&text, "# users\nops nopass all\n app  read,write  app: [a]\n* read");
	for (unsigned i = 0; i < EDITS_MAX && rest.len > 0; i++) {
		const struct slice line = slice_take_until(&rest, '\n');

		apply(&text, line);
		apply_arguments(&text, line);
	}
	buffer_fini(&text);
	return 0;
}
