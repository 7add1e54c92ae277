/* server/resp/types/collection.c: see collection.h. */
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/command/lifetime.h"
#include "server/core/clock.h"
#include "server/core/region_hooks.h"
#include "server/exec/count.h"
#include "server/resp/types/attempt.h"
#include "server/resp/types/members.h"
#include "server/resp/types/pops.h"
#include "server/resp/types/prefetch.h"
#include "server/stats/checkup.h"
#include "server/txn/txn.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/sharing.h"

bool
collection_reply_refusal(struct conn *c, enum structure_result result)
{
	if (result == STRUCTURE_TOO_LARGE)
		checkup_note_full_key(c->worker);
	if (result == STRUCTURE_WRONG_TYPE)
		resp_error(c, RESP_WRONG_TYPE);
	else if (result == STRUCTURE_NO_MEMORY)
		(void)item_reply_refusal(c, STORE_NO_MEMORY);
	else if (result == STRUCTURE_ENTRY_TOO_LARGE)
		(void)item_reply_refusal(c, STORE_TOO_LARGE);
	else if (result == STRUCTURE_TOO_LARGE && memory_ceiling_limits_keys(c->worker->store))
		resp_error(c,
		    "OOM a key may use at most half of --memory-ceiling, so that a replica can copy it");
	else if (result == STRUCTURE_TOO_LARGE && quota_rules(c->worker->store) != NULL)
		resp_error(c, "OOM a key may use at most half of its pool's memory");
	else if (result == STRUCTURE_TOO_LARGE)
		resp_error(c, "OOM a key may use at most half of 'maxmemory' (--memory-limit)");
	else if (result == STRUCTURE_NOT_SHARED)
		resp_error(c,
		    "ERR a pool with share=values cannot hold a stream, or a hash, set, list or sorted set above 256 KiB");
	else if (result != STRUCTURE_OK)
		resp_error(c, "ERR the key's structure is malformed");
	return result != STRUCTURE_OK;
}

/* ---------------------------------------------------------------- one slice */

static ALWAYS_INLINE void
prepare(struct attempt *a, const struct resp_call *call, uint32_t i, enum store_type type,
    enum notify_change event, collection_body *body, size_t size)
{
	ASSERT(size <= COLLECTION_STATE_MAX && call->key != NULL && i < resp_key_count(call));
	target_of(&a->target, call, i);
	a->body = body;
	a->type = type;
	a->event = event;
	a->then = NOTIFY_PLAIN;
	a->writes = event != NOTIFY_PLAIN;
	a->size = size;
	a->now = 0;
	a->notes = (struct buffer){0};
	a->k.call = call;
	a->k.conn = call->conn;
	a->k.notes = &a->notes;
	a->k.is_resumed = false;
	a->k.may_pause = a->k.has_weighed = a->is_sliced = a->is_too_long = false;
}

/* This may walk the structure, so it looks only when the effort has passed a power of two. */
static bool
outgrows_sharing(struct collection *k)
{
	const uint64_t before = k->budget > SLICE_EFFORT ? k->budget - SLICE_EFFORT : 0;

	return (before ^ k->s.effort) > before && !structure_has_failed(&k->s) &&
	    structure_is_not_shared(&k->s);
}

/* A client cannot ask for a part of a DUMP. */
static bool
is_restorable_dump(const struct collection *k)
{
	return k->call->cmd->op == OP_RESP_DUMP && outq_bytes(&k->conn->out) <= CONN_PAYLOAD_MAX;
}

void
collection_overrun(struct collection *k)
{
	struct attempt *a = (struct attempt *)(void *)k;
	const struct outq *out = &k->conn->out;

	a->is_too_long = out->broken ||
	    (outq_bytes(out) > TXN_REPLIES_MAX + store_item_max(a->target.store) &&
		!(out->is_kept && a->is_sliced) && !is_restorable_dump(k));
	if (a->is_too_long)
		k->s.failure = STRUCTURE_NO_MEMORY;
	else if (a->writes && outgrows_sharing(k))
		k->s.failure = STRUCTURE_NOT_SHARED;
	else if (k->may_pause && (a->is_sliced || slices_are_possible(a)))
		k->has_paused = true;
	else
		k->budget = k->s.effort + SLICE_EFFORT;
}

/* A sorted set stores each member twice, a field with a deadline is stored three times, and nodes may be half empty. */
static bool
has_room_for_arguments(const struct collection *k)
{
	const struct resp_call *call = k->call;
	const size_t longest = store_item_max(k->conn->worker->store) / 4;
	const uint64_t copies =
	    call->cmd->op >= OP_RESP_HEXPIRE && call->cmd->op <= OP_RESP_HSETEX ? 4 : 1;
	uint64_t bytes = 0, factor = k->s.type == STORE_ZSET ? 3 : 2;

	for (uint32_t i = 2; i < call->argc; i++) {
		if (call->argv[i].len > longest)
			return false;
		bytes += call->argv[i].len;
	}
	factor += bytes > 64 * (uint64_t)call->argc;
	return structure_has_room(&k->s, copies * (factor * bytes + 12 * (uint64_t)call->argc));
}

