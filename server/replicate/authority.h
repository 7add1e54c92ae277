/* server/replicate/authority.h: whose items count in a durable cluster.
 *
 * A primary has every confirmed write, so its state is final. It takes no item and no deletion from
 * any peer, and a replica takes them only from the primary. This replaces the source rule.
 *
 * A *leftover* is an unconfirmed write that a peer has and the primary lacks, after a failover or a
 * power cut. The primary gives its own item a higher version (edits/takeover.h), which overwrites the
 * leftover like any write. So the replica is never without the key.
 *
 * Only the session's worker calls these functions, and only if its placement is durable.
 */
#ifndef SERVER_REPLICATE_AUTHORITY_H
#define SERVER_REPLICATE_AUTHORITY_H

#include "server/replicate/apply_context.h"
#include "server/replicate/compare.h"

/* Whether the record of CTX, which came in FRAME, may be applied. If not, its write is refused. */
bool authority_admits(struct apply_context *ctx, const struct frame *frame);

/* Whether the sender is still the key's primary, and has yet to learn that this node is no holder any
 * more. The write does not need this node, so it must not fail. This one also applies to a cache. */
bool authority_has_dismissed(const struct apply_context *ctx);

/* The peer has listed KEY with the version THEIRS. This node has OURS, or 0 without an item. */
enum verdict authority_judge(struct replica_session *session, const struct store_key *key,
    uint64_t ours, uint64_t theirs, uint64_t *deleted);

/* Returns the version up to which a primary without an item of KEY deletes those of its replicas. */
uint64_t authority_deleted(const struct replicate_worker *w, const struct store_key *key);

#endif
