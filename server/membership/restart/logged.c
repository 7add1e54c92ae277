/* server/membership/restart/logged.c: see logged.h. */
#include "server/membership/restart/logged.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "base/buffer.h"
#include "base/log.h"
#include "cluster/agreement/positions.h"
#include "cluster/arcs.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/membership/repair/inherit.h"
#include "server/membership/restart/logged_impl.h"
#include "server/membership/restart/saved.h"
#include "server/pools/pools.h"
#include "server/replicate/position_table.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

#define OUTDATED_FAULT "the journal is outdated: peers saw this node accept writes after its end"
#define OLD_PEER_FAULT "a peer runs release 0.2.0 or earlier, which cannot confirm the journal"

/* Milliseconds that a power loss can take off a log: the sync interval, the intervals of notes and
 * of status requests, and some time for the sync itself. */
#define WINDOW_MS       2500u
#define WINDOW_NEVER_MS 35000u

/* The lost end of a log has used fewer versions. */
#define LOST_VERSIONS (UINT64_C(1) << 32)

#define HEAR_MIN_MS 1000u /* the wait for peers with --recover-wait=0 */
#define ARRIVE_MS   5000u /* so much longer for a peer that is connecting */

static_assert(NOTE_MAX <= JOURNAL_NOTE_MAX, "a note fits into the journal");
static_assert(WINDOW_NEVER_MS < POSITIONS_LEAP, "a start outdates earlier logs");

/* ---------------------------------------------------------------- starting */

static void
decode_note(struct logged *l, struct slice note)
{
	uint64_t head[NOTE_HEAD / sizeof(uint64_t)];

	if (note.len < NOTE_HEAD)
		return;
	memcpy(head, note.ptr, NOTE_HEAD);
	slice_advance(&note, NOTE_HEAD);
	if ((uint32_t)le64toh(head[0]) != NOTE_FORMAT || !positions_decode(&l->scratch, &note) ||
	    l->scratch.node != l->cl->node_id || l->scratch.version > STORE_SEQNO_MAX)
		return;
	l->loaded_flags = (uint32_t)(le64toh(head[0]) >> 32);
	l->loaded_process = le64toh(head[1]);
	l->log = l->scratch;
	l->log.flags &= POSITIONS_CLEAN;
	l->section = note;
}

/* The load may have skipped seconds in which no write was acknowledged, because a large key was
 * being saved. That does not make the log outdated. */
static void
add_skipped_time(struct logged *l, struct slice note)
{
	const struct positions *last = &l->scratch;
	uint64_t format, process;

	if (slice_take_u64(&note, &format) && format == NOTE_FORMAT &&
	    slice_take_u64(&note, &process) && process == l->loaded_process &&
	    positions_decode(&l->scratch, &note) && last->node == l->log.node &&
	    last->epoch == l->log.epoch && last->time > l->log.time)
		l->log.time = last->time;
}

struct logged *
logged_new(struct cluster *cl)
{
	struct logged *l = calloc(1, sizeof(*l));

	if (l == NULL)
		return NULL;
	l->cl = cl;
	l->journal = cl->server->journal;
	decode_note(l, journal_loaded(l->journal)->note);
	add_skipped_time(l, journal_loaded(l->journal)->skipped_note);
	if (!journal_loaded(l->journal)->complete && cl->server->settings->journal == JOURNAL_ALL)
		l->log.flags |= POSITIONS_PARTIAL;
	positions_check_levels(&l->log, store_seqno(cl->server->store));
	store_seqno_raise(cl->server->store, l->log.version);
	return l;
}

void
logged_free(struct logged **l)
{
	free(*l);
	*l = NULL;
}

bool
logged_has_loaded(const struct logged *l)
{
	return l->log.node != 0 || journal_loaded(l->journal)->items > 0;
}

struct slice
logged_section(const struct logged *l)
{
	return l->section;
}

bool
logged_was_complete(const struct logged *l)
{
	return l != NULL && l->log.node != 0 && !(l->loaded_flags & NOTE_INCOMPLETE);
}

/* Without voters no new epoch follows a restart, and a CAS token must never be given twice. */
void
logged_skip_lost_versions(const struct logged *l)
{
	struct store *st = l->cl->server->store;

	if (!(l->log.flags & POSITIONS_CLEAN) && store_seqno(st) < STORE_SEQNO_MAX - LOST_VERSIONS)
		store_seqno_raise(st, store_seqno(st) + LOST_VERSIONS);
}

