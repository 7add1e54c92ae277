/* ringctl/commands/scale.c: see scale.h. */
#include "ringctl/commands/scale.h"

#include <stdio.h>

#include "base/number.h"
#include "base/text_file.h"
#include "cluster/agreement/agreement.h"
#include "cluster/ordinal.h"
#include "ringctl/buffer.h"
#include "ringctl/commands/attempt.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/room.h"
#include "ringctl/time_limit.h"

#define POLL_MS    200u
#define TELL_MS    5000u
#define RETRY_MS   10000u /* between attempts that keep failing */
#define JOIN_MS    5000u  /* a new node has added itself by then */
#define DOWN_MS    60000u /* the longest wait for the removal of nodes that are all down */
#define SILENT_MS  60000u /* an objection to a stop outlasts so much silence of the node */
#define FAILURES   3u     /* in one epoch; fewer can come from a concurrent change */
#define REASON_MAX 1024u

struct scale {
	struct attempt attempt;
	unsigned count;    /* of the last round */
	bool takes_back;   /* a running job must not remove nodes below COUNT */
	unsigned failures; /* attempts in a row */
	uint64_t epoch;    /* in which they failed */
	uint64_t retry_at; /* as monotonic_ms */
	uint64_t objects_until;
	char obstacle[REASON_MAX], reason[2 * REASON_MAX];
};

/* The cluster in one round. The buffers are comma-separated lists. */
struct view {
	json_t *stats;
	struct topology *now, *goal;              /* GOAL: of the running job, or NULL */
	const struct topology_node *self, *first; /* the node in --server and node 0, or NULL */
	bool self_leaves;
	struct buffer leaving;   /* the members from COUNT on */
	struct buffer to_remove; /* such nodes that no job is removing */
	struct buffer to_keep;   /* the entries of the other members that a job is removing */
	unsigned leaving_up, staying, staying_up;
	long long items; /* of which the leaving nodes are the primaries */
};

/* ---------------------------------------------------------------- looking */

static void
list_add(struct buffer *list, struct slice word)
{
	if (list->len > 0)
		buffer_put(list, ",", 1);
	buffer_put(list, word.ptr, word.len);
	*buffer_reserve(list, 1) = '\0';
}

static void
sort_member(struct view *v, const struct topology_node *node, struct slice prefix, unsigned count)
{
	const bool is_up = node_figure(v->stats, node->name, "epoch") != NULL;
	char entry[NODE_ENTRY_MAX];
	uint32_t number;
	unsigned index;

	if (!ordinal_of(node->name, prefix, &number))
		return;
	if (number == 0)
		v->first = node;
	if (number >= count) {
		list_add(&v->leaving, node->name);
		v->leaving_up += is_up;
		v->self_leaves |= node == v->self;
		v->items += figure_number(node_figure(v->stats, node->name, "own_items"));
		return;
	}
	v->staying++;
	v->staying_up += is_up;
	if (v->goal != NULL && !topology_find_id(v->goal, node->id, &index)) {
		write_peer_entry(node, entry, sizeof(entry));
		list_add(&v->to_keep, slice_of_string(entry));
	}
}

/* Returns false, with the reason in *WHY, if no node in --server answers. */
static bool
view_init(struct view *v, const struct options *o, unsigned count, const char **why)
{
	const struct topology *planned;
	struct slice prefix;
	uint32_t number;
	unsigned self;

	*v = (struct view){0};
	if ((v->stats = client_cluster_try(o, &v->now, why)) == NULL)
		return false;
	v->goal = job_goal(v->stats);
	if (topology_find(v->now, slice_of_string(string_in(v->stats, "self")), &self))
		v->self = topology_node(v->now, self);
	prefix = ordinal_prefix(v->self != NULL ? v->self->name : topology_node(v->now, 0)->name);
	for (unsigned i = 0; i < topology_count(v->now); i++)
		sort_member(v, topology_node(v->now, i), prefix, count);
	planned = v->goal != NULL ? v->goal : v->now;
	for (unsigned i = 0; i < topology_count(planned); i++)
		if (ordinal_of(topology_node(planned, i)->name, prefix, &number) && number >= count)
			list_add(&v->to_remove, topology_node(planned, i)->name);
	return true;
}

