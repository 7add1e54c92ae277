/* t/types/test_zset.c: scores as text, and large sorted sets and their algebra against a model.
 * t/resp/diff.py compares options, errors and events with Redis. */
#include <math.h>

#include "proto/resp/double.h"
#include "proto/resp/number.h"
#include "server/resp/types/geo/earth.h"
#include "server/resp/types/zset/zset.h"
#include "t/resp/dialogue.h"

#define OK      "+OK\r\n"
#define MEMBERS 4000u
#define SCORES  40 /* the most that an input has */
#define INPUTS  3u

/* ---------------------------------------------------------------- scores */

Test(zset, scores_have_the_text_of_redis_7_2)
{
	static const char *const cases[][2] = {{"0.10", "0.1"}, {"-0", "-0"}, {"+inf", "inf"},
	    {"-Infinity", "-inf"}, {"1e17", "100000000000000000"}, {"1e19", "1e+19"},
	    {"0x10", "16"}, {"1e-6", "0.000001"}, {"1e-7", "1e-7"}, {"4.9e-324", "5e-324"},
	    {".5", "0.5"}, {"5.", "5"}, {"1798349104.956663", "1798349104.956663"},
	    {"12345.1234567", "1.23451234567e+4"}, {"9007199254740993.0", "9007199254740992"},
	    {"9007199254740993.001", "9007199254740994"},
	    {"18446744073709551616", "18446744073709552000"},
	    {"1.7976931348623157e308", "1.7976931348623157e+308"}};
	static const char *const wrong[] = {
	    "", "-", ".", " 1", "1 ", "nan", "1e999", "1e-999", "1..2"};
	char text[RESP_DOUBLE_MAX];
	double v;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		cr_assert(resp_parse_double(slice_of_string(cases[i][0]), &v), "%s", cases[i][0]);
		*resp_format_double(text, v) = '\0';
		cr_assert_str_eq(text, cases[i][1]);
	}
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		cr_assert_not(resp_parse_double(slice_of_string(wrong[i]), &v), "%s", wrong[i]);
}

Test(zset, scores_agree_with_strtod)
{
	struct random_state r = {1};

	for (uint64_t i = 0; i < 30000; i++) {
		const uint64_t bits = (i % 2047) << 52 | random_next(&r) >> 12;
		char text[RESP_DOUBLE_MAX];
		size_t len;
		double v;

		memcpy(&v, &bits, sizeof(v));
		*resp_format_double(text, v) = '\0';
		if (zset_order(strtod(text, NULL)) != zset_order(v))
			cr_assert_fail("%a was printed as %s", v, text);
		len = (size_t)(number_format_u64(text, (random_next(&r) >> i % 32) | 16) - text);
		text[len] = '\0';
		text[random_below(&r, len)] = '.';
		if (!resp_parse_double(slice_of(text, len), &v) ||
		    zset_order(strtod(text, NULL)) != zset_order(v))
			cr_assert_fail("%s was parsed as %a", text, v);
	}
}

/* Short mantissas make ties, and long runs of ones make carries. */
Test(zset, floats_agree_with_printf)
{
	struct random_state r = {1};

	for (unsigned i = 0; i < 60000; i++) {
		const uint64_t bits = (i % 5 == 0 ? UINT64_MAX : random_next(&r)) >> i % 64;
		const long double v = ldexpl((long double)bits, 4 - (int)random_below(&r, 140));
		char text[RESP_FLOAT_MAX], expected[64];
		int len = snprintf(expected, sizeof(expected), "%.17Lf", i % 3 == 0 ? -v : v);

		while (expected[len - 1] == '0')
			len--;
		expected[expected[len - 1] == '.' ? len - 1 : len] = '\0';
		*resp_format_float(text, i % 3 == 0 ? -v : v) = '\0';
		if (strcmp(text, strcmp(expected, "-0") == 0 ? "0" : expected) != 0)
			cr_assert_fail("%s was printed as %s", expected, text);
	}
}

