/* t/region/search.h: a model of regions that share one pool, for a search over server/region/rules.h.
 *
 * A seed determines a run: its plan (search_run.c), and then its events. Nodes decide with rules.c,
 * by their own clocks. The judge (search_judge.c) sees none of their times: it knows real time and
 * the history of each value, and checks what a read would return whenever that can change.
 *
 * Every wall clock is between 0 and S ahead of real time. Sets of regions and of changes are bit masks.
 */
#ifndef T_REGION_SEARCH_H
#define T_REGION_SEARCH_H

#include "server/region/record.h"
#include "server/region/ring_times.h"
#include "server/region/values/recent.h"
#include "t/lib/random.h"

enum {
	REGIONS = 3,
	NODES = 3,  /* of a region */
	RANGES = 2, /* key K is in range K % RANGES */
	KEYS = 3,
	CHANGES = 63, /* by clients, in one run */
	LOG_ROOM = 128,
	QUEUE_ROOM = 64,
	NO_CHANGE = -1,
	SEED_CLASSES = 32, /* seeds with one remainder have one theme (search_run.c) */
};

#define TICK       (50 * REGION_MS)
#define READ_LEASE (100 * REGION_MS)
#define BEGINNING  (1000 * REGION_SECOND)
#define BIT(n)     (UINT64_C(1) << (n))

enum harm { HARM_NONE, HARM_STALE, HARM_DIVERGED, HARM_FLUSHED, HARM_MISSED };

/* ---------------------------------------------------------------- what the judge knows */

enum change_kind { SET, EDIT, SHORTEN, TOUCH, DELETE, FLUSH };

struct change {
	enum change_kind kind;
	unsigned region;
	uint64_t made, replicated; /* real times */
	uint64_t expires;
};

/* Nodes look only at IS_THERE and EXPIRES. */
struct value {
	bool is_there;
	uint64_t expires; /* real time */

	unsigned region;   /* where it began, with a set */
	uint64_t born;     /* and when */
	int first;         /* that set; after a refill, the next change */
	uint64_t history;  /* that set, and the edits since */
	uint64_t unseen;   /* the deletes that a lagging database had yet to see */
	uint64_t authors;  /* the regions of its history */
	uint64_t excused;  /* regions that one which edited or copied it does not follow */
	int ttl, extended; /* the last change in its history that gave a TTL, and a touch since */
};

struct judge {
	struct change changes[CHANGES];
	int count;
	uint64_t of_key[KEYS], lost, unrepeated;
	struct session {
		int last;          /* its latest change, other than a touch */
		bool is_disturbed; /* regions have changed it too close together to expect a hit */
		bool is_edited;    /* by anything but a set */
	} sessions[KEYS];
};

/* ---------------------------------------------------------------- nodes */

struct message {
	enum { RECORD, PROGRESS, GAP, WRITE, WIPE, CHECKPOINT } type;
	uint64_t arrives;
	enum region_kind kind; /* of a RECORD, or of a WRITE that is logged */
	struct region_stamp stamp;
	uint64_t time;
	unsigned key, source;
	struct value value;
	int change;
};

struct queue {
	unsigned first, count;
	struct message messages[QUEUE_ROOM];
};

struct entry {
	enum region_kind kind;
	unsigned key;
	uint64_t time, logged;
	int change;
};

struct node {
	unsigned region, id;
	uint64_t ahead, last;    /* its clock */
	uint64_t stalled_until;  /* it serves clients, and does nothing else */
	uint64_t isolated_until; /* it has failed over, and does not know */
	struct value items[KEYS];

	struct entry log[LOG_ROOM];
	unsigned log_count;
	uint64_t overwritten; /* later than all entries that the log has lost */
	struct ring_times starts;
	uint64_t took_over;
	bool has_saved; /* its position, at some stop */

	struct ring_times checkpoints[REGIONS];
	uint64_t checkpoint; /* the lowest, of all sources and the ranges whose primary it is */
	uint64_t flushed;
	unsigned reported_flushes; /* those that it has applied */
	uint64_t closed_gap;

	struct recent_changes *recent;
	bool has_entries;
	uint64_t horizon, void_until, author; /* as in struct values_pool */
	uint64_t lost; /* when it last stopped being the primary of a range */
};

struct history {
	struct region_stamp stamp; /* zero without an entry */
	uint64_t horizon;
};

struct range {
	struct node *primary, *replica;
	uint64_t resync_ends; /* 0 if the replica is current */
	bool is_handing_over;
	struct queue replication;
	uint64_t lease_ends; /* of the holder of cached copies */
};

/* What the primary of one range reads from one source. */
struct stream {
	struct node *follower, *source; /* NULL = closed */
	unsigned range, epoch;
	struct queue queue;
	uint64_t delay; /* besides that of the link */

