/* proto/resp/parse.h: the requests of Redis clients, which are the same in RESP2 and RESP3.
 *
 *	*2\r\n$3\r\nGET\r\n$1\r\nk\r\n      an array of bulk strings; nothing nests
 *	GET "k"\r\n                         an inline command, with the quoting of redis-cli
 *
 * The format is that of "Redis serialization protocol specification". A command is parsed only
 * when it is whole, so the result is never PARSE_STREAM. All functions are pure.
 */
#ifndef PROTO_RESP_PARSE_H
#define PROTO_RESP_PARSE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"

#define RESP_ARGUMENTS_MAX (1u << 20)
#define RESP_INLINE_MAX    (64u << 10) /* bytes of an inline command */

/* Redis' limits for a client that has yet to authenticate. */
#define RESP_STRANGER_ARGUMENTS_MAX 10u
#define RESP_STRANGER_BULK_MAX      16384u

struct resp_limits {
	size_t command_max; /* bytes */
	bool stranger;      /* the client has yet to authenticate */
};

/* How far an incomplete array has been checked. All zero: not at all. */
struct resp_progress {
	uint32_t at;   /* the offset of the first argument that is not whole */
	uint32_t left; /* the number of arguments from there on */
};

/* Parses the first command of WINDOW, which is not empty. It sets op, used, and the parser's
 * part of cmd->resp, but not cmd->key. An unknown command and a wrong number of arguments give
 * OP_RESP_INVALID. Every PARSE_ERROR closes the connection.
 *
 * PROGRESS may be NULL. Otherwise the caller passes it again with each longer window of the same
 * command, so that a command that arrives in many pieces takes linear time. */
enum parse_result resp_parse(struct slice window, const struct resp_limits *limits,
    struct resp_progress *progress, struct command *cmd, struct parse_error *error);

/* Completes CMD like resp_parse, if the caller has written the array itself, and has set the bytes,
 * argc, kept and words of cmd->resp. */
void resp_identify(struct command *cmd);

/* Reads the arguments of a command. */
struct resp_reader {
	struct slice rest;
	char *text;
};

static inline bool
resp_is_inline(struct slice bytes)
{
	return bytes.ptr[0] != '*';
}

/* BYTES are a command that resp_parse has accepted. The arguments of an inline command are decoded
 * into TEXT, which has bytes.len bytes. For an array TEXT may be NULL. */
struct resp_reader resp_reader_of(struct slice bytes, char *text);

/* Returns the next argument. There must be one. */
struct slice resp_read(struct resp_reader *reader);

/* Reads the next N arguments into WORDS. */
void resp_read_all(struct resp_reader reader, struct slice *words, uint32_t n);

/* Finds the opcode and the first key in HEAD, the first bytes of an array. False if the command
 * has no key at a fixed place, or HEAD does not contain the key. */
bool resp_parse_head(struct slice head, unsigned *op, struct slice *key);

/* Parses the whole of S as Redis does: "+1", "01", "-0" and " 1" are not integers. */
bool resp_parse_integer(struct slice s, int64_t *out);

#endif
