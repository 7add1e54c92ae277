/* server/region/restart/saved.h: the records that the parts save at a clean stop, and load at the
 * next start. The main thread calls these functions, while there are no workers. */
#ifndef SERVER_REGION_RESTART_SAVED_H
#define SERVER_REGION_RESTART_SAVED_H

#include "server/region/impl.h"
#include "server/region/restart/file.h"

/* In the order of the file. All from SAVED_LOG_SHARE on belong to a pool, and repeat for each. */
enum saved_kind {
	SAVED_NODE = 1,
	SAVED_STAMPS,
	SAVED_PREFIX_FLUSH,
	SAVED_LOG_SHARE,
	SAVED_LOG_CHUNK,
	SAVED_LOG_STARTS,
	SAVED_HORIZON,
	SAVED_POOL_FLUSHES,
	SAVED_CHECKPOINTS,
	SAVED_KINDS
};

struct saving {
	struct region *region;
	struct position_writer file;
	uint64_t since;            /* earlier changes may be left out, and then count as lost */
	uint64_t epoch;            /* of the last topology; 1 on a standalone server */
	struct ring_times resumed; /* see resumed_ranges */

	/* The pool whose turn it is. */
	unsigned slot;
	uint64_t signature;
};

static inline void
saving_add(struct saving *s, uint64_t number)
{
	buffer_append_u64(&s->file.body, number);
}

static inline void
saving_end_record(struct saving *s, enum saved_kind kind)
{
	position_write(&s->file, kind, s->signature);
}

/* Takes the BODY of a record of the pool in SLOT. False if it is malformed, or memory is out. */
typedef bool saved_loader(struct region *r, unsigned slot, struct slice body);

/* log/saved.c */
void log_save_pool(struct saving *s);
saved_loader log_load_share, log_load_chunk, log_load_starts;

/* values/saved.c */
void values_save_stamps(struct saving *s);
void values_save_pool(struct saving *s);
saved_loader values_load_stamps, values_load_horizon;

/* follow/saved.c */
void follow_save_prefix_flushes(struct saving *s);
void follow_save_pool(struct saving *s);
saved_loader follow_load_prefix_flush, follow_load_pool_flushes, follow_load_checkpoints;

#endif
