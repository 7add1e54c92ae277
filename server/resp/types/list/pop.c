/* server/resp/types/list/pop.c: see pop.h. Also the program that pops from the first key that exists:
 * LMPOP, ZMPOP, and one attempt of a blocking pop. */
#include "server/resp/types/list/pop.h"

#include "proto/resp/number.h"
#include "server/core/clock.h"
#include "server/core/worker.h"
#include "server/resp/program.h"
#include "server/resp/types/list/list.h"

#define COPIED_AT_ONCE ((size_t)128 << 10)

/* ---------------------------------------------------------------- arguments */

static bool
refuse(const struct resp_call *call, const char *error)
{
	resp_error(call->conn, "%s", error);
	return false;
}

/* Rounds up, so that a tiny timeout does not mean "no limit". */
static bool
timeout_arg(const struct resp_call *call, uint32_t i, int64_t *ms)
{
	const int64_t now = clock_wall(call->conn->worker->server->clock) * 1000;
	int64_t seconds;
	long double x;

	if (resp_parse_integer(call->argv[i], &seconds) && seconds >= 0 && seconds <= INT32_MAX) {
		*ms = seconds * 1000;
		return true;
	}
	if (!resp_parse_float(call->argv[i], &x))
		return refuse(call, "ERR timeout is not a float or out of range");
	x *= 1000;
	if (x <= -1)
		return refuse(call, "ERR timeout is negative");
	if (x >= (long double)(INT64_MAX - now))
		return refuse(call, "ERR timeout is out of range");
	*ms = (int64_t)x;
	*ms += (long double)*ms < x;
	return true;
}

static bool
end_arg(const struct resp_call *call, uint32_t i, bool *is_tail)
{
	const bool is_list = call->row->group == RESP_GROUP_LIST;

	*is_tail = resp_word_is(call->argv[i], is_list ? "right" : "max");
	return *is_tail || resp_word_is(call->argv[i], is_list ? "left" : "min") ||
	    refuse(call, RESP_SYNTAX_ERROR);
}

/* numkeys key [key ...] end [COUNT count] */
static bool
parse_counted(const struct resp_call *call, struct pop_args *args)
{
	uint32_t i = call->row->first;
	int64_t keys;

	if (!list_count_arg(call, i - 1, 1, "numkeys should be greater than 0", &keys))
		return false;
	if (keys >= call->argc - i)
		return refuse(call, RESP_SYNTAX_ERROR);
	i += (uint32_t)keys;
	if (!end_arg(call, i++, &args->from_tail))
		return false;
	args->count = 1;
	if (i + 1 < call->argc && resp_word_is(call->argv[i], "count")) {
		if (!list_count_arg(call, i + 1, 1, "count should be greater than 0", &args->count))
			return false;
		i += 2;
	}
	return i == call->argc || refuse(call, RESP_SYNTAX_ERROR);
}

static bool
parse_ends(const struct resp_call *call, struct pop_args *args)
{
	const unsigned op = call->cmd->op;

	if (call->row->last == RESP_NUMKEYS)
		return parse_counted(call, args);
	if (op == OP_RESP_LMOVE || op == OP_RESP_BLMOVE)
		return end_arg(call, 3, &args->from_tail) && end_arg(call, 4, &args->to_tail);
	args->from_tail = op != OP_RESP_BLPOP && op != OP_RESP_BZPOPMIN;
	return true;
}

bool
pop_parse(const struct resp_call *call, struct pop_args *args)
{
	const struct resp_row *row = call->row;
	const bool has_destination = row->last > 0;

	*args = (struct pop_args){.type = row->group == RESP_GROUP_LIST ? STORE_LIST : STORE_ZSET,
	    .sources = has_destination ? 1 : resp_key_count(call)};
	if (!parse_ends(call, args))
		return false;
	return !(row->flags & RESP_BLOCKING) ||
	    timeout_arg(call, row->last == RESP_NUMKEYS ? 1 : call->argc - 1, &args->timeout_ms);
}

