/* server/resp/slots/local.c: see local.h. */
#include "server/resp/slots/local.h"

#include "server/core/worker.h"
#include "server/forward/flush_news.h"
#include "server/link/cluster.h"
#include "server/push/push.h"
#include "server/resp/program/frame.h"
#include "server/resp/reply.h"
#include "server/resp/slots/redirect.h"

bool
local_is_full_replica(const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	return c->session->port == PORT_REPLICA && cw != NULL && topology_is_single(cw->topology);
}

uint64_t
local_reporter(const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	if (cw == NULL || c->session == NULL)
		return SURVEY_ALL_KEYS;
	if (c->session->frame != NULL)
		return c->session->frame->context->reporter;
	return resp_is_cluster_client(c) && !local_is_full_replica(c) ? cw->cluster->node_id
								      : SURVEY_ALL_KEYS;
}

bool
local_is_own_client(const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	return cw != NULL && local_reporter(c) == cw->cluster->node_id;
}

/* Jedis sends a pattern with a hash tag only to the owner of that slot. If the matching keys can be
 * elsewhere, the owner reports them all, and the other nodes none. */
static uint64_t
reporter_of_pattern(const struct conn *c, struct slice pattern)
{
	const uint64_t reporter = local_reporter(c);
	const struct topology *t;
	unsigned owner;

	if (reporter == SURVEY_ALL_KEYS || !slot_key_has_tag(pattern))
		return reporter;
	t = c->worker->cluster->topology;
	owner = topology_slot_primary(t, slot_of_key(pattern));
	if (redirect_follows_routes(c) || owner == TOPOLOGY_NODES_MAX)
		return reporter;
	return topology_node(t, owner)->id == reporter ? SURVEY_ALL_KEYS : SURVEY_NO_KEYS;
}

struct local_view
local_view_of(const struct conn *c, struct slice pattern)
{
	const struct cluster_worker *cw = c->worker->cluster;

	return (struct local_view){
	    reporter_of_pattern(c, pattern), cw != NULL && cluster_has_keys(cw)};
}

/* The round of a survey waits for the lease of a primary. A node that is not asked has no round, and
 * without quorum it cannot know that it has no keys. If it has just lost its keys, the other nodes may
 * have replied before they got them. */
bool
local_view_holds(struct conn *c, struct local_view view)
{
	const struct cluster_worker *cw = c->worker->cluster;

	ASSERT(view.reporter != SURVEY_ALL_KEYS && cw != NULL);
	if (cluster_has_keys(cw) && view.reporter != SURVEY_NO_KEYS)
		return true;
	if (cluster_has_keys(cw) == view.had_keys && load_relaxed(&cw->cluster->settled) &&
	    flush_has_quorum(c->worker))
		return true;
	resp_error(c, "CLUSTERDOWN The cluster is down");
	return false;
}

void
local_count_topics(const struct conn *c, struct push_stats *stats)
{
	const struct registry *r = push_registry(c->worker->server->push);

	stats->channels = registry_topics(r, local_port(c), PUSH_CHANNEL);
	stats->patterns = registry_topics(r, local_port(c), PUSH_PATTERN);
	stats->shard_channels = registry_topics(r, local_port(c), PUSH_SHARD);
}
