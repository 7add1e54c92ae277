/* server/membership/status/stats.c: see stats.h.
 *
 * Nodes tell each other figures as lines "<name> <value>\n". `stats cluster` asks every other node for them, and tells
 * them when the last answer has come or failed.
 */
#include "server/membership/status/stats.h"
#include "cluster/identity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/losses.h"
#include "cluster/compat_state.h"
#include "cluster/health/facts.h"
#include "cluster/health/stop_request.h"
#include "cluster/topology.h"
#include "server/core/actions.h"
#include "server/core/client_share.h"
#include "server/core/clock.h"
#include "server/core/counters.h"
#include "server/core/latency.h"
#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/flash/flash.h"
#include "server/forward/call_round.h"
#include "server/link/link.h"
#include "server/link/sidecar.h"
#include "server/membership/changes/halt.h"
#include "server/membership/changes/promotion.h"
#include "server/membership/changes/regroup.h"
#include "server/membership/changes/stop_intent.h"
#include "server/membership/epochs/blocker.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/membership.h"
#include "server/membership/peers/locator.h"
#include "server/membership/repair/failback.h"
#include "server/membership/repair/room.h"
#include "server/membership/status/actions.h"
#include "server/membership/status/advance.h"
#include "server/membership/status/coverage.h"
#include "server/membership/status/gather.h"
#include "server/membership/status/own_facts.h"
#include "server/membership/status/strict.h"
#include "server/membership/upgrade/compat.h"
#include "server/membership/upgrade/downgrade.h"
#include "server/replicate/attach.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "server/stats/checkup.h"
#include "server/stats/clients.h"
#include "server/stats/setting_changes.h"
#include "server/stats/stats.h"
#include "server/tls/tls.h"
#include "server/users/users.h"

/* Room for the lines of one node. */
#define FIGURES_MAX 3456u

/* ---------------------------------------------------------------- this node's figures */

/* ALL - SOME. The two are counted one after the other, so SOME can be more for a moment. */
static uint64_t
less(uint64_t all, uint64_t some)
{
	return all > some ? all - some : 0;
}

static uint64_t
certificate_expiry(const struct server *server)
{
	struct tls_figures tls = {0};

	if (server->tls != NULL)
		tls_figures(server->tls, &tls);
	return tls.ends;
}

/* Writes the lines about JOURNAL, which may be NULL, to TEXT with SIZE bytes; returns their length. */
static size_t
write_journal_figures(struct journal *journal, char *text, size_t size)
{
	struct journal_stats s;
	size_t len;

	if (journal == NULL)
		return 0;
	journal_stats(journal, &s);
	len = (size_t)snprintf(text, size,
	    "journal_state %s\njournal_behind_seconds %llu\njournal_bytes %llu\n",
	    journal_state_name(s.state), (unsigned long long)s.behind_seconds,
	    (unsigned long long)s.bytes);
	if (s.retain_seconds > 0 || s.retained_bytes > 0)
		len += (size_t)snprintf(text + len, size - len,
		    "journal_retain_seconds %llu\njournal_retained_seconds %llu\n"
		    "journal_retained_bytes %llu\njournal_early_deletions %llu\n",
		    (unsigned long long)s.retain_seconds, (unsigned long long)s.retained_seconds,
		    (unsigned long long)s.retained_bytes, (unsigned long long)s.early_deletions);
	return len;
}

/* Appends figures as lines to a text of FIGURES_MAX bytes, as far as they fit. */
struct line_sink {
	struct stats_sink sink;
	char *text;
	size_t len;
};

static void
append_line(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label UNUSED, struct slice value)
{
	struct line_sink *lines = (struct line_sink *)sink;
	const size_t room = FIGURES_MAX - lines->len;
	const size_t len = (size_t)snprintf(
	    lines->text + lines->len, room, "%s %.*s\n", figure->name, (int)value.len, value.ptr);

	if (len < room)
		lines->len += len;
}

/* The same for the users, if there are any. */
static size_t
write_users(const struct server *server, char *text, size_t size)
{
	struct logins_status s;

	if (server->logins == NULL || !settings_have_users(server->settings))
		return 0;
	s = logins_status(server->logins);
	return (size_t)snprintf(text, size,
	    "users_mode %s\nusers_version %llu\nusers_digest %08x\nusers_current %d\n"
	    "users_sidecars_behind %u\n",
	    s.version > 0 ? "cluster" : "file", (unsigned long long)s.version, s.digest,
	    s.is_current, s.sidecars_behind);
}

