/* cluster/ring.c: makes a ring once, then reads it.
 *
 *	jump[point >> shift] ->  vnodes: point owner heir | point owner heir | ... | 2^32-1, owner and heir of the first
 *
 * The vnodes are sorted by their points. The jump table cuts the ring into at least as many equal parts as there are
 * points, and has for each part the index of the first vnode that is not in front of it. From there a search passes few
 * vnodes. It ends at the last one at the latest, which is no point of a node: it closes the ring, with the owner of the
 * first vnode. Beside the owner of a point stands its heir, the next other node: the first replica, and the owner when
 * the owner has left.
 *
 * Two nodes may have the same point. Then the node of the lower rank owns it, as in the original of the kind: in
 * libmemcached the first of the list; in spymemcached the last, which overwrites the others in its map; in nutcracker,
 * which sorts its servers by name, the one with the shorter name, or of two as long the first by bytes. The native kind
 * does the same as nutcracker, so that the order of the list does not matter. Both vnodes stay, so that the other node
 * inherits when one leaves. RING_SINGLE consists of such a tie alone, ranked by the list.
 *
 * RING_SLOTS is the native ring with each vnode moved to the end of its slot, so that every arc is a range of slots.
 * The vnodes are sorted before they move. If ranks broke the many ties, the first names would win them all.
 */
#include "cluster/ring.h"

#include <assert.h>
#include <stdlib.h>

#include "base/assert.h"
#include "cluster/ring_impl.h"
#include "cluster/slot.h"

struct vnode {
	uint32_t point;
	uint16_t owner, heir;
};

static_assert(sizeof(struct vnode) == 8, "eight of them a cache line");
static_assert(RING_NODES_MAX <= UINT16_MAX, "nodes are numbered by 16 bits");

struct ring {
	struct vnode *vnodes; /* SIZE of nodes, and the one that closes the ring */
	uint32_t *jump;
	unsigned shift;
	size_t size;
	size_t count, present; /* nodes, and those with points */
	struct ring_node *nodes;
	char *names; /* the bytes of all names in nodes */
};

/* Lives while a ring is made. */
struct build {
	const struct ring_options *options;
	const struct ring_node *nodes;
	size_t count, present; /* nodes, and those with points */
	char (*labels)[RING_LABEL_MAX];
	const char **sorted; /* labels by compare_labels */
	uint64_t *points;    /* 32 bits of point, 16 of rank, 16 of node */
	uint32_t *own;       /* the points of one node */
	size_t size;
};

static size_t
count_present(const struct ring_node *nodes, size_t count)
{
	size_t present = 0;

	for (size_t i = 0; i < count; i++)
		present += !nodes[i].absent;
	return present;
}

static enum ring_status
options_check(const struct ring_options *options, const struct ring_node *nodes, size_t count)
{
	unsigned heaviest = ring_kind_is_weighted(options->kind) ? RING_WEIGHT_MAX : 1;

	ASSERT(options->kind < RING_KINDS || options->kind == RING_SINGLE);
	if (count_present(nodes, count) == 0)
		return RING_NO_NODES;
	if (count > RING_NODES_MAX)
		return RING_MANY_NODES;
	if (options->points > (ring_kind_is_weighted(options->kind) ? RING_NODE_POINTS_MAX : 0))
		return RING_BAD_POINTS;
	for (size_t i = 0; i < count; i++) {
		if (nodes[i].weight < 1 || nodes[i].weight > heaviest)
			return RING_BAD_WEIGHT;
	}
	return RING_OK;
}

/* The order in which nutcracker sorts its servers: the shorter first, then by bytes. */
static int
compare_labels(const void *a, const void *b)
{
	const char *x = *(const char *const *)a, *y = *(const char *const *)b;
	size_t nx = strlen(x), ny = strlen(y);

	return nx != ny ? (nx > ny) - (nx < ny) : memcmp(x, y, nx);
}

static enum ring_status
labels_make(struct build *b)
{
	for (size_t i = 0; i < b->count; i++) {
		if (!ring_label(b->options->kind, &b->nodes[i], b->labels[i]))
			return RING_BAD_NAME;
		b->sorted[i] = b->labels[i];
	}
	qsort(b->sorted, b->count, sizeof(b->sorted[0]), compare_labels);
	for (size_t i = 1; i < b->count; i++) {
		if (strcmp(b->sorted[i - 1], b->sorted[i]) == 0)
			return RING_DUPLICATE;
	}
	return RING_OK;
}

/* Returns the place of NODE among nodes with the same point; the lowest owns it. */
static size_t
node_rank(const struct build *b, size_t node)
{
	const char *label = b->labels[node], **place;

	switch (b->options->kind) {
	case RING_NATIVE:
	case RING_SLOTS:
	case RING_TWEMPROXY:
		place = bsearch(&label, b->sorted, b->count, sizeof(b->sorted[0]), compare_labels);
		ASSERT(place >= b->sorted && place < b->sorted + b->count);
		return (size_t)(place - b->sorted);
	case RING_SPYMEMCACHED:
		return b->count - 1 - node;
	default:
		return node;
	}
}

