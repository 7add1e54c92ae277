/* server/region/stream/reader.c: the `changes` command, and the connection of a follower after it. */
#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "proto/reply.h"
#include "server/command/authorize.h"
#include "server/core/io.h"
#include "server/core/logins.h"
#include "server/link/cluster.h"
#include "server/region/log/log.h"
#include "server/region/stream/source.h"
#include "server/settings/settings.h"

#define SILENCE_TICKS (10000u / REGION_TICK_MS)
#define RETURN_TICKS  (3000u / REGION_TICK_MS)
#define SLICE_US      2000u /* in which a worker serves its readers, before it turns to its clients */
#define LAST_MS       2000u /* for which a stop waits for the followers */

/* Below the limit of a connection, so that it is still read. */
#define OUTPUT_MAX (CONN_OUTPUT_LIMIT / 2)

static struct region *
region_of(const struct region_reader *reader)
{
	return reader->conn->worker->server->region;
}

static void
append(struct conn *c, struct slice bytes)
{
	if (bytes.len > 0)
		outq_append_slice(&c->out, &c->worker->source, bytes);
}

void
region_reader_send(struct region_reader *reader, const struct region_message *m)
{
	struct conn *c = reader->conn;
	char head[MESSAGE_HEAD];

	region_message_head(head, m);
	append(c, slice_of(head, sizeof(head)));
	append(c, m->body);
	(void)add_relaxed(
	    &region_of(reader)->pools[reader->slot].sent_bytes, sizeof(head) + m->body.len);
	worker_queue_turn(c->worker, c);
}

/* Frees READER, and drops its output: the follower may never read that. */
static void
hang_up(struct region_reader *reader)
{
	struct conn *c = reader->conn;

	conn_close(c, CONN_NORMAL);
	c->out.broken = true;
	worker_queue_turn(c->worker, c);
}

static bool
may_follow(const struct conn *c, const struct quota_pool *pool)
{
	const struct slice prefix = slice_of(pool->prefix, pool->prefix_len);
	const struct user *user = conn_user(c);

	return authorize_client(c, demand_of_key(USER_FOLLOW, &prefix)).kind == AUTH_PERMITTED &&
	    (user == NULL || user_shares(user, USER_FOLLOW));
}

/* Whether another pool has keys with the prefix of POOL. The log has those under that pool. */
static bool
has_inner_pool(struct region *r, const struct quota_pool *pool)
{
	bool has = false;

	lock_take(&r->lock);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct quota_pool *other = &r->pools[slot].settings;

		has |= other->prefix_len > pool->prefix_len &&
		    memcmp(other->prefix, pool->prefix, pool->prefix_len) == 0;
	}
	lock_release(&r->lock);
	return has;
}

/* Without leases, a node cannot know that it is still the primary. */
static bool
has_leases(const struct cluster *cl)
{
	return cl->keeper.page != NULL && load_relaxed(&cl->keeper.page->rule) != KEEPER_NONE;
}

/* ---------------------------------------------------------------- ranges */

struct ownership {
	const struct cluster *cluster;
	const struct topology *topology;
};

static uint64_t
zero_if_owned(const void *context, uint32_t point)
{
	const struct ownership *o = context;

	return o->topology == NULL || cluster_owns(o->cluster, o->topology, point) ? 0
										   : RING_TIME_NONE;
}

static bool
ranges_by(struct ring_times *ranges, const struct worker *w, const struct topology *topology)
{
	return ring_times_of(
	    ranges, topology, zero_if_owned, &(struct ownership){w->server->cluster, topology});
}

static bool
are_same(const struct ring_times *a, const struct ring_times *b)
{
	return a->count == b->count &&
	    memcmp(a->steps, b->steps, a->count * sizeof(*a->steps)) == 0;
}

static bool
keeps_ranges(const struct region_reader *reader, const struct topology *next)
{
	struct ring_times kept = {0};
	const bool keeps = ranges_by(&kept, reader->conn->worker, next) &&
	    ring_times_combine(&kept, &reader->ranges, &kept, ring_time_within, NULL) &&
	    are_same(&kept, &reader->ranges);

	ring_times_fini(&kept);
	return keeps;
}

static bool
is_outdated(const struct region_reader *reader)
{
	const struct region *r = region_of(reader);

	return reader->installed != load_acquire(&r->installed) ||
	    reader->starts_version != region_log_starts_version(r);
}

static bool
is_too_old(const struct region_reader *reader, const struct store *st)
{
	return reader->is_old && store_uses_high_databases(st);
}

bool
region_reader_is_current(const struct region_reader *reader)
{
	return region_pools_are_current(region_of(reader)) && !is_outdated(reader) &&
	    !is_too_old(reader, region_of(reader)->store);
}

