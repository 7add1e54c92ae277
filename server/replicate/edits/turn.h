/* server/replicate/edits/turn.h: a worker's work for the edit logs at the end of its turn. */
#ifndef SERVER_REPLICATE_EDITS_TURN_H
#define SERVER_REPLICATE_EDITS_TURN_H

#include <stdint.h>

struct replicate_worker;

/* Sends W's log, and finds out how far the peers have W's own changes. Returns in how many
 * microseconds there is more to send, or UINT32_MAX. */
uint32_t edits_turn_end(struct replicate_worker *w);

#endif
