/* server/http/browser/excerpt.c: see excerpt.h. A stored part is its struct, followed by its text. */
#include "server/http/browser/excerpt.h"

#include <sys/param.h>

#include "base/number.h"

static void
end_element(struct excerpt *x)
{
	while (x->depth > 0 && --x->remaining[x->depth - 1] == 0)
		x->depth--;
	if (x->depth == 0)
		x->replies++;
}

/* Stores PART without its text. False if it is left out. A field keeps its value. */
static bool
keep(struct excerpt *x, const struct excerpt_part *part)
{
	if (x->depth < EXCERPT_FIELD_DEPTH)
		x->drops_fields = false;
	else if (x->remaining[x->depth - 1] % 2 == 0)
		x->drops_fields = x->parts.len - x->array_begin >= EXCERPT_BYTES;
	if (!x->drops_fields)
		buffer_append(&x->parts, slice_of((const char *)part, sizeof(*part)));
	return !x->drops_fields;
}

static bool
parse_line(struct slice line, struct excerpt_part *part)
{
	if (line.len < 2)
		return false;
	part->type = line.ptr[0];
	part->text = slice_of(line.ptr + 1, line.len - 2);
	if (part->type == '+' || part->type == '-')
		return true;
	if (!number_parse_i64(part->text, &part->number))
		return false;
	if (part->type != '$' && part->type != '*')
		return part->type == ':';
	if (part->number < 0)
		part->type = '_';
	return true;
}

static bool
begin_element(struct excerpt *x, struct slice line)
{
	struct excerpt_part part = {.depth = x->depth};

	if (!parse_line(line, &part))
		return false;
	if (part.type == '$') {
		part.text.len = MIN((uint64_t)part.number, EXCERPT_BYTES);
		x->unread = (uint64_t)part.number + 2;
		x->wanted = keep(x, &part) ? part.text.len : 0;
		return true;
	}
	if (keep(x, &part))
		buffer_append(&x->parts, part.text);
	if (part.type != '*' || part.number == 0) {
		end_element(x);
		return true;
	}
	if (x->depth == EXCERPT_FIELD_DEPTH)
		return false;
	x->remaining[x->depth++] = part.number;
	x->array_begin = x->parts.len;
	return true;
}

/* Only an error can be longer than x->line. It loses its end. */
static bool
read_line(struct excerpt *x, struct slice *bytes)
{
	const size_t available = bytes->len;
	const struct slice piece = slice_take_until(bytes, '\n');
	const size_t len = MIN(x->line_len + piece.len, sizeof(x->line));

	memcpy(x->line + x->line_len, piece.ptr, len - x->line_len);
	if (piece.len == available) {
		x->line_len = len;
		return true;
	}
	x->line_len = 0;
	return begin_element(x, slice_of(x->line, len));
}

static void
read_string(struct excerpt *x, struct slice *bytes)
{
	const size_t taken = MIN(bytes->len, x->unread), kept = MIN(taken, x->wanted);

	ASSERT(x->wanted < x->unread);
	buffer_append(&x->parts, slice_of(bytes->ptr, kept));
	slice_advance(bytes, taken);
	x->wanted -= kept;
	x->unread -= taken;
	if (x->unread == 0)
		end_element(x);
}

bool
excerpt_feed(struct excerpt *x, struct slice bytes)
{
	while (bytes.len > 0) {
		if (x->unread > 0)
			read_string(x, &bytes);
		else if (!read_line(x, &bytes))
			return false;
	}
	return !x->parts.failed;
}

struct excerpt_part
excerpt_take(struct slice *parts)
{
	const struct excerpt_part none = {.type = '_', .text = SLICE_LITERAL("")};
	struct excerpt_part part;

	if (parts->len < sizeof(part))
		return none;
	memcpy(&part, parts->ptr, sizeof(part));
	if (parts->len - sizeof(part) < part.text.len)
		return none;
	part.text.ptr = parts->ptr + sizeof(part);
	slice_advance(parts, sizeof(part) + part.text.len);
	return part;
}
