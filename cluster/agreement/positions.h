/* cluster/agreement/positions.h: the replication positions that a node records in its log
 * (--data-dir), and the rules that tell from several logs which of them may be used.
 *
 * A log cannot tell whether its end is missing. Its peers can: each node has a *log time*, which it
 * announces while it accepts writes, and every node records the latest log time of every other.
 * Log time counts milliseconds and leaps by POSITIONS_LEAP at each start. Only log times of one
 * node are ever compared, so clocks need not be synchronized.
 *
 * As bytes, in logs and between nodes, all numbers little endian:
 *
 *	 0      8       16     24        32       40       48      56      64
 *	 +------+-------+------+---------+--------+--------+-------+-------+- - - - -+
 *	 | node | epoch | time | version | window | waited | flags | count | entries |
 *	 +------+-------+------+---------+--------+--------+-------+-------+- - - - -+
 *
 *	 an entry:  | node 8 | served 8 | version 8 | flags 8 |     1 = current, 2 = level, 256 * rank
 *
 * These functions are pure.
 */
#ifndef CLUSTER_AGREEMENT_POSITIONS_H
#define CLUSTER_AGREEMENT_POSITIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/topology.h"

#define POSITIONS_HEAD  64u
#define POSITIONS_ENTRY 32u
#define POSITIONS_MAX   (POSITIONS_HEAD + POSITIONS_ENTRY * (size_t)TOPOLOGY_NODES_MAX)

/* More than any window, so that a log from an earlier run is always outdated. */
#define POSITIONS_LEAP 60000u

/* A killed process leaves a log that ends at most so many milliseconds before its last write. */
#define POSITIONS_LEAD 250u

/* A replica's log that ends with its primary's has heard of it at most so many milliseconds before.
 * */
#define POSITIONS_TRAIL 900u

/* No log time or duration is higher, so sums of them cannot overflow. */
#define POSITIONS_TIME_MAX (UINT64_C(1) << 60)

enum positions_flag {
	POSITIONS_CLEAN = 1,     /* the node stopped cleanly, so the log has all of its writes */
	POSITIONS_LOADED = 2,    /* between nodes: the sender has started from a log */
	POSITIONS_UNDECIDED = 4, /* between nodes: it still waits for the positions of its peers */
	POSITIONS_PARTIAL =
	    8, /* between nodes: the log has lost items to a damaged, slow or full disk */
};

/* What a node knows about another node, or about itself. */
struct position {
	uint64_t node;
	uint64_t served;  /* the last log time at which NODE accepted writes; 0 = unknown */
	uint64_t version; /* NODE's version counter, as of the last write that it sent here */
	bool current;     /* the replicas of NODE's keys have its writes up to SERVED */
	bool level;       /* NODE has acknowledged every write: see server/replicate/level.h */
	uint8_t rank; /* from which on the replicas of NODE's keys are incomplete: see complete.h */
};

struct positions {
	uint64_t node, epoch;
	uint64_t time, version; /* the node's log time and version counter */
	uint64_t window;        /* milliseconds that a power loss can take off the log's end */
	uint64_t waited;        /* between nodes: milliseconds that it has waited for its peers */
	unsigned flags;
	unsigned count;
	struct position entries[TOPOLOGY_NODES_MAX];
};

/* Writes P to BYTES, which has POSITIONS_MAX, and returns the length. */
size_t positions_encode(const struct positions *p, char *bytes);

/* Takes positions off the front of REST. False if the bytes are not valid. */
bool positions_decode(struct positions *p, struct slice *rest);

/* Returns the entry of NODE, which is all zero if P has none. */
struct position positions_of(const struct positions *p, uint64_t node);

/* Returns the entry of NODE, and adds it if necessary. NULL if P is full. */
struct position *positions_add(struct positions *p, uint64_t node);

/* Raises the epoch and each SERVED in KNOWN to those of P. */
void positions_merge(struct positions *known, const struct positions *p);

/* The same for a node's OWN positions. Hearsay brings no writes, so replicas stop being current if
 * their primary has gone on for more than WINDOW. */
void positions_learn(struct positions *own, const struct positions *p, uint64_t window);

/* The log with the last positions LOG ends at VERSION. If it went on after them, no node is level. */
void positions_check_levels(struct positions *log, uint64_t version);

/* ---------------------------------------------------------------- the rules
 *
 * KNOWN is the merge of all positions that a node has heard, including its own.
 */

/* Whether the node of LOG still accepted writes more than a window after the end of LOG. */
bool positions_are_outdated(const struct positions *log, const struct positions *known);

/* Whether the replicas in LOG may stand in for the log of their PRIMARY. */
bool positions_cover(const struct positions *log, uint64_t primary, const struct positions *known);

/* Whether the log of PRIMARY is clearly more complete than that of REPLICA. The replicas then do
 * not stand in for it even if they cover it: a better log exists. */
bool positions_trail(const struct positions *replica, const struct positions *primary);

/* Whether REPLICA has writes that the log of PRIMARY lacks, and that were no longer in flight. */
bool positions_lead(const struct positions *replica, const struct positions *primary);

/* Whether the log of PRIMARY must give way to that of REPLICA in the ranges that the two share,
 * because REPLICA has writes or items that PRIMARY has lost. Without EXACT, writes that were in
 * flight when the process was killed do not count. */
bool positions_outrank(const struct positions *replica, const struct positions *primary,
    const struct positions *known, bool exact);

#endif
