/* cluster/topology_query.c: queries on a finished topology: its nodes, and the holders of a key.
 * See topology.h. Nothing here allocates memory or parses text. */
#include <assert.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/holders.h"
#include "cluster/pins.h"
#include "cluster/topology_impl.h"

static_assert(offsetof(struct topology, options) == 0, "see topology_options");

size_t
topology_count(const struct topology *t)
{
	return t->count;
}

const struct topology_node *
topology_node(const struct topology *t, unsigned index)
{
	ASSERT(index < t->count);
	return &t->nodes[index];
}

const struct topology_node *
topology_nodes(const struct topology *t)
{
	return t->nodes;
}

const struct ring *
topology_ring(const struct topology *t)
{
	return t->ring;
}

bool
topology_are_grouped(const struct topology *t, struct slice a, struct slice b)
{
	return ring_keys_are_grouped(topology_kind(t), a, b);
}

struct slice
topology_tag(const struct topology *t, unsigned db, struct slice key)
{
	const bool has_tags = db != 0 || (t->options.kind & RING_HASH_TAGS);

	return has_tags && !topology_groups(t, db) ? ring_hash_tag(key) : SLICE_LITERAL("");
}

size_t
topology_range_count(const struct topology *t)
{
	return ring_size(t->ring);
}

size_t
topology_range_of(const struct topology *t, uint32_t point)
{
	return ring_place(t->ring, point);
}

uint32_t
topology_range_last(const struct topology *t, size_t range)
{
	return ring_point(t->ring, range);
}

unsigned
topology_replaced(const struct topology *t)
{
	return t->replaced;
}

unsigned
topology_stand_ins(const struct topology *t)
{
	const unsigned most = t->replaced + pins_are_changing(t->options.pins);

	return most < TOPOLOGY_REPLACED_MAX ? most : TOPOLOGY_REPLACED_MAX;
}

unsigned
topology_pins_of(const struct topology *t, uint64_t id)
{
	struct slice pins = t->options.pins;
	unsigned count = 0;
	struct pin pin;

	while (pin_take(&pins, &pin))
		count += pin.node == id;
	return count;
}

unsigned
topology_awaited(const struct topology *t)
{
	return t->awaited;
}

unsigned
topology_members(const struct topology *t)
{
	unsigned members = 0;

	for (size_t i = 0; i < t->count; i++)
		members += !t->nodes[i].witness;
	return members;
}

unsigned
topology_zones(const struct topology *t)
{
	return t->zones;
}

bool
topology_is_plain(const struct topology *t)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->nodes[i].zone.len > 0 || t->nodes[i].replaced || t->nodes[i].witness)
			return false;
	return true;
}

struct slice
topology_node_name(const struct topology *t, unsigned index)
{
	ASSERT(index < t->count);
	return t->names[index];
}

uint64_t
topology_digest(const struct topology *t)
{
	return t->digest;
}

void
topology_cluster_id(const struct topology *t, unsigned char id[TOPOLOGY_CLUSTER_ID])
{
	memcpy(id, t->cluster_id, TOPOLOGY_CLUSTER_ID);
}

bool
topology_find_id(const struct topology *t, uint64_t id, unsigned *index)
{
	for (unsigned i = 0; i < t->count; i++)
		if (t->nodes[i].id == id) {
			*index = i;
			return true;
		}
	return false;
}

/* If none of the N HOLDERS is eligible, the next nodes of the ring hold the keys as well, up to the
 * first eligible one. Returns how many holders there are then. */
static unsigned
add_successors(const struct topology *t, uint32_t point, uint16_t *holders, unsigned n)
{
	size_t place = ring_place(t->ring, point);
	bool seen[TOPOLOGY_NODES_MAX] = {false};
	unsigned count = n;

	for (unsigned i = 0; i < n; i++) {
		if (t->nodes[holders[i]].eligible)
			return n;
		seen[holders[i]] = true;
	}
	for (size_t left = ring_size(t->ring); left > 0 && n < TOPOLOGY_HOLDERS_MAX; left--) {
		unsigned node = ring_next(t->ring, &place);

		if (t->nodes[node].eligible) {
			holders[count] = (uint16_t)node;
			return count + 1;
		}
		if (!seen[node] && count + 1 < TOPOLOGY_HOLDERS_MAX)
			holders[count++] = (uint16_t)node;
		seen[node] = true;
	}
	return n;
}

/* Takes the awaited nodes out of the N HOLDERS if their range can do without them. Returns how many
 * holders are left. A stand-in may still be copying, so it does not count. */
