/* server/membership/sidecar/attached.h: a node's end of the links from sidecars. Unless noted, the
 * worker that owns the link calls these functions. */
#ifndef SERVER_MEMBERSHIP_SIDECAR_ATTACHED_H
#define SERVER_MEMBERSHIP_SIDECAR_ATTACHED_H

#include "server/core/protocol.h"
#include "server/link/link.h"

struct stats_sink;

/* Cluster thread: whether the node admits a sidecar that has proved its secret on the socket FD. */
enum refusal attached_judge(const struct cluster *cl, int fd);

void attached_link_up(struct link *l);
void attached_link_closed(struct link *l);

/* Every 20 ms, and after a change of the topology. */
void attached_tick(struct worker *w);

/* Whether sidecars may follow the topology of W's node. */
bool attached_has_quorum(struct worker *w);

/* `stats sidecar`, on a node or a sidecar. */
void attached_tell_stats(struct conn *c, struct stats_sink *sink);

/* inspect.c: cluster_hooks.is_sidecar and inspect_sidecar. */
bool attached_is_sidecar(const struct conn *c);
uint64_t attached_inspect(
    const struct conn *c, struct slice frames, request_key_visitor *visit, void *context);

/* screen.c: link_hooks.from_sidecar. */
link_handler screen_frame;

#endif
