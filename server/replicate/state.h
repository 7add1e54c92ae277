/* server/replicate/state.h: what the files of this room share: the process, its workers, the
 * sessions of each worker, and the peers.
 *
 *	struct replicate --workers--> struct replicate_worker --sessions--> struct replica_session
 *	       |                                                                      |
 *	       +--peers--> struct replicate_peer <----------------peer----------------+
 *
 * Fields stand in groups by the threads that touch them. "The lock" is that of struct replicate.
 */
#ifndef SERVER_REPLICATE_STATE_H
#define SERVER_REPLICATE_STATE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "cluster/tombstone.h"
#include "cluster/topology.h"
#include "server/replicate/apply.h"
#include "server/replicate/backlog.h"
#include "server/replicate/credit.h"
#include "server/replicate/edits/receiver.h"
#include "server/replicate/edits/sender.h"
#include "server/replicate/gather.h"
#include "server/replicate/handover.h"
#include "server/replicate/headroom.h"
#include "server/replicate/heat.h"
#include "server/replicate/mark.h"
#include "server/replicate/pace.h"
#include "server/replicate/partial/partial.h"
#include "server/replicate/reclaim.h"
#include "server/replicate/refusals.h"
#include "server/replicate/replicate.h"
#include "server/replicate/reserve.h"
#include "server/replicate/shared_walk.h"
#include "server/replicate/sorting.h"
#include "server/replicate/stream.h"
#include "server/replicate/waiver.h"
#include "server/replicate/written_pools.h"
#include "slab/quota.h"

struct anti_entropy;
struct edit_follower;
struct edit_log;
struct notes;
struct position_table;

/* ---------------------------------------------------------------- peers */

#define DELAYS 32u /* classes of delay: powers of two of microseconds */

/* The figures of one session. Its worker writes them; other threads read them with the lock held,
 * which keeps the session from being freed. */
struct peer_counts {
	/* Sums. counts_add adds all fields before LAG_OPERATIONS. */
	uint64_t sent, applied, stale, refused, resumes, overruns;
	uint64_t comparisons, parts_compared, parts_differing, compared_sent;
	uint64_t heat_sent, heat_applied, declined;
	uint64_t checks, differences, partial_resyncs;
	uint64_t edit_bytes, edits_missed, tree_copies;
	uint64_t delays[DELAYS];

	/* The present state. */
	uint64_t lag_operations, lag_bytes, lag_since, links;
};

/* Adds the sums of COUNTS to SUM. */
void counts_add(struct peer_counts *sum, const struct peer_counts *counts);

/* See freshness.c. Times are those of answer_clock. All fields but ASKED are atomic. */
struct freshness {
	/* This node as the peer's replica. */
	uint64_t asked;    /* worker 0 only: when it last asked for the status; 0 = never */
	uint64_t answered; /* when the last answered request was made; 0 = the link is down */
	uint8_t flags;     /* of that answer */
	uint64_t
	    held; /* of that answer: the buckets of points that are exempt from the times below */
	uint64_t complete_at; /* this node has every write that the peer made before; 0 = unknown */
	uint64_t reported_at; /* the same, but only by the peer's own answers */
	uint64_t quiet_at;    /* when this node, being idle and connected, last chose not to ask */
	bool exited;          /* the peer's host refuses connections to the peer port */
	bool lagged;          /* worker 0 only: the last answer had a lag of two leases or more */
	bool lapsed;    /* the peer may have made writes for two leases that this node lacks */
	bool sole;      /* there are voters, and changes_waits_skip_nobody */
	bool voted;     /* voters decide the topology */
	bool unwatched; /* LAPSED, and no voters could tell whether the peer was running */

	/* On the transport's clock: see is_busy in freshness.c. */
	uint64_t large_write_at; /* when this node last got on with a large write of the peer */
	uint64_t busy_at;        /* when the peer last said so of itself */
};

/* What this process knows of another node. It is made when the first session with the node is
 * (or the first question for its figures) and stays as long as the process, so any thread may
 * keep a pointer to it. */
