/* ringctl/backup/walk.h: reads every item of the cluster, for backup, export and verify.
 *
 * Each key comes once, from its primary, in no particular order, also if a node fails or the
 * topology changes meanwhile. It needs the dump and read permissions.
 *
 * A walk can ask each primary for its items as of one *moment*, with whole transactions. Otherwise
 * a key that is written during the walk may come with either value, or not at all.
 *
 * Nodes are read in parallel. Each has a *lane*, a number below WALK_LANES that one thread at a time
 * uses. A slow visitor slows down its node's reply and nothing else. The walk holds only the items
 * at hand. After a node has failed, it also needs 16 bytes for each key that this node had sent.
 */
#ifndef RINGCTL_BACKUP_WALK_H
#define RINGCTL_BACKUP_WALK_H

#include "cluster/logfile.h"
#include "ringctl/fleet.h"

#define WALK_LANES TOPOLOGY_NODES_MAX

enum walk_kind {
	WALK_STRING,
	WALK_STRUCTURE, /* the value is an object (proto/resp/rdb.h) */
	WALK_FUNCTIONS, /* no key: the value is the payload of FUNCTION DUMP. At most one */
	WALK_HIDDEN,    /* an item of the server itself, which clients do not see */
};

/* Valid until the visitor returns. */
struct walk_item {
	enum walk_kind kind;
	unsigned database;
	struct slice key; /* whole, as a Redis client writes it */
	struct slice value;
	uint32_t flags;
	uint64_t expires_ms; /* Unix time; 0 = never */

	const struct logfile_record *record; /* the same item as a backup has it */
};

struct walk_moments {
	unsigned primaries; /* that are read */
	unsigned fixed;     /* of them, those whose items are of one moment */
	bool has_old_peer;  /* a moment can have a part of that peer's split writes */
};

struct walk {
	/* Asks for moments, unless it is NULL. Valid from FIXED on, and final after the walk. */
	struct walk_moments *moments;

	/* If a primary cannot fix its moment, or loses it, the walk goes on as one without MOMENTS. */
	bool are_moments_optional;

	/* Dies if a node has lost values on flash. Otherwise those items count as evicted. */
	bool fails_on_loss;

	/* With MOMENTS: called before the primaries are asked, and when all have answered or failed.
	 * Later writes do not reach the items of those that have fixed a moment. If one has failed, or
	 * FIXED returns false, both are called again. Either may be NULL. */
	void (*prepare)(void *context);
	bool (*fixed)(void *context);

	/* Some keys could not be read because of TROUBLE, and the walk will try again. May be NULL. */
	void (*interrupted)(void *context, const char *trouble);

	/* A primary has failed midway, and its moment is lost. Discards all items so far; the walk
	 * then starts again with PREPARE and BEGIN. If this is NULL or returns false, the walk dies. */
	bool (*restart)(void *context);

	/* Asked before RESTART, on any thread. If false, the walk keeps its items, and goes on as one
	 * without MOMENTS. NULL means true. */
	bool (*can_restart)(void *context);

	/* Called before the first item, when the nodes have answered. May be NULL. */
	void (*begin)(void *context, uint64_t estimated_items);

	/* Set to true before that call if a node may have keys in high databases. May be NULL. */
	bool *uses_high_databases;

	void (*visit)(void *context, unsigned lane, const struct walk_item *item);

	/* Called on the lane's thread when its node has ended or failed. The lane may be used again
	 * afterwards. May be NULL. */
	void (*end_lane)(void *context, unsigned lane);

	void *context;
	const char *command; /* of ringctl, for messages */
	const char *outcome; /* what a failure means, such as "the export is incomplete" */
};

/* Walks the cluster of FLEET, which it refreshes if necessary. Dies if some keys cannot be read
 * within --wait. Returns how often it had to continue at other nodes. The caller shows the progress. */
unsigned walk_cluster(struct fleet *fleet, const struct walk *walk);

/* Passes RECORD to the visitor of WALK, as if a node had sent it. */
void walk_visit_record(const struct walk *walk, unsigned lane, const struct logfile_record *record);

/* What a walk with MOMENTS would report now. A primary that does not answer counts as fixed. */
struct walk_moments walk_probe(struct fleet *fleet);

#endif
