/* slab/locks/keylock.h: key locks and interests: the face of the store for transactions.
 *
 * A thread holds one stripe at a time, for microseconds. A *claim* locks any number of keys for as
 * long as it likes, and blocks no thread. Each key has a queue of claims. A claim joins the queues
 * of all its keys in one step and is *granted* when it is first in all of them. So claims are served
 * in order, and those of one store cannot deadlock (Ren, Thomson and Abadi, "Lightweight Locking for
 * Main Memory Database Systems", 2012).
 *
 * A lock keeps out three kinds of access by other threads:
 *
 *	slab/look.h            fails, because the sequence of the stripe stays odd
 *	store_set, store_put   return STORE_BUSY, unless they append or apply a peer's change
 *	all other calls        are made between store_admit and store_dismiss
 *
 * Replication, walks, flushes and eviction ignore locks. Keys are told apart by their 64-bit hash.
 */
#ifndef SLAB_LOCKS_KEYLOCK_H
#define SLAB_LOCKS_KEYLOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "slab/store.h"

/* A place in the queue of one key. The key's stripe guards it. */
struct key_note {
	uint64_t hash;
	struct key_note *next, *prev; /* the queue, as a ring */
	struct key_note *chain;       /* of the first in a queue: the next key in the same bucket */
};

/* ---------------------------------------------------------------- claims */

struct store_claim;

/* One key of a claim. The caller sets NOTE.hash. */
struct store_lock {
	struct key_note note;
	struct store_claim *claim; /* NULL: the claim has this key twice */
	bool has_reserved;         /* a write under this lock has begun a reservation */
	bool awaits_holds;
};

struct store_claim {
	/* The caller sets these. LOCKS and the claim must not move until store_claim_end. */
	struct store_lock *locks;
	size_t count;

	/* Any thread calls this with a stripe locked. It must not block or call the store. */
	void (*granted)(struct store_claim *claim);

	/* A claim passes those of a lower rank that are not granted. A transaction that holds keys needs
	 * this for further ones, because those claims may be waiting for it. It sets IS_OPEN on all. */
	uint8_t rank;
	bool is_open;
	bool meets_open; /* store_claim_begin has put it behind such a claim */

	/* Its transaction holds keys of other stores. No reservation passes it, and one in front of it
	 * sets MEETS_OPEN. */
	bool holds_others;

	/* Unless it only reads, a claim also waits for the holds on its keys (slab/locks/holds.h). */
	bool only_reads;
	bool is_lone;         /* its holder has one key, on all nodes together */
	bool meets_holds;     /* store_claim_begin has found some */
	const void *pipeline; /* see store_admit_read; may be NULL */
	bool lacks_values;    /* its holder has stopped waiting for stubs (slab/flash/stubs.h) */

	/* The store's own. */
	size_t missing; /* atomic: queues in which it is not first, and keys with holds */
	uint64_t since; /* atomic: see store_claim_stop_expiry; 0 = items expire as usual */
	bool settled;   /* it has been entered */
};

/* Queues CLAIM. True if it is granted at once; otherwise GRANTED is called later. */
bool store_claim_begin(struct store *st, struct store_claim *claim);

/* Grants CLAIM if none of its keys has a queue, or holds that it would wait for. Otherwise CLAIM has
 * not begun. This takes no lock but those of the stripes, and store_claim_begin tries it first. */
bool store_claim_try(struct store *st, struct store_claim *claim);

/* Ends CLAIM, granted or not, and passes its keys on. GRANTED is not called after this. */
void store_claim_end(struct store *st, struct store_claim *claim);

/* From now on, the keys of MORE count as those of CLAIM. Both are granted, and MORE must end first. */
void store_claim_adopt(struct store *st, struct store_claim *claim, struct store_claim *more);

/* Adds LOCK to CLAIM, which is granted and not entered, like store_claim_try and store_claim_adopt for
 * a claim of just LOCK. The caller ends LOCK as such a claim. False if it would have to wait. */
bool store_claim_extend(
    struct store *st, struct store_claim *claim, struct store_lock *lock, bool only_reads);

