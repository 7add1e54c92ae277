/* server/membership/repair/settle.c: see settle.h. */
#include "server/membership/repair/settle.h"

#include <poll.h>
#include <sys/eventfd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "server/membership/changes/joining.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/repair/failback.h"
#include "server/membership/restart/recovery.h"
#include "server/region/region.h"
#include "server/replicate/refill.h"
#include "server/replicate/replicate.h"

/* A node that had no link for so many milliseconds is away, as at the start (main.c). */
#define HEAR_MS 1000u

/* After so many milliseconds a node that still lacks items has others own its keys. Most caches of a few thousand items
 * are compared by then. */
#define SETTLE_MS 300u

/* For so many milliseconds a node sees whether the list stands by which it owns its keys again: others that return at the same
 * time make lists of the same epoch, in which its mark is still there. */
#define STAND_MS 1000u

/* Nodes that have started at the same time do that one after the other, with so many milliseconds in between: so they make
 * no two lists of one epoch. */
#define TURN_MS 60u
#define TURNS   8u

/* How long a node with --failover=off waits to hear that its mark is from the voters. */
#define LAST_VOTE_MS 3000u

void
settle_wait(const struct membership_thread *t, unsigned milliseconds)
{
	struct pollfd done = {.fd = t->settle.fd, .events = POLLIN};

	(void)poll(&done, 1, (int)milliseconds);
}

/* A worker with the previous topology would still act as the primary of items that it lacks. */
static void
open_if_due(struct membership_thread *t)
{
	if (t->settle.state == SETTLE_LEARNS || load_relaxed(&t->cluster->settled) ||
	    !publish_is_taken(t->cluster))
		return;
	store_release(&t->cluster->settled, true);
	(void)eventfd_write(t->settle.fd, 1);
}

/* This node answers others as soon as it can, for what it owns by the present list. */
static void
open_to_all(struct membership_thread *t, enum settle_state state)
{
	t->settle.state = state;
	store_relaxed(&t->own_marks.is_own, state == SETTLE_MARKED);
	open_if_due(t);
}

/* Whether the node, to which there is no link, is not just about to get one. */
static bool
is_away(const struct membership_thread *t, uint64_t node_id)
{
	struct replicate_stats stats;

	replicate_stats(t->cluster->replicate, node_id, &stats);
	if (stats.links > 0)
		return false;
	if (known_is_unreachable(&t->known, node_id))
		return true;
	/* DOWN_US includes the part of the start in which this node did not try to connect. */
	return stats.down_us > HEAR_MS * UINT64_C(1000) &&
	    monotonic_ms() - t->settle.begun > HEAR_MS;
}

/* ---------------------------------------------------------------- nodes that need not be waited for */

static bool
is_down(const void *thread, const struct topology_node *node)
{
	return is_away(thread, node->id);
}

/* By the source rule, an ineligible node has nothing that this one may take. */
static bool
is_ineligible(const void *thread, const struct topology_node *node)
{
	(void)thread;
	return !node->eligible;
}

static bool
is_ineligible_and_down(const void *thread, const struct topology_node *node)
{
	return !node->eligible && is_away(thread, node->id);
}

/* What this node lacks of the others, for rounds SINCE an epoch: see replicate_lacks_any. */
static enum replicate_lack
lacks(const struct membership_thread *t, uint64_t since, bool compared,
    bool (*can_do_without)(const void *thread, const struct topology_node *node))
{
	const struct replicate_need need = {
	    t->cluster->node_id, since, compared, can_do_without, t};

	return replicate_lacks_any(t->cluster->replicate, t->cluster->topology, &need);
}

/* ---------------------------------------------------------------- unfit replicas */

/* Whether this node is yet to serve, and one replica can refill it if another cannot. */
static bool
chooses_source(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;

	return t->settle.state == SETTLE_LEARNS && topology_options(cl->topology)->replicas > 1 &&
	    !votes_may_rule(cl) && !recovery_is_pending(cl);
}