struct replicate_peer {
	/* Never changed. */
	uint64_t id;
	unsigned round_worker; /* the worker that begins the rounds with it */
	struct replicate *replicate;
	const struct replicate_transport *transport;
	struct edit_follower *followers; /* one for each edit log */
	struct tombstones *refusals;     /* the last change of a key that the peer will not get */

	/* Atomic: its jobs (edits/job.h) that waits depend on, and those that resyncs depend on. */
	uint32_t owed_jobs, round_jobs;
	uint32_t held_jobs[HOLD_BUCKETS]; /* those of holds, by hold_bucket */

	/* Atomic; the cluster thread writes it. */
	uint8_t learner_rank;

	/* Atomic; see edits/takeover.h. */
	uint64_t fence;
	uint32_t applying;

	/* Atomic; see edits/mend.h. */
	uint32_t mend_jobs, mend_rounds;
	uint64_t mended_gaps, mended_epoch, mends_until;

	/* Atomic; any worker writes them. */
	uint64_t incarnation;         /* the last one that a session came up with; 0 = none */
	int64_t skew;                 /* our wall clock minus the peer's, in seconds */
	uint64_t anti_entropy_wanted; /* how often a round was asked for */
	uint64_t compared;    /* the epoch of the last complete round; 0 = another one is due */
	uint64_t caught_up;   /* the epoch of the last round that left nothing to get; 0 = none */
	uint64_t listed;      /* the epoch of the last round that ended at all; 0 = none */
	bool is_listing;      /* a round has the turn to list this node's items; see round_walk.h */
	bool left_to_others;  /* it left items to be sent by others; see compare.h */
	uint64_t due_since;   /* when COMPARED fell due, by the transport's clock */
	uint64_t down_since;  /* when a stream to the peer last broke; 0 = never */
	uint64_t rounds;      /* of anti-entropy that are under way */
	uint64_t replays;     /* workers that replay their backlog at the refill rate */
	uint64_t warning_due; /* when it may next be reported as too small; see headroom.c */
	bool compares_always; /* see replica_session_compares_always */
	bool has_told;  /* a link of the present incarnation has said whether the peer has items */
	bool has_items; /* and it has, or may have */

	/* Atomic; see lacks.h. Events are counted, and the second field of a pair tells how many of
	 * them a round has repaired. */
	uint64_t doubts, doubts_cleared;
	uint64_t gaps, gaps_closed;
	uint64_t last_void; /* the number of the last doubt of the kind SOURCE_VOID */
	uint64_t finished;  /* when a round last ran to its end, by the transport's clock */
	uint64_t walked;    /* the same without partial rounds */

	/* Atomic; from the first contact with the peer, and from its last greeting. */
	uint64_t first_incarnation; /* 0 = there was no contact */
	bool unfit;                 /* its last ACK, on any link, had ACK_UNFIT */
	bool has_reported;          /* it has sent an ACK, so UNFIT is known */
	uint64_t last_incarnation;  /* of the last link in either direction */
	uint64_t met_at;            /* before its first link came up, by the transport's clock */
	uint64_t restarted_in;      /* the epoch in which this node met a new process of the peer */
	bool wrote_alone; /* this node accepted writes before, and no round has ended since */
	enum replicate_past past;
	uint64_t loaded_version;
	bool has_positions; /* it runs with --data-dir */
	bool takes_union;   /* see replicate_takes_union */
	bool sent_loaded;   /* a resync has brought an item that it had loaded from a file */

	/* Atomic; only with --data-dir. */
	uint64_t stream_version; /* the highest stamp in the peer's stream */
	bool logged;             /* see replicate_vouch_for_log */
	enum replicate_source source;
	uint32_t
	    level_workers; /* how many of its sessions have IS_LEVEL; it outlasts the workers */

	/* Atomic; ROUND_WORKER writes it: what ANTI_ENTROPY_WANTED was when the last round began. */
	uint64_t anti_entropy_begun;

	uint64_t late_until; /* atomic: some worker finds it too far behind; see admission.c */
	uint64_t copy_due;   /* atomic: when it should have stored the large values sent to it */
	uint64_t shortfall;  /* atomic; see shortfall.c */
	uint64_t long_copy_until; /* the same */

