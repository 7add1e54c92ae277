/* bench/shards.c: see shards.h. */
#include "bench/shards.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "cluster/topology.h"

static bool
refuse(const char *why)
{
	fprintf(stderr, "ringbench: --shard: %s\n", why);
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

static void
place_keys(struct shards *s, const struct ring *ring, const struct content *c)
{
	for (uint32_t key = 0; key < c->keys; key++) {
		char text[256];
		size_t size = content_key_size(c, key);
		uint32_t point;

		(void)content_key(text, key, size);
		point = ring_hash_key(RING_NATIVE, slice_of(text, size));
		add_key(&s->nodes[ring_owner(ring, point)], key);
	}
}

static bool
resolve(struct address *a, const struct topology_node *node, const struct address *model)
{
	char text[TOPOLOGY_NAME_MAX + sizeof("[]:65535")];

	(void)snprintf(
	    text, sizeof(text), "[%.*s]:%u", (int)node->host.len, node->host.ptr, node->port);
	if (!address_init(a, text, NULL))
		return false;
	a->tls = model->tls;
	a->login = model->login;
	a->wire = model->wire;
	return true;
}

bool
shards_init(
    struct shards *s, const struct options *o, const struct content *c, const struct address *model)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("ringbench"), .epoch = 1};
	struct topology *t;
	enum topology_status status;
	bool ok;

	*s = (struct shards){0};
	if (o->shard == NULL)
		return true;
	status = topology_parse(&t, &options, slice_of_string(o->shard));
	if (status != TOPOLOGY_OK)
		return refuse(topology_status_text(status));
	s->count = (unsigned)topology_count(t);
	s->nodes = calloc(s->count, sizeof(*s->nodes));
	ASSERT(s->nodes != NULL);
	place_keys(s, topology_ring(t), c);
	ok = o->connections >= s->count || refuse("use at least one connection per node");
	for (unsigned i = 0; ok && i < s->count; i++)
		ok = s->nodes[i].key_count > 0
		    ? resolve(&s->nodes[i].address, topology_node(t, i), model)
		    : refuse("a node has no keys; raise --keys, and leave out witnesses");
	topology_free(&t);
	return ok;
}

void
shards_fini(struct shards *s)
{
	for (unsigned i = 0; i < s->count; i++)
		free(s->nodes[i].keys);
	free(s->nodes);
}
