/* server/membership/impl.h: what the files of the cluster's thread share. That thread calls all of it, but for what
 * thread.h offers to others.
 *
 *	a worker's link is down -> requests.c -> dial.c: look up, connect -+-> session.c: shake hands -> admit.c -> worker
 *	another node connects   -> accept.c -------------------------------+
 */
#ifndef SERVER_MEMBERSHIP_IMPL_H
#define SERVER_MEMBERSHIP_IMPL_H

#include <event2/event.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/assert.h"
#include "base/lock.h"
#include "base/slice.h"
#include "cluster/handshake.h"
#include "server/core/clock.h"
#include "server/link/cluster.h"
#include "server/link/port.h"
#include "server/membership/changes/join.h"
#include "server/membership/changes/leave.h"
#include "server/membership/changes/promotion.h"
#include "server/membership/changes/zone.h"
#include "server/membership/epochs/blocker.h"
#include "server/membership/epochs/supervise.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/peers/addresses.h"
#include "server/membership/peers/detour.h"
#include "server/membership/peers/keeper_certs.h"
#include "server/membership/peers/known.h"
#include "server/membership/peers/locator.h"
#include "server/membership/peers/secret.h"
#include "server/membership/peers/session.h"
#include "server/membership/peers/tunnel.h"
#include "server/membership/repair/learner.h"
#include "server/membership/repair/own_mark.h"
#include "server/membership/repair/replace.h"
#include "server/membership/repair/room.h"
#include "server/membership/repair/settle.h"
#include "server/membership/repair/unfit.h"
#include "server/membership/restart/identity.h"
#include "server/membership/restart/loaders.h"
#include "server/membership/sidecar/follow.h"
#include "server/membership/status/diagnosis.h"
#include "server/membership/status/events.h"
#include "server/membership/thread.h"
#include "server/membership/upgrade/compat.h"

struct resolve;

/* In place of a worker's number: the dial makes probes (detour.h), not links. */
#define DIAL_PROBE UINT32_MAX

/* Keeps a worker connected to a node: from the first time that the worker asks until the node leaves the topology. It
 * waits for TIMER, or for LOOKUP, or for SESSION, or, while the worker has the link, for nothing. */
struct dial {
	struct membership_thread *thread;
	uint32_t worker; /* its number */
	uint64_t node_id;
	struct event *timer;
	uint32_t backoff;  /* milliseconds to the next try, about */
	uint32_t tries;    /* so far: each takes the next of the node's addresses */
	unsigned secret;   /* which of cluster->secrets the next try proves */
	bool clear;        /* the next try is in clear text, since one over TLS has failed */
	bool alternative;  /* the next try is at the address in --peers: see addresses.h */
	uint32_t links;    /* that the worker had had when it last asked */
	uint64_t up_since; /* when the worker last got a link, as monotonic_ms; 0 = never */
	struct resolved_address reached; /* where the node last was; no length = nowhere yet */
	struct resolve *lookup;          /* of the node's host name, or NULL */
	struct session *session;         /* connecting or shaking hands, or NULL */
	uint64_t via;    /* the node that relays this try, or the last link; 0 = none (detour.h) */
	bool tunnelling; /* SESSION is with VIA, and asks for the tunnel */
	bool up;         /* the last try succeeded, and nobody has asked for another link since */
	uint64_t failed; /* when a direct try last failed, as monotonic_ms; 0 = not since UP */

	/* Hints (locator.h). */
	struct resolved_address hint; /* this try or the next goes there; no length = by the name */
	struct resolved_address named; /* where the last try by the name went */
	unsigned shortcuts; /* tries that hints have restarted since one by the name has ended */

	TAILQ_ENTRY(dial) entry;
};

/* The id of the node that D's session talks to. */
static inline uint64_t
dial_peer(const struct dial *d)
{
	return d->tunnelling ? d->via : d->node_id;
}

struct membership_thread {
	/* Constant while the thread runs. */
	struct cluster *cluster;
	pthread_t thread;
	bool started; /* for the owner of the process only */
	struct event_base *base;
	struct event *wake, *tick;
	struct port port;                   /* the peer port */
	struct event *accept[PORT_SOCKETS]; /* of each of its sockets */

	/* Only the thread itself touches these. */
	TAILQ_HEAD(, dial) dials;
	unsigned lookups; /* dials that look up a name */
	TAILQ_HEAD(, session) accepted;
	unsigned accepted_count;
	uint32_t next_worker; /* which gets the next operator */
	bool accept_paused;   /* until the next tick: no descriptors or memory were left */
	uint64_t ticks;
	struct known known;
	struct own_identity identity;
	struct compat compat;
	struct addresses addresses;
	struct locator locator;
	struct diagnosis diagnosis;
	struct strict *strict;     /* constant; NULL without strict readiness */
	struct failback *failback; /* constant */
	struct events events;
	struct follow follow;
	struct join join;
	struct settle settle;
	struct own_marks own_marks;
	struct promotion promotion;
	struct learner learner;
	struct leave leave;
	struct unfit unfit;
	struct loaders loaders;
	struct replace replace;
	struct room room;
	struct blocker blocker;
	struct detours detours;
	struct tunnels tunnels;
	struct votes votes;
	struct keeper_certs keeper_certs;
	struct supervision supervision;
	struct zone_request zone;
	struct secret_watch secret_watch;
	uint64_t coverage_due;           /* as monotonic_ms */
	uint32_t underreplicated_points; /* atomic: see coverage.h */
	struct topology *postponed;      /* see thread_take_offer; NULL = none */
	uint64_t postponed_at;           /* as monotonic_ms */
	unsigned waited; /* milliseconds for which the start has waited for others */
	/* Since its last complete walk over the store, this node has neither given up nor dropped a
	 * range. So it has no old items in the ranges that it has gained. */
	bool has_kept_all;

