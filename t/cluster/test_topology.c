/* t/cluster/test_topology.c: lists of nodes as operators write them, topologies as nodes send them, and the holders of
 * keys. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "cluster/layout.h"
#include "cluster/topology.h"
#include "t/lib/random.h"
#include "t/lib/unit.h"

static const struct topology_options usual = {
    .cluster = {"ringcache", 9}, .epoch = 1, .kind = RING_NATIVE, .replicas = 1};

static enum topology_status
parse(struct topology **t, const struct topology_options *options, const char *list)
{
	return topology_parse(t, options, slice_of(list, strlen(list)));
}

static struct topology *
topology_of(const char *list)
{
	struct topology *t;

	assert_int_equal(parse(&t, &usual, list), TOPOLOGY_OK);
	return t;
}

static void
assert_slice(struct slice s, const char *text)
{
	if (!slice_is(s, text))
		fail_msg("%.*s is not %s", (int)s.len, s.ptr, text);
}

static void
lists_are_read(void **state)
{
	struct topology *t = topology_of(
	    "a=10.0.0.1:11211,10.0.0.2:11211/7,c=[::1]:11211*3,d=host.example:5/6*100#00000000000000ff~");
	const struct topology_node *n = topology_node(t, 0);
	unsigned index;

	(void)state;
	assert_int_equal(topology_count(t), 4);
	assert_slice(n->name, "a");
	assert_slice(n->host, "10.0.0.1");
	assert_int_equal(n->port, 11211);
	assert_int_equal(n->peer_port, 21211);
	assert_int_equal(n->weight, 1);
	assert_true(n->eligible && !n->replaced);
	assert_true(topology_is_plain(t));
	assert_int_equal(topology_node(t, 1)->peer_port, 7);
	assert_slice(topology_node_name(t, 1), "10.0.0.2:11211");
	assert_slice(topology_node(t, 2)->host, "::1");
	assert_int_equal(topology_node(t, 2)->weight, 3);
	assert_int_equal(topology_node(t, 3)->id, 255);
	assert_int_equal(topology_node(t, 3)->weight, 100);
	assert_false(topology_node(t, 3)->eligible);

	assert_true(topology_find(t, SLICE_LITERAL("10.0.0.2:11211"), &index) && index == 1);
	assert_true(topology_find(t, SLICE_LITERAL("10.0.0.1:11211"), &index) && index == 0);
	assert_true(topology_find(t, SLICE_LITERAL("[::1]:11211"), &index) && index == 2);
	assert_true(topology_find(t, SLICE_LITERAL("d"), &index) && index == 3);
	assert_false(topology_find(t, SLICE_LITERAL("e"), &index));
	assert_true(topology_find_id(t, 255, &index) && index == 3);
	assert_false(topology_find_id(t, 254, &index));
	topology_free(&t);
}

/* A name or a host may have the character that is in front of a zone. */
static void
zones_are_read(void **state)
{
	struct topology *t =
	    topology_of("a@b=h:1,c=u@i:1,[::1]:1/5@zone-1*3,d=j:1@zone-2,e=k:1@zone-1+~");

	(void)state;
	assert_int_equal(topology_zones(t), 3);
	assert_false(topology_is_plain(t));
	assert_slice(topology_node(t, 0)->name, "a@b");
	assert_int_equal(topology_node(t, 0)->zone.len, 0);
	assert_slice(topology_node(t, 1)->host, "u@i");
	assert_slice(topology_node(t, 2)->zone, "zone-1");
	assert_int_equal(topology_node(t, 2)->peer_port, 5);
	assert_int_equal(topology_node(t, 2)->weight, 3);
	assert_slice(topology_node(t, 3)->zone, "zone-2");
	assert_int_equal(topology_node(t, 4)->zone_index, topology_node(t, 2)->zone_index);
	topology_free(&t);
}