static const char *
find_fault(const struct logged *l, bool from_saved)
{
	if (l->topology == NULL)
		return "the journal was not written by this node in this cluster";
	if (topology_is_durable(l->topology) && from_saved)
		return l->log.flags & POSITIONS_PARTIAL ? "the journal is damaged" : NULL;
	if (l->loaded_flags & NOTE_HAS_STALE)
		return "the node stopped before it had removed outdated items from its journal";
	if (l->loaded_flags & NOTE_HAS_OLD_PEER)
		return OLD_PEER_FAULT;
	if (journal_loaded(l->journal)->has_gap)
		return "the node stopped while its disk was failing";
	if (!from_saved && !(l->log.flags & POSITIONS_CLEAN))
		return "--peers has changed since the node crashed";
	return NULL;
}

/* The voters' map arrives before the peers' positions, and may give this node the ranges of a node
 * that has failed. So the replicas are kept until the log is judged, and may be dropped then. */
static void
vouch_for_replicas(struct logged *l)
{
	replicate_set_refused(l->cl->replicate, l->loaded_flags & NOTE_HAS_REFUSED);
	for (unsigned i = 0; i < topology_count(l->topology); i++) {
		const uint64_t id = topology_node(l->topology, i)->id;

		if (i == l->self)
			continue;
		replicate_set_learner_rank(l->cl->replicate, id, positions_of(&l->log, id).rank);
		if (topology_is_durable(l->topology) || !positions_cover(&l->log, id, &l->log))
			continue;
		map_set_add(&l->vouched, i);
		replicate_vouch_for_log(l->cl->replicate, id);
	}
}

bool
logged_begin(struct logged *l, const struct saved *saved, bool from_saved, const char **fault)
{
	struct positions *start = &l->scratch;

	pools_agreed(l->cl->server->pools, &l->pools);
	replicate_set_log_pools(l->cl->replicate, &l->pools);
	l->topology = saved->topology;
	*fault = logged_has_loaded(l) ? find_fault(l, from_saved) : NULL;
	*start = l->log;
	start->node = l->cl->node_id;
	if (l->topology != NULL)
		start->flags |= POSITIONS_LOADED;
	if (l->topology != NULL && *fault == NULL) {
		ASSERT(topology_find_id(l->topology, l->cl->node_id, &l->self));
		l->state = LOGGED_HEARS;
		start->flags |= POSITIONS_UNDECIDED;
		if (from_saved)
			vouch_for_replicas(l);
	}
	return position_table_new(l->cl->replicate, start,
	    l->cl->server->settings->sync == JOURNAL_SYNC_NEVER ? WINDOW_NEVER_MS : WINDOW_MS);
}

/* ---------------------------------------------------------------- hearing the peers */

bool
logged_hears(const struct logged *l)
{
	return l != NULL && l->state == LOGGED_HEARS;
}

bool
logged_is_busy(const struct logged *l)
{
	return l != NULL && l->state != LOGGED_IDLE;
}

bool
logged_names(const struct logged *l, uint64_t incarnation)
{
	return l != NULL && l->loaded_process != 0 && l->loaded_process == incarnation;
}

/* Whether the node has been running since before this one stopped. */
static bool
has_stayed_up(const struct logged *l, uint64_t id)
{
	const struct positions *report = position_table_report(l->cl->replicate, id);
	uint64_t version;

	return replicate_past(l->cl->replicate, id, &version) == REPLICATE_STAYED_UP &&
	    (report == NULL || !(report->flags & POSITIONS_UNDECIDED));
}

/* Counts of the other nodes. Primaries are those that may have keys. */
struct census {
	unsigned others, unheard;
	unsigned arriving; /* they have shaken hands, and their positions are on the way */
	unsigned informed; /* they have loaded a log or have stayed up */
	unsigned primaries, unheard_primaries, unreachable_primaries, running_primaries;
};

static void
count_node(const struct logged *l, const struct membership_thread *t,
    const struct topology_node *node, struct census *c)
{
	const bool heard = position_table_has_heard(l->cl->replicate, node->id);
	const bool stayed_up = heard && has_stayed_up(l, node->id);
	const struct positions *report = position_table_report(l->cl->replicate, node->id);

	c->others++;
	c->unheard += !heard;
	c->arriving +=
	    !heard && known_has_met(&t->known, node->id) && !known_is_failing(&t->known, node->id);
	c->informed += stayed_up || (report != NULL && (report->flags & POSITIONS_LOADED));
	if (!node->eligible || node->witness)
		return;
	c->primaries++;
	c->unheard_primaries += !heard;
	c->unreachable_primaries += !heard && known_is_unreachable(&t->known, node->id);
	c->running_primaries += stayed_up;
}

