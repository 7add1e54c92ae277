/* server/membership/changes/stop_intent.c: see stop_intent.h. */
#include "server/membership/changes/stop_intent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/health/stop_request.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/membership/changes/halt.h"
#include "server/membership/impl.h"
#include "server/membership/status/stats.h"
#include "server/replicate/replicate.h"
#include "server/stats/stats.h"

#define ROUND_MS    200u
#define REQUEST_MS  30000u /* a request applies for so long */
#define CLOSED_MS   1000u  /* or for so long after ringctl has given up */
#define DOUBT_MS    10000u /* a silent peer may only be slow */
#define STAND_IN_MS 60000u /* a drained peer may only be resyncing */
#define QUIET_MS    5000u  /* the longest wait for the others when all nodes stop */
#define SIGNAL_MS   3000u  /* a halted node waits so long for its signal */
#define ROUTINE_MS  2000u  /* a shorter wait is not logged */
#define REMIND_MS   60000u

enum state { NONE, WAITING, CLAIMING, CLEARED, TOGETHER, QUIET, HALTED, STATES };

static const char *const state_names[STATES] = {
    "none", "waiting", "claiming", "cleared", "together", "quiet", "halted"};

/* The result of a round. */
struct verdict {
	enum state state;
	bool may_stop, is_in_turn;
	char reason[STOP_REASON_MAX]; /* against a stop; with MAY_STOP, that is its cost */
};

struct caller {
	struct stop_request request;
	const struct link *link; /* only compared */
	uint64_t until;
};

/* Times are those of monotonic_ms, and 0 means never. */
struct stop_intent {
	struct call_round calls; /* the first member; worker 0 */
	bool is_active;          /* atomic; it changes under the lock */

	struct lock lock;
	struct caller callers[STOP_STEPS] GUARDED_BY(lock); /* the latest of each step */
	uint64_t rounds GUARDED_BY(lock);
	struct verdict verdict GUARDED_BY(lock);

	/* Worker 0. */
	uint64_t next_round;
	uint64_t halt_since;    /* the node entered TOGETHER, or later HALTED */
	uint64_t needed_at;     /* the last round in which the node was blocked and not idle */
	uint64_t all_since;     /* all running nodes have wanted to stop since */
	uint64_t blocked_since; /* the present wait began */
	uint64_t logged_at;
	char logged[STOP_REASON_MAX];
};

/* What one round has found. */
struct look {
	struct worker *worker;
	uint64_t now;
	struct stop_request request;
	struct stop_view view;
	unsigned up, down, in_turn, in_state[STATES]; /* numbers of peers */
};

struct stop_intent *
stop_intent_new(void)
{
	struct stop_intent *s = calloc(1, sizeof(*s));

	if (s != NULL)
		lock_init(&s->lock, LOCK_HEALTH);
	return s;
}

void
stop_intent_free(struct stop_intent **intent)
{
	if (*intent != NULL)
		lock_fini(&(*intent)->lock);
	free(*intent);
	*intent = NULL;
}

/* ---------------------------------------------------------------- any thread */

static struct verdict
verdict_of(const struct cluster *cl)
{
	struct stop_intent *s = cl->stop_intent;
	struct verdict v = {0};

	if (s == NULL)
		return v;
	lock_take(&s->lock);
	v = s->verdict;
	lock_release(&s->lock);
	return v;
}

static bool
is_blocked(const struct verdict *v)
{
	return v->state == WAITING && !v->may_stop && v->reason[0] != '\0';
}

bool
stop_intent_is_blocked(const struct cluster *cl)
{
	const struct verdict v = verdict_of(cl);

	return is_blocked(&v);
}

bool
stop_intent_is_solo(const struct cluster *cl)
{
	const enum state state = verdict_of(cl).state;

	return state != NONE && state < TOGETHER;
}

void
stop_intent_tell(const struct cluster *cl, struct stats_sink *sink)
{
	const struct verdict v = verdict_of(cl);
	const struct stats_label *label = NULL;

	if (v.state != NONE)
		STAT_TEXT(stop_state, TEXT, "", slice_of_string(state_names[v.state]),
		    "progress of ringctl prepare-stop");
	if (v.state != NONE && v.is_in_turn)
		STAT(stop_in_turn, GAUGE, "number", 1, "1 if the other nodes are to go on");
	if (is_blocked(&v))
		STAT_TEXT(stop_blocked, TEXT, "", slice_of_string(v.reason),
		    "why the node cannot stop yet");
}