bool
collection_pause_many(struct collection *k, bool adds)
{
	if (adds && !k->has_weighed)
		k->may_pause = k->may_pause && has_room_for_arguments(k);
	k->has_weighed = true;
	return collection_pause(k);
}

static enum structure_result
cancel(struct collection *k, enum structure_result result)
{
	structure_cancel(&k->s);
	return result;
}

static void
give_default_ttl(struct collection *k)
{
	struct store_head head;

	store_head_expire(&head, lifetime_deadline(k->conn->worker, k->s.key, 0));
	k->s.stamp.exptime = head.exptime;
	k->s.stamp.ms = head.ms;
}

/* Opens the structure of a read as if its key had no item. */
static enum structure_result
open_missing(struct attempt *a)
{
	a->hidden = a->target.key;
	store_key_hide(&a->hidden);
	structure_init(&a->k.s, a->target.store, &a->hidden, a->target.tail, a->type);
	return structure_open(&a->k.s, 0);
}

/* Amends the RESULT of structure_open. All slices of a command see the same fields. To a read of any
 * type, a hash without living fields is missing. */
static __attribute__((noinline)) enum structure_result
hide_expired(struct attempt *a, enum structure_result result)
{
	struct structure *s = &a->k.s;
	struct store_view view;

	if (result == STRUCTURE_WRONG_TYPE && !a->writes && !item_peek(&a->target, 0, &view))
		return open_missing(a);
	if (result != STRUCTURE_OK)
		return result;
	if (a->now == 0)
		a->now = store_clock_ms(s->store) +
		    (uint64_t)clock_epoch_ms(a->k.conn->worker->server->clock);
	deadlines_hide(s, a->now);
	if (a->writes || !members_have_expired(s) || deadlines_times(s).last >= a->now)
		return STRUCTURE_OK;
	structure_cancel(s);
	return open_missing(a);
}

/* A replica may still have a key that was evicted here, with the member that the client removes. */
static ALWAYS_INLINE enum structure_result
close_written(struct collection *k)
{
	enum structure_result result;

	if (unlikely(!k->s.found))
		give_default_ttl(k);
	if (deadlines_exist(&k->s))
		deadlines_settle(&k->s);
	notify_begin(k->event);
	notify_then = k->then;
	result = structure_close(&k->s);
	notify_then = NOTIFY_PLAIN;
	notify_end();
	if (unlikely(!k->s.found) && result == STRUCTURE_OK && k->s.count == 0) {
		region_intent = INTENT_WRITE;
		if (!command_remove_missing(k->conn->worker, k->s.key))
			result = STRUCTURE_AGAIN;
		region_intent = INTENT_AS_SEEN;
	}
	if (unlikely(k->expired > 0) && result == STRUCTURE_OK)
		counter_add(k->conn->worker, expired_fields, k->expired);
	return result;
}

static ALWAYS_INLINE enum structure_result
try_once(struct attempt *a, const void *state)
{
	struct collection *k = &a->k;
	const unsigned how =
	    (a->writes ? STRUCTURE_WRITE : 0) | (resp_is_no_touch(k->conn) ? 0 : STRUCTURE_COUNT);
	enum structure_result result = structure_open(&k->s, how);
	uint32_t entries;

	k->has_paused = k->has_head = false;
	k->expired = 0;
	if ((unlikely(result != STRUCTURE_OK) || deadlines_exist(&k->s)) &&
	    (result = hide_expired(a, result)) != STRUCTURE_OK)
		return result;
	if (unlikely(k->is_resumed) && k->s.seqno != a->seqno)
		return cancel(k, STRUCTURE_REFUSED);
	a->seqno = k->s.seqno;
	k->budget = a->is_sliced ? SLICE_EFFORT / 2 : SLICE_EFFORT;
	if (a->size > 0)
		memcpy(a->state, state, a->size);
	k->event = a->event;
	k->then = a->then;
	if (k->s.count >= PREFETCH_ENTRIES_MIN)
		prefetch_members(k->call, &k->s);
	entries = k->s.count;
	a->body(k, a->state);
	if (k->s.count < entries && (k->call->row->effect & RESP_POPS))
		pop_keep_reply(k->conn);
	if (unlikely(a->notes.failed))
		return cancel(k, STRUCTURE_NO_MEMORY);
	if (unlikely(k->has_paused) && !a->is_sliced)
		return cancel(k, STRUCTURE_REFUSED);
	return a->writes ? close_written(k) : structure_close(&k->s);
}

static ALWAYS_INLINE enum structure_result
run_slice(struct attempt *a, const void *state)
{
	struct conn *c = a->k.conn;
	const size_t noted = a->notes.len;
	enum structure_result result;

	structure_init(&a->k.s, a->target.store, &a->target.key, a->target.tail, a->type);
	for (;;) {
		const struct outq_mark mark = outq_mark(&c->out);

		if (!a->k.is_resumed)
			a->start = mark;
		if (likely((result = try_once(a, state)) != STRUCTURE_AGAIN))
			break;
		outq_truncate(&c->out, &c->worker->source, mark);
		a->notes.len = noted;
	}
	structure_fini(&a->k.s);
	return result;
}

