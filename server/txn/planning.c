/* server/txn/planning.c: the functions of txn.h that describe a transaction and its rounds. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/forward/unavailable.h"
#include "server/txn/impl.h"
#include "server/txn/reuse.h"
#include "slab/quota.h"

/* ---------------------------------------------------------------- making one */

struct txn *
txn_new(struct conn *c, const struct txn_ops *ops, void *context)
{
	struct txn *t = malloc(sizeof(*t)); /* calloc bypasses the thread's cache in glibc */

	if (t == NULL)
		return NULL;
	t->ops = ops;
	t->context = context;
	t->names = t->keys = (struct buffer){0};
	t->kit = (struct txn_kit){0};
	txn_renew(t, c);
	return t;
}

void
txn_renew(struct txn *t, struct conn *c)
{
	ASSERT(worker_is_own(c->worker));
	memset(t, 0, offsetof(struct txn, ops));
	t->worker = c->worker;
	t->conn = c;
	t->origin_len = origin_write(c, t->origin);
}

void
txn_retire(struct txn *t)
{
	ASSERT(t->phase == PHASE_NEW || t->phase == PHASE_OVER);
	parts_free(t);
	if (t->role == ROLE_SIDECAR_HOST)
		txn_watch_free(&t->watch);
	buffer_clear(&t->names);
	buffer_clear(&t->keys);
	free(t->index.slots);
	t->index.slots = NULL;
}

size_t
txn_kept_bytes(const struct txn *t)
{
	return sizeof(*t) + t->names.capacity + t->keys.capacity + t->kit.message.capacity +
	    t->kit.answer.capacity + t->kit.lock_room * sizeof(t->kit.locks[0]) +
	    (t->kit.conn != NULL ? sizeof(*t->kit.conn) : 0);
}

struct conn *
txn_kept_conn(const struct txn *t)
{
	return t->kit.conn;
}

void
txn_free(struct txn **txn)
{
	struct txn *t = *txn;

	*txn = NULL;
	if (t == NULL)
		return;
	txn_retire(t);
	buffer_fini(&t->names);
	buffer_fini(&t->keys);
	if (t->kit.conn != NULL)
		conn_free(&t->kit.conn);
	buffer_fini(&t->kit.message);
	buffer_fini(&t->kit.answer);
	free(t->kit.locks);
	free(t);
}

void
txn_add_key_for(struct txn *t, struct slice name, unsigned use)
{
	const unsigned implied = t->options.writes_all && !(use & USE_GUARD) ? USE_WRITES : 0;
	const struct txn_key key = {.at = (uint32_t)t->names.len,
	    .len = (uint8_t)name.len,
	    .use = (uint8_t)(use | implied)};
	char *p;

	ASSERT((t->phase == PHASE_NEW || t->kind == KIND_INTERACTIVE) && name.len > 0 &&
	    name.len <= STORE_KEY_MAX);
	buffer_append(&t->names, name);
	t->keys.failed |= t->names.failed;
	if ((p = buffer_extend(&t->keys, sizeof(key))) != NULL)
		memcpy(p, &key, sizeof(key));
}

void
txn_add_key(struct txn *t, struct slice name, bool writes)
{
	txn_add_key_for(t, name, writes ? USE_WRITES : 0);
}

void
txn_loosen(struct txn *t)
{
	t->kind = KIND_LOOSE;
}

void
txn_require_room(struct txn *t)
{
	t->options.needs_room = true;
}

void
txn_forgo_room(struct txn *t)
{
	t->options.needs_room = false;
}

void
txn_answer_call(struct txn *t)
{
	for (size_t i = 0; i < txn_key_count(t); i++)
		txn_key_at(t, i)->use |= USE_CALLED;
}

void
txn_skip_values(struct txn *t)
{
	t->options.skips_values = true;
}

void
txn_keep_replies(struct txn *t)
{
	t->options.keeps_replies = true;
}

void
txn_try_once(struct txn *t)
{
	t->options.tries_once = true;
}

void
txn_run_once(struct txn *t)
{
	t->options.runs_once = true;
}

bool
txn_runs_once(const struct txn *t)
{
	return t->options.runs_once;
}

