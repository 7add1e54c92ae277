/* t/auth/test_users.c: files of users as people write them, and what a user may do. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "auth/acl.h"
#include "auth/audited_keys.h"
#include "auth/auth_sasl.h"
#include "auth/login_cache.h"
#include "auth/password.h"
#include "auth/password_file.h"
#include "auth/users.h"
#include "t/lib/failures.h"

/* The hash of "secret". */
#define HASH                                                                                       \
	"scrypt:4:8:1:30313233343536373839616263646566:80479bfca7966e6e60fa4050385af5c896e48c1c71c433a48529ab497145c0e8"

static char error[USERS_ERROR_MAX];

/* Reads the SIZE bytes of TEXT as a file. */
static bool
read_bytes(struct users *users, const void *text, size_t size)
{
	char path[64];
	int fd = memfd_create("users", MFD_CLOEXEC);
	bool good;

	cr_assert_eq(write(fd, text, size), (ssize_t)size);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	good = users_init(users, path, error);
	(void)close(fd);
	return good;
}

static const struct user *
user_named(const struct users *users, const char *name)
{
	const struct user *user = users_find(users, slice_of_string(name));

	cr_assert_not_null(user, "there is no %s", name);
	return user;
}

static bool
has_key(const struct user *user, const char *key)
{
	return user_has_key(user, slice_of_string(key));
}

static void
check_clean(const struct users *users)
{
	const struct user *alice = user_named(users, "alice"),
			  *bob = user_named(users, "bj\xC3\xB6rn");

	cr_assert_eq(users->count, 3);
	cr_assert(slice_is(alice->hash, HASH));
	cr_assert_eq(alice->groups, USER_READ | USER_WRITE);
	cr_assert(has_key(alice, "user:1") && has_key(alice, "s") && !has_key(alice, "user"));
	cr_assert_not(user_is_free(alice));
	cr_assert_eq(bob->hash.len, 0);
	cr_assert_eq(bob->groups, USER_ALL);
	cr_assert(user_is_free(bob) && has_key(bob, "whatever"));
	cr_assert_eq(users_anybody(users)->groups, USER_READ);
	cr_assert_null(users_find(users, SLICE_LITERAL("alic")));
	cr_assert_null(users_find(users, SLICE_LITERAL("")));
}

Test(users, are_read_as_editors_save_them)
{
	static const char *const texts[] = {
	    "alice " HASH " read,write user: s\nbj\xC3\xB6rn all\n* read\n",
	    "\xEF\xBB\xBF# people\r\n\r\n  alice\t" HASH
	    "  write, read \ts  user:\r\n\t\r\n* READ\r\nbj\xC3\xB6rn All",
	    "\xC2\xA0\n\xC2\xA0# people\nalice\xC2\xA0" HASH
	    " read,\xC2\xA0write\xC2\xA0\xC2\xA0user: s\xC2\xA0\n*\tread\nbj\xC3\xB6rn\tall",
	    "bj\xC3\xB6rn read,write,flush,dump,watch,administer,script,follow\r* read,\ralice " HASH
	    " read ,write user: s\r",
	};
	struct users users;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		cr_assert(read_bytes(&users, texts[i], strlen(texts[i])), "%s", error);
		check_clean(&users);
		users_fini(&users);
	}
}

Test(users, keep_a_prefix_that_has_become_a_permission)
{
	static const char text[] = "carol read follow\n";
	struct users users;

	cr_assert(read_bytes(&users, text, strlen(text)), "%s", error);
	cr_assert_eq(user_named(&users, "carol")->groups, USER_READ);
	cr_assert(has_key(user_named(&users, "carol"), "followers:1"));
	users_fini(&users);
}

Test(users, are_read_from_utf16)
{
	static const char text[] = "carol dump\r\n* read\r\n";
	char wide[2 * sizeof(text)] = "\xFF\xFE";
	struct users users;

	for (size_t i = 0; i < sizeof(text) - 1; i++) {
		wide[2 * i + 2] = text[i];
		wide[2 * i + 3] = 0;
	}
	cr_assert(read_bytes(&users, wide, sizeof(wide)), "%s", error);
	cr_assert_eq(user_named(&users, "carol")->groups, USER_DUMP);
	users_fini(&users);
}

