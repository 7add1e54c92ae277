/* t/types/test_members.c: what t/resp/diff.py cannot compare for hashes, sets and bitmaps: order,
 * cursors, random picks, limits, and changes in place. */
#include "server/resp/types/members.h"
#include "server/resp/types/prefetch.h"
#include "t/resp/replies.h"

#define MANY 600u

static struct talk *t;
static struct speaker *s;

static void
setup(void)
{
	t = talk_new(0);
	s = talk_client(t, 0);
}

static void
teardown(void)
{
	talk_free(t);
}

TestSuite(members, .init = setup, .fini = teardown);
TestSuite(bits, .init = setup, .fini = teardown);

/* Runs VERB on the set "s" for each number from FROM to below TO. */
static void
for_numbers(const char *verb, unsigned from, unsigned to)
{
	for (unsigned i = from; i < to; i++) {
		talk_ask(s, "%s s %u", verb, i);
		HEAR(s, ":1\r\n");
	}
}

/* A pipeline on a large tree reads the arguments of commands that have not run yet. */
Test(members, a_mixed_pipeline_on_a_large_set)
{
	for (unsigned i = 0; i < PREFETCH_ENTRIES_MIN / 10; i++) {
		talk_ask(s, "SADD s a%u b%u c%u d%u e%u f%u g%u h%u i%u j%u", i, i, i, i, i, i, i,
		    i, i, i);
		HEAR(s, ":10\r\n");
	}
	talk_send(s,
	    SLICE_LITERAL("*3\r\n$4\r\nSADD\r\n$1\r\ns\r\n$0\r\n\r\n"
			  "SISMEMBER s j7\r\n"
			  "*3\r\n$4\r\nSREM\r\n$1\r\ns\r\n$2\r\nj7\r\n"
			  "*3\r\n$4\r\nSREM\r\n$1\r\ns\r\n$2\r\nj7\r\n"
			  "*2\r\n$3\r\nDEL\r\n$1\r\ns\r\n"
			  "*3\r\n$4\r\nSADD\r\n$1\r\ns\r\n$2\r\na1\r\n"
			  "*1\r\n$4\r\nPING\r\n"));
	HEAR(s, ":1\r\n:1\r\n:1\r\n:0\r\n:1\r\n:1\r\n+PONG\r\n");
}

static unsigned
hear_member(void)
{
	char *text = hear_bulk(s);
	const unsigned n = (unsigned)strtoul(text, NULL, 10);

	free(text);
	return n;
}

/* Takes an array of numbers, marks those below MANY, which must be new, and returns their count. */
static unsigned
hear_distinct(bool seen[MANY])
{
	unsigned count = 0;

	for (int64_t left = hear_number(s, '*'); left > 0; left--) {
		const unsigned n = hear_member();

		if (n >= MANY)
			continue;
		cr_assert_not(seen[n], "%u came twice", n);
		seen[n] = true;
		count++;
	}
	return count;
}

Test(members, the_layout_in_files_stays)
{
	char prefix[MEMBERS_PREFIX];

	cr_assert(slice_equal(
	    members_prefix(prefix, SLICE_LITERAL("")), SLICE_LITERAL("\0\x38\xd3\x94\xc2")));
}

Test(members, small_ones_have_the_order_of_redis)
{
	SAY(s, "HSET h b 1 c 2 a 3 b 44", ":3\r\n");
	SAY(s, "HVALS h", "*3\r\n$2\r\n44\r\n$1\r\n2\r\n$1\r\n3\r\n");
	SAY(s, "SADD s 10 -3 9 x 1", ":5\r\n");
	SAY(s, "SMEMBERS s", "*5\r\n$2\r\n-3\r\n$1\r\n9\r\n$2\r\n10\r\n$1\r\nx\r\n$1\r\n1\r\n");
}

static void
expect_fields(unsigned step, unsigned end)
{
	talk_ask(s, "HKEYS h");
	cr_assert_eq(hear_number(s, '*'), end / step);
	for (unsigned i = 0; i < end; i += step)
		cr_assert_eq(hear_member(), i);
}

