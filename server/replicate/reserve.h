/* server/replicate/reserve.h: keeps memory free for replicated writes in a durable cluster.
 *
 * A replica that refuses an edit needs a whole copy of the structure, and has no memory for that either.
 * Not even a pop could be confirmed then. So a node is *full* a little below its limit, and says so in
 * its ACKs. A primary refuses commands that add data while it or an eligible replica of the key is full.
 *
 * If replies do not wait for the replicas, no client learns of a refusal, and a failover can undo the
 * write at any later time. So a replica that has refused a write also counts as full for that write's
 * pool, until it has copied what it lacks.
 *
 * Only W's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_RESERVE_H
#define SERVER_REPLICATE_RESERVE_H

#include <stdbool.h>

struct replicate_worker;
struct store_key;

/* Every 20 ms. */
void reserve_tick(struct replicate_worker *w);

/* Whether a write to KEY, which ADDS data or not, must be refused. In a group (group.h) that holds
 * for all writes or none. */
bool reserve_refuses(struct replicate_worker *w, const struct store_key *key, bool adds);

#endif
