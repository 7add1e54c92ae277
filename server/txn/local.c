/* server/txn/local.c: a part whose branch is on this node.
 *
 * An interactive transaction needs two messages even if all of its steps run at once: one to lock,
 * and one to unlock. If nothing can make either wait or fail, it does without them. Its branch is
 * then in the state that the message would have left, so any later round works as usual.
 */
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/command/gate.h"
#include "server/command/write_scope.h"
#include "server/core/barrier.h"
#include "server/core/compat.h"
#include "server/core/shortcut.h"
#include "server/forward/route.h"
#include "server/forward/sync.h"
#include "server/replicate/prefetch.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/txn/flush.h"
#include "server/txn/impl.h"

/* The keys of a transaction that locks without a message. */
#define KEYS_MAX 1024u

/* ---------------------------------------------------------------- messages */

static void
on_synced(struct write_waiter *waiter, enum outcome_kind result)
{
	struct part *p = (void *)((char *)waiter - offsetof(struct part, sync));

	if (result == OUTCOME_OK)
		part_conclude(p, VERDICT_OK);
	else
		part_conclude(
		    p, result == OUTCOME_NOT_SYNCED ? VERDICT_NOT_SYNCED : VERDICT_NOT_REPLICATED);
}

static void
on_running(struct branch *b)
{
	struct conn *c = ((struct part *)b)->txn->conn;
	struct branch *host = ((struct part *)b)->txn->host;

	if (host != NULL)
		host->ops->running(host);
	else if (c != NULL && conn_can_wait(c) && b->worker->cluster != NULL)
		replicate_track_conn(c);
}

static struct watch_set *
watch_here(struct branch *b, uint64_t number, bool create)
{
	const struct txn *t = ((struct part *)b)->txn;

	return t->watch == NULL && t->host != NULL ? t->host->ops->watch(t->host, number, create)
						   : &t->watch->here;
}

static char *
extend_answer(struct branch *b, size_t n)
{
	if (n == OUTQ_BLOCK)
		part_expect_answer((struct part *)b, outq_bytes(&b->conn->out));
	return buffer_extend(&((struct part *)b)->answer, n);
}

static void
on_answered(struct branch *b, enum verdict verdict)
{
	struct part *p = (struct part *)b;
	struct conn *c = p->txn->conn;

	p->replies = buffer_bytes(&p->answer);
	if (p->txn->host != NULL)
		p->txn->host->has_popped |= b->has_popped;
	if (verdict != VERDICT_OK || b->state != BRANCH_OVER || !b->writes || c == NULL ||
	    !b->worker->holds_writes) {
		part_conclude(p, verdict);
		return;
	}
	p->sync.done = on_synced;
	p->sync.pops = p->txn->options.keeps_replies;
	on_running(b);
	if (b->worker->cluster != NULL)
		sync_wait(b->worker, b->position, &p->sync);
	else
		hold_wait(c, &p->sync);
}

static bool
has_written(const struct branch *b)
{
	return ((const struct part *)b)->txn->is_writing;
}

void
txn_describe(const struct txn *t, char name[TXN_NAME_MAX])
{
	(void)snprintf(name, TXN_NAME_MAX, "a transaction");
	if (t->ops->describe != NULL)
		t->ops->describe(t->context, name);
}

static void
describe(const struct branch *b, char name[TXN_NAME_MAX])
{
	txn_describe(((const struct part *)b)->txn, name);
}

static const struct branch_ops local_ops = {.running = on_running,
    .watch = watch_here,
    .extend = extend_answer,
    .has_written = has_written,
    .describe = describe,
    .answered = on_answered};

void
part_ask_here(struct part *p)
{
	if (p->flags & TXN_BEGINS)
		branch_init(&p->branch, p->txn->worker, &local_ops, &p->txn->share);
	if (p->txn->options.keeps_replies)
		p->flags |= ASK_POPS;
	if (p->txn->phase == PHASE_LAST_ROUND)
		p->branch.lent = p->txn->lent;
	if (!branch_take(&p->branch, p->flags & ASK_ANY, &p->message))
		panic("a transaction has written a malformed message");
}

/* ---------------------------------------------------------------- flushes */

bool
txn_admit_flush(struct txn *t)
{
	bool is_half_done = t->is_writing;

	ASSERT(t->phase != PHASE_OVER);
	if (t->has_flushed)
		return true;
	for (const struct part *p = t->parts; p < t->parts + t->part_count; p++)
		is_half_done |= p->is_here && p->has_branch && p->branch.is_half_done;
	if (!is_half_done && barrier_delays(t->worker))
		return false;
	t->has_flushed = true;
	barrier_count_half_done(t->worker, true);
	return true;
}

