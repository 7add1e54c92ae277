/* server/membership/status/events.c: see events.h. */
#include "server/membership/status/events.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/key_name.h"
#include "base/log.h"
#include "cluster/pins.h"
#include "server/keeper/keeper.h"
#include "server/membership/impl.h"

/* A request that has had no effect for this long is not the cause of a later change. A failback
 * waits for the node's resync, for which ringctl allows as long. */
#define OFFER_MS 600000u
#define JOB_MS   10000u

/* A node that skips epochs this soon after its start is only learning the cluster's past. */
#define STARTING_MS 10000u

#define DETAILS_MAX (EVENT_CLIENT_MAX + 100)

/* ---------------------------------------------------------------- describing a change */

/* Appends one clause. Text that does not fit is cut. */
static void __attribute__((format(printf, 2, 3)))
add_clause(char text[EVENT_CHANGE_MAX], const char *format, ...)
{
	size_t len = strlen(text);
	va_list arguments;

	if (len > 0 && len + 2 < EVENT_CHANGE_MAX) {
		memcpy(text + len, "; ", 3);
		len += 2;
	}
	va_start(arguments, format);
	(void)vsnprintf(text + len, EVENT_CHANGE_MAX - len, format, arguments);
	va_end(arguments);
}

static void
describe_node(char text[EVENT_CHANGE_MAX], struct slice name, const struct topology_node *was,
    const struct topology_node *is)
{
	const int len = (int)name.len;

	if (!slice_equal(was->host, is->host) || was->port != is->port ||
	    was->peer_port != is->peer_port)
		add_clause(text, "move node %.*s to %.*s:%u/%u", len, name.ptr, (int)is->host.len,
		    is->host.ptr, is->port, is->peer_port);
	if (was->weight != is->weight)
		add_clause(text, "change the weight of node %.*s from %u to %u", len, name.ptr,
		    was->weight, is->weight);
	if (!slice_equal(was->zone, is->zone))
		add_clause(text, "move node %.*s to zone '%.*s'", len, name.ptr, (int)is->zone.len,
		    is->zone.len > 0 ? is->zone.ptr : "");
	if (was->witness != is->witness)
		add_clause(text, "make node %.*s a %s", len, name.ptr,
		    is->witness ? "witness" : "data node");
}

/* Writes how the membership of TO differs from that of FROM. False if it does not. */
static bool
describe_change(char text[EVENT_CHANGE_MAX], const struct topology *from, const struct topology *to)
{
	const struct topology_options *was = topology_options(from), *is = topology_options(to);
	unsigned other;

	text[0] = '\0';
	for (unsigned i = 0; i < topology_count(to); i++) {
		const struct slice name = topology_node_name(to, i);

		if (topology_find_id(from, topology_node(to, i)->id, &other))
			describe_node(text, name, topology_node(from, other), topology_node(to, i));
		else
			add_clause(text, "add node %.*s", (int)name.len, name.ptr);
	}
	for (unsigned i = 0; i < topology_count(from); i++) {
		const struct slice name = topology_node_name(from, i);
		const uint64_t id = topology_node(from, i)->id;

		if (!topology_find_id(to, id, &other))
			add_clause(text, "remove node %.*s%s", (int)name.len, name.ptr,
			    topology_pins_of(from, id) > 0 ? ", which ends the moves to it" : "");
	}
	if (topology_count(from) == topology_count(to) && !slice_equal(was->pins, is->pins))
		add_clause(text, "change the moved keys or slots (%u moves)", pins_count(is->pins));
	if (topology_is_switch(from, to))
		add_clause(text, "shard the keys on the ring %s", ring_kind_name(is->kind));
	if (was->replicas != is->replicas)
		add_clause(text, "change replicas from %u to %u", was->replicas, is->replicas);
	if (was->points != is->points)
		add_clause(text, "change ring points from %u to %u", was->points, is->points);
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++) {
		if ((was->grouped ^ is->grouped) >> db & 1)
			add_clause(text, "%s database %u",
			    is->grouped >> db & 1 ? "group" : "ungroup", db);
		if ((was->paused ^ is->paused) >> db & 1)
			add_clause(
			    text, "%s database %u", is->paused >> db & 1 ? "pause" : "resume", db);
	}
	return text[0] != '\0';
}

static bool
have_same_members(const struct topology *a, const struct topology *b)
{
	char text[EVENT_CHANGE_MAX];

	return !describe_change(text, a, b);
}

/* Writes "epoch 7, WHO, took 31 ms". */
static const char *
details(char text[DETAILS_MAX], const struct topology *t, const char *who, uint64_t took)
{
	(void)snprintf(text, DETAILS_MAX, "epoch %llu, %s, took %llu ms",
	    (unsigned long long)topology_epoch(t), who, (unsigned long long)took);
	return text;
}

