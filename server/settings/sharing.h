/* server/settings/sharing.h: whether a node's options let it share pools with other regions.
 * All functions are pure. If one returns false, ERROR has the reason and the remedy. */
#ifndef SERVER_SETTINGS_SHARING_H
#define SERVER_SETTINGS_SHARING_H

#include "server/settings/remote_option.h"

struct settings;

/* OBSTACLE(symbol, also for a source, option, reason): options under which the bound on staleness
 * cannot hold. Their bits are a part of the POOLS frame. */
#define SHARING_OBSTACLES(OBSTACLE)                                                                \
	OBSTACLE(DURABLE, false, "--durable",                                                      \
	    "a follower deletes items if in doubt, so a durable cluster can only be a source")     \
	OBSTACLE(WARM_FROM, true, "--warm-from", "the old pool would bring deleted values back")   \
	OBSTACLE(MINORITY, true, "--minority=serve",                                               \
	    "other regions would miss the changes on one side of a partition")                     \
	OBSTACLE(SASL, true, "-S", "regions log in with the text protocol; use --users")           \
	OBSTACLE(FAILOVER, true, "--failover=off", SHARING_NEEDS_FAILOVER)

#define SHARING_NEEDS_FAILOVER "regions require automatic failover"

enum sharing_obstacle {
#define OBSTACLE(symbol, ...) SHARING_##symbol,
	SHARING_OBSTACLES(OBSTACLE)
#undef OBSTACLE
	    SHARING_OBSTACLE_COUNT
};

#define SHARING_REMOTES_SIZE (REMOTES_MAX * (QUOTA_NAME_MAX + 1u) + 1u)

/* What matters of one node's options. */
struct sharing_node {
	bool matters;                       /* false for a witness, and for an older release */
	uint32_t obstacles;                 /* a bit for each enum sharing_obstacle */
	char region[QUOTA_NAME_MAX + 1];    /* empty without --region */
	char remotes[SHARING_REMOTES_SIZE]; /* their names, each followed by a semicolon */
};

void sharing_node_init(struct sharing_node *node, const struct settings *s);

/* Takes the remotes of S, which is a reload's. */
void sharing_node_reload(struct sharing_node *node, const struct settings *s);

/* Whether no obstacle of NODE concerns TABLE. A node for which this fails must not run. */
bool sharing_is_safe(
    const struct sharing_node *node, const struct quota_table *table, char error[QUOTA_ERROR_SIZE]);

/* Whether NODE can take the change from BEFORE to AFTER, which also requires --region and the
 * remotes. Only what is new is checked, so `share` and `follow` can always be cleared. BEFORE may be
 * NULL: then all is new. */
bool sharing_permits(const struct sharing_node *node, const struct quota_table *before,
    const struct quota_table *after, char error[QUOTA_ERROR_SIZE]);

/* Whether a node's options may change from BEFORE to AFTER while it has TABLE. A fault that the node
 * had before does not count. */
bool sharing_may_become(const struct sharing_node *before, const struct sharing_node *after,
    const struct quota_table *table, char error[QUOTA_ERROR_SIZE]);

/* Returns a pool of AFTER that is shared in a new way or follows one more region, or NULL. */
const struct quota_pool *sharing_grows(
    const struct quota_table *before, const struct quota_table *after);

/* Whether TABLE has a shared pool. */
bool sharing_is_used(const struct quota_table *table);

#endif
