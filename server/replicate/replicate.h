/* server/replicate/replicate.h: copies of each key's item on the nodes that follow its
 * primary on the ring.
 *
 *	store --observer--> backlog --end of turn--> stream to each peer --frames--> peer: newer wins
 *	                                                ^                              |
 *	                                                +------ position applied ------+
 *
 * Code that changes an item does not know of replication. The store's observer appends the key and
 * its sequence number to the backlog of the thread's worker. At the end of the turn the worker
 * turns the entries into records, with what the store has at that moment, for each peer that keeps
 * a copy of the key. The peer tells by the sequence number whether a record is newer than its item,
 * so streams need no order among each other, and a record that comes twice does no harm. Deletions
 * leave tombstones (cluster/tombstone.h) on both nodes. A replica does not pass its copies on.
 *
 * A stream to a peer that was away continues behind the last position that the peer acknowledged,
 * if the backlog reaches back so far. Otherwise, and whenever one of the two nodes was started
 * anew, they compare what both hold (anti_entropy.h).
 *
 * Structures and keys with hash tags need order, and take another path: see edits/README.md.
 *
 * The primary also tells its replicas which keys were read often (heat.h) and which it has evicted,
 * so that copies stay in memory and leave it with their originals.
 *
 * A process has one struct replicate, and a struct replicate_worker for each of its workers.
 * Unless a comment says otherwise, the thread of the worker makes all calls for it and its
 * sessions, after replicate_worker_enter. Links and placements come in by tables of functions, so
 * that a test can play them.
 */
#ifndef SERVER_REPLICATE_REPLICATE_H
#define SERVER_REPLICATE_REPLICATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/source.h"
#include "cluster/frame.h"
#include "cluster/topology.h"
#include "slab/store.h"

struct replicate;
struct replicate_worker;
struct replica_session;
struct topology;
struct topology_node;

/* ---------------------------------------------------------------- what the caller brings */

/* How frames leave. The first three are link_frame, link_frame_end and link_unsent
 * of server/link/link.h. */
struct replicate_transport {
	char *(*frame)(void *link, size_t body_max);
	void (*frame_end)(
	    void *link, enum frame_type type, uint8_t flags, uint64_t id, const char *end);
	size_t (*unsent)(const void *link);
	uint64_t (*clock)(void);   /* microseconds; never goes back */
	uint64_t (*unix_us)(void); /* the time that machines share; it can step. May be NULL */

	/* How many requests of clients the thread's worker has served. */
	uint64_t (*requests)(void);

	/* Makes WORKER take a turn, and stops the calling worker for US microseconds. Tests with one
	 * thread leave both NULL. */
	void (*wake)(void *context, unsigned worker);
	void (*pause)(uint32_t us);

	/* Closes LINK after this turn, because memory is out. */
	void (*fail)(void *link);
};

/* If commit_is_on: commit_position and commit_is_synced (server/core/commit.h) for the worker at
 * this end of LINK. A replica acknowledges only what it has synced. */
struct replicate_disk {
	uint64_t (*position)(void *link);
	bool (*is_synced)(void *link, uint64_t position);
};

/* Which nodes hold which keys, by the topology of one epoch. */
struct replicate_placement {
	const struct topology *topology; /* gives keys their points */
	const void *context;             /* for HOLDERS and IS_DRAINED */

	/* Puts the indexes of up to WANT nodes that hold the keys at POINT into HOLDERS, the
	 * primary first. Returns how many. */
	unsigned (*holders)(const void *context, uint32_t point, uint16_t *holders, unsigned want);

	uint64_t epoch;
	enum ring_kind kind; /* of TOPOLOGY, to compare with the next one */
	unsigned count;      /* of nodes */
	unsigned self;       /* this node's index; COUNT or above = it is not in the topology */
	unsigned copies;     /* replicas of each key */
	unsigned replaced;   /* nodes that hold keys beside these, because they do not count */
	unsigned for_pins;   /* so many of REPLACED stand in for no node: see cluster/pins.h */
	bool durable;        /* the topology is: see authority.h */
	const uint64_t *ids; /* COUNT ids of nodes */

	/* COUNT times whether a node answers for a lost primary only where no other holder does, because the topology marks it.
	 * NULL: none is so. */
	const bool *last;

	/* Every key is replicated like one with a hash tag. replicate_set_placement decides this. */
	bool orders_all;

