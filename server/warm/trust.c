/* server/warm/trust.c: see trust.h. */
#include "server/warm/trust.h"

#include "base/assert.h"

static uint64_t
in_phase(uint64_t state, enum trust_phase phase)
{
	return state - trust_phase(state) + phase;
}

static void
change(struct trust *t, unsigned source, uint64_t state, enum trust_reason reason)
{
	struct trust_source *s = &t->sources[source];
	const uint64_t before = s->state;

	ASSERT(source < t->count);
	if (state == before)
		return;
	s->state = state;
	s->reason = reason;
	s->agreed = s->may_claim = false;
	t->version++;
	t->changed(t, source, before);
}

void
trust_stop(struct trust *t, unsigned source, enum trust_reason reason)
{
	change(t, source, in_phase(t->sources[source].state, TRUST_STOPPED), reason);
}

void
trust_resume(struct trust *t, unsigned source)
{
	const uint64_t state = t->sources[source].state;

	if (trust_phase(state) == TRUST_STOPPED)
		change(t, source, in_phase(state + TRUST_PHASES, TRUST_WARMING), TRUST_BY_PEER);
}

void
trust_claimed(struct trust *t, unsigned source, bool created)
{
	if (t->sources[source].state == TRUST_WAITING)
		change(t, source, created ? TRUST_WARMING : TRUST_STOPPED, TRUST_RESTART);
}

/* ---------------------------------------------------------------- the review */

/* A stop waits only for the nodes that serve in its epoch. Any other node may have missed it, and
 * so cannot vouch that warming goes on. */
static uint64_t
vouched(uint64_t state, bool current)
{
	return !current && trust_phase(state) == TRUST_WARMING ? in_phase(state, TRUST_WAITING)
							       : state;
}

static void
merge(struct trust *t, unsigned source, const struct trust_cluster *cl)
{
	struct trust_source *s = &t->sources[source];
	uint64_t state = s->state;
	bool foreign = false;

	s->warmed |= trust_phase(state) == TRUST_WARMING;
	for (unsigned i = 0; i < cl->count; i++) {
		const struct trust_report *r = cl->reports[i];

		foreign |= r != NULL && r->foreign;
		if (r == NULL || r->foreign)
			continue;
		s->warmed |= trust_phase(r->states[source]) == TRUST_WARMING;
		if (vouched(r->states[source], r->epoch == cl->epoch) > state)
			state = vouched(r->states[source], r->epoch == cl->epoch);
	}
	state = vouched(state, cl->serving);
	if (trust_phase(state) != TRUST_STOPPED && (foreign || s->dirty))
		change(t, source, in_phase(state, TRUST_STOPPED),
		    foreign ? TRUST_FOREIGN_PEER : TRUST_INVALIDATION);
	else
		change(t, source, state, TRUST_BY_PEER);
}

/* A foreign peer fetches nothing from this pool, so a stop need not wait for it. */
static bool
all_agree(const struct trust *t, unsigned source, const struct trust_cluster *cl)
{
	for (unsigned i = 0; i < cl->count; i++) {
		const struct trust_report *r = cl->reports[i];

		if (r == NULL ||
		    (!r->foreign &&
			(r->epoch != cl->epoch || r->states[source] != t->sources[source].state)))
			return false;
	}
	return true;
}

static bool
any_restarted(const struct trust *t, const struct trust_cluster *cl)
{
	for (unsigned i = 0; i < cl->count; i++)
		if (cl->reports[i]->restarted)
			return true;
	return t->restarted;
}

/* No serving node knows whether SOURCE can be trusted. It can only if nobody has warmed before. */
static void
decide(struct trust *t, unsigned source, const struct trust_cluster *cl)
{
	struct trust_source *s = &t->sources[source];

	if (s->state != TRUST_WAITING || s->warmed || any_restarted(t, cl))
		trust_stop(t, source, TRUST_RESTART);
	else
		s->may_claim = true;
}

void
trust_review(struct trust *t, const struct trust_cluster *cl)
{
	t->version += t->epoch != cl->epoch;
	t->epoch = cl->epoch;
	t->serving = cl->serving;
	for (unsigned i = 0; i < t->count; i++) {
		struct trust_source *s = &t->sources[i];

		merge(t, i, cl);
		s->may_claim = false;
		if (cl->leads && trust_phase(s->state) == TRUST_WAITING && all_agree(t, i, cl))
			decide(t, i, cl);
		s->agreed = all_agree(t, i, cl);
		if (s->agreed)
			s->settled = s->state;
	}
}

/* ---------------------------------------------------------------- questions */

bool
trust_may_fill(const struct trust *t, unsigned source, uint64_t state, uint64_t epoch)
{
	const struct trust_source *s = &t->sources[source];

	return s->agreed && epoch == t->epoch && s->state == in_phase(state, TRUST_WARMING);
}

bool
trust_is_settled(const struct trust *t, unsigned source)
{
	const struct trust_source *s = &t->sources[source];

	return trust_phase(s->state) == TRUST_STOPPED && s->settled == s->state;
}
