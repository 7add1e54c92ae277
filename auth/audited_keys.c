/* auth/audited_keys.c: see audited_keys.h. */
#include "auth/audited_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/users.h"
#include "base/atomics.h"
#include "base/log.h"
#include "base/utf8.h"

struct audited_keys {
	uint64_t logged; /* atomic */
	size_t count;
	struct slice prefixes[]; /* point into a copy of the list, which follows them */
};

static bool
is_separator(char c)
{
	return c == ',' || (unsigned char)c <= ' ';
}

/* Takes the next word off REST, without quotes. Quotes may also enclose the whole list. */
static struct slice
next_word(struct slice *rest)
{
	struct slice word;

	while (rest->len > 0 && (is_separator(rest->ptr[0]) || byte_is_quote(rest->ptr[0])))
		slice_advance(rest, 1);
	word = slice_of(rest->ptr, 0);
	while (word.len < rest->len && !is_separator(word.ptr[word.len]))
		word.len++;
	slice_advance(rest, word.len);
	while (word.len > 0 && byte_is_quote(word.ptr[word.len - 1]))
		word.len--;
	return word;
}

struct audited_keys *
audited_keys_new(struct slice list)
{
	const size_t most = list.len / 2 + 1;
	struct audited_keys *keys =
	    calloc(1, sizeof(*keys) + most * sizeof(keys->prefixes[0]) + list.len);
	struct slice word;
	char *copy;

	if (keys == NULL)
		return NULL;
	copy = (char *)&keys->prefixes[most];
	bytes_copy(copy, list.ptr, list.len);
	list.ptr = copy;
	while ((word = next_word(&list)).len > 0)
		keys->prefixes[keys->count++] = key_prefix_of(word);
	return keys;
}

void
audited_keys_free(struct audited_keys **keys)
{
	free(*keys);
	*keys = NULL;
}

bool
audited_keys_match(const struct audited_keys *keys, struct slice key)
{
	for (size_t i = 0; keys != NULL && i < keys->count; i++) {
		const struct slice prefix = keys->prefixes[i];

		if (slice_begins_with(key, prefix))
			return true;
	}
	return false;
}

/* Writes KEY as one word, so that it cannot imitate the rest of a line. Spaces, control characters,
 * '%' and invalid UTF-8 become %XX. */
static void
escape(char text[LOG_LINE_MAX], struct slice key)
{
	size_t at = 0;

	while (key.len > 0 && at + 5 <= LOG_LINE_MAX) {
		const unsigned char first = (unsigned char)key.ptr[0];
		size_t len = utf8_length(key);

		if (len == 0 || first <= ' ' || first == 0x7f || first == '%') {
			at += (size_t)snprintf(text + at, 4, "%%%02X", first);
			len = 1;
		} else {
			memcpy(text + at, key.ptr, len);
			at += len;
		}
		slice_advance(&key, len);
	}
	text[at] = '\0';
}

void
audited_keys_log(struct audited_keys *keys, const struct key_access *access)
{
	const struct slice user = access->user.len > 0 ? access->user : SLICE_LITERAL("-");
	char key[LOG_LINE_MAX];

	escape(key, access->key);
	(void)add_relaxed(&keys->logged, (uint64_t)1);
	log_write(access->refused ? LOG_LEVEL_WARN : LOG_LEVEL_NOTICE, "audit: %.*s at %s: %s %s%s",
	    (int)user.len, user.ptr, access->from, access->command, key,
	    access->refused ? " refused" : "");
}

uint64_t
audited_keys_count(const struct audited_keys *keys)
{
	return keys != NULL ? load_relaxed(&keys->logged) : 0;
}
