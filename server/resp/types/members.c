/* server/resp/types/members.c: see members.h. */
#include "server/resp/types/members.h"

#include <endian.h>

#include "proto/resp/parse.h"
#include "slab/structure_skip.h"

struct slice
members_prefix(char prefix[MEMBERS_PREFIX], struct slice member)
{
	const uint32_t hash = htobe32(members_hash(member));

	prefix[0] = MEMBERS_SECTION;
	memcpy(prefix + 1, &hash, sizeof(hash));
	return slice_of(prefix, MEMBERS_PREFIX);
}

bool
members_find(struct structure *s, struct slice member, uint32_t *rank)
{
	if (deadlines_exist(s))
		return structure_find_member(s, member, rank) && !members_is_expired(s, *rank);
	if (!s->is_tree)
		return structure_search(s, member, rank);
	return structure_find_member(s, member, rank);
}

/* ---------------------------------------------------------------- the order of a hash */

static struct slice
hash_in(const char prefix[MEMBERS_PREFIX])
{
	return slice_of(prefix + 1, MEMBERS_PREFIX - 1);
}

/* Notes the newest field, or gives the order up. */
static void
order_append(struct structure *s, const char prefix[MEMBERS_PREFIX])
{
	static const char section = MEMBERS_ORDER_SECTION;

	if (s->count > 2 * MEMBERS_ORDERED_MAX)
		structure_remove(s, s->count - MEMBERS_ORDERED_MAX, MEMBERS_ORDERED_MAX);
	else
		structure_insert(
		    s, s->count, SLICE_LITERAL(""), slice_of(&section, 1), hash_in(prefix));
}

/* Fields with one hash share their places. */
uint32_t
members_rank_in_order(struct structure *s, uint32_t i)
{
	const uint32_t fields = s->count / 2;
	const struct slice hash = structure_value(s, fields + i);
	char prefix[MEMBERS_PREFIX] = {MEMBERS_SECTION};
	uint32_t rank;

	if (hash.len == MEMBERS_PREFIX - 1)
		memcpy(prefix + 1, hash.ptr, hash.len);
	(void)structure_find(s, slice_of(prefix, MEMBERS_PREFIX), SLICE_LITERAL(""), &rank);
	if (rank + 1 < fields) {
		const struct slice next = structure_key(s, rank + 1);

		while (next.len >= MEMBERS_PREFIX &&
		    memcmp(next.ptr, prefix, MEMBERS_PREFIX) == 0 && i-- > 0)
			rank += slice_equal(structure_value(s, fields + i), hash_in(prefix));
	}
	return rank < fields ? rank : 0;
}

/* ---------------------------------------------------------------- edits */

void
members_remove(struct structure *s, uint32_t rank)
{
	if (deadlines_exist(s)) {
		deadlines_clear(s, members_at(s, rank));
	} else if (members_have_order(s)) {
		char prefix[MEMBERS_PREFIX];
		uint32_t at = structure_follower(s, rank);

		if (at < s->count / 2)
			at = s->count / 2;
		(void)members_prefix(prefix, members_at(s, rank));
		while (at + 1 < s->count && !slice_equal(structure_value(s, at), hash_in(prefix)))
			at++;
		structure_remove(s, at, 1);
	}
	structure_remove(s, rank, 1);
}

static void
add_to_tree(struct structure *s, struct slice member, struct slice value)
{
	char bytes[MEMBERS_PREFIX];
	const struct slice prefix = members_prefix(bytes, member);
	uint32_t rank;

	if (!structure_find(s, prefix, member, &rank))
		structure_insert(s, rank, prefix, member, value);
}

/* Makes the packed S a tree in which MEMBER, new or not, has VALUE. */
static void
unpack_with(struct structure *s, struct slice member, struct slice value)
{
	const uint32_t before = s->count;
	struct slice entries = structure_unpack(s), again = entries;
	char newest[MEMBERS_PREFIX], prefix[MEMBERS_PREFIX];

	ASSERT(s->type != STORE_ZSET);
	(void)members_prefix(newest, member);
	do
		add_to_tree(s, member, value);
	while (structure_take_entry(&entries, &member, &value));
	if (s->type != STORE_HASH || s->count > MEMBERS_ORDERED_MAX)
		return;
	while (structure_take_entry(&again, &member, &value))
		order_append(s, members_prefix(prefix, member).ptr);
	if (s->count > 2 * before)
		order_append(s, newest);
}

/* The place of NUMBER in a packed set of integers. A set with other members has no fixed order. */
static uint32_t
numeric_rank(struct structure *s, int64_t number)
{
	uint32_t low = 0, high = s->count;

	if (structure_count_below(s, number, &low))
		return low;
	for (uint32_t probe = high - 1; low < high; probe = (low + high) / 2) {
		int64_t other;

		if (!resp_parse_integer(structure_key(s, probe), &other))
			return s->count;
		if (other < number)
			low = probe + 1;
		else
			high = probe;
	}
	return low;
}

static void
add_to_packed(struct structure *s, struct slice member, struct slice value)
{
	bool fits = structure_stays_packed(s, member.len + value.len);
	uint32_t rank = s->count;
	int64_t number;

	if (fits && s->type == STORE_SET_TYPE) {
		if (resp_parse_integer(member, &number))
			rank = numeric_rank(s, number);
		else
			fits = s->count < MEMBERS_PACKED_STRINGS_MAX;
	}
	if (fits)
		structure_insert(s, rank, SLICE_LITERAL(""), member, value);
	else
		unpack_with(s, member, value);
}

void
members_insert(struct structure *s, uint32_t rank, struct slice member, struct slice value)
{
	char prefix[MEMBERS_PREFIX];

	if (members_have_expired(s) && deadlines_get(s, member) != 0)
		members_remove(s, rank);
	if (!s->is_tree && !deadlines_exist(s)) {
		add_to_packed(s, member, value);
		return;
	}
	structure_insert(s, rank, members_prefix(prefix, member), member, value);
	if (members_have_order(s))
		order_append(s, prefix);
}

void
members_set_value(struct structure *s, uint32_t rank, struct slice value)
{
	const size_t room =
	    s->is_tree || deadlines_exist(s) ? SIZE_MAX : structure_value_len(s, rank);

	if (value.len <= room || structure_stays_packed(s, value.len - room))
		structure_set_value(s, rank, value);
	else
		unpack_with(s, structure_key(s, rank), value);
}

bool
members_put(struct structure *s, struct slice member, struct slice value)
{
	uint32_t rank;

	if (!members_find(s, member, &rank)) {
		members_insert(s, rank, member, value);
		return true;
	}
	if (s->type != STORE_SET_TYPE)
		members_set_value(s, rank, value);
	if (deadlines_exist(s))
		deadlines_clear(s, member);
	return false;
}
