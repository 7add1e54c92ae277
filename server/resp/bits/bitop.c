/* server/resp/bits/bitop.c: BITOP, as a program that GETs one source at a time and SETs the result. */
#include "base/buffer.h"
#include "server/core/conn.h"
#include "server/resp/bits/bit_loops.h"
#include "server/resp/program.h"

#define FIRST_SOURCE 3u

struct bitop {
	enum logic logic;
	uint32_t asked; /* the index of the source that was read last; argc after the write */
	struct buffer result;
};

/* TO is at least as long as SOURCE, which continues with zeros. */
static void
combine(enum logic logic, struct buffer *to, struct slice source)
{
	if (source.len > 0)
		bit_loops()->combine(logic, to->data, source.ptr, source.len);
	if (logic == LOGIC_AND && source.len < to->len)
		memset(to->data + source.len, 0, to->len - source.len);
}

/* False after an error reply. */
static bool
take_source(struct program *p, struct bitop *b)
{
	struct slice source = {0};
	struct resp_element e;

	if (resp_take(&p->result, &e) && e.type == '$')
		source = e.text;
	if (source.len > b->result.len) {
		const size_t more = source.len - b->result.len;
		char *added;

		if (!program_reserve(p, more))
			return false;
		if ((added = buffer_extend(&b->result, more)) == NULL) {
			resp_memory_error(p->conn);
			return false;
		}
		memset(added, b->logic == LOGIC_AND && b->asked == FIRST_SOURCE ? 0xff : 0, more);
	}
	combine(b->logic, &b->result, source);
	return true;
}

static void
bitop_resume(struct program *p, void *state)
{
	const struct resp_call *call = p->call;
	struct bitop *b = state;

	if (b->asked >= FIRST_SOURCE &&
	    (program_passes_error(p) || (b->asked < call->argc && !take_source(p, b))))
		return;
	if (++b->asked < call->argc)
		PROGRAM_CALL(p, SLICE_LITERAL("GET"), call->argv[b->asked]);
	else if (b->asked > call->argc)
		resp_integer(p->conn, (int64_t)b->result.len);
	else if (b->result.len > 0)
		PROGRAM_CALL(p, SLICE_LITERAL("SET"), call->argv[2], buffer_bytes(&b->result));
	else
		PROGRAM_CALL(p, SLICE_LITERAL("DEL"), call->argv[2]);
}

static void
bitop_fini(void *state)
{
	buffer_fini(&((struct bitop *)state)->result);
}

void
resp_exec_bitop(const struct resp_call *call)
{
	static const char *const names[LOGICS] = {"and", "or", "xor", "not"};
	static const struct program_ops ops = {.resume = bitop_resume, .fini = bitop_fini};
	struct bitop b = {.asked = FIRST_SOURCE - 1};

	while (b.logic < LOGICS && !resp_word_is(call->argv[1], names[b.logic]))
		b.logic++;
	if (b.logic == LOGICS)
		resp_syntax_error(call->conn);
	else if (b.logic == LOGIC_NOT && call->argc != FIRST_SOURCE + 1)
		resp_error(call->conn, "ERR BITOP NOT must be called with a single source key.");
	else
		program_start(call, &ops, &b, sizeof(b));
}
