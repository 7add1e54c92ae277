/* server/resp/sidecar/sidecar.h: what one node, the *home*, does for a sidecar's clients: flushes and
 * pub/sub. README.md has the design, and server/link/sidecar.h the frames.
 *
 * The worker that owns the connection or the link calls all functions.
 */
#ifndef SERVER_RESP_SIDECAR_SIDECAR_H
#define SERVER_RESP_SIDECAR_SIDECAR_H

#include "server/link/sidecar.h"
#include "server/push/message.h"
#include "server/resp/call.h"

struct agent;
struct buffer;
struct flush_request;

/* The most names in one change of subscriptions. */
#define FEED_NAMES_MAX 256u

/* ---------------------------------------------------------------- at a sidecar: delegate.c */

/* The link to W's home, or NULL if no node can be reached. */
struct link *delegate_home(struct worker *w);

/* On a sidecar, has the home execute CALL, and returns true. */
bool delegate_call(const struct resp_call *call);

/* cluster_hooks.flush of a sidecar. */
void delegate_flush(struct conn *c, struct reply_to to, const struct flush_request *request);

/* Sends a SIDECAR_SUBSCRIBE on L, and takes BODY. C's further output waits for the reply. If the node
 * does not confirm the change, C is disconnected. */
void delegate_subscriptions(struct conn *c, uint16_t op, struct link *l, struct buffer *body);

/* ---------------------------------------------------------------- at a sidecar: feed.c */

/* Gives C a feed, if it needs one. If that fails, replies and returns false. */
bool feed_open(struct conn *c);

/* C is about to change its subscriptions to N NAMES. Without names it ends its FEED_NAMES_MAX oldest
 * ones. This and feed_close do nothing if C has no feed. */
void feed_change(struct conn *c, uint16_t op, enum push_kind kind, bool subscribes,
    const struct slice *names, size_t n);
void feed_close(struct conn *c);

/* Takes SIDECAR_FEED and SIDECAR_FEED_END. */
link_handler feed_on_frame;

/* Disconnects the subscribers whose messages came over L. */
void feeds_link_down(struct link *l);

/* ---------------------------------------------------------------- at a node: agent.c */

/* Takes the messages from SIDECAR_PIECE to SIDECAR_FEED_END. */
link_handler agent_on_frame;

/* The connection of A has something to do. */
void agent_wake(struct agent *a);

/* Every 20 ms, and at the end of the link. */
void agents_tick(struct link *l);
void agents_link_closed(struct link *l);

#endif