	/* Whether NODE has no keys in TOPOLOGY. NULL: all nodes have keys. */
	bool (*is_drained)(const void *context, unsigned node);

	/* The epochs since which nothing has changed in what this node holds, and in what it shares with each of the COUNT
	 * nodes (cluster/changes.h). NULL: since EPOCH, and OWN_SINCE means nothing. */
	const uint64_t *shared_since;
	uint64_t own_since;
	uint64_t held_since; /* like OWN_SINCE, but whichever of its keys it is the primary of */

	/* Tells which items are stale: this node has them from a topology before, and may have
	 * missed changes since (cluster/agreement/stale.h). STALE is NULL where none are. */
	const void *stale;
	bool (*is_stale)(const void *stale, uint32_t point, uint64_t seqno);

	/* With --durable or a Redis profile. A follower is an eligible replica of this node. */
	bool is_follower[RING_NODES_MAX];
	bool is_regular[RING_NODES_MAX];     /* for some of those keys it is no stand-in */
	uint8_t lowest_rank[RING_NODES_MAX]; /* see cluster/agreement/complete.h */
	bool lacks_follower;                 /* some keys have none */
	bool may_be_alone;                   /* and no node could stand in */
};

struct replicate_options {
	struct store *store;
	const struct replicate_transport *transport;
	void *context;                     /* for TRANSPORT */
	const struct replicate_disk *disk; /* NULL: acknowledgements do not wait for it */
	struct flash *flash;               /* NULL: no --flash */
	size_t backlog;                    /* bytes, for all workers together */
	size_t
	    refill_rate; /* bytes a second for nodes that have much to catch up on; 0 = no limit */
	unsigned workers;
	int64_t wall_clock;       /* seconds of the wall clock when the store's clock was 0 */
	uint64_t seed;            /* of the digests' seeds */
	uint64_t resync_interval; /* microseconds between background rounds with a peer; 0 = none */
	uint64_t
	    loaded_version;    /* the last version of the loaded memory file; 0 = none was loaded */
	unsigned min_replicas; /* see replicate_refuses */
	unsigned required_replicas; /* that, or --sync-replicas if it is higher */
	bool holds_writes;          /* every reply to a write waits for the replicas */
	bool durable;               /* --durable */
};

/* ---------------------------------------------------------------- the process */

/* Makes the part of the process, which observes the store from now on. NULL where memory is out.
 * Free it when nobody calls the store any more and the workers are freed. */
struct replicate *replicate_new(const struct replicate_options *options);
void replicate_free(struct replicate **r);

/* ---------------------------------------------------------------- workers */

/* Makes and frees the part of the worker with the number ID, while its thread does not run. NULL
 * where memory is out. */
struct replicate_worker *replicate_worker_new(struct replicate *r, unsigned id);
void replicate_worker_free(struct replicate_worker **w);

/* This thread serves W from now on: what it changes in the store goes into W's backlog. */
void replicate_worker_enter(struct replicate_worker *w);

/* Gives W a new placement. Its TOPOLOGY and STALE must stay until the next call; IDS and SHARED_SINCE are copied. */
void replicate_set_placement(
    struct replicate_worker *w, const struct replicate_placement *placement);

/* The changes so far go out when this turn ends: somebody waits for them, or there is no later turn. */
void replicate_hurry(struct replicate_worker *w);

/* Lets the changes that W has made since replicate_turn_end count as replication lag now. */
void replicate_publish_lag(struct replicate_worker *w);

/* W's turn ends: sends the changes of the turn, or has them wait for others (gather.h); acknowledges what was
 * applied, and continues the rounds of anti-entropy for a moment. True where something is left: then replicate_next_turn
 * tells, after the links have sent their output, in how many microseconds another turn can do some of it. UINT32_MAX: not
 * before something comes from a peer or a link, or the next tick. */
bool replicate_turn_end(struct replicate_worker *w);
uint32_t replicate_next_turn(struct replicate_worker *w);

/* Begins rounds of anti-entropy, and continues the walk that sets marks for less than 1 ms. The worker calls it every
 * 20 ms. True where there is more to do. */
bool replicate_tick(struct replicate_worker *w);

/* Whether a peer evicts copies of items for which this node has plenty of memory. If so, sets
 * *NODE_ID. Each peer is reported at most once an hour, to one of the workers. */
bool replicate_take_small_peer(struct replicate_worker *w, uint64_t *node_id);

/* ---------------------------------------------------------------- sessions */

