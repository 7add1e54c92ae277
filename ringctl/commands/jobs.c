/* ringctl/commands/jobs.c: changes of the list in several steps, with which the nodes go on by themselves (cluster/agreement/job.h): asks for one, tells how
 * far it is, and cancels it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/number.h"
#include "cluster/agreement/map.h"
#include "cluster/moves.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/room.h"
#include "ringctl/time_limit.h"

#define POLL_MS   100
#define BEGINS_MS 1000u /* a job runs so long after it was asked for, or another list came first */
#define TRIES     20u   /* so often one is asked for */
#define TELL_MS   5000u /* from one word about the progress to the next */
#define SAMPLE_MS 1000u

/* ---------------------------------------------------------------- what the nodes tell */

bool
cluster_votes(const struct topology *t, json_t *stats)
{
	return highest_figure(t, stats, "voters") > 0;
}

static const char *
state_of(json_t *stats)
{
	const char *state = text_in(stats, "job_state");

	return state != NULL ? state : "none";
}

bool
job_runs(json_t *stats, unsigned long long *id)
{
	*id = figure_unsigned(text_in(stats, "job"), 0);
	return strcmp(state_of(stats), "runs") == 0;
}

struct topology *
job_goal(json_t *stats)
{
	const char *text = text_in(stats, "job_goal");
	struct topology *goal = NULL;
	unsigned long long id;

	if (job_runs(stats, &id) && text != NULL)
		(void)topology_decode(&goal, slice_of_string(text));
	return goal;
}

json_t *
client_cluster_latest(const struct options *o, struct topology **now)
{
	json_t *stats = client_cluster(o, now), *latest;
	uint64_t epoch = topology_epoch(*now);

	latest_topology(o, stats, now, NULL);
	if (topology_epoch(*now) == epoch || (latest = client_cluster_of(o, *now)) == NULL)
		return stats;
	json_decref(stats);
	return latest;
}

/* ---------------------------------------------------------------- how far it is */

json_t *
client_cluster_only(const struct options *o, const char *command, struct topology **now)
{
	json_t *stats = client_cluster_if_any(o, now);

	if (stats == NULL)
		die(STATUS_REFUSED,
		    "%s applies only to a cluster; a standalone server keeps all keys together",
		    command);
	json_decref(stats);
	topology_free(now);
	return client_cluster_latest(o, now);
}

void
check_all_upgraded(const struct topology *t, json_t *stats)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);
		const char *old_sidecars = node_figure(stats, name, "older_sidecar_links");
		const char *problem = NULL;

		if (node_figure(stats, name, "epoch") == NULL)
			problem = "is down. Start or remove it";
		else if (old_sidecars == NULL)
			problem = "runs a release before 0.6.0. Upgrade it first";
		else if (figure_unsigned(old_sidecars, 0) > 0)
			problem =
			    "has a sidecar of a release before 0.6.0. Upgrade the sidecars first";
		if (problem != NULL)
			die(STATUS_REFUSED, "nothing was changed: node %.*s %s", (int)name.len,
			    name.ptr, problem);
	}
}

/* How many items the nodes of a goal lack, and have, at a time. */
struct sample {
	uint64_t at;
	double missing, wanted, bytes; /* BYTES: of an item */
};

static double
figure(json_t *stats, struct slice node, const char *name)
{
	const char *text = node_figure(stats, node, name);

	return text != NULL ? strtod(text, NULL) : 0;
}

static struct sample
take_sample(json_t *stats, const struct topology *now, const struct topology *goal)
{
	struct sample s = {.at = monotonic_ms()};
	double items = 0, all = 0, bytes = 0;

	for (unsigned i = 0; i < topology_count(now); i++) {
		items += figure(stats, topology_node_name(now, i), "own_items");
		all += figure(stats, topology_node_name(now, i), "curr_items");
		bytes += figure(stats, topology_node_name(now, i), "bytes");
	}
	s.bytes = all > 0 ? bytes / all : 0;
	for (unsigned i = 0; i < topology_count(goal); i++) {
		double wanted = items * (double)moves_held(goal, i) / (double)RING_SPACE;
		double has = figure(stats, topology_node_name(goal, i), "curr_items");

		s.wanted += wanted;
		s.missing += wanted > has ? wanted - has : 0;
	}
	return s;
}

