/* server/link/cluster.h: what the process and each of its workers know of the cluster: which node this is, which
 * topology holds, and where each room keeps its part. server/membership/ makes these structs and changes them; link,
 * replicate and forward read them.
 */
#ifndef SERVER_LINK_CLUSTER_H
#define SERVER_LINK_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "base/slice.h"
#include "cluster/agreement/job_board.h"
#include "cluster/agreement/serve.h"
#include "cluster/changes.h"
#include "cluster/compat_state.h"
#include "cluster/flush_plan.h"
#include "cluster/frame.h"
#include "cluster/history.h"
#include "cluster/topology.h"
#include "items/scan.h"
#include "server/core/worker.h"
#include "server/keeper/keeper.h"
#include "server/tls/tls.h"
#include "slab/structure.h"

struct advance;
struct announcer;
struct discovery;
struct fanout_worker;
struct forward_worker;
struct grant_session;
struct grant_worker;
struct link_hooks;
struct link_set;
struct membership_thread;
struct near;
struct recovery;
struct replicate;
struct replicate_worker;
struct secrets;
struct server;
struct stale_ownership;
struct txn_worker;
struct waiter;

/* Stands for the index of a node that a topology does not list. */
#define CLUSTER_NOT_LISTED UINT16_MAX

/* In server->compat: this node may have data that release 0.2.0 cannot hold, and keeps it out. */
#define COMPAT_HOLDS (UINT32_C(1) << 31)

static inline bool
cluster_uses_high_databases(const struct server *server)
{
	return load_relaxed(&server->compat) & COMPAT_HIGH_DATABASES;
}

/* The version of frames that a peer needs, to hold what this node may have. Any thread. */
static inline uint32_t
cluster_oldest_version(const struct server *server)
{
	if (cluster_uses_high_databases(server))
		return FRAME_VERSION_0_5;
	if (structure_due_is_possible(server->store))
		return FRAME_VERSION_0_4;
	return load_relaxed(&server->compat) & COMPAT_HOLDS ? FRAME_VERSION_REDIS : FRAME_VERSION;
}

/* The walk of server/membership/upgrade/downgrade.h. Worker 0 writes it. */
struct cluster_downgrade {
	uint32_t state; /* for which the walk runs */
	uint64_t epoch; /* it begins again in a new epoch */
	struct item_scan scan;
	uint32_t done;    /* atomic: the last DROPPING state whose walk has ended */
	uint64_t deleted; /* atomic */
	uint64_t barrier; /* the number of its grant_barrier */
};

/* What the workers share of pub/sub between nodes: see server/fanout/. */
struct fanout_node {
	bool is_used; /* atomic: a client or a peer has used pub/sub since this node started */

	struct lock lock;
	LIST_HEAD(, announcer) announcers GUARDED_BY(lock); /* whose subscriptions are all known */
	uint64_t version; /* atomic: raised with each change of ANNOUNCERS */
};

/* See server/membership/sidecar. All fields are atomic. */
struct sidecar_state {
	/* On a node. */
	uint32_t count, links; /* of the sidecars that are attached */
	uint32_t old_links;    /* those of LINKS from releases before 0.4.0 */
	uint32_t links_before_0_6;
	uint32_t secret_drops; /* how often the node has stopped accepting a secret */
	uint64_t violations;   /* links that were closed for a frame that sidecars must not send */

	/* On a sidecar. */
	bool has_topology;       /* until then, cluster.topology only lists the nodes of --join */
	bool is_manual;          /* the cluster has no automatic failover */
	uint32_t high_databases; /* what the nodes report: enum sidecar_databases */
	uint32_t reachable;      /* nodes that answer worker 0 */
	uint32_t agreeing;       /* those of them that have this topology or a later one */
};

#define GRANT_PENALTIES 256u

struct grant_penalty {
	uint64_t identity, until;
};

/* What the workers share of the copies that this node has granted: see server/grant/. */
struct grant_node {
	struct lock lock;
	LIST_HEAD(, grant_session) sessions GUARDED_BY(lock);
	struct grant_penalty penalties[GRANT_PENALTIES] GUARDED_BY(lock);

	/* Atomic, and changed under LOCK. */
	uint64_t barriers; /* that have begun */
	uint32_t open_barriers, session_count;

	uint64_t holds, live; /* atomic: all copies, and those that are not being invalidated */
};

/* One for the process: server->cluster. */
struct cluster {
	/* Set before there are workers, constant from then on. */
	struct server *server;
	const struct link_hooks *hooks;   /* what the rooms above do for links */
	uint64_t node_id;                 /* of this node */
	uint64_t incarnation;             /* of this process: a random number, new at each start */
	uint64_t lease;                   /* nanoseconds; set even if automatic failover is off */
	struct membership_thread *thread; /* the cluster's thread; NULL in tests that have none */
	struct replicate *replicate;
	struct near *near;           /* NULL: this node keeps no cached copies */
	struct discovery *discovery; /* what clients are told of the nodes */
	struct keeper keeper;        /* its page is NULL where there is none */

