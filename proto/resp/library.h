/* proto/resp/library.h: the first line of a library of functions, and the payload of FUNCTION DUMP.
 *
 *	#!lua name=mylib
 *
 *	([0xf5][code, as an RDB string])* [the tail of dump.h]
 *
 * The parsers accept any bytes. Their errors are Redis', without the code ERR.
 */
#ifndef PROTO_RESP_LIBRARY_H
#define PROTO_RESP_LIBRARY_H

#include "base/buffer.h"

#define LIBRARY_NAME_MAX  200u
#define LIBRARY_ERROR_MAX 256u
#define LIBRARY_CODE_MAX  ((size_t)1 << 20)

#define LIBRARY_BAD_NAME                                                                           \
	"Library names can only contain letters, numbers, or underscores(_) and must be at least " \
	"one character long"

struct library_head {
	size_t len; /* of the first line, without its end */
	char name[LIBRARY_NAME_MAX + 1];
};

/* Whether NAME suits a library or a function. */
bool library_name_is_valid(struct slice name);

/* Parses the first line of CODE. False, with ERROR, if it is invalid or CODE is too long. */
bool library_parse_head(
    struct slice code, struct library_head *head, char error[LIBRARY_ERROR_MAX]);

/* Append a library to PAYLOAD, and complete it. */
void library_dump(struct buffer *payload, struct slice code);
void library_dump_end(struct buffer *payload);

/* Removes the tail of *PAYLOAD. False if the checksum is wrong. */
bool library_restore_begin(struct slice *payload);

/* Takes a library off *PAYLOAD, which is not empty, and makes it the bytes of CODE. Returns NULL, or
 * the error. */
const char *library_restore(struct slice *payload, struct buffer *code);

#endif
