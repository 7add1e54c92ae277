/* server/membership/hooks.c: the tables by which the rooms below reach what stands above them: struct link_hooks for
 * links, struct cluster_hooks for core and the front end. A new frame between nodes gets its handler here.
 */
#include "base/assert.h"
#include "base/atomics.h"
#include "base/monotonic.h"
#include "cluster/compat_state.h"
#include "server/command/await.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/fanout/fanout.h"
#include "server/forward/fetching.h"
#include "server/forward/forward.h"
#include "server/forward/keyspace.h"
#include "server/forward/survey.h"
#include "server/grant/grant.h"
#include "server/link/link.h"
#include "server/membership/changes/halt.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/membership.h"
#include "server/membership/repair/own_mark.h"
#include "server/membership/sidecar/attached.h"
#include "server/membership/sidecar/follow.h"
#include "server/membership/status/actions.h"
#include "server/membership/status/activity.h"
#include "server/membership/status/discovery.h"
#include "server/membership/status/gather.h"
#include "server/membership/status/own_facts.h"
#include "server/membership/status/stats.h"
#include "server/membership/thread.h"
#include "server/membership/upgrade/compat.h"
#include "server/membership/upgrade/high_databases.h"
#include "server/near/near.h"
#include "server/pools/pools.h"
#include "server/region/region.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/resp/admin/admin.h"
#include "server/resp/announce.h"
#include "server/resp/function/function.h"
#include "server/resp/plan/receipt.h"
#include "server/resp/plan/split_write.h"
#include "server/resp/script/script.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/resp/tracking.h"
#include "server/stats/stats.h"
#include "server/txn/txn.h"
#include "server/txn/wake/wake.h"
#include "server/users/users.h"
#include "server/warm/warm.h"
#include "slab/flush.h"

#define LONG_TURN_MS 200u

/* ---------------------------------------------------------------- links */

/* The peer must keep old nodes out before it gets any data. The flush marks precede replication: a
 * restarted peer serves its items once replication has greeted it. */
static void
greet_peer(struct link *l)
{
	compat_link_up(l);
	own_mark_link_up(l);
	pools_link_up(l);
	announce_link_up(l);
	forward_send_marks(l);
	replicate_on_link_up(l);
	forward_link_up(l);
	fanout_link_up(l);
	pause_link_up(l);
	receipts_link_up(l);
	script_link_up(l);
	functions_link_up(l);
}

static void
on_link_up(struct link *l)
{
	if (link_role(l) == HANDSHAKE_SIDECAR) {
		attached_link_up(l);
		return;
	}
	(link_worker(l)->server->settings->sidecar ? link_prove_users : greet_peer)(l);
	cluster_users_link_up(l);
	wake_note_routes(link_worker(l));
}

static void
on_link_down(struct link *l)
{
	near_link_down(l);
	if (link_outgoing(l))
		uplinks_down(l);
	replicate_on_link_down(l);
	forward_link_down(l);
	pools_link_down(l);
	cluster_users_link_down(l);
}

static void
on_link_closed(struct link *l)
{
	if (link_role(l) == HANDSHAKE_SIDECAR)
		attached_link_closed(l);
	txn_link_closed(l);
	wake_link_closed(l);
	forward_link_closed(l);
	fanout_link_closed(l);
	tracking_link_closed(l);
	grant_link_closed(l);
	stop_intent_link_closed(l);
}

/* Tests have no cluster's thread, and connect the links themselves. */
static void
dial(struct cluster *cl, uint32_t worker, uint64_t node_id, uint32_t links)
{
	if (cl->thread != NULL)
		membership_thread_dial(cl->thread, worker, node_id, links);
}

static void
offer(struct cluster *cl, uint64_t from, struct slice bytes)
{
	if (cl->thread != NULL)
		membership_thread_offer(cl->thread, from, bytes);
}

static void
note_request(struct link *l, struct slice topology)
{
	struct membership_thread *thread = link_worker(l)->cluster->cluster->thread;
	char client[ENDPOINT_TEXT_MAX];

	if (thread == NULL)
		return;
	endpoint_text(&link_conn(l)->endpoint, client);
	membership_thread_note_request(thread, client, topology);
}

