/* auth/acl_selector.c: see acl_selector.h. A saved selector is
 *
 *	[flags 8] and, counted (base/buffer.h): keys and databases, channels, commands
 *
 * In these lists, each rule follows a space. */
#include "auth/acl_selector.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "auth/selector.h"
#include "base/glob.h"
#include "base/number.h"

#define SHOWN_MAX ((size_t)60)

enum flag { HAS_ALL_CHANNELS = 1, CHOSE_CHANNELS = 2, HAS_ONLY_PREFIXES = 4 };

struct pattern {
	struct slice text;
	size_t order;
	unsigned access; /* 0: merged into an earlier one */
};

struct saved {
	uint64_t flags;
	struct slice keys, channels, commands;
};

/* ---------------------------------------------------------------- rules */

bool
acl_rule_is(struct slice rule, const char *word)
{
	return rule.len == strlen(word) && strncasecmp(rule.ptr, word, rule.len) == 0;
}

/* Whether PATTERN is plain bytes and then stars. */
static bool
is_prefix(struct slice pattern)
{
	const size_t len = key_prefix_of(pattern).len;

	return len < pattern.len && len == glob_prefix(pattern);
}

static bool
add_keys(struct acl_selector *s, struct slice rule, char *problem)
{
	const unsigned access = selector_take_access(&rule);
	const struct pattern pattern = {rule, s->patterns.len, access};

	if (access == 0)
		return acl_refuse(problem, "a key pattern must start with ~, %%R~, %%W~ or %%RW~");
	if (access == KEY_ACCESS_BOTH && is_prefix(rule) && glob_prefix(rule) == 0)
		s->has_all_keys = true;
	else
		buffer_append(&s->patterns, slice_of((const char *)&pattern, sizeof(pattern)));
	return true;
}

static void
add_channels(struct acl_selector *s, struct slice rule)
{
	s->chose_channels = true;
	if (slice_is(rule, "&*"))
		s->has_all_channels = true;
	else
		buffer_printf(&s->channels, " %.*s", (int)rule.len, rule.ptr);
}

static bool
add_commands(struct acl_selector *s, const struct acl *acl, struct slice rule, char *problem)
{
	const char *wrong;
	char *lower;

	if (acl_rule_is(rule, "+@all") || acl_rule_is(rule, "-@all"))
		s->commands.len = 0;
	if (acl_rule_is(rule, "-@all"))
		return true;
	if ((lower = buffer_extend(&s->commands, 1 + rule.len)) == NULL)
		return acl_refuse(problem, "out of memory");
	*lower++ = ' ';
	for (size_t i = 0; i < rule.len; i++)
		lower[i] = (char)tolower((unsigned char)rule.ptr[i]);
	if ((wrong = acl->check_rule(slice_of(lower, rule.len))) == NULL)
		return true;
	return acl_refuse(problem, "\"%.*s\" %s", (int)MIN(rule.len, SHOWN_MAX), rule.ptr, wrong);
}

static bool
add(struct acl_selector *s, const struct acl *acl, struct slice rule, char *problem)
{
	for (size_t i = 0; i < rule.len; i++)
		if (byte_is_space(rule.ptr[i]))
			return acl_refuse(problem,
			    "the rule that starts with \"%.*s\" must not contain spaces",
			    (int)MIN(i, SHOWN_MAX), rule.ptr);
	if (rule.ptr[0] == '+' || rule.ptr[0] == '-')
		return add_commands(s, acl, rule, problem);
	if (rule.ptr[0] != '&')
		return add_keys(s, rule, problem);
	add_channels(s, rule);
	return true;
}

/* As in Valkey, LIST replaces an earlier one, and may have databases that do not exist. */
static bool
set_databases(struct acl_selector *s, struct slice list, char *problem)
{
	bool good = list.len > 0 && list.ptr[list.len - 1] != ',';
	uint32_t db;

	s->chose_databases = true;
	s->databases = list;
	while (good && list.len > 0)
		good = number_parse_u32(slice_take_until(&list, ','), &db);
	return good ||
	    acl_refuse(problem, "db= requires numbers with commas between them, as in db=0,3");
}

static struct slice
without_alias(struct slice rule)
{
	static const char *const aliases[][2] = {{"allkeys", "~*"}, {"allchannels", "&*"},
	    {"allcommands", "+@all"}, {"nocommands", "-@all"}};

	for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
		if (acl_rule_is(rule, aliases[i][0]))
			return slice_of_string(aliases[i][1]);
	return rule;
}

