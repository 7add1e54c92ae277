/* ringctl/export/json.c: JSON Lines as a target; see export.h. doc/dev/formats.md has the format.
 *
 * The text is written directly. A tree of jansson would take many times the memory of a large key.
 */
#include <inttypes.h>
#include <math.h>

#include "base/number.h"
#include "base/utf8.h"
#include "proto/base64.h"
#include "proto/resp/double.h"
#include "proto/resp/number.h"
#include "ringctl/export/convert.h"
#include "ringctl/outfile.h"
#include "ringctl/parsers/lines.h"

#define BATCH_BYTES ((size_t)256 << 10)
#define PART_BYTES  ((size_t)12 << 20) /* a larger value continues on the next line */

#define PUT(out, text) buffer_put((out), (text), sizeof(text) - 1)

struct json_output {
	struct exporter *x;
	struct outfile file;
	struct buffer out;

	/* Of the present item. */
	const struct walk_item *item;
	enum rdb_family family;
	bool is_binary;          /* its strings are in base64 */
	unsigned part;           /* the lines that have begun */
	size_t line;             /* where the last of them begins in OUT */
	struct buffer deadlines; /* of the fields on that line */
	enum rdb_event_kind last;
};

/* ---------------------------------------------------------------- strings and numbers */

/* Many parsers refuse a zero byte in a name. */
static bool
is_text(struct slice bytes)
{
	while (bytes.len > 0) {
		const size_t len = (signed char)bytes.ptr[0] > 0 ? 1 : utf8_length(bytes);

		if (len == 0 || bytes.ptr[0] == '\0')
			return false;
		slice_advance(&bytes, len);
	}
	return true;
}

/* Also escapes DEL and U+0080 to U+009F, which terminals may obey. */
static void
put_escaped(struct buffer *out, struct slice text)
{
	static const char hex[] = "0123456789abcdef";
	const unsigned char *p = (const unsigned char *)text.ptr;
	size_t plain = 0;

	for (size_t i = 0; i < text.len; i++) {
		if (p[i] >= ' ' && p[i] != '"' && p[i] != '\\' && p[i] != 0x7f &&
		    (p[i] != 0xc2 || p[i + 1] >= 0xa0))
			continue;
		buffer_put(out, p + plain, i - plain);
		i += p[i] == 0xc2;
		if (p[i] == '"' || p[i] == '\\' || p[i] == '\n')
			buffer_put(out, (char[]){'\\', (char)(p[i] == '\n' ? 'n' : p[i])}, 2);
		else
			buffer_put(
			    out, (char[]){'\\', 'u', '0', '0', hex[p[i] >> 4], hex[p[i] & 15]}, 6);
		plain = i + 1;
	}
	buffer_put(out, p + plain, text.len - plain);
}

static void
put_string(struct buffer *out, struct slice bytes, bool is_binary)
{
	PUT(out, "\"");
	if (is_binary) {
		(void)base64_encode(buffer_reserve(out, BASE64_ENCODED_LEN(bytes.len)), bytes);
		out->len += BASE64_ENCODED_LEN(bytes.len);
	} else {
		put_escaped(out, bytes);
	}
	PUT(out, "\"");
}

/* Writes the comma that an element or a member needs unless it is the first. */
static void
separate(struct buffer *out)
{
	if (out->len > 0 && out->data[out->len - 1] != '[' && out->data[out->len - 1] != '{')
		PUT(out, ",");
}

static void
put_name(struct buffer *out, const char *name)
{
	separate(out);
	PUT(out, "\"");
	buffer_put(out, name, strlen(name));
	PUT(out, "\":");
}

static void
put_number(struct buffer *out, const char *name, uint64_t number)
{
	char text[NUMBER_U64_MAX_LEN];

	put_name(out, name);
	buffer_put(out, text, (size_t)(number_format_u64(text, number) - text));
}

/* Redis has -1 for what it does not know. */
static void
put_if_known(struct buffer *out, const char *name, int64_t number)
{
	if (number >= 0) {
		put_number(out, name, (uint64_t)number);
	} else {
		put_name(out, name);
		PUT(out, "null");
	}
}

static void
put_id(struct buffer *out, const char *name, struct rdb_id id)
{
	char text[STREAM_ID_TEXT_MAX];

	if (name != NULL)
		put_name(out, name);
	else
		separate(out);
	put_string(out, stream_format_id(text, id.ms, id.seq), false);
}

/* A parser would take -0 and very large scores for integers. */
static void
put_score(struct buffer *out, double score)
{
	char bytes[RESP_DOUBLE_MAX];
	const struct slice text =
	    slice_of(bytes, (size_t)(resp_format_double(bytes, score) - bytes));

	if (isinf(score))
		put_string(out, text, false);
	else if (fabs(score) >= 1e18 || slice_is(text, "-0"))
		buffer_printf(out, "%.16e", score);
	else
		buffer_put(out, text.ptr, text.len);
}

