/* server/replicate/edits/turn.h: a worker's work for the edit logs at the end of its turn. */
#ifndef SERVER_REPLICATE_EDITS_TURN_H
#define SERVER_REPLICATE_EDITS_TURN_H

#include <stdbool.h>

struct replicate_worker;

/* Sends W's log, and sets W->edits_rest. Returns whether it has also found out how far the peers have
 * W's own changes, which it always does if the turn VISITS the sessions anyway. */
bool edits_turn_end(struct replicate_worker *w, bool visits);

#endif
