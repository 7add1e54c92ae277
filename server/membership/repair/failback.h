/* server/membership/repair/failback.h: --failback-delay.
 *
 * A client that has lost a node tries it less and less often: Lettuce doubles its pause up to 30 s.
 * If the node takes its keys back during such a pause, their commands time out. So a node that has
 * returned and resynced may wait before it asks the voters for its keys. It serves clients meanwhile,
 * and is ready.
 *
 * Only the peers know how long it was away, and whether they can do without it
 * (cluster/health/failback_need.h). So worker 0 polls their statistics until the failback, which also
 * works with older releases. The voters know nothing of the delay, and an operator's failback does
 * not ask this node.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_FAILBACK_H
#define SERVER_MEMBERSHIP_REPAIR_FAILBACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cluster;
struct link;
struct membership_thread;
struct stats_sink;
struct worker;

/* Before the workers start, and after they have ended. False if memory is out. */
bool failback_init(struct membership_thread *t);
void failback_fini(struct membership_thread *t);

/* Whether this node may ask for its keys. IS_READY: it has lost them, and nothing else keeps it from
 * asking. The cluster thread calls this at each tick while there may be voters. */
bool failback_is_due(struct membership_thread *t, bool is_ready);

/* A write on this node lacks a replica. For the cluster thread. */
void failback_note_wanted_replica(struct membership_thread *t);

/* The rest of the delay, rounded up; 0 unless the failback waits for nothing else. Any thread. */
uint64_t failback_wait_seconds(const struct cluster *cl);

/* Reports that time, unless it is 0. */
void failback_tell(const struct cluster *cl, struct stats_sink *sink);

void failback_worker_tick(struct worker *w);
void failback_worker_fini(struct worker *w);

/* Appends lines to the statistics for the other end of L, if that node has no keys. Returns their
 * length, which is 0 if they do not fit. */
size_t failback_write_advice(struct link *l, char *text, size_t size);

#endif
