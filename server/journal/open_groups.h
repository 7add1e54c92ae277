/* server/journal/open_groups.h: the groups that are open at some point of the log. All zero is an
 * empty set. One thread uses a set. */
#ifndef SERVER_JOURNAL_OPEN_GROUPS_H
#define SERVER_JOURNAL_OPEN_GROUPS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct open_group {
	uint32_t id;
	bool is_awaited; /* for the writer: a saved value may have its changes */
	bool has_ended;  /* for the loader: in a provisional block */
	uint64_t keys;   /* for the writer: a Bloom filter */
	uint64_t first;  /* where its first record is */
};

struct open_groups {
	struct open_group *all; /* oldest first */
	size_t count, room;
	bool incomplete; /* memory was out for a group */
};

/* NULL if the set lacks ID. */
struct open_group *open_groups_find(const struct open_groups *set, uint32_t id);

/* Finds ID, or adds it with FIRST. NULL if memory is out. */
struct open_group *open_groups_add(struct open_groups *set, uint32_t id, uint64_t first);

void open_groups_remove(struct open_groups *set, struct open_group *group);

static inline bool
open_groups_begin_before(const struct open_groups *set, uint64_t limit)
{
	return set->count > 0 && set->all[0].first < limit;
}

/* Leaves SET all zero. */
void open_groups_fini(struct open_groups *set);

/* The groups of a running journal, which each thread counts for itself (group.c). Read the ends
 * first: each of those groups then counts as begun. */
struct journal;
enum group_event { GROUP_BEGUN, GROUP_ENDED };
uint64_t journal_group_count(const struct journal *j, enum group_event event);
bool journal_has_open_group(const struct journal *j);

#endif