/* Whether the first in one of CLAIM's queues is another claim that is not granted, or a reservation. */
bool store_claim_is_behind_waiter(struct store *st, const struct store_claim *claim);

/* Between these two, the calling thread may use the keys of CLAIM, which is granted. They nest: pass
 * the result of the first to the second. The first store_claim_enter of a claim lets admitted
 * commands of other threads finish, so it is a quiescent point. */
struct store_claim *store_claim_enter(struct store *st, struct store_claim *claim);
void store_claim_leave(struct store_claim *outer);

/* The claim that the calling thread has entered last, or NULL. */
struct store_claim *store_claim_entered(void);

/* Items under the keys of CLAIM, which is granted, do not expire after NOW, in milliseconds on the
 * store's clock, until CLAIM ends. */
void store_claim_stop_expiry(struct store_claim *claim, uint64_t now);

/* Whether the calling thread has entered a claim whose holder may have several keys. */
bool store_claim_has_several(void);

/* Whether the claim that the calling thread has entered has KEY. */
bool store_claim_has(struct store *st, const struct store_key *key);

/* Whether store_admit, or for READS store_admit_read, would refuse KEY. Only a hint, because other
 * threads lock and unlock keys. */
bool store_is_barred(
    struct store *st, const struct store_key *key, bool reads, const void *pipeline);

/* ---------------------------------------------------------------- reads without a claim */

/* If both return true, none of the N KEYS was locked or changed between the two calls, so reads in
 * between were of one moment. A change of another key can make them false too. */
bool store_stamp_take(
    const struct store *st, const struct store_key *keys, size_t n, uint64_t *stamp);
bool store_stamp_holds(
    const struct store *st, const struct store_key *keys, size_t n, uint64_t stamp);

/* ---------------------------------------------------------------- commands on one key */

/* False if a claim that the calling thread has not entered has locked KEY, or if KEY has holds,
 * which are then recalled. Otherwise no other thread enters a claim with KEY, or adds a hold, before
 * store_dismiss. This writes no memory that threads share, unless the stripe has locks or holds. */
bool store_admit(struct store *st, const struct store_key *key);
void store_dismiss(struct store *st);

/* store_admit for a command that changes nothing. It ignores holds, and passes the claims that wait
 * for them, except those of its own PIPELINE, which may be NULL. */
bool store_admit_read(struct store *st, const struct store_key *key, const void *pipeline);

/* ---------------------------------------------------------------- interests */

/* While it is wanted, a reservation keeps an interest's key for claims with a rank. It is a claim that
 * is never granted, and passes those without a rank. Zeroed, it is in no queue. */
struct store_reservation {
	/* Called like store_interest.changed, and after each call of that. */
	bool (*is_wanted)(struct store_reservation *reservation);

	/* The store's own. */
	struct store_claim claim;
	struct store_lock lock, shadow;
};

/* A reservation also locks the *shadow* of its key's HASH, in the same stripe. A claim of only the
 * shadow waits for the present reservations, and for no other claims of the key. */
static inline uint64_t
store_shadow_of(uint64_t hash)
{
	return hash ^ UINT64_C(1) << 63;
}

/* A request to hear of every change of one key. Expiry and flushes are reported when the dead item
 * is unlinked, at the latest by store_interest_refresh. */
struct store_interest {
	struct key_note note; /* the store's own */

	/* Any thread calls this with the key's stripe locked. It must not block or call the store. */
	void (*changed)(struct store_interest *interest, enum store_event event);

	struct store_reservation *reservation; /* may be NULL; not wanted at the removal */
};

/* INTEREST, whose CHANGED is set, must not move until it is removed. An item that is dead already
 * is not reported. */
void store_interest_add(
    struct store *st, const struct store_key *key, struct store_interest *interest);
void store_interest_remove(struct store *st, struct store_interest *interest);

/* Reports it now if the item under KEY has expired or was flushed. */
void store_interest_refresh(struct store *st, const struct store_key *key);

/* Begins or ends the reservation of INTEREST, whichever is wanted now. */
void store_reservation_update(struct store *st, struct store_interest *interest);

bool store_is_reserved(struct store *st, const struct store_key *key);

#endif
