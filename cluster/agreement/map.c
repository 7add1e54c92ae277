/* cluster/agreement/map.c: see map.h. A map is made by decoding its own bytes, as a topology is made of its own text. */
#include "cluster/agreement/map.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "cluster/arcs.h"

struct map_head {
	uint64_t history;
	uint32_t voters, text;
	uint64_t job;
	uint32_t state, goal;
};

#define STATE_ONLY_PINS 0x100u

static_assert(sizeof(struct map_head) == MAP_HEAD, "layout");
static_assert(sizeof(struct map_voter) == 16, "layout");

/* ---------------------------------------------------------------- bytes */

/* Takes N numbers off the front of BYTES, which has them. */
static void
take_numbers(struct slice *bytes, uint64_t *to, size_t n)
{
	memcpy(to, bytes->ptr, n * sizeof(*to));
	slice_advance(bytes, n * sizeof(*to));
	for (size_t i = 0; i < n; i++)
		to[i] = le64toh(to[i]);
}

static char *
put_numbers(char *p, const uint64_t *from, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		uint64_t number = htole64(from[i]);

		memcpy(p + i * sizeof(number), &number, sizeof(number));
	}
	return p + n * sizeof(*from);
}

static bool
good_voters(const struct map *m)
{
	for (unsigned i = 0; i < m->voter_count; i++) {
		if (m->voters[i].node == 0 || m->voters[i].id == 0)
			return false;
		for (unsigned j = 0; j < i; j++)
			if (m->voters[j].node == m->voters[i].node ||
			    m->voters[j].id == m->voters[i].id)
				return false;
		if (m->voters[i].node == MAP_AUTHORITY && m->voter_count > 1)
			return false;
	}
	return true;
}

/* Reads the text of a topology. Each map has one form: what is the same map has the same digest. */
static enum topology_status
read_topology(struct topology **t, struct slice text)
{
	enum topology_status status = topology_decode(t, text);

	return status == TOPOLOGY_OK && !slice_equal(topology_encode(*t), text) ? TOPOLOGY_BAD_BYTES
										: status;
}

/* Reads the job of M, whose goal is TEXT. */
static enum topology_status
read_job(struct map *m, const struct map_head *head, struct slice text)
{
	m->job.id = le64toh(head->job);
	m->job.state = le32toh(head->state) & ~STATE_ONLY_PINS;
	m->job.only_pins = le32toh(head->state) & STATE_ONLY_PINS;
	if (m->job.only_pins && m->job.state != MAP_JOB_RUNS)
		return TOPOLOGY_BAD_BYTES;
	if (m->job.state >= MAP_JOB_STATES || m->job.id > TOPOLOGY_EPOCH_MAX ||
	    (m->job.id == 0) != (m->job.state == MAP_JOB_NONE) ||
	    (text.len > 0) != (m->job.state == MAP_JOB_RUNS) || text.len >= MAP_GOAL_MAX)
		return TOPOLOGY_BAD_BYTES;
	return text.len == 0 ? TOPOLOGY_OK : read_topology(&m->job.goal, text);
}

/* Reads BYTES into M. */
static enum topology_status
read_map(struct map *m, struct slice bytes)
{
	struct map_head head;
	enum topology_status status;
	size_t nodes;

	if (bytes.len < sizeof(head))
		return TOPOLOGY_BAD_BYTES;
	memcpy(&head, bytes.ptr, sizeof(head));
	slice_advance(&bytes, sizeof(head));
	m->history = le64toh(head.history);
	m->voter_count = le32toh(head.voters);
	head.text = le32toh(head.text);
	if (m->voter_count > MAP_VOTERS_MAX || head.text >= TOPOLOGY_TEXT_MAX ||
	    bytes.len < m->voter_count * sizeof(struct map_voter) + head.text)
		return TOPOLOGY_BAD_BYTES;
	take_numbers(&bytes, &m->voters[0].node, 2 * (size_t)m->voter_count);
	status = read_topology(&m->topology, slice_of(bytes.ptr, head.text));
	if (status != TOPOLOGY_OK)
		return status;
	slice_advance(&bytes, head.text);
	nodes = topology_count(m->topology);
	if (bytes.len != nodes * sizeof(m->incarnations[0]) + le32toh(head.goal) || !good_voters(m))
		return TOPOLOGY_BAD_BYTES;
	take_numbers(&bytes, m->incarnations, nodes);
	return read_job(m, &head, bytes);
}