/* Tells how far the job is at NOW, and how fast it was since BEFORE. */
static json_t *
progress(const struct sample *before, const struct sample *now)
{
	double percent = now->wanted > 0 ? 100 * (1 - now->missing / now->wanted) : 100;
	double seconds = (double)(now->at - before->at) / 1000;
	double rate = seconds > 0 ? (before->missing - now->missing) / seconds : 0;
	json_t *told;

	/* What is left then are the last steps. */
	if (percent > 99)
		percent = 99;
	if (rate < 0)
		rate = 0;
	told = json_pack("{s:i, s:I, s:I, s:I}", "percent", (int)percent, "items_left",
	    (json_int_t)now->missing, "items_per_second", (json_int_t)rate, "bytes_per_second",
	    (json_int_t)(rate * now->bytes));
	if (rate >= 1)
		(void)json_object_set_new(
		    told, "seconds_left", json_integer((json_int_t)(now->missing / rate) + 1));
	return told;
}

static void
print_progress(FILE *to, json_t *job)
{
	(void)fprintf(to, "job %lld is running: %lld%% done, %lld items/s (%.1f MB/s)",
	    number_in(job, "job"), number_in(job, "percent"), number_in(job, "items_per_second"),
	    (double)number_in(job, "bytes_per_second") / 1e6);
	if (json_object_get(job, "seconds_left") != NULL)
		(void)fprintf(to, ", about %lld s left", number_in(job, "seconds_left"));
	(void)fputc('\n', to);
}

/* ---------------------------------------------------------------- asking for one */

struct topology *
without_marks(const struct topology *t, uint64_t epoch)
{
	struct topology *plain;

	if (topology_unmarked(&plain, t, epoch) != TOPOLOGY_OK)
		die(STATUS_REFUSED,
		    "cannot create the new topology: a size or epoch limit was reached");
	return plain;
}

/* What the cluster has, and what it is to have. */
struct wish {
	struct topology *now, *running, *goal; /* RUNNING: the goal of a job that runs, or NULL */
	json_t *stats;                         /* `stats cluster` */
	unsigned long long job;
};

/* MAKE changes the goal of a job that runs already; NULL: the list stays as it is. */
static struct wish
make_wish(const struct options *o, list_maker *make, const void *request)
{
	struct wish w = {0};
	struct topology *next;

	w.stats = client_cluster_latest(o, &w.now);
	(void)job_runs(w.stats, &w.job);
	w.running = job_goal(w.stats);
	next = make != NULL ? make(w.running != NULL ? w.running : w.now, request) : NULL;
	durability_check_change(o, w.now, next != NULL ? next : w.now);
	w.goal = without_marks(next != NULL ? next : w.now, topology_epoch(w.now) + 1);
	topology_free(&next);
	if (topology_encode(w.goal).len >= MAP_GOAL_MAX)
		die(STATUS_REFUSED,
		    "the topology is %zu bytes long, but a membership change allows at most %zu; use shorter node names",
		    topology_encode(w.goal).len, MAP_GOAL_MAX);
	return w;
}

static void
free_wish(struct wish *w)
{
	topology_free(&w->now);
	topology_free(&w->running);
	topology_free(&w->goal);
	json_decref(w->stats);
}

struct plan
job_plan(const struct topology *now, const struct topology *goal)
{
	struct moves_node known[TOPOLOGY_NODES_MAX];
	struct moves moves;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		known[i] = (struct moves_node){.has = true};
	moves_between(now, goal, known, &moves);
	return (struct plan){.moved = (double)moves.moved / (double)RING_SPACE};
}