/* FLASH may be NULL. node_figures describes these statistics. */
static void
tell_flash(const struct flash *flash, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	struct flash_stats s;

	if (flash == NULL)
		return;
	flash_stats(flash, &s);
	STAT_TEXT(flash_state, TEXT, "", slice_of_string(flash_state_name(s.state)), "");
	STAT(flash_size_bytes, GAUGE, "bytes", s.size, "");
	STAT(flash_live_bytes, GAUGE, "bytes", s.store.bytes, "");
	STAT(flash_items, GAUGE, "items", s.store.items, "");
	STAT(flash_hits, COUNTER, "items", s.n.hits, "");
}

static uint64_t
last_action(const struct server *server)
{
	setting_changes_note(server, SLICE_LITERAL(""));
	return actions_serial();
}

static uint64_t
count_keys(const struct store *st)
{
	uint64_t keys = 0;

	for (unsigned db = 0; db < store_databases_end(st); db++)
		keys += store_keyspace(st, db).keys;
	return keys;
}

/* Writes the lines of W's node; returns their length. */
static size_t
write_figures(struct worker *w, char text[FIGURES_MAX])
{
	const struct server *server = w->server;
	struct replicate_stats lag = own_facts_worst_lag(w->cluster);
	struct votes_figures votes = votes_figures(server->cluster);
	const struct health_report health = health_read(w->server);
	const struct client_count clients = client_share_total(counters_client_share(server));
	const struct client_count recent = client_share_recent(counters_client_share(server));
	struct line_sink lines = {{.number = stats_number_as_text, .text = append_line}, text, 0};
	struct store_stats store;
	struct counters sum;
	size_t len = 0;

	ASSERT(worker_is_own(w));
	store_stats(server->store, &store);
	counters_sum(server, &sum);
#define NODE_STAT(name, kind, unit, value, help)                                                   \
	len += (size_t)snprintf(                                                                   \
	    text + len, FIGURES_MAX - len, #name " %llu\n", (unsigned long long)(value));
#include "server/membership/tbl/node_stats.h"
#undef NODE_STAT
	len += room_write_figures(
	    server->cluster, w->cluster->topology, text + len, FIGURES_MAX - len);
	len += strict_write_figures(w, text + len, FIGURES_MAX - len);
	len += blocker_write_figures(server->cluster, text + len, FIGURES_MAX - len);
	len += write_journal_figures(server->journal, text + len, FIGURES_MAX - len);
	len += write_users(server, text + len, FIGURES_MAX - len);
	len += cluster_users_write_late_sidecars(server->users, text + len, FIGURES_MAX - len);
	len += (size_t)snprintf(text + len, FIGURES_MAX - len,
	    "health %s\nhealth_reason %s\nrelease " PACKAGE_VERSION "\n", health_name(health.state),
	    health.state == HEALTH_OK ? "none" : health.reason);
	ASSERT(len < FIGURES_MAX);
	lines.len = len;
	stop_intent_tell(server->cluster, &lines.sink);
	failback_tell(server->cluster, &lines.sink);
	checkup_tell(w, &lines.sink);
	tell_flash(server->flash, &lines.sink);
	advance_tell(server->cluster, &lines.sink);
	return lines.len;
}

/* ---------------------------------------------------------------- jobs */

static void
tell_job(struct stats_sink *sink, struct job_board *board)
{
	const struct stats_label *label = NULL;
	enum map_job_state state;
	char *goal;
	uint64_t id = job_board_read(board, &state, &goal);

	STAT(job, GAUGE, "number", id, "ID of the latest membership change; 0 if there was none");
	STAT_TEXT(job_state, TEXT, "", slice_of_string(job_state_name(state)),
	    "state of that change: runs, done or cancelled");
	STAT_TEXT(job_goal, TEXT, "", slice_of_string(goal != NULL ? goal : ""),
	    "target topology of the running change");
	free(goal);
}

/* ---------------------------------------------------------------- asked by another node, or by an operator */

/* Takes figures as lines "<name> <value>\n" and sends them as replies to the request ID. */
struct reply_sink {
	struct stats_sink sink;
	struct link *link;
	uint64_t id;
	size_t len;
	char text[MAP_GOAL_MAX + 1024];
};

static void
send_lines(struct reply_sink *r, uint8_t flags)
{
	(void)link_write(r->link, FRAME_REPLY, flags, r->id, slice_of(r->text, r->len));
	r->len = 0;
}

static void
send_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	struct reply_sink *r = (struct reply_sink *)sink;
	size_t room = (label != NULL ? label->value.len : 0) + strlen(figure->name) + value.len + 4;

	if (room > sizeof(r->text))
		return;
	if (room > sizeof(r->text) - r->len)
		send_lines(r, 0);
	r->len += (size_t)snprintf(r->text + r->len, sizeof(r->text) - r->len, "%.*s%s%s %.*s\n",
	    label != NULL ? (int)label->value.len : 0, label != NULL ? label->value.ptr : "",
	    label != NULL && label->name[0] != '\0' ? ":" : "", figure->name, (int)value.len,
	    value.ptr);
}

