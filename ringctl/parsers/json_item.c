/* ringctl/parsers/json_item.c: see json_item.h. */
#include "ringctl/parsers/json_item.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/closest.h"
#include "base/number.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "ringctl/parsers/decode.h"

/* September 2001 as a Unix time, and 31 years as a TTL: tells the two apart. */
#define UNIX_TIME_MIN 1000000000u

enum field {
	KEY,
	KEY_BASE64,
	VALUE,
	VALUE_BASE64,
	FLAGS,
	TTL,
	EXPIRES,
	EXPIRES_MS,
	DB,
	TYPE,
	FIELD_EXPIRES_MS,
	PART,
	MORE,
	FIELD_COUNT
};

static const char *const field_names[FIELD_COUNT] = {"key", "key_base64", "value", "value_base64",
    "flags", "ttl", "expires", "expires_ms", "db", "type", "field_expires_ms", "part", "more"};

bool
json_item_refuse(struct json_item *j, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(j->error, sizeof(j->error), format, arguments);
	va_end(arguments);
	return false;
}

int64_t
json_whole_number(json_t *number)
{
	const double real = json_real_value(number);
	uint64_t parsed;

	if (json_is_integer(number))
		return json_integer_value(number) >= 0 ? json_integer_value(number) : -1;
	if (json_is_real(number))
		return real >= 0 && real < 0x1p63 && !(real > (double)(int64_t)real) ? (int64_t)real
										     : -1;
	if (json_is_string(number) && number_parse_u64(text_trimmed(json_text(number)), &parsed) &&
	    parsed <= INT64_MAX)
		return (int64_t)parsed;
	return -1;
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
		return json_item_refuse(
		    j, "unknown field \"%.60s\"; did you mean \"%s\"?", name, closest.name);
	return json_item_refuse(j,
	    "unknown field \"%.60s\"; expected key or key_base64, value or value_base64, flags, "
	    "db, type, and ttl, expires or expires_ms",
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
			return json_item_refuse(
			    j, "the field \"%s\" appears twice", field_names[f]);
		fields[f] = json_is_null(member) ? NULL : member;
	}
	return true;
}

static bool
read_base64(struct json_item *j, json_t *field, enum field f, char **memory, struct slice *out)
{
	if ((*memory = malloc(json_string_length(field) + 3)) == NULL)
		return json_item_refuse(j, "out of memory");
	return (json_is_string(field) && decode_base64(json_text(field), *memory, out)) ||
	    json_item_refuse(j, "\"%s\" is not a valid base64 string", field_names[f]);
}

/* Other JSON values are refused: serializing them again could change their bytes. */
static bool
read_text(struct json_item *j, json_t *field, enum field f, char **memory, struct slice *out)
{
	if (json_is_string(field)) {
		*out = json_text(field);
		return true;
	}
	if (!json_is_integer(field))
		return json_item_refuse(j,
		    "\"%s\" must be a string or an integer; to store JSON text, pipe the file "
		    "through jq -c '.%s |= tojson'",
		    field_names[f], field_names[f]);
	if (asprintf(memory, "%" JSON_INTEGER_FORMAT, json_integer_value(field)) < 0) {
		*memory = NULL;
		return json_item_refuse(j, "out of memory");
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
		return json_item_refuse(
		    j, "use either \"%s\" or \"%s\"", field_names[f], field_names[encoded]);
	if (fields[encoded] != NULL)
		return read_base64(j, fields[encoded], encoded, memory, out);
	if (fields[f] == NULL)
		return json_item_refuse(j, "\"%s\" is missing or null", field_names[f]);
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
	    !quantity_parse(text_trimmed(json_text(field)), unit, unit, &number))
		return false;
	*out = (uint32_t)number;
	return number <= UINT32_MAX;
}

static bool
read_ttl(struct json_item *j, json_t *field, uint64_t now_ms)
{
	uint32_t ttl;

	if (!read_number(field, "seconds", &ttl))
		return json_item_refuse(j,
		    "\"ttl\" must be a whole number of seconds or a duration such as \"2h\"; "
		    "use 0 for no expiry");
	if (ttl >= UNIX_TIME_MIN)
		return json_item_refuse(
		    j, "\"ttl\" %u looks like a Unix time; use \"expires\" for that", ttl);
	j->item.expires_ms = ttl == 0 ? 0 : now_ms + (uint64_t)ttl * 1000;
	j->item.has_ttl = ttl != 0;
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
		return json_item_refuse(j,
		    "\"expires\" must be a Unix time in seconds, such as 1800000000; use \"ttl\" "
		    "for a duration");
	j->item.expires_ms = (uint64_t)expires * 1000;
	return true;
}