/* ---------------------------------------------------------------- positions */

static double
random_within(struct random_state *r, double most)
{
	return most * ((double)random_below(r, 2000001) / 1000000 - 1);
}

/* The edge of each area passes through the point, or misses it by a little or by much. */
Test(zset, geo_filters_agree_with_distances)
{
	struct random_state r = {1};

	for (unsigned i = 0; i < 200000; i++) {
		const double spread = ldexp(360, -(int)random_below(&r, 24));
		const struct geo_point centre = {random_within(&r, 180), random_within(&r, 85)};
		const struct geo_point p = {centre.longitude + random_within(&r, spread),
		    centre.latitude + random_within(&r, spread)};
		struct geo_area area = {centre, 0, (double)INFINITY, i % 2 == 0};
		const struct geo_point beside = {centre.longitude, p.latitude};
		const double distance =
		    area.is_box ? geo_distance(p, beside) : geo_distance(centre, p);
		struct geo_filter filter;

		area.east =
		    distance * (1 + random_within(&r, ldexp(1, -(int)random_below(&r, 60))));
		filter = geo_filter_of(&area);
		if (geo_is_on_map(p) && geo_filter_passes(&filter, p) != (distance <= area.east))
			cr_assert_fail("%a metres in an area of %a", distance, area.east);
	}
}

/* ---------------------------------------------------------------- the model */

struct model {
	int scores[MEMBERS]; /* 0 = not a member */
};

/* Names ascend with their numbers. A few are longer than a node of the tree. */
static void
add_name(struct buffer *b, unsigned member)
{
	const int padding = member % 700 == 699 ? 2500 : 0;

	buffer_printf(b, "$%d\r\n%04u%*s\r\n", 4 + padding, member, padding, "");
}

static void
add_score(struct buffer *b, int score)
{
	buffer_printf(b, "$%d\r\n%d\r\n", snprintf(NULL, 0, "%d", score), score);
}

static unsigned
length_of(const struct model *m)
{
	unsigned n = 0;

	for (unsigned i = 0; i < MEMBERS; i++)
		n += m->scores[i] != 0;
	return n;
}

static void
hear_number(struct speaker *s, unsigned n)
{
	char text[16];

	(void)snprintf(text, sizeof(text), ":%u\r\n", n);
	HEAR(s, text);
}

/* Fills M with random scores for every STEP-th member, and adds them to KEY. The reply is not read. */
static void
fill(struct speaker *s, const char *key, bool is_set, struct model *m, unsigned step)
{
	static struct random_state r = {1};
	struct buffer b = {0};

	for (unsigned i = 0; i < MEMBERS; i++)
		m->scores[i] = i % step == 0 ? 1 + (int)random_below(&r, is_set ? 1 : SCORES) : 0;
	buffer_printf(&b, "*%u\r\n$4\r\n%s\r\n$%zu\r\n%s\r\n", 2 + length_of(m) * (is_set ? 1 : 2),
	    is_set ? "SADD" : "ZADD", strlen(key), key);
	for (unsigned i = 0; i < MEMBERS; i += step) {
		if (!is_set)
			add_score(&b, m->scores[i]);
		add_name(&b, i);
	}
	talk_send(s, buffer_bytes(&b));
	buffer_fini(&b);
}

static void
hear_members(struct speaker *s, const struct model *m, bool is_reversed)
{
	const int highest = SCORES * INPUTS;
	struct buffer b = {0};

	buffer_printf(&b, "*%u\r\n", 2 * length_of(m));
	for (int k = 0; k < highest; k++)
		for (unsigned j = 0; j < MEMBERS; j++) {
			const unsigned i = is_reversed ? MEMBERS - 1 - j : j;

			if (m->scores[i] == (is_reversed ? highest - k : 1 + k)) {
				add_name(&b, i);
				add_score(&b, m->scores[i]);
			}
		}
	buffer_append(&b, slice_of("", 1));
	cr_assert_not(b.failed);
	HEAR(s, buffer_bytes(&b).ptr);
	buffer_fini(&b);
}

