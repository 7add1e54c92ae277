/* slab/locks/keylock.c: see keylock.h.
 *
 * A command on one key takes no lock to keep claims out. It announces its stripe, then looks at the
 * stripe; a claim marks the stripe, then looks at the announcements. Each side has a full fence
 * between its store and its load, so at least one sees the other:
 *
 *	store_admit                          store_claim_begin, store_claim_enter
 *	  counters->admitted = the stripe      stripe->held = 1
 *	  fence                                fence
 *	  if stripe->held: look for the key    wait while a thread has announced a held stripe
 */
#include <sched.h>

#include "base/progress.h"
#include "slab/entry.h"
#include "slab/expire.h"
#include "slab/locks/notes.h"
#include "slab/thread.h"

#define LOCK_WORK 64u /* as progress */

/* In an announcement, below the bits of the stripe. */
enum { ADMITTED_READ = 1, ADMITTED_WRITE = 2 };

#define PASSED_MAX 256u /* claims */
#define TRIED_MAX  256u /* keys of a claim that is tried before it queues */

static _Thread_local struct store_claim *entered;
static _Thread_local bool is_admitted;
static _Thread_local uint32_t admissions; /* tells one announcement of a stripe from the next */

/* The claim that is first in the queue of HASH, or NULL. */
static struct store_claim *
holder_of(struct stripe *s, uint64_t hash) REQUIRES(s->lock)
{
	const struct store_lock *first = (const void *)notes_first(&s->locks, hash);

	return first != NULL ? first->claim : NULL;
}

/* Either edge of HELD makes readers without a lock start again. */
void
notes_recount(struct stripe *s) NO_LOCK_ANALYSIS
{
	const uint32_t held = s->locks.count > 0;

	s->noted = s->locks.count + s->interests.count + (s->holds != NULL ? s->holds->count : 0);
	if (held == load_relaxed(&s->held))
		return;
	stripe_change(s);
	store_release(&s->held, held); /* pairs with the acquire in store_admit */
}

static struct store_claim *
claim_of(const struct key_note *note)
{
	return ((const struct store_lock *)note)->claim;
}

static bool
is_reservation(const struct key_note *note)
{
	return claim_of(note)->count == 0;
}

static bool
is_reserved(struct stripe *s, uint64_t hash) REQUIRES(s->lock)
{
	const struct key_note *first = notes_first(&s->locks, store_shadow_of(hash)), *note = first;

	for (; note != NULL; note = note->next != first ? note->next : NULL)
		if (is_reservation(note))
			return true;
	return false;
}

/* ---------------------------------------------------------------- claims */

/* Makes CLAIM miss one more key, unless it is granted. */
static bool
set_back(struct store_claim *claim)
{
	size_t missing = load_relaxed(&claim->missing);

	while (missing > 0)
		if (__atomic_compare_exchange_n(&claim->missing, &missing, missing + 1, false,
			__ATOMIC_RELAXED, __ATOMIC_RELAXED))
			return true;
	return false;
}

/* Queues LOCK by the rank of CLAIM. False if its place is the end of the queue. */
static bool
lock_pass(struct stripe *s, struct store_claim *claim, struct store_lock *lock) REQUIRES(s->lock)
{
	struct key_note *first = notes_first(&s->locks, lock->note.hash), *note = first;

	for (; note != NULL; note = note->next != first ? note->next : NULL) {
		struct store_claim *other = ((struct store_lock *)note)->claim;

		lock->claim = other != claim ? claim : NULL;
		if (other == claim)
			return true;
		if (other->rank < claim->rank && (note != first || set_back(other))) {
			notes_insert(&s->locks, &lock->note, note);
			(void)add_relaxed(&claim->missing, note != first);
			return true;
		}
	}
	return false;
}

/* The last claim in the queue of FIRST, apart from reservations. */
static const struct store_claim *
last_claim(const struct key_note *first)
{
	const struct key_note *note = first->prev;

	while (note != first && is_reservation(note))
		note = note->prev;
	return claim_of(note);
}

