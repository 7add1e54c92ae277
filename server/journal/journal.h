/* server/journal/journal.h: keeps a store's items in a log on disk (--data-dir), and loads them.
 *
 * The journal observes the store and copies each change into a ring buffer. Its own threads write
 * and sync the buffer, so no caller of the store ever waits for the disk. The rule for every fault
 * is that a later load may miss an item, but never returns one that was deleted or overwritten
 * before journal_synced. README.md explains how.
 *
 * A journal's life: journal_open, journal_load, journal_start, journal_close. One thread calls these.
 */
#ifndef SERVER_JOURNAL_JOURNAL_H
#define SERVER_JOURNAL_JOURNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

struct journal;
struct journal_disk;
struct store;
struct store_key;

/* CHOICE(symbol, name, text): the values of --sync and --journal. */
#define JOURNAL_SYNCS(CHOICE)                                                                      \
	CHOICE(JOURNAL_SYNC_SECOND, "second",                                                      \
	    "sync once a second; a power loss can undo the last second of writes")                 \
	CHOICE(JOURNAL_SYNC_ALWAYS, "always", "acknowledge a write only after it is synced")       \
	CHOICE(JOURNAL_SYNC_NEVER, "never",                                                        \
	    "leave syncing to the kernel; a power loss can undo about 30 seconds of writes")

#define JOURNAL_SCOPES(CHOICE)                                                                     \
	CHOICE(JOURNAL_ALL, "all", "log every write with its value")                               \
	CHOICE(JOURNAL_KEYS, "keys",                                                               \
	    "log only the keys of writes, and save values every five minutes and at shutdown; "    \
	    "keys written since then are misses after a crash")

#define CHOICE(symbol, name, text) symbol,
enum journal_sync { JOURNAL_SYNCS(CHOICE) };
enum journal_scope { JOURNAL_SCOPES(CHOICE) };
#undef CHOICE

#define JOURNAL_ERROR_MAX 512
#define JOURNAL_NOTE_MAX  ((size_t)80 << 10)

/* ---------------------------------------------------------------- starting and stopping */

struct journal_options {
	const char *directory; /* must outlive the journal */
	enum journal_sync sync;
	enum journal_scope scope;

	/* A cluster's epochs keep CAS tokens unique, so the journal reserves none. A standalone
	 * server discards a log that has a note: other nodes may have changed its items. */
	bool clustered;
	bool alone; /* the cluster has one node, so no peer can replace a damaged log */

	/* --durable. What this file says of --sync=always then holds for --sync=second too. */
	bool durable;
	bool ends_durable; /* --durable=no */
	bool must_fit;     /* even without DURABLE, a store that keeps items must load all */

	uint64_t memory_limit;   /* of the store; a small store gets small segments */
	uint32_t retain_seconds; /* --journal-retain */
	bool retain_is_given;

	/* A power of two; 0 selects the default. The load of a durable log must know the size with which
	 * the log was written, so --durable always has the default. */
	size_t buffer_size;
	bool has_sparse_buffer; /* it takes memory only for the records that it holds */

	/* Changes take memory until they are synced: first in the buffer, then in the page cache. The
	 * journal syncs well below UNSYNCED_MAX bytes, and is crowded above that. Unless it is
	 * strict, it leaves values out while the buffer holds BURST_MAX bytes. 0 = no limit. */
	uint64_t unsynced_max, burst_max;

	/* For tests; 0 or NULL selects the default. */
	uint32_t segment_size;
	struct journal_disk *disk;
};

/* Creates the directory if necessary, locks it and reads the heads of its segments. It changes no
 * file, except to finish a restore (mixture.h). Returns NULL, with a message in ERROR, if another
 * process uses the directory, if a later release wrote the log, if the directory is durable and
 * neither option is set, if the operator must choose between two states, or if the directory cannot
 * be used. */
struct journal *journal_open(const struct journal_options *options, char error[JOURNAL_ERROR_MAX]);

/* Whether journal_open found a log. */
bool journal_exists(const struct journal *j);

/* Before journal_load: the log shows that the node has peers, whatever journal_options.alone said. */
void journal_expect_peers(struct journal *j);

/* Is called after each block of a load, with bytes of the log. Returning false cancels the load. */
typedef bool journal_progress(void *context, uint64_t done, uint64_t total);

/* Replays the log into ST, which must be empty and have no other user, and then begins to observe
 * ST. It moves the store's clock to the present: the caller continues from store_clock. The calling
 * thread has joined the store. Damage costs items but is no error. Returns 0, -ECANCELED or -ENOMEM.
 *
 * With --durable it returns -EPERM, and has changed no file, if items would be lost; only a cluster
 * node accepts damage. journal_refusal then has the reason and the remedy. */
int journal_load(struct journal *j, struct store *st, journal_progress *progress, void *context);
const char *journal_refusal(const struct journal *j);

/* What journal_load found. With --durable, COMPLETE means that no synced write is missing. If it
 * is false in a cluster, it stays so for later loads until the next journal_note. */
struct journal_loaded {
	bool found;    /* there was a log */
	bool clean;    /* its writer stopped in order, so no change is missing at its end */
	bool complete; /* no item was lost to damage, a slow or full disk, or --journal=keys */
	bool has_gap;  /* with --sync=always: unacknowledged changes are missing BEFORE the note */
	struct slice note; /* the last one, or empty; valid until journal_close */

