/* ringctl/commands/show.c: status and ring: what the cluster is, and who owns what. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/key_encode.h"
#include "cluster/slot.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/findings.h"
#include "ringctl/commands/flash.h"
#include "ringctl/commands/losses.h"
#include "ringctl/commands/problems.h"
#include "ringctl/commands/regions.h"
#include "ringctl/commands/retention.h"
#include "ringctl/commands/standalone.h"
#include "ringctl/commands/warming.h"

/* Whether the figure NAME is the id of a node: it may be above the numbers of JSON, and is text there. */
static bool
is_id(const char *name)
{
	return strcmp(name, "id") == 0 || strcmp(name, "failover_node") == 0;
}

/* The figure NAME of a node as a number where it is one, else as text; NULL where it is not there. */
static json_t *
figure(json_t *stats, struct slice node, const char *name)
{
	const char *text = node_figure(stats, node, name);
	long long number;
	char *end;

	if (text == NULL)
		return NULL;
	number = strtoll(text, &end, 10);
	if (*end == '\0' && end != text && !is_id(name))
		return json_integer(number);
	return json_of(slice_of_string(text));
}

/* ---------------------------------------------------------------- votes */

static long long
figure_or_0(json_t *stats, struct slice node, const char *name)
{
	return figure_number(node_figure(stats, node, name));
}

/* Which node the last failover was of, as the node INDEX has seen it: false where it has seen none. */
static bool
last_failover(const struct topology *t, json_t *stats, unsigned index, json_t **told)
{
	struct slice by = topology_node_name(t, index);
	uint64_t id = figure_unsigned(node_figure(stats, by, "failover_node"), 0);
	unsigned node;

	if (figure_or_0(stats, by, "failovers") == 0 || !topology_find_id(t, id, &node))
		return false;
	*told = json_pack("{s:o, s:s, s:I, s:I}", "node", json_of(topology_node_name(t, node)),
	    "reason",
	    figure_or_0(stats, by, "failover_ended") != 0 ? "its process ended" : "it was silent",
	    "us", (json_int_t)figure_or_0(stats, by, "failover_us"), "at",
	    (json_int_t)figure_or_0(stats, by, "failover_at"));
	return true;
}

/* Why operators alone change the list. */
static const char *
why_no_votes(const struct topology *t, json_t *stats)
{
	if (topology_count(t) < 3)
		return "the cluster has fewer than three nodes and no etcd coordinator (--authority)";
	if (topology_options(t)->replicas == 0)
		return "the cluster has no replicas";
	for (unsigned i = 0; i < topology_count(t); i++)
		if (is_old_node(stats, topology_node_name(t, i)))
			return "a node runs version 0.1.0";
	return "some nodes have not connected yet, or were started with --failover=off";
}

/* Adds the voters' names to VOTES, and the zone that holds most of them. Release 0.2.0 reports
 * neither. */
static void
add_voter_names(json_t *votes, json_t *stats)
{
	const char *names = text_in(stats, "voter_names");
	json_t *zone = json_object_get(stats, "voter_majority_zone"), *list;

	if (names == NULL)
		return;
	list = json_array();
	while (*names != '\0') {
		size_t len = strcspn(names, ",");

		(void)json_array_append_new(list, json_of(slice_of(names, len)));
		names += len + (names[len] == ',');
	}
	(void)json_object_set_new(votes, "names", list);
	if (json_string_length(zone) > 0)
		(void)json_object_set(votes, "majority_zone", zone);
}

/* A voter counts as heard until its lease ends, even if it is already shown as down. */
static long long
count_reachable(json_t *votes, json_t *stats)
{
	json_t *names = json_object_get(votes, "names");
	long long up = number_in(votes, "voters");

	for (size_t i = 0; i < json_array_size(names); i++)
		up -=
		    node_figure(stats, slice_of_string(json_string_value(json_array_get(names, i))),
			"epoch") == NULL;
	return up > 0 && up < number_in(votes, "heard") ? up : number_in(votes, "heard");
}

