/* cluster/topology_layout.c: builds the ring and the table of holders of a topology. See layout.h. */
#include <stdlib.h>

#include "cluster/holders.h"
#include "cluster/layout.h"
#include "cluster/pins.h"
#include "cluster/topology_impl.h"

static enum topology_status
ring_error(enum ring_status status)
{
	switch (status) {
	case RING_OK:
		return TOPOLOGY_OK;
	case RING_BAD_WEIGHT:
		return TOPOLOGY_BAD_WEIGHT;
	case RING_BAD_NAME:
		return TOPOLOGY_BAD_NAME;
	case RING_DUPLICATE:
		return TOPOLOGY_DUPLICATE;
	case RING_NO_MEMORY:
		return TOPOLOGY_NO_MEMORY;
	default:
		return TOPOLOGY_BAD_RING;
	}
}

/* Returns the number of CUTS, which set each of the PINS apart. The first range of a ring also has
 * the points after its last vnode, so a pin from 0 on needs a cut at the very end. */
static size_t
find_cuts(struct slice pins, uint32_t cuts[2 * PIN_PIECES_MAX])
{
	bool starts_at_0 = false;
	size_t count = 0;
	struct pin pin;

	while (pin_take(&pins, &pin)) {
		starts_at_0 |= pin.first == 0;
		if (pin.first > 0)
			cuts[count++] = pin.first - 1;
		cuts[count++] = pin.last;
	}
	if (starts_at_0)
		cuts[count++] = UINT32_MAX;
	return count;
}

static enum topology_status
make_ring(const struct topology *t, struct ring **ring)
{
	uint32_t cuts[2 * PIN_PIECES_MAX];
	const struct ring_options options = {.kind = ring_kind_base(t->options.kind),
	    .points = t->options.points,
	    .cuts = cuts,
	    .cut_count = find_cuts(t->options.pins, cuts)};
	struct ring_node *nodes = calloc(t->count, sizeof(*nodes));
	enum topology_status status;

	if (nodes == NULL)
		return TOPOLOGY_NO_MEMORY;
	for (size_t i = 0; i < t->count; i++)
		nodes[i] = (struct ring_node){
		    .name = t->nodes[i].name,
		    .host = t->nodes[i].host,
		    .port = t->nodes[i].port,
		    .weight = t->nodes[i].weight,
		    .absent = t->nodes[i].witness,
		};
	status = ring_error(ring_new(ring, &options, nodes, t->count));
	free(nodes);
	return status;
}

/* Finds the holders of all keys, unless the ring knows them as fast: the owner and the next node. */
static enum topology_status
make_holders(const struct topology *t, struct holders_table **holders)
{
	if (t->zones == 1 && t->replaced == 0 && t->options.replicas <= 1 &&
	    t->options.pins.len == 0)
		return TOPOLOGY_OK;
	return holders_table_new(holders, t) ? TOPOLOGY_OK : TOPOLOGY_NO_MEMORY;
}

enum topology_status
topology_build_layout(void *topology, struct layout *layout)
{
	struct topology *t = topology;
	enum topology_status status = make_ring(t, &layout->ring);

	t->ring = layout->ring;
	return status == TOPOLOGY_OK ? make_holders(t, &layout->holders) : status;
}