static void
bad_lists_are_refused(void **state)
{
	static const struct {
		const char *list;
		enum topology_status status;
	} rows[] = {
	    {"", TOPOLOGY_NO_NODES}, {"a", TOPOLOGY_BAD_NODE}, {"a=", TOPOLOGY_BAD_NODE},
	    {":1", TOPOLOGY_BAD_NODE}, {"=h:1", TOPOLOGY_BAD_NAME}, {"h:1,", TOPOLOGY_BAD_NODE},
	    {",h:1", TOPOLOGY_BAD_NODE}, {"h:0", TOPOLOGY_BAD_PORT}, {"h:65536", TOPOLOGY_BAD_PORT},
	    {"h:1x", TOPOLOGY_BAD_PORT},
	    {"h:60000", TOPOLOGY_BAD_PORT}, /* the default peer port would be above all ports */
	    {"h:1/0", TOPOLOGY_BAD_PORT}, {"h:1*0", TOPOLOGY_BAD_WEIGHT},
	    {"h:1*101", TOPOLOGY_BAD_WEIGHT}, {"h:1*", TOPOLOGY_BAD_WEIGHT},
	    {"h:1#12", TOPOLOGY_BAD_NODE}, {"h:1#0000000000000000", TOPOLOGY_BAD_NODE},
	    {"h:1#00000000000000FF", TOPOLOGY_BAD_NODE}, {"::1:1", TOPOLOGY_BAD_NODE},
	    {"a b=h:1", TOPOLOGY_BAD_NAME}, {"a=h\t:1", TOPOLOGY_BAD_NAME},
	    {"h:1@", TOPOLOGY_BAD_ZONE}, {"h:1@a/b", TOPOLOGY_BAD_ZONE},
	    {"h:1*2@a", TOPOLOGY_BAD_NODE}, {"h:1@a/2", TOPOLOGY_BAD_ZONE},
	    {"h:1~+", TOPOLOGY_BAD_PORT}, {"h:1++", TOPOLOGY_BAD_PORT},
	    {"a:1+,b:1+,c:1+,d:1+,e:1+,f:1+,g:1+,h:1+,i:1", TOPOLOGY_MANY_REPLACED},
	    {"h:1,h:1/9", TOPOLOGY_DUPLICATE}, {"a=h:1,a=i:1", TOPOLOGY_DUPLICATE},
	    {"a=h:1/5,b=h:2/5", TOPOLOGY_DUPLICATE},
	    {"a=h:1,b=h:10001", TOPOLOGY_DUPLICATE}, /* one's port is the other's peer port */
	};
	struct topology_options options = usual;
	struct topology *t;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (parse(&t, &usual, rows[i].list) != rows[i].status || t != NULL)
			fail_msg("\"%s\" is not refused with: %s", rows[i].list,
			    topology_status_text(rows[i].status));
	options.replicas = TOPOLOGY_REPLICAS_MAX + 1;
	assert_int_equal(parse(&t, &options, "h:1"), TOPOLOGY_BAD_REPLICAS);
	options = usual;
	options.epoch = 0;
	assert_int_equal(parse(&t, &options, "h:1"), TOPOLOGY_BAD_EPOCH);
	options = usual;
	options.cluster = SLICE_LITERAL("a b");
	assert_int_equal(parse(&t, &options, "h:1"), TOPOLOGY_BAD_CLUSTER);
	options = usual;
	options.kind = RING_LIBMEMCACHED;
	assert_int_equal(parse(&t, &options, "h:1*2,i:1"), TOPOLOGY_BAD_WEIGHT);
}

static struct topology *
decode(struct slice bytes)
{
	struct topology *t;

	return topology_decode(&t, bytes) == TOPOLOGY_OK ? t : NULL;
}

/* A topology survives being sent. With bytes cut off or changed it is refused, or read as another whole one. */
static void
bytes_survive_or_are_refused(void **state)
{
	struct topology *t = topology_of("a=10.0.0.1:11211*2,b=[fe80::1]:11211@z+,c=h:1/2+~"),
			*again;
	struct slice text = topology_encode(t);
	struct random_state r;
	char bytes[512];

	(void)state;
	random_init(&r);
	again = decode(text);
	assert_non_null(again);
	assert_true(slice_equal(topology_encode(again), text));
	assert_true(topology_digest(again) == topology_digest(t));
	topology_free(&again);
	assert_true(text.len < sizeof(bytes));
	for (unsigned i = 0; i < 20000; i++) {
		size_t n = random_below(&r, 4) == 0 ? random_below(&r, text.len + 1) : text.len;

		memcpy(bytes, text.ptr, text.len);
		for (uint64_t flips = random_below(&r, 4); flips > 0; flips--)
			bytes[random_below(&r, text.len)] = (char)random_next(&r);
		again = decode(slice_of(bytes, n));
		if (again == NULL)
			continue;
		assert_true(topology_count(again) > 0 && topology_epoch(again) > 0);
		topology_free(&again);
	}
	topology_free(&t);
}

