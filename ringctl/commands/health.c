/* ringctl/commands/health.c: whether all nodes are up, have one list of nodes, and have what it gives them.
 *
 * Two nodes that come to hold the same keys, because one has started anew or the list has changed, compare what they
 * have. A node has caught up when it has done so with all others, and each side says so: one that has just been started
 * may not be known to the others yet.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/moves.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/node_progress.h"
#include "ringctl/commands/room.h"
#include "ringctl/commands/standalone.h"
#include "ringctl/time_limit.h"

#define SECOND    1000000u
#define LAG_MAX   SECOND /* copies that are further behind are worth a word */
#define GLANCE_MS 500    /* how long a node may take where not all must be asked */
#define START_US                                                                                   \
	(5u * SECOND) /* what a node takes at most from its start to its first comparison */

/* What one node says; the pointers are NULL where it does not. */
struct said {
	json_t *cluster, *replication;
	struct topology *t;
	const char *why; /* it says nothing */
};

struct health {
	struct options o;
	const struct topology *t;
	json_t *seen; /* `stats cluster` of the node that was asked first */
	struct said nodes[TOPOLOGY_NODES_MAX];
	json_t *troubles;
};

/* ---------------------------------------------------------------- asking */

/* The figure NAME about node J that STATS has; OTHERWISE where it is not there: older nodes lack some. */
static uint64_t
figure(const struct health *h, json_t *stats, unsigned j, const char *name, uint64_t otherwise)
{
	return figure_unsigned(node_figure(stats, topology_node_name(h->t, j), name), otherwise);
}

static bool
is_unreachable(const struct health *h, unsigned i)
{
	const char *state = node_figure(h->seen, topology_node_name(h->t, i), "state");

	return state != NULL && strcmp(state, "unreachable") == 0;
}

static void
ask(void *health, unsigned i)
{
	struct health *h = health;
	struct said *said = &h->nodes[i];
	struct address a = address_of(topology_node(h->t, i));

	/* Its client port is open, but would not answer. */
	if (figure(h, h->seen, i, "load_total_bytes", 0) > 0) {
		said->why = "it is starting";
		return;
	}
	said->cluster = client_cluster_at(&h->o, &a, &said->t, &said->why);
	if (said->cluster == NULL)
		return;
	said->replication = client_replication_at(&h->o, topology_node(h->t, i), &said->why);
	if (said->replication != NULL)
		return;
	json_decref(said->cluster);
	said->cluster = NULL;
	topology_free(&said->t);
}

static void
forget(struct health *h)
{
	for (unsigned i = 0; i < topology_count(h->t); i++) {
		json_decref(h->nodes[i].cluster);
		json_decref(h->nodes[i].replication);
		topology_free(&h->nodes[i].t);
	}
}

/* ---------------------------------------------------------------- troubles */

/* Adds what is wrong with node I, for US microseconds already; 0: nobody knows. findings.c lists
 * the values of KIND. */
static json_t *
add(struct health *h, unsigned i, const char *kind, enum status status, uint64_t us,
    const char *text)
{
	json_t *one =
	    json_pack("{s:o, s:i, s:s, s:s}", "node", json_of(topology_node_name(h->t, i)),
		"status", (int)status, "text", text, "kind", kind);

	if (us > 0) {
		(void)json_object_set_new(one, "seconds", json_integer((json_int_t)(us / SECOND)));
		(void)json_object_set_new(
		    one, "since", json_integer((json_int_t)time(NULL) - (json_int_t)(us / SECOND)));
	}
	(void)json_array_append_new(h->troubles, one);
	return one;
}

static void
mark(json_t *trouble, const char *name, uint64_t value)
{
	(void)json_object_set_new(trouble, name, json_integer((json_int_t)value));
}

static void
set_reason(json_t *trouble, const char *reason)
{
	(void)json_object_set_new(trouble, "reason", json_of(slice_of_string(reason)));
}

/* Node I does not answer here, but the node that was asked first has its figures: a tunnel or a published port may
 * lead to one node alone. False where these do not tell: nodes of version 0.1.0 lack one. */