/* How the cluster decides who owns the keys of a node that is gone. */
static json_t *
votes_of(const struct topology *t, json_t *stats)
{
	const long long voters = highest_figure(t, stats, "voters");
	const long long heard = highest_figure(t, stats, "voters_heard");
	const bool authority = highest_figure(t, stats, "authority") > 0;
	long long latest = 0;
	json_t *last = NULL, *one, *votes;

	for (unsigned i = 0; i < topology_count(t); i++) {
		long long at = figure_or_0(stats, topology_node_name(t, i), "failover_at");

		if (at <= latest || !last_failover(t, stats, i, &one))
			continue;
		json_decref(last);
		last = one;
		latest = at;
	}
	votes = json_pack("{s:I, s:I, s:b}", "voters", (json_int_t)voters, "heard",
	    (json_int_t)heard, "authority", authority);
	add_voter_names(votes, stats);
	(void)json_object_set_new(votes, "reachable", json_integer(count_reachable(votes, stats)));
	if (voters == 0)
		(void)json_object_set_new(votes, "why_not", json_string(why_no_votes(t, stats)));
	if (last != NULL)
		(void)json_object_set_new(votes, "last_failover", last);
	return votes;
}

/* ---------------------------------------------------------------- status */

/* Returns the release of the node NAME, or NULL if the node is down. Only two releases do not report
 * theirs, and their statistics tell them apart. */
static json_t *
release_of(json_t *stats, struct slice name)
{
	json_t *release = figure(stats, name, "release");

	if (release == NULL && node_figure(stats, name, "epoch") != NULL)
		release = json_string(is_old_node(stats, name) ? "0.1.0" : "0.2.0");
	return release;
}

static double
memory_per_weight(const struct topology *t, json_t *nodes, unsigned i)
{
	return (double)number_in(json_array_get(nodes, i), "limit_maxbytes") /
	    topology_node(t, i)->weight;
}

static double
memory_fill(json_t *node)
{
	return (double)number_in(node, "bytes") / (double)number_in(node, "limit_maxbytes");
}

/* Whether node I is full and evicts, while a larger node has much more memory for its keys. */
static bool
is_too_small(const struct topology *t, json_t *nodes, unsigned i)
{
	const double much = 4.0 / 3;
	json_t *node = json_array_get(nodes, i);

	if (number_in(node, "evictions") == 0 || memory_fill(node) < 0.5)
		return false;
	for (unsigned j = 0; j < topology_count(t); j++) {
		json_t *other = json_array_get(nodes, j);

		if (topology_node(t, j)->eligible && !topology_node(t, j)->witness &&
		    number_in(other, "limit_maxbytes") > number_in(node, "limit_maxbytes") &&
		    (memory_per_weight(t, nodes, j) >= much * memory_per_weight(t, nodes, i) ||
			memory_fill(node) >= much * memory_fill(other)))
			return true;
	}
	return false;
}

static json_t *
small_nodes(const struct topology *t, json_t *nodes)
{
	json_t *names = json_array();

	for (unsigned i = 0; i < topology_count(t); i++)
		if (is_too_small(t, nodes, i))
			(void)json_array_append_new(names, json_of(topology_node_name(t, i)));
	return names;
}

/* Sets "forwarded_share" in TO, or null without requests. */
static void
set_forwarded_share(json_t *to, long long forwards, long long requests)
{
	(void)json_object_set_new(to, "forwarded_share",
	    requests > 0 ? json_real((double)forwards / (double)requests) : json_null());
}

static void
add_forwarded_shares(json_t *result, json_t *nodes)
{
	long long all_forwards = 0, all_requests = 0;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i);
		const long long forwards = number_in(node, "client_forwards_10s");
		const long long requests = number_in(node, "client_requests_10s");

		set_forwarded_share(node, forwards, requests);
		all_forwards += forwards;
		all_requests += requests;
	}
	set_forwarded_share(result, all_forwards, all_requests);
}