/* A source has known an earlier process of this node, so no two nodes wait for each other. */
static bool
is_no_source(const void *thread, const struct topology_node *node)
{
	const struct membership_thread *t = thread;
	struct replicate *r = t->cluster->replicate;
	uint64_t version;
	const enum replicate_past past = replicate_past(r, node->id, &version);

	return !node->eligible || is_away(t, node->id) ||
	    refill_fitness_of(r, node->id) == REFILL_UNFIT ||
	    (past != REPLICATE_NOT_MET && past != REPLICATE_STAYED_UP);
}

void
settle_begin(struct membership_thread *t)
{
	refill_defer_unfit(t->cluster->replicate, chooses_source(t));
}

/* A successor that has exited starts empty, and passes the keys on. One that is paused does not. */
static bool
is_safe_heir(const struct membership_thread *t, uint64_t node_id)
{
	const enum refill_fitness fitness = refill_fitness_of(t->cluster->replicate, node_id);

	return fitness == REFILL_EXITED || (fitness == REFILL_FIT && !is_away(t, node_id));
}

/* Whether a successor of this node, SELF, would drop items that a later replica has. It could not
 * take them back if it has forgotten a delete, whereas this node has forgotten none. */
static bool
drain_loses_items(const struct membership_thread *t, unsigned self)
{
	const struct topology *top = t->cluster->topology;
	bool safe[TOPOLOGY_NODES_MAX], source[TOPOLOGY_NODES_MAX];
	struct arcs arcs = arcs_of(top, top);

	for (unsigned i = 0; i < topology_count(top); i++) {
		safe[i] = i != self && is_safe_heir(t, topology_node(top, i)->id);
		source[i] = i != self && !is_no_source(t, topology_node(top, i));
	}
	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n =
		    topology_holders(top, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);
		unsigned heir = 1;

		while (heir < n && !topology_node(top, holders[heir])->eligible)
			heir++;
		for (unsigned i = heir + 1; i < n && holders[0] == self; i++)
			if (!safe[holders[heir]] && source[holders[i]])
				return true;
	}
	return false;
}

bool
settle_withholds(const struct membership_thread *t)
{
	return load_relaxed(&t->settle.keeps) && !load_acquire(&t->cluster->settled);
}

/* ---------------------------------------------------------------- without voters */

/* What this node lacks of the items of the others that live, for comparisons since EPOCH. */
static enum replicate_lack
look_around(const struct membership_thread *t, uint64_t epoch)
{
	/* The list of the others is on its way. */
	if (t->known.epoch > topology_epoch(t->cluster->topology) &&
	    monotonic_ms() - t->settle.begun < HEAR_MS)
		return REPLICATE_UNKNOWN;
	return lacks(t, epoch, false, is_down);
}

/* The same for a node that joins. It must resync with every peer by the present topology: a peer
 * that was empty when the link came up may have items by now, and the source rule deletes whatever
 * a new primary lacks. */
static enum replicate_lack
lack_of_new_node(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const uint64_t epoch = topology_epoch(cl->topology);

	if (t->known.epoch > epoch || replicate_marked_epoch(cl->replicate) != epoch)
		return REPLICATE_UNKNOWN;
	return lacks(t, epoch, true, t->settle.resumes ? is_ineligible_and_down : is_down);
}

void
settle_join(struct membership_thread *t)
{
	ASSERT(membership_thread_is_own(t));
	t->settle.marked = topology_epoch(t->cluster->topology);
	t->settle.unmarked = 0;
	t->settle.joins = true;
	open_to_all(t, SETTLE_MARKED);
}

/* Gives the cluster a list in which this node, SELF, is eligible or not. */
static bool
publish_mark(struct membership_thread *t, unsigned self, bool eligible)
{
	struct topology *next;

	if (topology_with_mark(&next, t->cluster->topology, self, eligible) != TOPOLOGY_OK)
		return false;
	store_relaxed(&t->own_marks.is_own, true);
	thread_publish_own(t, next);
	return true;
}