static struct census
count_nodes(const struct logged *l, const struct membership_thread *t)
{
	const struct topology *top = l->cl->topology;
	struct census c = {0};

	for (unsigned i = 0; i < topology_count(top); i++)
		if (topology_node(top, i)->id != l->cl->node_id)
			count_node(l, t, topology_node(top, i), &c);
	return c;
}

bool
logged_is_unconfirmed(const struct logged *l, const struct membership_thread *t)
{
	return logged_hears(l) && count_nodes(l, t).informed == 0;
}

static bool
lacks_quorum(const struct cluster *cl)
{
	const struct votes_figures votes = votes_figures(cl);

	return votes_may_rule(cl) &&
	    (load_relaxed(&cl->keeper.page->minority) ||
		(votes.voters > 0 && 2 * votes.voters_heard <= votes.voters));
}

static uint64_t
wait_ms(const struct logged *l)
{
	const uint64_t wanted = l->cl->server->settings->recover_wait * UINT64_C(1000);

	return wanted > HEAR_MIN_MS ? wanted : HEAR_MIN_MS;
}

/* With voters the time counts from the quorum, as it does for the keeper. */
static bool
is_overdue(const struct logged *l, const struct membership_thread *t, const struct census *c)
{
	const uint64_t waited = position_table_waited(l->cl->replicate, lacks_quorum(l->cl));

	return !t->loaders.awaited && waited >= wait_ms(l) + (c->arriving > 0 ? ARRIVE_MS : 0);
}

/* Any peer may be the only one to know that this node's log is an old copy, so the node waits for
 * all of them. */
static bool
has_heard_enough(const struct logged *l, const struct membership_thread *t, const struct census *c)
{
	if (is_overdue(l, t, c))
		return true;
	if (votes_may_rule(l->cl) && t->known.epoch > topology_epoch(l->cl->topology))
		return false;
	if (c->unheard == 0 || (c->unheard_primaries == 0 && c->informed > 0))
		return true;
	return c->running_primaries > 0 && c->unheard_primaries == c->unreachable_primaries;
}

/* ---------------------------------------------------------------- choosing the sources */

static bool
is_node(const struct topology *t, unsigned index, uint64_t id)
{
	return index != MAP_NOBODY && topology_node(t, index)->id == id;
}

/* Whether the node ID could send back all ranges that this node would drop in its favour: it is
 * complete, and still their first replica. */
static bool
can_refill(const struct logged *l, uint64_t id, const struct positions *report)
{
	const struct topology *now = l->cl->topology;
	struct arcs arcs = arcs_of(l->topology, now);

	while (topology_digest(now) != topology_digest(l->topology) && arcs_next(&arcs)) {
		const struct map_roles before = map_roles_of(l->topology, (uint32_t)arcs.begin);
		const struct map_roles after = map_roles_of(now, (uint32_t)arcs.begin);

		if (before.owner == l->self && is_node(l->topology, before.copy, id) &&
		    is_node(now, after.owner, l->log.node) && !is_node(now, after.copy, id))
			return false;
	}
	return positions_of(report, l->log.node).rank != RANK_SUCCESSOR;
}

/* Whether the node ID has later writes of this node than the log. A node that has stayed up has
 * lost none, whatever its own log was like, so it outranks the log even by a single write. With
 * --sync=always an undamaged log has every acknowledged write, so it gives way only if it gets them
 * back. */
static bool
is_outranked_by(const struct logged *l, uint64_t id, const struct positions *known)
{
	const struct positions *report = position_table_report(l->cl->replicate, id);
	const bool survived = has_stayed_up(l, id) && !(l->log.flags & POSITIONS_CLEAN);
	const bool whole = !(l->log.flags & POSITIONS_PARTIAL);
	bool refills;

	if (topology_options(l->topology)->replicas == 0)
		return false;
	if (report == NULL)
		return survived;
	refills =
	    (!whole || can_refill(l, id, report)) && positions_cover(report, l->log.node, known);
	if (is_exact(l) && !(l->loaded_flags & NOTE_HAS_WINDOW) && !refills)
		return !whole && positions_lead(report, &l->log);
	if (survived && positions_of(report, l->log.node).version > l->log.version)
		return true;
	if (!refills)
		return positions_lead(report, &l->log);
	return positions_outrank(report, &l->log, known, is_exact(l));
}

/* Whether the node ID may refill the pools with journal=no. The log lacks their deletes too, so the
 * node must have had every write. */