static void
the_digest_tells_placements(void **state)
{
	static const char *const lists[] = {"a=h:1,b=i:1", "b=i:1,a=h:1", "a=h:1,b=i:1*2",
	    "a=h:1,b=j:1", "a=h:1,b=i:1,c=j:1", "a=h:1,b=i:1~"};
	struct topology_options later = usual;
	struct topology *all[6], *t;

	(void)state;
	for (size_t i = 0; i < 6; i++)
		all[i] = topology_of(lists[i]);
	for (size_t i = 0; i < 6; i++)
		for (size_t j = 0; j < i; j++)
			assert_true(topology_digest(all[i]) != topology_digest(all[j]));
	later.epoch = 9;
	assert_int_equal(parse(&t, &later, lists[0]), TOPOLOGY_OK);
	assert_true(topology_digest(t) == topology_digest(all[0]));
	topology_free(&t);
	for (size_t i = 0; i < 6; i++)
		topology_free(&all[i]);
}

/* A node that is not eligible is no primary, but keeps its copies, and no other key moves. */
static void
holders_follow_the_ring(void **state)
{
	struct topology_options options = usual;
	struct topology *all, *without;
	struct random_state r;

	(void)state;
	random_init(&r);
	options.replicas = 2;
	assert_int_equal(parse(&all, &options, "a=h:1,b=i:1,c=j:1,d=k:1"), TOPOLOGY_OK);
	assert_int_equal(parse(&without, &options, "a=h:1,b=i:1~,c=j:1,d=k:1"), TOPOLOGY_OK);
	for (unsigned i = 0; i < 20000; i++) {
		uint32_t point = (uint32_t)random_next(&r);
		uint16_t ring[3], before[3], after[3];

		assert_int_equal(ring_holders(topology_ring(all), point, ring, 3), 3);
		assert_int_equal(topology_holders(all, point, before, 3), 3);
		assert_memory_equal(before, ring, sizeof(ring));
		assert_int_equal(topology_holders(without, point, after, 3), 3);
		assert_int_equal(after[0], ring[0] == 1 ? ring[1] : ring[0]);
		assert_int_equal(before[0] + before[1] + before[2], after[0] + after[1] + after[2]);
		assert_int_equal(topology_holders(all, point, after, 1), 1);
		assert_int_equal(after[0], before[0]);
	}
	topology_free(&all);
	topology_free(&without);
	assert_int_equal(parse(&all, &options, "a=h:1~,b=i:1~"), TOPOLOGY_OK);
	assert_int_equal(topology_holders(all, 7, (uint16_t[3]){0}, 3), 0);
	topology_free(&all);
}

/* A list of COUNT nodes, of which those of the bits REPLACED are marked so. Each is in one of ZONES zones, by chance; with 0
 * none has one. */
static struct topology *
some_nodes(unsigned count, unsigned replicas, uint64_t replaced, unsigned zones, uint64_t chance)
{
	struct topology_options options = usual;
	struct topology *t;
	char list[1024];
	size_t len = 0;

	options.replicas = replicas;
	for (unsigned i = 0; i < count; i++) {
		len += (size_t)snprintf(
		    list + len, sizeof(list) - len, "%sn%u=h%u:1", i > 0 ? "," : "", i, i);
		if (zones > 0)
			len += (size_t)snprintf(list + len, sizeof(list) - len, "@z%u",
			    (unsigned)(chance >> 4 * i) % 16 % zones);
		if (replaced >> i & 1)
			list[len++] = '+';
	}
	assert_int_equal(topology_parse(&t, &options, slice_of(list, len)), TOPOLOGY_OK);
	return t;
}

/* The holders of POINT, as bits, and how many zones those are in that are not replaced. */
static unsigned
holders_at(const struct topology *t, uint32_t point, unsigned *count, unsigned *zones)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_holders(t, point, holders, TOPOLOGY_HOLDERS_MAX);
	unsigned bits = 0, in = 0;

	*count = 0;
	assert_true(holders[0] == ring_owner(topology_ring(t), point));
	for (unsigned i = 0; i < n; i++) {
		const struct topology_node *node = topology_node(t, holders[i]);

		assert_false(bits >> holders[i] & 1);
		bits |= 1u << holders[i];
		*count += !node->replaced;
		in |= node->replaced ? 0 : 1u << node->zone_index;
	}
	*zones = (unsigned)__builtin_popcount(in);
	return bits;
}

