/* cluster/holders.h: the nodes that hold the keys of each place of the ring, as the comment in topology.h says. It belongs to
 * a topology, is made once and never changes: a write asks for the holders of its key once for each other node.
 */
#ifndef CLUSTER_HOLDERS_H
#define CLUSTER_HOLDERS_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct holders_table;

/* Makes the table of T, which has its nodes and its ring: some 150 ns and 2 bytes for each holder at each point of the ring.
 * False where memory is out. */
bool holders_table_new(struct holders_table **table, const struct topology *t);
void holders_table_free(struct holders_table **table);

/* Writes the holders of the keys at PLACE of the ring to HOLDERS, and returns how many. */
unsigned holders_table_find(
    const struct holders_table *table, size_t place, uint16_t holders[TOPOLOGY_HOLDERS_MAX]);

/* Returns how many of topology_copies are regular holders. The stand-ins follow them. */
unsigned topology_regular_copies(const struct topology *t, uint32_t point);

#endif
