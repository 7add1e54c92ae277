/* server/resp/types/members_commands.c: the commands that hashes, sets and sorted sets share. */
#include <endian.h>
#include <inttypes.h>
#include <sys/param.h>

#include "base/glob.h"
#include "base/number.h"
#include "server/core/conn.h"
#include "server/link/link.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/members.h"

#define SCAN_DEFAULT_COUNT 10

/* Comparing one member with a pattern may take this many steps, and some more for each byte. */
#define MATCH_STEPS          ((size_t)1 << 20)
#define MATCH_STEPS_PER_BYTE 8u

/* With a negative count, the size of the key does not limit the reply. */
#define REPEATS_MAX 10000000u

#define SHUFFLE_ROUNDS 16u
#define SPARE_TRIES    1000u

void
members_count_body(struct collection *k, void *state UNUSED)
{
	resp_integer(k->conn, members_count_living(&k->s));
}

void
members_exists_body(struct collection *k, void *state UNUSED)
{
	uint32_t rank;

	resp_integer(k->conn, members_find(&k->s, k->call->argv[2], &rank));
}

static void
remove_body(struct collection *k, void *state)
{
	struct members_progress *p = state;
	uint32_t rank;

	for (; p->next < k->call->argc && k->s.count > 0; p->next++) {
		if (collection_pause_writes(k, false))
			return;
		if (members_find(&k->s, k->call->argv[p->next], &rank)) {
			members_remove(&k->s, rank);
			p->counted++;
		}
	}
	resp_integer(k->conn, p->counted);
}

void
members_exec_remove(const struct resp_call *call, enum store_type type, enum notify_change event)
{
	const struct members_progress p = {.next = 2};

	collection_write(call, type, event, remove_body, &p, sizeof(p));
}

/* ---------------------------------------------------------------- scans
 *
 * Members are in the order of their hashes. A *range* is the first 24 bits of a hash, and its
 * members are returned together. The cursor is below 2^31:
 *
 *	[the next range 24][CURSOR_TAG 7]
 *
 * Before release 0.5.0 it was the hash of the next member, as it still is while the cluster has such
 * a node. Taken for a hash, a short cursor lies before its range, and only repeats members. The
 * opposite mistake would skip some, so a short cursor has the tag, and is no member's hash.
 * That member may be deleted meanwhile, so this release returns no hash that has the tag. */

#define RANGE_SHIFT 8u
#define TAG_BITS    7u
#define CURSOR_TAG  0x55u

struct scan {
	members_value_writer *write;
	struct slice pattern;
	uint64_t cursor;
	uint32_t rank, end; /* what remains to be compared; k->notes has the ranks that match */
	bool takes_all; /* no member is compared, and RANK and END are what remains to be replied */
	size_t replied; /* bytes of k->notes */
	bool is_replying;
};

static uint32_t
rank_of_hash(struct structure *s, uint64_t hash)
{
	static const char section = MEMBERS_SECTION;
	const uint32_t bytes = htobe32((uint32_t)hash), count = members_count(s);
	uint32_t rank = count;

	if (hash <= UINT32_MAX)
		(void)structure_find(
		    s, slice_of(&section, 1), slice_of((const char *)&bytes, sizeof(bytes)), &rank);
	return rank < count ? rank : count;
}

static uint64_t
cursor_of_range(uint64_t range)
{
	return range << TAG_BITS | CURSOR_TAG;
}

static bool
has_tag(uint64_t cursor)
{
	return cursor <= INT32_MAX && cursor == cursor_of_range(cursor >> TAG_BITS);
}

static bool
is_short_cursor(struct structure *s, uint64_t cursor)
{
	uint32_t rank;

	if (!has_tag(cursor))
		return false;
	rank = rank_of_hash(s, cursor);
	return rank == members_count(s) || members_hash(members_at(s, rank)) != cursor;
}

