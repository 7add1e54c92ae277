/* server/replicate/admission.h: whether the replicas of a durable cluster can follow another write.
 *
 * Any eligible replica can be promoted with what it has. So the lag at which a primary stops
 * admitting writes is the most that a failover can undo.
 *
 * The time that writes may wait counts from the first write that has met the fault, so that no
 * client waits for a replica that others have waited for in vain. A new placement restarts it.
 */
#ifndef SERVER_REPLICATE_ADMISSION_H
#define SERVER_REPLICATE_ADMISSION_H

#include <stdbool.h>
#include <stdint.h>

struct replica_session;
struct replicate;
struct replicate_worker;
struct store_key;

/* Whether a write of KEY must not be executed now. If so, sets *WAITED to that time, in
 * milliseconds. W's thread, also for the tick. */
bool admission_is_closed(struct replicate_worker *w, const struct store_key *key, uint64_t *waited);
void admission_tick(struct replicate_worker *w);

/* Whether writes at POINT would wait for a replica that is missing, needs a resync, or lags by more
 * than MILLISECONDS. It starts no timer. W's thread. */
bool admission_is_stuck(const struct replicate_worker *w, uint32_t point, uint64_t milliseconds);

/* Whether the peer of SESSION gets a change of KEY, which is at POINT, only with a copy. */
bool admission_awaits_copy(
    const struct replica_session *session, const struct store_key *key, uint32_t point);

/* Whether a large value explains why the changes before POSITION are not confirmed: one was sent
 * lately, and each replica that lacks them is up, and has not used up its time for that value. */
bool admission_allows_copy(const struct replicate_worker *w, uint64_t position);

/* Returns a replica that has blocked writes for too long since the last call, or 0. Any thread. */
uint64_t admission_take_blocker(struct replicate *r);

#endif