static const char *
request_details(char text[DETAILS_MAX], const struct topology *t, const struct event_origin *origin)
{
	char who[EVENT_CLIENT_MAX + 16] = "requested at another node";

	if (origin->client[0] != '\0')
		(void)snprintf(who, sizeof(who), "requested by %s", origin->client);
	return details(text, t, who, monotonic_ms() - origin->at);
}

/* ---------------------------------------------------------------- requests */

static void
forget_offer(struct events *e)
{
	topology_free(&e->offered);
	topology_free(&e->offered_over);
}

void
events_fini(struct events *e)
{
	forget_offer(e);
	topology_free(&e->job.from);
}

void
events_on_request(struct membership_thread *t, const char *client, struct slice bytes)
{
	const struct topology *current = t->cluster->topology;
	struct event_origin origin = {.at = monotonic_ms()};
	struct events *e = &t->events;
	struct topology *offered;

	(void)snprintf(origin.client, sizeof(origin.client), "%s", client);
	if (bytes.len == 0) {
		e->job_request = origin;
		return;
	}
	if (topology_decode(&offered, bytes) != TOPOLOGY_OK)
		return;
	if (topology_epoch(offered) < topology_epoch(current) ||
	    topology_digest(offered) == topology_digest(current)) {
		topology_free(&offered);
		return;
	}
	forget_offer(e);
	e->offer = origin;
	e->offered = offered;
	if (topology_renew(&e->offered_over, current, topology_epoch(current)) != TOPOLOGY_OK)
		forget_offer(e);
}

/* Whether the last offer asked for the eligibility that NODE has now. */
static bool
was_offered(const struct events *e, const struct topology_node *node)
{
	unsigned asked, was;

	return e->offered != NULL && topology_find_id(e->offered, node->id, &asked) &&
	    topology_node(e->offered, asked)->eligible == node->eligible &&
	    (!topology_find_id(e->offered_over, node->id, &was) ||
		topology_node(e->offered_over, was)->eligible != node->eligible);
}

/* Whether T has everything that the last offer asked for. */
static bool
fulfils_offer(const struct events *e, const struct topology *t)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(e->offered); i++) {
		const struct topology_node *node = topology_node(e->offered, i);

		if (was_offered(e, node) && topology_find_id(t, node->id, &index) &&
		    topology_node(t, index)->eligible != node->eligible)
			return false;
	}
	return have_same_members(e->offered, t) || have_same_members(e->offered, e->offered_over);
}

/* ---------------------------------------------------------------- failover and failback */

/* Replaces the time of NODE's failover by AT, where 0 means none. Returns the previous time. */
static uint64_t
swap_failover_time(struct events *e, uint64_t node, uint64_t at)
{
	uint64_t previous = 0;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (e->failed[i].node == node) {
			previous = e->failed[i].at;
			e->failed[i].node = 0;
		}
		if (e->failed[i].node == 0 && at != 0) {
			e->failed[i].node = node;
			e->failed[i].at = at;
			at = 0;
		}
	}
	return previous;
}

static const struct {
	enum log_level level;
	const char *reason, *who;
} causes[] = {
    [CAUSE_UNKNOWN] = {LOG_LEVEL_NOTICE, "other nodes serve its keys",
	"cause unknown to this node"},
    [CAUSE_DRAINED] = {LOG_LEVEL_NOTICE, "an operator drained it", "requested at another node"},
    [CAUSE_JOB] = {LOG_LEVEL_INFO, "a membership change moves its keys", "decided by the voters"},
    [CAUSE_SHUTDOWN] = {LOG_LEVEL_NOTICE, "it is shutting down", "requested by that node"},
    [CAUSE_EXITED] = {LOG_LEVEL_WARN, "its process exited or hung", "decided by the voters"},
    [CAUSE_SILENT] = {LOG_LEVEL_WARN, "it stopped responding", "decided by the voters"},
};

static void
log_failover(struct events *e, const struct topology *t, unsigned index, uint64_t begun)
{
	const struct slice name = topology_node_name(t, index);
	const struct keeper_message *m = e->decision;
	enum failover_cause cause = m != NULL ? m->causes[index] : CAUSE_UNKNOWN;
	char text[DETAILS_MAX];

	if ((m == NULL || cause == CAUSE_DRAINED) && was_offered(e, topology_node(t, index))) {
		cause = CAUSE_DRAINED;
		(void)request_details(text, t, &e->offer);
	} else {
		(void)details(text, t, causes[cause].who,
		    monotonic_ms() - begun + (m != NULL ? m->silent_ms[index] : 0));
	}
	if (cause != CAUSE_JOB)
		(void)swap_failover_time(e, topology_node(t, index)->id, monotonic_ms());
	log_write(causes[cause].level, "node %.*s has failed over: %s (%s)", (int)name.len,
	    name.ptr, causes[cause].reason, text);
}

