/* server/users/record.h: the rules by which the nodes agree on the users, and the formats. Pure.
 *
 * The vote is that of server/pools/record.h, with a third step, because a node must not use a record
 * that may still disappear:
 *
 *	1. promise   A majority has saved the proposer's ballot.
 *	2. accept    A majority has saved its record, and has promised nothing higher.
 *	3. agree     The proposer marks the record as agreed. Every node that hears of it uses it. The
 *	             client gets its reply when a majority has saved that mark.
 *
 * So any set of nodes that overlaps every majority, a read quorum, knows all confirmed changes. A node
 * without its file has forgotten its votes. It is no voter until it has caught up with a read quorum
 * of voters, or with all members.
 *
 * A record names its text by a digest. The caller stores the texts. */
#ifndef SERVER_USERS_RECORD_H
#define SERVER_USERS_RECORD_H

#include "server/pools/record.h"

#define USERS_RECENT_EDITS 64u

struct users_record {
	struct pools_ballot ballot; /* its number is a counter */
	uint64_t version;           /* counts the edits; 0: each node uses its own users file */
	uint64_t digest;
	uint64_t edits[USERS_RECENT_EDITS]; /* their random ids, the last one first */
};

/* The ballots never exceed each other in this order: AGREED, RECORD, PROMISED. */
struct users_state {
	struct pools_ballot promised;
	struct users_record record, agreed;
	bool is_voter;
};

/* The ballots of a state. */
struct users_vote {
	struct pools_ballot promised, record, agreed;
	bool is_voter;
};

/* What a node sends to all peers whenever it changes. */
struct users_report {
	struct users_state state;
	struct users_vote saved; /* what its disk has */
	uint64_t in_use;         /* the version that the node and its sidecars use */
	uint64_t seed;           /* digest of its own users file; 0 if it has none */
};

/* The reply to a probe. */
struct users_answer {
	struct users_vote vote;
	uint64_t version, last_edit; /* of the users in effect */
	uint64_t lease_ms;           /* for how long they stay current; 0 if they are not */
	bool takes_part;             /* the node has --cluster-users */
};

struct users_file {
	struct users_state state;
	uint64_t members; /* of the cluster, when the node was last current */
	struct slice record_text, agreed_text;
};

/* ---------------------------------------------------------------- the vote */

/* 0 for an empty TEXT. */
uint64_t users_digest(struct slice text);

struct users_vote users_vote_of(const struct users_state *s);

/* Step 1. Returns the ballot. */
struct pools_ballot users_state_promise(struct users_state *s, uint64_t node);

/* Step 2: EDIT leads to the text with DIGEST. If that is the record's text, only the ballot changes. */
void users_state_write(struct users_state *s, uint64_t edit, uint64_t digest);

/* Step 3, for a record that a majority has accepted. */
void users_state_agree(struct users_state *s, const struct users_record *record);

/* Takes the state of a peer. Returns whether S has changed. */
bool users_state_merge(struct users_state *s, const struct users_state *theirs);

/* Makes S, the state of another node, one that loses against every vote, but wins against users files. */
void users_state_inherit(struct users_state *s);

/* Whether the node of R counts toward the majority of each step. OWN is the proposer's state. */
bool users_promises(
    const struct users_report *r, const struct users_state *own, struct pools_ballot ballot);
bool users_accepts(const struct users_report *r, struct pools_ballot ballot);
bool users_agrees(const struct users_report *r, struct pools_ballot ballot);

enum users_fate { USERS_EDIT_ABSENT, USERS_EDIT_PRESENT, USERS_EDIT_FORGOTTEN };

/* Whether R contains EDIT. VERSION is the lowest that it was written with, or 0 if there is none. */
enum users_fate users_fate_of(const struct users_record *r, uint64_t edit, uint64_t version);

/* ---------------------------------------------------------------- catching up */

unsigned users_read_quorum(unsigned members);

/* Whether S has all that it needs of a node that has answered with THEIRS. */
bool users_state_covers(const struct users_state *s, const struct users_vote *theirs);

/* ---------------------------------------------------------------- formats (doc/dev/formats.md) */

/* If BYTES are malformed, a decoder returns false and its result is undefined. The texts of a decoded
 * file point into BYTES. */
void users_report_encode(const struct users_report *r, struct buffer *out);
bool users_report_decode(struct users_report *r, struct slice bytes);
void users_answer_encode(const struct users_answer *a, struct buffer *out);
bool users_answer_decode(struct users_answer *a, struct slice bytes);
void users_file_encode(const struct users_file *f, struct buffer *out);
bool users_file_decode(struct users_file *f, struct slice bytes);

/* A text travels in pieces. Appends the piece at OFFSET to OUT, and returns the offset of the next. */
size_t users_piece_encode(struct slice text, size_t offset, struct buffer *out);

enum users_piece { USERS_PIECE_BAD, USERS_PIECE_MORE, USERS_PIECE_LAST };

/* Adds a piece to TEXT. A first piece begins TEXT again, and one that is out of order is ignored. */
enum users_piece users_piece_decode(struct buffer *text, struct slice bytes);

#endif
