/* server/resp/types/zset/member_commands.c: the sorted set commands that take no range. */
#include <math.h>

#include "proto/resp/double.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/prefetch.h"
#include "server/resp/types/zset/zset.h"

/* ---------------------------------------------------------------- ZADD and ZINCRBY */

enum {
	ADD_NX = 1u,
	ADD_XX = 2u,
	ADD_GT = 4u,
	ADD_LT = 8u,
	ADD_CH = 16u,
	ADD_INCR = 32u,
};

struct add {
	unsigned options;
	uint32_t first; /* the index of the first score */
	double score;   /* its value. Further scores are parsed again, which needs no memory. */
	uint32_t done, counted; /* arguments behind FIRST; members */
};

static unsigned
option_of(struct slice word)
{
	static const char *const names[] = {"nx", "xx", "gt", "lt", "ch", "incr"};

	if (word.len == 0 || word.ptr[0] <= '9')
		return 0;
	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (resp_word_is(word, names[i]))
			return 1u << i;
	return 0;
}

/* Returns an error's text, or NULL. */
static const char *
parse_add(const struct resp_call *call, struct add *a)
{
	unsigned option, conditions;

	for (; a->first < call->argc && (option = option_of(call->argv[a->first])) != 0; a->first++)
		a->options |= option;
	if (a->first == call->argc || (call->argc - a->first) % 2 != 0)
		return "syntax error";
	if ((a->options & ADD_NX) && (a->options & ADD_XX))
		return "XX and NX options at the same time are not compatible";
	conditions = a->options & (ADD_NX | ADD_GT | ADD_LT);
	if ((conditions & (conditions - 1)) != 0)
		return "GT, LT, and/or NX options at the same time are not compatible";
	if ((a->options & ADD_INCR) && call->argc - a->first > 2)
		return "INCR option supports a single increment-element pair";
	for (uint32_t i = call->argc; i > a->first; i -= 2)
		if (!resp_parse_double(call->argv[i - 2], &a->score))
			return "value is not a valid float";
	return NULL;
}

static bool
allows(unsigned options, struct zset_place place, double score)
{
	if (!place.found)
		return !(options & ADD_XX);
	return !(options & ADD_NX) && !((options & ADD_GT) && score <= place.score) &&
	    !((options & ADD_LT) && score >= place.score);
}

static bool
changes(struct zset_place place, double score)
{
	return !place.found || islessgreater(score, place.score);
}

/* Fetches both entries of the members whose scores are at I, I + 2 and so on. */
static void
prefetch_additions(const struct collection *k, uint32_t i)
{
	uint64_t words[STRUCTURE_AHEAD_MAX] = {0};
	char prefix[ZSET_PREFIX];
	unsigned n = 0;
	double score;

	prefetch_arguments(k->call, &k->s, i + 1, 2);
	for (; i < k->call->argc && n < STRUCTURE_AHEAD_MAX; i += 2)
		if (resp_parse_double(k->call->argv[i], &score))
			words[n++] = structure_word(
			    zset_prefix(prefix, zset_order(score)), SLICE_LITERAL(""));
	structure_look_ahead(&k->s, words, n);
}

static void
add_body(struct collection *k, void *state)
{
	const struct slice *argv = k->call->argv;
	struct add *a = state;

	for (uint32_t i; (i = a->first + a->done) < k->call->argc; a->done += 2) {
		struct zset_place place;

		if (collection_pause_writes(k, true))
			return;
		place = zset_find(&k->s, argv[i + 1]);
		if (prefetch_is_due(&k->s, i, 2))
			prefetch_additions(k, i);
		if (i > a->first)
			(void)resp_parse_double(argv[i], &a->score);
		if (allows(a->options, place, a->score) && changes(place, a->score)) {
			zset_put_at(&k->s, place, argv[i + 1], a->score);
			a->counted += !place.found || (a->options & ADD_CH);
		}
	}
	resp_integer(k->conn, a->counted);
}

static void
increment_body(struct collection *k, void *state)
{
	const struct add *a = state;
	const struct slice member = k->call->argv[a->first + 1];
	const struct zset_place place = zset_find(&k->s, member);
	const double score = place.found ? place.score + a->score : a->score;

	if (!allows(a->options, place, score)) {
		resp_null(k->conn);
	} else if (isnan(score)) {
		resp_error(k->conn, "ERR resulting score is not a number (NaN)");
	} else {
		if (changes(place, score))
			zset_put_at(&k->s, place, member, score);
		resp_double(k->conn, score);
	}
}

