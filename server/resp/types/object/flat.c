/* server/resp/types/object/flat.c: a structure as one entry for each member, whatever its layout is.
 * doc/dev/formats.md has the format. A score or a deadline precedes the member in the entry's key. */
#include <endian.h>
#include <math.h>

#include "server/resp/types/list/list.h"
#include "server/resp/types/object/object.h"
#include "server/resp/types/zset/zset.h"

#define MEMBER_EFFORT 30u

static bool
has_number(unsigned type)
{
	return type == STORE_ZSET || type == STORE_EXPIRING_HASH;
}

static void
write_member(struct structure *s, uint32_t rank, struct buffer *out)
{
	uint64_t number = deadlines_exist(s) ? deadlines_get(s, members_at(s, rank)) : 0;
	struct slice member, value = SLICE_LITERAL("");
	double score;

	if (s->type == STORE_ZSET) {
		member = zset_at(s, rank, &score);
		memcpy(&number, &score, sizeof(number));
	} else {
		member = s->type == STORE_LIST ? structure_key(s, rank) : members_at(s, rank);
	}
	if (store_type_family(s->type) == STORE_HASH)
		value = structure_value(s, rank);
	number = htole64(number);
	structure_encode_entry(out,
	    slice_of((const char *)&number, has_number(s->type) ? sizeof(number) : 0), member,
	    value);
}

void
object_write_members(struct structure *s, struct buffer *out)
{
	const uint32_t count = members_count(s);
	const bool has_order = members_have_order(s);

	ASSERT(s->type != STORE_STREAM);
	for (uint32_t i = 0; i < count; i++)
		write_member(s, has_order ? members_rank_in_order(s, i) : i, out);
	structure_spend(s, (uint64_t)count * MEMBER_EFFORT);
}

/* False if no structure of TYPE has that entry, or DRAFT has the member already. */
static bool
read_member(struct structure *draft, unsigned type, struct slice member, struct slice value)
{
	uint64_t number = 0;
	double score;

	if ((has_number(type) && !slice_take_u64(&member, &number)) ||
	    (draft->type != STORE_HASH && !deadlines_exist(draft) && value.len > 0))
		return false;
	if (type == STORE_ZSET) {
		memcpy(&score, &number, sizeof(score));
		return !isnan(score) && zset_put(draft, member, score);
	}
	if (type == STORE_LIST)
		list_insert(draft, draft->count, member);
	else if (number > INT64_MAX || !members_put(draft, member, value))
		return false;
	if (number != 0)
		deadlines_set(draft, member, number);
	return true;
}

void
object_read_members(struct structure *draft, unsigned type, struct slice members)
{
	bool is_valid = members.len > 0 && type != STORE_STREAM;
	struct slice member, value;

	while (is_valid && members.len > 0 && !structure_has_failed(draft)) {
		is_valid = structure_take_entry(&members, &member, &value) &&
		    read_member(draft, type, member, value);
		structure_spend(draft, MEMBER_EFFORT);
	}
	if (structure_has_failed(draft))
		return;
	if (!is_valid)
		draft->failure = STRUCTURE_INVALID;
	else if (deadlines_exist(draft))
		deadlines_settle(draft);
}
