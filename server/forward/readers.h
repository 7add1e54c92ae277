/* server/forward/readers.h: who answers a read while the owner of its key is away: the next node that holds the key.
 *
 * A node is away where the link to it is down, or silent (link_answers). An owner that has just started refuses, and is as
 * good as away for that read, until the next try. A holder that has started a moment ago may lack the
 * item, or have an old one, and refuses. So the holders are asked in their order until one answers; where all refuse, the
 * first of them is asked for whatever it has. Only nodes whose links have frames of version 3 can be asked.
 *
 * A replica serves an item only if reader_trusts its primary. Otherwise the read waits for a
 * failover. Without automatic failover it misses: the functions that take a KEY that is not const
 * then hide it (store_key_hide), and the caller must look up that very KEY.
 *
 * Only the worker that is the argument, or that owns the argument, calls these functions.
 */
#ifndef SERVER_FORWARD_READERS_H
#define SERVER_FORWARD_READERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "server/core/conn.h"
#include "slab/store.h"

struct forward;

/* What reads may be answered from by a node that does not own the key. */
enum reader_right {
	READER_OWNS,   /* nothing: the read is refused */
	READER_COPIES, /* copies that can be believed (reader_has_copy) */
	READER_ALL,    /* whatever is here, but a miss in place of an item that may be stale */
	READER_CHOSEN, /* the same, and it cannot refuse: reader_again has chosen this node */
};

/* The right of the reads on V, an inner connection, until conn_inner_reset. It stands in V's field EXPECTS, because V expects
 * nothing of other nodes. */
static inline enum reader_right
reader_right_of(const struct conn *v)
{
	ASSERT(v->inner);
	return (enum reader_right)v->expects;
}

static inline void
reader_set_right(struct conn *v, enum reader_right right)
{
	ASSERT(v->inner);
	v->expects = right & 3;
}

/* The number of a node bears above these bits what it is to answer from: an enum reader_right. */
#define READER_SHIFT 16u

/* Returns who answers the read of KEY that C is about to ask for: a node, with its right, or ROUTE_LOCAL. OWNER is what
 * route() has said. It is also the answer where a write that C has sent before is still with the owner, which the read must not
 * overtake, and where nobody else can be asked. Once the owner has been down for the peer timeout, the latter are answered with
 * what is here: mostly that is a miss. */
int reader_of(struct conn *c, struct store_key *key, int owner);

/* Replaces NODES, the routes of N KEYS, by their readers. */
void readers_of(struct conn *c, struct store_key *keys, unsigned n, int *nodes);

/* The same for F, which is to be sent again. */
int reader_again(struct forward *f, struct store_key *key);

/* Whether this node has just given keys away, and has not taken the next topology yet. The reads of
 * those keys then wait, because a replica may lack the writes of either primary. After one lease,
 * this node counts as a silent primary. */
bool reader_is_handing_over(struct worker *w);

/* Whether this node may answer a read of KEY, which another node owns, with RIGHT. */
bool reader_may_answer(struct worker *w, struct store_key *key, enum reader_right right);

/* Whether this node's replicas of the keys of the node PRIMARY are recent enough to be served: it
 * has had all of that node's writes within the last two leases, or --minority allows stale reads.
 * Without automatic failover, it is also enough that PRIMARY has exited, or that --read-replicas
 * allows stale reads. */
bool reader_trusts(struct worker *w, unsigned primary);

/* Whether this node is a replica of KEY that has its range and trusts the primary. */
bool reader_has_copy(struct worker *w, const struct store_key *key);

#endif
