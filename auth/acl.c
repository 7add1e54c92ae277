/* auth/acl.c: see acl.h. A user is a draft while its rules are read, and then a record:
 *
 *	[is on 8] and, counted (base/buffer.h): name, hash, saved selectors (acl_selector.h) */
#include "auth/acl.h"

#include <stdarg.h>

#include "auth/acl_selector.h"
#include "auth/password.h"

#define SPACES " \t\n\v\f\r"

struct draft {
	bool is_on;
	char hash[PASSWORD_HASH_MAX];
	struct acl_selector root, open;
	size_t opened_by;        /* the number of the rule that has begun OPEN; 0 = none */
	struct buffer selectors; /* those that are closed */
};

struct record {
	uint64_t is_on;
	struct slice name, hash, selectors;
};

bool
acl_refuse(char *problem, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(problem, ACL_PROBLEM_MAX, format, arguments);
	va_end(arguments);
	return false;
}

static void
draft_fini(struct draft *d)
{
	acl_selector_fini(&d->root);
	acl_selector_fini(&d->open);
	buffer_fini(&d->selectors);
	*d = (struct draft){0};
}

/* ---------------------------------------------------------------- rules */

static bool
change_passwords(struct draft *d, const char *rule, char *problem)
{
	const bool is_hashed = rule[0] == '#' || rule[0] == '!';
	char digest[PASSWORD_SHA256_LEN + 1];

	if (is_hashed && !password_is_sha256(slice_of_string(rule + 1)))
		return acl_refuse(
		    problem, "a password hash must have 64 lowercase hexadecimal digits");
	if (is_hashed)
		memcpy(digest, rule + 1, sizeof(digest));
	else
		password_sha256(slice_of_string(rule + 1), digest);
	if (rule[0] == '<' || rule[0] == '!')
		return password_list_remove(d->hash, slice_of_string(digest)) ||
		    acl_refuse(problem, "a rule removes a password that the user does not have");
	return password_list_add(d->hash, slice_of_string(digest)) ||
	    acl_refuse(problem, "a user can have at most %u passwords", PASSWORD_LIST_MAX);
}

/* Applies a rule that is a plain word. False if RULE is none of them. */
static bool
apply_word(struct draft *d, struct slice rule)
{
	if (acl_rule_is(rule, "reset"))
		draft_fini(d);
	else if (acl_rule_is(rule, "on"))
		d->is_on = true;
	else if (acl_rule_is(rule, "off"))
		d->is_on = false;
	else if (acl_rule_is(rule, "nopass"))
		memcpy(d->hash, PASSWORD_ANY, sizeof(PASSWORD_ANY));
	else if (acl_rule_is(rule, "resetpass"))
		d->hash[0] = '\0';
	else if (acl_rule_is(rule, "clearselectors"))
		d->selectors.len = 0;
	else /* a payload is always checked */
		return acl_rule_is(rule, "sanitize-payload") ||
		    acl_rule_is(rule, "skip-sanitize-payload");
	return true;
}

/* WORD is a part of the open selector, and has several rules if it was in quotes. */
static bool
continue_selector(
    const struct acl *acl, struct draft *d, const char *word, size_t number, char *problem)
{
	struct slice rest = slice_of_string(word);
	const bool closes = rest.len > 0 && word[rest.len - 1] == ')';

	/* Redis removes them here, and nowhere else in an ACL file. */
	if (strpbrk(word, "\"'") != NULL)
		return acl_refuse(problem,
		    "rule %zu of the user has quotes inside a selector; remove them", number);
	if (closes)
		rest.len--;
	while (rest.len > 0) {
		const enum acl_result result =
		    acl_selector_apply(&d->open, acl, slice_take_until(&rest, ' '), problem);

		if (result == ACL_REFUSED)
			return false;
		if (result == ACL_OTHER_RULE)
			return acl_refuse(problem,
			    "rule %zu of the user is inside a selector, which accepts only rules for keys, channels, databases and commands",
			    number);
	}
	if (closes) {
		acl_selector_save(&d->open, &d->selectors);
		acl_selector_fini(&d->open);
		d->opened_by = 0;
	}
	return true;
}

