/* server/users/lease.c: decides for how long this node's users are current.
 *
 * If a read quorum (record.h) has answered probes that were sent at the time T or later, and the node
 * has caught up with the answers, it has every change that a majority had saved by T. Its users are
 * then current until T + USERS_LEASE_MS. A proposer waits that long for a node that does not confirm.
 *
 * A node that is current only has to rule out a new change, so it also counts members that cannot vote.
 */
#include <sys/param.h>

#include "server/users/impl.h"

#define PAIR_WAIT_MS 2000u

/* For each member, the latest time at which it was known to... */
struct evidence {
	unsigned count;
	uint64_t vouched[TOPOLOGY_NODES_MAX];  /* be a voter, and have nothing newer */
	uint64_t heard[TOPOLOGY_NODES_MAX];    /* have nothing newer */
	uint64_t harmless[TOPOLOGY_NODES_MAX]; /* have nothing newer, or be down */
	bool has_current_peer;
};

/* No lock may be taken here. */
void
cluster_users_note_busy(struct cluster_users *u)
{
	const uint64_t now = logins_clock(), until = users_lease(u);
	const bool is_probe_overdue = now > load_relaxed(&u->next_probe) + USERS_PROBE_MS;

	if (is_probe_overdue && now < until && !cluster_lacks_quorum(u->server->cluster))
		logins_stretch_lease(u->server->logins, now + USERS_LEASE_MS / 2);
}

/* Until the first vote, a node without --cluster-users shows that there has been none. */
static void
weigh_answer(const struct cluster_users *u, struct users_peer *peer)
{
	const struct users_answer *a = &peer->answer;

	if (u->server->settings->sidecar ? a->version > 0
					 : !users_state_covers(&u->own.state, &a->vote))
		return;
	peer->heard_at = peer->asked_at;
	if (a->takes_part ? a->vote.is_voter : u->version == 0)
		peer->vouched_at = peer->asked_at;
}

/* A firewall can refuse connections too. A node that serves nothing has no reason to take that risk. */
static bool
trusts_closed_ports(const struct server *server)
{
	return server->settings->minority != MINORITY_REFUSE ||
	    !cluster_lacks_quorum(server->cluster);
}

static void
gather(struct cluster_users *u, const struct cluster_worker *cw, uint64_t now, struct evidence *e)
{
	e->count = (unsigned)topology_count(cw->topology);
	e->has_current_peer = false;
	for (unsigned i = 0; i < e->count; i++) {
		struct users_peer *peer;

		if (i == cw->self) {
			e->vouched[i] = u->own.state.is_voter ? UINT64_MAX : 0;
			e->heard[i] = e->harmless[i] = UINT64_MAX;
			continue;
		}
		peer = users_peer(u, topology_node(cw->topology, i)->id);
		weigh_answer(u, peer);
		e->vouched[i] = peer->vouched_at;
		e->heard[i] = peer->heard_at;
		e->harmless[i] = peer->heard_at;
		if (trusts_closed_ports(u->server))
			e->harmless[i] = MAX(peer->heard_at, peer->down_at);
		if (peer->answer.lease_ms > 0 && now < peer->vouched_at + USERS_LEASE_MS)
			e->has_current_peer = true;
	}
}

static int
latest_first(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x < y) - (x > y);
}

/* Returns the end of a lease that rests on NEEDED of the COUNT TIMES, or 0. */
static uint64_t
lease_from(uint64_t *times, unsigned count, unsigned needed)
{
	uint64_t time;

	if (needed == 0 || needed > count)
		return 0;
	qsort(times, count, sizeof(*times), latest_first);
	time = times[needed - 1];
	return time == 0 || time == UINT64_MAX ? time : time + USERS_LEASE_MS;
}

/* The operator has chosen that this node serves without a majority of the nodes. */
static bool
serves_in_minority(const struct worker *w)
{
	const struct settings *s = w->server->settings;

	return s->minority == MINORITY_SERVE || (s->authority != NULL && w->lease != NULL);
}

/* A restarted node may have an outdated, shorter --peers. */
static uint64_t
lease_by_quorum(const struct cluster_users *u, struct evidence *e, bool is_current)
{
	const unsigned members =
	    is_current || e->has_current_peer ? e->count : MAX(e->count, u->members);
	const uint64_t by_voters = lease_from(e->vouched, e->count, users_read_quorum(members));
	const uint64_t by_all = lease_from(e->heard, e->count, members);

	return MAX(by_voters, by_all);
}

/* A lease without an end gets one when the cluster grows. */
static uint64_t
prolonged_lease(
    const struct cluster_users *u, const struct worker *w, struct evidence *e, uint64_t now)
{
	const uint64_t until = lease_from(e->harmless, e->count, users_read_quorum(e->count));

	if (serves_in_minority(w) || users_lease(u) == UINT64_MAX)
		return MAX(until, now + USERS_LEASE_MS);
	return MAX(until, logins_proven_lease(u->server->logins));
}

/* One of two nodes is a read quorum. But while it was stopped, the other may have been a cluster of its
 * own, or the file may have been restored from a copy. So it asks first. */
static bool
awaits_partner(const struct cluster_users *u, const struct evidence *e, uint64_t now)
{
	if (e->count != 2 || users_lease(u) != 0 || u->is_trusted || u->version == 0)
		return false;
	return MIN(e->harmless[0], e->harmless[1]) == 0 && now < u->first_renewal + PAIR_WAIT_MS;
}

static void
become_voter(struct cluster_users *u, unsigned members)
{
	if (u->own.state.is_voter && u->members == members)
		return;
	u->own.state.is_voter = true;
	u->members = members;
	users_state_changed(u);
}

/* A sidecar gets here only to learn that it may use its users file. */
void
users_renew(struct cluster_users *u, struct worker *w)
{
	const bool is_sidecar = w->server->settings->sidecar;
	struct evidence e;
	uint64_t now, until;

	lock_assert_held(&u->lock);
	if (!users_install_agreed(u) || w->cluster == NULL || (is_sidecar && u->version > 0))
		return;
	now = logins_clock();
	gather(u, w->cluster, now, &e);
	if (u->first_renewal == 0)
		u->first_renewal = now;
	if (awaits_partner(u, &e, now))
		return;
	until = lease_by_quorum(u, &e, now < users_lease(u));
	if (now < until)
		u->is_trusted = false;
	if (u->is_trusted) {
		until = now + USERS_LEASE_MS;
	} else if (now < users_lease(u)) {
		const uint64_t prolonged = prolonged_lease(u, w, &e, now);

		until = MAX(until, prolonged);
	}
	if (until <= now)
		return;
	logins_set_lease(u->server->logins, until);
	if (!is_sidecar)
		become_voter(u, e.count);
}
