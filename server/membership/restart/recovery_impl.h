/* server/membership/restart/recovery_impl.h: the state that the files behind recovery.h share. */
#ifndef SERVER_MEMBERSHIP_RESTART_RECOVERY_IMPL_H
#define SERVER_MEMBERSHIP_RESTART_RECOVERY_IMPL_H

#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/restart/saved.h"

/* Versions of a later epoch usually mean that its topology is on its way. After so many
 * milliseconds the node raises the epoch itself; later if its keeper follows the voters. */
#define AHEAD_MS       200u
#define AHEAD_VOTED_MS 2000u

struct recovery {
	enum { RECOVERY_DONE, RECOVERY_PENDING, RECOVERY_RESUMES } state;
	struct saved saved;          /* from the file; a file of format 4 has no topology */
	struct logged *logged;       /* NULL without --data-dir */
	uint64_t peers;              /* the digest of the command line's topology */
	struct topology *configured; /* that topology, if the saved one has replaced it; or NULL */
	bool has_begun;              /* recovery_begin has succeeded */
	bool from_saved;             /* the process has started with the saved topology */
	bool source;                 /* see recovery_is_source */
	bool forgetful;              /* see struct saved */
	bool forgot_flushes;         /* so the loaded section must not be saved again */
	uint64_t loaded_version;     /* for cl->loaded_version */
	uint64_t begun;              /* as monotonic_ms */

	/* See recovery_durable.c. */
	bool incomplete;
	bool distrusted; /* this process has found a fault in the directory */
	bool followed;   /* a topology from the voters is published */
	bool unnamed;    /* their map gives keys to a process that the directory does not know */

	/* See lone.h. */
	bool standalone; /* a standalone server has saved the items, and they are not judged yet */
	bool is_lone; /* the node has loaded items as a cluster of one, and has not grown since */

	uint64_t incarnation; /* see struct saved */
	uint64_t history;     /* of the last map that was followed; 0 = none */
	bool exposed;  /* the lease is over, and a majority may have decided without this node */
	bool misleads; /* while EXPOSED: see recovery_on_new_peer */

	uint64_t
	    ahead_since; /* since when the store has versions of a later epoch; 0 = it has not */
	bool catches_up; /* writes wait until the epoch has been raised */

	uint64_t tied_epoch, tied_at; /* the last tie with a member, and when it was first seen */

	char section[SAVED_MAX];
};

static inline uint64_t
epoch_of(uint64_t version)
{
	return version >> TOPOLOGY_EPOCH_SHIFT;
}

static inline bool
is_eligible(const struct cluster *cl, const struct topology *t)
{
	unsigned self;

	return topology_find_id(t, cl->node_id, &self) && topology_node(t, self)->eligible &&
	    !topology_node(t, self)->witness;
}

/* For a durable topology, in place of discarding the items, of judging them by the map of M, and of
 * judging the log at each tick. */
void recovery_distrust(struct cluster *cl, const char *why);
void recovery_follow_durable(
    struct cluster *cl, const struct keeper_message *m, const struct topology *top);
void recovery_tick_durable(struct membership_thread *t);

/* At each tick: raises the epoch if the store has versions of a later one. */
void recovery_raise_epoch(struct membership_thread *t, uint64_t now);

/* Frees the saved topology, and clears R->saved. */
void recovery_forget_saved(struct recovery *r);

#endif
