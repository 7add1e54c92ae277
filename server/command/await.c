/* server/command/await.c: see await.h. */
#include "server/command/await.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/monotonic.h"
#include "server/flash/flash.h"
#include "slab/locks/holds.h"

/* So many grants are served in a row before the worker turns to its sockets. */
#define GRANTS_AT_ONCE 256u

/* A claim of a few keys tries so often before it queues. After a failure, none does for a while. */
#define SPIN_KEYS_MAX 4u
#define SPIN_TRIES    512u
#define SPIN_REST_US  1000u

#define DISK_RETRY_MS 2u

/* A client's command that waits for its key. */
struct conn_wait {
	struct key_wait wait; /* the first member */
	struct store_lock lock;
	struct conn *conn;
	struct segment *slot; /* empty; its weight makes the connection full */
	LIST_ENTRY(conn_wait) entry;
	bool has_run; /* only its reply waits, in front of SLOT */
};

static _Thread_local const struct conn *unserved; /* see await_take_served */
static _Thread_local const struct conn *staying;  /* see await_stay */
static _Thread_local bool barred_reads;           /* see await_barred_reads */
static _Thread_local bool was_delayed;

/* ---------------------------------------------------------------- the first claim */

static bool
all_look_for_locks(const struct server *server)
{
	/* Pairs with the addition in look_for_locks: those workers have finished their commands. */
	return load_acquire(&server->awaiting_workers) >= server->worker_count;
}

