/* server/core/load_gate.h: keeps clients away from the items while the server loads them.
 *
 * While the gate is closed, Redis clients can log in and ask about the server, and get LOADING for
 * other commands. Clients of other protocols wait. Only the importer's connections use the store.
 * server/exec/loading.h opens the gate, at a moment when no worker is amid a command.
 */
#ifndef SERVER_CORE_LOAD_GATE_H
#define SERVER_CORE_LOAD_GATE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/atomics.h"
#include "server/core/listen.h"
#include "server/core/server.h"

struct load_gate {
	/* Atomic. The main thread writes these, and any thread reads them. */
	bool is_closed;
	uint64_t closed_at;   /* as monotonic_ms */
	uint64_t done, total; /* bytes of the files; TOTAL is 0 while it is not known */

	bool halts;                /* atomic: each worker is to wait at BARRIER twice */
	pthread_barrier_t barrier; /* of the workers and the main thread */
};

/* Any thread may call this. */
static inline bool
load_gate_is_closed(const struct server *server)
{
	return server->load_gate != NULL && load_relaxed(&server->load_gate->is_closed);
}

/* Records the progress of the load for INFO. Only the main thread calls this. */
static inline void
load_gate_advance(struct load_gate *gate, uint64_t done, uint64_t total)
{
	store_relaxed(&gate->total, total);
	store_relaxed(&gate->done, done);
}

/* Whether a connection from FROM, which may be NULL, is the importer's. Such a connection is no
 * client: it is not counted, listed, paused or timed out. */
static inline bool
is_importer(const struct listener *from)
{
	return from != NULL && from->imports;
}

#endif
