/* server/replicate/partial/partial.h: when a round may compare only the keys that have changed.
 *
 * While a resync may be due, the node *records* the keys in which it may differ from its peers:
 *
 *	- each key that changes in its store, and each key that a peer sends, applied or not;
 *	- the keys of its earlier writes that some peer has not acknowledged. Each worker adds these
 *	  when it finds that a recording has begun: it *seeds* the recording.
 *
 * The invariant: if two nodes differ in a key of which one of them is the primary, then one of them
 * has recorded the key, or the primary's stream is yet to deliver it. A partial round therefore finds
 * the same differences as a full one, and the verdicts are the same too.
 *
 * A complete full round establishes the invariant. Any event that may break it is a *lapse*, and
 * the next round with that peer is a full one. README.md lists them.
 *
 * Unless a comment says otherwise, any thread may call these functions, without the lock of struct
 * replicate.
 */
#ifndef SERVER_REPLICATE_PARTIAL_PARTIAL_H
#define SERVER_REPLICATE_PARTIAL_PARTIAL_H

#include "server/replicate/partial/changed_keys.h"

struct lacks_round;
struct replica_session;
struct replicate;
struct replicate_peer;
struct replicate_worker;
struct topology;

struct partial {
	struct changed_keys keys;

	/* Atomic. The first two change under the lock of struct replicate. */
	uint64_t recording; /* the number of the present or the last one */
	uint64_t epoch;     /* of the last topology that is accounted for */
	uint64_t ahead;     /* the highest epoch of a frame from a later topology */
	uint64_t lapses;    /* with all peers */

	/* Guarded by that lock. */
	uint64_t needed_at; /* when the recording was last asked for */
	unsigned rounds;    /* that use it */
	bool knows_marks;   /* no frame from a later topology was applied before it began */

	/* The cluster's thread only: the topology before the first change during that recording. */
	struct topology *base;
	uint64_t base_recording;
};

/* A part of struct replicate_peer. All fields are atomic. */
struct partial_peer {
	uint64_t lapses;
	uint64_t
	    covered; /* the lapses before a complete full round, those with all peers included */
	uint64_t answered; /* the lapses before the last such round that the peer began */
	uint64_t since;    /* the last epoch that was a lapse */
	uint64_t epoch, incarnation, recording; /* of the last complete full round */
};

void partial_init(struct replicate *r);
void partial_fini(struct replicate *r);

/* ---------------------------------------------------------------- recording */

static inline bool
partial_records(const struct partial *p)
{
	return unlikely(load_acquire(&p->keys.is_open));
}

/* Whether it records, and has missed no key. */
static inline bool
partial_is_complete(const struct partial *p)
{
	return partial_records(p) && !load_relaxed(&p->keys.is_incomplete);
}

/* Begins a recording, or keeps the present one for a while. Returns whether there is a complete one.
 * The caller holds the lock of R. */
bool partial_begin(struct replicate *r);

/* Adds KEY or NAME to the recording, if there is one. Any lock may be held. */
static inline void
partial_note(struct partial *p, const struct store_key *key)
{
	if (partial_records(p))
		changed_keys_add(&p->keys, key);
}

void partial_note_name(struct replicate *r, struct slice name);

/* A frame of the later topology EPOCH is about to be applied. */
void partial_note_ahead(struct replicate *r, uint64_t epoch);

/* For W's thread. partial_seed must precede anything by which W forgets unacknowledged writes without
 * sending them. A placement whose topology has not come through replicate_pass_topology is a lapse.
 * The tick ends a recording that nobody needs. */
void partial_seed(struct replicate_worker *w);
void partial_take_placement(struct replicate_worker *w, uint64_t epoch);
void partial_tick(struct replicate_worker *w);

/* ---------------------------------------------------------------- lapses */

/* Any lock may be held. */
void partial_lapse(struct replicate_peer *peer);
void partial_lapse_all(struct replicate *r);
uint64_t partial_lapses(const struct replicate_peer *peer);

/* PEER has a new process, which needs a full round in any case. */
void partial_meet(struct replicate_peer *peer);

/* ROUND was a full one, and has left nothing out. */
void partial_note_full_round(struct replica_session *session, const struct lacks_round *round);

/* ---------------------------------------------------------------- rounds; the session's worker */

/* Returns whether the round on SESSION can be partial. If so, the recording stays until
 * partial_release. */
bool partial_acquire(struct replica_session *session);
void partial_release(struct replica_session *session);

/* Whether it still can. */
bool partial_is_possible(const struct replica_session *session);

/* Whether all workers have the placement of W, and with HAS_SEEDS have seeded the recording. */
bool partial_is_ready(const struct replicate_worker *w, bool has_seeds);

#endif