/* The caller holds CLAIMS, so an earlier lock of the same claim is the last in its queue. */
static void
lock_queue(struct store *st, struct store_claim *claim, struct store_lock *lock)
{
	struct stripe *s = stripe_of(st, lock->note.hash);
	const struct key_note *first;

	stripe_lock(s);
	first = notes_first(&s->locks, lock->note.hash);
	claim->meets_open |= first != NULL && ((const struct store_lock *)first)->claim != claim &&
	    ((const struct store_lock *)first)->claim->is_open;
	claim->meets_open |=
	    claim->holds_others && claim->rank == 0 && is_reserved(s, lock->note.hash);
	lock->has_reserved = lock->awaits_holds = false;
	if (first != NULL && last_claim(first) == claim) {
		lock->claim = NULL;
	} else if (likely(claim->rank == 0) || !lock_pass(s, claim, lock)) {
		lock->claim = claim;
		if (!notes_add(&s->locks, &lock->note))
			(void)add_relaxed(&claim->missing, 1);
		notes_recount(s);
	}
	if (unlikely(s->holds != NULL) && lock->claim != NULL && !claim->only_reads &&
	    holds_recall(s, lock->note.hash, true)) {
		claim->meets_holds = lock->awaits_holds = true;
		(void)add_relaxed(&claim->missing, 1);
	}
	stripe_unlock(s);
}

/* Acquire and release: the new holder sees what the holders of all its keys have written. */
static bool
got_last_key(struct store_claim *claim)
{
	return __atomic_sub_fetch(&claim->missing, 1, __ATOMIC_ACQ_REL) == 0;
}

/* Makes LOCK the first in its queue. False if another claim is there, or a hold. */
static ALWAYS_INLINE bool
lock_if_free(struct store *st, struct store_claim *claim, struct store_lock *lock, bool only_reads)
{
	struct stripe *s = stripe_of(st, lock->note.hash);
	const struct store_claim *holder;
	bool is_free;

	stripe_lock(s);
	holder = s->locks.count > 0 ? holder_of(s, lock->note.hash) : NULL;
	is_free = holder == NULL &&
	    (likely(s->holds == NULL) || only_reads || !holds_exist(s, lock->note.hash));
	lock->has_reserved = lock->awaits_holds = false;
	lock->claim = is_free ? claim : NULL;
	if (is_free) {
		(void)notes_add(&s->locks, &lock->note);
		notes_recount(s);
	}
	stripe_unlock(s);
	return is_free || holder == claim;
}

/* This needs no CLAIMS. Other claims take CLAIM for granted, so none passes it, and it waits for none. */
bool
store_claim_try(struct store *st, struct store_claim *claim)
{
	size_t taken = 0;

	claim->missing = claim->since = 0;
	claim->settled = claim->meets_open = claim->meets_holds = false;
	while (taken < claim->count &&
	    lock_if_free(st, claim, &claim->locks[taken], claim->only_reads))
		taken++;
	progress_add(taken * LOCK_WORK);
	if (taken < claim->count)
		store_claim_end(st, &(struct store_claim){.locks = claim->locks, .count = taken});
	return taken == claim->count;
}

bool
store_claim_begin(struct store *st, struct store_claim *claim)
{
	if (claim->count <= TRIED_MAX && store_claim_try(st, claim))
		return true;
	claim->missing = 1; /* so that no other thread grants it before it is in all queues */
	claim->since = 0;
	claim->settled = claim->meets_open = claim->meets_holds = false;
	lock_take(&st->claims_lock);
	for (size_t i = 0; i < claim->count; i++) {
		lock_queue(st, claim, &claim->locks[i]);
		progress_add(LOCK_WORK);
	}
	lock_release(&st->claims_lock);
	return got_last_key(claim);
}

static void
lock_remove(struct stripe *s, struct store_lock *lock) REQUIRES(s->lock)
{
	struct store_lock *next = (struct store_lock *)notes_remove(&s->locks, &lock->note);

	if (next != NULL && got_last_key(next->claim))
		next->claim->granted(next->claim);
	notes_recount(s);
}

void
keylock_holds_ended(struct stripe *s, uint64_t hash)
{
	struct key_note *first = notes_first(&s->locks, hash), *note = first;

	for (; note != NULL; note = note->next != first ? note->next : NULL) {
		struct store_lock *lock = (struct store_lock *)note;
		const bool has_waited = lock->awaits_holds;

		lock->awaits_holds = false;
		if (has_waited && got_last_key(lock->claim))
			lock->claim->granted(lock->claim);
	}
}

