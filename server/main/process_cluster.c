/* server/main/process_cluster.c: the steps of a cluster node or a sidecar. See process.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <time.h>

#include "base/log.h"
#include "server/journal/journal.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/membership/restart/vet.h"
#include "slab/store.h"

int
open_cluster(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];

	if (p->settings.peers == NULL && p->settings.join == NULL)
		return 0;
	p->cluster = membership_new(&p->settings, p->listen, p->tls, error);
	if (p->cluster != NULL)
		return 0;
	if (errno == ECANCELED) {
		log_notice("%s", error);
		return STEP_STOPPED;
	}
	log_error("%s", error);
	return p->settings.join != NULL && errno == ETIMEDOUT ? EX_TEMPFAIL : EX_CONFIG;
}

void
close_cluster(struct process *p)
{
	membership_free(&p->cluster);
}

int
vet_cluster(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];

	if (p->cluster == NULL || vet_start(p->cluster, &p->settings, p->journal, error))
		return 0;
	log_error("%s", error);
	return EX_CONFIG;
}

/* Before there are threads and memory for items: the process is forked. */
int
start_keeper(struct process *p)
{
	const bool has_log = p->journal != NULL && journal_exists(p->journal);
	char error[SETTINGS_ERROR_MAX];
	int status;

	if (p->cluster == NULL ||
	    membership_keep(
		p->cluster, &p->settings, has_log, daemon_logs_to_syslog(&p->settings), error))
		return 0;
	status = errno == EINVAL ? EX_CONFIG : EX_OSERR;
	log_error("%s", error);
	return status;
}

int
attach_cluster(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];
	bool attached;

	store_thread_join();
	attached = p->cluster == NULL || membership_attach(p->cluster, &p->server, error);
	store_thread_leave();
	if (attached)
		return p->cluster != NULL && vet_has_refused(p->cluster) ? EX_CONFIG : 0;
	log_error("%s", error);
	return EX_OSERR;
}

int
start_cluster(struct process *p)
{
	if (p->cluster == NULL || membership_start(p->cluster))
		return 0;
	(void)fprintf(stderr, "cannot start the cluster thread\n");
	return EXIT_FAILURE;
}

void
stop_cluster(struct process *p)
{
	if (p->cluster != NULL)
		membership_stop(p->cluster);
}

/* What the others know of versions is to be known here before a client can be answered; where they are away, it has to do
 * without. */
#define MEET_MS 1000u

/* So long a client of this node may wait at most for keys that it does not have yet. */
#define SETTLE_MS 2000u

int
meet_peers(struct process *p)
{
	if (p->cluster == NULL)
		return 0;
	if (p->settings.sidecar) {
		(void)membership_wait(p->cluster, MEET_MS);
		return 0;
	}
	if (!membership_wait(p->cluster, MEET_MS)) {
		log_notice("starting although some peers have not connected yet");
		membership_begin_alone(p->cluster, (uint64_t)time(NULL));
	}
	membership_settle(p->cluster, SETTLE_MS);
	return 0;
}