/* Sends BODY to one node of T, the next one with each of the TRIES; that tells the voters. False where it does not take it; dies where none does. */
static bool
ask_node(const struct options *o, const struct topology *t, unsigned tries, struct slice body)
{
	static unsigned failed;
	const unsigned count = (unsigned)topology_count(t);
	const struct address a = address_of(topology_node(t, tries % count));
	const char *why;
	struct peer_client *op = operator_open(o, &a, &why);

	if (op == NULL && ++failed >= count)
		die(STATUS_REFUSED, "nothing was changed: %.*s:%u: %s", (int)a.host.len, a.host.ptr,
		    a.peer_port, why);
	if (op == NULL)
		return false;
	failed = 0;
	(void)operator_ask_for_job(op, body);
	operator_close(&op);
	return true;
}

/* Waits until a job with this GOAL runs. False where none does. */
static bool
has_begun(const struct options *o, const struct topology *goal, unsigned long long *id)
{
	uint64_t end = monotonic_ms() + BEGINS_MS;
	bool begun = false;

	while (!begun && monotonic_ms() < end) {
		struct topology *now, *running;
		json_t *stats;

		rest(POLL_MS);
		if ((stats = client_cluster_from(o, goal, &now)) == NULL)
			continue;
		running = job_goal(stats);
		begun = job_runs(stats, id) && running != NULL &&
		    topology_digest(running) == topology_digest(goal);
		/* A small one may be over already. */
		begun |= *id >= topology_epoch(goal) && strcmp(state_of(stats), "done") == 0;
		topology_free(&running);
		topology_free(&now);
		json_decref(stats);
	}
	return begun;
}

/* ---------------------------------------------------------------- waiting for it */

/* Waits until the job ID is over. Returns its state, from malloc; NULL where that takes too long, or a node lacks room. */
static char *
follow(const struct options *o, const struct topology *goal, unsigned long long id)
{
	struct time_limit time_limit = time_limit_begin(o, o->job_wait);
	uint64_t tell = monotonic_ms() + TELL_MS;
	struct sample before = {0};

	for (;; rest(POLL_MS)) {
		struct topology *now, *running;
		json_t *stats = client_cluster_from(o, goal, &now);
		unsigned long long last = 0;
		char *state = NULL;
		bool runs;

		if (time_limit_with_nodes_is_over(&time_limit) ||
		    (stats != NULL && before.at != 0 && job_runs(stats, &last) &&
			room_stops(stats, goal))) {
			if (stats != NULL)
				topology_free(&now);
			json_decref(stats);
			return NULL;
		}
		if (stats == NULL)
			continue;
		running = job_goal(stats);
		runs = job_runs(stats, &last);
		(void)blockage_of(stats, now);
		if (last > id || (last == id && !runs))
			state = strdup(last > id ? "done" : state_of(stats));
		if (running != NULL && (before.at == 0 || monotonic_ms() >= tell)) {
			struct sample sample = take_sample(stats, now, running);

			if (before.at != 0) {
				json_t *told = progress(&before, &sample);

				(void)json_object_set_new(
				    told, "job", json_integer((json_int_t)id));
				(void)fputs("ringctl: ", stderr);
				print_progress(stderr, told);
				json_decref(told);
				tell = monotonic_ms() + TELL_MS;
			}
			before = sample;
		}
		topology_free(&running);
		topology_free(&now);
		json_decref(stats);
		if (state != NULL)
			return state;
	}
}

/* What became of the job ID. */
static json_t *
result_of(const struct options *o, const struct wish *w, unsigned long long id, const char *state,
    const struct plan *plan)
{
	struct topology *now;
	json_t *stats = client_cluster_from(o, w->goal, &now), *result;

	if (stats == NULL)
		die(STATUS_NO_SERVER, "no node is responding");
	result = json_pack("{s:I, s:o, s:[], s:[], s:f, s:f, s:I, s:s}", "epoch",
	    (json_int_t)topology_epoch(now), "nodes", node_list(now), "not_told", "without_it",
	    "moved", plan->moved, "lost", 0.0, "job", (json_int_t)id, "job_state", state);
	json_decref(stats);
	topology_free(&now);
	return result;
}

