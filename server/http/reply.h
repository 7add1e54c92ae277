/* server/http/reply.h: how answers are sent. */
#ifndef SERVER_HTTP_REPLY_H
#define SERVER_HTTP_REPLY_H

#include <event2/buffer.h>
#include <event2/http.h>

#include "base/slice.h"

#define REPLY_TEXT  "text/plain; charset=utf-8"
#define REPLY_JSON  "application/json"
#define REPLY_BYTES "application/octet-stream"

/* What evhttp has no names for. */
#define REPLY_ACCEPTED     202
#define REPLY_UNAUTHORIZED 401
#define REPLY_FORBIDDEN    403
#define REPLY_CONFLICT     409
#define REPLY_PRECONDITION 412

/* Adds a header to the answer to REQUEST. The value may be any text: a line end in it ends it. */
void reply_header(struct evhttp_request *request, const char *name, const char *value);

/* Sends BODY, of TYPE, which is moved out of it; NULL: there is none. A HEAD request gets only
 * its length. */
void reply_body(
    struct evhttp_request *request, int status, const char *type, struct evbuffer *body);

/* Sends TEXT. */
void reply_text(struct evhttp_request *request, int status, const char *type, struct slice text);

/* Sends TEXT without a copy; an error where it is NULL, since the server was too busy to make it. */
struct shared_text;
void reply_shared(
    struct evhttp_request *request, int status, const char *type, struct shared_text *text);

/* Sends {"error": ...}, with a sentence in the manner of printf, which may have bytes of users in it. */
void reply_error(struct evhttp_request *request, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
