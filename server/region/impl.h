/* server/region/impl.h: what the parts of server/region share. */
#ifndef SERVER_REGION_IMPL_H
#define SERVER_REGION_IMPL_H

#include "base/lock.h"
#include "server/core/alarm.h"
#include "server/core/worker.h"
#include "server/region/clock.h"
#include "server/region/region.h"
#include "server/region/ring_times.h"
#include "server/region/rules.h"
#include "slab/quota.h"

#define REGION_TICK_MS    20u
#define REGION_ERROR_SIZE 384u

enum region_state {
#define STATE(symbol, name, text) REGION_##symbol,
#include "server/region/tbl/states.h"
#undef STATE
};

/* The flags of FRAME_REGION. */
enum region_news { NEWS_LOG_START, NEWS_CHECKPOINT, NEWS_FLUSHED, NEWS_KINDS };

/* What a node reports about one source of one pool. It is zero when the pool begins to follow. */
struct source_status {
	/* stream/ writes these two, under the lock of struct region. */
	enum region_state state;
	char error[REGION_ERROR_SIZE]; /* the cause of DOWN or REFUSED, in printable ASCII */

	/* stats.c, under that lock: when STATE ceased to be STREAMING or STANDBY, in monotonic_ms; or 0. */
	uint64_t outage_begin;

	/* The rest is atomic. stream/ writes these. */
	int64_t clock_offset; /* of the source's node that is furthest off; positive = ahead */
	uint64_t bytes;       /* received */

	/* follow/ writes these. */
	uint64_t checkpoint; /* 0 = unknown, or this node has no keys */
	uint64_t flush_due;  /* 0 = never */
	uint64_t changes, conflicts, gaps, flushes;
	uint64_t copies, copied_items; /* copies that have ended; items that they have stored */
	bool is_copying;
};

/* A pool, under its slot in the store (slab/quota.h). */
struct region_pool {
	/* Guarded by the lock of struct region. Zero if no pool has the slot. */
	struct quota_pool settings;

	/* Atomic. It changes with the name, prefix or `share`, and with what another pool takes of the
	 * prefix. All that is known about the pool's past is void then. */
	uint64_t generation;

	/* A source keeps its index for as long as the pool follows it in one generation. */
	struct region_source {
		char name[QUOTA_NAME_MAX + 1]; /* guarded like SETTINGS; empty = unused */
		uint64_t serial; /* atomic: new each time the index is given out; 0 = unused */
		struct source_status status;
	} sources[QUOTA_FOLLOW_MAX];

	/* Atomic: as a source. stream/ writes these. */
	uint64_t followers; /* connections */
	uint64_t sent_bytes;
};

struct region {
	struct server *server;
	struct store *store;
	struct remotes *remotes; /* remote.h; the process owns them */
	struct region_clock clock;
	struct region_worker *workers;

	/* Each part makes its own in `init`. */
	struct region_log *log;
	struct region_streams *streams;
	struct region_follow *follow;
	struct region_values *values;

	/* Constant once there are workers. Zero unless a saved position was loaded. */
	struct region_resumed *resumed;
	struct region_downtime downtime;

	struct lock pools_lock; /* held while the parts are notified of a change */
	struct lock lock;
	uint64_t serials GUARDED_BY(pools_lock);
	uint64_t installed;    /* atomic: the serial of the quota_rules that POOLS reflects */
	bool is_used;          /* atomic: a pool has been shared; the workers tick from then on */
	bool is_running;       /* atomic: workers may be woken */
	bool has_had_follower; /* atomic */
	struct region_pool pools[QUOTA_SLOTS];

	/* Atomic: the log's counters at the last `stats reset`. */
	struct {
		uint64_t log_changes, log_overwritten;
	} reset;
};

/* worker->region. Only that worker uses it. */
struct region_worker {
	struct alarm tick;
	struct worker *worker;
	bool ticks;
	uint64_t epoch; /* of the last topology that the parts were told of */

	/* Each part makes its own when it needs one, and frees it in `worker_fini`. */
	struct stream_worker *streams;
	struct follow_worker *follow;
};

/* The events of one part. Any of them may be NULL. */
struct region_part {
	/* The main thread: as the functions of region.h. FINI also follows a failed INIT. */
	bool (*init)(struct region *r);
	void (*stop)(struct region *r);
	void (*fini)(struct region *r);

	/* The pool in SLOT has changed, and was or is shared. WAS is its earlier state, without the
	 * statistics. Any thread calls it, one at a time, and may not have joined the store. It is
	 * first called from region_new, for the pools that the process starts with: IS_START. */
	void (*pool_changed)(
	    struct region *r, unsigned slot, const struct region_pool *was, bool is_start);

	/* The wall clock has jumped, so no time that this node has kept is valid. Worker 0. */
	void (*forget_times)(struct worker *w);

	/* Each worker, once a pool has been shared. */
	void (*tick)(struct worker *w);
	void (*woken)(struct worker *w);

	/* Each worker, whether a pool is shared or not. */
	void (*on_topology)(struct worker *w, const struct topology *before);
	void (*worker_fini)(struct worker *w);

	/* By enum region_news. False if FRAME breaks the protocol. */
	bool (*frames[NEWS_KINDS])(struct link *l, const struct frame *frame);
};

extern const struct region_part resumed_part, log_part, stream_part, follow_part, values_part;

/* Whether this thread is applying a change or a flush of another region. To replication, the journal
 * and all other observers that is a client's write; the region log leaves it out. */
extern _Thread_local bool region_is_applying;

/* Copies the settings of the pool in SLOT, and returns their generation. Any thread. */
uint64_t region_pool_settings(struct region *r, unsigned slot, struct quota_pool *settings);

/* Finds the shared pool NAME. Slots differ between nodes, so frames have names. Any thread. */
bool region_pool_find(struct region *r, struct slice name, unsigned *slot);

/* False in the moment after the store has got a table of pools that R does not reflect yet. */
static inline bool
region_pools_are_current(const struct region *r)
{
	const struct quota_rules *rules = quota_rules(r->store);

	return rules == NULL || rules->serial == load_acquire(&r->installed);
}

/* Wakes the worker ID, unless the workers have not started or are stopping. Any thread. */
void region_wake(struct region *r, unsigned id);

#endif
