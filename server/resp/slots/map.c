/* server/resp/slots/map.c: see map.h. */
#include "server/resp/slots/map.h"

#include <stdlib.h>

#include "base/lock.h"
#include "proto/resp/write.h"
#include "server/link/cluster.h"
#include "server/resp/session.h"

#define NO_NODE TOPOLOGY_NODES_MAX

struct slot_maps {
	struct lock lock;
	struct slot_map *latest GUARDED_BY(lock); /* NULL until a client asks */
};

/* What a map is made of. */
struct draft {
	uint16_t nodes[SLOT_COUNT];             /* by slot */
	uint16_t slots[TOPOLOGY_NODES_MAX + 1]; /* by node, or NO_NODE: how many it is primary of */
	uint16_t ranges[TOPOLOGY_NODES_MAX];    /* by node: how many it is listed with */
	unsigned range_count;
	bool has_tls;
};

/* ---------------------------------------------------------------- ranges */

/* The last slot of the range that FIRST is in. */
static unsigned
last_of_range(const struct draft *d, unsigned first)
{
	unsigned last = first;

	while (last + 1 < SLOT_COUNT && d->nodes[last + 1] == d->nodes[first])
		last++;
	return last;
}

/* Most clients do not start with a gap in the map. So a slot without a primary goes to the node of
 * the slot before it, which answers as on the client port. T is NULL on a standalone server. */
static void
assign_slots(struct draft *d, const struct topology *t)
{
	uint16_t previous = NO_NODE;

	for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
		d->nodes[slot] = t != NULL ? (uint16_t)topology_slot_primary(t, slot) : 0;
		d->slots[d->nodes[slot]]++;
		if (d->nodes[slot] != NO_NODE)
			previous = d->nodes[slot];
	}
	if (previous == NO_NODE)
		return;
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
		if (d->nodes[slot] == NO_NODE)
			d->nodes[slot] = previous;
		previous = d->nodes[slot];
	}
	for (unsigned slot = 0; slot < SLOT_COUNT; slot = last_of_range(d, slot) + 1) {
		d->ranges[d->nodes[slot]]++;
		d->range_count++;
	}
}

/* ---------------------------------------------------------------- the replies */

static void
put_head(struct buffer *b, char type, unsigned n)
{
	char text[RESP_HEAD_MAX];

	buffer_append(b, slice_of(text, (size_t)(resp_write_head(text, type, n) - text)));
}

static void
put_map(struct buffer *b, bool resp3, unsigned pairs)
{
	put_head(b, resp3 ? '%' : '*', resp3 ? pairs : 2 * pairs);
}

static void
put_string(struct buffer *b, const char *text)
{
	const struct slice bytes = slice_of_string(text);

	put_head(b, '$', (unsigned)bytes.len);
	buffer_append(b, bytes);
	buffer_append(b, SLICE_LITERAL("\r\n"));
}

static void
put_string_field(struct buffer *b, const char *name, const char *text)
{
	put_string(b, name);
	put_string(b, text);
}

static void
put_integer_field(struct buffer *b, const char *name, unsigned n)
{
	put_string(b, name);
	put_head(b, ':', n);
}

static void
put_slots_node(struct buffer *b, bool resp3, const struct slot_shard *shard, enum port_role role)
{
	put_head(b, '*', 4);
	put_string(b, shard->address.host);
	put_head(b, ':', shard->address.ports[role]);
	put_string(b, role == PORT_CLUSTER ? shard->primary_id : shard->replica_id);
	put_map(b, resp3, 0);
}

/* Some clients read only "port", also with TLS, and go-redis rejects a field that it does not know. */
static void
put_shards_node(struct buffer *b, bool resp3, const struct slot_shard *shard, enum port_role role,
    bool has_tls, bool has_failed)
{
	put_map(b, resp3, 7u + has_tls);
	put_string_field(b, "id", role == PORT_CLUSTER ? shard->primary_id : shard->replica_id);
	put_integer_field(b, "port", shard->address.ports[role]);
	if (has_tls)
		put_integer_field(b, "tls-port", shard->address.ports[role]);
	put_string_field(b, "ip", shard->address.host);
	put_string_field(b, "endpoint", shard->address.host);
	put_string_field(b, "role", role == PORT_CLUSTER ? "master" : "replica");
	put_integer_field(b, "replication-offset", SLOT_MAP_OFFSET);
	put_string_field(b, "health", has_failed ? "fail" : "online");
}

