/* items/group.h: changes that belong together.
 *
 * A transaction, script or sliced command collects its changes in a group while it has its keys
 * locked. So does a replica that applies such changes. The store's observers see the thread's current
 * group, and each keeps its state in its own part:
 *
 *  - The journal loads all changes of a group or none. So no other write may depend on them until the
 *    group ends, and every group must end.
 *  - A replica applies those of one key, or of one hash tag, all or not at all.
 *
 * One thread makes all calls for a group. A zeroed group is empty.
 */
#ifndef ITEMS_GROUP_H
#define ITEMS_GROUP_H

#include "base/buffer.h"

struct store_key;

/* An observer sets the END of its part at the first change. */
struct journal_part {
	void (*end)(struct journal_part *part);
	struct journal *journal; /* NULL until the first record */
	uint32_t id;
	uint32_t *omitted; /* the counter that has this group, once a change got no record */

	/* Set once the source of a move is deleted. */
	void (*end_move)(struct journal_part *part, const struct store_key *source);
	bool has_source; /* the log has its value */
};

struct replication_part {
	void (*end)(struct replication_part *part);
	struct replicate_worker *worker;
	struct buffer changes;
	struct tombstones *latest; /* once it is full: the offset of each key's last change */
	uint64_t logged;   /* a Bloom filter of the keys whose changes are for an edit log */
	size_t prefaulted; /* bytes of CHANGES for which a log has memory ready */
	uint32_t count;    /* of the changes */
	bool is_mixed;     /* they have several keys */
	uint32_t writer;
	size_t last; /* the offset of the last change */
};

/* See change_group_begin_move. */
struct group_move {
	const struct store_key *source; /* NULL = none is in progress */
	uint64_t seqno;
};

struct change_group {
	struct journal_part journal;
	struct replication_part replication;
	struct group_move move;
};

/* The group that this thread has entered, or NULL. For observers. */
extern _Thread_local struct change_group *change_group_current;

/* The thread's changes between these calls belong to GROUP, except evictions and flushes. Pass the
 * result of the first to the second. If they nest, the outer group gets the changes. GROUP may be
 * NULL. */
static inline struct change_group *
change_group_enter(struct change_group *group)
{
	struct change_group *outer = change_group_current;

	if (outer == NULL)
		change_group_current = group;
	return outer;
}

static inline void
change_group_leave(struct change_group *outer)
{
	change_group_current = outer;
}

/* Between these calls, the thread deletes the item with SEQNO under SOURCE, and then stores its value
 * under another key. So observers can name the source instead of copying the value. Either step may
 * fail. Outside a group, the calls have no effect. */
void change_group_begin_move(const struct store_key *source, uint64_t seqno);
void change_group_end_move(void);

/* Ends the journal's part and then replication's, and empties GROUP. Call it before a key is unlocked,
 * and before waiting for the disk or for replicas. */
void change_group_end(struct change_group *group);

/* Before change_group_end: the journal will load none of the changes of GROUP. They stay in the store,
 * so no client may be served afterwards. False if the journal has none. */
bool change_group_abort(struct change_group *group);

#endif
