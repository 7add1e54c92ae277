/* server/membership/restart/recovery.c: see recovery.h. */
#include "server/membership/restart/recovery.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/impl.h"
#include "server/membership/repair/inherit.h"
#include "server/membership/restart/logged.h"
#include "server/membership/restart/lone.h"
#include "server/membership/restart/recovery_impl.h"
#include "server/membership/status/advance.h"
#include "server/region/region.h"
#include "server/replicate/custody.h"
#include "server/replicate/position_table.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "slab/flush.h"

/* The cluster carries out a due flush only after this node has begun to answer again. */
static void
apply_due_flush(struct cluster *cl)
{
	struct store *st = cl->server->store;
	uint64_t order;

	if (!cl->server->settings->durable && load_relaxed(&cl->withheld) &&
	    store_flushed(st) < cl->loaded_version &&
	    flush_plan_due(&cl->flush, monotonic_ms(), &order))
		store_flush_seqno(st, cl->loaded_version, STORE_FROM_SELF);
}

/* Tells the workers and replication what the state allows. */
static void
apply_state(struct cluster *cl)
{
	struct recovery *r = cl->recovery;
	const bool held = recovery_is_held(cl);

	apply_due_flush(cl);
	store_relaxed(&cl->lacks_directory, r->incomplete);
	store_relaxed(&cl->incomplete, held && topology_is_durable(cl->topology));
	r->misleads &= r->exposed;
	store_release(&cl->withheld,
	    held || r->state != RECOVERY_DONE || r->catches_up || r->misleads ||
		logged_is_busy(r->logged) || replicate_discards(cl->replicate));
	replicate_suspend(cl->replicate,
	    held || r->state == RECOVERY_PENDING || r->exposed || logged_hears(r->logged) ||
		(r->state == RECOVERY_RESUMES && region_awaits_failover(cl->server->region)));
}

/* A log that has not been judged, or that of a cluster of one, may still be discarded, and the
 * node refilled. */
static void
keep_items(struct cluster *cl)
{
	if (logged_hears(cl->recovery->logged) || cl->recovery->is_lone)
		return;
	cl->recovery->source = true;
	replicate_take_nothing_until(cl->replicate, cl->loaded_version);
}

static void
discard_items(struct cluster *cl, const char *why)
{
	if (topology_is_durable(cl->topology) && cl->recovery->saved.topology != NULL) {
		recovery_distrust(cl, why);
		return;
	}
	cl->recovery->incomplete = cl->recovery->distrusted = true;
	log_warn("discarding all items rather than serve stale values: %s", why);
	if (cl->recovery->standalone && !cl->recovery->is_lone)
		log_warn(
		    "to keep the items of a standalone server, start it with only itself in --peers, and the other nodes with --join%s",
		    cl->recovery->logged != NULL
			? ". If this cluster is new, pass the set-aside journal to ringctl restore to get them back"
			: "");
	store_flush_cancel(cl->server->store);
	cl->recovery->standalone = cl->recovery->is_lone = false;
	cl->recovery->state = RECOVERY_DONE;
	cl->recovery->source = false;
	if (cl->recovery->logged != NULL)
		cl->recovery->incarnation = 0;
	logged_abandon(cl->recovery->logged, 0);
	inherit_doubt_all(cl, cl->topology, SOURCE_VOID);
	replicate_discard(cl->replicate);
}

/* Copies that replicas took from this node are as doubtful as its own items. */
static void
discard_forgotten(struct cluster *cl)
{
	if (topology_is_durable(cl->topology))
		return;
	discard_items(
	    cl, "most nodes restarted without their state and forgot this node's topology");
	replicate_take_nothing_until(cl->replicate, store_seqno(cl->server->store));
	replicate_forget_versions(cl->replicate);
}

/* What the peers can tell about the time since this node stopped. */
struct testimony {
	unsigned nodes, met, informed; /* each counts this node, too */
	bool stayed_up;
	uint64_t newest; /* the last version of all memory files */
};