/* ZRANGE reads the second section of a tree, and ZUNION the first. */
static void
expect_key(struct speaker *s, const char *key, const struct model *m)
{
	talk_ask(s, "ZRANGE %s 0 -1 WITHSCORES", key);
	hear_members(s, m, false);
	talk_ask(s, "ZUNION 1 %s WITHSCORES", key);
	hear_members(s, m, false);
}

/* Takes the scores from MIN to MAX out of M. */
static struct model
cut(struct model *m, int min, int max)
{
	struct model part = {{0}};

	for (unsigned i = 0; i < MEMBERS; i++)
		if (m->scores[i] >= min && m->scores[i] <= max) {
			part.scores[i] = m->scores[i];
			m->scores[i] = 0;
		}
	return part;
}

/* ---------------------------------------------------------------- one key */

static void
read_and_remove_ranges(unsigned nodes, unsigned step)
{
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0);
	struct model m, part;

	fill(s, "z", false, &m, step);
	hear_number(s, length_of(&m));
	fill(s, "z", false, &m, step);
	hear_number(s, 0);
	expect_key(s, "z", &m);

	part = cut(&m, 6, 25);
	talk_ask(s, "ZRANGE z 25 (5 BYSCORE REV WITHSCORES");
	hear_members(s, &part, true);
	talk_ask(s, "ZRANGESTORE copy z 6 (26 BYSCORE");
	hear_number(s, length_of(&part));
	expect_key(s, "copy", &part);
	talk_ask(s, "ZREMRANGEBYSCORE z 5.5 25");
	hear_number(s, length_of(&part));
	expect_key(s, "z", &m);

	part = cut(&m, 28, SCORES);
	talk_ask(s, "ZPOPMAX z %u", length_of(&part));
	hear_members(s, &part, true);
	talk_ask(s, "ZPOPMIN z 9223372036854775807");
	hear_members(s, &m, false);
	SAY(s, "EXISTS z", ":0\r\n");
	talk_free(t);
}

Test(zset, ranges_are_read_and_removed)
{
	read_and_remove_ranges(0, 50);
	read_and_remove_ranges(0, 1);
	read_and_remove_ranges(3, 1);
}

/* One ZREM names members in their order, but skips some and repeats some. */
static void
remove_in_order(unsigned step)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct buffer names = {0}, head = {0};
	unsigned named = 0, removed = 0;
	struct model m;

	fill(s, "z", false, &m, step);
	hear_number(s, length_of(&m));
	for (unsigned k = 0; k < SCORES * MEMBERS; k++) {
		const unsigned i = k % MEMBERS;

		if (m.scores[i] != 1 + (int)(k / MEMBERS) || i % 41 == 0)
			continue;
		for (unsigned times = i % 37 == 0 ? 2 : 1; times > 0; times--, named++)
			add_name(&names, i);
		m.scores[i] = 0;
		removed++;
	}
	buffer_printf(&head, "*%u\r\n$4\r\nZREM\r\n$1\r\nz\r\n", 2 + named);
	buffer_append(&head, buffer_bytes(&names));
	talk_send(s, buffer_bytes(&head));
	hear_number(s, removed);
	expect_key(s, "z", &m);
	buffer_fini(&names);
	buffer_fini(&head);
	talk_free(t);
}

Test(zset, members_are_removed_in_their_order)
{
	remove_in_order(1);
	remove_in_order(20);
	remove_in_order(50);
}