Test(members, a_hash_of_any_size_keeps_the_order_of_512_fields)
{
	bool seen[MANY] = {0};

	for (unsigned i = 0; i < 512; i++) {
		talk_ask(s, "HSET h %u %064d", i, 0);
		HEAR(s, ":1\r\n");
	}
	expect_fields(1, 512);
	SAY(s, "COPY h more", ":1\r\n");
	for (unsigned i = 1; i < 512; i += 2) {
		talk_ask(s, "HDEL h %u %u", i, i);
		HEAR(s, ":1\r\n");
	}
	expect_fields(2, 512);
	SAY(s, "HSET more 512 v", ":1\r\n");
	talk_ask(s, "HKEYS more");
	cr_assert_eq(hear_distinct(seen), 513);
}

Test(members, ordered_fields_may_have_one_hash)
{
	cr_assert_eq(members_hash(SLICE_LITERAL("f216268")), members_hash(SLICE_LITERAL("f94994")));
	talk_ask(s, "HSET h f216268 1 x %05000d f94994 2", 0);
	SAY(s, "HSET h x y", ":3\r\n:0\r\n");
	SAY(s, "HVALS h", "*3\r\n$1\r\n1\r\n$1\r\ny\r\n$1\r\n2\r\n");
	SAY(s, "HDEL h f94994 x f216268", ":3\r\n");
	SAY(s, "EXISTS h", ":0\r\n");
}

Test(members, a_growing_value_makes_a_tree)
{
	SAY(s, "HSET h a 1 b 2 c 3", ":3\r\n");
	for (int len = 4060; len < 4100; len++) {
		talk_ask(s, "HSET h b %0*d", len, 0);
		HEAR(s, ":0\r\n");
		SAY(s, "HMGET h a c", "*2\r\n$1\r\n1\r\n$1\r\n3\r\n");
		talk_ask(s, "HSTRLEN h b");
		cr_assert_eq(hear_number(s, ':'), len);
	}
}

Test(members, a_longer_key_makes_a_tree)
{
	SAY(s, "HSET h a 1 b 2", ":2\r\n");
	SAY(s, "ZADD z 1 a 2 b", ":2\r\n");
	talk_ask(s, "COPY h %05000d", 0);
	talk_ask(s, "HGET %05000d b", 0);
	talk_ask(s, "RENAME z %05000d", 0);
	talk_ask(s, "ZRANK %05000d b", 0);
	HEAR(s, ":1\r\n$1\r\n2\r\n+OK\r\n:1\r\n");
}

Test(members, a_scan_returns_each_lasting_member_once)
{
	unsigned cursor = 0, found = 0, next = MANY;
	bool seen[MANY] = {0};

	for_numbers("SADD", 0, MANY + 50);
	do {
		talk_ask(s, "SSCAN s %u", cursor);
		HEAR(s, "*2\r\n");
		cursor = hear_member();
		cr_assert_leq(cursor, INT32_MAX);
		found += hear_distinct(seen);
		for_numbers("SREM", next, next + 5);
		for_numbers("SADD", next + 50, next + 55);
		next += 5;
	} while (cursor != 0);
	cr_assert(found == MANY && next >= MANY + 5 * MANY / 10);
	SAY(s, "SSCAN s 4294967296", "*2\r\n$1\r\n0\r\n*0\r\n");
}

Test(members, a_scan_continues_at_a_cursor_of_release_0_4)
{
	for_numbers("SADD", 0, 2 * MANY);
	for (unsigned i = 0; i < 2 * MANY; i++) {
		char member[16];

		(void)snprintf(member, sizeof(member), "%u", i);
		talk_ask(
		    s, "SSCAN s %u COUNT 1 MATCH %u", members_hash(slice_of_string(member)), i);
		HEAR(s, "*2\r\n");
		(void)hear_member();
		HEAR(s, "*1\r\n");
		cr_assert_eq(hear_member(), i);
	}
}