static struct testimony
hear_peers(const struct cluster *cl)
{
	struct testimony all = {1, 1, 1, false, cl->loaded_version};

	for (unsigned i = 0; i < topology_count(cl->topology); i++) {
		const struct topology_node *node = topology_node(cl->topology, i);
		enum replicate_past past;
		uint64_t version;

		if (node->id == cl->node_id || node->witness)
			continue;
		past = replicate_past(cl->replicate, node->id, &version);
		all.nodes++;
		all.met += past != REPLICATE_NOT_MET;
		all.informed += past >= REPLICATE_LOADED;
		all.stayed_up |= past == REPLICATE_STAYED_UP;
		all.newest = version > all.newest ? version : all.newest;
	}
	return all;
}

/* ---------------------------------------------------------------- start and stop */

#define STANDALONE "a standalone server saved them, and other nodes may have later writes"
#define REGROUPED  "they were saved with other grouped databases; see ringctl databases"

/* Whether the node starts with a new --peers, by which loaded items would have other points. */
static bool
forgets_groups(const struct recovery *r, const struct topology *top)
{
	return r->saved.topology != NULL && !r->from_saved &&
	    topology_regrouped(r->saved.topology, top) != 0;
}

static enum custody_start
start_of(const struct cluster *cl, const char *fault)
{
	const char *why;

	if (cl->recovery->state == RECOVERY_PENDING)
		return fault != NULL && cl->recovery->saved.topology == NULL ? CUSTODY_FOREIGN
									     : CUSTODY_LOADED;
	return !store_restarted(cl->server->store, &why) && why != NULL ? CUSTODY_UNREADABLE
									: CUSTODY_EMPTY;
}

bool
recovery_begin(struct cluster *cl)
{
	struct recovery *r = cl->recovery;
	const char *fault = NULL;

	r->begun = monotonic_ms();
	cl->loaded_version = r->loaded_version;
	if (r->state == RECOVERY_PENDING)
		inherit_doubt_all(cl, cl->topology, SOURCE_VOID);
	if (r->logged != NULL && !logged_begin(r->logged, &r->saved, r->from_saved, &fault))
		return false;
	r->is_lone = topology_count(cl->topology) == 1 && (r->standalone || r->from_saved);
	if (r->standalone && r->logged != NULL)
		fault = r->is_lone ? NULL : STANDALONE;
	if (!custody_init(
		cl->replicate, cl->server->journal, cl->node_id, cl->topology, start_of(cl, fault)))
		return false;
	if (fault != NULL)
		discard_items(cl, fault);
	apply_state(cl);
	r->has_begun = true;
	return true;
}

/* A peer that has met this node has learned that it started empty, and has judged its own file. */
static void
note_meetings(struct cluster *cl)
{
	if (cl->recovery->forgetful) {
		const struct testimony all = hear_peers(cl);

		cl->recovery->forgetful = all.met < all.nodes;
	}
}

/* Whether a peer has told this undecided node that it started empty. It may not say so again. */
static bool
is_unconfirmable(const struct cluster *cl)
{
	const struct testimony all = hear_peers(cl);

	return cl->recovery->state == RECOVERY_PENDING && !votes_may_rule(cl) &&
	    all.informed < all.met;
}

/* Until its log is judged, a node passes on what it has loaded. */
static void
write_note(struct cluster *cl, unsigned flags)
{
	const struct recovery *r = cl->recovery;
	const bool undecided = r->state == RECOVERY_PENDING || logged_is_busy(r->logged);
	struct saved saved = {cl->node_id, r->incarnation, r->peers, undecided, r->forgetful,
	    saved_pending_flush(cl), cl->topology, load_relaxed(&cl->server->compat),
	    load_relaxed(&cl->halts_together)};

	if (undecided && r->saved.topology == NULL)
		return; /* the log stays that of a standalone server */
	if (undecided) {
		saved.halted = r->saved.halted;
		saved.peers = r->saved.peers;
		saved.topology = r->saved.topology;
		flags |= LOGGED_UNDECIDED;
	}
	if (undecided ? is_unconfirmable(cl) : replicate_discards(cl->replicate))
		flags |= LOGGED_DOOMED;
	logged_write(r->logged, &saved, flags | (r->incomplete ? LOGGED_INCOMPLETE : 0));
}

static void
save_log(struct cluster *cl)
{
	if (!cl->recovery->has_begun)
		return;
	saved_purge(cl, false);
	note_meetings(cl);
	write_note(cl, LOGGED_CLEAN);
}

