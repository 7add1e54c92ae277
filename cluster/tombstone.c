/* cluster/tombstone.c: see tombstone.h. A bucket is a cache line of hashes and one of numbers. A lock guards every
 * LOCKS-th bucket; it is taken with a stripe of the store locked, and no other lock is taken behind it. */
#include "cluster/tombstone.h"

#include <stdbool.h>
#include <stdlib.h>

#include "base/atomics.h"
#include "base/lock.h"

#define SLOTS 8u
#define LOCKS 64u

struct tombstone_bucket {
	uint64_t hash[SLOTS];
	uint64_t seqno[SLOTS]; /* 0 = free */
};

struct tombstones {
	char *memory;
	struct tombstone_bucket *buckets; /* in MEMORY, aligned to their size */
	size_t mask;
	bool is_used; /* atomic; since the first put. The key's stripe orders a put and a find */
	struct {
		_Alignas(64) struct lock lock;
	} locks[LOCKS];
	uint64_t forgotten; /* atomic; see tombstones_forgotten */
	size_t count;       /* atomic; entries */
};

struct tombstones *
tombstones_new(size_t entries)
{
	struct tombstones *t = aligned_alloc(_Alignof(struct tombstones), sizeof(*t));
	size_t buckets = LOCKS;

	if (t == NULL)
		return NULL;
	while (buckets * SLOTS < entries)
		buckets *= 2;
	*t = (struct tombstones){.mask = buckets - 1};
	t->memory = calloc(buckets + 1, sizeof(*t->buckets));
	if (t->memory == NULL) {
		free(t);
		return NULL;
	}
	t->buckets = (void *)(t->memory + -(uintptr_t)t->memory % sizeof(*t->buckets));
	for (unsigned i = 0; i < LOCKS; i++)
		lock_init(&t->locks[i].lock, LOCK_TOMBSTONE);
	return t;
}

void
tombstones_free(struct tombstones **tp)
{
	struct tombstones *t = *tp;

	if (t == NULL)
		return;
	for (unsigned i = 0; i < LOCKS; i++)
		lock_fini(&t->locks[i].lock);
	free(t->memory);
	free(t);
	*tp = NULL;
}

/* The store takes the low bits of the hash for stripes and buckets, and the top ones for tags: the middle bits are
 * independent of both. */
static size_t
bucket_index(const struct tombstones *t, uint64_t hash)
{
	return (hash >> 24) & t->mask;
}

void
tombstone_put(struct tombstones *t, uint64_t hash, uint64_t seqno)
{
	size_t index = bucket_index(t, hash);
	struct tombstone_bucket *b = &t->buckets[index];
	struct lock *lock = &t->locks[index % LOCKS].lock;
	unsigned slot = 0;

	if (!load_relaxed(&t->is_used))
		store_relaxed(&t->is_used, true);
	lock_take(lock);
	for (unsigned i = 0; i < SLOTS; i++) {
		if (b->seqno[i] != 0 && b->hash[i] == hash) {
			slot = i;
			break;
		}
		if (b->seqno[i] < b->seqno[slot])
			slot = i;
	}
	if (b->seqno[slot] == 0)
		(void)add_relaxed(&t->count, 1);
	else if (b->hash[slot] != hash)
		raise_relaxed(&t->forgotten, b->seqno[slot] < seqno ? b->seqno[slot] : seqno);
	if (b->seqno[slot] < seqno) {
		b->hash[slot] = hash;
		b->seqno[slot] = seqno;
	}
	lock_release(lock);
}

uint64_t
tombstone_find(const struct tombstones *t, uint64_t hash)
{
	size_t index = bucket_index(t, hash);
	const struct tombstone_bucket *b = &t->buckets[index];
	struct lock *lock = (struct lock *)&t->locks[index % LOCKS].lock;
	uint64_t seqno = 0;

	if (!load_relaxed(&t->is_used))
		return 0;
	lock_take(lock);
	for (unsigned i = 0; i < SLOTS; i++)
		if (b->seqno[i] != 0 && b->hash[i] == hash)
			seqno = b->seqno[i];
	lock_release(lock);
	return seqno;
}

void
tombstones_clear(struct tombstones *t)
{
	for (size_t index = 0; index <= t->mask && tombstones_count(t) > 0; index++) {
		struct tombstone_bucket *b = &t->buckets[index];

		lock_take(&t->locks[index % LOCKS].lock);
		for (unsigned i = 0; i < SLOTS; i++) {
			if (b->seqno[i] == 0)
				continue;
			raise_relaxed(&t->forgotten, b->seqno[i]);
			(void)sub_relaxed(&t->count, 1);
			b->seqno[i] = 0;
		}
		lock_release(&t->locks[index % LOCKS].lock);
	}
}

void
tombstone_prefetch(const struct tombstones *t, uint64_t hash)
{
	const struct tombstone_bucket *b = &t->buckets[bucket_index(t, hash)];

	if (!load_relaxed(&t->is_used))
		return;
	__builtin_prefetch(b->hash);
	__builtin_prefetch(b->seqno);
}

uint64_t
tombstones_forgotten(const struct tombstones *t)
{
	return load_relaxed(&t->forgotten);
}

size_t
tombstones_count(const struct tombstones *t)
{
	return load_relaxed(&t->count);
}