bool
branch_follows_flush(const struct branch *b)
{
	return b->ops == &local_ops && ((const struct part *)b)->txn->has_flushed;
}

/* ---------------------------------------------------------------- without messages */

/* Whether T only needs its keys and guards: no deputy, watch or item source, and no room
 * that it might lack. */
static bool
is_plain(const struct txn *t)
{
	if (t->role == ROLE_SIDECAR_HOST || t->role == ROLE_DEPUTY)
		return false;
	if (t->kind != KIND_INTERACTIVE || t->scope.reach == TXN_GROUP || txn_key_count(t) == 0 ||
	    txn_key_count(t) > KEYS_MAX)
		return false;
	if (t->watch != NULL || (t->host != NULL && t->host->watch != 0) ||
	    t->worker->server->source != NULL)
		return false;
	return !t->options.needs_room || txn_room(t) == POOL_ROOM_FREE;
}

static bool
passes_gate(const struct worker *w, unsigned uses)
{
	return !(uses & USE_WRITES) || (gate_is_open(w) && compat_is_settled(w->server));
}

/* Sets the hashes of the kit's locks, and prefetches the items. False if a key is another node's, or
 * memory is out. */
static bool
hash_own_keys(struct txn *t)
{
	const size_t count = txn_key_count(t);
	struct store_key keys[WORKER_BATCH];
	struct txn_kit *kit = &t->kit;
	struct worker *w = t->worker;

	if (kit->locks == NULL || kit->lock_room < count) {
		free(kit->locks);
		kit->lock_room = count;
		if ((kit->locks = malloc(count * sizeof(kit->locks[0]))) == NULL)
			return false;
	}
	for (size_t done = 0, n; done < count; done += n) {
		n = MIN(count - done, WORKER_BATCH);
		for (size_t i = 0; i < n; i++) {
			keys[i].data = txn_key_name(t, done + i).ptr;
			keys[i].len = txn_key_at(t, done + i)->len;
		}
		store_prepare(w->store, keys, (unsigned)n);
		for (size_t i = 0; i < n; i++) {
			if (w->cluster != NULL && route(w, &keys[i], false) != ROUTE_LOCAL)
				return false;
			if (w->cluster != NULL && (txn_key_at(t, done + i)->use & USE_WRITES))
				capture_prefetch(w->cluster->replicate, keys[i].hash);
			kit->locks[done + i].note.hash = keys[i].hash;
		}
	}
	return true;
}

/* Gives the branch of P, which is new, the kit and what a first message would have told it. False if
 * memory is out. Only in a cluster does a branch look at the names of keys that it holds. */
static bool
equip(struct part *p, unsigned uses)
{
	struct txn *t = p->txn;
	struct branch *b = &p->branch;
	struct slice origin = slice_of(t->origin, t->origin_len);

	p->message = t->kit.message;
	for (size_t i = 0; i < txn_key_count(t); i++) {
		txn_key_at(t, i)->part = 0;
		if (t->worker->cluster != NULL)
			part_write_key(p, i, 0);
	}
	b->first = p->message;
	p->message = (struct buffer){0};
	b->keys = b->wanted = buffer_bytes(&b->first);
	b->wanted_count = txn_key_count(t);
	b->asked = ASK_WAIT;
	b->uses = uses;
	b->writes = p->writes = uses & USE_WRITES;
	b->wait.granted = branch_on_keys;
	b->wait.claim.locks = t->kit.locks;
	b->wait.claim.count = b->wanted_count;
	b->wait.claim.only_reads = !b->writes;
	if (t->scope.reach != TXN_CLOSED)
		branch_open(b);
	b->wait.claim.is_open = b->is_open;
	b->conn = t->kit.conn;
	t->kit = (struct txn_kit){.answer = t->kit.answer, .lock_room = t->kit.lock_room};
	p->has_kit = true;
	return !b->first.failed && origin_read(FORWARD_FLAG_ORIGIN, &origin, &b->origin) &&
	    branch_make_conn(b);
}

/* Unlocks the keys of P, and takes the kit back. */
static void
release(struct part *p)
{
	struct txn_kit *kit = &p->txn->kit;
	struct branch *b = &p->branch;

	ASSERT(kit->message.data == NULL && kit->conn == NULL && kit->locks == NULL);
	branch_unlock(b);
	kit->locks = b->wait.claim.locks;
	kit->message = b->first;
	kit->conn = b->conn;
	b->wait.claim.locks = NULL;
	b->first = (struct buffer){0};
	b->conn = NULL;
	branch_fini(b);
	buffer_clear(&kit->message);
	p->has_branch = p->holds = p->has_kit = false;
}

