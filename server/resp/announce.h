/* server/resp/announce.h: the addresses and ids by which Redis Cluster and Sentinel clients know
 * the nodes.
 *
 * The topology has only a node's host and client port. Each node tells its peers its other ports
 * and its --announce, together with all that it has heard of third nodes. So a node that starts
 * also learns the address of a primary that is down.
 *
 * A standalone server counts as a cluster whose only node has the index 0.
 */
#ifndef SERVER_RESP_ANNOUNCE_H
#define SERVER_RESP_ANNOUNCE_H

#include <stdbool.h>
#include <stdint.h>

#include "server/settings/redis_ports.h"

struct announcements;
struct conn;
struct frame;
struct link;
struct server;
struct worker;

#define ANNOUNCED_ID_DIGITS 40u

/* What clients are told of one node. */
struct announced {
	char host[ANNOUNCE_HOST_MAX + 1]; /* an IPv6 address has no brackets */
	uint16_t ports[PORT_ROLES];       /* 0: that port is off, or has not been announced */
};

/* NULL if memory is out. */
struct announcements *announcements_new(void);
void announcements_free(struct announcements **announcements);

/* Returns the index of W's own node. The next two functions accept it even if it is
 * CLUSTER_NOT_LISTED. */
unsigned announced_self(const struct worker *w);

/* Fills in *OUT for the node with the index NODE in the topology of C's worker. It takes a lock.
 * Without --announce, a node in no topology has the host at which C's client has reached it. */
void announced_node(const struct conn *c, unsigned node, struct announced *out);

/* Writes the id of that node's port of ROLE. All nodes compute the same id, also after a restart. */
void announced_id(
    const struct worker *w, unsigned node, enum port_role role, char id[ANNOUNCED_ID_DIGITS + 1]);

/* Rises after each change of an announcement. Read it before the announcements. Any thread. */
uint64_t announced_version(const struct server *server);

/* For server/membership/hooks.c. */
void announce_link_up(struct link *l);
bool announce_on_frame(struct link *l, const struct frame *frame);

#endif