enum topology_status
map_decode(struct map **out, struct slice bytes)
{
	struct map *m = calloc(1, sizeof(*m));
	char *copy = malloc(bytes.len + 1);
	enum topology_status status = TOPOLOGY_NO_MEMORY;

	*out = m;
	if (m != NULL && copy != NULL) {
		memcpy(copy, bytes.ptr, bytes.len);
		m->bytes = slice_of(copy, bytes.len);
		m->digest = XXH3_64bits(copy, bytes.len);
		copy = NULL;
		status = read_map(m, m->bytes);
	}
	free(copy);
	if (status != TOPOLOGY_OK)
		map_free(out);
	return status;
}

enum topology_status
map_new(struct map **m, const struct topology *t, const struct map *form)
{
	struct slice text = topology_encode(t);
	struct slice goal =
	    form->job.goal != NULL ? topology_encode(form->job.goal) : SLICE_LITERAL("");
	struct map_head head = {.history = htole64(form->history),
	    .voters = htole32(form->voter_count),
	    .text = htole32((uint32_t)text.len),
	    .job = htole64(form->job.id),
	    .state = htole32(form->job.state | (form->job.only_pins ? STATE_ONLY_PINS : 0)),
	    .goal = htole32((uint32_t)goal.len)};
	char *bytes, *p;
	enum topology_status status;

	ASSERT(form->voter_count <= MAP_VOTERS_MAX);
	*m = NULL;
	if (goal.len >= MAP_GOAL_MAX)
		return TOPOLOGY_MANY_NODES;
	if ((p = bytes = malloc(MAP_BYTES_MAX)) == NULL)
		return TOPOLOGY_NO_MEMORY;
	memcpy(p, &head, sizeof(head));
	p = put_numbers(p + sizeof(head), &form->voters[0].node, 2 * (size_t)form->voter_count);
	memcpy(p, text.ptr, text.len);
	p = put_numbers(p + text.len, form->incarnations, topology_count(t));
	memcpy(p, goal.ptr, goal.len);
	p += goal.len;
	status = map_decode(m, slice_of(bytes, (size_t)(p - bytes)));
	free(bytes);
	return status;
}

void
map_free(struct map **out)
{
	struct map *m = *out;

	*out = NULL;
	if (m == NULL)
		return;
	topology_free(&m->topology);
	topology_free(&m->job.goal);
	free((char *)(uintptr_t)m->bytes.ptr);
	free(m);
}

/* ---------------------------------------------------------------- who votes, who answers */

static bool
same_nodes(const struct topology *a, const struct topology *b)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(a); i++)
		if (!topology_find_id(b, topology_node(a, i)->id, &index))
			return false;
	return topology_count(a) == topology_count(b);
}

bool
map_same_voters(const struct map *a, const struct map *b)
{
	unsigned same = 0;

	for (unsigned i = 0; i < a->voter_count; i++)
		for (unsigned j = 0; j < b->voter_count; j++)
			same += a->voters[i].id == b->voters[j].id;
	return same == a->voter_count && same == b->voter_count &&
	    (map_authority(a) == 0 || same_nodes(a->topology, b->topology));
}

struct map_roles
map_roles_of(const struct topology *t, uint32_t point)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_copies(t, point, holders), i = 0;
	const struct topology_node *nodes = topology_nodes(t);
	struct map_roles roles = {MAP_NOBODY, MAP_NOBODY};

	while (i < n && !nodes[holders[i]].eligible)
		i++;
	if (i < n)
		roles.owner = holders[i++];
	while (i < n && !nodes[holders[i]].eligible)
		i++;
	if (i < n)
		roles.copy = holders[i];
	return roles;
}