bool
stop_intent_on_request(struct link *l, struct slice text, struct stats_sink *sink)
{
	struct stop_intent *s = link_worker(l)->server->cluster->stop_intent;
	const struct stats_label *label = NULL;
	struct stop_request r;
	struct verdict v;
	uint64_t rounds;

	if (s == NULL || link_role(l) != HANDSHAKE_OPERATOR || !stop_request_read(&r, text))
		return false;
	lock_take(&s->lock);
	s->callers[r.step] = (struct caller){r, l, monotonic_ms() + REQUEST_MS};
	store_relaxed(&s->is_active, true);
	v = s->verdict;
	rounds = s->rounds;
	lock_release(&s->lock);
	STAT(stop_rounds, COUNTER, "rounds", rounds, "finished checks");
	STAT(stop_allowed, GAUGE, "number", v.may_stop, "1 if the wait is over");
	STAT(stop_together, GAUGE, "number", v.state >= TOGETHER, "1 if all nodes stop");
	STAT(stop_uptime, GAUGE, "seconds", clock_uptime(link_worker(l)->server->clock),
	    "time since the process started");
	if (v.reason[0] != '\0')
		STAT_TEXT(stop_reason, TEXT, "", slice_of_string(v.reason), "the cost of a stop");
	return true;
}

/* After a yes, the node keeps the turn while its signal is on the way. */
void
stop_intent_link_closed(struct link *l)
{
	struct stop_intent *s = link_worker(l)->server->cluster->stop_intent;

	if (s == NULL || !load_relaxed(&s->is_active))
		return;
	lock_take(&s->lock);
	for (struct caller *c = s->callers; c < s->callers + STOP_STEPS; c++) {
		if (c->link != l)
			continue;
		c->link = NULL;
		if (!s->verdict.may_stop)
			c->until = monotonic_ms() + CLOSED_MS;
	}
	lock_release(&s->lock);
}

/* ---------------------------------------------------------------- the peers */

static enum state
state_of(const struct node_facts *n)
{
	for (enum state state = NONE; state < STATES; state++)
		if (slice_is(n->stop_state, state_names[state]))
			return state;
	return NONE;
}

static bool
has_resynced(const struct cluster_worker *cw, uint64_t id)
{
	struct replicate_stats stats;

	if (topology_options(cw->topology)->replicas == 0)
		return true;
	replicate_stats(cw->cluster->replicate, id, &stats);
	return stats.compared >= topology_epoch(cw->topology) && stats.copies_pending == 0;
}

/* Fills in K from the answers. */
static void
read_answers(struct look *k, const struct facts *f)
{
	const struct cluster_worker *cw = k->worker->cluster;
	const struct map_set voters = votes_voters(cw->cluster, cw->topology);

	k->view.facts = f;
	k->view.self = cw->self != CLUSTER_NOT_LISTED ? cw->self : f->count;
	k->view.saves_items = halt_can_save(k->worker->server);
	for (unsigned i = 0; i < f->count; i++) {
		const uint64_t id = topology_node(cw->topology, i)->id;

		k->view.is_voter[i] = map_set_has(&voters, i);
		if (facts_is_down(f, i)) {
			k->down++;
			continue;
		}
		if (i == cw->self)
			continue;
		k->view.has_resynced[i] = has_resynced(cw, id);
		k->in_state[state_of(&f->nodes[i])]++;
		k->in_turn += f->nodes[i].stop_in_turn != 0;
		k->up++;
	}
}

/* ---------------------------------------------------------------- all nodes stop */

/* A node that can only guess, for example with an expired token, believes a peer that knows. */
static bool
all_stop(struct stop_intent *s, const struct look *k)
{
	const bool is_known = k->request.scope == STOP_ALL;
	const bool is_likely = k->up > 0 && k->in_turn == 0;
	const bool is_allowed =
	    k->request.scope != STOP_IN_TURN && k->view.self < k->view.facts->count;

	if (is_allowed && k->in_state[TOGETHER] + k->in_state[QUIET] + k->in_state[HALTED] > 0)
		return true;
	if (!is_allowed || k->in_state[WAITING] < k->up || !(is_known || is_likely)) {
		s->all_since = 0;
		return false;
	}
	if (s->all_since == 0)
		s->all_since = k->now;
	return k->down == 0 || is_known || k->now - s->all_since >= DOUBT_MS;
}

/* The conditions of `ringctl shutdown`. */
static bool
is_quiet(const struct look *k)
{
	const struct facts *f = k->view.facts;

	for (unsigned i = 0; i < f->count; i++) {
		if (f->nodes[i].epoch != topology_epoch(f->topology))
			return false;
		if (i != k->view.self && !k->view.has_resynced[i])
			return false;
	}
	return halt_is_quiet(k->worker) && !job_board_runs(&k->worker->server->cluster->job);
}

/* No node leaves before its peers have seen the decision, or the last one would wait for ever.
 * If a node is down, or the nodes do not become quiet, each stops as it does on any signal. */
