/* server/resp/types/pops.c: see pops.h. */
#include "server/resp/types/pops.h"

#include "server/command/delivery.h"
#include "server/core/worker.h"
#include "server/txn/budget.h"
#include "server/txn/txn.h"

/* Bytes of a reply for each element, besides the element. */
#define ELEMENT_HEAD 8u

enum pop_kind
pop_kind_of(const struct resp_call *call)
{
	switch (call->cmd->op) {
	case OP_RESP_LPOP:
	case OP_RESP_RPOP:
	case OP_RESP_SPOP:
	case OP_RESP_ZPOPMIN:
	case OP_RESP_ZPOPMAX:
		return call->argc > 2 ? POPS_MANY : POPS_ONE;
	case OP_RESP_BLPOP:
	case OP_RESP_BRPOP:
	case OP_RESP_BZPOPMIN:
	case OP_RESP_BZPOPMAX:
	case OP_RESP_LMOVE:
	case OP_RESP_BLMOVE:
	case OP_RESP_RPOPLPUSH:
	case OP_RESP_BRPOPLPUSH:
	case OP_RESP_GETDEL:
		return POPS_ONE;
	default:
		return delivery_is_pop(call->cmd->op) ? POPS_MANY : POPS_NOTHING;
	}
}

bool
pop_follows_read(unsigned op)
{
	switch (op) {
	case OP_RESP_DEL:
	case OP_RESP_UNLINK:
	case OP_RESP_HDEL:
	case OP_RESP_LREM:
	case OP_RESP_LTRIM:
	case OP_RESP_SREM:
	case OP_RESP_XDEL:
	case OP_RESP_XTRIM:
	case OP_RESP_ZREM:
	case OP_RESP_ZREMRANGEBYLEX:
	case OP_RESP_ZREMRANGEBYRANK:
	case OP_RESP_ZREMRANGEBYSCORE:
		return true;
	default:
		return false;
	}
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
