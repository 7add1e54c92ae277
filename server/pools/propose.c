/* server/pools/propose.c: takes this node's changes through the steps of record.h, one at a time.
 * A standalone server is its own majority. Worker 0 runs this, with the lock. */
#include <assert.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/compat.h"
#include "server/pools/impl.h"
#include "server/pools/round.h"
#include "server/push/shared.h"
#include "server/settings/settings.h"

#define STRAGGLER_MS 1000u  /* a step waits so long for connected nodes beyond the majority */
#define UNHEARD_MS   30000u /* see may_have_forgotten; for all attempts together */
#define CONNECT_MS   1000u  /* a command waits so long for links to a majority */
#define COMMAND_MS   10000u /* and so long in total */
#define WHY_SIZE     POOLS_WHY_SIZE

static_assert(WHY_SIZE >= QUOTA_ERROR_SIZE + 128u, "an error and the name of a node fit");
static_assert(WHY_SIZE >= COMPAT_WHY_MAX, "compat_permits writes to such a buffer");

/* ---------------------------------------------------------------- the members */

static const char *
subject_of(const struct pools_change *c)
{
	return pools_changes_settings(c) ? "settings" : "pools";
}

/* Whether NODE agrees with the present step of the round. */
static bool
agrees(const void *pools, uint64_t node)
{
	const struct pools *p = pools;
	const struct pools_round *round = &p->round;
	const struct pools_vote *vote = pools_vote_of(p, node);

	if (vote == NULL || round->change == NULL)
		return false;
	if (!round->has_written)
		return pools_vote_promises(vote, round->ballot);
	if (pools_changes_settings(round->change))
		return pools_vote_accepts_settings(vote, round->ballot);
	return pools_vote_accepts(vote, round->ballot);
}

static bool
has_quorum(const struct pools *p, struct worker *w, const struct pools_change *c, char *why)
{
	const struct pools_tally t = pools_count(w, agrees, p);

	if (w->cluster != NULL && w->cluster->self == CLUSTER_NOT_LISTED) {
		(void)snprintf(why, WHY_SIZE, "this node is not a member of the cluster");
		return false;
	}
	(void)snprintf(why, WHY_SIZE,
	    "changing %s needs a majority, but only %u of %u nodes can be reached", subject_of(c),
	    t.connected, t.members);
	return 2 * t.connected > t.members;
}

/* A member that is down is judged by the last limit that it has reported. */
static bool
fits_all(const struct pools *p, const struct worker *w, const struct quota_table *next, char *why)
{
	const struct quota_table *before = &p->state.record.table;
	char error[QUOTA_ERROR_SIZE];

	if (w->cluster == NULL)
		return pools_change_fits(before, next, &p->state.vote, why);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct slice name = topology_node_name(w->cluster->topology, i);
		const struct pools_vote *vote =
		    pools_vote_of(p, topology_node(w->cluster->topology, i)->id);

		if (vote != NULL && !pools_change_fits(before, next, vote, error)) {
			(void)snprintf(
			    why, WHY_SIZE, "%s (node %.*s)", error, (int)name.len, name.ptr);
			return false;
		}
	}
	return true;
}

/* Only a vote of this round is recent enough. */
static bool
suits_flash(struct pools *p, const struct worker *w, const struct quota_table *next, char *why)
{
	char error[QUOTA_ERROR_SIZE];

	pools_note_flash(p);
	if (w->cluster == NULL)
		return flash_pools_permit(&p->state.vote.flash, next, why);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct slice name = topology_node_name(w->cluster->topology, i);
		const struct pools_vote *vote =
		    pools_vote_of(p, topology_node(w->cluster->topology, i)->id);

		if (vote != NULL && pools_vote_promises(vote, p->round.ballot) &&
		    !flash_pools_permit(&vote->flash, next, error)) {
			(void)snprintf(
			    why, WHY_SIZE, "%s (node %.*s)", error, (int)name.len, name.ptr);
			return false;
		}
	}
	return true;
}

/* A member that is down judges the values when it gets them, and ignores those that it cannot use. */
static bool
has_objection(const struct pools *p, const struct worker *w, char *why)
{
	if (w->cluster == NULL)
		return snprintf(why, WHY_SIZE, "%s", p->state.vote.objection) > 0;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct slice name = topology_node_name(w->cluster->topology, i);
		const struct pools_vote *vote =
		    pools_vote_of(p, topology_node(w->cluster->topology, i)->id);

		if (vote != NULL && pools_vote_promises(vote, p->round.ballot) &&
		    vote->objection[0] != '\0') {
			(void)snprintf(why, WHY_SIZE, "%s (node %.*s)", vote->objection,
			    (int)name.len, name.ptr);
			return true;
		}
	}
	return false;
}

