/* server/resp/admin/monitor.c: MONITOR: a client that reads the logs of all nodes (monitor_log.h).
 *
 * In each *round* the monitor asks every node for its new lines, and merges the answers by time. A
 * position moves only when its lines are in the client's output, so a failed call loses nothing. While
 * that output is full, a round asks for no lines: the logs are the only buffer.
 *
 * A Redis Cluster client has a monitor on each node, so that monitor reads only its own node's log.
 */
#include "server/resp/admin/monitor.h"

#include <endian.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/forward/call_round.h"
#include "server/link/cluster.h"
#include "server/link/sidecar.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/monitor_log.h"
#include "server/resp/impl.h"
#include "server/settings/settings.h"

#define MONITORS_MAX 20u /* of one node */

/* Between rounds: after one with few lines, and after one with BUSY_BYTES or a full output. */
#define IDLE_MS    10u
#define BUSY_MS    1u
#define BUSY_BYTES ((size_t)64 << 10)

/* The log of one process. */
struct source {
	uint64_t node_id, incarnation;
	uint64_t position; /* 0: it has not answered yet */
	uint64_t time;     /* of its last answer, on its own clock */
	struct slice rest; /* of its answer in this round */
	bool is_cut;       /* that answer has filled its room */
};

enum stage { STAGE_BEGINS, STAGE_REFUSED, STAGE_READY, STAGE_STREAMS };

struct monitor {
	struct conn_report report; /* the first member; the reply waits for the first round */
	struct conn *conn;
	enum stage stage;
	uint64_t ready_at; /* as worker_clock_ms; 0 before the first round has ended */
	char refusal[RESP_ERROR_MAX / 4];
	struct alarm alarm;
	struct call_round calls;
	struct buffer own; /* this node's answer */
	unsigned count;
	struct source sources[1 + TOPOLOGY_NODES_MAX]; /* this node's, then by index in CALLS */
};

/* ---------------------------------------------------------------- the end of a round */

static void
stop(struct monitor *m, const char *why)
{
	struct conn *c = m->conn;
	char client[ENDPOINT_TEXT_MAX];

	if (m->stage == STAGE_BEGINS) {
		(void)snprintf(m->refusal, sizeof(m->refusal), "%s", why);
		m->stage = STAGE_REFUSED;
		conn_wake(c);
		return;
	}
	endpoint_text(&c->endpoint, client);
	log_warn("disconnected monitor %s: %s", client, why);
	c->out.broken = true;
	worker_queue_turn(c->worker, c);
}

static void
stop_refused(struct monitor *m, uint64_t node_id)
{
	const struct topology *t = m->conn->worker->cluster->topology;
	char why[sizeof(m->refusal)];
	unsigned node;
	const struct slice name =
	    topology_find_id(t, node_id, &node) ? topology_node_name(t, node) : SLICE_LITERAL("?");

	(void)snprintf(why, sizeof(why),
	    "node %.*s refuses MONITOR: check its release, its users, -W and -X", (int)name.len,
	    name.ptr);
	stop(m, why);
}

/* Leaves the lines of each answer in its source's REST. False if M has stopped. */
static bool
open_answers(struct monitor *m)
{
	uint64_t next;

	for (unsigned i = 0; i < m->count; i++) {
		const struct node_answer *a = i > 0 ? &m->calls.answers[i - 1] : NULL;
		struct source *s = &m->sources[i];

		s->rest = SLICE_LITERAL("");
		s->is_cut = false;
		if (a != NULL && (a->error == OUTCOME_PEER_DOWN || a->error == OUTCOME_PEER_SILENT))
			continue;
		if (a != NULL && a->error != OUTCOME_OK) {
			stop_refused(m, a->node_id);
			return false;
		}
		s->rest = buffer_bytes(a != NULL ? &a->body : &m->own);
		if (!slice_take_u64(&s->rest, &next) || next == 0 ||
		    !slice_take_u64(&s->rest, &s->time)) {
			stop(m,
			    "it has missed commands, because it reads too slowly or a node was cut off");
			return false;
		}
		s->position = next - s->rest.len;
		s->is_cut = s->rest.len >= MONITOR_READ_MAX;
	}
	return true;
}

