/* cluster/agreement/job_board.c: see job_board.h. */
#include "cluster/agreement/job_board.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

void
job_board_init(struct job_board *b)
{
	*b = (struct job_board){0};
	lock_init(&b->lock, LOCK_CLUSTER);
}

void
job_board_fini(struct job_board *b)
{
	free(b->goal);
	lock_fini(&b->lock);
}

const char *
job_state_name(enum map_job_state state)
{
	static const char *const names[] = {
	    [MAP_JOB_NONE] = "none",
	    [MAP_JOB_RUNS] = "runs",
	    [MAP_JOB_DONE] = "done",
	    [MAP_JOB_CANCELLED] = "cancelled",
	};

	ASSERT(state < MAP_JOB_STATES);
	return names[state];
}

bool
job_board_write(struct job_board *b, uint64_t id, enum map_job_state state, struct slice goal)
{
	char *copy = goal.len > 0 ? strndup(goal.ptr, goal.len) : NULL, *former;
	bool news;

	ASSERT((goal.len > 0) == (state == MAP_JOB_RUNS));
	lock_take(&b->lock);
	/* A cluster that resumes voting starts with an empty record. The last result still holds. */
	if (state == MAP_JOB_NONE && b->state != MAP_JOB_RUNS) {
		id = b->id;
		state = b->state;
	}
	news = b->id != id || b->state != state;
	b->id = id;
	b->state = state;
	former = b->goal;
	b->goal = copy;
	lock_release(&b->lock);
	free(former);
	return news;
}

uint64_t
job_board_read(struct job_board *b, enum map_job_state *state, char **goal)
{
	uint64_t id;

	lock_take(&b->lock);
	id = b->id;
	*state = b->state;
	*goal = b->goal != NULL ? strdup(b->goal) : NULL;
	lock_release(&b->lock);
	return id;
}

bool
job_board_runs(struct job_board *b)
{
	bool runs;

	lock_take(&b->lock);
	runs = b->state == MAP_JOB_RUNS;
	lock_release(&b->lock);
	return runs;
}
