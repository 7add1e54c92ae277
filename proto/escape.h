/* proto/escape.h: keys in the lines of `watch` and `lru_crawler metadump`. They are escaped as in a URI (RFC
 * 3986, section 2.1), so that a key with any byte is one word. */
#ifndef PROTO_ESCAPE_H
#define PROTO_ESCAPE_H

#include "base/slice.h"

/* The most bytes that a key of LEN bytes becomes. */
#define ESCAPED_MAX(len) (3 * (len))

/* Writes KEY, escaped, at P, which has room for ESCAPED_MAX(key.len) bytes. Returns the end. */
char *escape_key(char *p, struct slice key);

/* Decodes TEXT to KEY, which has ROOM bytes. Returns the length, or 0 if the key does not fit or a
 * percent sign is not followed by two hexadecimal digits. */
size_t unescape_key(char *key, size_t room, struct slice text);

#endif
