/* server/replicate/handover.h: what replication knows about a planned handover of keys.
 *
 * Before voters move keys away from a live primary, the primary stops writing them and waits until
 * its heirs have every write (server/membership/epochs/release.h). Three rules that assume a failure do
 * not apply to such a change:
 *
 *	A wait fails if its key gets another primary. After a handover the writes are safe, so the
 *	wait continues.
 *
 *	A node that becomes ineligible doubts its items (server/membership/repair/inherit.h). After a
 *	handover it has no write that its heirs lack, so a sole replica keeps its trust.
 *
 *	An ineligible node doubts its items when a link to their primary breaks (lacks.h). The primary
 *	therefore announces the handover, and its heir keeps the items even if the primary crashes
 *	before the new topology arrives.
 *
 * The announcement is a PING with FRAME_HANDOVER. Its body is the digest of the next topology.
 */
#ifndef SERVER_REPLICATE_HANDOVER_H
#define SERVER_REPLICATE_HANDOVER_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;
struct frame;
struct replica_session;
struct topology;
struct worker;

/* The topology that a handover is for. The fields are atomic, and EPOCH is written last. */
struct handover {
	uint64_t epoch; /* 0 = there was none */
	uint64_t digest;
};

/* ---------------------------------------------------------------- the primary */

/* The heirs by NEXT have every write. For the cluster thread, before it calls the workers. */
void handover_complete(struct cluster *cl, const struct topology *next);

/* W has given up the keys that NEXT takes. Tells the peers if that was a handover. */
void handover_announce(struct worker *w, const struct topology *next);

/* Whether the change from FROM to TO was a handover by this node. */
bool handover_was_planned(
    const struct cluster *cl, const struct topology *from, const struct topology *to);

/* ---------------------------------------------------------------- the heir */

/* Takes the announcement in FRAME. False if it breaks the protocol. */
bool handover_receive(struct replica_session *session, const struct frame *frame);

/* The link of SESSION has broken. Returns whether the doubt can wait for the next topology, because
 * the peer has announced a handover. */
bool handover_excuses_break(struct replica_session *session);

/* T is the next topology. Raises the doubt that has waited, unless T is the topology that NODE_ID
 * announced and makes this node eligible. For the cluster thread. */
void handover_conclude(struct cluster *cl, uint64_t node_id, const struct topology *t);

#endif