static void
view_fini(struct view *v)
{
	json_decref(v->stats);
	topology_free(&v->now);
	topology_free(&v->goal);
	buffer_fini(&v->leaving);
	buffer_fini(&v->to_remove);
	buffer_fini(&v->to_keep);
}

/* ---------------------------------------------------------------- one round */

static void
note_attempt(struct scale *s, const struct view *v)
{
	if (s->epoch != topology_epoch(v->now) || s->attempt.error[0] == '\0')
		s->failures = 0;
	s->epoch = topology_epoch(v->now);
	s->failures += s->attempt.error[0] != '\0';
	s->retry_at = s->failures >= FAILURES ? monotonic_ms() + RETRY_MS : 0;
}

/* The first vote follows as soon as all nodes have met. Before it, absent nodes have no items. */
static bool
never_came(const struct options *o, const struct view *v)
{
	const struct address a = address_of(v->first);
	json_t *settings;
	const char *why;
	bool would_vote;

	if (topology_epoch(v->now) > 1 || v->leaving.len == 0 || v->leaving_up > 0 ||
	    !agreement_suits(v->now, false))
		return false;
	settings = client_group_at(o, &a, "settings", "failover", &why);
	would_vote = settings != NULL && strcmp(string_in(settings, "failover"), "off") != 0;
	json_decref(settings);
	return would_vote;
}

static void
start_attempt(struct scale *s, const struct options *o, const struct view *v, const char *verb,
    const char *nodes)
{
	struct options own = *o;

	if (s->attempt.pid != 0 || monotonic_ms() < s->retry_at)
		return;
	own.no_wait = true;
	own.yes = true; /* an attempt is repeated, and has no terminal of its own */
	own.force = never_came(o, v);
	attempt_start(&s->attempt, &own, verb, nodes);
}

/* Whether the node in --server has neither been ready nor followed a change, so it has no clients. */
static bool
is_unused(const struct view *v)
{
	return topology_epoch(v->now) == 1 && v->self != NULL &&
	    figure_number(node_figure(v->stats, v->self->name, "held_back")) != 0;
}

static bool
lacks_quorum(const struct view *v)
{
	return v->leaving_up > 0 && v->to_remove.len > 0 && 2 * v->staying_up <= v->staying;
}

/* Whether the running job waits for memory. If so, sets the obstacle. */
static bool
lacks_room(struct scale *s, const struct view *v)
{
	for (unsigned i = 0; v->goal != NULL && i < topology_count(v->goal); i++) {
		const struct slice name = topology_node_name(v->goal, i);
		const char *reason = room_awaited(v->stats, name);

		if (reason == NULL)
			continue;
		(void)snprintf(s->obstacle, sizeof(s->obstacle), "%.*s " ROOM_TROUBLE,
		    (int)name.len, name.ptr, reason);
		return true;
	}
	return false;
}

/* Whether the change cannot go on. If so, sets the obstacle. */
static bool
is_blocked(struct scale *s, const struct view *v)
{
	if (v->to_remove.len == 0 && v->to_keep.len == 0)
		return lacks_room(s, v);
	if (lacks_quorum(v)) {
		(void)snprintf(s->obstacle, sizeof(s->obstacle),
		    "only %u of the %u remaining nodes are up", v->staying_up, v->staying);
		return true;
	}
	(void)snprintf(s->obstacle, sizeof(s->obstacle), "%s", s->attempt.error);
	return s->failures >= FAILURES;
}

/* Starts what is missing. Returns whether the cluster has reached the count. */
static bool
advance(struct scale *s, const struct options *o, const struct view *v)
{
	const bool keeps = s->takes_back && v->to_keep.len > 0;

	/* V may be older than the attempt's last step, so the next attempt waits for a round. */
	if (attempt_has_ended(&s->attempt))
		note_attempt(s, v);
	else if (keeps)
		start_attempt(s, o, v, "add", v->to_keep.data);
	else if (v->to_remove.len > 0 && !lacks_quorum(v))
		start_attempt(s, o, v, "remove", v->to_remove.data);
	return s->attempt.pid == 0 && !keeps && v->leaving.len == 0;
}

