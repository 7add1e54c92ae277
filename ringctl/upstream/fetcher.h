/* ringctl/upstream/fetcher.h: reads keys from a source, across broken connections and failovers.
 *
 * A fetcher connects again after a failure that may pass, and follows the redirects and the new
 * primaries of a Redis Cluster. It never continues with a server that has restarted, whose misses
 * would pass for deleted keys. One thread at a time uses a fetcher.
 */
#ifndef RINGCTL_UPSTREAM_FETCHER_H
#define RINGCTL_UPSTREAM_FETCHER_H

#include <pthread.h>

#include "ringctl/upstream/source.h"

struct redis_cluster;

/* What the fetchers of one source share. */
struct origin {
	const struct upstream_settings *settings;
	const struct source_type *type;
	pthread_mutex_t lock;
	json_t *processes; /* under LOCK: for each server's name, the process that answered first */
};

void origin_init(struct origin *origin, const struct upstream_settings *settings);
void origin_fini(struct origin *origin);

/* Returns for how many milliseconds a server of CLUSTER, which may be NULL, may be unavailable:
 * --wait if a replica can take over, and otherwise at most --timeout. */
uint64_t origin_patience(const struct origin *origin, const struct redis_cluster *cluster);

struct fetcher {
	uint64_t patience_ms; /* the owner may change it */
	struct survey survey; /* of the server that was connected last */

	/* The last failure. STATUS_OK if there was none, or if the caller's work was interrupted. */
	enum status status;
	bool may_pass;
	bool needs_no_login;                                        /* see struct upstream */
	char error[sizeof(struct url_server) + UPSTREAM_ERROR_MAX]; /* with the server's name */

	/* The fetcher's own. */
	struct origin *origin;
	const struct redis_cluster *cluster;
	struct fetcher_link *links, *link;
	uint64_t deadline_ms;
	unsigned failures; /* since the last progress */
};

/* Does not connect yet. CLUSTER is that of SERVER, or NULL; it must not change while F exists. */
void fetcher_init(struct fetcher *f, struct origin *origin, const struct url_server *server,
    const struct redis_cluster *cluster);
void fetcher_fini(struct fetcher *f);

/* Visits each key once, never with SKIP_MOVED, and sets JOB.asked_ms itself. After false, some keys
 * have not been visited. */
bool fetcher_read(struct fetcher *f, struct fetch job);

/* For other work: returns the connection, which is opened if necessary, or NULL. */
struct upstream *fetcher_connect(struct fetcher *f);

/* Call it after that work or fetcher_connect has failed. Closes the connection, pauses, and returns
 * whether to try again. HAS_ADVANCED renews the patience. */
bool fetcher_recover(struct fetcher *f, bool has_advanced);

#endif
