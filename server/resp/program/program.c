/* server/resp/program/program.c: see ../program.h. */
#include <sys/param.h>

#include "auth/selector.h"
#include "proto/resp/number.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/core/outq_edit.h"
#include "server/core/shortcut.h"
#include "server/core/worker.h"
#include "server/resp/item.h"
#include "server/resp/program/frame.h"
#include "server/resp/tally.h"
#include "server/resp/types/algebra/algebra.h"
#include "server/resp/types/sort/sort.h"

/* ---------------------------------------------------------------- at once */

#define AT_ONCE_KEYS_MAX  16u
#define AT_ONCE_WORDS_MAX 32u /* of a search, whose options can be repeated */
#define AT_ONCE_STATE_MAX 640u

bool
program_needs_no_commands(const struct resp_call *call)
{
	const unsigned op = call->cmd->op, group = call->row->group;

	if (SHORTCUT_IS_OFF(PROGRAM_AT_ONCE))
		return false;
	if (group == RESP_GROUP_BITMAP || group == RESP_GROUP_HYPERLOGLOG)
		return resp_key_count(call) <= AT_ONCE_KEYS_MAX;
	if (group == RESP_GROUP_SET || group == RESP_GROUP_SORTED_SET)
		return call->key != NULL && resp_key_count(call) <= AT_ONCE_KEYS_MAX &&
		    algebra_command_of(op) != NULL;
	if (group == RESP_GROUP_GEO)
		return call->argc <= AT_ONCE_WORDS_MAX;
	return (op == OP_RESP_SORT || op == OP_RESP_SORT_RO) && !sort_may_have_patterns(call);
}

/* The bytes that the keys of CALL may not reach together. Loops over strings use vectors. */
static size_t
short_limit(const struct resp_call *call)
{
	if (call->row->group == RESP_GROUP_BITMAP)
		return (size_t)512 << 10;
	return call->row->group == RESP_GROUP_HYPERLOGLOG ? (size_t)64 << 10 : (size_t)2 << 10;
}

/* Whether key I of CALL, a tree with nodes, is only searched for the members of a small key. An
 * intersection reads the key with the fewest members, so it lowers *FEWEST to those of the tree. */
static bool
is_only_searched(const struct resp_call *call, uint32_t i, const struct target *t, uint64_t *fewest)
{
	const struct algebra_command *command = algebra_command_of(call->cmd->op);
	const uint32_t first = command != NULL && command->output == ALGEBRA_STORE;
	struct structure s;
	bool is_long;

	if (command == NULL || i < first)
		return false;
	if (command->operation != ALGEBRA_INTER)
		return command->operation == ALGEBRA_DIFF && i > first;
	structure_init(&s, t->store, &t->key, t->tail, STORE_STRING);
	if ((is_long = structure_open(&s, 0) == STRUCTURE_OK)) {
		is_long = members_count(&s) > STRUCTURE_PACKED_ENTRIES;
		*fewest = MIN(*fewest, members_count(&s));
		structure_cancel(&s);
	}
	structure_fini(&s);
	return is_long;
}

/* A tree with nodes shows no size. */
bool
program_is_short(const struct resp_call *call)
{
	const size_t limit = short_limit(call);
	struct store_view view;
	const uint32_t count = resp_key_count(call);
	const bool sorts = call->cmd->op == OP_RESP_SORT || call->cmd->op == OP_RESP_SORT_RO;
	size_t bytes = 0, searched = 0;
	uint64_t fewest = UINT64_MAX;
	struct target t;

	for (uint32_t i = 0; i < count && bytes < limit; i++) {
		target_of(&t, call, i);
		if (!item_peek(&t, 0, &view))
			continue;
		if (sorts && i == 0 && (view.size == 0 || view.size >= limit) &&
		    sort_reads_few(call, &t))
			continue;
		if (view.size > 0)
			bytes += view.size;
		else if (is_only_searched(call, i, &t, &fewest))
			searched++;
		else
			return false;
	}
	/* At least one input is small. */
	if (searched > 0 && searched + ((call->row->flags & CMD_WRITE) != 0) == count)
		return false;
	/* A small key has no more members than bytes. */
	return bytes * MAX(searched, 1) < limit && bytes < fewest;
}

/* Stands for the frame of a program that runs at once. */
struct at_once {
	struct program program; /* the first member */
	struct outq_mark start; /* of the reply */
	bool goes_on;
};

static struct at_once *
at_once_of(struct program *p)
{
	return (struct at_once *)p;
}

static __attribute__((noinline)) void
run_to_end(
    const struct resp_call *call, const struct program_ops *ops, const void *state, size_t size)
{
	_Alignas(max_align_t) char copy[AT_ONCE_STATE_MAX];
	struct at_once run = {.program = {.call = call,
				  .conn = call->conn,
				  .result = SLICE_LITERAL(""),
				  .is_at_once = true},
	    .start = outq_mark(&call->conn->out)};

	ASSERT(!call->conn->inner && size <= sizeof(copy) && ops->fini != NULL);
	memcpy(copy, state, size);
	do {
		run.goes_on = false;
		ops->resume(&run.program, copy);
	} while (run.goes_on);
	ops->fini(copy);
	structure_draft_free(&call->session->draft); /* that an error has left */
}

