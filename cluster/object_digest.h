/* cluster/object_digest.h: checks a structure in Redis' RDB encoding, for ringctl. Any thread. */
#ifndef CLUSTER_OBJECT_DIGEST_H
#define CLUSTER_OBJECT_DIGEST_H

#include <stdint.h>

#include "base/slice.h"

/* Cuts *PAYLOAD, a reply to DUMP, down to its object (proto/resp/rdb.h). False unless that is a
 * structure that a node can read. *DIGEST depends on the content, but not on compression, or on the
 * order in which a hash table happens to list its members. *IS_STRIPPED: it has state that a node
 * drops. */
bool object_digest(struct slice *payload, uint64_t *digest, bool *is_stripped);

#endif
