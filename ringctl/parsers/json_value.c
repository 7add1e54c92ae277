/* ringctl/parsers/json_value.c: see json_value.h. doc/dev/formats.md has the format.
 *
 * The target checks what needs a view of the whole structure, such as the owners of pending entries. */
#include "ringctl/parsers/json_value.h"

#include <math.h>

#include "base/number.h"
#include "base/text_file.h"
#include "proto/resp/double.h"
#include "ringctl/parsers/decode.h"

#define REFUSE(v, ...) json_item_refuse((v)->line, __VA_ARGS__)

/* ---------------------------------------------------------------- strings and numbers */

/* The result may be in v->decoded[WHICH]. */
static bool
decode(struct json_value *v, struct slice text, unsigned which, struct slice *out)
{
	char *to;

	*out = text;
	if (!v->line->is_base64)
		return true;
	v->decoded[which].len = 0;
	if ((to = buffer_extend(&v->decoded[which], text.len + 3)) == NULL)
		return REFUSE(v, "out of memory");
	return decode_base64(text, to, out) ||
	    REFUSE(v, "\"value_base64\" has a string that is not valid base64");
}

static bool
read_string(struct json_value *v, json_t *string, unsigned which, struct slice *out)
{
	if (json_is_string(string))
		return decode(v, json_text(string), which, out);
	if (!json_is_integer(string) || v->line->is_base64)
		return REFUSE(
		    v, "the members and values of a structure must be strings or integers");
	v->decoded[which].len = 0;
	buffer_printf(&v->decoded[which], "%" JSON_INTEGER_FORMAT, json_integer_value(string));
	*out = buffer_bytes(&v->decoded[which]);
	return !v->decoded[which].failed || REFUSE(v, "out of memory");
}

/* *OUT stays as it is if NUMBER is absent or null. */
static bool
read_count(struct json_value *v, json_t *number, const char *name, int64_t *out)
{
	if (number == NULL || json_is_null(number))
		return true;
	*out = json_whole_number(number);
	return *out >= 0 || REFUSE(v, "\"%s\" must be a whole number, 0 or more", name);
}

static bool
read_id(struct json_value *v, json_t *string, struct rdb_id *id)
{
	struct slice text = json_is_string(string) ? json_text(string) : SLICE_LITERAL("");

	if (string == NULL)
		return true;
	id->seq = 0;
	return (number_parse_u64(slice_take_until(&text, '-'), &id->ms) &&
		   (text.len == 0 || number_parse_u64(text, &id->seq))) ||
	    REFUSE(v, "an ID of a stream must be a string such as \"1526919030474-0\"");
}

/* ---------------------------------------------------------------- members */

/* Adds NAME to SEEN. Names of jansson have no zero byte, so the target judges those that do. */
static bool
is_repeated(struct json_value *v, json_t *seen, struct slice name)
{
	const size_t before = json_object_size(seen);
	struct buffer *text = &v->decoded[1];

	text->len = 0;
	buffer_append(text, name);
	buffer_append(text, slice_of("", 1));
	return !text->failed && strlen(text->data) == name.len &&
	    json_object_set_new_nocheck(seen, text->data, json_null()) == 0 &&
	    json_object_size(seen) == before;
}

/* As with SADD, a set takes a repeated member once. */
static bool
add_elements(struct json_value *v, json_t *array)
{
	json_t *seen = v->kind == JSON_KIND_SET ? json_object() : NULL;
	bool ok = json_is_array(array) || REFUSE(v, "the value of a list or set must be an array");
	struct rdb_event e = {.kind = RDB_MEMBER};

	for (size_t i = 0; ok && i < json_array_size(array); i++, v->count++) {
		ok = read_string(v, json_array_get(array, i), 0, &e.name);
		if (ok && (seen == NULL || !is_repeated(v, seen, e.name)))
			rdb_writer_add(&v->writer, &e);
	}
	json_decref(seen);
	return ok;
}

static bool
read_score(struct json_value *v, json_t *score, double *out)
{
	*out = json_number_value(score);
	return json_is_number(score) ||
	    (json_is_string(score) && resp_parse_double(text_trimmed(json_text(score)), out)) ||
	    REFUSE(v, "a score must be a number, \"inf\" or \"-inf\"");
}

static bool
read_field(struct json_value *v, json_t *value, json_t *deadline, struct rdb_event *e)
{
	e->n.time_ms = deadline != NULL ? json_whole_number(deadline) : 0;
	if (deadline != NULL && e->n.time_ms < JSON_UNIX_MS_MIN)
		return REFUSE(v, "\"field_expires_ms\" must have Unix times in milliseconds");
	return read_string(v, value, 1, &e->value);
}

