/* t/cluster/test_slot.c: the slots of keys, and --ring=slots. */
#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "cluster/key_encode.h"
#include "cluster/slot.h"
#include "cluster/topology.h"
#include "t/cluster/nodes.h"

#define SLOTS (RING_SLOTS | RING_HASH_TAGS)

static char text[KEY_BYTES_MAX];

static uint32_t
point_of(enum ring_kind kind, unsigned db, struct slice key)
{
	char name[KEY_NAME_MAX];

	return ring_hash_key(kind, key_encode(name, db, key));
}

static struct topology *
topology_of(enum ring_kind kind, unsigned points, const char *list)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("c"),
	    .epoch = 1,
	    .kind = kind,
	    .points = points,
	    .replicas = 2};
	struct topology *t;

	cr_assert_eq(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK, "%s", list);
	return t;
}

/* A key of LEN bytes, in which "{tag}" ends after TAG_END bytes. 0: it has no tag. */
static struct slice
key_with_tag(size_t len, size_t tag_end)
{
	const struct slice tag = SLICE_LITERAL("{tag}");

	memset(text, 'k', len);
	if (tag_end > 0)
		memcpy(text + tag_end - tag.len, tag.ptr, tag.len);
	return slice_of(text, len);
}

/* ---------------------------------------------------------------- keys */

