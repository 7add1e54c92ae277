/* server/users/propose.c: takes edits through the steps of record.h. Worker 0 runs this, with the lock.
 *
 * Every round ends with an agreed record, even if its edit is refused or its client has gone. A promise
 * above the agreed ballot therefore shows an interrupted round. Any node then runs a round without an
 * edit, which either completes the interrupted change or voids it for good. */
#include <sys/param.h>
#include <sys/random.h>

#include "base/log.h"
#include "server/pools/round.h"
#include "server/users/impl.h"

#define BLOCKED_MS 1500u  /* a request waits so long for an obstacle to pass */
#define COMMAND_MS 10000u /* and so long for a majority */
#define ORPHAN_MS  1000u /* the round of a node that is not connected is taken over after so long */

/* ---------------------------------------------------------------- obstacles */

static bool
blame(char *why, const struct worker *w, unsigned node, const char *what)
{
	const struct slice name = topology_node_name(w->cluster->topology, node);

	(void)snprintf(why, USERS_ERROR_MAX, "node %.*s %s", (int)name.len, name.ptr, what);
	return true;
}

static bool
is_connected(struct worker *w, unsigned node)
{
	return node == w->cluster->self || (link_to(w, node) != NULL && link_up(link_to(w, node)));
}

/* Such a member would go on accepting the old passwords. */
static bool
has_outsider(struct cluster_users *u, struct worker *w, char *why)
{
	const struct topology *t = w->cluster->topology;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct users_peer *peer;

		if (i == w->cluster->self || !is_connected(w, i))
			continue;
		if (link_version(link_to(w, i)) < FRAME_VERSION_0_5)
			return blame(why, w, i,
			    "runs a release before 0.5.0: upgrade it, and give it --cluster-users");
		peer = users_peer(u, topology_node(t, i)->id);
		if (peer->asked_at != 0 && !peer->answer.takes_part)
			return blame(
			    why, w, i, "uses its own users file: restart it with --cluster-users");
	}
	return false;
}

/* Returns the report of the first member that has a users file, or NULL. That member proposes it. */
static const struct users_report *
find_seeder(const struct cluster_users *u, const struct worker *w)
{
	if (w->cluster == NULL)
		return &u->own;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct users_report *r =
		    users_report_of(u, topology_node(w->cluster->topology, i)->id);

		if (r != NULL && r->seed != 0)
			return r;
	}
	return NULL;
}

static uint64_t
seed_of(const struct cluster_users *u, const struct topology *t, unsigned node)
{
	const struct users_report *r = users_report_of(u, topology_node(t, node)->id);

	return r != NULL ? r->seed : 0;
}

/* Returns the first of the members whose users file is the most frequent one. */
static unsigned
find_usual_seed(const struct cluster_users *u, const struct topology *t)
{
	uint64_t seeds[TOPOLOGY_NODES_MAX];
	const size_t count = topology_count(t);
	unsigned usual = 0, most = 0;

	for (unsigned i = 0; i < count; i++)
		seeds[i] = seed_of(u, t, i);
	for (unsigned i = 0; i < count; i++) {
		unsigned same = 0;

		for (unsigned j = 0; j < count; j++)
			if (seeds[j] != 0 && seeds[j] == seeds[i])
				same++;
		if (same > most) {
			most = same;
			usual = i;
		}
	}
	return usual;
}

/* Nothing tells which of two files is the outdated one, so WHY names both sides. */
static bool
lacks_common_seed(const struct cluster_users *u, struct worker *w, char *why)
{
	const struct topology *t = w->cluster->topology;
	const unsigned usual = find_usual_seed(u, t);
	const struct slice other = topology_node_name(t, usual);

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct users_report *r = users_report_of(u, topology_node(t, i)->id);
		const struct slice name = topology_node_name(t, i);

		if (r == NULL || !is_connected(w, i))
			return blame(
			    why, w, i, "is down, and the first vote on the users needs all nodes");
		if (r->seed != 0 && r->seed != seed_of(u, t, usual)) {
			(void)snprintf(why, USERS_ERROR_MAX,
			    "node %.*s has a different users file than node %.*s: give all nodes the same users for the first vote",
			    (int)name.len, name.ptr, (int)other.len, other.ptr);
			return true;
		}
	}
	return false;
}

