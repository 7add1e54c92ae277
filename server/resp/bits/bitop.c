/* server/resp/bits/bitop.c: BITOP, as a program that reads one source at a time. */
#include <sys/param.h>

#include "server/core/worker.h"
#include "server/resp/bits/bit_loops.h"
#include "server/resp/item.h"
#include "server/resp/program.h"

#define FIRST_SOURCE 3u

struct bitop {
	enum logic logic;
	uint32_t asked;   /* the index of the source that was read last; argc after the write */
	uint32_t strings; /* sources that exist */
	size_t shortest;  /* of these */
	size_t at;        /* in the source that is being read */

	/* The result, in a buffer of POOL. Its memory is still in the CPU's cache from the last use. */
	struct pool *pool;
	char *bytes;
	size_t len, capacity;
};

/* Where the result ends, the earlier sources continue with zeros. store_result sees to AND. */
static bool
add_part(void *context, struct slice part)
{
	struct bitop *b = context;
	const size_t shared = b->logic == LOGIC_NOT ? part.len : MIN(part.len, b->len - b->at);

	bit_loops()->combine(b->logic, b->bytes + b->at, part.ptr, shared);
	memcpy(b->bytes + b->at + shared, part.ptr + shared, part.len - shared);
	b->at += part.len;
	b->len = MAX(b->len, b->at);
	return true;
}

/* False after an error reply. */
static bool
make_room(struct program *p, struct bitop *b, size_t size)
{
	char *bytes;

	if (size > b->len && !program_reserve(p, size - b->len))
		return false;
	if (size <= b->capacity)
		return true;
	bytes = b->bytes == NULL ? pool_take(b->pool, size, &b->capacity)
				 : pool_grow(b->pool, b->bytes, b->len, size, &b->capacity);
	if (bytes == NULL)
		return program_lack_memory(p);
	b->bytes = bytes;
	return true;
}

static bool
add_source(struct program *p, void *state, const struct snapshot *value, const struct target *t)
{
	struct bitop *b = state;

	b->strings++;
	b->shortest = MIN(b->shortest, value->view.size);
	b->at = 0;
	return make_room(p, b, value->view.size) &&
	    snapshot_visit(value, t, 0, value->view.size, add_part, b);
}

static void
bitop_fini(void *state)
{
	struct bitop *b = state;

	pool_release(b->pool, b->bytes, b->capacity);
	b->bytes = NULL;
}

static void
store_at_once(const struct resp_call *call, const struct bitop *b)
{
	enum store_result result = STORE_OK;
	struct store_head head;
	struct target t;

	target_of(&t, call, 0);
	if (b->len > 0) {
		head = item_head_new(&t, b->len);
		result = item_set(&t, &head, b->bytes, STORE_SET);
	} else {
		(void)item_delete(&t, NULL);
	}
	if (!item_reply_refusal(call->conn, result))
		resp_integer(call->conn, (int64_t)b->len);
}

static void
store_result(struct program *p, struct bitop *b)
{
	const struct resp_call *call = p->call;
	const size_t common = b->strings == call->argc - FIRST_SOURCE ? b->shortest : 0;

	if (b->logic == LOGIC_AND && common < b->len)
		memset(b->bytes + common, 0, b->len - common);
	if (p->is_at_once)
		store_at_once(call, b);
	else if (b->len > 0)
		PROGRAM_CALL(p, SLICE_LITERAL("SET"), call->argv[2], slice_of(b->bytes, b->len));
	else
		PROGRAM_CALL(p, SLICE_LITERAL("DEL"), call->argv[2]);
	bitop_fini(b);
}

static void
bitop_resume(struct program *p, void *state)
{
	const struct resp_call *call = p->call;
	struct bitop *b = state;

	if (!program_take_string(p, add_source, b))
		return;
	while (++b->asked < call->argc)
		if (!program_get(p, call->argv[b->asked], add_source, b))
			return;
	if (b->asked == call->argc)
		store_result(p, b);
	else
		resp_integer(p->conn, (int64_t)b->len);
}

void
resp_exec_bitop(const struct resp_call *call)
{
	static const char *const names[LOGICS] = {"and", "or", "xor", "not"};
	static const struct program_ops ops = {.resume = bitop_resume, .fini = bitop_fini};
	struct bitop b = {
	    .asked = FIRST_SOURCE - 1, .shortest = SIZE_MAX, .pool = &call->conn->worker->pool};

	while (b.logic < LOGICS && !resp_word_is(call->argv[1], names[b.logic]))
		b.logic++;
	if (b.logic == LOGICS)
		resp_syntax_error(call->conn);
	else if (b.logic == LOGIC_NOT && call->argc != FIRST_SOURCE + 1)
		resp_error(call->conn, "ERR BITOP NOT must be called with a single source key.");
	else
		program_start(call, &ops, &b, sizeof(b));
}
