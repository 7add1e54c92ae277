/* ringctl/key_text.h: keys and other bytes from a server as JSON strings; see base/printable.h. */
#ifndef RINGCTL_KEY_TEXT_H
#define RINGCTL_KEY_TEXT_H

#include <jansson.h>

#include "base/slice.h"

/* Returns BYTES as a new JSON string, quoted if necessary. Dies if memory runs out. */
json_t *printable_text(struct slice bytes);

/* The same for a key that `stats` has URI-encoded. Returns JSON null if ENCODED is NULL. */
json_t *key_text(const char *encoded);

/* Whether KEY has a byte that a text command cannot carry. Meta commands take such a key in base64,
 * but only up to KEY_BASE64_MAX bytes. */
#define KEY_BASE64_MAX 186u
bool key_needs_base64(struct slice key);

/* Returns KEY as a meta command takes it: KEY itself, or its base64 form and the flag b in TEXT. */
#define KEY_META_MAX 256u
struct slice key_for_meta(char text[KEY_META_MAX], struct slice key);

/* Whether key_for_meta accepts KEY, which has 1 to 250 bytes. */
static inline bool
key_fits_meta(struct slice key)
{
	return key.len <= KEY_BASE64_MAX || !key_needs_base64(key);
}

#endif
