/* auth/acl.c: see acl.h. A user is a draft while its rules are read, and then a record:
 *
 *	[flags 8] and, counted (base/buffer.h): name, hash, prefixes, channels, commands
 *
 * The last three are lists in which each word follows a space. */
#include "auth/acl.h"

#include <ctype.h>
#include <stdarg.h>
#include <strings.h>

#include "auth/password.h"

enum flag {
	IS_ON = 1,
	HAS_ALL_KEYS = 2,
	HAS_ALL_CHANNELS = 4,
	CHOSE_CHANNELS = 8, /* acl-pubsub-default does not apply */
};

struct draft {
	uint64_t flags;
	char hash[PASSWORD_HASH_MAX];
	struct buffer prefixes, channels, commands;
};

struct record {
	uint64_t flags;
	struct slice name, hash, prefixes, channels, commands;
};

static bool __attribute__((format(printf, 2, 3))) refuse(char *problem, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(problem, ACL_PROBLEM_MAX, format, arguments);
	va_end(arguments);
	return false;
}

static bool
has_space(const char *word)
{
	return word[strcspn(word, " \t\n\v\f\r")] != '\0';
}

/* ---------------------------------------------------------------- rules */

static bool
add_keys(struct draft *d, const char *pattern, char *problem)
{
	const size_t len = strcspn(pattern, "*?[\\");

	if (pattern[len] != '*' || pattern[len + strspn(pattern + len, "*")] != '\0' ||
	    has_space(pattern))
		return refuse(problem,
		    "the key pattern \"~%.60s\" is not supported; only ~* and prefixes such as ~app:* are",
		    pattern);
	if (len == 0)
		d->flags |= HAS_ALL_KEYS;
	else
		buffer_printf(&d->prefixes, " %.*s", (int)len, pattern);
	return true;
}

static bool
add_channels(struct draft *d, const char *pattern, char *problem)
{
	if (has_space(pattern))
		return refuse(problem, "a channel pattern must not contain spaces");
	if (strcmp(pattern, "*") == 0)
		d->flags |= HAS_ALL_CHANNELS;
	else
		buffer_printf(&d->channels, " &%s", pattern);
	return true;
}

static bool
add_commands(const struct acl *acl, struct draft *d, const char *rule, char *problem)
{
	const size_t len = strlen(rule);
	char lower[64];

	for (size_t i = 0; i <= len && len < sizeof(lower); i++)
		lower[i] = (char)tolower((unsigned char)rule[i]);
	if (len >= sizeof(lower) || has_space(lower) || !acl->is_known(slice_of_string(lower + 1)))
		return refuse(problem,
		    "\"%.60s\" names no command, subcommand or category; correct or remove the rule",
		    rule);
	if (strcmp(lower + 1, "@all") == 0)
		d->commands.len = 0;
	if (strcmp(lower, "-@all") != 0)
		buffer_printf(&d->commands, " %s", lower);
	return true;
}

static bool
change_passwords(struct draft *d, const char *rule, char *problem)
{
	const bool is_hashed = rule[0] == '#' || rule[0] == '!';
	char digest[PASSWORD_SHA256_LEN + 1];

	if (is_hashed &&
	    (strlen(rule + 1) != PASSWORD_SHA256_LEN ||
		strspn(rule + 1, "0123456789abcdef") != PASSWORD_SHA256_LEN))
		return refuse(problem, "a password hash must have 64 lowercase hexadecimal digits");
	if (is_hashed)
		memcpy(digest, rule + 1, sizeof(digest));
	else
		password_sha256(slice_of_string(rule + 1), digest);
	if (rule[0] == '<' || rule[0] == '!')
		return password_list_remove(d->hash, digest) ||
		    refuse(problem, "a rule removes a password that the user does not have");
	return password_list_add(d->hash, digest) ||
	    refuse(problem, "a user can have at most %u passwords", PASSWORD_LIST_MAX);
}

