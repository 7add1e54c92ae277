/* server/resp/reply.h: appends replies to a connection's output, in its version of RESP.
 *
 * The worker that owns C calls all functions. If memory is out, C's output is broken and C closes.
 */
#ifndef SERVER_RESP_REPLY_H
#define SERVER_RESP_REPLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/exec/value.h"

/* A longer error message is cut. */
#define RESP_ERROR_MAX 1024u

#define RESP_SYNTAX_ERROR   "ERR syntax error"
#define RESP_WRONG_TYPE     "WRONGTYPE Operation against a key holding the wrong kind of value"
#define RESP_NOT_AN_INTEGER "ERR value is not an integer or out of range"

/* BYTES are RESP already. */
void resp_raw(struct conn *c, struct slice bytes);

void resp_ok(struct conn *c);

/* TEXT has no line end. */
void resp_simple(struct conn *c, const char *text);

/* FORMAT begins with the code, such as "ERR". Line ends in the message become spaces. */
void resp_error(struct conn *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void resp_syntax_error(struct conn *c);
void resp_memory_error(struct conn *c);

void resp_integer(struct conn *c, int64_t n);
void resp_bulk(struct conn *c, struct slice bytes);
void resp_bulk_string(struct conn *c, const char *text);
void resp_bulk_integer(struct conn *c, int64_t n);
void resp_null(struct conn *c);
void resp_null_array(struct conn *c);

/* Begins a bulk string. The caller appends LEN bytes and a line end with resp_raw. */
void resp_bulk_head(struct conn *c, size_t len);

/* These begin an aggregate, whose elements the caller appends. In RESP2 all are arrays. */
void resp_array(struct conn *c, size_t n);
void resp_map(struct conn *c, size_t pairs);
void resp_set(struct conn *c, size_t n);
void resp_push(struct conn *c, size_t n);

/* In RESP2, a double and plain text are bulk strings, and a boolean is an integer. */
void resp_double(struct conn *c, double x);
void resp_verbatim(struct conn *c, struct slice text);
void resp_bool(struct conn *c, bool b);

/* A value as a bulk string, for server/exec/value.h. */
extern const struct value_format resp_value_format;

/* An entry of a map. */
static inline void
resp_integer_field(struct conn *c, const char *name, int64_t n)
{
	resp_bulk_string(c, name);
	resp_integer(c, n);
}

#endif
