/* auth/users_edit.c: see users_edit.h. An edit copies the text, and replaces parts of it from left
 * to right. The result is then parsed, so no edit has to know all that makes a line invalid. */
#include "auth/users_edit.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/selector.h"
#include "auth/setuser.h"

/* Rules are matched one by one for each command. */
#define RULES_MAX (2 * USERS_EDIT_MAX)

struct edit {
	struct users users;
	struct slice uncopied; /* the end of their text */
	struct slice words;    /* of the edit, from the name on */
	struct slice name, arguments;
	const struct user *user; /* NULL: no line has that name */
	struct buffer *out;
	struct users_edit_result *result;
};

static __attribute__((format(printf, 3, 4))) bool
refuse(struct edit *e, enum users_edit_status status, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(e->result->problem, sizeof(e->result->problem), format, arguments);
	va_end(arguments);
	e->result->status = status;
	return false;
}

/* WRONG is the result of a parser. */
static bool
check(struct edit *e, const char *wrong)
{
	if (wrong == NULL)
		return true;
	return refuse(
	    e, wrong == users_no_memory ? USERS_EDIT_NO_MEMORY : USERS_EDIT_INVALID, "%s", wrong);
}

/* ---------------------------------------------------------------- administrators */

static bool
names_setuser(struct slice name)
{
	static const char *const names[] = {
	    "@all", "@admin", "@dangerous", "@slow", "acl", "acl|setuser"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (slice_is(name, names[i]))
			return true;
	return false;
}

static bool
permits_setuser(const struct selector *s)
{
	bool permits = selector_permissions(s) & USER_ADMINISTER;

	for (struct slice rules = s->rules; rules.len > 0;) {
		struct slice rule = slice_take_until(&rules, s->separator);

		if (slice_take_prefix(&rule, permits ? "-" : "+") && names_setuser(rule))
			permits = !permits;
	}
	return permits;
}

bool
user_is_administrator(const struct user *user)
{
	if (user->is_disabled)
		return false;
	if (user->rules.len == 0)
		return user_has(user, USER_ADMINISTER);
	for (struct selector s = selector_root(user); !permits_setuser(&s);)
		if (!selector_next(&s))
			return false;
	return true;
}

/* Nothing here shows whether a certificate for a user exists. */
enum administration { BY_NOBODY, BY_CERTIFICATE, BY_PASSWORD };

static enum administration
administration_of(const struct users *users)
{
	enum administration found = BY_NOBODY;

	for (unsigned i = 0; i < users->count; i++) {
		const struct user *user = &users->list[i];

		if (!user_is_administrator(user))
			continue;
		if (user->hash.len > 0 || slice_is(user->name, USER_ANYBODY))
			return BY_PASSWORD;
		found = BY_CERTIFICATE;
	}
	return found;
}

bool
users_have_administrator(const struct users *users)
{
	return administration_of(users) != BY_NOBODY;
}

/* ---------------------------------------------------------------- the text */

static const char *
end_of(struct slice text)
{
	return text.ptr + text.len;
}

static struct slice
between(const char *from, const char *to)
{
	ASSERT(from <= to);
	return slice_of(from, (size_t)(to - from));
}

/* Copies the text before PART, and skips PART. */
static void
cut(struct edit *e, struct slice part)
{
	buffer_append(e->out, between(e->uncopied.ptr, part.ptr));
	e->uncopied = between(end_of(part), end_of(e->uncopied));
}

static void
copy_rest(struct edit *e)
{
	cut(e, slice_of(end_of(e->uncopied), 0));
}

/* One LF would join all lines of a text whose lines end with CR. */
static void
end_line(struct edit *e)
{
	const struct text_file *file = &e->users.file;
	const size_t len = e->out->len;
	char end = '\n';

	if (file->line_end == '\r' && memchr(file->text.ptr, '\r', file->text.len) != NULL)
		end = '\r';
	if (len > 0 && e->out->data[len - 1] != end)
		buffer_append(e->out, slice_of(&end, 1));
}

static const struct user *
find(const struct edit *e, struct slice name)
{
	const struct user *user = users_find(&e->users, name);

	return user != NULL && !user->is_implied ? user : NULL;
}

/* Writes the name, the hashes and "off", in place of those of e->user, if any. */
static void
write_head(struct edit *e, const struct user_draft *d)
{
	if (e->user != NULL)
		cut(e, text_trimmed(between(e->user->name.ptr, e->user->rights.ptr)));
	buffer_append(e->out, e->name);
	if (d->hashes[0] != '\0')
		buffer_printf(e->out, " ");
	password_list_print(slice_of_string(d->hashes), e->out);
	if (!d->is_on)
		buffer_printf(e->out, " " USER_OFF);
	if (e->user == NULL || e->uncopied.ptr == e->user->rights.ptr)
		buffer_printf(e->out, " ");
}

static bool
write_rules(struct edit *e, struct user_rules *rules)
{
	size_t begin;

	if (e->user != NULL)
		cut(e, e->user->rights);
	begin = e->out->len;
	buffer_printf(e->out, USER_RULES);
	user_rules_print(rules, e->out);
	return e->out->len - begin <= RULES_MAX ||
	    refuse(
		e, USERS_EDIT_INVALID, "the rules of a user can have at most %zu bytes", RULES_MAX);
}

/* ---------------------------------------------------------------- whole lines */

static bool
put(struct edit *e)
{
	if (e->user != NULL) {
		cut(e, between(e->user->name.ptr, end_of(e->user->rights)));
		buffer_append(e->out, e->words);
		return true;
	}
	copy_rest(e);
	end_line(e);
	buffer_append(e->out, e->words);
	end_line(e);
	return true;
}

static bool
add(struct edit *e)
{
	if (e->user == NULL)
		return put(e);
	return refuse(
	    e, USERS_EDIT_EXISTS, "the user %.*s already exists", (int)e->name.len, e->name.ptr);
}

static bool
remove_users(struct edit *e)
{
	bool *is_removed = calloc(e->users.file.line + 1, sizeof(*is_removed));
	struct slice names = e->words, name, line;
	const struct user *user;
	struct text_file lines;

	if (is_removed == NULL)
		return check(e, users_no_memory);
	while ((name = user_rules_take_word(&names)).len > 0)
		if ((user = find(e, name)) != NULL)
			is_removed[user->line] = true;
	text_file_init_text(&lines, e->uncopied);
	while (text_file_line(&lines, &line)) {
		if (!is_removed[lines.line])
			continue;
		cut(e, line);
		(void)slice_take_prefix(&e->uncopied, "\r");
		(void)slice_take_prefix(&e->uncopied, "\n");
		e->result->removed++;
	}
	free(is_removed);
	return true;
}

/* ---------------------------------------------------------------- passwords */

/* The result has no rules. */
static struct user_draft
draft_of(const struct user *user)
{
	struct user_draft d = {.is_on = !user->is_disabled};

	ASSERT(user->hash.len < sizeof(d.hashes));
	bytes_copy(d.hashes, user->hash.ptr, user->hash.len);
	return d;
}

static bool
write_passwords(struct edit *e, struct user_draft *d)
{
	struct slice list = e->arguments, hash;

	if (!password_list_is_valid(list))
		return check(e, "invalid password hash");
	while (password_list_take(&list, &hash))
		if (!password_list_add(d->hashes, hash))
			return refuse(e, USERS_EDIT_INVALID,
			    "a user can have at most %u passwords; retire the old ones first",
			    PASSWORD_LIST_MAX);
	write_head(e, d);
	return true;
}

static bool
set_password(struct edit *e)
{
	struct user_draft d = {.is_on = !e->user->is_disabled};

	return write_passwords(e, &d);
}

static bool
add_password(struct edit *e)
{
	struct user_draft d = draft_of(e->user);

	return write_passwords(e, &d);
}

static bool
retire_passwords(struct edit *e)
{
	struct user_draft d = draft_of(e->user);
	struct slice list = e->user->hash, hash;

	while (password_list_take(&list, &hash)) {
		d.hashes[0] = '\0';
		(void)password_list_add(d.hashes, hash);
	}
	write_head(e, &d);
	return true;
}

/* ---------------------------------------------------------------- permissions and rules */

/* Replaces the rights of e->user by the rules in TEXT, and frees TEXT. */
static bool
replace_rules(struct edit *e, struct buffer *text)
{
	struct user_rules rules = {0};
	const bool good =
	    check(
		e, text->failed ? users_no_memory : user_rules_read(&rules, buffer_bytes(text))) &&
	    write_rules(e, &rules);

	user_rules_fini(&rules);
	buffer_fini(text);
	return good;
}

/* An omission must not open all keys to the user. Selectors go, because they permit commands. */
static bool
keep_keys(struct edit *e, unsigned permissions)
{
	const struct user *user = e->user;
	const struct selector root = selector_root(user);
	const bool has_all_keys = selector_has_key(&root, SLICE_LITERAL(""), true, KEY_ACCESS_BOTH);
	struct buffer text = {0};

	if (!has_all_keys && (permissions & (USER_DUMP | USER_WATCH)))
		return refuse(e, USERS_EDIT_INVALID,
		    "%.*s has key prefixes, but dump and watch apply to all keys. To remove the prefixes, add the argument '*'",
		    (int)e->name.len, e->name.ptr);
	if (user->has_rule_line) {
		user_rules_of(user, &text);
		buffer_printf(&text, " clearselectors -@all");
		user_rules_of_permissions(
		    permissions | (has_all_keys ? 0 : SELECTOR_IS_PREFIXED), &text);
		return replace_rules(e, &text);
	}
	cut(e,
	    has_all_keys ? user->rights
			 : text_trimmed(between(user->rights.ptr, user->prefixes[0].ptr)));
	buffer_append(e->out, e->arguments);
	if (!has_all_keys && e->uncopied.ptr == user->prefixes[0].ptr)
		buffer_printf(e->out, " ");
	return true;
}

/* Only a line with rules can have DATABASES, or a name with a colon. */
static bool
grant_as_rules(struct edit *e, struct slice databases)
{
	struct buffer line = {0}, text = {0};
	struct users model = {0};
	bool good;

	buffer_printf(&line, "model %.*s", (int)e->arguments.len, e->arguments.ptr);
	good = check(e, line.failed ? users_no_memory : users_parse(&model, buffer_bytes(&line)));
	if (good) {
		user_rules_of(&model.list[0], &text);
		buffer_printf(&text, " %.*s", (int)databases.len, databases.ptr);
		good = replace_rules(e, &text);
	}
	users_fini(&model);
	buffer_fini(&line);
	return good;
}

static bool
set_permissions(struct edit *e)
{
	const struct selector root = selector_root(e->user);
	const struct slice databases = selector_databases(&root);
	struct slice prefixes = e->arguments;
	const struct slice list = user_rules_take_word(&prefixes);
	unsigned permissions;

	/* The rest of a list such as "read, write" would take the place of the prefixes. */
	if (!user_groups_parse(list, &permissions) || list.ptr[list.len - 1] == ',' ||
	    slice_has_prefix(text_trimmed(prefixes), ","))
		return check(e, "expected permissions without spaces, as in read,write");
	if (slice_has_prefix(text_trimmed(prefixes), "\xC2\xA0"))
		return check(e, "a key prefix must not start with a no-break space");
	if (prefixes.len == 0)
		return keep_keys(e, permissions);
	if (databases.len > 0 || memchr(e->name.ptr, ':', e->name.len) != NULL)
		return grant_as_rules(e, databases);
	cut(e, e->user->rights);
	buffer_append(e->out, e->arguments);
	return true;
}

static bool
write_draft(struct edit *e, struct user_draft *d)
{
	if (e->user == NULL) {
		copy_rest(e);
		end_line(e);
	}
	write_head(e, d);
	if (d->has_new_rules && !write_rules(e, &d->rules))
		return false;
	if (e->user == NULL)
		end_line(e);
	return true;
}

/* Redis clients see the line for anybody as the user "default", unless that name is taken. */
static bool
setuser(struct edit *e)
{
	struct user_draft d = {.has_new_rules = true};
	struct buffer old = {0};
	bool good;

	if (e->user == NULL && slice_is(e->name, USER_ANYBODY))
		return check(e,
		    "* stands for clients that have not logged in; change the user default instead");
	if (e->user != NULL)
		d = draft_of(e->user);
	else if (slice_is(e->name, USER_DEFAULT) && (e->user = users_anybody(&e->users)) != NULL)
		d = (struct user_draft){.hashes = PASSWORD_ANY, .is_on = true};
	if (e->user != NULL)
		user_rules_of(e->user, &old);
	good = check(e,
		   old.failed ? users_no_memory : user_rules_read(&d.rules, buffer_bytes(&old))) &&
	    setuser_apply(&d, e->arguments, e->result) && write_draft(e, &d);
	user_rules_fini(&d.rules);
	buffer_fini(&old);
	return good;
}

/* ---------------------------------------------------------------- edits */

static const struct verb {
	const char *word;
	bool (*apply)(struct edit *e);
	bool needs_user, has_arguments;
} verbs[] = {
    {"add", add, false, true},
    {"put", put, false, true},
    {"permissions", set_permissions, true, true},
    {"password", set_password, true, true},
    {"add-password", add_password, true, true},
    {"retire-passwords", retire_passwords, true, false},
    {"remove", remove_users, true, false},
    {"setuser", setuser, false, true},
    {"deluser", remove_users, false, true},
};

static const struct verb *
verb_of(struct slice word)
{
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (slice_is(word, verbs[i].word))
			return &verbs[i];
	return NULL;
}

static bool
is_one_line(struct slice edit)
{
	for (size_t i = 0; i < edit.len; i++)
		if (edit.ptr[i] == '\0' || (edit.ptr[i] >= '\n' && edit.ptr[i] <= '\r'))
			return false;
	return edit.len <= USERS_EDIT_MAX;
}

static bool
apply(struct edit *e, struct slice edit)
{
	const struct verb *verb;

	if (!is_one_line(edit))
		return refuse(e, USERS_EDIT_INVALID,
		    "a change of users is one line of at most %zu bytes", USERS_EDIT_MAX);
	if ((verb = verb_of(user_rules_take_word(&edit))) == NULL)
		return check(e, "unknown change of users");
	e->words = text_trimmed(edit);
	e->name = user_rules_take_word(&edit);
	e->arguments = text_trimmed(edit);
	e->user = find(e, e->name);
	e->uncopied = e->users.file.text;
	if (e->user == NULL && !user_name_is_valid(e->name))
		return check(e, USER_NAME_ADVICE);
	if (!verb->has_arguments && e->arguments.len > 0)
		return refuse(e, USERS_EDIT_INVALID, "%s accepts only a user name", verb->word);
	if (verb->needs_user && e->user == NULL)
		return refuse(
		    e, USERS_EDIT_NO_USER, "there is no user %.*s", (int)e->name.len, e->name.ptr);
	if (!verb->apply(e))
		return false;
	copy_rest(e);
	return !e->out->failed || check(e, users_no_memory);
}

static bool
edit_text(struct edit *e, struct slice text, struct slice edit, bool keeps_administrator)
{
	struct users after = {0};
	bool good;

	ASSERT(e->out->len == 0);
	*e->result = (struct users_edit_result){.status = USERS_EDIT_INVALID};
	good = check(e, users_parse(&e->users, text)) && apply(e, edit) &&
	    check(e, users_parse(&after, buffer_bytes(e->out)));
	if (good && keeps_administrator && administration_of(&after) < administration_of(&e->users))
		good = refuse(e, USERS_EDIT_LAST_ADMINISTRATOR,
		    "this change would remove the last administrator%s; add another one first",
		    users_have_administrator(&after) ? " with a password" : "");
	if (good)
		e->result->status = USERS_EDIT_DONE;
	users_fini(&after);
	users_fini(&e->users);
	return good;
}

bool
users_edit(
    struct slice text, struct slice edit, struct buffer *out, struct users_edit_result *result)
{
	return edit_text(&(struct edit){.out = out, .result = result}, text, edit, true);
}

bool
users_edit_file(
    struct slice text, struct slice edit, struct buffer *out, struct users_edit_result *result)
{
	return edit_text(&(struct edit){.out = out, .result = result}, text, edit, false);
}

struct slice
users_edit_summary(struct slice edit)
{
	struct slice rest = edit;
	const struct slice word = user_rules_take_word(&rest);

	if (verb_of(word) == NULL)
		return SLICE_LITERAL("(invalid)");
	if (slice_is(word, "deluser"))
		return text_trimmed(edit);
	return between(word.ptr, end_of(user_rules_take_word(&rest)));
}
