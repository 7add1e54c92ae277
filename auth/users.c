/* auth/users.c: see users.h. */
#include "auth/users.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "auth/password.h"
#include "auth/user_rules.h"
#include "base/assert.h"

const char users_no_memory[] = "out of memory";
static const char too_large[] = "the users take more than 1 MB";

static struct users_commands known_commands;

static const struct {
	const char *name;
	bool of_keys;
} groups[USER_GROUPS] = {
#define GROUP(symbol, name, of_keys, text) {name, of_keys},
#include "auth/tbl/groups.h"
#undef GROUP
};

/* ---------------------------------------------------------------- words */

/* Returns how many bytes the blank has with which TEXT begins; 0 where it begins with none. Text that is copied from web pages has no-break
 * spaces. */
static size_t
blank_length(struct slice text)
{
	if (slice_has_prefix(text, "\xC2\xA0"))
		return 2;
	return text.len > 0 && memchr(" \t\r\v\f", text.ptr[0], 5) != NULL;
}

/* Takes the next word off REST; it is empty where none is left. */
static struct slice
next_word(struct slice *rest)
{
	struct slice word;
	size_t blank;

	while ((blank = blank_length(*rest)) > 0)
		slice_advance(rest, blank);
	for (word = slice_of(rest->ptr, 0); word.len < rest->len; word.len++) {
		const char *p = rest->ptr + word.len;

		/* A worker parses all users at each change, and most bytes are printable ASCII. */
		if ((*p <= ' ' || *p > '~') && blank_length(slice_of(p, rest->len - word.len)) > 0)
			break;
	}
	slice_advance(rest, word.len);
	return word;
}

/* The same of a list, which goes on behind a comma: "read, write" is one. */
static struct slice
next_list(struct slice *rest)
{
	struct slice list = next_word(rest);

	for (;;) {
		struct slice ahead = *rest, more = next_word(&ahead);

		if (list.len == 0 || more.len == 0 ||
		    (list.ptr[list.len - 1] != ',' && more.ptr[0] != ','))
			return list;
		list.len = (size_t)(more.ptr + more.len - list.ptr);
		*rest = ahead;
	}
}

/* Whether TEXT begins with a quotation mark, straight or curved. */
static bool
is_quoted(struct slice text)
{
	return slice_has_prefix(text, "\"") || slice_has_prefix(text, "'") ||
	    slice_has_prefix(text, "`") ||
	    (slice_has_prefix(text, "\xE2\x80") && text.len > 2 &&
		(unsigned char)text.ptr[2] >= 0x98 && (unsigned char)text.ptr[2] <= 0x9F);
}

#define NO_BCAST "no-bcast"

/* Returns the bits of the group NAME; 0 where there is none. */
static unsigned
group_of(struct slice name)
{
	if (name.len == 3 && strncasecmp(name.ptr, "all", 3) == 0)
		return USER_ALL;
	if (name.len == strlen(NO_BCAST) && strncasecmp(name.ptr, NO_BCAST, name.len) == 0)
		return USER_NO_BCAST;
	for (unsigned i = 0; i < USER_GROUPS; i++)
		if (name.len == strlen(groups[i].name) &&
		    strncasecmp(name.ptr, groups[i].name, name.len) == 0)
			return 1u << i;
	return 0;
}

bool
user_groups_parse(struct slice text, unsigned *out)
{
	*out = 0;
	while (text.len > 0) {
		struct slice words = slice_take_until(&text, ',');
		const struct slice name = next_word(&words);
		const unsigned group = group_of(name);

		if ((name.len > 0 && group == 0) || next_word(&words).len > 0)
			return false;
		*out |= group;
	}
	return (*out & USER_ALL) != 0;
}

const char *
user_group_name(unsigned bits)
{
	if (bits == USER_NO_BCAST)
		return NO_BCAST;
	ASSERT(bits != 0 && (bits & ~USER_ALL) == 0);
	return groups[__builtin_ctz(bits)].name;
}

/* ---------------------------------------------------------------- lines */

/* Whether GROUPS has one that no prefix can bound. */
static bool
is_about_all_keys(unsigned bits)
{
	for (unsigned i = 0; i < USER_GROUPS; i++)
		if ((bits & 1u << i) && !groups[i].of_keys)
			return true;
	return false;
}

