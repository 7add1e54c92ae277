/* server/forward/warming.h: --warm-from for forwarded commands: they wait for the old pool
 * (server/warm/warm.h) at the primary. Only for a worker whose server warms. */
#ifndef SERVER_FORWARD_WARMING_H
#define SERVER_FORWARD_WARMING_H

#include <stdbool.h>

#include "base/slice.h"

struct forward;
struct frame;
struct link;

/* The link_handler of COMMAND, KEYS, STREAM_* and WAIT frames. It parks a frame until the old pool
 * has answered for its keys. Later frames queue behind it, but ask the old pool at once. */
bool warming_on_request(struct link *l, const struct frame *frame);

/* Drops the frames of the incoming link L, which has closed. */
void warming_link_closed(struct link *l);

/* F is about to be executed on this node, which has become the primary of KEY. Returns true if F
 * has been put back to be retried, or to fail. */
bool warming_delays(struct forward *f, struct slice key);

/* Frees f->warming. */
void warming_cancel(struct forward *f);

#endif