/* The source with the oldest line. NULL if there is none, or if that line may not have been read. */
static struct source *
next_source(struct monitor *m)
{
	uint64_t oldest = UINT64_MAX, time;
	struct source *found = NULL;

	for (struct source *s = m->sources; s < m->sources + m->count; s++) {
		struct slice rest = s->rest;

		if (s->is_cut && rest.len == 0)
			return NULL;
		if (slice_take_u64(&rest, &time) && time < oldest) {
			oldest = time;
			found = s;
		}
	}
	return found;
}

static void
write_lines(struct monitor *m)
{
	struct conn *c = m->conn;
	struct source *s;
	struct slice text;
	char head[32];
	uint64_t time;

	while ((s = next_source(m)) != NULL && slice_take_u64(&s->rest, &time) &&
	    slice_take_counted(&s->rest, &text)) {
		(void)snprintf(head, sizeof(head), "+%" PRIu64 ".%06" PRIu64 " ", time / 1000000,
		    time % 1000000);
		resp_raw(c, slice_of_string(head));
		resp_raw(c, text);
		resp_raw(c, SLICE_LITERAL("\r\n"));
		s->position += MONITOR_LINE_HEAD + text.len;
	}
	if (outq_bytes(&c->out) > 0)
		worker_queue_turn(c->worker, c);
}

static bool
can_take_lines(const struct monitor *m)
{
	return m->stage == STAGE_STREAMS && resp_can_push(m->conn) && !conn_full(m->conn);
}

static void
end_round(struct monitor *m)
{
	struct conn *c = m->conn;

	if (!open_answers(m))
		return;
	if (can_take_lines(m))
		write_lines(m);
	if (m->ready_at == 0)
		m->ready_at = worker_clock_ms(c->worker) + admin_sidecar_delay(c->worker);
	if (m->stage == STAGE_BEGINS && worker_clock_ms(c->worker) >= m->ready_at) {
		m->stage = STAGE_READY;
		conn_wake(c);
	}
	alarm_set(c->worker, &m->alarm,
	    worker_clock_ms(c->worker) + (outq_bytes(&c->out) >= BUSY_BYTES ? BUSY_MS : IDLE_MS));
}

static void
on_answers(struct call_round *calls)
{
	end_round((void *)((char *)calls - offsetof(struct monitor, calls)));
}

/* ---------------------------------------------------------------- asking */

/* Moves the positions to the indexes that their nodes have in CALLS. */
static void
follow_topology(struct monitor *m)
{
	struct source before[1 + TOPOLOGY_NODES_MAX];
	const unsigned count = m->count;

	memcpy(before, m->sources, count * sizeof(before[0]));
	m->count = 1 + m->calls.count;
	for (unsigned i = 1; i < m->count; i++) {
		m->sources[i] = (struct source){.node_id = m->calls.answers[i - 1].node_id};
		for (unsigned j = 1; j < count; j++)
			if (before[j].node_id == m->sources[i].node_id)
				m->sources[i] = before[j];
	}
}

/* The first round waits for slow nodes, so that they log all commands after the reply. If a node's
 * clock is ahead of NOW, its lines wait for only one round. */
static void
ask_peer(struct monitor *m, unsigned node, uint64_t now, uint64_t question[3])
{
	struct node_answer *a = &m->calls.answers[node];
	struct link *l = link_to(m->conn->worker, node);
	struct source *s = &m->sources[1 + node];

	if (l == NULL || !link_up(l) || (m->calls.skips_silent && !link_answers(l)))
		return;
	if (link_version(l) < FRAME_VERSION_0_4) {
		a->error = OUTCOME_PEER_TOO_OLD;
		return;
	}
	if (s->incarnation != link_incarnation(l))
		*s = (struct source){.node_id = s->node_id, .incarnation = link_incarnation(l)};
	question[0] = htole64(s->position);
	question[1] = htole64(s->time > now ? s->time : now);
	link_act_for(l, m->conn);
	(void)survey_call(a, l, &monitor_topic, slice_of((char *)question, 3 * sizeof(uint64_t)));
}