static bool
is_survivor(const struct logged *l, uint64_t id, const struct positions *known)
{
	const struct positions *report = position_table_report(l->cl->replicate, id);

	if (quota_table_journals_all(&l->pools) || topology_options(l->topology)->replicas == 0 ||
	    !has_stayed_up(l, id) || !positions_of(&l->log, id).level)
		return false;
	if (report == NULL)
		return !votes_may_rule(l->cl);
	return positions_cover(report, l->log.node, known) && !positions_trail(report, &l->log);
}

/* Returns how many sources there are, without the survivors. */
static unsigned
choose_sources(struct logged *l, const struct positions *known)
{
	unsigned count = 0;

	for (unsigned i = 0; i < topology_count(l->topology); i++) {
		const struct topology_node *node = topology_node(l->topology, i);

		if (i == l->self || !node->eligible || node->witness)
			continue;
		if (is_outranked_by(l, node->id, known)) {
			map_set_add(&l->sources, i);
			count++;
		} else if (is_survivor(l, node->id, known)) {
			map_set_add(&l->survivors, i);
			l->has_survivors = true;
		}
	}
	return count;
}

static enum replicate_source
source_of(const struct logged *l, unsigned i)
{
	if (map_set_has(&l->sources, i))
		return REPLICATE_ALL_ITEMS;
	return map_set_has(&l->survivors, i) ? REPLICATE_UNJOURNALED_ITEMS : REPLICATE_NO_ITEMS;
}

static bool
may_stand_in(const struct logged *l, uint64_t primary, const struct positions *known)
{
	const struct positions *report = position_table_report(l->cl->replicate, primary);

	return positions_cover(&l->log, primary, known) &&
	    (report == NULL || !positions_trail(&l->log, report));
}

/* Withdraws the trust in replicas that KNOWN, or nobody if it is NULL, shows to be outdated.
 * Returns whether some must be dropped, because this node may have become their primary. */
static bool
judge_replicas(struct logged *l, const struct positions *known)
{
	const bool moved = topology_digest(l->topology) != topology_digest(l->cl->topology);
	bool drops = false;

	for (unsigned i = 0; i < topology_count(l->topology); i++) {
		const uint64_t id = topology_node(l->topology, i)->id;
		const struct slice name = topology_node_name(l->topology, i);

		if (!map_set_has(&l->vouched, i) || (known != NULL && may_stand_in(l, id, known)))
			continue;
		replicate_doubt(l->cl->replicate, id, SOURCE_VOID);
		if (!moved)
			continue;
		log_warn("dropping the journal's replicas of %.*s: they may lack its last writes",
		    (int)name.len, name.ptr);
		map_set_add(&l->outdated, i);
		drops = true;
	}
	return drops;
}

static bool
is_dropped(const void *logged, uint32_t point)
{
	const struct logged *l = logged;
	const struct map_roles roles = map_roles_of(l->topology, point);

	if (roles.owner == l->self)
		return roles.copy != MAP_NOBODY && map_set_has(&l->sources, roles.copy);
	return roles.owner != MAP_NOBODY && map_set_has(&l->outdated, roles.owner);
}

/* Whether the source of POINT has failed over, or is a stand-in that has not finished its copy. */
static bool
is_lost(const void *logged, uint32_t point)
{
	const struct logged *l = logged;
	const struct map_roles roles = map_roles_of(l->topology, point);
	const struct positions *report;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_copies(l->topology, point, holders);
	uint64_t id;

	if (roles.owner != l->self)
		return false;
	id = topology_node(l->topology, roles.copy)->id;
	if (!is_node(l->cl->topology, map_roles_of(l->cl->topology, point).copy, id))
		return true;
	report = position_table_report(l->cl->replicate, id);
	while (holders[n - 1] != roles.copy)
		n--;
	return n > 1 + topology_options(l->topology)->replicas && report != NULL &&
	    positions_of(report, l->log.node).rank == RANK_SUCCESSOR;
}

static void
set_sources(const struct logged *l, bool source)
{
	for (unsigned i = 0; i < topology_count(l->topology); i++) {
		const struct slice name = topology_node_name(l->topology, i);

		if (source_of(l, i) == REPLICATE_NO_ITEMS)
			continue;
		replicate_set_source(l->cl->replicate, topology_node(l->topology, i)->id,
		    source ? source_of(l, i) : REPLICATE_NO_ITEMS);
		if (source && map_set_has(&l->sources, i))
			log_notice("replica %.*s has writes that this node's journal lacks; "
				   "reloading the keys that they share from the replica",
			    (int)name.len, name.ptr);
	}
}

static void
end(struct logged *l)
{
	set_sources(l, false);
	position_table_thaw(l->cl->replicate);
	l->state = LOGGED_IDLE;
}