/* Chooses about COUNT ranks of a tree. Returns the next cursor. */
static uint64_t
choose_ranks(struct collection *k, struct scan *scan, int64_t count)
{
	const bool uses_hashes = links_have_older(k->conn->worker, FRAME_VERSION_0_5, true);
	struct structure *s = &k->s;
	uint64_t hash = scan->cursor, range;

	if (!uses_hashes && is_short_cursor(s, scan->cursor))
		hash = scan->cursor >> TAG_BITS << RANGE_SHIFT;
	scan->rank = rank_of_hash(s, hash);
	if (count >= scan->end - scan->rank)
		return 0;
	hash = members_hash(members_at(s, scan->rank + (uint32_t)count - 1));
	if (uses_hashes) {
		hash += has_tag(hash + 1) ? 2 : 1;
		scan->end = rank_of_hash(s, hash);
		return scan->end < members_count(s) ? hash : 0;
	}
	range = (hash >> RANGE_SHIFT) + 1;
	while (cursor_of_range(range) <= INT32_MAX && !is_short_cursor(s, cursor_of_range(range)))
		range++;
	scan->end = rank_of_hash(s, range << RANGE_SHIFT);
	return scan->end < members_count(s) ? cursor_of_range(range) : 0;
}

const char *
members_refuse_scan_option(struct slice word)
{
	if (resp_word_is(word, "novalues"))
		return "ERR NOVALUES option can only be used in HSCAN";
	if (resp_word_is(word, "noscores"))
		return "ERR NOSCORES option can only be used in ZSCAN";
	return RESP_SYNTAX_ERROR;
}

/* Returns an error, or NULL. */
static const char *
parse_scan_options(const struct resp_call *call, struct scan *scan, int64_t *count)
{
	for (uint32_t i = 3; i<call->argc && * count> 0; i++) {
		const struct slice word = call->argv[i];

		if ((call->cmd->op == OP_RESP_HSCAN && resp_word_is(word, "novalues")) ||
		    (call->cmd->op == OP_RESP_ZSCAN && resp_word_is(word, "noscores")))
			scan->write = NULL;
		else if (i + 1 < call->argc && resp_word_is(word, "match"))
			scan->pattern = call->argv[++i];
		else if (i + 1 == call->argc || !resp_word_is(word, "count"))
			return members_refuse_scan_option(word);
		else if (!resp_parse_integer(call->argv[++i], count))
			return RESP_NOT_AN_INTEGER;
	}
	return *count > 0 ? NULL : RESP_SYNTAX_ERROR;
}

/* Chooses the ranks to return, and the next cursor. Redis ignores the options of a missing key.
 * False after an error reply. */
static bool
scan_begin(struct collection *k, struct scan *scan)
{
	struct structure *s = &k->s;
	int64_t count = SCAN_DEFAULT_COUNT;
	const char *error = s->found ? parse_scan_options(k->call, scan, &count) : NULL;

	if (error != NULL) {
		resp_error(k->conn, "%s", error);
		return false;
	}
	scan->rank = 0;
	scan->end = members_count(s);
	scan->takes_all = slice_is(scan->pattern, "*") && !members_have_expired(s);
	scan->cursor = s->is_tree ? choose_ranks(k, scan, count) : 0;
	return true;
}

/* False after a pause or an error reply. */
static bool
scan_compare(struct collection *k, struct scan *scan)
{
	const bool matches_all = slice_is(scan->pattern, "*");

	for (; scan->rank < scan->end && !collection_pause(k); scan->rank++) {
		const struct slice member = members_at(&k->s, scan->rank);
		const size_t steps = MATCH_STEPS + MATCH_STEPS_PER_BYTE * member.len;
		size_t left = steps;

		if ((matches_all || glob_match_within(scan->pattern, member, &left)) &&
		    !members_is_expired(&k->s, scan->rank))
			buffer_append_u64(k->notes, scan->rank);
		structure_spend(&k->s, steps - left);
		if (left == 0) {
			resp_error(
			    k->conn, "ERR comparing a member with this pattern takes too long");
			return false;
		}
	}
	return scan->rank >= scan->end;
}