/* A reload of the users or the options can take the permission away. A sidecar's own lines come
 * through its home. */
static void
begin_round(struct alarm *alarm)
{
	struct monitor *m = (void *)((char *)alarm - offsetof(struct monitor, alarm));
	struct worker *w = m->conn->worker;
	const bool asks_peers = w->cluster != NULL && !resp_is_cluster_client(m->conn);
	const uint64_t now = clock_read_ns(CLOCK_REALTIME) / 1000;
	uint64_t question[] = {htole64(w->server->settings->sidecar ? 0 : m->sources[0].position),
	    htole64(now), htole64(can_take_lines(m) ? MONITOR_READ_MAX : 0)};

	store_relaxed(&m->conn->last_active, w->now);
	if (!resp_has_permission(m->conn, NEEDS_ADMINISTER_READ_WATCH) ||
	    !monitor_log_is_enabled(w)) {
		stop(m, "MONITOR is no longer permitted");
		return;
	}
	call_round_fini(&m->calls);
	buffer_clear(&m->own);
	if (!monitor_topic.answer(w, slice_of((char *)question, sizeof(question)), &m->own) ||
	    m->own.failed || (asks_peers && !call_round_init(&m->calls, w))) {
		stop(m, "out of memory");
		return;
	}
	follow_topology(m);
	m->calls.skips_silent = m->ready_at != 0;
	for (unsigned node = 0; node < m->calls.count; node++)
		if (node != w->cluster->self)
			ask_peer(m, node, now, question);
	if (m->calls.open == 0)
		end_round(m);
}

/* ---------------------------------------------------------------- the command */

void
monitor_end(struct conn *c)
{
	struct monitor *m = c->session->monitor;

	if (m == NULL)
		return;
	store_relaxed(&c->session->monitor, NULL);
	(void)sub_relaxed(&admin_of(c->worker)->monitors, 1);
	alarm_cancel(c->worker, &m->alarm);
	call_round_fini(&m->calls);
	buffer_fini(&m->own);
	free(m);
}

static enum report_result
reply_more(struct conn *c, struct conn_report *report)
{
	struct monitor *m = (struct monitor *)report;

	if (m->stage == STAGE_BEGINS)
		return REPORT_PAUSE;
	if (m->stage == STAGE_REFUSED) {
		resp_error(c, "ERR %s", m->refusal);
	} else {
		resp_ok(c);
		m->stage = STAGE_STREAMS;
	}
	return REPORT_DONE;
}

static void
reply_free(struct conn_report *report)
{
	const struct monitor *m = (struct monitor *)report;

	if (m->stage != STAGE_STREAMS)
		monitor_end(m->conn);
}

static void
monitor_begin(struct conn *c)
{
	uint32_t *monitors = &admin_of(c->worker)->monitors;
	const bool has_room = add_relaxed(monitors, 1) < MONITORS_MAX;
	struct monitor *m = has_room ? malloc(sizeof(*m)) : NULL;

	if (m == NULL) {
		(void)sub_relaxed(monitors, 1);
		if (has_room)
			resp_memory_error(c);
		else
			resp_error(c, "ERR a node can have at most %u monitors", MONITORS_MAX);
		return;
	}
	*m = (struct monitor){.report = {.more = reply_more, .free = reply_free},
	    .conn = c,
	    .alarm.ring = begin_round,
	    .calls = {.done = on_answers, .answer_limit = 2 * MONITOR_READ_MAX}};
	store_relaxed(&c->session->monitor, m);
	begin_round(&m->alarm);
	report_begin(c, &m->report);
}

void
resp_exec_monitor(const struct resp_call *call)
{
	struct conn *c = call->conn;

	if (!monitor_log_is_enabled(c->worker))
		resp_error(c, "ERR MONITOR is disabled, because this node runs with -W or -X");
	else if (call->session->monitor != NULL)
		resp_ok(c);
	else if (admin_suits_members(call) && admin_suits_sidecars(call))
		monitor_begin(c);
}
