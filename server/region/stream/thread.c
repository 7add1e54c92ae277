/* server/region/stream/thread.c: the event loop of the thread that reads from other regions. */
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "server/region/stream/follower.h"

static void
on_tick(evutil_socket_t fd UNUSED, short what UNUSED, void *follower)
{
	struct follower *f = follower;
	const uint64_t installed = load_acquire(&f->region->installed);
	struct feed *feed;

	f->now++;
	if (installed != f->installed && feeds_update(f))
		f->installed = installed;
	LIST_FOREACH(feed, &f->feeds, entry)
		feed_tick(feed);
}

static void
on_bell(evutil_socket_t fd, short what UNUSED, void *follower)
{
	struct follower *f = follower;
	struct feed *feed;
	struct place *place;
	struct tap *tap;
	eventfd_t ignored;

	(void)eventfd_read(fd, &ignored);
	if (load_relaxed(&f->is_stopping))
		(void)event_base_loopbreak(f->base);
	LIST_FOREACH(feed, &f->feeds, entry) {
		FOR_TAPS(tap, place, feed)
			tap_attend(tap);
	}
}

static void *
thread_main(void *follower)
{
	struct follower *f = follower;
	cpu_set_t cores;

	(void)pthread_setname_np(pthread_self(), "regions");
	/* A worker has started this thread, and may be pinned to one core. */
	if (sched_getaffinity(getpid(), sizeof(cores), &cores) == 0)
		(void)pthread_setaffinity_np(pthread_self(), sizeof(cores), &cores);
	on_tick(-1, 0, f);
	(void)event_base_dispatch(f->base);
	feeds_free(f);
	return NULL;
}

static bool
prepare(struct follower *f)
{
	const struct timeval tick = {0, REGION_TICK_MS * 1000L};

	if (f->bell < 0 || (f->unpacker = ZSTD_createDCtx()) == NULL ||
	    (f->base = event_base_new()) == NULL)
		return false;
	f->rung = event_new(f->base, f->bell, EV_READ | EV_PERSIST, on_bell, f);
	f->timer = event_new(f->base, -1, EV_PERSIST, on_tick, f);
	return f->rung != NULL && f->timer != NULL && event_add(f->rung, NULL) == 0 &&
	    event_add(f->timer, &tick) == 0;
}

struct follower *
follower_start(struct region *r)
{
	struct follower *f = malloc(sizeof(*f));

	if (f == NULL)
		return NULL;
	*f = (struct follower){.region = r, .bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
	if (!prepare(f) || pthread_create(&f->thread, NULL, thread_main, f) != 0)
		follower_free(&f);
	return f;
}

void
follower_stop(struct follower *f)
{
	store_relaxed(&f->is_stopping, true);
	(void)eventfd_write(f->bell, 1);
	ASSERT(pthread_join(f->thread, NULL) == 0);
}

void
follower_free(struct follower **follower)
{
	struct follower *f = *follower;

	if (f == NULL)
		return;
	ASSERT(LIST_EMPTY(&f->feeds));
	if (f->rung != NULL)
		event_free(f->rung);
	if (f->timer != NULL)
		event_free(f->timer);
	if (f->base != NULL)
		event_base_free(f->base);
	if (f->bell >= 0)
		(void)close(f->bell);
	(void)ZSTD_freeDCtx(f->unpacker);
	free(f);
	*follower = NULL;
}