	struct node_tls tls; /* how nodes speak to each other */

	/* Both sides of a handshake prove that they know one. Only the cluster's thread reads and replaces them, and the owner of
	 * the process while that does not run. */
	struct secrets *secrets;

	/* Written by the cluster's thread, read by the workers: see server/membership/epochs/publish.c. */
	const struct topology *topology; /* atomic; never NULL */
	struct stale_ownership *stale; /* see cluster/agreement/stale.h; NULL = nothing is stale */
	struct stale_ownership *retired; /* to be freed once no worker reads it; NULL = none */
	struct unchanged unchanged;      /* workers read it while they take TOPOLOGY */

	/* Atomic: the topology that comes next and takes keys from this node (server/membership/epochs/release.h); NULL = none. And whether
	 * others may have them already. */
	const struct topology *next;
	bool given;
	uint32_t release_patience; /* atomic: ms for transactions that have written; 0 = refuse */
	uint64_t
	    transactions_held_until; /* atomic, as monotonic_ms: see membership/epochs/blocker.h */
	uint64_t wide_held_until; /* the same for scripts that may use any key: see txn/drain.c */

	/* Atomic; the cluster's thread sets it before it publishes the topology of that epoch, which this node has made. */
	uint64_t made;

	/* Atomic; the epoch of a topology that this node has made, and takes when others have: the workers send it to them. It is
	 * in HISTORY. 0 = there was none. */
	uint64_t offered;

	/* Atomic; the cluster's thread sets it: this node answers others. See server/membership/repair/settle.h. */
	bool settled;

	/* Atomic; the cluster thread sets it: this node is loading its keys, and is not stopping. */
	bool catching_up;

	/* Atomic; workers set it: peers have been asked to close their links (links_announce_exit). */
	bool closing;

	/* Atomic; workers set it and the cluster thread clears it: see replicate_want_replica. */
	bool replica_wanted;

	/* Atomic; the cluster thread writes them: the ids of the peers that this node reaches through
	 * a third node (server/membership/peers/detour.h), in any order; 0 = none. */
	uint64_t relayed[TOPOLOGY_NODES_MAX];

	/* Atomic; the cluster thread writes them: the id of a member that runs a release before 0.3.0,
	 * and of one whose release is unknown; 0 = none. See server/membership/upgrade/compat.h. */
	uint64_t old_member, unknown_member;
	/* Atomic, as link_now: see server/membership/upgrade/high_databases.h. */
	uint64_t objection_ends, next_objection;
	struct cluster_downgrade downgrade;
	struct sidecar_state sidecars;

	uint32_t unserved_points; /* atomic: see server/membership/status/coverage.h */

	/* Atomic; the cluster's thread sets them where keepers vote: others own the keys of this node until it has all items; and the epoch
	 * of which there are two lists, the voters' and one that this node goes by. */
	bool returning;
	uint64_t disputed;

	/* See server/membership/restart/recovery.h. */
	struct recovery *recovery; /* NULL in tests that attach no cluster */
	uint64_t
	    loaded_version; /* the last version of the loaded memory file; 0 = none was loaded */
	bool withheld;      /* atomic: this node answers for none of its keys */
	bool
	    incomplete; /* atomic: it is withheld because its directory may lack confirmed writes */
	bool
	    lacks_directory; /* atomic: the cause of INCOMPLETE, which lasts until it has keys again */
	bool alone;          /* atomic: it serves without having met all of its peers */

	uint64_t identity; /* atomic: see server/membership/restart/identity.h; 0 = none */

	/* The cluster's thread sets it for one publish_topology: the items are those of this topology,
	 * and the topologies since do not matter. NULL = they are those of TOPOLOGY. */
	const struct topology *resumes_from;

	/* Atomic: the delayed flush in the journal's last note, or 0. The cluster's thread stores it
	 * with release after the note, so the journal position of a reader covers the note. */
	uint64_t noted_flush;

	/* Atomic; workers set them. See server/membership/changes/halt.h. */
	uint64_t halt_until; /* the end of the pause, by answer_clock */
	uint32_t quiet_workers;
	bool halts_together; /* all nodes were quiet when this one was told to stop */

	/* These have locks of their own. */
	struct stop_intent *stop_intent; /* NULL in tests */
	struct advance *advance;         /* the same */
	struct flush_plan flush;
	struct job_board job;
	struct fanout_node fanout;
	struct grant_node grant;
	struct history history; /* of topologies */
};

/* What a node does in a turn with the keys that it owns by its topology. */
enum cluster_standing {
	CLUSTER_ANSWERS, /* it answers for them */
	CLUSTER_WAITS,   /* it has no lease: others may own them, and it is about to hear of that */
	CLUSTER_READS, /* it has none and reaches too few others: it answers reads, which may be old (--minority) */
};

