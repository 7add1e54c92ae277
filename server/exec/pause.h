/* server/exec/pause.h: holds the commands of clients back during CLIENT PAUSE, in every protocol.
 *
 * A command is held at the node that its client is connected to, before its first step. It stays in
 * the input, and the connection is not read. What other nodes and ringctl ask for is never held, so
 * no call between nodes times out. server/resp/admin/pause.c has the commands.
 *
 * Commands that wait for a load (server/core/load_gate.h) are held in the same way.
 *
 * Any thread may call the functions that take a server. The worker that is named, or that owns the
 * connection, calls the others.
 */
#ifndef SERVER_EXEC_PAUSE_H
#define SERVER_EXEC_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/exec/watch.h"

/* From the mildest to the strictest. Nodes exchange these numbers. */
enum pause_mode { PAUSE_NONE, PAUSE_WRITE, PAUSE_ALL };

struct pause_state {
	enum pause_mode mode;
	uint64_t milliseconds; /* that are left; at most INT64_MAX */
	uint64_t stamp;        /* orders the changes of all nodes; 0 = there has been none */
};

/* NULL if memory is out. */
struct client_pause *pause_new(void);
void pause_free(struct client_pause **pause);

/* The state of CLIENT PAUSE, which the nodes share. */
struct pause_state pause_state(struct server *server);

/* What this node's clients wait for: CLIENT PAUSE, or else a backup (backup_pause.h). */
struct pause_state pause_in_effect(struct server *server);

/* Appends that pause to TEXT in words; nothing if there is none. */
void pause_describe(struct server *server, struct buffer *text);

/* PAUSE_NONE ends the pause, and those of backups. Otherwise the later end and the stricter mode
 * take effect. */
void pause_change(struct server *server, struct pause_state change);

/* Takes another node's STATE if it is newer. */
void pause_learn(struct server *server, struct pause_state state);

/* False if there is no pause. It can be true for a pause that has just run out. */
static inline bool
pause_is_likely(const struct worker *w)
{
	return unlikely(watch_wanted_any(w, WATCHED_BY_PAUSE));
}

/* Whether CMD, which is parsed but not authorized, has to wait. */
bool pause_stops(struct conn *c, struct command *cmd);

/* Whether even a request that the parser refuses has to wait. Probes take any reply for readiness. */
bool pause_stops_errors(const struct conn *c);

/* C takes no input until the pause changes. The caller's handler returns false. */
void pause_hold(struct conn *c);

/* W was woken. */
void pause_wake(struct worker *w);

/* C is about to be freed. */
void pause_closed(struct conn *c);

#endif