Test(zset, a_tree_with_equal_scores_is_ordered_by_member)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct model m;

	fill(s, "z", true, &m, 2);
	hear_number(s, 2000);
	SAY(s, "ZUNIONSTORE z 1 z WEIGHTS -1.5", ":2000\r\n");
	SAY(s, "ZLEXCOUNT z [0010 (0020", ":5\r\n");
	SAY(s, "ZLEXCOUNT z (0009 [3998", ":1995\r\n");
	SAY(s, "ZREVRANGEBYLEX z (1000 - LIMIT 2 1", "*1\r\n$4\r\n0994\r\n");
	SAY(s, "ZRANGEBYLEX z - + LIMIT 9223372036854775807 9223372036854775807", "*0\r\n");
	SAY(s, "ZREVRANK z 3990 WITHSCORE", "*2\r\n:4\r\n$4\r\n-1.5\r\n");
	SAY(s, "ZRANK z 3991 WITHSCORE", "*-1\r\n");
	SAY(s, "ZREMRANGEBYLEX z (0000 +", ":1999\r\n");
	SAY(s, "ZADD z -0 b 0 a -inf c inf d", ":4\r\n");
	SAY(s, "ZRANGEBYSCORE z -0 0", "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
	SAY(s, "ZCOUNT z (-inf (inf", ":3\r\n");
	SAY(s, "ZINCRBY z -inf d", "-ERR resulting score is not a number (NaN)\r\n");
	talk_free(t);
}

/* ---------------------------------------------------------------- algebra */

static struct model
combine(const char *operation, const struct model in[INPUTS])
{
	struct model m;

	for (unsigned i = 0; i < MEMBERS; i++) {
		const int a = in[0].scores[i], b = in[1].scores[i], c = in[2].scores[i];
		const bool is_kept =
		    operation[0] == 'U' || (operation[0] == 'I' ? a * b * c > 0 : b + c == 0);

		m.scores[i] = is_kept ? a + b + c : 0;
	}
	return m;
}

/* In a cluster, each input has its own node. The second is always a set. */
static void
check_algebra(unsigned nodes, bool of_sets, const unsigned steps[INPUTS])
{
	static const char *const operations[] = {"UNION", "INTER", "DIFF"};
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0);
	char k[INPUTS][64], to[64];
	struct model in[INPUTS], m;

	for (unsigned i = 0; i < INPUTS; i++) {
		fill(s, talk_key_of(t, nodes > 0 ? i : 0, operations[i], k[i]), of_sets || i == 1,
		    &in[i], steps[i]);
		hear_number(s, length_of(&in[i]));
	}
	(void)talk_key_of(t, nodes / 2, "to", to);
	for (unsigned i = 0; i < 3; i++) {
		m = combine(operations[i], in);
		talk_ask(s, "Z%s 3 %s %s %s WITHSCORES", operations[i], k[0], k[1], k[2]);
		hear_members(s, &m, false);
		talk_ask(s, of_sets ? "S%sSTORE %s %s %s %s" : "Z%sSTORE %s 3 %s %s %s",
		    operations[i], to, k[0], k[1], k[2]);
		hear_number(s, length_of(&m));
		for (unsigned j = 0; of_sets && j < MEMBERS; j++)
			m.scores[j] = m.scores[j] != 0;
		talk_ask(s, "ZDIFF 1 %s WITHSCORES", to);
		hear_members(s, &m, false);
		if (!of_sets)
			expect_key(s, to, &m);
	}
	talk_ask(s, "ZDIFF 2 %s %s", k[1], k[1]);
	HEAR(s, "*0\r\n");
	talk_ask(s, "ZINTERCARD 2 %s %s LIMIT 300", k[1], k[1]);
	hear_number(s, length_of(&in[1]) < 300 ? length_of(&in[1]) : 300);
	talk_free(t);
}

Test(zset, algebra_follows_the_model)
{
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		check_algebra(nodes, false, (const unsigned[]){3, 5, 50});
		check_algebra(nodes, false, (const unsigned[]){5, 2, 3});
		check_algebra(nodes, true, (const unsigned[]){41, 3, 4});
		check_algebra(nodes, false, (const unsigned[]){3, 2, 2});
		check_algebra(nodes, true, (const unsigned[]){4, 3, 3});
		check_algebra(nodes, false, (const unsigned[]){100, 150, 250});
		check_algebra(nodes, true, (const unsigned[]){100, 150, 250});
	}
}