bool
region_reader_is_primary(const struct region_reader *reader)
{
	const struct worker *w = reader->conn->worker;
	const struct cluster_worker *cw = w->cluster;

	if (!region_reader_is_current(reader))
		return false;
	return cw == NULL ||
	    (cw->standing == CLUSTER_ANSWERS && w->lease != NULL &&
		!load_acquire(&cw->cluster->withheld) && !worker_lease_has_ended(w) &&
		(cw->next == NULL || keeps_ranges(reader, cw->next)));
}

/* ---------------------------------------------------------------- the greeting */

static void
describe_cluster(const struct cluster_worker *cw, struct region_greeting *g, struct buffer *members)
{
	const struct topology *t = cw->topology;
	unsigned char id[TOPOLOGY_CLUSTER_ID];

	topology_cluster_id(t, id);
	memcpy(&g->cluster, id, sizeof(g->cluster));
	g->node = cw->cluster->node_id;
	g->epoch = topology_epoch(t);
	if (cw->self != CLUSTER_NOT_LISTED)
		region_text_copy(
		    g->node_name, sizeof(g->node_name), topology_node(t, cw->self)->name);
	for (unsigned i = 0; i < topology_count(t); i++)
		if (!topology_node(t, i)->witness)
			region_member_write(members, topology_node(t, i));
	g->members = buffer_bytes(members);
}

static bool
send_greeting(struct region_reader *reader)
{
	const struct worker *w = reader->conn->worker;
	const uint64_t id = region_of(reader)->streams->standalone_id;
	struct region_greeting g = {.node = id,
	    .cluster = id,
	    .kind = reader->kind,
	    .pool = reader->pool,
	    .ranges = reader->ranges};
	struct buffer members = {0}, body = {0};
	bool is_whole;

	region_text_copy(g.region, sizeof(g.region), slice_of_string(w->server->settings->region));
	if (w->cluster != NULL)
		describe_cluster(w->cluster, &g, &members);
	region_greeting_write(&body, &g);
	is_whole = !members.failed && !body.failed;
	if (is_whole)
		region_reader_send(reader,
		    &(struct region_message){
			MESSAGE_GREETING, reader->serial, region_wall(), buffer_bytes(&body)});
	buffer_fini(&members);
	buffer_fini(&body);
	return is_whole;
}

/* Sends the follower the present state. The subscription stays if it is still valid. False if the
 * stream has to end. */
static bool
greet(struct region_reader *reader)
{
	const struct worker *w = reader->conn->worker;
	const struct topology *topology = w->cluster != NULL ? w->cluster->topology : NULL;
	struct region *r = region_of(reader);
	const struct region_reader was = *reader;
	struct ring_times ranges = {0};

	reader->installed = load_acquire(&r->installed);
	reader->starts_version = region_log_starts_version(r);
	reader->generation = region_pool_settings(r, reader->slot, &reader->pool);
	reader->kind = topology != NULL ? topology_kind(topology) : 0;
	if (reader->pool.share == QUOTA_SHARE_NONE ||
	    strcmp(reader->pool.name, was.pool.name) != 0 ||
	    !may_follow(reader->conn, &reader->pool) || has_inner_pool(r, &reader->pool) ||
	    !ranges_by(&ranges, w, topology))
		return false;
	/* RULE(END_STREAM) */
	if (reader->generation != was.generation || reader->starts_version != was.starts_version ||
	    reader->kind != was.kind || !are_same(&ranges, &was.ranges)) {
		sender_free(&reader->sender);
		reader->serial++;
		reader->need = 0; /* until the follower has answered */
	}
	ring_times_fini(&reader->ranges);
	reader->ranges = ranges;
	return send_greeting(reader);
}

/* ---------------------------------------------------------------- the follower's messages */

static void
count_follower(struct region_reader *reader, bool counts)
{
	uint64_t *followers = &region_of(reader)->pools[reader->slot].followers;

	if (counts != reader->is_counted)
		(void)(counts ? add_relaxed(followers, 1) : sub_relaxed(followers, 1));
	reader->is_counted = counts;
	if (counts)
		store_relaxed(&region_of(reader)->has_had_follower, true);
}

static bool
begin_subscription(
    struct region_reader *reader, uint64_t number, struct region_subscription *request)
{
	uint64_t since;

	sender_free(&reader->sender);
	if (!ring_times_combine(
		&request->since, &request->since, &reader->ranges, ring_time_within, NULL))
		return false;
	since = ring_times_lowest(&request->since);
	count_follower(reader, since != RING_TIME_NONE);
	reader->need = REGION_NEVER;
	if (since == RING_TIME_NONE)
		return true;
	if (reader->conn->worker->cluster != NULL)
		request->kind = reader->kind;
	if ((reader->sender = sender_new(reader, number, request)) == NULL)
		return false;
	reader->need = sender_need(reader->sender, since);
	stream_worker_of(reader->conn->worker)->has_more = true;
	worker_wake(reader->conn->worker);
	return true;
}