/* BOUNDS has the first and the last slot of each of the shard's ranges. */
static void
put_shard(struct buffer *b, bool resp3, const struct slot_shard *shard, unsigned standbys,
    const struct draft *d, const struct buffer *bounds)
{
	put_map(b, resp3, 2);
	put_string(b, "slots");
	put_head(b, '*', 2u * d->ranges[shard->node]);
	buffer_append(b, buffer_bytes(bounds));
	b->failed |= bounds->failed;
	put_string(b, "nodes");
	put_head(b, '*', 2 + standbys);
	put_shards_node(b, resp3, shard, PORT_CLUSTER, d->has_tls, shard->is_awaited);
	for (unsigned i = 0; i <= standbys; i++)
		put_shards_node(b, resp3, shard + i, PORT_REPLICA, d->has_tls, shard[i].is_awaited);
}

void
slot_map_write_empty(
    struct buffer *b, const struct conn *c, const struct slot_shard *shard, bool has_failed)
{
	const bool resp3 = resp_is_3(c), has_tls = c->worker->server->tls != NULL;

	ASSERT(shard->slots == 0);
	put_map(b, resp3, 2);
	put_string(b, "slots");
	put_head(b, '*', 0);
	put_string(b, "nodes");
	put_head(b, '*', shard->is_standby ? 1 : 2);
	put_shards_node(b, resp3, shard, PORT_CLUSTER, has_tls, has_failed);
	if (!shard->is_standby)
		put_shards_node(b, resp3, shard, PORT_REPLICA, has_tls, has_failed);
}

static void
add_range(struct slot_map *map, struct slot_shard *shard, unsigned first, unsigned last)
{
	const unsigned replicas = shard->ranges.len == 0 ? 1 + map->standbys : 0;

	for (unsigned resp3 = 0; resp3 < 2; resp3++) {
		struct buffer *b = &map->slots_reply[resp3];

		put_head(b, '*', 3 + replicas);
		put_head(b, ':', first);
		put_head(b, ':', last);
		put_slots_node(b, resp3, shard, PORT_CLUSTER);
		for (unsigned i = 0; i < replicas; i++)
			put_slots_node(b, resp3, shard + i, PORT_REPLICA);
	}
	if (first == last)
		buffer_printf(&shard->ranges, " %u", first);
	else
		buffer_printf(&shard->ranges, " %u-%u", first, last);
}

static void
write_replies(struct slot_map *map, const struct draft *d)
{
	struct buffer bounds[TOPOLOGY_NODES_MAX] = {0}; /* by node */
	struct slot_shard *shards[TOPOLOGY_NODES_MAX] = {0};

	for (unsigned i = 0; i < map->count; i++)
		shards[map->shards[i].node] = &map->shards[i];
	for (unsigned resp3 = 0; resp3 < 2; resp3++) {
		put_head(&map->slots_reply[resp3], '*', d->range_count);
		put_head(&map->shards_reply[resp3], '*', map->members);
	}
	for (unsigned i = 0, first = 0; i < d->range_count; i++) {
		const unsigned node = d->nodes[first], last = last_of_range(d, first);

		ASSERT(shards[node] != NULL);
		add_range(map, shards[node], first, last);
		put_head(&bounds[node], ':', first);
		put_head(&bounds[node], ':', last);
		first = last + 1;
	}
	for (const struct slot_shard *s = map->shards; s < map->shards + map->count; s++) {
		for (unsigned resp3 = 0; resp3 < 2; resp3++)
			put_shard(&map->shards_reply[resp3], resp3, s, map->standbys, d,
			    &bounds[s->node]);
		buffer_fini(&bounds[s->node]);
	}
}

/* ---------------------------------------------------------------- one map */

void
slot_shard_init(struct slot_shard *shard, const struct conn *c, unsigned node)
{
	const struct cluster_worker *cw = c->worker->cluster;

	*shard = (struct slot_shard){.node = node};
	announced_node(c, node, &shard->address);
	announced_id(c->worker, node, PORT_CLUSTER, shard->primary_id);
	announced_id(c->worker, node, PORT_REPLICA, shard->replica_id);
	if (cw != NULL && node != CLUSTER_NOT_LISTED) {
		const struct topology_node *listed = topology_node(cw->topology, node);

		shard->peer_port = listed->peer_port;
		shard->is_ineligible = !listed->eligible;
		shard->is_awaited = listed->awaited && listed->eligible && listed->replaced;
	}
}

static bool
has_ports(const struct slot_shard *shard)
{
	return shard->address.ports[PORT_CLUSTER] != 0 && shard->address.ports[PORT_REPLICA] != 0;
}

static void
add_shard(struct slot_map *map, const struct conn *c, unsigned node, unsigned slots)
{
	struct slot_shard *shard = &map->shards[map->count++];

	slot_shard_init(shard, c, node);
	shard->slots = slots;
	if (map->unannounced == NULL && !has_ports(shard))
		map->unannounced = shard;
}

/* Adds the nodes without slots that are STANDBYS, or the others. Most clients forget the addresses
 * that the map lacks, and some refuse a redirect to such an address. */