/* This node lacks items of keys that it owns: has the next holders own them, where there are any. */
static void
hand_over(struct membership_thread *t, unsigned self)
{
	const struct topology *top = t->cluster->topology;
	bool away[TOPOLOGY_NODES_MAX];

	for (unsigned i = 0; i < topology_count(top); i++)
		away[i] = i != self && is_away(t, topology_node(top, i)->id);
	if (chooses_source(t) && !room_is_short(t->cluster) && drain_loses_items(t, self)) {
		if (!t->settle.keeps)
			log_notice(
			    "a replica that would take over this node's keys may have missed writes; "
			    "writes to these keys wait or fail until this node has resynced");
		store_relaxed(&t->settle.keeps, true);
	} else if (changes_need(t->cluster->topology, self, away)) {
		log_warn(
		    "no other node can serve some of this node's keys; reads of them miss until the resync restores them");
		open_to_all(t, SETTLE_DONE);
	} else if (publish_mark(t, self, false)) {
		log_info("other nodes serve this node's keys until it has caught up");
		t->settle.marked = topology_epoch(t->cluster->topology);
		open_to_all(t, SETTLE_MARKED);
	}
}

/* Whether the peers may be about to end their votes for this node, which has no keeper. They then
 * remind it of a mark that is not an operator's (own_mark.h). */
static bool
awaits_last_vote(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	if (t->cluster->keeper.page != NULL || monotonic_ms() - t->settle.begun >= LAST_VOTE_MS)
		return false;
	for (unsigned i = 0; i < topology_count(top); i++)
		if (known_has_keeper(&t->known, topology_node(top, i)->id))
			return true;
	return false;
}

/* The list had the mark before this process began: it may be an operator's. */
static void
stay_marked(struct membership_thread *t)
{
	log_notice(
	    "this node is drained (~ in the topology); other nodes serve its keys until you run ringctl failover --back");
	open_to_all(t, SETTLE_DONE);
}

/* This node has what the others have: owns its keys again. */
static void
take_back(struct membership_thread *t, unsigned self)
{
	if (t->settle.state != SETTLE_MARKED ||
	    topology_node(t->cluster->topology, self)->eligible) {
		open_to_all(t, SETTLE_DONE);
	} else if (t->postponed == NULL && publish_mark(t, self, true)) {
		log_info("this node has caught up and is the primary for its keys");
		t->settle.unmarked = monotonic_ms();
	}
}

void
settle_heed(struct membership_thread *t, const struct topology *top)
{
	const struct topology *present = t->cluster->topology;
	uint64_t id = t->cluster->node_id;
	unsigned now, next;

	ASSERT(membership_thread_is_own(t));
	if (t->settle.state == SETTLE_DONE || topology_epoch(top) <= topology_epoch(present) ||
	    !topology_find_id(present, id, &now) || !topology_find_id(top, id, &next) ||
	    topology_node(top, next)->eligible)
		return;
	/* A mark that was there before, in another list, has come along with that. */
	if (!topology_node(present, now)->eligible &&
	    topology_digest(top) != topology_digest(present))
		return;
	log_info(
	    "an operator has taken control of this node's failover; it will not fail back automatically");
	open_to_all(t, SETTLE_DONE);
}

/* Compares with all other nodes. While this one was cut off it may have missed changes that are still on their way: that two nodes have
 * compared before says nothing of those. */
static void
compare_all(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	for (unsigned i = 0; i < topology_count(top); i++)
		if (topology_node(top, i)->id != t->cluster->node_id)
			replicate_compare_changes(t->cluster->replicate, topology_node(top, i)->id);
}

/* Returns a number that tells apart which nodes own keys by T. */
static uint64_t
owners_of(const struct topology *t)
{
	uint64_t sum = 1;

	for (unsigned i = 0; i < topology_count(t); i++)
		sum += topology_node(t, i)->eligible ? topology_node(t, i)->id : 0;
	return sum;
}

