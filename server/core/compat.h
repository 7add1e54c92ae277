/* server/core/compat.h: may a command use what release 0.2.0 does not know? That is Redis data,
 * prefix marks, and the frames of FRAME_VERSION_REDIS. server/membership/upgrade/compat.h has the rules.
 */
#ifndef SERVER_CORE_COMPAT_H
#define SERVER_CORE_COMPAT_H

#include <stdbool.h>
#include <string.h>

#include "base/atomics.h"
#include "cluster/compat_state.h"
#include "server/core/server.h"
#include "server/core/worker.h"

#define COMPAT_WHY_MAX 320u

enum compat_use {
	COMPAT_READS,  /* it needs new frames, and leaves nothing behind */
	COMPAT_WRITES, /* it may leave an item or a mark that 0.2.0 cannot hold */
};

/* Whether compat_permits would return true, whatever the use. True on a standalone server. */
static inline bool
compat_is_settled(const struct server *server)
{
	return compat_phase(load_relaxed(&server->compat)) == COMPAT_MARKED;
}

/* Returns whether every member can take such a command. If not, WHY, which has COMPAT_WHY_MAX
 * bytes, gets a sentence for the client that names the node. With COMPAT_WRITES, a result of true
 * also marks the cluster, which keeps old nodes out from now on; nothing has to be waited for.
 * Call it on the client's node, and again on the node that executes a forwarded write. */
static inline bool
compat_permits(struct worker *w, enum compat_use use, char *why)
{
	return likely(compat_is_settled(w->server)) ||
	    w->server->cluster_hooks->permits(w, use == COMPAT_WRITES, why);
}

/* Returns whether every member can hold the forms of data that release 0.4.0 adds, such as the expiry
 * of a hash field. Call it before the first change, on the node that executes the write. WHY is as
 * above. */
static inline bool
compat_permits_0_4(struct worker *w, char *why)
{
	return w->server->cluster_hooks == NULL ||
	    w->server->cluster_hooks->permits_0_4(w, true, why);
}

/* The same for a command that only sends frames of that release, to the members that are up. */
static inline bool
compat_permits_frames_0_4(struct worker *w, char *why)
{
	return w->server->cluster_hooks == NULL ||
	    w->server->cluster_hooks->permits_0_4(w, false, why);
}

#define COMPAT_OLD_DEPENDENT                                                                       \
	"a sidecar or a following region runs a release before 0.5.0, which has no database above 15: upgrade it"

/* Returns whether all members, sidecars and following regions know the database DB. For a high one, a
 * result of true also keeps older nodes out from now on. WHY is as above. */
static inline bool
compat_permits_database(struct worker *w, unsigned db, char *why)
{
	if (!key_db_is_high(db))
		return true;
	if (w->server->cluster_hooks != NULL)
		return w->server->cluster_hooks->permits_high_databases(w, why);
	if (store_uses_high_databases(w->store) || load_relaxed(&w->server->old_dependents) == 0)
		return true;
	memcpy(why, COMPAT_OLD_DEPENDENT, sizeof(COMPAT_OLD_DEPENDENT));
	return false;
}

#endif
