/* server/resp/types/algebra/algebra.c: measures the inputs, chooses a method, and runs the stages. */
#include "server/resp/types/algebra/algebra.h"

#include <stdlib.h>

/* In units of algebra.work. A member can take a microsecond in a large heap. */
#define TURN_WORK (512 * BATCH_MEMBER_BYTES)

static algebra_stage start, measure;

/* ---------------------------------------------------------------- memory */

static void
fini(void *state)
{
	struct algebra *a = state;

	for (uint32_t i = 0; i < a->input_count; i++)
		buffer_fini(&a->inputs[i].batch);
	free(a->inputs);
	buffer_fini(&a->heads.items);
	buffer_fini(&a->member);
	buffer_fini(&a->candidates);
	buffer_fini(&a->probe);
	buffer_fini(&a->members);
	buffer_fini(&a->sorted.items);
}

static bool
out_of_memory_stage(struct algebra *a)
{
	return program_lack_memory(a->program);
}

/* False if it has replied with an error. The members count twice, for the reply that they become. */
static bool
check_memory(struct algebra *a)
{
	const size_t bytes = a->held + 2 * a->members.len + a->sorted.items.len;
	const size_t before = a->reserved;

	if (a->heads.items.failed || a->member.failed || a->candidates.failed || a->probe.failed ||
	    a->members.failed || a->sorted.items.failed)
		return program_lack_memory(a->program);
	if (bytes <= before)
		return true;
	a->reserved = bytes + BATCH_MEMBERS * BATCH_MEMBER_BYTES;
	return program_reserve(a->program, a->reserved - before);
}

/* ---------------------------------------------------------------- reading the inputs */

/* A locked key can still be flushed or evicted, but only once. */
static bool
restart(struct algebra *a)
{
	const struct algebra fresh = {.program = a->program,
	    .command = a->command,
	    .reserved = a->reserved,
	    .restarts = a->restarts + 1};

	if (a->restarts == a->input_count) {
		resp_error(a->program->conn, "TRYAGAIN a key has changed while it was read");
		return false;
	}
	fini(a);
	*a = fresh;
	return algebra_go(a, start);
}

/* Takes an integer or the head of an array off the result. */
static uint32_t
take_number(struct algebra *a)
{
	struct resp_element e;

	return resp_take(&a->program->result, &e) ? (uint32_t)e.number : 0;
}

static uint32_t
take_length(struct algebra *a)
{
	(void)take_number(a);
	return take_number(a);
}

void
algebra_read(struct algebra *a, const char *order, uint32_t count)
{
	const struct algebra_input *in = &a->inputs[a->at];
	struct program *p = a->program;

	PROGRAM_CALL(p, SLICE_LITERAL("_read"), p->call->argv[in->word], slice_of_string(order));
	program_integer(p, in->rank);
	program_integer(p, count < in->end - in->rank ? count : in->end - in->rank);
}

bool
algebra_receive(struct algebra *a, struct slice *batch)
{
	struct resp_element e;
	struct scored first;

	if (take_length(a) == a->inputs[a->at].length && resp_take(&a->program->result, &e)) {
		*batch = e.text;
		if (batch_take(&e.text, &first))
			return true;
	}
	a->stage = restart;
	return false;
}

bool
algebra_receive_batch(struct algebra *a)
{
	struct algebra_input *in = &a->inputs[a->at];
	struct slice batch;

	if (!algebra_receive(a, &batch))
		return false;
	a->held -= in->batch.capacity;
	in->batch.len = 0;
	buffer_append(&in->batch, batch);
	a->held += in->batch.capacity;
	in->unread = buffer_bytes(&in->batch);
	if (in->batch.failed)
		a->stage = out_of_memory_stage;
	return !in->batch.failed;
}

bool
algebra_take(struct algebra_input *in)
{
	if (in->rank == in->end || !batch_take(&in->unread, &in->head))
		return false;
	in->rank++;
	return true;
}