enum acl_result
acl_selector_apply(struct acl_selector *s, const struct acl *acl, struct slice rule, char *problem)
{
	const size_t mark = strlen(SELECTOR_DATABASES);

	rule = without_alias(rule);
	if (rule.len == 0)
		return ACL_APPLIED;
	if (strchr("~%&+-", rule.ptr[0]) != NULL)
		return add(s, acl, rule, problem) ? ACL_APPLIED : ACL_REFUSED;
	if (rule.len >= mark && acl_rule_is(slice_of(rule.ptr, mark), SELECTOR_DATABASES)) {
		slice_advance(&rule, mark);
		return set_databases(s, rule, problem) ? ACL_APPLIED : ACL_REFUSED;
	}
	if (acl_rule_is(rule, "alldbs")) {
		s->chose_databases = false;
	} else if (acl_rule_is(rule, SELECTOR_NO_DATABASES)) {
		s->chose_databases = true;
		s->databases = SLICE_LITERAL("");
	} else if (acl_rule_is(rule, "resetkeys")) {
		s->has_all_keys = false;
		s->patterns.len = 0;
	} else if (acl_rule_is(rule, "resetchannels")) {
		s->has_all_channels = false;
		s->chose_channels = true;
		s->channels.len = 0;
	} else {
		return ACL_OTHER_RULE;
	}
	return ACL_APPLIED;
}

/* ---------------------------------------------------------------- saving */

static int
compare_orders(const void *a, const void *b)
{
	const struct pattern *one = a, *other = b;

	return (one->order > other->order) - (one->order < other->order);
}

static int
compare_texts(const void *a, const void *b)
{
	const struct pattern *one = a, *other = b;
	int order;

	if (one->text.len != other->text.len)
		return one->text.len < other->text.len ? -1 : 1;
	order = memcmp(one->text.ptr, other->text.ptr, one->text.len);
	return order != 0 ? order : compare_orders(a, b);
}

/* As in Redis, %R~k and %W~k together are ~k. */
static void
merge_equal(struct pattern *patterns, size_t count)
{
	if (count < 2)
		return;
	qsort(patterns, count, sizeof(patterns[0]), compare_texts);
	for (size_t i = count - 1; i > 0; i--) {
		if (slice_equal(patterns[i - 1].text, patterns[i].text)) {
			patterns[i - 1].access |= patterns[i].access;
			patterns[i].access = 0;
		}
	}
	qsort(patterns, count, sizeof(patterns[0]), compare_orders);
}

/* Returns whether user.prefixes can stand for the patterns of S. */
static bool
write_keys(struct buffer *keys, struct acl_selector *s)
{
	static const char *const marks[] = {
	    [KEY_ACCESS_READ] = "%R~", [KEY_ACCESS_WRITE] = "%W~", [KEY_ACCESS_BOTH] = "~"};
	struct pattern *patterns = (void *)s->patterns.data;
	const size_t count = s->patterns.len / sizeof(patterns[0]);
	bool are_prefixes = true;

	if (s->has_all_keys) {
		buffer_printf(keys, " ~*");
		return true;
	}
	merge_equal(patterns, count);
	for (size_t i = 0; i < count; i++) {
		const struct pattern *p = &patterns[i];

		if (p->access == 0)
			continue;
		buffer_printf(keys, " %s%.*s", marks[p->access], (int)p->text.len, p->text.ptr);
		if (p->access != KEY_ACCESS_BOTH || !is_prefix(p->text) ||
		    glob_prefix(p->text) == 0)
			are_prefixes = false;
	}
	return are_prefixes;
}

void
acl_selector_save(struct acl_selector *s, struct buffer *records)
{
	struct buffer keys = {0};
	uint64_t flags = write_keys(&keys, s) ? HAS_ONLY_PREFIXES : 0;

	if (s->chose_databases) {
		flags = 0;
		buffer_printf(&keys, " %s",
		    s->databases.len > 0 ? SELECTOR_DATABASES : SELECTOR_NO_DATABASES);
		buffer_append(&keys, s->databases);
	}
	if (s->has_all_channels)
		flags |= HAS_ALL_CHANNELS;
	if (s->chose_channels)
		flags |= CHOSE_CHANNELS;
	buffer_append_u64(records, flags);
	buffer_append_counted(records, buffer_bytes(&keys));
	buffer_append_counted(records, buffer_bytes(&s->channels));
	buffer_append_counted(records, buffer_bytes(&s->commands));
	records->failed |=
	    keys.failed || s->patterns.failed || s->channels.failed || s->commands.failed;
	buffer_fini(&keys);
}

