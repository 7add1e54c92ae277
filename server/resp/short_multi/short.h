/* server/resp/short_multi/short.h: the fast path for short transactions. README.md says which are short.
 * The worker that owns the connection calls all functions. */
#ifndef SERVER_RESP_SHORT_MULTI_SHORT_H
#define SERVER_RESP_SHORT_MULTI_SHORT_H

#include <stdbool.h>

#include "base/slice.h"

struct conn;
struct frame;
struct link;

/* Like protocol_ops.fast_path, for the transactions that INPUT begins with. Their first MULTI may
 * have been executed already. */
bool short_run(struct conn *c, struct slice *input);

/* protocol_ops.answer_transaction. */
bool short_answer(struct link *l, const struct frame *frame, struct conn *v, struct slice commands);

#endif
