/* server/resp/reply.c: see reply.h. */
#include "server/resp/reply.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/resp/double.h"
#include "proto/resp/write.h"
#include "server/resp/session.h"
#include "server/resp/tally.h"

/* Long strings are appended in pieces, so that each block of the output comes from the pool. */
void
resp_raw(struct conn *c, struct slice bytes)
{
	while (bytes.len > 0 && !c->out.broken) {
		const size_t n = bytes.len < POOL_LARGEST ? bytes.len : POOL_LARGEST;

		outq_append(&c->out, &c->worker->source, bytes.ptr, n);
		slice_advance(&bytes, n);
	}
}

static void
append(struct conn *c, const char *begin, const char *end)
{
	resp_raw(c, slice_of(begin, (size_t)(end - begin)));
}

static void
head(struct conn *c, char type, uint64_t n)
{
	char *p = outq_reserve(&c->out, &c->worker->source, RESP_HEAD_MAX);

	if (likely(p != NULL))
		outq_commit(&c->out, resp_write_head(p, type, n));
}

static void
line(struct conn *c, struct slice type, struct slice text)
{
	resp_raw(c, type);
	resp_raw(c, text);
	resp_raw(c, SLICE_LITERAL("\r\n"));
}

void
resp_ok(struct conn *c)
{
	resp_raw(c, RESP_OK);
}

void
resp_simple(struct conn *c, const char *text)
{
	line(c, SLICE_LITERAL("+"), slice_of_string(text));
}

void
resp_error(struct conn *c, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	(void)resp_write_text(text, slice_of_string(text));
	if (!(c->dialect & RESP_DIALECT_QUIET)) /* otherwise it counts where it is passed on */
		resp_tally_error(c->worker, text);
	line(c, SLICE_LITERAL("-"), slice_of_string(text));
}

void
resp_syntax_error(struct conn *c)
{
	resp_error(c, RESP_SYNTAX_ERROR);
}

void
resp_memory_error(struct conn *c)
{
	resp_error(c, "OOM out of memory");
}

void
resp_integer(struct conn *c, int64_t n)
{
	char *p = outq_reserve(&c->out, &c->worker->source, RESP_HEAD_MAX);

	if (likely(p != NULL))
		outq_commit(&c->out, resp_write_integer(p, n));
}

void
resp_bulk(struct conn *c, struct slice bytes)
{
	if (likely((size_t)(c->out.end - c->out.at) >= RESP_HEAD_MAX + bytes.len + 2)) {
		outq_commit(&c->out, resp_write_bulk(c->out.at, bytes));
		return;
	}
	head(c, '$', bytes.len);
	line(c, SLICE_LITERAL(""), bytes);
}

void
resp_bulk_head(struct conn *c, size_t len)
{
	head(c, '$', len);
}

void
resp_bulk_string(struct conn *c, const char *text)
{
	resp_bulk(c, slice_of_string(text));
}

void
resp_bulk_integer(struct conn *c, int64_t n)
{
	char text[RESP_HEAD_MAX];
	const char *end = resp_write_integer(text, n);

	resp_bulk(c, slice_of(text + 1, (size_t)(end - text) - 3));
}

void
resp_null(struct conn *c)
{
	char text[RESP_HEAD_MAX];

	append(c, text, resp_write_null(text, resp_is_3(c)));
}

void
resp_null_array(struct conn *c)
{
	resp_raw(c, resp_is_3(c) ? SLICE_LITERAL("_\r\n") : SLICE_LITERAL("*-1\r\n"));
}

void
resp_array(struct conn *c, size_t n)
{
	head(c, '*', n);
}

void
resp_map(struct conn *c, size_t pairs)
{
	head(c, resp_is_3(c) ? '%' : '*', resp_is_3(c) ? pairs : 2 * pairs);
}

void
resp_set(struct conn *c, size_t n)
{
	head(c, resp_is_3(c) ? '~' : '*', n);
}

void
resp_push(struct conn *c, size_t n)
{
	head(c, resp_is_3(c) ? '>' : '*', n);
}

void
resp_double(struct conn *c, double x)
{
	char *p = outq_reserve(&c->out, &c->worker->source, RESP_HEAD_MAX + RESP_DOUBLE_MAX + 2);
	char text[RESP_DOUBLE_MAX];

	if (unlikely(p == NULL))
		return;
	if (resp_is_3(c)) {
		*p = ',';
		p = resp_format_double(p + 1, x);
	} else {
		const size_t len = (size_t)(resp_format_double(text, x) - text);

		p = resp_write_head(p, '$', len);
		memcpy(p, text, sizeof(text));
		p += len;
	}
	outq_commit(&c->out, resp_write_raw(p, SLICE_LITERAL("\r\n")));
}

void
resp_verbatim(struct conn *c, struct slice text)
{
	const struct slice format = resp_is_3(c) ? SLICE_LITERAL("txt:") : SLICE_LITERAL("");

	head(c, resp_is_3(c) ? '=' : '$', format.len + text.len);
	line(c, format, text);
}

void
resp_bool(struct conn *c, bool b)
{
	if (resp_is_3(c))
		resp_raw(c, b ? SLICE_LITERAL("#t\r\n") : SLICE_LITERAL("#f\r\n"));
	else
		resp_integer(c, b);
}

static char *
value_head_of(char *p, const void *context UNUSED, const struct store_view *view)
{
	return resp_write_head(p, '$', view->size);
}

const struct value_format resp_value_format = {
    .head = value_head_of, .head_max = RESP_HEAD_MAX, .tail = {"\r\n", 2}};