static bool
on_topology(struct link *l, const struct frame *frame)
{
	if (link_role(l) == HANDSHAKE_OPERATOR && frame->body.len > 0)
		note_request(l, frame->body);
	return own_mark_on_frame(l, frame) || link_on_topology(l, frame);
}

/* An operator asks for a job. */
static bool
on_job(struct link *l, const struct frame *frame)
{
	struct membership_thread *thread = link_worker(l)->cluster->cluster->thread;
	struct slice step = frame->body;

	if (link_role(l) != HANDSHAKE_OPERATOR)
		return false;
	if (slice_take_prefix(&step, "halt "))
		return halt_on_request(l, step);
	note_request(l, SLICE_LITERAL(""));
	if (thread != NULL)
		membership_thread_ask_for_job(thread, frame->body);
	return true;
}

static bool
on_survey(struct link *l, const struct frame *frame)
{
	static const struct survey_topic *const topics[] = {
	    &keyspace_counts_topic,
	    &keyspace_scan_topic,
	    &monitor_topic,
	    &monitor_lines_topic,
	    &pause_topic,
	    &save_topic,
	    &memory_topic,
	    &clients_topic,
	    &keyspace_own_scan_topic,
	    &split_write_topic,
	    &script_topic,
	    &function_topic,
	    &receipts_topic,
	    &receipts_end_topic,
	    NULL,
	};

	return survey_on_frame(l, frame, topics);
}

static bool
on_pools(struct link *l, const struct frame *frame)
{
	if (link_role(l) == HANDSHAKE_OPERATOR && slice_has_prefix(frame->body, "users "))
		return cluster_users_on_operator(l, frame);
	return pools_on_frame(l, frame);
}

static bool
on_near(struct link *l, const struct frame *frame)
{
	return link_outgoing(l) ? near_on_frame(l, frame) : grant_on_frame(l, frame);
}

/* Invalidations leave together with the reply to their write, as in Redis. Otherwise a tracking
 * client could read the old value from its cache after its own write. */
static bool
on_link_input(struct conn *c, struct slice *input)
{
	const bool goes_on = link_input(c, input);
	const struct client_tracking_stats *tracked = &c->worker->server->client_tracking;

	if (unlikely((load_relaxed(&tracked->keys) | load_relaxed(&tracked->prefixes)) != 0))
		tracking_serve(c->worker);
	return goes_on;
}

static const struct link_hooks link_hooks = {
    .frames =
	{
	    [FRAME_PING] = replicate_on_ping,
	    [FRAME_PONG] = replicate_on_pong,
	    [FRAME_COMMAND] = forward_on_request,
	    [FRAME_KEYS] = forward_on_request,
	    [FRAME_STREAM_BEGIN] = forward_on_request,
	    [FRAME_STREAM_DATA] = forward_on_request,
	    [FRAME_STREAM_END] = forward_on_request,
	    [FRAME_REPLY] = link_on_reply,
	    [FRAME_FLUSH] = forward_on_flush,
	    [FRAME_FLUSH_MARKS] = forward_on_flush_marks,
	    [FRAME_REPLICATE] = replicate_on_frame,
	    [FRAME_ACK] = replicate_on_frame,
	    [FRAME_WALL_CLOCK] = replicate_on_frame,
	    [FRAME_HEAT] = replicate_on_frame,
	    [FRAME_DIGESTS] = replicate_on_frame,
	    [FRAME_DIFFER] = replicate_on_frame,
	    [FRAME_LIST] = replicate_on_frame,
	    [FRAME_WANT] = replicate_on_frame,
	    [FRAME_GONE] = replicate_on_frame,
	    [FRAME_COMPARED] = replicate_on_frame,
	    [FRAME_WAIT] = forward_on_request,
	    [FRAME_TOPOLOGY] = on_topology,
	    [FRAME_STATS] = membership_on_stats,
	    [FRAME_CREDIT] = forward_on_credit,
	    [FRAME_JOB] = on_job,
	    [FRAME_WARM] = warm_on_frame,
	    [FRAME_TXN] = txn_on_frame,
	    [FRAME_WAKE] = wake_on_frame,
	    [FRAME_NEAR] = on_near,
	    [FRAME_COMPAT] = compat_on_frame,
	    [FRAME_SURVEY] = on_survey,
	    [FRAME_SUBSCRIPTIONS] = fanout_on_subscriptions,
	    [FRAME_PUBLISH] = fanout_on_publish,
	    [FRAME_MISSED] = fanout_on_missed,
	    [FRAME_NOTIFY_SETTING] = fanout_on_setting,
	    [FRAME_SIDECAR] = uplinks_on_frame,
	    [FRAME_TRACKING] = tracking_on_frame,
	    [FRAME_POOLS] = on_pools,
	    [FRAME_ANNOUNCE] = announce_on_frame,
	    [FRAME_REGION] = region_on_frame,
	    [FRAME_USERS] = cluster_users_on_frame,
	},
    .from_sidecar = screen_frame,
    .look_ahead = forward_look_ahead,
    .up = on_link_up,
    .down = on_link_down,
    .closed = on_link_closed,
    .dial = dial,
    .offer = offer,
};