/* One that has crossed a later greeting is ignored. */
static bool
subscribe(struct region_reader *reader, const struct region_message *m)
{
	struct region_subscription request;
	const bool is_done = region_subscription_read(m->body, &request) &&
	    (m->value != reader->serial || begin_subscription(reader, m->number, &request));

	ring_times_fini(&request.since);
	return is_done;
}

static bool
handle(struct region_reader *reader, const struct region_message *m)
{
	reader->silence = 0;
	if (m->type == MESSAGE_SUBSCRIBE)
		return subscribe(reader, m);
	if (m->type == MESSAGE_PING)
		region_reader_send(reader,
		    &(struct region_message){
			.type = MESSAGE_PONG, .number = m->number, .value = region_wall()});
	if (reader->sender == NULL)
		return true;
	if (m->type == MESSAGE_PING)
		reader->need = sender_need(reader->sender, m->value);
	else
		sender_copy(reader->sender, m->number, m->value);
	return true;
}

static bool
take_input(struct conn *c, struct slice *input)
{
	struct region_message m;
	const enum region_take result = region_message_take(input, false, &m);

	if (result == MESSAGE_INCOMPLETE)
		return false;
	if (result == MESSAGE_INVALID || !handle(c->reader, &m))
		conn_close(c, CONN_ERROR);
	return true;
}

static void
release(struct conn *c)
{
	struct region_reader *reader = c->reader;
	struct stream_worker *sw = stream_worker_of(c->worker);

	/* RULE(HANDOVER_ENDED) */
	if (reader->is_counted && (sw->left_ticks == 0 || reader->need <= sw->left_need)) {
		sw->left_need = reader->need;
		sw->left_ticks = RETURN_TICKS;
	}
	count_follower(reader, false);
	(void)sub_relaxed(&c->worker->server->old_dependents, reader->is_old);
	if (sw->next == reader)
		sw->next = LIST_NEXT(reader, entry);
	LIST_REMOVE(reader, entry);
	sender_free(&reader->sender);
	ring_times_fini(&reader->ranges);
	free(reader);
	c->reader = NULL;
}

const struct conn_handler region_reader_handler = {"conn_changes", take_input, release};

/* ---------------------------------------------------------------- the worker's events */

static void
serve(struct region_reader *reader)
{
	struct conn *c = reader->conn;

	if (is_outdated(reader) && !greet(reader))
		hang_up(reader);
	else if (reader->sender != NULL && outq_bytes(&c->out) < OUTPUT_MAX && !c->out.broken &&
	    sender_run(reader->sender))
		stream_worker_of(c->worker)->has_more = true;
}

static bool
may_stay(const struct region_reader *reader)
{
	const struct conn *c = reader->conn;

	return reader->silence <= SILENCE_TICKS && !is_too_old(reader, c->worker->store) &&
	    load_relaxed(&c->worker->server->settings->dump_enabled) &&
	    may_follow(c, &reader->pool);
}

/* Begins a round, or continues one. Many followers that catch up must not stall the worker. */
static void
serve_some(struct worker *w)
{
	struct stream_worker *sw = stream_worker_of(w);
	const uint64_t until = monotonic_us() + SLICE_US;
	struct region_reader *reader;

	if (sw->next == NULL) {
		sw->next = LIST_FIRST(&sw->readers);
		sw->has_more = false;
	}
	while ((reader = sw->next) != NULL) {
		sw->next = LIST_NEXT(reader, entry);
		if (may_stay(reader))
			serve(reader);
		else
			hang_up(reader);
		if (monotonic_us() >= until)
			break;
	}
	if (sw->next != NULL || sw->has_more)
		worker_wake(w);
}

void
readers_tick(struct worker *w)
{
	struct stream_worker *sw = stream_worker_of(w);
	struct region_reader *reader;
	uint64_t need = sw->left_ticks > 0 ? sw->left_need : REGION_NEVER;

	sw->left_ticks -= sw->left_ticks > 0;
	LIST_FOREACH(reader, &sw->readers, entry) {
		reader->silence++;
		store_relaxed(&reader->conn->last_active, w->now);
		if (reader->need < need)
			need = reader->need;
	}
	store_relaxed(&sw->need, need);
	/* The clock may have been set back. */
	sw->took_over = MIN(sw->took_over, region_now(&w->server->region->clock));
	serve_some(w);
}

void
readers_woken(struct worker *w)
{
	if (stream_worker_of(w)->has_more || stream_worker_of(w)->next != NULL)
		serve_some(w);
}

