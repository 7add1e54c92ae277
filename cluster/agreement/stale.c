/* cluster/agreement/stale.c: see stale.h. */
#include "cluster/agreement/stale.h"

#include <stdlib.h>

#include "base/assert.h"
#include "cluster/arcs.h"

struct stale_ownership {
	struct stale_ownership *before;
	struct topology *topology;
	uint64_t until; /* a sequence number: all of its time are below it */
	unsigned self;  /* this node's index in the topology; TOPOLOGY_NODES_MAX = it had none */
	bool unknown;   /* the node has missed a topology */
	struct map_set distrusted; /* primaries whose writes the node may have missed */
};

static struct stale_ownership *
make(struct topology *t, uint64_t until)
{
	struct stale_ownership *stale = calloc(1, sizeof(*stale));

	ASSERT(until > topology_epoch(t) && until <= TOPOLOGY_EPOCH_MAX);
	if (stale == NULL)
		return NULL;
	stale->topology = t;
	stale->until = until << TOPOLOGY_EPOCH_SHIFT;
	stale->self = TOPOLOGY_NODES_MAX;
	return stale;
}

struct stale_ownership *
stale_ownership_new(
    struct stale_ownership *before, struct topology *t, uint64_t node_id, uint64_t until)
{
	struct stale_ownership *stale = make(t, until);
	unsigned self;

	if (stale == NULL)
		return NULL;
	stale->before = before;
	if (topology_find_id(t, node_id, &self))
		stale->self = self;
	return stale;
}

void
stale_ownership_distrust(struct stale_ownership *stale, const struct map_set *primaries)
{
	stale->distrusted = *primaries;
}

struct stale_ownership *
stale_ownership_unknown(struct topology *t, uint64_t until)
{
	struct stale_ownership *stale = make(t, until);

	if (stale != NULL)
		stale->unknown = true;
	return stale;
}

void
stale_ownership_free(struct stale_ownership **chain)
{
	struct stale_ownership *stale;

	while ((stale = *chain) != NULL) {
		*chain = stale->before;
		topology_free(&stale->topology);
		free(stale);
	}
}

unsigned
stale_ownership_length(const struct stale_ownership *stale)
{
	unsigned n = 0;

	for (; stale != NULL; stale = stale->before)
		n++;
	return n;
}

/* Whether this node held the key of POINT in the topology of STALE, and got its writes. */
static bool
was_held(const struct stale_ownership *stale, uint32_t point)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_holders(stale->topology, point, holders, TOPOLOGY_HOLDERS_MAX);

	for (unsigned i = 0; i < n; i++)
		if (holders[i] == stale->self)
			return !map_set_has(&stale->distrusted, holders[0]);
	/* Without an eligible node there was no primary, and no key has changed. */
	return n == 0;
}

bool
stale_ownership_covers(const struct stale_ownership *stale, uint32_t point, uint64_t seqno)
{
	for (; stale != NULL; stale = stale->before)
		if (seqno < stale->until && (stale->unknown || !was_held(stale, point)))
			return true;
	return false;
}

bool
stale_ownership_affects(
    const struct stale_ownership *stale, const struct topology *t, uint64_t node_id)
{
	unsigned primary;

	for (; stale != NULL; stale = stale->before) {
		struct arcs arcs = arcs_of(stale->topology, t);

		while (arcs_next(&arcs))
			if ((stale->unknown || !was_held(stale, (uint32_t)arcs.begin)) &&
			    map_holds(t, (uint32_t)arcs.begin, node_id, &primary))
				return true;
	}
	return false;
}

/* Without an eligible node, every node keeps what it has. */
static bool
keeps_item(const struct topology *t, uint32_t point, uint64_t node_id)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);

	for (unsigned i = 0; i < n; i++)
		if (topology_node(t, holders[i])->id == node_id)
			return true;
	return n == 0;
}

bool
stale_ownership_keeps_all(const struct topology *from, const struct topology *to, uint64_t node_id)
{
	struct arcs arcs = arcs_of(from, to);

	while (arcs_next(&arcs))
		if (keeps_item(from, (uint32_t)arcs.begin, node_id) &&
		    !keeps_item(to, (uint32_t)arcs.begin, node_id))
			return false;
	return topology_regrouped(from, to) == 0;
}
