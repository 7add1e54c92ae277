/* server/journal/impl.h: what the files of the journal share. README.md has the whole picture.
 *
 * The writer, the syncer and the saver are step functions, which return true if they did something.
 * Each has its own thread while the server runs. At the start, at the end and in tests, one thread
 * calls all three.
 *
 * A "position" counts the bytes that have entered the buffer. A "place" is in the files: the number
 * of a segment in its upper half and an offset in its lower half. */
#ifndef SERVER_JOURNAL_IMPL_H
#define SERVER_JOURNAL_IMPL_H

#include <pthread.h>
#include <sys/queue.h>

#include "base/lock.h"
#include "items/group.h"
#include "items/record.h"
#include "items/scan.h"
#include "server/journal/bell.h"
#include "server/journal/buffer.h"
#include "server/journal/disk.h"
#include "server/journal/journal.h"
#include "server/journal/manifest.h"
#include "server/journal/missing.h"
#include "server/journal/retain.h"
#include "server/journal/unfinished.h"
#include "slab/flash/stubs.h"
#include "slab/flush.h"
#include "slab/quota.h"

#define SECOND_US UINT64_C(1000000)

static inline uint64_t
place_of(uint32_t segment, uint32_t offset)
{
	return (uint64_t)segment << 32 | offset;
}

static inline uint32_t
place_segment(uint64_t place)
{
	return (uint32_t)(place >> 32);
}

static inline uint32_t
place_offset(uint64_t place)
{
	return (uint32_t)place;
}

/* How far the log is written or synced. */
struct mark {
	uint64_t position, place;
	uint64_t bytes; /* written by this process */
	uint64_t as_of; /* all changes before this time, in microseconds, are included */
	uint32_t base;  /* see struct logfile_block */
	uint64_t firm;  /* the position after the last block that is not provisional */
};

/* A run is an unbroken series of changes in the files. A failure ends it, and the next one begins. */
enum phase {
	PHASE_FRESH, /* the writer waits for a segment to begin a run */
	PHASE_RUNNING,
	PHASE_BROKEN,   /* the writer has yet to let go of its segment */
	PHASE_RELEASED, /* the syncer has yet to clean up */
};

enum snapshot_stage {
	SNAPSHOT_NONE,
	SNAPSHOT_WALKING,
	SNAPSHOT_WALKED,  /* all of it is in the buffer */
	SNAPSHOT_WRITTEN, /* once that is synced, the older segments can go */
};

struct segment {
	uint32_t number;
	int fd;        /* -1 once it is complete and synced */
	uint64_t size; /* valid if FD is -1 */
	bool unused;   /* the load has found that it is no part of the log */

	/* For the load. */
	bool has_head, unreadable, is_unsynced;
	struct logfile_head head;
	uint32_t limit; /* the offset from which the next segment continues; 0 = unknown */
};

/* A large value that has yet to be logged, or to be synced. */
struct deferred {
	STAILQ_ENTRY(deferred) link;
	uint64_t position; /* of its LOGFILE_DEFERRED */
	uint64_t behind;   /* the position behind that record */
	uint64_t end;      /* the position behind its PUT; 0 until then */
	uint64_t seqno;
	bool is_edit;
	bool is_for_snapshot; /* older segments have the value, so no write waits for it */
	uint8_t len;
	char key[];
};

struct writer {
	int fd; /* -1 between runs */
	uint64_t place;
	struct logfile_head head; /* of the segment; it is written at offset 0 */
	uint64_t ceiling, bytes;
	uint32_t base;
	uint64_t block_at;                 /* when the last block was written */
	uint64_t probe_position, probe_at; /* what the buffer's head was, and when */
	struct unfinished unfinished;
	bool is_provisional;             /* the last block was */
	uint64_t debt_position, debt_at; /* where and when the provisional blocks began */
};