/* LINK is up: between W and a worker of the node NODE_ID, which has the index NODE in W's placement
 * (or an index above all). OUTGOING: this node has made it, so W's stream to the peer goes there.
 * INCARNATION is the peer's. Returns the session, which W owns and which is good until
 * replica_session_down; NULL where memory is out: then close the link. */
struct replica_session *replica_session_up(struct replicate_worker *w, void *link, unsigned node,
    uint64_t node_id, uint64_t incarnation, bool outgoing);

/* The session's peer is of an older version: it takes each new placement for one that makes a comparison due, and may
 * wait for this node to begin. */
void replica_session_compares_always(struct replica_session *session);

/* The session's link is down. */
void replica_session_down(struct replica_session *session);

/* A frame of a type from FRAME_REPLICATE to FRAME_COMPARED has come. False where it breaks the
 * protocol: then close the link. */
bool replica_session_receive(struct replica_session *session, const struct frame *frame);

/* ---------------------------------------------------------------- replicas */

/* How many replicas each key has while all nodes are there. */
unsigned replicate_copies(const struct replicate_worker *w);

/* How many replicas a write needs to count as synced: 1, unless none can be had. In a durable
 * cluster even a wait for 0 replicas waits for all that can be promoted. So it is 1 there only
 * until the keys without a replica have got their stand-in. */
unsigned replicate_least_copies(const struct replicate_worker *w);

/* Whether a peer is connected that has not acknowledged all changes of W. */
bool replicate_is_behind(const struct replicate_worker *w);

/* The same, but it overlooks the last moment if edit logs are in use. Those take several turns, so
 * replicas never catch up while writes keep coming. */
bool replicate_is_far_behind(const struct replicate_worker *w);

/* Whether workers may send each other's changes. Any thread. */
bool replicate_uses_logs(const struct replicate *r);

/* W is about to end, and makes no more changes. False while it must stay to send the changes of
 * other workers. */
bool replicate_finish(struct replicate_worker *w);

/* Puts the nodes that hold KEY into HOLDERS, which has TOPOLOGY_HOLDERS_MAX places: the primary, then the others in the order
 * in which they answer for it when it is lost. Returns how many there are. */
unsigned replicate_holders(
    struct replicate_worker *w, const struct store_key *key, uint16_t *holders);

/* Whether this node holds KEY and has its item: since it started, and since both hold KEY, it has compared all with
 * another node that does. Before that it may lack the item, or have an old one. */
bool replicate_has_copy(struct replicate_worker *w, const struct store_key *key);

/* Whether this node has completed a resync with NODE since the keys that they share last changed. */
bool replicate_has_resynced(const struct replicate_worker *w, unsigned node);

/* The rank from which on this node has yet to copy the ranges of the primary NODE_ID
 * (cluster/agreement/complete.h). 0 = it has all. */
uint8_t replicate_learner_rank(struct replicate *r, uint64_t node_id);
void replicate_set_learner_rank(struct replicate *r, uint64_t node_id, uint8_t rank);

/* Whether this node has refused a write (shortfall_is_binding), and has been a learner ever since.
 * The ranks then apply to its regular ranges too. The cluster thread sets it. */
bool replicate_has_refused(const struct replicate *r);
void replicate_set_refused(struct replicate *r, bool has_refused);

/* While DEFERS is set, a resync waits if it is due only because this node is a learner. */
void replicate_defer_copies(struct replicate *r, bool defers);

/* Whether the present processes of this node and of NODE_ID have resynced, and neither has missed a
 * write of the other since. */
bool replicate_is_fit(struct replicate *r, uint64_t node_id);

/* Whether the store and each pool can grow by FACTOR, and still have room for writes. */
bool replicate_has_room(struct replicate *r, double factor);

/* Whether a write to KEY is refused: fewer than --min-replicas of the key's replicas are
 * connected and up to date. */
bool replicate_refuses(struct replicate_worker *w, const struct store_key *key);
bool replicate_refuses_at(struct replicate_worker *w, uint32_t point);

/* Deletes KEY, which was not found here, at the other nodes: a replica may still have an item that
 * has expired, was evicted or was lost here. STORE_NOT_FOUND, or STORE_EXISTS if an item has
 * arrived meanwhile: nothing is deleted then. */
enum store_result replicate_delete_missing(struct replicate_worker *w, const struct store_key *key);

/* ---------------------------------------------------------------- what this node lacks
 *
 * See lacks.h. Any thread may call the functions that take the process.
 */

