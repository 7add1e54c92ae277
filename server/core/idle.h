/* server/core/idle.h: -o idle_timeout. A connection is idle while no bytes move in either direction
 * and the server is not the one that holds it up.
 */
#ifndef SERVER_CORE_IDLE_H
#define SERVER_CORE_IDLE_H

#include <stdbool.h>

struct conn;

/* Whether the client C has been idle for longer than the timeout. If there is a timeout, this also
 * advances c->last_active to the last output. C's worker calls it once a second. */
bool idle_check(struct conn *c);

#endif