static bool
lacks_majority(struct worker *w, char *why)
{
	const unsigned members = (unsigned)topology_count(w->cluster->topology);
	unsigned reached = 1;

	for (unsigned i = 0; i < members; i++)
		reached += link_node_answers(w, i);
	(void)snprintf(why, USERS_ERROR_MAX,
	    "changing users needs a majority, but only %u of %u nodes can be reached", reached,
	    members);
	return 2 * reached <= members;
}

/* Whether this node cannot run a round now. WHY has USERS_ERROR_MAX bytes. */
static bool
cannot_vote(const struct cluster_users *u, struct worker *w, uint64_t now, char *why)
{
	const char *obstacle;

	if (u->has_disk_failed)
		obstacle = "this node cannot save the users; see its log";
	else if (w->cluster != NULL && w->cluster->self == CLUSTER_NOT_LISTED)
		obstacle = "this node is not a member of the cluster";
	else if (w->cluster != NULL && lacks_majority(w, why))
		return true;
	else if (now >= users_lease(u))
		obstacle = LOGINS_NOT_CURRENT;
	else
		return false;
	(void)snprintf(why, USERS_ERROR_MAX, "%s", obstacle);
	return true;
}

/* Whether a round must leave the users as they are. */
static bool
cannot_change(struct cluster_users *u, struct worker *w, char *why)
{
	if (w->cluster == NULL)
		return false;
	if (has_outsider(u, w, why))
		return true;
	return u->own.state.record.version == 0 && lacks_common_seed(u, w, why);
}

/* ---------------------------------------------------------------- requests */

static void
finish(struct cluster_users *u, struct users_request *r)
{
	ASSERT(r->state != USERS_FINISHED);
	r->state = USERS_FINISHED;
	if (u->round.request == r)
		u->round.request = NULL;
	if (u->is_running)
		worker_wake(r->worker);
}

void
users_give_up(struct cluster_users *u, struct users_request *r, const char *why)
{
	r->outcome =
	    (struct users_outcome){.verdict = r->written > 0 ? USERS_UNKNOWN : USERS_FAILED};
	(void)snprintf(r->outcome.edit.problem, USERS_ERROR_MAX, "%.380s; %s", why,
	    r->written > 0
		? "it is unknown whether the change takes effect: list the users when a majority is up"
		: "nothing was changed");
	finish(u, r);
}

/* Whether the member I, which has not confirmed a change, may still accept clients. */
static bool
may_have_lease(struct cluster_users *u, struct worker *w, unsigned i, uint64_t now)
{
	const struct users_peer *peer;

	if (w->cluster == NULL || is_connected(w, i))
		return true;
	peer = users_peer(u, topology_node(w->cluster->topology, i)->id);
	if (now < peer->down_at + USERS_LEASE_MS)
		return false;
	return now < MAX(peer->asked_at, u->started_at) + USERS_LEASE_MS + 2 * USERS_PROBE_MS;
}

/* Step 3. */
static void
await_members(struct cluster_users *u, struct worker *w, struct users_request *r, uint64_t now)
{
	const struct topology *t = w->cluster != NULL ? w->cluster->topology : NULL;
	struct users_outcome *o = &r->outcome;
	bool has_straggler = false;
	unsigned saved = 0;

	o->members = t != NULL ? (unsigned)topology_count(t) : 1;
	o->confirmed = 0;
	for (unsigned i = 0; i < o->members; i++) {
		const struct users_report *member =
		    users_report_of(u, t != NULL ? topology_node(t, i)->id : u->node);

		if (member != NULL && users_agrees(member, r->ballot))
			saved++;
		if (member != NULL && member->in_use >= o->version)
			o->confirmed++;
		else if (may_have_lease(u, w, i, now))
			has_straggler = true;
	}
	if (r->saved_at == 0 && 2 * saved > o->members)
		r->saved_at = now;
	if (r->saved_at != 0 && (!has_straggler || now > r->saved_at + USERS_LEASE_MS))
		finish(u, r);
}

