/* server/resp/types/geo/search.c: finds the members in an area, sorts them, and replies.
 *
 * The body's notes have a heap_item for each *hit*, whose id ends with the member's rank. If the hits are to
 * be sorted, they are a heap with the worst on top, which is then sorted in place. That is safe because
 * only a write repeats a slice.
 *
 * Unless it runs at once, store.c asks with an internal command, which has the client's words
 * after the source key:
 *
 *	_geofind key command argument ...    an array of members, each followed by its zset_value
 */
#include <sys/param.h>

#include "server/resp/types/algebra/algebra.h"
#include "server/resp/types/attempt.h"
#include "server/resp/types/geo/geo.h"

#define SORTED (GEO_ASCENDING | GEO_DESCENDING)

/* In units of structure.effort. */
#define LEVEL_EFFORT       6u /* for each level of a heap */
#define CACHED_SEEK_EFFORT 50u

enum stage { PARSES, COLLECTS, SORTS, REPLIES };

struct search {
	struct geo_query query;
	struct geo_filter filter;
	enum stage stage;
	unsigned cell;   /* the one that is being read */
	bool is_in_cell; /* RANK is not before that cell */
	uint32_t rank;
	size_t left;            /* hits to sort or to reply */
	struct algebra *result; /* of geo_collect */
};

static struct heap_item *
hits_of(const struct collection *k)
{
	return (struct heap_item *)(void *)k->notes->data;
}

static size_t
hit_count(const struct collection *k)
{
	return k->notes->len / sizeof(struct heap_item);
}

/* ---------------------------------------------------------------- collecting and sorting */

static bool
is_later(const void *context UNUSED, size_t a, size_t b)
{
	return a > b;
}

static uint64_t
heap_effort(const struct heap *h)
{
	return LEVEL_EFFORT * (uint64_t)(64 - __builtin_clzll(heap_count(h) | 1));
}

static void
keep(struct collection *k, const struct search *s, struct geo_point p)
{
	const struct geo_query *q = &s->query;
	struct heap h = {.items = *k->notes, .precedes = is_later};
	double distance;
	uint64_t order;

	if (!(q->options & SORTED)) {
		buffer_append(k->notes,
		    slice_of(
			(const char *)&(struct heap_item){0, s->rank}, sizeof(struct heap_item)));
		return;
	}
	distance = geo_filter_distance(&s->filter, p);
	structure_spend(&k->s, GEO_DISTANCE_EFFORT);
	order = zset_order(q->options & GEO_ASCENDING ? -distance : distance);
	if (q->count > 0 && heap_count(&h) == (uint64_t)q->count && order < hits_of(k)->order)
		return;
	/* Equal distances keep the order of the cells, as in Redis. */
	heap_push(&h, order, (size_t)((uint64_t)s->cell << 32 | s->rank));
	if (q->count > 0 && heap_count(&h) > (uint64_t)q->count)
		(void)heap_pop(&h);
	*k->notes = h.items;
	structure_spend(&k->s, heap_effort(&h));
}

/* Keeps the member at s->rank if it is a hit. False if no member below the score END is left. */
static bool
judge_next(struct collection *k, struct search *s, double end)
{
	struct geo_point p;
	double score;

	if (s->rank == zset_length(&k->s))
		return false;
	(void)zset_at(&k->s, s->rank, &score);
	if (score >= end)
		return false;
	structure_spend(&k->s, GEO_POINT_EFFORT);
	p = geo_point_of(score);
	if (geo_filter_passes(&s->filter, p))
		keep(k, s, p);
	s->rank++;
	return true;
}

/* This and the next function return false if they have paused. */
static bool
collect(struct collection *k, struct search *s)
{
	const struct geo_query *q = &s->query;
	struct geo_cell cells[GEO_CELLS_MAX];
	const unsigned cell_count = geo_area_cells(&q->area, cells);

	while (s->cell < cell_count &&
	    !((q->options & GEO_ANY) && hit_count(k) == (uint64_t)q->count)) {
		if (collection_pause(k))
			return false;
		if (!s->is_in_cell)
			s->rank = zset_count_before(
			    &k->s, zset_order(cells[s->cell].min), SLICE_LITERAL(""));
		s->is_in_cell = judge_next(k, s, cells[s->cell].end);
		if (!s->is_in_cell)
			s->cell++;
	}
	return true;
}

static bool
sort(struct collection *k, struct search *s)
{
	struct heap h = {.items = *k->notes, .precedes = is_later};

	h.items.len = s->left * sizeof(struct heap_item);
	while (s->left > 0) {
		size_t worst;

		if (collection_pause(k))
			return false;
		worst = heap_pop(&h);
		hits_of(k)[--s->left].id = worst;
		structure_spend(&k->s, heap_effort(&h));
	}
	return true;
}

/* ---------------------------------------------------------------- replying */

