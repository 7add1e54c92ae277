/* server/region/values/recent.c: see recent.h. A lookup reads the first cache line of a bucket, and one stamp.
 *
 *	0         8            64                    232      256
 *	| horizon | 7 hashes   | 7 stamps            | unused |
 */
#include "server/region/values/recent.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/atomics.h"
#include "base/lock.h"

#define WAYS   7u
#define SHARES 256u

struct recent_bucket {
	_Alignas(64) uint64_t horizon;
	uint64_t hashes[WAYS]; /* 0 = unused; those come last */
	struct region_stamp stamps[WAYS];
};
static_assert(sizeof(struct recent_bucket) == 256, "four cache lines");

struct recent_changes {
	struct recent_bucket *buckets;
	size_t count;
	_Alignas(64) uint64_t dropped; /* atomic */
	struct {
		_Alignas(64) struct lock lock; /* of every SHARES-th bucket */
	} shares[SHARES];
};

struct recent_changes *
recent_changes_new(size_t bytes)
{
	struct recent_changes *t = aligned_alloc(64, sizeof(*t));

	if (t == NULL)
		return NULL;
	*t = (struct recent_changes){.count = bytes / sizeof(*t->buckets)};
	ASSERT(t->count > 0 && t->count <= UINT32_MAX);
	t->buckets = mmap(NULL, t->count * sizeof(*t->buckets), PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (t->buckets == MAP_FAILED) {
		free(t);
		return NULL;
	}
	/* Each write goes to a random bucket, and would miss the TLB. */
	(void)madvise(t->buckets, t->count * sizeof(*t->buckets), MADV_HUGEPAGE);
	for (unsigned i = 0; i < SHARES; i++)
		lock_init(&t->shares[i].lock, LOCK_REGION_RECENT);
	return t;
}

void
recent_changes_free(struct recent_changes **t)
{
	if (*t != NULL)
		(void)munmap((*t)->buckets, (*t)->count * sizeof(*(*t)->buckets));
	free(*t);
	*t = NULL;
}

void
recent_changes_clear(struct recent_changes *t)
{
	for (unsigned share = 0; share < SHARES; share++) {
		lock_take(&t->shares[share].lock);
		for (size_t i = share; i < t->count; i += SHARES)
			if (t->buckets[i].hashes[0] != 0)
				memset(&t->buckets[i], 0, sizeof(t->buckets[i]));
		lock_release(&t->shares[share].lock);
	}
	store_relaxed(&t->dropped, 0);
}

void
recent_changes_visit(const struct recent_changes *t, recent_visitor *visit, void *context)
{
	for (const struct recent_bucket *b = t->buckets; b < t->buckets + t->count; b++)
		for (unsigned way = 0; way < WAYS && b->hashes[way] != 0; way++)
			visit(context, b->hashes[way], &b->stamps[way]);
}

uint64_t
recent_changes_dropped(const struct recent_changes *t)
{
	return load_relaxed(&t->dropped);
}

static struct recent_bucket *
bucket_of(const struct recent_changes *t, uint64_t hash)
{
	return &t->buckets[(hash >> 32) * t->count >> 32];
}

static struct lock *
lock_of(const struct recent_place *p)
{
	return &p->table->shares[(size_t)(p->bucket - p->table->buckets) % SHARES].lock;
}

void
recent_changes_prefetch(const struct recent_changes *t, uint64_t hash)
{
	const char *bucket = (const char *)bucket_of(t, hash);

	for (size_t at = 0; at < sizeof(struct recent_bucket); at += 64)
		__builtin_prefetch(bucket + at);
}

void
recent_enter(struct recent_changes *t, uint64_t hash, struct recent_place *p) NO_LOCK_ANALYSIS
{
	struct recent_bucket *b = bucket_of(t, hash);

	*p = (struct recent_place){.table = t, .bucket = b, .hash = hash != 0 ? hash : 1};
	lock_take(lock_of(p));
	while (p->way < WAYS && b->hashes[p->way] != p->hash && b->hashes[p->way] != 0)
		p->way++;
	if (p->way < WAYS)
		p->stamp = b->stamps[p->way];
	p->horizon = b->horizon;
}

static unsigned
drop_earliest(struct recent_changes *t, struct recent_bucket *b)
{
	unsigned way = 0;

	for (unsigned i = 1; i < WAYS; i++)
		if (b->stamps[i].time < b->stamps[way].time)
			way = i;
	if (RULE(HORIZON_DROPPED) && b->stamps[way].time > b->horizon)
		b->horizon = b->stamps[way].time;
	raise_relaxed(&t->dropped, b->horizon);
	return way;
}

void
recent_leave(struct recent_place *p, const struct region_stamp *next) NO_LOCK_ANALYSIS
{
	if (next != NULL) {
		const unsigned way = p->way < WAYS ? p->way : drop_earliest(p->table, p->bucket);

		p->bucket->hashes[way] = p->hash;
		p->bucket->stamps[way] = *next;
	}
	lock_release(lock_of(p));
}