/* How far a worker has paused for `ringctl shutdown`. */
enum cluster_halt {
	HALT_NONE,
	HALT_DRAINS, /* transactions that hold locks are ending */
	HALT_PAUSED, /* it answers for no key */
	HALT_QUIET,  /* and the replicas have all its writes */
};

/* One for each worker: worker->cluster. Only that worker touches it, but for the atomic fields. */
struct cluster_worker {
	struct cluster *cluster;

	/* The cluster as it is in this turn: see server/membership/epochs/publish.c. */
	const struct topology *topology;
	unsigned self;                /* this node's index in TOPOLOGY, or CLUSTER_NOT_LISTED */
	const struct topology *taken; /* atomic: this worker uses no other topology */
	const struct stale_ownership *stale; /* atomic; NULL once all that was stale is removed */

	/* Atomic: changes of the keys that this topology takes from this node wait for it; NULL = none wait. GIVEN: reads as well. */
	const struct topology *next;
	bool given;
	bool refuses_release; /* atomic; BLOCKER then names the transaction */
	char blocker[128];
	bool holds_transactions; /* see txn_drain_own */

	uint64_t offered;     /* the last of CLUSTER->offered that this worker has sent */
	uint32_t compat_told; /* atomic: the same of server->compat */

	enum cluster_halt halt;
	enum cluster_standing standing; /* see server/membership/epochs/standing.c */
	bool
	    votes; /* keepers decide about the list: only the next owner of a key answers reads beside its owner */
	uint64_t lapsed; /* since when this is not CLUSTER_ANSWERS, as link_now */
	bool guarded;    /* it holds its guard: see server/keeper/page.h */

	/* The time of this turn: see link_now. In milliseconds. */
	uint64_t now;     /* 0 = not read in this turn */
	uint64_t clock;   /* what the system's clock said when it was last read */
	uint64_t stalled; /* the sum of what link_now leaves out */
	uint64_t resumed; /* when the last long pause ended, as link_now; 0 = there was none */

	/* Atomic: the cluster's thread sets it every 20 ms, this worker clears it in its next turn. */
	bool tick;

	/* See server/resp/abandoned.h. */
	uint64_t stalled_before; /* STALLED at its last look */
	uint64_t backlog_until;  /* as link_now */
	bool probes_clients;

	/* See server/membership/idle.h. */
	bool idle; /* atomic */
	uint64_t
	    work_frames; /* frames received, without pings, pongs and requests for statistics */
	uint64_t work_seen, worked_at;

	struct link_set *links;
	struct forward_worker *forward;
	struct fanout_worker *fanout;
	struct grant_worker *grant; /* NULL until a holder asks this worker */
	struct txn_worker *txn;
	const void *proved_users; /* on a sidecar: worker.users when it last sent the proofs */
	struct replicate_worker *replicate;
	bool acked; /* replicate sets it when a peer acknowledges writes; forward clears it */
	LIST_HEAD(, waiter) waiters; /* see server/replicate/wait.h */
};

/* Whether this node reaches the peer NODE_ID through a third node. */
static inline bool
cluster_relays_to(const struct cluster *cl, uint64_t node_id)
{
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (load_relaxed(&cl->relayed[i]) == node_id)
			return true;
	return false;
}

/* How many peers it reaches that way. */
static inline unsigned
cluster_relayed_peers(const struct cluster *cl)
{
	unsigned count = 0;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		count += load_relaxed(&cl->relayed[i]) != 0;
	return count;
}

/* Whether this node needs a quorum and reaches none. The others may have a later topology then. */
static inline bool
cluster_lacks_quorum(const struct cluster *cl)
{
	const struct keeper_page *page = cl->keeper.page;

	return page != NULL && load_relaxed(&page->rule) != KEEPER_NONE &&
	    load_relaxed(&page->minority);
}

/* Whether this node owns the keys at POINT of the ring by T. */
static inline bool
cluster_owns(const struct cluster *cl, const struct topology *t, uint32_t point)
{
	uint16_t owner;

	return topology_holders(t, point, &owner, 1) > 0 &&
	    topology_node(t, owner)->id == cl->node_id;
}

/* What the node of CW may answer for the keys at POINT in this turn: see serve_role. */
static inline enum serve_role
cluster_role(const struct cluster_worker *cw, uint32_t point, bool marked)
{
	const struct serve_view view = {.node = cw->cluster->node_id,
	    .topology = cw->topology,
	    .next = cw->next,
	    .given = cw->given,
	    .votes = cw->votes};

	return serve_role(&view, point, marked);
}

/* Whether the node of CW has keys by the topology of this turn. */
static inline bool
cluster_has_keys(const struct cluster_worker *cw)
{
	return cw->self != CLUSTER_NOT_LISTED && topology_node(cw->topology, cw->self)->eligible &&
	    !topology_node(cw->topology, cw->self)->witness;
}

/* The epoch of W's topology; 0 on a standalone server. */
static inline uint64_t
cluster_epoch_of(const struct worker *w)
{
	return w->cluster != NULL ? topology_epoch(w->cluster->topology) : 0;
}

#endif
