/* server/exec/moment/split.h: keeps a moment out of a *split write*: a client's command that writes
 * in several transactions or flushes, such as an EXEC with FLUSHDB.
 *
 * It is half-done (server/core/barrier.h) at the client's node, from its first part to its last.
 * Its later parts are ordinary transactions, which barrier_drain would delay. So a backup first holds
 * new split writes back, and drains transactions only while none is under way.
 *
 * Any thread may call the functions that take a server. The connection's worker calls the others.
 */
#ifndef SERVER_EXEC_MOMENT_SPLIT_H
#define SERVER_EXEC_MOMENT_SPLIT_H

#include <stdbool.h>
#include <stdint.h>

struct conn;
struct server;

/* Of a node. Atomic and relaxed: a stale value only delays a backup. */
struct split_counts {
	uint32_t begun, holds;
};

/* NULL if memory is out. */
struct split_write *split_write_new(struct conn *c);

/* Before each part. If false, the connection's report pauses, and is woken to ask again. */
bool split_write_proceed(struct split_write *s);

/* After the last write. Takes NULL too. */
void split_write_free(struct split_write **split);

/* Begins or ends a time in which no split write begins. The calls come in pairs. */
void split_writes_hold(struct server *server, bool begins);

bool split_writes_are_under_way(struct server *server);

#endif
