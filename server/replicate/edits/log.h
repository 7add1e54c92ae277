/* server/replicate/edits/log.h: the edit logs, and how far each peer has them.
 *
 * A key's point on the ring chooses its log. Any worker appends, and the worker with the log's
 * number sends. An entry has an empty key: its payload is a record, its SEQNO is the epoch of
 * the write, and its WRITER is 1 if the next entry belongs to the same group.
 *
 * The writer also puts a *marker* (BACKLOG_LOGGED) into its own backlog. Its payload is a struct
 * edit_place. Waits and the replication lag follow the markers.
 */
#ifndef SERVER_REPLICATE_EDITS_LOG_H
#define SERVER_REPLICATE_EDITS_LOG_H

#include "server/replicate/edits/job.h"
#include "server/replicate/state.h"

struct edit_place {
	uint64_t position; /* the end of the entry */
	uint64_t log;
};

struct edit_log {
	struct lock lock; /* guards ENTRIES, and the followers of this log */
	struct backlog entries;
	uint64_t group_begin; /* the end of the last whole group */
	uint64_t *recent;     /* atomic; by the key's hash: a position behind its last entry */

	/* Atomic. */
	bool signalled;   /* the log's worker knows that there is something to send */
	bool hurries;     /* a client waits for it */
	uint64_t applied; /* the position of the slowest peer that keeps acknowledging */
	uint64_t
	    prompted; /* the peers have the entries before it, or will acknowledge them at once */
	uint64_t needed; /* what the slowest connected peer is sent next, even if it is silent */
	uint64_t spent;  /* every peer has acknowledged the entries before it; at most NEEDED */
	uint64_t large_end, large_bytes; /* of the largest recent group */
	uint64_t epoch; /* of the latest placement by which entries were sent or skipped */
	uint64_t
	    refused; /* for the log's worker: ~(pools with new refusals in any log); 0 = none */

	/* The log's worker only. */
	uint64_t reclaim_at, reclaim_head;
	bool is_busy;  /* SIGNALLED stays set, and the worker looks at the log for each batch */
	bool has_work; /* a sender has more to do than the next batch */
	bool has_acks; /* a peer has acknowledged something that the writers have not been told */
};

/* One peer's state in one log. */
struct edit_follower {
	uint64_t incarnation; /* of the peer */
	struct jobs jobs;

	/* Atomic. The peer has applied the entries before ACKED, except for keys that have a job or
	 * a refusal. Stores release, so that a reader finds those. */
	uint64_t acked;
	bool fit; /* the link is up, and its last ACK lacked ACK_UNFIT */

	uint64_t
	    noted; /* atomic: it has the notes (../notes.h) that the log's worker made before this time */
};

/* False if memory is out. The two _fini functions accept that state. */
bool edit_logs_init(struct replicate *r);
void edit_logs_fini(struct replicate *r);
bool edit_followers_init(const struct replicate *r, struct replicate_peer *peer);
void edit_followers_fini(const struct replicate *r, struct replicate_peer *peer);

/* A link to PEER has come up. A new INCARNATION follows all logs from their present ends, because
 * a resync brings it the rest. */
void edit_followers_meet(struct replicate *r, struct replicate_peer *peer, uint64_t incarnation);

/* Whether this process has had a logged change, a group or a job. Others skip all of this. */
static inline bool
edit_logs_are_used(const struct replicate *r)
{
	return unlikely(load_relaxed(&r->uses_logs));
}

static inline void
edit_logs_use(struct replicate *r)
{
	if (!load_relaxed(&r->uses_logs))
		store_relaxed(&r->uses_logs, true);
}

static inline unsigned
edit_log_of(const struct replicate *r, uint32_t point)
{
	return point % r->options.workers;
}

/* Clears the flag SIGNALLED or HURRIES, and returns whether it was set. The exchange pairs with that
 * in edit_logs_signal. */
static inline bool
edit_log_lowers(bool *flag)
{
	return load_relaxed(flag) && __atomic_exchange_n(flag, false, __ATOMIC_ACQ_REL);
}

/* The most bytes of records that one change or group may append without edit_log_admit. */
static inline size_t
edit_log_room(const struct replicate *r)
{
	const uint64_t quarter = r->log_share / 4;

	return quarter < STORE_VALUE_MAX ? quarter : STORE_VALUE_MAX;
}

/* ---------------------------------------------------------------- writers */

/* Fetches into the CPU's cache what edit_log_append will write for KEY. */
void edit_log_prefetch(const struct edit_log *log, const struct store_key *key);

/* For a large group: has the kernel provide LEN bytes of LOG, from OFFSET behind its head on. */
void edit_log_prefault(const struct replicate *r, struct edit_log *log, size_t offset, size_t len);

/* Makes room for a large group of so many BYTES in LOG, until all peers have it. The group
 * would otherwise overwrite its own beginning, and every peer would have a gap. Hold LOG's lock
 * until it is appended. */
void edit_log_fit(struct replicate *r, struct edit_log *log, size_t bytes);

/* Makes room for a record of SIZE bytes beyond edit_log_room, so that it overwrites nothing that a
 * connected peer lacks. False if the logs cannot grow so far. Hold LOG's lock until it is appended. */
bool edit_log_admit(struct replicate *r, struct edit_log *log, size_t size);

/* Appends an entry and its marker, and returns room for the SIZE bytes of its record. The caller
 * holds the lock of POINT's log. */
char *edit_log_append(struct replicate_worker *w, const struct store_key *key, uint32_t point,
    uint64_t seqno, size_t size, bool more);

/* At the end of W's turn: wakes the workers that have something of W's to send. If a peer reads a
 * log more slowly than it is written, this pauses W for a moment. */
void edit_logs_signal(struct replicate_worker *w);

/* Wakes the workers that wait for acknowledgements of any log. */
void edit_logs_tell_writers(struct replicate_worker *w);

/* Releases the memory of W's log while it is quiet. */
void edit_log_reclaim(struct replicate_worker *w);

/* ---------------------------------------------------------------- questions */

/* Whether a change of KEY may still be on its way to the peer through a group or a log. The item
 * must not overtake that change. Ask after looking at the item. */
bool edit_is_in_flight(const struct replica_session *session, const struct store_key *key);

/* Advances SESSION->settled over the markers whose entries the peer has acknowledged. */
void edit_logs_settle(struct replica_session *session);

/* Whether the peer may lack a change although it is before SESSION->settled. */
bool edit_logs_owe(const struct replica_session *session);

/* Whether the peer has the change E of the worker's backlog, which the stream has passed. Sets
 * E->refused if it will not get it. */
bool edit_is_confirmed(const struct replica_session *session, struct backlog_entry *e);

#endif
