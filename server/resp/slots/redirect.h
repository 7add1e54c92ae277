/* server/resp/slots/redirect.h: sends the clients of the cluster port to the primary of their slot.
 *
 * Every node can serve every key, so MOVED only saves a hop and refreshes the client's map. If it
 * could do harm, the command *stays*: it is routed as on the client port. README.md has the rules.
 *
 * The worker that owns the connection calls all functions, and only for resp_is_cluster_client.
 */
#ifndef SERVER_RESP_SLOTS_REDIRECT_H
#define SERVER_RESP_SLOTS_REDIRECT_H

#include <stdbool.h>

#include "cluster/topology.h"
#include "server/link/cluster.h"
#include "server/resp/call.h"

/* Whether CALL, which is authorized, stays. If not, refuses it. Call it for each command. */
bool redirect_admit(const struct resp_call *call);

/* With session.moved: CALL has been admitted, or refused for any reason. It may end the pipeline. */
void redirect_pass(const struct resp_call *call);

/* The question of redirect_admit, without any effect on the client. */
bool redirect_would_admit(const struct resp_call *call);

/* How many of the first N KEYS stay, in a cluster. For plain commands: no key is long, and C has
 * neither session.multi nor session.moved. */
unsigned redirect_count_staying(struct conn *c, const struct store_key *keys, unsigned n);

/* Whether the primary of each of C's keys, unless it is long, is the primary of its slot. Routing
 * then shows that a command stays, and nobody has to compute the slot. */
static inline bool
redirect_follows_routes(const struct conn *c)
{
	const struct topology *t = c->worker->cluster->topology;

	return topology_is_single(t) ||
	    (ring_kind_base(topology_options(t)->kind) == RING_SLOTS &&
		!topology_groups(t, resp_db(c)));
}

/* The command of C that had to wait, if there was one, has been admitted again. */
static inline void
redirect_end_wait(struct conn *c)
{
	c->session->was_paused = false;
	c->worker->awaits.resumed = NULL;
}

#endif
