/* server/resp/types/zset/zset.h: a sorted set in an open structure or a draft.
 *
 * Each member has an entry (members.h) whose value is its score: the bits of the double, big endian,
 * without trailing zero bytes. A packed sorted set has these entries in the order of score and
 * member. A tree has them by hash, followed by a second entry for each member, with no value:
 *
 *	0              1                         9
 *	| ZSET_SECTION | zset_order, big endian  | member ...
 *
 * A *rank* here is that of ZRANK. A score is never NaN, and -0 is stored as 0. Files and peers rely
 * on this layout.
 */
#ifndef SERVER_RESP_TYPES_ZSET_ZSET_H
#define SERVER_RESP_TYPES_ZSET_ZSET_H

#include <endian.h>

#include "server/resp/types/members.h"

#define ZSET_SECTION    1
#define ZSET_PREFIX     9u
#define ZSET_VALUE_MAX  8u
#define ZSET_PACKED_MAX 128u /* members */
#define ZSET_SIGN       ((uint64_t)1 << 63)

/* Members of a tree that are removed between two chances to pause. */
#define ZSET_REMOVE_STEP 16u

/* ---------------------------------------------------------------- scores as bytes */

/* A number with the order of SCORE. It is neither 0 nor UINT64_MAX. */
static inline uint64_t
zset_order(double score)
{
	uint64_t bits;

	memcpy(&bits, &score, sizeof(bits));
	return bits > ZSET_SIGN ? ~bits : bits | ZSET_SIGN;
}

/* Write an entry's value, and what precedes a member in the second section. */
struct slice zset_value(char bytes[ZSET_VALUE_MAX], double score);
struct slice zset_prefix(char bytes[ZSET_PREFIX], uint64_t order);

static inline double
zset_score_of(struct slice value)
{
	uint64_t bits = 0;
	double score;

	for (size_t i = 0; i < value.len && i < ZSET_VALUE_MAX; i++)
		bits |= (uint64_t)(unsigned char)value.ptr[i] << (56 - 8 * i);
	memcpy(&score, &bits, sizeof(score));
	return score;
}

/* The score in the PREFIX of a key in the second section. */
static inline double
zset_score_in(const char prefix[ZSET_PREFIX])
{
	uint64_t bits;
	double score;

	memcpy(&bits, prefix + 1, sizeof(bits));
	bits = be64toh(bits);
	bits = bits >= ZSET_SIGN ? bits - ZSET_SIGN : ~bits;
	memcpy(&score, &bits, sizeof(score));
	return score;
}

/* The order of members with equal scores, like memcmp. */
static inline int
zset_compare_members(struct slice a, struct slice b)
{
	const size_t n = a.len < b.len ? a.len : b.len;
	const int order = n > 0 ? memcmp(a.ptr, b.ptr, n) : 0;

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* ---------------------------------------------------------------- reading */

static inline uint32_t
zset_length(const struct structure *s)
{
	return s->is_tree ? s->count / 2 : s->count;
}

/* The member at RANK, for as long as structure_key is valid. SCORE may be NULL. */
struct slice zset_at(struct structure *s, uint32_t rank, double *score);

/* Where a member is or would be. Valid until the next edit. */
struct zset_place {
	bool found;
	uint32_t entry; /* from members_find */
	double score;   /* if it was found */
};

static inline struct zset_place
zset_find(struct structure *s, struct slice member)
{
	struct zset_place place = {0};

	place.found = members_find(s, member, &place.entry);
	if (place.found)
		place.score = zset_score_of(structure_value(s, place.entry));
	return place;
}

/* The number of members that come before MEMBER with a score of ORDER. */
uint32_t zset_count_before(struct structure *s, uint64_t order, struct slice member);

/* ---------------------------------------------------------------- editing
 *
 * MEMBER does not point into S. */

/* Inserts MEMBER and returns true, or replaces its score. */
bool zset_put(struct structure *s, struct slice member, double score);

/* The same after zset_find. */
void zset_put_at(struct structure *s, struct zset_place place, struct slice member, double score);

/* Removes the first of N MEMBERS, and up to ZSET_REMOVE_STEP more that follow it both there and in S.
 * Returns how many it has removed: 0 if the first is missing. */
uint32_t zset_remove(struct structure *s, const struct slice *members, uint32_t n);

/* Removes N members from RANK on. In a tree, each takes up to a microsecond. */
void zset_remove_ranks(struct structure *s, uint32_t rank, uint32_t n);

/* The same, but after ZSET_REMOVE_STEP members it stops once it has spent EFFORT. It may then spend
 * as much again. Returns how many it has removed. */
uint32_t zset_remove_some(struct structure *s, uint32_t rank, uint32_t n, uint64_t effort);

#endif
