/* server/txn/host.c: coordinates an interactive transaction for the client's node, or any
 * transaction or watch for a sidecar.
 *
 * The guest's message looks like the only message to a branch, and so does the answer. The branch
 * that has read it locks nothing: it lends its operations to a transaction without a client.
 */
#include <string.h>

#include "base/assert.h"
#include "server/core/protocol.h"
#include "server/replicate/replicate.h"
#include "server/txn/impl.h"

/* ---------------------------------------------------------------- a sidecar's watches */

static bool
no_steps(void *context UNUSED, unsigned round UNUSED)
{
	return true;
}

static void
on_watched(void *context)
{
	struct txn *t = context;

	txn_host_answer(t, false);
	txn_free(&t);
}

/* Makes the transaction that adds the keys of B to their watch. NULL if memory is out. */
static struct txn *
extend_watch(struct branch *b)
{
	static const struct txn_ops ops = {.plan = no_steps, .done = on_watched};
	struct txn_watch **watch = b->ops->hosted_watch(b, b->watch, true);
	struct slice keys = b->keys;
	struct branch_key k = {0};
	struct txn *t;

	if (watch == NULL || (*watch == NULL && (*watch = txn_watch_new(b->worker)) == NULL) ||
	    (t = txn_new(b->conn, &ops, NULL)) == NULL)
		return NULL;
	t->context = t;
	while (branch_take_name(&keys, &k))
		txn_add_key(t, slice_of(k.key.data, k.key.len), false);
	txn_begin_watch(t, *watch);
	t->watch->broken |= t->watch->count != k.place + 1;
	t->watch->borrowers++;
	return t;
}

/* The watch that B checks. NULL unless it has all keys that the sidecar expects. */
static struct txn_watch *
find_watch(struct branch *b)
{
	struct txn_watch **watch = b->ops->hosted_watch(b, b->watch, false);
	struct slice keys = b->keys;
	struct branch_key k;
	size_t count = 0;

	while (branch_take_name(&keys, &k))
		count += (k.use & USE_CHECK) != 0;
	return watch != NULL && *watch != NULL && (*watch)->count == count ? *watch : NULL;
}

/* ---------------------------------------------------------------- guests */

/* These two set *TXN, or return why not. */
static enum verdict
receive_from_sidecar(struct branch *b, struct txn **txn)
{
	struct txn_watch *watch = NULL;

	if (b->uses & USE_WATCH)
		return (*txn = extend_watch(b)) != NULL ? VERDICT_OK : VERDICT_NO_MEMORY;
	if ((b->uses & USE_CHECK) && (watch = find_watch(b)) == NULL)
		return VERDICT_CONFLICT;
	if ((*txn = protocol_of(b->conn)->host(b->conn, b->steps)) == NULL)
		return VERDICT_FORBIDDEN;
	if (watch != NULL) {
		txn_check_watch(*txn, watch);
		watch->borrowers++;
	}
	return VERDICT_OK;
}

static enum verdict
receive_from_node(struct branch *b, struct txn **txn)
{
	struct txn *t = *txn = protocol_of(b->conn)->host(b->conn, b->steps);
	struct slice keys = b->keys;
	struct branch_key k;

	if (t == NULL)
		return VERDICT_REFUSED;
	t->watch_from = txn_key_count(t);
	while (branch_take_name(&keys, &k))
		if (k.use & USE_CHECK)
			txn_add_key_for(t, slice_of(k.key.data, k.key.len), USE_CHECK);
	return VERDICT_OK;
}

void
txn_host(struct branch *b)
{
	struct worker *w = b->worker;
	struct txn *t = NULL;
	const enum verdict verdict =
	    b->sidecar != NULL ? receive_from_sidecar(b, &t) : receive_from_node(b, &t);

	if (verdict != VERDICT_OK) {
		branch_answer(b, verdict);
		return;
	}
	t->conn = NULL;
	t->host = b;
	t->role = b->sidecar != NULL ? ROLE_SIDECAR_HOST : ROLE_HOST;
	if (b->uses & USE_CALLED)
		txn_answer_call(t);
	if (t->options.keeps_replies) /* an older release does not say so */
		b->asked |= ASK_POPS;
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
		return txn_has_remote_part(t) && t->role == ROLE_HOST ? VERDICT_SPREAD : VERDICT_OK;
	if (t->result == TXN_CONFLICT)
		return VERDICT_CONFLICT;
	if (t->result == TXN_UNCONFIRMED)
		return t->failure.verdict;
	if (t->failure.why.kind == OUTCOME_NO_MEMORY)
		return t->changed ? VERDICT_REPLY_LOST : VERDICT_NO_MEMORY;
	if (t->failure.why.kind == OUTCOME_UNGROUPED)
		return t->changed ? VERDICT_STRAYED : VERDICT_UNGROUPED;
	if (t->failure.has_lost_node && !t->changed)
		return VERDICT_DROPPED;
	if (t->changed)
		return t->failure.verdict == VERDICT_BUSY ? VERDICT_STUCK : VERDICT_CUT_SHORT;
	if (t->failure.verdict == VERDICT_OK || t->failure.verdict == VERDICT_CUT_SHORT ||
	    t->failure.verdict >= VERDICT_UNSENT)
		return t->scope.reach == TXN_WIDE && t->role == ROLE_HOST ? VERDICT_DECLINED
									  : VERDICT_MOVED;
	return t->failure.verdict;
}

void
txn_host_answer(struct txn *t, bool lost_reply)
{
	struct branch *b = t->host;

	ASSERT(t->phase == PHASE_OVER);
	t->host = NULL;
	b->hosted = NULL;
	b->writes |= t->changed;
	b->lost_reply |= lost_reply;
	branch_answer(b, verdict_of(t));
}
