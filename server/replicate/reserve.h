/* server/replicate/reserve.h: whether the holders of a key have memory for more data.
 *
 * Each node reports its full pools (slab/write_reserve.h) in its ACKs, so that no transaction begins
 * that a replica could not finish. A record carries the access to the reserve that its write had.
 *
 * In a durable cluster that covers single commands too. A replica that refuses an edit needs a whole
 * copy of the structure, and has no memory for that either. Not even a pop could be confirmed then.
 * So a durable node counts as full a little below its limit.
 *
 * If replies do not wait for the replicas, no client learns of a refusal, and a failover can undo the
 * write at any later time. So a replica that has refused a write also has no room in that write's
 * pool, until it has copied what it lacks.
 *
 * Only W's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_RESERVE_H
#define SERVER_REPLICATE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "slab/write_reserve.h"

struct replica_session;
struct replicate;
struct replicate_worker;
struct store_key;

/* What a node reports. */
struct room_report {
	enum pool_room room;
	uint64_t pools; /* a pool_set.h of those that are not free */
};

/* SESSION, an outgoing one, has taken its peer's report. */
void reserve_note_report(const struct replica_session *session);

/* Every 20 ms. */
void reserve_tick(struct replicate_worker *w);

struct room_report reserve_report(struct replicate *r);

/* The access for a whole copy of KEY, as in a resync. A copy stands for writes that were admitted, and
 * the peer may have needed its reserve for them even if this node has not. The stripe may be locked. */
enum reserve_access reserve_for_copy(
    const struct replica_session *session, const struct store_key *key);

/* See room_for_key in server/command/room.h. */
enum pool_room reserve_room(struct replicate_worker *w, const struct store_key *key, bool anywhere);

#endif
