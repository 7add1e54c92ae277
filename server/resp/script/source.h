/* server/resp/script/source.h: what the text of a script shows without Lua. Any thread. */
#ifndef SERVER_RESP_SCRIPT_SOURCE_H
#define SERVER_RESP_SCRIPT_SOURCE_H

#include <stdbool.h>

#include "base/slice.h"

#define SOURCE_MAX       ((size_t)1 << 20)
#define SOURCE_ERROR_MAX 200u
#define SHA_LEN          40u

/* Writes the SHA-1 of TEXT in hexadecimal, with a terminator. */
void source_sha(struct slice text, char sha[SHA_LEN + 1]);

struct shebang {
	size_t len; /* without the line end; 0: there is none */
	bool no_writes;
};

/* Parses a first line such as "#!lua flags=no-writes". False, with Redis' ERROR, if it is invalid. */
bool source_shebang(struct slice text, struct shebang *shebang, char error[SOURCE_ERROR_MAX]);

/* Takes the next token off TEXT, after any spaces and comments. It is empty at the end. */
struct slice source_take_token(struct slice *text);

/* Copies TEXT, which is Lua 5.1, so that LuaJIT reads it the same way, and returns the end. The copy is
 * not longer. Unknown escapes lose their backslash, and the numbers of the FFI become malformed. */
char *source_translate(char *to, struct slice text);

/* Whether TEXT evidently uses only the keys in KEYS. A script can deceive this on purpose, so the
 * answer may only choose how keys are locked. */
bool source_keeps_to_keys(struct slice text);

/* The same for the functions of a library, whose first parameter must be named keys or KEYS. */
bool source_library_keeps_to_keys(struct slice text);

/* What a script waits for in a pipeline. */
enum script_order {
	SCRIPT_UNORDERED, /* earlier scripts with one of its keys */
	SCRIPT_ORDERED,   /* all earlier scripts: it may add to a queue (RESP_ORDERED) */
	SCRIPT_ALONE,     /* and all later ones wait for it: it has a command without keys */
};

/* TEXT keeps to its keys. */
enum script_order source_order(struct slice text);

#endif
