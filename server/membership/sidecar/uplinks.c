/* server/membership/sidecar/uplinks.c: a sidecar's end of its links. See follow.h. */
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/membership/sidecar/follow.h"
#include "server/push/shared.h"
#include "server/resp/admin/admin.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"
#include "server/txn/txn.h"
#include "slab/quota.h"

/* Asks for the node's topology if that is later. Returns whether it has asked. */
static bool
catch_up(struct link *l)
{
	const struct sidecar_status *status = &link_attachment(l)->status;

	return status->has_quorum &&
	    status->epoch > topology_epoch(link_worker(l)->cluster->topology) &&
	    link_write(l, FRAME_TOPOLOGY, 0, 0, SLICE_LITERAL(""));
}

static void
take_pools(struct store *st, struct slice text)
{
	char present[QUOTA_TABLE_TEXT_SIZE], error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	(void)quota_installed(st, &table);
	if (!slice_equal(text, slice_of(present, quota_table_print(&table, present))) &&
	    quota_table_parse(&table, text, error))
		(void)quota_install(st, &table);
}

static bool
on_status(struct link *l, const struct frame *frame)
{
	struct sidecar_status *status = &link_attachment(l)->status;
	struct server *server = link_worker(l)->server;
	struct slice body = frame->body;
	uint64_t value;

	status->epoch = frame->epoch;
	status->pauses = frame->id;
	if (!slice_take_u64(&body, &status->digest) ||
	    !slice_take_u64(&body, &status->has_quorum) ||
	    !slice_take_u64(&body, &status->is_manual))
		return false;
	if (!status->has_quorum)
		return true;
	store_relaxed(&server->cluster->sidecars.is_manual, status->is_manual != 0);
	for (enum shared_name name = 0; name < SHARED_TUNABLE && slice_take_u64(&body, &value);
	     name++)
		(void)shared_setting_change(server, name, value, 0);
	take_pools(server->store, body);
	(void)catch_up(l);
	return true;
}

bool
uplinks_on_frame(struct link *l, const struct frame *frame)
{
	if (!link_worker(l)->server->settings->sidecar)
		return false;
	if (frame->flags == SIDECAR_UNCONFIRMED) {
		txn_lose_writes(l);
		return true;
	}
	return frame->flags == SIDECAR_STATUS ? on_status(l, frame) : feed_on_frame(l, frame);
}

void
uplinks_down(struct link *l)
{
	link_attachment(l)->status = (struct sidecar_status){0};
	link_attachment(l)->pause_noticed = link_attachment(l)->pause_confirmed = 0;
	feeds_link_down(l);
}

/* The count never falls, because a planned transaction relies on its SELECT. */
static void
follow_databases(struct server *server, uint64_t orders, uint32_t count)
{
	if (orders == 0)
		return;
	store_relaxed(&server->cluster->sidecars.high_databases,
	    (uint32_t)orders & (SIDECAR_PERMITS_HIGH | SIDECAR_USES_HIGH));
	if (count > load_relaxed(&server->settings->databases))
		store_relaxed(&server->settings->databases, count);
}

static void
follow_nodes(struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	uint32_t reachable = 0, agreeing = 0, databases = 0;
	bool has_asked = false;
	uint64_t orders = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		struct link *l = link_to(w, i);
		const struct sidecar_status *status;

		if (l == NULL || !link_answers(l))
			continue;
		status = &link_attachment(l)->status;
		has_asked = has_asked || catch_up(l);
		reachable++;
		orders |= status->has_quorum;
		if (status->has_quorum >> 32 > databases)
			databases = (uint32_t)(status->has_quorum >> 32);
		agreeing += status->has_quorum &&
		    (status->epoch == topology_epoch(t) ? status->digest == topology_digest(t)
							: status->epoch > topology_epoch(t));
	}
	follow_databases(w->server, orders, databases);
	store_relaxed(&w->cluster->cluster->sidecars.reachable, reachable);
	store_relaxed(&w->cluster->cluster->sidecars.agreeing, agreeing);
	admin_follow(w, orders);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (link_to(w, i) != NULL && link_answers(link_to(w, i)))
			admin_confirm_pause(link_to(w, i));
}

void
uplinks_tick(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;

	ASSERT(worker_is_own(w) && cw->self == CLUSTER_NOT_LISTED);
	if (w->id == 0)
		follow_nodes(w);
	for (unsigned i = 0; cw->proved_users != w->users && i < topology_count(cw->topology); i++)
		if (link_to(w, i) != NULL && link_up(link_to(w, i)))
			link_prove_users(link_to(w, i));
	cw->proved_users = w->users;
}
