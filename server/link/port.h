/* server/link/port.h: opens the peer port, on which other nodes and operators connect to this node. */
#ifndef SERVER_LINK_PORT_H
#define SERVER_LINK_PORT_H

#include <stdbool.h>

#include "cluster/topology.h"
#include "net/resolve.h"

#define PORT_SOCKETS RESOLVE_ADDRESSES

/* Sockets that listen on the peer port, non-blocking and close-on-exec. */
struct port {
	unsigned count;
	int fds[PORT_SOCKETS];
	bool anywhere; /* they listen at all addresses of the machine */
};

/* Fills in P with sockets that listen on the peer port of the node SELF of T: at each address of its host that this
 * machine has. They listen at all addresses where the other nodes use one that cannot be known here:
 *
 * - the host has no address yet, or none of this machine's, as in a container;
 * - its name means the machine itself (127.0.1.1) here, but there are nodes on other machines, or it is
 *   the only node, which others can join only through this port.
 *
 * False with a sentence in ERROR (SETTINGS_ERROR_MAX bytes). Before the cluster's thread runs. */
bool port_open(struct port *p, const struct topology *t, unsigned self, char *error);

/* Harmless where P is empty. */
void port_close(struct port *p);

#endif
