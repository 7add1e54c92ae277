/* cluster/agreement/lease_news.c: see lease_news.h. */
#include "cluster/agreement/lease_news.h"

#include <sys/param.h>

#include "cluster/agreement/ballots.h"
#include "cluster/agreement/stall.h"

/* A gap of up to this part of a lease is ignored, because a slow ballot can cause it. */
#define GAP_PART 2u

void
lease_news_track(struct agreement *a, uint64_t now)
{
	const struct map *map = a->lease.map;
	const uint64_t until = agreement_until(a, map_epoch(map));

	if (map->voter_count == 0 || until == UINT64_MAX)
		a->leased_until = 0;
	else if (!agreement_has_lost(a, map))
		a->leased_until = MAX(until, a->leased_until != 0 ? a->leased_until : now);
}

uint64_t
lease_news_gap(const struct agreement *a, uint64_t now)
{
	if (a->leased_until == 0 || now <= a->leased_until + a->options.lease / GAP_PART)
		return 0;
	return now - a->leased_until;
}

void
lease_news_tell(struct agreement *a, const struct vote_message *question,
    struct vote_message *answer, uint64_t window, uint64_t now)
{
	const struct voter *v = &a->voter;
	const struct topology *t = v->vote.map->topology;
	const uint64_t span = MAX(window, question->digest), since = now - MIN(span, now);
	const bool forgot =
	    span > window && map_authority(v->vote.map) == 0 && v->quiet_until > since + v->silence;

	agreement_peer(a, question->node)->leased = now;
	for (unsigned i = 0; i < topology_count(t); i++) {
		/* A voter always grants the requests of its own node, but that is no majority. */
		const bool unused = topology_node(t, i)->id == a->options.node &&
		    a->leased_until != 0 && a->leased_until < since;

		if (forgot || (v->quiet[i] >= since + v->silence && !unused))
			map_set_add(&answer->silent, i);
	}
}

static void
note_lease(struct agreement *a, unsigned index, uint64_t at)
{
	struct agreement_peer *peer =
	    agreement_peer(a, topology_node(a->voter.vote.map->topology, index)->id);

	peer->leased = MAX(peer->leased, at);
}

void
lease_news_take(struct agreement *a, const struct vote_message *m)
{
	const struct topology *t = a->voter.vote.map->topology;

	for (unsigned i = 0; m->epoch == topology_epoch(t) && i < topology_count(t); i++)
		if (map_set_has(&m->silent, i))
			note_lease(a, i, m->asked);
}

void
lease_news_take_renewals(struct agreement *a)
{
	for (unsigned i = 0; i < topology_count(a->voter.vote.map->topology); i++)
		note_lease(a, i, a->authority.beats[i].renewed);
}

uint64_t
lease_news_latest(struct agreement *a, uint64_t node, uint64_t now)
{
	return lease_news_gap(a, now) > 0 ? now : stall_last_used_lease(a, node);
}