void
acl_selector_fini(struct acl_selector *s)
{
	buffer_fini(&s->patterns);
	buffer_fini(&s->channels);
	buffer_fini(&s->commands);
	*s = (struct acl_selector){0};
}

/* ---------------------------------------------------------------- user.rules */

/* acl-pubsub-default may follow the user's line, so it is applied only here. */
static bool
take_saved(const struct acl *acl, struct slice *selectors, struct saved *s)
{
	if (!slice_take_u64(selectors, &s->flags))
		return false;
	if (acl->has_all_channels && !(s->flags & CHOSE_CHANNELS))
		s->flags |= HAS_ALL_CHANNELS;
	return slice_take_counted(selectors, &s->keys) &&
	    slice_take_counted(selectors, &s->channels) &&
	    slice_take_counted(selectors, &s->commands);
}

static void
write_channels_and_commands(struct buffer *text, const struct saved *s)
{
	if (s->flags & HAS_ALL_CHANNELS) {
		buffer_printf(text, "&*");
	} else {
		buffer_printf(text, "resetchannels");
		buffer_append(text, s->channels);
	}
	if (!slice_has_prefix(s->commands, " +@all"))
		buffer_printf(text, " -@all");
	buffer_append(text, s->commands);
}

static void
write_prefixes(struct buffer *text, struct slice keys)
{
	while (keys.len > 0) {
		struct slice prefix = key_prefix_of(slice_take_until(&keys, ' '));

		if (slice_take_prefix(&prefix, "~") && prefix.len > 0)
			buffer_printf(text, "%.*s ", (int)prefix.len, prefix.ptr);
	}
}

static void
write_short(struct buffer *text, const struct saved *root, struct slice hidden)
{
	if (root->keys.len == 0)
		buffer_printf(text, USER_NO_KEYS " ");
	write_channels_and_commands(text, root);
	buffer_append(text, hidden);
}

static void
write_long(struct buffer *text, const struct acl *acl, struct slice selectors, struct slice hidden)
{
	struct saved s;

	buffer_printf(text, SELECTORS_MARK);
	buffer_append(text, hidden);
	while (take_saved(acl, &selectors, &s)) {
		const size_t begin = text->len;

		buffer_append(text, s.keys);
		buffer_printf(text, " ");
		write_channels_and_commands(text, &s);
		for (size_t i = begin; i < text->len; i++)
			if (text->data[i] == ' ')
				text->data[i] = i == begin ? '\n' : '\t';
	}
}

static bool
permits_everything(const struct saved *s)
{
	return slice_is(s->keys, " ~*") && (s->flags & HAS_ALL_CHANNELS) &&
	    slice_is(s->commands, " +@all");
}

void
acl_selectors_write(struct buffer *text, const struct acl *acl, struct slice selectors,
    struct slice hidden, bool is_on)
{
	struct slice others = selectors;
	struct saved root = {0};
	const bool has_root = take_saved(acl, &others, &root);
	const bool is_short = others.len == 0 && (root.flags & HAS_ONLY_PREFIXES);
	size_t begin = buffer_begin_counted(text);

	ASSERT(has_root);
	if (is_short)
		write_prefixes(text, root.keys);
	buffer_end_counted(text, begin);
	begin = buffer_begin_counted(text);
	if (!is_short)
		write_long(text, acl, selectors, hidden);
	else if (!is_on || !permits_everything(&root) || hidden.len > 0)
		write_short(text, &root, hidden);
	buffer_end_counted(text, begin);
}

void
acl_selectors_take(struct slice *text, struct user *user, struct slice **prefixes)
{
	struct slice list = {0};
	const bool is_whole =
	    slice_take_counted(text, &list) && slice_take_counted(text, &user->rules);

	ASSERT(is_whole);
	while (list.len > 0)
		(*prefixes)[user->prefix_count++] = slice_take_until(&list, ' ');
	user->prefixes = user->prefix_count > 0 ? *prefixes : NULL;
	*prefixes += user->prefix_count;
}

void
acl_selectors_print(struct buffer *text, struct slice selectors)
{
	const struct acl acl = {0};
	struct saved s;

	for (bool is_root = true; take_saved(&acl, &selectors, &s); is_root = false) {
		buffer_printf(text, is_root ? " " : " (");
		if (slice_take_prefix(&s.keys, " "))
			buffer_printf(text, "%.*s ", (int)s.keys.len, s.keys.ptr);
		write_channels_and_commands(text, &s);
		if (!is_root)
			buffer_printf(text, ")");
	}
}
