/* server/membership/restart/recovery.h: decides whether this node's items are still valid after it, or the
 * majority of the cluster, has restarted.
 *
 * Items from a memory file (-e) are void as replicas until a resync has replaced them
 * (cluster/agreement/source.h). As a primary the node may keep them only if nobody else has served their
 * ranges since it stopped. Until that is known it answers for no key and takes part in no resync:
 *
 *	PENDING --the voters' map still names the process that saved the file--> RESUMES
 *	   |                                                                        |
 *	   |  without voters: the peers' answers tell            it gets its keys back
 *	   v                                                                        v
 *	 DONE, with its items or after discarding them <----------------------------'
 *
 * A log (--data-dir) takes the same way, and logged.h adds the checks that only a log needs.
 * recovery_durable.c has the rules of a durable cluster.
 *
 * A running node discards its items if it lost its lease and the cluster then bootstraps again: the
 * majority may have failed it over and forgotten that.
 *
 * A store may also have seen versions of a later epoch than any node knows. Writes would sort below
 * them, so the node holds writes and raises the epoch first.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_RECOVERY_H
#define SERVER_MEMBERSHIP_RESTART_RECOVERY_H

#include <stdbool.h>

#include "base/slice.h"

struct cluster;
struct hello;
struct keeper_message;
struct membership_thread;
struct topology;

/* ---------------------------------------------------------------- the owner of the process */

/* Reads what the store has loaded, before replication starts. It may replace cl->topology by the
 * saved one. False if memory is out. recovery_begin follows when replication has started. */
bool recovery_load(struct cluster *cl);
bool recovery_begin(struct cluster *cl);

/* Prepares the store for store_save, after the workers have stopped. Returns the cluster's section
 * of the file, valid until recovery_free. With --data-dir it writes the journal's last note instead. */
struct slice recovery_save(struct cluster *cl);

void recovery_free(struct cluster *cl);

/* ---------------------------------------------------------------- the cluster's thread */

/* Every 20 ms. */
void recovery_tick(struct membership_thread *t);

/* Whether the present topology, and what this node has to copy under it, would survive a power cut. */
bool recovery_has_synced_topology(const struct cluster *cl);

/* The keeper's message M tells the node to follow TOP, which is published next if it is newer. */
void recovery_on_follow(
    struct membership_thread *t, const struct keeper_message *m, const struct topology *top);

/* That topology is published. */
void recovery_on_published(struct cluster *cl);

/* A peer connects that knows only the first topology. It takes this node for a primary, even if the
 * majority has failed this node over. So a node without a lease stops answering reads under
 * --minority=readonly, before the link is used: the peer's clients may be on the majority's side. */
void recovery_on_new_peer(struct membership_thread *t);

/* A peer was rejected for a different topology of the same epoch. A majority that has lost its state
 * counts the epochs again, and can reach the epoch of a member that was partitioned. The two would
 * reject each other for ever, so the majority takes one more epoch. */
void recovery_on_tie(struct membership_thread *t, const struct hello *theirs);

/* Discards the items of a node without a lease if the majority now runs without its voters. Call it
 * before a topology is published. */
void recovery_check_voters(struct cluster *cl);

/* Discards the items of a cluster of one if TOP shows that they are from before it grew (lone.h).
 * Call it before TOP is published. */
void recovery_check_growth(struct membership_thread *t, const struct topology *top);

/* Whether it is still unknown if the loaded items are valid. */
bool recovery_is_pending(const struct cluster *cl);

/* Whether the node has keys by its topology, and its directory may lack confirmed writes. It must
 * neither serve them nor ask for them. Only with --durable. */
bool recovery_is_held(const struct cluster *cl);

/* Whether the loaded items make this node the source of its ranges: it has nothing to fetch. */
bool recovery_is_source(const struct cluster *cl);

/* Whether the node has loaded a log, and waits for the positions of its peers. */
bool recovery_awaits_logs(const struct cluster *cl);

/* The node has the items of its keys. Returns whether they are safe enough to ask for the keys. */
bool recovery_may_ask_for_keys(struct cluster *cl);

/* During the start: the topology that has the addresses to listen at and to announce. */
const struct topology *recovery_configured(const struct cluster *cl);

/* For a cluster of one node that changes its mode. False until its former peers, if there are any,
 * have had time to connect. From then on the node counts as complete, unless lone.h objects. */
bool recovery_begin_lone(struct cluster *cl);

#endif
