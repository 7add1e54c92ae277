/* server/resp/types/pops.c: see pops.h. */
#include "server/resp/types/pops.h"

#include <stdlib.h>

#include "server/core/worker.h"
#include "server/txn/budget.h"
#include "server/txn/txn.h"

/* Bytes of a reply for each element, besides the element. */
#define ELEMENT_HEAD 8u

enum pop_kind
pop_kind_of(const struct resp_call *call)
{
	const struct resp_row *row = call->row;
	const bool has_count =
	    row->last == (int)row->first && call->argc > (uint32_t)abs(row->arity);

	if (!(row->effect & RESP_POPS))
		return POPS_NOTHING;
	return (row->traits & TRAIT_POPS_ONE) && !has_count ? POPS_ONE : POPS_MANY;
}

size_t
pop_room(const struct conn *c)
{
	return txn_budget_has_room(c->worker->server) ? TXN_REPLIES_MAX : TXN_SHARE_FREE;
}

bool
pop_check(struct collection *k, struct pop_check *check, uint32_t rank, uint32_t count)
{
	const size_t room = k->s.is_tree && count > 1 ? pop_room(k->conn) : SIZE_MAX;
	const bool may_exceed = (uint64_t)count * store_item_max(k->conn->worker->store) > room;

	for (; may_exceed && check->measured < count && check->bytes <= room; check->measured++) {
		if (collection_pause(k))
			return false;
		check->bytes += structure_key(&k->s, rank + check->measured).len + ELEMENT_HEAD;
	}
	check->has_passed = check->bytes <= room;
	if (check->has_passed)
		pop_keep_reply(k->conn);
	else
		resp_error(k->conn, COLLECTION_TOO_LONG);
	return check->has_passed;
}
