/* ringctl/import/json_item.c: see json_item.h. */
#include "ringctl/import/json_item.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/closest.h"
#include "base/number.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "ringctl/import/decode.h"

/* September 2001 as a Unix time, and 31 years as a TTL: tells the two apart. */
#define UNIX_TIME_MIN 1000000000u

enum field { KEY, KEY_BASE64, VALUE, VALUE_BASE64, FLAGS, TTL, EXPIRES, FIELD_COUNT };

static const char *const field_names[FIELD_COUNT] = {
    "key", "key_base64", "value", "value_base64", "flags", "ttl", "expires"};

__attribute__((format(printf, 2, 3))) static bool
refuse(struct json_item *j, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(j->error, sizeof(j->error), format, arguments);
	va_end(arguments);
	return false;
}

static struct slice
text_of(json_t *string)
{
	return slice_of(json_string_value(string), json_string_length(string));
}

/* An unknown field is an error: a misspelt "ttl" would make the item permanent. */
static bool
refuse_name(struct json_item *j, const char *name)
{
	struct closest closest;

	closest_init(&closest, name);
	for (int f = 0; f < FIELD_COUNT; f++)
		closest_offer(&closest, field_names[f]);
	if (closest_is_near(&closest))
		return refuse(
		    j, "unknown field \"%.60s\"; did you mean \"%s\"?", name, closest.name);
	return refuse(j,
	    "unknown field \"%.60s\"; expected key or key_base64, value or value_base64, flags, "
	    "and ttl or expires",
	    name);
}

/* Sorts the members of the object into FIELDS. A null counts as absent. */
static bool
collect_fields(struct json_item *j, json_t *fields[FIELD_COUNT])
{
	const char *name;
	json_t *member;

	json_object_foreach(j->object, name, member)
	{
		int f = 0;

		while (f < FIELD_COUNT && !closest_same_name(name, field_names[f]))
			f++;
		if (f == FIELD_COUNT)
			return refuse_name(j, name);
		if (fields[f] != NULL)
			return refuse(j, "the field \"%s\" appears twice", field_names[f]);
		fields[f] = json_is_null(member) ? NULL : member;
	}
	return true;
}

static bool
read_base64(struct json_item *j, json_t *field, enum field f, char **memory, struct slice *out)
{
	if ((*memory = malloc(json_string_length(field) + 3)) == NULL)
		return refuse(j, "out of memory");
	return (json_is_string(field) && decode_base64(text_of(field), *memory, out)) ||
	    refuse(j, "\"%s\" is not a valid base64 string", field_names[f]);
}

/* Other JSON values are refused: serializing them again could change their bytes. */
static bool
read_text(struct json_item *j, json_t *field, enum field f, char **memory, struct slice *out)
{
	if (json_is_string(field)) {
		*out = text_of(field);
		return true;
	}
	if (!json_is_integer(field))
		return refuse(j,
		    "\"%s\" must be a string or an integer; to store JSON text, pipe the file "
		    "through jq -c '.%s |= tojson'",
		    field_names[f], field_names[f]);
	if (asprintf(memory, "%" JSON_INTEGER_FORMAT, json_integer_value(field)) < 0) {
		*memory = NULL;
		return refuse(j, "out of memory");
	}
	*out = slice_of_string(*memory);
	return true;
}

/* Reads the field F, or its base64 form, which follows it in the enum. */
static bool
read_bytes(struct json_item *j, json_t **fields, enum field f, char **memory, struct slice *out)
{
	const enum field encoded = f + 1;

	if (fields[f] != NULL && fields[encoded] != NULL)
		return refuse(
		    j, "use either \"%s\" or \"%s\"", field_names[f], field_names[encoded]);
	if (fields[encoded] != NULL)
		return read_base64(j, fields[encoded], encoded, memory, out);
	if (fields[f] == NULL)
		return refuse(j, "\"%s\" is missing or null", field_names[f]);
	return read_text(j, fields[f], f, memory, out);
}