static void
stop_together(const struct stop_intent *s, const struct look *k, struct verdict *v)
{
	struct cluster *cl = k->worker->server->cluster;
	const bool is_late = k->now - s->halt_since >= QUIET_MS;

	ASSERT(v->state >= TOGETHER);
	if (v->state == HALTED) {
		v->may_stop = k->in_state[QUIET] == 0;
	} else if (k->down > 0 || is_late) {
		v->state = TOGETHER;
		v->may_stop = k->in_state[WAITING] == 0 || is_late;
	} else if (!halt_is_paused(cl) || !is_quiet(k)) {
		v->state = TOGETHER;
		halt_pause(cl);
	} else if (v->state == QUIET && k->in_state[QUIET] + k->in_state[HALTED] == k->up) {
		v->state = HALTED;
		halt_commit(cl, true);
	} else {
		v->state = QUIET;
		halt_pause(cl);
	}
}

/* ---------------------------------------------------------------- one node at a time */

static bool
must_yield(const struct look *k, struct verdict *v)
{
	const struct facts *f = k->view.facts;
	const uint64_t own_id = k->worker->server->cluster->node_id;

	for (unsigned i = 0; i < f->count; i++) {
		const struct slice name = topology_node_name(f->topology, i);
		const enum state state = state_of(&f->nodes[i]);
		const bool wins = v->state != CLEARED && topology_node(f->topology, i)->id > own_id;

		if (i == k->view.self || state < CLAIMING || (state == CLAIMING && !wins))
			continue;
		(void)snprintf(
		    v->reason, sizeof(v->reason), "%.*s stops first", (int)name.len, name.ptr);
		return true;
	}
	return false;
}

/* A peer that is down is re-replicated after --replace-after, but a drained peer never is. */
static bool
wants_stand_in(const struct stop_intent *s, const struct look *k)
{
	const struct facts *f = k->view.facts;
	const bool has_waited = s->blocked_since != 0 && k->now - s->blocked_since >= STAND_IN_MS;

	for (unsigned i = 0; i < f->count && k->request.step == STOP_WAIT; i++) {
		const bool is_drained =
		    !facts_is_down(f, i) && !topology_node(f->topology, i)->eligible;
		const bool is_starting = slice_is(f->nodes[i].health, "starting");

		if (is_drained &&
		    (f->nodes[i].cannot_store.len > 0 || (has_waited && !is_starting)))
			return true;
	}
	return k->request.step >= STOP_HURRY;
}

/* Writes the reason, which can also be a cost that is accepted. */
static bool
must_wait(const struct stop_intent *s, const struct look *k, struct verdict *v)
{
	if (k->request.objection[0] != '\0' && k->request.step < STOP_HURRY) {
		memcpy(v->reason, k->request.objection, sizeof(v->reason));
		return true;
	}
	if (must_yield(k, v))
		return true;
	if (stop_costs_last_copy(&k->view, v->reason)) {
		if (wants_stand_in(s, k))
			store_relaxed(&k->worker->server->cluster->replica_wanted, true);
		return true;
	}
	if (stop_costs_quorum(&k->view, v->reason) || stop_disturbs_start(&k->view, v->reason) ||
	    stop_cuts_relay(&k->view, v->reason))
		return k->request.step < STOP_HURRY;
	(void)stop_always_loses(&k->view, v->reason);
	return false;
}

/* A node that was needed a moment ago may only seem idle, because its peers are slow. */
static void
stop_in_turn(struct stop_intent *s, const struct look *k, struct verdict *v)
{
	const bool is_idle = stop_is_idle(&k->view);
	const bool was_needed = s->needed_at != 0 && k->now - s->needed_at < DOUBT_MS;
	const enum stop_step step = k->request.step;
	bool waits;

	ASSERT(v->state < TOGETHER);
	if (is_idle && (!was_needed || k->view.self == k->view.facts->count)) {
		v->may_stop = step >= STOP_WAIT;
		return;
	}
	waits = must_wait(s, k, v);
	if (step == STOP_CHECK)
		return;
	if (waits && !is_idle)
		s->needed_at = k->now;
	if (step != STOP_NOW && (waits || step == STOP_ANNOUNCE))
		v->state = WAITING;
	else if (step == STOP_NOW || (v->state == CLAIMING && k->in_state[CLAIMING] == 0))
		v->state = CLEARED;
	else if (v->state == WAITING)
		v->state = CLAIMING;
	v->may_stop = v->state == CLEARED;
	if (!waits && !v->may_stop)
		v->reason[0] = '\0';
}

/* ---------------------------------------------------------------- the rounds */