static inline void
scan_reply(struct collection *k, const struct scan *scan, uint32_t rank)
{
	resp_bulk(k->conn, members_at(&k->s, rank));
	if (scan->write != NULL)
		scan->write(k->conn, structure_value(&k->s, rank));
}

static void
scan_body(struct collection *k, void *state)
{
	struct scan *scan = state;
	struct slice ranks;
	uint64_t rank;

	if (!k->is_resumed && !scan_begin(k, scan))
		return;
	if (!scan->takes_all && !scan_compare(k, scan))
		return;
	ranks = buffer_bytes(k->notes);
	if (!scan->is_replying) {
		const size_t count =
		    ranks.len / sizeof(rank) + (scan->end - MIN(scan->rank, scan->end));

		resp_array(k->conn, 2);
		resp_bulk_integer(k->conn, (int64_t)scan->cursor);
		resp_array(k->conn, scan->write != NULL ? 2 * count : count);
		scan->is_replying = true;
	}
	for (; scan->rank < scan->end && !collection_pause(k); scan->rank++)
		scan_reply(k, scan, scan->rank);
	slice_advance(&ranks, scan->replied);
	for (; slice_take_u64(&ranks, &rank) && !collection_pause(k); scan->replied += sizeof(rank))
		scan_reply(k, scan, (uint32_t)rank);
}

void
members_exec_scan(const struct resp_call *call, enum store_type type, members_value_writer *write)
{
	struct scan scan = {.write = write, .pattern = SLICE_LITERAL("*")};

	if (number_parse_u64(call->argv[2], &scan.cursor))
		collection_read(call, type, scan_body, &scan, sizeof(scan));
	else
		resp_error(call->conn, "ERR invalid cursor");
}

/* ---------------------------------------------------------------- random members */

/* SplitMix64 (Steele, Lea and Flood, 2014). */
static uint64_t
split_mix(uint64_t *state)
{
	uint64_t x = *state += UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
	return x ^ (x >> 31);
}

static uint64_t
random_number(void)
{
	static _Thread_local uint64_t state;

	if (unlikely(state == 0))
		state = latency_ticks() ^ (uintptr_t)&state;
	return split_mix(&state);
}

uint32_t
members_random_below(uint32_t n)
{
	return (uint32_t)(random_number() % n);
}

/* Element I of the permutation of 0 to N - 1 that SEED selects. It gives distinct ranks without
 * remembering any. This is the swap-or-not shuffle (Hoang, Morris and Rogaway, 2012), after a
 * rotation that makes each rank equally likely. */
static uint32_t
shuffled(uint64_t seed, uint32_t i, uint32_t n)
{
	i = (uint32_t)((seed % n + i) % n);
	for (unsigned round = 0; round < SHUFFLE_ROUNDS; round++) {
		uint64_t key = split_mix(&seed);
		const uint32_t sum = (uint32_t)(((key >> 32) * n) >> 32);
		const uint32_t partner = sum >= i ? sum - i : sum + n - i;

		key += partner > i ? partner : i;
		i = split_mix(&key) & 1 ? partner : i;
	}
	return i;
}

struct picks {
	members_value_writer *write; /* NULL = no values */
	uint64_t count, seed;
	uint32_t done, tries;
	uint32_t sifted; /* ranks; k->notes has the living ones among them */
	bool repeats;
};

static void
reply_pick(struct collection *k, const struct picks *p, uint32_t rank)
{
	const struct slice member = members_at(&k->s, rank);

	if (p->write != NULL && resp_is_3(k->conn))
		resp_array(k->conn, 2);
	resp_bulk(k->conn, member);
	if (p->write != NULL)
		p->write(k->conn, structure_value(&k->s, rank));
}