/* What this node may lack of the items that it shares with a peer, worst first. */
enum replicate_lack {
	REPLICATE_UNKNOWN,   /* no link is up, or the peer has not said whether it has items */
	REPLICATE_LACKS,     /* the two have not compared since the epoch */
	REPLICATE_LACKS_NONE /* they have, or the peer had nothing when its link came up */
};

/* Tells it of the node NODE_ID, for rounds since EPOCH. With COMPARED only a round counts, even if
 * the peer had nothing. */
enum replicate_lack replicate_lacks(
    struct replicate *r, uint64_t node_id, uint64_t epoch, bool compared);

/* The same question about all nodes of a topology except SELF, witnesses, and those that the caller
 * can do without. */
struct replicate_need {
	uint64_t self, since;
	bool compared;
	bool (*can_do_without)(const void *context, const struct topology_node *node);
	const void *context;
};

/* Returns the worst answer. */
enum replicate_lack replicate_lacks_any(
    struct replicate *r, const struct topology *t, const struct replicate_need *need);

/* Has this node compare all that it shares with the node NODE_ID, whether the two have done so or not. */
void replicate_compare(struct replicate *r, uint64_t node_id);

/* replicate_compare, and replicate_doubt with SOURCE_BEHIND, if a topology change is the only reason.
 * A partial resync may be enough then (partial/partial.h). */
void replicate_compare_changes(struct replicate *r, uint64_t node_id);
void replicate_doubt_changes(struct replicate *r, uint64_t node_id);

/* The topology TO of the node SELF follows FROM. The cluster's thread calls this before anything
 * else changes because of TO. */
void replicate_pass_topology(
    struct replicate *r, const struct topology *from, const struct topology *to, uint64_t self);

/* The node NODE_ID may miss a flush for good, so its next resync must be a full one. */
void replicate_leave_behind(struct replicate *r, uint64_t node_id);

/* How far this node's items can be trusted in the ranges whose primary is NODE_ID. replicate_doubt
 * lowers that to TRUST until a resync with the node is complete; replicate_vouch restores it. */
enum source_trust replicate_trust(struct replicate *r, uint64_t node_id);
void replicate_doubt(struct replicate *r, uint64_t node_id, enum source_trust trust);
void replicate_vouch(struct replicate *r, uint64_t node_id);

/* The same as replicate_vouch, for replicas that were loaded from a log. This node keeps them if it
 * takes over their ranges, although it has not resynced with NODE_ID yet. */
void replicate_vouch_for_log(struct replicate *r, uint64_t node_id);

/* Whether there is no doubt about the ranges whose primary has the index PRIMARY. */
bool replicate_is_current(struct replicate_worker *w, unsigned primary);

/* Whether this process has ever completed a resync with the node NODE_ID, or has vouched for its
 * log. */
bool replicate_was_replica(struct replicate *r, uint64_t node_id);

/* When the oldest write was made that the node NODE_ID may lack, by the transport's clock. UINT64_MAX
 * if it has all. 0 if that is unknown: a copy is owed, or a stream is down, unfit or overrun.
 * It covers a worker's writes up to its last replicate_turn_end or replicate_publish_lag. */
uint64_t replicate_lacks_since(struct replicate *r, uint64_t node_id);

/* Whether the node NODE_ID would drop its replicas of this node's keys if it became their primary. */
bool replicate_would_drop(struct replicate *r, uint64_t node_id);

/* This node becomes the primary of ranges whose items it has as a replica. */
void replicate_inherit(struct replicate *r);

/* NODE_ID has failed over in EPOCH. Its earlier edit logs are ignored from now on. This returns when
 * no worker is applying them, so call it before any worker gets that topology. */
void replicate_fence(struct replicate *r, uint64_t node_id, uint64_t epoch);

/* In EPOCH this node takes over from failed nodes, with all their confirmed writes. As a primary it
 * then takes no earlier change of a key with a hash tag from its peers. 0 ends that. */
void replicate_set_successor(struct replicate *r, uint64_t epoch);

/* In EPOCH this node becomes the primary of ranges whose items it lacks, and which a live node has. */
void replicate_refill(struct replicate *r, uint64_t epoch);

/* As a primary, this node takes no missing item with a version up to VERSION from its replicas. */
void replicate_take_nothing_until(struct replicate *r, uint64_t version);

/* Drops the tombstones and stamps. The peers have started afresh, so these could outrank new writes. */
void replicate_forget_versions(struct replicate *r);

