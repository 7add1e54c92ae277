/* server/http/browser/value.c: /v1/key.
 *
 *	TYPE, PTTL, MEMORY USAGE  -->  the length  -->  batches of elements, until the page is full
 *
 * Commands limit a reply by elements, not by bytes. So unless the whole key is small, the first batch
 * has one element, and batches grow only as long as the page has room. The reply to TYPE also has the
 * size of the longest element (resp_exec_type), which limits a batch to BATCH_BYTES. */
#include <inttypes.h>
#include <sys/param.h>

#include "base/number.h"
#include "proto/resp/table.h"
#include "server/http/browser/browser.h"
#include "server/http/browser/dialogue.h"
#include "server/http/browser/render.h"

#define BATCH_MAX 8u /* elements of a large key */

/* A worker copies an element in one piece. If one may be larger, the key is read only on request. */
#define BATCH_BYTES (INT64_C(8) << 20)

/* What a cursor is. */
enum paging { BY_OFFSET, BY_RANK, BY_SCAN, BY_ID };

static const struct layout {
	const char *type, *command;
	unsigned length_op;
	enum paging paging;
	bool has_fields, has_scores;
} layouts[] = {
    {"string", "GETRANGE", OP_RESP_STRLEN, .paging = BY_OFFSET},
    {"hash", "HSCAN", OP_RESP_HLEN, .paging = BY_SCAN, .has_fields = true},
    {"set", "SSCAN", OP_RESP_SCARD, .paging = BY_SCAN},
    {"list", "LRANGE", OP_RESP_LLEN, .paging = BY_RANK},
    {"zset", "ZRANGE", OP_RESP_ZCARD, .paging = BY_RANK, .has_scores = true},
    {"stream", "XRANGE", OP_RESP_XLEN, .paging = BY_ID},
};

struct reading {
	struct dialogue dialogue; /* the first member */
	const struct layout *layout;
	int64_t memory, length; /* -1: the user may not know it */
	int64_t longest;        /* bytes of an element; 0 if all are small, -1 if unknown */
	uint64_t position;      /* the cursor; with BY_ID, the first half of an ID */
	uint64_t sequence;      /* with BY_ID, its second half */
	unsigned batch;         /* elements that the last command has asked for */
	bool is_first_page, is_at_end;
};

static struct reading *
reading_of(struct dialogue *d)
{
	return (void *)d;
}

/* ---------------------------------------------------------------- cursors */

static bool
parse_cursor(struct reading *r, struct slice text)
{
	switch (r->layout->paging) {
	case BY_SCAN:
		return number_parse_u64(text, &r->position);
	case BY_ID:
		return number_parse_u64(slice_take_until(&text, '-'), &r->position) &&
		    (text.len == 0 || number_parse_u64(text, &r->sequence));
	default:
		return number_parse_u64(text, &r->position) && r->position <= UINT32_MAX;
	}
}

static struct slice
format_number(char text[QUERY_CURSOR_MAX + 1], uint64_t number)
{
	(void)snprintf(text, QUERY_CURSOR_MAX + 1, "%" PRIu64, number);
	return slice_of_string(text);
}

static struct slice
format_cursor(char text[QUERY_CURSOR_MAX + 1], const struct reading *r)
{
	if (r->layout->paging != BY_ID)
		return format_number(text, r->position);
	(void)snprintf(
	    text, QUERY_CURSOR_MAX + 1, "%" PRIu64 "-%" PRIu64, r->position, r->sequence);
	return slice_of_string(text);
}

/* Moves the cursor to the first possible ID after ID. */
static void
pass_id(struct reading *r, struct slice id)
{
	(void)parse_cursor(r, id);
	if (r->sequence < UINT64_MAX) {
		r->sequence++;
	} else if (r->position < UINT64_MAX) {
		r->position++;
		r->sequence = 0;
	} else {
		r->is_at_end = true;
	}
}

/* ---------------------------------------------------------------- replies */

/* GETRANGE has asked for one byte more than a page, to learn whether the string goes on. */
static void
put_piece(struct reading *r, struct excerpt_part piece)
{
	struct json *j = &r->dialogue.json;

	r->is_at_end = piece.number <= (int64_t)EXCERPT_BYTES;
	if (!r->is_at_end)
		piece.text = render_whole_characters(piece.text);
	piece.number = (int64_t)piece.text.len;
	json_open(j, NULL, '{');
	json_put_number(j, "index", r->position);
	render_string(j, "value", piece);
	json_close(j, '}');
	r->position += piece.text.len;
}

