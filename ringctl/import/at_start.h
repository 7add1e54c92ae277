/* ringctl/import/at_start.h: `import --at-start`, which a starting server runs for Redis' files.
 *
 * The server's policy may evict keys of the file. The server also fills the container that the two
 * share, so ringctl takes little memory that the kernel could not reclaim.
 * server/main/redis_data/importer.h is the other side. */
#ifndef RINGCTL_IMPORT_AT_START_H
#define RINGCTL_IMPORT_AT_START_H

#include <stddef.h>
#include <stdint.h>

#include "cluster/eviction_report.h"

/* The keys that the server may lose if it is full. */
enum at_start_eviction { EVICTS_NONE, EVICTS_EXPIRING, EVICTS_ANY };

struct at_start {
	enum at_start_eviction eviction;
	uint64_t memory_limit;     /* the server's */
	struct spared_keys spared; /* empty unless the server loads a log with EVICTS_EXPIRING */
};

/* Reads what the server has passed, or dies. Call it before any thread starts. */
void at_start_begin(bool is_log);

/* Returns NULL unless at_start_begin was called. */
const struct at_start *at_start(void);

/* Returns BYTES, a power of two for a table, or less beside a small server. */
size_t at_start_fit(size_t bytes);

/* Call it when a read of N bytes from FD has ended at OFFSET. At the start of a server, it drops the
 * file's pages before OFFSET from the page cache. */
void at_start_drop_pages(int fd, uint64_t offset, size_t n);

#endif
