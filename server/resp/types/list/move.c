/* server/resp/types/list/move.c: LMOVE with its variants, and SMOVE, as programs.
 *
 * The destination is written first, so a node that fails in between leaves a duplicate and loses
 * nothing. If the source refuses the removal for lack of memory, the addition is taken back.
 */
#include "server/resp/program.h"
#include "server/resp/types/list/pop.h"

enum { SOURCE = 1, DESTINATION = 2 };

/* Whose result the program gets next. */
enum stage {
	STAGE_START,
	STAGE_LOOK,
	STAGE_ADD,
	STAGE_REMOVE,
	STAGE_EXISTS,
	STAGE_TYPE,
	STAGE_UNDO
};

struct move {
	enum stage stage;
	struct pop_args args;
	bool has_added;
};

static void
issue(struct program *p, struct move *m, enum stage stage, const char *name, unsigned key)
{
	m->stage = stage;
	PROGRAM_CALL(p, slice_of_string(name), p->call->argv[key]);
}

static void
resume_lmove(struct program *p, void *state)
{
	struct move *m = state;
	const bool from_tail = m->args.from_tail, to_tail = m->args.to_tail;
	struct resp_element element;

	if (program_passes_error(p)) {
		if (m->stage == STAGE_REMOVE)
			issue(p, m, STAGE_UNDO, to_tail ? "RDROP" : "LDROP", DESTINATION);
	} else if (m->stage == STAGE_START) {
		issue(p, m, STAGE_LOOK, "LINDEX", SOURCE);
		program_integer(p, from_tail ? -1 : 0);
	} else if (m->stage == STAGE_LOOK) {
		if (!resp_take(&p->result, &element) || element.type == '_') {
			resp_null(p->conn);
			return;
		}
		resp_bulk(p->conn, element.text);
		issue(p, m, STAGE_ADD, to_tail ? "RPUSH" : "LPUSH", DESTINATION);
		program_word(p, element.text);
	} else if (m->stage == STAGE_ADD) {
		issue(p, m, STAGE_REMOVE, from_tail ? "RDROP" : "LDROP", SOURCE);
	}
}

void
resp_exec_lmove(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume_lmove};
	struct move m = {0};

	if (pop_parse(call, &m.args))
		program_start(call, &ops, &m, sizeof(m));
}

static void
issue_member(struct program *p, struct move *m, enum stage stage, const char *name, unsigned key)
{
	issue(p, m, stage, name, key);
	program_word(p, p->call->argv[3]);
}

/* Without the member, the destination's type is an error only if the source exists. */
static void
resume_smove(struct program *p, void *state)
{
	const bool is_zero = slice_is(p->result, ":0\r\n");
	struct move *m = state;

	if (program_passes_error(p)) {
		if (m->stage == STAGE_REMOVE && m->has_added)
			issue_member(p, m, STAGE_UNDO, "SREM", DESTINATION);
	} else if (m->stage == STAGE_START) {
		issue_member(p, m, STAGE_LOOK, "SISMEMBER", SOURCE);
	} else if (slice_equal(p->call->argv[SOURCE], p->call->argv[DESTINATION])) {
		resp_integer(p->conn, !is_zero);
	} else if (m->stage == STAGE_LOOK) {
		resp_integer(p->conn, !is_zero);
		if (is_zero)
			issue(p, m, STAGE_EXISTS, "SCARD", SOURCE);
		else
			issue_member(p, m, STAGE_ADD, "SADD", DESTINATION);
	} else if (m->stage == STAGE_ADD) {
		m->has_added = !is_zero;
		issue_member(p, m, STAGE_REMOVE, "SREM", SOURCE);
	} else if (m->stage == STAGE_EXISTS && !is_zero) {
		issue(p, m, STAGE_TYPE, "SCARD", DESTINATION);
	}
}

void
resp_exec_smove(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume_smove};
	const struct move m = {0};

	program_start(call, &ops, &m, sizeof(m));
}
