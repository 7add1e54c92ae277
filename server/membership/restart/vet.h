/* server/membership/restart/vet.h: refuses a start or a join that would break the promise of --durable,
 * or that disagrees with the cluster on the ring. A cluster that was sharded while it ran wins over
 * --placement=single, and a durable node's saved placement wins over either option.
 *
 * The checks run before the keeper starts and the journal is loaded, so a refusal changes no file,
 * and no peer learns a vote or a flush from the wrong directory.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_VET_H
#define SERVER_MEMBERSHIP_RESTART_VET_H

#include <stdbool.h>

struct cluster;
struct journal;
struct membership_thread;
struct settings;
struct topology;

/* Compares the first topology of CL with the settings and the files. JOURNAL is open, or NULL. False
 * with the reason and the remedy in ERROR. Sets cl->identity. For the main thread. */
bool vet_start(struct cluster *cl, const struct settings *s, struct journal *journal, char *error);

/* False with the reason and the remedy in ERROR if S has --durable, and the nodes of T cannot vote. */
bool vet_can_vote(const struct settings *s, const struct topology *t, char *error);

/* Whether a node must start with the topology SAVED in its journal, whatever --peers says. COMPLETE
 * is the result of logged_was_complete. */
bool vet_is_binding(const struct settings *s, const struct topology *saved, bool complete);

/* Whether files with the topology SAVED suit a node that starts with the topology GIVEN. Either may
 * be from before a switch (topology_is_switch). */
bool vet_ring_fits(
    const struct settings *s, const struct topology *saved, const struct topology *given);

/* Whether this node may adopt TOP. If not, the server begins to exit: a node without files learns
 * only from its peers that it lacks --durable, or has another placement or ring. For the
 * cluster thread. */
bool vet_topology(struct membership_thread *t, const struct topology *top);

/* The same for THEIRS, a result of consult. Peers with another ring in the same epoch refuse this
 * node's links, so it would serve their keys without ever learning their topology. */
bool vet_ring(struct membership_thread *t, const struct topology *theirs);

/* Logs ERROR, begins that exit, and returns false. */
bool vet_refuse(struct membership_thread *t, const char *error);

/* Whether one of these has refused. Any thread. */
bool vet_has_refused(const struct cluster *cl);

#endif