bool
user_name_is_valid(struct slice name)
{
	struct slice rest = name;

	if (name.len == 0 || name.len > USER_TEXT_MAX || next_word(&rest).len != name.len)
		return false;
	for (size_t i = 0; i < name.len; i++)
		if ((unsigned char)name.ptr[i] < ' ' || name.ptr[i] == '\x7f')
			return false;
	return name.ptr[0] != '#' && !is_quoted(name) && !slice_has_prefix(name, "\xEF\xBB\xBF");
}

/* Returns what is wrong with the name and the hash of U, or NULL. */
static const char *
check_name(const struct user *u)
{
	if (u->name.len > USER_TEXT_MAX)
		return "the user name is longer than 255 bytes";
	if (memchr(u->name.ptr, '\0', u->name.len) != NULL)
		return "the file is not UTF-8 text";
	if (!u->has_rule_line && memchr(u->name.ptr, ':', u->name.len) != NULL)
		return "a user name must not contain a colon. To convert a name:password line from -Y or -S, use ringctl users add";
	if (u->hash.len > 0 && !slice_is(u->hash, PASSWORD_ANY) && !password_list_is_valid(u->hash))
		return "invalid password hash; generate a new one with ringctl users add";
	if (u->hash.len > 0 && slice_is(u->name, USER_ANYBODY))
		return "* applies to unauthenticated clients and cannot have a password";
	if (u->is_disabled && slice_is(u->name, USER_ANYBODY))
		return "* cannot be off; remove it instead";
	return NULL;
}

/* Returns what is wrong with the prefix WORD, or NULL. People write what they mean with other marks between the words. */
static const char *
check_prefix(struct slice word)
{
	if (word.ptr[0] == '#')
		return "a key prefix must not start with '#'; put comments on a separate line";
	/* Release 0.3.0 accepts the prefix "follow". */
	if (group_of(word) != 0 && group_of(word) != USER_FOLLOW)
		return "separate permissions with commas; a key prefix must not be the name of a permission";
	if (memchr(word.ptr, ',', word.len) != NULL)
		return "separate key prefixes with spaces, not commas";
	if (is_quoted(word) && is_quoted(slice_of(word.ptr + word.len - 1, 1)))
		return "do not put quotes around key prefixes";
	return NULL;
}

struct slice
key_prefix_of(struct slice word)
{
	while (word.len > 0 && word.ptr[word.len - 1] == '*')
		word.len--;
	return word;
}

/* Whether a prefix of U looks like a glob, a regular expression or a Redis key pattern. Keys may
 * contain those characters, so this is no error. */
static bool
has_pattern(const struct user *u)
{
	for (unsigned i = 0; i < u->prefix_count; i++) {
		const struct slice p = u->prefixes[i];

		if (p.ptr[0] == '~' || p.ptr[0] == '^' || memchr(p.ptr, '*', p.len) != NULL ||
		    (p.len >= 2 && memcmp(p.ptr + p.len - 2, ":.", 2) == 0))
			return true;
	}
	return false;
}

/* Reads the rest of a LINE into the prefixes of U. Returns what is wrong with it, or NULL. */
static const char *
parse_prefixes(struct slice line, struct user *u, struct slice *prefixes)
{
	bool all_keys = false;
	struct slice word;
	const char *wrong;

	while ((word = next_word(&line)).len > 0) {
		if ((wrong = check_prefix(word)) != NULL)
			return wrong;
		prefixes[u->prefix_count] = key_prefix_of(word);
		all_keys |= prefixes[u->prefix_count++].len == 0;
	}
	if (all_keys)
		u->prefix_count = 0;
	u->prefixes = u->prefix_count > 0 ? prefixes : NULL;
	if (u->prefix_count > 0 && is_about_all_keys(u->permissions))
		return "dump and watch apply to all keys and cannot be combined with key prefixes";
	return NULL;
}

static struct slice
first_word(struct slice text)
{
	return next_word(&text);
}

/* Reads the name, the hashes and "off". The rest of LINE becomes u->rights. */
static void
parse_head(struct slice line, struct user *u)
{
	struct slice word;

	u->name = next_word(&line);
	word = first_word(line);
	if (slice_has_prefix(word, "scrypt:") || slice_has_prefix(word, "sha256:") ||
	    slice_is(word, PASSWORD_ANY))
		u->hash = next_word(&line);
	u->is_disabled = acl_rule_is(first_word(line), USER_OFF);
	if (u->is_disabled)
		(void)next_word(&line);
	slice_advance(&line, (size_t)(first_word(line).ptr - line.ptr));
	u->rights = text_trimmed(line);
	u->has_rule_line = acl_rule_is(user_rules_take_word(&line), USER_RULES);
}

