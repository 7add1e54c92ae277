/* server/journal/replay.h: applies the blocks of a log to a store that only the load uses. The last
 * record of a key wins. lanes.h divides the work among threads. */
#ifndef SERVER_JOURNAL_REPLAY_H
#define SERVER_JOURNAL_REPLAY_H

#include "items/loader.h"
#include "server/journal/lookahead.h"
#include "server/journal/survivors.h"

/* Edits or entries whose parts are arriving. */
struct joined {
	uint64_t hash;               /* of the key */
	struct logfile_record first; /* its key and value are no longer valid */
	struct buffer bytes;
};

/* The store's clock is at least this after a load. 1 is in the past. */
#define REPLAY_FIRST_TIME 2u

struct replay {
	struct journal *journal;
	struct store *store;
	struct item_loader loader;
	struct lookahead *ahead;
	struct lanes *lanes; /* NULL in a serial load, and in a lane */
	uint32_t now;
	uint32_t next_time; /* see follow_clock */
	bool is_ancient;    /* the present block is older than the beginning of the store's clock */
	uint64_t bytes_since;
	uint64_t flush_done;  /* see struct journal_loaded */
	bool has_gap;         /* the items lack changes, none of which was acknowledged */
	bool has_undone_copy; /* the saver has logged a value of an unfinished group */

	/* Keys that the log has and the store may lack: because of -m, -I or an unfinished group. */
	struct key_list drops;

	/* An observer's parts can lie between the saver's. */
	struct item_parts observed, saved;

	/* The addresses of the last records that began SAVED and DRAFT; see lanes_forget_abandoned. */
	uintptr_t string_begun, tree_begun;

	struct joined edits;
	struct buffer tail;

	struct survivors survivors;
	const struct segment *segment; /* of the next block; the caller sets it */
	uint64_t announced; /* the sequence number at which the last flush of all items began */
	bool has_flushed;   /* in a cluster */

	uint32_t stubs_checked; /* the number of the segment for which STUBS_COUNT is known */
	bool stubs_count;

	/* The tree whose slices are arriving, if IS_COPYING. */
	bool is_copying, is_amid_slice;
	struct structure *draft;   /* NULL until the first slice is complete */
	struct item_record latest; /* its key and its bytes are no longer valid */
	struct joined slice;
	struct buffer held; /* edits that wait for the end of SLICE */
};

/* RECORD as a string's, for the loader. */
static inline struct item_record
replay_item_of(
    const struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct item_record item = {.type = record->type,
	    .marks = record->marks,
	    .hits = record->warmth,
	    .ms = record->ms,
	    .exptime = journal_store_time(r->journal, record->expiry),
	    .flags = record->flags,
	    .size = record->size,
	    .offset = record->offset,
	    .seqno = record->seqno,
	    .token = record->version,
	    .key = key,
	    .value = record->value};

	/* Another ancient record may extend the TTL, so the item lives until the clock moves. */
	if (unlikely(r->is_ancient) && item.exptime != 0 && item.exptime < REPLAY_FIRST_TIME) {
		item.exptime = REPLAY_FIRST_TIME;
		item.ms = 0;
	}
	return item;
}

void replay_init(struct replay *r, struct journal *j, struct lookahead *ahead);
void replay_fini(struct replay *r);

/* Frees the values that the run has left incomplete. */
void replay_end_run(struct replay *r);

/* False if a record is malformed; the block is then applied in part. */
bool replay_block(struct replay *r, const struct logfile_block *block);

#define REPLAY_BATCH 32u

/* Records whose keys are fetched together. */
struct replay_batch {
	unsigned count;
	struct logfile_record records[REPLAY_BATCH];
	struct store_key keys[REPLAY_BATCH];
};

/* Takes a record off *BYTES, which are in BLOCK, and adds it to B if it has a key. Otherwise the record
 * takes effect at once. A note needs no BLOCK. False if the record is malformed. */
bool replay_batch_add(struct replay *r, struct replay_batch *b, const struct logfile_block *block,
    struct slice *bytes);

/* With IS_IN_DOUBT, it leaves out the records that lookahead_withholds. */
void replay_batch_apply(struct replay *r, struct replay_batch *b, bool is_in_doubt);

/* Removes all items and the note. */
void replay_forget(struct replay *r);

/* Removes the item under KEY, which a later record will replace. */
void replay_postpone(struct replay *r, const struct store_key *key);

/* Removes the item under KEY, which the log has but the store cannot keep. */
void replay_drop(struct replay *r, const struct store_key *key);

/* Applies a live record of the type LOGFILE_STUB (stubs.c). */
void replay_stub(struct replay *r, const struct item_record *item);

/* Applies a rename, as item_load_moved does. */
void replay_move(struct replay *r, const struct item_record *item);

/* ---------------------------------------------------------------- replay_structure.c */

/* Applies a record whose type is not that of a string. */
void replay_structure(
    struct replay *r, const struct store_key *key, const struct logfile_record *record);

/* Gives up the tree in slices, if it has KEY. */
void replay_abandon_tree(struct replay *r, const struct store_key *key);

/* The same for any key. */
void replay_end_draft(struct replay *r);

void replay_structure_fini(struct replay *r);

#endif