/* The first worker tells the others to follow, and the last one tells them that all have. */
static void
look_for_locks(struct worker *w)
{
	struct server *server = w->server;
	const uint32_t count = __atomic_add_fetch(&server->awaiting_workers, 1, __ATOMIC_ACQ_REL);

	w->awaits.on = true;
	if (count != 1 && count != server->worker_count)
		return;
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

bool
await_prepare(struct worker *w)
{
	if (unlikely(!w->awaits.on))
		look_for_locks(w);
	return all_look_for_locks(w->server);
}

/* ---------------------------------------------------------------- grants */

/* Any thread. */
static void
on_granted(struct store_claim *claim)
{
	struct key_wait *wait = (struct key_wait *)claim;
	struct worker_awaits *a = &wait->worker->awaits;
	bool asleep;

	lock_take(&a->lock);
	asleep = TAILQ_EMPTY(&a->grants) && !a->serving;
	wait->ready = true;
	TAILQ_INSERT_TAIL(&a->grants, wait, entry);
	lock_release(&a->lock);
	if (asleep)
		worker_wake(wait->worker);
}

static void
on_loaded(struct flash_wait *load)
{
	struct key_wait *wait = (void *)((char *)load - offsetof(struct key_wait, load));

	on_granted(&wait->claim);
}

/* WAIT has its keys. False if it is granted once more, when their values have come. */
static __attribute__((noinline)) bool
load_values(struct key_wait *wait)
{
	wait->needs_values = false;
	wait->load = (struct flash_wait){.done = on_loaded};
	return flash_wait_begin(wait->worker, &wait->load, &wait->claim);
}

/* Another worker holds the key of a short write for microseconds. Once a claim queues, all later ones
 * must too. Each pass between workers then takes a turn, and each turn asks for a sync. */
static __attribute__((noinline)) bool
spin_for_keys(struct key_wait *wait)
{
	static _Thread_local uint64_t rests_until;
	const struct worker *w = wait->worker;

	if (wait->claim.count > SPIN_KEYS_MAX || w->server->worker_count == 1)
		return false;
	for (unsigned i = 0; i < SPIN_TRIES; i++) {
		if (store_claim_try(w->store, &wait->claim))
			return true;
		if (i == 0 && monotonic_us() < rests_until)
			return false;
	}
	rests_until = monotonic_us() + SPIN_REST_US;
	return false;
}

static bool
queue(struct key_wait *wait)
{
	if (unlikely(wait->worker->holds_writes) && spin_for_keys(wait))
		return true;
	if (store_claim_begin(wait->worker->store, &wait->claim))
		return true;
	if (unlikely(wait->claim.meets_holds))
		wait->held_since = monotonic_us();
	return false;
}

static void
count_held(struct worker *w, struct key_wait *wait)
{
	const uint64_t us = monotonic_us() - wait->held_since;

	wait->held_since = 0;
	counter_add(w, grant_write_waits, 1);
	counter_add(w, grant_write_wait_us, us);
	counter_add(w, grant_write_waits_over_1ms, us > 1000);
	counter_add(w, grant_write_waits_over_10ms, us > 10000);
	counter_add(w, grant_write_waits_over_50ms, us > 50000);
}

bool
key_wait_begin(struct worker *w, struct key_wait *wait)
{
	ASSERT(worker_is_own(w) && wait->worker == NULL);
	wait->worker = w;
	wait->claim.granted = on_granted;
	wait->ready = wait->delayed = false;
	wait->held_since = 0;
	wait->needs_values = unlikely(w->flash != NULL) && !wait->skips_values;
	wait->early = !await_prepare(w) || !TAILQ_EMPTY(&w->awaits.early);
	if (likely(!wait->early))
		return queue(wait) && (likely(!wait->needs_values) || load_values(wait));
	TAILQ_INSERT_TAIL(&w->awaits.early, wait, entry);
	return false;
}

/* After store_claim_end no other thread touches WAIT, so READY can be read without the lock. */
void
key_wait_end(struct key_wait *wait)
{
	struct worker *w = wait->worker;

	if (w == NULL)
		return;
	if (unlikely(w->flash != NULL))
		flash_wait_cancel(w, &wait->load);
	if (unlikely(wait->early))
		TAILQ_REMOVE(&w->awaits.early, wait, entry);
	else
		store_claim_end(w->store, &wait->claim);
	if (unlikely(wait->delayed))
		TAILQ_REMOVE(&w->awaits.delayed, wait, entry);
	if (wait->ready) {
		lock_take(&w->awaits.lock);
		TAILQ_REMOVE(&w->awaits.grants, wait, entry);
		lock_release(&w->awaits.lock);
	}
	wait->worker = NULL;
}

void
key_wait_yield(struct key_wait *wait)
{
	ASSERT(!wait->early && !wait->ready);
	wait->worker->awaits.yielded = true;
	wait->worker->yield.is_due = true;
	on_granted(&wait->claim);
}

void
key_wait_delay(struct key_wait *wait)
{
	ASSERT(!wait->early && !wait->ready && !wait->delayed);
	wait->delayed = true;
	TAILQ_INSERT_TAIL(&wait->worker->awaits.delayed, wait, entry);
}

void
await_end_delays(struct worker *w)
{
	struct key_wait *wait;

	while ((wait = TAILQ_FIRST(&w->awaits.delayed)) != NULL) {
		TAILQ_REMOVE(&w->awaits.delayed, wait, entry);
		wait->delayed = false;
		on_granted(&wait->claim);
	}
}

static void
queue_early(struct worker *w)
{
	struct key_wait *wait;

	while ((wait = TAILQ_FIRST(&w->awaits.early)) != NULL) {
		TAILQ_REMOVE(&w->awaits.early, wait, entry);
		wait->early = false;
		if (queue(wait))
			on_granted(&wait->claim);
	}
}

/* Takes the oldest grant. NULL if there is none, or if the worker has had ENOUGH. */
static struct key_wait *
next_grant(struct worker *w, bool enough)
{
	struct worker_awaits *a = &w->awaits;
	struct key_wait *wait;

	lock_take(&a->lock);
	wait = TAILQ_FIRST(&a->grants);
	a->serving = wait != NULL && !enough;
	if (a->serving) {
		TAILQ_REMOVE(&a->grants, wait, entry);
		wait->ready = false;
	}
	lock_release(&a->lock);
	if (wait != NULL && enough)
		worker_wake(w);
	return enough ? NULL : wait;
}

/* The grants are served next, so they need not wake the worker. */
static void
take_loads(struct worker *w)
{
	lock_take(&w->awaits.lock);
	w->awaits.serving = true;
	lock_release(&w->awaits.lock);
	flash_woken(w);
}

void
await_wake(struct worker *w)
{
	struct key_wait *wait;

	ASSERT(worker_is_own(w));
	if (likely(load_relaxed(&w->server->awaiting_workers) == 0))
		return;
	if (!w->awaits.on)
		look_for_locks(w);
	if (all_look_for_locks(w->server))
		queue_early(w);
	if (unlikely(w->flash != NULL))
		take_loads(w);
	w->awaits.yielded = false;
	for (unsigned n = 0;
	     (wait = next_grant(w, n == GRANTS_AT_ONCE || w->awaits.yielded)) != NULL; n++) {
		if (unlikely(wait->held_since != 0))
			count_held(w, wait);
		if (likely(!wait->needs_values) || load_values(wait))
			wait->granted(wait);
	}
}

/* ---------------------------------------------------------------- commands */

/* The newest wait is the first in the list, and is what callers usually look for. */
static struct conn_wait *
wait_of(const struct conn *c)
{
	struct conn_wait *cw;

	if (!conn_full(c))
		return NULL;
	LIST_FOREACH(cw, &c->worker->awaits.conns, entry)
		if (cw->conn == c && !cw->has_run)
			return cw;
	return NULL;
}

static void
wait_free(struct conn_wait *cw)
{
	key_wait_end(&cw->wait);
	free(cw);
}

/* The connection holds the key while it runs, and never waits with it. */
static void
resume(struct key_wait *wait)
{
	struct conn_wait *cw = (struct conn_wait *)wait;
	struct conn *c = cw->conn;
	struct worker *w = c->worker;

	LIST_REMOVE(cw, entry);
	if (!cw->has_run && !c->out.broken && c->state != CONN_CLOSING) {
		struct store_claim *outer = store_claim_enter(w->store, &wait->claim);

		outq_slot_close(&c->out, &w->source, cw->slot);
		w->awaits.resumed = c;
		c->waiting = false;
		conn_resume(c);
		w->awaits.resumed = NULL;
		store_claim_leave(outer);
	} else if (!c->out.broken) {
		outq_slot_close(&c->out, &w->source, cw->slot);
	}
	wait_free(cw);
	worker_queue_turn(w, c);
}

/* Returns a wait that has not begun. NULL if memory is out. */
static struct conn_wait *
wait_new(struct conn *c, const uint64_t *hash, bool has_run)
{
	struct worker *w = c->worker;
	struct segment *slot = outq_slot(&c->out, &w->source, CONN_OUTPUT_LIMIT + 1);
	struct conn_wait *cw = slot != NULL ? malloc(sizeof(*cw)) : NULL;

	if (cw == NULL) {
		c->out.broken = true;
		return NULL;
	}
	if (!has_run)
		outq_slot_flush_now(slot);
	*cw = (struct conn_wait){
	    .wait = {.claim = {.locks = &cw->lock, .count = hash != NULL},
		.granted = resume,
		.skips_values = true},
	    .lock.note.hash = hash != NULL ? *hash : 0,
	    .conn = c,
	    .slot = slot,
	    .has_run = has_run,
	};
	LIST_INSERT_HEAD(&w->awaits.conns, cw, entry);
	return cw;
}

/* HASH is NULL to wait only for the next turn. */
static void
wait_for_key(struct conn *c, const uint64_t *hash, bool has_run)
{
	struct conn_wait *cw = wait_new(c, hash, has_run);
	struct worker *w = c->worker;

	if (cw == NULL)
		return;
	w->awaits.yielded |= hash == NULL;
	if (key_wait_begin(w, &cw->wait))
		on_granted(&cw->wait.claim);
	counter_add(w, lock_waits, hash != NULL && !has_run && !cw->wait.claim.meets_holds);
}

void
await_turn(struct conn *c)
{
	wait_for_key(c, NULL, false);
}

void
await_stay(const struct conn *c)
{
	ASSERT(!c->inner && conn_full(c) && staying == NULL);
	staying = c;
}

bool
await_take_stay(const struct conn *c)
{
	if (staying != c)
		return false;
	staying = NULL;
	return true;
}

void
await_bar(struct conn *v, const struct store_key *key)
{
	ASSERT(v->inner);
	(void)outq_slot(&v->out, &v->worker->source, CONN_OUTPUT_LIMIT + 1);
	v->met_lock = true;
	barred_reads = was_delayed = false;
	v->worker->awaits.barred_hash = key->hash;
}

void
await_delay(struct conn *c, const struct store_key *key)
{
	struct conn_wait *cw;

	if (c->inner)
		await_bar(c, key);
	else if ((cw = wait_new(c, NULL, false)) != NULL && key_wait_begin(c->worker, &cw->wait))
		key_wait_delay(&cw->wait);
	was_delayed = true;
}

static void
on_retry(struct alarm *alarm)
{
	struct worker *w = (void *)((char *)alarm - offsetof(struct worker, awaits.retry));

	alarm->ring = NULL;
	await_end_delays(w);
}

void
await_disk(struct conn *c, const struct store_key *key)
{
	struct worker *w = c->worker;

	await_delay(c, key);
	if (w->awaits.retry.ring != NULL)
		return;
	w->awaits.retry.ring = on_retry;
	alarm_set(w, &w->awaits.retry, worker_clock_ms(w) + DISK_RETRY_MS);
}

/* All clients of another node share its link, so a forwarded value does not wait. */
bool
await_flash_room(struct conn *c, size_t size)
{
	if (likely(c->worker->flash == NULL) || c->inner ||
	    !flash_delays_value(c->worker->server->flash, size))
		return false;
	if (wait_of(c) == NULL)
		await_disk(c, NULL);
	return true;
}

bool
await_was_delayed(void)
{
	return was_delayed;
}

bool
await_admit(struct conn *c, const struct store_key *key, bool reads)
{
	struct worker *w = c->worker;

	w->awaits.resumed = NULL;
	if (likely(!w->awaits.bars_all) &&
	    likely(reads ? store_admit_read(w->store, key, c->inner ? w->awaits.pipeline : NULL)
			 : store_admit(w->store, key)))
		return true;
	if (c->inner)
		await_bar(c, key);
	else if (wait_of(c) == NULL)
		wait_for_key(c, &key->hash, false);
	barred_reads = reads;
	return false;
}

/* After a timeout, the command runs with the stub, and misses. */
bool
await_value(struct conn *c, const struct store_key *key, bool reads)
{
	const struct store_claim *entered = store_claim_entered();
	struct worker *w = c->worker;
	struct conn_wait *cw;

	if (!store_has_stub(w->store, key) ||
	    (entered != NULL && entered->lacks_values && store_claim_has(w->store, key)))
		return true;
	store_dismiss(w->store);
	if (c->inner) {
		await_bar(c, key);
	} else if (wait_of(c) == NULL && (cw = wait_new(c, &key->hash, false)) != NULL) {
		cw->wait.skips_values = false;
		cw->wait.claim.only_reads = reads;
		if (key_wait_begin(w, &cw->wait))
			on_granted(&cw->wait.claim);
	}
	barred_reads = reads;
	return false;
}

bool
await_barred_reads(void)
{
	return barred_reads;
}

bool
command_waits(const struct conn *c)
{
	return c->inner ? c->met_lock : wait_of(c) != NULL;
}

bool
await_take_barred(struct conn *v, uint64_t *hash)
{
	ASSERT(v->inner);
	if (!command_waits(v))
		return false;
	*hash = v->worker->awaits.barred_hash;
	v->met_lock = false;
	outq_clear(&v->out, &v->worker->source);
	return true;
}

static void
hold_reply(struct conn *c, uint64_t hash)
{
	if (c->inner) {
		unserved = c;
		c->worker->awaits.barred_hash = hash;
	} else {
		wait_for_key(c, &hash, true);
	}
}

void
await_served(struct conn *c, const struct store_key *key)
{
	if (c->state == CONN_COMMANDS && !command_waits(c))
		hold_reply(c, store_shadow_of(key->hash));
}

void
await_invalidated(struct conn *c, const struct store_key *key)
{
	if (store_is_held(c->worker->store, key->hash))
		hold_reply(c, key->hash);
}

bool
await_take_served(const struct conn *v, uint64_t *hash)
{
	const bool is_unserved = unserved == v;

	unserved = NULL;
	*hash = v->worker->awaits.barred_hash;
	return is_unserved;
}

/* The output of C may have been cleared, so it need not be full. */
void
await_conn_closed(struct conn *c)
{
	struct conn_wait *cw = LIST_FIRST(&c->worker->awaits.conns), *next;

	for (; cw != NULL; cw = next) {
		next = LIST_NEXT(cw, entry);
		if (cw->conn == c) {
			LIST_REMOVE(cw, entry);
			wait_free(cw);
		}
	}
}
