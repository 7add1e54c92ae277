/* server/resp/types/algebra/filter.c: an intersection or difference, by batches of its first input.
 *
 * Each batch of candidates is compared with one input after the other, until none is left. An input
 * that is much larger is searched. Another one is *scanned*: it is read along, in the order of hashes.
 */
#include "server/resp/types/algebra/algebra.h"

#include <sys/param.h>

#include "slab/structure_skip.h"

static algebra_stage probe_next;

/* Returns whether the candidate M stays, for which input a->at has SCORE, or NaN if it lacks M. */
static inline bool
judge(const struct algebra *a, struct scored *m, double score)
{
	if (isnan(score))
		return a->command->operation == ALGEBRA_DIFF;
	m->score = algebra_aggregate(a, m->score, a->inputs[a->at].weight * score);
	return a->command->operation != ALGEBRA_DIFF;
}

static bool
take_scores(struct algebra *a)
{
	struct batch *b = &a->inputs->batch;
	struct batch_member *kept = b->next;
	struct slice scores;
	struct scored found;

	if (!algebra_receive(a, &scores))
		return true;
	for (struct batch_member *m = b->next; m != b->end && batch_take(&scores, &found); m++)
		if (judge(a, &m->scored, found.score))
			*kept++ = *m;
	b->end = kept;
	return algebra_go(a, probe_next);
}

static double
score_of(const struct algebra *a, struct structure *s, const struct structure_probe *p)
{
	if (p->verdict == STRUCTURE_UNKNOWN)
		return source_probe(s, p->member);
	if (p->verdict == STRUCTURE_MISSING)
		return (double)NAN;
	return s->type == STORE_ZSET && a->command->output != ALGEBRA_COUNT
	    ? zset_score_of(p->value)
	    : 1;
}

static void
probe_body(struct structure *s, void *context)
{
	struct algebra *a = context;
	struct batch *b = &a->inputs->batch;
	struct batch_member *kept = b->next;

	if (!algebra_is_unchanged(a, members_count(s)))
		return;
	if (structure_has_nodes(s))
		batch_hash(b);
	for (struct batch_member *m = b->next; m != b->end;) {
		const unsigned n = MIN((unsigned)(b->end - m), STRUCTURE_AHEAD_MAX);
		struct structure_probe probes[STRUCTURE_AHEAD_MAX];

		for (unsigned i = 0; i < n; i++)
			probes[i] = (struct structure_probe){.member = m[i].scored.member,
			    .hash = m[i].hash,
			    .verdict = STRUCTURE_UNKNOWN};
		if (structure_has_nodes(s))
			structure_probe(s, probes, n);
		for (unsigned i = 0; i < n; i++, m++)
			if (judge(a, &m->scored, score_of(a, s, &probes[i])))
				*kept++ = *m;
	}
	b->end = kept;
	a->stage = probe_next;
}

static bool
scan(struct algebra *a)
{
	struct algebra_input *in = &a->inputs[a->at];
	struct batch_member *m = a->unjudged, *kept = a->kept, *other = in->batch.next;
	const struct batch_member *const end = a->inputs->batch.end, *const last = in->batch.end;

	while (m != end && (other != last || in->rank == in->end)) {
		const int order = other != last ? batch_compare(m, other) : -1;

		if (order > 0) {
			other++;
			continue;
		}
		if (judge(a, &m->scored, order == 0 ? (other++)->scored.score : (double)NAN))
			*kept++ = *m;
		m++;
	}
	in->batch.next = other;
	a->unjudged = m;
	a->kept = kept;
	if (m != end)
		return algebra_read(a, BATCH_MEMBERS, scan);
	a->inputs->batch.end = kept;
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
	const struct batch *b = &a->inputs->batch;
	bool goes_on;

	if (b->next == b->end || ++a->at == a->input_count) {
		for (const struct batch_member *m = b->next; m != b->end; m++)
			algebra_add(a, m->scored);
		return algebra_go(a, algebra_pass_result);
	}
	a->work++;
	if (a->inputs[a->at].length == 0)
		return algebra_go(a, probe_next);
	if (a->inputs[a->at].is_scanned) {
		a->unjudged = a->kept = b->next;
		return algebra_go(a, scan);
	}
	if (algebra_read_here(a, probe_body, &goes_on))
		return goes_on;
	a->probe.len = 0;
	for (const struct batch_member *m = b->next; m != b->end; m++)
		batch_add(&a->probe, (struct scored){.member = m->scored.member});
	return algebra_go(a, send_probe);
}

static bool
weigh_candidates(struct algebra *a)
{
	const struct algebra_input *in = a->inputs;

	for (struct batch_member *m = in->batch.next; m != in->batch.end; m++) {
		m->scored.score = algebra_weigh(in, m->scored.score);
		algebra_work(a, m->scored.member);
	}
	return algebra_go(a, probe_next);
}

bool
algebra_filter(struct algebra *a)
{
	const struct algebra_input *in = a->inputs;

	if (a->limit > 0 && a->count >= (size_t)a->limit) {
		a->count = (size_t)a->limit;
		return algebra_go(a, algebra_end_result);
	}
	if (in->rank == in->end)
		return algebra_go(a, algebra_end_result);
	a->at = 0;
	return algebra_read(a, BATCH_MEMBERS, weigh_candidates);
}