static bool
judge_by_figures(struct health *h, unsigned i)
{
	uint64_t due = figure(h, h->seen, i, "due_us", UINT64_MAX);

	if (is_unreachable(h, i) || due == UINT64_MAX)
		return false;
	if (figure(h, h->seen, i, "epoch", 0) != topology_epoch(h->t))
		(void)add(h, i, "topology_differs", STATUS_LISTS, 0, "has a different topology");
	else if (due > 0)
		(void)add(h, i, "catching_up", STATUS_CATCHING_UP, due, "is catching up");
	return true;
}

/* Node I says nothing. Those that do tell since when they do not reach it. */
static void
judge_silent(struct health *h, unsigned i)
{
	bool linked = !is_unreachable(h, i);
	char text[256];
	uint64_t us = 0;

	for (unsigned j = 0; j < topology_count(h->t); j++) {
		uint64_t down = figure(h, h->nodes[j].replication, i, "down_us", 0);

		us = down > us ? down : us;
	}
	(void)snprintf(text, sizeof(text), "%s (%s)",
	    linked ? "is up, but does not respond to ringctl" : "is down", h->nodes[i].why);
	if (linked)
		(void)add(h, i, "not_responding", STATUS_NOT_ASKED, 0, text);
	else
		set_reason(add(h, i, "node_down", STATUS_DOWN, us, text), h->nodes[i].why);
}

/* Whether node I tells how it gets along with the others of the list. */
static bool
agrees(const struct health *h, unsigned i)
{
	const struct topology *theirs = h->nodes[i].t;

	return h->nodes[i].replication != NULL && topology_epoch(theirs) == topology_epoch(h->t) &&
	    topology_digest(theirs) == topology_digest(h->t);
}

static void
add_other_list(struct health *h, unsigned i)
{
	unsigned long long theirs = topology_epoch(h->nodes[i].t), here = topology_epoch(h->t);
	char text[128];

	if (theirs == here)
		(void)snprintf(
		    text, sizeof(text), "has a different topology with the same epoch %llu", here);
	else
		(void)snprintf(text, sizeof(text),
		    "has topology epoch %llu, while another node has epoch %llu", theirs, here);
	(void)add(h, i, "topology_differs", STATUS_LISTS, 0, text);
}

/* Whether node I, which answers, is out of reach for another one that does. */
static bool
is_cut_off(struct health *h, unsigned i)
{
	for (unsigned j = 0; j < topology_count(h->t); j++) {
		struct slice other = topology_node_name(h->t, j);
		char text[TOPOLOGY_NAME_MAX + 64];

		if (j == i || !agrees(h, j) ||
		    figure(h, h->nodes[j].replication, i, "links", 1) > 0)
			continue;
		(void)snprintf(text, sizeof(text), "responds, but %.*s cannot reach it",
		    (int)other.len, other.ptr);
		mark(add(h, i, "partitioned", STATUS_DOWN,
			 figure(h, h->nodes[j].replication, i, "down_us", 0), text),
		    "answers", 1);
		return true;
	}
	return false;
}

/* ---------------------------------------------------------------- catching up */

static bool
has_compared(const struct health *h, unsigned i, unsigned j)
{
	uint64_t epoch = topology_epoch(h->t);

	return figure(h, h->nodes[i].replication, j, "compared", epoch) == epoch;
}

/* Whether the comparison of I and J is due only because J has started anew: then it is J that catches up. */
static bool
waits_for_other(const struct health *h, unsigned i, unsigned j)
{
	uint64_t mine = figure(h, h->seen, i, "uptime", 0),
		 theirs = figure(h, h->seen, j, "uptime", 0);

	return mine > theirs + 1 &&
	    figure(h, h->nodes[i].replication, j, "due_us", theirs * SECOND) + START_US >=
	    theirs * SECOND;
}

/* About how many items node I has when it has all: what the others have for their shares of the ring, for its own. */
static uint64_t
expected_items(const struct health *h, unsigned i)
{
	uint64_t items = 0, held = 0;

	for (unsigned j = 0; j < topology_count(h->t); j++) {
		if (j == i || h->nodes[j].replication == NULL)
			continue;
		items += figure(h, h->seen, j, "curr_items", 0);
		held += moves_held(h->t, j) >> 16;
	}
	return held == 0
	    ? 0
	    : (uint64_t)((double)items * (double)(moves_held(h->t, i) >> 16) / (double)held);
}

