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
	const int order = zset_compare_members(
	    inputs[a].batch.next->scored.member, inputs[b].batch.next->scored.member);

	return order != 0 ? order < 0 : a < b;
}

static bool
push_head(struct algebra *a)
{
	heap_push(&a->heads, a->inputs[a->at].batch.next->hash, a->at);
	return algebra_go(a, algebra_pass_result);
}

/* Input a->at has used up its batch, and is not among the heads. */
static bool
refill(struct algebra *a)
{
	const struct algebra_input *in = &a->inputs[a->at];
	const uint32_t share = BATCH_MIN + FULL_BATCHES * BATCH_MEMBERS / a->input_count;
	struct slice *member = &a->current.scored.member;

	a->work += BATCH_MEMBER_BYTES;
	if (in->rank == in->end)
		return algebra_go(a, algebra_pass_result);
	if (a->has_current && member->ptr != buffer_bytes(&a->member).ptr) {
		a->member.len = 0;
		buffer_append(&a->member, *member);
		*member = buffer_bytes(&a->member);
	}
	return algebra_read(a, share < BATCH_MEMBERS ? share : BATCH_MEMBERS, push_head);
}

static inline void
end_current(struct algebra *a)
{
	if (a->keeps_current)
		algebra_add(a, a->current.scored);
}

static inline void
absorb(struct algebra *a, const struct algebra_input *in, const struct batch_member *m)
{
	const double score = algebra_weigh(in, m->scored.score);
	const bool is_union = a->command->operation == ALGEBRA_UNION;
	struct scored *current = &a->current.scored;

	if (m->hash == a->current.hash && a->has_current &&
	    slice_equal(m->scored.member, current->member)) {
		current->score = algebra_aggregate(a, current->score, score);
		a->keeps_current = is_union;
		return;
	}
	end_current(a);
	a->current = *m;
	current->score = score;
	a->has_current = true;
	a->keeps_current = is_union || in == a->inputs;
}

static bool
merge_batches(struct algebra *a)
{
	const size_t most = a->work + ALGEBRA_STAGE_WORK;

	if (a->opened < a->input_count) {
		a->at = a->opened++;
		return refill(a);
	}
	if (heap_count(&a->heads) == 0) {
		end_current(a);
		return algebra_go(a, algebra_end_result);
	}
	while (a->work < most) {
		const size_t i = heap_first(&a->heads);
		struct batch *b = &a->inputs[i].batch;

		algebra_work(a, b->next->scored.member);
		absorb(a, &a->inputs[i], b->next++);
		if (b->next == b->end) {
			a->at = (uint32_t)heap_pop(&a->heads);
			return refill(a);
		}
		heap_replace_first(&a->heads, b->next->hash, i);
	}
	return algebra_go(a, algebra_pass_result);
}

bool
algebra_merge(struct algebra *a)
{
	a->heads = (struct heap){.precedes = head_precedes, .context = a->inputs};
	a->reads_by_hash = true;
	a->produce = merge_batches;
	return algebra_go(a, merge_batches);
}
