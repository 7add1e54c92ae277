/* server/membership/upgrade/compat.h: keeps nodes of release 0.2.0 and the data that they cannot hold apart.
 *
 * While a member runs that release, or nobody knows what it runs, commands that need this release
 * are refused (server/core/compat.h). Otherwise the first such write raises the node's state to
 * MARKED (cluster/compat_state.h). A marked node refuses old nodes in the handshake and closes its
 * links to them. It sends its state ahead of its data on every link, and saves it with its items.
 *
 * No vote is needed, because each node protects its own data. An old node that slips in at a peer
 * which has not heard of the mark yet cannot resync with the marked node, so it gets no keys.
 *
 * The data of release 0.4.0 is refused while a member is known to be older. The first such write also
 * needs a link to every member, and then sets COMPAT_ALL_0_4, so that later ones do not.
 *
 * server->compat is the state, and COMPAT_HOLDS while this node may have such data.
 */
#ifndef SERVER_MEMBERSHIP_UPGRADE_COMPAT_H
#define SERVER_MEMBERSHIP_UPGRADE_COMPAT_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"
#include "server/link/link.h"

struct map_set;
struct membership_thread;

struct compat {
	/* The ids of the members whose last process was of this release, by the last map. */
	uint64_t vouched[TOPOLOGY_NODES_MAX];
	unsigned vouched_count;
	uint32_t logged; /* the last state that the log has shown */
};

/* Any thread: returns this node's state; raises it to STATE, which is valid, if that is higher. */
uint32_t compat_state(const struct cluster *cl);
void compat_raise(struct cluster *cl, uint32_t state);

/* Clears COMPAT_HOLDS, unless server->compat has changed since it was WORD. */
void compat_let_go(struct cluster *cl, uint32_t word);

/* Before the workers start: the loaded items were saved with WORD, or 0 if nobody knows. Unless
 * IS_EXACT, the items may be newer than WORD, and are searched. */
void compat_load(struct cluster *cl, uint32_t word, bool is_exact);

/* Sets COMPAT_HIGH_DATABASES if such keys have reached the store without it, as after a crash. */
void compat_cover_store(struct cluster *cl);

/* Workers: whether the members accept the frame VERSION of RELEASE. With NEEDS_ALL, one that was never
 * reached counts as older. WHY is as for compat_permits. */
bool compat_members_have(
    struct worker *w, uint32_t version, const char *release, bool needs_all, char *why);

/* Workers: the hook behind compat_permits. */
bool compat_ask(struct worker *w, bool writes, char *why);
bool compat_ask_0_4(struct worker *w, bool writes, char *why);

/* Workers: sends a changed state to all peers, at the end of a turn; sends it on a new link. */
void compat_tell(struct worker *w);
void compat_link_up(struct link *l);

link_handler compat_on_frame;

/* Cluster thread: the voters have decided TOP, and its NODES last ran this release. */
void compat_on_map(
    struct membership_thread *t, const struct topology *top, const struct map_set *nodes);

/* Cluster thread: finds the member that blocks new commands. Call it after each handshake. */
void compat_review(struct membership_thread *t);

/* Cluster thread, every 20 ms. */
void compat_tick(struct membership_thread *t);

#endif