Test(users, are_refused_with_line_and_reason)
{
	static const struct {
		const char *text, *line, *why;
	} rows[] = {
	    {"a read\nbob hunter2 read\n", "line 2 ", "permissions"},
	    {"alice:hunter2\n", "line 1 ", "colon"},
	    {"a read\n\n# x\na write\n", "line 4 ", "duplicate user"},
	    {"a\n", "line 1 ", "missing permissions"},
	    {"a " HASH "\n", "line 1 ", "missing permissions"},
	    {"a scrypt:4:8:1:30:hunter2 read\n", "line 1 ", "invalid password hash"},
	    {"a scrypt:40:8:1:30313233343536373839616263646566:"
	     "0000000000000000000000000000000000000000000000000000000000000000 read\n",
		"line 1 ", "invalid password hash"},
	    {"* " HASH " read\n", "line 1 ", "cannot have a password"},
	    {"a read # hunter2\n", "line 1 ", "comment"},
	    {"a watch,read x:\n", "line 1 ", "all keys"},
	    {"a all x:\n", "line 1 ", "all keys"},
	    {"a read write\n", "line 1 ", "separate permissions with commas"},
	    {"a read x: WRITE\n", "line 1 ", "separate permissions with commas"},
	    {"a read x:,y:\n", "line 1 ", "separate key prefixes with spaces"},
	    {"a read \"x:\"\n", "line 1 ", "quotes around"},
	    {"\"a\" read\n", "line 1 ", "quotes around"},
	    {"a \"read, write\"\n", "line 1 ", "quotes around"},
	    {"\xE2\x80\x9C"
	     "a\xE2\x80\x9D read\n",
		"line 1 ", "quotes around"},
	};
	struct users users;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		cr_assert_not(
		    read_bytes(&users, rows[i].text, strlen(rows[i].text)), "%s", rows[i].text);
		cr_assert_not_null(strstr(error, rows[i].line), "%s", error);
		cr_assert_not_null(strstr(error, rows[i].why), "%s", error);
		cr_assert_null(strstr(error, "hunter2"), "a password is told: %s", error);
	}
	cr_assert_not(users_init(&users, "/nowhere/users", error));
	cr_assert_not_null(strstr(error, "/nowhere/users"));
}

Test(users, have_names_of_at_most_255_bytes_without_zeros)
{
	char line[300];

	(void)snprintf(line, sizeof(line), "%0256d read", 0);
	cr_assert_str_eq(
	    user_line_check(slice_of_string(line)), "the user name is longer than 255 bytes");
	cr_assert_null(user_line_check(slice_of_string(line + 1)));
	cr_assert_str_eq(user_line_check(SLICE_LITERAL("a\0b read")), "the file is not UTF-8 text");
}

Test(users, have_permissions_whose_names_can_be_read_back)
{
	for (unsigned bit = 1; bit <= USER_NO_BCAST; bit <<= 1) {
		unsigned groups;
		char list[64];

		(void)snprintf(list, sizeof(list), "read,%s", user_group_name(bit));
		cr_assert(user_groups_parse(slice_of_string(list), &groups));
		cr_assert_eq(groups, USER_READ | bit);
	}
}

Test(users, many_are_found)
{
	char *text = NULL, name[16];
	size_t size;
	FILE *out = open_memstream(&text, &size);
	const struct user *user;
	struct users users;

	for (unsigned i = 0; i < 3000; i++)
		(void)fprintf(out, "u%u read k%u:\n", i * 7919 % 3000, i * 7919 % 3000);
	(void)fclose(out);
	cr_assert(read_bytes(&users, text, size), "%s", error);
	for (unsigned i = 0; i < 3000; i++) {
		(void)snprintf(name, sizeof(name), "u%u", i);
		user = user_named(&users, name);
		(void)snprintf(name, sizeof(name), "k%u:x", i);
		cr_assert(has_key(user, name));
		(void)snprintf(name, sizeof(name), "k%u:x", i + 1);
		cr_assert_not(has_key(user, name));
	}
	users_fini(&users);
	free(text);
}