/* ---------------------------------------------------------------- planning */

static int
compare_lengths(const void *left, const void *right)
{
	const struct algebra_input *a = left, *b = right;

	if (a->length != b->length)
		return a->length < b->length ? -1 : 1;
	return (a->word > b->word) - (a->word < b->word);
}

/* Whether reading the other inputs of a difference is cheaper than searching them. */
static bool
subtracts_little(const struct algebra *a)
{
	uint64_t reads = 0, searches = 0;

	for (uint32_t i = 1; i < a->input_count; i++) {
		reads += a->inputs[i].length;
		searches += a->inputs[i].length > 0 ? a->inputs[0].length : 0;
	}
	return a->inputs[0].length > STRUCTURE_PACKED_ENTRIES && reads < searches;
}

/* Redis checks these options after the types. It adds up scores from the smallest input on, which
 * shows in their rounding. */
static bool
plan(struct algebra *a)
{
	const enum algebra_operation operation = a->command->operation;

	if (a->command->type == STORE_ZSET && !algebra_parse_options(a))
		return false;
	if (operation != ALGEBRA_DIFF)
		qsort(a->inputs, a->input_count, sizeof(*a->inputs), compare_lengths);
	if (operation == ALGEBRA_UNION || (operation == ALGEBRA_DIFF && subtracts_little(a)))
		a->produce = algebra_merge;
	else
		a->produce = algebra_filter;
	return algebra_go(a, algebra_begin_result);
}

static bool
take_measure(struct algebra *a)
{
	struct algebra_input *in = &a->inputs[a->at++];

	in->end = in->length = take_length(a);
	return algebra_go(a, a->at < a->input_count ? measure : plan);
}

static bool
measure(struct algebra *a)
{
	struct program *p = a->program;

	PROGRAM_CALL(p, SLICE_LITERAL("_length"), p->call->argv[a->inputs[a->at].word],
	    slice_of_string(a->command->type == STORE_ZSET ? "any" : "set"));
	return algebra_await(a, take_measure);
}

/* ZRANGESTORE is a filter with nothing to search. */
static bool
take_span(struct algebra *a)
{
	struct algebra_input *in = a->inputs;

	in->length = take_length(a);
	in->rank = take_number(a);
	in->end = in->rank + take_number(a);
	a->produce = algebra_filter;
	return algebra_go(a, algebra_begin_result);
}

static bool
start(struct algebra *a)
{
	const struct resp_call *call = a->program->call;
	const uint32_t first = a->command->output == ALGEBRA_STORE;
	const uint32_t count = resp_key_count(call) - first;

	if ((a->inputs = calloc(count, sizeof(*a->inputs))) == NULL)
		return program_lack_memory(a->program);
	a->input_count = count;
	a->held = count * sizeof(*a->inputs);
	for (uint32_t i = 0; i < count; i++) {
		a->inputs[i].word = resp_key_index(call, first + i);
		a->inputs[i].weight = 1;
	}
	if (a->command->operation == ALGEBRA_RANGE) {
		program_word(a->program, SLICE_LITERAL("_span"));
		program_words(a->program, call->argv + 2, call->argc - 2);
		return algebra_await(a, take_span);
	}
	if (a->command->type == STORE_SET_TYPE && !algebra_parse_options(a))
		return false;
	return algebra_go(a, measure);
}

/* ---------------------------------------------------------------- the program */

static void
resume(struct program *p, void *state)
{
	struct algebra *a = state;

	a->program = p;
	if (program_passes_error(p))
		return;
	while (check_memory(a) && a->stage(a))
		if (a->work >= TURN_WORK) {
			a->work = 0;
			program_yield(p);
			return;
		}
}

void
resp_exec_algebra(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume, .fini = fini};
	const struct algebra a = {.command = algebra_command_of(call), .stage = start};

	if (call->key == NULL)
		algebra_refuse_numkeys(call, a.command);
	else
		program_start(call, &ops, &a, sizeof(a));
}