static bool
is_at_field(struct slice replies)
{
	return excerpt_take(&replies).depth == EXCERPT_FIELD_DEPTH;
}

static void
put_entry(struct reading *r)
{
	struct slice *replies = &r->dialogue.replies, id;
	struct json *j = &r->dialogue.json;

	(void)excerpt_take(replies); /* the array of the ID and the fields */
	id = excerpt_take(replies).text;
	json_put_string(j, "id", id);
	json_put_number(j, "length", (uint64_t)excerpt_take(replies).number / 2);
	json_open(j, "fields", '[');
	while (is_at_field(*replies)) {
		json_open(j, NULL, '{');
		render_string(j, "field", excerpt_take(replies));
		render_string(j, "value", excerpt_take(replies));
		json_close(j, '}');
	}
	json_close(j, ']');
	pass_id(r, id);
}

static void
put_member(struct reading *r)
{
	struct slice *replies = &r->dialogue.replies;
	struct json *j = &r->dialogue.json;

	if (r->layout->paging == BY_RANK)
		json_put_number(j, "index", r->position++);
	if (r->layout->has_fields)
		render_string(j, "field", excerpt_take(replies));
	render_string(j, "value", excerpt_take(replies));
	if (r->layout->has_scores)
		json_put_string(j, "score", excerpt_take(replies).text);
}

/* Whether the length shows that no element follows. That spares the reader an empty last page. */
static bool
has_reached_length(const struct reading *r)
{
	if (r->layout->paging == BY_RANK)
		return (int64_t)r->position == r->length;
	return r->is_first_page && r->dialogue.rows == r->length;
}

/* ARRAY is the beginning of the reply. */
static void
put_batch(struct reading *r, struct excerpt_part array)
{
	struct dialogue *d = &r->dialogue;
	const struct layout *layout = r->layout;
	int64_t count;

	if (layout->paging == BY_SCAN) {
		(void)parse_cursor(r, excerpt_take(&d->replies).text);
		array = excerpt_take(&d->replies);
	}
	count = layout->has_fields || layout->has_scores ? array.number / 2 : array.number;
	for (int64_t i = 0; i < count; i++, d->rows++) {
		json_open(&d->json, NULL, '{');
		if (layout->paging == BY_ID)
			put_entry(r);
		else
			put_member(r);
		json_close(&d->json, '}');
	}
	if (layout->paging == BY_SCAN)
		r->is_at_end = r->position == 0;
	else if (count < r->batch || has_reached_length(r))
		r->is_at_end = true;
}

/* ---------------------------------------------------------------- steps, from the last to the first */

static void
end_page(struct reading *r)
{
	struct json *j = &r->dialogue.json;
	char text[QUERY_CURSOR_MAX + 1];

	json_close(j, ']');
	if (r->is_at_end)
		json_put_null(j, "cursor");
	else
		json_put_string(j, "cursor", format_cursor(text, r));
	dialogue_finish(&r->dialogue);
}

static dialogue_step on_batch;

static void
ask_batch(struct reading *r, unsigned batch)
{
	struct dialogue *d = &r->dialogue;
	char cursor[QUERY_CURSOR_MAX + 1], number[QUERY_CURSOR_MAX + 1];
	struct slice arguments[5] = {d->query.values[QUERY_KEY], format_cursor(cursor, r)};
	unsigned n = 2;

	ASSERT(batch > 0 && d->rows < DIALOGUE_PAGE_ROWS);
	r->batch = MIN(batch, DIALOGUE_PAGE_ROWS - d->rows);
	if (r->longest > BATCH_BYTES / r->batch)
		r->batch = (unsigned)MAX(BATCH_BYTES / r->longest, 1);
	if (r->layout->paging == BY_OFFSET) {
		arguments[n++] = format_number(number, r->position + EXCERPT_BYTES);
	} else if (r->layout->paging == BY_RANK) {
		arguments[n++] = format_number(number, r->position + r->batch - 1);
		if (r->layout->has_scores)
			arguments[n++] = SLICE_LITERAL("WITHSCORES");
	} else {
		if (r->layout->paging == BY_ID)
			arguments[n++] = SLICE_LITERAL("+");
		arguments[n++] = SLICE_LITERAL("COUNT");
		arguments[n++] = format_number(number, r->batch);
	}
	dialogue_ask(d, r->layout->command, arguments, n);
	dialogue_send(d, on_batch);
}

/* An error after some elements only ends the page. The next page asks for less, and shows the error
 * if it persists. */
