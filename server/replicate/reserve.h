/* server/replicate/reserve.h: whether the holders of a key have memory for more data.
 *
 * A primary has room below its memory limit, and a replica below its ceiling (slab/headroom/memory_ceiling.h).
 * Each node reports its full pools (slab/headroom/write_reserve.h) in its ACKs, so that no write begins that a
 * replica could not finish. A record carries the access to the reserve that its write had.
 *
 * A replica that misses an edit needs a whole copy of the structure, beside its old value. So a node
 * is cramped, and full in either role, once its largest item would not fit below the ceiling a second
 * time. A durable node also keeps a margin there for the writes that are on their way.
 *
 * Only W's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_RESERVE_H
#define SERVER_REPLICATE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "slab/headroom/write_reserve.h"

struct replica_session;
struct replicate;
struct replicate_worker;
struct store_key;

/* What a node reports. */
struct room_report {
	enum pool_room room;
	uint64_t pools;    /* a pool_set.h of those that are not free */
	bool takes_copies; /* it lacks room only as a primary */
};

/* SESSION, an outgoing one, has taken its peer's report. */
void reserve_note_report(const struct replica_session *session);

/* Every 20 ms. */
void reserve_tick(struct replicate_worker *w);

/* Whether an allocation could succeed here although a holder has no room. Each write that adds data
 * must then ask reserve_room. */
bool reserve_is_scarce(const struct replicate_worker *w);

/* Whether this node is cramped by one large key, and not by the sum of its items. */
bool reserve_has_full_key(const struct replicate_worker *w);

struct room_report reserve_report(struct replicate *r);

/* The access for a whole copy of KEY, as in a resync. A copy stands for writes that were admitted, and
 * the peer may have needed its reserve for them even if this node has not. The stripe may be locked. */
enum reserve_access reserve_for_copy(
    const struct replica_session *session, const struct store_key *key);

/* See room_for_key in server/command/room.h. */
enum pool_room reserve_room(struct replicate_worker *w, const struct store_key *key, bool anywhere);

#endif