	uint64_t reached, repeated, progress; /* the source's side */
	bool has_ended, wants_copy;

	uint64_t gap; /* the follower's side */
};

struct region {
	struct node nodes[NODES];
	struct range ranges[RANGES];
	unsigned epoch;
	uint64_t lag; /* of replication */
	struct value cached[KEYS];
	struct stream streams[REGIONS][RANGES];
	uint64_t cut_until[REGIONS], delay[REGIONS]; /* of the link from each source */
};

/* ---------------------------------------------------------------- a run */

enum weather {
	CALM,    /* nothing fails: no flush, and no needless miss */
	ROLLING, /* one region restarts its replicas and hands over to them: no flush */
	OUTAGE,  /* one short cut, and one crash or clean restart in each region: no flush */
	STORM,   /* anything */
};

struct plan {
	enum weather weather;
	bool shares_values, has_skew, stops_cleanly;
	unsigned regions, nodes[REGIONS], keys;
	uint64_t follows[REGIONS];
	uint32_t max_stale, redelete; /* seconds */
	uint64_t database_lag;
	unsigned slow_sends, refused_items, late_notes; /* percent */
};

struct world {
	struct plan plan;
	struct random_state random;
	uint64_t now, quiet_from; /* real times */
	struct region regions[REGIONS];
	struct ring_times range_sets[BIT(RANGES)];
	uint64_t authors;
	struct judge judge;

	enum harm wanted; /* HARM_NONE = any */
	enum harm harm;
	bool is_traced;
};

static inline unsigned
pick(struct world *w, unsigned n)
{
	return (unsigned)random_below(&w->random, n);
}

static inline uint64_t
later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static inline bool
is_live(const struct world *w, const struct value *v)
{
	return v->is_there && w->now < v->expires;
}

static inline const struct region_stamp *
entry_of(const struct history *h)
{
	return h->stamp.time != 0 ? &h->stamp : NULL;
}

static inline struct node *
primary_of(struct region *r, unsigned key)
{
	return r->ranges[key % RANGES].primary;
}

#define TRACE(w, ...) ((w)->is_traced ? search_trace(w, __VA_ARGS__) : (void)0)

/* search_run.c. The first harm of the run with SEED, or only one that is WANTED. */
enum harm search_run(uint64_t seed, enum harm wanted, bool is_traced);
void search_trace(const struct world *w, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* search_cluster.c: clocks, logs, replication and failover within a region. */
void cluster_init(struct world *w, unsigned region);
void cluster_fini(struct region *r);
void cluster_tick(struct world *w, struct region *r);
void cluster_drain(struct world *w, struct range *range);
void cluster_fail(struct world *w, struct node *n, uint64_t isolated_for); /* 0 = it restarts */
void cluster_restart(struct world *w, struct region *r, uint64_t downtime);
void cluster_resync(struct world *w, struct range *range);
void cluster_replicate(struct world *w, struct node *n, unsigned range, struct message m);
void cluster_write(struct world *w, struct node *n, struct message m);
void cluster_evict(struct world *w, struct node *n, unsigned key);
void cluster_wipe(struct world *w, struct node *n);
uint64_t node_now(struct world *w, struct node *n);
uint64_t node_log(struct world *w, struct node *n, struct entry entry);
void node_raise_horizon(struct node *n, uint64_t flush);
void node_overflow(struct node *n, unsigned entries);
void node_raise_checkpoint(
    struct world *w, struct node *n, unsigned source, unsigned range, uint64_t time);
bool node_is_late(const struct world *w, const struct node *n, uint64_t within);
struct history node_history(const struct node *n, unsigned key);
void node_note(struct node *n, unsigned key, struct region_stamp stamp);
uint64_t time_of_range(const struct ring_times *t, unsigned range);
void queue_add(struct queue *q, const struct message *m);
bool queue_take(struct queue *q, uint64_t now, struct message *m);

/* search_streams.c: between regions. */
void streams_tick(struct world *w, unsigned follower);
void stream_close(struct stream *s);
uint64_t streams_need(const struct world *w, unsigned source, unsigned range);

/* search_clients.c */
void client_change(struct world *w, unsigned region, unsigned key, enum change_kind kind);
void client_preload(struct world *w, unsigned key);
void client_cache(struct world *w, unsigned region, unsigned key);

/* search_judge.c */
int judge_change(struct world *w, unsigned region, unsigned key, enum change_kind kind);
void judge_lost_repeats(struct world *w, unsigned region, uint64_t start);
void judge_reads(struct world *w, unsigned region, unsigned key);
void judge_removal(struct world *w, unsigned key);
void judge_conflict(struct world *w, unsigned key);
void judge_flush(struct world *w, struct node *n, uint64_t gap);
void judge_reported_flush(struct world *w, struct node *n);
void judge_end(struct world *w);

#endif
