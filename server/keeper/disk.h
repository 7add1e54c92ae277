/* server/keeper/disk.h: a thread that does the keeper's file I/O, one job at a time, so that a hung
 * disk does not stop leases. The keeper's main thread makes all calls. The thread lives as long as
 * the process. */
#ifndef SERVER_KEEPER_DISK_H
#define SERVER_KEEPER_DISK_H

#include <stdbool.h>
#include <stdint.h>

/* Runs in the disk thread, and owns what ARG points to meanwhile. Returns 0 or an errno. */
typedef int disk_job(void *arg);

struct disk {
	int start_fd, done_fd; /* eventfds */
	disk_job *job;         /* atomic: storing it passes ARG to the thread */
	void *arg;
	int result;     /* atomic: storing it passes ARG back */
	bool busy;      /* a job has started, and disk_wait has not seen its end */
	uint64_t begun; /* when it started, as answer_clock */
	int error;      /* the result of the last job that has ended */
};

/* False if the system has no thread or descriptor left. */
bool disk_init(struct disk *d);

/* D must be idle. */
void disk_start(struct disk *d, disk_job *job, void *arg);

/* Waits until the job has ended, or has run for TIMEOUT nanoseconds. Returns whether D is idle. */
bool disk_wait(struct disk *d, uint64_t timeout);

#endif
