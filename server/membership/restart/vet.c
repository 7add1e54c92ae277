/* server/membership/restart/vet.c: see vet.h. */
#include "server/membership/restart/vet.h"

#include <limits.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/buffer.h"
#include "base/log.h"
#include "cluster/agreement/agreement.h"
#include "cluster/node_names.h"
#include "cluster/ordinal.h"
#include "server/core/server.h"
#include "server/journal/peek.h"
#include "server/keeper/state_dir.h"
#include "server/link/consult.h"
#include "server/membership/impl.h"
#include "server/membership/restart/logged.h"
#include "server/membership/restart/saved.h"
#include "server/membership/status/strict.h"
#include "server/settings/profile.h"
#include "server/settings/settings_error.h"

#define LACKS_OPTION                                                                               \
	"the cluster is durable, but this node lacks --durable; add that option and --data-dir, "  \
	"or --no-durable to turn the mode off for the whole cluster"
#define OWN_DIRECTORY "or give this node its own directory or an empty one"
#define HOW_TO_GROW                                                                                \
	"start it without --join and with only itself in --peers, and then the other nodes with "  \
	"--join. If the cluster already has its items, empty the directory"

/* Its argument is settings_shard_command. */
#define HOW_TO_SHARD "To shard the cluster, run %s while all nodes are up"

#define ANSWER_MS 1000u

struct start {
	const struct settings *settings;
	const struct topology *given; /* by --peers or --join */
	uint64_t node;
	char *error;
	bool votes_fit;
	bool has_moved;         /* some file has none of the given addresses */
	struct topology *saved; /* from the journal's note, or NULL */
	uint64_t identity;      /* to which the files bind the node, or 0 */
};

static bool
lacks_option(const struct settings *s, const struct topology *t)
{
	return topology_is_durable(t) && !s->durable && !s->given[SETTING_durable] && !s->sidecar;
}

/* Adds the way to shards to the refusal in ERROR, if T has a single primary. Returns false. */
static bool
advise_sharding(const struct settings *s, const struct topology *t, char *error)
{
	const size_t len = strlen(error);

	if (topology_is_single(t))
		(void)snprintf(error + len, SETTINGS_ERROR_MAX - len, ". " HOW_TO_SHARD,
		    settings_shard_command(s));
	return false;
}

static bool
has_placement(const struct settings *s, const struct topology *t, char *error)
{
	if (s->sidecar || topology_is_single(t) == (s->placement == PLACEMENT_SINGLE) ||
	    ring_kind_follows_single(topology_options(t)->kind))
		return true;
	(void)fail(error,
	    "the cluster was bootstrapped with --placement=%s; give this node the same --profile "
	    "and --placement as the other nodes",
	    topology_is_single(t) ? "single" : "sharded");
	return advise_sharding(s, t, error);
}

static bool
has_slots(const struct topology *t)
{
	return ring_kind_base(topology_kind(t)) == RING_SLOTS;
}

/* Whether OWN, which --peers describes, agrees with the cluster's topology T on --ring=slots. That
 * option invites a rolling restart, in which two nodes would each be the primary of the same key. */
static bool
keeps_slots(
    const struct settings *s, const struct topology *own, const struct topology *t, char *error)
{
	return s->sidecar || s->peers == NULL || topology_count(t) == 1 ||
	    has_slots(own) == has_slots(t) || topology_is_switch(own, t) ||
	    fail(error,
		"the cluster was bootstrapped with the ring %s; restore --ring and --profile. To start "
		"a new cluster instead, stop all nodes and empty their state directories",
		ring_kind_name(topology_kind(t)));
}

/* ---------------------------------------------------------------- whose files these are */

static bool
shares_address(const struct topology *a, const struct topology *b)
{
	for (unsigned i = 0, index; i < topology_count(a); i++) {
		const struct topology_node *node = topology_node(a, i);

		if (topology_find_id(b, node->id, &index) &&
		    slice_equal(topology_node(b, index)->host, node->host) &&
		    topology_node(b, index)->port == node->port)
			return true;
	}
	return false;
}

