/* server/replicate/partial/exchange.h: how a partial round begins. In place of digests, the two nodes
 * tell each other which of their shared keys they have recorded (partial.h).
 *
 *	initiator                                    responder
 *	          --- DIGESTS(keys), DIGESTS(keys) -->  adds them to its recording
 *	adds them <--- DIFFER(keys), DIFFER(keys) ---
 *
 * All these frames have the flag ROUND_PARTIAL, and all but the last of each node ROUND_MORE. Then both
 * nodes list their items of the recorded keys, and the round continues like any other.
 *
 *	body:  [store_flushed 8][length 1][key][length 1][key]...       little endian
 *
 * If the responder needs a full round, its last frame has an empty body.
 *
 * Only the session's worker calls these functions.
 */
#ifndef SERVER_REPLICATE_PARTIAL_EXCHANGE_H
#define SERVER_REPLICATE_PARTIAL_EXCHANGE_H

#include "server/replicate/round.h"

/* Makes the round a partial one if this node allows that. A responder that does not must still
 * answer. The second function undoes the first. */
void partial_exchange_begin(struct anti_entropy *ae);
void partial_exchange_end(struct anti_entropy *ae);

/* Sends keys until the time UNTIL. True once the last frame is sent. */
bool partial_exchange_send(struct anti_entropy *ae, uint64_t until);

/* Whether partial_exchange_send has something to do at this moment. */
bool partial_exchange_can_send(const struct anti_entropy *ae);

/* Takes one of the peer's frames. False if it breaks the protocol. */
bool partial_exchange_receive(struct anti_entropy *ae, const struct frame *frame);

#endif
