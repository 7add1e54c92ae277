/* server/membership/peers/notice.h: when the log tells that a node is lost and back.
 *
 * Each loss that the log tells is followed by a line when the node is back. It tells a few losses at once and then one every
 * two minutes: a node that comes and goes every second does not fill it. A node that stays away is always told in the end.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_NOTICE_H
#define SERVER_MEMBERSHIP_PEERS_NOTICE_H

#include <stdbool.h>
#include <stdint.h>

/* Of one node. Zeros are a node that is there. Times are monotonic_ms. */
struct notice {
	bool lost, told; /* told: the log has told of this loss */
	uint64_t lost_at;
	uint64_t rested_at; /* from when on it tells a few losses at once again */
};

/* The node is lost, or still is. */
void notice_lost(struct notice *n, uint64_t now);

/* Whether the log is to tell of the loss now; it is taken to do so. */
bool notice_is_due(struct notice *n, uint64_t now);

/* The log has told of the loss for a reason of its own. */
void notice_told(struct notice *n);

/* The node is there. Returns whether the log is to tell that; *AWAY gets the milliseconds for which it was lost. */
bool notice_back(struct notice *n, uint64_t now, uint64_t *away);

#endif