static void tell_voters(struct stats_sink *sink, const struct cluster_worker *cw);

/* Without a body the frame asks for the figures that `stats cluster` has of each node; that is what other nodes ask
 * for. An operator may ask for "replication", "compat", "job" (which includes the voters), "latency",
 * "hotkeys", "holders", "misses", "slow", "pools", "losses", "commands", "memory" (gather.h),
 * "clients", "regions", "warm", "settings" or "config", which nodes that do not know them take for
 * the same question. */
bool
membership_on_stats(struct link *l, const struct frame *frame)
{
	struct reply_sink r = {.sink = {.number = stats_number_as_text, .text = send_text},
	    .link = l,
	    .id = frame->id};
	struct slice arguments = frame->body;

	if (slice_take_prefix(&arguments, OWN_FACTS_USERS))
		return own_facts_on_users(l, arguments);
	if (slice_take_prefix(&arguments, ADVANCE_NOTICE))
		return advance_on_notice(l, arguments);
	if (slice_take_prefix(&arguments, "memory ")) {
		gather_answer_memory(link_worker(l), arguments, &r.sink);
	} else if (slice_is(frame->body, "replication")) {
		replicate_tell_figures(link_worker(l), &r.sink);
	} else if (slice_take_prefix(&arguments, ADDRESS_BOOK_QUESTION)) {
		locator_answer(l, arguments, &r.sink);
	} else if (slice_is(frame->body, "compat")) {
		downgrade_tell(link_worker(l)->cluster->cluster, &r.sink);
	} else if (slice_take_prefix(&arguments, "actions")) {
		membership_tell_actions(link_worker(l), slice_is(arguments, " prefixes"), &r.sink);
	} else if (slice_is(frame->body, stats_clients.name)) {
		(void)stats_group_tell(link_worker(l), &stats_clients, &r.sink);
	} else if (slice_is(frame->body, "halt")) {
		halt_tell(link_worker(l), &r.sink);
	} else if (slice_has_prefix(frame->body, STOP_REQUEST)) {
		if (!stop_intent_on_request(l, frame->body, &r.sink))
			return false;
	} else if (slice_is(frame->body, "promote")) {
		promotion_tell(link_worker(l), &r.sink);
	} else if (slice_is(frame->body, "regroup")) {
		regroup_tell_progress(link_worker(l), &r.sink);
	} else if (slice_is(frame->body, "job")) {
		tell_job(&r.sink, &link_worker(l)->cluster->cluster->job);
		tell_voters(&r.sink, link_worker(l)->cluster);
	} else if (slice_is(frame->body, "latency") || slice_is(frame->body, "hotkeys") ||
	    slice_is(frame->body, "misses") || slice_is(frame->body, "slow") ||
	    slice_is(frame->body, "holders") || slice_is(frame->body, "settings") ||
	    slice_is(frame->body, "config") || slice_is(frame->body, "pools") ||
	    slice_is(frame->body, "commands") || slice_is(frame->body, "losses") ||
	    slice_is(frame->body, "regions") ||
	    (slice_is(frame->body, "warm") && link_worker(l)->server->warm != NULL)) {
		(void)stats_group_tell(
		    link_worker(l), stats_group_find(link_worker(l), frame->body), &r.sink);
	} else {
		r.len = write_figures(link_worker(l), r.text);
		r.len += failback_write_advice(l, r.text + r.len, FIGURES_MAX - r.len);
	}
	send_lines(&r, FRAME_LAST);
	return true;
}

