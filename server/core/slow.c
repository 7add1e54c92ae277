/* server/core/slow.c: see slow.h.
 *
 * ENTRIES is a ring. The last ones, as many as USED, are those of SECOND; when they are as many as a second may have, a request takes the place of
 * the one that weighs least. */
#include "server/core/slow.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/lock.h"

#define MICROSECONDS UINT64_C(1000000)

struct slow_log {
	struct lock lock;
	bool samples;
	uint32_t length GUARDED_BY(lock); /* of ENTRIES */
	uint32_t used GUARDED_BY(lock);   /* entries of SECOND, if the log samples */
	uint64_t count GUARDED_BY(
	    lock); /* entries that were ever added; the next one stands at COUNT modulo LENGTH */
	uint64_t next_id GUARDED_BY(lock);
	uint64_t second GUARDED_BY(lock); /* atomic */
	uint64_t least GUARDED_BY(lock);  /* atomic: a request of SECOND must weigh more */
	struct slow_entry *entries GUARDED_BY(lock);
};

struct slow_log *
slow_log_new(uint32_t length, bool samples)
{
	struct slow_log *log = calloc(1, sizeof(*log));

	if (log == NULL)
		return NULL;
	lock_init(&log->lock, LOCK_SLOW);
	log->samples = samples;
	if (!slow_log_resize(log, length))
		slow_log_free(&log);
	return log;
}

void
slow_log_free(struct slow_log **log)
{
	struct slow_log *l = *log;

	if (l == NULL)
		return;
	lock_take(&l->lock);
	free(l->entries);
	lock_release(&l->lock);
	lock_fini(&l->lock);
	free(l);
	*log = NULL;
}

void
slow_key_set(struct slow_entry *e, struct slice key)
{
	size_t half = SLOW_KEY_MAX / 2;

	e->key_len = (uint16_t)key.len;
	if (key.len <= SLOW_KEY_MAX) {
		memcpy(e->key, key.ptr, key.len);
		return;
	}
	memcpy(e->key, key.ptr, half);
	memcpy(e->key + half, key.ptr + key.len - half, half);
}

/* ---------------------------------------------------------------- adding */

bool
slow_log_wants(const struct slow_log *log, uint64_t ended, uint64_t weight)
{
	return load_relaxed(&log->second) != ended / MICROSECONDS ||
	    weight > load_relaxed(&log->least);
}

/* The entry that was added BACK entries before the next one. */
static struct slow_entry *
entry_at(struct slow_log *log, uint64_t back) REQUIRES(log->lock)
{
	ASSERT(back > 0 && back <= log->count && back <= log->length);
	return &log->entries[(log->count - back) % log->length];
}

/* The entry of this second that weighs least. */
static struct slow_entry *
lightest(struct slow_log *log) REQUIRES(log->lock)
{
	struct slow_entry *least = entry_at(log, 1);

	for (uint32_t back = 2; back <= log->used; back++)
		if (entry_at(log, back)->weight < least->weight)
			least = entry_at(log, back);
	return least;
}

static void
put(struct slow_log *log, struct slow_entry *place, const struct slow_entry *e) REQUIRES(log->lock)
{
	*place = *e;
	place->id = log->next_id++;
}

static void
append(struct slow_log *log, const struct slow_entry *e) REQUIRES(log->lock)
{
	log->count++;
	put(log, entry_at(log, 1), e);
}

static void
sample(struct slow_log *log, const struct slow_entry *e) REQUIRES(log->lock)
{
	const uint32_t share = MAX(1, log->length / SLOW_SECONDS);

	if (log->used < share) {
		log->used++;
		append(log, e);
	} else if (lightest(log)->weight < e->weight) {
		put(log, lightest(log), e);
	}
	if (log->used == share)
		store_relaxed(&log->least, lightest(log)->weight);
}

void
slow_log_add(struct slow_log *log, const struct slow_entry *e)
{
	uint64_t second = e->ended / MICROSECONDS;

	lock_take(&log->lock);
	if (log->second != second) {
		store_relaxed(&log->second, second);
		store_relaxed(&log->least, 0);
		log->used = 0;
	}
	if (log->length > 0 && log->samples)
		sample(log, e);
	else if (log->length > 0)
		append(log, e);
	lock_release(&log->lock);
}

bool
slow_log_resize(struct slow_log *log, uint32_t length)
{
	struct slow_entry *entries = calloc(MAX(1, length), sizeof(*entries));
	uint64_t kept;

	if (entries == NULL)
		return false;
	lock_take(&log->lock);
	kept = MIN(log->count, MIN(log->length, length));
	for (uint64_t back = 1; back <= kept; back++)
		entries[kept - back] = *entry_at(log, back);
	free(log->entries);
	log->entries = entries;
	log->length = length;
	log->count = kept;
	log->used = 0;
	store_relaxed(&log->least, 0);
	lock_release(&log->lock);
	return true;
}

/* ---------------------------------------------------------------- reading */

static int
newest_first(const void *a, const void *b)
{
	const struct slow_entry *x = a, *y = b;

	return (x->ended < y->ended) - (x->ended > y->ended);
}

uint32_t
slow_log_read(struct slow_log *log, struct slow_entry *entries, uint32_t max)
{
	uint32_t n = 0;

	lock_take(&log->lock);
	while (n < max && n < log->count && n < log->length) {
		entries[n] = *entry_at(log, n + 1);
		n++;
	}
	lock_release(&log->lock);
	qsort(entries, n, sizeof(entries[0]), newest_first);
	return n;
}

void
slow_log_reset(struct slow_log *log)
{
	lock_take(&log->lock);
	log->count = 0;
	log->used = 0;
	store_relaxed(&log->second, 0);
	store_relaxed(&log->least, 0);
	lock_release(&log->lock);
}
