/* server/region/follow/state.h: what the files of this directory share. README.md has the design.
 *
 * "The lock" is that of struct region_follow. It is held during a flush.
 */
#ifndef SERVER_REGION_FOLLOW_STATE_H
#define SERVER_REGION_FOLLOW_STATE_H

#include <sys/queue.h>

#include "server/forward/flush_gate.h"
#include "server/link/cluster.h"
#include "server/region/follow/follow.h"
#include "server/region/record.h"
#include "slab/flush.h"

#define RECENT_FLUSHES 64u

enum flush_cause {
	FLUSH_FOR_NONE,
	FLUSH_FOR_UNKNOWN,
	FLUSH_FOR_GAP,
	FLUSH_FOR_DEADLINE,
	FLUSH_FOR_PEER,
	FLUSH_FOR_OFF,
	FLUSH_FOR_MARKS
};

struct followed_source {
	uint64_t serial; /* of struct region_source; 0 = unused */
	char name[QUOTA_NAME_MAX + 1];
	struct source_status *status;
	uint64_t view; /* atomic: see follow_view */

	struct ring_times own;      /* the checkpoints of this node's ranges; 0 = unknown */
	struct ring_times kept;     /* those that it has got as a replica */
	struct ring_times saved;    /* both at the last clean stop: see checkpoints_resume */
	struct ring_times uncopied; /* when a copy of a range was last asked for */
	uint64_t lowest;            /* of OWN */
	uint64_t gap;             /* progress does not count until a flush has covered this start */
	uint64_t peer_flushed;    /* when a peer has flushed because of this source; 0 = done */
	bool may_have_passed_gap; /* with max-stale=off */

	/* A range whose checkpoint is still FIRST has never heard from the source. */
	uint64_t first;
	uint64_t quiet;    /* when `follow` was set, or the pool was last empty at that stage */
	uint64_t harmless; /* gaps up to this start need no flush */

	enum flush_cause logged_cause;
	uint64_t logged_at;
};

#define FLUSHED_TIMES (KEY_LOW_DATABASES + 1) /* the last one is for all high databases together */

struct followed_pool {
	struct quota_pool settings;
	struct followed_source sources[QUOTA_FOLLOW_MAX];
	uint64_t flushed[FLUSHED_TIMES]; /* when all its keys were last flushed */
	uint64_t afresh;                 /* when a flush last set its checkpoints */
	uint64_t reported_flush; /* atomic: no flush for a source's client covers a later time */
	uint64_t checkpoint;     /* atomic: see follow_checkpoint */
};

/* A source's flush of a part of a pool, which this node has applied. */
struct recent_flush {
	uint64_t time;
	uint32_t databases, len;
	char prefix[STORE_PREFIX_MAX];
};

/* The checkpoints that wait for one replica's acknowledgements: see replicas.c. */
struct parcel_state {
	uint64_t serial;  /* atomic; 0 = none */
	unsigned missing; /* workers that have yet to confirm it */
	bool is_informed; /* the replica has taken a parcel of this epoch */
	bool is_ready;    /* a planned handover need not wait for that */
};

LIST_HEAD(inflows, inflow);

struct region_follow {
	struct region *region;
	uint64_t started; /* the process, on the wall clock */
	bool started_empty;

	/* Atomic. */
	bool is_used;       /* a pool has followed a region */
	bool was_drained;   /* this node has had no keys in some topology */
	uint64_t leased_at; /* when worker 0 last had a lease, as monotonic_ms */

	/* Atomic, and written under the lock. */
	uint64_t epoch;       /* of ROLES; 0 = none yet, 1 on a standalone server */
	uint64_t fresh_until; /* for worker.fresh_until */
	bool has_news;        /* unknown checkpoints have to be judged before the next read */

	struct lock lock; /* guards the next group */
	uint32_t kind;
	uint64_t ids[TOPOLOGY_NODES_MAX]; /* of the nodes in EPOCH */
	struct ring_times roles;          /* see ranges.c */
	struct ring_times owned;          /* since which epoch this node is the primary */
	bool has_served;                  /* it has had keys and a lease */
	bool is_origin;   /* no earlier process, here or elsewhere, has written its keys */
	uint64_t serials; /* of views and parcels */
	bool is_lost;     /* see checkpoints_lose */
	struct parcel_state parcels[TOPOLOGY_NODES_MAX];
	struct followed_pool pools[QUOTA_SLOTS];
	struct recent_flush *recent; /* RECENT_FLUSHES of them, or NULL */
	unsigned recent_count;

	struct lock mail_lock;
	struct inflows inflows GUARDED_BY(mail_lock);
	unsigned next_worker GUARDED_BY(mail_lock);
	unsigned unadopted; /* atomic, and written under that lock: inflows without a worker */
};

/* region_worker.follow. */
struct follow_worker {
	struct flush_gate gate; /* worker 0 waits in it before a flush */
	bool has_answered;      /* for its keys, since the last follow_freshen */
	struct inflows inflows;

	struct parcel_wait {
		uint64_t serial, position;
		bool is_confirmed;
	} parcels[TOPOLOGY_NODES_MAX];
	struct courier *courier; /* worker 0's; may be NULL */
};

