/* cluster/eviction_report.h: how a starting server tells `ringctl import --at-start` of evictions.
 *
 * The server appends a word for each evicted key to a file in memory, which ringctl inherits. */
#ifndef CLUSTER_EVICTION_REPORT_H
#define CLUSTER_EVICTION_REPORT_H

#include <xxhash.h>

#include "base/key_name.h"

#define EVICTION_REPORT_FD 3

_Static_assert((KEY_DATABASES & (KEY_DATABASES - 1)) == 0, "a database takes the low bits");

/* NAME is the key as the store names it. */
static inline uint64_t
eviction_report(struct slice name)
{
	return (XXH3_64bits(name.ptr, name.len) & ~(uint64_t)(KEY_DATABASES - 1)) |
	    key_name_db(name);
}

static inline unsigned
eviction_report_db(uint64_t report)
{
	return (unsigned)(report % KEY_DATABASES);
}

#endif
