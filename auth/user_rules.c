/* auth/user_rules.c: see user_rules.h. */
#include "auth/user_rules.h"

#include <strings.h>

#include "auth/selector.h"

#define UNKNOWN_COMMAND "Unknown command or category name in ACL"
#define AFTER_STAR(all, reset, things)                                                             \
	"Adding a pattern after the * pattern (or the '" all "' flag) is not valid and does not "  \
	"have any effect. Try '" reset "' to start with an empty list of " things

/* ---------------------------------------------------------------- words */

static bool
ends_with(struct slice text, char c)
{
	return text.len > 0 && text.ptr[text.len - 1] == c;
}

static bool
contains(struct slice text, char c)
{
	return text.len > 0 && memchr(text.ptr, c, text.len) != NULL;
}

struct slice
user_rules_take_word(struct slice *text)
{
	struct slice word;

	while (text->len > 0 && byte_is_space(text->ptr[0]))
		slice_advance(text, 1);
	word = slice_of(text->ptr, 0);
	while (word.len < text->len && !byte_is_space(word.ptr[word.len]))
		word.len++;
	slice_advance(text, word.len);
	return word;
}

struct slice
user_rules_take(struct slice *text)
{
	struct slice rule = user_rules_take_word(text);

	while (slice_has_prefix(rule, "(") && !ends_with(rule, ')') &&
	    user_rules_take_word(text).len > 0)
		rule.len = (size_t)(text->ptr - rule.ptr);
	return rule;
}

/* ---------------------------------------------------------------- applying */

static const char *
accept_any(struct slice rule)
{
	(void)rule;
	return NULL;
}

static bool
is_about_commands(struct slice rule)
{
	return slice_has_prefix(rule, "+") || slice_has_prefix(rule, "-");
}

static const char *
apply(const struct user_rules *r, struct acl_selector *s, struct slice rule)
{
	const struct acl acl = {.check_rule = r->check_rule != NULL ? r->check_rule : accept_any};
	char problem[ACL_PROBLEM_MAX];

	if (contains(rule, '\0'))
		return RULE_SYNTAX_ERROR;
	if (selector_rule_permissions(rule) != 0)
		return UNKNOWN_COMMAND;
	if (acl_selector_apply(s, &acl, rule, problem) == ACL_APPLIED)
		return NULL;
	if (is_about_commands(rule) && !ends_with(rule, '|'))
		return UNKNOWN_COMMAND;
	return RULE_SYNTAX_ERROR;
}

/* Whether EARLIER names the same as RULE, or a subcommand of that. Both have a sign. */
static bool
overrides(struct slice rule, struct slice earlier)
{
	if (earlier.len < rule.len || (earlier.len > rule.len && earlier.ptr[rule.len] != '|'))
		return false;
	return strncasecmp(rule.ptr + 1, earlier.ptr + 1, rule.len - 1) == 0;
}

static void
drop_overridden(struct buffer *commands, struct slice rule)
{
	struct slice rest = buffer_bytes(commands), earlier;

	commands->len = 0;
	while ((earlier = user_rules_take_word(&rest)).len > 0) {
		if (overrides(rule, earlier))
			continue;
		memmove(commands->data + commands->len, earlier.ptr - 1, earlier.len + 1);
		commands->len += earlier.len + 1;
	}
}

static bool
has_word(struct slice list, struct slice word)
{
	while (list.len > 0)
		if (slice_equal(slice_take_until(&list, ' '), word))
			return true;
	return false;
}

static const char *
change(const struct user_rules *r, struct acl_selector *s, struct slice rule)
{
	const bool adds_keys = slice_has_prefix(rule, "~") || slice_has_prefix(rule, "%");
	const bool adds_channels = slice_has_prefix(rule, "&");

	if (adds_keys && s->has_all_keys && !slice_is(rule, "~*"))
		return AFTER_STAR("allkeys", "resetkeys", "patterns");
	if (adds_channels && s->has_all_channels && !slice_is(rule, "&*"))
		return AFTER_STAR("allchannels", "resetchannels", "channels");
	if (adds_channels && has_word(buffer_bytes(&s->channels), rule))
		return NULL;
	if (is_about_commands(rule))
		drop_overridden(&s->commands, rule);
	return apply(r, s, rule);
}

typedef const char *rule_applier(
    const struct user_rules *r, struct acl_selector *s, struct slice rule);

/* In the user's line, a word that ends with a parenthesis would end the selector. Valkey removes
 * quotes here. */
