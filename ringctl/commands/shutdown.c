/* ringctl/commands/shutdown.c: `shutdown` stops all nodes without a handover or a failover.
 * server/membership/changes/halt.h has the steps. A pause expires, so this program may die at any point.
 */
#include <stdio.h>
#include <sys/param.h>

#include "ringctl/commands/commands.h"

#define POLL_MS  20
#define QUIET_MS 5000u  /* the longest pause */
#define STOP_MS  10000u /* a node that answers for longer has refused to stop */
#define EXIT_MS  200    /* a keeper outlives the peer port of its node */

#define BYTES_PER_SECOND (32 << 20) /* of a slow disk */

struct member {
	struct peer_client *op; /* NULL: the node takes no part, because of WHY */
	const char *why;
	const char *state; /* for the result */
	uint64_t incarnation, epoch;
	bool is_up, is_quiet, has_items, has_file, can_save;
};

struct shutdown {
	const struct options *o;
	struct topology *t;
	unsigned count;
	bool pauses;
	uint64_t stopped_at; /* as monotonic_ms */
	long long seconds;   /* for a node to save its items */
	struct member members[TOPOLOGY_NODES_MAX];
};

/* ---------------------------------------------------------------- one node */

static void
send_step(const struct member *m, struct slice step)
{
	if (m->op != NULL)
		(void)peer_client_send(m->op, FRAME_JOB, 0, step);
}

/* An older release answers with other statistics. */
static void
ask_member(void *shutdown, unsigned i)
{
	struct shutdown *s = shutdown;
	struct member *m = &s->members[i];
	json_t *stats;

	if (m->op == NULL)
		return;
	if (s->pauses)
		send_step(m, SLICE_LITERAL("halt pause"));
	stats = operator_group_on(m->op, "halt", &m->why);
	m->epoch = (uint64_t)figure_number(text_in(stats, "halt_epoch"));
	m->is_quiet = figure_number(text_in(stats, "halt_quiet")) != 0;
	m->has_items = figure_number(text_in(stats, "halt_items")) != 0;
	m->has_file = figure_number(text_in(stats, "halt_has_file")) != 0;
	m->can_save = figure_number(text_in(stats, "halt_can_save")) != 0;
	m->is_up = stats != NULL;
	if (m->epoch == 0)
		operator_close(&m->op);
	json_decref(stats);
}

static void
open_member(void *shutdown, unsigned i)
{
	struct shutdown *s = shutdown;
	struct member *m = &s->members[i];
	const struct address a = address_of(topology_node(s->t, i));

	if ((m->op = operator_open(s->o, &a, &m->why)) != NULL)
		m->incarnation = m->op->handshake.theirs.incarnation;
	ask_member(s, i);
}

static bool
has_open_peer_port(const struct options *o, const struct address *a)
{
	struct options plain = *o;
	struct channel channel;
	const char *why;

	plain.cert = NULL;
	if (!secure_open_peer(&channel, &plain, a, &why))
		return false;
	channel_close(&channel);
	return true;
}

/* A node closes its peer port after it has saved its items. A supervisor may restart it at once. */
static void
await_exit(void *shutdown, unsigned i)
{
	struct shutdown *s = shutdown;
	struct member *m = &s->members[i];
	const struct address a = address_of(topology_node(s->t, i));
	const uint64_t end = monotonic_ms() + (uint64_t)s->seconds * 1000;
	const char *why;

	m->state = m->is_up ? "running" : "unreachable";
	while (m->op != NULL && m->is_up) {
		struct peer_client *op = operator_open(s->o, &a, &why);
		const bool answers = op != NULL;

		m->is_up = answers ? op->handshake.theirs.incarnation == m->incarnation
				   : has_open_peer_port(s->o, &a);
		operator_close(&op);
		if (!m->is_up)
			m->state = answers ? "restarted" : "stopped";
		else if (monotonic_ms() >= end ||
		    (answers && monotonic_ms() >= s->stopped_at + STOP_MS))
			break;
		else
			rest(POLL_MS);
	}
	operator_close(&m->op);
}

/* ---------------------------------------------------------------- the checks */

/* Ends the program because of the node I, unless --force is given. */
static void
refuse(const struct shutdown *s, unsigned i, const char *fault, const char *remedy)
{
	const struct slice name = topology_node_name(s->t, i);

	if (s->o->force)
		return;
	for (unsigned j = 0; s->pauses && j < s->count; j++)
		send_step(&s->members[j], SLICE_LITERAL("halt resume"));
	die(STATUS_REFUSED, "no node was stopped: node %.*s %s. %s, or use --force", (int)name.len,
	    name.ptr, fault, remedy);
}