Test(slot, known_keys)
{
	static const struct {
		const char *key;
		unsigned slot;
	} cases[] = {{"", 0}, {"123456789", 0x31c3}, {"foo", 12182}, {"bar", 5061},
	    {"{foo}bar", 12182}, {"a{bar}{foo}", 5061}, {"}{foo}", 12182}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_assert_eq(
		    slot_of_key(slice_of_string(cases[i].key)), cases[i].slot, "%s", cases[i].key);
	cr_assert_neq(slot_of_key(SLICE_LITERAL("{}{foo}")), 12182);
}

/* Nodes of all releases must agree on the low bits too. */
Test(slot, points_never_change)
{
	cr_assert_eq(point_of(SLOTS, 0, SLICE_LITERAL("foo")), 3193601418u);
	cr_assert_eq(point_of(SLOTS, 0, SLICE_LITERAL("123456789")), 3339550207u);
	cr_assert_eq(
	    point_of(SLOTS, 0, SLICE_LITERAL("a-key-of-more-than-sixteen-bytes")), 4279563526u);
}

Test(slot, the_crc_of_every_length_matches_its_definition)
{
	struct random_state r = {1};
	unsigned crc = 0;

	for (size_t len = 1; len <= 2000; len++) {
		const unsigned byte = (unsigned)random_below(&r, 256);

		text[len - 1] = (char)(byte == '{' ? 0 : byte);
		crc ^= (unsigned)(unsigned char)text[len - 1] << 8;
		for (unsigned bit = 0; bit < 8; bit++)
			crc = (crc << 1 ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
		cr_assert_eq(slot_of_key(slice_of(text, len)), crc % SLOT_COUNT, "%zu bytes", len);
	}
}

Test(slot, a_key_has_one_point_in_all_databases)
{
	const struct slice keys[] = {SLICE_LITERAL(""), SLICE_LITERAL("foo"),
	    SLICE_LITERAL("a{b}c"), SLICE_LITERAL("{}b"), SLICE_LITERAL(KEY_MAGIC "\x81k"),
	    key_with_tag(246, 0)};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const uint32_t point = point_of(SLOTS, 0, keys[i]);

		cr_assert_eq(point >> SLOT_SHIFT, slot_of_key(keys[i]));
		for (unsigned db = 1; db < KEY_DATABASES && keys[i].len <= key_short_max(db); db++)
			cr_assert_eq(point_of(SLOTS, db, keys[i]), point);
	}
}

Test(slot, a_grouped_database_has_one_point)
{
	const enum ring_kind kind = SLOTS | RING_GROUPED << 3;

	cr_assert_eq(point_of(kind, 3, SLICE_LITERAL("foo")), ring_group_point(3));
	cr_assert_eq(point_of(kind, 3, key_with_tag(300, 10)), ring_group_point(3));
	cr_assert_eq(point_of(kind, 2, SLICE_LITERAL("foo")) >> SLOT_SHIFT, 12182);
	cr_assert_eq(point_of(kind, 0, SLICE_LITERAL("foo")) >> SLOT_SHIFT, 12182);
}

Test(slot, a_long_key_is_in_its_slot_if_its_head_has_the_tag)
{
	static const struct {
		unsigned db;
		unsigned len, tag_end;
		bool is_in_slot;
	} cases[] = {{0, 250, 0, true}, {0, 250, 250, true}, {1, 246, 246, true},
	    {0, 251, 200, true}, {1, KEY_BYTES_MAX, 5, true}, {0, 251, 201, false},
	    {1, 247, 247, false}, {0, 251, 0, false}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct slice key = key_with_tag(cases[i].len, cases[i].tag_end);
		const unsigned db = cases[i].db;
		char one[KEY_NAME_MAX], other[KEY_NAME_MAX];

		cr_assert_eq(point_of(SLOTS, db, key),
		    cases[i].is_in_slot ? slot_point_of_key(key)
					: point_of(RING_NATIVE | RING_HASH_TAGS, db, key),
		    "case %zu", i);
		cr_assert_eq(ring_keys_are_grouped(SLOTS, key_encode(one, db, key),
				 key_encode(other, db, SLICE_LITERAL("{tag}"))),
		    cases[i].is_in_slot && cases[i].tag_end > 0, "case %zu", i);
	}
}

Test(slot, batches_get_the_same_points)
{
	enum { KEYS = 40 };
	static struct random_key bytes[KEYS];
	struct random_state r = {1};
	struct slice keys[KEYS];
	uint32_t points[KEYS];

	for (unsigned i = 0; i < KEYS; i++)
		keys[i] = key_random(&bytes[i], &r);
	ring_hash_keys(SLOTS, keys, KEYS, points);
	for (unsigned i = 0; i < KEYS; i++)
		cr_assert_eq(points[i], slot_point_of_key(keys[i]));
}

/* The low bits choose the edit log, and bits 8 to 13 the hold bucket. */
Test(slot, the_low_bits_spread_evenly)
{
	constexpr unsigned BUCKETS = 64;
	constexpr unsigned EACH = 1000;
	unsigned logs[BUCKETS] = {0}, holds[BUCKETS] = {0};

	for (unsigned i = 0; i < BUCKETS * EACH; i++) {
		const int len = snprintf(text, sizeof(text), "{user:%u}:cart", i);
		const uint32_t point = point_of(SLOTS, 0, slice_of(text, (size_t)len));

		logs[point % BUCKETS]++;
		holds[(point >> 8) % BUCKETS]++;
	}
	for (unsigned i = 0; i < BUCKETS; i++)
		cr_assert(logs[i] > EACH * 0.85 && holds[i] > EACH * 0.85);
}

/* ---------------------------------------------------------------- the ring */

Test(slot, hash_tags_make_no_other_ring)
{
	struct topology *plain = topology_of(RING_SLOTS, 0, "a:1,b:1");
	struct topology *tagged = topology_of(SLOTS, 0, "a:1,b:1");
	struct topology *native = topology_of(RING_NATIVE | RING_HASH_TAGS, 0, "a:1,b:1");

	cr_assert(slice_equal(topology_encode(plain), topology_encode(tagged)));
	cr_assert_eq(topology_kind(plain), SLOTS);
	cr_assert_str_eq(ring_kind_name(topology_kind(tagged)), "slots");
	cr_assert_not(topology_same_kind(plain, native));
	cr_assert_neq(topology_digest(plain), topology_digest(native));
	topology_free(&plain);
	topology_free(&tagged);
	topology_free(&native);
}

static void
expect_same_holders(
    const struct topology *a, uint32_t at_a, const struct topology *b, uint32_t at_b)
{
	uint16_t one[TOPOLOGY_HOLDERS_MAX], other[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(a, at_a, one, TOPOLOGY_HOLDERS_MAX);

	if (n == 0 || topology_holders(b, at_b, other, TOPOLOGY_HOLDERS_MAX) != n ||
	    memcmp(one, other, n * sizeof(one[0])) != 0)
		cr_assert_fail("the points %08x and %08x have different holders", at_a, at_b);
}

/* Both ends of a slot have the holders that the native ring has at its beginning. With 1,000 points
 * for each unit of weight, many slots have several vnodes. */
Test(slot, every_arc_is_a_range_of_slots)
{
	static const char *const lists[] = {
	    "a:1", "a:1,b:1,c:1", "a:1*3,b:1,c:1*9,d:1", "a:1@x,b:1@x,c:1@y*2,d:1@y,e:1@z"};
	static const unsigned points[] = {0, 1, RING_NODE_POINTS_MAX};

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]) * 3; i++) {
		struct topology *t = topology_of(RING_SLOTS, points[i % 3], lists[i / 3]);
		struct topology *native = topology_of(RING_NATIVE, points[i % 3], lists[i / 3]);

		for (size_t range = 0; range < topology_range_count(t); range++)
			if ((topology_range_last(t, range) & SLOT_LOW_BITS) != SLOT_LOW_BITS)
				cr_assert_fail("range %zu ends within a slot", range);
		for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
			expect_same_holders(t, slot_point(slot), native, slot_point(slot));
			expect_same_holders(
			    t, slot_point(slot) | SLOT_LOW_BITS, native, slot_point(slot));
		}
		topology_free(&t);
		topology_free(&native);
	}
}

