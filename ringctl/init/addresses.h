/* ringctl/init/addresses.h: the nodes that a Sentinel or cluster client asks first.
 *
 * The hosts are those of the topology. The nodes announce the same ones, and each node's certificate
 * lists its host, so an alias is not needed. The kind of S must have an address file. */
#ifndef RINGCTL_INIT_ADDRESSES_H
#define RINGCTL_INIT_ADDRESSES_H

#include "ringctl/init/setup.h"

/* Returns the port that such a client gets for NODE, or 0 if NODE is not in the list. */
uint16_t addresses_port(const struct cluster_setup *s, const struct setup_node *node);

/* Returns the contents of the address file, which a change of password leaves valid. */
json_t *addresses_json(const struct cluster_setup *s);

/* Returns HOST:PORT,HOST:PORT..., which the caller frees. */
char *addresses_text(const struct cluster_setup *s);

#endif
