/* server/forward/origin.h: the protocol and the user of a forwarded command.
 *
 * With FORWARD_FLAG_ORIGIN, they precede the command in a COMMAND or STREAM_BEGIN frame:
 *
 *	[protocol 1][permissions 1][length 1][user name][token 4][bank 1][dialect 1]
 *
 * The dialect (conn.dialect) is there only if it is not 0. The protocol then has its highest bit set.
 * The token sets the next bit. It is that of a repeated mg (server/replicate/wins.h), or in a Redis
 * command an order_token (order.h), which release 0.3.0 ignores. The dialect's bank is there only if it
 * is not 0, and sets the third bit.
 *
 * Protocols are numbered from 0 here. A client without a user usually needs no such bytes, because
 * the numbers 0 and 1 fit into the frame's lowest flag. Peers before FRAME_VERSION_ORIGIN know only
 * that flag.
 *
 * A peer has authorized the command, and the primary does not look the name up in its own users.
 * From a sidecar, only the name counts (server/link/sidecar.h).
 */
#ifndef SERVER_FORWARD_ORIGIN_H
#define SERVER_FORWARD_ORIGIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "auth/users.h"
#include "base/slice.h"
#include "server/core/conn.h"
#include "server/core/worker.h"

struct link;

enum { FORWARD_FLAG_PROTOCOL = 1, FORWARD_FLAG_ORIGIN = 128 };

#define ORIGIN_HEAD 3u
#define ORIGIN_MAX  (9u + USER_TEXT_MAX)

struct origin {
	enum protocol protocol;
	uint16_t dialect;
	uint32_t token;   /* 0 if there is none */
	struct user user; /* its name is empty if the client has no user, and lies in the frame */
};

/* The number of C's protocol between nodes. */
static inline unsigned
origin_protocol(const struct conn *c)
{
	return c->protocol - (unsigned)PROTOCOL_FIRST;
}

/* Writes the origin of C's commands to BYTES. Returns its length: 0 if the flag says it all. */
size_t origin_write(const struct conn *c, char bytes[ORIGIN_MAX]);

/* Adds room for a token to the LEN BYTES that origin_write has written for C. Returns the new length.
 * Only peers with FRAME_VERSION_REDIS understand the result. */
size_t origin_add_token(const struct conn *c, char bytes[ORIGIN_MAX], size_t len);

/* Fills that room. */
void origin_set_token(char *bytes, uint32_t token);

/* *BODY begins with LEN bytes of origin_write. Returns the frame's flags for L, and takes the bytes
 * off *BODY if the peer does not understand them. */
uint8_t origin_flags(const struct conn *c, const struct link *l, size_t len, struct slice *body);

/* The dialect in LEN BYTES of origin_write. The client may have changed its own since. */
uint16_t origin_dialect(const char *bytes, size_t len);

/* Whether the peer at L can execute the commands of C. */
bool origin_is_known(const struct conn *c, const struct link *l);

/* origin_read for a frame with FORWARD_FLAG_ORIGIN. */
bool origin_read_whole(struct slice *body, struct origin *origin);

/* Takes the origin off the front of *BODY. False if it is malformed. */
static inline bool
origin_read(uint8_t flags, struct slice *body, struct origin *origin)
{
	const unsigned char *p = (const unsigned char *)body->ptr;
	unsigned protocol = flags & FORWARD_FLAG_PROTOCOL;

	if (flags & FORWARD_FLAG_ORIGIN) {
		if (body->len < ORIGIN_HEAD || p[0] >= PROTOCOLS - PROTOCOL_FIRST || p[2] != 0)
			return origin_read_whole(body, origin);
		protocol = p[0];
		origin->user =
		    (struct user){.name.ptr = body->ptr + ORIGIN_HEAD, .groups = p[1] & USER_ALL};
		slice_advance(body, ORIGIN_HEAD);
	}
	origin->protocol = (enum protocol)(PROTOCOL_FIRST + protocol);
	origin->dialect = 0;
	origin->token = 0;
	origin->user.name.len = 0;
	return true;
}

#endif
