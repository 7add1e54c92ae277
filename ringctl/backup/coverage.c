/* ringctl/backup/coverage.c: see coverage.h. */
#include "ringctl/backup/coverage.h"

#include <errno.h>
#include <unistd.h>
#include <xxhash.h>

#include "cluster/arcs.h"
#include "ringctl/upstream/spool.h"

#define FILED_BYTES ((size_t)64 << 10) /* of hashes in one write */

/* ---------------------------------------------------------------- ranges */

static void
add_range(struct ranges *set, struct ring_range range)
{
	(void)allocated(ranges_add(set, range) ? set : NULL);
}

void
coverage_init(struct coverage *c)
{
	*c = (struct coverage){0};
	add_range(&c->open, (struct ring_range){0, RING_SPACE});
}

void
coverage_fini(struct coverage *c)
{
	ranges_fini(&c->open);
	free(c->saved);
}

bool
coverage_is_complete(const struct coverage *c)
{
	return c->open.count == 0;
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
		if (ranges_overlap(&c->open, (struct ring_range){arc.begin, arc.end}) &&
		    fleet_primary(f, (uint32_t)arc.begin, &node))
			needed[node] = true;
}

void
coverage_close(struct coverage *c, const struct fleet *f, const bool finished[TOPOLOGY_NODES_MAX])
{
	struct ranges ranges = {0};
	unsigned node;

	if (f->topology == NULL) {
		c->open.count = finished[0] ? 0 : c->open.count;
		return;
	}
	for (struct arcs arc = arcs_of(f->topology, f->topology); arcs_next(&arc);) {
		struct ring_range rest = {arc.begin, arc.end}, part;

		if (!fleet_primary(f, (uint32_t)arc.begin, &node) || !finished[node])
			while (ranges_take(&c->open, &rest, &part))
				add_range(&ranges, part);
	}
	ranges_fini(&c->open);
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

/* After a write has failed, RECENT grows beyond FILED_BYTES, so none follows. */
void
key_hashes_add(struct key_hashes *h, struct slice key)
{
	const uint64_t hash = hash_of(key);

	buffer_put(&h->recent, &hash, sizeof(hash));
	if (h->recent.len != FILED_BYTES)
		return;
	if (h->filed == 0)
		h->fd = spool_open_file();
	if (h->fd >= 0 && write(h->fd, h->recent.data, FILED_BYTES) == (ssize_t)FILED_BYTES) {
		h->filed += FILED_BYTES;
		h->recent.len = 0;
	} else if (h->fd >= 0 && h->filed == 0) {
		(void)close(h->fd);
	}
}

void
key_hashes_fini(struct key_hashes *h)
{
	if (h->filed > 0)
		(void)close(h->fd);
	h->filed = 0;
	buffer_fini(&h->recent);
}

static void
remember(struct coverage *c, struct slice hashes)
{
	uint64_t hash;

	for (size_t at = 0; at < hashes.len; at += sizeof(hash)) {
		memcpy(&hash, hashes.ptr + at, sizeof(hash));
		*slot_of(c, hash) = hash;
	}
}

size_t
coverage_remember(struct coverage *c, const struct key_hashes *hashes)
{
	const size_t count = (size_t)(hashes->filed + hashes->recent.len) / sizeof(uint64_t);
	char *bytes = allocated(malloc(FILED_BYTES));

	c->saved_count += count;
	make_room(c, c->saved_count);
	remember(c, buffer_bytes(&hashes->recent));
	for (uint64_t at = 0; at < hashes->filed; at += FILED_BYTES) {
		if (pread(hashes->fd, bytes, FILED_BYTES, (off_t)at) != (ssize_t)FILED_BYTES)
			die(STATUS_REFUSED, "cannot read a temporary file in %s: %s",
			    spool_directory(), strerror(errno));
		remember(c, slice_of(bytes, FILED_BYTES));
	}
	free(bytes);
	return count;
}

bool
coverage_lacks(const struct coverage *c, const struct fleet *f, struct slice key)
{
	uint64_t point;

	if (c->saved_count > 0 && *slot_of(c, hash_of(key)) != 0)
		return false;
	/* The first round needs no point, which costs an MD5. */
	if (c->open.count == 1 && c->open.at[0].end - c->open.at[0].begin == RING_SPACE)
		return true;
	point = fleet_point(f, key);
	return ranges_overlap(&c->open, (struct ring_range){point, point + 1});
}
