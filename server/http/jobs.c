/* server/http/jobs.c: /v1/admin: has the nodes of a cluster take their keys again, and tells of jobs (cluster/agreement/job.h).
 *
 * A node owns no keys where an operator has given them to others (ringctl failover), or where it came back and nobody has said since that
 * it may. A job whose goal is the present list with all nodes in their places gives them back, step by step. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/json.h"
#include "base/number.h"
#include "cluster/topology.h"
#include "server/core/errand.h"
#include "server/core/worker.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/link/cluster.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/thread.h"

/* So long a worker may take to tell the list. */
#define PATIENCE_MS 500

/* The voters begin a job within a moment, if most of them are heard. It is looked for so often, at these distances. */
#define LOOKS   100u
#define LOOK_MS 20

/* ---------------------------------------------------------------- what there is */

struct job {
	uint64_t id;
	enum map_job_state state;
	char *goal; /* from malloc, or NULL */
};

static struct job
last_job(const struct http_site *site)
{
	struct job job;

	job.id = job_board_read(&site->server->cluster->job, &job.state, &job.goal);
	return job;
}

static void
write_job(void *context, FILE *out)
{
	const struct job *job = context;
	struct json j = {out, false};

	ASSERT(job->state < MAP_JOB_STATES);
	json_open(&j, NULL, '{');
	json_put_number(&j, "id", job->id);
	json_put_string(&j, "state", slice_of_string(job_state_name(job->state)));
	json_close(&j, '}');
	(void)fputc('\n', out);
}

/* Sends JOB, and frees its goal. */
static void
send_job(struct evhttp_request *request, int status, struct job job)
{
	struct shared_text *text = shared_text_new(write_job, &job);

	free(job.goal);
	reply_shared(request, status, REPLY_JSON, text);
	shared_text_release(&text);
}

void
jobs_answer(struct http_site *site, struct evhttp_request *request, const char *id)
{
	struct job job;
	uint64_t wanted;

	if (!number_parse_u64(slice_of_string(id), &wanted) || wanted == 0) {
		reply_error(request, HTTP_BADREQUEST, "the job ID must be a number");
		return;
	}
	if (site->server->cluster == NULL) {
		reply_error(request, HTTP_NOTFOUND, "this server is not part of a cluster");
		return;
	}
	job = last_job(site);
	if (job.id == wanted) {
		send_job(request, HTTP_OK, job);
		return;
	}
	free(job.goal);
	reply_error(request, HTTP_NOTFOUND,
	    job.id > wanted ? "that job has been superseded by a newer one" : "job not found");
}

/* ---------------------------------------------------------------- a new one */

/* The list of the cluster, as a worker has it. */
struct list {
	struct errand errand;
	struct topology *copy; /* NULL where memory was out */
};

static void
copy_list(struct errand *errand, struct worker *w)
{
	struct list *list = (struct list *)(void *)((char *)errand - offsetof(struct list, errand));
	const struct topology *t = w->cluster->topology;

	(void)topology_renew(&list->copy, t, topology_epoch(t));
}

/* Returns the present list; NULL where no worker has told it. */
static struct topology *
present_list(struct http_site *site)
{
	struct list list = {0};

	if (errand_init(&list.errand, copy_list))
		(void)errand_run(site->server, &list.errand, PATIENCE_MS);
	errand_fini(&list.errand);
	return list.copy;
}

/* Looks whether a job runs or has ended that is newer than the one before. NOTE counts the looks, above the id of the one before. */
static void
look(struct http_site *site, struct evhttp_request *request, uint64_t note)
{
	const uint64_t before = note % (TOPOLOGY_EPOCH_MAX + 1);
	struct job job = last_job(site);

	if (job.id > before || job.state == MAP_JOB_RUNS) {
		send_job(request, REPLY_ACCEPTED, job);
		return;
	}
	free(job.goal);
	if (note / (TOPOLOGY_EPOCH_MAX + 1) < LOOKS)
		exchange_wait(site, request, LOOK_MS, look, note + TOPOLOGY_EPOCH_MAX + 1);
	else
		reply_error(request, HTTP_SERVUNAVAIL,
		    "the cluster did not start the job; check for quorum with ringctl status");
}

/* Asks the voters for a job that ends with all nodes of LIST in their places. */
static bool
ask_voters(struct cluster *cl, const struct topology *list)
{
	struct topology *goal;
	char *body;
	int n = -1;

	ASSERT(topology_epoch(list) < TOPOLOGY_EPOCH_MAX);
	if (topology_unmarked(&goal, list, topology_epoch(list) + 1) == TOPOLOGY_OK)
		n = asprintf(&body, "return %.*s", (int)topology_encode(goal).len,
		    topology_encode(goal).ptr);
	topology_free(&goal);
	if (n < 0)
		return false;
	membership_thread_ask_for_job(cl->thread, slice_of(body, (size_t)n));
	free(body);
	return true;
}

void
jobs_rebalance(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	struct cluster *cl = site->server->cluster;
	char client[ACCESS_CLIENT_MAX];
	struct topology *list;
	struct job before;

	(void)rest;
	if (cl == NULL || !votes_rule(cl)) {
		reply_error(request, REPLY_CONFLICT,
		    cl == NULL
			? "this server is not part of a cluster"
			: "rebalance requires automatic failover, which is off; use ringctl failover --back NODE instead");
		return;
	}
	before = last_job(site);
	free(before.goal);
	list = present_list(site);
	access_client(request, client);
	membership_thread_note_request(cl->thread, client, SLICE_LITERAL(""));
	if (list == NULL || !ask_voters(cl, list))
		reply_error(request, HTTP_SERVUNAVAIL, "the server is too busy; try again later");
	else
		look(site, request, before.id);
	topology_free(&list);
}
