/* auth/selector.c: see selector.h. */
#include "auth/selector.h"

#include "base/glob.h"
#include "base/key_name.h"
#include "base/number.h"

struct selector
selector_root(const struct user *user)
{
	struct selector s = {.user = user, .rules = user->rules, .separator = ' '};

	if (!user_has_selectors(user))
		return s;
	s.separator = '\t';
	s.later = user->rules;
	s.common = slice_take_until(&s.later, '\n');
	s.rules = slice_take_until(&s.later, '\n');
	slice_advance(&s.common, strlen(SELECTORS_MARK));
	return s;
}

bool
selector_next(struct selector *s)
{
	if (s->later.len == 0)
		return false;
	s->number++;
	s->rules = slice_take_until(&s->later, '\n');
	return true;
}

unsigned
selector_rule_permissions(struct slice rule)
{
	const bool is_prefixed = slice_take_prefix(&rule, SELECTOR_PREFIXED);
	unsigned permissions;

	if (!is_prefixed && !slice_take_prefix(&rule, SELECTOR_PERMISSIONS))
		return 0;
	if (!user_groups_parse(rule, &permissions))
		return 0;
	return is_prefixed ? permissions | SELECTOR_IS_PREFIXED : permissions;
}

unsigned
selector_permissions(const struct selector *s)
{
	for (struct slice rules = s->rules; rules.len > 0;) {
		const struct slice rule = slice_take_until(&rules, s->separator);

		if (slice_has_prefix(rule, "+"))
			return selector_rule_permissions(rule);
	}
	return 0;
}

unsigned
selector_take_access(struct slice *rule)
{
	unsigned access = 0;

	if (slice_take_prefix(rule, "~"))
		return KEY_ACCESS_BOTH;
	if (!slice_take_prefix(rule, "%"))
		return 0;
	while (!slice_take_prefix(rule, "~")) {
		if (slice_take_prefix(rule, "R") || slice_take_prefix(rule, "r"))
			access |= KEY_ACCESS_READ;
		else if (slice_take_prefix(rule, "W") || slice_take_prefix(rule, "w"))
			access |= KEY_ACCESS_WRITE;
		else
			return 0;
	}
	return access;
}

/* As in Redis, ~* includes the empty key, and %R~* does not. */
bool
selector_has_key(const struct selector *s, struct slice key, bool is_prefix, unsigned access)
{
	if (!user_has_selectors(s->user))
		return user_has_key(s->user, key);
	for (struct slice rules = s->rules; rules.len > 0;) {
		struct slice pattern = slice_take_until(&rules, s->separator);
		const unsigned granted = selector_take_access(&pattern);

		if (granted == 0)
			break;
		if (granted == KEY_ACCESS_BOTH && slice_is(pattern, "*"))
			return true;
		if ((granted & access) == access &&
		    (is_prefix ? glob_covers(pattern, key) : glob_match(pattern, key)))
			return true;
	}
	return false;
}

/* As in Redis, a client's PATTERN must be the very pattern of a RULE. With permissions, it may be any
 * pattern within a prefix. */
static bool
permits_pattern(const struct selector *s, struct slice rule, struct slice pattern)
{
	if (slice_equal(rule, pattern))
		return true;
	return glob_covers(rule, slice_of(pattern.ptr, glob_prefix(pattern))) &&
	    selector_permissions(s) != 0;
}

bool
selector_has_channel(const struct selector *s, struct slice name, bool is_pattern)
{
	ASSERT(s->user->rules.len > 0);
	for (struct slice rules = s->rules; rules.len > 0;) {
		struct slice rule = slice_take_until(&rules, s->separator);

		if (slice_take_prefix(&rule, "&") &&
		    (slice_is(rule, "*") ||
			(is_pattern ? permits_pattern(s, rule, name) : glob_match(rule, name))))
			return true;
	}
	return false;
}

struct slice
selector_databases(const struct selector *s)
{
	struct slice rules = s->rules, rule = SLICE_LITERAL("");

	if (!user_has_selectors(s->user))
		return rule;
	do
		rule = slice_take_until(&rules, s->separator);
	while (slice_has_prefix(rule, "~") || slice_has_prefix(rule, "%"));
	if (slice_is(rule, SELECTOR_NO_DATABASES) || slice_has_prefix(rule, SELECTOR_DATABASES))
		return rule;
	return SLICE_LITERAL("");
}