struct syncer {
	struct segment *segments; /* all files, oldest first */
	size_t count, room;
	uint32_t next_number;
	bool has_unused, run_synced;
	uint64_t forgotten; /* the place up to which pages have left the cache */
	uint64_t broken_at, retry_at, space_check_at;
};

#define HASH_IN_USE (UINT64_C(1) << 63) /* does not choose the stripe */
#define SAVED_TREES 256u

struct saved_tree {
	uint64_t hash, position; /* of the key, and at which its last copy began */
};

/* See journal_watch_stall. The saver writes it. */
struct stall {
	uint64_t step, bytes;
	uint64_t synced, steps; /* atomic: journal_synced has been SYNCED for so many steps */
};

/* See journal_watch_window. */
#define WINDOW_STEP_US (SECOND_US / 10)
#define WINDOW_STEPS   19u

struct window {
	uint64_t step;                    /* the time, in steps */
	uint64_t positions[WINDOW_STEPS]; /* one that was read in each of the last steps */
};

struct saver {
	/* The large value that is being logged, if PIN is set. */
	struct store_pin *pin;
	struct logfile_record piece;
	const void *item;
	uint32_t pin_cursor;
	char key[STORE_KEY_MAX];
	struct deferred *source; /* NULL if the snapshot wants the value */

	/* The tree that is being logged instead, with PIECE, KEY and SOURCE. */
	bool has_tree;
	bool delays_writes; /* with --sync=always: its value, or a queued one, is awaited */
	struct buffer slice;
	struct saved_tree saved[SAVED_TREES];

	/* The snapshot. */
	bool marks_saved, paced;
	uint64_t mark_serial; /* the flush marks up to this one are saved */
	struct item_scan scan;
	uint64_t first_position, bytes, items, items_expected;

	uint64_t purge_serial, purge_cursor; /* see omit.c */

	/* See space.c. */
	bool fits;
	uint64_t empty_check_at;

	bool is_busy, is_snapshots_turn;

	/* For journal_watch_lag. */
	uint64_t lag_checked_at;
	bool was_late, lag_logged;

	struct window window;
};

/* See marker.c. It belongs to the syncer. */
struct marker {
	bool exists;
	uint64_t id, place;
	uint64_t empty_before; /* a log whose base is an earlier segment has no items */
};

/* See omit.c. Tables are named by quota_rules.serial; 0 = none. */
struct omissions {
	uint64_t since;     /* the oldest table by which an item is missing in the log */
	uint64_t purged;    /* the table for which the log has been purged */
	uint32_t purged_at; /* on the store's clock */
};

/* See large_string.c. All fields are atomic. A key's hash chooses its slot. */
#define STRING_SLOTS 8192u

struct large_strings {
	uint64_t pinned;      /* the hash of the key that the saver is copying, with HASH_IN_USE */
	uint64_t saved_until; /* the saver has dealt with each DEFERRED before this position */
	uint64_t whole_until; /* a snapshot has followed each edit that ends before this position */
	struct string_slot {
		uint64_t deferred,
		    edited; /* behind the last DEFERRED for the saver; the last edit */
	} * slots;
};

struct journal {
	/* Set before the store is observed. */
	struct journal_options options;
	struct journal_disk *disk, *own_disk;
	struct store *store;
	uint64_t id;
	int64_t zero;                    /* the log's clock minus the store's */
	struct key_list *drops;          /* during the load: takes the keys of evicted items */
	struct missing missing;          /* during the load */
	struct asides *asides;           /* NULL with a disk from the options */
	struct journal_salvage *salvage; /* set if the load only reads, for journal_salvage */
	struct journal_loaded loaded;
	char *loaded_note;
	struct buffer skipped_note;
	bool exists;
	char refusal[JOURNAL_ERROR_MAX];