static unsigned
least(unsigned a, unsigned b)
{
	return a < b ? a : b;
}

/* In how many zones there are nodes that are not replaced. */
static unsigned
zones_left(const struct topology *t)
{
	unsigned zones = 0;

	for (unsigned i = 0; i < topology_count(t); i++)
		if (!topology_node(t, i)->replaced)
			zones |= 1u << topology_node(t, i)->zone_index;
	return (unsigned)__builtin_popcount(zones);
}

/* Whatever nodes are in whatever zones, and whichever are replaced: as many holders count as there are to be, and they are in
 * as many zones as can be. The first node on the ring is the primary. When one more node is replaced, none of the others loses
 * a key. */
static void
holders_are_as_many_and_as_far_apart_as_can_be(void **state)
{
	struct random_state r;

	(void)state;
	random_init(&r);
	for (unsigned round = 0; round < 500; round++) {
		unsigned count = 1 + (unsigned)random_below(&r, 14),
			 zones = (unsigned)random_below(&r, 6);
		unsigned replicas =
		    (unsigned)random_below(&r, round % 2 ? 3 : 1 + TOPOLOGY_REPLICAS_MAX);
		uint64_t some = random_next(&r) & random_next(&r) & ((1u << least(count, 7)) - 1);
		uint64_t one = UINT64_C(1) << random_below(&r, least(count, 7)),
			 chance = random_next(&r);
		struct topology *fewer = some_nodes(count, replicas, some & ~one, zones, chance);
		struct topology *more = some_nodes(count, replicas, some | one, zones, chance);
		unsigned want = least(replicas + 1, count - topology_replaced(more));

		for (unsigned i = 0; i < 200; i++) {
			uint32_t point = (uint32_t)random_next(&r);
			unsigned counted, in, before = holders_at(fewer, point, &counted, &in);
			unsigned after = holders_at(more, point, &counted, &in);

			assert_int_equal(counted, want);
			assert_int_equal(in, least(want, zones_left(more)));
			assert_int_equal(before & ~after & ~(unsigned)one, 0);
		}
		topology_free(&fewer);
		topology_free(&more);
	}
}

/* Of two lists that differ in a node, or in nothing but the names of zones, no key has another holder that need not. */
static void
no_key_moves_that_need_not(void **state)
{
	struct random_state r;

	(void)state;
	random_init(&r);
	for (unsigned round = 0; round < 100; round++) {
		unsigned count = 4 + (unsigned)random_below(&r, 10),
			 zones = 1 + (unsigned)random_below(&r, 4);
		unsigned replicas = (unsigned)random_below(&r, 3);
		uint64_t chance = random_next(&r);
		struct topology *all = some_nodes(count, replicas, 0, zones, chance);
		struct topology *without = some_nodes(count - 1, replicas, 0, zones, chance);
		struct topology *marked =
		    some_nodes(count, replicas, UINT64_C(1) << (count - 1), zones, chance);
		struct topology *plain = some_nodes(count, replicas, 0, 0, 0);
		struct topology *one_zone = some_nodes(count, replicas, 0, 1, 0);

		for (unsigned i = 0; i < 200; i++) {
			uint32_t point = (uint32_t)random_next(&r);
			unsigned n, in, a = holders_at(all, point, &n, &in);
			unsigned b = holders_at(without, point, &n, &in);

			/* The last node is gone: what others held stays with them. */
			assert_int_equal(a & ~b & ~(1u << (count - 1)), 0);
			/* Those that stood in for it go on. */
			assert_int_equal(
			    holders_at(marked, point, &n, &in) & ~(1u << (count - 1)), b);
			assert_int_equal(holders_at(plain, point, &n, &in),
			    holders_at(one_zone, point, &n, &in));
		}
		topology_free(&all);
		topology_free(&without);
		topology_free(&marked);
		topology_free(&plain);
		topology_free(&one_zone);
	}
}

static void
renewed_is_the_same_in_another_epoch(void **state)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 7, .replicas = 2};
	struct topology *t, *next;

	(void)state;
	assert_int_equal(
	    topology_parse(&t, &options, SLICE_LITERAL("a=x:1*3,b=y:2/77,[::1]:5")), TOPOLOGY_OK);
	assert_int_equal(topology_renew(&next, t, 8), TOPOLOGY_OK);
	assert_int_equal(topology_epoch(next), 8);
	assert_true(topology_digest(next) == topology_digest(t));
	assert_int_equal(topology_count(next), 3);
	topology_free(&next);
	assert_int_equal(topology_renew(&next, t, TOPOLOGY_EPOCH_MAX + 1), TOPOLOGY_BAD_EPOCH);
	assert_null(next);
	topology_free(&t);
}