/* Whether the peers can tell what has happened since the log's end. An old copy cannot speak for a
 * missing node: the two may have gone on without this one. */
static bool
is_informed(const struct logged *l, const struct census *c, const struct positions *known)
{
	unsigned outdated = 0;

	for (unsigned i = 0; c->unheard > 0 && i < topology_count(l->topology); i++) {
		const struct positions *report =
		    position_table_report(l->cl->replicate, topology_node(l->topology, i)->id);

		outdated += report != NULL && (report->flags & POSITIONS_UNDECIDED) &&
		    positions_are_outdated(report, known);
	}
	return c->informed > outdated || c->others == 0;
}

/* Voters confirm that the log of a clean stop is the last one, even if no peer remembers the node.
 * Without voters nobody serves the keys during a refill, so a node whose peers are all running
 * starts empty, and they stand in for it. */
static const char *
judge(struct logged *l, const struct census *c)
{
	const struct positions *known = &l->scratch;
	const bool votes = votes_may_rule(l->cl);
	unsigned sources;
	bool informed;

	if (!(l->log.flags & POSITIONS_CLEAN) && has_old_peer(l))
		return OLD_PEER_FAULT;
	position_table_known(l->cl->replicate, &l->scratch);
	informed = is_informed(l, c, known);
	if (!informed && !(l->log.flags & POSITIONS_CLEAN))
		return "no peer can confirm that the journal is current";
	if (positions_are_outdated(&l->log, known))
		return OUTDATED_FAULT;
	sources = choose_sources(l, known);
	if (!votes && sources > 0 && c->running_primaries == c->primaries &&
	    (sources == c->primaries || !is_exact(l)))
		return "the replicas have stayed up and may have later writes than the journal";
	if (!judge_replicas(l, informed ? known : NULL) && sources == 0 && !l->has_survivors) {
		end(l);
		return NULL;
	}
	l->dropped = (struct replicate_ranges){is_dropped, is_lost, l};
	replicate_discard_ranges(l->cl->replicate, &l->dropped);
	set_sources(l, true);
	l->state = LOGGED_REFILLS;
	l->refilled_at = monotonic_ms();
	return NULL;
}

/* A source that is down again has the only log of the dropped ranges, so it gets --recover-wait. */
static bool
is_refilled(struct logged *l)
{
	bool awaits = false;

	for (unsigned i = 0; i < topology_count(l->topology); i++) {
		const uint64_t id = topology_node(l->topology, i)->id;
		unsigned index;
		enum replicate_lack lack;

		if (source_of(l, i) == REPLICATE_NO_ITEMS ||
		    !topology_find_id(l->cl->topology, id, &index))
			continue;
		lack = replicate_lacks(l->cl->replicate, id, 1, true);
		if (lack == REPLICATE_LACKS)
			l->refilled_at = monotonic_ms();
		awaits |= lack != REPLICATE_LACKS_NONE;
	}
	return !awaits || monotonic_ms() - l->refilled_at >= wait_ms(l) + ARRIVE_MS;
}

void
logged_abandon(struct logged *l, uint64_t failover)
{
	if (!logged_is_busy(l))
		return;
	inherit_doubt_all(l->cl, l->topology, SOURCE_VOID);
	inherit_doubt_all(l->cl, l->cl->topology, SOURCE_VOID);
	/* A worker that is still the primary would otherwise have the sources delete their items. */
	l->failover = failover;
	if (failover == 0 || l->state != LOGGED_REFILLS)
		end(l);
}

const char *
logged_tick(struct logged *l, const struct membership_thread *t)
{
	struct census c;

	if (!logged_is_busy(l))
		return NULL;
	if (l->state == LOGGED_HEARS) {
		c = count_nodes(l, t);
		return has_heard_enough(l, t, &c) ? judge(l, &c) : NULL;
	}
	if (l->failover != 0
		? topology_epoch(l->cl->topology) >= l->failover && publish_is_taken(l->cl)
		: !replicate_discards(l->cl->replicate) && is_refilled(l))
		end(l);
	return NULL;
}

const char *
logged_tick_durable(struct logged *l, const struct membership_thread *t, bool needs_all)
{
	struct census c;

	if (!logged_hears(l))
		return logged_tick(l, t);
	c = count_nodes(l, t);
	position_table_known(l->cl->replicate, &l->scratch);
	if (positions_are_outdated(&l->log, &l->scratch))
		return OUTDATED_FAULT;
	if (has_heard_enough(l, t, &c) && !(needs_all && c.unheard_primaries > 0))
		end(l);
	return NULL;
}