static const char *
describe(struct scale *s, const struct view *v)
{
	if (is_blocked(s, v))
		(void)snprintf(s->reason, sizeof(s->reason),
		    "cannot scale to %u of %zu nodes; restore the number of nodes, or fix this: %s",
		    s->count, topology_count(v->now), s->obstacle);
	else if (v->leaving.len > 0)
		(void)snprintf(s->reason, sizeof(s->reason),
		    "the cluster is removing %.900s; ringctl jobs shows the progress",
		    v->leaving.data);
	else
		(void)snprintf(s->reason, sizeof(s->reason), "the membership is changing");
	return s->reason;
}

/* ---------------------------------------------------------------- before a stop */

struct scale *
scale_new(void)
{
	return allocated(calloc(1, sizeof(struct scale)));
}

void
scale_free(struct scale **s)
{
	free(*s);
	*s = NULL;
}

/* A node that stays restarts with the shorter --peers, so the removal comes first. But its restart
 * may be what the removal needs, for example with more memory. */
static bool
must_wait(struct scale *s, const struct view *v)
{
	if (v->self_leaves)
		return true;
	if (is_blocked(s, v))
		return false;
	return s->attempt.pid != 0 || (v->self != NULL && v->self->eligible && v->leaving_up > 0);
}

const char *
scale_before_stop(struct scale *s, const struct options *o, unsigned count)
{
	const char *why, *reason = NULL;
	struct view v;

	ASSERT(count > 0);
	if (count != s->count) {
		s->takes_back = s->count != 0 && count > s->count;
		s->count = count;
		s->failures = 0;
		s->retry_at = 0;
	}
	if (!view_init(&v, o, count, &why))
		return monotonic_ms() < s->objects_until ? s->reason : NULL;
	if (v.first != NULL && !advance(s, o, &v) && must_wait(s, &v))
		reason = describe(s, &v);
	s->objects_until = reason != NULL ? monotonic_ms() + SILENT_MS : 0;
	view_fini(&v);
	return reason;
}

/* ---------------------------------------------------------------- ringctl scale */

static void
require_view(struct view *v, const struct options *o, unsigned count)
{
	const char *why;

	if (!view_init(v, o, count, &why))
		die(STATUS_NO_SERVER, "cannot query %s: %s", o->server, why);
	if (v->first == NULL)
		die(STATUS_USAGE,
		    "scale requires nodes that are numbered from 0, such as cache-0 and cache-1; "
		    "use ringctl nodes remove");
}

/* Whether it would make no difference if the leaving nodes stayed down for ever. */
static bool
are_dispensable(const struct view *v)
{
	return v->leaving_up == 0 && topology_awaited(v->now) == 0;
}

/* A job that waits for memory keeps the remaining nodes full. */
_Noreturn static void
give_up(struct scale *s, const struct options *o, const struct view *v)
{
	const char *reason = describe(s, v);
	enum status ignored;

	if (v->leaving_up > 0 && lacks_room(s, v))
		json_decref(run_cancel(o, &(struct arguments){0}, &ignored));
	die(are_dispensable(v) || is_unused(v) ? STATUS_DOWN : STATUS_REFUSED, "%s", reason);
}

