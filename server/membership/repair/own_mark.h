/* server/membership/repair/own_mark.h: remembers across a restart that a node has drained itself.
 *
 * Without voters, a node that catches up has the same mark in the topology as one that an operator
 * has drained (settle.h). If the node restarts, only its peers can tell the difference. So the node
 * reports that the mark is its own, and the peers remind its next process.
 *
 * If the votes end, as when a node restarts with --failover=off, no voter would undo a failover. So each
 * node that still waits for its keys inherits its mark from the voters, and gets a reminder too.
 *
 * Both messages are TOPOLOGY frames with a flag and without a body. The id is the epoch for which
 * the message holds. In doubt, a mark is an operator's.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_OWN_MARK_H
#define SERVER_MEMBERSHIP_REPAIR_OWN_MARK_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct frame;
struct link;
struct map_set;
struct membership_thread;
struct worker;

/* Zeroed at first. */
struct own_marks {
	bool is_own;        /* atomic: if this node has a mark, it will remove the mark */
	uint64_t reported;  /* atomic: the epoch of this node's latest report */
	uint64_t reminded;  /* atomic: the epoch of the latest reminder; 0 = none */
	uint64_t inherited; /* atomic: the epoch whose reminders are yet to be sent; 0 = none */
	struct own_mark {
		uint64_t node_id, epoch;
	} peers[TOPOLOGY_NODES_MAX]; /* the latest reports, guarded by the thread's lock */
};

/* For workers, which call own_mark_report at each tick and for each topology.
 * own_mark_on_frame returns whether FRAME was one of the two messages. */
void own_mark_link_up(struct link *l);
void own_mark_report(struct worker *w);
bool own_mark_on_frame(struct link *l, const struct frame *frame);

/* TOP is about to be published. The voters have left its nodes WAITING without their keys. */
void own_mark_inherit(
    struct membership_thread *t, const struct topology *top, const struct map_set *waiting);

/* Whether an earlier process of this node has set the present mark. Uses up the reminder. */
bool own_mark_take_reminder(struct membership_thread *t);

#endif
