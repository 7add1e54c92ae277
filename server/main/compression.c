/* server/main/compression.c: see compression.h. */
#include "server/main/compression.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "slab/compress/compressor.h"

#define WRITER_DELAY_US 50u

struct compression {
	struct store *store;
	pthread_t thread;
	int wake_fd;
	bool is_stopping; /* atomic */
};

static void
wake(void *context, bool is_late)
{
	const struct compression *c = context;

	/* It fails only if the counter is full, and then the thread is awake. */
	(void)eventfd_write(c->wake_fd, 1);
	if (is_late)
		(void)usleep(WRITER_DELAY_US);
}

static void *
compression_main(void *arg)
{
	struct compression *c = arg;
	struct pollfd woken = {.fd = c->wake_fd, .events = POLLIN};
	eventfd_t ignored;

	store_thread_join();
	while (!load_acquire(&c->is_stopping)) {
		const unsigned rest = compressor_slice(c->store);

		store_thread_pause();
		if (poll(&woken, 1, (int)rest) > 0)
			(void)eventfd_read(c->wake_fd, &ignored);
		store_thread_resume();
	}
	store_thread_leave();
	return NULL;
}

struct compression *
compression_start(struct store *store)
{
	struct compression *c = compressor_exists(store) ? calloc(1, sizeof(*c)) : NULL;

	if (c == NULL)
		return NULL;
	c->store = store;
	c->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (c->wake_fd >= 0 && pthread_create(&c->thread, NULL, compression_main, c) == 0) {
		compressor_waker_set(store, wake, c);
		(void)pthread_setname_np(c->thread, "compress");
		return c;
	}
	if (c->wake_fd >= 0)
		(void)close(c->wake_fd);
	free(c);
	return NULL;
}

void
compression_stop(struct compression **c)
{
	if (*c == NULL)
		return;
	compressor_waker_set((*c)->store, NULL, NULL);
	store_release(&(*c)->is_stopping, true);
	wake(*c, false);
	ASSERT(pthread_join((*c)->thread, NULL) == 0);
	(void)close((*c)->wake_fd);
	free(*c);
	*c = NULL;
}
