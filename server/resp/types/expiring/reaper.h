/* server/resp/types/expiring/reaper.h: removes expired fields from their hashes.
 *
 * Only a key's primary does that. The removal is an ordinary write, so replicas, the journal, WATCH
 * and client tracking get it like an HDEL. Once the store has had an expiring hash, each worker has
 * a reaper, and they share the pages that are due. The worker's thread calls all functions.
 */
#ifndef SERVER_RESP_TYPES_EXPIRING_REAPER_H
#define SERVER_RESP_TYPES_EXPIRING_REAPER_H

#include "server/core/worker.h"
#include "server/resp/call.h"

/* Starts the reapers of all workers, unless W has one. */
void reapers_start(struct worker *w);

/* W was woken: starts its reaper if that is needed, or continues its work. */
void reaper_woken(struct worker *w);

void reaper_free(struct worker *w);

/* Reaps the keys of CALL, a write that is about to be executed by a worker with a reaper. So the
 * write finds no hash whose fields have all expired, and its events follow theirs. */
void reaper_precede(const struct resp_call *call);

#endif
