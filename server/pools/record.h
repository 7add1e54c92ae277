/* server/pools/record.h: the record that all nodes agree on, and the rules of that agreement.
 *
 * This is CASPaxos (Rystsov, 2018) with a single kind of message: a node sends its whole state to
 * all peers whenever it changes. A receiver keeps the higher promise and the later record.
 *
 *	1. A proposer promises itself a new ballot, and waits until a majority has promised it.
 *	   Their states have brought it the latest of their records.
 *	2. It changes that record, gives it the ballot, and waits until a majority has accepted it.
 *
 * A node accepts only if it has promised nothing higher. So the proposer of every higher ballot
 * reads that record, or one derived from it. All functions are pure. */
#ifndef SERVER_POOLS_RECORD_H
#define SERVER_POOLS_RECORD_H

#include "base/buffer.h"
#include "slab/quota_table.h"

struct pools_ballot {
	uint64_t number; /* about the microseconds since 1970; 0 = none */
	uint64_t node;
};

struct pools_record {
	struct pools_ballot ballot;
	struct quota_table table;
	struct quota_table declared; /* the --pool options that were last merged into TABLE */
};

struct pools_vote {
	struct pools_ballot promised, accepted;
	struct pools_ballot saved; /* the last record that the node has tried to save */
	uint64_t memory;           /* its limit in bytes; 0 if it holds no items */
	uint64_t smallest_max;     /* bytes that a pool needs there */
};

struct pools_state {
	struct pools_vote vote;
	struct pools_record record;
};

/* Like strcmp. */
int pools_ballot_compare(struct pools_ballot a, struct pools_ballot b);

void pools_state_init(struct pools_state *s);

/* Step 1: returns a ballot of NODE that is above all promises of S, and not below NOW. */
struct pools_ballot pools_state_promise(struct pools_state *s, uint64_t node, uint64_t now);

/* Step 2: RECORD has the ballot that S has promised. */
void pools_state_write(struct pools_state *s, const struct pools_record *record);

/* Takes the state of a peer. Returns whether S has changed. */
bool pools_state_merge(struct pools_state *s, const struct pools_state *theirs);

/* Whether a node counts toward the majority of step 1, and of step 2. */
typedef bool pools_vote_test(const struct pools_vote *v, struct pools_ballot ballot);
pools_vote_test pools_vote_promises, pools_vote_accepts;

/* The body of a POOLS frame, and the contents of the file (doc/formats.md). APPLIED is the node's
 * own --pool options. If BYTES are malformed, a decoder returns false and its results are undefined. */
void pools_state_encode(const struct pools_state *s, struct buffer *out);
bool pools_state_decode(struct pools_state *s, struct slice bytes);
void pools_file_encode(
    const struct pools_record *r, const struct quota_table *applied, struct buffer *out);
bool pools_file_decode(struct pools_record *r, struct quota_table *applied, struct slice bytes);

#define POOLS_FILE_MAX (3 * QUOTA_TABLE_TEXT_SIZE + 64)

#endif
