/* ringctl/commands/placement.c: shows the placement, and takes a running cluster from a single primary
 * to shards. The voters take the steps (cluster/agreement/job.h), so this file only checks the
 * cluster, asks for consent and for the job, and waits. An interrupted command can be repeated. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/number.h"
#include "cluster/agreement/map.h"
#include "ringctl/commands/commands.h"
#include "ringctl/shared_pools.h"

#define REFUSED   "nothing was changed: "
#define BY_BACKUP "restore a backup into a new cluster"

struct request {
	enum ring_kind kind;
	bool has_ring;    /* --ring was given */
	uint32_t grouped; /* a bit for each database */
};

/* ---------------------------------------------------------------- arguments */

static uint32_t
parse_groups(const char *text)
{
	char *copy = allocated(strdup(text)), *rest = copy, *word;
	uint32_t grouped = 0, db;

	while ((word = strtok_r(rest, ", \t\r\n", &rest)) != NULL) {
		if (!number_parse_u32(slice_of_string(word), &db) || db >= KEY_LOW_DATABASES)
			die(STATUS_USAGE, "invalid --group %s: expected a database from 0 to %u",
			    word, KEY_LOW_DATABASES - 1);
		grouped |= 1u << db;
	}
	free(copy);
	if (grouped == 0)
		die(STATUS_USAGE, "--group requires one or more databases, as in --group=0,3");
	return grouped;
}

static struct request
parse_request(const struct options *o)
{
	const char *ring = option_text(o, OPTION_RING), *groups = option_text(o, OPTION_GROUP);
	struct request r = {.kind = RING_NATIVE | RING_HASH_TAGS, .has_ring = ring != NULL};

	if (ring != NULL && strcasecmp(ring, "slots") == 0)
		r.kind = RING_SLOTS | RING_HASH_TAGS;
	else if (ring != NULL && strcasecmp(ring, "native") != 0)
		die(STATUS_USAGE, "invalid --ring %s: expected native or slots", ring);
	if (groups != NULL)
		r.grouped = parse_groups(groups);
	return r;
}

/* A list_maker. A cluster that is sharded, or about to be, stays as it is. */
static struct topology *
make_goal(const struct topology *now, const void *request)
{
	const struct request *r = request;
	struct topology_options options = *topology_options(now);
	struct topology *goal;

	options.epoch++;
	if (topology_is_single(now)) {
		options.kind = r->kind;
		options.grouped = options.kept = r->grouped;
	}
	if (topology_of_nodes(&goal, &options, topology_nodes(now), topology_count(now)) !=
	    TOPOLOGY_OK)
		die(STATUS_REFUSED, REFUSED "a size or epoch limit of the topology was reached");
	return goal;
}

/* ---------------------------------------------------------------- refusals */

/* A job with GOAL has yet to switch. Dies unless that is what R asks for. */
static void
check_is_running(const struct request *r, const struct topology *goal)
{
	const struct topology_options *has = topology_options(goal);

	if ((r->has_ring && has->kind != r->kind) || (r->grouped & ~has->grouped) != 0)
		die(STATUS_REFUSED,
		    REFUSED
		    "a job is about to shard the cluster with another --ring or --group. Stop "
		    "it with ringctl cancel, and repeat the command");
}

/* T is sharded. Dies unless it is what R asks for. */
static void
check_is_so(const struct request *r, const struct topology *t)
{
	const struct topology_options *has = topology_options(t);
	const uint32_t missing = r->grouped & ~has->grouped;

	if (r->has_ring && ring_kind_base(has->kind) != ring_kind_base(r->kind))
		die(STATUS_REFUSED,
		    REFUSED
		    "the cluster is already sharded on the ring %s. For another ring, " BY_BACKUP,
		    ring_kind_name(has->kind));
	if (missing & 1)
		die(STATUS_REFUSED,
		    REFUSED
		    "the cluster is already sharded, so database 0 can no longer be grouped. "
		    "Move the queue to another database, and see ringctl databases group");
	if (missing != 0)
		die(STATUS_REFUSED,
		    REFUSED "the cluster is already sharded. Empty database %d, and run ringctl "
			    "databases group %d",
		    __builtin_ctz(missing), __builtin_ctz(missing));
}

