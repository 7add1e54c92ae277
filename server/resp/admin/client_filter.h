/* server/resp/admin/client_filter.h: which connections CLIENT LIST, KILL and UNBLOCK are about. The
 * worker that owns the connection calls the functions.
 *
 * Between nodes a filter is its three numbers, and then its four strings, counted.
 */
#ifndef SERVER_RESP_ADMIN_CLIENT_FILTER_H
#define SERVER_RESP_ADMIN_CLIENT_FILTER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/resp/call.h"

enum client_type { CLIENT_ANY, CLIENT_NORMAL, CLIENT_PUBSUB, CLIENT_REPLICATION };

/* A field that is zero or empty matches all. */
struct client_filter {
	uint64_t type;    /* enum client_type */
	uint64_t skipped; /* the id of a client that never matches */
	uint64_t min_age; /* seconds */
	struct slice ids; /* as buffer_append_u64 */
	struct slice address, local_address, user;
};

/* Reads the options of CALL, a CLIENT LIST or KILL, into F. Its ids are kept in IDS, which the caller
 * frees. False if the client has an error. */
bool client_filter_parse(const struct resp_call *call, struct client_filter *f, struct buffer *ids);

void client_filter_append(struct buffer *b, const struct client_filter *f);

/* Takes a filter off FROM, and points into it. False if it is malformed. */
bool client_filter_take(struct slice *from, struct client_filter *f);

#endif
