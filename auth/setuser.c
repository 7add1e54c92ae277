/* auth/setuser.c: see setuser.h. */
#include "auth/setuser.h"

#include <stdio.h>
#include <sys/param.h>

#define SHOWN_MAX ((size_t)200)

/* Logins wait while the passwords of one command are hashed. */
#define SLOW_PASSWORDS_MAX (2 * PASSWORD_LIST_MAX)

#define BAD_DIGEST                                                                                 \
	"The password hash must be exactly 64 characters and contain only lowercase hexadecimal "  \
	"characters"

static bool
refuse_rule(char problem[USERS_ERROR_MAX], struct slice rule, const char *reason)
{
	(void)snprintf(problem, USERS_ERROR_MAX, SETUSER_REFUSAL, (int)MIN(rule.len, SHOWN_MAX),
	    rule.ptr, reason);
	return false;
}

static bool
refuse(char problem[USERS_ERROR_MAX], const char *reason)
{
	(void)snprintf(problem, USERS_ERROR_MAX, "%s", reason);
	return false;
}

bool
setuser_is_password_rule(struct slice rule)
{
	return rule.len > 0 && memchr("><#!", rule.ptr[0], 4) != NULL;
}

struct slice
setuser_password_rule(struct slice arguments, unsigned number)
{
	struct slice word = SLICE_LITERAL("");

	(void)slice_take_counted(&arguments, &word); /* the name */
	while (number > 0 && slice_take_counted(&arguments, &word))
		number -= setuser_is_password_rule(word);
	return word;
}

/* ---------------------------------------------------------------- applying */

/* These return why RULE is refused, or NULL. */
static const char *
change_passwords(struct user_draft *d, struct slice rule)
{
	struct slice list = slice_of(rule.ptr + 1, rule.len - 1), hash;
	bool has_removed = false;

	if ((rule.ptr[0] != '#' && rule.ptr[0] != '!') || !password_list_is_valid(list))
		return "An edit accepts only password hashes";
	while (password_list_take(&list, &hash)) {
		if (rule.ptr[0] == '!')
			has_removed |= password_list_remove(d->hashes, hash);
		else if (!password_list_add(d->hashes, hash))
			return "A user can have at most 4 passwords";
	}
	if (rule.ptr[0] == '!' && !has_removed)
		return "The password you are trying to remove from the user does not exist";
	return NULL;
}

static const char *
change_other(struct user_draft *d, struct slice rule)
{
	if (acl_rule_is(rule, "sanitize-payload") || acl_rule_is(rule, "skip-sanitize-payload"))
		return NULL; /* a payload is always checked */
	if (acl_rule_is(rule, "on")) {
		d->is_on = true;
	} else if (acl_rule_is(rule, "off")) {
		d->is_on = false;
	} else if (acl_rule_is(rule, "nopass")) {
		memcpy(d->hashes, PASSWORD_ANY, sizeof(PASSWORD_ANY));
	} else if (acl_rule_is(rule, "resetpass")) {
		d->hashes[0] = '\0';
	} else if (acl_rule_is(rule, "reset")) {
		d->is_on = false;
		d->hashes[0] = '\0';
		d->has_new_rules = true;
		user_rules_fini(&d->rules);
	} else {
		d->has_new_rules = true;
		return user_rules_change(&d->rules, rule);
	}
	return NULL;
}

bool
setuser_apply(struct user_draft *d, struct slice rules, struct users_edit_result *result)
{
	unsigned passwords = 0;
	struct slice rule;
	const char *wrong;

	while ((rule = user_rules_take(&rules)).len > 0) {
		if (!setuser_is_password_rule(rule)) {
			if ((wrong = change_other(d, rule)) != NULL)
				return refuse_rule(result->problem, rule, wrong);
			continue;
		}
		passwords++;
		if ((wrong = change_passwords(d, rule)) != NULL) {
			result->password_rule = passwords;
			return refuse(result->problem, wrong);
		}
	}
	return true;
}

/* ---------------------------------------------------------------- preparing */

