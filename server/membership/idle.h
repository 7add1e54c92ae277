/* server/membership/idle.h: lets the idle workers of a large cluster sleep longer.
 *
 * Every worker has a link to every peer, so ticks and pings grow with nodes times workers. A worker
 * is idle if it has seen no request, no new topology and no frame except pings and statistics for
 * a second. In a large cluster, an idle worker gets every fourth tick and pings less often
 * (link/links.c). Its first tick after any work ends that state. Requests pay nothing for this,
 * and the keeper detects failed nodes as fast as in a small cluster.
 */
#ifndef SERVER_MEMBERSHIP_IDLE_H
#define SERVER_MEMBERSHIP_IDLE_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Decides whether W is idle. W calls it at each tick. */
void idle_update(struct worker *w);

/* Whether W needs the tick with this NUMBER. The cluster's thread calls it. */
bool idle_needs_tick(const struct worker *w, uint64_t number);

#endif
