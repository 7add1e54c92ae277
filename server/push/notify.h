/* server/push/notify.h: keyspace notifications.
 *
 * While they are on, an observer of the store makes them, under the lock of the key's stripe. So
 * the events of a key are in order, and no protocol can forget them. Only a key's primary reports
 * it. While they are off, there is no observer.
 *
 * The store knows only that an item was stored, touched or deleted, which is reported as "set",
 * "expire", "persist" or "del". An executor that does something else names its change:
 *
 *	notify_begin(NOTIFY_APPEND);
 *	result = store_put(...);
 *	notify_end();
 */
#ifndef SERVER_PUSH_NOTIFY_H
#define SERVER_PUSH_NOTIFY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/atomics.h"
#include "server/core/worker.h"
#include "server/settings/notify_flags.h"

enum notify_change {
	NOTIFY_PLAIN,  /* it has no name */
	NOTIFY_SILENT, /* it is not reported */
#define CHANGE(symbol, ...) NOTIFY_##symbol,
#include "server/push/tbl/notify_changes.h"
#undef CHANGE
	NOTIFY_CHANGES
};

extern _Thread_local enum notify_change notify_change;

/* A second event for a named change; NOTIFY_PLAIN = none. Whoever sets it clears it. */
extern _Thread_local enum notify_change notify_then;

/* Names the changes that this thread makes until notify_end. */
static inline void
notify_begin(enum notify_change change)
{
	notify_change = change;
}

static inline void
notify_end(void)
{
	notify_change = NOTIFY_PLAIN;
}

/* The present value of notify-keyspace-events: bits of enum notify_flag. Any thread. */
static inline uint32_t
notify_flags(const struct server *server)
{
	return load_relaxed(&server->notify_flags);
}

/* The slow half of notify_miss. */
void notify_report_miss(struct worker *w, unsigned db, struct slice key);

/* A read has not found KEY, as the client has written it, in the database DB. */
static inline void
notify_miss(struct worker *w, unsigned db, struct slice key)
{
	if (unlikely(notify_flags(w->server) & NOTIFY_CLASS_MISS))
		notify_report_miss(w, db, key);
}

/* The server's store has been replaced, and nobody uses the old one any more. */
void notify_change_store(struct push *push);

#endif