void
settle_on_vote(struct membership_thread *t, bool lost)
{
	uint64_t owners = lost ? owners_of(t->cluster->topology) : 0;
	struct settle *s = &t->settle;

	ASSERT(membership_thread_is_own(t));
	if (lost && !s->lost)
		log_info("other nodes serve this node's keys until it has caught up");
	else if (!lost && s->lost)
		log_info("this node has caught up and is the primary for its keys");
	/* A node that owns keys since a moment may have got items only after this one has compared with it, and those who had them
	 * before need not keep them. */
	if (lost && owners != s->owners) {
		s->marked = topology_epoch(t->cluster->topology);
		compare_all(t);
	}
	s->owners = owners;
	s->lost = lost;
}

static bool
is_eligible(const struct cluster *cl)
{
	unsigned self;

	return topology_find_id(cl->topology, cl->node_id, &self) &&
	    topology_node(cl->topology, self)->eligible;
}

/* Whether this node has what the eligible nodes have. One that waits for its keys has compared
 * with each of them by the present list. It waits for its disk only while others serve its keys. */
static bool
has_all_items(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const uint64_t epoch = topology_epoch(cl->topology);

	if (recovery_is_source(cl))
		return true;
	if (!t->settle.lost)
		return lacks(t, 1, false, is_ineligible) == REPLICATE_LACKS_NONE;
	/* Until then items may go that have just come (server/replicate/mark.c). */
	return replicate_cleaned_epoch(cl->replicate) == epoch &&
	    !replicate_discards(cl->replicate) &&
	    (t->learner.complete_in == epoch || is_eligible(cl)) &&
	    lacks(t, epoch, true, is_ineligible) == REPLICATE_LACKS_NONE;
}

bool
settle_is_behind(const struct membership_thread *t)
{
	return t->settle.lost && failback_wait_seconds(t->cluster) == 0;
}

/* The same as settle_tick where keepers vote: who has lost its keys asks for them, and takes clients at once, since others answer for
 * it. */
static void
settle_by_vote(struct membership_thread *t)
{
	struct settle *s = &t->settle;
	const bool is_done = s->state == SETTLE_DONE && !s->lost;
	const bool has_all = is_done || has_all_items(t);
	const bool is_ready = s->lost && !region_awaits_failover(t->cluster->server->region) &&
	    has_all && !room_refuses_keys(t->cluster) && !unfit_refuses_keys(t) &&
	    recovery_may_ask_for_keys(t->cluster);
	const bool is_due = failback_is_due(t, is_ready);

	store_relaxed(&t->cluster->returning, settle_is_behind(t) || !votes_rule(t->cluster));
	if (is_done)
		return;
	if (is_due && !region_delays_request(t->cluster->server->region, true))
		votes_ready(t);
	/* If it turns out that there are no voters, this node must drain itself. */
	if (!votes_rule(t->cluster) && room_is_short(t->cluster))
		return;
	if (s->state != SETTLE_DONE && (has_all || monotonic_ms() - s->begun >= SETTLE_MS))
		open_to_all(t, SETTLE_DONE);
}

bool
settle_has_caught_up(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const uint64_t epoch = topology_epoch(cl->topology);

	return replicate_marked_epoch(cl->replicate) == epoch &&
	    lacks(t, epoch, true, is_ineligible_and_down) == REPLICATE_LACKS_NONE;
}

/* ---------------------------------------------------------------- word for the service manager */

/* Between two calls that tell that it is not done yet. */
#define TELL_MS 5000u

/* Whether the keeper has still to tell who owns the keys of this node: the voters have made lists that it has not learned. */
static bool
is_to_hear(const struct membership_thread *t)
{
	uint64_t epoch = topology_epoch(t->cluster->topology);

	if (votes_rule(t->cluster))
		return !t->votes.followed;
	return votes_may_rule(t->cluster) && (epoch > 1 || t->known.epoch > 1);
}

/* Whether this node can get no further before more nodes are started. It must not hold up whoever
 * starts them one after the other. */