/* ---------------------------------------------------------------- the server */

/* Whether INPUT is a single stats command, or C only continues a report. */
static bool
only_reports(const struct conn *c, const struct slice *input)
{
	const struct slice stats = SLICE_LITERAL("stats");

	if (input->len == 0)
		return c->state == CONN_REPORT;
	return input->len > stats.len && memcmp(input->ptr, stats.ptr, stats.len) == 0 &&
	    c->state == CONN_COMMANDS &&
	    memchr(input->ptr, '\n', input->len) == input->ptr + input->len - 1;
}

/* Statistics need no lease, so a monitor keeps its connection in the moment that a lease ends. */
static __attribute__((noinline)) void
track_unless_reporting(struct conn *c, const struct slice *input)
{
	if (!only_reports(c, input))
		replicate_track_conn(c);
}

/* The second byte distinguishes "stats" from all frequent commands. */
static void
conn_input_begins(struct conn *c, const struct slice *input)
{
	if (likely(input->len > 1 && input->ptr[1] != 't'))
		replicate_track_conn(c);
	else
		track_unless_reporting(c, input);
}

/* With io_uring or TLS, a stopping worker goes on reading its clients. After so many rounds they get
 * their outstanding replies and are closed, or the replicas might never have all their writes. */
#define SERVING_ROUNDS 20u

/* Unless ALL, a client stays while it has commands that have arrived. */
static void
dismiss_clients(struct worker *w, bool all)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all) {
		const bool is_idle =
		    c->state == CONN_COMMANDS && c->waiting && !c->paused && !conn_full(c);

		if (c->linked || c->state == CONN_CLOSING || !(all || is_idle))
			continue;
		conn_eof(c);
		worker_queue_turn(w, c);
	}
}

/* Whether W, which is to end, has clients without an answer, other nodes that wait for copies, or replicas that are
 * behind. ROUND milliseconds have passed since the first call. The cluster's thread has ended by then, so the ticks
 * come from here. */
static bool
busy(struct worker *w, unsigned round)
{
	const struct conn *c;

	if (round % 20 == 0)
		store_relaxed(&w->cluster->tick, true);
	await_wake(w);
	if (round >= SERVING_ROUNDS)
		dismiss_clients(w, false);
	TAILQ_FOREACH(c, &w->conns, all)
		if (!LIST_EMPTY(&c->forwards) ||
		    (c->paused && !conn_is_blocked(c) && !conn_is_held(c)))
			return true;
	if (!LIST_EMPTY(&w->cluster->waiters) || forward_is_syncing(w) || txn_is_busy(w) ||
	    replicate_is_far_behind(w->cluster->replicate))
		return true;
	if (links_announce_exit(w, replicate_sends_status) ||
	    replicate_is_behind(w->cluster->replicate))
		return true;
	/* No write may follow, because the worker with its edit log may end now. */
	dismiss_clients(w, true);
	return !replicate_finish(w->cluster->replicate);
}

