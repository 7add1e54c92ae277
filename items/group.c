/* items/group.c: see group.h. */
#include "items/group.h"

_Thread_local struct change_group *change_group_current;

void
change_group_begin_move(const struct store_key *source, uint64_t seqno)
{
	if (change_group_current != NULL)
		change_group_current->move = (struct group_move){source, seqno};
}

void
change_group_end_move(void)
{
	struct change_group *group = change_group_current;

	if (group == NULL)
		return;
	if (group->journal.end_move != NULL)
		group->journal.end_move(&group->journal, group->move.source);
	group->move = (struct group_move){0};
}

void
change_group_end(struct change_group *group)
{
	if (group->journal.end != NULL)
		group->journal.end(&group->journal);
	if (group->replication.end != NULL)
		group->replication.end(&group->replication);
	*group = (struct change_group){0};
}

bool
change_group_abort(struct change_group *group)
{
	if (group->journal.journal == NULL)
		return false;
	group->journal = (struct journal_part){0};
	return true;
}