bool
txn_has_watch(const struct txn *t)
{
	return t->watch != NULL;
}

bool
txn_is_repeated(const struct txn *t)
{
	return t->repetition == REPETITION_BEGUN;
}

bool
txn_has_lost_node(const struct txn *t)
{
	return t->failure.has_lost_node;
}

size_t
txn_key_count(const struct txn *t)
{
	return t->keys.len / sizeof(struct txn_key);
}

struct slice
txn_name_at(const struct txn *t, size_t key)
{
	return txn_key_name(t, key);
}

bool
txn_lacks_keys(const struct txn *t)
{
	return t->keys.failed || t->names.failed;
}

void
txn_begin_watch(struct txn *t, struct txn_watch *watch)
{
	t->kind = KIND_LOOSE;
	t->watch = watch;
	t->watch_place = watch->count;
	for (size_t i = 0; !t->names.failed && i < t->keys.len / sizeof(struct txn_key); i++) {
		txn_key_at(t, i)->use = USE_WATCH;
		watch_add_name(
		    watch, slice_of(t->names.data + txn_key_at(t, i)->at, txn_key_at(t, i)->len));
	}
}

void
txn_check_watch(struct txn *t, struct txn_watch *watch)
{
	struct slice names = buffer_bytes(&watch->names), name;

	txn_note_several(t);
	t->watch = watch;
	t->watch_from = t->keys.len / sizeof(struct txn_key);
	while (slice_take_counted(&names, &name))
		txn_add_key_for(t, name, USE_CHECK);
}

/* ---------------------------------------------------------------- for the planner */

unsigned
txn_part_of(const struct txn *t, size_t key)
{
	return txn_key_at(t, key)->part;
}

/* Unless the result is POOL_ROOM_FREE, sets FULLEST to a key that has this room. */
static enum pool_room
worst_room(const struct txn *t, struct store_key *fullest)
{
	enum pool_room worst = POOL_ROOM_FREE;

	if (!write_reserve_is_needed(t->worker->store))
		return worst;
	for (size_t i = 0; i < txn_key_count(t) && worst != POOL_ROOM_LOW; i++) {
		const struct slice name = txn_key_name(t, i);
		const struct store_key key = store_key(t->worker->store, name.ptr, name.len);
		enum pool_room room;

		if (!(txn_key_at(t, i)->use & USE_WRITES))
			continue;
		room = room_for_key(t->worker, &key, false);
		if (room > worst) {
			worst = room;
			*fullest = key;
		}
	}
	return worst;
}

enum pool_room
txn_room(const struct txn *t)
{
	struct store_key unused;

	return worst_room(t, &unused);
}

void
txn_count_refusal(const struct txn *t)
{
	struct store_key key = {0};

	counter_add(t->worker, store_no_memory, 1);
	if (worst_room(t, &key) != POOL_ROOM_FREE)
		quota_count_refusal(t->worker->store, &key);
}

bool
txn_has_remote_part(const struct txn *t)
{
	return t->part_count > 1 || (t->part_count == 1 && !t->parts[0].is_here);
}

bool
txn_has_reserved(const struct txn *t)
{
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++) {
		const struct store_claim *claim = &p->branch.wait.claim;
		const size_t count = p->is_here && p->holds ? claim->count : 0;

		for (size_t i = 0; i < count; i++)
			if (claim->locks[i].has_reserved)
				return true;
	}
	return false;
}

char *
txn_add_step(struct txn *t, unsigned part, size_t size, bool only_reads)
{
	ASSERT(part < t->part_count);
	t->parts[part].steps++;
	t->parts[part].may_change |= t->parts[part].writes && !only_reads;
	return buffer_extend_counted(&t->parts[part].message, size);
}

enum txn_step
txn_step_at_once(struct txn *t, unsigned part, bool only_reads, txn_step_function *execute,
    const void *context, struct buffer *reply)
{
	struct part *p = &t->parts[part];
	const bool may_change = p->writes && !only_reads;

	ASSERT(part < t->part_count && t->phase == PHASE_RUN);
	if (t->part_count > 1 || !p->is_here || !p->holds || p->steps > 0 || t->options.secures ||
	    !branch_may_step(&p->branch))
		return TXN_STEP_DECLINED;
	if (may_change && !t->is_writing)
		txn_set_writing(t, true);
	t->changed |= may_change;
	if (branch_step(&p->branch, execute, context, reply))
		return TXN_STEP_DONE;
	p->steps = 1;
	p->may_change = may_change;
	return TXN_STEP_BEGUN;
}