static bool
add_pairs(struct json_value *v, json_t *object)
{
	json_t *deadlines = v->line->deadlines, *value;
	struct rdb_event e = {.kind = RDB_MEMBER};
	size_t expiring = 0;
	const char *name;

	if (!json_is_object(object))
		return REFUSE(v, "the value of a %s must be an object such as {\"a\": 1}",
		    v->kind == JSON_KIND_HASH ? "hash" : "zset");
	json_object_foreach(object, name, value)
	{
		if (!decode(v, slice_of_string(name), 0, &e.name) ||
		    !(v->kind == JSON_KIND_HASH
			    ? read_field(v, value, json_object_get(deadlines, name), &e)
			    : read_score(v, value, &e.n.score)))
			return false;
		rdb_writer_add(&v->writer, &e);
		expiring += e.n.time_ms != 0;
		v->count++;
	}
	return expiring == json_object_size(deadlines) ||
	    REFUSE(v, "\"field_expires_ms\" has a field that the value lacks");
}

/* ---------------------------------------------------------------- streams */

/* Takes the members of OBJECT, which is WHAT. An unknown member is an error. */
static bool
unpack(struct json_value *v, json_t *object, const char *what, const char *format, ...)
{
	json_error_t error;
	va_list arguments;
	int result;

	va_start(arguments, format);
	result = json_vunpack_ex(object, &error, JSON_STRICT, format, arguments);
	va_end(arguments);
	return result == 0 || REFUSE(v, "invalid %s: %s", what, error.text);
}

/* Calls ADD for each element of ARRAY, which may be absent. */
static bool
add_each(struct json_value *v, json_t *array, const char *name,
    bool (*add)(struct json_value *, json_t *))
{
	if (array != NULL && !json_is_array(array))
		return REFUSE(v, "\"%s\" must be an array", name);
	for (size_t i = 0; i < json_array_size(array); i++)
		if (!add(v, json_array_get(array, i)))
			return false;
	return true;
}

static bool
add_event(struct json_value *v, const struct rdb_event *e)
{
	rdb_writer_add(&v->writer, e);
	return true;
}

static bool
add_entry(struct json_value *v, json_t *entry)
{
	struct rdb_event field = {.kind = RDB_FIELD}, e = {.kind = RDB_MESSAGE};
	json_t *id = NULL, *fields = NULL;

	if (!unpack(v, entry, "entry", "{s:o, s:o}", "id", &id, "fields", &fields) ||
	    !read_id(v, id, &e.n.id))
		return false;
	if (e.n.id.ms != v->last_id.ms ? e.n.id.ms < v->last_id.ms : e.n.id.seq <= v->last_id.seq)
		return REFUSE(v, "the IDs of a stream's entries must ascend, from 0-1 on");
	if (json_array_size(fields) == 0 || json_array_size(fields) % 2 != 0)
		return REFUSE(v, "\"fields\" must be an array of names and values in turn");
	for (size_t i = 0; i < json_array_size(fields); i += 2) {
		if (!read_string(v, json_array_get(fields, i), 0, &field.name) ||
		    !read_string(v, json_array_get(fields, i + 1), 1, &field.value))
			return false;
		rdb_writer_add(&v->writer, &field);
	}
	v->last_id = e.n.id;
	v->count++;
	return add_event(v, &e);
}

static bool
add_pending(struct json_value *v, json_t *pending)
{
	json_t *id = NULL, *delivered = NULL, *deliveries = NULL;
	struct rdb_event e = {.kind = RDB_PENDING};
	int64_t count = 1;

	if (!unpack(v, pending, "pending entry", "{s:o, s?o, s?o}", "id", &id, "delivered_ms",
		&delivered, "deliveries", &deliveries) ||
	    !read_id(v, id, &e.n.id) || !read_count(v, delivered, "delivered_ms", &e.n.time_ms) ||
	    !read_count(v, deliveries, "deliveries", &count))
		return false;
	e.n.count = (uint64_t)count;
	return add_event(v, &e);
}

static bool
add_owned(struct json_value *v, json_t *id)
{
	struct rdb_event e = {.kind = RDB_OWNED};

	return read_id(v, id, &e.n.id) && add_event(v, &e);
}

static bool
add_consumer(struct json_value *v, json_t *consumer)
{
	json_t *name = NULL, *seen = NULL, *active = NULL, *pending = NULL;
	struct rdb_event e = {.kind = RDB_CONSUMER, .n.active_ms = -1};

	return unpack(v, consumer, "consumer", "{s:o, s?o, s?o, s?o}", "name", &name, "seen_ms",
		   &seen, "active_ms", &active, "pending", &pending) &&
	    read_string(v, name, 0, &e.name) && read_count(v, seen, "seen_ms", &e.n.time_ms) &&
	    read_count(v, active, "active_ms", &e.n.active_ms) && add_event(v, &e) &&
	    add_each(v, pending, "pending", add_owned);
}