static void
log_failback(struct events *e, const struct topology *t, unsigned index, uint64_t begun)
{
	const struct slice name = topology_node_name(t, index);
	const uint64_t failed = swap_failover_time(e, topology_node(t, index)->id, 0);
	char text[DETAILS_MAX];

	if (was_offered(e, topology_node(t, index)))
		(void)request_details(text, t, &e->offer);
	else
		(void)details(text, t, "decided by the cluster",
		    monotonic_ms() - (failed != 0 ? failed : begun));
	log_write(e->job.id != 0 && failed == 0 ? LOG_LEVEL_INFO : LOG_LEVEL_NOTICE,
	    "node %.*s is now the primary of its keys (%s)", (int)name.len, name.ptr, text);
}

static void
log_primaries(
    struct events *e, const struct topology *before, const struct topology *after, uint64_t begun)
{
	for (unsigned i = 0; i < topology_count(before); i++) {
		const struct topology_node *was = topology_node(before, i);
		unsigned index;

		if (!topology_find_id(after, was->id, &index))
			(void)swap_failover_time(e, was->id, 0);
		else if (was->eligible && !topology_node(after, index)->eligible)
			log_failover(e, after, index, begun);
		else if (!was->eligible && topology_node(after, index)->eligible)
			log_failback(e, after, index, begun);
	}
}

/* ---------------------------------------------------------------- membership */

/* The steps of a job are logged only with -v, because the job has lines of its own. */
static void
log_members(
    struct events *e, const struct topology *before, const struct topology *after, uint64_t begun)
{
	const bool offered = e->offered != NULL && have_same_members(e->offered, after);
	const struct event_origin elsewhere = {.at = begun};
	char change[EVENT_CHANGE_MAX], text[DETAILS_MAX];

	if (describe_change(change, before, after))
		log_write(e->job.id != 0 && !offered ? LOG_LEVEL_INFO : LOG_LEVEL_NOTICE,
		    "membership change: %s (%s)", change,
		    request_details(text, after, offered ? &e->offer : &elsewhere));
}

void
events_on_topology(struct membership_thread *t, const struct topology *before,
    const struct topology *after, uint64_t begun)
{
	struct events *e = &t->events;
	const bool catches_up = !e->has_published && begun - t->known.begun < STARTING_MS &&
	    topology_epoch(after) > topology_epoch(before) + 1;

	e->has_published = true;
	if (e->offered != NULL && begun - e->offer.at > OFFER_MS)
		forget_offer(e);
	if (catches_up) {
		log_notice("adopted the cluster's topology (epoch %llu, %zu nodes)",
		    (unsigned long long)topology_epoch(after), topology_count(after));
	} else {
		log_members(e, before, after, begun);
		log_primaries(e, before, after, begun);
	}
	if (e->offered != NULL && fulfils_offer(e, after))
		forget_offer(e);
}

/* ---------------------------------------------------------------- jobs */

static struct event_origin
take_job_request(struct events *e)
{
	const struct event_origin request = e->job_request, elsewhere = {.at = monotonic_ms()};

	e->job_request.client[0] = '\0';
	return request.client[0] != '\0' && elsewhere.at - request.at <= JOB_MS ? request
										: elsewhere;
}

static void
log_job(const struct events *e, const struct topology *t, const char *state)
{
	char text[DETAILS_MAX];

	log_notice("membership change %s: %s (job %llu, %s)", state,
	    e->job.change[0] != '\0' ? e->job.change : "rebalance", (unsigned long long)e->job.id,
	    request_details(text, t, &e->job.origin));
}

static void
begin_job(struct events *e, const struct topology *current, uint64_t id, struct slice bytes)
{
	struct topology *goal;

	e->job.id = id;
	e->job.origin = take_job_request(e);
	e->job.change[0] = '\0';
	if (topology_decode(&goal, bytes) == TOPOLOGY_OK)
		(void)describe_change(e->job.change, current, goal);
	topology_free(&goal);
	(void)topology_renew(&e->job.from, current, topology_epoch(current));
	log_job(e, current, "started");
}

static void
end_job(struct events *e, const struct topology *current, bool cancelled)
{
	if (cancelled)
		e->job.origin = take_job_request(e);
	else if (e->job.from != NULL)
		(void)describe_change(e->job.change, e->job.from, current);
	log_job(e, current, cancelled ? "cancelled" : "done");
	topology_free(&e->job.from);
	e->job.id = 0;
}

void
events_on_job(struct membership_thread *t, uint64_t id, enum map_job_state state, struct slice goal)
{
	struct events *e = &t->events;

	if (e->job.id != 0)
		end_job(e, t->cluster->topology, id == e->job.id && state == MAP_JOB_CANCELLED);
	if (state == MAP_JOB_RUNS)
		begin_job(e, t->cluster->topology, id, goal);
}