/* ---------------------------------------------------------------- telling their figures */

static const struct stats_figure node_figures[] = {
#define NODE_STAT(name, kind, unit, value, help) {#name, STATS_##kind, unit, help, false},
#include "server/membership/tbl/node_stats.h"
#undef NODE_STAT
#define USERS_STAT(form, name, kind, unit, value, help) {#name, STATS_##kind, unit, help, false},
#include "server/stats/tbl/stats_users.h"
#undef USERS_STAT
    {"journal_state", STATS_TEXT, "", "state of the journal: ok, behind, full or failed", false},
    {"journal_behind_seconds", STATS_GAUGE, "seconds",
	"age of the oldest write that the journal has not synced", false},
    {"journal_bytes", STATS_GAUGE, "bytes", "size of the log in --data-dir", false},
    {"journal_retain_seconds", STATS_GAUGE, "seconds", "value of --journal-retain", false},
    {"journal_retained_seconds", STATS_GAUGE, "seconds",
	"how far back the journal's history reaches", false},
    {"journal_retained_bytes", STATS_GAUGE, "bytes", "size of the journal's history", false},
    {"journal_early_deletions", STATS_COUNTER, "files",
	"files of the journal's history that were deleted early", false},
    {"flash_state", STATS_TEXT, "", "state of the flash file: ok, behind or failed", false},
    {"flash_size_bytes", STATS_GAUGE, "bytes", "size of the flash file", false},
    {"flash_live_bytes", STATS_GAUGE, "bytes", "size of the values that are on flash", false},
    {"flash_items", STATS_GAUGE, "items", "items whose values are on flash", false},
    {"flash_hits", STATS_COUNTER, "items", "values loaded from flash for commands", false},
    {"evicting_pools", STATS_GAUGE, "number", "pools that evict despite --durable", false},
    {"unjournaled_pools", STATS_GAUGE, "number", "pools with journal=no despite --durable", false},
    {"users_sidecars_behind_at", STATS_TEXT, "",
	"addresses of the first few sidecars that lack the current users", false},
    {"writable_bytes", STATS_GAUGE, "bytes",
	"item memory that is left before the node evicts or refuses writes", false},
    {"memory_fits_bytes", STATS_GAUGE, "bytes",
	"largest memory limit that fits the machine or container", false},
    {"refusing_pools", STATS_GAUGE, "number", "pools that can refuse writes when they are full",
	false},
    {"writable_flash_bytes", STATS_GAUGE, "bytes",
	"size of the values that can still move to flash", false},
    {"stored_flash_bytes", STATS_GAUGE, "bytes", "size of the values that are on flash", false},
    {"problems", STATS_TEXT, "", "causes of the node's problems, separated by commas, or none",
	false},
    {"persistence", STATS_TEXT, "", "what keeps the items across a restart", false},
    {"pools_without_journal", STATS_GAUGE, "number", "pools with journal=no", false},
    {"full_pools", STATS_TEXT, "", "pools that refuse writes at their maximum", false},
    {"pause", STATS_TEXT, "", "what pauses the clients", false},
    {"cannot_store", STATS_TEXT, "", "why the node lacks room for some of its items", false},
    {"awaits_room", STATS_GAUGE, "number",
	"1 if a join, failback or job waits for that room, otherwise 0", false},
    {"change_blocked", STATS_TEXT, "",
	"the transaction for which a topology change waits, or was just given up", false},
    {"failback_wait_seconds", STATS_GAUGE, "seconds",
	"time until the node fails back, while --failback-delay makes it wait", false},
    {"reconnect_wait_ms", STATS_GAUGE, "milliseconds",
	"time that clients may still need to reconnect to the node that was asked", false},
    {"awaits_replicas", STATS_GAUGE, "number",
	"1 if writes lack replicas; told only to a node that has no keys", false},
    {"stop_state", STATS_TEXT, "", "progress of ringctl prepare-stop", false},
    {"stop_in_turn", STATS_GAUGE, "number", "1 if the other nodes are to go on", false},
    {"stop_blocked", STATS_TEXT, "", "why the node cannot stop yet", false},
    {"held_back", STATS_GAUGE, "number", "1 until the node has passed strict readiness", false},
    {"options_fit", STATS_GAUGE, "number", "1 if its options fit the cluster's topology", false},
    {"unevictable_bytes", STATS_GAUGE, "bytes", "memory of items that may not be evicted", false},
    {"databases", STATS_GAUGE, "number", "value of --databases", false},
    {"used_databases", STATS_GAUGE, "number", "highest database with a key, plus 1", false},
    {"machine_memory", STATS_GAUGE, "bytes", "memory of the node's container or machine", false},
    {"resync_progress", STATS_COUNTER, "number", "grows while a resync advances", false},
    {"resync_steps_done", STATS_GAUGE, "number", "finished steps of the current pass", false},
    {"resync_steps_total", STATS_GAUGE, "number",
	"steps of a resync's current pass over the items; 0 if there is none", false},
    {"resync_seconds_left", STATS_GAUGE, "seconds",
	"time that the current pass still needs; 0 if it is unknown", false},
    {"resync_item_rate", STATS_GAUGE, "items", "items gained per second during a resync", false},
    {"health", STATS_TEXT, "", "ok, or the name of the node's fault", false},
    {"health_reason", STATS_TEXT, "", "description of the fault, or none", false},
    {"release", STATS_TEXT, "", "Ringcache release", false},
};