static int
compare_points(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static enum ring_status
points_collect(struct build *b)
{
	size_t most = 0, at = 0;

	for (size_t i = 0; i < b->count; i++) {
		size_t n = ring_points_of(b->options, &b->nodes[i], b->present);

		most = n > most ? n : most;
		b->size += n;
	}
	if (b->size > RING_POINTS_MAX)
		return RING_MANY_POINTS;
	b->points = calloc(b->size, sizeof(b->points[0]));
	b->own = calloc(most, sizeof(b->own[0]));
	if (b->points == NULL || b->own == NULL)
		return RING_NO_MEMORY;
	for (size_t i = 0; i < b->count; i++) {
		size_t n = ring_points_of(b->options, &b->nodes[i], b->present);
		uint64_t low = (uint64_t)node_rank(b, i) << 16 | i;

		ring_points_make(b->options->kind, b->labels[i], b->own, n);
		for (size_t j = 0; j < n; j++)
			b->points[at++] = (uint64_t)b->own[j] << 32 | low;
	}
	qsort(b->points, b->size, sizeof(b->points[0]), compare_points);
	return RING_OK;
}

/* Sets all heirs. It goes around the ring backwards, twice, because the heirs of the last vnodes may be at the
 * beginning. */
static void
heirs_link(struct ring *r)
{
	struct vnode *next = &r->vnodes[0];

	next->heir = next->owner;
	for (size_t i = 2 * r->size; i-- > 0;) {
		struct vnode *v = &r->vnodes[i % r->size];

		v->heir = next->owner != v->owner ? next->owner : next->heir;
		next = v;
	}
}

static void
jump_fill(struct ring *r)
{
	size_t at = 0;

	ASSERT(r->vnodes[r->size].point == UINT32_MAX);
	for (uint64_t part = 0; part << r->shift < RING_SPACE; part++) {
		while (at < r->size && r->vnodes[at].point < part << r->shift)
			at++;
		r->jump[part] = (uint32_t)at;
	}
}

/* A cut gets the owner of the next vnode, so every walk meets the nodes in the same order. */
static void
vnodes_fill(struct ring *r, const struct build *b)
{
	const uint32_t rounding = b->options->kind == RING_SLOTS ? SLOT_LOW_BITS : 0;
	const uint32_t *cuts = b->options->cuts;
	size_t cut = 0;

	for (size_t i = 0; i <= b->size; i++) {
		const uint64_t point = i < b->size ? b->points[i] >> 32 | rounding : RING_SPACE;
		const uint16_t owner = (uint16_t)b->points[i < b->size ? i : 0];

		for (; cut < b->options->cut_count && cuts[cut] < point; cut++)
			if (r->size == 0 || r->vnodes[r->size - 1].point < cuts[cut])
				r->vnodes[r->size++] =
				    (struct vnode){.point = cuts[cut], .owner = owner};
		if (i < b->size)
			r->vnodes[r->size++] =
			    (struct vnode){.point = (uint32_t)point, .owner = owner};
	}
}

static enum ring_status
vnodes_make(struct ring *r, const struct build *b)
{
	const size_t most = b->size + b->options->cut_count;
	unsigned bits = 1;

	while (UINT64_C(1) << bits < most)
		bits++;
	r->shift = 32 - bits;
	r->vnodes = calloc(most + 1, sizeof(r->vnodes[0]));
	r->jump = calloc((size_t)1 << bits, sizeof(r->jump[0]));
	if (r->vnodes == NULL || r->jump == NULL)
		return RING_NO_MEMORY;
	vnodes_fill(r, b);
	heirs_link(r);
	r->vnodes[r->size] = r->vnodes[0];
	r->vnodes[r->size].point = UINT32_MAX;
	jump_fill(r);
	return RING_OK;
}

static struct slice
name_keep(char **at, struct slice name)
{
	char *begin = *at;

	*at = slice_copy_short(begin, name);
	return slice_of(begin, name.len);
}

static enum ring_status
nodes_copy(struct ring *r, const struct build *b)
{
	size_t bytes = 1;
	char *at;

	for (size_t i = 0; i < b->count; i++)
		bytes += b->nodes[i].name.len + b->nodes[i].host.len;
	r->count = b->count;
	r->present = b->present;
	r->nodes = calloc(r->count, sizeof(r->nodes[0]));
	r->names = at = malloc(bytes);
	if (r->nodes == NULL || r->names == NULL)
		return RING_NO_MEMORY;
	for (size_t i = 0; i < r->count; i++) {
		r->nodes[i] = b->nodes[i];
		r->nodes[i].name = name_keep(&at, b->nodes[i].name);
		r->nodes[i].host = name_keep(&at, b->nodes[i].host);
	}
	return RING_OK;
}

static enum ring_status
build_begin(struct build *b)
{
	b->labels = calloc(b->count, sizeof(b->labels[0]));
	b->sorted = calloc(b->count, sizeof(b->sorted[0]));
	return b->labels != NULL && b->sorted != NULL ? RING_OK : RING_NO_MEMORY;
}

static void
build_end(struct build *b)
{
	free(b->own);
	free(b->points);
	free(b->sorted);
	free(b->labels);
}

static enum ring_status
ring_build(struct ring *r, struct build *b)
{
	enum ring_status status = build_begin(b);

	if (status == RING_OK)
		status = labels_make(b);
	if (status == RING_OK)
		status = points_collect(b);
	if (status == RING_OK)
		status = vnodes_make(r, b);
	if (status == RING_OK)
		status = nodes_copy(r, b);
	build_end(b);
	return status;
}

enum ring_status
ring_new(struct ring **ring, const struct ring_options *options, const struct ring_node *nodes,
    size_t count)
{
	struct build b = {.options = options,
	    .nodes = nodes,
	    .count = count,
	    .present = count_present(nodes, count)};
	enum ring_status status = options_check(options, nodes, count);

	*ring = NULL;
	if (status != RING_OK)
		return status;
	*ring = calloc(1, sizeof(**ring));
	if (*ring == NULL)
		return RING_NO_MEMORY;
	status = ring_build(*ring, &b);
	if (status != RING_OK)
		ring_free(ring);
	return status;
}

void
ring_free(struct ring **ring)
{
	struct ring *r = *ring;

	*ring = NULL;
	if (r == NULL)
		return;
	free(r->names);
	free(r->nodes);
	free(r->jump);
	free(r->vnodes);
	free(r);
}

size_t
ring_count(const struct ring *ring)
{
	return ring->count;
}

const struct ring_node *
ring_node(const struct ring *ring, size_t index)
{
	ASSERT(index < ring->count);
	return &ring->nodes[index];
}

size_t
ring_size(const struct ring *ring)
{
	return ring->size;
}

uint32_t
ring_point(const struct ring *ring, size_t index)
{
	ASSERT(index < ring->size);
	return ring->vnodes[index].point;
}

uint64_t
ring_share(const struct ring *ring, size_t index)
{
	uint64_t share = 0;
	uint32_t before = ring->vnodes[ring->size - 1].point;

	ASSERT(index < ring->count);
	if (ring->vnodes[0].point == before)
		return ring->vnodes[0].owner == index ? RING_SPACE : 0;
	for (size_t i = 0; i < ring->size; i++) {
		if (ring->vnodes[i].owner == index)
			share += (uint32_t)(ring->vnodes[i].point - before);
		before = ring->vnodes[i].point;
	}
	return share;
}

/* Returns the index of the first vnode that is not in front of POINT. */
static ALWAYS_INLINE size_t
ring_find(const struct ring *ring, uint32_t point)
{
	size_t i = ring->jump[point >> ring->shift];

	/* The first steps have no branch, which would be mispredicted for every third key. */
	i += ring->vnodes[i].point < point;
	i += ring->vnodes[i].point < point;
	while (unlikely(ring->vnodes[i].point < point))
		i++;
	return i;
}

unsigned
ring_owner(const struct ring *ring, uint32_t point)
{
	return ring->vnodes[ring_find(ring, point)].owner;
}

static bool
holds_already(const uint16_t *holders, size_t n, uint16_t node)
{
	for (size_t i = 0; i < n; i++) {
		if (holders[i] == node)
			return true;
	}
	return false;
}

void
ring_owners(const struct ring *ring, const uint32_t *points, unsigned n, uint16_t *owners)
{
	for (unsigned i = 0; i < n; i++)
		__builtin_prefetch(&ring->vnodes[ring->jump[points[i] >> ring->shift]]);
	for (unsigned i = 0; i < n; i++)
		owners[i] = ring->vnodes[ring_find(ring, points[i])].owner;
}

size_t
ring_holders(const struct ring *ring, uint32_t point, uint16_t *holders, size_t want)
{
	size_t i = ring_find(ring, point), n = 0;

	want = want < ring->present ? want : ring->present;
	if (want > 0)
		holders[n++] = ring->vnodes[i].owner;
	if (want > 1)
		holders[n++] = ring->vnodes[i].heir;
	/* At least WANT nodes have a point, so the loop ends within one round. */
	while (n < want) {
		i = i + 1 < ring->size ? i + 1 : 0;
		if (!holds_already(holders, n, ring->vnodes[i].owner))
			holders[n++] = ring->vnodes[i].owner;
	}
	return n;
}

size_t
ring_place(const struct ring *ring, uint32_t point)
{
	size_t i = ring_find(ring, point);

	return i < ring->size ? i : 0;
}

unsigned
ring_next(const struct ring *ring, size_t *place)
{
	unsigned node;

	ASSERT(*place < ring->size);
	node = ring->vnodes[*place].owner;
	*place = *place + 1 < ring->size ? *place + 1 : 0;
	return node;
}