static void
lock_pass_on(struct store *st, struct store_lock *lock)
{
	struct stripe *s = stripe_of(st, lock->note.hash);

	stripe_lock(s);
	lock_remove(s, lock);
	stripe_unlock(s);
	progress_add(LOCK_WORK);
}

/* A claim that ends while it waits could get its last key just now. It is in no position to use it,
 * so it is made to miss one more. */
void
store_claim_end(struct store *st, struct store_claim *claim)
{
	ASSERT(entered != claim);
	(void)add_relaxed(&claim->missing, 1);
	for (size_t i = 0; i < claim->count; i++)
		if (claim->locks[i].claim != NULL)
			lock_pass_on(st, &claim->locks[i]);
}

void
store_claim_adopt(struct store *st, struct store_claim *claim, struct store_claim *more)
{
	for (struct store_lock *lock = more->locks; lock < more->locks + more->count; lock++) {
		struct stripe *s = stripe_of(st, lock->note.hash);

		stripe_lock(s);
		if (lock->claim != NULL)
			lock->claim = claim;
		stripe_unlock(s);
	}
	claim->settled = false;
	claim->lacks_values |= more->lacks_values;
}

bool
store_claim_extend(
    struct store *st, struct store_claim *claim, struct store_lock *lock, bool only_reads)
{
	ASSERT(entered != claim && load_relaxed(&claim->missing) == 0);
	progress_add(LOCK_WORK);
	claim->settled = false;
	return lock_if_free(st, claim, lock, only_reads);
}

bool
store_claim_is_behind_waiter(struct store *st, const struct store_claim *claim)
{
	bool found = false;

	for (size_t i = 0; !found && i < claim->count; i++) {
		const uint64_t hash = claim->locks[i].note.hash;
		struct stripe *s = stripe_of(st, hash);
		const struct store_claim *first;

		stripe_lock(s);
		first = holder_of(s, hash);
		found = first != NULL && first != claim && load_relaxed(&first->missing) > 0;
		stripe_unlock(s);
	}
	return found;
}

/* Returns when the command that THREAD has announced is over, if its stripe has a lock. That command
 * may be waiting for readers, so this thread pauses. */
static void
let_finish(const struct store *st, const struct thread_counters *thread)
{
	const uint64_t announced = load_acquire(&thread->admitted);

	if (announced == 0 || !load_relaxed(&stripe_of(st, announced)->held))
		return;
	store_thread_pause();
	while (load_acquire(&thread->admitted) == announced)
		(void)sched_yield();
	store_thread_resume();
}

struct store_claim *
store_claim_enter(struct store *st, struct store_claim *claim)
{
	struct store_claim *outer = entered;

	ASSERT(!is_admitted && load_relaxed(&claim->missing) == 0);
	if (!claim->settled) {
		fence_all(&st->claims_fence);
		for (unsigned i = 0; i < thread_count(); i++)
			let_finish(st, &st->threads[i]);
		claim->settled = true;
	}
	entered = claim;
	return outer;
}

void
store_claim_leave(struct store_claim *outer)
{
	entered = outer;
}

struct store_claim *
store_claim_entered(void)
{
	return entered;
}

bool
store_claim_has_several(void)
{
	return entered != NULL && !entered->is_lone;
}

void
store_claim_stop_expiry(struct store_claim *claim, uint64_t now)
{
	store_relaxed(&claim->since, now);
}

static const struct store_claim *
holder_of_key(struct store *st, const struct store_key *key)
{
	struct stripe *s = stripe_of(st, key->hash);
	const struct store_claim *holder;

	stripe_lock(s);
	holder = holder_of(s, key->hash);
	stripe_unlock(s);
	return holder;
}

bool
store_claim_has(struct store *st, const struct store_key *key)
{
	return entered != NULL && holder_of_key(st, key) == entered;
}

/* ---------------------------------------------------------------- reads without a claim
 *
 * A stamp is the sum of the stripes' sequences, which only grow. */

bool
store_stamp_take(const struct store *st, const struct store_key *keys, size_t n, uint64_t *stamp)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < n; i++) {
		/* Pairs with the release in stripe_unlock. */
		const uint32_t sequence = load_acquire(&stripe_of(st, keys[i].hash)->sequence);

		if (sequence & 1)
			return false;
		sum += sequence;
	}
	*stamp = sum;
	return true;
}