/* An unknown rule is given by its NUMBER, because it may be a password without its mark. */
static bool
apply(const struct acl *acl, struct draft *d, const char *rule, size_t number, char *problem)
{
	enum acl_result result;

	if (d->opened_by == 0 && rule[0] == '(') {
		d->opened_by = number;
		rule++;
	}
	if (d->opened_by != 0)
		return continue_selector(acl, d, rule, number, problem);
	result = acl_selector_apply(&d->root, acl, slice_of_string(rule), problem);
	if (result != ACL_OTHER_RULE)
		return result == ACL_APPLIED;
	if (strchr("><#!", rule[0]) != NULL)
		return change_passwords(d, rule, problem);
	return apply_word(d, slice_of_string(rule)) ||
	    acl_refuse(problem,
		"rule %zu of the user is unknown or not supported; a password is written as >PASSWORD",
		number);
}

/* ---------------------------------------------------------------- records */

static bool
take_record(struct slice *records, struct record *r)
{
	return slice_take_u64(records, &r->is_on) && slice_take_counted(records, &r->name) &&
	    slice_take_counted(records, &r->hash) && slice_take_counted(records, &r->selectors);
}

static void
add_record(struct acl *acl, const char *name, struct draft *d)
{
	size_t begin;

	buffer_append_u64(&acl->records, d->is_on);
	buffer_append_counted(&acl->records, slice_of_string(name));
	buffer_append_counted(&acl->records, slice_of_string(d->hash));
	begin = buffer_begin_counted(&acl->records);
	acl_selector_save(&d->root, &acl->records);
	buffer_append(&acl->records, buffer_bytes(&d->selectors));
	buffer_end_counted(&acl->records, begin);
	acl->records.failed |= d->selectors.failed;
	acl->count++;
	if (strcmp(name, USER_DEFAULT) == 0)
		acl->has_default = true;
}

/* Adds the user of D, and frees D. */
static void
end_draft(struct acl *acl, const char *name, struct draft *d, bool is_valid)
{
	if (is_valid)
		add_record(acl, name, d);
	if (is_valid && strcmp(name, USER_DEFAULT) == 0 && d->is_on &&
	    strcmp(d->hash, PASSWORD_ANY) == 0) {
		d->hash[0] = '\0';
		add_record(acl, USER_ANYBODY, d);
	}
	draft_fini(d);
}

static bool
has_user(const struct acl *acl, const char *name)
{
	struct slice records = buffer_bytes(&acl->records);
	struct record r;

	while (take_record(&records, &r))
		if (slice_is(r.name, name))
			return true;
	return false;
}

static bool
check_name(const struct acl *acl, const char *name, char *problem)
{
	if (name[0] == '\0' || strlen(name) > USER_TEXT_MAX || strpbrk(name, SPACES) != NULL ||
	    strcmp(name, USER_ANYBODY) == 0)
		return acl_refuse(problem, "a user name has 1 to %u bytes, no spaces, and is not *",
		    USER_TEXT_MAX);
	if (acl->count >= USER_ACL_MAX)
		return acl_refuse(problem, "there are more than %u users", USER_ACL_MAX);
	return !has_user(acl, name) ||
	    acl_refuse(problem, "the user \"%.60s\" is already defined on an earlier line", name);
}

bool
acl_add(struct acl *acl, char *const *words, size_t count, char problem[ACL_PROBLEM_MAX])
{
	struct draft d = {0};
	bool good;

	ASSERT(count > 0);
	good = check_name(acl, words[0], problem);
	for (size_t i = 1; good && i < count; i++)
		good = apply(acl, &d, words[i], i, problem);
	if (good && d.opened_by != 0)
		good = acl_refuse(problem,
		    "the selector that begins at rule %zu of the user has no closing parenthesis",
		    d.opened_by);
	end_draft(acl, words[0], &d, good);
	return good;
}

/* ---------------------------------------------------------------- users */

static void
add_default(struct acl *acl, const char *password)
{
	struct draft d = {.is_on = true,
	    .hash = PASSWORD_ANY,
	    .root = {.has_all_keys = true, .has_all_channels = true}};
	char digest[PASSWORD_SHA256_LEN + 1];

	if (password != NULL) {
		password_sha256(slice_of_string(password), digest);
		(void)password_list_add(d.hash, slice_of_string(digest));
	}
	buffer_printf(&d.root.commands, " +@all");
	end_draft(acl, USER_DEFAULT, &d, true);
}

bool
acl_admits_anybody(const struct acl *acl)
{
	return !acl->has_default || has_user(acl, USER_ANYBODY);
}

