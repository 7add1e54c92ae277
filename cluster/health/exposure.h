/* cluster/health/exposure.h: what a failure can lose, given the nodes' options and present state.
 * doc/guarantees.md has the full rules, of which this is the summary. */
#ifndef CLUSTER_HEALTH_EXPOSURE_H
#define CLUSTER_HEALTH_EXPOSURE_H

#include "base/buffer.h"
#include "cluster/health/facts.h"

/* What keeps a node's items across a restart, from the weakest to the strongest. */
enum persistence {
	PERSISTENCE_NONE,
	PERSISTENCE_MEMORY_FILE,
	PERSISTENCE_JOURNAL_KEYS,
	PERSISTENCE_SYNC_NEVER,
	PERSISTENCE_SYNC_SECOND,
	PERSISTENCE_SYNC_ALWAYS,
	PERSISTENCES
};

/* The value of the statistic `persistence`. */
const char *persistence_name(enum persistence persistence);

/* Appends a sentence without its period to TEXT. Appends nothing if the answer is unknown: no node
 * with items is up, or one runs a release that does not report its persistence. */
void exposure_describe(const struct facts *f, struct buffer *text);

#endif
