/* auth/users_text.c: users_write_text. See users.h. */
#include "auth/password.h"
#include "auth/selector.h"
#include "auth/user_rules.h"

static void
write_words(struct slice words, struct buffer *out)
{
	struct slice word;

	while ((word = user_rules_take_word(&words)).len > 0) {
		buffer_printf(out, " ");
		buffer_append(out, word);
	}
}

/* False if a word would end its selector early. */
static bool
write_rules(const struct users *users, const struct user *user, struct buffer *out)
{
	struct selector s = selector_root(user);

	buffer_printf(out, " " USER_RULES);
	if (!slice_has_prefix(user->rules, USER_NO_KEYS)) {
		buffer_printf(out, " ");
		user_rules_of_prefixes(user, '~', out);
	}
	if (user->rules.len == 0)
		buffer_printf(out, " &* +@all");
	else if (!user_has_selectors(user))
		s.rules.len -= users->hidden.len;
	write_words(s.rules, out);
	while (selector_next(&s)) {
		if (memmem(s.rules.ptr, s.rules.len, ")\t", 2) != NULL ||
		    s.rules.ptr[s.rules.len - 1] == ')')
			return false;
		buffer_printf(out, " (");
		write_words(s.rules, out);
		buffer_printf(out, " )");
	}
	return true;
}

bool
users_write_text(const struct users *users, struct buffer *out)
{
	for (unsigned i = 0; i < users->count; i++) {
		const struct user *user = &users->list[i];

		if (user->is_implied)
			continue;
		buffer_append(out, user->name);
		if (user->hash.len > 0)
			buffer_printf(out, " ");
		password_list_print(user->hash, out);
		if (user->is_disabled)
			buffer_printf(out, " " USER_OFF);
		if (!users->is_acl)
			write_words(user->rights, out);
		else if (!user_name_is_valid(user->name) || !write_rules(users, user, out))
			return false;
		buffer_printf(out, "\n");
	}
	return !out->failed;
}
