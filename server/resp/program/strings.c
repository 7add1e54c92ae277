/* server/resp/program/strings.c: how a program reads strings. See ../program.h. */
#include "server/exec/count.h"
#include "server/resp/item.h"
#include "server/resp/program/frame.h"

/* In the unit of base/progress.h. A byte that is read in place costs far less than one in a reply. */
#define TURN_EFFORT (UINT64_C(512) << 10)
#define KEY_EFFORT  2048u

struct getting {
	struct program *program;
	struct slice key;
	program_string_reader *read;
	void *state;
	bool has_failed;
};

/* Counts as GET does. */
static void
get_here(struct conn *c, void *context)
{
	struct getting *g = context;
	struct snapshot value;
	struct target t;

	target_init(&t, c, resp_db(c), g->key);
	snapshot_read(&value, &t, target_access(&t));
	if (item_reply_wrong_type(g->program->conn, value.view.type)) {
		count_get(c->worker, &t.key, false);
		note_get(c, &t.key, false);
		g->has_failed = true;
		return;
	}
	item_count_read(&t, value.found);
	g->has_failed = value.found && !g->read(g->program, g->state, &value, &t);
	snapshot_release(&value, &t);
}

bool
program_get(struct program *p, struct slice key, program_string_reader *read, void *state)
{
	struct getting g = {p, key, read, state, false};

	if (!program_read_here(p, get_here, &g)) {
		PROGRAM_CALL(p, SLICE_LITERAL("GET"), key);
		return false;
	}
	progress_add(KEY_EFFORT);
	if (g.has_failed)
		return false;
	if (p->is_at_once || progress_count - frame_of(p)->context->effort < TURN_EFFORT)
		return true;
	program_yield(p);
	return false;
}

bool
program_take_string(struct program *p, program_string_reader *read, void *state)
{
	struct resp_element e;
	struct snapshot value;

	if (program_passes_error(p))
		return false;
	if (!resp_take(&p->result, &e) || e.type != '$')
		return true;
	value.found = true;
	value.view = (struct store_view){.value = e.text.ptr, .size = (uint32_t)e.text.len};
	return read(p, state, &value, NULL); /* nothing is pinned, so there is no target */
}
