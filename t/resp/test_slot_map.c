/* t/resp/test_slot_map.c: the slot map for unusual topologies, and the announcements behind it.
 * The test plays all nodes but the first. slot_map.py checks the replies of real nodes. */
#include "server/resp/session.h"
#include "server/resp/slots/map.h"
#include "t/lib/announcing.h"
#include "t/resp/dialogue.h"

static struct talk *t;
static struct speaker *s;
static struct worker *w;

static void
set_up(void)
{
	t = talk_new(1);
	w = talk_machine(t, 0)->worker;
	talk_machine(t, 0)->settings.redis_cluster_port = 7000;
	talk_machine(t, 0)->settings.redis_replica_port = 7001;
	s = talk_client(t, 0);
	SAY(s, "PING", "+PONG\r\n");
	s->c->session->port = PORT_CLUSTER;
}

static void
tear_down(void)
{
	talk_free(t);
}

TestSuite(slot_map, .init = set_up, .fini = tear_down);

static void
take(struct slice list, unsigned replicas)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"),
	    .epoch = cluster_epoch_of(w) + 1,
	    .replicas = replicas};
	struct topology *topology;

	cr_assert_eq(topology_parse(&topology, &options, list), TOPOLOGY_OK);
	node_take(&t->ns, 0, topology);
}

/* Node 1 announces its own PORT, and the same for the other nodes up to LAST. */
static void
announce(unsigned last, uint16_t port)
{
	struct conn *incoming = adopt(&t->ns, 0, 1, false, 1, 2);
	struct buffer body = {0};

	for (unsigned i = 1; i <= last; i++)
		announcement_append(&body, topology_node(w->cluster->topology, i)->id, 0, port, "");
	cr_assert(announce_on_frame(incoming->link, &(struct frame){.body = buffer_bytes(&body)}));
	conn_free(&incoming);
	buffer_fini(&body);
}

static unsigned
port_of(unsigned node)
{
	struct announced address;

	announced_node(s->c, node, &address);
	return address.ports[PORT_CLUSTER];
}

/* Returns how many ranges MAP has. They have every slot once, with its primary if there is one. */
static unsigned
check_ranges(const struct slot_map *map)
{
	bool is_listed[SLOT_COUNT] = {0};
	unsigned ranges = 0;

	for (const struct slot_shard *shard = map->shards; shard < map->shards + map->count;
	     shard++) {
		struct slice rest = buffer_bytes(&shard->ranges);

		for (slice_advance(&rest, 1); rest.len > 0; ranges++) {
			struct slice range = slice_take_until(&rest, ' ');
			uint64_t slot, last;

			ASSERT(number_parse_u64(slice_take_until(&range, '-'), &slot));
			for (last = number_parse_u64(range, &last) ? last : slot; slot <= last;
			     slot++) {
				const unsigned primary =
				    topology_slot_primary(w->cluster->topology, (unsigned)slot);

				ASSERT(slot < SLOT_COUNT && !is_listed[slot]);
				ASSERT(primary == shard->node || primary == TOPOLOGY_NODES_MAX);
				is_listed[slot] = true;
			}
		}
	}
	cr_assert_null(memchr(is_listed, false, sizeof(is_listed)));
	return ranges;
}

Test(slot_map, the_largest_cluster_has_one_shared_map)
{
	struct slot_map *map, *again;
	struct buffer list = {0};
	char head[16];

	buffer_printf(&list, "a=x:1");
	for (unsigned i = 1; i < TOPOLOGY_NODES_MAX; i++)
		buffer_printf(&list, ",n%u=cache-%u.example.com:1", i, i);
	take(buffer_bytes(&list), 1);
	buffer_fini(&list);
	announce(TOPOLOGY_NODES_MAX - 1, 7000);
	map = slot_map_take(s->c);
	cr_assert(map->count == TOPOLOGY_NODES_MAX && map->unannounced == NULL);
	(void)snprintf(head, sizeof(head), "*%u\r\n", check_ranges(map));
	cr_assert(slice_has_prefix(buffer_bytes(&map->slots_reply[0]), head));
	announce(1, 7000);
	again = slot_map_take(s->c);
	cr_assert_eq(again, map);
	slot_map_release(&again);

	/* A slow client holds no copy, and gets the map that it has asked for. */
	talk_ask(s, "CLUSTER SLOTS");
	cr_assert_lt(outq_bytes(&s->c->out), map->slots_reply[0].len);
	announce(1, 8000);
	again = slot_map_take(s->c);
	cr_assert_eq(again->shards[1].address.ports[PORT_CLUSTER], 8000);
	slot_map_release(&again);
	cr_assert(talk_receives(s, buffer_bytes(&map->slots_reply[0])));
	cr_assert_eq(map->references, 1);
	slot_map_release(&map);
}