/* The largest share of a node, divided by the mean. */
static double
imbalance(const struct ring *ring)
{
	uint64_t most = 0;

	for (size_t i = 0; i < ring_count(ring); i++)
		most = ring_share(ring, i) > most ? ring_share(ring, i) : most;
	return (double)most * (double)ring_count(ring) / (double)RING_SPACE;
}

static unsigned
count_ranges(const struct ring *ring)
{
	unsigned ranges = 1;

	for (unsigned slot = 1; slot < SLOT_COUNT; slot++)
		ranges +=
		    ring_owner(ring, slot_point(slot)) != ring_owner(ring, slot_point(slot - 1));
	return ranges;
}

/* The balance and the number of ranges, as means of several clusters. */
Test(slot, nodes_have_about_equal_shares)
{
	constexpr unsigned CLUSTERS = 16;
	static const struct {
		size_t nodes;
		double fullest, ranges;
	} table[] = {
	    {3, 1.06, 290}, {9, 1.13, 1150}, {16, 1.13, 2090}, {32, 1.18, 4020}, {64, 1.20, 7140}};
	static struct node_list l;

	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		double fullest = 0, native_fullest = 0, ranges = 0;

		for (unsigned cluster = 0; cluster < CLUSTERS; cluster++) {
			struct ring *slots, *native;

			l.count = 0;
			nodes_add_many(&l, table[i].nodes, 6379);
			for (size_t node = 0; node < l.count; node++) {
				l.nodes[node].name.len = 0;
				l.nodes[node].port = (uint16_t)(7000 + cluster);
			}
			slots = ring_of(RING_SLOTS, l.nodes, l.count);
			native = ring_of(RING_NATIVE, l.nodes, l.count);
			fullest += imbalance(slots) / CLUSTERS;
			native_fullest += imbalance(native) / CLUSTERS;
			ranges += (double)count_ranges(slots) / CLUSTERS;
			ring_free(&slots);
			ring_free(&native);
		}
		cr_assert_lt(
		    fabs(fullest - table[i].fullest), 0.03, "%zu nodes: %.3f", l.count, fullest);
		cr_assert_lt(fabs(fullest - native_fullest), 0.02, "%zu nodes", l.count);
		cr_assert_lt(
		    fabs(ranges / table[i].ranges - 1), 0.05, "%zu nodes: %.0f", l.count, ranges);
	}
}

Test(slot, a_join_moves_only_the_new_nodes_share)
{
	static struct node_list l;

	nodes_add_many(&l, 65, 6379);
	for (size_t count = 1; count < l.count; count *= 2) {
		struct ring *before = ring_of(RING_SLOTS, l.nodes, count);
		struct ring *after = ring_of(RING_SLOTS, l.nodes, count + 1);
		uint64_t moved = 0;

		for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
			const unsigned owner = ring_owner(after, slot_point(slot));

			moved += owner == count;
			if (owner != count && owner != ring_owner(before, slot_point(slot)))
				cr_assert_fail("slot %u moves between old nodes", slot);
		}
		cr_assert_eq(moved << SLOT_SHIFT, ring_share(after, count));
		cr_assert_lt(fabs((double)(moved * (count + 1)) / SLOT_COUNT - 1), 0.3);
		ring_free(&before);
		ring_free(&after);
	}
}
