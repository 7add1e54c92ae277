/* ringctl/commands/stop.c: `prepare-stop` says, or waits until, a node can stop.
 *
 * The node decides (server/membership/changes/stop_intent.h). This program keeps the time, and
 * repeats its request on one connection. If it dies, the node withdraws its intent.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/quantity.h"
#include "base/text_file.h"
#include "ringctl/commands/stop_pod.h"
#include "ringctl/time_limit.h"

#define POLL_MS  100u
#define TELL_MS  60000u
#define FORCE_MS 10000u /* the default deadline of --force */
#define HURRY_MS 60000u /* before the deadline, or a quarter of the time if that is less */

/* A node is given up if it has never answered, or is silent for longer than a command can take. */
#define FIRST_ANSWER_MS 10000u
#define SILENCE_MS      35000u

#define NEVER UINT64_MAX

/* Times are those of monotonic_ms. */
struct stop {
	const struct options *o;
	uint64_t begun, delay_ends, hurries_at, deadline;
	bool gives_up; /* there is no deadline, so PATIENCE applies */
	struct time_limit time_limit;
	struct stop_request request;
	struct stop_pod pod;

	struct address address;
	struct peer_client *op;
	const char *why; /* the node has not answered */
	json_t *answer;  /* the latest, or NULL */
	long long first_round, round;
	uint64_t silent_at;

	char told[STOP_REASON_MAX];
	uint64_t told_at;
};

/* ---------------------------------------------------------------- the schedule */

static uint64_t
duration_of(const struct options *o, enum option_id id, const char *name, uint64_t otherwise)
{
	const char *text = option_text(o, id);
	uint64_t ms;

	if (text == NULL)
		return otherwise;
	if (!quantity_parse(text_trimmed(slice_of_string(text)), "seconds", "milliseconds", &ms))
		die(STATUS_USAGE,
		    "invalid --%s %s: expected a number of seconds, or a duration such as 5m", name,
		    text);
	return MIN(ms, NEVER / 2);
}

static void
plan(struct stop *s)
{
	const struct options *o = s->o;
	const uint64_t limit =
	    duration_of(o, OPTION_DEADLINE, "deadline", o->force ? FORCE_MS : NEVER);

	s->begun = monotonic_ms();
	s->delay_ends = s->begun + duration_of(o, OPTION_DELAY, "delay", 0);
	s->silent_at = MAX(s->delay_ends, s->begun + MIN(limit, FIRST_ANSWER_MS));
	s->hurries_at = s->deadline = NEVER;
	s->gives_up = limit == NEVER;
	if (limit == NEVER) {
		s->time_limit = time_limit_begin(o, o->wait);
		s->time_limit.end += s->delay_ends - s->begun;
		return;
	}
	s->deadline = s->begun + limit;
	s->hurries_at = o->force ? s->begun : s->deadline - MIN(limit / 4, HURRY_MS);
}

static enum stop_step
step_at(const struct stop *s, uint64_t now)
{
	if (now >= s->deadline)
		return STOP_NOW;
	if (now < s->delay_ends)
		return STOP_ANNOUNCE;
	return now >= s->hurries_at ? STOP_HURRY : STOP_WAIT;
}

static void
update_request(struct stop *s)
{
	const long long uptime = figure_number(text_in(s->answer, "stop_uptime"));

	stop_pod_look(&s->pod, s->o, &s->request);
	if (s->op != NULL && option_text(s->o, OPTION_WATCH_DNS) != NULL &&
	    stop_pod_is_orphan(&s->pod, s->op, uptime)) {
		s->hurries_at = 0;
		s->deadline = MIN(s->deadline, monotonic_ms() + FORCE_MS);
	}
	s->request.step = step_at(s, monotonic_ms());
}

/* ---------------------------------------------------------------- the node */

/* Asks the client port for an unusual peer port. Returns false for a standalone server. */
static bool
find_peer_port(struct stop *s)
{
	struct topology *t;
	const char *why;
	json_t *stats = client_cluster_at(s->o, &s->address, &t, &why);
	unsigned self;

	if (stats == NULL && strcmp(why, strerror(ECONNREFUSED)) == 0)
		client_give_up(s->o, why);
	if (stats == NULL)
		return why != client_no_member;
	if (s->address.peer_port == 0 || s->address.guessed) {
		if (topology_find(t, slice_of_string(string_in(stats, "self")), &self)) {
			const struct address listed = address_of(topology_node(t, self));

			if (slice_has_prefix(s->address.host, "/"))
				s->address = listed;
			s->address.peer_port = listed.peer_port;
		}
	}
	s->address.guessed = false;
	topology_free(&t);
	json_decref(stats);
	return true;
}