/* Accepts 60, 60.0 and "60", and also "1m" if UNIT is "seconds". */
static bool
read_number(json_t *field, const char *unit, uint32_t *out)
{
	const double real = json_number_value(field);
	uint64_t number;

	if (json_is_number(field) && real >= 0 && real <= UINT32_MAX) {
		*out = (uint32_t)real;
		return !(real > *out);
	}
	if (!json_is_string(field) ||
	    !quantity_parse(text_trimmed(text_of(field)), unit, unit, &number))
		return false;
	*out = (uint32_t)number;
	return number <= UINT32_MAX;
}

static bool
read_ttl(struct json_item *j, json_t *field, uint64_t now_ms)
{
	uint32_t ttl;

	if (!read_number(field, "seconds", &ttl))
		return refuse(j,
		    "\"ttl\" must be a whole number of seconds or a duration such as \"2h\"; "
		    "use 0 for no expiry");
	if (ttl >= UNIX_TIME_MIN)
		return refuse(
		    j, "\"ttl\" %u looks like a Unix time; use \"expires\" for that", ttl);
	j->item.expires_ms = ttl == 0 ? 0 : now_ms + (uint64_t)ttl * 1000;
	return true;
}

static bool
read_expires(struct json_item *j, json_t *field)
{
	const double real = json_number_value(field);
	uint32_t expires;

	if (real >= UNIX_TIME_MIN && real <= UINT32_MAX)
		expires = (uint32_t)real;
	else if (!read_number(field, "", &expires) || (expires > 0 && expires < UNIX_TIME_MIN))
		return refuse(j,
		    "\"expires\" must be a Unix time in seconds, such as 1800000000; use \"ttl\" "
		    "for a duration");
	j->item.expires_ms = (uint64_t)expires * 1000;
	return true;
}

static bool
read_item(struct json_item *j, json_t **fields, uint64_t now_ms)
{
	if (!read_bytes(j, fields, KEY, &j->key_bytes, &j->item.key) ||
	    !read_bytes(j, fields, VALUE, &j->value_bytes, &j->item.value))
		return false;
	if (j->item.key.len == 0 || j->item.key.len > IMPORT_KEY_MAX)
		return refuse(
		    j, "the key has %zu bytes; expected 1 to %u", j->item.key.len, IMPORT_KEY_MAX);
	if (fields[FLAGS] != NULL && !read_number(fields[FLAGS], "", &j->item.flags))
		return refuse(j, "\"flags\" must be a whole number from 0 to %u", UINT32_MAX);
	if (fields[TTL] != NULL && fields[EXPIRES] != NULL)
		return refuse(j, "use either \"ttl\" or \"expires\"");
	if (fields[TTL] != NULL)
		return read_ttl(j, fields[TTL], now_ms);
	return fields[EXPIRES] == NULL || read_expires(j, fields[EXPIRES]);
}

static bool
refuse_syntax(struct json_item *j, struct slice line, const json_error_t *error)
{
	if (slice_has_prefix(line, "["))
		return refuse(
		    j, "expected one object per line, not an array; convert with jq -c '.[]'");
	if (slice_is(line, "{"))
		return refuse(j, "expected the whole object on one line; convert with jq -c .");
	if (!slice_has_prefix(line, "{"))
		return refuse(
		    j, "expected a JSON object such as {\"key\": \"a\", \"value\": \"b\"}");
	return refuse(j, "invalid JSON at column %d: %s%s", error->column, error->text,
	    json_error_code(error) == json_error_invalid_utf8
		? "; save the file as UTF-8, or use value_base64 for binary data"
		: "");
}

bool
json_item_init(struct json_item *j, struct slice line, uint64_t now_ms)
{
	json_t *fields[FIELD_COUNT] = {NULL};
	json_error_t error;

	j->item = (struct import_item){0};
	j->key_bytes = j->value_bytes = NULL;
	j->object = json_loadb(line.ptr, line.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
	if (!json_is_object(j->object))
		return refuse_syntax(j, text_trimmed(line), &error);
	return collect_fields(j, fields) && read_item(j, fields, now_ms);
}

void
json_item_fini(struct json_item *j)
{
	json_decref(j->object);
	free(j->key_bytes);
	free(j->value_bytes);
}
