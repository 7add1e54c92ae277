/* ringctl/commands/show.c: status and ring: what the cluster is, and who owns what. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/key_encode.h"
#include "cluster/slot.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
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

/* Returns RESULT with its last parts, if it IS_FULL, and sets the exit status. */
static json_t *
conclude(json_t *result, const struct options *o, bool is_full, const struct topology *t,
    json_t *stats, enum status *status)
{
	if (is_full) {
		status_add_regions(result, o, t, stats);
		status_add_warming(result, o, t, stats);
	}
	if (is_full && t == NULL)
		status_add_standalone_durability(result, o);
	status_judge_flash(result);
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
	json_t *stats = client_cluster_try(o, &t, &why), *result, *nodes, *troubles;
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
	troubles = health_troubles(o, t, stats, is_check(o));
	(void)json_object_set_new(result, "troubles", troubles);
	(void)json_object_set_new(result, "advice", advice_of(troubles, t, stats));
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

/* The JSON value of the reason is a stable interface; this is its wording for people. */
static const char *
failover_reason(json_t *failover)
{
	return strcmp(string_in(failover, "reason"), "its process ended") == 0
	    ? "process exited"
	    : "stopped responding";
}

static void
print_voter_names(json_t *votes)
{
	json_t *names = json_object_get(votes, "names");

	for (size_t i = 0; i < json_array_size(names); i++)
		(void)printf("%s%s%s", i == 0 ? "voters: " : ", ",
		    json_string_value(json_array_get(names, i)),
		    i + 1 == json_array_size(names) ? "\n" : "");
	if (json_object_get(votes, "majority_zone") != NULL)
		(void)printf(
		    "Warning: zone %s has a majority of the voters. If it fails, all writes "
		    "stop.\nKeep nodes running in at least three zones; a --witness is enough "
		    "for the third.\n",
		    string_in(votes, "majority_zone"));
}

static void
print_votes(json_t *votes)
{
	json_t *last = json_object_get(votes, "last_failover");

	if (number_in(votes, "voters") == 0) {
		(void)printf(
		    "\n"
		    "Automatic failover is off: %s.\n"
		    "If a node goes down, run `ringctl failover NODE` to promote its replicas.\n",
		    string_in(votes, "why_not"));
		return;
	}
	if (json_is_true(json_object_get(votes, "authority")))
		(void)printf("\ncoordinator: etcd%s",
		    number_in(votes, "heard") > 0
			? ""
			: " is unreachable, so automatic failover is suspended");
	else
		(void)printf("\n%lld of %lld voters reachable", number_in(votes, "reachable"),
		    number_in(votes, "voters"));
	if (last != NULL)
		(void)printf("; last failover: %s, %lld s ago, took %.3f s (%s)",
		    string_in(last, "node"), (long long)time(NULL) - number_in(last, "at"),
		    (double)number_in(last, "us") / 1e6, failover_reason(last));
	(void)printf("\n");
	print_voter_names(votes);
}

static void
print_troubles(json_t *troubles)
{
	char text[1024];

	for (size_t i = 0; i < json_array_size(troubles); i++) {
		health_tell(json_array_get(troubles, i), text, sizeof(text));
		(void)printf("%s%s\n", i == 0 ? "\n" : "", text);
	}
}

static void
print_different_settings(json_t *names)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		(void)printf("%s%s", i == 0 ? "\nSettings differ between nodes: " : ", ",
		    json_string_value(json_array_get(names, i)));
	if (json_array_size(names) > 0)
		(void)printf(". Run `ringctl config` for the values.\n");
}

static void
print_small_nodes(json_t *names)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		(void)printf(
		    "\nWarning: node %s has too little memory, and evicts before the other nodes do.\n"
		    "Raise its -m, or give it fewer keys with `ringctl nodes weight`.\n",
		    json_string_value(json_array_get(names, i)));
}

