/* server/resp/types/members.c: see members.h. */
#include "server/resp/types/members.h"

#include <endian.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "proto/resp/parse.h"

/* A tree is faster than a search through more members. Redis keeps no order beyond this either. */
#define PACKED_STRINGS_MAX 128u

uint32_t
members_hash(struct slice member)
{
	return (uint32_t)XXH3_64bits(member.ptr, member.len);
}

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
	char prefix[MEMBERS_PREFIX];

	if (!s->is_tree)
		return structure_search(s, member, rank);
	return structure_find(s, members_prefix(prefix, member), member, rank);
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
	struct slice entries = structure_unpack(s);

	ASSERT(s->type != STORE_ZSET);
	do
		add_to_tree(s, member, value);
	while (structure_take_entry(&entries, &member, &value));
}

/* The place of NUMBER in a packed set of integers. A set with other members has no fixed order. */
static uint32_t
numeric_rank(struct structure *s, int64_t number)
{
	uint32_t low = 0, high = s->count;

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
			fits = s->count < PACKED_STRINGS_MAX;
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

	if (s->is_tree)
		structure_insert(s, rank, members_prefix(prefix, member), member, value);
	else
		add_to_packed(s, member, value);
}

void
members_set_value(struct structure *s, uint32_t rank, struct slice value)
{
	const size_t room = s->is_tree ? SIZE_MAX : structure_value_len(s, rank);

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
	return false;
}
