/* cluster/holders.c: see holders.h.
 *
 * All nodes must find the same holders in the same order, so these depend on nothing but the list:
 *
 *	the next 1 + REPLICAS nodes on the ring, of different zones as long as there are others, replaced or not
 *	   a pin's node is the first of them, unless the pin is still arriving
 *	  -> for each of these that is replaced the next one that is not, of a zone without such a holder as long as there is one
 *	  -> for a pin that is not settled, the holder that its next step will need, unless that is replaced
 *
 * So no mark takes a key from a node that lives, and stand-ins come last: they own a key only where nobody else can.
 */
#include "cluster/holders.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/pins.h"

#define NONE UINT16_MAX

struct holders_table {
	unsigned width;   /* holders of a place at most */
	uint16_t nodes[]; /* WIDTH for each place of the ring; behind the last one comes NONE */
};

/* ---------------------------------------------------------------- choosing */

/* A node or a zone has a bit. */
struct set {
	uint64_t bits[TOPOLOGY_NODES_MAX / 64];
};

static bool
has(const struct set *set, unsigned i)
{
	return set->bits[i / 64] >> i % 64 & 1;
}

static void
put(struct set *set, unsigned i)
{
	set->bits[i / 64] |= UINT64_C(1) << i % 64;
}

struct choice {
	const struct topology *t;
	size_t place;  /* on the ring */
	bool stand_in; /* for nodes that are replaced: no such node is chosen */
	struct set chosen;
	struct set zones; /* those of the holders that count */
	unsigned zone_count;
	unsigned count;
	uint16_t *holders;
};

static void
take_zone(struct choice *c, unsigned node)
{
	unsigned zone = topology_node(c->t, node)->zone_index;

	c->zone_count += !has(&c->zones, zone);
	put(&c->zones, zone);
}

static void
choose(struct choice *c, unsigned node)
{
	ASSERT(c->count < TOPOLOGY_HOLDERS_MAX && !has(&c->chosen, node));
	c->holders[c->count++] = (uint16_t)node;
	put(&c->chosen, node);
	take_zone(c, node);
}

/* Chooses MISSING more nodes, or all that there are: the next ones on the ring in other zones, then the next ones in any. */
static void
choose_next(struct choice *c, unsigned missing)
{
	size_t place = c->place;
	unsigned left = topology_members(c->t) - c->count, spares = 0;
	uint16_t spare[TOPOLOGY_HOLDERS_MAX];
	struct set seen = c->chosen;

	while (
	    missing > 0 && left > 0 && (spares < missing || c->zone_count < topology_zones(c->t))) {
		unsigned node = ring_next(topology_ring(c->t), &place);

		if (has(&seen, node))
			continue;
		put(&seen, node);
		left--;
		if (c->stand_in && topology_node(c->t, node)->replaced)
			continue;
		if (!has(&c->zones, topology_node(c->t, node)->zone_index)) {
			choose(c, node);
			missing--;
		} else if (spares < missing) {
			spare[spares++] = (uint16_t)node;
		}
	}
	for (unsigned i = 0; i < spares && i < missing; i++)
		choose(c, spare[i]);
}

/* Has other nodes stand in for the holders so far that are replaced. */
static void
choose_stand_ins(struct choice *c)
{
	unsigned replaced = 0;

	c->stand_in = true;
	c->zones = (struct set){{0}};
	c->zone_count = 0;
	for (unsigned i = 0; i < c->count; i++) {
		if (topology_node(c->t, c->holders[i])->replaced)
			replaced++;
		else
			take_zone(c, c->holders[i]);
	}
	choose_next(c, replaced);
}

/* PIN may be NULL. */
static void
choose_regular(struct choice *c, const struct pin *pin)
{
	unsigned node;

	if (pin != NULL) {
		ASSERT(topology_find_id(c->t, pin->node, &node));
		choose(c, node);
	}
	choose_next(c, topology_options(c->t)->replicas + 1 - c->count);
}

/* The regular holders with and without PIN differ in one node at most. */
static void
choose_next_holder(struct choice *c, const struct pin *pin)
{
	uint16_t next[TOPOLOGY_HOLDERS_MAX];
	struct choice then = {.t = c->t, .place = c->place, .holders = next};

	choose_regular(&then, pin->state == PIN_ARRIVING ? pin : NULL);
	for (unsigned i = 0; i < then.count; i++)
		if (!has(&c->chosen, next[i]) && !topology_node(c->t, next[i])->replaced) {
			choose(c, next[i]);
			return;
		}
}

/* PIN is that of PLACE, or NULL. */
static void
choose_all(const struct topology *t, size_t place, const struct pin *pin,
    uint16_t holders[TOPOLOGY_HOLDERS_MAX])
{
	struct choice c = {.t = t, .place = place, .holders = holders};

	choose_regular(&c, pin != NULL && pin->state != PIN_ARRIVING ? pin : NULL);
	if (topology_replaced(t) > 0)
		choose_stand_ins(&c);
	if (pin != NULL && pin->state != PIN_SETTLED &&
	    topology_replaced(t) < TOPOLOGY_REPLACED_MAX)
		choose_next_holder(&c, pin);
	if (c.count < TOPOLOGY_HOLDERS_MAX)
		holders[c.count] = NONE;
}

/* ---------------------------------------------------------------- the table */

bool
holders_table_new(struct holders_table **table, const struct topology *t)
{
	size_t size = ring_size(topology_ring(t));
	unsigned width = 1 + topology_options(t)->replicas + topology_stand_ins(t);
	struct slice pins = topology_options(t)->pins;
	struct pin pin;
	bool has_pin = pin_take(&pins, &pin);
	struct holders_table *all;

	ASSERT(width <= TOPOLOGY_HOLDERS_MAX);
	all = malloc(sizeof(*all) + size * width * sizeof(all->nodes[0]));
	*table = all;
	if (all == NULL)
		return false;
	all->width = width;
	for (size_t place = 0; place < size; place++) {
		const uint32_t point = ring_point(topology_ring(t), place);
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];

		while (has_pin && pin.last < point)
			has_pin = pin_take(&pins, &pin);
		choose_all(t, place, has_pin && pin.first <= point ? &pin : NULL, holders);
		memcpy(all->nodes + place * width, holders, width * sizeof(holders[0]));
	}
	return true;
}

void
holders_table_free(struct holders_table **table)
{
	free(*table);
	*table = NULL;
}

unsigned
holders_table_find(
    const struct holders_table *table, size_t place, uint16_t holders[TOPOLOGY_HOLDERS_MAX])
{
	const uint16_t *nodes = table->nodes + place * table->width;
	unsigned n = 0;

	while (n < table->width && nodes[n] != NONE) {
		holders[n] = nodes[n];
		n++;
	}
	ASSERT(n > 0);
	return n;
}