/* ---------------------------------------------------------------- one change */

static void
finish_declaration(struct pools *p, enum pools_result result, const char *why)
{
	p->is_provisional = p->is_blocked = false;
	p->must_install = true;
	if (result != POOLS_DONE) {
		log_error("cannot apply the pool options, keeping the current pools: %s", why);
		store_relaxed(&p->server->settings->config_reload_failed, true);
		return;
	}
	p->applied = p->options;
	pools_file_save(p);
}

void
pools_finish(struct pools *p, struct pools_change *c, enum pools_result result, const char *why)
{
	static const char *const heads[] = {[POOLS_DONE] = "OK",
	    [POOLS_INVALID] = "CLIENT_ERROR ",
	    [POOLS_FAILED] = "SERVER_ERROR "};
	const struct pools_request *r;

	c->is_pending = false;
	c->result = result;
	if (p->round.change == c)
		p->round.change = NULL;
	if (c == &p->declaration)
		finish_declaration(p, result, why);
	(void)snprintf(c->reply, sizeof(c->reply), "%s%s%s", heads[result], why,
	    result != POOLS_DONE && c->was_written ? "; the change may have taken effect" : "");
	if (result == POOLS_DONE && pools_changes_settings(c))
		(void)snprintf(
		    c->reply, sizeof(c->reply), "OK %.*s", (int)c->text.len, c->text.ptr);
	TAILQ_FOREACH(r, &p->requests, entry) {
		if (&r->change == c && !p->is_stopping)
			worker_wake(r->worker);
	}
}

/* Each action can be repeated on a record that already has it. */
static bool
apply(const struct pools *p, const struct pools_change *c, struct pools_record *r, char *why)
{
	switch (c->action) {
	case POOLS_SET:
		return quota_table_set(&r->table, c->text, why);
	case POOLS_REMOVE:
		return quota_table_remove(&r->table, c->text, why) || c->was_written;
	case POOLS_DECLARE:
		return pools_declare(r, &p->options, why);
	default:
		panic("action %d is not for pools", (int)c->action);
	}
}

/* Pools can always be removed, since a rollback requires that. */
static bool
releases_permit(const struct pools *p, struct worker *w, const struct pools_change *c,
    enum compat_use use, char *why)
{
	if (pools_changes_settings(c))
		return compat_permits_frames_0_4(w, why);
	return c->action == POOLS_REMOVE ||
	    (c->action == POOLS_DECLARE && quota_table_is_empty(&p->options)) ||
	    compat_permits(w, use, why);
}

/* Once the record has a shared pool, the handshake keeps older releases out. */
static bool
releases_can_share(
    const struct pools *p, struct worker *w, const struct quota_table *next, char *why)
{
	return load_relaxed(&p->needs_0_4) || !sharing_is_used(next) || compat_permits_0_4(w, why);
}

/* Likewise for the setting flash. WHY prefers an older node to one that may just be starting. */
static bool
releases_know_flash(
    const struct pools *p, struct worker *w, const struct pools_record *next, char *why)
{
	bool all_know = true;

	if (w->cluster == NULL || load_relaxed(&p->needs_0_5) ||
	    !(flash_setting_is_used(&next->table) || flash_setting_is_used(&next->declared)))
		return true;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct slice name = topology_node_name(w->cluster->topology, i);
		const struct link *l = link_to(w, i);

		if (l == NULL || link_version(l) >= FRAME_VERSION_0_5)
			continue;
		(void)snprintf(why, WHY_SIZE,
		    link_version(l) != 0
			? "node %.*s runs a release before 0.5.0, which has no pool setting flash: upgrade or remove the node"
			: "node %.*s has not been reached, and may run a release before 0.5.0: start or remove the node",
		    (int)name.len, name.ptr);
		if (link_version(l) != 0)
			return false;
		all_know = false;
	}
	return all_know;
}

/* Until a written declaration is confirmed, the record may end up with either the old or the new
 * options. A table that equals neither makes a reload or a restart declare them again. */
static void
forget_applied_options(struct pools *p)
{
	char why[WHY_SIZE];

	quota_table_init(&p->applied);
	if (!quota_table_set(&p->applied, SLICE_LITERAL("unconfirmed,prefix=(unconfirmed)"), why))
		panic("%s", why);
}