/* Lists the ranks of the living members. False after a pause. */
static bool
sift(struct collection *k, struct picks *p, uint32_t count)
{
	for (; p->sifted < count && !collection_pause(k); p->sifted++)
		if (!members_is_expired(&k->s, p->sifted))
			buffer_append(
			    k->notes, slice_of((const char *)&p->sifted, sizeof(p->sifted)));
	return p->sifted == count;
}

/* A pick that has expired is skipped. That would take too long if most members have. */
static void
reply_picks(struct collection *k, struct picks *p, uint32_t living)
{
	const bool sifts = living < members_count(&k->s) / 2;
	uint32_t n = members_count(&k->s);

	if (sifts && !sift(k, p, n))
		return;
	n = sifts ? (uint32_t)(k->notes->len / sizeof(n)) : n;
	for (; p->done < p->count && !collection_pause(k); p->tries++) {
		uint32_t rank = p->tries;

		/* At least a third of the picks are living, unless the entries are malformed. */
		if (n == 0 || p->tries > SPARE_TRIES + 8 * p->count) {
			k->s.failure = STRUCTURE_INVALID;
			return;
		}
		if (p->repeats)
			rank = members_random_below(n);
		else if (p->count < living)
			rank = shuffled(p->seed, p->tries, n);
		if (sifts)
			memcpy(&rank, k->notes->data + rank % n * sizeof(rank), sizeof(rank));
		if (members_is_expired(&k->s, rank))
			continue;
		reply_pick(k, p, rank);
		p->done++;
	}
}

static void
pick_one_body(struct collection *k, void *state)
{
	const uint32_t n = members_count_living(&k->s);

	if (n == 0)
		resp_null(k->conn);
	else if (members_have_expired(&k->s))
		reply_picks(k, state, n);
	else
		resp_bulk(k->conn, members_at(&k->s, members_random_below(n)));
}

static void
pick_many_body(struct collection *k, void *state)
{
	const uint32_t n = members_count_living(&k->s);
	struct picks *p = state;

	if (n == 0 || (!p->repeats && p->count > n))
		p->count = n;
	if (p->repeats && p->count > REPEATS_MAX) {
		resp_error(k->conn, "ERR value is out of range, must be at least -%u", REPEATS_MAX);
		return;
	}
	if (!k->is_resumed)
		resp_array(k->conn, p->count * (p->write != NULL && !resp_is_3(k->conn) ? 2 : 1));
	if (p->count > 0)
		reply_picks(k, p, n);
}

static void
pick_many(const struct resp_call *call, enum store_type type, const char *option,
    members_value_writer *write)
{
	struct picks p = {.write = call->argc == 4 ? write : NULL, .seed = random_number()};
	int64_t count;

	if (!resp_integer_arg(call, 2, &count))
		return;
	p.repeats = count < 0;
	p.count = p.repeats ? -(uint64_t)count : (uint64_t)count;
	if (count == INT64_MIN)
		resp_error(call->conn,
		    "ERR value is out of range, value must between %" PRId64 " and %" PRId64,
		    -INT64_MAX, INT64_MAX);
	else if (call->argc > 4 || (call->argc == 4 && !resp_word_is(call->argv[3], option)))
		resp_syntax_error(call->conn);
	else if (call->argc == 4 && p.count > INT64_MAX / 2)
		resp_error(call->conn, "ERR value is out of range");
	else
		collection_read(call, type, pick_many_body, &p, sizeof(p));
}

void
members_exec_random(const struct resp_call *call, enum store_type type, const char *option,
    members_value_writer *write)
{
	static const struct picks one = {.count = 1, .repeats = true};

	if (call->argc == 2)
		collection_read(call, type, pick_one_body, &one, sizeof(one));
	else if (call->argc > 3 && option == NULL)
		resp_syntax_error(call->conn);
	else
		pick_many(call, type, option, write);
}
