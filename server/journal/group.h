/* server/journal/group.h: changes that are loaded together or not at all.
 *
 * A load leaves out the changes of a group that had not ended. So no other write may depend on those
 * changes until the group ends, and every group must end.
 *
 * One thread makes all calls for a group. Without a journal they have no effect.
 */
#ifndef SERVER_JOURNAL_GROUP_H
#define SERVER_JOURNAL_GROUP_H

#include <stdint.h>

struct store_key;

/* A zeroed group is empty. The fields are the journal's own. */
struct journal_group {
	struct journal *journal; /* NULL until the first change */
	uint32_t id;
	uint32_t *omitted; /* the counter that has this group, once a change got no record */
	const struct store_key *source; /* of the move in progress */
	uint64_t source_seqno;          /* 0 until SOURCE is deleted */
};

/* The thread's changes between these calls belong to GROUP, except evictions and flushes. Pass the
 * result of the first to the second. If they nest, the outer group gets the changes. */
struct journal_group *journal_group_enter(struct journal_group *group);
void journal_group_leave(struct journal_group *outer);

/* Empties GROUP. Call it before a key is unlocked, and before waiting for the disk. */
void journal_group_end(struct journal_group *group);

/* Between these calls, the thread gives the tree under SOURCE to another key, so a load need not wait
 * for a new copy. Outside a group they have no effect. */
void journal_move_begin(const struct store_key *source);
void journal_move_end(void);

#endif
