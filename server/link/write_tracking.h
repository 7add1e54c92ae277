/* server/link/write_tracking.h: through which links a client's connection has changed items of other nodes, so that a
 * `wait` of that client can ask these nodes how far the changes are copied (server/replicate/wait.h).
 *
 * An outgoing link has a bit while its connection lasts. When the other node answers a command that may have changed
 * something, the client's connection sets that bit in conn.links_written. As long as the link is up, the other node
 * knows what came over it. After the link has broken, nobody can tell how far those changes are copied: they are
 * *unconfirmed*, and a `wait` for them fails.
 *
 *	bit free --begin--> of a link that is up --end--> of a broken one --a new link finds no free bit--> free
 *	                    note: connections set it      connections keep it         taken back from all connections
 *
 * Links that find all other bits in use share the last one; when one of them breaks, all that was written through any
 * of them is unconfirmed.
 *
 * Every function here is for the thread of the worker that owns the connection, or that is the argument.
 */
#ifndef SERVER_LINK_WRITE_TRACKING_H
#define SERVER_LINK_WRITE_TRACKING_H

#include <stdbool.h>
#include <stdint.h>

struct conn;
struct link;
struct worker;

/* Which bits of a worker are in use; zeroed at first. */
struct write_tracking {
	uint32_t up;      /* bits of links that are up */
	uint32_t broken;  /* bits of links that have broken: connections may still have them */
	uint32_t sharing; /* how many links share the last bit */
};

/* Returns a bit of W for a link that has come up. */
uint32_t write_tracking_begin(struct worker *w);

/* The link with BIT has gone down. */
void write_tracking_end(struct worker *w, uint32_t bit);

/* The node at the other end of the link with BIT has executed a command of C that may have changed something. */
void write_tracking_note(struct conn *c, uint32_t bit);

/* The same for a link that has no bit any more. */
void write_tracking_lose(struct conn *c);

/* What C has written through the links with BITS is unconfirmed, and no wait asks for it again. */
void write_tracking_abandon(struct conn *c, uint32_t bits);

/* Whether each write over the outgoing link L has been noted: none still waits for its reply. */
bool write_tracking_knows_all(const struct link *l);

/* A `wait` of C is over. With CONFIRMED all that C has written is on all replicas, and C begins anew. Otherwise the
 * client has been told that it is not; changes that are unconfirmed by then count again in each `wait` until C writes
 * once more. */
void write_tracking_settle(struct conn *c, bool confirmed);

/* The connection that notes the writes of the transactions that this node hosts for the sidecar at L. */
struct conn *write_tracking_guest(struct link *l);

/* Whether C has unconfirmed changes. They are forgotten: C is the link of a sidecar, which the caller tells. */
bool write_tracking_take_loss(struct conn *c);

#endif