Test(passwords, are_hashed_as_others_do_it)
{
	cr_assert(password_fits(SLICE_LITERAL("secret"), SLICE_LITERAL(HASH)));
	cr_assert_not(password_fits(SLICE_LITERAL("Secret"), SLICE_LITERAL(HASH)));
}

Test(passwords, fit_their_hash_alone)
{
	char hash[PASSWORD_HASH_MAX], other[PASSWORD_HASH_MAX];
	const struct slice secret = SLICE_LITERAL("secret");

	cr_assert(password_hash(secret, hash) && password_hash(secret, other));
	cr_assert_str_neq(hash, other, "the salt is the same");
	cr_assert(password_is_hash(slice_of_string(hash)));
	cr_assert(password_fits(secret, slice_of_string(hash)));
	cr_assert(password_fits(secret, slice_of_string(other)));
	cr_assert_not(password_fits(SLICE_LITERAL("secreT"), slice_of_string(hash)));
	cr_assert_not(password_fits(SLICE_LITERAL(""), slice_of_string(hash)));
	for (size_t n = 0; n < strlen(hash); n++)
		cr_assert_not(password_is_hash(slice_of(hash, n)), "%zu bytes are enough", n);
}

Test(passwords, have_no_hash_with_a_stray_character)
{
	for (size_t i = 0; i < strlen(HASH); i++) {
		char hash[] = HASH;

		hash[i] = 'g';
		cr_assert_not(password_is_hash(slice_of_string(hash)), "%s", hash);
	}
}

Test(passwords, fail_if_they_are_too_long_or_sasl_has_not_started)
{
	static const char bytes[4 * USER_TEXT_MAX];
	const struct slice word = SLICE_LITERAL("a"), too_long = {bytes, sizeof(bytes)};

	cr_assert_not(auth_sasl_check(too_long, word));
	cr_assert_not(auth_sasl_check(word, too_long));
	cr_assert_not(auth_sasl_check(word, word));
}

static enum login_answer
answer_of(const struct login_cache *cache, const char *name, const char *hash, const char *password)
{
	const struct login_digest digest = login_cache_digest(
	    cache, slice_of_string(name), slice_of_string(hash), slice_of_string(password));

	return login_cache_get(cache, &digest);
}

Test(login_cache, keeps_right_ones_among_many_wrong_ones)
{
	static struct login_cache cache;
	struct login_digest digest;
	char password[16];
	unsigned kept = 0;

	cr_assert(login_cache_init(&cache));
	cr_assert_eq(answer_of(&cache, "alice", "h", "secret"), LOGIN_NEW);
	digest = login_cache_digest(
	    &cache, SLICE_LITERAL("alice"), SLICE_LITERAL("h"), SLICE_LITERAL("secret"));
	login_cache_put(&cache, &digest, true);
	for (unsigned i = 0; i < 10 * LOGIN_CACHED; i++) {
		(void)snprintf(password, sizeof(password), "%u", i);
		digest = login_cache_digest(
		    &cache, SLICE_LITERAL("alice"), SLICE_LITERAL("h"), slice_of_string(password));
		login_cache_put(&cache, &digest, false);
		kept += answer_of(&cache, "alice", "h", password) == LOGIN_WRONG;
	}
	cr_assert_gt(kept, 9 * LOGIN_CACHED);
	cr_assert_eq(answer_of(&cache, "alice", "h", "secret"), LOGIN_RIGHT);
	cr_assert_eq(answer_of(&cache, "alic", "eh", "secret"), LOGIN_NEW);
	cr_assert_eq(answer_of(&cache, "alice", "other", "secret"), LOGIN_NEW);
}

/* ---------------------------------------------------------------- Redis' rules */

static const char *
check_rule(struct slice rule)
{
	return rule.len > 1 ? NULL : "names no command";
}

/* Commas separate the words of LINE. */
static bool
add_rules(struct acl *acl, const char *line)
{
	char text[128], *rest = text, *words[16];
	size_t count = 0;

	(void)snprintf(text, sizeof(text), "%s", line);
	while (rest != NULL)
		words[count++] = strsep(&rest, ",");
	return acl_add(acl, words, count, error);
}

static bool
logs_in(const struct users *users, const char *name, const char *password)
{
	return password_list_fits(slice_of_string(password), user_named(users, name)->hash);
}