static bool
is_check(const struct options *o)
{
	return o->check || option_text(o, OPTION_WRITES) != NULL;
}

/* Returns the texts of ADVICE, which may be NULL. */
static json_t *
texts_of(json_t *advice)
{
	json_t *texts = json_array();

	for (size_t i = 0; i < json_array_size(advice); i++)
		(void)json_array_append(texts, json_object_get(json_array_get(advice, i), "text"));
	return texts;
}

/* Returns RESULT with its last parts, if it IS_FULL, and sets the exit status. */
static json_t *
conclude(json_t *result, const struct options *o, bool is_full, const struct topology *t,
    json_t *stats, enum status *status)
{
	json_t *advice =
	    t != NULL ? advice_of(json_object_get(result, "troubles"), t, stats) : NULL;

	(void)json_object_set_new(result, "advice", texts_of(advice));
	if (is_full) {
		status_add_regions(result, o, t, stats);
		status_add_warming(result, o, t, stats);
	}
	if (is_full && t == NULL)
		status_add_standalone_durability(result, o);
	status_judge_flash(result);
	status_add_findings(result, o, advice);
	json_decref(advice);
	if (is_check(o))
		*status = health_status(json_object_get(result, "troubles"));
	if (*status == STATUS_OK && option_text(o, OPTION_WRITES) != NULL &&
	    status_is_failing(result))
		*status = STATUS_FAILING;
	return result;
}

/* Nodes before release 0.5.0 report none. */
static json_t *
identity_in(json_t *stats)
{
	const char *text = text_in(stats, "cluster_identity");

	return text != NULL && strlen(text) == IDENTITY_TEXT - 1 ? json_string(text) : json_null();
}

/* Null if no node reports it, as before release 0.6.0. */
static json_t *
last_backup_in(const struct topology *t, json_t *stats)
{
	for (unsigned i = 0; i < topology_count(t); i++)
		if (node_figure(stats, topology_node_name(t, i), "last_backup_timestamp") != NULL)
			return json_integer(highest_figure(t, stats, "last_backup_timestamp"));
	return json_null();
}

/* A node that is down has no role, whatever the topology still assigns to it. */
static json_t *
role_of(const struct topology *t, json_t *stats, unsigned i)
{
	static const bool none[TOPOLOGY_NODES_MAX];

	if (node_figure(stats, topology_node_name(t, i), "epoch") == NULL)
		return json_null();
	if (topology_node(t, i)->witness)
		return json_string("witness");
	if (!topology_node(t, i)->eligible)
		return json_string("drained");
	if (moves_irreplaceable(t, i, none) > 0)
		return json_string("primary");
	return json_string(moves_held(t, i) > 0 ? "replica" : "spare");
}

static json_t *
nodes_of(const struct topology *t, json_t *stats)
{
	static const char *const names[] = {"id", "state", "epoch", "uptime", "threads",
	    "curr_connections", "curr_items", "bytes", "own_items", "own_keys", "own_bytes",
	    "copy_items", "copy_bytes", "limit_maxbytes", "evictions", "cmd_set", "get_hits",
	    "get_misses", "forwarded_out", "forwarded_in", "forward_errors", "client_requests_10s",
	    "client_forwards_10s", "lag_operations", "lag_us", "voters", "voters_heard",
	    "authority", "lease_us", "failovers", "keeper_down", "state_dir_failed", "ready",
	    "health"};
	json_t *nodes = json_array();

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		json_t *one = json_object(), *release = release_of(stats, topology_node_name(t, i));

		(void)json_object_set_new(one, "name", json_of(topology_node_name(t, i)));
		(void)json_object_set_new(one, "host", json_of(node->host));
		(void)json_object_set_new(one, "port", json_integer(node->port));
		(void)json_object_set_new(one, "zone", json_of(node->zone));
		(void)json_object_set_new(one, "role", role_of(t, stats, i));
		for (size_t j = 0; j < sizeof(names) / sizeof(names[0]); j++) {
			json_t *value = figure(stats, topology_node_name(t, i), names[j]);

			if (value != NULL)
				(void)json_object_set_new(one, names[j], value);
		}
		if (release != NULL)
			(void)json_object_set_new(one, "release", release);
		if (!node->witness)
			status_add_retention(one, stats, topology_node_name(t, i));
		status_add_flash(one, stats, topology_node_name(t, i));
		(void)json_array_append_new(nodes, one);
	}
	return nodes;
}

