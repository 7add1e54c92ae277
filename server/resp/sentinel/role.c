/* server/resp/sentinel/role.c: the role that a node reports on its sentinel replica port.
 *
 * StackExchange.Redis connects to the master and all replicas, and sends writes to those whose
 * `INFO replication` says master. A client that asks for that section *follows roles*. It must learn
 * of each change, and should lose no command to one:
 *
 *	- The node announces changes on the channel on which that library expects them.
 *	- A connection that has not asked again soon afterwards is closed, as Redis' sentinels close all.
 *	- While the old master still serves, as in a failback, the library is told LATE_MS late. It may
 *	  not have reconnected yet to a node that has just returned, and would have no master.
 *
 * Two nodes must never both be masters to the library: 2.8.58 would set one aside for good. So all
 * nodes are late by the same rule, and count from the same change of the topology.
 */
#include <stdlib.h>

#include "server/core/dismiss.h"
#include "server/core/listen.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/push/push.h"
#include "server/push/registry.h"
#include "server/resp/sentinel/impl.h"
#include "server/settings/settings.h"

#define CHANGE_CHANNEL "__Booksleeve_MasterChanged"

/* The library waits up to 10 s between its attempts to reconnect. */
#define LATE_MS 12000u

/* The library asks all nodes at once. It should hear of the new master before it loses the old. */
#define DEMOTION_DELAY_MS 50u

/* The old master closes first, so that a client that reconnects does not find two. */
#define REPLICA_CLOSES_MS 800u
#define MASTER_CLOSES_MS  1000u

/* When a change is announced. By the first time, the other nodes have seen it too. The library
 * ignores an announcement while it waits for a node that is down, which takes 5 s. */
static const unsigned announce_after_ms[] = {150, 500, 2000, 6000};

#define ANNOUNCEMENTS (sizeof(announce_after_ms) / sizeof(announce_after_ms[0]))

static bool
has_role_port(const struct conn *c)
{
	return !c->inner && c->from != NULL && c->from->role == PORT_SENTINEL_REPLICA;
}

static bool
follows_roles(const struct conn *c)
{
	return c->session != NULL && c->session->follows_roles && has_role_port(c);
}

static bool
is_stackexchange(const struct conn *c)
{
	return sentinel_library_is(c, "SE.Redis");
}

/* Brings the state of W, which is in a cluster, up to date. */
static struct role_state *
current_state(struct worker *w)
{
	struct role_state *state = &w->server->resp->sentinel->roles[w->id];
	const uint64_t now = link_now(w), self = w->cluster->cluster->node_id;
	const uint64_t master = view_first_master(w);
	struct view_basis basis;
	bool serves, has_changed;

	ASSERT(worker_is_own(w) && w->id < SENTINEL_WORKERS_MAX);
	view_basis_of(w, &basis);
	if (master != state->master) {
		state->master = master;
		state->master_since = now;
	}
	has_changed = !view_basis_equal(&basis, &state->basis);
	if (state->late_master != master &&
	    (now - state->master_since >= LATE_MS || !view_serves(w, state->late_master))) {
		state->late_master = master;
		has_changed = true;
	}
	if (!has_changed)
		return state;
	serves = w->cluster->self != CLUSTER_NOT_LISTED && basis.is_up[w->cluster->self] &&
	    basis.has_quorum && view_serves(w, self);
	state->is_master = serves && state->master == self;
	state->is_late_master = serves && state->late_master == self;
	state->basis = basis;
	state->changed = now;
	state->announced = 0;
	state->may_have_stale = true;
	return state;
}

/* The role in C's `INFO replication`. */
static bool
is_master_to(const struct role_state *state, const struct conn *c)
{
	return is_stackexchange(c) ? state->is_late_master : state->is_master;
}

bool
sentinel_reports_replica(const struct conn *c, enum role_question question)
{
	const struct role_state *state;

	if (!has_role_port(c) || c->worker->cluster == NULL)
		return false;
	state = current_state(c->worker);
	return question == ASKED_BY_ROLE ? !state->is_master : !is_master_to(state, c);
}

unsigned
sentinel_note_role_question(const struct conn *c)
{
	struct resp_session *s = c->session;
	const bool was_master = s->was_told_master;

	if (c->worker->server->settings->sentinel_replica_port == 0)
		return 0;
	s->follows_roles = true;
	s->was_told_master = !sentinel_reports_replica(c, ASKED_BY_INFO);
	return was_master && !s->was_told_master ? DEMOTION_DELAY_MS : 0;
}

bool
sentinel_find_master(const struct conn *c, struct announced *master)
{
	struct view *v = view_new(c);
	bool is_up;

	*master = (struct announced){0};
	if (v == NULL)
		return false;
	*master = v->masters[0].node->told;
	is_up = !v->masters[0].is_down;
	free(v);
	return is_up;
}

/* ---------------------------------------------------------------- changes */

/* Only to this node's subscribers: the library subscribes on each node. */
static void
publish_change(struct worker *w)
{
	const struct slice channel = SLICE_LITERAL(CHANGE_CHANNEL);
	struct push_message *m;

	if (registry_count(push_registry(w->server->push), PORT_CLIENT, PUSH_CHANNEL, channel) == 0)
		return;
	if ((m = push_message_new(PUSH_CHANNEL, channel, SLICE_LITERAL("*"))) == NULL)
		return;
	(void)push_publish(w, m, NULL);
	push_message_release(&m);
	push_deliver(w);
}

/* With RESP3, the library does not subscribe to the channel, but acts on its messages. */
static void
push_change(struct worker *w)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all) {
		if (!follows_roles(c) || !is_stackexchange(c) || !resp_is_3(c))
			continue;
		if (conn_is_ending(c) || !resp_can_push(c))
			continue;
		resp_push(c, 3);
		resp_bulk_string(c, "message");
		resp_bulk_string(c, CHANGE_CHANNEL);
		resp_bulk_string(c, "*");
		worker_queue_turn(w, c);
	}
}

static void
dismiss_stale(struct worker *w, const struct role_state *state)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all)
		if (follows_roles(c) && c->session->was_told_master != is_master_to(state, c))
			conn_dismiss(c);
}

void
sentinel_role_tick(struct worker *w)
{
	struct role_state *state;
	uint64_t age;

	if (w->server->settings->sentinel_replica_port == 0 || w->server->resp == NULL)
		return;
	state = current_state(w);
	age = link_now(w) - state->changed;
	if (state->announced < ANNOUNCEMENTS && age >= announce_after_ms[state->announced]) {
		state->announced++;
		push_change(w);
		if (w->id == 0)
			publish_change(w);
	}
	if (state->may_have_stale &&
	    age >= (state->is_late_master ? MASTER_CLOSES_MS : REPLICA_CLOSES_MS)) {
		state->may_have_stale = false;
		dismiss_stale(w, state);
	}
}