	/* Atomic, and rarely written. */
	size_t put_limit; /* if the buffer holds more bytes, a REMOVE replaces a PUT */
	bool has_holes;   /* that has happened since the last snapshot began */
	uint32_t
	    logged_time; /* on the store's clock: the block of some record has at least this time */
	bool snapshot_is_starved; /* large values must leave the buffer to the saver */
	bool owes_too_much;       /* see journal_write_state */
	bool copies_moves;        /* see watch_moves in writer.c */
	bool writer_asleep;
	bool stopping;
	enum journal_state state;
	uint64_t tree_hash; /* of the key of TREE_CURSOR, with HASH_IN_USE; 0 = none */
	struct large_strings strings;
	struct omissions omissions;
	uint32_t dead_before; /* the earlier segments have no item that is alive: see space.c */
	uint64_t empty_at;    /* the position at which that was found */
	uint64_t group_ids;   /* how many the threads have taken, in blocks */

	struct journal_buffer buffer;

	/* Atomic. */
	_Alignas(64) uint64_t wanted; /* the position of journal_hurry */
	uint32_t omitted_groups;      /* see omit.c */
	struct bell writer_bell, syncer_bell, saver_bell;
	_Alignas(64) uint64_t safe; /* journal_synced */
	uint64_t on_disk;           /* synced.position */
	uint64_t overdue;           /* writes are not admitted while SAFE is below this */
	struct stall stall;
	uint64_t saving_until, copying_until; /* see kept.h */
	uint64_t disk_bytes, segment_count, dropped_segments, skipped_values, snapshot_percent;

	/* Each belongs to the thread that calls its step function. */
	_Alignas(64) struct writer writer;
	_Alignas(64) struct syncer syncer;
	struct marker marker;
	struct manifest_keeper manifest;
	struct retention retention;
	_Alignas(64) struct saver saver;
	pthread_t threads[3];
	unsigned thread_count;
	bool settling;        /* one thread calls all steps, and waits for them */
	uint64_t alone_since; /* see journal_take_clock */
	uint32_t alone_clock;

	/* How far a tree has been logged. The stripe of its key guards these. */
	struct tree_cursor tree_cursor;
	size_t tree_edited; /* bytes of edits since the last slice */

	struct lock listener_lock;
	journal_listener *listener GUARDED_BY(listener_lock);
	void *listener_context GUARDED_BY(listener_lock);

	/* LOCK guards all that follows. Nobody holds it while calling the disk or the store. */
	_Alignas(64) struct lock lock;
	enum phase phase;
	uint64_t run;          /* counts the failures */
	uint32_t run_base;     /* the first segment of the run */
	uint64_t may_begin_at; /* the earliest time for the next run */
	struct mark written, synced;
	uint64_t sync_began_at;
	bool sync_now;
	int spare_fd; /* the next segment, which exists on the disk; -1 = none */
	uint32_t spare_number;
	bool no_space;     /* the last segment could not be allocated, or only by dropping one */
	bool spare_failed; /* the last attempt to create a spare, for any reason */
	bool write_full;   /* the writer waits for space */
	bool lagging;      /* the writer waits for a spare segment, or soon will */
	bool broken;       /* changes were lost, and no snapshot has replaced the log since */

	enum snapshot_stage stage;
	bool snapshot_wanted;
	bool filling_holes;      /* the log has holes until the snapshot is written */
	uint64_t deferred_end;   /* the position behind the last large value */
	uint64_t drops_seen;     /* DROPPED_SEGMENTS when the last snapshot began */
	uint64_t drops_repaired; /* the same for the last complete one */
	uint32_t snapshot_base;
	uint64_t snapshot_end; /* a position */
	uint64_t snapshot_began_at, snapshot_walked_at, snapshot_ended_at, bytes_after_snapshot;

	STAILQ_HEAD(, deferred) deferred;
	struct deferred *next_deferred; /* the first that the saver has not finished */
	size_t deferred_count;

	char *note;
	size_t note_len;
	bool note_is_doubtful;     /* it was loaded after a crash, and has not been replaced */
	uint64_t incomplete_until; /* after an incomplete load: the position behind the next note */

