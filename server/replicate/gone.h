/* server/replicate/gone.h: a peer reports that an item of this node is deleted. */
#ifndef SERVER_REPLICATE_GONE_H
#define SERVER_REPLICATE_GONE_H

#include <stdbool.h>

struct frame;
struct replica_session;

/* Takes a GONE frame. False if it breaks the protocol. The session's worker. */
bool gone_receive(struct replica_session *session, const struct frame *frame);

#endif