	struct partial_peer partial;
	struct peer_waivers waivers;
	struct freshness freshness;
	struct handover handover; /* the last one that the peer has announced */

	/* Guarded by the lock. */
	struct peer_counts closed; /* sums of the sessions that were freed */
	uint64_t unlogged;         /* its last incarnation that ran without --data-dir */
	LIST_ENTRY(replicate_peer) entry;

	/* For the log, and cut to fit. Written once, before the release of HAS_NAME. */
	char name[64];
	bool has_name;
};

/* ---------------------------------------------------------------- sessions */

#define NODE_NONE UINT_MAX /* the index of a peer that the placement does not have */

/* What an ACK frame says. */
struct replica_ack {
	uint64_t position, time;
	uint64_t messages, received; /* of the edit log: applied; applied or held */
	uint64_t pools;              /* with REFUSES: those of the records; see pool_set.h */
	bool due;
	bool is_deferred; /* it is due at the next tick */
	bool refuses;     /* a record since the last ACK could not be stored */
	bool ignores;     /* the same for deletes and touches */
	bool unfit;       /* a held ACK: what has made this node fit since is not synced with it */
};

/* See notes.c. */
struct session_notes {
	struct buffer named; /* keys that may need a note */
	struct buffer out;   /* notes that are not in a frame yet */
	uint64_t position,
	    time; /* the worker's changes before TIME lie before POSITION in its backlog */
};

/* This node's side of a link between one of its workers and one of the peer's. An outgoing session
 * sends the worker's changes, and stays while its link is down, so that the stream can go on. An
 * incoming session applies the peer's changes, and is freed with its link. Either may carry a
 * round of anti-entropy. */
struct replica_session {
	struct replicate_worker *worker;
	struct replicate_peer *peer;
	bool outgoing;

	/* The worker's thread only. */
	void *link;    /* NULL = down */
	unsigned node; /* the peer's index in the worker's placement, or NODE_NONE */
	struct anti_entropy *anti_entropy; /* the round under way, or NULL */
	uint64_t peer_incarnation;         /* at the other end of LINK */
	bool greeting_due;                 /* it must go out before the stream continues */

	/* Of an outgoing session. */
	struct stream stream;
	struct edit_sender sender;
	struct session_waiver waiver;
	uint64_t settled;      /* the peer has the entries of the markers before this position */
	uint64_t settling;     /* the next value of SETTLED, once the peer has reached GOALS */
	uint64_t incarnation;  /* of the peer that acknowledged STREAM.ACKED; 0 = none */
	char *heat, *heat_end; /* keys for the next HEAT frame; see heat.c */
	unsigned heat_ticks;   /* for how many ticks the first of them has waited */
	size_t batch_bytes;    /* of the frames since the last batch; see gather.h */
	uint64_t copy_from, copy_taken; /* see watch_copy in admission.c */
	uint64_t replay_end;            /* the backlog's head when the link came up */
	bool replay_limited;            /* see refill.h */
	bool replays;       /* the stream is before REPLAY_END, and counted in the peer's REPLAYS */
	bool may_owe_ack;   /* the last frame had DATA_UNHURRIED */
	bool unfit;         /* the peer's last ACK had ACK_UNFIT; other threads read it */
	bool reports_lag;   /* see share_lag in admission.c */
	bool is_level;      /* see level.h */
	bool is_before_0_4; /* the peer on the last link knows no RECORD_PATCH */
	bool is_before_0_5; /* nor RECORD_MOVE */
	bool is_before_0_6; /* nor partial rounds and notes without a key */

	/* From the peer's ACKs; in an incoming session, as last sent. */
	struct room_report report;

	/* Of what the peer sends. The pieces of its stream and those of anti-entropy mix, so there
	 * is an assembly for each: [0] and [1]. */
	struct assembly assemblies[2];
	struct edit_receiver receiver;
	struct replica_ack ack;      /* of all that was applied */
	struct replica_ack held_ack; /* --sync=always: it waits until the log is synced, */
	uint64_t held_until;         /* up to this position */
	bool ack_sent,
	    ack_was_fit; /* whether there was an ACK on this link; what the last one said */

