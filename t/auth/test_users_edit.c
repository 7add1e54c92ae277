/* t/auth/test_users_edit.c: edits of the text of users. */
#include <criterion/criterion.h>

#include "auth/setuser.h"

/* The hash of "secret". */
#define HASH                                                                                       \
	"scrypt:4:8:1:30313233343536373839616263646566:80479bfca7966e6e60fa4050385af5c896e48c1c71c433a48529ab497145c0e8"
#define DIGEST "sha256:2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b"

static struct users_edit_result result;

/* Returns the new text, or "refused". */
static const char *
edited(const char *text, const char *edit)
{
	static char copy[2048];
	struct buffer out = {0};
	const bool good = users_edit(slice_of_string(text), slice_of_string(edit), &out, &result);

	(void)snprintf(copy, sizeof(copy), "%.*s", (int)out.len, buffer_bytes(&out).ptr);
	buffer_fini(&out);
	return good ? copy : "refused";
}

Test(edits, change_only_what_they_name)
{
	static const char *const rows[][3] = {
	    {"", "add a read a:", "a read a:\n"},
	    {"# x\r\na read", "add b write", "# x\r\na read\nb write\n"},
	    {"a read\r", "add b write", "a read\rb write\r"},
	    {"# x\ra read", "add b write", "# x\ra read\rb write\r"},
	    {"a read\n# x\r", "add b write", "a read\n# x\r\nb write\n"},
	    {"a rules db=1", "permissions a read *", "a rules ~* db=1 &* -@all +permissions=read"},
	    {"a read\nb read\n", "put a " HASH " all", "a " HASH " all\nb read\n"},
	    {"a read\r\n b read\r\nc read", "deluser c x b c", "a read\r\n"},
	    {"a   read\ta:\n", "permissions a write", "a   write\ta:\n"},
	    {"a off read a:\n", "permissions a all *", "a off all *\n"},
	    {"a " HASH " read", "add-password a " DIGEST, "a " HASH "," DIGEST " read"},
	    {"a " DIGEST "," HASH " read", "retire-passwords a", "a " HASH " read"},
	    {"a " DIGEST " off rules +get", "password a " HASH, "a " HASH " off rules +get"},
	    {"a " HASH " read a:", "setuser a off", "a " HASH " off read a:"},
	    {"a read a:", "setuser a ~b +set",
		"a rules ~a:* ~b resetchannels &a:* -@all +prefixed=read +set"},
	    {"a rules ~a +get (~* +set)", "permissions a write",
		"a rules ~a resetchannels -@all +prefixed=write"},
	    {"a:b rules", "permissions a:b read *", "a:b rules ~* &* -@all +permissions=read"},
	    {"* read", "setuser default #" DIGEST, "default " DIGEST " read"},
	    {"", "setuser a", "a off rules resetchannels -@all\n"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		cr_expect_str_eq(edited(rows[i][0], rows[i][1]), rows[i][2], "%s", rows[i][1]);
}

Test(edits, refuse_bad_input)
{
	static const char *const edits[] = {"", "add", "add a read", "add #b read",
	    "add b read\nc all", "add b secret", "remove b", "remove a b", "password a secret",
	    "permissions a read, write", "permissions a dump", "setuser a >secret", "setuser a (~x",
	    "setuser a (~x))", "setuser * on", "permissions a read \xC2\xA0"};

	for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++) {
		cr_expect_str_eq(edited("a read a:\n", edits[i]), "refused", "%s", edits[i]);
		cr_expect_null(strstr(result.problem, "secret"));
	}
}

Test(edits, keep_the_last_administrator)
{
	static const char *const edits[] = {"remove a", "deluser b a", "permissions a read",
	    "put a all", "setuser a off", "setuser a resetpass", "setuser a -@dangerous",
	    "setuser a -acl"};

	for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++) {
		(void)edited("a " HASH " all\nb all\nc nopass off all\n", edits[i]);
		cr_expect_eq(result.status, USERS_EDIT_LAST_ADMINISTRATOR, "%s", edits[i]);
		(void)edited("a " HASH " all\nc " HASH " rules (+acl|setuser)\n", edits[i]);
		cr_expect_eq(result.status, USERS_EDIT_DONE, "%s", edits[i]);
	}
}

Test(passwords, are_found_under_every_hash)
{
	const struct slice list = SLICE_LITERAL(HASH "," DIGEST), other = SLICE_LITERAL("other");
	char found[PASSWORD_HASH_MAX], again[PASSWORD_HASH_MAX];

	cr_assert(password_hash_like(SLICE_LITERAL("secret"), list, found));
	cr_assert_eq(password_count(slice_of_string(found)), 2);
	cr_assert(password_hash_like(other, list, found) && password_hash_like(other, list, again));
	cr_assert_str_eq(found, again);
	cr_assert(password_is_hash(slice_of_string(found)));
	cr_assert(password_fits(other, slice_of_string(found)) && !password_fits(other, list));
}
