/* server/txn/host.c: coordinates an interactive transaction for the client's node.
 *
 * The guest's message looks like the only message to a branch, and so does the answer. The branch
 * that has read it locks nothing: it lends its operations to a transaction without a client.
 */
#include <string.h>

#include "base/assert.h"
#include "server/core/protocol.h"
#include "server/replicate/replicate.h"
#include "server/txn/impl.h"

void
txn_host(struct branch *b)
{
	struct worker *w = b->worker;
	struct txn *t = protocol_of(b->conn)->host(b->conn, b->steps);
	struct slice keys = b->keys;
	struct branch_key k;

	if (t == NULL) {
		branch_answer(b, VERDICT_REFUSED);
		return;
	}
	t->conn = NULL;
	t->host = b;
	t->watch_from = txn_key_count(t);
	while (branch_take_name(&keys, &k))
		if (k.use & USE_CHECK)
			txn_add_key_for(t, slice_of(k.key.data, k.key.len), USE_CHECK);
	if (b->uses & USE_CALLED)
		txn_answer_call(t);
	b->hosted = t;
	b->state = BRANCH_HOSTING;
	b->position = replicate_position(w->cluster->replicate);
	txn_start(t);
}

bool
txn_is_hosted(const struct txn *t)
{
	return t->host != NULL;
}

void
txn_host_reply(struct txn *t, struct slice bytes)
{
	struct branch *b = t->host;

	while (bytes.len > 0 && !b->lost_reply) {
		const size_t n = bytes.len < OUTQ_BLOCK ? bytes.len : OUTQ_BLOCK;
		char *to = b->ops->extend(b, n);

		if (to != NULL)
			memcpy(to, bytes.ptr, n);
		b->lost_reply = to == NULL;
		slice_advance(&bytes, n);
	}
}

static enum verdict
verdict_of(const struct txn *t)
{
	if (t->result == TXN_DONE)
		return txn_has_remote_part(t) ? VERDICT_SPREAD : VERDICT_OK;
	if (t->why.kind == OUTCOME_NO_MEMORY)
		return t->changed ? VERDICT_REPLY_LOST : VERDICT_NO_MEMORY;
	if (t->changed)
		return t->verdict == VERDICT_BUSY ? VERDICT_STUCK : VERDICT_CUT_SHORT;
	if (t->verdict == VERDICT_OK || t->verdict == VERDICT_CUT_SHORT ||
	    t->verdict >= VERDICT_UNSENT)
		return t->reach == TXN_WIDE ? VERDICT_DECLINED : VERDICT_MOVED;
	return t->verdict;
}

void
txn_host_answer(struct txn *t, bool lost_reply)
{
	struct branch *b = t->host;

	ASSERT(t->phase == PHASE_OVER);
	t->host = NULL;
	b->hosted = NULL;
	b->lost_reply |= lost_reply;
	branch_answer(b, verdict_of(t));
}
