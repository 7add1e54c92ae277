/* server/journal/announce.h: logs where flushes and writes in several parts begin and end, so that
 * `ringctl restore --until` stops outside them. A load needs none of them. Any thread; J may be
 * NULL. */
#ifndef SERVER_JOURNAL_ANNOUNCE_H
#define SERVER_JOURNAL_ANNOUNCE_H

#include <stdint.h>

#include "base/slice.h"

struct change_group;
struct journal;
struct store_flush_mark;

/* The FLAGS of a FLUSH record. doc/dev/formats.md has its other fields. */
enum {
	ANNOUNCES_FLUSH = 1,
	ANNOUNCES_MARK,
	ANNOUNCES_END,
	ANNOUNCES_SPLIT,
	ANNOUNCES_SPLIT_END,
	ANNOUNCES_BRANCH,
};

/* The FLAGS of a COMMIT from a release that has journal_announce_branch. */
enum { COMMIT_WOULD_ANNOUNCE = 1 };

/* Call them before the first round of a flush of all items, or of DATABASE and PREFIX. */
void journal_announce_flush(struct journal *j);
void journal_announce_mark(struct journal *j, unsigned database, struct slice prefix);

/* Call it after the last round of a cluster's flush up to SEQNO. MARK is NULL for all items. Another
 * node's news of the next flush can overtake its announcement, and must not count as a further round. */
void journal_announce_end(struct journal *j, const struct store_flush_mark *mark, uint64_t seqno);

/* Call it before the first part of a split write (server/exec/moment/split.h), and after the last.
 * ID is not 0, and is the same on all nodes. The beginning may be repeated. */
void journal_announce_split(struct journal *j, uint64_t id, bool begins);

/* GROUP, which has not ended, is this node's branch of the transaction ID, which writes on NODES. It
 * has had all its keys since the journal_position LOCKED_AT. */
void journal_announce_branch(
    struct journal *j, struct change_group *group, uint64_t id, uint64_t nodes, uint64_t locked_at);

/* NODES is a Bloom filter with the width of a sequence number. */
static inline uint64_t
announce_node_bit(uint64_t node_id)
{
	return UINT64_C(1) << (node_id % 61);
}

/* Identifies the mark in its announcement. */
uint64_t announce_hash_of(unsigned database, struct slice prefix);

#endif