static json_t *
look(const struct options *o, bool is_full, enum status *status)
{
	struct topology *t;
	const char *why;
	json_t *stats = client_cluster_try(o, &t, &why), *result, *nodes;
	unsigned long long job;

	if (stats == NULL && why == client_no_reply)
		standalone_die_if_loading(o);
	if (stats == NULL && why != client_no_member)
		client_give_up(o, why);
	result = stats != NULL ? json_object() : standalone_status(o);
	if (is_full) {
		status_add_losses(result, o, stats != NULL ? t : NULL, stats);
		status_add_settings(result, o, stats != NULL ? t : NULL, stats);
	}
	if (stats == NULL)
		return conclude(result, o, is_full, NULL, NULL, status);
	nodes = nodes_of(t, stats);
	if (job_runs(stats, &job))
		(void)json_object_set_new(result, "job", json_integer((json_int_t)job));
	(void)json_object_set_new(result, "cluster_id", json_of(topology_options(t)->cluster));
	(void)json_object_set_new(result, "cluster_identity", identity_in(stats));
	(void)json_object_set_new(result, "epoch", json_integer((json_int_t)topology_epoch(t)));
	(void)json_object_set_new(result, "ring", json_string(ring_kind_name(topology_kind(t))));
	(void)json_object_set_new(result, "replicas", json_integer(topology_options(t)->replicas));
	(void)json_object_set_new(result, "zones", json_integer(topology_zones(t)));
	(void)json_object_set_new(result, "nodes", nodes);
	add_forwarded_shares(result, nodes);
	(void)json_object_set_new(result, "small_nodes", small_nodes(t, nodes));
	(void)json_object_set_new(result, "votes", votes_of(t, stats));
	status_add_durability(result, t, stats);
	status_add_problems(result, t, stats);
	(void)json_object_set_new(result, "last_backup_timestamp", last_backup_in(t, stats));
	(void)json_object_set_new(result, "troubles", health_troubles(o, t, stats, is_check(o)));
	(void)conclude(result, o, is_full, t, stats, status);
	json_decref(stats);
	topology_free(&t);
	return result;
}

/* While nodes turn to another list, some of them have it already. That takes some milliseconds: who asks then is to hear of no trouble. */
#define LOOKS   5u
#define REST_MS 100

json_t *
run_status(const struct options *o, const struct arguments *a, enum status *status)
{
	json_t *result = look(o, true, status);

	(void)a;
	for (unsigned i = 1; i < LOOKS && *status == STATUS_LISTS; i++) {
		rest(REST_MS);
		json_decref(result);
		*status = STATUS_OK;
		result = look(o, true, status);
	}
	return result;
}

json_t *
status_overview(const struct options *o, enum status *status)
{
	return look(o, false, status);
}

const char *
node_state(json_t *node)
{
	const char *state = string_in(node, "state");

	if (strcmp(state, "self") == 0 || strcmp(state, "linked") == 0)
		return "up";
	return strcmp(state, "unreachable") == 0 ? "down" : state;
}

long long
primary_keys(json_t *node)
{
	return number_in(
	    node, json_object_get(node, "own_keys") != NULL ? "own_keys" : "own_items");
}

/* ---------------------------------------------------------------- ring */

