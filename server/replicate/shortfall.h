/* server/replicate/shortfall.h: whether a peer has items that this node should hold and cannot store.
 *
 * A resync ends even if items were refused, and what a primary lacks is deleted. So a refusal is
 * remembered until this node has begun and completed a round with that peer without another one.
 *
 * With --durable, a Redis profile, --memory-ceiling or strict readiness, a shortfall is *binding*.
 * A cache's default ceiling does not make it so. The node's acknowledgements then say that it is
 * unfit, so it confirms nothing of that peer. In a durable cluster, a refused write therefore does
 * not fail. It waits until the node has caught up, has given a waiver (waiver.h) or is voted out.
 *
 * server/membership/repair draws the other consequences. Any thread may call these functions.
 */
#ifndef SERVER_REPLICATE_SHORTFALL_H
#define SERVER_REPLICATE_SHORTFALL_H

#include "slab/structure.h"

struct replica_session;
struct replicate;
struct replicate_peer;

/* The peer of SESSION has sent KEY in vain. WHY is STRUCTURE_ENTRY_TOO_LARGE for a string above -I
 * too, and STRUCTURE_AGAIN if the item was not tried because it has failed before. */
void shortfall_note(
    struct replica_session *session, const struct store_key *key, enum structure_result why);

/* This node has refused a group with the key NAME, or a part of one. If the key has a hash tag and the
 * cluster is durable, each round with that peer is a mend (edits/mend.h) until nothing is lacking. */
void shortfall_note_torn(struct replica_session *session, struct slice name);
bool shortfall_is_torn(const struct replicate_peer *peer);

/* After a crash or a failover, a replica can differ from its primary by one edit, and writes to that
 * tree would wait for its whole copy. So in a durable cluster, a long copy in that resync makes this
 * node incomplete too. The first function takes each slice of NAME, whose copy has run since BEGAN. */
void shortfall_note_copy(struct replica_session *session, struct slice name, uint64_t began);
bool shortfall_has_long_copy(struct replicate *r, uint64_t node_id);

/* For the rounds that this node begins. */
void shortfall_round_begin(struct replicate_peer *peer);
void shortfall_round_complete(struct replicate_peer *peer);

enum shortfall { SHORTFALL_NONE, SHORTFALL_POOL, SHORTFALL_MEMORY, SHORTFALL_ITEM_SIZE };

/* Returns why this node lacks items of NODE_ID. A full pool that may evict any item lacks none.
 * With RECENT, only the refusals since the start of the last round count. Hold no lock of the store. */
enum shortfall shortfall_of(struct replicate *r, uint64_t node_id, bool recent);

/* Whether a shortfall would be binding, and whether this node has one with NODE_ID, or with the peer
 * of SESSION. Hold no lock of the store. */
bool shortfall_matters(const struct replicate *r);
bool shortfall_is_binding(struct replicate *r, uint64_t node_id);
bool shortfall_makes_unfit(const struct replica_session *session);

/* Whether that peer keeps a write waiting that this node has just refused, instead of failing it. */
bool shortfall_delays_writes(const struct replica_session *session);

/* Whether this node may still leave its keys to their replicas: it has just started, or has no
 * lease. Only for the worker of SESSION. */
bool shortfall_can_yield(const struct replica_session *session);

/* While a node is sidelined, it asks for no keys. No write depends on it then, so its refusals need
 * not fail the waits of its primaries. Call shortfall_note before asking. */
void shortfall_sideline(struct replicate *r, bool is_sidelined);
bool shortfall_is_sidelined(const struct replicate *r);

#endif
