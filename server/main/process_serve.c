/* server/main/process_serve.c: reports readiness, and accepts clients until a signal. See process.h. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/confine.h"
#include "base/log.h"
#include "server/core/accept.h"
#include "server/core/listen.h"
#include "server/core/protected.h"
#include "server/core/worker.h"
#include "server/main/daemon.h"
#include "server/main/exposure.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/membership/restart/vet.h"
#include "server/membership/status/advance.h"

#define LONG_WORK_SECONDS 3600u
#define BYTES_PER_SECOND  (UINT64_C(32) << 20) /* of a slow disk */
#define RECENT_MS         3000u

void
allow_long_work(const struct process *p)
{
	const uint64_t seconds = load_relaxed(&p->settings.memory_limit) / BYTES_PER_SECOND;
	char text[64];

	(void)snprintf(text, sizeof(text), "EXTEND_TIMEOUT_USEC=%llu000000",
	    (unsigned long long)MAX(seconds, LONG_WORK_SECONDS));
	daemon_notify_status(text);
}

static bool
saves_items(const struct process *p)
{
	return p->settings.memory_file != NULL || p->settings.data_dir != NULL;
}

/* A later extension replaces an earlier one, so it must leave the time to save the items. */
void
allow_long_stop(struct process *p)
{
	if (p->cluster == NULL || advance_last_resync(p->cluster) + RECENT_MS < monotonic_ms() ||
	    health_read(&p->server).state != HEALTH_STOPPING)
		return;
	if (saves_items(p))
		allow_long_work(p);
	else
		daemon_notify_status("EXTEND_TIMEOUT_USEC=300000000");
}

/* Who starts nodes one after the other (systemd, or a script that calls it) is to go on when this one has its items: until then they may
 * be nowhere else. */
static void
tell_whole(struct server *server, bool whole)
{
	if (whole)
		health_has_items(server);
	else if (health_read(server).state == HEALTH_STARTING)
		daemon_notify(
		    "EXTEND_TIMEOUT_USEC=60000000\nSTATUS=Catching up with the other nodes");
}

/* Keeps `systemctl status` up to date. */
static void
notify_health(const struct health_report *report, bool first_ready)
{
	char text[HEALTH_REASON_MAX + 32];

	if (report->state == HEALTH_OK)
		(void)snprintf(text, sizeof(text), "%sSTATUS=Up", first_ready ? "READY=1\n" : "");
	else
		(void)snprintf(text, sizeof(text), "%sSTATUS=%s: %s",
		    first_ready ? "READY=1\n" : "",
		    health_is_ready(report->state) ? "Up" : "Not ready", report->reason);
	if (first_ready)
		daemon_notify(text);
	else
		daemon_notify_status(text);
}

/* A single node is ready as soon as it listens. */
static void
notify_single(const struct health_report *report, bool first_ready)
{
	if (first_ready)
		daemon_notify("READY=1");
	else
		notify_health(report, false);
}

int
become_ready(struct process *p)
{
	size_t count;
	const struct listener *sockets = listen_sockets(p->listen, &count);

	daemon_lock_memory(&p->settings);
	if (p->settings.drop_privileges && !confine())
		log_info("cannot install the system call filter: %s", strerror(errno));
	for (size_t i = 0; i < count; i++)
		log_info("listening on %s", sockets[i].name);
	log_notice("started release %s as %s (pid %d)", PACKAGE_VERSION,
	    p->settings.sidecar      ? "a sidecar"
		: p->cluster != NULL ? "a cluster node"
				     : "a standalone server",
	    (int)getpid());
	exposure_warn(&p->settings, sockets, count);
	if (p->ready_fd >= 0)
		daemon_ready(&p->settings, p->ready_fd);
	if (p->cluster != NULL && !p->settings.sidecar) {
		health_start(&p->server, notify_health);
		membership_tell(p->cluster, tell_whole);
	} else {
		health_has_items(&p->server);
		health_start(&p->server, notify_single);
	}
	return 0;
}

static bool
take_connection(void *context, int fd, const struct listener *from)
{
	struct process *p = context;

	ASSERT(fd > STDERR_FILENO);
	return protected_turn_away(&p->server, fd, from) || workers_hand_over(&p->server, fd, from);
}

static uint32_t
count_connections(void *context)
{
	const struct process *p = context;

	return workers_connections(&p->server);
}

void
accept_clients(struct process *p, int wake_fd)
{
	const struct accept_sink sink = {take_connection, count_connections, p};

	acceptor_run(p->acceptor, &sink, wake_fd);
}

/* Has other nodes own the keys of this one, before it ends: clients are answered meanwhile, and what has arrived by then is
 * answered as well. */
static void
leave_cluster(struct process *p)
{
	int left = p->cluster != NULL
	    ? membership_leave(p->cluster, p->settings.peer_timeout, daemon_is_notified())
	    : -1;

	if (left < 0)
		return;
	accept_clients(p, left);
	p->drain = true;
}

/* Accepts connections until a signal ends it. */
int
serve(struct process *p)
{
	enum daemon_event event;

	ASSERT(!p->drain);
	do {
		accept_clients(p, p->signal_fd);
		event = daemon_next_event(p->signal_fd);
		if (event == DAEMON_RELOAD)
			reload_all(p);
	} while ((event != DAEMON_STOP && event != DAEMON_STOP_GRACEFULLY) ||
	    saves_before_stop(p, event == DAEMON_STOP_GRACEFULLY));
	health_stop(&p->server);
	daemon_notify(saves_items(p) ? "STOPPING=1\n" TAKE_OVER_TIME : "STOPPING=1");
	if (saves_items(p))
		allow_long_work(p);
	p->drain = event == DAEMON_STOP_GRACEFULLY;
	if (p->drain)
		log_info("Gracefully stopping");
	if (p->cluster != NULL && membership_keeper_failed(p->cluster))
		return EX_SOFTWARE;
	if ((p->cluster != NULL && vet_has_refused(p->cluster)) || pools_have_refused(p->pools))
		return EX_CONFIG;
	leave_cluster(p);
	return 0;
}
