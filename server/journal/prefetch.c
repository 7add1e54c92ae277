/* server/journal/prefetch.c: see prefetch.h. */
#include "server/journal/prefetch.h"

#include <sys/param.h>

#define AHEAD_MAX  ((uint64_t)32 << 20)
#define AHEAD_PART 16u /* of the memory limit: the page cache counts against a container */
#define STEP       ((size_t)128 << 10) /* the kernel may shorten a longer request */

/* Waits until the load is near OFFSET. False if the load is over. */
static bool
await_load(struct prefetch *p, uint64_t offset)
{
	const uint64_t ahead = MIN(AHEAD_MAX, store_limit(p->journal->store) / AHEAD_PART);
	uint64_t loaded;

	while ((loaded = load_relaxed(&p->loaded)) != UINT64_MAX && loaded + ahead < offset)
		bell_wait(&p->bell, SECOND_US);
	if (p->prefaults && loaded != p->prefaulted_at) {
		p->prefaulted_at = loaded;
		store_prefault(p->journal->store);
	}
	return loaded != UINT64_MAX;
}

/* FIRST is the segment's offset in the whole log. */
static void
prefetch_segment(struct prefetch *p, uint32_t number, uint64_t first)
{
	struct journal_disk *disk = p->journal->disk;
	uint64_t size;
	const int fd = disk->open(disk, number, &size);

	if (fd < 0)
		return;
	for (uint64_t offset = 0; offset < size && await_load(p, first + offset); offset += STEP)
		if (first + offset >= load_relaxed(&p->loaded))
			disk->prefetch(disk, fd, offset, STEP);
	disk->close(disk, fd);
}

static void *
prefetch_main(void *arg)
{
	struct prefetch *p = arg;
	const struct syncer *all = &p->journal->syncer;
	uint64_t first = 0;

	for (size_t i = 0; i < all->count && await_load(p, first); i++) {
		if (all->segments[i].unused)
			continue;
		prefetch_segment(p, all->segments[i].number, first);
		first += all->segments[i].size;
	}
	return NULL;
}

void
prefetch_start(struct prefetch *p, const struct journal *j, bool prefaults)
{
	*p = (struct prefetch){.journal = j, .prefaults = prefaults};
	p->started = j->exists && j->disk->prefetch != NULL &&
	    pthread_create(&p->thread, NULL, prefetch_main, p) == 0;
}

void
prefetch_advance(struct prefetch *p, uint64_t bytes)
{
	store_relaxed(&p->loaded, bytes);
	bell_ring(&p->bell);
}

void
prefetch_stop(struct prefetch *p)
{
	prefetch_advance(p, UINT64_MAX);
	if (p->started)
		ASSERT(pthread_join(p->thread, NULL) == 0);
}