bool
selector_has_database(const struct selector *s, unsigned db)
{
	struct slice list = selector_databases(s);
	uint32_t number;

	if (!slice_take_prefix(&list, SELECTOR_DATABASES))
		return list.len == 0;
	while (list.len > 0)
		if (number_parse_u32(slice_take_until(&list, ','), &number) && number == db)
			return true;
	return false;
}

bool
selector_has_item(const struct selector *s, struct slice name, unsigned access)
{
	const struct key_parts key = key_name_parse(name);

	return selector_has_database(s, key.db) &&
	    selector_has_key(s, key.head, key.tail_len > 0, access);
}

/* ---------------------------------------------------------------- all selectors of a user */

bool
user_has_only_rules(const struct user *user)
{
	const struct selector root = selector_root(user);

	return user->rules.len > 0 && selector_permissions(&root) == 0;
}

bool
user_has_database_rules(const struct user *user)
{
	struct selector s;

	if (user == NULL)
		return false;
	for (s = selector_root(user); selector_databases(&s).len == 0;)
		if (!selector_next(&s))
			return false;
	return true;
}

bool
user_reaches_key(const struct user *user, struct slice key, bool is_prefix, unsigned access)
{
	struct selector s = selector_root(user);

	while (!selector_has_key(&s, key, is_prefix, access))
		if (!selector_next(&s))
			return false;
	return true;
}

bool
user_has_channel(const struct user *user, struct slice name, bool is_pattern)
{
	struct selector s = selector_root(user);

	while (!selector_has_channel(&s, name, is_pattern))
		if (!selector_next(&s))
			return false;
	return true;
}

/* `write` includes incr, which shows the value. */
static unsigned
access_for(unsigned permissions)
{
	if (permissions & USER_WRITE)
		return KEY_ACCESS_BOTH;
	return permissions & USER_FLUSH ? KEY_ACCESS_WRITE : KEY_ACCESS_READ;
}

bool
user_shares_key(const struct user *user, unsigned permissions, struct slice key)
{
	const bool is_prefix = permissions & (USER_FLUSH | USER_FOLLOW);
	struct selector root;

	if (!user_has_selectors(user))
		return user_has_key(user, key);
	root = selector_root(user);
	if (selector_databases(&root).len > 0)
		return false;
	/* A pattern could match the encoded name of a key that it does not match. */
	if (key.len > 0 && key.ptr[0] == KEY_MAGIC[0])
		return selector_has_key(&root, SLICE_LITERAL(""), true, access_for(permissions));
	return selector_has_key(&root, key, is_prefix, access_for(permissions));
}

static bool
may_get(const struct selector *s)
{
	return s->number < USER_GETTERS_MAX && (s->user->getters >> s->number & 1);
}

bool
user_has_item(const struct user *user, unsigned permissions, struct slice name)
{
	const struct key_parts key = key_name_parse(name);
	const bool is_prefix = key.tail_len > 0;
	struct selector s = selector_root(user);

	if (user->rules.len == 0 || permissions == 0)
		return user_has(user, permissions) &&
		    user_reaches_key(user, key.head, is_prefix, KEY_ACCESS_ANY);
	if (permissions != USER_READ)
		return user_shares(user, permissions) &&
		    selector_has_item(&s, name, KEY_ACCESS_BOTH);
	while (!may_get(&s) || !selector_has_item(&s, name, KEY_ACCESS_READ))
		if (!selector_next(&s))
			return false;
	return true;
}

size_t
user_filter_keys(const struct user *user, struct buffer *keys, size_t from)
{
	struct slice rest = buffer_bytes(keys), key;
	size_t removed = 0;

	if (from >= rest.len)
		return 0;
	slice_advance(&rest, from);
	keys->len = from;
	for (const char *begin = rest.ptr; slice_take_counted(&rest, &key); begin = rest.ptr) {
		const size_t size = (size_t)(rest.ptr - begin);

		if (user_reaches_key(user, key, false, KEY_ACCESS_ANY)) {
			memmove(keys->data + keys->len, begin, size);
			keys->len += size;
		} else {
			removed++;
		}
	}
	return removed;
}