/* A mark comes and goes with an epoch each, and leaves all else. */
static void
a_node_is_marked(void **state)
{
	struct topology *t = topology_of("a=h:1,b=i:1*3,[::1]:7"), *marked, *again, *back;

	(void)state;
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(topology_with_mark(&marked, t, i, false), TOPOLOGY_OK);
		assert_int_equal(topology_epoch(marked), 2);
		for (unsigned j = 0; j < 3; j++) {
			assert_int_equal(topology_node(marked, j)->eligible, i != j);
			assert_int_equal(topology_node(marked, j)->id, topology_node(t, j)->id);
		}
		assert_int_equal(topology_with_mark(&again, marked, i, false), TOPOLOGY_OK);
		assert_true(topology_digest(again) == topology_digest(marked));
		assert_int_equal(topology_with_mark(&back, again, i, true), TOPOLOGY_OK);
		assert_int_equal(topology_epoch(back), 4);
		assert_true(topology_digest(back) == topology_digest(t));
		topology_free(&marked);
		topology_free(&again);
		topology_free(&back);
	}
	topology_free(&t);
}

/* Two nodes learn of two lists with one epoch, in different orders, and choose the same one. */
static void
a_tie_is_settled_alike_everywhere(void **state)
{
	struct topology *one = topology_of("a=h:1,b=i:1"), *two = topology_of("a=h:1,c=j:1");
	struct topology *here = topology_of("a=h:1,c=j:1"), *there = topology_of("a=h:1,b=i:1");

	(void)state;
	assert_true(topology_settle_tie(&here, one));
	assert_true(topology_settle_tie(&there, two));
	assert_int_equal(topology_epoch(here), 2);
	assert_true(slice_equal(topology_encode(here), topology_encode(there)));
	assert_true(topology_digest(here) == topology_digest(one) ||
	    topology_digest(here) == topology_digest(two));
	topology_free(&here);
	topology_free(&there);
	topology_free(&one);
	topology_free(&two);
}

static void
without_a_tie_nothing_is_settled(void **state)
{
	struct topology *present = topology_of("a=h:1,b=i:1"), *same = topology_of("a=h:1,b=i:1");
	struct topology *other = topology_of("a=h:1,c=j:1"), *later, *last, *of_last;

	(void)state;
	assert_false(topology_settle_tie(&same, present));
	assert_int_equal(topology_epoch(same), 1);
	assert_int_equal(topology_renew(&later, other, 2), TOPOLOGY_OK);
	assert_false(topology_settle_tie(&later, present));
	assert_int_equal(topology_epoch(later), 2);
	assert_int_equal(topology_renew(&last, present, TOPOLOGY_EPOCH_MAX), TOPOLOGY_OK);
	assert_int_equal(topology_renew(&of_last, other, TOPOLOGY_EPOCH_MAX), TOPOLOGY_OK);
	assert_false(topology_settle_tie(&of_last, last)); /* there is no next epoch */
	assert_true(topology_digest(of_last) == topology_digest(other));
	topology_free(&present);
	topology_free(&same);
	topology_free(&other);
	topology_free(&later);
	topology_free(&last);
	topology_free(&of_last);
}

static void
a_ring_is_built_once(void **state)
{
	struct topology *first = topology_of("a=once:1,b=once:2,c=once:3"), *next;
	const struct ring *ring = topology_ring(first);
	uint64_t builds = layout_builds();

	(void)state;
	assert_int_equal(topology_with_mark(&next, first, 1, false), TOPOLOGY_OK);
	assert_ptr_equal(topology_ring(next), ring);
	topology_free(&first);
	topology_free(&next);
	next = topology_of("a=once:1,b=once:2,c=once:3~");
	assert_int_equal(layout_builds(), builds);
	topology_free(&next);
}