	/* Any thread touches these. */
	bool stopping;    /* atomic */
	int wake_fd;      /* an eventfd: there are requests, or the thread is to stop */
	int met_fd;       /* an eventfd: readable once this node has met all others */
	struct lock lock; /* guards the requests, and own_marks.peers */
	STAILQ_HEAD(, request) requests;

	/* Atomic: the epoch of CLUSTER->topology, for the main thread. That thread must not read the
	 * topology, which may be freed as soon as the workers have adopted the next one. */
	uint64_t epoch;
};

static inline bool
thread_is_sidecar(const struct membership_thread *t)
{
	return t->follow.seeds != NULL;
}

static inline bool
cluster_is_large(const struct membership_thread *t)
{
	return topology_count(t->cluster->topology) > TOPOLOGY_NODES_SMALL;
}

/* ---------------------------------------------------------------- thread.c */

/* Makes met_fd readable where this node has met all others of its topology. */
void thread_note_met(struct membership_thread *t);

/* Whether every other node that has keys is up. */
bool thread_reaches_primaries(const struct membership_thread *t);

/* The node FROM, or an operator, who is 0, offers a topology, as topology_encode wrote it: publishes it if it is newer. That
 * waits for a moment where this node has missed some before it, which another node may send, or gets keys that others have
 * still to release. */
void thread_take_offer(struct membership_thread *t, uint64_t from, struct slice bytes);

/* Begins the next epoch with the same list when three quarters of the versions of the present one are given. */
void thread_renew_epoch(struct membership_thread *t);

/* Publishes TOP, which is the function's from then on, if it is newer. The second is for one that this node has made: it tells
 * all others, who may have made another one of that epoch. Where they have to release keys first, it is published later. */
void thread_publish(struct membership_thread *t, struct topology *top);
void thread_publish_own(struct membership_thread *t, struct topology *top);

/* Whether EPOCH follows topologies that this node has missed and not learned. */
bool thread_lacks_topologies(const struct membership_thread *t, uint64_t epoch);

/* ---------------------------------------------------------------- requests.c */

void requests_init(struct membership_thread *t);
void requests_fini(struct membership_thread *t);

/* The event of wake_fd: does what other threads have asked for. */
void requests_on_wake(evutil_socket_t fd, short what, void *thread);

/* ---------------------------------------------------------------- dial.c */

/* WORKER has lost its link to the node, or has had none yet: connects, at once or after a pause that grows with each
 * failure. Does nothing where that is under way. WORKER has had LINKS connections to the node so far. */
void dial_request(struct membership_thread *t, uint32_t worker, uint64_t node_id, uint32_t links);

/* There is reason to believe that the node can be reached again: ends the pauses before the next tries, and tries to
 * connect that have had no answer, whose first packet may be lost. */
void dial_node_at_once(struct membership_thread *t, uint64_t node_id);

/* There may be a new hint for the node (locator.h): tries that have no connection yet go there. */
void dial_follow_hint(struct membership_thread *t, uint64_t node_id);

/* The topology has changed, so nodes may have moved: begins all tries that are under way anew. */
void dial_all_at_once(struct membership_thread *t);

/* Whether D's worker or keeper has no connection, and D is making one. */
bool dial_is_trying(const struct dial *d);

/* Whether a worker has yet to connect to a peer that is up. */
bool dial_lacks_link(const struct membership_thread *t);

/* Tries one handshake with the node, through VIA unless that is 0, and calls detour_probed. Does
 * nothing while an earlier probe of the node is under way. */
void dial_probe(struct membership_thread *t, uint64_t node_id, uint64_t via);

/* At each tick: tells replication of the nodes that accept connections and do not answer. */
void dial_report_hung(struct membership_thread *t);

/* Whether a direct dial of the node has failed or gone unanswered after SINCE (monotonic_ms). */
bool dial_is_stuck(const struct membership_thread *t, uint64_t node_id, uint64_t since);

/* The result of detour_via has changed: restarts the tries that are under way, and replaces the
 * keeper's relayed link. */
void dial_reroute(struct membership_thread *t, uint64_t node_id);

/* Returns the address at which all dials reach the node directly; NULL if they do not. */
const struct resolved_address *dial_address(const struct membership_thread *t, uint64_t node_id);

/* Begins to connect to a peer port. Returns the socket, or -1. */
int dial_connect(const struct membership_thread *t, const struct resolved_address *to);

/* The session S of a dial has ended. Frees S. */
void dial_session_ended(struct session *s, enum session_end end);

/* Ends and frees all dials. */
void dial_fini(struct membership_thread *t);

/* ---------------------------------------------------------------- accept.c */

/* The event of a socket of the peer port: takes one connection and begins to shake hands. */
void accept_on_connection(evutil_socket_t listener, short what, void *thread);

/* Makes the events of the peer port's sockets. False where memory is out. */
bool accept_init(struct membership_thread *t);

/* Goes on accepting after a pause. */
void accept_resume(struct membership_thread *t);

/* An accepted session has ended. Frees S. */
void accept_session_ended(struct session *s, enum session_end end);

/* Ends and frees all accepted sessions, and closes the peer port. */
void accept_fini(struct membership_thread *t);

/* ---------------------------------------------------------------- admit.c */

/* What this node says of itself in a handshake. */
struct hello admit_hello(const struct cluster *cl);

/* Sets the options of FD, a connection to another node. */
void admit_socket(const struct membership_thread *t, int fd);

/* Both sides of S have proved that they know the secret, and agree. Learns what the other node knows, and hands the
 * socket to a worker. False where it cannot take the socket: the caller closes it. */
bool admit(struct membership_thread *t, struct session *s);

#endif