static void
check_node(const struct topology *t, unsigned index, json_t *stats)
{
	const struct topology_node *node = topology_node(t, index);
	const struct slice name = topology_node_name(t, index);

	if (!node->eligible || node->replaced ||
	    figure_unsigned(node_figure(stats, name, "incomplete"), 0) > 0)
		die(STATUS_REFUSED,
		    REFUSED "node %.*s is drained, incomplete or catching up; see ringctl status",
		    (int)name.len, name.ptr);
}

static void
check_cluster(const struct options *o, const struct topology *t, json_t *stats)
{
	const unsigned holders = topology_options(t)->replicas + 1;
	unsigned long long job;

	if (!cluster_votes(t, stats))
		die(STATUS_REFUSED,
		    REFUSED
		    "sharding a running cluster requires automatic failover, and that needs "
		    "replicas and three nodes (two with etcd)");
	if (job_runs(stats, &job))
		die(STATUS_REFUSED, REFUSED "a membership change is running; see ringctl jobs");
	check_all_upgraded(t, stats);
	for (unsigned i = 0; i < topology_count(t); i++)
		check_node(t, i, stats);
	if (topology_members(t) > holders + TOPOLOGY_REPLACED_MAX)
		die(STATUS_REFUSED,
		    REFUSED
		    "%u nodes hold no keys, and at most %u can get theirs at once. Remove %u "
		    "of them, and add them again afterwards",
		    topology_members(t) - holders, TOPOLOGY_REPLACED_MAX,
		    topology_members(t) - holders - TOPOLOGY_REPLACED_MAX);
	shared_pools_check_ring(o);
}

/* ---------------------------------------------------------------- consent */

static const char *
options_of(enum ring_kind kind)
{
	return ring_kind_base(kind) == RING_SLOTS ? "--placement=sharded --ring=slots"
						  : "--placement=sharded --hash-tags";
}

static void
tell_what_is_final(const struct topology *goal)
{
	const uint32_t grouped = topology_options(goal)->grouped;

	(void)fputs("This cannot be undone. To get a single primary again, you must " BY_BACKUP
		    ".\n",
	    stderr);
	if (grouped & 1)
		(void)fputs(
		    "--group=0 rules out a rollback to any release before 0.6.0. Database 0 can never be\n"
		    "ungrouped, so its keys, and all keys of memcached clients, stay on one primary.\n",
		    stderr);
	else if (grouped != 0)
		(void)fputs("--group rules out a rollback to any release before 0.6.0, until those "
			    "databases are emptied and ungrouped.\n",
		    stderr);
	else
		(void)fprintf(stderr,
		    "A rollback to an earlier release then needs %s on every node.\n",
		    options_of(topology_options(goal)->kind));
	if (grouped != 0 && !topology_is_durable(goal))
		(void)fputs(
		    "If all nodes restart without --state-dir, --data-dir or etcd, the cluster "
		    "forgets its groups.\n",
		    stderr);
}

void
placement_ask(const struct options *o, const struct topology *goal)
{
	tell_what_is_final(goal);
	(void)fputs(
	    "\nFor the application, except within one hash tag or grouped database:\n"
	    "  - A failover can leave a part of a transaction or script. Nodes with\n"
	    "    --no-ungrouped-transactions refuse such transactions instead.\n"
	    "  - A write with several keys can get an error in a failover, instead of running once.\n"
	    "  - Writes to different primaries can survive a failover in any order.\n"
	    "  - A script that uses undeclared keys locks its database on all nodes, and is slower.\n"
	    "Sentinel and cluster clients may be sent to another master.\n"
	    "A backup is one point in time only with --consistent.\n",
	    stderr);
	if (!(topology_options(goal)->grouped & 1))
		(void)fputs(
		    "\nA job queue such as Sidekiq or RQ needs a grouped database, from 0 to 15. Name\n"
		    "it with --group now: later it must be empty, and database 0 cannot be grouped at all.\n",
		    stderr);
	(void)fputs("\nWrites pause for under a second.\n", stderr);
	if (!o->dry_run && !o->yes)
		require_consent();
}

