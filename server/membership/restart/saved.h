/* server/membership/restart/saved.h: the cluster's part of a memory file (-e).
 *
 * The section STORE_SECTION_CLUSTER, all numbers little endian:
 *
 *	 0      8             16      24      32            40          48
 *	 +------+-------------+-------+-------+-------------+-----------+- - - - - - - - - - - +
 *	 | node | incarnation | peers | flags | flush order | flush due | text of the topology |
 *	 +------+-------------+-------+-------+-------------+-----------+- - - - - - - - - - - +
 */
#ifndef SERVER_MEMBERSHIP_RESTART_SAVED_H
#define SERVER_MEMBERSHIP_RESTART_SAVED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/note.h"
#include "cluster/topology.h"

struct cluster;
struct settings;

#define SAVED_MAX (SAVED_HEAD + TOPOLOGY_TEXT_MAX)

/* A delayed flush_all that has not been carried out. */
struct saved_flush {
	uint64_t order; /* see cluster/flush_plan.h; 0 = there is none */
	uint64_t due;   /* in milliseconds since 1970 */
};

struct saved {
	uint64_t node;
	uint64_t incarnation; /* under which the voters last gave this node keys; 0 = none */
	uint64_t peers;       /* the digest of the topology that the command line gave */
	bool unverified;      /* the process stopped before it knew whether its items were valid */
	bool forgetful;       /* this node has lost its memory since it last met all of its peers */
	struct saved_flush flush;
	const struct topology *topology;
	uint32_t compat; /* server->compat, in the upper half of FLAGS */
	bool halted;     /* in a journal: `ringctl shutdown` has stopped all nodes together */
};

/* Writes S to BYTES, which has SAVED_MAX, and returns the length. */
size_t saved_encode(const struct saved *s, char *bytes);

/* Reads BYTES into S; the caller frees its topology. False if they are no such section. */
bool saved_decode(struct saved *s, struct slice bytes);

/* Returns the delayed flush that the node is waiting for. */
struct saved_flush saved_pending_flush(struct cluster *cl);

/* Schedules the flush of S again, or removes the items if it is due. Call it before the workers
 * start. ELIGIBLE: the node had keys when it stopped. */
void saved_resume_flush(struct cluster *cl, const struct saved *s, bool eligible);

/* Removes the items that a walk had yet to remove when the workers stopped: all with DISCARDS, else
 * the stale ones. The next process would not know them. No other thread may use the store. */
void saved_purge(struct cluster *cl, bool discards);

/* Returns the directory for the voter's file: --state-dir, --data-dir, or FILE.state beside the
 * memory file, which it creates in BUFFER. NULL if there is none of them. */
const char *saved_state_dir(const struct settings *settings, char *buffer, size_t size);

#endif
