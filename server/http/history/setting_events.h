/* server/http/history/setting_events.h: derives events from two readings of this node's pools. */
#ifndef SERVER_HTTP_HISTORY_SETTING_EVENTS_H
#define SERVER_HTTP_HISTORY_SETTING_EVENTS_H

#include "server/http/figures.h"
#include "server/http/history/history.h"

/* Adds the statistics of the pools to F. False as for figures_gather. */
bool setting_events_gather(struct figures *f, struct server *server);

/* Notes what differs between two such readings of NODE. An event never has a key prefix, a path or
 * an address: it names only the setting then. */
void setting_events_note(
    struct history *h, const char *node, const struct figures *before, const struct figures *now);

#endif
