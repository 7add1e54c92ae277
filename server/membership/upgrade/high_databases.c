/* server/membership/upgrade/high_databases.c: see high_databases.h. */
#include "server/membership/upgrade/high_databases.h"

#include <stdio.h>

#include "server/core/compat.h"
#include "server/link/cluster.h"
#include "server/link/sidecar.h"
#include "server/membership/upgrade/compat.h"
#include "server/settings/settings.h"

#define OBJECTION_MS 1000u
#define REPEAT_MS    200u

static bool
are_configured(const struct worker *w)
{
	return settings_databases(w->server->settings) > KEY_LOW_DATABASES;
}

static void
tell_nodes(struct worker *w, enum frame_type type, uint8_t flag)
{
	for (unsigned node = 0; node < topology_count(w->cluster->topology); node++) {
		struct link *l = link_to(w, node);

		if (l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_0_5)
			(void)link_write(l, type, flag, 0, SLICE_LITERAL(""));
	}
}

static bool
all_are_new(struct worker *w, char *why)
{
	if (!compat_members_have(w, FRAME_VERSION_0_5, "0.5.0", true, why))
		return false;
	if (load_relaxed(&w->server->old_dependents) == 0 &&
	    link_now(w) >= load_relaxed(&w->cluster->cluster->objection_ends))
		return true;
	(void)snprintf(why, COMPAT_WHY_MAX, COMPAT_OLD_DEPENDENT);
	return false;
}

static bool
ask_as_sidecar(struct worker *w, char *why)
{
	const uint32_t reported = load_relaxed(&w->cluster->cluster->sidecars.high_databases);

	if (reported == 0) {
		(void)snprintf(why, COMPAT_WHY_MAX,
		    "the cluster permits no database above 15 yet: all nodes, sidecars and following regions need release 0.5.0, and the nodes need --databases");
		return false;
	}
	if (!(reported & SIDECAR_USES_HIGH))
		tell_nodes(w, FRAME_SIDECAR, SIDECAR_HIGH_DATABASE);
	return true;
}

bool
high_databases_ask(struct worker *w, char *why)
{
	struct cluster *cl = w->cluster->cluster;

	ASSERT(worker_is_own(w));
	if (w->server->settings->sidecar)
		return ask_as_sidecar(w, why);
	if (cluster_uses_high_databases(w->server))
		return true;
	if (!all_are_new(w, why) || !compat_permits(w, COMPAT_WRITES, why))
		return false;
	compat_raise(cl, compat_state(cl) | COMPAT_ALL_0_4 | COMPAT_HIGH_DATABASES);
	compat_tell(w);
	return true;
}

bool
high_databases_on_objection(struct link *l, const struct frame *frame UNUSED)
{
	struct worker *w = link_worker(l);

	store_relaxed(&w->cluster->cluster->objection_ends, link_now(w) + OBJECTION_MS);
	return true;
}

bool
high_databases_on_use(struct link *l, const struct frame *frame)
{
	char why[COMPAT_WHY_MAX];

	if (frame->body.len > 0)
		return false;
	if (are_configured(link_worker(l)))
		(void)high_databases_ask(link_worker(l), why);
	return true;
}

uint64_t
high_databases_status(struct worker *w)
{
	const uint64_t count = (uint64_t)settings_databases(w->server->settings) << 32;
	char why[COMPAT_WHY_MAX];

	if (!are_configured(w))
		return 0;
	if (cluster_uses_high_databases(w->server))
		return count | SIDECAR_USES_HIGH;
	return all_are_new(w, why) ? count | SIDECAR_PERMITS_HIGH : count;
}

void
high_databases_tick(struct worker *w)
{
	struct cluster *cl = w->cluster->cluster;

	if (w->id != 0 || w->server->settings->sidecar || cluster_uses_high_databases(w->server))
		return;
	compat_cover_store(cl);
	if (load_relaxed(&w->server->old_dependents) > 0 &&
	    link_now(w) >= load_relaxed(&cl->next_objection)) {
		store_relaxed(&cl->next_objection, link_now(w) + REPEAT_MS);
		tell_nodes(w, FRAME_COMPAT, HIGH_DATABASES_OBJECTION);
	}
}