static void
add_progress(struct health *h, unsigned i, json_t *one)
{
	uint64_t items = figure(h, h->seen, i, "curr_items", 0), all = expected_items(h, i);

	if (all <= items || topology_options(h->t)->replicas == 0)
		return;
	mark(one, "items", items);
	mark(one, "of_items", all);
}

static bool
is_catching_up(struct health *h, unsigned i)
{
	uint64_t us = 0, epoch = topology_epoch(h->t);
	unsigned due = 0;

	for (unsigned j = 0; j < topology_count(h->t); j++) {
		if (j == i || !agrees(h, j) || (has_compared(h, i, j) && has_compared(h, j, i)) ||
		    waits_for_other(h, i, j))
			continue;
		due++;
		if (figure(h, h->nodes[i].replication, j, "due_us", 0) > us)
			us = figure(h, h->nodes[i].replication, j, "due_us", 0);
	}
	if (due == 0 && figure_unsigned(text_in(h->nodes[i].replication, "marked"), epoch) == epoch)
		return false;
	add_progress(h, i, add(h, i, "catching_up", STATUS_CATCHING_UP, us, "is catching up"));
	return true;
}

/* Whether node I lacks changes that another has made a while ago. */
static void
judge_lag(struct health *h, unsigned i)
{
	uint64_t us = 0, changes = 0;
	char text[128];

	for (unsigned j = 0; j < topology_count(h->t); j++) {
		uint64_t lag = figure(h, h->nodes[j].replication, i, "lag_us", 0);

		if (lag <= us)
			continue;
		us = lag;
		changes = figure(h, h->nodes[j].replication, i, "lag_operations", 0);
	}
	if (us <= LAG_MAX)
		return;
	(void)snprintf(text, sizeof(text), "is lagging: %llu writes have not been replicated to it",
	    (unsigned long long)changes);
	mark(add(h, i, "lagging", STATUS_CATCHING_UP, us, text), "changes", changes);
}

/* Adds the state that node I reports itself, if it is not ready. Nodes of version 0.2.0 report none.
 * A start is worth a line only if the node has no TROUBLE so far. */
static void
judge_readiness(struct health *h, unsigned i, bool trouble)
{
	json_t *stats = h->nodes[i].cluster != NULL ? h->nodes[i].cluster : h->seen;
	struct slice name = topology_node_name(h->t, i);
	const char *state = node_figure(stats, name, "health"),
		   *reason = node_figure(stats, name, "health_reason");
	bool starting = state != NULL && strcmp(state, "starting") == 0;
	char text[512];
	json_t *one;

	if (figure(h, stats, i, "ready", 1) != 0 || state == NULL || reason == NULL ||
	    (starting && trouble))
		return;
	(void)snprintf(text, sizeof(text), "is not ready: %s", reason);
	one = add(h, i, "not_ready", starting ? STATUS_CATCHING_UP : STATUS_NOT_READY, 0, text);
	(void)json_object_set_new(one, "health", json_string(state));
	set_reason(one, reason);
}

/* A relayed link works, so the node is ready. The network is broken all the same. */
static void
judge_relays(struct health *h, unsigned i)
{
	if (figure(h, h->nodes[i].cluster != NULL ? h->nodes[i].cluster : h->seen, i,
		"relayed_peers", 0) > 0)
		(void)add(h, i, "link_relayed", STATUS_NOT_READY, 0,
		    "cannot reach a peer directly, and relays through another node");
}

json_t *
health_of_journal(struct slice node, const char *state, long long behind_seconds)
{
	json_t *text;

	if (state == NULL || strcmp(state, "ok") == 0)
		return NULL;
	if (strcmp(state, "behind") == 0)
		text = json_sprintf(
		    "has a journal that is %lld s behind: its disk is too slow or hung",
		    behind_seconds);
	else if (strcmp(state, "full") == 0)
		text = json_string("has a journal on a full disk");
	else
		text =
		    json_sprintf("has a journal that has failed and is %lld s behind: see its log",
			behind_seconds);
	return json_pack("{s:o, s:i, s:o, s:s, s:o*}", "node", json_of(node), "status",
	    STATUS_NOT_READY, "text", text, "kind", "journal_behind", "reason",
	    behind_seconds > 0
		? json_sprintf("%lld s of writes are not on the disk", behind_seconds)
		: NULL);
}

