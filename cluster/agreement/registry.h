/* cluster/agreement/registry.h: what a node says to a store outside of the cluster which keeps its map, such as etcd, and what that answers.
 *
 * Each key of the store has a revision: that of the store when the key was last written, and the store has a higher one with each change. A
 * request is done whole or not at all: only where all its checks hold. That is all that is asked of a store (outside.h has the rest).
 */
#ifndef CLUSTER_AGREEMENT_REGISTRY_H
#define CLUSTER_AGREEMENT_REGISTRY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/topology.h"

#define REGISTRY_KEY_MAX 64u

/* Size of a value that a check can compare, with its NUL. */
#define REGISTRY_COMPARED_MAX 34u

/* Stores take no more checks in one request (etcd: --max-txn-ops, 128). */
#define REGISTRY_CHECKS_MAX 100u
#define REGISTRY_WRITES_MAX 16u

/* So many of the keys that begin with READS are answered at most: one for each node that there has been. */
#define REGISTRY_ENTRIES_MAX ((size_t)4 * TOPOLOGY_NODES_MAX)

/* KEY has this revision; 0 = there is no such key. */
struct registry_check {
	char key[REGISTRY_KEY_MAX];
	uint64_t revision;
	char value[REGISTRY_COMPARED_MAX]; /* if not empty: KEY has this value, at any revision */
};

/* VALUE with a pointer that is NULL: the key is deleted. */
struct registry_write {
	char key[REGISTRY_KEY_MAX];
	struct slice value;
};

struct registry_request {
	unsigned check_count, write_count;
	struct registry_check checks[REGISTRY_CHECKS_MAX];
	struct registry_write
	    writes[REGISTRY_WRITES_MAX]; /* done where all checks hold; no key twice */
	char fetches
	    [REGISTRY_KEY_MAX]; /* where a check does not hold, this key is answered; "" = none */
	char reads
	    [REGISTRY_KEY_MAX]; /* all keys that begin with this are answered, in any case; "" = none */
};

struct registry_entry {
	char key[REGISTRY_KEY_MAX];
	uint64_t revision; /* 0 = there is no such key */
	struct slice value;
};

/* Valid during the call that brings it. */
struct registry_answer {
	uint64_t store;    /* each has another number, above 1 */
	uint64_t revision; /* of the store, and of what was written */
	bool done;         /* all checks held */
	struct registry_entry fetched;
	unsigned entry_count;
	struct registry_entry entries[REGISTRY_ENTRIES_MAX];
};

#endif