/* In the first slice, collect has just read the hit, so the seek to it misses no cache. */
static struct slice
member_of_hit(struct collection *k, uint32_t rank, double *score)
{
	const uint64_t before = k->s.effort;
	const struct slice member = zset_at(&k->s, rank, score);

	if (!k->is_resumed)
		k->s.effort = MIN(k->s.effort, before + CACHED_SEEK_EFFORT + member.len);
	return member;
}

/* In the unit of the query. */
static double
distance_of(const struct search *s, double score)
{
	return geo_filter_distance(&s->filter, geo_point_of(score)) / s->query.unit;
}

static void
reply_hit(struct collection *k, const struct search *s, uint32_t rank)
{
	const struct geo_query *q = &s->query;
	const bool needs_distance = q->options & (GEO_WITH_DISTANCE | GEO_STORES_DISTANCE);
	char value[ZSET_VALUE_MAX];
	double score, distance = 0;
	const struct slice member = member_of_hit(k, rank, &score);

	if (needs_distance)
		distance = distance_of(s, score);
	if (q->options & GEO_WITH)
		resp_array(k->conn, 1 + (size_t)__builtin_popcount(q->options & GEO_WITH));
	resp_bulk(k->conn, member);
	if (q->stores)
		resp_bulk(k->conn,
		    zset_value(value, q->options & GEO_STORES_DISTANCE ? distance : score));
	if (q->options & GEO_WITH_DISTANCE)
		geo_reply_distance(k, distance);
	if (q->options & GEO_WITH_SCORE)
		resp_integer(k->conn, (int64_t)score);
	if (q->options & GEO_WITH_POINT)
		geo_reply_point(k, geo_point_of(score));
	structure_spend(&k->s, needs_distance ? GEO_DISTANCE_EFFORT : GEO_POINT_EFFORT);
}

/* Runs the stages before REPLIES. Returns whether it has just finished them. */
static bool
find_hits(struct collection *k, struct search *s)
{
	struct geo_query *q = &s->query;

	if (s->stage == PARSES && geo_query_parse(q, k)) {
		s->filter = geo_filter_of(&q->area);
		s->stage = COLLECTS;
	}
	if (s->stage == COLLECTS && collect(k, s)) {
		s->left = q->options & SORTED ? hit_count(k) : 0;
		s->stage = SORTS;
	}
	if (s->stage != SORTS || !sort(k, s))
		return false;
	s->left = hit_count(k);
	s->stage = REPLIES;
	return true;
}

static void
search_body(struct collection *k, void *state)
{
	struct search *s = state;

	if (find_hits(k, s))
		resp_array(k->conn, s->query.stores ? 2 * s->left : s->left);
	while (s->stage == REPLIES && s->left > 0 && !collection_pause(k))
		reply_hit(k, s, (uint32_t)hits_of(k)[hit_count(k) - s->left--].id);
}

/* ---------------------------------------------------------------- for store.c */

static void
collect_body(struct collection *k, void *state)
{
	struct search *s = state;

	/* The body may run again. */
	s->result->count = s->result->members.len = 0;
	if (!find_hits(k, s))
		return;
	for (size_t i = 0; i < hit_count(k); i++) {
		struct scored m;

		m.member = zset_at(&k->s, (uint32_t)hits_of(k)[i].id, &m.score);
		if (s->query.options & GEO_STORES_DISTANCE)
			m.score = distance_of(s, m.score);
		algebra_add(s->result, m);
	}
}

bool
geo_collect(struct algebra *a, uint32_t source)
{
	const struct resp_call *call = a->program->call;
	struct search s = {.query = {.op = call->cmd->op,
			       .name = call->argv[0],
			       .next = resp_key_index(call, source) + 1,
			       .stores = true},
	    .result = a};

	ASSERT(a->program->is_at_once);
	return attempt_read(call, source, STORE_ZSET, collect_body, &s, sizeof(s)) ==
	    STRUCTURE_OK &&
	    s.stage == REPLIES;
}

/* ---------------------------------------------------------------- commands */

void
resp_exec_geosearch(const struct resp_call *call)
{
	const struct search s = {.query = {.op = call->cmd->op, .name = call->argv[0], .next = 2}};

	if (resp_is_program(call))
		geo_store(call);
	else
		collection_read(call, STORE_ZSET, search_body, &s, sizeof(s));
}

void
resp_exec_geofind(const struct resp_call *call)
{
	const unsigned op = resp_find(RESP_OP_NONE, call->argv[2]);
	const struct search s = {
	    .query = {.op = op, .name = call->argv[2], .next = 3, .stores = true}};

	if (op == OP_RESP_GEOSEARCHSTORE || op == OP_RESP_GEORADIUSBYMEMBER ||
	    (op == OP_RESP_GEORADIUS && resp_row_accepts(resp_row(op), call->argc - 1)))
		collection_read(call, STORE_ZSET, search_body, &s, sizeof(s));
	else
		resp_syntax_error(call->conn);
}
