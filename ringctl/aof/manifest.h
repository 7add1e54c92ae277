/* ringctl/aof/manifest.h: the list of files in the AOF directory of Redis 7 and later. No I/O.
 *
 *	file appendonly.aof.2.base.rdb seq 2 type b
 *	file "my log.aof.5.incr.aof" seq 5 type i
 *
 * A line has pairs of words, in any order and with the quoting of redis-cli. Unknown pairs are
 * ignored, and so are files of type h, which a rewrite has replaced.
 */
#ifndef RINGCTL_AOF_MANIFEST_H
#define RINGCTL_AOF_MANIFEST_H

#include "base/slice.h"

#define MANIFEST_BYTES_MAX ((size_t)1 << 20)
#define MANIFEST_FILES_MAX 1000u

struct manifest {
	char *names[MANIFEST_FILES_MAX]; /* in the order of loading; none has a slash */
	unsigned count;
	unsigned line; /* of the error; 0 if it concerns the whole */
};

/* Accepts any TEXT. Returns NULL, or what is wrong. M needs manifest_fini in either case. */
const char *manifest_parse(struct manifest *m, struct slice text);
void manifest_fini(struct manifest *m);

#endif