/* ---------------------------------------------------------------- lines */

static void
flush(void *target)
{
	struct json_output *j = target;

	(void)allocated(j->out.failed || j->deadlines.failed ? NULL : j);
	if (!j->x->o->dry_run)
		outfile_write(&j->file, buffer_bytes(&j->out));
	buffer_reset(&j->out, 4 * BATCH_BYTES);
}

static const struct shape {
	const char *type, *open, *close;
} shapes[] = {
    [RDB_OTHER] = {"\"string\"", "", ""},
    [RDB_HASH] = {"\"hash\"", "{", "}"},
    [RDB_SET] = {"\"set\"", "[", "]"},
    [RDB_LIST] = {"\"list\"", "[", "]"},
    [RDB_ZSET] = {"\"zset\"", "{", "}"},
    [RDB_STREAM] = {"\"stream\"", "{\"entries\":[", "]}"},
};

static void
begin_line(struct json_output *j)
{
	const struct walk_item *item = j->item;
	const bool is_key_text = is_text(item->key);
	struct buffer *out = &j->out;

	j->line = out->len;
	PUT(out, "{");
	put_name(out, is_key_text ? "key" : "key_base64");
	put_string(out, item->key, !is_key_text);
	put_number(out, "db", item->database);
	put_name(out, "type");
	buffer_append(out, slice_of_string(shapes[j->family].type));
	if (item->flags != 0)
		put_number(out, "flags", item->flags);
	if (item->expires_ms != 0)
		put_number(out, "expires_ms", item->expires_ms);
	if (++j->part > 1)
		put_number(out, "part", j->part);
	put_name(out, j->is_binary ? "value_base64" : "value");
	buffer_append(out, slice_of_string(shapes[j->family].open));
}

/* A single member, or the groups of a stream, cannot be split. */
static void
report_long_line(const struct json_output *j)
{
	json_t *key = skips_key_text(j->item->database, j->item->key);

	export_fail(j->x,
	    "key %s has a line of more than %u MiB, which ringctl import refuses; use an RDB file",
	    json_string_value(key), LINES_LINE_MAX >> 20);
	json_decref(key);
}

static void
end_line(struct json_output *j, bool has_more)
{
	buffer_append(&j->out, slice_of_string(shapes[j->family].close));
	if (j->deadlines.len > 0) {
		PUT(&j->out, ",\"field_expires_ms\":{");
		buffer_append(&j->out, buffer_bytes(&j->deadlines));
		PUT(&j->out, "}");
		j->deadlines.len = 0;
	}
	if (has_more)
		PUT(&j->out, ",\"more\":true");
	PUT(&j->out, "}\n");
	if (j->out.len - j->line > LINES_LINE_MAX)
		report_long_line(j);
	if (j->out.len >= BATCH_BYTES)
		flush(j);
}

static void
continue_if_full(struct json_output *j)
{
	if (j->out.len - j->line >= PART_BYTES) {
		end_line(j, true);
		begin_line(j);
	}
}

/* ---------------------------------------------------------------- values */

static void
put_element(struct json_output *j, struct buffer *out, struct slice bytes)
{
	separate(out);
	put_string(out, bytes, j->is_binary);
}

static void
put_member(struct json_output *j, const struct rdb_event *e)
{
	continue_if_full(j);
	put_element(j, &j->out, e->name);
	if (j->family == RDB_HASH || j->family == RDB_ZSET)
		PUT(&j->out, ":");
	if (j->family == RDB_HASH)
		put_string(&j->out, e->value, j->is_binary);
	else if (j->family == RDB_ZSET)
		put_score(&j->out, e->n.score);
	if (e->n.time_ms != 0) {
		put_element(j, &j->deadlines, e->name);
		buffer_printf(&j->deadlines, ":%" PRId64, e->n.time_ms);
	}
}

static void
open_object(struct buffer *out)
{
	separate(out);
	PUT(out, "{");
}

static void
open_named(struct json_output *j, struct slice name)
{
	open_object(&j->out);
	put_name(&j->out, "name");
	put_string(&j->out, name, j->is_binary);
}

/* Closes a group's pending entries or its last consumer, so that its list of consumers is open. */
static void
reach_consumers(struct json_output *j)
{
	if (j->last == RDB_GROUP || j->last == RDB_PENDING)
		PUT(&j->out, "],\"consumers\":[");
	else
		PUT(&j->out, "]}");
}

static void
close_group(struct json_output *j)
{
	if (j->last != RDB_META) {
		reach_consumers(j);
		PUT(&j->out, "]}");
	}
}

