/* proto/resp/write.h: the bytes of RESP replies. Each function writes at P and returns the end. */
#ifndef PROTO_RESP_WRITE_H
#define PROTO_RESP_WRITE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/number.h"
#include "base/slice.h"

#define RESP_OK SLICE_LITERAL("+OK\r\n")

/* The room that a length, an integer or a null needs. */
#define RESP_HEAD_MAX (NUMBER_U64_MAX_LEN + 4u)

/* A line such as "$3\r\n" or "*2\r\n". */
static inline char *
resp_write_head(char *p, char type, uint64_t n)
{
	*p = type;
	return number_format_line(p + 1, n);
}

static inline char *
resp_write_integer(char *p, int64_t n)
{
	if (n >= 0)
		return resp_write_head(p, ':', (uint64_t)n);
	*p = ':';
	return resp_write_head(p + 1, '-', -(uint64_t)n);
}

static inline char *
resp_write_raw(char *p, struct slice bytes)
{
	bytes_copy(p, bytes.ptr, bytes.len);
	return p + bytes.len;
}

/* Needs RESP_HEAD_MAX + bytes.len + 2 bytes. */
static inline char *
resp_write_bulk(char *p, struct slice bytes)
{
	p = resp_write_raw(resp_write_head(p, '$', bytes.len), bytes);
	return resp_write_raw(p, SLICE_LITERAL("\r\n"));
}

static inline char *
resp_write_null(char *p, bool resp3)
{
	return resp_write_raw(p, resp3 ? SLICE_LITERAL("_\r\n") : SLICE_LITERAL("$-1\r\n"));
}

/* Copies TEXT, which becomes part of a simple string or an error. Line ends become spaces. */
static inline char *
resp_write_text(char *p, struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		*p++ = (char)(text.ptr[i] == '\r' || text.ptr[i] == '\n' ? ' ' : text.ptr[i]);
	return p;
}

#endif