static void
on_batch(struct dialogue *d)
{
	const struct excerpt_part reply = excerpt_take(&d->replies);
	struct reading *r = reading_of(d);

	if (reply.type == '-' && d->rows == 0) {
		dialogue_pass_error(d, reply.text);
		return;
	}
	if (reply.type == '$')
		put_piece(r, reply);
	else if (reply.type == '*')
		put_batch(r, reply);
	if (reply.type != '*' || r->is_at_end || dialogue_page_is_full(d))
		end_page(r);
	else
		ask_batch(r, MIN(2 * r->batch, BATCH_MAX));
}

static bool
withholds_elements(const struct reading *r)
{
	if (r->layout->paging == BY_OFFSET || slice_is(r->dialogue.query.values[QUERY_LARGE], "1"))
		return false;
	return r->longest > BATCH_BYTES;
}

static void
on_length(struct dialogue *d)
{
	const struct excerpt_part length = dialogue_take_tried(d);
	struct reading *r = reading_of(d);
	const bool is_small = r->memory >= 0 && r->memory <= (int64_t)DIALOGUE_PAGE_BYTES;

	r->length = length.type == ':' ? length.number : -1;
	/* With a primary before release 0.5.0, only the mean is known. */
	if (r->longest < 0 && r->length > 0)
		r->longest = r->memory / r->length;
	r->is_at_end = withholds_elements(r);
	render_integer(&d->json, "length", length);
	json_put_flag(&d->json, "withheld", r->is_at_end);
	json_open(&d->json, "elements", '[');
	if (r->is_at_end)
		end_page(r);
	else
		ask_batch(r, is_small ? DIALOGUE_PAGE_ROWS : 1);
}

static const struct layout *
layout_of(struct slice type)
{
	for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++)
		if (slice_is(type, layouts[i].type))
			return &layouts[i];
	return NULL;
}

static void
on_type(struct dialogue *d)
{
	const struct excerpt_part type = excerpt_take(&d->replies);
	const struct excerpt_part ttl = dialogue_take_tried(d);
	const struct excerpt_part memory = dialogue_take_tried(d);
	struct reading *r = reading_of(d);
	struct slice words = type.text;

	r->layout = layout_of(slice_take_until(&words, ' '));
	if (!number_parse_i64(words, &r->longest))
		r->longest = -1;
	if (type.type == '-') {
		dialogue_pass_error(d, type.text);
	} else if (r->layout == NULL || slice_is(ttl.text, "-2")) {
		dialogue_refuse(d, HTTP_NOTFOUND, "key not found");
	} else if (!parse_cursor(r, query_value_or(&d->query, QUERY_CURSOR, "0"))) {
		dialogue_refuse(d, HTTP_BADREQUEST,
		    "cursor must be that of the previous page, an index, or the ID of a stream entry");
	} else {
		r->is_first_page = r->position == 0 && r->sequence == 0;
		r->memory = memory.type == ':' ? memory.number : -1;
		render_key(&d->json, d->query.values[QUERY_KEY]);
		json_put_string(&d->json, "type", slice_of_string(r->layout->type));
		render_integer(&d->json, "ttl_ms", ttl);
		render_integer(&d->json, "bytes", memory);
		dialogue_try(d, r->layout->length_op, d->query.values[QUERY_KEY]);
		dialogue_send(d, on_length);
	}
}

static void
begin_reading(struct dialogue *d)
{
	const struct slice key = d->query.values[QUERY_KEY];
	const struct slice large = query_value_or(&d->query, QUERY_LARGE, "0");

	if (key.ptr == NULL) {
		dialogue_refuse(d, HTTP_BADREQUEST, "this route requires ?key=KEY, URI-encoded");
	} else if (!slice_is(large, "0") && !slice_is(large, "1")) {
		dialogue_refuse(d, HTTP_BADREQUEST, "large must be 0 or 1");
	} else {
		dialogue_ask(d, "TYPE", &key, 1);
		dialogue_try(d, OP_RESP_PTTL, key);
		dialogue_try(d, OP_RESP_MEMORY_USAGE, key);
		dialogue_send(d, on_type);
	}
}

void
browser_show(struct http_site *site, struct evhttp_request *request, const char *rest UNUSED)
{
	dialogue_begin(site, request,
	    1u << QUERY_DB | 1u << QUERY_CURSOR | 1u << QUERY_KEY | 1u << QUERY_LARGE,
	    sizeof(struct reading), begin_reading);
}
