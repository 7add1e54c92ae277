/* server/pools/overrides.c: see overrides.h. */
#include "server/pools/overrides.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/number.h"

static bool
copy_word(char *to, size_t size, struct slice word)
{
	if (word.len == 0 || word.len >= size)
		return false;
	for (size_t i = 0; i < word.len; i++)
		if (word.ptr[i] <= ' ' || word.ptr[i] > '~')
			return false;
	memcpy(to, word.ptr, word.len);
	to[word.len] = '\0';
	return true;
}

static bool
copy_name(struct override *entry, struct slice name)
{
	return copy_word(entry->name, sizeof(entry->name), name) &&
	    strspn(entry->name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == name.len;
}

bool
overrides_next(struct slice *rest, struct override *entry)
{
	struct slice line = slice_take_until(rest, '\n');

	if (!copy_name(entry, slice_take_until(&line, ' ')) ||
	    !number_parse_u64(slice_take_until(&line, ' '), &entry->stamp) ||
	    !copy_word(entry->value, sizeof(entry->value), slice_take_until(&line, ' ')))
		return false;
	entry->is_from_operator = slice_is(line, "operator");
	return entry->is_from_operator || line.len == 0;
}

bool
overrides_parse(struct overrides *t, struct slice text)
{
	struct override entry;

	if (text.len > sizeof(t->text))
		return false;
	for (struct slice rest = text; rest.len > 0;)
		if (!overrides_next(&rest, &entry))
			return false;
	memcpy(t->text, text.ptr, text.len);
	t->len = text.len;
	return true;
}

bool
overrides_find(const struct overrides *t, const char *name, struct override *entry)
{
	for (struct slice rest = overrides_text(t); overrides_next(&rest, entry);)
		if (strcmp(entry->name, name) == 0)
			return true;
	return false;
}

bool
overrides_next_change(struct slice *rest, struct override *entry)
{
	const struct slice word = slice_take_until(rest, ' ');
	struct slice value = word;
	const struct slice name = slice_take_until(&value, '=');

	entry->value[0] = '\0';
	entry->stamp = 0;
	entry->is_from_operator = false;
	return copy_name(entry, name) &&
	    (name.len == word.len || copy_word(entry->value, sizeof(entry->value), value));
}

static bool
append(struct overrides *t, const struct override *entry)
{
	const size_t room = sizeof(t->text) - t->len;
	const size_t len = (size_t)snprintf(t->text + t->len, room, "%s %" PRIu64 " %s%s\n",
	    entry->name, entry->stamp, entry->value, entry->is_from_operator ? " operator" : "");

	if (len >= room)
		return false;
	t->len += len;
	return true;
}

static bool
put(struct overrides *t, const struct override *entry)
{
	const struct overrides before = *t;
	struct override other;

	t->len = 0;
	for (struct slice rest = overrides_text(&before); overrides_next(&rest, &other);)
		if (strcmp(other.name, entry->name) != 0 && !append(t, &other))
			return false;
	return entry->value[0] == '\0' || append(t, entry);
}

bool
overrides_change(struct overrides *t, struct slice change, uint64_t stamp, bool is_from_operator)
{
	struct overrides next = *t;
	struct override entry;

	while (change.len > 0) {
		if (!overrides_next_change(&change, &entry))
			return false;
		entry.stamp = stamp;
		entry.is_from_operator = is_from_operator;
		if (!put(&next, &entry))
			return false;
	}
	*t = next;
	return true;
}
