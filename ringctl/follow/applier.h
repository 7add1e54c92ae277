/* ringctl/follow/applier.h: between apply.c, snapshot.c and repair.c, which run on one thread. */
#ifndef RINGCTL_FOLLOW_APPLIER_H
#define RINGCTL_FOLLOW_APPLIER_H

#include "proto/resp/parse.h"
#include "ringctl/follow/shard.h"
#include "ringctl/replay/replay.h"

#define APPLIER_POLL_MS 20u

struct repairs;

struct applier {
	struct shard *shard;
	struct replay *replay;
	struct repairs *repairs;

	struct chunk chunk;  /* the last one that was taken */
	bool must_restart;   /* it is a CHUNK_RESTART that has not been handled */
	struct buffer input; /* bytes that are not applied yet */
	struct resp_progress progress;
	struct buffer words; /* struct slice, of the current command */

	uint64_t generation; /* 0: the stream is ignored until the next snapshot */
	uint64_t offset;     /* behind the last command that REPLAY has got */
	uint32_t database;   /* that the stream has selected */

	uint64_t distant_ms;  /* see sink_distant_ms */
	uint64_t left_out_ms; /* when it last left out a write, as to a migrating slot; or 0 */

	bool is_writing;     /* see struct crew */
	bool is_dirty;       /* there is something to confirm */
	uint64_t flushed_ms; /* when that was last done */
	uint64_t written_ms; /* as in struct crew */
	struct totals news;  /* not added to the crew's yet */
};

/* ---------------------------------------------------------------- apply.c */

/* Whether KEY is in the shard's slots. */
bool applier_owns(const struct applier *a, struct slice key);

/* Whether the user wants the source's database DB. */
bool applier_follows(const struct applier *a, uint32_t db);

/* Must precede any write to the target. Returns false if nothing may be written any more. */
bool applier_begin_writing(struct applier *a);

/* Adds the applier's news to the crew's totals. */
void applier_count(struct applier *a);

/* ---------------------------------------------------------------- snapshot.c */

/* Loads the snapshot that follows a CHUNK_RESTART. Returns false if the shard stops, another restart
 * arrives, or the run has failed. */
bool snapshot_load(struct applier *a);

/* ---------------------------------------------------------------- repair.c */

struct repairs *repairs_new(void);
void repairs_free(struct repairs **r);

/* Forgets what was read, before a snapshot. */
void repairs_reset(struct repairs *r);

/* Reads some doubtful keys from the primary, if that is due. Returns whether it has asked for any. */
bool repairs_read(struct applier *a);

/* Queues the values that were read at the applier's offset. Call it after each command. */
void repairs_apply(struct applier *a);

/* Returns how many keys could not be repaired in the last pass over all doubts. */
uint64_t repairs_refused(const struct repairs *r);

#endif