static json_t *
await_job(const struct options *o, const struct wish *w, unsigned long long id,
    const struct plan *plan, enum status *status)
{
	char *state = o->no_wait ? NULL : follow(o, w->goal, id);
	json_t *result;

	if (state == NULL)
		(void)fprintf(stderr,
		    "ringctl: job %llu is running in the background; follow it with ringctl jobs, or stop it with ringctl cancel\n",
		    id);
	else if (strcmp(state, "done") != 0)
		(void)fprintf(stderr, "ringctl: job %llu was cancelled\n", id);
	if (state == NULL && !o->no_wait)
		*status = STATUS_CATCHING_UP;
	else if (state != NULL && strcmp(state, "done") != 0)
		*status = STATUS_REFUSED;
	result = result_of(o, w, id, state != NULL ? state : "runs", plan);
	free(state);
	return result;
}

json_t *
change_by_job(const struct options *o, list_maker *make, const void *request, enum status *status)
{
	for (unsigned tries = 0; tries < TRIES; tries++) {
		struct wish w = make_wish(o, make, request);
		const struct topology *present = w.running != NULL ? w.running : w.now;
		struct topology *plain = without_marks(present, topology_epoch(w.goal));
		bool same = topology_digest(plain) == topology_digest(w.goal), begun;
		struct plan plan = job_plan(w.now, w.goal);
		unsigned long long id = w.job;
		json_t *result = NULL;

		topology_free(&plain);
		if (tries == 0)
			check_new_nodes(o, w.now, w.goal);
		if (o->dry_run || (tries == 0 && !same)) {
			room_check_goal(o, w.now, w.goal);
			tell_plan(&plan);
			advice_on_change(o, w.now, w.goal, w.stats);
		}
		if (tries == 0 && topology_is_switch(present, w.goal))
			placement_ask(o, w.goal);
		if (o->dry_run)
			result = dry_run_result(w.goal, &plan);
		else if (same && w.running == NULL)
			result = list_is_so_already(w.now);
		begun = same;
		if (result == NULL && !begun) {
			begun = ask_node(o, w.now, tries, topology_encode(w.goal)) &&
			    has_begun(o, w.goal, &id);
		}
		if (result == NULL && begun)
			result = await_job(o, &w, id, &plan, status);
		free_wish(&w);
		if (result != NULL)
			return result;
	}
	die(STATUS_REFUSED,
	    "nothing was changed: the cluster did not accept the change; check for quorum with ringctl status");
}

/* ---------------------------------------------------------------- ringctl rebalance */

static json_t *
plan_rebalance(const struct wish *w, const struct plan *plan)
{
	for (unsigned i = 0; i < topology_count(w->now); i++) {
		const struct slice name = topology_node_name(w->now, i);

		if (!topology_node(w->now, i)->eligible && !topology_node(w->now, i)->witness)
			(void)fprintf(
			    stderr, "ringctl: %.*s would fail back\n", (int)name.len, name.ptr);
	}
	return dry_run_result(w->goal, plan);
}

json_t *
run_rebalance(const struct options *o, const struct arguments *a, enum status *status)
{
	char body[MAP_GOAL_MAX + sizeof("return ")];

	(void)a;
	need_operator(o, "rebalance");
	for (unsigned tries = 0; tries < TRIES; tries++) {
		const struct plan nothing = {0};
		struct wish w = make_wish(o, NULL, NULL);
		unsigned long long id = w.job;
		json_t *result = NULL;
		int n;

		if (!cluster_votes(w.now, w.stats))
			die(STATUS_REFUSED,
			    "rebalance requires automatic failover, which is off; use ringctl failover --back NODE instead");
		n = snprintf(body, sizeof(body), "return %.*s", (int)topology_encode(w.goal).len,
		    topology_encode(w.goal).ptr);
		if (o->dry_run)
			result = plan_rebalance(&w, &nothing);
		else if (ask_node(o, w.now, tries, slice_of(body, (size_t)n)) &&
		    has_begun(o, w.goal, &id))
			result = await_job(o, &w, id, &nothing, status);
		free_wish(&w);
		if (result != NULL)
			return result;
	}
	die(STATUS_REFUSED, "nothing was changed; check for quorum with ringctl status");
}