void
readers_on_topology(struct worker *w, const struct topology *before UNUSED)
{
	struct region_reader *reader, *next;

	stream_worker_of(w)->took_over = region_now(&w->server->region->clock);
	for (reader = LIST_FIRST(&stream_worker_of(w)->readers); reader != NULL; reader = next) {
		next = LIST_NEXT(reader, entry);
		if (!greet(reader))
			hang_up(reader);
	}
}

/* ---------------------------------------------------------------- the worker's end */

/* Closing a socket can discard what the other side has not acknowledged. */
static bool
has_delivered(const struct conn *c)
{
	int unacknowledged = 0;

	return outq_bytes(&c->out) == 0 &&
	    (ioctl(c->fd, SIOCOUTQ, &unacknowledged) != 0 || unacknowledged == 0);
}

/* Ends the subscriptions that have come to END. Returns whether all followers have that much. */
static bool
have_all(struct worker *w, uint64_t end)
{
	struct region_reader *reader;
	bool have = true;

	LIST_FOREACH(reader, &stream_worker_of(w)->readers, entry) {
		if (reader->sender != NULL && sender_sent_until(reader->sender) >= end)
			sender_free(&reader->sender);
		have &= reader->sender == NULL && has_delivered(reader->conn);
	}
	return have;
}

/* The release and acquire on ENDED_WORKERS put END after the changes of all workers. */
void
stream_send_last(struct worker *w)
{
	struct region *r = w->server->region;
	const struct timespec moment = {0, 1000000};
	const uint64_t until = monotonic_ms() + LAST_MS;
	uint64_t end = REGION_NEVER;

	(void)__atomic_add_fetch(&r->streams->ended_workers, 1, __ATOMIC_RELEASE);
	while (!have_all(w, end)) {
		if (monotonic_ms() >= until) {
			log_warn(
			    "stopping, although another region has not received the last changes");
			return;
		}
		if (end == REGION_NEVER &&
		    load_acquire(&r->streams->ended_workers) == w->server->worker_count)
			end = region_now(&r->clock);
		serve_some(w);
		w->driver->drain(w, false);
		(void)nanosleep(&moment, NULL);
	}
}

/* ---------------------------------------------------------------- the command */

/* Returns the reply that refuses CMD, or an empty slice after filling in READER. */
static struct slice
admit(struct conn *c, const struct command *cmd, struct region_reader *reader)
{
	const struct slice name = cmd->admin.words[0];
	const struct server *server = c->worker->server;

	if (c->inner || !load_relaxed(&server->settings->dump_enabled))
		return SLICE_LITERAL(CHANGES_FORBIDDEN "\r\n");
	if (server->settings->region == NULL)
		return SLICE_LITERAL(CHANGES_NO_REGION "\r\n");
	if (region_pool_find(server->region, name, &reader->slot))
		(void)region_pool_settings(server->region, reader->slot, &reader->pool);
	if (!slice_is(name, reader->pool.name))
		return SLICE_LITERAL(CHANGES_NOT_SHARED "\r\n");
	if (!may_follow(c, &reader->pool)) {
		authorize_note_refusal(c, "changes", SLICE_LITERAL(""));
		return REPLY_NOT_PERMITTED;
	}
	if (has_inner_pool(server->region, &reader->pool))
		return SLICE_LITERAL(CHANGES_NESTED "\r\n");
	if (server->cluster != NULL && !has_leases(server->cluster))
		return SLICE_LITERAL(CHANGES_NO_LEASES "\r\n");
	reader->is_old =
	    cmd->admin.count < 2 || !slice_is(cmd->admin.words[1], CHANGES_HIGH_DATABASES);
	if (is_too_old(reader, server->store))
		return SLICE_LITERAL(CHANGES_TOO_OLD "\r\n");
	return SLICE_LITERAL("");
}

void
stream_command(struct conn *c, const struct command *cmd)
{
	struct region_reader *reader = calloc(1, sizeof(*reader));
	const struct slice refusal = reader != NULL ? admit(c, cmd, reader) : REPLY_NO_MEMORY_OTHER;

	if (reader == NULL || refusal.len > 0) {
		append(c, refusal);
		free(reader);
		return;
	}
	append(c, SLICE_LITERAL(CHANGES_ACCEPTED "\r\n"));
	reader->conn = c;
	(void)add_relaxed(&c->worker->server->old_dependents, reader->is_old);
	LIST_INSERT_HEAD(&stream_worker_of(c->worker)->readers, reader, entry);
	c->reader = reader;
	conn_set_state(c, CONN_CHANGES);
	if (!greet(reader))
		conn_close(c, CONN_ERROR);
}