bool
store_stamp_holds(const struct store *st, const struct store_key *keys, size_t n, uint64_t stamp)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < n; i++) /* pairs with the fence in stripe_change */
		sum += load_after_loads(&stripe_of(st, keys[i].hash)->sequence);
	return sum == stamp;
}

/* ---------------------------------------------------------------- commands on one key */

/* A claim that only reads may still get the key after a write, and return the newer value. */
static bool
keeps_its_place(const struct store_claim *claim)
{
	return !claim->only_reads || load_relaxed(&claim->missing) > 0;
}

/* No claim can write while the key has holds. A read waits rather than search a long queue. */
static bool
may_pass(struct stripe *s, uint64_t hash, const void *pipeline) REQUIRES(s->lock)
{
	const struct key_note *first = notes_first(&s->locks, hash), *note = first;

	if (!holds_exist(s, hash))
		return false;
	for (unsigned n = 0; pipeline != NULL && note != NULL; n++) {
		if (n == PASSED_MAX ||
		    (claim_of(note)->pipeline == pipeline && keeps_its_place(claim_of(note))))
			return false;
		note = note->next != first ? note->next : NULL;
	}
	return true;
}

static __attribute__((noinline)) bool
bars(struct stripe *s, uint64_t hash, bool reads, const void *pipeline)
{
	const struct store_claim *holder;
	bool barred;

	stripe_lock(s);
	holder = holder_of(s, hash);
	barred = holder != NULL && holder != entered;
	if (reads)
		barred = barred && !may_pass(s, hash, pipeline);
	else
		barred |= holds_recall(s, hash, true);
	stripe_unlock(s);
	return barred;
}

static ALWAYS_INLINE bool
is_barred(struct store *st, const struct store_key *key, bool reads, const void *pipeline)
{
	struct stripe *s = stripe_of(st, key->hash);

	return unlikely(load_acquire(&s->held) || (!reads && load_acquire(&s->holds) != NULL)) &&
	    bars(s, key->hash, reads, pipeline);
}

bool
store_is_barred(struct store *st, const struct store_key *key, bool reads, const void *pipeline)
{
	return is_barred(st, key, reads, pipeline);
}

static ALWAYS_INLINE bool
admit(struct store *st, const struct store_key *key, bool reads, const void *pipeline)
{
	ASSERT(!is_admitted);
	store_release(&thread_counters(st)->admitted,
	    (uint64_t)++admissions << 32 | (key->hash & st->stripe_bits) |
		(reads ? ADMITTED_READ : ADMITTED_WRITE));
	fence_all(&st->claims_fence);
	is_admitted = !is_barred(st, key, reads, pipeline);
	if (!is_admitted)
		store_dismiss(st);
	return is_admitted;
}

bool
store_admit(struct store *st, const struct store_key *key)
{
	return admit(st, key, false, NULL);
}

bool
store_admit_read(struct store *st, const struct store_key *key, const void *pipeline)
{
	return admit(st, key, true, pipeline);
}

bool
keylock_has_admitted_write(struct store *st, const struct stripe *s)
{
	fence_all(&st->claims_fence);
	for (unsigned i = 0; i < thread_count(); i++) {
		const uint64_t announced = load_acquire(&st->threads[i].admitted);

		if ((announced & ADMITTED_WRITE) && stripe_of(st, announced) == s)
			return true;
	}
	return false;
}

bool
keylock_is_in_use(struct store *st, struct stripe *s, uint64_t hash) NO_LOCK_ANALYSIS
{
	if (s->locks.count > 0 && holder_of(s, hash) != NULL)
		return true;
	stripe_change(s);
	fence_all(&st->claims_fence);
	for (unsigned i = 0; i < thread_count(); i++) {
		const uint64_t announced = load_acquire(&st->threads[i].admitted);

		if (announced != 0 && stripe_of(st, announced) == s)
			return true;
	}
	return false;
}

bool
keylock_only_reads(struct store *st)
{
	if (is_admitted)
		return load_relaxed(&thread_counters(st)->admitted) & ADMITTED_READ;
	return entered != NULL && entered->only_reads;
}

void
store_dismiss(struct store *st)
{
	is_admitted = false;
	store_release(&thread_counters(st)->admitted, UINT64_C(0)); /* pairs with let_finish */
}

