/* server/main/load_report.c: see load_report.h. */
#include "server/main/load_report.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/http/http.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/membership/status/advance.h"

#define LOOK_MS   100u
#define REPORT_MS 2000u
#define LOG_MS    30000u /* between two lines of a long load */

void
load_report_init(struct load_report *r, struct process *p, const char *source, bool exists)
{
	const uint64_t now = monotonic_ms();
	struct health_report health;
	int result;

	*r = (struct load_report){
	    .process = p, .source = source, .began_at = now, .looked_at = now, .reported_at = now};
	if (p->http_listen == NULL || !exists)
		return;
	r->stand_in.settings = &p->settings;
	r->stand_in.tls = p->tls;
	(void)health_found(&health, HEALTH_STARTING, "loading the %s", source);
	health_set_cluster(&r->stand_in, &health);
	if ((result = http_start_probes(&r->http, &r->stand_in, p->http_listen)) != 0)
		log_warn("cannot answer health probes while loading: %s", strerror(-result));
}

void
load_report_fini(struct load_report *r)
{
	if (r->http != NULL)
		http_stop(&r->http);
}

static void
show(struct load_report *r, const char *progress, uint64_t now)
{
	char status[HEALTH_REASON_MAX + 64];

	if (now - r->logged_at >= MIN((now - r->began_at) / 4, LOG_MS)) {
		r->logged_at = now;
		log_notice("%s", progress);
	}
	(void)snprintf(status, sizeof(status), "STATUS=Not ready: %s", progress);
	daemon_notify_status(status);
}

/* Those who wait for this node begin their time limits again. */
static void
announce(struct load_report *r, uint64_t done, uint64_t total, double seconds_left)
{
	if (done <= r->announced)
		return;
	r->announced = done;
	daemon_notify_status(TAKE_OVER_TIME);
	if (r->process->cluster != NULL && total > 0)
		advance_announce_load(r->process->cluster, done, total, (uint64_t)seconds_left + 1);
}

bool
load_report_advance(struct load_report *r, uint64_t done, uint64_t total)
{
	const uint64_t now = monotonic_ms();
	struct health_report health;
	double rate, seconds_left;

	if (now - r->looked_at < LOOK_MS)
		return false;
	r->looked_at = now;
	rate = (double)MAX(done, 1) / (double)(now - r->began_at) * 1000;
	seconds_left = (double)(total > done ? total - done : 0) / rate;
	(void)health_found(&health, HEALTH_STARTING,
	    "loading the %s: %.0f%% of %llu MB, %.0f MB/s, %.0f s left", r->source,
	    100.0 * (double)done / (double)total, (unsigned long long)(total >> 20),
	    rate / (1 << 20), seconds_left);
	health_set_cluster(&r->stand_in, &health);
	if (now - r->reported_at >= REPORT_MS) {
		r->reported_at = now;
		show(r, health.reason, now);
		announce(r, done, total, seconds_left);
	}
	return true;
}