Test(members, a_scan_returns_colliding_members_together)
{
	const uint32_t hash = members_hash(SLICE_LITERAL("120558"));

	cr_assert_eq(hash, members_hash(SLICE_LITERAL("226974")));
	talk_ask(s, "SADD s 120558 226974 %05000d", 0);
	HEAR(s, ":3\r\n");
	talk_ask(s, "SSCAN s %u COUNT 1", hash);
	HEAR(s, "*2\r\n");
	cr_assert_neq(hear_member(), hash);
	HEAR(s, "*2\r\n$6\r\n120558\r\n$6\r\n226974\r\n");
}

Test(members, picks_are_distinct_and_pops_remove_them)
{
	bool picked[MANY] = {0}, popped[MANY] = {0};

	for_numbers("SADD", 0, MANY);
	talk_ask(s, "SRANDMEMBER s %u", MANY - 1);
	cr_assert_eq(hear_distinct(picked), MANY - 1);
	talk_ask(s, "SPOP s");
	popped[hear_member() % MANY] = true;
	talk_ask(s, "SPOP s 399");
	cr_assert_eq(hear_distinct(popped), 399);
	talk_ask(s, "SPOP s 1000");
	cr_assert_eq(hear_distinct(popped), MANY - 400);
	SAY(s, "EXISTS s", ":0\r\n");
}

/* A fair pick misses a pair once in 10^16 runs. */
Test(members, every_pair_is_picked)
{
	for_numbers("SADD", 0, 4);
	for (int count = -2; count <= 2; count += 4) {
		unsigned pairs = 0;

		for (unsigned i = 0; i < 640; i++) {
			unsigned first;

			talk_ask(s, "SRANDMEMBER s %d", count);
			HEAR(s, "*2\r\n");
			first = hear_member();
			pairs |= 1u << (4 * first + hear_member());
		}
		cr_assert_eq(__builtin_popcount(pairs), count < 0 ? 16 : 12);
	}
}

Test(members, costly_arguments_are_refused)
{
	talk_ask(s, "SADD s %08000d", 0);
	HEAR(s, ":1\r\n");
	SAY(s, "SRANDMEMBER s -10000001",
	    "-ERR value is out of range, must be at least -10000000\r\n");
	talk_ask(s, "SSCAN s 0 MATCH *%04000d*", 1);
	HEAR(s, "-ERR comparing a member with this pattern takes too long\r\n");
}

/* ---------------------------------------------------------------- bitmaps */

/* Reads the large value of "b", and pins it. */
static struct store_view
pinned_bitmap(struct store *st)
{
	const struct store_key key = store_key(st, "b", 1);
	struct store_view view;

	cr_assert(store_read_begin(st, &key, STORE_READ_VALUE, &view) && store_read_end(st, &view));
	cr_assert_not_null(view.pin);
	return view;
}

Test(bits, a_value_is_changed_in_place_unless_it_is_pinned)
{
	struct store *st = talk_machine(t, 0)->server.store;
	struct store_view before, after;
	struct slice piece;
	uint32_t cursor = 0;
	char bytes[2];

	SAY(s, "SETBIT b 8000000 1", ":0\r\n");
	before = pinned_bitmap(st);
	cr_assert(store_pin_next(st, before.pin, &cursor, &piece.ptr, &piece.len));
	store_unpin(st, before.pin);
	talk_ask(s, "BITFIELD b SET u8 %zu 18", piece.len * 8 - 4);
	HEAR(s, "*1\r\n:0\r\n");
	after = pinned_bitmap(st);
	cr_assert(after.pin == before.pin && after.version > before.version);
	talk_ask(s, "BITFIELD b SET u8 %zu 255", piece.len * 8 - 4);
	HEAR(s, "*1\r\n:18\r\n");
	store_view_read(st, &after, piece.len - 1, bytes, 2);
	cr_assert(bytes[0] == 0x01 && bytes[1] == 0x20);
	store_unpin(st, after.pin);
	SAY(s, "BITCOUNT b", ":9\r\n");
}

Test(bits, a_refused_write_changes_nothing)
{
	SAY(s, "SET b a", "+OK\r\n");
	SAY(s, "BITFIELD b SET u8 0 0 SET u8 4294967295 1",
	    "-ERR string exceeds maximum allowed size (--max-item-size is 1048576 bytes)\r\n");
	SAY(s, "GET b", "$1\r\na\r\n");
}