static void
judge_journal(struct health *h, unsigned i)
{
	json_t *stats = h->nodes[i].cluster != NULL ? h->nodes[i].cluster : h->seen;
	const struct slice name = topology_node_name(h->t, i);
	json_t *trouble = health_of_journal(name, node_figure(stats, name, "journal_state"),
	    (long long)figure(h, stats, i, "journal_behind_seconds", 0));

	if (trouble != NULL)
		(void)json_array_append_new(h->troubles, trouble);
}

static bool
awaits_room(struct health *h, unsigned i)
{
	const char *reason = room_awaited(h->nodes[i].cluster, topology_node_name(h->t, i));
	char text[512];

	if (reason == NULL)
		return false;
	(void)snprintf(text, sizeof(text), ROOM_TROUBLE, reason);
	(void)add(h, i, "no_room", STATUS_CATCHING_UP, 0, text);
	return true;
}

/* Adds what the other nodes, and ringctl itself, see of node I. */
static void
judge(struct health *h, unsigned i, bool all)
{
	if (h->nodes[i].cluster == NULL) {
		if (!judge_by_figures(h, i) && (all || is_unreachable(h, i)))
			judge_silent(h, i);
	} else if (!agrees(h, i)) {
		add_other_list(h, i);
	} else if (!is_cut_off(h, i) && !awaits_room(h, i) && !is_catching_up(h, i)) {
		judge_lag(h, i);
	}
}

json_t *
health_troubles(const struct options *o, const struct topology *t, json_t *seen, bool all)
{
	struct health *h = allocated(calloc(1, sizeof(*h)));
	json_t *troubles = allocated(json_array());

	*h = (struct health){.o = *o, .t = t, .seen = seen, .troubles = troubles};
	if (!all && h->o.timeout > GLANCE_MS)
		h->o.timeout = GLANCE_MS;
	in_parallel((unsigned)topology_count(t), ask, h);
	for (unsigned i = 0; i < topology_count(t); i++) {
		size_t before = json_array_size(troubles);

		judge(h, i, all);
		if (json_array_size(troubles) > before)
			node_progress_add(json_array_get(troubles, before), seen);
		judge_readiness(h, i, json_array_size(troubles) > before);
		judge_relays(h, i);
		judge_journal(h, i);
	}
	durability_add_troubles(troubles, t, seen);
	forget(h);
	free(h);
	return troubles;
}

void
health_holders(json_t *troubles, const struct topology *t, struct moves_node *known, bool *changing)
{
	json_t *one;
	size_t i;

	for (i = 0; i < topology_count(t); i++)
		known[i] = (struct moves_node){.has = true};
	*changing = false;
	json_array_foreach(troubles, i, one)
	{
		json_int_t status = number_in(one, "status");
		const char *name = text_in(one, "node");
		bool catches_up = status == STATUS_CATCHING_UP &&
		    json_object_get(one, "changes") == NULL &&
		    json_object_get(one, "health") == NULL;
		unsigned node;

		if ((status != STATUS_DOWN && !catches_up) || name == NULL ||
		    !topology_find(t, slice_of_string(name), &node))
			continue;
		known[node].has = false;
		*changing |= catches_up || json_object_get(one, "answers") != NULL;
	}
}

/* ---------------------------------------------------------------- telling */

enum status
health_status(json_t *troubles)
{
	json_int_t lowest = 0;
	json_t *one;
	size_t i;

	json_array_foreach(troubles, i, one)
	{
		json_int_t status = number_in(one, "status");

		if (lowest == 0 || status < lowest)
			lowest = status;
	}
	return (enum status)lowest;
}

