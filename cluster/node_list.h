/* cluster/node_list.h: a list of nodes as people and templates write it, for --peers and ringctl.
 *
 * topology.h has the strict form, which nodes send each other. Here the nodes may also stand apart by blanks, tabs and
 * line ends; commas may follow each other, or stand at either end; blanks beside '=', ':', '/' and '*' mean nothing.
 */
#ifndef CLUSTER_NODE_LIST_H
#define CLUSTER_NODE_LIST_H

#include "cluster/topology.h"

/* Room for the sentence that tells what is wrong with a list. */
#define NODE_LIST_PROBLEM_MAX 400u

/* Makes *T of LIST, as topology_parse does. Any status but TOPOLOGY_OK leaves NULL in *T, and a sentence in PROBLEM
 * (NODE_LIST_PROBLEM_MAX bytes) that names the node which is wrong, where it is one. */
enum topology_status node_list_parse(
    struct topology **t, const struct topology_options *options, struct slice list, char *problem);

/* Returns LIST with PORT added to each node that has none; the caller frees it. A list in which
 * every node has a port is copied as it is. NULL if memory is out. */
char *node_list_add_ports(struct slice list, uint16_t port);

/* Checks the nodes of LIST, which may be a part of a list and may omit ports. If one is wrong,
 * returns false with PROBLEM as for node_list_parse(). */
bool node_list_check(struct slice list, char *problem);

#endif
