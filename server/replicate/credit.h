/* server/replicate/credit.h: a node with --flash receives a resync no faster than its disk writes.
 *
 *	sender                                       receiver with flash
 *	                            <-- grant --     when the link comes up
 *	sends items of a resync
 *	has less than a grant left  -- request -->
 *	stops if it has nothing     <-- grant --     once the write buffer has room
 *
 * Both are empty WANT frames with WANT_CREDIT, whose id has the granted bytes, or 0 in a request.
 * A link without a grant has no limit.
 *
 * The stream of writes never waits for credit, because deletes and waits would queue behind it.
 * Instead, its replay to a new process only deletes older versions, and the resync brings the values.
 * That process is unfit until then, so no wait counts it.
 *
 * Only the worker's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_CREDIT_H
#define SERVER_REPLICATE_CREDIT_H

#include "cluster/frame.h"

struct backlog_entry;
struct replica_session;

/* Of one link. */
struct credit {
	/* This node as the sender. */
	int64_t grant;     /* bytes of the last one; 0 = no limit */
	int64_t left;      /* a slice of the resync may overdraw it */
	uint64_t omit_end; /* a position in the backlog; see credit_omits_value */
	bool has_asked;

	/* This node as the receiver. */
	uint64_t grant_by; /* on the transport's clock; 0 = the peer has not asked */
};

/* The link of SESSION has come up. Call it before lacks_link_up. */
void credit_init(struct replica_session *session);

/* Sends the first grant if this node has flash. The version of the link must be known. */
void credit_offer(struct replica_session *session);

/* False if FRAME breaks the protocol. */
bool credit_receive(struct replica_session *session, const struct frame *frame);

/* Sends the request and the grant that are due. Each slice of a resync calls it. */
void credit_exchange(struct replica_session *session);

/* Whether the replay leaves the value of E, at which the stream stands, to the resync. */
bool credit_omits_value(const struct replica_session *session, const struct backlog_entry *e);

static inline bool
credit_is_left(const struct credit *c)
{
	return c->grant == 0 || c->left > 0;
}

#endif