/* Gives the set "s" N members: the numbers from 0 on, each after PREFIX. */
static void
fill_set(struct speaker *s, const char *prefix, unsigned n)
{
	SAY(s, "SET s 1", OK);
	SAY(s, "DEL s", ":1\r\n");
	for (unsigned i = n; i-- > 0;) {
		talk_ask(s, "SADD s %s%u", prefix, i);
		hear_number(s, 1);
	}
}

/* Each side of the limits of the packed forms, and of the members that a command collects. */
Test(zset, a_stored_result_of_any_size_can_be_searched)
{
	static const char long_prefix[] = "so-long-that-a-sorted-set-has-the-member-only-once:";
	static const struct {
		const char *prefix;
		unsigned count;
	} cases[] = {{"m", 128}, {"m", 129}, {"", 512}, {"", 513}, {long_prefix, 70},
	    {long_prefix, 90}, {long_prefix, 2500}, {"m", 9000}};
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const unsigned n = cases[i].count;

		fill_set(s, cases[i].prefix, n);
		talk_ask(s, "SUNIONSTORE set s");
		hear_number(s, n);
		talk_ask(s, "ZINTERSTORE zset 1 s WEIGHTS 2");
		hear_number(s, n);
		talk_ask(s, "ZRANGESTORE range zset 0 -1"); /* not in the order of hashes */
		hear_number(s, n);
		for (unsigned j = 0; j < n; j++) {
			talk_ask(s, "SREM set %s%u", cases[i].prefix, j);
			hear_number(s, 1);
			talk_ask(s, "ZREM zset %s%u", cases[i].prefix, j);
			hear_number(s, 1);
			talk_ask(s, "ZREM range %s%u", cases[i].prefix, j);
			hear_number(s, 1);
		}
		SAY(s, "EXISTS set zset range", ":0\r\n");
	}
	SAY(s, "SADD numbers 7 -3 100", ":3\r\n");
	SAY(s, "SUNIONSTORE set numbers", ":3\r\n");
	SAY(s, "SMEMBERS set", "*3\r\n$2\r\n-3\r\n$1\r\n7\r\n$3\r\n100\r\n");
	talk_free(t);
}

static bool
runs_at_once(struct speaker *s, const char *command, unsigned reply)
{
	bool has_replied;

	talk_ask(s, "%s", command);
	has_replied = conn_want(s->c) & CONN_WANT_OUTPUT;
	hear_number(s, reply);
	return has_replied;
}

Test(zset, only_a_command_that_reads_small_keys_runs_at_once)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct model m;

	fill(s, "large", false, &m, 1);
	hear_number(s, MEMBERS);
	SAY(s, "RPUSH words a 1", ":2\r\n");
	talk_send(s, SLICE_LITERAL("PING\r\nSORT words STORE to\r\nSINTER words\r\nEXISTS to\r\n"));
	HEAR(s,
	    "+PONG\r\n-ERR One or more scores can't be converted into double\r\n"
	    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n:0\r\n");
	talk_ask(s, "ZINTERCARD 2 large large");
	talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	hear_number(s, MEMBERS);

	/* A large key may be searched. */
	SAY(s, "ZADD large 1 a", ":1\r\n");
	SAY(s, "ZADD small 1 a 2 b", ":2\r\n");
	cr_assert(runs_at_once(s, "ZINTERCARD 2 large small", 1));
	cr_assert(runs_at_once(s, "ZDIFFSTORE to 2 small large", 1));
	cr_assert_not(runs_at_once(s, "ZDIFFSTORE to 2 large small", MEMBERS));
	cr_assert_not(runs_at_once(s, "ZINTERSTORE other 2 large large", MEMBERS + 1));
	cr_assert_not(runs_at_once(s, "ZUNIONSTORE union 2 small large", MEMBERS + 2));

	/* Or a few of its elements may be read in their order. */
	cr_assert(runs_at_once(s, "SORT large BY nosort LIMIT 5 100 STORE page", 100));
	cr_assert_not(runs_at_once(s, "SORT large BY nosort STORE all", MEMBERS + 1));
	cr_assert_not(runs_at_once(s, "SORT large BY w* LIMIT 5 10 STORE weighed", 10));
	for (unsigned i = 0; i < 100; i++) {
		talk_ask(s, "RPUSH long %03000u", i);
		hear_number(s, i + 1);
	}
	cr_assert_not(runs_at_once(s, "SORT long BY nosort LIMIT 0 100 STORE copy", 100));
	fill_set(s, "m", MEMBERS);
	cr_assert_not(runs_at_once(s, "SORT s BY nosort LIMIT 5 10 STORE some", 10));
	talk_free(t);
}

