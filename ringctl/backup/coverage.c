/* ringctl/backup/coverage.c: see coverage.h. */
#include "ringctl/backup/coverage.h"

#include <xxhash.h>

#include "cluster/arcs.h"

/* The points from BEGIN up to, but not including, END. */
struct range {
	uint64_t begin, end;
};

/* ---------------------------------------------------------------- ranges */

static size_t
range_count(const struct coverage *c)
{
	return c->open.len / sizeof(struct range);
}

static struct range
range_at(const struct coverage *c, size_t i)
{
	struct range range;

	memcpy(&range, c->open.data + i * sizeof(range), sizeof(range));
	return range;
}

/* Returns the index of the first open range that ends after POINT, or their count. */
static size_t
range_after(const struct coverage *c, uint64_t point)
{
	size_t low = 0, high = range_count(c);

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (range_at(c, middle).end > point)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

/* Whether the arc overlaps the open range I. */
static bool
overlaps(const struct coverage *c, size_t i, const struct arcs *arc)
{
	return i < range_count(c) && range_at(c, i).begin < arc->end;
}

void
coverage_init(struct coverage *c)
{
	const struct range ring = {0, RING_SPACE};

	*c = (struct coverage){0};
	buffer_append(&c->open, &ring, sizeof(ring));
}

void
coverage_fini(struct coverage *c)
{
	buffer_fini(&c->open);
	free(c->saved);
}

bool
coverage_is_complete(const struct coverage *c)
{
	return range_count(c) == 0;
}

void
coverage_needs(const struct coverage *c, const struct fleet *f, bool needed[TOPOLOGY_NODES_MAX])
{
	unsigned node;

	if (f->topology == NULL) {
		needed[0] = !coverage_is_complete(c);
		return;
	}
	for (struct arcs arc = arcs_of(f->topology, f->topology); arcs_next(&arc);)
		if (overlaps(c, range_after(c, arc.begin), &arc) &&
		    fleet_primary(f, (uint32_t)arc.begin, &node))
			needed[node] = true;
}

/* Appends the open parts of ARC to RANGES. */
static void
keep_open(const struct coverage *c, const struct arcs *arc, struct buffer *ranges)
{
	for (size_t i = range_after(c, arc->begin); overlaps(c, i, arc); i++) {
		struct range part = range_at(c, i);

		part.begin = part.begin > arc->begin ? part.begin : arc->begin;
		part.end = part.end < arc->end ? part.end : arc->end;
		buffer_append(ranges, &part, sizeof(part));
	}
}

void
coverage_close(struct coverage *c, const struct fleet *f, const bool finished[TOPOLOGY_NODES_MAX])
{
	struct buffer ranges = {0};
	unsigned node;

	if (f->topology == NULL) {
		c->open.len = finished[0] ? 0 : c->open.len;
		return;
	}
	for (struct arcs arc = arcs_of(f->topology, f->topology); arcs_next(&arc);)
		if (!fleet_primary(f, (uint32_t)arc.begin, &node) || !finished[node])
			keep_open(c, &arc, &ranges);
	buffer_fini(&c->open);
	c->open = ranges;
}

/* ---------------------------------------------------------------- keys */

static uint64_t
hash_of(struct slice key)
{
	const uint64_t hash = XXH3_64bits(key.ptr, key.len);

	return hash + (hash == 0);
}

/* Returns the slot that has HASH, or the free one where it belongs. */
static uint64_t *
slot_of(const struct coverage *c, uint64_t hash)
{
	size_t i = (size_t)(hash % c->saved_slots);

	while (c->saved[i] != 0 && c->saved[i] != hash)
		i = i + 1 < c->saved_slots ? i + 1 : 0;
	return &c->saved[i];
}

/* Makes the table large enough for COUNT hashes. */
static void
make_room(struct coverage *c, size_t count)
{
	uint64_t *old = c->saved;
	const size_t old_slots = c->saved_slots;

	if (count + count / 4 < old_slots)
		return;
	c->saved_slots = 2 * count + 1;
	c->saved = allocated(calloc(c->saved_slots, sizeof(*c->saved)));
	for (size_t i = 0; i < old_slots; i++)
		if (old[i] != 0)
			*slot_of(c, old[i]) = old[i];
	free(old);
}

void
coverage_hash(struct buffer *hashes, struct slice key)
{
	const uint64_t hash = hash_of(key);

	buffer_append(hashes, &hash, sizeof(hash));
}

void
coverage_remember(struct coverage *c, const struct buffer *hashes)
{
	uint64_t hash;

	c->saved_count += hashes->len / sizeof(hash);
	make_room(c, c->saved_count);
	for (size_t at = 0; at < hashes->len; at += sizeof(hash)) {
		memcpy(&hash, hashes->data + at, sizeof(hash));
		*slot_of(c, hash) = hash;
	}
}

bool
coverage_lacks(const struct coverage *c, const struct fleet *f, struct slice key)
{
	uint32_t point;
	size_t i;

	if (c->saved_count > 0 && *slot_of(c, hash_of(key)) != 0)
		return false;
	/* The first round needs no point, which costs an MD5. */
	if (range_count(c) == 1 && range_at(c, 0).end - range_at(c, 0).begin == RING_SPACE)
		return true;
	point = fleet_point(f, key);
	i = range_after(c, point);
	return i < range_count(c) && range_at(c, i).begin <= point;
}