/* Replies that wait for the disk are checked like those that wait for a replica. */
static void
synced(struct worker *w)
{
	w->cluster->acked = true;
	wait_check_all(w);
}

/* KEY is to be deleted and was not found here: deletes it at nodes that may still have it. */
static enum store_result
delete_missing(struct worker *w, const struct store_key *key)
{
	return replicate_delete_missing(w->cluster->replicate, key);
}

static void
flush(struct conn *c, struct reply_to to, const struct flush_request *request)
{
	(c->worker->server->settings->sidecar ? delegate_flush : forward_flush)(c, to, request);
}

static const struct stats_group stats_groups[] = {
    {.name = "cluster", .begin = membership_stats},
    {.name = "actions", .begin = membership_actions},
    {.name = "activity", .begin = membership_activity},
    {.name = "node", .tell = membership_tell_node},
    {.name = "replication", .tell = replicate_tell_stats},
    {.name = "near", .tell = near_tell_stats},
    {.name = "nearkeys", .tell = near_tell_keys},
    {.name = "grant", .tell = grant_tell_stats},
    {.name = "holders", .begin = grant_stats_holders, .brief = true},
    {.name = "sidecar", .tell = attached_tell_stats},
    {.name = NULL},
};

static void
vouch(struct worker *w)
{
	if (w->cluster->cluster->keeper.page != NULL)
		keeper_beat(w->cluster->cluster->keeper.page, w->id);
	if (w->server->users != NULL)
		cluster_users_note_busy(w->server->users);
}

/* In a long turn of W, other workers may wait for one of its locks, or for a tick from the cluster
 * thread, which waits for W. No such wait lasts longer than the longest turn. */
static void
show_progress(struct worker *w)
{
	membership_show_life(w);
	if (w->server->users != NULL)
		cluster_users_note_busy(w->server->users);
	if (load_relaxed(&w->cluster->tick) && monotonic_ms() - w->busy.since >= LONG_TURN_MS)
		busy_vouch_for_all(w->server);
}

static const struct cluster_hooks cluster_hooks = {
    .worker_init = membership_worker_init,
    .worker_fini = membership_worker_fini,
    .turn_begin = membership_turn_begin,
    .turn_end = membership_turn_end,
    .progress = show_progress,
    .vouch = vouch,
    .facts = own_facts_new,
    .busy = busy,
    .pending_writes = pause_pending_writes,
    .synced = synced,
    .adopt = link_adopt,
    .conn_opened = forward_conn_opened,
    .conn_input = conn_input_begins,
    .conn_closed = forward_conn_closed,
    .conn_has_unsent = forward_has_unsent,
    .conn_can_resume = forward_can_resume,
    .conn_resume = forward_resume,
    .flush = flush,
    .wait = replicate_exec_wait,
    .config = discovery_config,
    .delete_missing = delete_missing,
    .permits = compat_ask,
    .permits_0_4 = compat_ask_0_4,
    .permits_high_databases = high_databases_ask,
    .stats_groups = stats_groups,
    .gather = membership_gather,
    .is_sidecar = attached_is_sidecar,
    .inspect_sidecar = attached_inspect,
    .routes = &forward_routes,
};

/* ---------------------------------------------------------------- joining */

void
membership_join(struct cluster *cl, struct server *server)
{
	ASSERT(server->worker_count == 0 || server->workers[0]->cluster == NULL);
	cl->server = server;
	grant_init(cl);
	cl->hooks = &link_hooks;
	cl->lease = votes_lease(server->settings);
	server->cluster = cl;
	server->cluster_hooks = &cluster_hooks;
	server->compat = COMPAT_STATE_FIRST;
	store_keep_flush_marks(server->store, true);
	server->handlers[CONN_RELAY] =
	    (struct conn_handler){"conn_nread", forward_relay_input, forward_relay_release};
	server->handlers[CONN_LINK] =
	    (struct conn_handler){"conn_read", on_link_input, link_conn_closed};
}
