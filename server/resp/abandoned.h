/* server/resp/abandoned.h: drops the commands that Redis Cluster and Sentinel clients have given up.
 *
 * If a node hangs or is partitioned, such a client times out, closes its connection, and goes on at
 * the new primary. Its old command is still in a socket. The node would forward it when it returns,
 * and so undo the client's later writes.
 *
 *	after a hang      (half a lease or more) the kernel has the client's FIN, so the
 *	                  connection is closed unread
 *	without quorum    TCP keep-alive resets the connections of unreachable clients within seconds,
 *	                  so a later retransmission finds no socket
 *
 * Clients that still wait lose nothing, unless they have half-closed, which looks the same.
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_ABANDONED_H
#define SERVER_RESP_ABANDONED_H

#include <stdbool.h>

struct conn;
struct worker;

/* Call it at each tick, and when W's lease has ended or its topology changed, before any input is executed. */
void abandoned_look(struct worker *w);

/* C has just got its session. It may have been opened and given up during a hang. */
void abandoned_admit(struct conn *c);

#endif
