/* server/http/history/setting_events.h: derives events from two readings of this node's pools. */
#ifndef SERVER_HTTP_HISTORY_SETTING_EVENTS_H
#define SERVER_HTTP_HISTORY_SETTING_EVENTS_H

#include "server/http/figures.h"
#include "server/http/history/history.h"
#include "slab/quota.h"

struct pool_reading {
	struct figures figures;                    /* what is in effect */
	struct quota_pool configured[QUOTA_SLOTS]; /* a slot without a pool is zero */
};

/* Adds the pools to R. False as for figures_gather, during a load, or if they have just changed. */
bool setting_events_gather(struct pool_reading *r, struct server *server);

/* Notes what differs between two such readings of NODE. An event never has a key prefix, a path or
 * an address: it names only the setting then. A value that has only followed an option of the
 * node, as a maximum follows -m, is no change of the pool. */
void setting_events_note(struct history *h, const char *node, const struct pool_reading *before,
    const struct pool_reading *now);

#endif