void
resp_exec_zadd(const struct resp_call *call)
{
	struct add a = {.options = call->cmd->op == OP_RESP_ZINCRBY ? ADD_INCR : 0, .first = 2};
	const char *error = parse_add(call, &a);

	if (error != NULL)
		resp_error(call->conn, "ERR %s", error);
	else if (a.options & ADD_INCR)
		collection_write(call, STORE_ZSET, NOTIFY_ZINCR, increment_body, &a, sizeof(a));
	else
		collection_write(call, STORE_ZSET, NOTIFY_ZADD, add_body, &a, sizeof(a));
}

/* ---------------------------------------------------------------- ZREM */

struct removal {
	uint32_t next, removed;
};

static void
remove_body(struct collection *k, void *state)
{
	struct removal *r = state;

	while (r->next < k->call->argc && k->s.count > 0) {
		uint32_t n;

		if (collection_pause(k))
			return;
		n = zset_remove(&k->s, k->call->argv + r->next, k->call->argc - r->next);
		r->removed += n;
		r->next += n > 0 ? n : 1;
	}
	resp_integer(k->conn, r->removed);
}

void
resp_exec_zrem(const struct resp_call *call)
{
	const struct removal r = {.next = 2};

	collection_write(call, STORE_ZSET, NOTIFY_ZREM, remove_body, &r, sizeof(r));
}

/* ---------------------------------------------------------------- scores and ranks */

static void
reply_score(struct collection *k, struct slice member)
{
	const struct zset_place place = zset_find(&k->s, member);

	if (place.found)
		resp_double(k->conn, place.score);
	else
		resp_null(k->conn);
}

static void
score_body(struct collection *k, void *state UNUSED)
{
	reply_score(k, k->call->argv[2]);
}

void
resp_exec_zscore(const struct resp_call *call)
{
	collection_read(call, STORE_ZSET, score_body, NULL, 0);
}

static void
scores_body(struct collection *k, void *state)
{
	uint32_t *next = state;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - *next);
	while (*next < k->call->argc && !collection_pause(k))
		reply_score(k, k->call->argv[(*next)++]);
}

void
resp_exec_zmscore(const struct resp_call *call)
{
	const uint32_t next = 2;

	collection_read(call, STORE_ZSET, scores_body, &next, sizeof(next));
}

static void
rank_body(struct collection *k, void *state UNUSED)
{
	const struct slice member = k->call->argv[2];
	const struct zset_place place = zset_find(&k->s, member);
	const bool with_score = k->call->argc == 4;
	int64_t rank;

	if (!place.found) {
		(with_score ? resp_null_array : resp_null)(k->conn);
		return;
	}
	rank =
	    k->s.is_tree ? zset_count_before(&k->s, zset_order(place.score), member) : place.entry;
	if (k->call->cmd->op == OP_RESP_ZREVRANK)
		rank = zset_length(&k->s) - 1 - rank;
	if (with_score)
		resp_array(k->conn, 2);
	resp_integer(k->conn, rank);
	if (with_score)
		resp_double(k->conn, place.score);
}

void
resp_exec_zrank(const struct resp_call *call)
{
	if (call->argc > 4)
		resp_arity_error(call);
	else if (call->argc == 4 && !resp_word_is(call->argv[3], "withscore"))
		resp_syntax_error(call->conn);
	else
		collection_read(call, STORE_ZSET, rank_body, NULL, 0);
}

/* ---------------------------------------------------------------- as for hashes and sets */

void
resp_exec_zcard(const struct resp_call *call)
{
	collection_read(call, STORE_ZSET, members_count_body, NULL, 0);
}

static void
write_score(struct conn *c, struct slice value)
{
	resp_double(c, zset_score_of(value));
}

void
resp_exec_zrandmember(const struct resp_call *call)
{
	members_exec_random(call, STORE_ZSET, "withscores", write_score);
}

/* ZSCAN returns strings in RESP3 too. */
static void
write_score_text(struct conn *c, struct slice value)
{
	char text[RESP_DOUBLE_MAX];
	const char *end = resp_format_double(text, zset_score_of(value));

	resp_bulk(c, slice_of(text, (size_t)(end - text)));
}

void
resp_exec_zscan(const struct resp_call *call)
{
	members_exec_scan(call, STORE_ZSET, write_score_text);
}
