/* server/membership/repair/unfit.h: has the voters drain a node that blocks writes.
 *
 * Durable writes wait for every eligible holder, also if it is up. So a node reports itself while its
 * disk does not work or it cannot store a write, and a primary reports a replica that stays behind.
 * The node fails back like any other, once its disk works and it has caught up. With a Redis
 * profile, a lack of room counts without --durable too. For the cluster's thread.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_UNFIT_H
#define SERVER_MEMBERSHIP_REPAIR_UNFIT_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;

/* Times are those of monotonic_ms. */
struct unfit {
	uint64_t looked, logged;
	uint64_t bad_since; /* the journal has admitted no writes since; 0 = it does */
	uint64_t bad_until; /* this node asks for no keys before */
};

void unfit_tick(struct membership_thread *t);
bool unfit_refuses_keys(const struct membership_thread *t);

#endif