/* OBSTACLE may be NULL. */
static void
review_requests(struct cluster_users *u, struct worker *w, const char *obstacle, uint64_t now)
{
	struct users_request *r;

	TAILQ_FOREACH(r, &u->requests, entry) {
		if (r->state == USERS_DECIDED)
			await_members(u, w, r, now);
		if (r->state == USERS_FINISHED || r->saved_at != 0)
			continue;
		if (obstacle == NULL)
			r->unblocked_at = now;
		if (obstacle != NULL && now >= r->unblocked_at + BLOCKED_MS)
			users_give_up(u, r, obstacle);
		else if (now >= r->since + COMMAND_MS)
			users_give_up(u, r,
			    "timed out waiting for a majority of the nodes to save the users");
	}
}

/* ---------------------------------------------------------------- step 2 */

static uint64_t
new_edit_id(const struct cluster_users *u)
{
	uint64_t id;

	if (getrandom(&id, sizeof(id), GRND_NONBLOCK) != (ssize_t)sizeof(id))
		id = u->node ^ u->round.ballot.number;
	return id;
}

static bool
must_seed(const struct cluster_users *u, const struct worker *w)
{
	return u->own.state.record.version == 0 && find_seeder(u, w) == &u->own;
}

/* Edits wait for the first users, if there are any. */
static struct users_request *
next_request(const struct cluster_users *u, const struct worker *w)
{
	struct users_request *r;

	if (u->own.state.record.version == 0 && find_seeder(u, w) != NULL)
		return NULL;
	TAILQ_FOREACH(r, &u->requests, entry) {
		if (r->state == USERS_QUEUED)
			return r;
	}
	return NULL;
}

static void
write_seed(struct cluster_users *u)
{
	struct buffer text = {0};

	if (users_write_text(&u->own_users->users, &text))
		users_state_write(&u->own.state, new_edit_id(u), users_add_text(u, &text));
	buffer_fini(&text);
}

static void
apply_edit(struct cluster_users *u, struct users_request *r)
{
	struct users_state *s = &u->own.state;
	const uint64_t before = s->record.version;
	struct buffer text = {0};

	if (r->written == 0)
		r->id = new_edit_id(u);
	if (users_edit(users_text(u, s->record.digest), r->edit, &text, &r->outcome.edit))
		users_state_write(s, r->id, users_add_text(u, &text));
	else
		r->outcome.verdict = USERS_REFUSED;
	buffer_fini(&text);
	if (s->record.version == before)
		return;
	r->removed = r->outcome.edit.removed;
	if (r->written == 0 || s->record.version < r->written)
		r->written = s->record.version;
}

/* A competing proposer may have carried an earlier attempt through, and no edit applies twice. */
static void
write_request(struct cluster_users *u, struct users_request *r)
{
	const enum users_fate fate = users_fate_of(&u->own.state.record, r->id, r->written);

	u->round.request = r;
	r->outcome = (struct users_outcome){.verdict = USERS_CHANGED};
	if (fate == USERS_EDIT_FORGOTTEN)
		users_give_up(u, r, "too many other changes have overtaken this one");
	else if (fate == USERS_EDIT_PRESENT)
		r->outcome.edit.removed = r->removed;
	else if (r->edit.len > 0)
		apply_edit(u, r);
}

static void
write_record(struct cluster_users *u, struct worker *w, bool may_change)
{
	struct users_state *s = &u->own.state;
	struct users_request *r = next_request(u, w);

	ASSERT(pools_ballot_compare(s->promised, u->round.ballot) == 0);
	users_state_write(s, 0, s->record.digest);
	if (may_change && must_seed(u, w))
		write_seed(u);
	else if (may_change && r != NULL)
		write_request(u, r);
	u->round.step = USERS_ACCEPTING;
	users_state_changed(u);
}

/* ---------------------------------------------------------------- the round */

