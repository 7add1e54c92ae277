/* ringctl/export/redis_links.h: the connections to a target's Redis servers, and what the export asks
 * them before and after the keys. A function that cannot do its work dies.
 */
#ifndef RINGCTL_EXPORT_REDIS_LINKS_H
#define RINGCTL_EXPORT_REDIS_LINKS_H

#include "ringctl/export/export.h"
#include "ringctl/upstream/redis_client.h"

#define RUN_ID_MAX 64u

struct redis_link {
	struct redis_link *next;
	struct url_server server;
	struct upstream upstream;
	unsigned database;       /* selected, once the queued commands have run */
	char run_id[RUN_ID_MAX]; /* empty if the server does not tell */
	uint64_t evicted;        /* by the server before the export */
	bool is_ringcache;
};

struct redis_links {
	struct exporter *x;
	struct redis_link *first; /* all primaries */
	bool is_cluster;
	unsigned databases; /* how many of the cluster's the target is known to have */
	unsigned ceiling;   /* the export writes to no database from this one on */
	bool has_noted_hidden;
	struct redis_link *owner[SLOT_COUNT];
};

/* Connects to all primaries, learns their release, and checks that the export may write to them. */
void redis_links_init(struct redis_links *l, struct exporter *x);

/* Counts the evictions since then, and closes the connections. */
void redis_links_fini(struct redis_links *l);

/* Whether the export can write to the DATABASE of one of its keys. */
bool redis_links_admit(struct redis_links *l, unsigned database);

/* Returns the primary of KEY, as far as L knows. */
struct redis_link *redis_links_owner(const struct redis_links *l, struct slice key);

/* Returns the link to SERVER, which it opens if it is new. It lasts as long as L. */
struct redis_link *redis_links_find(struct redis_links *l, const struct url_server *server);

/* Opens LINK again after it has failed. That requires the same process as before: a server that has
 * restarted may have lost keys that it had confirmed. */
void redis_links_reopen(struct redis_links *l, struct redis_link *link);

/* Deletes the keys of the databases that the export writes to. */
void redis_links_flush(struct redis_links *l);

#endif
