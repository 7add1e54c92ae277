/* server/http/browser/query.c: see query.h. */
#include "server/http/browser/query.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/key_name.h"
#include "server/forward/keyspace.h"

#define WORD_MAX 32u

static const struct {
	const char *name;
	size_t max; /* bytes */
} parameters[QUERY_NAMES] = {
    [QUERY_DB] = {"db", WORD_MAX},
    [QUERY_CURSOR] = {"cursor", QUERY_CURSOR_MAX},
    [QUERY_MATCH] = {"match", KEYSPACE_PATTERN_MAX},
    [QUERY_TYPE] = {"type", WORD_MAX},
    [QUERY_KEY] = {"key", KEY_BYTES_MAX},
    [QUERY_LARGE] = {"large", WORD_MAX},
};

static __attribute__((format(printf, 2, 3))) bool
refuse(struct query *q, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(q->error, sizeof(q->error), format, arguments);
	va_end(arguments);
	return false;
}

/* Returns -1 unless DIGIT is hexadecimal. */
static int
digit_value(char digit)
{
	static const char digits[] = "0123456789abcdef";
	const char *found = memchr(digits, tolower((unsigned char)digit), sizeof(digits) - 1);

	return found != NULL ? (int)(found - digits) : -1;
}

/* A percent sign without two digits stands for itself, as it does in browsers. */
static struct slice
decode(char *text, size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len; i++) {
		const bool is_escape = text[i] == '%' && i + 2 < len &&
		    digit_value(text[i + 1]) >= 0 && digit_value(text[i + 2]) >= 0;

		if (is_escape) {
			text[n++] =
			    (char)(digit_value(text[i + 1]) * 16 + digit_value(text[i + 2]));
			i += 2;
		} else if (text[i] == '+') {
			text[n++] = ' ';
		} else {
			text[n++] = text[i];
		}
	}
	return slice_of(text, n);
}

static bool
add(struct query *q, struct slice name, struct slice value, unsigned accepted)
{
	unsigned i = 0;

	while (i < QUERY_NAMES && !slice_is(name, parameters[i].name))
		i++;
	if (i == QUERY_NAMES || (accepted & 1u << i) == 0)
		return refuse(q,
		    "unknown parameter '%.*s'; see /v1/openapi.json, and write & in a value as %%26",
		    (int)MIN(name.len, WORD_MAX), name.ptr);
	if (q->values[i].ptr != NULL)
		return refuse(q, "the parameter %s is given twice", parameters[i].name);
	if (value.len > parameters[i].max)
		return refuse(q, "the parameter %s is longer than %zu bytes", parameters[i].name,
		    parameters[i].max);
	q->values[i] = value;
	return true;
}

bool
query_parse(struct query *q, char *text, size_t len, unsigned accepted)
{
	struct slice rest = slice_of(text, len);

	*q = (struct query){0};
	while (rest.len > 0) {
		struct slice value = slice_take_until(&rest, '&'), name;

		if (value.len == 0)
			continue;
		name = slice_take_until(&value, '=');
		if (!add(q, name, decode(text + (value.ptr - text), value.len), accepted))
			return false;
	}
	return true;
}

struct slice
query_value_or(const struct query *q, enum query_name name, const char *fallback)
{
	ASSERT(name < QUERY_NAMES);
	return q->values[name].len > 0 ? q->values[name] : slice_of_string(fallback);
}