/* A node that never left PENDING passes on the topology that it has loaded. */
struct slice
recovery_save(struct cluster *cl)
{
	struct recovery *r = cl->recovery;
	struct saved saved;

	if (r->logged != NULL) {
		save_log(cl);
		return SLICE_LITERAL("");
	}
	saved_purge(cl, replicate_discards(cl->replicate) || is_unconfirmable(cl));
	if (r->state == RECOVERY_PENDING && !r->from_saved && !r->forgot_flushes &&
	    topology_epoch(cl->topology) == 1)
		return store_section(cl->server->store, STORE_SECTION_CLUSTER);
	note_meetings(cl);
	saved = (struct saved){cl->node_id, r->incarnation, r->peers, r->state == RECOVERY_PENDING,
	    r->forgetful, saved_pending_flush(cl), cl->topology, load_relaxed(&cl->server->compat),
	    false};
	return slice_of(r->section, saved_encode(&saved, r->section));
}

void
recovery_free(struct cluster *cl)
{
	if (cl->recovery != NULL) {
		logged_free(&cl->recovery->logged);
		recovery_forget_saved(cl->recovery);
		topology_free(&cl->recovery->configured);
	}
	free(cl->recovery);
	cl->recovery = NULL;
}

/* ---------------------------------------------------------------- with voters */

/* Whether the map of M gives keys to the very process that saved the file. A file of format 4 does
 * not name its process, but its versions tell the epoch in which it was saved. */
static bool
names_saved_process(const struct cluster *cl, const struct keeper_message *m)
{
	const struct saved *saved = &cl->recovery->saved;

	if (saved->topology != NULL)
		return (saved->incarnation != 0 && m->incarnation == saved->incarnation) ||
		    logged_names(cl->recovery->logged, m->incarnation);
	return m->flag && epoch_of(cl->loaded_version) == m->epoch;
}

/* Nobody else has served the ranges of a node that stayed eligible. So the topologies that it has
 * missed do not matter, only the last one that it had. */
static void
resume(struct cluster *cl, const struct topology *top)
{
	struct recovery *r = cl->recovery;

	if (r->state == RECOVERY_RESUMES || r->from_saved)
		cl->resumes_from = cl->topology;
	else
		cl->resumes_from = r->saved.topology != NULL ? r->saved.topology : top;
	if (r->state == RECOVERY_PENDING && !r->from_saved)
		inherit_doubt_all(cl, cl->resumes_from, SOURCE_VOID);
	r->state = RECOVERY_RESUMES;
	keep_items(cl);
}

static void
judge_by_map(struct cluster *cl, const struct keeper_message *m, const struct topology *top)
{
	struct recovery *r = cl->recovery;

	if (!is_eligible(cl, top)) {
		r->state = RECOVERY_DONE;
		logged_abandon(r->logged, topology_epoch(top));
	} else if (forgets_groups(r, top)) {
		discard_items(cl, REGROUPED);
	} else if (names_saved_process(cl, m)) {
		if (r->logged != NULL)
			r->incarnation = m->incarnation;
		resume(cl, top);
	} else if (r->state == RECOVERY_RESUMES && !m->flag) {
		if (topology_digest(top) == topology_digest(cl->topology))
			cl->resumes_from = cl->topology;
		r->state = RECOVERY_DONE;
	} else {
		discard_items(cl,
		    r->logged != NULL
			? "the journal is not from this node's last run in the cluster"
			: "the memory file is not from this node's last run in the cluster");
	}
}

void
recovery_on_follow(
    struct membership_thread *t, const struct keeper_message *m, const struct topology *top)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const bool has_keys = is_eligible(cl, top) && !m->flag;

	if (r == NULL || !votes_rule(cl))
		return;
	if (r->history != 0 && r->history != m->history &&
	    (r->exposed || r->state == RECOVERY_RESUMES))
		discard_forgotten(cl);
	if (topology_is_durable(top))
		recovery_follow_durable(cl, m, top);
	else if (r->state != RECOVERY_DONE)
		judge_by_map(cl, m, top);
	r->incomplete &= !has_keys;
	r->history = m->history;
	r->source &= r->state == RECOVERY_RESUMES;
	r->exposed &= has_keys;
	if (r->state == RECOVERY_DONE && !topology_is_durable(top))
		r->incarnation = has_keys ? m->incarnation : 0;
	if (r->logged != NULL && has_keys)
		logged_has_keys(r->logged);
	apply_state(cl);
	if (r->logged != NULL)
		write_note(cl, 0);
}