static unsigned
omit_awaited(const struct topology *t, uint16_t *holders, unsigned n)
{
	bool has_other = false;
	unsigned count = 0;

	for (unsigned i = 0; i < n && i <= t->options.replicas; i++)
		has_other |= t->nodes[holders[i]].eligible && !t->nodes[holders[i]].awaited;
	for (unsigned i = 0; i < n; i++)
		if (!has_other || !t->nodes[holders[i]].awaited)
			holders[count++] = holders[i];
	return count;
}

unsigned
topology_copies(const struct topology *t, uint32_t point, uint16_t holders[TOPOLOGY_HOLDERS_MAX])
{
	unsigned n = t->holders == NULL
	    ? (unsigned)ring_holders(t->ring, point, holders, t->options.replicas + 1)
	    : holders_table_find(t->holders, ring_place(t->ring, point), holders);

	if (unlikely(t->awaited > 0))
		n = omit_awaited(t, holders, n);
	return likely(n == 0 || t->nodes[holders[0]].eligible) || t->options.replicas == 0
	    ? n
	    : add_successors(t, point, holders, n);
}

unsigned
topology_regular_copies(const struct topology *t, uint32_t point)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned most = t->options.replicas + 1;
	const unsigned n = t->holders == NULL
	    ? (unsigned)ring_holders(t->ring, point, holders, most)
	    : holders_table_find(t->holders, ring_place(t->ring, point), holders);

	return omit_awaited(t, holders, n < most ? n : most);
}

static __attribute__((noinline)) unsigned
primary_first(const struct topology *t, uint32_t point, uint16_t *holders, unsigned want)
{
	uint16_t all[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_copies(t, point, all);
	unsigned first = 0, count = 1;

	ASSERT(want <= TOPOLOGY_HOLDERS_MAX);
	while (first < n && !t->nodes[all[first]].eligible)
		first++;
	if (first == n || want == 0)
		return 0;
	holders[0] = all[first];
	for (unsigned i = 0; i < n && count < want; i++)
		if (i != first)
			holders[count++] = all[i];
	return count;
}

void
topology_primaries(
    const struct topology *t, const uint32_t *points, unsigned n, uint16_t *primaries)
{
	if (t->holders == NULL)
		ring_owners(t->ring, points, n, primaries);
	for (unsigned i = 0; i < n; i++)
		if ((t->holders != NULL || unlikely(!t->nodes[primaries[i]].eligible)) &&
		    primary_first(t, points[i], &primaries[i], 1) == 0)
			primaries[i] = TOPOLOGY_NODES_MAX;
}

unsigned
topology_holders(const struct topology *t, uint32_t point, uint16_t *holders, unsigned want)
{
	if (t->holders == NULL && want > 0) {
		const unsigned usual = t->options.replicas + 1;
		const unsigned n =
		    (unsigned)ring_holders(t->ring, point, holders, want < usual ? want : usual);

		if (likely(t->nodes[holders[0]].eligible))
			return n;
	}
	return primary_first(t, point, holders, want);
}

/* ---------------------------------------------------------------- reporters */

/* Odd, so that it visits all slots, and large, so that it soon meets all nodes. */
#define SLOT_STRIDE 6257u

/* Whether NODE can have keys and no slot. Without replicas, a node that has failed over keeps its keys. */
static bool
may_lack_slot(const struct topology *t, const struct topology_node *node)
{
	if (node->witness)
		return false;
	if (!node->eligible)
		return t->options.replicas == 0 && !node->replaced;
	return !node->awaited && !topology_is_single(t) &&
	    ring_kind_base(t->options.kind) != RING_SLOTS;
}

void
topology_find_reporters(struct topology *t)
{
	bool lacks_slot[TOPOLOGY_NODES_MAX + 1] = {false};
	unsigned lacking = 0, deputy = TOPOLOGY_NODES_MAX;

	for (unsigned i = 0; i < t->count; i++) {
		lacks_slot[i] = may_lack_slot(t, &t->nodes[i]);
		lacking += lacks_slot[i];
	}
	for (unsigned i = 0; i < SLOT_COUNT && lacking > 0; i++) {
		const unsigned primary = topology_slot_primary(t, i * SLOT_STRIDE % SLOT_COUNT);

		if (deputy == TOPOLOGY_NODES_MAX && primary < t->count &&
		    !t->nodes[primary].awaited)
			deputy = primary;
		lacking -= lacks_slot[primary];
		lacks_slot[primary] = false;
	}
	for (unsigned i = 0; i < t->count; i++)
		t->reporters[i] = (uint16_t)(lacks_slot[i] && deputy < t->count ? deputy : i);
}

unsigned
topology_reporter(const struct topology *t, unsigned index)
{
	ASSERT(index < t->count);
	return t->reporters[index];
}
