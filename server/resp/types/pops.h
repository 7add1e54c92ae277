/* server/resp/types/pops.h: a *pop* is a command whose reply has what it removes.
 *
 * Limits on replies may refuse a pop before its first edit. After that, its reply is delivered even
 * if it overdraws the budget (server/txn/budget.h).
 */
#ifndef SERVER_RESP_TYPES_POPS_H
#define SERVER_RESP_TYPES_POPS_H

#include "server/core/conn.h"
#include "server/resp/types/collection.h"

enum pop_kind { POPS_NOTHING, POPS_ONE, POPS_MANY };

enum pop_kind pop_kind_of(const struct resp_call *call);

/* How many bytes a pop on C may take now. */
size_t pop_room(const struct conn *c);

/* The reply that is being written to C is that of a pop. A body need not call this if its row has
 * RESP_POPS, and its structure has fewer entries afterwards. */
static inline void
pop_keep_reply(struct conn *c)
{
	c->out.is_kept = true;
}

/* Part of a body's state, and zeroed at first. */
struct pop_check {
	uint32_t measured; /* entries */
	size_t bytes;
	bool has_passed;
};

/* Whether a body may pop the COUNT entries from RANK on, or as many of their kind. If not, the body
 * returns: it has paused, or has an error as its reply. */
bool pop_check(struct collection *k, struct pop_check *check, uint32_t rank, uint32_t count);

#endif
