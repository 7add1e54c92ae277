/* server/journal/lookahead.h: finds the records that a crash has left unfinished: those of
 * provisional blocks at the end of a run, and those of groups without a COMMIT before that.
 *
 * It reads ahead only while the block in hand is in doubt, and keeps no record in memory. */
#ifndef SERVER_JOURNAL_LOOKAHEAD_H
#define SERVER_JOURNAL_LOOKAHEAD_H

#include "server/journal/impl.h"
#include "server/journal/reader.h"

struct lookahead {
	struct reader reader;
	const struct segment *segment, *end;
	uint64_t place; /* after the last block that was read */
	uint64_t firm;  /* the place after the last block that was not provisional */
	bool is_sealed;
	bool at_end; /* of the run; GROUPS are then the unfinished ones */
	struct open_groups groups;
	void *withheld; /* tsearch(3): the hashes of the keys that those have changed so far */
	bool no_memory;
};

/* False if memory is out. Call lookahead_fini in any case. */
bool lookahead_init(struct lookahead *a, const struct journal *j);
void lookahead_fini(struct lookahead *a);

/* For one that judges nothing: reads the block at a->place of a->segment, and moves on. False at the
 * end of the run. */
bool lookahead_read(struct lookahead *a, struct logfile_block *block);

enum lookahead_verdict {
	LOOKAHEAD_LOAD, /* the records that lookahead_withholds lets pass */
	LOOKAHEAD_SKIP, /* all records */
	LOOKAHEAD_UNREADABLE,
};

/* Judges BLOCK of the segment S. Call it for each block of the replay, in order. */
enum lookahead_verdict lookahead_judge(
    struct lookahead *a, const struct segment *s, const struct logfile_block *block);

/* Whether the replay must ignore RECORD, whose key has HASH. Only if a->at_end is set. */
bool lookahead_withholds(struct lookahead *a, const struct logfile_record *record, uint64_t hash);

#endif