static void
put_group_event(struct json_output *j, const struct rdb_event *e)
{
	struct buffer *out = &j->out;

	if (e->kind == RDB_GROUP) {
		close_group(j);
		open_named(j, e->name);
		put_id(out, "last_id", e->n.id);
		put_if_known(out, "entries_read", (int64_t)e->n.count);
		PUT(out, ",\"pending\":[");
	} else if (e->kind == RDB_PENDING) {
		open_object(out);
		put_id(out, "id", e->n.id);
		put_number(out, "delivered_ms", (uint64_t)e->n.time_ms);
		put_number(out, "deliveries", e->n.count);
		PUT(out, "}");
	} else if (e->kind == RDB_CONSUMER) {
		reach_consumers(j);
		open_named(j, e->name);
		put_number(out, "seen_ms", (uint64_t)e->n.time_ms);
		put_if_known(out, "active_ms", e->n.active_ms);
		PUT(out, ",\"pending\":[");
	} else {
		put_id(out, NULL, e->n.id);
	}
}

static void
put_event(struct json_output *j, const struct rdb_event *e)
{
	struct buffer *out = &j->out;

	if (e->kind == RDB_MEMBER) {
		put_member(j, e);
	} else if (e->kind == RDB_FIELD) {
		if (j->last != RDB_FIELD) {
			continue_if_full(j);
			open_object(out);
			PUT(out, "\"fields\":[");
		}
		put_element(j, out, e->name);
		put_element(j, out, e->value);
	} else if (e->kind == RDB_MESSAGE) {
		PUT(out, "]");
		put_id(out, "id", e->n.id);
		PUT(out, "}");
	} else if (e->kind == RDB_META) {
		PUT(out, "]");
		put_id(out, "last_id", e->n.id);
		put_id(out, "max_deleted_id", e->n.deleted_id);
		put_number(out, "entries_added", e->n.added);
		PUT(out, ",\"groups\":[");
	} else {
		put_group_event(j, e);
	}
	j->last = e->kind;
}

static void
put_structure(struct json_output *j)
{
	const uint64_t now_ms = realtime_ms();
	bool is_empty = true;
	struct events events;
	struct rdb_event e;

	j->is_binary = false;
	for (events_init(&events, j->item, now_ms); events_next(&events, &e); is_empty = false)
		j->is_binary = j->is_binary || !is_text(e.name) || !is_text(e.value);
	if (is_empty) {
		export_skip(j->x, SKIP_EXPIRED, j->item);
		return;
	}
	j->family = events.reader.family;
	j->last = RDB_NOTHING;
	begin_line(j);
	for (events_init(&events, j->item, now_ms); events_next(&events, &e);)
		put_event(j, &e);
	if (j->family == RDB_STREAM)
		close_group(j);
	end_line(j, false);
	j->x->exported++;
}

/* A part could end inside a character, so a string in parts is always in base64. */
static void
put(void *target, const struct walk_item *item)
{
	struct json_output *j = target;
	struct slice rest = item->value;

	j->item = item;
	j->part = 0;
	if (item->kind == WALK_STRUCTURE) {
		put_structure(j);
		return;
	}
	j->family = RDB_OTHER;
	j->is_binary = rest.len > PART_BYTES || !is_text(rest);
	do {
		const struct slice part =
		    slice_of(rest.ptr, rest.len < PART_BYTES ? rest.len : PART_BYTES);

		begin_line(j);
		put_string(&j->out, part, j->is_binary);
		slice_advance(&rest, part.len);
		end_line(j, rest.len > 0);
	} while (rest.len > 0);
	j->x->exported++;
}

static void
put_library(void *target, struct slice name, struct slice code)
{
	struct json_output *j = target;
	const bool is_binary = !is_text(code);

	PUT(&j->out, "{\"key\":");
	put_string(&j->out, name, false);
	PUT(&j->out, ",\"type\":\"library\"");
	put_name(&j->out, is_binary ? "value_base64" : "value");
	put_string(&j->out, code, is_binary);
	PUT(&j->out, "}\n");
	j->x->libraries++;
}

/* ---------------------------------------------------------------- the file */

static bool
is_own(struct slice head)
{
	const struct slice line = slice_take_until(&head, '\n');

	return slice_has_prefix(line, "{\"key") &&
	    memmem(line.ptr, line.len, ",\"type\":\"", 9) != NULL;
}

static void *
open_json(struct exporter *x)
{
	static const struct outfile_kind kind = {.noun = "export",
	    .description = "a JSON Lines file of ringctl export",
	    .is_text = true,
	    .is_own = is_own};
	struct json_output *j = allocated(calloc(1, sizeof(*j)));

	j->x = x;
	if (!x->o->dry_run)
		outfile_init(&j->file, &kind, x->path, x->o->force);
	x->regular_path = j->file.path;
	return j;
}

static void
close_json(void *target)
{
	struct json_output *j = target;

	if (!j->x->o->dry_run)
		outfile_finish(&j->file);
	buffer_fini(&j->out);
	buffer_fini(&j->deadlines);
	free(j);
}

const struct target_type json_target = {
    .open = open_json, .put = put, .put_library = put_library, .flush = flush, .close = close_json};