static void
agree(struct cluster_users *u)
{
	struct users_state *s = &u->own.state;
	struct users_request *r = u->round.request;

	ASSERT(pools_ballot_compare(s->record.ballot, u->round.ballot) == 0);
	users_state_agree(s, &s->record);
	users_state_changed(u);
	(void)users_install_agreed(u);
	u->round = (struct users_round){0};
	if (r == NULL)
		return;
	r->state = USERS_DECIDED;
	r->ballot = s->agreed.ballot;
	r->outcome.version = s->agreed.version;
	if (r->outcome.verdict == USERS_CHANGED && r->written != 0)
		users_note_action(r);
	if (r->outcome.verdict == USERS_REFUSED)
		finish(u, r);
}

static bool
agrees(const void *users, uint64_t node)
{
	const struct cluster_users *u = users;
	const struct users_report *r = users_report_of(u, node);

	if (r == NULL)
		return false;
	if (u->round.step == USERS_PROMISING)
		return users_promises(r, &u->own.state, u->round.ballot);
	return users_accepts(r, u->round.ballot) &&
	    pools_ballot_compare(u->own.state.record.ballot, u->round.ballot) == 0;
}

/* The proposer waits for its own promise to be saved, or it could use the ballot again after a crash. */
static void
advance(struct cluster_users *u, struct worker *w, bool may_change, uint64_t now)
{
	struct users_round *round = &u->round;
	const bool has_written = round->step == USERS_ACCEPTING;
	const bool is_overtaken = pools_ballot_compare(u->own.state.promised, round->ballot) != 0;
	struct pools_tally t = pools_count(w, agrees, u);
	enum pools_step step;

	t.has_straggler = !has_written && !agrees(u, u->node);
	step = pools_step_of(t, has_written, is_overtaken);
	if (step == POOLS_STEP_LOST)
		*round = (struct users_round){.conflicts = round->conflicts + 1,
		    .not_before = now + pools_backoff(round->conflicts)};
	else if (step == POOLS_STEP_PASSED && has_written)
		agree(u);
	else if (step == POOLS_STEP_PASSED)
		write_record(u, w, may_change);
}

static bool
has_interrupted_round(const struct cluster_users *u, struct worker *w, uint64_t now)
{
	const struct users_state *s = &u->own.state;

	if (pools_ballot_compare(s->promised, s->agreed.ballot) == 0)
		return false;
	if (w->cluster == NULL || s->promised.node == u->node)
		return true;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		if (topology_node(w->cluster->topology, i)->id == s->promised.node &&
		    is_connected(w, i))
			return now >= u->changed_at + COMMAND_MS;
	return now >= u->changed_at + ORPHAN_MS;
}

static void
begin_round(struct cluster_users *u, struct worker *w, bool may_change, uint64_t now)
{
	const bool has_change = may_change && (must_seed(u, w) || next_request(u, w) != NULL);

	if (now < u->round.not_before || (!has_change && !has_interrupted_round(u, w, now)))
		return;
	u->round.step = USERS_PROMISING;
	u->round.ballot = users_state_promise(&u->own.state, u->node);
	users_state_changed(u);
}

static void
log_obstacle(struct cluster_users *u, const char *why, uint64_t now)
{
	if (u->version == 0 && u->own.seed == 0)
		return; /* an added node, which cannot know yet whether there has been a vote */
	if (now < u->started_at + USERS_LEASE_MS || strcmp(why, u->logged_obstacle) == 0)
		return;
	(void)snprintf(u->logged_obstacle, sizeof(u->logged_obstacle), "%s", why);
	if (why[0] != '\0')
		log_warn("the users %s: %s",
		    u->version > 0 ? "cannot be changed" : "are not cluster state yet", why);
}

void
users_propose(struct cluster_users *u, struct worker *w)
{
	const uint64_t now = logins_clock();
	char why[USERS_ERROR_MAX], why_no_vote[USERS_ERROR_MAX];
	const bool may_change = !cannot_change(u, w, why);
	const bool may_vote = !cannot_vote(u, w, now, why_no_vote);

	lock_assert_held(&u->lock);
	log_obstacle(u, may_change ? "" : why, now);
	if (u->round.step != USERS_IDLE)
		advance(u, w, may_change, now);
	if (u->round.step == USERS_IDLE && may_vote)
		begin_round(u, w, may_change, now);
	if (!may_change)
		review_requests(u, w, why, now);
	else
		review_requests(u, w, may_vote ? NULL : why_no_vote, now);
}
