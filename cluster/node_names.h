/* cluster/node_names.h: lists some nodes of a topology in a message. */
#ifndef CLUSTER_NODE_NAMES_H
#define CLUSTER_NODE_NAMES_H

#include "cluster/topology.h"

/* Room for the longest name, and for about ten usual names. */
#define NODE_NAMES_MAX 192u

/* Writes the names of the nodes that are CHOSEN, by index, as "a,b". If they do not fit, the list
 * ends with ",...". Returns TEXT. */
const char *node_names(char text[NODE_NAMES_MAX], const struct topology *t, const bool *chosen);

#endif