static const char *
add_selector(struct user_rules *r, struct slice rule, rule_applier *applier)
{
	struct acl_selector s = {0};
	struct slice rest, word;
	const char *wrong = NULL;

	if (!ends_with(rule, ')'))
		return "Unmatched parenthesis in acl selector";
	if (contains(rule, '"') || contains(rule, '\''))
		return RULE_SYNTAX_ERROR;
	rest = slice_of(rule.ptr + 1, rule.len - 2);
	while (wrong == NULL && (word = user_rules_take_word(&rest)).len > 0)
		wrong = ends_with(word, ')') ? RULE_SYNTAX_ERROR : applier(r, &s, word);
	if (wrong == NULL)
		acl_selector_save(&s, &r->selectors);
	acl_selector_fini(&s);
	return wrong;
}

static const char *
add_rule(struct user_rules *r, struct slice rule, rule_applier *applier)
{
	if (slice_has_prefix(rule, "("))
		return add_selector(r, rule, applier);
	if (!acl_rule_is(rule, "clearselectors"))
		return applier(r, &r->root, rule);
	r->selectors.len = 0;
	return NULL;
}

const char *
user_rules_read(struct user_rules *r, struct slice text)
{
	const char *wrong = NULL;
	struct slice rule;

	while (wrong == NULL && (rule = user_rules_take(&text)).len > 0) {
		const unsigned permissions = selector_rule_permissions(rule);

		if (permissions != 0 && r->root.commands.len == 0)
			user_rules_of_permissions(permissions, &r->root.commands);
		else
			wrong = add_rule(r, rule, apply);
	}
	return wrong;
}

const char *
user_rules_change(struct user_rules *r, struct slice rule)
{
	return add_rule(r, rule, change);
}

void
user_rules_fini(struct user_rules *r)
{
	acl_selector_fini(&r->root);
	buffer_fini(&r->selectors);
}

/* ---------------------------------------------------------------- writing */

/* False if memory is out. */
static bool
save(struct user_rules *r, struct buffer *saved)
{
	acl_selector_save(&r->root, saved);
	buffer_append(saved, buffer_bytes(&r->selectors));
	return !saved->failed && !r->selectors.failed;
}

void
user_rules_print(struct user_rules *r, struct buffer *text)
{
	struct buffer saved = {0};

	if (save(r, &saved))
		acl_selectors_print(text, buffer_bytes(&saved));
	else
		text->failed = true;
	buffer_fini(&saved);
}

void
user_rules_compile(struct user_rules *r, struct slice hidden, bool is_on, struct buffer *text)
{
	const struct acl acl = {0};
	struct buffer saved = {0};

	if (save(r, &saved))
		acl_selectors_write(text, &acl, buffer_bytes(&saved), hidden, is_on);
	else
		text->failed = true;
	buffer_fini(&saved);
}

void
user_rules_of_permissions(unsigned permissions, struct buffer *text)
{
	const char *before =
	    permissions & SELECTOR_IS_PREFIXED ? " " SELECTOR_PREFIXED : " " SELECTOR_PERMISSIONS;

	ASSERT(permissions & USER_ALL);
	for (unsigned bit = 1; bit <= USER_NO_BCAST; bit <<= 1) {
		if (permissions & bit) {
			buffer_printf(text, "%s%s", before, user_group_name(bit));
			before = ",";
		}
	}
}

void
user_rules_of_prefixes(const struct user *user, char mark, struct buffer *text)
{
	if (user_has_key(user, SLICE_LITERAL("")))
		buffer_printf(text, "%c*", mark);
	for (unsigned i = 0; i < user->prefix_count; i++) {
		const struct slice prefix = user->prefixes[i];

		buffer_printf(text, "%s%c", i > 0 ? " " : "", mark);
		for (size_t j = 0; j < prefix.len; j++) {
			if (memchr("*?[\\", prefix.ptr[j], 4) != NULL)
				buffer_printf(text, "\\");
			buffer_append(text, slice_of(prefix.ptr + j, 1));
		}
		buffer_printf(text, "*");
	}
}

void
user_rules_of(const struct user *user, struct buffer *text)
{
	struct slice rules = user->rights;

	if (user->has_rule_line) {
		(void)user_rules_take_word(&rules);
		buffer_append(text, rules);
		return;
	}
	user_rules_of_prefixes(user, '~', text);
	buffer_printf(text, " ");
	user_rules_of_prefixes(user, '&', text);
	user_rules_of_permissions(
	    user->permissions | (user->prefix_count > 0 ? SELECTOR_IS_PREFIXED : 0), text);
}