void
txn_lend_step(struct txn *t, struct slice step, bool only_reads)
{
	struct part *p = t->parts;

	ASSERT(t->part_count == 1 && t->kind != KIND_INTERACTIVE && p->steps == 0);
	p->steps = 1;
	p->may_change = p->writes && !only_reads;
	t->lent = step;
	if (!p->is_here)
		t->fill_to = buffer_extend_counted(&p->message, step.len);
}

static void
on_turn(struct key_wait *wait)
{
	key_wait_end(wait);
	txn_resume((void *)((char *)wait - offsetof(struct txn, turn)));
}

void
txn_yield(struct txn *t)
{
	txn_suspend(t);
	t->turn.granted = on_turn;
	if (key_wait_begin(t->worker, &t->turn))
		key_wait_yield(&t->turn);
}

void
txn_lacks_memory(struct txn *t)
{
	t->parts[0].message.failed = true;
}

struct slice
txn_next_reply(struct txn *t, unsigned part)
{
	struct slice reply;

	ASSERT(part < t->part_count);
	if (!slice_take_counted(&t->parts[part].replies, &reply))
		panic("a transaction takes more replies than it has asked for");
	return reply;
}

struct slice
txn_peek_replies(const struct txn *t)
{
	return t->part_count > 0 ? t->parts[0].replies : SLICE_LITERAL("");
}

size_t
txn_held_bytes(const struct txn *t)
{
	return t->share.bytes;
}

void
txn_forget_reply(struct txn *t, size_t n)
{
	txn_share_shrink(&t->share, n);
}

void
txn_count_as_refused(struct txn *t)
{
	ASSERT(t->phase == PHASE_OVER && t->result == TXN_DONE);
	t->result = TXN_REFUSED;
	t->failure.why = (struct outcome){.kind = OUTCOME_NO_NODE};
}

enum txn_result
txn_result(const struct txn *t, struct outcome *why)
{
	ASSERT(t->phase == PHASE_OVER);
	*why =
	    t->result == TXN_DONE ? t->failure.why : unavailable_explain(t->worker, t->failure.why);
	return t->result;
}

/* ---------------------------------------------------------------- interactive transactions */

void
txn_make_interactive(struct txn *t)
{
	t->kind = KIND_INTERACTIVE;
}

void
txn_write_all(struct txn *t)
{
	ASSERT(t->phase == PHASE_NEW);
	for (size_t i = 0; !t->options.writes_all && i < txn_key_count(t); i++)
		txn_key_at(t, i)->use |= USE_WRITES;
	t->options.writes_all = true;
}

void *
txn_context(const struct txn *t)
{
	return t->context;
}

bool
txn_is_guest(const struct txn *t)
{
	return t->role == ROLE_GUEST;
}

void
txn_stay(struct txn *t)
{
	t->options.stays = true;
}

void
txn_secure_next(struct txn *t, bool secures)
{
	t->options.secures = secures;
}

void
txn_note_several(struct txn *t)
{
	if (!t->options.stays || !txn_is_on_sidecar(t))
		return;
	t->options.stays = false;
	if (txn_key_count(t) == 0)
		txn_open(t, TXN_WIDE, t->scope.db);
}

bool
txn_start_again(struct txn *t)
{
	const bool starts_again = t->options.stays && txn_may_start_again(t);

	t->options.stays = false;
	if (starts_again)
		txn_enter(t, PHASE_RESTART);
	return starts_again;
}

void
txn_suspend(struct txn *t)
{
	t->is_suspended = true;
}

void
txn_resume(struct txn *t)
{
	t->is_suspended = false;
	txn_on_verdict(t);
}

bool
txn_has_written(const struct txn *t)
{
	return t->changed;
}

uint64_t
txn_waited_us(const struct txn *t)
{
	return t->times.waited_us;
}

void
txn_note_effect(struct txn *t)
{
	t->changed = true;
}
