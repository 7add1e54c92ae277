/* server/forward/share.c: see share.h.
 *
 * A share survives changes of the topology that take none of its keys. Keys that the node gains
 * meanwhile are not part of it, so the shares of one topology never overlap. A node may even lose
 * keys and get them back between two turns: whenever it is their primary, it has their items.
 */
#include "server/forward/share.h"

#include <stdlib.h>

#include "cluster/agreement/stale.h"
#include "cluster/arcs.h"
#include "server/link/cluster.h"
#include "server/link/link.h"

struct key_share {
	const struct cluster *cluster;
	struct topology *topology; /* a copy of the topology that defines the share */
	uint64_t present, next;    /* digests of topologies that take none of its keys */
};

static struct key_share *
share_take(struct worker *w, uint64_t *digest, uint64_t *node_id)
{
	const struct topology *now = w->cluster->topology;
	struct key_share *share = malloc(sizeof(*share));

	if (share == NULL ||
	    topology_renew(&share->topology, now, topology_epoch(now)) != TOPOLOGY_OK) {
		free(share);
		return NULL;
	}
	*digest = share->present = share->next = topology_digest(now);
	share->cluster = w->cluster->cluster;
	*node_id = w->cluster->cluster->node_id;
	return share;
}

static void
share_free(struct key_share **share)
{
	topology_free(&(*share)->topology);
	free(*share);
	*share = NULL;
}

/* Whether this node is the primary of all keys of SHARE in the topology T. *CHECKED is the digest
 * of the last topology for which it was. */
static bool
keeps_all(const struct cluster *cl, const struct key_share *share, const struct topology *t,
    uint64_t *checked)
{
	struct arcs arcs = arcs_of(share->topology, t);

	if (topology_regrouped(share->topology, t) != 0)
		return false;
	while (topology_digest(t) != *checked && arcs_next(&arcs))
		if (cluster_owns(cl, share->topology, (uint32_t)arcs.begin) &&
		    !cluster_owns(cl, t, (uint32_t)arcs.begin))
			return false;
	*checked = topology_digest(t);
	return true;
}

static bool
share_is_intact(struct worker *w, struct key_share *share)
{
	const struct cluster_worker *cw = w->cluster;

	/* With GIVEN, other nodes may already answer for the keys that NEXT takes from this node. */
	if (cw->next != NULL && cw->given && !keeps_all(cw->cluster, share, cw->next, &share->next))
		return false;
	return cw->standing == CLUSTER_ANSWERS &&
	    keeps_all(cw->cluster, share, cw->topology, &share->present);
}

static bool
share_has(const struct worker *w, const struct key_share *share, const struct store_key *key,
    const struct store_view *view)
{
	const struct cluster_worker *cw = w->cluster;
	const uint32_t point = topology_point(share->topology, slice_of(key->data, key->len));

	return cluster_owns(cw->cluster, share->topology, point) &&
	    !stale_ownership_covers(cw->stale, point, store_view_seqno(view));
}

static bool
share_has_stale(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return stale_ownership_affects(cw->stale, cw->topology, cw->cluster->node_id);
}

static bool
share_owns(const struct key_share *share, const struct store_key *key)
{
	return cluster_owns(share->cluster, share->topology,
	    topology_point(share->topology, slice_of(key->data, key->len)));
}

static bool
share_has_old_peer(struct worker *w)
{
	return links_have_older(w, FRAME_VERSION_0_5, false) ||
	    load_relaxed(&w->server->old_dependents) > 0;
}

const struct share_ops forward_share_ops = {
    .take = share_take,
    .free = share_free,
    .is_intact = share_is_intact,
    .has = share_has,
    .has_stale = share_has_stale,
    .owns = share_owns,
    .has_old_peer = share_has_old_peer,
};
