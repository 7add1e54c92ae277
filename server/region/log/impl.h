/* server/region/log/impl.h: what the files of the region log share. README.md has the design. */
#ifndef SERVER_REGION_LOG_IMPL_H
#define SERVER_REGION_LOG_IMPL_H

#include <stdalign.h>

#include "cluster/topology.h"
#include "server/region/log/log.h"
#include "server/region/log/news.h"

#define LOG_SHARES      16u
#define LOG_CHUNK_BYTES 8192u
#define LOG_RECENT      64u

/* ---------------------------------------------------------------- entries: shares.c */

/*	 0        8        16          18     19     20
 *	 +--------+--------+-----------+------+------+-----+
 *	 | logged |  time  | database  | kind | nkey | key |     padded to a multiple of 8
 *	 +--------+--------+-----------+------+------+-----+
 */
struct log_entry {
	uint64_t logged, time;
	uint16_t database;
	uint8_t kind : 7;
	bool is_merged : 1; /* it also covers changes up to REGION_LOG_MERGE after LOGGED */
	uint8_t nkey;
	char key[];
};

static inline uint32_t
log_entry_size(size_t nkey)
{
	return (uint32_t)(offsetof(struct log_entry, key) + nkey + 7) & ~7u;
}

struct log_chunk {
	uint64_t last; /* when its last change was logged */
	uint32_t used, changes;
	alignas(struct log_entry) char bytes[LOG_CHUNK_BYTES - 16];
};

/* The entries of some keys of one pool, in the order of LOGGED. */
struct log_share {
	alignas(64) struct lock lock;
	uint64_t version; /* atomic: raised before a change takes its time, and after a loss */
	uint64_t oldest;  /* atomic: a time in the first chunk; REGION_NEVER if there is none */
	uint64_t changes; /* atomic */
	uint64_t lost;    /* atomic: entries that were logged before this time may be gone */

	/* LOCK guards the rest. Chunks are numbered; those from FIRST up to END are there. */
	struct log_chunk **chunks; /* ROOM of them, by their number */
	uint64_t first, end, room;
	uint32_t read;               /* no cursor has seen the last chunk from this offset on */
	uint16_t recent[LOG_RECENT]; /* by the key's hash: 1 + an offset in the last chunk, or 0 */
};

struct log_pool {
	struct log_share shares[LOG_SHARES];
	uint64_t chunks; /* atomic */
};

static inline struct log_chunk *
log_chunk_at(const struct log_share *s, uint64_t number)
{
	return s->chunks[number & (s->room - 1)];
}

/* ---------------------------------------------------------------- the part */

struct region_log {
	uint64_t chunks_max;
	struct log_pool *pools[QUOTA_SLOTS]; /* atomic: made when a slot is first shared */

	/* Atomic. */
	uint64_t chunks, overwritten;
	uint64_t first_use;
	uint64_t pool_starts[QUOTA_SLOTS]; /* 0 = not shared; REGION_NEVER = memory was out */
	uint64_t starts_version;
	struct log_starts *starts; /* made when a pool of a cluster is first shared */

	/* Constant once there are workers: the starts at the last clean stop. */
	struct log_saved {
		uint64_t generation; /* of the pool that they belong to */
		struct ring_times starts;
	} saved[QUOTA_SLOTS];

	bool observes; /* guarded by the pools_lock */
};

/* Makes the shares of SLOT, or empties them. One thread at a time. False if memory is out. */
bool log_pool_reset(struct region *r, unsigned slot);
void log_pool_free(struct log_pool **pool);

/* Drops all entries of POOL, which cursors report as a loss. Any thread. */
void log_pool_clear(struct region *r, struct log_pool *pool);

/* Logs ENTRY, but for its LOGGED, in the share for HASH. A TIME of 0 is the present one. Returns the time. */
uint64_t log_append(struct region *r, unsigned slot, uint64_t hash, struct region_entry entry);

/* Appends a copy of CHUNK to the share S of the pool in SLOT. False if memory is out. */
bool log_append_chunk(
    struct region *r, unsigned slot, struct log_share *s, const struct log_chunk *chunk);

/* Sets TO, which is empty, to the saved starts of the pool in SLOT within the RESUMED ranges. */
void log_resumed_starts(
    struct region *r, unsigned slot, const struct ring_times *resumed, struct ring_times *to);

/* The log of the pool in SLOT, if that is shared, may lack changes from before START. Any thread. */
void log_raise_start(struct region *r, unsigned slot, uint64_t start);

/* ---------------------------------------------------------------- observe.c */

/* Observes the store and the peers' notes, or stops. False if memory is out. */
bool log_observe(struct region *r, bool observes);

/* ---------------------------------------------------------------- starts.c and handover.c */

/* The start of a range that this node holds, and of which it may still miss changes. */
#define START_PENDING (RING_TIME_NONE - 1)

/* What a peer has last sent in a NEWS_LOG_START. */
struct log_report {
	uint64_t node_id; /* 0 = unused */
	uint64_t epoch;
	struct log_news news;
	uint64_t heard_at,
	    late_since; /* monotonic_ms; the second is since when this node finds it late */
};

/* A node as the primary of ranges that this one holds. */
struct log_primary {
	uint64_t node_id;         /* 0 = this node */
	uint64_t breaks;          /* notes_breaks when it was last asked */
	uint64_t lowest, highest; /* of the starts of those ranges; HIGHEST is 0 if there is none */
	bool is_broken, is_current;
};

struct log_starts {
	struct lock lock; /* guards all but TOLD */

	uint64_t epoch;              /* of the topology that the next four reflect; 0 = none yet */
	struct ring_times since;     /* the starts of the ranges that this node holds */
	struct ring_times primaries; /* for the same ranges, an index of NODES */
	struct log_primary nodes[TOPOLOGY_NODES_MAX];
	unsigned count;
	uint64_t serial; /* changes with them */
	bool has_served; /* this process has been the primary of a range, with a lease */

	struct log_report reports[TOPOLOGY_NODES_MAX];

	/* Of handovers. Times are monotonic_ms. */
	uint64_t late_told, late_told_at;
	uint64_t refused_at, given_up_at;
	bool is_impatient;     /* see region_stop_delaying */
	uint64_t failover_end; /* of region_awaits_failover; 0 = it has not begun */

	/* Worker 0 only: the last report to each node. */
	struct log_told {
		uint64_t serial;
		uint32_t generation;
	} told[TOPOLOGY_NODES_MAX];
};

/* Returns the starts of a cluster's node, which it makes if there are none. NULL if memory is out. Any thread. */
struct log_starts *log_starts_make(struct region *r);

/* For the events of struct region_part, in a cluster. */
void starts_tick(struct worker *w);
void starts_on_topology(struct worker *w, const struct topology *before);
void starts_forget(struct log_starts *s);
void handover_tick(struct worker *w, struct log_starts *s);
bool handover_on_report(struct link *l, const struct frame *frame);

/* The start that NODE_ID has reported for the pool with SIGNATURE, or REGION_NEVER. */
uint64_t handover_pool_start(struct log_starts *s, uint64_t node_id, uint64_t signature)
    REQUIRES(s->lock);

/* This node gets ranges of the primary NODE_ID, so no pool's start is before that node's. */
void handover_take_from(struct region *r, struct log_starts *s, uint64_t node_id) REQUIRES(s->lock);

#endif