	struct journal_stats stats; /* the counters */
};

static inline uint64_t
journal_now(const struct journal *j)
{
	return j->disk->now_us(j->disk);
}

/* A strict journal gives up no item, and has writes refused instead. Where comments in this module
 * say --sync=always, they mean every strict journal. */
static inline bool
journal_is_strict(const struct journal *j)
{
	return j->options.sync == JOURNAL_SYNC_ALWAYS || j->options.durable;
}

static inline bool
journal_has_window(const struct journal *j)
{
	return j->options.durable && j->options.sync == JOURNAL_SYNC_SECOND;
}

/* A time of the store on the log's clock. 0 stays 0: never. */
static inline uint32_t
journal_log_time(const struct journal *j, uint32_t time)
{
	const int64_t result = j->zero + time;

	if (time == 0)
		return 0;
	return result < 1 ? 1 : result > UINT32_MAX ? UINT32_MAX : (uint32_t)result;
}

/* The reverse. */
static inline uint32_t
journal_store_time(const struct journal *j, uint32_t time)
{
	const int64_t result = time - j->zero;

	if (time == 0)
		return 0;
	return result < 1 ? 1 : result > STORE_EXPTIME_MAX ? STORE_EXPTIME_MAX : (uint32_t)result;
}

/* ---------------------------------------------------------------- state.c */

/* Ends the run, because ACTION ("write") has failed with the errno ERROR. */
void journal_fail(struct journal *j, const char *action, int error);

/* Releases the lock after a change that may concern journal_state, and calls the listener. */
void journal_unlock_and_tell(struct journal *j) RELEASES(j->lock);

/* Logs that the disk does WHAT ("is hung"), and what killing the server would undo. */
void journal_warn_of_disk(const struct journal *j, const char *what);

/* Logs when the journal falls seconds behind, and when it has caught up. The saver's thread calls
 * it, because that thread never waits for the disk. */
void journal_watch_lag(struct journal *j);

/* If journal_has_window, the saver calls this every WINDOW_STEP_US, to bound what a crash can undo. */
void journal_watch_window(struct journal *j);

/* The same in any durable journal, for journal_is_stalled. */
void journal_watch_stall(struct journal *j);

/* Appends the last note again. */
void journal_repeat_note(struct journal *j) REQUIRES(j->lock);

/* ---------------------------------------------------------------- observe.c */

store_observer journal_observe;

/* Appends R, or reports an overflow. */
void journal_stop_observing(struct journal *j);
void journal_wake_writer(struct journal *j);
void journal_append(struct journal *j, const struct logfile_record *r);

static inline struct logfile_record
journal_record_of_mark(
    const struct store_flush_mark *mark, enum logfile_kind kind, enum logfile_cause cause)
{
	return (struct logfile_record){.kind = (uint8_t)kind,
	    .cause = (uint8_t)cause,
	    .flags = mark->database,
	    .seqno = mark->seqno,
	    .value = mark->prefix};
}

/* The PUT for ITEM, with the value if that is in one piece. It lacks the tail of a structure's key. */
static ALWAYS_INLINE struct logfile_record
journal_head_of(const struct journal *j, const struct item_record *item, enum logfile_cause cause)
{
	const unsigned hits = store_view_hits(j->store, item->view);

	return (struct logfile_record){
	    .kind = LOGFILE_PUT,
	    .cause = (uint8_t)cause,
	    .type = item->type,
	    .marks = item->marks,
	    .warmth = (uint8_t)(hits < LOGFILE_WARMTH_MAX ? hits : LOGFILE_WARMTH_MAX),
	    .expiry = journal_log_time(j, item->exptime),
	    .ms = item->ms,
	    .flags = item->flags,
	    .seqno = item->seqno,
	    .version = item->token,
	    .key = slice_of(item->key->data, item->key->len),
	    .value = slice_of(NULL, 0),
	};
}

