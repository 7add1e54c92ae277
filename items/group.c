/* items/group.c: see group.h. */
#include "items/group.h"

_Thread_local struct change_group *change_group_current;

void
change_group_end(struct change_group *group)
{
	if (group->journal.end != NULL)
		group->journal.end(&group->journal);
	if (group->replication.end != NULL)
		group->replication.end(&group->replication);
	*group = (struct change_group){0};
}
