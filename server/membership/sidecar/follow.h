/* server/membership/sidecar/follow.h: how a sidecar finds the cluster and follows its topology.
 *
 * Each node reports its epoch to the sidecar's worker 0, which fetches any later topology. If no node
 * with quorum has the sidecar's topology, the cluster thread *searches*: it asks the nodes of --join and
 * of the last topology, and adopts the answer even if its epoch is lower.
 */
#ifndef SERVER_MEMBERSHIP_SIDECAR_FOLLOW_H
#define SERVER_MEMBERSHIP_SIDECAR_FOLLOW_H

#include "server/core/health.h"
#include "server/link/link.h"

struct membership_thread;
struct settings;

/* So many nodes are asked at a time. */
#define FOLLOW_SEARCHES 4u

struct follow_search {
	int fd;        /* of consult_as_sidecar; -1 = none */
	uint64_t next; /* when the next node is asked, as monotonic_ms */
	char name[64]; /* of the node, for the log */
};

struct follow {
	struct topology *seeds; /* the nodes of --join; NULL unless this is a sidecar */
	struct follow_search searches[FOLLOW_SEARCHES];
	unsigned asked[2];  /* nodes so far: of SEEDS, and of the topology */
	uint64_t agreed_at; /* when a node last had this topology, as monotonic_ms; 0 = never */
	uint32_t refusals;  /* a bit for each enum refusal since then */
	uint32_t faults;    /* a bit for each enum consult_fault that was logged */
	struct health_report rejection, loss;
};

/* ---------------------------------------------------------------- follow.c: the cluster thread */

/* Gives CL an id, and the nodes of --join in place of a topology. Main thread. */
bool follow_begin(struct cluster *cl, const struct settings *s, char *error);

/* False if memory is out. follow_fini is harmless without follow_init. */
bool follow_init(struct membership_thread *t);
void follow_fini(struct follow *f);

/* Every 20 ms. */
void follow_tick(struct membership_thread *t);

/* A node has sent TOP, which this function frees or keeps. */
void follow_offer(struct membership_thread *t, struct topology *top);

/* ---------------------------------------------------------------- uplinks.c: the workers */

/* Takes the SIDECAR frames of nodes. */
link_handler uplinks_on_frame;

/* L has lost its connection. */
void uplinks_down(struct link *l);

/* Every 20 ms. */
void uplinks_tick(struct worker *w);

#endif
