/* ringctl/backup/stream.h: one node's reply to the backup command (doc/dev/statistics-and-json.md).
 *
 * A failure that another attempt may cure is left in WHY. Any other failure ends the program.
 * Streams of different nodes may run in parallel.
 */
#ifndef RINGCTL_BACKUP_STREAM_H
#define RINGCTL_BACKUP_STREAM_H

#include "ringctl/backup/coverage.h"
#include "ringctl/backup/walk.h"
#include "ringctl/session.h"

struct stream {
	/* The caller sets these, and zeroes the rest. */
	const struct fleet *fleet;
	const struct walk *walk;
	unsigned node; /* and lane */
	bool wants_moment;

	/* Atomic, and shared by streams that are of no use if one fails. NULL if they are. */
	bool *is_abandoned;

	struct session session;
	const char *why;   /* NULL unless the stream has failed; static storage */
	uint64_t estimate; /* of the node's items */
	bool uses_high_databases, has_moment, has_old_peer;
	bool is_complete;
	bool is_busy; /* it has failed, but even a standalone server is worth another attempt */
	struct key_hashes hashes; /* of the saved keys, if another round may continue */
};

/* Sends the command, and checks that the node uses the fleet's topology. */
void stream_begin(struct stream *s);

/* Only sets HAS_MOMENT and HAS_OLD_PEER. A node that does not answer counts as having a moment. */
void stream_probe(struct stream *s);

/* Visits the items that COVERAGE lacks, and closes the connection. Only the stream that sets
 * *HAS_FUNCTIONS, which all share, visits the libraries of functions. */
void stream_copy(struct stream *s, const struct coverage *coverage, bool *has_functions);

void stream_fini(struct stream *s);

static inline bool
walk_would_restart(const struct walk *walk)
{
	return walk->can_restart == NULL || walk->can_restart(walk->context);
}

#endif