long long
primary_keys(json_t *node)
{
	return number_in(
	    node, json_object_get(node, "own_keys") != NULL ? "own_keys" : "own_items");
}

static void
print_nodes_table(json_t *nodes)
{
	json_t *one;
	size_t i;

	(void)printf("%-20s %-12s %6s %8s %6s %10s %10s %8s %7s %8s %9s %9s  %s\n", "node", "state",
	    "epoch", "uptime", "conns", "primary", "replica", "used MB", "max MB", "lag ms",
	    "hit ratio", "forwarded", "release");
	json_array_foreach(nodes, i, one)
	{
		const long long forwards = number_in(one, "client_forwards_10s");
		char ratio[HIT_RATIO_MAX], share[HIT_RATIO_MAX];

		if (json_object_get(one, "epoch") == NULL) {
			(void)printf("%-20s %-12s\n", string_in(one, "name"), node_state(one));
			continue;
		}
		(void)printf(
		    "%-20s %-12s %6lld %8lld %6lld %10lld %10lld %8lld %7lld %8.1f %9s %9s  %s\n",
		    string_in(one, "name"), node_state(one), number_in(one, "epoch"),
		    number_in(one, "uptime"), number_in(one, "curr_connections"), primary_keys(one),
		    number_in(one, "copy_items"), number_in(one, "bytes") >> 20,
		    number_in(one, "limit_maxbytes") >> 20, (double)number_in(one, "lag_us") / 1000,
		    hit_ratio(ratio, number_in(one, "get_hits"), number_in(one, "get_misses")),
		    hit_ratio(share, forwards, number_in(one, "client_requests_10s") - forwards),
		    string_in(one, "release"));
	}
}

void
print_status(json_t *result)
{
	json_t *nodes = json_object_get(result, "nodes"), *one;
	json_t *share = json_object_get(result, "forwarded_share");
	size_t i;

	if (json_is_true(json_object_get(result, "standalone"))) {
		standalone_print_status(result);
		status_print_capacity(result);
		status_print_flash(result);
		status_print_durability(result);
		status_print_retention(result);
		status_print_pending(result);
		status_print_losses(result);
		status_print_regions(result);
		status_print_warming(result);
		status_print_problems(result);
		return;
	}
	(void)printf("cluster %s, epoch %lld, %zu nodes", string_in(result, "cluster_id"),
	    number_in(result, "epoch"), json_array_size(nodes));
	if (number_in(result, "zones") > 1)
		(void)printf(" in %lld zones", number_in(result, "zones"));
	(void)printf(", ring %s, %lld replica%s", string_in(result, "ring"),
	    number_in(result, "replicas"), number_in(result, "replicas") == 1 ? "" : "s");
	if (json_is_string(json_object_get(result, "cluster_identity")))
		(void)printf(", identity %s", string_in(result, "cluster_identity"));
	(void)fputs("\n\n", stdout);
	print_nodes_table(nodes);
	status_print_capacity(result);
	if (json_is_real(share))
		(void)printf("\n%.2f%% of the requests in the last 10 s were forwarded\n",
		    100 * json_real_value(share));
	print_votes(json_object_get(result, "votes"));
	status_print_flash(result);
	status_print_durability(result);
	status_print_retention(result);
	if (json_object_get(result, "job") != NULL)
		(void)printf(
		    "\nmembership change in progress (job %lld); run `ringctl jobs` for details\n",
		    number_in(result, "job"));
	print_different_settings(json_object_get(result, "different_settings"));
	status_print_pending(result);
	print_small_nodes(json_object_get(result, "small_nodes"));
	status_print_losses(result);
	status_print_regions(result);
	status_print_warming(result);
	status_print_problems(result);
	print_troubles(json_object_get(result, "troubles"));
	json_array_foreach(json_object_get(result, "advice"), i, one)(void)
	    printf("%s%s\n", i == 0 ? "\n" : "", json_string_value(one));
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
