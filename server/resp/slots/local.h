/* server/resp/slots/local.h: what a command without keys sees on the cluster port and the replica port.
 *
 * A Redis Cluster client sends such a command to every node that has slots, and adds up the replies.
 * So each key has one *reporter*: its primary, or another node if the primary has no slot
 * (topology_reporter). The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_SLOTS_LOCAL_H
#define SERVER_RESP_SLOTS_LOCAL_H

#include "server/forward/survey.h"
#include "server/resp/session.h"

struct push_stats;

/* The port whose subscribers and clients C sees. PORT_CLIENT: those of all ports. */
static inline enum port_role
local_port(const struct conn *c)
{
	return resp_is_cluster_client(c) ? (enum port_role)c->session->port : PORT_CLIENT;
}

/* Whether C is at a replica port with --placement=single. Every node's is then a replica of the one
 * primary, so it shows all keys and serves all reads. */
bool local_is_full_replica(const struct conn *c);

/* Whether C gets the keyspace notifications of all nodes. */
static inline bool
local_has_all_events(const struct conn *c)
{
	return !resp_is_cluster_client(c) || local_is_full_replica(c);
}

/* Returns survey.reporter for a command of C. A script has that of its client, on whichever node it
 * runs. */
uint64_t local_reporter(const struct conn *c);

/* Whether C, or the client of its program, is a Redis Cluster client of this node in a cluster. */
bool local_is_own_client(const struct conn *c);

/* What a command lists or counts. */
struct local_view {
	uint64_t reporter; /* see survey.reporter */
	bool had_keys;     /* this node was a primary when the command began */
};

/* Returns the view of a command of C that looks for the keys that match PATTERN. */
struct local_view local_view_of(const struct conn *c, struct slice pattern);

/* Whether C may still be told that VIEW has no more keys. If not, replies with CLUSTERDOWN. */
bool local_view_holds(struct conn *c, struct local_view view);

/* Limits the channels and patterns in STATS to those that C sees. */
void local_count_topics(const struct conn *c, struct push_stats *stats);

#endif
