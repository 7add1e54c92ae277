/* server/membership/sidecar/attached.c: see attached.h. */
#include "server/membership/sidecar/attached.h"

#include <endian.h>
#include <sys/resource.h>

#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/forward/flush_news.h"
#include "server/forward/unavailable.h"
#include "server/link/cluster.h"
#include "server/link/write_tracking.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/upgrade/high_databases.h"
#include "server/push/shared.h"
#include "server/resp/admin/admin.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"
#include "server/users/users.h"
#include "slab/quota.h"

/* Sidecars leave so many descriptors to peers. */
#define SPARE_DESCRIPTORS 128u

/* A sidecar keeps the last pools that it was sent. Repeating them corrects those of a node that was
 * behind, and then failed. */
#define POOLS_PERIOD_MS 2000u

enum refusal
attached_judge(const struct cluster *cl, int fd)
{
	struct rlimit limit;

	if (cl->server->auth_required && !settings_have_users(cl->server->settings))
		return REFUSAL_NO_USERS;
	if (!logins_are_current(cl->server->logins))
		return REFUSAL_BUSY;
	if (load_relaxed(&cl->sidecars.links) >= SIDECAR_LINKS_MAX ||
	    (getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
		(rlim_t)fd + SPARE_DESCRIPTORS > limit.rlim_cur))
		return REFUSAL_BUSY;
	return REFUSAL_NONE;
}

bool
attached_has_quorum(struct worker *w)
{
	return w->cluster->self != CLUSTER_NOT_LISTED && w->cluster->standing == CLUSTER_ANSWERS &&
	    (!votes_may_rule(w->cluster->cluster) || flush_has_quorum(w));
}

/* A sidecar needs only names and prefixes, for X-Pool. */
static size_t
print_prefixes(const struct quota_table *all, char text[QUOTA_TABLE_TEXT_SIZE])
{
	struct quota_table t = {.count = all->count};

	for (unsigned i = 0; i < t.count; i++) {
		memcpy(t.pools[i].name, all->pools[i].name, sizeof(t.pools[i].name));
		memcpy(t.pools[i].prefix, all->pools[i].prefix, sizeof(t.pools[i].prefix));
		t.pools[i].prefix_len = all->pools[i].prefix_len;
	}
	return quota_table_print(&t, text);
}

/* Sends the node's status if it has changed. */
static void
report_status(struct link *l)
{
	struct worker *w = link_worker(l);
	const struct quota_rules *rules = quota_rules(w->store);
	const uint64_t pauses = admin_pauses(w); /* first, so that admin_status has seen them all */
	const struct sidecar_status now = {.epoch = topology_epoch(w->cluster->topology),
	    .digest = topology_digest(w->cluster->topology),
	    .has_quorum =
		attached_has_quorum(w) ? 1 | admin_status(w) | high_databases_status(w) : 0,
	    .is_manual = !votes_may_rule(w->cluster->cluster) && !unavailable_is_error(w),
	    .setting_changes = shared_setting_changes(w->server),
	    .pools_serial = rules != NULL ? rules->serial : 0,
	    .pools_period = rules != NULL ? link_now(w) / POOLS_PERIOD_MS : 0,
	    .pauses = pauses};
	uint64_t words[3 + SHARED_TUNABLE] = {
	    htole64(now.digest), htole64(now.has_quorum), htole64(now.is_manual)};
	char body[sizeof(words) + QUOTA_TABLE_TEXT_SIZE];
	size_t len = sizeof(words);

	if (!link_is_first(l) || memcmp(&now, &link_attachment(l)->status, sizeof(now)) == 0)
		return;
	for (enum shared_name name = 0; name < SHARED_TUNABLE; name++)
		words[3 + name] = htole64(shared_setting(w->server, name).value);
	memcpy(body, words, len);
	if (rules != NULL)
		len += print_prefixes(&rules->table, body + len);
	if (link_write(l, FRAME_SIDECAR, SIDECAR_STATUS, pauses, slice_of(body, len)))
		link_attachment(l)->status = now;
}