/* Applies a rule that is a plain word. False if RULE is none of them. */
static bool
apply_word(struct draft *d, const char *rule)
{
	const bool resets = strcasecmp(rule, "reset") == 0;

	if (resets) {
		d->flags = d->prefixes.len = d->channels.len = d->commands.len = 0;
		d->hash[0] = '\0';
	} else if (strcasecmp(rule, "on") == 0) {
		d->flags |= IS_ON;
	} else if (strcasecmp(rule, "off") == 0) {
		d->flags &= ~(uint64_t)IS_ON;
	} else if (strcasecmp(rule, "nopass") == 0) {
		memcpy(d->hash, PASSWORD_ANY, sizeof(PASSWORD_ANY));
	} else if (strcasecmp(rule, "resetpass") == 0) {
		d->hash[0] = '\0';
	} else if (strcasecmp(rule, "resetkeys") == 0) {
		d->flags &= ~(uint64_t)HAS_ALL_KEYS;
		d->prefixes.len = 0;
	} else if (strcasecmp(rule, "resetchannels") == 0) {
		d->flags = (d->flags & ~(uint64_t)HAS_ALL_CHANNELS) | CHOSE_CHANNELS;
		d->channels.len = 0;
	} else { /* these describe what is always so */
		return strcasecmp(rule, "sanitize-payload") == 0 ||
		    strcasecmp(rule, "skip-sanitize-payload") == 0 ||
		    strcasecmp(rule, "clearselectors") == 0 || strcasecmp(rule, "alldbs") == 0;
	}
	return true;
}

static const char *
without_alias(const char *rule)
{
	static const char *const aliases[][2] = {{"allkeys", "~*"}, {"allchannels", "&*"},
	    {"allcommands", "+@all"}, {"nocommands", "-@all"}};

	for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
		if (strcasecmp(rule, aliases[i][0]) == 0)
			return aliases[i][1];
	return strncasecmp(rule, "%RW~", 4) == 0 || strncasecmp(rule, "%WR~", 4) == 0 ? rule + 3
										      : rule;
}

/* An unknown rule is given by its NUMBER, because it may be a password without its mark. */
static bool
apply(const struct acl *acl, struct draft *d, const char *rule, size_t number, char *problem)
{
	switch (rule[0]) {
	case '~':
		return add_keys(d, rule + 1, problem);
	case '&':
		return add_channels(d, rule + 1, problem);
	case '+':
	case '-':
		return add_commands(acl, d, rule, problem);
	case '>':
	case '<':
	case '#':
	case '!':
		return change_passwords(d, rule, problem);
	case '%':
		return refuse(problem,
		    "key patterns with %%R~ or %%W~ are not supported; use ~ with +@read or +@write");
	case '(':
		return refuse(problem, "selectors are not supported; define one user for each");
	default:
		return rule[0] == '\0' || apply_word(d, rule) ||
		    refuse(problem,
			"rule %zu of the user is unknown or not supported; a password is written as >PASSWORD",
			number);
	}
}

/* ---------------------------------------------------------------- records */

static bool
take_record(struct slice *records, struct record *r)
{
	return slice_take_u64(records, &r->flags) && slice_take_counted(records, &r->name) &&
	    slice_take_counted(records, &r->hash) && slice_take_counted(records, &r->prefixes) &&
	    slice_take_counted(records, &r->channels) && slice_take_counted(records, &r->commands);
}

static void
add_record(struct acl *acl, const char *name, const struct draft *d)
{
	buffer_append_u64(&acl->records, d->flags);
	buffer_append_counted(&acl->records, slice_of_string(name));
	buffer_append_counted(&acl->records, slice_of_string(d->hash));
	buffer_append_counted(&acl->records, buffer_bytes(&d->prefixes));
	buffer_append_counted(&acl->records, buffer_bytes(&d->channels));
	buffer_append_counted(&acl->records, buffer_bytes(&d->commands));
	acl->records.failed |= d->prefixes.failed || d->channels.failed || d->commands.failed;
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
	if (is_valid && strcmp(name, USER_DEFAULT) == 0 && (d->flags & IS_ON) &&
	    strcmp(d->hash, PASSWORD_ANY) == 0) {
		d->hash[0] = '\0';
		add_record(acl, USER_ANYBODY, d);
	}
	buffer_fini(&d->prefixes);
	buffer_fini(&d->channels);
	buffer_fini(&d->commands);
}

static bool
check_name(const struct acl *acl, const char *name, char *problem)
{
	struct slice records = buffer_bytes(&acl->records);
	struct record r;

	if (name[0] == '\0' || strlen(name) > USER_TEXT_MAX || has_space(name) ||
	    strcmp(name, USER_ANYBODY) == 0)
		return refuse(problem, "a user name has 1 to %u bytes, no spaces, and is not *",
		    USER_TEXT_MAX);
	if (acl->count >= USER_ACL_MAX)
		return refuse(problem, "there are more than %u users", USER_ACL_MAX);
	while (take_record(&records, &r))
		if (slice_is(r.name, name))
			return refuse(problem,
			    "the user \"%.60s\" is already defined on an earlier line", name);
	return true;
}

