/* server/warm/reply.h: parses the first line of an old server's reply to mg, md, ms or mn.
 * See "Meta Commands" in memcached's protocol.txt. The function is pure. */
#ifndef SERVER_WARM_REPLY_H
#define SERVER_WARM_REPLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* The longest line, with its end. */
#define WARM_LINE_MAX 256u

enum warm_code {
	WARM_MORE,       /* the line is incomplete */
	WARM_INVALID,    /* no reply to these commands: the connection is unusable */
	WARM_VALUE,      /* VA: SIZE bytes and "\r\n" follow the line */
	WARM_DONE,       /* HD, or OK before memcached 1.6.10 */
	WARM_MISS,       /* EN */
	WARM_NOT_FOUND,  /* NF */
	WARM_NOT_STORED, /* NS */
	WARM_NOOP,       /* MN */
	WARM_ERROR,      /* SERVER_ERROR: only this request has failed */
};

struct warm_reply {
	size_t used;       /* bytes of the line, with its end */
	struct slice line; /* without its end; lies in the window */

	/* WARM_VALUE */
	uint32_t size, flags;
	int64_t ttl; /* seconds; -1 = never expires */
	bool usable; /* it is not expired, invalidated or autovivified */
};

enum warm_code warm_reply_parse(struct slice window, struct warm_reply *reply);

#endif