static struct sidecar_state *
state_of(const struct link *l)
{
	ASSERT(link_role(l) == HANDSHAKE_SIDECAR);
	return &link_worker(l)->cluster->cluster->sidecars;
}

void
attached_link_up(struct link *l)
{
	(void)add_relaxed(&state_of(l)->links, 1);
	(void)add_relaxed(&state_of(l)->old_links, link_version(l) < FRAME_VERSION_0_4);
	(void)add_relaxed(
	    &link_worker(l)->server->old_dependents, link_version(l) < FRAME_VERSION_0_5);
	(void)add_relaxed(&state_of(l)->links_before_0_6, link_version(l) < FRAME_VERSION_0_6);
	(void)add_relaxed(&state_of(l)->count, link_is_first(l));
	link_attachment(l)->secret_drops = load_relaxed(&state_of(l)->secret_drops);
	report_status(l);
}

void
attached_link_closed(struct link *l)
{
	(void)sub_relaxed(&state_of(l)->links, 1);
	(void)sub_relaxed(&state_of(l)->old_links, link_version(l) < FRAME_VERSION_0_4);
	(void)sub_relaxed(
	    &link_worker(l)->server->old_dependents, link_version(l) < FRAME_VERSION_0_5);
	(void)sub_relaxed(&state_of(l)->links_before_0_6, link_version(l) < FRAME_VERSION_0_6);
	(void)sub_relaxed(&state_of(l)->count, link_is_first(l));
	agents_link_closed(l);
}

/* The sidecar may have proved a secret that is no longer valid. It gets time for its pending calls. */
static void
dismiss(struct link *l)
{
	struct attachment *at = link_attachment(l);
	struct worker *w = link_worker(l);

	if (at->dismissed_at == 0) {
		at->dismissed_at = link_now(w);
		(void)link_write(l, FRAME_PONG, FRAME_CLOSING, 0, SLICE_LITERAL(""));
	} else if (link_now(w) - at->dismissed_at > w->server->settings->peer_timeout) {
		link_break(l, "the sidecar has to prove the new secret");
	}
}

static void
tick_link(struct link *l)
{
	if (write_tracking_take_loss(write_tracking_guest(l)) &&
	    !link_write(l, FRAME_SIDECAR, SIDECAR_UNCONFIRMED, 0, SLICE_LITERAL("")))
		write_tracking_lose(write_tracking_guest(l));
	agents_tick(l);
	cluster_users_tell_sidecar(l);
	report_status(l);
	if (link_version(l) < FRAME_VERSION_0_5 &&
	    cluster_uses_high_databases(link_worker(l)->server))
		link_break(l, "the sidecar's release has no database above 15");
	else if (link_attachment(l)->secret_drops != load_relaxed(&state_of(l)->secret_drops))
		dismiss(l);
}

void
attached_tick(struct worker *w)
{
	if (load_relaxed(&w->cluster->cluster->sidecars.links) > 0)
		links_visit_sidecars(w, tick_link);
}

void
attached_tell_stats(struct conn *c, struct stats_sink *sink)
{
	const struct sidecar_state *s = &c->worker->cluster->cluster->sidecars;
	const struct stats_label *label = NULL;

	if (c->worker->server->settings->sidecar) {
		STAT(known_nodes, GAUGE, "nodes",
		    load_relaxed(&s->has_topology) ? topology_count(c->worker->cluster->topology)
						   : 0,
		    "nodes in this sidecar's topology; 0 until it has found the cluster");
		STAT(reachable_nodes, GAUGE, "nodes", load_relaxed(&s->reachable),
		    "nodes that answer this sidecar");
		STAT(epoch, GAUGE, "number", topology_epoch(c->worker->cluster->topology),
		    "epoch of this sidecar's topology");
		return;
	}
	STAT(attached, GAUGE, "sidecars", load_relaxed(&s->count),
	    "sidecars that are connected to this node");
	STAT(links, GAUGE, "links", load_relaxed(&s->links),
	    "connections from sidecars, one for each of their threads");
	STAT(violations, COUNTER, "connections", load_relaxed(&s->violations),
	    "connections that were closed because a sidecar sent a forbidden or malformed frame");
}