/* ---------------------------------------------------------------- the program */

#define PROBED_ABOVE 3u

struct pop {
	struct pop_args args;
	uint32_t tried;              /* keys */
	bool has_probed, is_probing; /* whether all keys but the last are missing */
	bool has_found;
	bool makes_pairs; /* ZPOPMIN has a flat reply in RESP2, and ZMPOP has not */
};

static struct slice
last_key(const struct program *p, const struct pop *pop)
{
	return p->call->argv[resp_key_index(p->call, pop->tried - 1)];
}

static void
try_next(struct program *p, struct pop *pop)
{
	static const char *const names[2][2] = {{"LPOP", "RPOP"}, {"ZPOPMIN", "ZPOPMAX"}};
	const struct pop_args *args = &pop->args;

	pop->tried++;
	if (resp_is_3(p->conn))
		p->dialect |= RESP_DIALECT_3;
	program_word(p, slice_of_string(names[args->type == STORE_ZSET][args->from_tail]));
	program_word(p, last_key(p, pop));
	if (args->count > 0)
		program_integer(p, args->count);
}

/* Returns whether the last pop has found something. If so, leaves only the elements in p->result. */
static bool
begin_reply(struct program *p, struct pop *pop)
{
	const bool is_zset = pop->args.type == STORE_ZSET, has_count = pop->args.count > 0;
	struct slice rest = p->result;
	struct resp_element head;

	if (!resp_take(&rest, &head) || head.type == '_' || (head.type == '*' && head.number == 0))
		return false;
	if (head.type == '*')
		p->result = rest;
	pop->has_found = true;
	pop->makes_pairs = is_zset && has_count && !resp_is_3(p->conn);
	resp_array(p->conn, is_zset && !has_count ? 3 : 2);
	resp_bulk(p->conn, last_key(p, pop));
	if (has_count)
		resp_array(p->conn, (size_t)head.number / (pop->makes_pairs ? 2 : 1));
	return true;
}

static void
continue_reply(struct program *p, const struct pop *pop)
{
	for (size_t copied = 0; p->result.len > 0 && copied < COPIED_AT_ONCE;) {
		size_t n = p->result.len < COPIED_AT_ONCE ? p->result.len : COPIED_AT_ONCE;
		struct resp_element member, score;
		struct slice rest = p->result;

		if (pop->makes_pairs && resp_take(&rest, &member) && resp_take(&rest, &score)) {
			resp_array(p->conn, 2);
			n = p->result.len - rest.len;
		}
		resp_raw(p->conn, slice_of(p->result.ptr, n));
		slice_advance(&p->result, n);
		copied += n;
	}
	if (p->result.len > 0)
		program_yield(p);
}

/* Each pop from another node takes a round trip, but EXISTS asks all nodes at once. */
static void
begin_probe(struct program *p, struct pop *pop)
{
	pop->has_probed = pop->is_probing = true;
	program_word(p, SLICE_LITERAL("EXISTS"));
	for (uint32_t i = 0; i + 1 < pop->args.sources; i++)
		program_word(p, p->call->argv[resp_key_index(p->call, i)]);
}

static void
resume(struct program *p, void *state)
{
	struct pop *pop = state;

	if (!pop->has_found && program_passes_error(p))
		return;
	if (!pop->has_probed && pop->args.sources > PROBED_ABOVE && program_is_spread(p)) {
		begin_probe(p, pop);
	} else if (pop->is_probing) {
		pop->is_probing = false;
		pop->tried = slice_is(p->result, ":0\r\n") ? pop->args.sources - 1 : 0;
		try_next(p, pop);
	} else if (pop->has_found || begin_reply(p, pop)) {
		continue_reply(p, pop);
	} else if (pop->tried < pop->args.sources) {
		try_next(p, pop);
	} else {
		resp_null_array(p->conn);
	}
}

void
resp_exec_pop_first(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume};
	struct pop pop = {0};

	if (pop_parse(call, &pop.args))
		program_start(call, &ops, &pop, sizeof(pop));
}