/* ---------------------------------------------------------------- the command */

static void
describe(json_t *result, const struct topology *t)
{
	const struct topology_options *options = topology_options(t);

	(void)json_object_update_new(result,
	    json_pack("{s:s, s:s, s:o}", "placement", topology_is_single(t) ? "single" : "sharded",
		"ring", ring_kind_name(options->kind), "databases",
		databases_describe(t, options->grouped)));
}

static json_t *
shard(const struct options *o, const struct topology *t, json_t *stats, enum status *status)
{
	const struct request r = parse_request(o);
	struct topology *running = job_goal(stats), *after;
	const struct topology *ahead = running != NULL ? running : t;
	json_t *result;

	need_operator(o, "placement");
	if (topology_is_single(ahead))
		check_cluster(o, t, stats);
	else if (topology_is_single(t))
		check_is_running(&r, ahead);
	else
		check_is_so(&r, ahead);
	result = change_by_job(o, make_goal, &r, status);
	if (o->dry_run || o->no_wait)
		after = make_goal(ahead, &r);
	else
		json_decref(client_cluster_latest(o, &after));
	if (*status == STATUS_OK && topology_is_single(after))
		die(STATUS_REFUSED,
		    "the job has ended, but the cluster still has a single primary; "
		    "check with ringctl status, and repeat the command");
	describe(result, after);
	if (topology_is_single(t) && !topology_is_single(after))
		(void)json_object_set_new(
		    result, "options", json_string(options_of(topology_kind(after))));
	topology_free(&running);
	topology_free(&after);
	return result;
}

json_t *
run_placement(const struct options *o, const struct arguments *a, enum status *status)
{
	const bool shards = a->count > 0 && strcasecmp(a->words[0], "sharded") == 0;
	struct topology *t;
	json_t *stats, *result;

	if (a->count > 0 && !shards && strcasecmp(a->words[0], "single") != 0)
		die(STATUS_USAGE, "invalid placement %s: expected sharded", a->words[0]);
	if (!shards &&
	    (option_text(o, OPTION_RING) != NULL || option_text(o, OPTION_GROUP) != NULL))
		die(STATUS_USAGE, "--ring and --group apply only to ringctl placement sharded");
	if (shards)
		(void)parse_request(o);
	stats = client_cluster_only(o, "placement", &t);
	if (shards) {
		result = shard(o, t, stats, status);
	} else if (a->count > 0 && !topology_is_single(t)) {
		die(STATUS_REFUSED,
		    REFUSED "a sharded cluster cannot return to a single primary; " BY_BACKUP);
	} else {
		result = json_pack("{s:I}", "epoch", (json_int_t)topology_epoch(t));
		describe(result, t);
	}
	json_decref(stats);
	topology_free(&t);
	return result;
}

void
print_placement(json_t *result)
{
	const bool is_dry_run = json_is_true(json_object_get(result, "dry_run"));

	if (is_dry_run)
		(void)puts("dry run: nothing was changed. The result would be:");
	else if (strcmp(string_in(result, "job_state"), "runs") == 0 &&
	    text_in(result, "options") != NULL)
		(void)puts("When the job is done, the result will be:");
	if (strcmp(string_in(result, "placement"), "single") == 0) {
		(void)puts("placement: single (all keys have one primary)");
		return;
	}
	(void)printf("placement: sharded, on the ring %s\n", string_in(result, "ring"));
	print_databases(result);
	if (text_in(result, "options") != NULL && !is_dry_run)
		(void)printf(
		    "The nodes follow the cluster, and need no restart. Add %s to their\n"
		    "configuration too: a rollback needs that, and so does a cache whose nodes all restart.\n",
		    text_in(result, "options"));
}
