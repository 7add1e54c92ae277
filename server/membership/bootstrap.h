/* server/membership/bootstrap.h: what a node learns from its settings before it has a thread or workers: the
 * first topology, and which of the nodes it is itself.
 *
 * ERROR is room for SETTINGS_ERROR_MAX bytes. A function that returns false has written a sentence there.
 */
#ifndef SERVER_MEMBERSHIP_BOOTSTRAP_H
#define SERVER_MEMBERSHIP_BOOTSTRAP_H

#include <stdbool.h>

struct cluster;
struct listen;
struct settings;

/* Sets cl->topology to the nodes of --peers, with epoch 1, and cl->node_id to that of this node: the one that --node
 * names, or else the one with an address of this machine and a port of LISTEN (NULL: there are no sockets). */
bool bootstrap_topology(
    struct cluster *cl, const struct settings *settings, const struct listen *listen, char *error);

/* Checks --peers and --node without looking at this machine's addresses. */
bool bootstrap_check(const struct settings *settings, char *error);

#endif
