/* server/journal/window.h: some megabytes of a segment, which a crew reads, verifies and sorts.
 *
 * Sorting gives each record a *lane* by the hash of its key. A block is *plain* if its records can
 * be replayed lane by lane. The window reports no error: the caller asks the reader for any block
 * that the window lacks. */
#ifndef SERVER_JOURNAL_WINDOW_H
#define SERVER_JOURNAL_WINDOW_H

#include "server/journal/reader.h"
#include "slab/crew.h"

#define WINDOW_LANES_MAX 64u /* every store has so many stripes, so no two lanes share one */

struct window_block {
	struct logfile_block block;
	uint32_t at, size; /* in BYTES */
	bool is_valid, is_plain;
	uint64_t seqno;  /* the highest of its records */
	uint64_t weight; /* bytes of the records, and of the values that they complete or edit */
};

struct log_window {
	struct store *store;
	struct crew *crew;
	unsigned lanes; /* a power of two */
	size_t room;

	const struct reader *reader;
	uint32_t number, first, have; /* BYTES holds HAVE bytes of that segment, from FIRST on */
	bool has_failed;              /* atomic: a read has */
	uint64_t forgotten;           /* the place of the last window_forget */
	char *bytes;

	/* For each LOGFILE_RECORD_HEAD bytes: the lane of the record that begins there, and where. */
	uint8_t *lane_at, *begin_at;

	struct window_block *blocks;
	size_t count, taken;
};

/* ROOM is in bytes. False if memory is out. */
bool window_init(struct log_window *w, struct store *st, struct crew *crew, size_t room);
void window_fini(struct log_window *w);

static inline unsigned
window_lane(const struct log_window *w, uint64_t hash)
{
	return (unsigned)(hash / 64) & (w->lanes - 1); /* the bits that choose the stripe */
}

/* Returns the valid block at OFFSET of the segment of R, if it is the window's next one. Or NULL. */
const struct window_block *window_take(
    struct log_window *w, const struct reader *r, uint32_t offset);

/* Makes the window begin with the block at OFFSET. All earlier blocks and records become invalid. */
void window_move(struct log_window *w, const struct reader *r, uint32_t offset);

/* Drops the earlier part of the segment from the page cache. The reader must still have it open. */
void window_forget(struct log_window *w);

/* Stores in FOUND the next records of LANE, at most MOST, and returns their number. They lie from
 * *AT up to END, in consecutive plain blocks. Moves *AT on. */
unsigned window_find(const struct log_window *w, unsigned lane, uint32_t *at, uint32_t end,
    const char **found, unsigned most);

#endif
