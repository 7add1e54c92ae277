/* server/replicate/prospect.c: see prospect.h. */
#include "server/replicate/prospect.h"

#include "base/assert.h"
#include "server/core/durable.h"
#include "server/replicate/admission.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"

static bool
follows(const struct replica_session *session)
{
	return session != NULL && session_is_up(session) && !session->unfit &&
	    !lacks_has_gap(session->peer);
}

/* Only --min-replicas or --sync-replicas makes a confirmation wait for such a holder. */
static bool
is_copying(const struct replicate_worker *w, unsigned node, uint32_t point)
{
	return !replicate_has_resynced(w, node) &&
	    waiver_covers(w->replicate, w->placement.topology, point, w->placement.ids[node]);
}

bool
prospect_is_good(struct replicate_worker *w, const struct store_key *key, unsigned need)
{
	const uint32_t point = placement_point_cached(w, key);
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = waiver_confirmers(w, point, holders);
	unsigned ready = 0;

	ASSERT(replicate_worker_is_own(w));
	if (DURABLE(POP_PROSPECT, w) && load_relaxed(&w->replicate->is_ending))
		return false;
	for (const uint16_t *node = holders; node < holders + n; node++) {
		const struct replica_session *session = w->outgoing[*node];

		if (!DURABLE(POP_PROSPECT, w)) {
			ready += follows(session);
			continue;
		}
		if (!follows(session) || is_copying(w, *node, point))
			return false;
		if (load_relaxed(&session->peer->owed_jobs) > 0 &&
		    admission_awaits_copy(session, key, point))
			return false;
		ready++;
	}
	return ready >= need;
}

bool
prospect_is_level(const struct replicate_worker *w, uint64_t position, unsigned need)
{
	unsigned level = 0;

	for (unsigned i = 0; i < w->placement.count; i++) {
		if (!waiver_is_follower(w, i))
			continue;
		if (!follows(w->outgoing[i]) || !replicate_has_resynced(w, i) ||
		    !replicate_has_acked(w, i, position))
			return false;
		level++;
	}
	return level >= need;
}

/* admission_tick clears the times of those that keep up. */
void
prospect_note_waiting(struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (waiver_is_follower(w, i) && w->admission.blocks_since[i] == 0)
			w->admission.blocks_since[i] = w->replicate->transport->clock();
}

void
prospect_set_ending(struct replicate *r, bool is_ending)
{
	store_relaxed(&r->is_ending, is_ending);
}