static struct verdict
judge(struct stop_intent *s, const struct look *k, enum state state)
{
	struct verdict v = {.state = state, .is_in_turn = k->request.scope == STOP_IN_TURN};

	if (k->request.step == STOP_CHECK && state != HALTED)
		v.state = NONE;
	else if (state == NONE)
		v.state = WAITING;
	if (v.state >= TOGETHER)
		stop_together(s, k, &v);
	else if (all_stop(s, k))
		v.state = TOGETHER;
	else
		stop_in_turn(s, k, &v);
	return v;
}

static void
log_wait(struct stop_intent *s, const struct verdict *v, uint64_t now)
{
	const uint64_t interval = strcmp(s->logged, v->reason) == 0 ? REMIND_MS : ROUTINE_MS;

	if (now - s->blocked_since < ROUTINE_MS || now - s->logged_at < interval)
		return;
	log_warn("waiting to stop for %llu s: %s. %s",
	    (unsigned long long)(now - s->blocked_since) / 1000, v->reason,
	    cause_row(PROBLEM_STOP_BLOCKED)->advice);
	memcpy(s->logged, v->reason, sizeof(s->logged));
	s->logged_at = now;
}

static void
log_change(const struct look *k, const struct verdict *last, const struct verdict *v)
{
	const bool is_let_go = v->may_stop && !last->may_stop && v->state < TOGETHER;

	if (v->state >= TOGETHER && last->state < TOGETHER)
		log_warn("all running nodes are stopping together; this node %s its items",
		    k->view.saves_items ? "saves" : "loses");
	else if (is_let_go && v->reason[0] != '\0')
		log_warn("about to stop although %s", v->reason);
	else if (is_let_go)
		log_notice("this node can stop safely");
	else if (v->state == NONE && last->state != NONE)
		log_notice("ringctl prepare-stop has ended without a stop");
}

/* False if no request applies. A check has neither a scope nor an objection. */
static bool
find_request(const struct stop_intent *s, uint64_t now, struct stop_request *r) REQUIRES(s->lock)
{
	*r = (struct stop_request){0};
	for (unsigned step = STOP_STEPS; step-- > 0;) {
		if (now >= s->callers[step].until)
			continue;
		if (step != STOP_CHECK)
			*r = s->callers[step].request;
		return true;
	}
	return false;
}

static void
conclude(struct stop_intent *s, struct look *k)
{
	const struct verdict last = verdict_of(k->worker->server->cluster);
	struct verdict v;

	lock_take(&s->lock);
	(void)find_request(s, k->now, &k->request);
	lock_release(&s->lock);
	v = judge(s, k, last.state);
	log_change(k, &last, &v);
	if (!is_blocked(&v))
		s->blocked_since = 0;
	else if (s->blocked_since == 0)
		s->blocked_since = k->now;
	else
		log_wait(s, &v, k->now);
	if (last.state < TOGETHER || (v.state == HALTED && last.state != HALTED))
		s->halt_since = k->now;
	s->next_round = v.state == last.state ? k->now + ROUND_MS : 0;
	lock_take(&s->lock);
	s->verdict = v;
	s->rounds++;
	store_relaxed(&s->is_active, v.state != NONE || find_request(s, k->now, &k->request));
	lock_release(&s->lock);
}

static void
end_round(struct call_round *calls)
{
	struct look k = {.worker = calls->worker, .now = monotonic_ms()};
	struct facts *f = membership_facts(calls, k.worker);

	ASSERT(worker_is_own(k.worker) && k.worker->id == 0);
	if (f != NULL) {
		read_answers(&k, f);
		if (!facts_is_down(f, k.view.self))
			conclude((struct stop_intent *)calls, &k);
	}
	free(f);
	call_round_fini(calls);
}

/* A halted node can never serve again, so it must not stay. */
static void
exit_if_halted(struct stop_intent *s, struct server *server)
{
	if (verdict_of(server->cluster).state != HALTED ||
	    monotonic_ms() - s->halt_since < SIGNAL_MS)
		return;
	s->halt_since = monotonic_ms();
	server->hooks.shutdown(server->hooks.context, true);
}

void
stop_intent_tick(struct worker *w)
{
	struct stop_intent *s = w->server->cluster->stop_intent;

	if (w->id != 0 || s == NULL || !load_relaxed(&s->is_active))
		return;
	/* After the signal the state stays as it is, because leave.c acts on it. */
	if (health_read(w->server).state == HEALTH_STOPPING)
		return;
	exit_if_halted(s, w->server);
	if (s->calls.open > 0 || monotonic_ms() < s->next_round)
		return;
	s->calls.done = end_round;
	if (membership_ask_nodes(&s->calls, w) && s->calls.open == 0)
		end_round(&s->calls);
}

void
stop_intent_worker_fini(struct worker *w)
{
	struct stop_intent *s = w->server->cluster->stop_intent;

	if (w->id == 0 && s != NULL)
		call_round_fini(&s->calls);
}
