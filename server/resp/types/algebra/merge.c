/* server/resp/types/algebra/merge.c: a union or difference that reads all inputs side by side.
 *
 * The inputs come in the order of hashes, so equal members meet, and none has to be remembered.
 */
#include "server/resp/types/algebra/algebra.h"

/* With more inputs than this, their batches get smaller. */
#define FULL_BATCHES 32u
#define BATCH_MIN    8u

static bool
head_precedes(const void *context, size_t a, size_t b)
{
	const struct algebra_input *inputs = context;
	const int order = zset_compare_members(inputs[a].head.member, inputs[b].head.member);

	return order != 0 ? order < 0 : a < b;
}

static algebra_stage advance;

static bool
take_batch(struct algebra *a)
{
	return !algebra_receive_batch(a) || algebra_go(a, advance);
}

/* Puts the next member of input a->at among the heads. */
static bool
advance(struct algebra *a)
{
	struct algebra_input *in = &a->inputs[a->at];

	if (algebra_take(in)) {
		heap_push(&a->heads, members_hash(in->head.member), a->at);
	} else if (in->rank < in->end) {
		const uint32_t share = BATCH_MIN + FULL_BATCHES * BATCH_MEMBERS / a->input_count;

		algebra_read(a, "hash", share < BATCH_MEMBERS ? share : BATCH_MEMBERS);
		return algebra_await(a, take_batch);
	}
	algebra_work(a, in->head.member);
	return algebra_pass_result(a);
}

static void
end_member(struct algebra *a)
{
	if (a->keeps_member)
		algebra_add(a, (struct scored){buffer_bytes(&a->member), a->score});
}

static void
absorb(struct algebra *a, const struct algebra_input *in)
{
	const double score = algebra_weigh(in, in->head.score);
	const bool is_union = a->command->operation == ALGEBRA_UNION;

	if (a->has_member && slice_equal(in->head.member, buffer_bytes(&a->member))) {
		a->score = algebra_aggregate(a, a->score, score);
		a->keeps_member = is_union;
		return;
	}
	end_member(a);
	a->member.len = 0;
	buffer_append(&a->member, in->head.member);
	a->score = score;
	a->has_member = true;
	a->keeps_member = is_union || in == a->inputs;
}

static bool
merge_one(struct algebra *a)
{
	if (a->opened < a->input_count) {
		a->at = a->opened++;
	} else if (heap_count(&a->heads) > 0) {
		a->at = (uint32_t)heap_pop(&a->heads);
		absorb(a, &a->inputs[a->at]);
	} else {
		end_member(a);
		return algebra_go(a, algebra_end_result);
	}
	return algebra_go(a, advance);
}

bool
algebra_merge(struct algebra *a)
{
	a->heads = (struct heap){.precedes = head_precedes, .context = a->inputs};
	a->produce = merge_one;
	return algebra_go(a, merge_one);
}
