/* cluster/agreement/job_board.h: what a node knows of the last job of its cluster (job.h), for who asks it. Any thread calls these. */
#ifndef CLUSTER_AGREEMENT_JOB_BOARD_H
#define CLUSTER_AGREEMENT_JOB_BOARD_H

#include "base/lock.h"
#include "cluster/agreement/map.h"

struct job_board {
	struct lock lock;
	uint64_t id GUARDED_BY(lock); /* 0 = there was none */
	enum map_job_state state GUARDED_BY(lock);
	char *goal GUARDED_BY(
	    lock); /* the text of the list that it ends with; NULL = it has ended */
};

void job_board_init(struct job_board *b);
void job_board_fini(struct job_board *b);

/* Returns the word for STATE. */
const char *job_state_name(enum map_job_state state);

/* Notes the job ID, whose goal is empty unless it runs. Returns whether that is news. */
bool job_board_write(struct job_board *b, uint64_t id, enum map_job_state state, struct slice goal);

/* Returns the id of the last job, and its state. *GOAL is that of a job that runs, from malloc, else NULL. */
uint64_t job_board_read(struct job_board *b, enum map_job_state *state, char **goal);

/* Whether a job runs. */
bool job_board_runs(struct job_board *b);

#endif
