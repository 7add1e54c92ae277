/* server/replicate/level.h: records in the journal which replicas may refill the pools with
 * journal=no after a restart.
 *
 * The journal lacks the deletes of such a pool, so only a *level* replica may refill it: one that has
 * resynced and has acknowledged every write. Each note of the journal says which peers are level.
 * If a peer then falls behind, a worker logs a version above the note's, as promptly as the write
 * itself would be logged. So a load trusts a note's claims only if the log has no later version.
 */
#ifndef SERVER_REPLICATE_LEVEL_H
#define SERVER_REPLICATE_LEVEL_H

#include <stdbool.h>

struct journal;
struct replicate;
struct replicate_peer;
struct replicate_worker;

/* For a worker whose node has the journal J: after replicate_turn_end, and after its last turn. */
void level_turn_end(struct replicate_worker *w, struct journal *j);
void level_stop(struct replicate_worker *w);

/* Whether a note may say that PEER is level. The caller has already read the note's version. */
bool level_claim(struct replicate *r, const struct replicate_peer *peer);

#endif