void
health_tell_course(json_t *trouble, char *text, size_t size)
{
	json_t *since = json_object_get(trouble, "since"),
	       *items = json_object_get(trouble, "items");
	time_t when = (time_t)json_integer_value(since);
	char clock[32] = "";
	struct tm tm;
	int n;

	if (since != NULL && localtime_r(&when, &tm) != NULL)
		(void)strftime(clock, sizeof(clock), " since %F %T", &tm);
	n = snprintf(text, size, "%s", clock);
	if (since != NULL && n > 0 && (size_t)n < size)
		n += snprintf(
		    text + n, size - (size_t)n, " (%lld s)", number_in(trouble, "seconds"));
	if (items != NULL && n >= 0 && (size_t)n < size)
		(void)snprintf(text + n, size - (size_t)n, ": %lld of about %lld items received",
		    json_integer_value(items), number_in(trouble, "of_items"));
	node_progress_append(trouble, text, size);
}

void
health_tell(json_t *trouble, char *text, size_t size)
{
	char course[256];

	health_tell_course(trouble, course, sizeof(course));
	(void)snprintf(
	    text, size, "%s %s%s", text_in(trouble, "node"), text_in(trouble, "text"), course);
}

/* ---------------------------------------------------------------- wait */

#define POLL_MS     200
#define HOPELESS_MS 10000u /* a node that does not tell for so long will not by waiting */
#define TELL_MS     10000u /* from one line about what is waited for to the next */
#define STEP_MS     10000u /* how long the next step of a join is awaited */

/* What wait knows of the topology. */
struct outlook {
	unsigned nodes;
	const struct time_limit *time_limit;
	uint64_t epoch; /* the last one in which all was well, and since when */
	uint64_t since;
	uint64_t failback_seconds; /* until the last delayed failback */
};

/* A node that has joined or returned loses its mark "+" in a last step, which starts another resync.
 * A drained node can keep the mark, so the step is awaited only for a while. */
static bool
awaits_step(const struct topology *t, struct outlook *outlook)
{
	const uint64_t now = monotonic_ms();

	if (outlook->epoch != topology_epoch(t))
		outlook->since = now;
	outlook->epoch = topology_epoch(t);
	return topology_replaced(t) > 0 && outlook->failback_seconds == 0 &&
	    now < outlook->since + STEP_MS && now + STEP_MS < outlook->time_limit->end;
}

/* Nodes of release 0.1.0 report no voters, and never vote. */
static bool
awaits_first_vote(const struct options *o, const struct topology *t, json_t *seen)
{
	return node_figure(seen, topology_node_name(t, 0), "voters") != NULL &&
	    highest_figure(t, seen, "voters") == 0 && will_vote(o, t);
}

/* What is wrong at present; STATUS_NO_SERVER where nobody can be asked, with a text about it. */
static enum status
look(const struct options *o, char *text, size_t size, struct outlook *outlook)
{
	const char *why;
	struct topology *t;
	json_t *seen = client_cluster_try(o, &t, &why), *troubles;
	unsigned long long job;
	enum status status;

	if (seen == NULL && client_is_refusal(why))
		client_give_up(o, why);
	if (seen == NULL) {
		(void)snprintf(
		    text, size, "%s is not responding: %s%s", o->server, why, address_hint(o, why));
		return STATUS_NO_SERVER;
	}
	outlook->nodes = (unsigned)topology_count(t);
	outlook->failback_seconds = (uint64_t)highest_figure(t, seen, "failback_wait_seconds");
	troubles = health_troubles(o, t, seen, true);
	status = health_status(troubles);
	for (size_t i = 0; i < json_array_size(troubles); i++)
		if (number_in(json_array_get(troubles, i), "status") == (json_int_t)status) {
			health_tell(json_array_get(troubles, i), text, size);
			break;
		}
	if (status == STATUS_OK && job_runs(seen, &job)) {
		(void)snprintf(text, size, "membership change in progress (job %llu)", job);
		status = STATUS_CATCHING_UP;
	} else if (status == STATUS_OK && awaits_first_vote(o, t, seen)) {
		(void)snprintf(text, size,
		    "the new cluster has not chosen its voters, so it cannot fail over yet");
		status = STATUS_CATCHING_UP;
	} else if (status == STATUS_OK && awaits_step(t, outlook)) {
		(void)snprintf(
		    text, size, "a new or restarted node is not yet the primary for its keys");
		status = STATUS_CATCHING_UP;
	}
	json_decref(troubles);
	json_decref(seen);
	topology_free(&t);
	return status;
}

