/* t/cluster/test_key_encode.c: names of keys, and their points on the ring. */
#include <criterion/criterion.h>
#include <string.h>

#include "cluster/key_encode.h"
#include "cluster/topology.h"

static char key[KEY_BYTES_MAX];

static uint32_t
point_of(enum ring_kind kind, unsigned db, struct slice text)
{
	char name[KEY_NAME_MAX];

	return ring_hash_key(kind, key_encode(name, db, text));
}

Test(key_encode, names_lead_back_to_their_keys)
{
	static const size_t lengths[] = {0, 1, 244, 245, 246, 247, 250, 251, 456, KEY_BYTES_MAX};

	for (size_t i = 0; i < sizeof(key); i++)
		key[i] = (char)(i % 253);
	for (unsigned i = 0; i < KEY_DATABASES * sizeof(lengths) / sizeof(lengths[0]); i++) {
		const unsigned db = i % KEY_DATABASES;
		const struct slice text = {key, lengths[i / KEY_DATABASES]};
		char buffer[KEY_NAME_MAX];
		const struct slice name = key_encode(buffer, db, text), tail = key_tail(db, text);
		const struct key_parts parts = key_name_parse(name);

		cr_assert(name.len >= 1 && name.len <= KEY_NAME_MAX);
		cr_assert_eq(name.ptr == key, db == 0 && text.len >= 1 && text.len <= 250);
		cr_assert(parts.db == db && parts.tail_len == tail.len);
		cr_assert(slice_equal(parts.head, slice_of(key, text.len - tail.len)));
		cr_assert(tail.len == 0 || tail.ptr == key + parts.head.len);
	}
}

Test(key_encode, a_key_that_looks_like_a_name_gets_another)
{
	char first[KEY_NAME_MAX], second[KEY_NAME_MAX];

	for (size_t len = 0; len < 300; len++) {
		const struct slice name = key_encode(first, 1, slice_of(key, len));
		const struct slice again = key_encode(second, 0, name);

		cr_assert(key_name_db(again) == 0 && !slice_equal(name, again));
	}
}

Test(key_encode, long_keys_differ_by_their_last_byte)
{
	char first[KEY_NAME_MAX], second[KEY_NAME_MAX];
	const struct slice name = key_encode(first, 0, slice_of(key, sizeof(key)));

	key[sizeof(key) - 1] = 1;
	cr_assert_not(slice_equal(name, key_encode(second, 0, slice_of(key, sizeof(key)))));
}

/* Files and peers depend on these bytes. The digest is that of sha256sum. */
Test(key_encode, the_format_is_fixed)
{
	char name[KEY_NAME_MAX];

	cr_assert(slice_is(key_encode(name, 3, SLICE_LITERAL("k")), "\xf5\n\xc1\x83k"));
	memset(key, 'a', 1000);
	(void)key_encode(name, 15, slice_of(key, 1000));
	cr_assert(memcmp(name, "\xf5\n\xc1\x9f", 4) == 0 && memcmp(name + 4, key, 200) == 0);
	cr_assert(memcmp(name + 204, "\x20\x03\0\0\0\0\0\0\0\0\0\0\0\0\x41\xed\xec\xe4", 18) == 0);
}

Test(key_encode, the_format_of_high_databases_is_fixed)
{
	char name[KEY_NAME_MAX], low[KEY_NAME_MAX];

	cr_assert(slice_is(key_encode(name, 500, SLICE_LITERAL("k")), KEY_MAGIC "\x80\x9f\x84k"));
	(void)key_encode(name, 1023, slice_of(key, 1000));
	(void)key_encode(low, 15, slice_of(key, 1000));
	cr_assert(
	    memcmp(name, KEY_MAGIC "\x80\xbf", 5) == 0 && memcmp(name + 5, low + 3, 245) == 0);
}

Test(key_encode, no_key_of_database_0_gets_the_name_of_a_high_one)
{
	char name[KEY_NAME_MAX], text[] = KEY_MAGIC "..\x84k";
	unsigned wrong = 0;

	for (unsigned i = 0; i <= UINT16_MAX; i++) {
		struct slice stored;

		text[3] = (char)(i >> 8);
		text[4] = (char)i;
		stored = key_encode(name, 0, slice_of(text, 7));
		wrong += key_name_db(stored) != 0 || (stored.ptr == text) != (i >> 12 != 8);
	}
	cr_assert_eq(wrong, 0);
}

