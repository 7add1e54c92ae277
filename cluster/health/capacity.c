/* cluster/health/capacity.c: see capacity.h. */
#include "cluster/health/capacity.h"

#include <sys/param.h>

#include "cluster/arcs.h"

#define BYTES_MAX 0x1p62

/* Adds to HELD, by index, each node's part of RING_SPACE. */
static void
add_shares(const struct topology *t, uint64_t *held)
{
	struct arcs arcs = arcs_of(t, t);

	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n =
		    topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);

		for (unsigned i = 0; i < n; i++)
			held[holders[i]] += arcs.end - arcs.begin;
	}
}

/* Releases before 0.5.0 report neither problems nor writable_bytes. */
static uint64_t
writable_at(const struct node_facts *n)
{
	if (n->problems.ptr != NULL)
		return n->writable_bytes;
	return n->limit_maxbytes - MIN(n->bytes, n->limit_maxbytes);
}

bool
capacity_of(const struct facts *f, struct capacity *c)
{
	uint64_t held[TOPOLOGY_NODES_MAX + 1] = {0};
	double used = 0, least = BYTES_MAX;

	if (f->topology != NULL)
		add_shares(f->topology, held);
	else
		held[0] = RING_SPACE;
	for (unsigned i = 0; i <= f->count; i++) {
		const struct node_facts *n = &f->nodes[i];
		double writable;

		if (held[i] == 0 || n->limit_maxbytes == 0 || !facts_is_serving(f, i))
			continue;
		used += (double)(n->bytes - MIN(n->copy_bytes, n->bytes));
		writable = (double)writable_at(n) * (double)RING_SPACE / (double)held[i];
		if (writable < least) {
			least = writable;
			c->limited_by = i;
		}
	}
	c->used = (uint64_t)MIN(used, BYTES_MAX);
	c->writable = (uint64_t)least;
	return least < BYTES_MAX;
}
