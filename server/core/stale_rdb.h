/* server/core/stale_rdb.h: the RDB file that Redis has left behind.
 *
 * Unless the server writes that file (server/resp/dump), it is stale, but
 * a backup job from the time of Redis may go on copying it.
 * Any thread may call these functions. PATH may be NULL.
 */
#ifndef SERVER_CORE_STALE_RDB_H
#define SERVER_CORE_STALE_RDB_H

#include <stdbool.h>
#include <stdint.h>

/* Whether the file exists at present. If so, *WRITTEN is the Unix time of its last change. */
bool stale_rdb_exists(const char *path, uint64_t *written);

/* Logs a warning if it exists. WRITER is what does not update it, such as "BGSAVE". */
void stale_rdb_warn(const char *path, const char *writer);

#endif