void
recovery_on_published(struct cluster *cl)
{
	if (cl->recovery == NULL || !votes_rule(cl))
		return;
	cl->recovery->followed = true;
	apply_state(cl);
}

void
recovery_on_new_peer(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;

	if (cl->recovery == NULL || cl->server->settings->minority != MINORITY_READONLY)
		return;
	cl->recovery->misleads = true;
	apply_state(cl);
}

void
recovery_check_voters(struct cluster *cl)
{
	if (cl->recovery == NULL || !cl->recovery->exposed || !votes_await_bootstrap(cl))
		return;
	discard_forgotten(cl);
	cl->recovery->exposed = false;
	apply_state(cl);
}

/* A node without a lease may have been failed over, unless it saw most voters exit first. */
static void
watch_lease(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const uint64_t epoch = topology_epoch(cl->topology);
	const bool leased = !votes_rule(cl) || !t->votes.followed || t->settle.lost ||
	    !is_eligible(cl, cl->topology) ||
	    answer_may_leave(keeper_lease(cl->keeper.page, epoch), epoch);

	recovery_check_voters(cl);
	r->exposed = !leased && (r->exposed || !load_relaxed(&cl->keeper.page->outlived));
	if (replicate_peer_wrote_alone(cl->replicate) &&
	    (!leased || r->state == RECOVERY_RESUMES)) {
		discard_forgotten(cl);
		r->exposed = false;
	}
}

/* ---------------------------------------------------------------- without voters */

/* Files without a usable topology do not tell who was the primary. If the topology ever changed,
 * only the nodes that saw the last write keep their items, as replicas too. */
static void
judge_by_versions(struct cluster *cl, const struct testimony *all)
{
	if (cl->loaded_version < all->newest) {
		discard_items(cl, "other nodes accepted writes after this node stopped");
		return;
	}
	for (unsigned i = 0; i < topology_count(cl->topology); i++)
		replicate_vouch(cl->replicate, topology_node(cl->topology, i)->id);
	keep_items(cl);
}

/* A single node can flush the cluster, so each peer must remember the time since this node stopped,
 * unless one has stayed up. Topologies that they tell of have made the affected items stale. */
static void
judge_by_peers(struct membership_thread *t, bool overdue)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const struct testimony all = hear_peers(cl);
	const bool behind = t->known.epoch > topology_epoch(cl->topology);
	const bool vouched = all.stayed_up && !r->saved.unverified;
	const bool replicated = topology_options(cl->topology)->replicas > 0;

	if (logged_hears(r->logged))
		return;
	if (!overdue && (behind || (!vouched && all.met < all.nodes)))
		return;
	r->state = RECOVERY_DONE;
	if (behind || (!vouched && all.informed < all.nodes))
		discard_items(cl,
		    r->logged != NULL
			? "too few peers can confirm that the journal is current"
			: "too few peers can confirm that the memory file is current");
	else if (r->standalone && (all.stayed_up || epoch_of(all.newest) > 0))
		discard_items(cl, STANDALONE);
	else if (forgets_groups(r, cl->topology))
		discard_items(cl, REGROUPED);
	else if (!vouched && replicated && !r->from_saved && epoch_of(all.newest) > 1)
		judge_by_versions(cl, &all);
	else
		keep_items(cl);
}

/* ---------------------------------------------------------------- a cluster of one */

static void
take_verdict(struct cluster *cl, enum lone_verdict verdict)
{
	struct recovery *r = cl->recovery;

	r->state = verdict == LONE_UNKNOWN ? RECOVERY_PENDING : RECOVERY_DONE;
	if (verdict == LONE_OUTDATED)
		discard_items(cl, "they were saved before the other nodes joined the cluster");
	if (verdict != LONE_CURRENT)
		return;
	r->is_lone = topology_count(cl->topology) == 1;
	if (!r->standalone)
		return;
	log_notice("adopted the items of a standalone server; other nodes can join with --join");
	r->standalone = false;
	lone_adopt_flush(cl);
	if (r->logged != NULL)
		write_note(cl, 0);
	store_flush_cancel(cl->server->store);
}