/* The operator creates this file to confirm that all nodes have new addresses. */
static const char *
name_moved(const struct settings *s, char path[PATH_MAX])
{
	(void)snprintf(
	    path, PATH_MAX, "%s/moved", s->data_dir != NULL ? s->data_dir : s->state_dir);
	return path;
}

bool
vet_ring_fits(const struct settings *s, const struct topology *saved, const struct topology *given)
{
	if (topology_may_follow(given, saved))
		return true;
	/* The files are from before a switch, which the node may have missed. A cache whose --peers
	 * has another ring starts anew instead, as after any such edit. */
	return topology_is_switch(saved, given) && topology_count(saved) > 1 &&
	    (topology_is_durable(saved) || s->peers == NULL);
}

static bool
is_same_ring(struct start *s, const char *directory, const struct topology *saved)
{
	const struct topology_options *options = topology_options(saved);

	if (!slice_equal(options->cluster, topology_options(s->given)->cluster))
		return fail(s->error,
		    "%s belongs to the cluster %.*s; restore --cluster-id, " OWN_DIRECTORY,
		    directory, (int)options->cluster.len, options->cluster.ptr);
	if (vet_ring_fits(s->settings, saved, s->given))
		return true;
	(void)fail(s->error,
	    "%s was written with the ring %s, and another ring would misplace its items; "
	    "restore --ring, --hash-tags, --placement and --profile",
	    directory, ring_kind_name(options->kind));
	return advise_sharding(s->settings, saved, s->error);
}

/* Clusters often have the default --cluster-id and the same node names, so addresses count too. */
static bool
is_same_cluster(struct start *s, const char *directory, const struct topology *saved)
{
	char path[PATH_MAX];

	if (lacks_option(s->settings, saved))
		return fail(s->error, LACKS_OPTION);
	if (!is_same_ring(s, directory, saved))
		return false;
	if (topology_count(saved) == 1 || shares_address(saved, s->given))
		return true;
	s->has_moved = true;
	return access(name_moved(s->settings, path), F_OK) == 0 ||
	    fail(s->error,
		"%s belongs to a cluster at other addresses; if all nodes have moved, create the "
		"file %s, " OWN_DIRECTORY,
		directory, path);
}

static bool
is_same_node(const struct start *s, const struct saved *saved)
{
	struct slice name = SLICE_LITERAL("no longer a member");
	unsigned index;

	if (topology_find_id(saved->topology, saved->node, &index))
		name = topology_node_name(saved->topology, index);
	return saved->node == s->node ||
	    fail(s->error, "%s belongs to another node (%.*s); restore --node, " OWN_DIRECTORY,
		s->settings->data_dir, (int)name.len, name.ptr);
}

static bool
has_durable_note(const struct start *s)
{
	return s->saved != NULL && topology_is_durable(s->saved);
}

/* The voter's file has the identity before the journal does, and may be on another volume. */
static bool
has_same_identity(
    struct start *s, const char *directory, const struct topology *t, uint64_t history)
{
	if (!has_durable_note(s) && topology_is_durable(t))
		s->identity = history;
	if (s->identity == 0 || s->identity == history)
		return true;
	identity_advise(s->settings);
	return fail(s->error,
	    "refusing to join: %s belongs to the cluster with the identity " IDENTITY_FORMAT
	    ", but %s/voter-%016" PRIx64 " has the identity " IDENTITY_FORMAT
	    ". If the items are the right ones, delete that file",
	    s->settings->data_dir, s->identity, directory, s->node, history);
}

/* A state_dir_visitor. Nodes may share a state directory. */
static void
check_votes(void *start, uint64_t node, const struct topology *t, uint64_t history)
{
	struct start *s = start;
	const struct settings *settings = s->settings;
	const char *directory =
	    settings->state_dir != NULL ? settings->state_dir : settings->data_dir;

	if (node != s->node)
		return;
	if (history != 0 && (settings->durable || topology_is_durable(t)))
		s->votes_fit &=
		    is_same_cluster(s, directory, t) && has_same_identity(s, directory, t, history);
	else if (history != 0 && profile_is_strict())
		s->votes_fit &= is_same_ring(s, directory, t);
	else
		s->votes_fit &= keeps_slots(settings, s->given, t, s->error);
}

