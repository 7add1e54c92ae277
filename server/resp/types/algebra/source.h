/* server/resp/types/algebra/source.h: the internal commands that read a set or a sorted set.
 *
 *	_length key type              [length]                TYPE is "set", or "any" for both
 *	_span key min max options     [length, first, count]  the ranks that ZRANGE would read
 *	_read key order rank count    [length, batch]         ORDER is "rank" or "hash"
 *	_probe key batch              [length, scores]        NaN for a member that is missing
 *
 * A *batch* has the entries of a packed sorted set, in any order. A set's members have the score 1.
 * SCORES is a batch whose members are empty. By "hash", members come in the order of members_hash
 * and then of their bytes, and a packed structure comes whole. Nodes exchange these commands.
 */
#ifndef SERVER_RESP_TYPES_ALGEBRA_SOURCE_H
#define SERVER_RESP_TYPES_ALGEBRA_SOURCE_H

#include "server/resp/types/zset/zset.h"

#define BATCH_MEMBERS 256u

/* A batch ends early when it has so many bytes for each member that was asked for. */
#define BATCH_MEMBER_BYTES ((size_t)128)

struct scored {
	struct slice member;
	double score;
};

static inline void
batch_add(struct buffer *batch, struct scored m)
{
	char value[ZSET_VALUE_MAX];

	structure_encode_entry(batch, SLICE_LITERAL(""), m.member, zset_value(value, m.score));
}

/* False at the end of BATCH, or if it is malformed. */
static inline bool
batch_take(struct slice *batch, struct scored *m)
{
	struct slice value;

	if (!structure_take_entry(batch, &m->member, &value))
		return false;
	m->score = zset_score_of(value);
	return true;
}

/* What _probe finds for MEMBER. */
double source_probe(struct structure *s, struct slice member);

#endif