static void
write_record(struct pools *p, struct worker *w, uint64_t now)
{
	struct pools_change *c = p->round.change;
	struct pools_record next = p->state.record;
	char why[WHY_SIZE];

	/* A reload has checked its options against flash. Those of a start are already in effect. */
	if (!apply(p, c, &next, why) || !fits_all(p, w, &next.table, why) ||
	    (c != &p->declaration && !suits_flash(p, w, &next.table, why))) {
		pools_finish(p, c, POOLS_INVALID, why);
		return;
	}
	if (!pools_may_share(p, w, &next.table, why)) {
		if (c == &p->declaration && w->cluster != NULL)
			p->round.change = NULL; /* may_declare has the same votes, and waits */
		else
			pools_finish(p, c, POOLS_INVALID, why);
		return;
	}
	if (!releases_permit(p, w, c, COMPAT_WRITES, why) ||
	    !releases_can_share(p, w, &next.table, why) || !releases_know_flash(p, w, &next, why)) {
		pools_finish(p, c, POOLS_FAILED, why);
		return;
	}
	if (c == &p->declaration)
		forget_applied_options(p);
	next.ballot = p->round.ballot;
	pools_state_write(&p->state, &next);
	c->was_written = p->round.has_written = true;
	p->round.since = now;
	pools_record_changed(p);
}

static void
write_settings(struct pools *p, struct worker *w, uint64_t now)
{
	struct pools_change *c = p->round.change;
	char why[WHY_SIZE];

	if (has_objection(p, w, why)) {
		pools_finish(p, c, POOLS_INVALID, why);
	} else if (!releases_permit(p, w, c, COMPAT_WRITES, why)) {
		pools_finish(p, c, POOLS_FAILED, why);
	} else if (c->action == POOLS_REHEARSE) {
		pools_finish(p, c, POOLS_DONE, "");
	} else if (!pools_state_write_settings(&p->state)) {
		pools_finish(p, c, POOLS_INVALID, "too many cluster-wide settings");
	} else {
		c->was_written = p->round.has_written = true;
		p->round.since = now;
		pools_settings_changed(p);
	}
}

static void
back_off(struct pools_round *round, uint64_t now)
{
	round->not_before = now + pools_backoff(round->change->attempts++);
	round->change = NULL;
}

/* Nodes that restart without a file may be a majority, while only a late member has the record.
 * Their options are in effect already, so the wait delays nobody unless a command comes. */
static bool
may_have_forgotten(const struct pools *p)
{
	return p->round.change == &p->declaration && p->is_provisional &&
	    p->state.record.ballot.number == 0 && TAILQ_EMPTY(&p->requests);
}

/* Returns false if the round has to wait. */
static bool
advance(struct pools *p, struct worker *w, uint64_t now)
{
	struct pools_round *round = &p->round;
	const bool is_overtaken = !pools_vote_promises(&p->state.vote, round->ballot);
	struct pools_tally t = pools_count(w, agrees, p);
	enum pools_step step;

	if (may_have_forgotten(p) && now - round->change->since < UNHEARD_MS)
		t.has_straggler = t.agreeing < t.members;
	else if (now - round->since >= STRAGGLER_MS)
		t.has_straggler = false;
	step = pools_step_of(t, round->has_written, is_overtaken);
	if (step == POOLS_STEP_WAITS)
		return false;
	if (step == POOLS_STEP_LOST)
		back_off(round, now);
	else if (round->has_written)
		pools_finish(p, round->change, POOLS_DONE, "");
	else if (pools_changes_settings(round->change))
		write_settings(p, w, now);
	else
		write_record(p, w, now);
	return true;
}

/* ---------------------------------------------------------------- the next change */

/* A member that has only not been reached yet does not withdraw the provisional pools. */
static bool
may_be_starting(const struct worker *w)
{
	return load_relaxed(&w->cluster->cluster->old_member) == 0 &&
	    compat_phase(load_relaxed(&w->server->compat)) == COMPAT_UNMARKED;
}

static bool
has_older_link(struct worker *w)
{
	char ignored[WHY_SIZE];

	return !compat_permits_frames_0_4(w, ignored);
}

static void
note_blocked(struct pools *p, const char *why)
{
	if (p->is_blocked)
		return;
	log_warn("the pool options are not in effect yet: %s", why);
	p->is_blocked = p->must_install = true;
	p->is_provisional = false;
}