/* Tells one line of a node. A node of another version may have figures that this one does not know: these are told
 * as texts. */
static void
tell_line(
    struct stats_sink *sink, const struct stats_label *node, struct slice name, struct slice value)
{
	char text[64];
	const struct stats_figure unknown = {
	    text, STATS_TEXT, "", "statistic reported by a different version", false};
	uint64_t number;

	for (size_t i = 0; i < sizeof(node_figures) / sizeof(node_figures[0]); i++) {
		if (slice_is(name, node_figures[i].name) && node_figures[i].kind == STATS_TEXT) {
			stats_text(sink, &node_figures[i], node, value);
			return;
		}
		if (slice_is(name, node_figures[i].name) && number_parse_u64(value, &number)) {
			stats_number(sink, &node_figures[i], node, number);
			return;
		}
	}
	(void)snprintf(text, sizeof(text), "%.*s", (int)name.len, name.ptr);
	stats_text(sink, &unknown, node, value);
}

bool
membership_next_stat(struct slice *text, struct slice *name, struct slice *value)
{
	const char *end = text->len > 0 ? memchr(text->ptr, '\n', text->len) : NULL;
	const char *space = end != NULL ? memchr(text->ptr, ' ', (size_t)(end - text->ptr)) : NULL;

	if (space == NULL)
		return false;
	*name = slice_of(text->ptr, (size_t)(space - text->ptr));
	*value = slice_of(space + 1, (size_t)(end - space - 1));
	slice_advance(text, (size_t)(end + 1 - text->ptr));
	return true;
}

/* Tells all lines, up to one that is none. */
static void
tell_lines(struct stats_sink *sink, const struct stats_label *node, struct slice text)
{
	struct slice name, value;

	while (membership_next_stat(&text, &name, &value))
		tell_line(sink, node, name, value);
}

static void
tell_node(struct stats_sink *sink, const struct cluster_worker *cw, const struct node_answer *a,
    unsigned index)
{
	const struct stats_label node = {"node", topology_node_name(cw->topology, index)};
	const struct stats_label *label = &node;
	const bool has_answered = a->error == OUTCOME_OK || a->error == OUTCOME_PEER_MEMORY;
	const char *state = has_answered ? "linked" : "unreachable";
	char id[17];

	(void)snprintf(
	    id, sizeof(id), "%016llx", (unsigned long long)topology_node(cw->topology, index)->id);
	STAT_TEXT(id, TEXT, "", slice_of_string(id), "the node's ID in the cluster");
	STAT_TEXT(state, TEXT, "", slice_of_string(index == cw->self ? "self" : state),
	    "self or linked if the node is up; unreachable if it is down, in which case it has no other statistics but those of a load");
	if (a->error == OUTCOME_OK)
		tell_lines(sink, label, buffer_bytes(&a->body));
	else
		advance_tell_load(cw->cluster, topology_node(cw->topology, index)->id, label, sink);
}