/* Only rules can hide the commands of rename-command. */
static bool
needs_rules(const struct users *users, const struct user *u)
{
	return u->has_rule_line || users->hidden.len > 0;
}

/* Appends the rules of U, which replace its prefixes, to users->text. Returns what is wrong, or NULL. */
static const char *
compile_rules(struct users *users, struct user *u, struct users_commands commands)
{
	struct user_rules rules = {.check_rule = commands.check_rule};
	struct buffer words = {0};
	const char *wrong;

	user_rules_of(u, &words);
	u->prefix_count = 0;
	wrong = words.failed ? users_no_memory : user_rules_read(&rules, buffer_bytes(&words));
	user_rules_compile(&rules, buffer_bytes(&users->hidden), !u->is_disabled, &users->text);
	user_rules_fini(&rules);
	buffer_fini(&words);
	return users->text.failed ? users_no_memory : wrong;
}

/* Reads LINE, except for rules, into U, with its prefixes at PREFIXES. Returns what is wrong with it, or NULL. */
static const char *
parse_line(struct slice line, struct user *u, struct slice *prefixes)
{
	struct slice list;
	const char *wrong;

	parse_head(line, u);
	line = u->rights;
	if ((wrong = check_name(u)) != NULL)
		return wrong;
	list = next_list(&line);
	if (is_quoted(u->name) || is_quoted(list))
		return "do not put quotes around names, hashes or permissions";
	if (u->has_rule_line)
		return NULL;
	if (list.len == 0)
		return "missing permissions: expected read, write, flush, dump, watch, administer, script, follow or all";
	if (!user_groups_parse(list, &u->permissions))
		return "expected comma-separated permissions after the name or password hash: read, write, flush, dump, watch, administer, script, follow or all. To hash "
		       "a password, use ringctl users add";
	u->groups = u->is_disabled ? 0 : u->permissions;
	return parse_prefixes(line, u, prefixes);
}

const char *
user_line_check(struct slice line)
{
	struct slice *prefixes = calloc(line.len / 2 + 1, sizeof(*prefixes));
	struct user u = {0};
	const char *wrong = prefixes != NULL ? parse_line(line, &u, prefixes) : users_no_memory;

	free(prefixes);
	return wrong;
}

/* ---------------------------------------------------------------- the file */

