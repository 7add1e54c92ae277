/* server/core/region_hooks.h: what the layers below server/region ask of it. Call these only if
 * server->region is set. Unless a comment says otherwise, the worker that is named or owns C does. */
#ifndef SERVER_CORE_REGION_HOOKS_H
#define SERVER_CORE_REGION_HOOKS_H

#include "server/core/worker.h"

struct stats_sink;

struct region_hooks {
	void (*command)(struct conn *c, const struct command *cmd); /* `changes`, `regions copy` */

	/* `stats regions`, which is empty unless a pool is shared. Any thread may reset it. */
	void (*stats)(struct conn *c, struct stats_sink *sink);
	void (*stats_reset)(struct region *r);

	void (*print_remotes)(struct region *r, char *text, size_t size); /* see remotes_print */

	/* As in struct front_hooks. */
	void (*woken)(struct worker *w);
	void (*runs)(struct worker *w, bool runs);

	void (*freshen)(struct worker *w); /* see worker_freshen */

	/* The store has another table of pools. Any thread. */
	void (*pools_installed)(struct region *r);
};

#endif
