/* server/resp/types/algebra/algebra.c: measures the inputs, chooses a method, and runs the stages. */
#include "server/resp/types/algebra/algebra.h"

#include <stdlib.h>

/* In units of algebra.work, which are those of base/progress.h. */
#define TURN_WORK (1024 * BATCH_MEMBER_BYTES)

/* So many members of a local input are scanned in the time of one search. */
#define READS_PER_SEARCH 4u

/* Inputs of a filter. Each one holds a batch. */
#define SCANNED_MAX 8u

static algebra_stage start, measure;

/* ---------------------------------------------------------------- memory */

void
algebra_fini(void *state)
{
	struct algebra *a = state;

	for (uint32_t i = 0; i < a->input_count; i++)
		batch_fini(&a->inputs[i].batch);
	free(a->inputs);
	buffer_fini(&a->heads.items);
	buffer_fini(&a->member);
	buffer_fini(&a->probe);
	buffer_fini(&a->members);
	buffer_fini(&a->entries);
	sorter_fini(&a->sorter);
}

/* False if it has replied with an error. Members count twice if they become a reply. */
static bool
check_memory(struct algebra *a)
{
	const size_t bytes = a->held + a->sorter.all.items.len +
	    (a->command->output == ALGEBRA_REPLY ? 2 : 1) * a->members.len;
	const size_t before = a->reserved;

	if (a->heads.items.failed || a->member.failed || a->probe.failed || a->members.failed ||
	    a->entries.failed || sorter_has_failed(&a->sorter))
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
	algebra_fini(a);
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

static unsigned
types_of_inputs(const struct algebra_command *command)
{
	if (command->operation == ALGEBRA_RANGE)
		return TYPE_BIT(STORE_ZSET);
	return TYPE_BIT(STORE_SET_TYPE) | TYPE_BIT(command->type);
}

/* Only the first look at an input counts as a hit or a miss. */
bool
algebra_read_here(
    struct algebra *a, void (*body)(struct structure *s, void *context), bool *goes_on)
{
	struct local_read r = {.key = a->program->call->argv[a->inputs[a->at].word],
	    .types = types_of_inputs(a->command),
	    .counts = a->produce == NULL,
	    .body = body,
	    .context = a};
	const bool is_here = local_read(a->program, &r);

	*goes_on = r.result == STRUCTURE_OK;
	return is_here;
}

bool
algebra_is_unchanged(struct algebra *a, uint32_t length)
{
	if (length == a->inputs[a->at].length)
		return true;
	a->stage = restart;
	return false;
}

bool
algebra_receive(struct algebra *a, struct slice *batch)
{
	struct resp_element e;
	struct scored first;

	if (algebra_is_unchanged(a, take_length(a)) && resp_take(&a->program->result, &e)) {
		*batch = e.text;
		if (batch_take(&e.text, &first))
			return true;
	}
	a->stage = restart;
	return false;
}

/* Input a->at has got a batch. */
static bool
accept_batch(struct algebra *a)
{
	struct algebra_input *in = &a->inputs[a->at];
	struct batch *b = &in->batch;

	if (batch_has_failed(b))
		return program_lack_memory(a->program);
	ASSERT(b->next != b->end);
	if ((size_t)(b->end - b->next) > in->end - in->rank)
		b->end = b->next + (in->end - in->rank);
	in->rank += (uint32_t)(b->end - b->next);
	a->held += batch_memory(b);
	return algebra_go(a, a->after_read);
}

static bool
take_batch(struct algebra *a)
{
	struct batch *b = &a->inputs[a->at].batch;
	struct slice encoded;

	if (!algebra_receive(a, &encoded))
		return true;
	batch_decode(b, encoded, batch_take);
	if (a->reads_by_hash)
		batch_hash(b);
	return algebra_go(a, accept_batch);
}

static void
read_body(struct structure *s, void *context)
{
	struct algebra *a = context;
	struct algebra_input *in = &a->inputs[a->at];

	if (!algebra_is_unchanged(a, members_count(s)))
		return;
	batch_read(&in->batch, s, a->reads_by_hash, in->rank, a->wanted);
	a->stage = accept_batch;
}

bool
algebra_read(struct algebra *a, uint32_t count, algebra_stage *then)
{
	const struct algebra_input *in = &a->inputs[a->at];
	struct program *p = a->program;
	bool goes_on;

	ASSERT(in->rank < in->end);
	a->held -= batch_memory(&in->batch);
	a->wanted = count < in->end - in->rank ? count : in->end - in->rank;
	a->after_read = then;
	if (algebra_read_here(a, read_body, &goes_on))
		return goes_on;
	PROGRAM_CALL(p, SLICE_LITERAL("_read"), p->call->argv[in->word],
	    slice_of_string(a->reads_by_hash ? "hash" : "rank"));
	program_integer(p, in->rank);
	program_integer(p, a->wanted);
	return algebra_await(a, take_batch);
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

/* Whether merging the inputs of a difference is cheaper than filtering with each of them. */
static bool
subtracts_little(const struct algebra *a)
{
	uint64_t reads = 0, searches = 0;

	for (uint32_t i = 1; i < a->input_count; i++) {
		reads += a->inputs[i].length;
		searches += a->inputs[i].length > 0 ? a->inputs[0].length : 0;
	}
	return a->input_count > 2 && a->inputs[0].length > STRUCTURE_PACKED_ENTRIES &&
	    reads < searches;
}

/* In the order of hashes, each search lands near the one before, and other inputs can be scanned. A
 * small first input gives the reply its own order. */
static void
plan_filter(struct algebra *a)
{
	const uint64_t searches = a->inputs[0].length;

	a->produce = algebra_filter;
	a->reads_by_hash = a->input_count > 1 && searches > STRUCTURE_PACKED_ENTRIES;
	for (uint32_t i = 1; a->reads_by_hash && i < a->input_count && i <= SCANNED_MAX; i++)
		a->inputs[i].is_scanned = a->inputs[i].length <
		    searches * (program_is_spread(a->program) ? 1 : READS_PER_SEARCH);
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
		plan_filter(a);
	return algebra_go(a, algebra_begin_result);
}

static bool
accept_length(struct algebra *a, uint32_t length)
{
	struct algebra_input *in = &a->inputs[a->at++];

	in->end = in->length = length;
	return algebra_go(a, a->at < a->input_count ? measure : plan);
}

static bool
take_measure(struct algebra *a)
{
	return accept_length(a, take_length(a));
}

static void
measure_body(struct structure *s, void *context)
{
	(void)accept_length(context, members_count(s));
}

static bool
measure(struct algebra *a)
{
	struct program *p = a->program;
	bool goes_on;

	if (algebra_read_here(a, measure_body, &goes_on))
		return goes_on;
	PROGRAM_CALL(p, SLICE_LITERAL("_length"), p->call->argv[a->inputs[a->at].word],
	    slice_of_string(a->command->type == STORE_ZSET ? "any" : "set"));
	return algebra_await(a, take_measure);
}

/* ZRANGESTORE is a filter with nothing to search. */
static bool
accept_span(struct algebra *a, uint32_t length, struct zset_span span)
{
	a->inputs->length = length;
	a->inputs->rank = span.first;
	a->inputs->end = span.first + span.count;
	a->produce = algebra_filter;
	return algebra_go(a, algebra_begin_result);
}

static bool
take_span(struct algebra *a)
{
	const uint32_t length = take_length(a), first = take_number(a);

	return accept_span(a, length, (struct zset_span){first, take_number(a)});
}

static void
span_body(struct structure *s, void *context)
{
	struct algebra *a = context;

	(void)accept_span(a, zset_length(s), zset_range_find(&a->range, s));
}

static bool
measure_span(struct algebra *a)
{
	struct program *p = a->program;
	const struct resp_call zrange = {
	    .conn = p->conn, .argc = p->call->argc - 1, .argv = p->call->argv + 1};
	bool goes_on;

	if (!zset_range_parse(&a->range, &zrange, ZSET_OPTION_BY | ZSET_OPTION_REV))
		return false;
	if (algebra_read_here(a, span_body, &goes_on))
		return goes_on;
	program_word(p, SLICE_LITERAL("_span"));
	program_words(p, zrange.argv + 1, zrange.argc - 1);
	return algebra_await(a, take_span);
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
	if (a->command->operation == ALGEBRA_RANGE)
		return algebra_go(a, measure_span);
	if (a->command->type == STORE_SET_TYPE && !algebra_parse_options(a))
		return false;
	return algebra_go(a, measure);
}

/* ---------------------------------------------------------------- the program */

void
algebra_resume(struct program *p, void *state)
{
	const uint64_t begun = progress_count;
	struct algebra *a = state;

	a->program = p;
	if (program_passes_error(p))
		return;
	while (check_memory(a) && a->stage(a))
		if (a->work + (progress_count - begun) >= TURN_WORK) {
			a->work = 0;
			program_yield(p);
			return;
		}
}

void
resp_exec_algebra(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = algebra_resume, .fini = algebra_fini};
	const struct algebra a = {.command = algebra_command_of(call->cmd->op), .stage = start};

	if (call->key == NULL)
		algebra_refuse_numkeys(call, a.command);
	else
		program_start(call, &ops, &a, sizeof(a));
}
