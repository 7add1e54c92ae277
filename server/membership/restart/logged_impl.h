/* server/membership/restart/logged_impl.h: the state that logged.c and logged_note.c share. */
#ifndef SERVER_MEMBERSHIP_RESTART_LOGGED_IMPL_H
#define SERVER_MEMBERSHIP_RESTART_LOGGED_IMPL_H

#include "cluster/agreement/note.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/membership/impl.h"
#include "server/membership/restart/logged.h"
#include "server/membership/restart/saved.h"
#include "server/pools/pools.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

#define NOTE_MAX (NOTE_HEAD + POSITIONS_MAX + SAVED_MAX)

/* What makes a note due at once when it changes. */
struct note_state {
	uint64_t epoch, incarnation, process, flush;
	uint64_t flags; /* enum logged_flag, and more above them */
	uint64_t identity;
};

struct logged {
	struct cluster *cl;
	struct journal *journal;
	enum { LOGGED_IDLE, LOGGED_HEARS, LOGGED_REFILLS } state;

	/* From the loaded note. LOG.NODE is 0 if there was none. */
	struct positions log;
	struct slice section;
	uint64_t loaded_process;
	uint32_t loaded_flags;
	const struct topology *topology;
	unsigned self; /* this node's index in TOPOLOGY */

	/* By index in TOPOLOGY. Workers read the last two after replicate_discard_ranges. */
	struct map_set vouched;  /* primaries whose replicas this node has kept so far */
	struct map_set outdated; /* primaries whose replicas it drops */
	struct map_set sources;  /* replicas that refill its own ranges */
	struct replicate_ranges dropped;
	struct map_set survivors; /* replicas that refill only the pools with journal=no */
	struct quota_table pools; /* those that the log was written with */
	bool has_survivors;
	uint64_t failover; /* see logged_abandon */

	uint64_t refilled_at; /* when a source last had a link, as monotonic_ms */

	uint64_t process;
	uint64_t asked_at;       /* when PROCESS was set, as monotonic_ms */
	uint64_t asked_position; /* behind the first note with it; 0 = there is none yet */

	struct note_state noted;
	uint64_t noted_at, noted_version, noted_announcements;
	uint64_t first_epoch, first_position; /* of the first note with the present topology */
	uint64_t changed_at;                  /* of the last note that followed a write */
	struct {
		uint64_t position, time, version;
	} unsynced;           /* a note whose time is yet to be announced; POSITION 0 = none */
	uint64_t stale_epoch; /* the epoch for which HAS_STALE was worked out */
	bool has_stale;

	struct positions scratch;
	char note[NOTE_MAX];
};

static inline bool
is_exact(const struct logged *l)
{
	return l->cl->server->settings->sync == JOURNAL_SYNC_ALWAYS;
}

/* A node of release 0.2.0 records no positions, so it cannot tell that a log is outdated. It also
 * takes the log's items in a resync. Beside such a node only the log of a clean stop is used. */
static inline bool
has_old_peer(const struct logged *l)
{
	const struct topology *top = l->cl->topology;

	for (unsigned i = 0; i < topology_count(top); i++)
		if (topology_node(top, i)->id != l->cl->node_id &&
		    replicate_takes_union(l->cl->replicate, topology_node(top, i)->id))
			return true;
	return false;
}

#endif
