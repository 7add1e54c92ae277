/* server/resp/acl/local_change.h: the commands of a client that change local_users.h. */
#ifndef SERVER_RESP_ACL_LOCAL_CHANGE_H
#define SERVER_RESP_ACL_LOCAL_CHANGE_H

#include "server/resp/acl/local_users.h"

struct conn;

/* Pauses C while the thread of the logins makes CHANGE with a copy of ARGUMENT, and then replies. If
 * the change succeeds and THEN is not NULL, THEN replies instead, and may begin a report. Only from an
 * executor, on a server with local_users. */
void local_change_begin(
    struct conn *c, enum local_change change, struct slice argument, void (*then)(struct conn *c));

#endif