static inline struct region_follow *
follow_of(const struct worker *w)
{
	return w->server->region->follow;
}

static inline unsigned
slot_of(const struct region_follow *f, const struct followed_pool *pool)
{
	return (unsigned)(pool - f->pools);
}

#define FOR_EACH_POOL(pool, f)                                                                     \
	for (struct followed_pool *pool = (f)->pools; pool < (f)->pools + QUOTA_SLOTS; pool++)     \
		if (pool->settings.follows > 0)

#define FOR_EACH_SOURCE(source, pool)                                                              \
	for (struct followed_source *source = (pool)->sources;                                     \
	     source < (pool)->sources + QUOTA_FOLLOW_MAX; source++)                                \
		if (source->serial != 0)

/* ---------------------------------------------------------------- follow.c */

/* Whether W may write and flush as a primary in this turn. */
bool follow_has_lease(const struct worker *w);

/* ---------------------------------------------------------------- checkpoints.c; with the lock */

/* Has all inflows of SOURCE opened again. */
void checkpoints_new_view(struct region_follow *f, struct followed_source *source);

/* Memory is out for a change that must not be left out. The node forgets its ranges, and answers
 * nothing until it has taken its topology again. All checkpoints are unknown then. */
void checkpoints_lose(struct region_follow *f);

/* Gives the ranges of this node the checkpoint TIME, and its replicas' ranges too. 0 = unknown. */
void checkpoints_reset(struct region_follow *f, struct followed_source *source, uint64_t time);

/* Raises the checkpoints of RANGES to TIME, unless memory is out. */
void checkpoints_raise(
    struct followed_source *source, const struct ring_times *ranges, uint64_t time);

/* The lowest checkpoint of RANGES. 0 if memory is out. */
uint64_t checkpoints_lowest(const struct followed_source *source, const struct ring_times *ranges);

/* When POOL is flushed if its checkpoint stays at CHECKPOINT. REGION_NEVER if it is not. */
uint64_t checkpoints_flush_time(const struct followed_pool *pool, uint64_t checkpoint);

/* Call it after any change: sets the deadline and the statistics. */
void checkpoints_publish(struct region_follow *f);

/* saved.c: gives the resumed ranges without a checkpoint their saved one. W has its lease. */
void checkpoints_resume(struct worker *w);

/* ---------------------------------------------------------------- ranges.c; with the lock */

/* Moves the checkpoints on to W's topology, which is later than f->epoch. */
void ranges_take_topology(struct worker *w);

/* Sets TO to the ranges whose primary has the index NODE, and whose replica this node is. */
bool ranges_copied_from(const struct region_follow *f, unsigned node, struct ring_times *to);

/* Forgets the checkpoints of the primaries whose writes this node may have missed. */
void ranges_forget_doubted(struct worker *w);

/* ---------------------------------------------------------------- flushes.c; without the lock */

/* Worker 0, at each tick: flushes the pools that are due. */
void flushes_tick(struct worker *w);

/* The same at once, and without a wait for cached copies. W has its lease. */
void flushes_now(struct worker *w);

/* Whether this node has applied a flush that covers RECORD, whose prefix is within the pool. */
bool flushes_cover(struct worker *w, unsigned slot, const struct region_record *record);

/* Applies RECORD of SOURCE. The caller has passed a flush_gate. */
void flushes_apply(struct worker *w, unsigned slot, struct followed_source *source,
    const struct region_record *record);

/* Notes a flush of PREFIX at NOW. The caller has the lock, or there are no workers. */
void flushes_remember(
    struct region_follow *f, uint32_t databases, struct slice prefix, uint64_t now);

/* W has stored an item whose record has BASE. */
void flushes_note_item(struct worker *w, unsigned slot, uint64_t base);

/* ---------------------------------------------------------------- copies.c; with the lock */

/* Asks for a copy of RANGES, if POOL shares values and there is memory. */
void copies_want(struct region_follow *f, const struct followed_pool *pool,
    struct followed_source *source, const struct ring_times *ranges);

/* When a copy of some of RANGES was last asked for, if it may begin now. Otherwise 0. */
uint64_t copies_wanted(const struct followed_source *source, const struct ring_times *ranges);

/* The copy of RANGES that was asked for at WANTED has ended. */
void copies_end(struct followed_source *source, const struct ring_times *ranges, uint64_t wanted);

/* ---------------------------------------------------------------- replicas.c; without the lock */

void replicas_tick(struct worker *w);
void replicas_worker_fini(struct worker *w);
link_handler replicas_on_checkpoint, replicas_on_flushed;

/* Tells all peers that this node has flushed POOL at TIME, because of SOURCE. The lock may be held. */
void replicas_tell_flushed(struct worker *w, const struct followed_pool *pool,
    const struct followed_source *source, uint64_t time);

/* ---------------------------------------------------------------- apply.c, inflow.c */

/* W was woken: continues its inflows. */
void inflows_work(struct worker *w);
void inflows_tick(struct worker *w);
void inflows_worker_fini(struct worker *w);

/* Frees the inflows that are left when the workers and the thread of stream/ have ended. */
void inflows_fini(struct region_follow *f);

#endif