bool
map_holds(const struct topology *t, uint32_t point, uint64_t id, unsigned *primary)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_copies(t, point, holders);
	bool found = false;

	*primary = map_roles_of(t, point).owner;
	for (unsigned i = 0; i < n; i++)
		found |= topology_node(t, holders[i])->id == id;
	return found;
}

struct map_roles
map_roles(const struct map *m, uint32_t point)
{
	return map_roles_of(m->topology, point);
}

/* Returns the index in TO of the process that the node INDEX is in FROM. */
static unsigned
find_same(const struct map *from, unsigned index, const struct map *to)
{
	unsigned there;

	if (!topology_find_id(to->topology, topology_node(from->topology, index)->id, &there) ||
	    to->incarnations[there] != from->incarnations[index])
		return MAP_NOBODY;
	return there;
}

/* Whether the owner, or the first copy, loses its role, if it is this node by the map of AFTER. */
static bool
takes_owner(struct map_roles after, unsigned owner)
{
	return after.owner == MAP_NOBODY || after.owner != owner;
}

static bool
takes_copy(struct map_roles after, unsigned copy)
{
	return RULE(FENCE_COPY) &&
	    (copy == MAP_NOBODY || (after.owner != copy && after.copy != copy));
}

/* Whether the role of BEFORE, which is the node THERE by the next map, is that of AFTER. */
static bool
is_same(uint16_t before, unsigned there, uint16_t after)
{
	return before == MAP_NOBODY ? after == MAP_NOBODY : there != MAP_NOBODY && there == after;
}

bool
map_moves(const struct map *from, const struct map *to, uint32_t point)
{
	struct map_roles before = map_roles(from, point), after = map_roles(to, point);
	unsigned owner =
	    before.owner == MAP_NOBODY ? MAP_NOBODY : find_same(from, before.owner, to);
	unsigned copy = before.copy == MAP_NOBODY ? MAP_NOBODY : find_same(from, before.copy, to);

	if (topology_is_switch(from->topology, to->topology))
		return true;
	return !is_same(before.owner, owner, after.owner) ||
	    !is_same(before.copy, copy, after.copy);
}

void
map_losers(const struct map *from, const struct map *to, struct map_set *losers)
{
	struct arcs arcs = arcs_of(from->topology, to->topology);
	uint16_t there[TOPOLOGY_NODES_MAX];

	*losers = (struct map_set){{0}};
	for (unsigned i = 0; i < topology_count(from->topology); i++)
		there[i] = (uint16_t)find_same(from, i, to);
	while (arcs_next(&arcs)) {
		uint32_t point = (uint32_t)arcs.begin;
		struct map_roles before = map_roles(from, point), after = map_roles(to, point);

		if (before.owner != MAP_NOBODY && takes_owner(after, there[before.owner]))
			map_set_add(losers, before.owner);
		if (before.copy != MAP_NOBODY && takes_copy(after, there[before.copy]))
			map_set_add(losers, before.copy);
	}
}

void
map_owners(const struct map *from, const struct map *to, const struct map_set *copies,
    struct map_set *owners)
{
	struct arcs arcs = arcs_of(from->topology, to->topology);

	while (arcs_next(&arcs)) {
		uint32_t point = (uint32_t)arcs.begin;
		struct map_roles before = map_roles(from, point);

		if (before.copy != MAP_NOBODY && map_set_has(copies, before.copy) &&
		    takes_copy(map_roles(to, point), find_same(from, before.copy, to)))
			map_set_add(owners, before.owner);
	}
}

void
map_heirs(const struct map *from, const struct map *to, unsigned index, struct map_set *heirs)
{
	struct arcs arcs = arcs_of(from->topology, to->topology);

	ASSERT(index < topology_count(from->topology));
	*heirs = (struct map_set){{0}};
	while (arcs_next(&arcs)) {
		uint32_t point = (uint32_t)arcs.begin;
		struct map_roles after = map_roles(to, point);

		if (map_roles(from, point).owner != index || !map_moves(from, to, point))
			continue;
		if (after.owner != MAP_NOBODY)
			map_set_add(heirs, after.owner);
		if (after.copy != MAP_NOBODY && RULE(DRAIN_COPY))
			map_set_add(heirs, after.copy);
	}
}