/* Returns whether the answer is from a round that has begun after the first request. */
static bool
ask(struct stop *s)
{
	const bool is_first = s->op == NULL;
	char text[STOP_REQUEST_MAX];
	long long round;

	stop_request_write(&s->request, text);
	if (is_first)
		s->op = operator_open(s->o, &s->address, &s->why);
	json_decref(s->answer);
	s->answer = s->op != NULL ? operator_group_on(s->op, text, &s->why) : NULL;
	if (s->answer == NULL) {
		operator_close(&s->op);
		return false;
	}
	if (text_in(s->answer, "stop_rounds") == NULL)
		die(STATUS_REFUSED,
		    "%s runs a release before 0.5.0; run ringctl wait before you stop it",
		    s->o->server);
	round = figure_number(text_in(s->answer, "stop_rounds"));
	if (is_first)
		s->first_round = round;
	if (round != s->round)
		s->silent_at = MIN(monotonic_ms() + SILENCE_MS,
		    MAX(s->deadline, monotonic_ms() + FIRST_ANSWER_MS));
	s->round = round;
	s->why = "the node is hung or shutting down";
	return round >= s->first_round + 2;
}

static void
require_life(const struct stop *s)
{
	const bool has_exited = strcmp(s->why, strerror(ECONNREFUSED)) == 0;

	if (strcmp(s->why, refusal_text(REFUSAL_SECRET)) == 0 && monotonic_ms() >= s->delay_ends)
		die(STATUS_REFUSED, "%s %s", s->o->server, s->why);
	if (monotonic_ms() >= (has_exited ? s->delay_ends : s->silent_at))
		client_give_up(s->o, s->why);
}

/* ---------------------------------------------------------------- the command */

static bool
answer_has(const struct stop *s, const char *flag)
{
	return figure_number(text_in(s->answer, flag)) != 0;
}

static void
tell_reason(struct stop *s, const char *reason)
{
	if (s->request.step >= STOP_WAIT)
		stop_pod_report(&s->pod, s->o, reason);
	if (strcmp(s->told, reason) == 0 && monotonic_ms() - s->told_at < TELL_MS)
		return;
	(void)fprintf(stderr, "ringctl: waiting: %s\n", reason);
	(void)snprintf(s->told, sizeof(s->told), "%s", reason);
	s->told_at = monotonic_ms();
}

static void
await_verdict(struct stop *s)
{
	for (;;) {
		const bool is_fresh = ask(s);
		const char *reason = text_in(s->answer, "stop_reason");

		if (is_fresh && (s->o->dry_run || answer_has(s, "stop_allowed")))
			return;
		if (is_fresh && reason != NULL) {
			if (s->gives_up && time_limit_with_nodes_is_over(&s->time_limit))
				return;
			tell_reason(s, reason);
		}
		require_life(s);
		rest(POLL_MS);
		if (!s->o->dry_run)
			update_request(s);
	}
}

json_t *
run_prepare_stop(const struct options *o, const struct arguments *a, enum status *status)
{
	struct stop s = {.o = o, .round = -1};
	struct slice list = slice_of_string(o->server);
	const char *reason;
	json_t *result;

	(void)a;
	plan(&s);
	if (!address_next(&list, &s.address) || list.len > 0)
		die(STATUS_USAGE, "prepare-stop applies to one node; name it with --server");
	if (!find_peer_port(&s))
		die(STATUS_REFUSED,
		    "prepare-stop applies only to a cluster; stop a standalone server with SIGTERM");
	need_operator(o, "prepare-stop");
	s.request.step = o->dry_run ? STOP_CHECK : STOP_ANNOUNCE;
	await_verdict(&s);
	reason = text_in(s.answer, "stop_reason");
	if (reason != NULL && (!o->force || o->dry_run))
		*status = STATUS_REFUSED;
	if (reason != NULL && !o->dry_run && answer_has(&s, "stop_allowed"))
		stop_pod_report_cost(o, reason);
	result = json_pack("{s:b, s:b, s:b, s:o?, s:f}", "safe", reason == NULL, "cleared",
	    !o->dry_run && answer_has(&s, "stop_allowed"), "together",
	    answer_has(&s, "stop_together"), "reason",
	    reason != NULL ? json_of(slice_of_string(reason)) : NULL, "seconds",
	    (double)(monotonic_ms() - s.begun) / 1000);
	stop_pod_fini(&s.pod);
	operator_close(&s.op);
	json_decref(s.answer);
	return result;
}

void
print_prepare_stop(json_t *result)
{
	const char *reason = text_in(result, "reason");

	if (json_is_true(json_object_get(result, "together")))
		(void)puts("all running nodes are stopping together");
	else if (reason == NULL)
		(void)puts("the node can stop safely");
	else if (json_is_true(json_object_get(result, "cleared")))
		(void)printf("the node waits no longer, although %s\n", reason);
	else
		(void)printf("the node cannot stop safely: %s\n", reason);
}