static bool
awaits_start_of_others(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;
	const bool stuck = recovery_is_pending(cl) || recovery_is_held(cl) ||
	    (votes_rule(cl) && load_relaxed(&cl->keeper.page->minority));
	bool awaited = false;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		awaited |= node->id != cl->node_id && (stuck || node->eligible) &&
		    !known_has_met(&t->known, node->id) && is_away(t, node->id);
	}
	return awaited &&
	    (stuck || (t->settle.lost && lacks(t, 1, false, is_down) == REPLICATE_LACKS_NONE));
}

/* Whether this node has all that those which answer have of its keys, and owns these. */
static bool
is_whole(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct topology *top = cl->topology;

	if (awaits_start_of_others(t))
		return true;
	if (is_to_hear(t) || load_relaxed(&cl->withheld))
		return false;
	/* One that owns nothing by an operator's word gets no keys, and waits for nothing. */
	if (t->settle.state != SETTLE_DONE || settle_is_behind(t) || joining_goes_on(t) ||
	    replicate_marked_epoch(cl->replicate) != topology_epoch(top))
		return false;
	return lacks(t, 1, false, is_down) == REPLICATE_LACKS_NONE;
}

void
settle_tell(struct membership_thread *t)
{
	struct settle *s = &t->settle;
	void (*tell)(struct server *, bool) = load_acquire(&s->whole);
	uint64_t now = monotonic_ms();
	bool whole;

	ASSERT(membership_thread_is_own(t));
	if (tell == NULL)
		return;
	whole = is_whole(t);
	if (!whole && now - s->told < TELL_MS)
		return;
	s->told = now;
	s->was_whole = whole;
	tell(t->cluster->server, whole);
	if (whole)
		store_relaxed(&s->whole, (void (*)(struct server *, bool))NULL);
}

/* ---------------------------------------------------------------- ticks */

void
settle_tick(struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;
	struct settle *s = &t->settle;
	uint64_t now = monotonic_ms();
	bool owns;
	enum replicate_lack lack;
	unsigned self;

	ASSERT(membership_thread_is_own(t));
	if (s->begun == 0)
		s->begun = now;
	open_if_due(t);
	refill_defer_unfit(t->cluster->replicate,
	    chooses_source(t) && lacks(t, 1, false, is_no_source) != REPLICATE_LACKS_NONE);
	if (votes_may_rule(t->cluster)) {
		settle_by_vote(t);
		return;
	}
	store_relaxed(&t->cluster->returning, false);
	if (recovery_is_pending(t->cluster))
		return;
	if (s->marked == 0 && own_mark_take_reminder(t)) {
		log_info("no operator has drained this node, so it will fail back automatically");
		s->resumes = true;
		settle_join(t);
	}
	if (s->state == SETTLE_DONE)
		return;
	if (!topology_find_id(top, t->cluster->node_id, &self) ||
	    (!s->joins &&
		(topology_options(top)->replicas == 0 ||
		    (recovery_is_source(t->cluster) && topology_node(top, self)->eligible)))) {
		open_to_all(t, SETTLE_DONE);
		return;
	}
	owns = topology_node(top, self)->eligible;
	if (!owns && s->state == SETTLE_LEARNS && awaits_last_vote(t))
		return;
	if (owns && s->unmarked > 0) {
		if (now - s->unmarked >= STAND_MS)
			open_to_all(t, SETTLE_DONE);
		return;
	}
	lack = s->joins ? lack_of_new_node(t) : look_around(t, s->marked > 0 ? s->marked : 1);
	if (lack == REPLICATE_LACKS_NONE && room_is_short(t->cluster))
		lack = REPLICATE_LACKS;
	if (lack == REPLICATE_LACKS_NONE)
		take_back(t, self);
	else if (lack == REPLICATE_LACKS && !owns && s->state == SETTLE_LEARNS)
		stay_marked(t);
	else if (lack == REPLICATE_LACKS && owns &&
	    (s->marked > 0 || now - s->begun >= SETTLE_MS + TURN_MS * (self % TURNS)))
		hand_over(t, self);
}
