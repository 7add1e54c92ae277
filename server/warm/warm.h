/* server/warm/warm.h: --warm-from: fetches misses from an old memcached pool, and deletes written
 * keys there.
 *
 * The old pool is an item source (server/command/fetch.h). README.md explains why it never
 * brings back an overwritten value.
 */
#ifndef SERVER_WARM_WARM_H
#define SERVER_WARM_WARM_H

#include <stdbool.h>

#include "server/settings/settings.h"

struct frame;
struct link;
struct server;
struct warm;
struct worker;

/* ---------------------------------------------------------------- for the main thread */

/* Checks --warm-from and --warm-hash without side effects. */
bool warm_check(const struct settings *settings, char error[SETTINGS_ERROR_MAX]);

/* Sets server->warm and server->source. Call it after exec_init and
 * membership_attach, and before there are workers. */
bool warm_new(struct server *server, char error[SETTINGS_ERROR_MAX]);

/* Connects to the old pool, once the workers run. False if the thread cannot start. */
bool warm_start(struct warm *warm);

/* No worker is woken after this, so the workers can be stopped. A graceful stop polls instead. */
void warm_detach(struct warm *warm);

/* Ends the thread and frees server->warm, after the workers have been freed. */
void warm_free(struct server *server);

/* ---------------------------------------------------------------- in a cluster
 *
 * The worker makes these calls, and only if server->warm is set. */

/* Call every 20 ms. */
void warm_tick(struct worker *w);

/* W has taken a new topology. */
void warm_on_topology(struct worker *w);

/* The link_handler of FRAME_WARM. This one is also called without server->warm. */
bool warm_on_frame(struct link *l, const struct frame *frame);

#endif
