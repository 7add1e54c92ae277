/* server/link/read_limit.h: keeps read leases within this node's own lease.
 *
 * The keeper can end the node's lease early, so it must know of every read lease. A worker raises
 * keeper_page.read_until and then reads the node's lease again. The keeper clears the node's lease
 * and then reads read_until. Each has a full fence in between, so one of them sees the other.
 */
#ifndef SERVER_LINK_READ_LIMIT_H
#define SERVER_LINK_READ_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Whether W may give out cached copies in this turn: failover is automatic, the node has its lease,
 * and it is not releasing keys. */
bool read_limit_allows(const struct worker *w);

/* Returns the length of the read lease that W may grant, or 0, and tells the keeper of it. NOW is
 * answer_clock, read after the request arrived. Pass both to read_grant_extend. */
uint64_t read_limit_reserve(const struct worker *w, uint64_t now);

#endif