bool
keylock_bars(struct stripe *s, uint64_t hash) NO_LOCK_ANALYSIS
{
	const struct store_claim *holder = holder_of(s, hash);

	return !is_admitted &&
	    ((holder != NULL && holder != entered) || (s->holds != NULL && holds_exist(s, hash)));
}

bool
keylock_spares(
    const struct store *st, struct stripe *s, uint64_t hash, const struct item *it) NO_LOCK_ANALYSIS
{
	const struct store_claim *holder = holder_of(s, hash);
	const uint64_t since = holder != NULL ? load_relaxed(&holder->since) : 0;

	return since != 0 && !item_flushed(st, it) &&
	    since < item_expiry(it) * UINT64_C(1000) + item_ms(it);
}

/* ---------------------------------------------------------------- reservations */

static void
reserve(struct stripe *s, uint64_t hash, struct store_reservation *r) REQUIRES(s->lock)
{
	struct key_note *first = notes_first(&s->locks, hash), *passed = NULL;

	r->claim = (struct store_claim){.missing = SIZE_MAX / 2};
	r->lock = (struct store_lock){.note.hash = hash, .claim = &r->claim};
	r->shadow = (struct store_lock){.note.hash = store_shadow_of(hash), .claim = &r->claim};
	(void)notes_add(&s->locks, &r->shadow.note);
	while (first != NULL && passed != first) {
		struct key_note *note = passed != NULL ? passed->prev : first->prev;
		struct store_claim *other = claim_of(note);

		if (other->rank > 0 || other->holds_others || (note == first && !set_back(other)))
			break;
		passed = note;
	}
	if (passed != NULL)
		notes_insert(&s->locks, &r->lock.note, passed);
	else
		(void)notes_add(&s->locks, &r->lock.note);
	if (first != NULL && claim_of(first) == entered)
		((struct store_lock *)first)->has_reserved = true;
	notes_recount(s);
}

static void
update_reservation(struct stripe *s, const struct store_interest *interest) REQUIRES(s->lock)
{
	struct store_reservation *r = interest->reservation;

	if (r == NULL || r->is_wanted(r) == (r->lock.claim != NULL))
		return;
	if (r->lock.claim == NULL) {
		reserve(s, interest->note.hash, r);
		return;
	}
	lock_remove(s, &r->shadow);
	lock_remove(s, &r->lock);
	r->lock.claim = NULL;
}

void
store_reservation_update(struct store *st, struct store_interest *interest)
{
	struct stripe *s = stripe_of(st, interest->note.hash);

	stripe_lock(s);
	update_reservation(s, interest);
	stripe_unlock(s);
}

bool
store_is_reserved(struct store *st, const struct store_key *key)
{
	struct stripe *s = stripe_of(st, key->hash);
	bool found;

	if (likely(!load_relaxed(&s->held)))
		return false;
	stripe_lock(s);
	found = is_reserved(s, key->hash);
	stripe_unlock(s);
	return found;
}

/* ---------------------------------------------------------------- interests */

void
store_interest_add(
    struct store *st, const struct store_key *key, struct store_interest *interest) NO_LOCK_ANALYSIS
{
	struct stripe *s = stripe_of(st, key->hash);
	struct store_entry entry;

	interest->note.hash = key->hash;
	entry_open(st, key, &entry);
	(void)notes_add(&s->interests, &interest->note);
	notes_recount(s);
	store_leave(&entry);
}

void
store_interest_remove(struct store *st, struct store_interest *interest)
{
	struct stripe *s = stripe_of(st, interest->note.hash);

	stripe_lock(s);
	(void)notes_remove(&s->interests, &interest->note);
	notes_recount(s);
	stripe_unlock(s);
}

void
store_interest_refresh(struct store *st, const struct store_key *key)
{
	struct store_entry entry;

	entry_open(st, key, &entry);
	store_leave(&entry);
}

void
interests_tell_all(struct stripe *s, uint64_t hash, enum store_event event) NO_LOCK_ANALYSIS
{
	struct key_note *first = notes_first(&s->interests, hash);

	if (s->holds != NULL)
		(void)holds_recall(s, hash, false);
	for (struct key_note *note = first; note != NULL;
	     note = note->next != first ? note->next : NULL) {
		struct store_interest *interest = (struct store_interest *)note;

		interest->changed(interest, event);
		update_reservation(s, interest);
	}
}