/* Tells the list as tools of version 0.1.0 can read it, and as it is where they cannot. */
static void
tell_list(struct stats_sink *sink, const struct topology *t)
{
	const struct stats_label *label = NULL;
	struct slice list = topology_encode(t), full = {NULL, 0};
	char *text = topology_is_plain(t) ? NULL : malloc(TOPOLOGY_TEXT_MAX);

	if (text != NULL) {
		full = list;
		list = slice_of(text, topology_write_plain(t, topology_epoch(t), text));
	}
	STAT_TEXT(topology, TEXT, "", list, "the topology, without zones and re-replication marks");
	STAT_TEXT(full_topology, TEXT, "", full,
	    "the full topology, if it has zones or re-replication marks");
	free(text);
}

/* Returns the zone whose failure would end the quorum; empty if there is none, or only one zone. */
static struct slice
majority_zone(const struct topology *t, const struct map_set *voters, uint64_t count)
{
	unsigned seats[TOPOLOGY_NODES_MAX] = {0};

	for (unsigned i = 0; i < topology_count(t) && topology_zones(t) > 1; i++) {
		const struct topology_node *node = topology_node(t, i);

		if (map_set_has(voters, i) && ++seats[node->zone_index] > count / 2)
			return node->zone.len > 0 ? node->zone : SLICE_LITERAL("(none)");
	}
	return SLICE_LITERAL("");
}

static void
tell_voters(struct stats_sink *sink, const struct cluster_worker *cw)
{
	const struct topology *t = cw->topology;
	const struct map_set voters = votes_voters(cw->cluster, t);
	const struct stats_label *label = NULL;
	char names[MAP_VOTERS_MAX * (TOPOLOGY_NAME_MAX + sizeof(",[]:65535"))];
	size_t len = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);

		if (map_set_has(&voters, i))
			len += (size_t)snprintf(names + len, sizeof(names) - len, "%s%.*s",
			    len > 0 ? "," : "", (int)name.len, name.ptr);
	}
	STAT_TEXT(
	    voter_names, TEXT, "", slice_of(names, len), "nodes that vote, separated by commas");
	STAT_TEXT(voter_majority_zone, TEXT, "",
	    majority_zone(t, &voters, votes_figures(cw->cluster).voters),
	    "zone that holds a majority of the voters, if any: its failure stops all writes");
}

static void
tell_identity(struct stats_sink *sink, const struct cluster *cl)
{
	const uint64_t identity = load_relaxed(&cl->identity);
	const struct stats_label *label = NULL;
	char text[IDENTITY_TEXT] = "none";

	if (identity != 0)
		(void)snprintf(text, sizeof(text), IDENTITY_FORMAT, identity);
	STAT_TEXT(cluster_identity, TEXT, "", slice_of_string(text),
	    "random number from the cluster's first start, or none");
}

static void
tell_cluster(struct stats_sink *sink, const struct cluster_worker *cw)
{
	const struct topology *t = cw->topology;
	const struct topology_options *o = topology_options(t);
	const struct stats_label *label = NULL;
	struct slice self = {NULL, 0};

	if (cw->self != CLUSTER_NOT_LISTED)
		self = topology_node_name(t, cw->self);
	STAT_TEXT(cluster_id, TEXT, "", o->cluster, "cluster name");
	tell_identity(sink, cw->cluster);
	STAT(epoch, GAUGE, "number", o->epoch, "topology epoch");
	STAT_TEXT(
	    ring, TEXT, "", slice_of_string(ring_kind_name(o->kind)), "consistent hashing scheme");
	STAT(replicas, GAUGE, "copies", o->replicas,
	    "replicas per item, in addition to the primary");
	STAT(nodes, GAUGE, "nodes", topology_count(t), "nodes in the topology");
	STAT_TEXT(self, TEXT, "", self, "this node's name, if it is in the topology");
	tell_list(sink, t);
	tell_job(sink, &cw->cluster->job);
	tell_voters(sink, cw);
	coverage_tell(sink, cw);
	STAT_TEXT(upgrade_phase, TEXT, "",
	    slice_of_string(compat_phase_name(compat_phase(compat_state(cw->cluster)))),
	    "unmarked; marked once nodes of 0.2.0 are rejected; dropping or closed after ringctl downgrade");
	regroup_tell_setting(t, sink);
}

