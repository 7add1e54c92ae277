/* proto/rest.h: requests and replies of the REST API, on their way between the HTTP thread and the
 * worker that executes them. That worker may be on another node. Numbers are little-endian.
 *
 *	request   [row 1][condition 1][key length 1][options 1][size 4][flags 4][exptime 4][version 8]
 *	          [key][value]
 *	reply     [status 4][size 4][flags 4][ttl 4][version 8][value or error message]
 *
 * A request parses into the flags of the equivalent meta command.
 */
#ifndef PROTO_REST_H
#define PROTO_REST_H

#include "proto/command.h"

#define REST_HEAD 24u

enum rest_condition { REST_ALWAYS, REST_IF_ABSENT, REST_IF_PRESENT };

struct rest_request {
	enum opcode op; /* OP_REST_... */
	enum rest_condition condition;
	uint64_t version; /* that the item must have; 0 = any */
	uint32_t size, flags;
	int32_t exptime;
	bool tagged;        /* text protocols can show the key only in base64 */
	bool reads_primary; /* no replica may answer */
	uint8_t key_len;
	char key[PROTO_KEY_MAX];
};

enum rest_status {
	REST_OK,
	REST_NOT_FOUND,
	REST_CHANGED, /* the item has another version */
	REST_NOT_STORED,
	REST_TOO_LARGE,
	REST_FAILED,       /* an error message follows */
	REST_PEER_TOO_OLD, /* the key's primary does not know this protocol; nothing was executed */
	REST_FORBIDDEN,    /* like REST_FAILED: a node has refused a sidecar's user */
};

#define REST_NO_TTL UINT32_MAX

struct rest_reply {
	uint32_t status; /* enum rest_status */
	uint32_t size;   /* bytes that follow */
	uint32_t flags, ttl;
	uint64_t version;
};

/* Writes REQUEST without its value at P, which has REST_HEAD + PROTO_KEY_MAX bytes. Returns the end. */
char *rest_write_request(char *p, const struct rest_request *request);

/* See proto/command.h. After an error, only too_large or close is set. */
enum parse_result rest_parse(struct slice window, const struct parse_limits *limits,
    struct command *command, struct parse_error *error);

/* Write and read the REST_HEAD bytes of a reply at P. The first returns their end. */
char *rest_write_reply(char *p, struct rest_reply reply);
struct rest_reply rest_read_reply(const char *p);

#endif
