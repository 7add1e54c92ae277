/* cluster/layout.h: the ring and the table of holders of a topology, shared by all topologies of the
 * process that place keys in the same way.
 *
 * A node decodes the same topology many times: once for each link that offers it and for each vote
 * that carries it. Most new epochs only change which nodes are eligible, which leaves the layout
 * as it is. A build takes about 200 ns per point, so the process keeps its most recently used
 * layouts. A layout is immutable, and any thread may call these functions.
 */
#ifndef CLUSTER_LAYOUT_H
#define CLUSTER_LAYOUT_H

#include <stdint.h>

#include "base/slice.h"
#include "cluster/topology.h"

struct holders_table;

struct layout {
	struct ring *ring;
	struct holders_table *holders; /* NULL = the holders are those of the ring */
};

/* Fills LAYOUT, which is zeroed. After a failure, the caller of the builder frees what was made. */
typedef enum topology_status layout_builder(void *context, struct layout *layout);

/* Sets *OUT to the layout of T, which needs only its options and nodes. Calls BUILD if the process
 * has no such layout; other callers wait meanwhile. Any status but TOPOLOGY_OK leaves NULL. */
enum topology_status layout_hold(
    const struct layout **out, const struct topology *t, layout_builder *build, void *context);

/* Gives up a layout from layout_hold, or NULL, and leaves NULL. Never waits. */
void layout_release(const struct layout **layout);

/* Returns how many layouts this process has built. */
uint64_t layout_builds(void);

#endif