static bool
read_expiry(struct json_item *j, json_t **fields, uint64_t now_ms)
{
	const int64_t ms = json_whole_number(fields[EXPIRES_MS]);

	if ((fields[TTL] != NULL) + (fields[EXPIRES] != NULL) + (fields[EXPIRES_MS] != NULL) > 1)
		return json_item_refuse(j, "use either \"ttl\" or \"expires\" or \"expires_ms\"");
	if (fields[TTL] != NULL)
		return read_ttl(j, fields[TTL], now_ms);
	if (fields[EXPIRES_MS] == NULL)
		return fields[EXPIRES] == NULL || read_expires(j, fields[EXPIRES]);
	j->item.expires_ms = (uint64_t)ms;
	return ms == 0 || ms >= JSON_UNIX_MS_MIN ||
	    json_item_refuse(
		j, "\"expires_ms\" must be a Unix time in milliseconds, such as 1800000000000");
}

static bool
read_type(struct json_item *j, json_t *field)
{
	static const char *const names[] = {
	    "string", "hash", "set", "list", "zset", "stream", "library"};

	for (j->kind = JSON_KIND_STRING; j->kind <= JSON_KIND_LIBRARY; j->kind++)
		if (field == NULL ||
		    (json_is_string(field) &&
			strcasecmp(json_string_value(field), names[j->kind]) == 0))
			return true;
	return json_item_refuse(
	    j, "\"type\" must be string, hash, list, set, zset, stream or library");
}

/* A line with a database or a type has a Redis key. Any other key is a name, as in memcached. */
static bool
read_key(struct json_item *j, json_t **fields)
{
	struct import_item *item = &j->item;

	item->is_redis = fields[DB] != NULL || fields[TYPE] != NULL;
	if (fields[DB] != NULL &&
	    (!read_number(fields[DB], "", &item->database) || item->database >= KEY_DATABASES))
		return json_item_refuse(
		    j, "\"db\" must be a whole number from 0 to %u", KEY_DATABASES - 1);
	if (!read_bytes(j, fields, KEY, &j->key_bytes, &item->key))
		return false;
	if (item->is_redis)
		return item->key.len <= KEY_BYTES_MAX ||
		    json_item_refuse(j, "the key has %zu bytes; expected at most %u", item->key.len,
			KEY_BYTES_MAX);
	return (item->key.len > 0 && item->key.len <= IMPORT_KEY_MAX) ||
	    json_item_refuse(
		j, "the key has %zu bytes; expected 1 to %u", item->key.len, IMPORT_KEY_MAX);
}

static bool
read_value(struct json_item *j, json_t **fields)
{
	j->deadlines = fields[FIELD_EXPIRES_MS];
	if (j->deadlines != NULL && (j->kind != JSON_KIND_HASH || !json_is_object(j->deadlines)))
		return json_item_refuse(
		    j, "\"field_expires_ms\" must be an object, and requires a hash");
	if (j->kind == JSON_KIND_STRING || j->kind == JSON_KIND_LIBRARY)
		return read_bytes(j, fields, VALUE, &j->value_bytes, &j->item.value);
	if (j->item.flags != 0)
		return json_item_refuse(j, "only a string has \"flags\"");
	j->is_base64 = fields[VALUE_BASE64] != NULL;
	j->structure = fields[j->is_base64 ? VALUE_BASE64 : VALUE];
	return (fields[VALUE] != NULL) != j->is_base64 ||
	    json_item_refuse(j, "use either \"value\" or \"value_base64\"");
}

static bool
read_item(struct json_item *j, json_t **fields, uint64_t now_ms)
{
	if (fields[FLAGS] != NULL && !read_number(fields[FLAGS], "", &j->item.flags))
		return json_item_refuse(
		    j, "\"flags\" must be a whole number from 0 to %u", UINT32_MAX);
	if (fields[PART] != NULL && (!read_number(fields[PART], "", &j->part) || j->part == 0))
		return json_item_refuse(j, "\"part\" must be a whole number from 1 on");
	if (fields[MORE] != NULL && !json_is_boolean(fields[MORE]))
		return json_item_refuse(j, "\"more\" must be true or false");
	j->has_more = json_is_true(fields[MORE]);
	return read_type(j, fields[TYPE]) && read_key(j, fields) && read_value(j, fields) &&
	    read_expiry(j, fields, now_ms);
}

static bool
refuse_syntax(struct json_item *j, struct slice line, const json_error_t *error)
{
	if (slice_has_prefix(line, "["))
		return json_item_refuse(
		    j, "expected one object per line, not an array; convert with jq -c '.[]'");
	if (slice_is(line, "{"))
		return json_item_refuse(
		    j, "expected the whole object on one line; convert with jq -c .");
	if (!slice_has_prefix(line, "{"))
		return json_item_refuse(
		    j, "expected a JSON object such as {\"key\": \"a\", \"value\": \"b\"}");
	return json_item_refuse(j, "invalid JSON at column %d: %s%s", error->column, error->text,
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
	j->structure = j->deadlines = NULL;
	j->part = 1;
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