/* The same with the value, unless that is large. ITEM is no stub. */
static ALWAYS_INLINE struct logfile_record
journal_record_of(const struct journal *j, const struct item_record *item, enum logfile_cause cause)
{
	struct logfile_record r = journal_head_of(j, item, cause);
	const char *value = item_record_value(item);

	r.value = slice_of(value, value != NULL ? item->value.len : 0);
	return r;
}

/* Gives PUT all bytes of ITEM, which may be put together in ROOM. False if they need several records. */
static inline bool
journal_complete_put(
    struct logfile_record *put, const struct item_record *item, char room[STRUCTURE_PACKED_BYTES])
{
	if (item->kind == ITEM_PACKED && item->tail.len > 0) {
		ASSERT(item_record_len(item) <= STRUCTURE_PACKED_BYTES);
		item_record_copy(item, room);
		put->value = slice_of(room, item_record_len(item));
	}
	return item->kind != ITEM_SLICE && put->value.len == item_record_len(item);
}

/* ---------------------------------------------------------------- stubs.c */

/* Logs the stub in VIEW. False if the buffer has no room. */
bool journal_put_stub(
    struct journal *j, const struct store_key *key, const struct store_view *view, uint32_t group);
stub_observer journal_observe_stub;

/* ---------------------------------------------------------------- large_string.c */

/* Precedes the patch in the DEFERRED of an edit. Little endian. With EDIT_IS_MOVE, the string's
 * previous name follows instead. With any other OFFSET, only new bytes follow, which belong there. */
#define EDIT_IS_PATCH UINT32_MAX
#define EDIT_IS_MOVE  (UINT32_MAX - 1)
struct logged_edit {
	uint64_t version; /* as in a PUT */
	uint32_t size, offset;
};
_Static_assert(sizeof(struct logged_edit) == 16, "files have this layout");

/* A huge value does not enter the buffer at once. A small container has no room for that. */
static inline bool
large_string_is_huge(const struct journal *j, const struct store_view *view)
{
	return view->size > buffer_base_size(&j->buffer) / 4 ||
	    (j->options.durable && view->size > j->options.unsynced_max);
}

/* Appends PUT with the value of ITEM, unless that is huge or the buffer would then hold more than
 * LIMIT bytes. The stripe is locked. The caller of this function or the next two wakes the writer. */
bool large_string_put(struct journal *j, const struct logfile_record *put,
    const struct item_record *item, size_t limit);

/* For the observer: logs M, whose record PUT still lacks the value. It may change PUT. */
void large_string_log(
    struct journal *j, const struct store_mutation *m, struct logfile_record *put);

/* The same for an M that has a change. False if it has to be logged like any other. */
bool large_string_log_edit(
    struct journal *j, const struct store_mutation *m, const struct logfile_record *put);

/* Appends R, which leaves the string or tree of KEY to the saver. The caller wakes the writer. */
void large_value_defer(
    struct journal *j, const struct store_key *key, const struct logfile_record *r);

/* Whether the saver may still owe that value. The stripe is locked. */
bool large_value_is_owed(const struct journal *j, const struct store_key *key);

/* The log has an edit of KEY that ends at POSITION, which is 1 for an earlier process. */
void large_string_note_edit(struct journal *j, const struct store_key *key, uint64_t position);

/* At a clean stop, without threads: logs the whole values of edited strings. */
void large_string_save_edited(struct journal *j);

/* ---------------------------------------------------------------- group.c, for the observer */

/* Of the thread's current group, or NULL. */
struct journal_part *journal_current_part(void);

/* The group for the record of M, or 0. Only if the thread has a current group. */
uint32_t journal_group_join(struct journal *j, const struct store_mutation *m);

/* True if M deletes the source of a move, which is logged when that ends. The same condition. */
bool journal_move_takes(struct journal *j, const struct store_mutation *m);

