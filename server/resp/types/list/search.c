/* server/resp/types/list/search.c: LINSERT, LPOS and LREM, which search a list for an element. */
#include <inttypes.h>

#include "server/resp/types/list/list.h"
#include "slab/structure_skip.h"

struct search {
	struct slice element;
	bool from_tail;
	uint32_t passed; /* elements that were compared, and are still in the list */
	uint32_t found;
	uint64_t skips;  /* matches that are yet to be ignored */
	uint64_t wanted; /* matches; 0 = all */
	int64_t reach;   /* elements to compare; 0 = all */
	bool has_count;
};

static uint64_t
magnitude(int64_t n)
{
	return n < 0 ? 0 - (uint64_t)n : (uint64_t)n;
}

static bool
is_over(const struct collection *k, const struct search *s)
{
	return s->passed >= k->s.count || (s->wanted > 0 && s->found == s->wanted) ||
	    (s->reach > 0 && s->passed == s->reach);
}

static uint32_t
next_rank(const struct collection *k, const struct search *s)
{
	return s->from_tail ? k->s.count - 1 - s->passed : s->passed;
}

static void
pass_others(struct collection *k, struct search *s)
{
	const uint32_t end =
	    s->reach > 0 && s->reach < k->s.count ? (uint32_t)s->reach : k->s.count;

	s->passed +=
	    structure_skip(&k->s, next_rank(k, s), end - s->passed, s->from_tail, s->element);
}

/* False if the search is over, or has to pause. */
static bool
next_match(struct collection *k, struct search *s, uint32_t *rank)
{
	while (!is_over(k, s) && !collection_pause(k)) {
		*rank = next_rank(k, s);
		s->passed++;
		if (!slice_equal(structure_key(&k->s, *rank), s->element)) {
			pass_others(k, s);
			continue;
		}
		if (s->skips == 0) {
			s->found++;
			return true;
		}
		s->skips--;
	}
	return false;
}

static void
linsert_body(struct collection *k, void *state)
{
	const struct slice *argv = k->call->argv;
	uint32_t rank;

	if (next_match(k, state, &rank)) {
		list_insert(&k->s, rank + resp_word_is(argv[2], "after"), argv[4]);
		resp_integer(k->conn, k->s.count);
	} else if (is_over(k, state)) {
		resp_integer(k->conn, k->s.found ? -1 : 0);
	}
}

void
resp_exec_linsert(const struct resp_call *call)
{
	const struct search s = {.element = call->argv[3]};

	if (resp_word_is(call->argv[2], "after") || resp_word_is(call->argv[2], "before"))
		collection_write(call, STORE_LIST, NOTIFY_LINSERT, linsert_body, &s, sizeof(s));
	else
		resp_syntax_error(call->conn);
}

static void
lrem_body(struct collection *k, void *state)
{
	struct search *s = state;

	for (uint32_t rank; next_match(k, s, &rank); s->passed--)
		structure_remove(&k->s, rank, 1);
	if (is_over(k, s))
		resp_integer(k->conn, s->found);
}

void
resp_exec_lrem(const struct resp_call *call)
{
	struct search s = {.element = call->argv[3]};
	int64_t count;

	if (!resp_integer_arg(call, 2, &count))
		return;
	s.from_tail = count < 0;
	s.wanted = magnitude(count);
	collection_write(call, STORE_LIST, NOTIFY_LREM, lrem_body, &s, sizeof(s));
}

/* ---------------------------------------------------------------- LPOS */

static void
lpos_body(struct collection *k, void *state)
{
	struct search *s = state;
	uint32_t rank;

	while (next_match(k, s, &rank))
		resp_integer(k->conn, rank);
	if (!is_over(k, s))
		return;
	if (s->has_count) {
		collection_head(k);
		resp_array(k->conn, s->found);
	} else if (s->found == 0) {
		resp_null(k->conn);
	}
}

static bool
rank_arg(const struct resp_call *call, uint32_t i, struct search *s)
{
	int64_t rank;

	if (!resp_integer_arg(call, i, &rank))
		return false;
	if (rank == INT64_MIN) {
		resp_error(call->conn,
		    "ERR value is out of range, value must between %" PRId64 " and %" PRId64,
		    -INT64_MAX, INT64_MAX);
		return false;
	}
	if (rank == 0) {
		resp_error(call->conn,
		    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
		    "second ... or use negative to start from the end of the list");
		return false;
	}
	s->from_tail = rank < 0;
	s->skips = magnitude(rank) - 1;
	return true;
}

static bool
take_option(const struct resp_call *call, uint32_t i, struct search *s)
{
	const struct slice name = i + 1 < call->argc ? call->argv[i] : SLICE_LITERAL("");
	int64_t count = 0;

	if (resp_word_is(name, "rank"))
		return rank_arg(call, i + 1, s);
	if (resp_word_is(name, "maxlen"))
		return list_count_arg(call, i + 1, 0, "MAXLEN can't be negative", &s->reach);
	if (!resp_word_is(name, "count")) {
		resp_syntax_error(call->conn);
		return false;
	}
	s->has_count = list_count_arg(call, i + 1, 0, "COUNT can't be negative", &count);
	s->wanted = (uint64_t)count;
	return s->has_count;
}

void
resp_exec_lpos(const struct resp_call *call)
{
	struct search s = {.element = call->argv[2], .wanted = 1};

	for (uint32_t i = 3; i < call->argc; i += 2)
		if (!take_option(call, i, &s))
			return;
	collection_read(call, STORE_LIST, lpos_body, &s, sizeof(s));
}