/* ---------------------------------------------------------------- the members */

bool
vet_can_vote(const struct settings *s, const struct topology *t, char *error)
{
	if (!s->durable || topology_count(t) == 1 || agreement_suits(t, s->authority != NULL))
		return true;
	if (topology_options(t)->replicas == 0)
		return fail(error,
		    "--durable: the cluster has no replicas; run `ringctl replicas 1` first");
	return fail(error,
	    "--durable: two nodes cannot decide which of them has the last writes; add a third "
	    "node, a --witness or --authority=etcd:URL first, or pass --durable=no");
}

#define USES_SAVED "; starting with the saved topology of %zu nodes"

/* Joins, removals, moves and new zones need no edit of --peers, so they cause no warning. */
static void
report_peers(const struct topology *given, const struct topology *saved)
{
	bool added[TOPOLOGY_NODES_MAX] = {false}, unknown[TOPOLOGY_NODES_MAX] = {false};
	bool moved[TOPOLOGY_NODES_MAX] = {false}, differs[TOPOLOGY_NODES_MAX] = {false};
	const size_t count = topology_count(saved);
	char names[NODE_NAMES_MAX];
	unsigned index;

	for (unsigned i = 0; i < count; i++)
		added[i] = !topology_find_id(given, topology_node(saved, i)->id, &index);
	for (unsigned i = 0; i < topology_count(given); i++) {
		const struct topology_node *node = topology_node(given, i), *member;

		unknown[i] = !topology_find_id(saved, node->id, &index);
		if (unknown[i])
			continue;
		member = topology_node(saved, index);
		moved[i] = !slice_equal(node->host, member->host) || node->port != member->port ||
		    node->peer_port != member->peer_port;
		differs[i] = node->weight != member->weight ||
		    (node->zone.len > 0 && !slice_equal(node->zone, member->zone));
	}
	if (*node_names(names, saved, added) != '\0')
		log_notice("the cluster has members that --peers does not list (%s)" USES_SAVED,
		    names, count);
	if (*node_names(names, given, unknown) != '\0')
		log_notice(
		    "--peers lists nodes that were removed or have not joined (%s)" USES_SAVED,
		    names, count);
	if (*node_names(names, given, moved) != '\0')
		log_notice("--peers has another address for %s than at the last stop", names);
	if (*node_names(names, given, differs) != '\0')
		log_warn("--peers has another weight or zone for %s than the cluster" USES_SAVED
			 ". Correct --peers, or change the cluster with `ringctl nodes`",
		    names, count);
}

static void
report_differences(const struct topology *given, const struct topology *saved)
{
	const struct topology_options *ours = topology_options(given);
	const struct topology_options *theirs = topology_options(saved);

	report_peers(given, saved);
	if (ours->replicas != theirs->replicas)
		log_warn("--replicas is %u, but the cluster has %u" USES_SAVED
			 ". Correct the option, or change the cluster with `ringctl replicas`",
		    (unsigned)ours->replicas, (unsigned)theirs->replicas, topology_count(saved));
	if (ours->points != theirs->points)
		log_warn("--ring-points is %u, but the cluster has %u" USES_SAVED
			 ". Correct the option: a durable cluster keeps its ring",
		    (unsigned)ours->points, (unsigned)theirs->points, topology_count(saved));
}

/* Beside a longer --peers, the files of a cluster of one may be an old copy (lone.h). */
static bool
may_resume(const struct start *s, const struct topology *saved)
{
	if (topology_count(saved) == 1 && topology_count(s->given) > 1)
		return fail(s->error,
		    "%s belongs to a cluster of one node; to grow it, " HOW_TO_GROW,
		    s->settings->data_dir);
	if (!vet_can_vote(s->settings, saved, s->error))
		return false;
	if (s->settings->peers != NULL)
		report_differences(s->given, saved);
	return true;
}

