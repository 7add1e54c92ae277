/* server/exec/moment/split.h: keeps a moment out of a *split write*: a client's command that writes
 * in several transactions or flushes, such as an EXEC with FLUSHDB.
 *
 * From its first part to its last, it is half-done (server/core/barrier.h) at the client's node, and
 * all other nodes have its *ticket*, a random number (server/resp/plan/split_write.h). Its later parts
 * are ordinary transactions, which barrier_drain would delay. So a backup first holds new split writes
 * back, and drains transactions only while none is under way.
 *
 * Any thread may call the functions that take a server. The thread of W calls the others.
 */
#ifndef SERVER_EXEC_MOMENT_SPLIT_H
#define SERVER_EXEC_MOMENT_SPLIT_H

#include <stdbool.h>
#include <stdint.h>

struct server;
struct worker;

/* A ticket lapses unless it is noted again within this time, so a dead sender blocks no backup. */
#define SPLIT_TICKET_MS 3000u

/* The state of a node. NULL if memory is out. */
struct split_writes *split_writes_new(void);
void split_writes_free(struct split_writes **all);

/* A split write of a client of W begins or ends. The calls come in pairs. */
void split_count_own(struct worker *w, bool begins);

/* That of another node or a sidecar is under way, or has ended. Both calls may repeat. */
void split_note_remote(struct worker *w, uint64_t ticket);
void split_end_remote(struct worker *w, uint64_t ticket);

/* How many tickets the node has. It is 0 only if there is none. */
uint32_t split_writes_remote(struct server *server);

bool split_writes_are_under_way(struct server *server);

/* Begins or ends a time in which no split write should begin. The calls come in pairs. */
void split_writes_hold(struct server *server, bool begins);
bool split_writes_are_held(struct server *server);

#endif
