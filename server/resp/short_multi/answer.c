/* server/resp/short_multi/answer.c: a forwarded transaction at its primary.
 *
 *	its keys are free, and it is admitted and short   it runs at once
 *	otherwise                                         it waits for its keys (server/forward/locked.h)
 *	with its keys, it is not admitted or not short    it becomes a branch, which gets them next
 *
 * So it has its place in the queues of its keys from the moment it arrives, and later transactions of
 * its client cannot overtake it.
 */
#include "server/forward/answer.h"
#include "proto/resp/write.h"
#include "server/command/await.h"
#include "server/command/room.h"
#include "server/command/routes.h"
#include "server/forward/forward.h"
#include "server/forward/locked.h"
#include "server/forward/request.h"
#include "server/resp/plan/several.h"
#include "server/resp/short_multi/impl.h"
#include "server/txn/txn.h"

static void
defer(struct link *l, const struct frame *frame, const struct short_txn *t)
{
	uint64_t hashes[SHORT_FORWARDED_MAX];

	for (unsigned i = 0; i < t->count; i++)
		hashes[i] = t->keys[i].hash;
	(void)locked_defer(l, frame, forward_on_command, hashes, t->count, !t->writes);
}

/* If T has reserved a key for blocked clients, its reply waits for those of all keys that it writes. */
static bool
holds_reply(struct link *l, const struct frame *frame, struct conn *v, const struct short_txn *t)
{
	uint64_t shadows[SHORT_FORWARDED_MAX], last;
	unsigned n = 0;

	if (!await_take_served(v, &last))
		return false;
	shadows[n++] = last;
	for (unsigned i = 0; i < t->count && n < SHORT_FORWARDED_MAX; i++)
		if (short_writes_key(t, i) && store_shadow_of(t->keys[i].hash) != last)
			shadows[n++] = store_shadow_of(t->keys[i].hash);
	return locked_hold_reply_for(l, frame, v, shadows, n);
}

static void
hand_over(
    struct link *l, const struct frame *frame, const struct conn *v, const struct short_txn *t)
{
	struct txn_forwarded forwarded = {
	    .conn = v, .needs_room = t->writes && t->need.effect == WRITE_ADDS};
	char head[RESP_HEAD_MAX];

	for (unsigned i = 0; i < t->count; i++) {
		txn_forwarded_add_key(&forwarded, short_key_name(t, i), short_writes_key(t, i));
		step_append_command(&forwarded.steps,
		    (uint16_t)(v->dialect | (short_removes(t, i) ? RESP_DIALECT_REMOVES : 0)),
		    t->commands[i].resp.bytes);
	}
	forwarded.head = slice_of(head, (size_t)(resp_write_head(head, '*', t->count) - head));
	txn_forwarded_start(&forwarded, l, frame);
}

static bool
owns_keys(struct worker *w, const struct short_txn *t)
{
	for (unsigned i = 0; i < t->count; i++)
		if (command_routes(w)->primary(w, &t->keys[i], false) != ROUTE_LOCAL)
			return false;
	return !worker_lease_has_ended(w);
}

/* If FRAME waits, it may come here again before this function returns. */
static void
answer(struct link *l, const struct frame *frame, struct conn *v, const struct short_txn *t)
{
	struct worker *w = v->worker;
	const bool has_keys = answerer_of(l)->granted != NULL, must_queue = w->awaits.bars_all;
	bool has_run;

	w->awaits.bars_all = false;
	v->not_owner = !owns_keys(w, t);
	has_run = !v->not_owner && !must_queue && short_is_admitted(w, t) &&
	    (has_keys ? short_execute(v, t, false) : short_lock_and_execute(v, t, false));
	if (has_run && holds_reply(l, frame, v, t))
		return;
	if (has_run || v->not_owner) {
		reply_command(l, frame, v);
		conn_inner_reset(v);
	} else if (has_keys) {
		hand_over(l, frame, v, t);
		conn_inner_reset(v);
	} else {
		conn_inner_reset(v);
		defer(l, frame, t);
	}
}

bool
short_answer(struct link *l, const struct frame *frame, struct conn *v, struct slice commands)
{
	struct worker *w = v->worker;
	struct short_batch *b = resp_session_of(v) != NULL ? short_batch_new(w) : NULL;
	struct short_txn t;
	const bool is_valid = b == NULL || short_batch_take_forwarded(b, v, commands, &t);

	if (b != NULL && is_valid) {
		answer(l, frame, v, &t);
	} else {
		w->awaits.bars_all = false;
		conn_inner_reset(v);
		reply_flags(l, frame->id, FORWARD_REFUSES);
	}
	short_batch_free(w, &b);
	return is_valid;
}
