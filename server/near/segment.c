/* server/near/segment.c: the memory of entries and copies.
 *
 * Blocks are appended to the open segment, and their space is never reused. A segment goes back to
 * the system when it has no live block, and each worker has had a tick since.
 *
 *	[struct near_segment][block][block] ... [untouched, so not resident]
 */
#include <assert.h>
#include <sys/mman.h>

#include "server/near/impl.h"

#define SEGMENT_SIZE ((size_t)128 << 10)
#define PAGE_BYTES   ((size_t)4 << 10)
#define COMPARED_MAX 32u /* segments, to find a sparse one */

struct near_segment {
	TAILQ_ENTRY(near_segment) entry;
	uint32_t used; /* bytes, with this header */
	uint32_t live; /* bytes of blocks that have not been retired */
};

static_assert(
    sizeof(struct near_segment) + sizeof(struct near_copy) + NEAR_VALUE_MAX + NEAR_HEAD_MAX <=
	SEGMENT_SIZE,
    "the largest copy fits");

static size_t
resident_bytes(const struct near_segment *s)
{
	return (s->used + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

void
near_segments_init(struct near *n)
{
	TAILQ_INIT(&n->closed.list);
	TAILQ_INIT(&n->retired.list);
	TAILQ_INIT(&n->expiring.list);
}

static void
add(struct near_segments *to, struct near_segment *s)
{
	TAILQ_INSERT_TAIL(&to->list, s, entry);
	to->bytes += resident_bytes(s);
}

static void
move(struct near_segments *to, struct near_segments *from, struct near_segment *s)
{
	TAILQ_REMOVE(&from->list, s, entry);
	from->bytes -= resident_bytes(s);
	add(to, s);
}

static void
move_all(struct near_segments *to, struct near_segments *from)
{
	TAILQ_CONCAT(&to->list, &from->list, entry);
	to->bytes += from->bytes;
	from->bytes = 0;
}

static void
unmap_all(const struct near_segments *all)
{
	for (struct near_segment *s = TAILQ_FIRST(&all->list), *next; s != NULL; s = next) {
		next = TAILQ_NEXT(s, entry);
		(void)munmap(s, SEGMENT_SIZE);
	}
}

void
near_segments_fini(struct near *n)
{
	if (n->open != NULL)
		add(&n->closed, n->open);
	unmap_all(&n->closed);
	unmap_all(&n->retired);
	unmap_all(&n->expiring);
}

/* Both orders pair with near_tick. A worker that has seen a round cannot find what was retired
 * before it. */
void
near_collect(struct near *n)
{
	struct near_segments unseen = {.list = TAILQ_HEAD_INITIALIZER(unseen.list)};

	for (uint32_t i = 0; i < n->worker_count; i++)
		if (load_acquire(&n->workers[i].round) != n->round)
			return;
	lock_take(&n->lock);
	move_all(&unseen, &n->expiring);
	move_all(&n->expiring, &n->retired);
	store_release(&n->round, n->round + 1);
	lock_release(&n->lock);
	unmap_all(&unseen);
}

/* ---------------------------------------------------------------- blocks */

static bool
open_segment(struct near *n)
{
	struct near_segment *s =
	    mmap(NULL, SEGMENT_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (s == MAP_FAILED)
		return false;
	(void)madvise(s, SEGMENT_SIZE, MADV_NOHUGEPAGE);
	if (n->open != NULL)
		add(n->open->live > 0 ? &n->closed : &n->retired, n->open);
	s->used = sizeof(*s);
	n->open = s;
	return true;
}

void *
near_block_new(struct near *n, size_t size)
{
	const size_t align = _Alignof(struct near_entry), bytes = (size + align - 1) & ~(align - 1);
	struct near_block *b;

	lock_assert_held(&n->lock);
	if (bytes > SEGMENT_SIZE - sizeof(struct near_segment) ||
	    ((n->open == NULL || n->open->used + bytes > SEGMENT_SIZE) && !open_segment(n)))
		return NULL;
	b = (void *)((char *)n->open + n->open->used);
	b->offset = n->open->used;
	b->bytes = (uint32_t)bytes;
	n->open->used += b->bytes;
	n->open->live += b->bytes;
	store_relaxed(&n->bytes, n->bytes + bytes);
	return b;
}

static struct near_segment *
segment_of(struct near_block *b)
{
	return (void *)((char *)b - b->offset);
}

void
near_block_retire(struct near *n, struct near_block *b)
{
	struct near_segment *s = segment_of(b);

	ASSERT(b->owner != NULL && s->live >= b->bytes);
	store_relaxed(&n->bytes, n->bytes - b->bytes);
	b->owner = NULL;
	s->live -= b->bytes;
	if (s->live == 0 && s != n->open)
		move(&n->retired, &n->closed, s);
}

struct near_block *
near_block_next(struct near_block *b)
{
	return b->offset + b->bytes < segment_of(b)->used ? (void *)((char *)b + b->bytes) : NULL;
}

struct near_block *
near_sparse_blocks(struct near *n)
{
	struct near_segment *best = TAILQ_FIRST(&n->closed.list);

	if (best == NULL)
		return NULL;
	for (unsigned i = 0; i < COMPARED_MAX; i++) {
		struct near_segment *s = TAILQ_FIRST(&n->closed.list);

		if ((uint64_t)s->live * best->used < (uint64_t)best->live * s->used)
			best = s;
		move(&n->closed, &n->closed, s);
	}
	return best->live < best->used - best->used / 32 ? (void *)(best + 1) : NULL;
}
