/* cluster/topology_impl.h: the fields of a topology. topology.c fills them in, and topology_query.c
 * reads them. All other code uses topology.h. */
#ifndef CLUSTER_TOPOLOGY_IMPL_H
#define CLUSTER_TOPOLOGY_IMPL_H

#include "cluster/topology.h"

struct topology {
	struct topology_options options;
	size_t count;
	unsigned replaced, awaited; /* nodes with these marks */
	unsigned zones;
	struct topology_node *nodes;
	struct slice *names;
	const struct layout *layout; /* owns RING and HOLDERS, which requests read directly */
	const struct ring *ring;
	const struct holders_table *holders;    /* NULL = the holders are those of the ring */
	uint16_t reporters[TOPOLOGY_NODES_MAX]; /* see topology_reporter */
	uint64_t digest;
	unsigned char cluster_id[TOPOLOGY_CLUSTER_ID];
	char *labels; /* "host:port" of nodes without a name */
	size_t text_len;
	char text[TOPOLOGY_TEXT_MAX];
};

/* The layout_builder of a topology. */
struct layout;
enum topology_status topology_build_layout(void *topology, struct layout *layout);

/* Fills in t->reporters, when all other fields are complete. */
void topology_find_reporters(struct topology *t);

#endif
