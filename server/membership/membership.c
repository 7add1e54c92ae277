/* server/membership/membership.c: the life of a process as a member of a cluster. See membership.h. */
#include "server/membership/membership.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/agreement/stale.h"
#include "cluster/compat_state.h"
#include "cluster/node_list.h"
#include "cluster/secrets.h"
#include "server/core/server.h"
#include "server/membership/bootstrap.h"
#include "server/membership/changes/joining.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/peers/peer_identity.h"
#include "server/membership/peers/secret.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/ring_names.h"
#include "server/membership/status/advance.h"
#include "server/membership/status/discovery.h"
#include "server/membership/thread.h"
#include "server/near/near.h"
#include "server/replicate/attach.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

/* So many versions a second for a node that begins alone: 32 bits of seconds take half of an epoch's versions. */
#define VERSIONS_A_SECOND (UINT64_C(1) << (TOPOLOGY_EPOCH_SHIFT - 1 - 32))

static bool
find_topology(
    struct cluster *cl, const struct settings *s, const struct listen *listen, char *error)
{
	if (s->sidecar)
		return follow_begin(cl, s, error);
	return (s->peers == NULL ? joining_topology : bootstrap_topology)(cl, s, listen, error);
}

struct cluster *
membership_new(
    const struct settings *settings, const struct listen *listen, struct tls *tls, char *error)
{
	struct cluster *cl = calloc(1, sizeof(*cl));
	int why;

	if (cl == NULL) {
		(void)fail(error, "cannot set up the cluster: out of memory");
		return NULL;
	}
	flush_plan_init(&cl->flush);
	history_init(&cl->history);
	job_board_init(&cl->job);
	ASSERT(getrandom(&cl->incarnation, sizeof(cl->incarnation), 0) ==
	    (ssize_t)sizeof(cl->incarnation));
	cl->incarnation = compat_sign(cl->incarnation) | MAP_PROCESS;
	cl->tls = (struct node_tls){tls, settings->peer_tls};
	cl->discovery = discovery_new();
	cl->stop_intent = stop_intent_new();
	cl->advance = advance_new();
	errno = 0;
	if (cl->discovery == NULL || cl->stop_intent == NULL || cl->advance == NULL)
		(void)fail(error, "cannot set up the cluster: out of memory");
	else if ((cl->secrets = secret_of(settings, error)) != NULL &&
	    find_topology(cl, settings, listen, error)) {
		peer_identity_warn(cl, settings);
		return cl;
	}
	why = errno;
	membership_free(&cl);
	errno = why;
	return NULL;
}

bool
membership_check(const struct settings *settings, char *error)
{
	struct secrets *secrets = secret_of(settings, error);
	char problem[NODE_LIST_PROBLEM_MAX];

	if (secrets == NULL)
		return false;
	secrets_release(&secrets);
	if (settings->join != NULL && !node_list_check(slice_of_string(settings->join), problem))
		return fail(error, "--join: %s", problem);
	return (settings->peers == NULL || bootstrap_check(settings, error)) &&
	    votes_check(settings, error);
}

bool
membership_keep(
    struct cluster *cl, const struct settings *settings, bool has_log, bool to_syslog, char *error)
{
	if (settings->sidecar)
		return true;
	if (!votes_start(cl, settings, has_log, to_syslog, error))
		return false;
	/* After the fork, because a slow lookup leaves a thread behind. */
	if (settings->peers != NULL)
		ring_names_check(cl->topology);
	return true;
}

bool
membership_keeper_failed(const struct cluster *cl)
{
	return load_acquire(&cl->keeper.failed);
}

bool
membership_attach(struct cluster *cl, struct server *server, char *error)
{
	const bool is_sidecar = server->settings->sidecar;

	membership_join(cl, server);
	if (!near_start(cl) || (!is_sidecar && !recovery_load(cl)))
		return fail(error, "cannot set up the cluster: out of memory");
	publish_version_stride(cl, cl->topology);
	store_seqno_raise(server->store, topology_epoch(cl->topology) << TOPOLOGY_EPOCH_SHIFT);
	if (!replicate_start(cl) || (!is_sidecar && !recovery_begin(cl)))
		return fail(error, "cannot set up replication: out of memory");
	cl->thread = membership_thread_new(cl, error);
	if (cl->thread != NULL && !is_sidecar)
		cl->thread->waited = join_at_start(cl->thread);
	return cl->thread != NULL;
}

bool
membership_start(struct cluster *cl)
{
	ASSERT(cl->server->worker_count > 0);
	if (cl->keeper.page != NULL)
		store_release(&cl->keeper.page->threads, cl->server->worker_count);
	store_relaxed(&cl->thread->epoch, topology_epoch(cl->topology));
	if (!cl->server->settings->sidecar)
		settle_begin(cl->thread);
	return membership_thread_start(cl->thread);
}

bool
membership_wait(struct cluster *cl, unsigned milliseconds)
{
	unsigned left = milliseconds > cl->thread->waited ? milliseconds - cl->thread->waited : 0;

	return membership_thread_wait(
	    cl->thread, left > milliseconds / 4 ? left : milliseconds / 4);
}

void
membership_settle(struct cluster *cl, unsigned milliseconds)
{
	settle_wait(cl->thread, milliseconds);
}

void
membership_tell(struct cluster *cl, membership_whole *whole)
{
	store_release(&cl->thread->settle.whole, whole);
}

void
membership_begin_alone(struct cluster *cl, uint64_t seconds)
{
	uint64_t epoch = load_relaxed(&cl->thread->epoch) << TOPOLOGY_EPOCH_SHIFT;
	uint64_t since = (seconds < UINT32_MAX ? seconds : UINT32_MAX) * VERSIONS_A_SECOND;

	store_seqno_raise(cl->server->store, epoch + since);
	store_relaxed(&cl->alone, true);
}

int
membership_leave(struct cluster *cl, unsigned milliseconds, bool has_time)
{
	return thread_is_sidecar(cl->thread) ? -1 : leave_begin(cl->thread, milliseconds, has_time);
}

void
membership_stop(struct cluster *cl)
{
	membership_thread_stop(cl->thread);
}

struct slice
membership_save(struct cluster *cl, const struct store *st)
{
	return cl->replicate != NULL && cl->recovery != NULL
	    ? recovery_save(cl)
	    : store_section(st, STORE_SECTION_CLUSTER);
}

void
membership_free(struct cluster **cluster)
{
	struct cluster *cl = *cluster;
	struct topology *t;

	*cluster = NULL;
	if (cl == NULL)
		return;
	if (cl->thread != NULL)
		membership_thread_free(&cl->thread);
	recovery_free(cl);
	near_stop(cl);
	replicate_stop(cl);
	votes_stop(cl);
	t = (struct topology *)(uintptr_t)cl->topology;
	topology_free(&t);
	advance_free(&cl->advance);
	stop_intent_free(&cl->stop_intent);
	discovery_free(&cl->discovery);
	stale_ownership_free(&cl->stale);
	stale_ownership_free(&cl->retired);
	secrets_release(&cl->secrets);
	flush_plan_fini(&cl->flush);
	history_fini(&cl->history);
	job_board_fini(&cl->job);
	item_scan_fini(&cl->downgrade.scan);
	free(cl);
}
