/* cluster/layout.c: see layout.h. */
#include "cluster/layout.h"

#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "cluster/holders.h"

/* Enough for the current topology, its predecessor, a proposal and the goal of a job. */
#define CACHED 4u

struct shared_layout {
	struct layout layout;
	uint32_t users; /* atomic: topologies, and the cache */
	size_t key_len;
	char key[]; /* everything that the layout depends on */
};

static struct lock cache_lock = LOCK_INITIALIZER(LAYOUTS);
static struct shared_layout *cache[CACHED]; /* most recently used first */
static uint64_t builds;                     /* atomic */

static void
key_add(struct shared_layout *s, const void *bytes, size_t n)
{
	if (n > 0)
		memcpy(s->key + s->key_len, bytes, n);
	s->key_len += n;
}

/* Returns an empty layout with the key of T and one user, or NULL if memory is out. */
static struct shared_layout *
shared_new(const struct topology *t)
{
	const struct topology_options *o = topology_options(t);
	const uint32_t head[] = {o->kind, o->points, o->replicas, (uint32_t)o->pins.len};
	enum { NODE_FIELDS = 7 };
	size_t size = sizeof(head) + o->pins.len;
	struct shared_layout *s;

	for (unsigned i = 0; i < topology_count(t); i++)
		size += NODE_FIELDS * sizeof(uint32_t) + sizeof(uint64_t) +
		    topology_node(t, i)->name.len + topology_node(t, i)->host.len;
	if ((s = calloc(1, sizeof(*s) + size)) == NULL)
		return NULL;
	s->users = 1;
	key_add(s, head, sizeof(head));
	key_add(s, o->pins.ptr, o->pins.len);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *n = topology_node(t, i);
		const uint32_t fields[NODE_FIELDS] = {(uint32_t)n->name.len, (uint32_t)n->host.len,
		    n->port, n->weight, n->zone_index, n->witness, n->replaced};

		key_add(s, fields, sizeof(fields));
		if (o->pins.len > 0)
			key_add(s, &n->id, sizeof(n->id));
		key_add(s, n->name.ptr, n->name.len);
		key_add(s, n->host.ptr, n->host.len);
	}
	return s;
}

/* Acquire and release: the thread that frees S sees the reads of all other users as complete. */
static void
shared_release(struct shared_layout *s)
{
	if (s == NULL || __atomic_sub_fetch(&s->users, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	holders_table_free(&s->layout.holders);
	ring_free(&s->layout.ring);
	free(s);
}

/* Returns the position of the layout with the key of WANTED, or CACHED. */
static unsigned
cache_find(const struct shared_layout *wanted) REQUIRES(cache_lock)
{
	for (unsigned i = 0; i < CACHED && cache[i] != NULL; i++)
		if (cache[i]->key_len == wanted->key_len &&
		    memcmp(cache[i]->key, wanted->key, wanted->key_len) == 0)
			return i;
	return CACHED;
}

/* Moves the layout at position AT to the front, and returns it with one more user. */
static const struct layout *
cache_use(unsigned at) REQUIRES(cache_lock)
{
	struct shared_layout *s = cache[at];

	for (; at > 0; at--)
		cache[at] = cache[at - 1];
	cache[0] = s;
	(void)add_relaxed(&s->users, 1);
	return &s->layout;
}

enum topology_status
layout_hold(
    const struct layout **out, const struct topology *t, layout_builder *build, void *context)
{
	struct shared_layout *spare = shared_new(t);
	enum topology_status status = TOPOLOGY_OK;
	unsigned at;

	*out = NULL;
	if (spare == NULL)
		return TOPOLOGY_NO_MEMORY;
	lock_take(&cache_lock);
	at = cache_find(spare);
	if (at == CACHED && (status = build(context, &spare->layout)) == TOPOLOGY_OK) {
		struct shared_layout *built = spare;

		at = CACHED - 1;
		spare = cache[at];
		cache[at] = built;
		bump_relaxed(&builds, 1);
	}
	if (status == TOPOLOGY_OK)
		*out = cache_use(at);
	lock_release(&cache_lock);
	shared_release(spare);
	return status;
}

void
layout_release(const struct layout **layout)
{
	shared_release((struct shared_layout *)(uintptr_t)*layout);
	*layout = NULL;
}

uint64_t
layout_builds(void)
{
	return load_relaxed(&builds);
}
