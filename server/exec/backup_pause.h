/* server/exec/backup_pause.h: `backup pause` and `backup renew`, for ringctl's --consistent.
 *
 * Such a pause holds writes back as CLIENT PAUSE WRITE does (pause.h), but only at this node. It
 * belongs to one connection, so it neither ends nor prolongs another pause. It *lapses* for good
 * unless it is renewed in time.
 *
 * Writes are held at their client's node, so some may still be on their way to a primary. No
 * result depends on finding them all: the node counts the changes of its store, and ringctl
 * compares the counts. ringctl/backup/pause.h has the argument.
 *
 * Any thread may call the functions that take a server. The worker that is named, or that owns the
 * connection, calls the others.
 */
#ifndef SERVER_EXEC_BACKUP_PAUSE_H
#define SERVER_EXEC_BACKUP_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

struct conn;
struct server;
struct worker;

/* Set while this thread stores a value that clients could read already, from --warm-from. */
extern _Thread_local bool backup_pause_ignores_change;

/* NULL if memory is out. */
struct backup_pauses *backup_pauses_new(void);
void backup_pauses_free(struct backup_pauses **pauses);

/* For moment/split.h, which pauses only some writes. */
struct split_writes *backup_split_writes(struct server *server);

/* The milliseconds until the last of these pauses lapses; 0 if there is none. */
uint64_t backup_pauses_left(struct server *server);

/* Makes all of them lapse. WHY is for people, and has static storage. */
void backup_pauses_lapse(struct server *server, const char *why);

/* W was woken. */
void backup_pauses_wake(struct worker *w);

/* C is about to be freed. */
void backup_pause_closed(struct conn *c);

#endif
