/* server/membership/epochs/standing.h: whether a worker may answer for the keys of its node, as the keeper says (server/keeper/page.h).
 *
 *	ANSWERS --the lease is over--> WAITS --most voters are not heard--> READS
 *	   ^                             |                                   |
 *	   '------a lease is there-------+-----------------------------------'
 *
 * A worker takes another standing when a turn begins. The end of a lease within a turn is noticed by worker_may_send
 * (server/core/worker.h), which drops the answers.
 */
#ifndef SERVER_MEMBERSHIP_EPOCHS_STANDING_H
#define SERVER_MEMBERSHIP_EPOCHS_STANDING_H

struct worker;

/* Looks at the lease of W: when its turn begins after one that has found no lease, with each tick, and when W has taken another
 * topology. */
void standing_look(struct worker *w);

#endif