/* Shared pools wait until a rolling restart or reload has prepared every member. */
static bool
may_declare_sharing(struct pools *p, struct worker *w)
{
	struct pools_record next = p->state.record;
	char why[WHY_SIZE];

	if (w->cluster == NULL || !pools_declare(&next, &p->options, why))
		return true;
	if (!pools_may_share(p, w, &next.table, why)) {
		note_blocked(p, why);
		return false;
	}
	if (releases_can_share(p, w, &next.table, why))
		return true;
	if (has_older_link(w) || !may_be_starting(w))
		note_blocked(p, why);
	return false;
}

/* The setting flash waits for the end of a rolling upgrade. */
static bool
may_declare_flash(struct pools *p, struct worker *w)
{
	struct pools_record next = p->state.record;
	char why[WHY_SIZE];

	if (!pools_declare(&next, &p->options, why) || releases_know_flash(p, w, &next, why))
		return true;
	if (links_have_older(w, FRAME_VERSION_0_5, true))
		note_blocked(p, why);
	return false;
}

/* If another node has written the same options, that node sees them through. */
static bool
may_declare(struct pools *p, struct worker *w)
{
	struct pools_change *c = &p->declaration;
	char why[WHY_SIZE];

	if (!c->is_pending)
		return false;
	if (!c->was_written && pools_tables_equal(&p->options, &p->state.record.declared)) {
		pools_finish(p, c, POOLS_DONE, "");
		return false;
	}
	if (releases_permit(p, w, c, COMPAT_READS, why))
		return may_declare_sharing(p, w) && may_declare_flash(p, w) &&
		    has_quorum(p, w, c, why);
	if (!may_be_starting(w))
		note_blocked(p, why);
	return false;
}

static bool
may_command(struct pools *p, struct worker *w, struct pools_change *c, uint64_t now)
{
	char why[WHY_SIZE];
	const bool is_permitted = releases_permit(p, w, c, COMPAT_READS, why);

	if (is_permitted && has_quorum(p, w, c, why))
		return true;
	if (!is_permitted || now - c->since >= CONNECT_MS)
		pools_finish(p, c, POOLS_FAILED, why);
	return false;
}

static struct pools_change *
next_change(struct pools *p, struct worker *w, uint64_t now)
{
	struct pools_request *r;

	if (may_declare(p, w))
		return &p->declaration;
	TAILQ_FOREACH(r, &p->requests, entry) {
		if (r->change.is_pending && may_command(p, w, &r->change, now))
			return &r->change;
	}
	return NULL;
}

static void
attach_proposal(struct pools *p, const struct pools_change *c)
{
	struct pools_proposal *proposal = &p->state.proposal;

	(void)snprintf(
	    proposal->change, sizeof(proposal->change), "%.*s", (int)c->text.len, c->text.ptr);
	proposal->is_from_operator = c->is_from_operator;
	pools_judge(p);
}

/* A ballot is the stamp of the settings that it writes. It must be later than each CONFIG SET, even
 * if that came from a node whose clock is ahead. */
static uint64_t
earliest_ballot(const struct pools *p)
{
	const uint64_t clock = pools_wall_clock(), shared = shared_setting_latest(p->server) + 1;

	return MAX(clock, shared);
}

static bool
begin_round(struct pools *p, struct worker *w, uint64_t now)
{
	struct pools_change *c = next_change(p, w, now);

	if (c == NULL || now < p->round.not_before)
		return false;
	if (c == &p->declaration && c->attempts == 0)
		c->since = now;
	p->round = (struct pools_round){.change = c,
	    .ballot = pools_state_promise(&p->state, p->node, earliest_ballot(p)),
	    .since = now};
	if (pools_changes_settings(c))
		attach_proposal(p, c);
	p->must_send = true;
	return true;
}

void
pools_propose(struct pools *p, struct worker *w)
{
	struct pools_request *r;
	uint64_t now;

	if (!p->declaration.is_pending && TAILQ_EMPTY(&p->requests))
		return;
	now = monotonic_ms();
	while (p->round.change != NULL ? advance(p, w, now) : begin_round(p, w, now))
		continue;
	TAILQ_FOREACH(r, &p->requests, entry) {
		if (r->change.is_pending && now - r->change.since >= COMMAND_MS)
			pools_finish(p, &r->change, POOLS_FAILED,
			    "timed out waiting for a majority of the nodes to save the change");
	}
}