int
user_name_order(struct slice a, struct slice b)
{
	int order = memcmp(a.ptr, b.ptr, a.len < b.len ? a.len : b.len);

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static int
compare_users(const void *a, const void *b)
{
	const struct user *one = a, *other = b;
	int order = user_name_order(one->name, other->name);

	return order != 0 ? order : (one->line > other->line) - (one->line < other->line);
}

/* users->text no longer moves, so the users can point into it. */
static void
attach_rules(struct users *users, struct users_commands commands, struct slice *prefixes)
{
	struct slice text = buffer_bytes(&users->text);

	for (unsigned i = 0; i < users->count; i++) {
		struct user *u = &users->list[i];

		if (!needs_rules(users, u))
			continue;
		acl_selectors_take(&text, u, &prefixes);
		if (u->rules.len == 0)
			u->groups = u->permissions = USER_ALL;
		if (!u->is_disabled && commands.grant != NULL)
			commands.grant(users, u);
	}
}

/* Reads all lines. Returns what is wrong with file.line, or NULL. */
static const char *
parse(struct users *users, struct users_commands commands)
{
	struct slice line, ahead, word, *prefixes = users->prefixes;
	const char *wrong = NULL;

	while (wrong == NULL && text_file_line(&users->file, &line)) {
		struct user *u = &users->list[users->count];

		ahead = line;
		word = next_word(&ahead);
		if (word.len == 0 || word.ptr[0] == '#')
			continue;
		*u = (struct user){.line = users->file.line};
		wrong = parse_line(line, u, prefixes);
		if (wrong == NULL && needs_rules(users, u))
			wrong = compile_rules(users, u, commands);
		if (wrong == NULL && users->odd_line == 0 && has_pattern(u))
			users->odd_line = u->line;
		prefixes += u->prefix_count;
		users->count++;
	}
	if (wrong == NULL)
		attach_rules(users, commands, prefixes);
	return wrong;
}

void
users_sort(struct users *users)
{
	if (users->count > 0)
		qsort(users->list, users->count, sizeof(users->list[0]), compare_users);
}

/* Sorts the users. Returns what is wrong with LINE, or NULL. */
static const char *
sort(struct users *users, unsigned *line)
{
	users_sort(users);
	for (unsigned i = 1; i < users->count; i++) {
		*line = users->list[i].line;
		if (slice_equal(users->list[i - 1].name, users->list[i].name))
			return "duplicate user; already defined on an earlier line";
	}
	return NULL;
}

/* Makes room for what FILE can have at most: a user takes a line, and a prefix a word. False where memory is out. */
static bool
reserve(struct users *users)
{
	size_t lines = 1, words = 1;

	for (size_t i = 0; i < users->file.text.len; i++) {
		const unsigned char byte = (unsigned char)users->file.text.ptr[i];

		lines += byte == '\n' || byte == '\r';
		words += byte <= ' ' || byte == 0xA0; /* the last byte of a no-break space */
	}
	users->list = calloc(lines + 1, sizeof(users->list[0])); /* one may be implied */
	users->prefixes = calloc(words, sizeof(users->prefixes[0]));
	return users->list != NULL && users->prefixes != NULL;
}

/* As in Redis, clients need not log in while the default user has no password. */
static void
imply_anybody(struct users *users)
{
	const struct user *model = users_find(users, SLICE_LITERAL(USER_DEFAULT));
	struct user *u = &users->list[users->count];

	if (model == NULL || model->is_disabled || !slice_is(model->hash, PASSWORD_ANY) ||
	    users_anybody(users) != NULL)
		return;
	*u = *model;
	u->name = SLICE_LITERAL(USER_ANYBODY);
	u->hash = SLICE_LITERAL("");
	u->is_implied = true;
	users->count++;
	users_sort(users);
}

/* Reads users->file. Returns what is wrong with *LINE, or NULL. */
static const char *
load(struct users *users, struct users_commands commands, unsigned *line)
{
	const char *wrong;

	*line = 0;
	if (users->file.text.len > USERS_TEXT_MAX)
		return too_large;
	if (!reserve(users))
		return users_no_memory;
	wrong = parse(users, commands);
	*line = users->file.line;
	if (wrong == NULL)
		wrong = sort(users, line);
	if (wrong == NULL)
		imply_anybody(users);
	return wrong;
}

bool
users_init(struct users *users, const char *path, char error[USERS_ERROR_MAX])
{
	const char *wrong = NULL;
	unsigned line = 0;
	int status;

	*users = (struct users){0};
	status = text_file_init(&users->file, path, USERS_TEXT_MAX);
	if (status == 0 && (wrong = load(users, known_commands, &line)) == NULL)
		return true;
	if (wrong == users_no_memory)
		status = ENOMEM;
	if (status != 0)
		(void)snprintf(error, USERS_ERROR_MAX, "cannot read the users file %s: %s", path,
		    strerror(status));
	else
		(void)snprintf(
		    error, USERS_ERROR_MAX, "line %u of the users file %s: %s", line, path, wrong);
	users_fini(users);
	return false;
}

bool
users_init_text(struct users *users, struct slice text, char error[USERS_ERROR_MAX])
{
	return users_init_text_renamed(users, text, NULL, error);
}

bool
users_init_text_renamed(struct users *users, struct slice text, const struct buffer *renames,
    char error[USERS_ERROR_MAX])
{
	const struct users_commands commands = {.grant = known_commands.grant};
	const char *wrong = users_no_memory;
	unsigned line = 0;

	*users = (struct users){0};
	buffer_append(&users->copy, text);
	text_file_init_text(&users->file, buffer_bytes(&users->copy));
	if (renames != NULL)
		buffer_append(&users->renames, buffer_bytes(renames));
	acl_write_hidden(&users->hidden, &users->renames);
	if (!users->copy.failed && !users->renames.failed && !users->hidden.failed)
		wrong = load(users, commands, &line);
	if (wrong == NULL)
		return true;
	(void)snprintf(error, USERS_ERROR_MAX, "line %u of the users: %s", line, wrong);
	users_fini(users);
	return false;
}

const char *
users_parse(struct users *users, struct slice text)
{
	unsigned line;

	*users = (struct users){0};
	text_file_init_text(&users->file, text.len > 0 ? text : SLICE_LITERAL(""));
	return load(users, (struct users_commands){0}, &line);
}

static struct slice
copy_to(char **to, struct slice text)
{
	bytes_copy(*to, text.ptr, text.len);
	*to += text.len;
	return slice_of(*to - text.len, text.len);
}

const char *
users_join(struct users *users, const struct users *from, const bool *is_left_out)
{
	size_t lines = 0, size = 1, prefix_count = 0;
	unsigned own = users->count, count = own;
	struct slice *prefixes;
	struct user *list;
	char *text;

	for (const struct user *u = from->list; u < from->list + from->count; u++) {
		if (is_left_out[u - from->list])
			continue;
		count++;
		lines += u->name.len + u->hash.len + u->rights.len + sizeof("  " USER_OFF " ");
		size += u->rules.len;
		prefix_count += u->prefix_count;
		for (unsigned i = 0; i < u->prefix_count; i++)
			size += u->prefixes[i].len;
	}
	if (users->file.text.len + lines > USERS_TEXT_MAX)
		return too_large;
	prefixes = users->joined = malloc(prefix_count * sizeof(*prefixes) + lines + size);
	if (prefixes == NULL || (list = realloc(users->list, (count + 1) * sizeof(*list))) == NULL)
		return users_no_memory;
	users->list = list;
	users->count = count;
	text = (char *)(prefixes + prefix_count);
	for (unsigned n = from->count; n-- > 0;) { /* merges from the end */
		struct user u = from->list[n];

		if (is_left_out[n])
			continue;
		while (own > 0 && user_name_order(list[own - 1].name, u.name) > 0)
			list[--count] = list[--own];
		u.name = copy_to(&text, u.name);
		u.hash = copy_to(&text, u.hash);
		u.rights = copy_to(&text, u.rights);
		u.rules = copy_to(&text, u.rules);
		for (unsigned i = 0; i < u.prefix_count; i++)
			prefixes[i] = copy_to(&text, u.prefixes[i]);
		u.prefixes = u.prefix_count > 0 ? prefixes : NULL;
		prefixes += u.prefix_count;
		list[--count] = u;
	}
	return NULL;
}

void
users_set_commands(struct users_commands commands)
{
	known_commands = commands;
}

void
users_fini(struct users *users)
{
	free(users->list);
	free(users->prefixes);
	free(users->joined);
	text_file_fini(&users->file);
	buffer_fini(&users->text);
	buffer_fini(&users->copy);
	buffer_fini(&users->renames);
	buffer_fini(&users->hidden);
	*users = (struct users){0};
}

/* ---------------------------------------------------------------- looking up */

const struct user *
users_find(const struct users *users, struct slice name)
{
	unsigned from = 0, to = users->count;

	while (from < to) {
		unsigned middle = from + (to - from) / 2;
		int order = user_name_order(name, users->list[middle].name);

		if (order == 0)
			return &users->list[middle];
		if (order < 0)
			to = middle;
		else
			from = middle + 1;
	}
	return NULL;
}

const struct user *
users_anybody(const struct users *users)
{
	return users_find(users, SLICE_LITERAL(USER_ANYBODY));
}

struct user *
user_copy(const struct user *user)
{
	size_t size = sizeof(*user) + user->name.len + user->rules.len;
	struct slice *prefixes;
	struct user *copy;
	char *p;

	for (unsigned i = 0; i < user->prefix_count; i++)
		size += sizeof(*prefixes) + user->prefixes[i].len;
	if ((copy = malloc(size)) == NULL)
		return NULL;
	prefixes = (void *)(copy + 1);
	p = (char *)(prefixes + user->prefix_count);
	*copy = (struct user){.name = {p, user->name.len},
	    .groups = user->groups,
	    .prefix_count = user->prefix_count,
	    .getters = user->getters,
	    .prefixes = prefixes,
	    .rules = {p + user->name.len, user->rules.len},
	    .shared = user->shared};
	p = mempcpy(p, user->name.ptr, user->name.len);
	bytes_copy(p, user->rules.ptr, user->rules.len);
	p += user->rules.len;
	for (unsigned i = 0; i < user->prefix_count; i++) {
		prefixes[i] = slice_of(p, user->prefixes[i].len);
		p = mempcpy(p, user->prefixes[i].ptr, prefixes[i].len);
	}
	return copy;
}

bool
user_has_key(const struct user *user, struct slice key)
{
	for (unsigned i = 0; i < user->prefix_count; i++) {
		struct slice prefix = user->prefixes[i];

		ASSERT(prefix.len > 0);
		if (key.len >= prefix.len && memcmp(key.ptr, prefix.ptr, prefix.len) == 0)
			return true;
	}
	return user->prefix_count == 0 && !slice_has_prefix(user->rules, USER_NO_KEYS);
}
