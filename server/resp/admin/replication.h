/* server/resp/admin/replication.h: a node's role and replicas, as ROLE and INFO report them on each port.
 * The worker that owns the connection calls all functions. */
#ifndef SERVER_RESP_ADMIN_REPLICATION_H
#define SERVER_RESP_ADMIN_REPLICATION_H

#include "base/buffer.h"

struct conn;

/* Appends the fields of INFO replication for C's port to TEXT. */
void resp_write_replication(struct buffer *text, const struct conn *c);

#endif