/* An empty node needs a file too: without voters, every file must confirm the others. */
static void
check_members(const struct shutdown *s)
{
	bool has_items = false;
	char fault[256];

	for (unsigned i = 0; i < s->count; i++) {
		const struct member *m = &s->members[i];

		has_items |= m->has_items;
		if (!m->is_up) {
			(void)snprintf(fault, sizeof(fault), "is unreachable: %s", m->why);
			refuse(s, i, fault, "Start or remove it");
		} else if (m->op == NULL) {
			refuse(s, i, "runs a release before 0.4.0", "Upgrade it");
		}
	}
	for (unsigned i = 0; has_items && i < s->count; i++) {
		if (s->members[i].can_save || topology_node(s->t, i)->witness)
			continue;
		if (s->members[i].has_file)
			refuse(s, i, "cannot save its items: its disk is full, slow or failing",
			    "See its log");
		else
			refuse(s, i, "has neither --data-dir nor -e, so items would be lost",
			    "Add one of them in a rolling restart");
	}
}

/* ---------------------------------------------------------------- the steps */

/* Returns whether all nodes are quiet in the epoch that was checked. Only --force allows less. */
static bool
pause_members(struct shutdown *s)
{
	const uint64_t end = monotonic_ms() + QUIET_MS;
	unsigned busy = 0;
	bool together = true;

	s->pauses = true;
	while (busy < s->count && monotonic_ms() < end) {
		rest(POLL_MS);
		in_parallel(s->count, ask_member, s);
		check_members(s);
		busy = 0;
		while (
		    busy < s->count && (s->members[busy].op == NULL || s->members[busy].is_quiet))
			busy++;
	}
	if (busy < s->count)
		refuse(s, busy, "is still waiting for its replicas or for a vote",
		    "Check ringctl status");
	for (unsigned i = 0; i < s->count; i++) {
		if (s->members[i].epoch == topology_epoch(s->t))
			continue;
		refuse(s, i, "has changed its topology meanwhile", "Repeat the command");
		together = false;
	}
	return together && busy == s->count;
}

static void
stop_members(struct shutdown *s)
{
	const bool together = pause_members(s);

	for (unsigned i = 0; i < s->count; i++)
		send_step(&s->members[i], slice_of_string(together ? "halt stop" : "halt force"));
	s->stopped_at = monotonic_ms();
	in_parallel(s->count, await_exit, s);
	rest(EXIT_MS);
}

static void
prepare(struct shutdown *s)
{
	json_t *stats = client_cluster_if_any(s->o, &s->t);
	unsigned long long job;

	if (stats == NULL)
		die(STATUS_REFUSED,
		    "shutdown applies only to a cluster; stop a standalone server with SIGTERM");
	need_operator(s->o, "shutdown");
	if (job_runs(stats, &job) && !s->o->force)
		die(STATUS_REFUSED,
		    "no node was stopped: a membership change is running. "
		    "Follow it with ringctl jobs, or use --force");
	/* A node that saves its items reports no progress, so the default grows with -m. */
	s->seconds = s->o->job_wait;
	if (!s->o->has_wait)
		s->seconds = MAX(
		    s->seconds, highest_figure(s->t, stats, "limit_maxbytes") / BYTES_PER_SECOND);
	latest_topology(s->o, stats, &s->t, NULL);
	json_decref(stats);
	s->count = (unsigned)topology_count(s->t);
	in_parallel(s->count, open_member, s);
	check_members(s);
	for (unsigned i = 0; i < s->count; i++)
		if (s->members[i].is_up)
			return;
	die(STATUS_REFUSED, "no node was stopped: %s", s->members[0].why);
}

json_t *
run_shutdown(const struct options *o, const struct arguments *a, enum status *status)
{
	struct shutdown s = {.o = o};
	json_t *nodes;

	(void)a;
	prepare(&s);
	await_comparisons(o, s.t);
	stop_members(&s);
	nodes = json_array();
	for (unsigned i = 0; i < s.count; i++) {
		(void)json_array_append_new(nodes,
		    json_pack("{s:o, s:s}", "name", json_of(topology_node_name(s.t, i)), "state",
			s.members[i].state));
		if (s.members[i].is_up)
			*status = STATUS_REFUSED;
	}
	topology_free(&s.t);
	return json_pack("{s:o}", "nodes", nodes);
}

void
print_shutdown(json_t *result)
{
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(result, "nodes"), i, node)
	{
		(void)printf("%s: %s\n", string_in(node, "name"), string_in(node, "state"));
	}
}
