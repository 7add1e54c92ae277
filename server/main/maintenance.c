/* server/main/maintenance.c: see maintenance.h. It sleeps until the store wants its next slice or the next second begins,
 * whichever is first, so that the clock is never more than a few milliseconds behind. */
#include "server/main/maintenance.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/main/compression.h"

struct maintain {
	struct store *store;
	struct clock *clock;
	pthread_t thread;
	struct compression *compression; /* this thread starts it when a pool needs it */
	int wake_fd;                     /* an eventfd: somebody wants something */
	bool stopping;                   /* atomic */
	void (*second)(void *context);
	void *context;
};

/* Milliseconds to the next second of the clock, and a little. */
static int
to_next_second(const struct clock *clock)
{
	return (int)(1000 - clock_ms(clock) % 1000);
}

/* The store's own call, from any thread. */
static void
wake(void *context)
{
	const struct maintain *m = context;

	/* The only failure is a counter that is full, and then the thread is awake anyhow. */
	(void)eventfd_write(m->wake_fd, 1);
}

/* False when the thread is to end. */
static bool
rest(const struct maintain *m, unsigned wanted)
{
	struct pollfd woken = {.fd = m->wake_fd, .events = POLLIN};
	int second = to_next_second(m->clock);
	int timeout = wanted < (unsigned)second ? (int)wanted : second;
	eventfd_t ignored;

	ASSERT(timeout >= 0 && timeout <= 1000);
	store_thread_pause();
	if (poll(&woken, 1, timeout) > 0)
		(void)eventfd_read(m->wake_fd, &ignored);
	store_thread_resume();
	return !load_acquire(&m->stopping);
}

static void *
maintenance_main(void *arg)
{
	struct maintain *m = arg;
	uint32_t now = 0, before;
	unsigned wanted;

	store_thread_join();
	do {
		before = now;
		now = clock_tick(m->clock);
		store_clock_set(m->store, now);
		if (store_epoch(m->store) != clock_epoch_ms(m->clock))
			store_epoch_set(m->store, clock_epoch_ms(m->clock));
		if (now != before && m->second != NULL)
			m->second(m->context);
		wanted = store_maintenance(m->store);
		if (m->compression == NULL)
			m->compression = compression_start(m->store);
		store_thread_quiescent();
	} while (rest(m, wanted));
	store_thread_leave();
	return NULL;
}

int
maintenance_start(struct maintain **out, struct store *store, struct clock *clock,
    void (*second)(void *context), void *context)
{
	struct maintain *m = calloc(1, sizeof(*m));
	int error;

	if (m == NULL)
		return -ENOMEM;
	m->store = store;
	m->clock = clock;
	m->second = second;
	m->context = context;
	m->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	error = m->wake_fd < 0 ? errno : pthread_create(&m->thread, NULL, maintenance_main, m);
	if (error == 0) {
		store_waker_set(store, wake, m);
		(void)pthread_setname_np(m->thread, "maintain");
		*out = m;
		return 0;
	}
	if (m->wake_fd >= 0)
		(void)close(m->wake_fd);
	free(m);
	return -error;
}

void
maintenance_stop(struct maintain **out)
{
	struct maintain *m = *out;

	ASSERT(!load_relaxed(&m->stopping) && !pthread_equal(m->thread, pthread_self()));
	*out = NULL;
	store_waker_set(m->store, NULL, NULL);
	store_release(&m->stopping, true);
	wake(m);
	ASSERT(pthread_join(m->thread, NULL) == 0);
	compression_stop(&m->compression);
	(void)close(m->wake_fd);
	free(m);
}