Test(slot_map, slots_without_a_primary_leave_no_gap)
{
	struct slot_map *map;

	take(SLICE_LITERAL("a=x:1,b=x:2,c=x:3~,w=x:4!"), 0);
	announce(1, 7000);
	map = slot_map_take(s->c);
	cr_assert(map->count == 2 && map->unannounced == NULL && map->unserved > 0);
	cr_assert_eq(map->shards[0].slots + map->shards[1].slots + map->unserved, SLOT_COUNT);
	(void)check_ranges(map);
	slot_map_release(&map);
}

Test(slot_map, without_any_primary_the_cluster_is_down)
{
	take(SLICE_LITERAL("a=x:1~,b=x:2~"), 0);
	SAY(s, "CLUSTER SLOTS",
	    "-CLUSTERDOWN The cluster is down for this node: after CLUSTERDOWN, ask another\r\n");
}

Test(slot_map, an_awaited_node_keeps_its_slots_and_has_failed)
{
	struct slot_map *map;

	take(SLICE_LITERAL("a=x:1,b=x:2+?,c=x:3+?"), 1);
	announce(2, 7000);
	map = slot_map_take(s->c);
	cr_assert(map->count == 3 && !map->shards[0].is_awaited && map->shards[1].is_awaited);
	cr_assert_not_null(
	    memmem(map->shards_reply[0].data, map->shards_reply[0].len, "\r\nfail\r\n", 8));
	slot_map_release(&map);
}

Test(slot_map, only_a_node_itself_changes_its_address)
{
	take(SLICE_LITERAL("a=x:1,b=x:2,c=x:3"), 1);
	announce(1, 7000);
	SAY(s, "CLUSTER NODES",
	    "-CLUSTERDOWN node c has announced no cluster port: it is unreachable\r\n");
	announce(2, 7000);
	announce(2, 8000);
	cr_assert(port_of(1) == 8000 && port_of(2) == 7000);
}

Test(slot_map, a_peer_of_an_earlier_release_has_no_ports)
{
	take(SLICE_LITERAL("a=x:1,b=x:2"), 1);
	announce(1, 7000);
	t->ns.version = FRAME_VERSION_REDIS;
	(void)adopt(&t->ns, 0, 1, true, 3, 4);
	cr_assert_eq(port_of(1), 0);
}

/* A node is announced before it joins. */
Test(slot_map, a_full_table_keeps_members_and_newcomers)
{
	struct buffer body = {0};
	struct conn *incoming;

	take(SLICE_LITERAL("a=x:1,b=x:2"), 1);
	announcement_append(&body, topology_node(w->cluster->topology, 1)->id, 0, 7000, "");
	for (uint64_t id = 1; id <= 2000; id++)
		announcement_append(&body, id, 0, (uint16_t)id, "");
	incoming = adopt(&t->ns, 0, 1, false, 1, 2);
	cr_assert(announce_on_frame(incoming->link, &(struct frame){.body = buffer_bytes(&body)}));
	buffer_fini(&body);
	take(SLICE_LITERAL("a=x:1,b=x:2,c=x:3#00000000000007cf,d=x:4#00000000000007d0"), 1);
	cr_assert(port_of(1) == 7000 && port_of(2) == 1999 && port_of(3) == 2000);
}