Test(acl, resetpass_ends_all_passwords_and_nopass)
{
	struct acl acl = {.check_rule = check_rule};
	struct users users;

	cr_assert(add_rules(&acl, "app,on,>a,>b,resetpass,>c"));
	cr_assert(add_rules(&acl, "default,on,nopass,resetpass"));
	cr_assert(acl_finish(&acl, NULL, &users));
	cr_assert(logs_in(&users, "app", "c"));
	cr_assert_not(logs_in(&users, "app", "a") || logs_in(&users, "app", "b"));
	cr_assert_not(logs_in(&users, "default", ""));
	cr_assert_null(users_anybody(&users));
	users_fini(&users);
	acl_fini(&acl);
}

Test(acl, refuses_users_beyond_its_limits)
{
	struct acl acl = {.check_rule = check_rule};

	cr_assert_not(add_rules(&acl, "app,&news +@all"));
	cr_assert_str_eq(error, "the rule that starts with \"&news\" must not contain spaces");
	cr_assert_not(add_rules(&acl, "app,>a,>b,>c,>d,>e"));
	cr_assert_str_eq(error, "a user can have at most 4 passwords");
	acl.count = USER_ACL_MAX - 1;
	cr_assert(add_rules(&acl, "app,>a,>b,>c,>d,>a"));
	cr_assert_not(add_rules(&acl, "other"));
	cr_assert_str_eq(error, "there are more than 4096 users");
	acl_fini(&acl);
}

/* ---------------------------------------------------------------- without memory */

/* A user who lacked a prefix or a rule could do too much, so ATTEMPT must fail as a whole. */
static void
fail_each(bool (*attempt)(void))
{
	bool has_worked = false;

	for (unsigned first = 1; !has_worked; first++) {
		failures = (__typeof__(failures)){.is_armed = true, .first = first};
		has_worked = attempt();
		failures.is_armed = false;
		cr_assert_eq(has_worked, failures.count < first, "allocation %u", first);
		cr_assert_gt(failures.count, 0);
	}
}

static bool
make_acl(void)
{
	struct acl acl = {.check_rule = check_rule};
	const struct acl_rename keys = {.original = "keys"};
	struct users users = {0};
	bool good;

	buffer_append(&acl.renames, slice_of((const char *)&keys, sizeof(keys)));
	good = add_rules(&acl, "app,on,>a,~app:*,&news,+@all,-del") &&
	    add_rules(&acl, "worker,on,~celery,(%R~*,&news,+get)") &&
	    acl_finish(&acl, "secret", &users);
	cr_assert_eq(users.count, good ? 3 : 0);
	users_fini(&users);
	acl_fini(&acl);
	return good;
}

static bool
read_and_copy_user(void)
{
	static const char text[] = "app read app:\n";
	struct users users;
	struct user *copy;

	if (!read_bytes(&users, text, strlen(text))) {
		cr_assert_not_null(strstr(error, strerror(ENOMEM)), "%s", error);
		return false;
	}
	copy = user_copy(user_named(&users, "app"));
	users_fini(&users);
	if (copy == NULL)
		return false;
	cr_assert(has_key(copy, "app:1") && !has_key(copy, "other"));
	free(copy);
	return true;
}

static bool
read_passwords(void)
{
	const int fd = memfd_create("passwords", MFD_CLOEXEC);
	struct password_file file;
	char path[64];
	bool good;

	cr_assert_gt(dprintf(fd, "a:b\n"), 0);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	good = password_file_init(&file, path, false);
	cr_assert_eq(password_file_check(&file, SLICE_LITERAL("a"), SLICE_LITERAL("b")),
	    good ? PASSWORD_RIGHT : PASSWORD_NO_USER);
	password_file_fini(&file);
	(void)close(fd);
	return good;
}

static bool
audit_a_prefix(void)
{
	struct audited_keys *keys = audited_keys_new(SLICE_LITERAL("app:"));
	const bool matches = audited_keys_match(keys, SLICE_LITERAL("app:1"));

	audited_keys_free(&keys);
	return matches;
}

Test(failures, leave_no_partial_rules)
{
	fail_each(make_acl);
	fail_each(read_and_copy_user);
	fail_each(read_passwords);
	fail_each(audit_a_prefix);
}
