/* t/warm/test_trust.c: three nodes decide whether they may fetch from one old server. */
#include <criterion/criterion.h>

#include "server/warm/trust.h"

enum { A, B, C, NODES, ALL = (1 << NODES) - 1 };

static struct node {
	struct trust trust;
	struct trust_source source;
	struct trust_report reports[NODES];
	uint64_t states[NODES];
} nodes[NODES];

static void
ignore(struct trust *trust, unsigned source, uint64_t before)
{
	(void)trust;
	(void)source;
	(void)before;
}

static void
start(unsigned n, bool restarted)
{
	nodes[n] = (struct node){.trust = {.sources = &nodes[n].source,
				     .count = 1,
				     .restarted = restarted,
				     .changed = ignore}};
}

static void
report(unsigned from, unsigned to)
{
	nodes[to].states[from] = nodes[from].source.state;
	nodes[to].reports[from] = (struct trust_report){.epoch = nodes[from].trust.epoch,
	    .restarted = nodes[from].trust.restarted,
	    .states = &nodes[to].states[from]};
}

/* SERVING has a bit for each node that has keys in EPOCH. */
static void
review(unsigned n, uint64_t epoch, unsigned serving)
{
	const struct trust_report *reports[NODES];
	struct trust_cluster cl = {.epoch = epoch,
	    .serving = serving >> n & 1,
	    .leads = (unsigned)__builtin_ctz(serving) == n,
	    .reports = reports};

	for (unsigned i = 0; i < NODES; i++)
		if (i != n && (serving >> i & 1))
			reports[cl.count++] =
			    nodes[n].reports[i].states != NULL ? &nodes[n].reports[i] : NULL;
	trust_review(&nodes[n].trust, &cl);
}

/* The nodes in LINKED exchange reports until nothing changes. */
static void
exchange(unsigned linked, uint64_t epoch, unsigned serving)
{
	for (unsigned step = 0; step < 4 * NODES; step++) {
		const unsigned n = step % NODES;

		if (!(linked >> n & 1))
			continue;
		review(n, epoch, serving);
		for (unsigned to = 0; to < NODES; to++)
			if (to != n && (linked >> to & 1))
				report(n, to);
	}
}

static bool
fills(unsigned n)
{
	return trust_may_fill(&nodes[n].trust, 0, nodes[n].source.state, nodes[n].trust.epoch);
}

static bool
is_stopped(unsigned n)
{
	return trust_phase(nodes[n].source.state) == TRUST_STOPPED;
}

static void
begin_warming(void)
{
	for (unsigned n = 0; n < NODES; n++)
		start(n, false);
	exchange(1 << A | 1 << B, 1, ALL);
	cr_assert(!nodes[A].source.may_claim, "C has not reported");
	exchange(ALL, 1, ALL);
	cr_assert(nodes[A].source.may_claim && !nodes[B].source.may_claim && !fills(A));
	trust_claimed(&nodes[A].trust, 0, true);
	exchange(ALL, 1, ALL);
	cr_assert(fills(A) && fills(B) && fills(C));
}

TestSuite(trust, .init = begin_warming);

Test(trust, a_stop_is_settled_when_every_serving_node_has_it)
{
	trust_stop(&nodes[B].trust, 0, TRUST_INVALIDATION);
	exchange(1 << A | 1 << B, 1, ALL);
	cr_expect(!fills(A) && !fills(B) && !trust_is_settled(&nodes[B].trust, 0));
	exchange(1 << A | 1 << B, 2, 1 << A | 1 << B);
	cr_expect(trust_is_settled(&nodes[B].trust, 0));
}

Test(trust, warming_survives_a_failover_and_a_restart)
{
	review(B, 2, 1 << B | 1 << C);
	cr_expect(!fills(B), "C has not reported in the new epoch");
	exchange(1 << B | 1 << C, 2, 1 << B | 1 << C);
	cr_expect(fills(B));
	cr_expect(!trust_may_fill(&nodes[B].trust, 0, nodes[B].source.state, 1));
	start(A, true);
	exchange(ALL, 2, 1 << B | 1 << C);
	exchange(ALL, 3, ALL);
	cr_expect(fills(A) && fills(B) && fills(C));
}

Test(trust, a_node_that_missed_a_stop_cannot_vouch)
{
	trust_stop(&nodes[A].trust, 0, TRUST_INVALIDATION);
	exchange(1 << A | 1 << B, 2, 1 << A | 1 << B);
	start(A, true);
	start(B, true);
	review(C, 2, 1 << A | 1 << B);
	exchange(ALL, 3, ALL);
	cr_expect(is_stopped(A) && is_stopped(B) && is_stopped(C));
}

Test(trust, the_successor_of_the_only_serving_node_does_not_rely_on_the_marker)
{
	exchange(ALL, 2, 1 << A);
	trust_stop(&nodes[A].trust, 0, TRUST_INVALIDATION);
	exchange(1 << A, 2, 1 << A);
	cr_assert(trust_is_settled(&nodes[A].trust, 0));
	exchange(1 << B | 1 << C, 3, 1 << B | 1 << C);
	cr_expect(!nodes[B].source.may_claim && is_stopped(B) && is_stopped(C));
}

Test(trust, a_report_from_an_older_epoch_cannot_vouch)
{
	start(A, true);
	report(C, A);
	review(A, 2, ALL);
	cr_expect_eq(trust_phase(nodes[A].source.state), TRUST_WAITING);
}

Test(trust, a_marker_stops_a_cluster_that_has_forgotten_everything)
{
	for (unsigned n = 0; n < NODES; n++)
		start(n, false);
	exchange(ALL, 1, ALL);
	trust_claimed(&nodes[A].trust, 0, false);
	exchange(ALL, 1, ALL);
	cr_expect(is_stopped(C));
}

Test(trust, a_resume_needs_every_node_to_reach_the_old_server)
{
	const uint64_t before = nodes[A].source.state;

	nodes[C].source.dirty = true;
	trust_stop(&nodes[C].trust, 0, TRUST_INVALIDATION);
	exchange(ALL, 1, ALL);
	trust_resume(&nodes[A].trust, 0);
	exchange(1 << A | 1 << B, 1, ALL);
	cr_expect(!fills(A));
	exchange(ALL, 1, ALL);
	cr_expect(is_stopped(A));
	nodes[C].source.dirty = false;
	trust_resume(&nodes[A].trust, 0);
	exchange(ALL, 1, ALL);
	cr_expect(fills(A) && fills(C) && !trust_is_settled(&nodes[C].trust, 0));
	cr_expect(!trust_may_fill(&nodes[A].trust, 0, before, 1), "a fetch of the earlier round");
}

Test(trust, a_serving_node_that_does_not_warm_stops_the_others)
{
	nodes[A].reports[C].foreign = nodes[B].reports[C].foreign = true;
	exchange(1 << A | 1 << B, 2, 1 << A | 1 << B);
	cr_expect(fills(A));
	exchange(1 << A | 1 << B, 3, ALL);
	cr_expect(trust_is_settled(&nodes[A].trust, 0));
}
