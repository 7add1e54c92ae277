/* server/pools/round.c: see round.h. */
#include "server/pools/round.h"

#include "base/monotonic.h"
#include "server/link/cluster.h"
#include "server/link/link.h"

#define BACKOFF_MS 40u /* doubled after each conflict, up to */
#define DOUBLINGS  5u

struct pools_tally
pools_count(struct worker *w, pools_agrees *agrees, const void *context)
{
	const struct cluster_worker *cw = w->cluster;
	struct pools_tally t = {.members = cw != NULL ? (unsigned)topology_count(cw->topology) : 1};

	for (unsigned i = 0; i < t.members; i++) {
		const bool is_self = cw == NULL || i == cw->self;
		const bool is_connected =
		    is_self || (link_to(w, i) != NULL && link_up(link_to(w, i)));

		t.connected += is_connected;
		if (agrees(context, cw != NULL ? topology_node(cw->topology, i)->id : 0))
			t.agreeing++;
		else
			t.has_straggler |= is_connected;
	}
	return t;
}

enum pools_step
pools_step_of(struct pools_tally t, bool has_written, bool is_overtaken)
{
	const bool has_passed = 2 * t.agreeing > t.members && (!t.has_straggler || is_overtaken);

	if (has_passed && has_written)
		return POOLS_STEP_PASSED;
	if (is_overtaken || 2 * t.connected <= t.members)
		return POOLS_STEP_LOST;
	return has_passed ? POOLS_STEP_PASSED : POOLS_STEP_WAITS;
}

/* The nanoseconds of the clock are random enough to separate two proposers. */
uint64_t
pools_backoff(unsigned conflicts)
{
	const unsigned most = BACKOFF_MS << (conflicts < DOUBLINGS ? conflicts : DOUBLINGS);

	return monotonic_ns() % (most + 1);
}