struct preparation {
	struct slice hashes;
	unsigned passwords;
	struct user_draft trial; /* a new user: what it refuses, every user refuses */
	struct buffer *edit;
};

static const char *
prepare_password(struct preparation *p, struct slice rule)
{
	const bool adds = rule.ptr[0] == '>' || rule.ptr[0] == '#';
	struct slice value = slice_of(rule.ptr + 1, rule.len - 1);
	char hashes[PASSWORD_HASH_MAX];

	if (rule.ptr[0] == '#' || rule.ptr[0] == '!') {
		if (!password_is_sha256(value))
			return BAD_DIGEST;
	} else if (password_list_is_slow(p->hashes) && ++p->passwords > SLOW_PASSWORDS_MAX) {
		return "Too many passwords in one command";
	} else if (password_hash_like(
		       value, value.len <= USER_TEXT_MAX ? p->hashes : SLICE_LITERAL(""), hashes)) {
		value = slice_of_string(hashes);
	} else {
		return "Out of memory";
	}
	buffer_printf(p->edit, adds ? " #" : " !");
	password_list_print(value, p->edit);
	return NULL;
}

/* An unknown rule may be a password without its mark, so it must not get into the edit. */
static const char *
prepare_rule(struct preparation *p, struct slice rule)
{
	const char *wrong;
	struct slice word;

	if (setuser_is_password_rule(rule))
		return prepare_password(p, rule);
	if ((wrong = change_other(&p->trial, rule)) != NULL)
		return wrong;
	while ((word = user_rules_take_word(&rule)).len > 0)
		buffer_printf(p->edit, " %.*s", (int)word.len, word.ptr);
	return NULL;
}

/* Appends FIRST, and the further ARGUMENTS of its selector, to JOINED. False if that never ends. */
static bool
join_selector(struct slice first, struct slice *arguments, struct buffer *joined)
{
	buffer_append(joined, first);
	for (struct slice word = first; word.len == 0 || word.ptr[word.len - 1] != ')';) {
		if (!slice_take_counted(arguments, &word))
			return false;
		buffer_printf(joined, " ");
		buffer_append(joined, word);
	}
	return true;
}

static bool
prepare_rules(struct preparation *p, struct slice arguments, struct buffer *joined, char *problem)
{
	struct slice rule;
	const char *wrong;

	while (slice_take_counted(&arguments, &rule)) {
		joined->len = 0;
		if (slice_has_prefix(rule, "(") && !join_selector(rule, &arguments, joined)) {
			(void)snprintf(problem, USERS_ERROR_MAX,
			    "Unmatched parenthesis in acl selector starting at '%.*s'.",
			    (int)MIN(rule.len, SHOWN_MAX), rule.ptr);
			return false;
		}
		if (joined->len > 0)
			rule = buffer_bytes(joined);
		if ((wrong = prepare_rule(p, rule)) != NULL)
			return refuse_rule(problem, rule, wrong);
	}
	if (joined->failed || p->edit->failed)
		return refuse(problem, "out of memory");
	if (p->edit->len > USERS_EDIT_MAX)
		return refuse(problem, "the rules are too long for one command");
	return true;
}

bool
setuser_prepare(struct slice arguments, struct slice hashes,
    const char *(*check_rule)(struct slice rule), struct buffer *edit,
    char problem[USERS_ERROR_MAX])
{
	struct preparation p = {
	    .hashes = hashes, .trial.rules.check_rule = check_rule, .edit = edit};
	struct slice name = SLICE_LITERAL("");
	struct buffer joined = {0};
	bool good;

	(void)slice_take_counted(&arguments, &name);
	for (size_t i = 0; i < name.len; i++)
		if (name.ptr[i] == '\0' || byte_is_space(name.ptr[i]))
			return refuse(problem, "Usernames can't contain spaces or null characters");
	if (!user_name_is_valid(name))
		return refuse(problem, USER_NAME_ADVICE);
	buffer_printf(edit, "setuser %.*s", (int)name.len, name.ptr);
	good = prepare_rules(&p, arguments, &joined, problem);
	user_rules_fini(&p.trial.rules);
	buffer_fini(&joined);
	return good;
}