	/* With --sync=always: the last note among changes that were written, but neither
	 * acknowledged nor loaded; or empty. It may be from an earlier process than NOTE. */
	struct slice skipped_note;
	uint64_t flush_done; /* the ORDER of the last journal_flush_done, or 0 */
	uint64_t stop_id;    /* if CLEAN: what journal_close returned to the writer; otherwise 0 */
	uint64_t items, bytes, milliseconds;
};
const struct journal_loaded *journal_loaded(const struct journal *j);

/* Between journal_load and journal_start: store_forget_flushes, also for a delayed flush and for
 * later loads. If that returns true, it waits for a snapshot, or the journal starts as failed. */
bool journal_forget_flushes(struct journal *j);

/* Starts the threads. Returns 0 or a negative errno. */
int journal_start(struct journal *j);

/* Writes and syncs everything, stops the threads and frees *J, which may be NULL. No other thread
 * may use the store any more, and after journal_load the calling thread has joined it. Returns a
 * number that identifies the end of this log, or 0. */
uint64_t journal_close(struct journal **j);

/* ---------------------------------------------------------------- positions
 *
 * Any thread may call these, and none waits for the disk. Positions never decrease. They mean
 * nothing to another process. */

/* Covers every change that the store has reported so far. */
uint64_t journal_position(const struct journal *j);

/* The store's flush state, as one thread last saw it. Zeroed at first. */
struct journal_flushes {
	uint64_t seqno;
	uint32_t due;
};

/* Like journal_position, but also covers a flush that is in effect and that another thread has yet
 * to report. SEEN belongs to the calling thread. */
uint64_t journal_position_with_flushes(struct journal *j, struct journal_flushes *seen);

/* No crash can undo a change before this position. With --sync=always the values are safe too: the
 * position waits for large values, and after a failure for a complete snapshot. */
uint64_t journal_synced(const struct journal *j);

/* Asks for a sync up to journal_position now. Records added during a sync join the next sync. */
void journal_hurry(struct journal *j);

/* Sets the function that a journal thread calls after each sync and each failure. It may call
 * journal_synced and journal_state, and must not block. NULL removes it; no call is in progress on return. */
typedef void journal_listener(void *context);
void journal_listen(struct journal *j, journal_listener *listener, void *context);

/* Appends NOTE, 1 to JOURNAL_NOTE_MAX bytes, after all changes so far, and returns the position
 * after the note. The last note outlives the deletion of segments, failures and restarts. The caller
 * holds no lock of the store. */
uint64_t journal_note(struct journal *j, struct slice note);

/* Logs that the cluster's delayed flush ORDER is complete, ahead of the next note. J may be NULL. */
void journal_flush_done(struct journal *j, uint64_t order);

/* Raises store_seqno and logs that, so that a load ends above the present version. */
void journal_advance_version(struct journal *j);

/* Starts a snapshot at full speed, after the current one if there is one. */
void journal_snapshot(struct journal *j);

/* Changes --journal-retain, after journal_load. If the option IS_GIVEN, older history is deleted.
 * J may be NULL. */
void journal_retain(struct journal *j, uint32_t seconds, bool is_given);

/* ---------------------------------------------------------------- state; any thread */

enum journal_state {
	JOURNAL_OK,
	JOURNAL_BEHIND, /* the disk is too slow */
	JOURNAL_FULL,   /* the disk is full */
	JOURNAL_FAILED, /* changes were not logged, and no snapshot has replaced the log yet */
};

/* With --sync=always, writes should be refused unless the state is JOURNAL_OK. The journal returns
 * to that state when the disk works again. */
enum journal_state journal_state(const struct journal *j);

/* The same for admitting a write with --sync=always. It is also BEHIND while large values arrive
 * faster than they are saved: no write is confirmed and no snapshot ends until they pause. With
 * --durable --sync=second, it is BEHIND while journal_synced lacks a change from 2 s ago. */
enum journal_state journal_write_state(const struct journal *j);

/* Whether more than journal_options.unsynced_max bytes are unsynced. That is no fault, and the next
 * sync ends it. With --durable, writes should wait meanwhile. */
bool journal_is_crowded(const struct journal *j);

/* Whether the disk of a durable journal has had work for half a second, and has made no progress.
 * After three seconds, journal_write_state is JOURNAL_BEHIND. Any thread. */
bool journal_is_stalled(const struct journal *j);
const char *journal_state_name(enum journal_state state);

/* server/stats/tbl/stats_journal.h explains the fields. */
struct journal_stats {
	enum journal_state state;
	int last_error; /* an errno, or 0 */
	uint64_t behind_seconds, buffer_used, buffer_size;
	uint64_t bytes, segments, written_bytes, syncs, sync_microseconds;
	uint64_t errors, resets, dropped_segments, skipped_values;
	uint64_t retain_seconds, retained_seconds, retained_bytes, retained_segments;
	uint64_t early_deletions;
	bool snapshot_running;
	bool snapshot_wanted; /* journal_snapshot has asked for one that has not begun */
	uint64_t snapshot_percent, snapshots, snapshot_milliseconds, snapshot_time;
};
void journal_stats(struct journal *j, struct journal_stats *stats);

#endif