/* A node that joins a cluster of one waits for a third node (growth.h). */
static bool
may_begin(const struct start *s)
{
	return (s->settings->join != NULL && topology_options(s->given)->replicas > 0) ||
	    vet_can_vote(s->settings, s->given, s->error);
}

/* Before a new cluster's first vote there are no items, and a mistake in --peers can be corrected. */
bool
vet_is_binding(const struct settings *s, const struct topology *saved, bool complete)
{
	return topology_is_durable(saved) ||
	    (s->durable && (complete || topology_epoch(saved) > 1 || topology_count(saved) == 1));
}

static bool
check_note(struct start *s, const struct saved *saved, bool complete)
{
	unsigned self;

	/* The load would discard the items. */
	if (profile_is_strict() && complete &&
	    !is_same_ring(s, s->settings->data_dir, saved->topology))
		return false;
	if (!vet_is_binding(s->settings, saved->topology, complete))
		return may_begin(s);
	if (!is_same_cluster(s, s->settings->data_dir, saved->topology) || !is_same_node(s, saved))
		return false;
	return topology_find_id(saved->topology, s->node, &self) ? may_resume(s, saved->topology)
								 : may_begin(s);
}

/* Whether a peer has anything but the first topology of a new cluster. */
static bool
finds_running_cluster(const struct start *s, const struct cluster *cl)
{
	bool is_found = false;

	for (unsigned i = 0; i < topology_count(s->given) && !is_found; i++) {
		struct consult_failure failure;
		struct topology *theirs;

		if (topology_node(s->given, i)->id == s->node)
			continue;
		theirs = consult_node(s->given, i, cl->secrets, cl->tls, ANSWER_MS, &failure);
		if (theirs != NULL)
			is_found = topology_epoch(theirs) > 1 ||
			    topology_digest(theirs) != topology_digest(s->given);
		topology_free(&theirs);
	}
	return is_found;
}

/* Without voters, another number of nodes would form a new cluster, which discards the items. */
static bool
keeps_count(const struct start *s, const struct cluster *cl, const struct saved *saved)
{
	const size_t count = topology_count(saved->topology);
	unsigned self;

	if (!profile_is_strict() || s->settings->durable || s->settings->peers == NULL ||
	    agreement_suits(saved->topology, false))
		return true;
	if (count == topology_count(s->given) || saved->peers == topology_digest(s->given) ||
	    !ordinal_is_scaled(saved->topology, s->given))
		return true;
	if (!topology_find_id(saved->topology, s->node, &self) || finds_running_cluster(s, cl))
		return true;
	return fail(s->error,
	    "the number of nodes was %zu at the last stop, and a start with %zu would discard the "
	    "items. Start with %zu and scale afterwards, or empty %s",
	    count, topology_count(s->given), count, s->settings->data_dir);
}

static bool
check_journal(struct start *s, const struct cluster *cl, struct journal *journal)
{
	struct buffer note = {0};
	struct saved saved = {0};
	bool has_keys = false, complete = false, good;

	if (journal != NULL && !journal_peek(journal, &note, &has_keys))
		good = fail(s->error, "cannot read the journal: out of memory");
	else if (logged_decode_saved(&saved, &complete, buffer_bytes(&note)))
		good = check_note(s, &saved, complete) && keeps_count(s, cl, &saved);
	else if (s->settings->durable && has_keys && topology_count(s->given) > 1)
		good = fail(s->error,
		    "%s has the items of a standalone server; to keep them, " HOW_TO_GROW,
		    s->settings->data_dir);
	else
		good = may_begin(s);
	s->saved = (struct topology *)(uintptr_t)saved.topology;
	if (s->saved != NULL && topology_count(s->saved) > 1)
		journal_expect_peers(journal);
	if (has_durable_note(s))
		s->identity = node_note_identity(buffer_bytes(&note));
	buffer_fini(&note);
	return good;
}

/* A cluster of one has nobody to ask, and is bound only by the items that it has yet to load. */
static bool
check_peers(const struct start *s, struct cluster *cl)
{
	const struct topology *members = has_durable_note(s) && !s->has_moved ? s->saved : s->given;

	if (topology_count(members) == 1)
		return true;
	cl->identity = s->identity;
	return identity_vet(cl, s->settings, members, s->error);
}