	struct session_notes notes; /* the worker's thread only */
	struct credit credit;       /* the same */

	/* The worker writes; others read with the lock held. */
	struct peer_counts counts;
	LIST_ENTRY(replica_session) entry;

	uint64_t goals[]; /* the worker's thread only: a position in each edit log */
};

LIST_HEAD(replica_sessions, replica_session);

static inline bool
session_is_up(const struct replica_session *session)
{
	return session->link != NULL;
}

/* ---------------------------------------------------------------- workers */

/* The most nodes that hold one key. */
#define HOLDERS_MAX TOPOLOGY_HOLDERS_MAX

/* Points on the ring of the keys that were asked for last, by the store's hash of the key: a key
 * that changes often, or was just read, does not cost a hash of the ring each time. */
#define POINT_CACHE 65536u
#define POINT_KNOWN UINT64_C(1)

struct cached_point {
	uint64_t hash; /* with the bit POINT_KNOWN; 0 = the place is empty */
	uint32_t point;
};

/* Write tracking: which of one writer's changes may be missing on a replica. Two writers may share
 * a place of the table. The one that writes takes the place, and of the other it is only known
 * since when its changes may be missing. */
#define TRACKED_WRITERS 4096u

struct tracked_writes {
	uint64_t unconfirmed; /* where the first change is that may be missing; UINT64_MAX = none */
	uint64_t confirmed;   /* changes before this position are on at least COPIES replicas */
	uint64_t others;      /* as UNCONFIRMED, of the writers that had the place before */
	uint64_t refused;     /* a wait up to this position has reported a refusal; 0 = none has */
	uint64_t refused_at;  /* when, by the transport's clock */
	uint32_t writer;
	uint32_t copies;
};

/* A writer that may have lost a write, which its next wait would not find in the backlog. */
struct loser {
	uint32_t writer;  /* 0 = this place is free */
	uint64_t pools;   /* of those writes */
	uint64_t told_at; /* when a wait first reported it, by the transport's clock */
};

/* The last changes of a worker, by the key's hash; see restate.h. */
#define CHANGED_KEYS 1024u

struct changed_key {
	uint64_t hash;
	uint64_t position; /* the head of the backlog before the change */
};

/* See admission.h. Times are by the transport's clock and by node; 0 = not now. */
struct admission {
	uint64_t most_behind_at;               /* when most replicas last were */
	uint64_t blocks_since[RING_NODES_MAX]; /* writes wait for it */
	uint64_t owed_since[RING_NODES_MAX];   /* it has lacked some copy at every tick */
	uint64_t alone_since;                  /* writes wait for a stand-in */
	struct {
		uint32_t point;
		uint64_t since;
	} copies[HOLD_BUCKETS]; /* writes to that point wait for a copy */
};

/* A worker as a writer of one edit log. */
struct logged {
	size_t needed;     /* bytes for the large group that is ending */
	uint64_t position; /* behind its last entry */
	uint32_t grouped;  /* entries that the ending group has yet to append */
	bool is_news;      /* it has added an entry or a job in this turn */
};

struct replicate_worker {
	struct replicate *replicate;
	unsigned id;

	/* The worker's thread only. */
	struct replicate_placement placement;
	uint64_t ids[RING_NODES_MAX];          /* PLACEMENT.ids */
	bool last[RING_NODES_MAX];             /* PLACEMENT.last */
	uint64_t shared_since[RING_NODES_MAX]; /* PLACEMENT.shared_since */
	bool has_placement;
	uint64_t drained_epoch;           /* the last in which this node was not eligible, or 0 */
	struct cached_point *point_cache; /* POINT_CACHE places, all of one kind of ring */
	struct replica_session *outgoing[RING_NODES_MAX]; /* by node */
	struct walk_claim claim;                          /* empty between two spans */
	enum { WALKS_NOT, WALKS_SOON, WALKS_NOW } walks;  /* see continue_walks in turn.c */
	bool has_written;      /* a client's write was executed on this worker */
	bool eligible;         /* this node is, by PLACEMENT */
	bool checks;           /* a background round that this worker began is under way */
	bool follows_eviction; /* it is applying one that a peer has reported */
	bool tracks_level;     /* a pool had journal=no in the last turn */
	bool has_full_peer;    /* one has reported a lack of room since before the last tick */