Test(zset, a_union_tells_members_with_one_hash_apart)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	cr_assert_eq(
	    members_hash(SLICE_LITERAL("m114776")), members_hash(SLICE_LITERAL("m225967")));
	SAY(s, "ZADD a 1 m114776 2 m225967", ":2\r\n");
	SAY(s, "ZADD b 20 m114776 10 m225967", ":2\r\n");
	SAY(s, "ZUNION 2 a b WITHSCORES",
	    "*4\r\n$7\r\nm225967\r\n$2\r\n12\r\n$7\r\nm114776\r\n$2\r\n21\r\n");
	talk_free(t);
}

/* Returns a client whose union is under way. */
static struct speaker *
begin_union(struct talk *t)
{
	struct speaker *s = talk_client(t, 0);
	struct model m;

	fill(s, "source", false, &m, 1);
	hear_number(s, MEMBERS);
	SAY(s, "ZADD other 1 x", ":1\r\n");
	SAY(s, "SET to before EX 100", OK);
	talk_ask(s, "ZUNIONSTORE to 2 source other");
	for (unsigned i = 0; i < 3; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	return s;
}

Test(zset, a_long_union_delays_only_its_keys)
{
	struct talk *t = talk_new(0);
	struct speaker *s = begin_union(t), *other = talk_client(t, 0);

	SAY(other, "SET unrelated 1", OK);
	cr_assert_eq(s->received.len, 0);
	talk_ask(other, "ZCARD to");
	hear_number(other, MEMBERS + 1);
	hear_number(s, MEMBERS + 1);
	SAY(s, "TTL to", ":-1\r\n");
	talk_free(t);
}

Test(zset, a_union_keeps_nothing_of_a_flushed_input)
{
	struct talk *t = talk_new(0);
	struct speaker *s = begin_union(t), *other = talk_client(t, 0);

	SAY(other, "FLUSH_PREFIX source", OK);
	hear_number(s, 1);
	SAY(s, "ZRANGE to 0 -1", "*1\r\n$1\r\nx\r\n");
	talk_free(t);
}

Test(zset, a_result_that_is_too_large_leaves_the_destination)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct slice words[2 + 100] = {SLICE_LITERAL("SADD"), SLICE_LITERAL("s")};
	char members[100][36] = {{0}};

	/* A sorted set has such members twice, which is more than half of 12 MiB. Both stay
	 * below three quarters, so the set is not evicted. */
	cr_assert(store_limit_set(talk_machine(t, 0)->worker->store, 12u << 20));
	for (unsigned n = 0; n < 55000;) {
		for (unsigned i = 0; i < 100; i++, n++)
			words[2 + i] =
			    slice_of(memcpy(members[i], &n, sizeof(n)), sizeof(members[i]));
		talk_send_words(s, words, 2 + 100);
		hear_number(s, 100);
	}
	SAY(s, "SET to before", OK);
	SAY(s, "ZINTERSTORE to 2 s s WEIGHTS 0.1 0.7",
	    "-OOM a key may use at most half of 'maxmemory' (--memory-limit)\r\n");
	SAY(s, "GET to", "$6\r\nbefore\r\n");
	talk_free(t);
}