bool
vet_start(struct cluster *cl, const struct settings *s, struct journal *journal, char *error)
{
	const char *state_dir = s->state_dir != NULL ? s->state_dir : s->data_dir;
	struct start start = {s, cl->topology, cl->node_id, error, true, false, NULL, 0};
	char path[PATH_MAX];
	bool good;

	if (s->sidecar)
		return true;
	if (lacks_option(s, cl->topology))
		return has_placement(s, cl->topology, error) && fail(error, LACKS_OPTION);
	/* The journal itself stops a node that has lost the option, so a cache need not look. */
	good = check_journal(&start, cl,
	    s->durable || s->given[SETTING_durable] || profile_is_strict() ? journal : NULL);
	good = good && (has_durable_note(&start) || has_placement(s, cl->topology, error));
	if (good && state_dir != NULL)
		state_dir_visit(state_dir, check_votes, &start);
	good = good && start.votes_fit && check_peers(&start, cl);
	if (good && s->durable && state_dir != NULL && !start.has_moved)
		(void)unlink(name_moved(s, path));
	topology_free(&start.saved);
	return good;
}

/* ---------------------------------------------------------------- while running */

/* Until there are workers, the main thread asks vet_has_refused and ends the start. */
bool
vet_refuse(struct membership_thread *t, const char *error)
{
	const struct server *server = t->cluster->server;

	if (vet_has_refused(t->cluster))
		return false;
	log_error("%s", error);
	store_relaxed(&t->join.refused, true);
	if (server->worker_count > 0 && server->hooks.shutdown != NULL)
		server->hooks.shutdown(server->hooks.context, false);
	return false;
}

bool
vet_ring(struct membership_thread *t, const struct topology *theirs)
{
	char error[SETTINGS_ERROR_MAX];

	if (!consult_is_other_ring(t->cluster->topology, theirs))
		return true;
	(void)fail(error,
	    "the running nodes have the ring %s, or other --ring-points; restore --ring, --ring-points, "
	    "--hash-tags, --placement and --profile%s",
	    ring_kind_name(topology_kind(theirs)),
	    topology_is_single(theirs) ? "" : ". To change them, stop all nodes first");
	(void)advise_sharding(t->cluster->server->settings, theirs, error);
	return vet_refuse(t, error);
}

/* The cluster's placement wins over the option. */
static void
report_placement(struct membership_thread *t, const struct topology *top)
{
	const struct settings *s = t->cluster->server->settings;

	if (s->sidecar || t->join.has_reported_placement ||
	    topology_is_single(top) == (s->placement == PLACEMENT_SINGLE))
		return;
	t->join.has_reported_placement = true;
	if (topology_is_single(top))
		log_warn("--placement is sharded, but the cluster has a single primary, and this "
			 "node follows the cluster. " HOW_TO_SHARD,
		    settings_shard_command(s));
	else
		log_warn("--placement is single, but the cluster is sharded, and this node follows "
			 "the cluster. Add %s to its configuration; no restart is needed",
		    has_slots(top) ? "--placement=sharded --ring=slots"
				   : "--placement=sharded --hash-tags");
}

bool
vet_topology(struct membership_thread *t, const struct topology *top)
{
	const struct server *server = t->cluster->server;
	char error[SETTINGS_ERROR_MAX] = LACKS_OPTION;

	if (strict_holds_back(t) && topology_epoch(t->cluster->topology) == 1 &&
	    !topology_may_follow(t->cluster->topology, top))
		return vet_ring(t, top);
	/* A node that has followed a change is a member, and no stranger's topology may stop it. */
	if ((topology_epoch(t->cluster->topology) > 1 ||
		(has_placement(server->settings, top, error) &&
		    keeps_slots(server->settings, t->cluster->topology, top, error))) &&
	    !lacks_option(server->settings, top)) {
		report_placement(t, t->cluster->topology);
		return true;
	}
	return vet_refuse(t, error);
}

bool
vet_has_refused(const struct cluster *cl)
{
	return load_relaxed(&cl->thread->join.refused);
}
