/* base/log_queue.c: see log_queue.h. Callers fill one buffer while the writer thread empties the
 * other. This file uses no struct lock and no ASSERT, because both may panic, and a panic logs. */
#include "base/log_queue.h"

#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <time.h>

#include "base/atomics.h"

/* Bytes of each buffer, and the reserve after them. Only what a burst has used is resident. */
#define QUEUE_BYTES   ((size_t)512 << 10)
#define RESERVE_BYTES ((size_t)16 << 10)

static char buffers[2][QUEUE_BYTES + RESERVE_BYTES];

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards QUEUE */
static pthread_cond_t filled = PTHREAD_COND_INITIALIZER, emptied = PTHREAD_COND_INITIALIZER;

static struct {
	log_queue_sink *sink;
	pthread_t thread;
	bool runs; /* atomic */
	bool writing, stopping;
	bool behind; /* log_queue_follow has timed out, and the queue has not been empty since */
	unsigned filling; /* the buffer that takes new lines */
	size_t len;       /* of that buffer */
} queue;

static void *
writer_main(void *unused)
{
	(void)unused;
	(void)pthread_mutex_lock(&mutex);
	while (queue.len > 0 || !queue.stopping) {
		const char *lines = buffers[queue.filling];
		size_t len = queue.len;

		if (len == 0) {
			queue.behind = false;
			(void)pthread_cond_broadcast(&emptied);
			(void)pthread_cond_wait(&filled, &mutex);
			continue;
		}
		queue.filling ^= 1;
		queue.len = 0;
		queue.writing = true;
		(void)pthread_mutex_unlock(&mutex);
		queue.sink(lines, len);
		(void)pthread_mutex_lock(&mutex);
		queue.writing = false;
	}
	(void)pthread_mutex_unlock(&mutex);
	return NULL;
}

/* The parent writes the queued lines, and one of its threads may hold the mutex. */
static void
reset_in_child(void)
{
	memset(&queue, 0, sizeof(queue));
	(void)pthread_mutex_init(&mutex, NULL);
	(void)pthread_cond_init(&filled, NULL);
	(void)pthread_cond_init(&emptied, NULL);
}

bool
log_queue_start(log_queue_sink *sink)
{
	static bool registered;
	sigset_t all, before;

	if (log_queue_runs())
		return true;
	if (!registered && pthread_atfork(NULL, NULL, reset_in_child) != 0)
		return false;
	registered = true;
	queue.sink = sink;
	queue.stopping = false;
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	store_relaxed(&queue.runs, pthread_create(&queue.thread, NULL, writer_main, NULL) == 0);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (log_queue_runs())
		(void)pthread_setname_np(queue.thread, "log");
	return log_queue_runs();
}

bool
log_queue_runs(void)
{
	return load_relaxed(&queue.runs);
}

bool
log_queue_add(const char *line, size_t len, bool last)
{
	bool fits;

	(void)pthread_mutex_lock(&mutex);
	fits = queue.len + len <= QUEUE_BYTES + (last ? RESERVE_BYTES : 0);
	if (fits) {
		memcpy(buffers[queue.filling] + queue.len, line, len);
		queue.len += len;
	}
	(void)pthread_mutex_unlock(&mutex);
	(void)pthread_cond_signal(&filled);
	return fits;
}

/* Waits with the mutex held. False if the queue is not empty after MILLISECONDS. */
static bool
wait_until_empty(unsigned milliseconds)
{
	struct timespec end;
	long nanoseconds;

	(void)clock_gettime(CLOCK_MONOTONIC, &end);
	nanoseconds = end.tv_nsec + (long)(milliseconds % 1000) * 1000000;
	end.tv_sec += (time_t)(milliseconds / 1000) + nanoseconds / 1000000000;
	end.tv_nsec = nanoseconds % 1000000000;
	while (queue.len > 0 || queue.writing)
		if (pthread_cond_clockwait(&emptied, &mutex, CLOCK_MONOTONIC, &end) != 0)
			return false;
	return true;
}

void
log_queue_flush(unsigned milliseconds)
{
	(void)pthread_mutex_lock(&mutex);
	(void)wait_until_empty(milliseconds);
	(void)pthread_mutex_unlock(&mutex);
}

void
log_queue_follow(unsigned milliseconds)
{
	(void)pthread_mutex_lock(&mutex);
	if (!queue.behind && !wait_until_empty(milliseconds))
		queue.behind = queue.len > 0 || queue.writing;
	(void)pthread_mutex_unlock(&mutex);
}

void
log_queue_stop(unsigned milliseconds)
{
	bool empty;

	if (!log_queue_runs())
		return;
	(void)pthread_mutex_lock(&mutex);
	queue.stopping = empty = wait_until_empty(milliseconds);
	(void)pthread_mutex_unlock(&mutex);
	if (!empty)
		return;
	(void)pthread_cond_signal(&filled);
	(void)pthread_join(queue.thread, NULL);
	store_relaxed(&queue.runs, false);
}