enum structure_result
attempt_slice(struct attempt *a, const void *state)
{
	return run_slice(a, state);
}

void
attempt_drop(struct attempt *a)
{
	outq_truncate(&a->k.conn->out, &a->k.conn->worker->source, a->start);
	buffer_fini(&a->notes);
}

/* ---------------------------------------------------------------- the end of a command */

static ALWAYS_INLINE void
count(const struct attempt *a, enum structure_result result)
{
	const struct target *t = &a->target;
	const bool found = a->k.s.found || result == STRUCTURE_WRONG_TYPE;

	if (a->writes) {
		note_lookup(t->conn, &t->key);
		if (result == STRUCTURE_ENTRY_TOO_LARGE || result == STRUCTURE_TOO_LARGE ||
		    result == STRUCTURE_NOT_SHARED)
			item_count_change(t, STORE_TOO_LARGE);
		else if (result == STRUCTURE_NO_MEMORY)
			item_count_change(t, STORE_NO_MEMORY);
		else if (result == STRUCTURE_OK && (found || a->k.s.count > 0))
			item_count_change(t, STORE_OK);
	} else if (command_rows[a->k.call->cmd->op].latency % LATENCY_KINDS == LATENCY_GET_HIT) {
		item_count_read(t, found);
	} else {
		note_keys(t->conn, &t->key, 1, HOTKEYS_READ, !found);
		if (!found)
			notify_miss(t->conn->worker, t->db, t->name);
	}
}

static ALWAYS_INLINE void
finish(struct attempt *a, enum structure_result result)
{
	struct conn *c = a->k.conn;

	if (unlikely(result != STRUCTURE_OK)) {
		attempt_drop(a);
		if (a->is_too_long)
			resp_error(c, COLLECTION_TOO_LONG);
		else
			(void)collection_reply_refusal(c, result);
	} else if (a->k.has_head) {
		outq_move_back(&c->out, &c->worker->source, a->k.head, a->start);
	}
	count(a, result);
	if (unlikely(a->notes.data != NULL))
		buffer_fini(&a->notes);
}

void
attempt_finish(struct attempt *a, enum structure_result result)
{
	finish(a, result);
}

enum structure_result
attempt_write(const struct resp_call *call, uint32_t i, enum store_type type,
    enum notify_change event, collection_body *body, void *state, size_t size)
{
	enum structure_result result;
	struct attempt a;

	prepare(&a, call, i, type, event, body, size);
	a.k.may_pause = true;
	if ((result = attempt_slice(&a, state)) == STRUCTURE_REFUSED)
		attempt_drop(&a);
	else
		attempt_finish(&a, result);
	if (result == STRUCTURE_OK)
		memcpy(state, a.state, size);
	return result;
}

enum structure_result
attempt_read(const struct resp_call *call, uint32_t i, enum store_type type, collection_body *body,
    void *state, size_t size)
{
	enum structure_result result;
	struct attempt a;

	prepare(&a, call, i, type, NOTIFY_PLAIN, body, size);
	if ((result = attempt_slice(&a, state)) == STRUCTURE_OK) {
		memcpy(state, a.state, size);
		buffer_fini(&a.notes);
	} else {
		attempt_drop(&a);
		(void)collection_reply_refusal(call->conn, result);
	}
	item_count_read(&a.target, a.k.s.found || result == STRUCTURE_WRONG_TYPE);
	return result;
}

/* ---------------------------------------------------------------- for executors */

static ALWAYS_INLINE void
run(struct attempt *a, const void *state)
{
	struct conn *c = a->k.conn;
	enum structure_result result;

	a->k.may_pause = true;
	if (unlikely(c->state == CONN_REPORT) && slices_adopt(a, state))
		return;
	prefetch_items(a->k.call, a->writes);
	result = run_slice(a, state);
	/* See slices_are_possible. */
	if (a->k.s.is_tree && c->worker->cluster != NULL && !await_is_on(c->worker))
		(void)await_prepare(c->worker);
	/* A command for all types has met a string that is newer than its executor's look. */
	if (unlikely(result == STRUCTURE_WRONG_TYPE) && a->type == STORE_STRING &&
	    slices_are_possible(a))
		result = STRUCTURE_REFUSED;
	if (likely(result != STRUCTURE_REFUSED)) {
		finish(a, result);
		return;
	}
	attempt_drop(a);
	slices_begin(a);
}

void
collection_read(const struct resp_call *call, enum store_type type, collection_body *body,
    const void *state, size_t size)
{
	struct attempt a;

	prepare(&a, call, 0, type, NOTIFY_PLAIN, body, size);
	run(&a, state);
}

void
collection_write(const struct resp_call *call, enum store_type type, enum notify_change event,
    collection_body *body, const void *state, size_t size)
{
	struct attempt a;

	prepare(&a, call, 0, type, event != NOTIFY_PLAIN ? event : NOTIFY_SILENT, body, size);
	run(&a, state);
}
