/* server/resp/admin/inspect.h: what `stats clients` asks the Redis protocol. See struct protocol_ops. */
#ifndef SERVER_RESP_ADMIN_INSPECT_H
#define SERVER_RESP_ADMIN_INSPECT_H

#include "server/core/protocol.h"

size_t resp_inspect(
    const struct conn *c, struct slice window, request_key_visitor *visit, void *context);
struct client_names resp_names_of(const struct conn *c);
bool resp_may_list_clients(const struct user *user, unsigned permissions);

/* resp_inspect for a command in the database DB, without its connection. WINDOW is not empty. */
size_t resp_inspect_in(unsigned db, struct slice window, request_key_visitor *visit, void *context);

#endif
