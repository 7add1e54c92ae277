/* server/membership/upgrade/compat.c: see compat.h. */
#include "server/membership/upgrade/compat.h"

#include <stdio.h>

#include "base/log.h"
#include "server/core/compat.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/upgrade/downgrade.h"
#include "server/membership/upgrade/high_databases.h"
#include "slab/item_limit.h"

/* ---------------------------------------------------------------- the state */

uint32_t
compat_state(const struct cluster *cl)
{
	return load_relaxed(&cl->server->compat) & ~COMPAT_HOLDS;
}

/* The word carries no other data, so relaxed accesses are enough. */
void
compat_raise(struct cluster *cl, uint32_t state)
{
	uint32_t word = load_relaxed(&cl->server->compat), holds;

	ASSERT(compat_state_is_valid(state));
	if (state & COMPAT_HIGH_DATABASES)
		store_use_high_databases(cl->server->store);
	do {
		if (state <= (word & ~COMPAT_HOLDS))
			return;
		holds = compat_phase(state) == COMPAT_CLOSED ? word & COMPAT_HOLDS : COMPAT_HOLDS;
	} while (!__atomic_compare_exchange_n(
	    &cl->server->compat, &word, state | holds, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
}

void
compat_let_go(struct cluster *cl, uint32_t word)
{
	(void)__atomic_compare_exchange_n(&cl->server->compat, &word, word & ~COMPAT_HOLDS, false,
	    __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

/* Without --databases, such a name is a memcached client's key, which must not split the cluster. */
void
compat_cover_store(struct cluster *cl)
{
	if (store_uses_high_databases(cl->server->store) &&
	    settings_databases(cl->server->settings) > KEY_LOW_DATABASES)
		compat_raise(cl,
		    compat_state_next(compat_state(cl), COMPAT_MARKED) | COMPAT_ALL_0_4 |
			COMPAT_HIGH_DATABASES);
}

void
compat_load(struct cluster *cl, uint32_t word, bool is_exact)
{
	const uint32_t state = word & ~COMPAT_HOLDS;

	if (compat_state_is_valid(state))
		store_relaxed(&cl->server->compat, word);
	if (cluster_uses_high_databases(cl->server))
		store_use_high_databases(cl->server->store);
	if (is_exact || (word & COMPAT_HOLDS) || !downgrade_is_needed(cl->server->store))
		return;
	if (compat_state_is_valid(state))
		store_relaxed(&cl->server->compat, word | COMPAT_HOLDS);
	else
		compat_raise(cl, compat_state_next(COMPAT_STATE_FIRST, COMPAT_MARKED));
}

static bool
send_state(struct link *l, uint32_t state)
{
	if (link_worker(l)->server->settings->sidecar)
		return true;
	if (state == COMPAT_STATE_FIRST || !link_up(l) || link_role(l) != HANDSHAKE_PEER ||
	    link_version(l) < FRAME_VERSION_REDIS)
		return true;
	return link_write(l, FRAME_COMPAT, 0, state, SLICE_LITERAL(""));
}

/* False if a link had no room. */
static bool
send_to_all(struct worker *w, uint32_t state)
{
	bool sent = true;

	for (unsigned node = 0; node < topology_count(w->cluster->topology); node++)
		if (link_to(w, node) != NULL)
			sent &= send_state(link_to(w, node), state);
	return sent;
}

/* ---------------------------------------------------------------- commands */

static bool
blame(const struct topology *top, unsigned node, bool is_old, char *why)
{
	const struct slice name = topology_node_name(top, node);

	(void)snprintf(why, COMPAT_WHY_MAX, "node %.*s %s", (int)name.len, name.ptr,
	    is_old
		? "runs a release before 0.3.0, which cannot do this: upgrade or remove the node"
		: "has not been reached, and may run a release before 0.3.0: start or remove the "
		  "node, or run `ringctl upgrade --force`");
	return false;
}

static bool
members_are_new(struct worker *w, char *why)
{
	const struct cluster_worker *cw = w->cluster;
	const uint64_t old = load_relaxed(&cw->cluster->old_member);
	const uint64_t unknown = load_relaxed(&cw->cluster->unknown_member);
	unsigned node;

	if (old != 0 && topology_find_id(cw->topology, old, &node))
		return blame(cw->topology, node, true, why);
	for (node = 0; node < topology_count(cw->topology); node++) {
		const struct link *l = link_to(w, node);

		if (l != NULL && link_up(l) && link_version(l) < FRAME_VERSION_REDIS)
			return blame(cw->topology, node, true, why);
	}
	if (unknown != 0 && topology_find_id(cw->topology, unknown, &node))
		return blame(cw->topology, node, false, why);
	return true;
}

bool
compat_ask(struct worker *w, bool writes, char *why)
{
	struct cluster *cl = w->cluster->cluster;

	/* The primaries decide for a sidecar. */
	if (w->server->settings->sidecar)
		compat_raise(cl, compat_state_next(COMPAT_STATE_FIRST, COMPAT_MARKED));
	if (compat_state(cl) == COMPAT_STATE_FIRST) {
		if (!members_are_new(w, why))
			return false;
		if (!writes)
			return true;
		compat_raise(cl, compat_state_next(COMPAT_STATE_FIRST, COMPAT_MARKED));
		(void)send_to_all(w, compat_state(cl));
	}
	if (compat_is_settled(w->server))
		return true;
	(void)snprintf(why, COMPAT_WHY_MAX, COMPAT_ROLLBACK_ERROR);
	return false;
}

bool
compat_members_have(
    struct worker *w, uint32_t version, const char *release, bool needs_all, char *why)
{
	const struct topology *top = w->cluster->topology;

	for (unsigned node = 0; node < topology_count(top); node++) {
		const struct link *l = link_to(w, node);
		const struct slice name = topology_node_name(top, node);

		if (l == NULL || link_version(l) >= version || (link_version(l) == 0 && !needs_all))
			continue;
		(void)snprintf(why, COMPAT_WHY_MAX,
		    link_version(l) != 0
			? "node %.*s runs a release before %s, which cannot do this: upgrade or remove the node"
			: "node %.*s has not been reached, and may run a release before %s: start or remove the node",
		    (int)name.len, name.ptr, release);
		return false;
	}
	return true;
}

bool
compat_ask_0_4(struct worker *w, bool writes, char *why)
{
	const struct topology *top = w->cluster->topology;
	struct cluster *cl = w->cluster->cluster;
	const uint32_t state = compat_state(cl);
	/* Release 0.3.0 cannot read these topologies. The nodes decide for a sidecar. */
	const bool needs_all = writes && !(state & COMPAT_ALL_0_4) && !topology_is_single(top) &&
	    !topology_is_durable(top) && !w->server->settings->sidecar;

	if (!compat_members_have(w, FRAME_VERSION_0_4, "0.4.0", needs_all, why))
		return false;
	if (needs_all && compat_phase(state) == COMPAT_MARKED)
		compat_raise(cl, state | COMPAT_ALL_0_4);
	return true;
}

/* ---------------------------------------------------------------- between nodes */

void
compat_link_up(struct link *l)
{
	struct worker *w = link_worker(l);

	store_restrict_item_size(w->store, links_have_older(w, FRAME_VERSION_0_5, true));
	(void)send_state(l, compat_state(link_worker(l)->cluster->cluster));
}

void
compat_tell(struct worker *w)
{
	const uint32_t word = load_relaxed(&w->server->compat);

	if (send_to_all(w, word & ~COMPAT_HOLDS))
		store_release(&w->cluster->compat_told, word);
}

bool
compat_on_frame(struct link *l, const struct frame *frame)
{
	if (frame->flags == HIGH_DATABASES_OBJECTION)
		return high_databases_on_objection(l, frame);
	if (!compat_state_is_valid(frame->id))
		return false;
	compat_raise(link_worker(l)->cluster->cluster, (uint32_t)frame->id);
	return true;
}

/* ---------------------------------------------------------------- the members' releases */

void
compat_on_map(struct membership_thread *t, const struct topology *top, const struct map_set *nodes)
{
	struct compat *c = &t->compat;

	c->vouched_count = 0;
	for (unsigned i = 0; i < topology_count(top); i++)
		if (map_set_has(nodes, i))
			c->vouched[c->vouched_count++] = topology_node(top, i)->id;
	compat_review(t);
}

static bool
is_vouched(const struct compat *c, uint64_t id)
{
	for (unsigned i = 0; i < c->vouched_count; i++)
		if (c->vouched[i] == id)
			return true;
	return false;
}

void
compat_review(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	/* Old releases cannot read a topology with hash tags or grouped databases, or a durable one.
	 * A node that is held executes nothing, and has a better error. */
	const bool may_be_old = !(topology_kind(cl->topology) & RING_HASH_TAGS) &&
	    topology_special_databases(cl->topology) == 0 && !topology_is_durable(cl->topology) &&
	    !recovery_is_held(cl);
	uint64_t old = 0, unknown = 0;

	for (size_t i = topology_count(cl->topology); i-- > 0;) {
		const uint64_t id = topology_node(cl->topology, (unsigned)i)->id;
		const enum known_release release = known_release(&t->known, id);

		if (release == KNOWN_OLD_RELEASE)
			old = id;
		else if (release == KNOWN_NO_RELEASE && may_be_old && id != cl->node_id &&
		    !is_vouched(&t->compat, id))
			unknown = id;
	}
	store_relaxed(&cl->old_member, old);
	store_relaxed(&cl->unknown_member, unknown);
}

static void
log_state(uint32_t state)
{
	static const char *const texts[] = {
	    [COMPAT_MARKED] =
		"the cluster may hold Redis data, pools or prefix flushes; nodes of "
		"releases before 0.3.0 are rejected until you run `ringctl downgrade`",
	    [COMPAT_DROPPING] = "preparing for a rollback to 0.2.0: refusing Redis commands, and "
				"deleting the items that 0.2.0 cannot hold",
	    [COMPAT_CLOSED] = "the cluster is prepared for a rollback to 0.2.0; Redis commands are "
			      "refused until you run `ringctl upgrade`",
	};

	if (state & COMPAT_HIGH_DATABASES)
		log_notice(
		    "the cluster uses databases above 15; nodes, sidecars and following regions of releases before 0.5.0 are rejected");
	else if (compat_phase(state) == COMPAT_MARKED)
		log_info("%s", texts[COMPAT_MARKED]);
	else
		log_notice("%s", texts[compat_phase(state)]);
}

void
compat_tick(struct membership_thread *t)
{
	const uint32_t state = compat_state(t->cluster);

	if (state != COMPAT_STATE_FIRST &&
	    (state & ~COMPAT_ALL_0_4) != (t->compat.logged & ~COMPAT_ALL_0_4))
		log_state(state);
	t->compat.logged = state;
}