bool
acl_has_login(const struct acl *acl)
{
	return acl->count > (has_user(acl, USER_ANYBODY) ? 2u : 0u);
}

bool
acl_defines_default(const struct acl *acl)
{
	return acl->has_default;
}

void
acl_replace_nopass(struct acl *acl, const char *password)
{
	char hash[PASSWORD_HASH_MAX] = "", digest[PASSWORD_SHA256_LEN + 1];
	struct buffer old = acl->records;
	struct record r;

	if (!has_user(acl, USER_ANYBODY))
		return;
	password_sha256(slice_of_string(password), digest);
	(void)password_list_add(hash, slice_of_string(digest));
	acl->records = (struct buffer){.failed = old.failed};
	acl->count--;
	for (struct slice rest = buffer_bytes(&old); take_record(&rest, &r);) {
		if (slice_is(r.name, USER_ANYBODY))
			continue;
		buffer_append_u64(&acl->records, r.is_on);
		buffer_append_counted(&acl->records, r.name);
		buffer_append_counted(
		    &acl->records, slice_is(r.name, USER_DEFAULT) ? slice_of_string(hash) : r.hash);
		buffer_append_counted(&acl->records, r.selectors);
	}
	buffer_fini(&old);
}

struct acl_rename *
acl_rename_at(const struct buffer *renames, size_t i)
{
	struct acl_rename *list = (void *)renames->data;

	return i < renames->len / sizeof(list[0]) ? &list[i] : NULL;
}

void
acl_write_hidden(struct buffer *hidden, const struct buffer *renames)
{
	const char *mark = " " USER_RENAMED;
	const struct acl_rename *r;

	for (size_t i = 0; (r = acl_rename_at(renames, i)) != NULL; i++)
		if (r->name[0] == '\0')
			buffer_printf(hidden, " -%s", r->original);
	for (size_t i = 0; (r = acl_rename_at(renames, i)) != NULL; i++) {
		if (r->name[0] != '\0') {
			buffer_printf(hidden, "%s -%s", mark, r->original);
			mark = "";
		}
	}
}

/* Writes the records to TEXT, each followed by its prefixes and rules. */
static void
write_text(const struct acl *acl, struct slice hidden, struct buffer *text)
{
	struct slice rest = buffer_bytes(&acl->records);
	struct record r;

	for (const char *begin = rest.ptr; take_record(&rest, &r); begin = rest.ptr) {
		buffer_append(text, slice_of(begin, (size_t)(rest.ptr - begin)));
		acl_selectors_write(text, acl, r.selectors, hidden, r.is_on != 0);
	}
}

/* Adds the user at the front of TEXT to USERS, with its prefixes at *PREFIXES. */
static void
take_user(struct users *users, struct slice *text, struct slice **prefixes)
{
	struct user *u = &users->list[users->count++];
	struct record r = {0};
	const bool is_whole = take_record(text, &r);

	ASSERT(is_whole);
	u->name = r.name;
	u->hash = r.hash;
	u->is_disabled = !r.is_on;
	u->is_implied = slice_is(r.name, USER_ANYBODY);
	acl_selectors_take(text, u, prefixes);
}

bool
acl_finish(struct acl *acl, const char *password, struct users *users)
{
	struct slice text, *prefixes;
	size_t words = 1;

	*users = (struct users){.is_acl = true, .renames = acl->renames};
	acl->renames = (struct buffer){0};
	if (!acl->has_default)
		add_default(acl, password);
	acl_write_hidden(&users->hidden, &users->renames);
	if (acl->records.failed || users->renames.failed || users->hidden.failed)
		return false;
	write_text(acl, buffer_bytes(&users->hidden), &users->text);
	if (users->text.failed)
		return false;
	for (size_t i = 0; i < users->text.len; i++)
		words += users->text.data[i] == ' '; /* one follows each prefix */
	users->list = calloc(acl->count, sizeof(users->list[0]));
	users->prefixes = prefixes = calloc(words, sizeof(prefixes[0]));
	if (users->list == NULL || prefixes == NULL)
		return false;
	for (text = buffer_bytes(&users->text); text.len > 0;)
		take_user(users, &text, &prefixes);
	ASSERT(users->count == acl->count);
	users_sort(users);
	return true;
}

void
acl_fini(struct acl *acl)
{
	buffer_fini(&acl->records);
	buffer_fini(&acl->renames);
}
