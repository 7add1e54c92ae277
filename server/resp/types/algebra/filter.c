/* server/resp/types/algebra/filter.c: an intersection or difference that reads only its first input.
 *
 * Each batch of candidates is looked up in one input after the other, until none is left.
 */
#include "server/resp/types/algebra/algebra.h"

static algebra_stage probe_next;

static struct scored *
candidates_of(const struct algebra *a, size_t *count)
{
	*count = a->candidates.len / sizeof(struct scored);
	return (void *)a->candidates.data;
}

static bool
take_scores(struct algebra *a)
{
	const bool wants_missing = a->command->operation == ALGEBRA_DIFF;
	const double weight = a->inputs[a->at].weight;
	size_t count, kept = 0;
	struct scored *all = candidates_of(a, &count), found;
	struct slice scores;

	if (!algebra_receive(a, &scores))
		return true;
	for (size_t i = 0; i < count && batch_take(&scores, &found); i++) {
		const bool is_missing = isnan(found.score);

		if (!is_missing)
			all[i].score = algebra_aggregate(a, all[i].score, weight * found.score);
		if (is_missing == wants_missing)
			all[kept++] = all[i];
	}
	a->candidates.len = kept * sizeof(*all);
	return algebra_go(a, probe_next);
}

static bool
send_probe(struct algebra *a)
{
	struct program *p = a->program;

	PROGRAM_CALL(p, SLICE_LITERAL("_probe"), p->call->argv[a->inputs[a->at].word],
	    buffer_bytes(&a->probe));
	return algebra_await(a, take_scores);
}

static bool
probe_next(struct algebra *a)
{
	size_t count;
	const struct scored *all = candidates_of(a, &count);

	if (count == 0 || ++a->at == a->input_count) {
		for (size_t i = 0; i < count; i++)
			algebra_add(a, all[i]);
		return algebra_go(a, algebra_pass_result);
	}
	a->work++;
	if (a->inputs[a->at].length == 0)
		return algebra_go(a, probe_next);
	a->probe.len = 0;
	for (size_t i = 0; i < count; i++)
		batch_add(&a->probe, (struct scored){.member = all[i].member});
	return algebra_go(a, send_probe);
}

static bool
take_candidates(struct algebra *a)
{
	struct algebra_input *in = a->inputs;

	if (!algebra_receive_batch(a))
		return true;
	a->candidates.len = 0;
	while (algebra_take(in)) {
		const struct scored m = {in->head.member, algebra_weigh(in, in->head.score)};

		buffer_append(&a->candidates, slice_of((const char *)&m, sizeof(m)));
		algebra_work(a, m.member);
	}
	return algebra_go(a, probe_next);
}

bool
algebra_filter(struct algebra *a)
{
	const struct algebra_input *in = a->inputs;

	/* In the order of hashes, each search lands near the one before. */
	const bool by_hash = a->input_count > 1 && in->length > STRUCTURE_PACKED_ENTRIES;

	if (a->limit > 0 && a->count >= (size_t)a->limit) {
		a->count = (size_t)a->limit;
		return algebra_go(a, algebra_end_result);
	}
	if (in->rank == in->end)
		return algebra_go(a, algebra_end_result);
	a->at = 0;
	algebra_read(a, by_hash ? "hash" : "rank", BATCH_MEMBERS);
	return algebra_await(a, take_candidates);
}