void
membership_tell_node(struct conn *c, struct stats_sink *sink)
{
	const struct cluster_worker *cw = c->worker->cluster;
	struct stats_label node = {"node", {NULL, 0}};
	char text[FIGURES_MAX];

	tell_cluster(sink, cw);
	if (cw->self == CLUSTER_NOT_LISTED)
		return;
	node.value = topology_node_name(cw->topology, cw->self);
	tell_lines(sink, &node, slice_of(text, write_figures(c->worker, text)));
}

/* A sidecar is not among the nodes, so its own lines have no label. */
static void
tell_sidecar(struct worker *w, struct stats_sink *sink)
{
	const struct health_report health = health_read(w->server);

	tell_line(sink, NULL, SLICE_LITERAL("health"), slice_of_string(health_name(health.state)));
	if (health.state != HEALTH_OK)
		tell_line(
		    sink, NULL, SLICE_LITERAL("health_reason"), slice_of_string(health.reason));
	checkup_tell(w, sink);
}

/* The figures of all nodes. */
struct nodes_cursor {
	struct stats_cursor base;
	struct call_round calls;
};

static enum report_result
nodes_more(struct stats_cursor *base, struct stats_sink *sink)
{
	const struct call_round *calls = &((struct nodes_cursor *)base)->calls;
	const struct cluster_worker *cw = calls->worker->cluster;

	if (calls->open > 0)
		return REPORT_PAUSE;
	tell_cluster(sink, cw);
	locator_tell(calls->conn, sink);
	if (calls->worker->server->settings->sidecar)
		tell_sidecar(calls->worker, sink);
	/* The list of nodes may have changed meanwhile. */
	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		const struct node_answer *a =
		    call_round_find(calls, topology_node(cw->topology, i)->id);

		if (a != NULL)
			tell_node(sink, cw, a, i);
	}
	return REPORT_DONE;
}

static void
nodes_free(struct stats_cursor *base)
{
	call_round_fini(&((struct nodes_cursor *)base)->calls);
	free(base);
}

bool
membership_ask_nodes(struct call_round *calls, struct worker *w)
{
	char text[FIGURES_MAX];

	calls->answer_limit = FIGURES_MAX + 1;
	if (!call_round_init(calls, w))
		return false;
	for (unsigned i = 0; i < calls->count; i++) {
		struct node_answer *a = &calls->answers[i];
		struct link *l = link_to(w, i);

		if (i == w->cluster->self) {
			buffer_append(&a->body, slice_of(text, write_figures(w, text)));
			a->error = a->body.failed ? OUTCOME_PEER_MEMORY : OUTCOME_OK;
		} else if (l != NULL) {
			if (calls->conn != NULL)
				link_act_for(l, calls->conn);
			(void)call_round_ask(a, l, FRAME_STATS, 0, SLICE_LITERAL(""));
		}
	}
	return true;
}

struct facts *
membership_facts(const struct call_round *calls, const struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	struct facts *f = facts_new(t, 0);

	for (unsigned i = 0; f != NULL && i < f->count; i++) {
		const struct node_answer *a = call_round_find(calls, topology_node(t, i)->id);
		struct slice text, name, value;

		if (a == NULL || a->error != OUTCOME_OK) {
			facts_set_down(f, i);
			continue;
		}
		for (text = buffer_bytes(&a->body); membership_next_stat(&text, &name, &value);)
			facts_take_at(f, i, name, value);
	}
	return f;
}

struct stats_cursor *
membership_stats(struct conn *c)
{
	struct nodes_cursor *cursor = malloc(sizeof(*cursor));

	if (cursor == NULL)
		return NULL;
	*cursor = (struct nodes_cursor){.base = {nodes_more, nodes_free}, .calls = {.conn = c}};
	if (membership_ask_nodes(&cursor->calls, c->worker))
		return &cursor->base;
	free(cursor);
	return NULL;
}
