/* server/replicate/edits/takeover.h: keeps groups whole after this node has taken over from a failed
 * primary (replicate_fence, replicate_set_successor), or has restarted from its journal.
 *
 * The failed node and other replicas may have unconfirmed groups that this node lacks. Taking them
 * key by key, while clients write, would leave parts of them. So this node's state is final.
 * In a durable cluster that holds for every key, at all times (../authority.h).
 */
#ifndef SERVER_REPLICATE_EDITS_TAKEOVER_H
#define SERVER_REPLICATE_EDITS_TAKEOVER_H

#include "server/replicate/state.h"

/* Messages of PEER are applied between these calls. The first returns the epoch before which they
 * must be ignored. */
uint64_t takeover_enter(struct replicate_peer *peer);
void takeover_leave(struct replicate_peer *peer);

/* The peer has KEY, or its deletion, with SEQNO. Returns true if this node's state counts all the
 * same. An item that is not newer then gets a new sequence number, so that it replaces the peer's. */
bool takeover_overrules(
    struct replica_session *session, const struct store_key *key, uint64_t seqno);

#endif