	/* Entries up to this number were appended under an earlier placement, or while items could
	 * be stale: whether a peer is to get them must be asked of the ring. */
	uint64_t old_entries;
	uint64_t previous_epoch; /* of the placement before; epochs in between were skipped */
	uint64_t placed_at;      /* the head of BACKLOG when PLACEMENT was set */

	/* Something is left to be sent or compared since the last turn. Only then the clock is read when a turn begins. */
	bool busy;
	uint64_t turn_began; /* microseconds of the transport's clock; 0 = it was not read */
	uint64_t turn_head;  /* of BACKLOG, when the turn began */
	bool is_quiet;       /* no session has work, so the end of a turn need not visit them */
	struct gather gather;
	struct heated heated;
	struct pace pace;
	struct reclaim reclaim;
	uint64_t worked; /* when this turn has last worked as PACE allows; 0 = it has not */

	uint8_t headroom[QUOTA_SLOTS];           /* enum headroom */
	const struct replicate_peer *small_peer; /* see replicate_take_small_peer */

	uint32_t writer; /* the writer whose changes this thread makes */
	struct tracked_writes writes[TRACKED_WRITERS];
	struct loser losers[TRACKED_WRITERS];
	struct changed_key changed[CHANGED_KEYS];
	struct admission admission;
	struct refusals refusals;
	struct written_pools written_pools;
	bool has_losers;   /* there has been one */
	uint64_t discards; /* how many of the process's discards have failed this worker's writes */
	uint64_t failed;   /* the head of the backlog at the last replicate_fail_writes */
	uint64_t timed;    /* entries before this position have their time */
	bool hurries;      /* see replicate_hurry */
	bool acked;        /* a peer has acknowledged something in this turn */
	void (*on_acked)(void *context);
	void *on_acked_context;

	unsigned open_groups;
	struct buffer spare_changes; /* memory for the next group */
	struct pace log_pace;        /* of the copies of a resync */
	uint64_t marked;             /* the position behind the last marker in BACKLOG */
	uint64_t log_acks;           /* that of the process, as last seen */
	uint32_t
	    edits_rest; /* microseconds until its log has more than a batch to send, or UINT32_MAX */
	bool awaits_logs; /* a peer had yet to acknowledge an entry or a job then */
	bool is_awaited;  /* and a client or a round has waited since */
	bool is_finished; /* see replicate_finish */

	/* The worker writes; others read HEAD and TAIL. */
	struct backlog backlog;

	/* Atomic; the worker writes, worker 0 reads: the epoch of PLACEMENT. */
	uint64_t epoch;
	uint64_t seeded; /* the same: the number of the last recording; see partial_seed */

	/* The worker changes the list with the lock held; others read it with the lock held. */
	struct replica_sessions sessions;

	/* The worker's thread only: the last batch of BACKLOG, and of the worker's edit log. */
	struct sorting sorted, sorted_log;

	struct logged logged[]; /* the worker's thread only: for each edit log */
};

/* The position in the backlog up to which the peer has acknowledged entries and markers. */
static inline uint64_t
session_acked(const struct replica_session *session)
{
	return unlikely(session->settled < session->worker->marked) &&
		session->settled < session->stream.acked
	    ? session->settled
	    : session->stream.acked;
}

/* ---------------------------------------------------------------- the process */

struct replicate {
	/* Never changed. */
	struct replicate_options options;
	bool (*serves)(void *link); /* whether LINK's worker serves its keys; NULL = always */
	bool is_sidelined;          /* atomic; see shortfall.h */
	struct store *store;
	const struct replicate_transport *transport;
	uint64_t log_share;               /* bytes of an edit log that has not grown */
	uint64_t begun;                   /* by the transport's clock */
	struct position_table *positions; /* NULL without --data-dir */
	struct custody *custody;          /* NULL until custody_init */