void
print_rebalance(json_t *result)
{
	print_nodes(result);
}

/* ---------------------------------------------------------------- ringctl jobs */

json_t *
run_jobs(const struct options *o, const struct arguments *a, enum status *status)
{
	struct topology *now, *goal;
	json_t *stats = client_cluster_latest(o, &now), *job, *troubles;
	struct sample before, after;
	unsigned long long id;

	(void)a;
	(void)status;
	(void)job_runs(stats, &id);
	goal = job_goal(stats);
	if (goal == NULL) {
		job = json_pack("{s:I, s:s}", "job", (json_int_t)id, "state", state_of(stats));
		json_decref(stats);
		topology_free(&now);
		return job;
	}
	before = take_sample(stats, now, goal);
	json_decref(stats);
	topology_free(&now);
	rest(SAMPLE_MS);
	stats = client_cluster_latest(o, &now);
	after = take_sample(stats, now, goal);
	job = progress(&before, &after);
	troubles = health_troubles(o, now, stats, true);
	(void)json_object_set_new(job, "job", json_integer((json_int_t)id));
	(void)json_object_set_new(job, "state", json_string("runs"));
	(void)json_object_set_new(job, "goal", peers_of(goal));
	(void)json_object_set_new(job, "troubles", troubles);
	json_decref(stats);
	topology_free(&goal);
	topology_free(&now);
	return job;
}

void
print_jobs(json_t *result)
{
	const char *state = text_in(result, "state");
	json_t *one;
	size_t i;
	char text[1024];

	if (strcmp(state, "none") == 0) {
		(void)puts(
		    "no membership change is running, and this node has no earlier job on record");
		return;
	}
	if (strcmp(state, "runs") != 0) {
		(void)printf("job %lld %s\n", number_in(result, "job"),
		    strcmp(state, "done") == 0 ? "is done" : "was cancelled");
		return;
	}
	print_progress(stdout, result);
	(void)printf("target topology: %s\n", text_in(result, "goal"));
	json_array_foreach(json_object_get(result, "troubles"), i, one)
	{
		health_tell(one, text, sizeof(text));
		(void)puts(text);
	}
}

/* ---------------------------------------------------------------- ringctl cancel */

json_t *
run_cancel(const struct options *o, const struct arguments *a, enum status *status)
{
	unsigned long long id, wanted;
	uint64_t given = 0;
	char body[64];

	(void)status;
	if (a->count > 0 && (!number_parse_u64(slice_of_string(a->words[0]), &given) || given == 0))
		die(STATUS_USAGE, "%s is not a valid job ID", a->words[0]);
	wanted = given;
	need_operator(o, "cancel");
	for (unsigned tries = 0; tries < TRIES; tries++) {
		struct topology *now;
		json_t *stats = client_cluster_latest(o, &now);
		bool runs = job_runs(stats, &id);
		json_t *result = NULL;

		wanted = wanted == 0 ? id : wanted;
		if (tries == 0 && (!runs || id != wanted))
			die(STATUS_REFUSED, "job %llu is not running", wanted);
		if (!runs || id != wanted)
			result = json_pack("{s:I, s:s}", "job", (json_int_t)wanted, "state",
			    id == wanted ? state_of(stats) : "done");
		(void)snprintf(body, sizeof(body), "cancel %llu", wanted);
		if (result == NULL)
			(void)ask_node(o, now, tries, slice_of_string(body));
		json_decref(stats);
		topology_free(&now);
		if (result != NULL)
			return result;
		rest(POLL_MS);
	}
	die(STATUS_REFUSED, "job %llu is still running; check for quorum with ringctl status",
	    wanted);
}

void
print_cancel(json_t *result)
{
	print_jobs(result);
}
