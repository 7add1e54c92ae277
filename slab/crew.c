/* slab/crew.c: see crew.h. */
#include "slab/crew.h"

#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/param.h>

#include "slab/stash.h"
#include "slab/subclass.h"

#define LOOKS 200 /* at a semaphore before a thread sleeps; the next run usually follows at once */

struct helper {
	struct crew *crew;
	pthread_t thread;
};

struct crew {
	struct store *store;
	unsigned size;
	struct helper helpers[CREW_MAX]; /* by member, from 1 */
	sem_t wanted, done;              /* a helper posts DONE for each WANTED that it has taken */
	pthread_rwlock_t floor;          /* each task holds it; see crew_exclude */

	/* The leader sets these before it posts WANTED. */
	crew_task *task; /* NULL ends the helpers */
	void *context;
	size_t count;
	bool ceiling_applies, is_unsettled;

	size_t next; /* atomic: the first number that no member has taken */
};

static _Thread_local struct crew *thread_crew; /* during a task */
static _Thread_local bool thread_shares;

/* ---------------------------------------------------------------- tasks */

/* A thread that waits is paused, because another may wait for readers. */
static void
take_floor(struct crew *c, bool shares)
{
	store_thread_pause();
	ASSERT((shares ? pthread_rwlock_rdlock : pthread_rwlock_wrlock)(&c->floor) == 0);
	store_thread_resume();
	thread_shares = shares;
}

static void
leave_floor(struct crew *c)
{
	thread_shares = false;
	ASSERT(pthread_rwlock_unlock(&c->floor) == 0);
}

bool
crew_is_sharing(void)
{
	return thread_shares;
}

void
crew_exclude(void)
{
	if (!thread_shares)
		return;
	lock_assert_below(LOCK_MOVE);
	leave_floor(thread_crew);
	take_floor(thread_crew, false);
	stashes_empty_all(thread_crew->store);
}

void
crew_share(void)
{
	if (thread_shares || thread_crew == NULL)
		return;
	leave_floor(thread_crew);
	take_floor(thread_crew, true);
}

void
crew_prepare(struct store *st)
{
	const size_t used = (size_t)load_relaxed(&st->pages_made) << st->page_shift;

	subclasses_split_busy(st);
	reserve_touched(&st->arena, used);
	reserve_prefault_shared(&st->arena, used + pages_prefault_size(st));
}

static void
work(struct crew *c, unsigned member)
{
	size_t number;

	thread_crew = c;
	while ((number = add_relaxed(&c->next, 1)) < c->count) {
		take_floor(c, true);
		c->task(c->context, number, member);
		leave_floor(c);
	}
	thread_crew = NULL;
}

/* ---------------------------------------------------------------- threads */

static void
await(sem_t *semaphore)
{
	unsigned looks = 0;

	store_thread_pause();
	while ((looks < LOOKS ? sem_trywait(semaphore) : sem_wait(semaphore)) != 0)
		if (looks++ < LOOKS)
			(void)sched_yield();
	store_thread_resume();
}

static void *
helper_main(void *arg)
{
	const struct helper *h = arg;
	struct crew *c = h->crew;

	(void)pthread_setname_np(pthread_self(), "loader");
	store_thread_join();
	for (await(&c->wanted); c->task != NULL; await(&c->wanted)) {
		memory_ceiling_applies = c->ceiling_applies;
		work(c, (unsigned)(h - c->helpers));
		(void)sem_post(&c->done);
	}
	store_thread_leave();
	return NULL;
}

/* The leader does not wait for a helper that has not woken up yet. */
void
crew_run(struct crew *c, size_t count, crew_task *task, void *context)
{
	const size_t members = MIN(crew_size(c), count);

	ASSERT(thread_crew == NULL);
	if (members < 2) {
		for (size_t number = 0; number < count; number++)
			task(context, number, 0);
		return;
	}
	c->task = task;
	c->context = context;
	c->count = count;
	c->ceiling_applies = memory_ceiling_applies;
	c->is_unsettled = true;
	store_relaxed(&c->next, (size_t)0);
	for (size_t i = 1; i < members; i++)
		(void)sem_post(&c->wanted);
	work(c, 0);
	for (size_t i = 1; i < members; i++)
		if (sem_trywait(&c->wanted) != 0)
			await(&c->done);
}

void
crew_settle(struct crew *c)
{
	if (c == NULL || !c->is_unsettled)
		return;
	c->is_unsettled = false;
	stashes_empty_all(c->store);
}

unsigned
crew_size(const struct crew *c)
{
	return c != NULL ? c->size : 1;
}

struct crew *
crew_new(struct store *st)
{
	/* The workers and a few other threads may have joined already, to answer during the load. */
	const unsigned spare = THREADS_MAX - MIN(st->options.threads + 4, THREADS_MAX);
	const unsigned size =
	    MIN(MIN(st->options.load_threads, st->options.threads), MIN(spare + 1, CREW_MAX));
	struct crew *c = size > 1 ? calloc(1, sizeof(*c)) : NULL;

	if (c == NULL)
		return NULL;
	c->store = st;
	ASSERT(sem_init(&c->wanted, 0, 0) == 0 && sem_init(&c->done, 0, 0) == 0 &&
	    pthread_rwlock_init(&c->floor, NULL) == 0);
	for (c->size = 1; c->size < size; c->size++) {
		struct helper *h = &c->helpers[c->size];

		h->crew = c;
		if (pthread_create(&h->thread, NULL, helper_main, h) != 0)
			break;
	}
	if (c->size == 1)
		crew_free(&c);
	return c;
}

void
crew_free(struct crew **crew)
{
	struct crew *c = *crew;

	if (c == NULL)
		return;
	c->task = NULL;
	for (unsigned i = 1; i < c->size; i++)
		(void)sem_post(&c->wanted);
	for (unsigned i = 1; i < c->size; i++)
		ASSERT(pthread_join(c->helpers[i].thread, NULL) == 0);
	(void)pthread_rwlock_destroy(&c->floor);
	(void)sem_destroy(&c->done);
	(void)sem_destroy(&c->wanted);
	free(c);
	*crew = NULL;
}
