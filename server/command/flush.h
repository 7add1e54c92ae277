/* server/command/flush.h: flush_all, flush_prefix, FLUSHDB and FLUSHALL, whatever the protocol.
 *
 * A standalone server flushes here. In a cluster, server/forward/flush.c takes over. The worker that
 * owns the connection calls all functions.
 */
#ifndef SERVER_COMMAND_FLUSH_H
#define SERVER_COMMAND_FLUSH_H

#include <limits.h>

#include "proto/command.h"
#include "server/core/worker.h"
#include "slab/flush.h"

/* Values of flush_request.slices. */
#define FLUSH_SLICES_FEW 32u /* enough for about 20,000 items a node */
#define FLUSH_SLICES_ALL UINT_MAX

struct flush_request {
	/* With BY_MARK, only the keys of DATABASE that begin with PREFIX. Otherwise all keys, after
	 * DELAY, which is an exptime as the client sent it. */
	bool by_mark;
	unsigned database;
	struct slice prefix; /* at most STORE_PREFIX_MAX bytes */
	int64_t delay;

	/* The reply waits until the items are freed, but for at most SLICES slices of the sweep. It
	 * then waits for --sync=always by itself, so the command may be a part of EXEC. */
	bool waits;
	unsigned slices;
};

/* The classes of databases that REQUEST concerns, as a bit mask. */
static inline uint32_t
flush_databases(const struct flush_request *request)
{
	return request->by_mark ? 1u << store_database_class(request->database)
				: STORE_ALL_DATABASES;
}

enum flush_result {
	FLUSH_DONE,     /* the caller replies */
	FLUSH_REFUSED,  /* -F forbids it; the caller replies */
	FLUSH_ANSWERED, /* an outcome has been written, or will be; a report may have begun */
};

/* Executes REQUEST, which the client is authorized for. */
enum flush_result command_flush(
    struct conn *c, struct reply_to to, const struct flush_request *request);

/* Records for the dashboards that REQUEST of the client C takes effect, or has been planned. */
void command_note_flush(const struct conn *c, const struct flush_request *request);

/* Counts a flush of all items of this node that takes effect AT on the store's clock (0 = now). */
void command_flushed(struct worker *w, uint32_t at);

/* The first step of a flush in DATABASE on each node: stops --warm-from if the old pool can have such
 * keys. */
static inline void
command_will_mark(const struct worker *w, unsigned database)
{
	if (database == 0)
		server_will_flush(w->server);
}

#endif
