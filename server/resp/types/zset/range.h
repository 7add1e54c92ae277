/* server/resp/types/zset/range.h: ranges of a sorted set, by rank, score or member. */
#ifndef SERVER_RESP_TYPES_ZSET_RANGE_H
#define SERVER_RESP_TYPES_ZSET_RANGE_H

#include "server/resp/call.h"
#include "server/resp/types/zset/zset.h"

enum zset_by { ZSET_BY_RANK, ZSET_BY_SCORE, ZSET_BY_LEX };

/* The options that a command accepts besides LIMIT. */
enum {
	ZSET_OPTION_SCORES = 1u,
	ZSET_OPTION_BY = 2u,
	ZSET_OPTION_REV = 4u,
};

union zset_bound {
	int64_t rank;      /* as the client gave it */
	uint64_t order;    /* the first zset_order after the bound */
	struct slice word; /* "-", "+", or a member after "[" or "(" */
};

struct zset_range {
	enum zset_by by;
	bool is_reversed, with_scores;
	union zset_bound min, max;
	int64_t offset, limit; /* a negative LIMIT is none */
};

/* COUNT ranks from FIRST upwards. */
struct zset_span {
	uint32_t first, count;
};

/* Parses the words after CALL's key into R, which has the defaults for `by` and `is_reversed` and is
 * otherwise zero. False if it has replied with an error. */
bool zset_range_parse(struct zset_range *r, const struct resp_call *call, unsigned options);

/* Takes logarithmic time, whatever the offset. */
struct zset_span zset_range_find(const struct zset_range *r, struct structure *s);

#endif