/* The thread's move, if the journal has taken its source; else NULL. */
const struct group_move *journal_current_move(void);

/* If ITEM is the target of a move, names the source in R, whose value then lies in ROOM. */
void journal_move_describe(
    const struct item_record *item, struct logfile_record *r, struct buffer *room);

/* ---------------------------------------------------------------- omit.c */

enum omit_verdict {
	OMIT_NOTHING,
	OMIT_VALUE,  /* the log may have an older value, so a change is logged as a REMOVE */
	OMIT_RECORD, /* the log has no item of the key's pool */
};

enum omit_verdict omit_judge_by(
    struct journal *j, const struct quota_rules *rules, const struct store_key *key);

/* What the log leaves out for KEY, whose stripe is locked. */
static inline enum omit_verdict
omit_judge(struct journal *j, const struct store_key *key)
{
	const struct quota_rules *rules = quota_rules(j->store);

	return likely(rules == NULL) ? OMIT_NOTHING : omit_judge_by(j, rules, key);
}

/* For the observer: a write gets no record. */
void omit_write(struct journal *j);

/* Whether the saver may copy no item now. It asks under the item's stripe lock, after omit_judge. */
bool omit_delays_copies(const struct journal *j);

/* For each step of the saver. Returns whether it should call omit_purge, between two items only. */
bool omit_follow_table(struct journal *j);
void omit_purge(struct journal *j);

/* ---------------------------------------------------------------- save_tree.c */

/* Sets saver.has_tree, unless the tree of ENTRY, whose key is saver.key, is logged already. */
void save_tree_begin(struct journal *j, const struct store_entry *entry);

/* Logs a slice or a part of one, and clears saver.has_tree at the end. */
void save_tree_step(struct journal *j);

/* For the observer: the edits of M have been logged. */
void save_tree_follow(struct journal *j, const struct store_mutation *m);

/* ---------------------------------------------------------------- space.c, for the saver */

enum space_verdict {
	SPACE_ENOUGH,
	SPACE_WAIT,  /* the snapshot pauses */
	SPACE_FITS,  /* the disk is full, but the snapshot may continue */
	SPACE_BEGIN, /* the same, and a new snapshot would free more than the present one */
};
enum space_verdict space_judge(struct journal *j);

/* About the bytes of a snapshot. */
uint64_t space_of_items(struct store *st);

/* ---------------------------------------------------------------- the steps */

bool writer_step(struct journal *j);
bool syncer_step(struct journal *j);
bool saver_step(struct journal *j); /* its thread has joined the store */

/* Each returns for how many microseconds its thread may sleep after a step that did nothing. */
uint64_t writer_rest(struct journal *j);
uint64_t syncer_rest(struct journal *j);
uint64_t saver_rest(struct journal *j);

/* Writes the block that marks an orderly stop, if all changes are written. */
void writer_finish(struct journal *j);

bool syncer_is_due(const struct journal *j, uint64_t now) REQUIRES(j->lock);

/* Queues the large values of RECORDS, which begin at POSITION. */
void saver_defer(struct journal *j, struct slice records, uint64_t position);

/* Returns how much of SYNCED, a position, lacks no large value. */
uint64_t saver_confirm(struct journal *j, uint64_t synced) REQUIRES(j->lock);

/* journal_append, which also counts a snapshot's bytes. */
void saver_append(struct journal *j, const struct logfile_record *r);

/* Leaves a value to the next snapshot, because ACTION has failed with the errno ERROR. */
void saver_skip(struct journal *j, const char *action, int error);

/* The bytes that others have appended since the last snapshot began. */
uint64_t saver_bytes_of_others(const struct journal *j);

void saver_fini(struct journal *j);

/* From now on no other thread moves the store's clock, so journal_settle does. */
void journal_take_clock(struct journal *j);

/* Calls the steps until they have synced all that they can. No other thread may use the store. */
void journal_settle(struct journal *j);