json_t *
run_wait(const struct options *o, const struct arguments *a, enum status *status)
{
	const uint64_t begun = monotonic_ms();
	struct time_limit time_limit = time_limit_begin(o, o->wait);
	enum status told = STATUS_OK, found;
	uint64_t again = 0, since = begun;
	char text[1024] = "";
	struct outlook outlook = {.time_limit = &time_limit};

	(void)a;
	(void)status;
	while ((found = look(o, text, sizeof(text), &outlook)) != STATUS_OK) {
		if (found != told)
			since = monotonic_ms();
		if (time_limit_with_nodes_is_over(&time_limit) ||
		    (found == STATUS_NOT_ASKED && monotonic_ms() - since >= HOPELESS_MS))
			die(found, "timed out after %llu s: %s",
			    (unsigned long long)(monotonic_ms() - begun) / 1000, text);
		if (found != told || monotonic_ms() >= again) {
			(void)fprintf(stderr, "ringctl: waiting: %s\n", text);
			again = monotonic_ms() + TELL_MS;
		}
		told = found;
		rest(POLL_MS);
	}
	return json_pack("{s:i, s:f, s:o*}", "nodes", (int)outlook.nodes, "seconds",
	    (double)(monotonic_ms() - begun) / 1000, "failback_wait_seconds",
	    outlook.failback_seconds > 0 ? json_integer((json_int_t)outlook.failback_seconds)
					 : NULL);
}

void
print_wait(json_t *result)
{
	(void)printf("all %lld nodes are up and have caught up\n", number_in(result, "nodes"));
	if (json_object_get(result, "failback_wait_seconds") != NULL)
		(void)printf("a node fails back in %lld s, or as soon as another node stops\n",
		    number_in(result, "failback_wait_seconds"));
}

/* ---------------------------------------------------------------- ready */

/* Returns the name of the node that has given STATS. */
static struct slice
name_of_self(json_t *stats, const struct topology *t)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const char *state = node_figure(stats, topology_node_name(t, i), "state");

		if (state != NULL && strcmp(state, "self") == 0)
			return topology_node_name(t, i);
	}
	die(STATUS_NOT_READY, "the node is not in the cluster's topology");
}

/* A node of version 0.2.0 reports no health, and is ready if it answers. */
static json_t *
member_ready(json_t *stats, struct slice name, enum status *status)
{
	const char *figure = node_figure(stats, name, "ready");
	const bool ready = figure == NULL || strcmp(figure, "0") != 0;

	*status = ready ? STATUS_OK : STATUS_NOT_READY;
	return json_pack("{s:b, s:s?, s:s?}", "ready", ready, "health",
	    node_figure(stats, name, "health"), "reason",
	    node_figure(stats, name, "health_reason"));
}

bool
is_sidecar(const struct options *o, json_t *stats)
{
	const char *self = json_string_value(json_object_get(stats, "self")), *why;
	struct slice list = slice_of_string(o->server);
	struct address a;
	json_t *own;

	if ((self != NULL && self[0] != '\0') || !address_next(&list, &a) ||
	    (own = client_group_at(o, &a, "sidecar", "known_nodes", &why)) == NULL)
		return false;
	json_decref(own);
	return true;
}

json_t *
run_ready(const struct options *o, const struct arguments *a, enum status *status)
{
	struct topology *t;
	json_t *stats = client_own_figures(o), *result;

	(void)a;
	/* A peer that hangs must not delay a probe. */
	if (stats != NULL) {
		result = member_ready(stats, slice_of_string(text_in(stats, "self")), status);
		json_decref(stats);
		return result;
	}
	if ((stats = client_cluster_if_any(o, &t)) == NULL)
		return standalone_ready(o, status);
	result = is_sidecar(o, stats) ? standalone_ready(o, status)
				      : member_ready(stats, name_of_self(stats, t), status);
	json_decref(stats);
	topology_free(&t);
	return result;
}

void
print_ready(json_t *result)
{
	if (json_is_true(json_object_get(result, "ready")))
		(void)puts("ready");
	else
		(void)printf("not ready: %s\n", string_in(result, "reason"));
}