void
recovery_check_growth(struct membership_thread *t, const struct topology *top)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	enum lone_verdict verdict;

	if (r == NULL || !r->is_lone || topology_count(cl->topology) > 1 ||
	    topology_count(top) == 1 || topology_epoch(top) <= topology_epoch(cl->topology))
		return;
	verdict = lone_judge_topology(t, top);
	take_verdict(cl, verdict);
	r->is_lone = verdict == LONE_UNKNOWN;
	apply_state(cl);
}

/* ---------------------------------------------------------------- with --data-dir */

/* After `ringctl shutdown` every peer has a valid log, so no timer gives one up. The replicas in
 * this node's log can stand in for a peer only when another log has confirmed them. */
static enum loaders_absent
absent_peers(const struct membership_thread *t)
{
	const struct recovery *r = t->cluster->recovery;

	if (!r->saved.halted || !r->from_saved || !recovery_is_pending(t->cluster) ||
	    t->cluster->server->settings->recover_wait == 0)
		return ABSENT_IGNORED;
	return logged_is_unconfirmed(r->logged, t) ? ABSENT_AWAITED : ABSENT_AWAITED_IF_NEEDED;
}

static void
judge_log(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const bool heard = logged_hears(r->logged);
	const char *fault;

	if (r->saved.topology != NULL && loaders_tick(t, absent_peers(t)))
		r->begun = monotonic_ms();
	if ((fault = logged_tick(r->logged, t)) != NULL)
		discard_items(cl, fault);
	else if (heard && r->state != RECOVERY_PENDING)
		keep_items(cl);
	/* A source that is failed over refills nothing, and it may be busy with its own refill. */
	if (!heard && logged_is_busy(r->logged) && votes_may_rule(cl))
		votes_wait_again(t);
}

static bool
accepts_writes(const struct cluster *cl)
{
	const uint64_t epoch = topology_epoch(cl->topology);

	return !load_relaxed(&cl->withheld) && load_relaxed(&cl->settled) &&
	    is_eligible(cl, cl->topology) &&
	    (!votes_may_rule(cl) || answer_may_leave(keeper_lease(cl->keeper.page, epoch), epoch));
}

/* ---------------------------------------------------------------- ticks */

void
recovery_tick(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const struct settings *s = cl->server->settings;
	const uint64_t now = monotonic_ms();
	uint64_t since;
	bool overdue;

	if (r == NULL)
		return;
	since = s->recover_wait > 0 ? MAX(r->begun, advance_last_load(cl)) : r->begun;
	overdue = now >= since + s->recover_wait * UINT64_C(1000) + AHEAD_MS;
	if (topology_is_durable(cl->topology))
		recovery_tick_durable(t);
	else if (r->logged != NULL)
		judge_log(t);
	if (r->state == RECOVERY_PENDING && r->is_lone && !votes_rule(cl) &&
	    (r->standalone || topology_count(cl->topology) > 1))
		take_verdict(cl, lone_judge_peers(cl, now - r->begun));
	else if (r->state == RECOVERY_PENDING && !votes_may_rule(cl))
		judge_by_peers(t, overdue);
	else if (r->state == RECOVERY_RESUMES && !votes_may_rule(cl))
		r->state = RECOVERY_DONE;
	else if (r->state != RECOVERY_DONE && overdue && s->minority == MINORITY_SERVE &&
	    !topology_is_durable(cl->topology) && load_relaxed(&cl->keeper.page->minority))
		discard_items(cl,
		    r->logged != NULL ? "no quorum has confirmed that the journal is current"
				      : "no quorum has confirmed that the memory file is current");
	note_meetings(cl);
	watch_lease(t);
	recovery_raise_epoch(t, now);
	if (votes_rule(cl))
		store_relaxed(&cl->alone, false);
	apply_state(cl);
	if (t->known.epoch <= topology_epoch(cl->topology))
		custody_tick(cl->replicate, cl->topology, accepts_writes(cl));
	if (r->logged == NULL)
		return;
	position_table_set_serving(cl->replicate, accepts_writes(cl));
	write_note(cl, 0);
}