/* There are more lists than the cache keeps, so the first ones outlive their cache entries. */
static void
other_placements_share_no_ring(void **state)
{
	static const char *const lists[] = {"a=h:1,b=h:2,c=h:3", "a=h:1,c=h:3,b=h:2",
	    "a=h:1,b=h:2,c=h:3*2", "a=h:1,b=h:2,c=h:3!", "a=h:1,b=h:2,c=h:3+~",
	    "a=h:1@x,b=h:2@x,c=h:3@y", "a=h:1@x,b=h:2@y,c=h:3@y", "a=h:1,b=h:2,c=h:4",
	    "a=h:1,b=h:2,c=i:3", "a=h:1,b=h:2,d=h:3"};
	enum { COUNT = sizeof(lists) / sizeof(lists[0]) };
	struct topology *all[COUNT];

	(void)state;
	for (unsigned i = 0; i < COUNT; i++) {
		uint64_t builds = layout_builds();

		all[i] = topology_of(lists[i]);
		assert_int_equal(layout_builds(), builds + 1);
	}
	for (unsigned i = 0; i < COUNT; i++) {
		assert_int_equal(ring_count(topology_ring(all[i])), 3);
		topology_free(&all[i]);
	}
}

static unsigned
primary_of(const struct topology *t, uint32_t point)
{
	uint16_t primary;

	assert_int_equal(topology_holders(t, point, &primary, 1), 1);
	return primary;
}

/* Nodes 0, 1 and 2 of five are ineligible. */
static void
a_range_without_an_eligible_holder_goes_to_the_next_node(void **state)
{
	struct topology *all = topology_of("a=h:1,b=h:2,c=h:3,d=h:4,e=h:5");
	struct topology *t = topology_of("a=h:1~,b=h:2~,c=h:3~,d=h:4,e=h:5");
	unsigned by_count[6] = {0};

	(void)state;
	for (uint32_t i = 0; i < 1000; i++) {
		const uint32_t point = i * (UINT32_MAX / 1000);
		uint16_t order[5], holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_copies(t, point, holders);
		unsigned first = 0;

		assert_int_equal(ring_holders(topology_ring(all), point, order, 5), 5);
		while (order[first] < 3)
			first++;
		assert_int_equal(n, first < 2 ? 2 : first + 1);
		assert_memory_equal(holders, order, n * sizeof(holders[0]));
		assert_int_equal(primary_of(t, point), order[first]);
		by_count[n]++;
	}
	assert_true(by_count[2] > 0 && by_count[3] > 0 && by_count[4] > 0);
	topology_free(&t);
	topology_free(&all);
}

static void
a_range_has_no_primary_without_eligible_nodes_or_replicas(void **state)
{
	struct topology_options unreplicated = usual;
	struct topology *none = topology_of("a=h:1~,b=h:2~,c=h:3~"), *single;

	(void)state;
	unreplicated.replicas = 0;
	assert_int_equal(parse(&single, &unreplicated, "a=h:1~,b=h:2,c=h:3"), TOPOLOGY_OK);
	for (uint32_t i = 0; i < 1000; i++) {
		const uint32_t point = i * (UINT32_MAX / 1000);
		uint16_t holders[TOPOLOGY_HOLDERS_MAX], primary;

		assert_int_equal(topology_copies(none, point, holders), 2);
		assert_int_equal(topology_holders(none, point, &primary, 1), 0);
		assert_int_equal(topology_copies(single, point, holders), 1);
		assert_int_equal(topology_holders(single, point, &primary, 1), holders[0] != 0);
	}
	topology_free(&single);
	topology_free(&none);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lists_are_read),
	    cmocka_unit_test(zones_are_read),
	    cmocka_unit_test(bad_lists_are_refused),
	    cmocka_unit_test(bytes_survive_or_are_refused),
	    cmocka_unit_test(the_digest_tells_placements),
	    cmocka_unit_test(renewed_is_the_same_in_another_epoch),
	    cmocka_unit_test(a_node_is_marked),
	    cmocka_unit_test(a_ring_is_built_once),
	    cmocka_unit_test(other_placements_share_no_ring),
	    cmocka_unit_test(a_tie_is_settled_alike_everywhere),
	    cmocka_unit_test(without_a_tie_nothing_is_settled),
	    cmocka_unit_test(holders_follow_the_ring),
	    cmocka_unit_test(holders_are_as_many_and_as_far_apart_as_can_be),
	    cmocka_unit_test(no_key_moves_that_need_not),
	    cmocka_unit_test(a_range_without_an_eligible_holder_goes_to_the_next_node),
	    cmocka_unit_test(a_range_has_no_primary_without_eligible_nodes_or_replicas),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
