/* bench/shards.c: see shards.h. */
#include "bench/shards.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "bench/primaries.h"
#include "cluster/topology.h"

static bool
refuse(const char *why)
{
	fprintf(stderr, "ringbench: cannot shard the keys: %s\n", why);
	return false;
}

static void
add_key(struct shard *shard, uint32_t key)
{
	if (shard->key_count == shard->capacity) {
		uint32_t *keys;

		shard->capacity = 2 * shard->capacity + 1024;
		keys = reallocarray(shard->keys, shard->capacity, sizeof(*keys));
		ASSERT(keys != NULL);
		shard->keys = keys;
	}
	shard->keys[shard->key_count++] = key;
}

typedef unsigned owner_fn(const void *map, struct slice key);

static unsigned
owner_on_ring(const void *ring, struct slice key)
{
	return ring_owner(ring, ring_hash_key(RING_NATIVE, key));
}

static unsigned
owner_of_slot(const void *map, struct slice key)
{
	const struct primaries *p = map;

	return p->of_slot[slot_of_key(key)];
}

static void
place_keys(struct shards *s, owner_fn *owner, const void *map, const struct content *c)
{
	for (uint32_t key = 0; key < c->keys; key++) {
		char text[256];
		const struct slice name = slice_of(text, content_key_size(c, key));

		(void)content_key(text, key, name.len);
		add_key(&s->nodes[owner(map, name)], key);
	}
}

static bool
resolve(struct shard *shard, struct slice host, unsigned port, const struct address *model)
{
	struct address *a = &shard->address;
	char text[sizeof(a->host) + sizeof("[]:65535")];

	if (shard->key_count == 0)
		return refuse("a node has no keys; raise --keys, and leave out witnesses");
	(void)snprintf(text, sizeof(text), "[%.*s]:%u", (int)host.len, host.ptr, port);
	if (!address_init(a, text, NULL))
		return false;
	a->tls = model->tls;
	a->login = model->login;
	a->wire = model->wire;
	return true;
}

static bool
add_nodes(struct shards *s, unsigned count, const struct options *o)
{
	s->count = count;
	s->nodes = calloc(count, sizeof(*s->nodes));
	ASSERT(s->nodes != NULL);
	return o->connections >= count || refuse("use at least one connection per node");
}

static bool
shard_by_ring(
    struct shards *s, const struct options *o, const struct content *c, const struct address *model)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("ringbench"), .epoch = 1};
	struct topology *t;
	const enum topology_status status = topology_parse(&t, &options, slice_of_string(o->shard));
	bool ok;

	if (status != TOPOLOGY_OK)
		return refuse(topology_status_text(status));
	ok = add_nodes(s, (unsigned)topology_count(t), o);
	place_keys(s, owner_on_ring, topology_ring(t), c);
	for (unsigned i = 0; ok && i < s->count; i++)
		ok = resolve(
		    &s->nodes[i], topology_node(t, i)->host, topology_node(t, i)->port, model);
	topology_free(&t);
	return ok;
}

static bool
shard_by_slot(
    struct shards *s, const struct options *o, const struct content *c, const struct address *model)
{
	struct primaries *p = malloc(sizeof(*p));
	bool ok;

	ASSERT(p != NULL);
	ok = primaries_fetch(p, model) && add_nodes(s, p->count, o);
	if (ok)
		place_keys(s, owner_of_slot, p, c);
	for (unsigned i = 0; ok && i < s->count; i++)
		ok = resolve(&s->nodes[i], slice_of_string(p->all[i].host), p->all[i].port, model);
	free(p);
	return ok;
}

bool
shards_init(
    struct shards *s, const struct options *o, const struct content *c, const struct address *model)
{
	*s = (struct shards){0};
	if (o->slots)
		return shard_by_slot(s, o, c, model);
	return o->shard == NULL || shard_by_ring(s, o, c, model);
}

void
shards_fini(struct shards *s)
{
	for (unsigned i = 0; i < s->count; i++)
		free(s->nodes[i].keys);
	free(s->nodes);
}