static json_t *
shares(const struct topology *t)
{
	static const bool none[TOPOLOGY_NODES_MAX];
	json_t *nodes = json_array();

	for (unsigned i = 0; i < topology_count(t); i++) {
		uint64_t share = moves_irreplaceable(t, i, none);

		(void)json_array_append_new(nodes,
		    json_pack("{s:o, s:i, s:f}", "name", json_of(topology_node_name(t, i)),
			"weight", (int)topology_node(t, i)->weight, "share",
			(double)share / (double)RING_SPACE));
	}
	return json_pack("{s:s, s:o}", "ring", ring_kind_name(topology_kind(t)), "nodes", nodes);
}

/* Writes the holders of KEY to HOLDERS, its owner first; returns how many. */
static unsigned
find_holders(const struct topology *t, struct slice key, uint32_t *point,
    uint16_t holders[TOPOLOGY_HOLDERS_MAX])
{
	unsigned n;

	*point = topology_point(t, key);
	n = topology_holders(t, *point, holders, TOPOLOGY_HOLDERS_MAX);
	if (n == 0)
		die(STATUS_REFUSED, "no node is currently available as a primary");
	return n;
}

unsigned
owner_of(const struct topology *t, struct slice key)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	uint32_t point;

	(void)find_holders(t, key, &point, holders);
	return holders[0];
}

static json_t *
holders_of(const struct topology *t, unsigned db, const char *key)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	json_t *copies = json_array();
	const unsigned slot = slot_of_key(slice_of_string(key));
	char name[KEY_NAME_MAX];
	bool is_outside;
	uint32_t point;
	unsigned n;

	if (strlen(key) > KEY_BYTES_MAX)
		die(STATUS_USAGE, "a key has at most %u bytes", KEY_BYTES_MAX);
	n = find_holders(t, key_encode(name, db, slice_of_string(key)), &point, holders);
	for (unsigned i = 1; i < n; i++)
		(void)json_array_append_new(copies, json_of(topology_node_name(t, holders[i])));
	is_outside = ring_kind_base(topology_kind(t)) == RING_SLOTS && point >> SLOT_SHIFT != slot;
	return json_pack("{s:o, s:i, s:b, s:I, s:o, s:o}", "key", json_of(slice_of_string(key)),
	    "slot", (int)slot, "outside_slot", is_outside, "point", (json_int_t)point, "owner",
	    json_of(topology_node_name(t, holders[0])), "copies", copies);
}

json_t *
run_ring(const struct options *o, const struct arguments *a, enum status *status)
{
	struct topology *t;
	json_t *stats, *result;

	(void)status;
	if (o->has_redis_db && a->count == 0)
		die(STATUS_USAGE, "ring --redis-db requires a KEY");
	stats = client_cluster(o, &t);
	result = a->count == 0 ? shares(t) : holders_of(t, o->redis_db, a->words[0]);
	json_decref(stats);
	topology_free(&t);
	return result;
}

void
print_ring(json_t *result)
{
	json_t *list = json_object_get(result, "nodes"), *one;
	size_t i;

	if (list == NULL) {
		(void)printf("primary  %s\n", string_in(result, "owner"));
		json_array_foreach(json_object_get(result, "copies"), i, one)(void)
		    printf("replica  %s\n", json_string_value(one));
		(void)printf("slot     %lld\n", number_in(result, "slot"));
		if (json_is_true(json_object_get(result, "outside_slot")))
			(void)printf(
			    "\nThis key is not stored with its slot, so its requests may be forwarded: either its database is grouped,\n"
			    "or the key is long and has no hash tag in its first %u bytes.\n",
			    KEY_HEAD_MAX);
		return;
	}
	(void)printf("%-20s %7s %8s\n", "node", "weight", "share");
	json_array_foreach(list, i, one)(void)
	    printf("%-20s %7lld %7.2f%%\n", string_in(one, "name"), number_in(one, "weight"),
		100.0 * json_real_value(json_object_get(one, "share")));
}
