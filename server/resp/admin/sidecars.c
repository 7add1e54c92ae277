/* server/resp/admin/sidecars.c: CLIENT PAUSE and MONITOR for the clients of sidecars.
 *
 * Nodes cannot ask a sidecar. Instead their status (server/link/sidecar.h) shows whether they are
 * paused or monitored. The sidecar then pauses too, or copies its log into that of its home. It
 * confirms a pause with SIDECAR_PAUSED.
 *
 *	question   counted lines; none if the sidecar has lost some
 */
#include <endian.h>

#include "server/exec/pause.h"
#include "server/link/cluster.h"
#include "server/link/sidecar.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/admin/monitor_log.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"

/* A sidecar renews its pause in each tick. */
#define PAUSE_MS 1000u

#define READ_ROOM     (SURVEY_QUESTION_MAX - MONITOR_SIDECAR_LINE_MAX - 64)
#define READS_AT_ONCE 32u
#define LINK_BUSY     ((size_t)2 << 20)

/* ---------------------------------------------------------------- at a node */

uint64_t
admin_status(struct worker *w)
{
	const enum pause_mode mode =
	    pause_is_likely(w) ? pause_in_effect(w->server).mode : PAUSE_NONE;

	return (mode == PAUSE_WRITE ? SIDECAR_PAUSES_WRITES : 0u) |
	    (mode == PAUSE_ALL ? SIDECAR_PAUSES_ALL : 0u) |
	    (monitor_is_on(w) ? SIDECAR_MONITORS : 0u);
}

/* The load pairs with the addition in pause_begin_drain. */
uint64_t
admin_pauses(struct worker *w)
{
	return w->server->resp != NULL ? load_acquire(&admin_of(w)->pauses) : 0;
}

bool
admin_suits_sidecars(const struct resp_call *call)
{
	const struct cluster_worker *cw = call->conn->worker->cluster;

	if (cw == NULL || load_relaxed(&cw->cluster->sidecars.old_links) == 0)
		return true;
	resp_error(call->conn,
	    "ERR a sidecar runs a release before 0.4.0, which cannot do this: upgrade or stop the sidecar");
	return false;
}

unsigned
admin_sidecar_delay(const struct worker *w)
{
	return w->cluster != NULL &&
		(w->server->settings->sidecar ||
		    load_relaxed(&w->cluster->cluster->sidecars.links) > 0)
	    ? 100
	    : 0;
}

/* A line must not be able to end the reply of a monitor. */
static bool
take_lines(struct worker *w, struct slice lines, struct buffer *answer UNUSED)
{
	struct slice rest = lines, line;

	if (w->server->resp == NULL)
		return false;
	while (slice_take_counted(&rest, &line))
		if (memchr(line.ptr, '\r', line.len) != NULL ||
		    memchr(line.ptr, '\n', line.len) != NULL)
			return false;
	if (lines.len == 0)
		monitor_log_lose(w);
	else
		monitor_log_append(w, lines);
	return true;
}

const struct survey_topic monitor_lines_topic = {SURVEY_MONITOR_LINES, take_lines};

/* ---------------------------------------------------------------- at a sidecar */

/* Sends the next lines to HOME, or only keeps the log open if that is NULL. False if there are no
 * more. */
static bool
relay_some(struct worker *w, struct link *home)
{
	uint64_t *position = &admin_of(w)->relayed, next = 0, time;
	const uint64_t question[] = {htole64(*position), UINT64_MAX, htole64(READ_ROOM)};
	struct buffer answer = {0}, lines = {0};
	struct slice rest, line;
	bool has_sent = false;

	if (monitor_topic.answer(w, slice_of((const char *)question, sizeof(question)), &answer) &&
	    !answer.failed) {
		rest = buffer_bytes(&answer);
		(void)slice_take_u64(&rest, &next);
		(void)slice_take_u64(&rest, &time);
		while (slice_take_u64(&rest, &time) && slice_take_counted(&rest, &line))
			buffer_append_counted(&lines,
			    slice_of(line.ptr,
				line.len < MONITOR_SIDECAR_LINE_MAX ? line.len
								    : MONITOR_SIDECAR_LINE_MAX));
		has_sent = *position != 0 && next != *position && home != NULL && !lines.failed &&
		    link_unsent(home) < LINK_BUSY &&
		    survey_tell(home, &monitor_lines_topic, buffer_bytes(&lines));
	}
	if (has_sent || *position == 0)
		*position = next;
	buffer_fini(&answer);
	buffer_fini(&lines);
	return has_sent;
}

/* The nodes' mode replaces the sidecar's, even if that was stricter. While no node with a quorum
 * answers, the pause runs out after PAUSE_MS. */
static void
follow_pause(struct worker *w, uint64_t status)
{
	const enum pause_mode mode = status & SIDECAR_PAUSES_ALL ? PAUSE_ALL
	    : status & SIDECAR_PAUSES_WRITES                     ? PAUSE_WRITE
								 : PAUSE_NONE;

	if (mode != PAUSE_NONE || (status != 0 && pause_is_likely(w)))
		pause_learn(w->server,
		    (struct pause_state){mode, PAUSE_MS, pause_state(w->server).stamp + 1});
}

void
admin_follow(struct worker *w, uint64_t status)
{
	struct link *home = status & SIDECAR_MONITORS ? delegate_home(w) : NULL;

	if (w->server->resp == NULL)
		return;
	follow_pause(w, status);
	if (!(status & SIDECAR_MONITORS))
		admin_of(w)->relayed = 0;
	for (unsigned i = 0; (status & SIDECAR_MONITORS) && i < READS_AT_ONCE; i++)
		if (!relay_some(w, home))
			break;
}

void
admin_confirm_pause(struct link *l)
{
	struct attachment *at = link_attachment(l);
	struct worker *w = link_worker(l);

	if (likely(at->pause_confirmed == at->status.pauses) || w->server->resp == NULL)
		return;
	if (at->pause_noticed != at->status.pauses)
		pause_begin_drain(w);
	at->pause_noticed = at->status.pauses;
	if (pause_has_drained(w) &&
	    link_write(l, FRAME_SIDECAR, SIDECAR_PAUSED, at->pause_noticed, SLICE_LITERAL("")))
		at->pause_confirmed = at->pause_noticed;
}
