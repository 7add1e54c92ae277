/* ringctl/replay/replay.h: applies the commands that a Redis primary propagates to the target.
 *
 * Commands go out in batches on one connection, each at most once, and the target's replicas
 * confirm each batch. The replayer never guesses. If it cannot know that a key is what it was in
 * the source, the key becomes *doubtful*: after an error, a lost or unconfirmed batch, a command
 * that the target lacks, an expiry that may have come too early, or a command that combined it with
 * a doubtful key. Any later command that replaces or deletes the key ends the doubt.
 *
 *	Invariant: every key that is not doubtful is as the source had it at replay_state.offset.
 *
 * The commands of a MULTI are held until its EXEC, and are then applied one by one.
 * One thread at a time uses a replayer; a process may have one for each primary of the source.
 * A refused login or permission, and a target that is unreachable for --wait, end the program.
 * All databases in this interface are the source's, unless a comment says otherwise.
 */
#ifndef RINGCTL_REPLAY_REPLAY_H
#define RINGCTL_REPLAY_REPLAY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/key_name.h"
#include "base/slice.h"

#define REPLAY_DATABASES  KEY_DATABASES /* the most that a target has */
#define REPLAY_SLOT_BYTES (16384u / 8)

struct options;
struct replay;
struct target;

struct replay_settings {
	/* Apply only the commands of DATABASE. With --redis-db they go to that database. */
	bool has_database;
	uint32_t database;

	/* For a log that cannot be asked again. Each deadline is stored so many milliseconds later,
	 * so that nothing expires during the replay, and the caller corrects them afterwards. */
	uint64_t hold_ms;

	/* NULL, or the target's database for each of the source's at the start. SWAPDB then changes this
	 * order, which must end as 0, 1, 2 and so on. Otherwise SWAPDB makes the replay `lost`. */
	const uint16_t *order;

	/* NULL, or is told of each deadline AT of a key, from a command or from replay_note. BEFORE is the
	 * key's previous deadline, or in the past if it had none or that is unknown. */
	void (*see_deadline)(
	    void *context, uint32_t db, struct slice key, uint64_t before, uint64_t at);
	void *context;
};

/* Connects to the target, and writes nothing. O must outlive the replayer. Freeing one drops what
 * was not flushed. */
struct replay *replay_new(const struct options *o, const struct replay_settings *settings);
void replay_free(struct replay **r);

/* Reserves the target's database for DB. Returns false if it has keys, unless a replayer of this
 * process has reserved it before. Call it before the snapshot writes to DB. The replayer calls it
 * before its own first command for DB, and dies on false. Flushes touch only reserved databases. */
bool replay_claim(struct replay *r, uint32_t db);

/* Reserves it whatever it holds, because the user has said so. */
void replay_adopt(struct replay *r, uint32_t db);

/* Lets the replayers that are made from now on replace and delete the target's libraries of
 * functions. They also may if an earlier one has found none. */
void replay_adopt_functions(void);

/* Limits flushes to the slots in SLOTS: bit slot % 8 of byte slot / 8. NULL means all. Copies it. */
void replay_set_slots(struct replay *r, const uint8_t slots[REPLAY_SLOT_BYTES]);

/* Before a snapshot: deletes the keys of the reserved databases (within the slots), and forgets all
 * doubts, deadlines, an open MULTI and `lost`. The stream then continues from OFFSET, in DB. */
void replay_restart(struct replay *r, uint64_t offset, uint32_t db);

/* Selects DB, as the command SELECT does: for the snapshot's "repl-stream-db". */
void replay_select(struct replay *r, uint32_t db);

/* Relative TTLs of the next commands count from this Unix time. The default, 0, means now. */
void replay_set_time(struct replay *r, uint64_t received_ms);

/* Must be called for every key of the snapshot that has a deadline or is a hash with deadlines,
 * also if it has expired. EXPIRES_MS is 0 for none. RDB_TYPE is the first byte of its object. */
void replay_note(
    struct replay *r, uint32_t db, struct slice key, uint64_t expires_ms, unsigned rdb_type);

/* Queues the next command of the stream, whatever it is; OFFSET is the offset behind it. The caller
 * may reuse ARGV afterwards. Blocks while the target is busy. */
void replay_command(struct replay *r, const struct slice *argv, uint32_t argc, uint64_t offset);

/* Sends all that is queued, and returns once it is confirmed or doubtful. Call it when the stream
 * has no more bytes to read. */
void replay_flush(struct replay *r);

/* Flushes, and lends the connection (target.h) until the next command is queued. Unlike a new one,
 * it does not depend on the node in --server. */
struct target *replay_target(struct replay *r);

struct replay_state {
	uint64_t offset;            /* see the invariant; it never lies inside a MULTI */
	uint64_t doubtful;          /* keys, now */
	uint64_t refused_functions; /* FUNCTION commands that were not applied; each got a note */
	bool in_multi;

	/* NULL, or why the invariant no longer holds and only a new snapshot helps: SWAPDB, too many
	 * doubts, a target that has restarted. Later commands are ignored. */
	const char *lost;
};

struct replay_state replay_state(const struct replay *r);

/* Whether KEY or one of its fields may be expiring in the source about now. */
bool replay_may_be_due(const struct replay *r, uint32_t db, struct slice key);

/* ---------------------------------------------------------------- held deadlines */

/* Returns the deadline that the target gets for EXPIRES_MS. */
uint64_t replay_deadline(const struct replay *r, uint64_t expires_ms);

/* Returns these bits for KEY. A bit may be set without cause, but is never missing. */
enum { REPLAY_KEY_EXPIRES = 1, REPLAY_FIELDS_EXPIRE = 2 };
unsigned replay_may_expire(const struct replay *r, uint32_t db, struct slice key);

/* Later commands store their deadlines as they are, and are applied even if the replay was lost.
 * The order of the databases becomes 0, 1, 2 and so on. */
void replay_end_hold(struct replay *r);

/* After a log, with --at-start: makes the evicted keys doubtful that the server must not lose. Returns
 * how many keys were left out because they depend on an evicted one, or found no memory. */
uint64_t replay_end_evictions(struct replay *r);

/* ---------------------------------------------------------------- doubts */

struct replay_doubt {
	uint32_t db;
	struct slice key;
	const char *why;   /* printable */
	unsigned refusals; /* how often in a row the target has refused a whole new value */
};

/* Iterates over the doubtful keys; *CURSOR begins at 0. Returns false behind the last. DOUBT is
 * valid until a call that queues or flushes. A cursor may be kept across such calls, and can then
 * miss or repeat keys. A key stays listed until its repair is confirmed. */
bool replay_next_doubt(const struct replay *r, size_t *cursor, struct replay_doubt *doubt);

/* Makes KEY doubtful at this point of the stream, for example because the snapshot's value was not
 * stored. Copies WHY. The key is listed after the next flush. */
void replay_doubt(struct replay *r, uint32_t db, struct slice key, const char *why);

/* Queues the replacement of KEY with PAYLOAD, the reply to DUMP, or its deletion if PAYLOAD is
 * empty. The source must have had that value at exactly the offset of the last replay_command. */
void replay_repair(
    struct replay *r, uint32_t db, struct slice key, struct slice payload, uint64_t expires_ms);

#endif
