/* server/replicate/heat.h: hints about which keys were read, so that a replica keeps the copies
 * that its primary would keep.
 *
 * Reads raise the hit counters of the primary's items alone, so a replica would evict copies
 * without regard to their use. The primary therefore sends the keys whose counters its reads have
 * raised. Hints may be lost: they go out only while the link has little else to send.
 *
 * Every node has hints for every other node, and no client waits for them. So hints share a packet
 * with writes or a ping, and get their own only after 4 KiB or half a second.
 *
 * All calls are the worker's thread's.
 */
#ifndef SERVER_REPLICATE_HEAT_H
#define SERVER_REPLICATE_HEAT_H

#include <stdbool.h>

#include "cluster/frame.h"
#include "cluster/md5_lanes.h"
#include "slab/store.h"

struct replica_session;
struct replicate_worker;

/* Keys whose replicas are looked up together. */
struct heated {
	unsigned count;
	size_t used; /* of BYTES */
	struct slice keys[MD5_LANES];
	char bytes[MD5_LANES * STORE_KEY_MAX];
};

/* Takes the keys that W's thread has read since the last call from the store, and adds them to the
 * hints for their replicas. */
void heat_collect(struct replicate_worker *w);

/* Ages the hints of W. */
void heat_tick(struct replicate_worker *w);

/* Sends the hints for the peer if they are due, or drops them if the link has too much to send.
 * WITH_WRITES: the stream has just written a frame. SESSION is up. */
void heat_send(struct replica_session *session, bool with_writes);

/* Hints have come. False where they break the protocol. */
bool heat_receive(struct replica_session *session, const struct frame *frame);

#endif