/* ---------------------------------------------------------------- for programs */

void
program_start(
    const struct resp_call *call, const struct program_ops *ops, const void *state, size_t size)
{
	struct program_frame *f = call->session->frame;

	if (f == NULL) {
		run_to_end(call, ops, state, size);
		return;
	}
	ASSERT(f->ops == NULL);
	buffer_append(&f->state, slice_of(state, size));
	if (f->state.failed)
		resp_memory_error(call->conn);
	else
		f->ops = ops;
}

void
program_word(struct program *p, struct slice word)
{
	struct program_frame *f = frame_of(p);
	const uint32_t i = f->words++;
	char *to;

	if (i == 0) {
		f->command.len = 0;
		(void)buffer_extend(&f->command, RESP_HEAD_MAX);
	}
	if ((to = buffer_extend(&f->command, RESP_HEAD_MAX + word.len + 2)) == NULL)
		return;
	f->command.len = (size_t)(resp_write_bulk(to, word) - f->command.data);
	if (i < RESP_KEPT_WORDS) {
		f->places[i].at = f->command.len - 2 - word.len;
		f->places[i].len = word.len;
	}
}

void
program_integer(struct program *p, int64_t n)
{
	char text[RESP_HEAD_MAX];

	program_word(p, slice_of(text, (size_t)(resp_format_integer(text, n) - text)));
}

void
program_words(struct program *p, const struct slice *words, size_t n)
{
	for (size_t i = 0; i < n; i++)
		program_word(p, words[i]);
}

/* ASIDE has the client's address for the audit log. */
bool
program_may_read(struct program *p, struct slice key)
{
	const struct program_frame *f = frame_of(p);
	const struct user *user = conn_user(f->aside);
	const char *name = p->call->row->name;

	if (user != NULL &&
	    (!user_has(user, USER_READ) || !user_reaches_key(user, key, false, KEY_ACCESS_READ))) {
		authorize_note_refusal(f->aside, name, key);
		program_clear_reply(p);
		resp_error(p->conn, "NOPERM No permissions to access a key");
		return false;
	}
	if (txn_key_count(f->context->txn) >= PROGRAM_KEYS_MAX) {
		program_clear_reply(p);
		resp_error(p->conn, "ERR '%s' can use at most %u keys", name, PROGRAM_KEYS_MAX);
		return false;
	}
	if (unlikely(p->conn->worker->server->audited != NULL))
		(void)conn_audit_key(f->aside, name, key, false);
	return true;
}

struct reading {
	program_reader *read;
	void *context;
	uint16_t dialect;
};

/* Counts like step_execute. A step is over when it has replied. */
static void
read_in_step(struct conn *c, const void *context)
{
	const struct reading *r = context;
	const uint64_t before = resp_tally_reads(c->worker);

	c->dialect = r->dialect | RESP_DIALECT_QUIET;
	r->read(c, r->context);
	counter_add(c->worker, surplus, resp_tally_reads(c->worker) - before);
	resp_ok(c);
}

bool
program_read_here(struct program *p, program_reader *read, void *context)
{
	const struct reading r = {read, context, p->dialect};
	struct program_frame *f;
	enum txn_step step;

	if (p->is_at_once) {
		read(p->conn, context);
		return true;
	}
	f = frame_of(p);
	p->result = SLICE_LITERAL("");
	f->result.len = 0;
	step = txn_step_at_once(f->context->txn, 0, true, read_in_step, &r, &f->result);
	if (step == TXN_STEP_BEGUN) /* its reply has found no memory */
		txn_lacks_memory(f->context->txn);
	return step != TXN_STEP_DECLINED;
}

bool
program_is_spread(struct program *p)
{
	return !p->is_at_once && txn_has_remote_part(frame_of(p)->context->txn);
}

void
program_yield(struct program *p)
{
	if (p->is_at_once)
		at_once_of(p)->goes_on = true;
	else
		frame_of(p)->yields = true;
}

void
program_clear_reply(struct program *p)
{
	struct conn *c = p->conn;

	if (p->is_at_once) {
		outq_truncate(&c->out, &c->worker->source, at_once_of(p)->start);
		at_once_of(p)->start = outq_mark(&c->out);
	} else {
		outq_clear(&c->out, &c->worker->source);
	}
}

bool
program_lack_memory(struct program *p)
{
	program_clear_reply(p);
	resp_memory_error(p->conn);
	return false;
}

bool
program_passes_error(struct program *p)
{
	struct slice text = p->result;

	if (text.len < 3 || !slice_take_prefix(&text, "-"))
		return false;
	program_clear_reply(p);
	resp_error(p->conn, "%.*s", (int)(text.len - 2), text.ptr);
	return true;
}

bool
program_reserve(struct program *p, size_t n)
{
	struct program_frame *f;

	if (p->is_at_once)
		return true;
	f = frame_of(p);
	if (f->keeps_reply)
		txn_share_overdraw(&f->share, p->conn->worker->server, n);
	if (f->keeps_reply || txn_share_grow_reply(&f->share, p->conn->worker->server, n))
		return true;
	program_clear_reply(p);
	resp_error(
	    p->conn, "OOM large transactions take too much memory on this node; try again later");
	return false;
}