static bool
add_group(struct json_value *v, json_t *group)
{
	json_t *name = NULL, *last = NULL, *read = NULL, *pending = NULL, *consumers = NULL;
	struct rdb_event e = {.kind = RDB_GROUP};
	int64_t count = -1;

	if (!unpack(v, group, "group", "{s:o, s?o, s?o, s?o, s?o}", "name", &name, "last_id", &last,
		"entries_read", &read, "pending", &pending, "consumers", &consumers) ||
	    !read_string(v, name, 0, &e.name) || !read_id(v, last, &e.n.id) ||
	    !read_count(v, read, "entries_read", &count))
		return false;
	e.n.count = (uint64_t)count;
	return add_event(v, &e) && add_each(v, pending, "pending", add_pending) &&
	    add_each(v, consumers, "consumers", add_consumer);
}

static bool
add_stream(struct json_value *v, json_t *stream)
{
	json_t *entries = NULL, *last = NULL, *deleted = NULL, *added = NULL, *groups = NULL;
	struct rdb_event e = {.kind = RDB_META};
	int64_t count;

	if (!unpack(v, stream, "stream", v->line->has_more ? "{s:o}" : "{s:o, s?o, s?o, s?o, s?o}",
		"entries", &entries, "last_id", &last, "max_deleted_id", &deleted, "entries_added",
		&added, "groups", &groups) ||
	    !add_each(v, entries, "entries", add_entry))
		return false;
	if (v->line->has_more)
		return true;
	e.n.id = v->last_id;
	e.n.count = v->count;
	count = (int64_t)v->count;
	if (!read_id(v, last, &e.n.id) || !read_id(v, deleted, &e.n.deleted_id) ||
	    !read_count(v, added, "entries_added", &count))
		return false;
	e.n.added = (uint64_t)count;
	return add_event(v, &e) && add_each(v, groups, "groups", add_group);
}

/* ---------------------------------------------------------------- values */

static bool
is_structure(enum json_kind kind)
{
	return kind != JSON_KIND_STRING && kind != JSON_KIND_LIBRARY;
}

/* Fields of a later part may expire. */
static void
begin(struct json_value *v, const struct json_item *j)
{
	static const enum rdb_type types[] = {[JSON_KIND_HASH] = RDB_TYPE_HASH,
	    [JSON_KIND_SET] = RDB_TYPE_SET,
	    [JSON_KIND_LIST] = RDB_TYPE_LIST,
	    [JSON_KIND_ZSET] = RDB_TYPE_ZSET,
	    [JSON_KIND_STREAM] = RDB_TYPE_STREAM_3};
	const bool may_expire = j->kind == JSON_KIND_HASH && (j->deadlines != NULL || j->has_more);

	v->kind = j->kind;
	v->database = j->item.database;
	v->count = 0;
	v->last_id = (struct rdb_id){0, 0};
	buffer_clear(&v->string);
	buffer_clear(&v->key);
	buffer_append(&v->key, j->item.key);
	if (is_structure(j->kind))
		rdb_writer_begin(
		    &v->writer, may_expire ? RDB_TYPE_HASH_DEADLINES : types[j->kind], 0);
}

static bool
add_part(struct json_value *v, struct json_item *j)
{
	if (j->kind == JSON_KIND_LIST || j->kind == JSON_KIND_SET)
		return add_elements(v, j->structure);
	if (is_structure(j->kind))
		return (j->kind == JSON_KIND_STREAM ? add_stream : add_pairs)(v, j->structure);
	if (j->has_more || j->part > 1) {
		if (j->item.value.len > IMPORT_VALUE_MAX - v->string.len)
			return REFUSE(v, "the string is larger than 1 GiB");
		buffer_append(&v->string, j->item.value);
		j->item.value = buffer_bytes(&v->string);
	}
	return true;
}

bool
json_value_continues(const struct json_value *v, const struct json_item *j)
{
	return v->parts > 0 && j->part == v->parts + 1 && j->kind == v->kind &&
	    j->item.database == v->database && slice_equal(j->item.key, buffer_bytes(&v->key));
}

bool
json_value_add(struct json_value *v, struct json_item *j)
{
	const bool continues = json_value_continues(v, j);

	v->line = j;
	v->parts = 0;
	if (j->part == 1)
		begin(v, j);
	else if (!continues)
		return REFUSE(
		    v, "part %u of this key does not follow its part %u", j->part, j->part - 1);
	if (!add_part(v, j))
		return false;
	j->item.is_structure = is_structure(j->kind);
	if (j->item.is_structure && !j->has_more) {
		if (v->count == 0 && j->kind != JSON_KIND_STREAM)
			return REFUSE(
			    v, "the value is empty, which only a string or a stream can be");
		j->item.value = rdb_writer_end(&v->writer);
	}
	if (v->key.failed || v->string.failed || (j->item.is_structure && v->writer.out.failed))
		return REFUSE(v, "out of memory");
	v->parts = j->has_more ? j->part : 0;
	return true;
}

void
json_value_fini(struct json_value *v)
{
	rdb_writer_fini(&v->writer);
	buffer_fini(&v->key);
	buffer_fini(&v->string);
	buffer_fini(&v->decoded[0]);
	buffer_fini(&v->decoded[1]);
}