/* The examples are those of the Redis Cluster specification. */
Test(key_encode, hash_tags_choose_the_point)
{
	static const char *const cases[][2] = {{"{user1000}.following", "user1000"},
	    {"foo{{bar}}zap", "{bar"}, {"foo{bar}{zap}", "bar"}, {"foo{}{bar}", "foo{}{bar}"},
	    {"}foo{", "}foo{"}};

	for (unsigned i = 0; i < RING_KINDS * sizeof(cases) / sizeof(cases[0]); i++) {
		const enum ring_kind kind = i % RING_KINDS;
		const struct slice text = slice_of_string(cases[i / RING_KINDS][0]);
		const struct slice tag = slice_of_string(cases[i / RING_KINDS][1]);
		const bool has_tag = !slice_equal(text, tag);

		if (kind == RING_SLOTS)
			continue; /* see test_slot.c */
		cr_assert_eq(point_of(kind | RING_HASH_TAGS, 0, text), ring_hash_key(kind, tag));
		cr_assert_eq(point_of(kind, 7, text) == ring_hash_key(kind, tag), has_tag);
		cr_assert_eq(point_of(kind, 0, text) != ring_hash_key(kind, tag), has_tag);
	}
}

Test(key_encode, a_tag_may_lie_in_the_tail)
{
	const struct slice text = {key, 5000};

	memcpy(key + 4000, "{tag}", sizeof("{tag}"));
	for (enum ring_kind kind = 0; kind < RING_KINDS; kind++) {
		const uint32_t point = ring_hash_key(kind, SLICE_LITERAL("tag"));

		for (unsigned db = 1; db < KEY_DATABASES; db += 7) {
			cr_assert_eq(point_of(kind, db, text), point);
			cr_assert_eq(point_of(kind, db, SLICE_LITERAL("{tag}")), point);
		}
		cr_assert_eq(point_of(kind | RING_HASH_TAGS, 0, text), point);
		cr_assert_neq(point_of(kind, 0, text), point);
	}
}

Test(key_encode, a_topology_carries_hash_tags)
{
	struct topology_options options = {.cluster = SLICE_LITERAL("c"), .epoch = 1};
	struct topology *plain, *tagged, *decoded;

	cr_assert_eq(topology_parse(&plain, &options, SLICE_LITERAL("a:1,b:1")), TOPOLOGY_OK);
	options.kind |= RING_HASH_TAGS;
	cr_assert_eq(topology_parse(&tagged, &options, SLICE_LITERAL("a:1,b:1")), TOPOLOGY_OK);
	cr_assert_eq(topology_decode(&decoded, topology_encode(tagged)), TOPOLOGY_OK);
	cr_assert_eq(topology_kind(decoded), options.kind);
	cr_assert_neq(topology_digest(plain), topology_digest(tagged));
	topology_free(&plain);
	topology_free(&tagged);
	topology_free(&decoded);
}

Test(key_encode, a_grouped_database_moves_no_other_key)
{
	for (enum ring_kind kind = 0; kind < RING_KINDS; kind++) {
		const enum ring_kind grouped = kind | RING_GROUPED << 15;

		cr_assert_eq(point_of(grouped, 15, SLICE_LITERAL("{a}")),
		    point_of(grouped, 15, SLICE_LITERAL("b")));
		cr_assert_eq(point_of(grouped, 14, SLICE_LITERAL("b")),
		    point_of(kind, 14, SLICE_LITERAL("b")));
		cr_assert_eq(point_of(grouped, 0, SLICE_LITERAL("b")),
		    point_of(kind, 0, SLICE_LITERAL("b")));
		cr_assert(ring_key_is_tagged(grouped, SLICE_LITERAL(KEY_MAGIC "\x8fk")));
		cr_assert_not(ring_key_is_tagged(grouped, SLICE_LITERAL(KEY_MAGIC "\x8ek")));
	}
}

Test(key_encode, a_topology_groups_only_databases_1_to_15)
{
	static const char *const masks[] = {
	    "65534:2", "1:0", "0:1", "65536:0", "2", "2:", "2:0:0", "2:0:", "2:0:4", "1:0:1"};

	for (size_t i = 0; i < sizeof(masks) / sizeof(masks[0]); i++) {
		struct topology *t;
		char text[80];

		(void)snprintf(
		    text, sizeof(text), "ringcache-topology 1 1 c native:%s 0 0 a:1", masks[i]);
		cr_assert_eq(topology_decode(&t, slice_of_string(text)),
		    i == 0 ? TOPOLOGY_OK : TOPOLOGY_BAD_RING);
		topology_free(&t);
	}
}
