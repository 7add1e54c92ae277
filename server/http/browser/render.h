/* server/http/browser/render.h: keys and replies as members of a JSON object. */
#ifndef SERVER_HTTP_BROWSER_RENDER_H
#define SERVER_HTTP_BROWSER_RENDER_H

#include "base/json.h"
#include "server/http/browser/excerpt.h"

/* Writes "key", which is URI-encoded and whole, and "key_text", which is for people and may be cut. */
void render_key(struct json *j, struct slice key);

/* Writes an integer REPLY, or null for any other. */
void render_integer(struct json *j, const char *name, struct excerpt_part reply);

/* Writes an object with the full "length" of a string, and its beginning as "text" if that is UTF-8,
 * or else as "base64". With "cut", the end is missing. */
void render_string(struct json *j, const char *name, struct excerpt_part string);

/* If BYTES are UTF-8 that was cut within its last character, returns them without that character. */
struct slice render_whole_characters(struct slice bytes);

#endif
