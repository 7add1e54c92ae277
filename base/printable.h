/* base/printable.h: keys and other bytes as text that is safe on a terminal or a page.
 *
 * Ordinary text, in UTF-8 too, stays as it is. Text with a control character, an invisible character
 * or invalid UTF-8 is quoted as $'a\x1bb', which bash and zsh read back as the original bytes. */
#ifndef BASE_PRINTABLE_H
#define BASE_PRINTABLE_H

#include "base/slice.h"

/* The most bytes that LEN bytes become. */
#define PRINTABLE_MAX(len) (4 * (len) + sizeof("$''"))

/* Writes BYTES to OUT, which has room for PRINTABLE_MAX(bytes.len) bytes. Returns the text. */
struct slice printable_write(char *out, struct slice bytes);

/* The same for a key that `stats` has URI-encoded. A key with a space is quoted too. The slow log's
 * mark for the omitted middle of a long key becomes "...". An encoded name (base/key_name.h) is shown
 * as its key, such as "user:1 (db 3)". OUT has room for
 * PRINTABLE_KEY_MAX(encoded.len) bytes, of which the decoded key takes the last part. */
#define PRINTABLE_KEY_MAX(len) (PRINTABLE_MAX(len) + 3 * (len))
struct slice printable_key(char *out, struct slice encoded);

#endif
