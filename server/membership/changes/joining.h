/* server/membership/changes/joining.h: a node that is started with --join learns from the cluster which nodes there are, and has itself added.
 *
 * Before it has threads it takes the list of a node that answers, and adds itself: that is what --peers says otherwise. The others do not
 * know it yet, so it begins as a node that waits to be listed (join.h), and offers them a list that names it, until one does. By that it
 * owns nothing before it has its items.
 *
 * If no node of --join answers, a node that has been a member uses its saved topology (roster.h).
 *
 * With --peers, too, the first list is that: nodes that start together found a cluster, and one that comes later joins it.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_JOINING_H
#define SERVER_MEMBERSHIP_CHANGES_JOINING_H

#include <stdbool.h>

struct cluster;
struct listen;
struct membership_thread;
struct settings;
struct topology;

/* Does what bootstrap_topology does. Unless it can start from its saved topology, it waits
 * until a node answers, for half a minute at most.
 * If none does, errno is ETIMEDOUT; if a stop signal ends the wait, ECANCELED. */
bool joining_topology(
    struct cluster *cl, const struct settings *settings, const struct listen *listen, char *error);

/* Whether this node was started with --join, and is in no list of the cluster yet. */
bool joining_goes_on(const struct membership_thread *t);

/* Offers the list, where this node is not in the present one. Every 20 ms, in the cluster's thread. */
void joining_tick(struct membership_thread *t);

/* Makes *T of the nodes that --join names. */
bool joining_targets(struct topology **t, const struct settings *s, char *error);

#endif