static void
reach_count(struct scale *s, const struct options *o)
{
	const uint64_t begun = monotonic_ms();
	struct time_limit time_limit = time_limit_begin(o, o->job_wait);
	uint64_t tell_at = TELL_MS;
	uint64_t planned = UINT64_MAX; /* an epoch in which the right job was running */
	struct view v;

	for (;; rest(POLL_MS)) {
		const uint64_t waited = monotonic_ms() - begun;

		require_view(&v, o, s->count);
		/* Below three nodes, the voters end the job and leave the rest to ringctl. */
		if (topology_epoch(v.now) > planned && v.to_remove.len > 0 &&
		    agreement_suits(v.now, false))
			die(STATUS_REFUSED, "another command has cancelled the removal of %s",
			    v.to_remove.data);
		if (v.goal != NULL && v.to_remove.len == 0)
			planned = topology_epoch(v.now);
		s->takes_back &= v.to_keep.len > 0;
		if (advance(s, o, &v))
			break;
		if (is_blocked(s, &v) || (are_dispensable(&v) && waited >= DOWN_MS))
			give_up(s, o, &v);
		if (time_limit_with_nodes_is_over(&time_limit))
			die(STATUS_CATCHING_UP, "after %d s, %s", time_limit_seconds(&time_limit),
			    describe(s, &v));
		if (waited >= tell_at) {
			(void)fprintf(stderr, "ringctl: waiting: %s (%lld keys to hand over)\n",
			    describe(s, &v), v.items);
			tell_at = waited + TELL_MS;
		}
		view_fini(&v);
	}
	view_fini(&v);
}

/* Whether the node of ENTRY is up and follows NOW, which does not list it. */
static bool
is_outside(const struct options *o, const struct topology *now, const char *entry)
{
	struct topology *one = list_parse(now, entry), *theirs = NULL;
	const struct address a = address_of(topology_node(one, 0));
	const char *why;
	unsigned index;
	bool follows;

	if (!topology_find_id(now, topology_node(one, 0)->id, &index))
		json_decref(client_cluster_at(o, &a, &theirs, &why));
	follows = theirs != NULL && topology_digest(theirs) == topology_digest(now);
	topology_free(&theirs);
	topology_free(&one);
	return follows;
}

/* Lists such nodes below COUNT, unless a node may be joining, which others would wait for. */
static void
find_outside(struct buffer *entries, const struct options *o, const struct view *v, unsigned count)
{
	char entry[ORDINAL_ENTRY_MAX];

	if (!cluster_votes(v->now, v->stats) && topology_replaced(v->now) > 0)
		return;
	for (unsigned i = 0; i < count && ordinal_entry(v->first, i, entry); i++)
		if (is_outside(o, v->now, entry))
			list_add(entries, slice_of_string(entry));
}

/* A node asks to join only at its start. If it was removed and then not stopped after all, as in a
 * failed upgrade, it has to be added. */
static void
add_removed(struct scale *s, const struct options *o)
{
	struct buffer entries = {0};
	struct view v;

	require_view(&v, o, s->count);
	find_outside(&entries, o, &v, s->count);
	if (entries.len > 0) {
		view_fini(&v);
		entries.len = 0;
		rest(JOIN_MS);
		require_view(&v, o, s->count);
		find_outside(&entries, o, &v, s->count);
	}
	if (entries.len > 0)
		start_attempt(s, o, &v, "add", entries.data);
	while (s->attempt.pid != 0 && !attempt_has_ended(&s->attempt))
		rest(POLL_MS);
	if (entries.len > 0 && s->attempt.error[0] != '\0')
		die(STATUS_DOWN, "cannot add %s; restart these nodes", entries.data);
	buffer_fini(&entries);
	view_fini(&v);
}

json_t *
run_scale(const struct options *o, const struct arguments *a, enum status *status)
{
	struct scale s = {.takes_back = true};

	if (!number_parse_u32(text_trimmed(slice_of_string(a->words[0])), &s.count) ||
	    s.count == 0 || s.count > TOPOLOGY_NODES_MAX)
		die(STATUS_USAGE,
		    "invalid number of nodes %s: expected 1 to %u; ringctl shutdown stops all nodes",
		    a->words[0], TOPOLOGY_NODES_MAX);
	need_operator(o, "scale");
	(void)secret_of(o);
	reach_count(&s, o);
	add_removed(&s, o);
	return run_nodes(o, &(struct arguments){0}, status);
}

void
print_scale(json_t *result)
{
	print_nodes(result);
}
