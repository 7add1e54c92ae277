/* server/replicate/compare.h: one item at two nodes: what must be the same, and which
 * node has the newer one.
 *
 *	an item in a LIST frame:
 *	 0        8        16   17   18
 *	 +--------+--------+----+----+-----+
 *	 | seqno  | expiry |mark| nk | key |      little endian; NK is the length of the key
 *	 +--------+--------+----+----+-----+
 *
 * The two highest bits of MARK are the enum source_trust of the node that lists the item.
 * EXPIRY is in seconds of the wall clock of the node that began the round; so are those of both
 * digests. INITIATOR says below whether that is this node. All calls are the worker's thread's.
 */
#ifndef SERVER_REPLICATE_COMPARE_H
#define SERVER_REPLICATE_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/source.h"
#include "cluster/digest.h"
#include "slab/store.h"

struct replica_session;
struct replicate;
struct replicate_peer;
struct replicate_worker;

#define LISTED_HEAD 18u /* bytes of a listed item before its key */

/* Writes ITEM at TO, which has space for LISTED_HEAD bytes and the key. Returns the end. */
char *listed_write(char *to, const struct digest_item *item);

/* Takes the first item off REST; its key points into REST. False where there is none
 * that a node may send. */
bool listed_read(struct slice *rest, struct digest_item *item);

/* The bytes of the item that listed_write has written at FROM. */
static inline size_t
listed_size(const char *from)
{
	return LISTED_HEAD + (unsigned char)from[LISTED_HEAD - 1];
}

/* Puts into ITEM what must be the same at both nodes of an item that VIEW shows with its
 * stripe locked. Its expiry is by this node's wall clock. */
void compare_describe(const struct replicate *r, const struct store_key *key,
    const struct store_view *view, struct digest_item *item);

/* The seconds by which this node's wall clock is ahead of the round's; and the same taken off ITEM. */
int64_t compare_skew(const struct replica_session *session, bool initiator);
void compare_shift_expiry(struct digest_item *item, int64_t skew);

/* Adds to ITEM, which is at POINT and about to be listed for PEER, how far this node trusts it. NODE
 * is the peer's index in the placement of W, which may be any worker. */
void compare_add_trust(struct replicate_worker *w, const struct replicate_peer *peer, unsigned node,
    uint32_t point, struct digest_item *item);

/* Whether the node of SESSION is yet to list what it shares with this one, for the first time since that is so, and has not
 * lost its own items. */
bool compare_will_list(const struct replica_session *session);

/* An item that this node lacks is listed by each of the others that hold it, and one of them is to send it: of those that are
 * still to list theirs the last one on the ring, so the owner only where no copy lives. What the others list is left to that one.
 * They are asked for another round when it has ended, or its link has, and that round leaves nothing to others. */
enum verdict {
	VERDICT_NOTHING,   /* the peer's item is of no use here; the peer judges ours by our list */
	VERDICT_WANT,      /* this node needs the peer's item */
	VERDICT_LEAVE,     /* another node is to send this item */
	VERDICT_DELETED,   /* the peer's item was deleted */
	VERDICT_UNTRUSTED, /* it may have been: the peer must drop it */
};

/* Compares THEIRS, which the peer has listed, with what the store has under its key, which is KEY and
 * at POINT. With the last two verdicts *DELETED is the sequence number up to which items of the key are deleted. */
enum verdict compare_listed(struct replica_session *session, bool initiator,
    const struct store_key *key, uint32_t point, const struct digest_item *theirs,
    uint64_t *deleted);

#endif
