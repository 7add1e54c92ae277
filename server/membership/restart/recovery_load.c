/* server/membership/restart/recovery_load.c: recovery_load, which finds out whose files the store has loaded. */
#include <stdlib.h>

#include "cluster/agreement/agreement.h"
#include "cluster/agreement/job.h"
#include "cluster/ordinal.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/impl.h"
#include "server/membership/restart/logged.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/restart/recovery_impl.h"
#include "server/membership/restart/vet.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"
#include "slab/flush.h"

/* Whether the saved topology is of this node and this cluster. */
static bool
is_ours(const struct cluster *cl, const struct saved *saved)
{
	unsigned self;

	return saved->node == cl->node_id &&
	    topology_find_id(saved->topology, cl->node_id, &self) &&
	    vet_ring_fits(cl->server->settings, saved->topology, cl->topology) &&
	    slice_equal(topology_options(saved->topology)->cluster,
		topology_options(cl->topology)->cluster);
}

/* A StatefulSet that starts with another number of pods keeps its journals: new nodes join, and the
 * voters remove old ones. The keeper applies the same rule to its file. */
static bool
is_scaled(const struct cluster *cl, const struct saved *saved)
{
	const struct settings *s = cl->server->settings;

	if (!profile_is_strict() || s->join == NULL || s->data_dir == NULL)
		return false;
	return s->failover != FAILOVER_OFF && topology_epoch(saved->topology) > 1 &&
	    agreement_suits(saved->topology, false) &&
	    ordinal_is_scaled(saved->topology, cl->topology);
}

/* If the operator has changed --peers to something else, a cache starts with that. */
static bool
starts_from_saved(const struct cluster *cl, const struct saved *saved)
{
	return cl->server->settings->peers == NULL ||
	    vet_is_binding(cl->server->settings, saved->topology, !cl->recovery->incomplete) ||
	    saved->peers == topology_digest(cl->topology) ||
	    job_is_reached(saved->topology, cl->topology) || is_scaled(cl, saved);
}

void
recovery_forget_saved(struct recovery *r)
{
	struct topology *t = (struct topology *)(uintptr_t)r->saved.topology;

	topology_free(&t);
	r->saved = (struct saved){0};
}

/* Whether the store has loaded a memory file or a log, and the cluster's SECTION of that. */
static bool
has_loaded(const struct cluster *cl, struct slice *section)
{
	const struct logged *logged = cl->recovery->logged;
	const char *why;

	if (logged != NULL) {
		*section = logged_section(logged);
		return logged_has_loaded(logged);
	}
	if (!store_restarted(cl->server->store, &why))
		return false;
	*section = store_section(cl->server->store, STORE_SECTION_CLUSTER);
	return true;
}

/* A node's files lack the section too if they predate 0.3.0 or have a gap, but their versions have an
 * epoch. */
static bool
is_from_standalone(const struct cluster *cl, struct slice section)
{
	if (cl->server->journal != NULL)
		section = journal_loaded(cl->server->journal)->note;
	return section.len == 0 && epoch_of(store_seqno(cl->server->store)) == 0;
}

/* A node passes its flushes on to all peers. One from another cluster or from a standalone server
 * would delete their items. Returns whether the node had any. */
static bool
forget_foreign_flushes(struct cluster *cl)
{
	unsigned self;

	if (topology_count(cl->topology) == 1 && topology_find_id(cl->topology, cl->node_id, &self))
		return false;
	return cl->server->journal != NULL ? journal_forget_flushes(cl->server->journal)
					   : store_forget_flushes(cl->server->store);
}

/* A memory file without a section may be this node's, from release 0.2.0 or earlier. */
static void
take_section(struct cluster *cl, struct slice section)
{
	struct recovery *r = cl->recovery;

	if (!saved_decode(&r->saved, section)) {
		if (r->logged != NULL || r->standalone)
			(void)forget_foreign_flushes(cl);
	} else if (is_ours(cl, &r->saved)) {
		saved_resume_flush(cl, &r->saved, is_eligible(cl, r->saved.topology));
		if (r->logged != NULL && topology_is_durable(r->saved.topology))
			cl->identity =
			    node_note_identity(journal_loaded(cl->server->journal)->note);
	} else {
		const bool was_forgetful = r->saved.forgetful;

		/* The items of a memory file may be kept, and must not outlive a delayed flush. */
		if (r->saved.flush.order != 0 && r->logged == NULL)
			(void)store_flush_now(cl->server->store, STORE_FROM_DISK, STORE_SEQNO_MAX);
		recovery_forget_saved(r);
		r->forgot_flushes = forget_foreign_flushes(cl);
		r->saved.forgetful = was_forgetful || r->forgot_flushes;
	}
}

bool
recovery_load(struct cluster *cl)
{
	const struct store *st = cl->server->store;
	struct recovery *r = cl->recovery = calloc(1, sizeof(*r));
	struct topology *first = (struct topology *)(uintptr_t)cl->topology, *copy;
	struct slice section;

	if (r == NULL || (cl->server->journal != NULL && (r->logged = logged_new(cl)) == NULL))
		return false;
	r->peers = topology_digest(first);
	r->forgetful = true;
	r->incomplete = !logged_was_complete(r->logged);
	if (!has_loaded(cl, &section)) {
		(void)forget_foreign_flushes(cl);
		return true;
	}
	r->state = RECOVERY_PENDING;
	r->loaded_version = store_seqno(st) > 0 ? store_seqno(st) : 1;
	r->standalone = is_from_standalone(cl, section);
	take_section(cl, section);
	compat_load(cl, r->saved.compat, r->saved.topology != NULL && r->logged == NULL);
	compat_cover_store(cl);
	if (r->logged != NULL) {
		logged_skip_lost_versions(r->logged);
		r->loaded_version = store_seqno(st) > 0 ? store_seqno(st) : 1;
		r->saved.forgetful |= r->saved.topology == NULL;
	}
	/* Replication greets the peers with this. A forgetful file must not confirm theirs. */
	r->forgetful = r->saved.forgetful;
	cl->loaded_version = r->forgetful ? 0 : r->loaded_version;
	r->incarnation = r->saved.incarnation;
	r->from_saved = r->saved.topology != NULL && starts_from_saved(cl, &r->saved);
	if (!r->from_saved)
		return true;
	if (topology_renew(&copy, r->saved.topology, topology_epoch(r->saved.topology)) !=
	    TOPOLOGY_OK)
		return false;
	r->configured = first;
	cl->topology = copy;
	return true;
}