bool
txn_lock_at_once(struct txn *t)
{
	struct worker *w = t->worker;
	const struct cluster_worker *cw = w->cluster;
	struct write_scope scope;
	unsigned uses = 0;
	struct part *p;

	if (SHORTCUT_IS_OFF(LOCK_AT_ONCE) || !is_plain(t) || barrier_delays(w))
		return false;
	for (size_t i = 0; i < txn_key_count(t); i++)
		uses |= txn_key_at(t, i)->use;
	if ((uses & ~(unsigned)(USE_WRITES | USE_GUARD | USE_WIDE)) || !passes_gate(w, uses) ||
	    !hash_own_keys(t) || worker_lease_has_ended(w) || !parts_allocate(t, 1, true))
		return false;
	p = t->parts;
	branch_init(&p->branch, w, &local_ops, &t->share);
	memset((char *)p + sizeof(p->branch), 0, sizeof(*p) - sizeof(p->branch));
	p->txn = t;
	p->is_here = true;
	p->node_id = cw != NULL ? topology_node(cw->topology, cw->self)->id : 0;
	if (!equip(p, uses) || branch_delays_move(&p->branch) ||
	    !key_wait_begin(w, &p->branch.wait)) {
		release(p);
		parts_free(t);
		return false;
	}
	p->has_branch = p->holds = true;
	p->branch.view = route_view_of(w);
	p->branch.state = BRANCH_HOLDING;
	on_running(&p->branch);
	scope = (struct write_scope){.claim = &p->branch.wait.claim};
	write_scope_enter(&scope, w->store);
	branch_start_clock(&p->branch);
	write_scope_leave(&scope);
	return true;
}

/* Whether the further keys of T need only their locks: no guard, item source, flash, or gate. */
static bool
may_grow_at_once(struct txn *t)
{
	struct worker *w = t->worker;
	struct part *p = t->parts;
	unsigned uses = 0;

	if (t->part_count != 1 || !p->is_here || !p->holds || p->steps > 0 || !p->branch.is_open ||
	    t->keys.failed || t->scope.has_widened || w->server->source != NULL || w->flash != NULL)
		return false;
	for (size_t i = t->locked; i < txn_key_count(t); i++)
		uses |= txn_key_at(t, i)->use;
	if (uses & ~(unsigned)USE_WRITES)
		return false;
	if (uses != 0 && !p->branch.writes && (!passes_gate(w, uses) || barrier_delays(w)))
		return false;
	return txn_check_groups(t) && branch_may_step(&p->branch);
}

/* Locks the first key that T lacks. False if it is another node's or not free, or memory is out. */
static bool
lock_next_key(struct txn *t)
{
	const struct slice name = txn_key_name(t, t->locked);
	struct worker *w = t->worker;
	struct part *p = t->parts;
	struct branch *b = &p->branch;
	const bool writes = b->writes || (txn_key_at(t, t->locked)->use & USE_WRITES);
	struct store_key key = store_key(w->store, name.ptr, name.len);
	struct store_lock *lock;

	if ((w->cluster != NULL && route(w, &key, false) != ROUTE_LOCAL) ||
	    (lock = branch_spare_locks(b, 1)) == NULL)
		return false;
	lock->note.hash = key.hash;
	if (!store_claim_extend(w->store, &b->wait.claim, lock, !writes))
		return false;
	b->growths->count++;
	b->writes = p->writes = writes;
	if (w->cluster != NULL) {
		part_write_key(p, t->locked, 0);
		b->lost_reply |= p->message.failed;
		branch_add_keys(b, buffer_bytes(&p->message));
		p->message.len = 0;
		branch_note_locks(b);
	}
	t->locked++;
	return !b->lost_reply;
}

bool
txn_grow_at_once(struct txn *t)
{
	ASSERT(t->phase == PHASE_RUN);
	if (!may_grow_at_once(t))
		return false;
	while (t->locked < txn_key_count(t))
		if (!lock_next_key(t))
			return false;
	return true;
}

bool
txn_unlock_at_once(struct txn *t)
{
	struct part *p = t->parts;

	if (t->part_count != 1 || !p->has_kit || p->steps > 0 || txn_has_reserved(t) ||
	    !passes_gate(t->worker, p->branch.writes ? USE_WRITES : 0) ||
	    !branch_may_step(&p->branch))
		return false;
	on_running(&p->branch);
	release(p);
	return true;
}
