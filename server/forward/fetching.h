/* server/forward/fetching.h: forwarded commands wait for the item source (server/command/fetch.h) at
 * their key's primary. */
#ifndef SERVER_FORWARD_FETCHING_H
#define SERVER_FORWARD_FETCHING_H

#include <stdbool.h>

#include "base/slice.h"

struct forward;
struct frame;
struct link;

/* The link_handler of COMMAND, KEYS, STREAM_* and WAIT frames. With a source, it parks a frame
 * until that has answered for its keys. Later frames queue behind it, but ask the source at once. */
bool forward_on_request(struct link *l, const struct frame *frame);

/* Drops the frames of the incoming link L, which has closed. */
void fetching_link_closed(struct link *l);

/* F is about to be executed on this node, which has become the primary of KEY. Returns true if F
 * has been put back to be retried, or to fail. Only with a source. */
bool fetching_delays(struct forward *f, struct slice key);

/* Frees f->fetching. */
void fetching_cancel(struct forward *f);

#endif