/* This node takes these missing items of its own ranges from NODE_ID, if that is their first eligible
 * replica. It must accept no writes meanwhile. */
enum replicate_source { REPLICATE_NO_ITEMS, REPLICATE_UNJOURNALED_ITEMS, REPLICATE_ALL_ITEMS };
void replicate_set_source(struct replicate *r, uint64_t node_id, enum replicate_source source);

/* Call it before REPLICATE_UNJOURNALED_ITEMS. TABLE says which those are, and outlives the workers. */
struct quota_table;
void replicate_set_log_pools(struct replicate *r, const struct quota_table *table);

/* What a peer can know about the time before this process started. */
enum replicate_past {
	REPLICATE_NOT_MET,
	REPLICATE_STARTED_EMPTY,
	REPLICATE_LOADED,    /* it has loaded a memory file */
	REPLICATE_STAYED_UP, /* it has met an earlier process of this node */
};

/* Tells it of the node NODE_ID, with the last version of the file that it has loaded, or 0. */
enum replicate_past replicate_past(struct replicate *r, uint64_t node_id, uint64_t *loaded_version);

/* Whether the node runs release 0.2.0 or earlier. In a resync such a node takes every item that it
 * lacks, even from a node that doubts the item. False until the node has greeted this one. */
bool replicate_takes_union(struct replicate *r, uint64_t node_id);

/* This node serves without having met all of its peers. Call it before replicate_turn_end: if
 * clients have written in this turn, each peer that is met later is told so. Its items of this
 * node's ranges are void then, and replicate_peer_wrote_alone returns true there once. */
void replicate_note_alone(struct replicate_worker *w);
bool replicate_peer_wrote_alone(struct replicate *r);

/* Whether replicate_note_alone has ever found a write. */
bool replicate_wrote_alone(const struct replicate *r);

/* ---------------------------------------------------------------- write tracking */

/* The changes that this thread makes from now on are WRITER's: a number that the caller
 * chooses, not 0. Writers that share a number wait for each other's changes. The second call
 * returns the present writer. */
void replicate_track_writer(struct replicate_worker *w, uint32_t writer);
uint32_t replicate_tracked_writer(const struct replicate_worker *w);

/* Whether the next primary of KEY is connected and in sync, so that a wait could succeed soon. */
bool replicate_can_confirm(struct replicate_worker *w, const struct store_key *key);

/* Returns the position in the backlog behind all changes that W has made so far. */
uint64_t replicate_position(const struct replicate_worker *w);

/* Whether NODE is in sync, and has all changes of W before POSITION that were for it. */
bool replicate_has_acked(const struct replicate_worker *w, unsigned node, uint64_t position);

/* The last epoch that a complete resync with NODE covers. 0 if NODE is not in sync. */
uint64_t replicate_resynced_epoch(const struct replicate_worker *w, unsigned node);

/* A wait for the changes that one writer has made between two positions. The fields are
 * those of tracking.c. */
struct replicate_wait {
	uint32_t writer;
	unsigned need;
	bool tracked;     /* BEGIN comes from write tracking, which learns from the result */
	bool refused;     /* a replica could not store one of the changes: the wait has failed */
	uint64_t begin;   /* the first change may be here; UINT64_MAX = there is none */
	uint64_t checked; /* changes before this position are on NEED replicas */
	uint64_t end;
	unsigned before; /* changes before BEGIN are on so many replicas, at the least */
	uint64_t pools;  /* see replicate_wait_begin_in */
};

/* Begins to wait until the changes that WRITER has made so far are on NEED replicas: all that are
 * not known to be on every replica with SINCE 0, else those behind the position SINCE. */
void replicate_wait_begin(struct replicate_worker *w, struct replicate_wait *wait, uint32_t writer,
    unsigned need, uint64_t since);

/* The same, for one of the clients that share WRITER. It has written only to POOLS (pool_set.h), so
 * refused changes in other pools are left for the waits of other clients. */
void replicate_wait_begin_in(struct replicate_worker *w, struct replicate_wait *wait,
    uint32_t writer, unsigned need, uint64_t since, uint64_t pools);

/* Whether each of the changes is on NEED replicas, or a replica has refused one. Ask again when a peer has acknowledged
 * something (replicate_notify_acked), and from time to time, since one call looks at a
 * limited number of changes. */
bool replicate_wait_done(struct replicate_worker *w, struct replicate_wait *wait);