static void
add_without_slots(struct slot_map *map, const struct conn *c, const struct draft *d, bool standbys)
{
	const struct topology *t = c->worker->cluster->topology;

	for (unsigned node = 0; node < topology_count(t); node++) {
		const struct topology_node *listed = topology_node(t, node);
		const bool is_standby = topology_is_single(t) && map->count > 0 && listed->eligible;
		struct slot_shard *shard = &map->shards[map->members];

		if (d->slots[node] > 0 || listed->witness || is_standby != standbys)
			continue;
		slot_shard_init(shard, c, node);
		if (!has_ports(shard))
			continue;
		shard->is_standby = is_standby;
		map->standbys += is_standby;
		map->members++;
	}
}

unsigned
slot_map_replicas(const struct slot_map *map, const struct slot_shard *shard)
{
	if (shard->slots > 0)
		return 1 + map->standbys;
	return shard->is_standby ? 0 : 1;
}

unsigned
slot_map_own_primary(const struct worker *w)
{
	const unsigned primary = w->cluster != NULL && topology_is_single(w->cluster->topology)
	    ? topology_slot_primary(w->cluster->topology, 0)
	    : NO_NODE;

	return primary != NO_NODE ? primary : announced_self(w);
}

static bool
is_whole(const struct slot_map *map)
{
	bool failed = false;

	for (unsigned resp3 = 0; resp3 < 2; resp3++)
		failed |= map->slots_reply[resp3].failed || map->shards_reply[resp3].failed;
	for (unsigned i = 0; i < map->count; i++)
		failed |= map->shards[i].ranges.failed;
	return !failed;
}

/* NULL if memory is out. */
static struct slot_map *
build_map(const struct conn *c, const struct topology *t)
{
	const size_t nodes = t != NULL ? topology_count(t) : 1;
	struct slot_map *map = calloc(1, sizeof(*map) + nodes * sizeof(map->shards[0]));
	struct draft d = {.has_tls = c->worker->server->tls != NULL};

	if (map == NULL)
		return NULL;
	map->references = 1;
	map->version = announced_version(c->worker->server);
	if (t != NULL) {
		map->epoch = topology_epoch(t);
		map->digest = topology_digest(t);
	}
	assign_slots(&d, t);
	map->unserved = d.slots[NO_NODE];
	for (unsigned node = 0; node < nodes; node++)
		if (d.slots[node] > 0)
			add_shard(map, c, node, d.slots[node]);
	map->members = map->count;
	if (t != NULL) {
		add_without_slots(map, c, &d, true);
		add_without_slots(map, c, &d, false);
	}
	write_replies(map, &d);
	if (!is_whole(map))
		slot_map_release(&map);
	return map;
}

/* The last release must see all earlier uses, so the count both releases and acquires. */
void
slot_map_release(struct slot_map **map)
{
	struct slot_map *m = *map;

	*map = NULL;
	if (m == NULL || __atomic_sub_fetch(&m->references, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	for (unsigned resp3 = 0; resp3 < 2; resp3++) {
		buffer_fini(&m->slots_reply[resp3]);
		buffer_fini(&m->shards_reply[resp3]);
	}
	for (unsigned i = 0; i < m->count; i++)
		buffer_fini(&m->shards[i].ranges);
	free(m);
}

/* ---------------------------------------------------------------- sharing */

struct slot_maps *
slot_maps_new(void)
{
	struct slot_maps *maps = calloc(1, sizeof(*maps));

	if (maps != NULL)
		lock_init(&maps->lock, LOCK_SLOT_MAPS);
	return maps;
}

void
slot_maps_free(struct slot_maps **maps)
{
	if (*maps == NULL)
		return;
	slot_map_release(&(*maps)->latest);
	lock_fini(&(*maps)->lock);
	free(*maps);
	*maps = NULL;
}

static bool
is_current(const struct slot_map *map, const struct worker *w)
{
	const struct topology *t = w->cluster->topology;

	return map != NULL && map->epoch == topology_epoch(t) &&
	    map->digest == topology_digest(t) && map->version == announced_version(w->server);
}

/* After a failover all clients ask at once. The map is built under the lock, so that it is built
 * once. That of a standalone server is short, and its host depends on the connection. */
struct slot_map *
slot_map_take(const struct conn *c)
{
	const struct worker *w = c->worker;
	struct slot_maps *maps = w->server->resp->slot_maps;
	struct slot_map *map;

	if (w->cluster == NULL)
		return build_map(c, NULL);
	lock_take(&maps->lock);
	if (!is_current(maps->latest, w)) {
		slot_map_release(&maps->latest);
		maps->latest = build_map(c, w->cluster->topology);
	}
	if ((map = maps->latest) != NULL)
		(void)add_relaxed(&map->references, 1);
	lock_release(&maps->lock);
	return map;
}