/* ---------------------------------------------------------------- segments.c, for the syncer */

/* Only the last three segments can be open: the previous one, the current one and the spare. */
static inline size_t
segments_first_open(const struct syncer *s)
{
	return s->count > 3 ? s->count - 3 : 0;
}

/* Returns a new last entry for NUMBER, or NULL if memory is out. */
struct segment *segments_add(struct journal *j, uint32_t number);

/* Tries to provide the spare segment. False if it is too early for another attempt. */
bool segments_make_spare(struct journal *j, bool fresh);

/* Looks once a second whether a full disk has room for another segment. FD is the spare. */
void segments_check_space(struct journal *j, int fd);

/* Deletes the oldest segment to gain space. False if there is none, or with --sync=always. */
bool segments_drop_oldest(struct journal *j);

/* Deletes the segments before BASE and the unused ones. Returns 0 or a negative errno. Here and in
 * segments_remove, a segment may move to the history instead (retain.h). */
int segments_trim(struct journal *j, uint32_t base);

/* Gives back the space that the previous process had reserved. */
void segments_shrink_loaded(struct journal *j);

/* Closes the segments before NUMBER. */
void segments_close_before(struct journal *j, uint32_t number);

/* Deletes the segments from FIRST up to but not including END. False if they may come back. */
bool segments_remove(struct journal *j, uint32_t first, uint32_t end);

/* ---------------------------------------------------------------- aside.c, for the syncer */

/* Finds the logs that are set aside. False if memory or descriptors are out. */
bool aside_init(struct journal *j);
void aside_fini(struct journal *j);

/* Carries out journal_set_aside. With NEEDS_SPACE, it makes sure that a segment fits on the disk. */
void aside_step(struct journal *j, bool needs_space);

/* Sets all segments aside at once. None of them may be written afterwards. */
void aside_keep_all(struct journal *j, uint64_t items, uint64_t lost);

/* Deletes a log that is set aside, to gain space. False if there is none that takes any. */
bool aside_give_way(struct journal *j);

/* The place at which the log in DIRECTORY ends if it is set aside, and otherwise UINT64_MAX. */
uint64_t aside_end_of(const char *directory);

/* ---------------------------------------------------------------- marker.c */

/* False if the marker is unreadable, or if the options ignore that the directory is durable. */
bool marker_read(struct journal *j, char error[JOURNAL_ERROR_MAX]);

/* Leaves MARKER as it is unless PATH, relative to the descriptor AT, is a valid file. */
void marker_peek(struct marker *marker, int at, const char *path);

/* Whether a log that ends at the place END lacks blocks that were synced. */
bool marker_is_ahead(const struct journal *j, uint64_t end);

/* Creates or deletes the marker. Returns 0 or a negative errno. */
int marker_follow_options(struct journal *j);

/* For the syncer: the log is synced up to PLACE. */
void marker_advance(struct journal *j, uint64_t place);

/* For the syncer: the store was empty at POSITION. False if the older segments must stay. */
bool marker_declare_empty(struct journal *j, uint64_t position);

/* ---------------------------------------------------------------- refusal.c, for the load
 *
 * Each returns whether the start is refused, and then sets journal_refusal. */

/* WHAT ("is missing") describes the segment NUMBER. */
bool refusal_of_damage(struct journal *j, uint32_t number, const char *what, bool is_read_error);
bool refusal_of_foreign_log(struct journal *j);
bool refusal_of_limits(struct journal *j); /* after the replay */

/* ---------------------------------------------------------------- plan.c */

/* Lists the segments, reads their heads and marks those outside the log or before FIRST. */
bool plan_make(struct journal *j, uint32_t first, char error[JOURNAL_ERROR_MAX]);

/* Decodes the head of S from BYTES. False if a later release wrote it. */
bool plan_take_head(struct segment *s, struct slice bytes);

#endif