	/* Any thread; they have locks of their own. */
	struct tombstones *deleted;
	struct tombstones *stamps;   /* of the last record that was applied to a key */
	struct tombstones *backoffs; /* see edits/backoff.h */
	struct edit_log *logs;       /* one for each worker */

	bool may_stay_full; /* the memory ceiling makes no shortfall binding: see shortfall.h */

	/* See notes.h. The release of HAS_NOTES, which is atomic, publishes NOTES. */
	bool has_notes;
	struct notes *notes;

	/* Atomic; see edits/log.h. */
	bool uses_logs;
	uint32_t *grouped;   /* by the key's hash: changes in groups that have not ended */
	bool *awaiting;      /* by worker: wake it when LOG_ACKS changes */
	uint64_t log_acks;   /* how often a peer has acknowledged */
	uint64_t log_growth; /* bytes that the logs have beyond their shares */
	unsigned finished;   /* workers; see replicate_finish */

	/* Atomic. */
	uint64_t blocker;       /* see admission_take_blocker */
	uint32_t *wins;         /* see wins.h */
	uint64_t progress;      /* see progress.h */
	uint64_t random;        /* the seeds of anti-entropy */
	uint64_t marked_epoch;  /* see replicate_marked_epoch */
	uint64_t cleaned_epoch; /* see replicate_cleaned_epoch */
	uint64_t
	    copied_until; /* by --refill-rate: when what was sent so far would be over, by the transport's clock */
	bool has_written;      /* a client's write was executed on some worker */
	uint64_t vanished;     /* the highest version that has expired or was evicted */
	uint64_t evicted_copy; /* the highest version of a copy that did not fit */
	uint64_t floor;        /* see replicate_take_nothing_until */
	const struct quota_table *log_pools;      /* published by the release of a peer's SOURCE */
	uint64_t successor_epoch;                 /* see replicate_set_successor */
	uint64_t mends_until;                     /* after a failover; see edits/mend.h */
	uint64_t refill_epoch;                    /* see replicate_refill */
	uint64_t discards, discards_done;         /* see replicate_discard */
	const struct replicate_ranges *discarded; /* by the last discard; NULL = all items */
	bool has_history;        /* it has executed a write, or see replicate_inherit */
	uint32_t cramped_slots;  /* see reserve.h */
	unsigned short_packets;  /* of all workers' batches; it wraps. See gather.h */
	bool is_durable;         /* as in the latest placement */
	bool has_refused;        /* see replicate_has_refused */
	bool is_ending;          /* see prospect_set_ending */
	bool defers_copies;      /* see replicate_defer_copies */
	bool defers_unfit;       /* see refill_defer_unfit */
	bool suspended;          /* see replicate_suspend */
	bool wrote_alone;        /* see replicate_note_alone */
	bool peer_wrote_alone;   /* see replicate_peer_wrote_alone */
	bool level_claimed;      /* a note was written since a peer last fell behind; see level.h */
	bool background_pending; /* BACKGROUND has entries that worker 0 has not taken */
	struct handover handover; /* the last one by this node */

	struct shared_walk walk;
	struct mark_walk mark_walk;
	struct partial partial;

	struct lock lock; /* guards what follows */
	struct replicate_worker **workers;
	LIST_HEAD(, replicate_peer) peers;
	struct backlog background; /* changes by threads that are no workers */
	uint64_t background_taken; /* the position up to which worker 0 has taken them */
};

static inline bool
notes_are_on(const struct replicate *r)
{
	return unlikely(load_acquire(&r->has_notes));
}

/* Returns the peer with that id, which it makes where there is none; NULL where memory is out. Any
 * thread, without the lock. */
struct replicate_peer *replicate_peer_get(struct replicate *r, uint64_t id);

/* ---------------------------------------------------------------- for asserts */

/* The worker that this thread serves (replicate_worker_enter); NULL in a
 * thread that is no worker. */
extern _Thread_local struct replicate_worker *replicate_current;

/* Whether W's own thread calls. A thread that is no worker may do so too: it makes the workers and
 * frees them, while they do not run. */
static inline bool
replicate_worker_is_own(const struct replicate_worker *w)
{
	return replicate_current == w || replicate_current == NULL;
}

#endif
