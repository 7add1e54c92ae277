/* server/keeper/disk.c: see disk.h. */
#include "server/keeper/disk.h"

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/lease.h"

#define MILLISECOND UINT64_C(1000000)

static void *
run_jobs(void *disk)
{
	struct disk *d = disk;
	eventfd_t count;

	(void)pthread_setname_np(pthread_self(), "disk");
	for (;;) {
		disk_job *job;

		if (eventfd_read(d->start_fd, &count) != 0)
			continue;
		job = load_acquire(&d->job);
		store_release(&d->result, job(d->arg));
		(void)eventfd_write(d->done_fd, 1);
	}
	return NULL;
}

bool
disk_init(struct disk *d)
{
	pthread_t thread;

	*d = (struct disk){
	    .start_fd = eventfd(0, EFD_CLOEXEC), .done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
	if (d->start_fd >= 0 && d->done_fd >= 0 &&
	    pthread_create(&thread, NULL, run_jobs, d) == 0) {
		(void)pthread_detach(thread);
		return true;
	}
	if (d->start_fd >= 0)
		(void)close(d->start_fd);
	if (d->done_fd >= 0)
		(void)close(d->done_fd);
	return false;
}

void
disk_start(struct disk *d, disk_job *job, void *arg)
{
	ASSERT(!d->busy);
	d->busy = true;
	d->begun = answer_clock();
	d->arg = arg;
	store_release(&d->job, job);
	(void)eventfd_write(d->start_fd, 1);
}

bool
disk_wait(struct disk *d, uint64_t timeout)
{
	struct pollfd done = {.fd = d->done_fd, .events = POLLIN};
	eventfd_t count;
	uint64_t elapsed;

	if (!d->busy)
		return true;
	elapsed = answer_clock() - d->begun;
	if (elapsed < timeout)
		(void)poll(&done, 1, (int)((timeout - elapsed) / MILLISECOND));
	if (eventfd_read(d->done_fd, &count) != 0)
		return false;
	d->error = load_acquire(&d->result);
	d->busy = false;
	return true;
}