/* Whether replicate_wait_done has found all changes on their replicas. */
static inline bool
replicate_wait_is_met(const struct replicate_wait *wait)
{
	return wait->checked >= wait->end && !wait->refused;
}

/* Whether WAIT has failed because of lost writes, which later waits of its writer will soon stop
 * reporting. *POOLS has the pools of all such writes. */
bool replicate_wait_lost(
    struct replicate_worker *w, const struct replicate_wait *wait, uint64_t *pools);

/* Whether the wait can continue when the topology TO follows FROM: every write that it still waits
 * for keeps its primary. Call it before W gets the placement of TO.
 * HANDED_OVER: see handover.h. */
bool replicate_wait_survives(struct replicate_worker *w, struct replicate_wait *wait,
    const struct topology *from, const struct topology *to, bool handed_over);

/* This node was failed over or discards its items, so its unconfirmed writes may be lost: no later
 * wait confirms them. */
void replicate_fail_writes(struct replicate_worker *w);

/* Whether the next wait of WRITER would fail for such a write. The caller must report the loss,
 * because no wait does any more. */
bool replicate_take_loss(struct replicate_worker *w, uint32_t writer);

/* A write of the tracked writer was not executed, and the writer cannot know: its next wait fails. */
void replicate_fail_writer(struct replicate_worker *w);

/* Ends the wait, done or not. Returns on how many replicas each of the changes is, at the least. */
unsigned replicate_wait_end(struct replicate_worker *w, const struct replicate_wait *wait);

/* CALL is called at the end of each turn of W in which a peer has acknowledged something. */
void replicate_notify_acked(struct replicate_worker *w, void (*call)(void *context), void *context);

/* ---------------------------------------------------------------- marks
 *
 * After a change of the topology the workers walk over the store. They remove the items that this node
 * does not hold any more, and mark the others as copies or not.
 */

/* The epoch of the last topology for which the marks of all items are right: of an item without
 * STORE_COPY this node is the primary in that topology. 0 = there is none yet. Any thread. */
uint64_t replicate_marked_epoch(const struct replicate *r);

/* The epoch of the last topology for which no item is left to remove. Any thread. */
uint64_t replicate_cleaned_epoch(const struct replicate *r);

/* This node has failed over, and will probably fail back within a second. So the walk waits for that
 * long, if the failback would make it needless. For the cluster's thread. */
void replicate_expect_failback(struct replicate *r);

/* Removes the item of KEY where it is stale. To be called before a command looks at the key, as
 * long as items can be stale. */
void replicate_remove_if_stale(struct replicate_worker *w, const struct store_key *key);

/* The marks are right for W's placement, so no item is stale: W gives up STALE of its placement,
 * which the caller may then free. */
void replicate_release_stale(struct replicate_worker *w);

/* While SUSPENDED, no round and no walk goes on: it is not known yet whether the items are valid.
 * Any thread. */
void replicate_suspend(struct replicate *r, bool suspended);

/* Has the workers remove all items. Rounds wait while replicate_discards is true. Any thread. */
void replicate_discard(struct replicate *r);
bool replicate_discards(const struct replicate *r);

/* Some ranges of the ring. Any worker calls HAS. */
struct replicate_ranges {
	bool (*has)(const void *context, uint32_t point);
	/* Whether no node can refill a POINT that it HAS. For the cluster thread. */
	bool (*is_lost)(const void *context, uint32_t point);
	const void *context;
};

/* The same as replicate_discard for the items of RANGES, which must outlive the workers. No other
 * discard may be under way. */
void replicate_discard_ranges(struct replicate *r, const struct replicate_ranges *ranges);

/* ---------------------------------------------------------------- figures */

/* The figures of one other node, all workers together. */
struct replicate_stats {
#define REPLICATE_STAT(name, kind, unit, text) uint64_t name;
#include "server/replicate/tbl/stats.h"
#undef REPLICATE_STAT
};

/* The figures of the process. */
struct replicate_totals {
	uint64_t backlog_bytes, backlog_used, changed_bytes, tombstones, forgotten;
};

/* Any thread. */
void replicate_stats(struct replicate *r, uint64_t node_id, struct replicate_stats *stats);

/* Clears the lag of a peer that is down, for display: down_us reports such a peer. */
void replicate_stats_hide_down(struct replicate_stats *stats);
void replicate_totals(struct replicate *r, struct replicate_totals *totals);

#endif
