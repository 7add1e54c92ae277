/* server/journal/timeline/impl.h: what the files of a timeline share. */
#ifndef SERVER_JOURNAL_TIMELINE_IMPL_H
#define SERVER_JOURNAL_TIMELINE_IMPL_H

#include "server/journal/impl.h"
#include "server/journal/reader.h"
#include "server/journal/timeline/timeline.h"

/* ---------------------------------------------------------------- files.c */

struct timeline_file {
	struct segment segment; /* UNUSED: a later segment continues an earlier one instead */
	bool is_retained;
};

struct timeline_files {
	struct timeline_file *all; /* by number */
	size_t count;
	struct marker marker;
	bool may_end_sealed; /* the directory has only the older part of a log */
};

/* A read-only disk that has the log from the segment FIRST to the place END. */
struct timeline_disk {
	struct journal_disk calls;
	const struct timeline_files *files;
	uint64_t end;
	uint32_t first, wall;
};

struct timeline_disk timeline_disk_of(const struct timeline_files *files);

/* ---------------------------------------------------------------- the scan */

/* The records so far of the last flush of some keys. */
struct flush_rounds {
	size_t number; /* its index in the timeline plus 1; 0 = none */
	unsigned records;
	uint64_t notes; /* scan.notes at its beginning */
};

struct flush_scan {
	uint64_t flushed;    /* in the last head */
	uint64_t highest;    /* sequence number in a record */
	uint64_t unnumbered; /* later changes, whose records lack their sequence number */
	struct flush_rounds of_all;
	void *scopes; /* tsearch(3): the same for each database and prefix */

	uint64_t *keys; /* a Bloom filter of all keys so far */
	size_t key_words;

	/* A head has shown a flush whose cut is not found yet. */
	bool is_pending;
	struct timeline_flush pending;
	uint64_t safe_cut;  /* before the first write since then that replaces an item, or 0 */
	bool has_recreated; /* such a write has begun a structure anew */
	bool had_backlog;   /* the writer, after the previous block */
};

struct scan {
	struct timeline *timeline;
	const struct timeline_observer *observer;
	struct reader reader;
	struct logfile_block block;
	uint64_t place; /* of the record in hand, or else after the last one */
	uint64_t done, notes, first_drop;
	uint32_t run;
	uint32_t lacked; /* the last segment that is missing or damaged */
	bool begins_chain, is_after_gap, is_sealed, no_memory;
	struct flush_scan flushes;
};

/* False if memory is out. Call flushes_end_scan in any case. */
bool flushes_begin_scan(struct scan *s);

/* Each takes s->block before its records, a record at s->place, or the end of a run. */
void flushes_take_block(struct scan *s);
void flushes_take_record(struct scan *s, const struct logfile_record *r);
void flushes_end_run(struct scan *s);
void flushes_end_scan(struct scan *s);

/* ---------------------------------------------------------------- debts.c */

struct timeline_debts *debts_new(void);
void debts_free(struct timeline_debts **debts);

void debts_take_record(struct scan *s, const struct logfile_record *r);

/* The items that FLUSH covers up to its sequence number are gone. */
void debts_take_flush(struct scan *s, const struct timeline_flush *flush);

/* Once a second: ends the debts whose items have gone without a record. */
void debts_take_second(struct scan *s);
void debts_end_run(struct scan *s);
void debts_end_scan(struct scan *s);

/* Selects the values from before CUT that the saver has logged later. Returns the place after the
 * last of them, which is at least CUT; 0 if memory is out. */
uint64_t debts_select(struct timeline_debts *debts, uint64_t cut);

/* Whether R, which is at PLACE, is a part of a selected value. */
bool debts_need(const struct timeline_debts *debts, const struct logfile_record *r, uint64_t place);

#endif
