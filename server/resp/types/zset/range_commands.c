/* server/resp/types/zset/range_commands.c: the commands that count, read or remove a range. */
#include "server/resp/types/collection.h"
#include "server/resp/types/pops.h"
#include "server/resp/types/zset/range.h"

/* Of printing a score, in units of structure.effort. */
#define SCORE_EFFORT 50u

struct walk {
	struct zset_range range;
	struct zset_span left; /* after the first slice */
	bool is_nested;        /* each member and its score are an array */
	struct pop_check check;
};

static void
begin_reply(struct collection *k, struct walk *w)
{
	w->left = zset_range_find(&w->range, &k->s);
	resp_array(
	    k->conn, (size_t)w->left.count * (w->range.with_scores && !w->is_nested ? 2 : 1));
}

static inline void
reply_member(struct collection *k, const struct walk *w, uint32_t rank)
{
	double score;

	if (!w->range.with_scores) {
		resp_bulk(k->conn, zset_at(&k->s, rank, NULL));
		return;
	}
	if (w->is_nested)
		resp_array(k->conn, 2);
	resp_bulk(k->conn, zset_at(&k->s, rank, &score));
	resp_double(k->conn, score);
	structure_spend(&k->s, SCORE_EFFORT);
}

/* ---------------------------------------------------------------- ZRANGE and its older forms */

static void
read_body(struct collection *k, void *state)
{
	struct walk *w = state;

	if (!k->is_resumed)
		begin_reply(k, w);
	while (w->left.count > 0 && !collection_pause(k)) {
		w->left.count--;
		reply_member(
		    k, w, w->range.is_reversed ? w->left.first + w->left.count : w->left.first++);
	}
}

static void
read_range(const struct resp_call *call, enum zset_by by, bool is_reversed, unsigned options)
{
	struct walk w = {
	    .range = {.by = by, .is_reversed = is_reversed}, .is_nested = resp_is_3(call->conn)};

	if (zset_range_parse(&w.range, call, options | ZSET_OPTION_SCORES))
		collection_read(call, STORE_ZSET, read_body, &w, sizeof(w));
}

void
resp_exec_zrange(const struct resp_call *call)
{
	read_range(call, ZSET_BY_RANK, false, ZSET_OPTION_BY | ZSET_OPTION_REV);
}

void
resp_exec_zrevrange(const struct resp_call *call)
{
	read_range(call, ZSET_BY_RANK, true, 0);
}

void
resp_exec_zrangebyscore(const struct resp_call *call)
{
	read_range(call, ZSET_BY_SCORE, call->cmd->op == OP_RESP_ZREVRANGEBYSCORE, 0);
}

void
resp_exec_zrangebylex(const struct resp_call *call)
{
	read_range(call, ZSET_BY_LEX, call->cmd->op == OP_RESP_ZREVRANGEBYLEX, 0);
}

/* ---------------------------------------------------------------- ZCOUNT and ZLEXCOUNT */

static void
count_body(struct collection *k, void *state)
{
	resp_integer(k->conn, zset_range_find(state, &k->s).count);
}

static void
count_range(const struct resp_call *call, enum zset_by by)
{
	struct zset_range range = {.by = by};

	if (zset_range_parse(&range, call, 0))
		collection_read(call, STORE_ZSET, count_body, &range, sizeof(range));
}

void
resp_exec_zcount(const struct resp_call *call)
{
	count_range(call, ZSET_BY_SCORE);
}

void
resp_exec_zlexcount(const struct resp_call *call)
{
	count_range(call, ZSET_BY_LEX);
}

/* ---------------------------------------------------------------- ZREMRANGEBY... */

static void
remove_body(struct collection *k, void *state)
{
	struct walk *w = state;

	if (!k->is_resumed) {
		w->left = zset_range_find(&w->range, &k->s);
		resp_integer(k->conn, w->left.count);
	}
	while (w->left.count > 0 && !collection_pause(k))
		w->left.count -= zset_remove_some(
		    &k->s, w->left.first, w->left.count, (k->budget - k->s.effort) / 2);
}

static void
remove_range(const struct resp_call *call, enum zset_by by, enum notify_change event)
{
	struct walk w = {.range.by = by};

	if (zset_range_parse(&w.range, call, 0))
		collection_write(call, STORE_ZSET, event, remove_body, &w, sizeof(w));
}

void
resp_exec_zremrangebyrank(const struct resp_call *call)
{
	remove_range(call, ZSET_BY_RANK, NOTIFY_ZREMRANGEBYRANK);
}

void
resp_exec_zremrangebyscore(const struct resp_call *call)
{
	remove_range(call, ZSET_BY_SCORE, NOTIFY_ZREMRANGEBYSCORE);
}

void
resp_exec_zremrangebylex(const struct resp_call *call)
{
	remove_range(call, ZSET_BY_LEX, NOTIFY_ZREMRANGEBYLEX);
}

/* ---------------------------------------------------------------- ZPOPMIN and ZPOPMAX */

static void
pop_body(struct collection *k, void *state)
{
	struct walk *w = state;

	if (!w->check.has_passed) {
		const struct zset_span span = zset_range_find(&w->range, &k->s);

		/* The last entries are those by score. */
		if (!pop_check(
			k, &w->check, k->s.count - zset_length(&k->s) + span.first, span.count))
			return;
		begin_reply(k, w);
	}
	while (w->left.count > 0 && !collection_pause(k)) {
		const uint32_t length = zset_length(&k->s);
		uint32_t n = 0;

		do
			reply_member(k, w, w->range.is_reversed ? length - 1 - n : n);
		while (++n < w->left.count && n < ZSET_REMOVE_STEP && !collection_pause(k));
		zset_remove_ranks(&k->s, w->range.is_reversed ? length - n : 0, n);
		w->left.count -= n;
	}
}

void
resp_exec_zpop(const struct resp_call *call)
{
	const bool is_max = call->cmd->op == OP_RESP_ZPOPMAX;
	struct walk w = {.range = {.by = ZSET_BY_RANK, .is_reversed = is_max, .with_scores = true},
	    .is_nested = call->argc == 3 && resp_is_3(call->conn)};
	int64_t count = 1;

	if (call->argc > 3) {
		resp_syntax_error(call->conn);
	} else if (call->argc == 3 && (!resp_parse_integer(call->argv[2], &count) || count < 0)) {
		resp_error(call->conn, "ERR value is out of range, must be positive");
	} else {
		w.range.max.rank = count > 0 ? count - 1 : INT64_MIN;
		collection_write(call, STORE_ZSET, is_max ? NOTIFY_ZPOPMAX : NOTIFY_ZPOPMIN,
		    pop_body, &w, sizeof(w));
	}
}