bool
acl_add(struct acl *acl, char *const *words, size_t count, char problem[ACL_PROBLEM_MAX])
{
	struct draft d = {0};
	bool good;

	ASSERT(count > 0);
	good = check_name(acl, words[0], problem);
	for (size_t i = 1; good && i < count; i++)
		good = apply(acl, &d, without_alias(words[i]), i, problem);
	end_draft(acl, words[0], &d, good);
	return good;
}

/* ---------------------------------------------------------------- users */

static void
add_default(struct acl *acl, const char *password)
{
	struct draft d = {.flags = IS_ON | HAS_ALL_KEYS | HAS_ALL_CHANNELS, .hash = PASSWORD_ANY};
	char digest[PASSWORD_SHA256_LEN + 1];

	if (password != NULL) {
		password_sha256(slice_of_string(password), digest);
		(void)password_list_add(d.hash, digest);
	}
	buffer_printf(&d.commands, " +@all");
	end_draft(acl, USER_DEFAULT, &d, true);
}

/* Appends the user.rules of R, counted. */
static void
append_rules(const struct acl *acl, const struct record *r, struct buffer *text)
{
	const size_t begin = buffer_begin_counted(text);
	const bool has_all_channels = (r->flags & HAS_ALL_CHANNELS) ||
	    (acl->has_all_channels && !(r->flags & CHOSE_CHANNELS) && r->channels.len == 0);

	if (!(r->flags & IS_ON) || !(r->flags & HAS_ALL_KEYS) || !has_all_channels ||
	    !slice_is(r->commands, " +@all") || acl->disabled.len > 0) {
		if (!(r->flags & HAS_ALL_KEYS) && r->prefixes.len == 0)
			buffer_printf(text, USER_NO_KEYS " ");
		buffer_printf(text, has_all_channels ? "&*" : "resetchannels");
		buffer_append(text, has_all_channels ? SLICE_LITERAL("") : r->channels);
		if (!slice_has_prefix(r->commands, " +@all"))
			buffer_printf(text, " -@all");
		buffer_append(text, r->commands);
		buffer_append(text, buffer_bytes(&acl->disabled));
	}
	buffer_end_counted(text, begin);
}

/* Writes the records to TEXT, each followed by its rules. */
static void
write_text(const struct acl *acl, struct buffer *text)
{
	struct slice rest = buffer_bytes(&acl->records);
	struct record r;

	for (const char *begin = rest.ptr; take_record(&rest, &r); begin = rest.ptr) {
		buffer_append(text, slice_of(begin, (size_t)(rest.ptr - begin)));
		append_rules(acl, &r, text);
	}
}

/* Adds the user at the front of TEXT to USERS, with its prefixes at *PREFIXES. */
static void
take_user(struct users *users, struct slice *text, struct slice **prefixes)
{
	struct user *u = &users->list[users->count++];
	struct record r = {0};
	const bool is_whole = take_record(text, &r) && slice_take_counted(text, &u->rules);

	ASSERT(is_whole);
	u->name = r.name;
	u->hash = r.hash;
	u->is_disabled = !(r.flags & IS_ON);
	if (r.flags & HAS_ALL_KEYS)
		return;
	(void)slice_take_until(&r.prefixes, ' ');
	while (r.prefixes.len > 0)
		(*prefixes)[u->prefix_count++] = slice_take_until(&r.prefixes, ' ');
	u->prefixes = u->prefix_count > 0 ? *prefixes : NULL;
	*prefixes += u->prefix_count;
}

bool
acl_finish(struct acl *acl, const char *password, struct users *users)
{
	struct slice text, *prefixes;

	*users = (struct users){.is_acl = true};
	if (!acl->has_default)
		add_default(acl, password);
	write_text(acl, &users->text);
	if (acl->records.failed || acl->disabled.failed || users->text.failed)
		return false;
	users->list = calloc(acl->count, sizeof(users->list[0]));
	users->prefixes = prefixes = calloc(acl->records.len / 2, sizeof(prefixes[0]));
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
	buffer_fini(&acl->disabled);
}
