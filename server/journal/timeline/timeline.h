/* server/journal/timeline/timeline.h: the past of one data directory, for `ringctl restore --until`.
 *
 * A *cut* is a place in the log: the records before it count. Loading up to a cut is what the server
 * would have done after a crash there, so transactions are whole. A scan of all segments, live and
 * retained, finds the cuts for each second and each flush, and which of them lack something.
 *
 * A server may be using the directory: no file is locked or changed. One thread calls all functions. */
#ifndef SERVER_JOURNAL_TIMELINE_TIMELINE_H
#define SERVER_JOURNAL_TIMELINE_TIMELINE_H

#include <stdlib.h>

#include "server/journal/announce.h"
#include "server/journal/aside.h"

#define TIMELINE_ALL_DATABASES  UINT32_MAX
#define TIMELINE_PATH_MAX       400u
#define TIMELINE_ROUNDS_SECONDS 10u /* the rounds of a flush end within this time */
#define TIMELINE_SPAN_SECONDS   15u
#define TIMELINE_NEVER          UINT64_MAX

/* Consecutive blocks of one second and one segment. */
struct timeline_point {
	uint64_t first_end, end; /* the places after the first block and the last */
	uint64_t ceiling;        /* as in its last block, like the next three and PHASE */
	uint32_t wall, time, base;
	uint32_t run;    /* the number of its first segment */
	uint32_t lacked; /* a segment that a load needs, and that is missing or damaged; or 0 */
	uint16_t phase;
	bool is_partial;   /* the writer has left out values */
	bool is_after_gap; /* it has lost changes, and its snapshot is not complete */
	bool ends_run;
	bool ends_chain; /* later points do not continue this one */
};

struct timeline_flush {
	uint64_t cut;
	uint64_t end;    /* the first cut after its announced end, or 0 */
	uint64_t before; /* for all databases: store_flushed at the cut */
	uint64_t seqno;  /* of its last round, which is the same on all nodes */
	uint32_t wall, run;
	uint32_t database;   /* or TIMELINE_ALL_DATABASES */
	struct slice prefix; /* lives as long as the timeline */
	bool is_announced;
	bool has_rounds; /* the log shows more than one */
	bool is_early;   /* the cut leaves out writes of the last milliseconds; see flushes.c */
};

/* This log's share of a write that one COMMIT does not make whole: a transaction across primaries, a
 * split write, or a cluster's flush. Places that the search has not seen are 0 or TIMELINE_NEVER. */
struct timeline_span {
	uint64_t id;         /* the same in all logs */
	uint64_t first, end; /* the last cut that has none of it, and the first that has all */
	uint64_t ready;      /* END, or the first cut from which a load can take GROUP along */
	uint64_t nodes;      /* see journal_announce_branch */
	uint32_t group;      /* 0 unless it is a branch */
};

struct timeline_spans {
	struct timeline_span *all; /* the caller frees it */
	size_t count;
	const struct timeline_point *last; /* that was searched */
	bool may_lack_some;                /* as in a log of release 0.4.0 */
};

struct timeline_fault {
	uint32_t segment;
	const char *what; /* such as "is missing"; NULL = no fault */
};

struct timeline {
	const char *directory;
	uint64_t id;    /* of the newest log; 0 = the directory has none */
	uint64_t bytes; /* of all segments */

	/* After the scan. The arrays have the order of the log. */
	struct timeline_point *points;
	struct timeline_flush *flushes;
	size_t point_count, flush_count;
	struct timeline_fault damage; /* the first segment with wrong bytes */
	struct timeline_fault hole;   /* the last one that is missing or cut short */
	bool lacks_end;               /* the hole is at the end of the log */

	/* The caller may add branches that a load takes from after its cut. timeline_fini frees them. */
	struct timeline_span *taken_along;
	size_t taken_count;

	struct timeline_files *files;
	struct timeline_debts *debts;
};

/* Opens all segments, so that the server's later writes and deletions change nothing. DIRECTORY must
 * outlive T. False, with a message in ERROR, if a file is unusable. Call timeline_fini in any case. */
bool timeline_init(struct timeline *t, const char *directory, char error[JOURNAL_ERROR_MAX]);
void timeline_fini(struct timeline *t);

/* Writes the path that SEGMENT has, or would have, and returns it. */
const char *timeline_path(const struct timeline *t, uint32_t segment, char path[TIMELINE_PATH_MAX]);

struct timeline_note {
	struct slice bytes; /* empty where a chain begins: earlier notes are void */
	uint64_t place;
	uint64_t first_drop; /* the place of the first eviction since the previous note, or PLACE */
	uint32_t wall, run;
};

struct timeline_observer {
	void (*note)(void *context, const struct timeline_note *note);
	journal_progress *progress; /* it must return true */
	void *context;
};

/* Reads and checks every block. False if memory is out. */
bool timeline_scan(struct timeline *t, const struct timeline_observer *observer);

/* Return the point that CUT lies in or ends, and the point that says what a load up to CUT needs and
 * lacks. T has points. */
const struct timeline_point *timeline_point_at(const struct timeline *t, uint64_t cut);
const struct timeline_point *timeline_basis_of(const struct timeline *t, uint64_t cut);

/* The log never gets a large value that changes before the saver has copied it. Returns the last cut
 * up to CUT that needs no such value of a client. If that is not CUT, *KEY is one of their keys. */
uint64_t timeline_whole_cut(const struct timeline *t, uint64_t cut, struct slice *key);

/* Finds the spans of the run of CUT, within TIMELINE_SPAN_SECONDS of it. False if memory is out. */
bool timeline_find_spans(const struct timeline *t, uint64_t cut,
    const struct timeline_observer *observer, struct timeline_spans *found);

/* journal_salvage up to CUT. The store's clock stays at the time of the cut. */
bool timeline_load(struct timeline *t, uint64_t cut, const struct timeline_observer *observer,
    struct journal_salvage *out, char error[JOURNAL_ERROR_MAX]);

/* Returns ARRAY, which has COUNT elements of SIZE bytes, with room for another. NULL if memory is out. */
static inline void *
timeline_grown(void *array, size_t count, size_t size)
{
	if ((count & (count - 1)) != 0)
		return array;
	return reallocarray(array, count > 0 ? 2 * count : 1, size);
}

#endif
