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
 * reads that record, or one derived from it.
 *
 * The cluster-wide settings take the same steps, but keep the ballot of their own last change. A node
 * of release 0.3.0 drops them from what it sends, and so cannot replace them. A change of them travels
 * with the promise of step 1, and each node's vote says whether it objects. All functions are pure. */
#ifndef SERVER_POOLS_RECORD_H
#define SERVER_POOLS_RECORD_H

#include "base/buffer.h"
#include "server/pools/overrides.h"
#include "server/settings/flash_pools.h"
#include "server/settings/sharing.h"
#include "slab/quota/quota_table.h"

#define POOLS_OBJECTION_SIZE 512u

struct pools_ballot {
	uint64_t number; /* about the microseconds since 1970; 0 = none */
	uint64_t node;
};

struct pools_record {
	struct pools_ballot ballot;
	struct quota_table table;
	struct quota_table declared; /* the --pool options that were last merged into TABLE */
};

struct pools_settings {
	struct pools_ballot ballot;
	struct overrides table;
};

/* What the owner of a promised ballot wants to do to the settings. */
struct pools_proposal {
	char change[OVERRIDE_CHANGE_SIZE]; /* see overrides.h; empty if the ballot is for pools */
	bool is_from_operator;             /* who has the cluster secret */
};

struct pools_vote {
	struct pools_ballot promised, accepted;
	struct pools_ballot saved;            /* the last record that the node has tried to save */
	struct pools_ballot settings;         /* the last ballot whose settings it has accepted */
	uint64_t memory;                      /* its limit in bytes; 0 if it holds no items */
	uint64_t smallest_max;                /* bytes that a pool needs there */
	char objection[POOLS_OBJECTION_SIZE]; /* to the proposal of PROMISED; empty if none */
	struct sharing_node sharing;
	struct flash_pools flash;
};

struct pools_state {
	struct pools_vote vote;
	struct pools_record record;
	struct pools_settings settings;
	struct pools_proposal proposal;
};

/* Like strcmp. */
int pools_ballot_compare(struct pools_ballot a, struct pools_ballot b);

void pools_state_init(struct pools_state *s);

/* Step 1: returns a ballot of NODE that is above all promises of S, and not below NOW.
 * It has no proposal yet. */
struct pools_ballot pools_state_promise(struct pools_state *s, uint64_t node, uint64_t now);

/* Step 2: RECORD has the ballot that S has promised. */
void pools_state_write(struct pools_state *s, const struct pools_record *record);

/* Step 2 of the proposal. False, and S is unchanged, if overrides_change refuses it. */
bool pools_state_write_settings(struct pools_state *s);

/* Takes the state of a peer. Returns whether S has changed. */
bool pools_state_merge(struct pools_state *s, const struct pools_state *theirs);

/* Whether a node counts toward the majority of step 1, and of step 2. A node may accept a ballot that
 * release 0.3.0 has relayed without its settings, so these have a test of their own. */
typedef bool pools_vote_test(const struct pools_vote *v, struct pools_ballot ballot);
pools_vote_test pools_vote_promises, pools_vote_accepts, pools_vote_accepts_settings;

/* The body of a POOLS frame, and the contents of the two files (doc/dev/formats.md). APPLIED is the node's
 * own --pool options. If BYTES are malformed, a decoder returns false and its results are undefined. */
void pools_state_encode(const struct pools_state *s, struct buffer *out);
bool pools_state_decode(struct pools_state *s, struct slice bytes);
void pools_file_encode(
    const struct pools_record *r, const struct quota_table *applied, struct buffer *out);
bool pools_file_decode(struct pools_record *r, struct quota_table *applied, struct slice bytes);
void pools_settings_encode(const struct pools_settings *s, struct buffer *out);
bool pools_settings_decode(struct pools_settings *s, struct slice bytes);

/* Parts of those formats. REST, the end of BYTES, must be the checksum of all before it. */
void pools_append_ballot(struct buffer *out, struct pools_ballot b);
bool pools_take_ballot(struct slice *from, struct pools_ballot *b);
void pools_append_checksum(struct buffer *out);
bool pools_is_checksum(struct slice rest, struct slice bytes);

#define POOLS_FILE_MAX (3 * QUOTA_TABLE_TEXT_SIZE + OVERRIDES_SIZE + 64) /* of either file */

#endif
