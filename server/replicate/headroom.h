/* server/replicate/headroom.h: replication between nodes of which only some are full.
 *
 * A full primary evicts an item when a replica has evicted its copy. A primary with free memory
 * keeps the item, which then lacks that replica until its next write. No value becomes stale by
 * that: writes carry the whole item, and deletes are replicated even if they miss.
 *
 * Only the thread of the worker calls these functions, and it holds no lock of the store.
 */
#ifndef SERVER_REPLICATE_HEADROOM_H
#define SERVER_REPLICATE_HEADROOM_H

#include <stdbool.h>
#include <stdint.h>

struct replica_session;
struct replicate;
struct replicate_worker;
struct store_key;

/* How much memory this node has free for the pool of a key. Each tick resets a worker's values to
 * HEADROOM_UNKNOWN. */
enum headroom { HEADROOM_UNKNOWN, HEADROOM_NONE, HEADROOM_SOME, HEADROOM_PLENTY };

enum headroom headroom_of(struct replicate_worker *w, const struct store_key *key);

/* This node keeps an item that the peer has evicted. See replicate_take_small_peer. */
void headroom_note_kept(struct replica_session *session, const struct store_key *key);

/* Whether an eviction can explain that this node has no copy with SEQNO. Any thread, any lock. */
bool headroom_may_have_evicted(const struct replicate *r, uint64_t seqno);

#endif
