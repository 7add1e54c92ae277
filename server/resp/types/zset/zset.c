/* server/resp/types/zset/zset.c: see zset.h. */
#include "server/resp/types/zset/zset.h"

#include <endian.h>

#include "server/resp/types/prefetch.h"

#define NOTHING SLICE_LITERAL("")

struct slice
zset_value(char bytes[ZSET_VALUE_MAX], double score)
{
	uint64_t bits, big;

	memcpy(&bits, &score, sizeof(bits));
	big = htobe64(bits);
	memcpy(bytes, &big, sizeof(big));
	if ((bits & ~ZSET_SIGN) == 0)
		return slice_of(bytes, 0);
	return slice_of(bytes, sizeof(big) - (size_t)__builtin_ctzll(bits) / 8);
}

struct slice
zset_prefix(char bytes[ZSET_PREFIX], uint64_t order)
{
	const uint64_t big = htobe64(order);

	bytes[0] = ZSET_SECTION;
	memcpy(bytes + 1, &big, sizeof(big));
	return slice_of(bytes, ZSET_PREFIX);
}

/* ---------------------------------------------------------------- reading */

/* Splits a key of the second section. A failed structure may have any key there. */
static inline struct slice
split_key(struct slice key, double *score)
{
	const bool has_prefix = likely(key.len >= ZSET_PREFIX);

	if (score != NULL)
		*score = has_prefix ? zset_score_in(key.ptr) : 0;
	if (has_prefix)
		slice_advance(&key, ZSET_PREFIX);
	return key;
}

struct slice
zset_at(struct structure *s, uint32_t rank, double *score)
{
	if (s->is_tree)
		return split_key(structure_key(s, s->count / 2 + rank), score);
	if (score != NULL)
		*score = zset_score_of(structure_value(s, rank));
	return structure_key(s, rank);
}

static uint32_t
packed_rank(struct structure *s, uint64_t order, struct slice member)
{
	uint32_t low = 0, high = s->count;

	while (low < high) {
		const uint32_t probe = (low + high) / 2;
		const uint64_t other = zset_order(zset_score_of(structure_value(s, probe)));

		if (other < order ||
		    (other == order && zset_compare_members(structure_key(s, probe), member) < 0))
			low = probe + 1;
		else
			high = probe;
	}
	return low;
}

uint32_t
zset_count_before(struct structure *s, uint64_t order, struct slice member)
{
	const uint32_t length = zset_length(s);
	char prefix[ZSET_PREFIX];
	uint32_t entry;

	if (!s->is_tree)
		return packed_rank(s, order, member);
	(void)structure_find(s, zset_prefix(prefix, order), member, &entry);
	entry = entry > length ? entry - length : 0;
	return entry < length ? entry : length;
}

/* ---------------------------------------------------------------- editing */

static void
insert_ordered(struct structure *s, struct slice member, double score)
{
	char bytes[ZSET_PREFIX];
	const struct slice prefix = zset_prefix(bytes, zset_order(score));
	uint32_t entry;

	(void)structure_find(s, prefix, member, &entry);
	structure_insert(s, entry, prefix, member, NOTHING);
}

/* Call this while the entry by hash is unchanged: a small tree computes the other entry from it. */
static void
remove_ordered(struct structure *s, struct zset_place place, struct slice member)
{
	char prefix[ZSET_PREFIX];
	uint32_t entry = structure_follower(s, place.entry);

	if (entry != 0 ||
	    structure_find(s, zset_prefix(prefix, zset_order(place.score)), member, &entry))
		structure_remove(s, entry, 1);
}

/* Makes the packed S a tree, with the new MEMBER. */
static void
unpack_with(struct structure *s, struct slice member, struct slice value)
{
	struct slice entries = structure_unpack(s);

	while (!structure_has_failed(s)) {
		uint32_t entry;

		if (!members_find(s, member, &entry)) {
			members_insert(s, entry, member, value);
			insert_ordered(s, member, zset_score_of(value));
		}
		if (!structure_take_entry(&entries, &member, &value))
			break;
	}
}

void
zset_put_at(struct structure *s, struct zset_place place, struct slice member, double score)
{
	char bytes[ZSET_VALUE_MAX];
	const struct slice value = zset_value(bytes, score);

	if (s->is_tree) {
		if (place.found) {
			remove_ordered(s, place, member);
			structure_set_value(s, place.entry, value);
		} else {
			members_insert(s, place.entry, member, value);
		}
		insert_ordered(s, member, score);
		return;
	}
	if (place.found)
		structure_remove(s, place.entry, 1);
	if (s->count < ZSET_PACKED_MAX && structure_stays_packed(s, member.len + value.len))
		structure_insert(
		    s, packed_rank(s, zset_order(score), member), NOTHING, member, value);
	else
		unpack_with(s, member, value);
}

bool
zset_put(struct structure *s, struct slice member, double score)
{
	const struct zset_place place = zset_find(s, member);

	zset_put_at(s, place, member, score);
	return !place.found;
}

bool
zset_remove(struct structure *s, struct slice member)
{
	const struct zset_place place = zset_find(s, member);

	if (!place.found)
		return false;
	if (s->is_tree)
		remove_ordered(s, place, member);
	structure_remove(s, place.entry, 1);
	return true;
}

/* Fetches the entries by hash of up to N members, whose entries by score begin at FIRST. */
static void
prefetch_ranks(struct structure *s, uint32_t first, uint32_t n)
{
	uint64_t words[STRUCTURE_AHEAD_MAX];
	char prefix[MEMBERS_PREFIX];
	unsigned i = 0;

	for (; i < n && i < STRUCTURE_AHEAD_MAX; i++) {
		const struct slice member = split_key(structure_key(s, first + i), NULL);

		words[i] = structure_word(members_prefix(prefix, member), member);
	}
	structure_look_ahead(s, words, i);
}

void
zset_remove_ranks(struct structure *s, uint32_t rank, uint32_t n)
{
	uint32_t first = s->is_tree ? s->count / 2 + rank : rank;

	if (n > 1 && s->count >= PREFETCH_ENTRIES_MIN)
		prefetch_ranks(s, first, n);
	for (uint32_t i = 0; s->is_tree && i < n && !structure_has_failed(s); i++) {
		uint32_t entry;

		if (members_find(s, split_key(structure_key(s, first + i), NULL), &entry) &&
		    entry < first) {
			structure_remove(s, entry, 1);
			first--;
		}
	}
	if (n > 0)
		structure_remove(s, first, n);
}
