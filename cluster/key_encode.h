/* cluster/key_encode.h: gives a client's key its name. base/key_name.h has the layout. Any thread. */
#ifndef CLUSTER_KEY_ENCODE_H
#define CLUSTER_KEY_ENCODE_H

#include "base/key_name.h"

/* key_encode for a key that is not plain. */
struct slice key_encode_any(char buffer[KEY_NAME_MAX], unsigned db, struct slice key);

/* Returns the name of KEY, which has at most KEY_BYTES_MAX bytes, in database DB. The name is KEY
 * itself or lies in BUFFER. */
static inline struct slice
key_encode(char buffer[KEY_NAME_MAX], unsigned db, struct slice key)
{
	return key_is_plain(db, key) ? key : key_encode_any(buffer, db, key);
}

/* Returns a hidden name in BUFFER that has POINT on every ring with several primaries. TEXT is shorter
 * than KEY_PLACED_TEXT_MAX, has no brace, and is followed by zeros in the name. */
#define KEY_PLACED_TEXT_MAX 128u
struct slice key_encode_placed(char buffer[KEY_NAME_MAX], struct slice text, uint32_t point);

#endif
