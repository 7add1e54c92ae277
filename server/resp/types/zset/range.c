/* server/resp/types/zset/range.c: see range.h. */
#include "server/resp/types/zset/range.h"

#include "proto/resp/double.h"

/* ---------------------------------------------------------------- parsing */

static bool
refuse(const struct resp_call *call, const char *text)
{
	resp_error(call->conn, "ERR %s", text);
	return false;
}

static bool
parse_options(struct zset_range *r, const struct resp_call *call, unsigned options)
{
	for (uint32_t i = 4; i < call->argc; i++) {
		const struct slice word = call->argv[i];
		const bool may_choose = (options & ZSET_OPTION_BY) && r->by == ZSET_BY_RANK;

		if ((options & ZSET_OPTION_SCORES) && resp_word_is(word, "withscores")) {
			r->with_scores = true;
		} else if (resp_word_is(word, "limit") && i + 2 < call->argc) {
			if (!resp_integer_arg(call, i + 1, &r->offset) ||
			    !resp_integer_arg(call, i + 2, &r->limit))
				return false;
			i += 2;
		} else if ((options & ZSET_OPTION_REV) && !r->is_reversed &&
		    resp_word_is(word, "rev")) {
			r->is_reversed = true;
		} else if (may_choose && resp_word_is(word, "byscore")) {
			r->by = ZSET_BY_SCORE;
		} else if (may_choose && resp_word_is(word, "bylex")) {
			r->by = ZSET_BY_LEX;
		} else {
			return refuse(call, "syntax error");
		}
	}
	if (r->limit != -1 && r->by == ZSET_BY_RANK)
		return refuse(call,
		    "syntax error, LIMIT is only supported in combination with either "
		    "BYSCORE or BYLEX");
	if (r->with_scores && r->by == ZSET_BY_LEX)
		return refuse(
		    call, "syntax error, WITHSCORES not supported in combination with BYLEX");
	return true;
}

static bool
parse_score(struct slice word, bool is_max, union zset_bound *bound)
{
	const bool is_open = slice_take_prefix(&word, "(");
	double score;

	if (!resp_parse_double_bound(word, &score))
		return false;
	bound->order = zset_order(score) + (is_open != is_max);
	return true;
}

static bool
parse_lex(struct slice word, union zset_bound *bound)
{
	bound->word = word;
	return slice_has_prefix(word, "[") || slice_has_prefix(word, "(") || slice_is(word, "-") ||
	    slice_is(word, "+");
}

bool
zset_range_parse(struct zset_range *r, const struct resp_call *call, unsigned options)
{
	struct slice min, max;

	r->limit = -1;
	if (!parse_options(r, call, options))
		return false;
	if (r->by == ZSET_BY_RANK)
		return resp_integer_arg(call, 2, &r->min.rank) &&
		    resp_integer_arg(call, 3, &r->max.rank);
	min = call->argv[r->is_reversed ? 3 : 2];
	max = call->argv[r->is_reversed ? 2 : 3];
	if (r->by == ZSET_BY_SCORE)
		return (parse_score(min, false, &r->min) && parse_score(max, true, &r->max)) ||
		    refuse(call, "min or max is not a float");
	return (parse_lex(min, &r->min) && parse_lex(max, &r->max)) ||
	    refuse(call, "min or max not valid string range item");
}

/* ---------------------------------------------------------------- finding */

static struct zset_span
find_ranks(const struct zset_range *r, int64_t length)
{
	int64_t first = r->min.rank < 0 ? r->min.rank + length : r->min.rank;
	int64_t last = r->max.rank < 0 ? r->max.rank + length : r->max.rank;

	first = first > 0 ? first : 0;
	last = last < length ? last : length - 1;
	if (first > last)
		return (struct zset_span){0};
	return (struct zset_span){
	    (uint32_t)(r->is_reversed ? length - 1 - last : first), (uint32_t)(last - first + 1)};
}

/* The number of members before the bound WORD. Redis defines this only for equal scores. The search
 * by rank also gives its answer if members ascend with their scores. */
static uint32_t
count_before_lex(struct structure *s, struct slice word, bool is_max)
{
	const struct slice member = slice_of(word.ptr + 1, word.len - 1);
	const bool counts_equal = (word.ptr[0] == '(') != is_max;
	uint32_t low = 0, high = zset_length(s);
	double lowest, highest;

	if (word.ptr[0] == '-' || high == 0)
		return 0;
	if (word.ptr[0] == '+')
		return high;
	(void)zset_at(s, 0, &lowest);
	(void)zset_at(s, high - 1, &highest);
	if (zset_order(lowest) == zset_order(highest)) {
		low = zset_count_before(s, zset_order(lowest), member);
		high = low < high ? low + 1 : high;
	}
	while (low < high) {
		const uint32_t probe = (low + high) / 2;
		const int order = zset_compare_members(zset_at(s, probe, NULL), member);

		if (order < 0 || (order == 0 && counts_equal))
			low = probe + 1;
		else
			high = probe;
	}
	return low;
}

static uint32_t
count_before(const struct zset_range *r, struct structure *s, bool is_max)
{
	const union zset_bound *bound = is_max ? &r->max : &r->min;

	if (r->by == ZSET_BY_LEX)
		return count_before_lex(s, bound->word, is_max);
	return zset_count_before(s, bound->order, SLICE_LITERAL(""));
}

struct zset_span
zset_range_find(const struct zset_range *r, struct structure *s)
{
	int64_t first, end, count;

	if (r->by == ZSET_BY_RANK)
		return find_ranks(r, zset_length(s));
	end = count_before(r, s, true);
	first = count_before(r, s, false);
	if (r->offset < 0 || r->offset >= end - first)
		return (struct zset_span){0};
	count = end - first - r->offset;
	if (r->limit >= 0 && r->limit < count)
		count = r->limit;
	first = r->is_reversed ? end - r->offset - count : first + r->offset;
	return (struct zset_span){(uint32_t)first, (uint32_t)count};
}
