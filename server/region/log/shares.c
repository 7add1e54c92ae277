/* server/region/log/shares.c: the memory of the log: appending entries, and dropping the oldest. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "server/region/log/impl.h"

static_assert(offsetof(struct log_entry, key) == 20, "layout");
static_assert(sizeof(struct log_chunk) == LOG_CHUNK_BYTES, "layout");
static_assert(
    STORE_HIGH_DATABASES < REGION_EVERY_DATABASE, "an entry has two bytes for its database");

/* ---------------------------------------------------------------- dropping */

static void
lose_before(struct log_share *s, uint64_t time) REQUIRES(s->lock)
{
	store_relaxed(&s->lost, time);
	store_relaxed(&s->version, s->version + 1);
}

/* Returns the number of changes in it. */
static uint32_t
drop_first(struct region_log *log, struct log_pool *pool, struct log_share *s) REQUIRES(s->lock)
{
	struct log_chunk *chunk = log_chunk_at(s, s->first++);
	const uint32_t changes = chunk->changes;

	lose_before(s, chunk->last + 1 > s->lost ? chunk->last + 1 : s->lost); /* RULE(OVERFLOW) */
	store_relaxed(
	    &s->oldest, s->first < s->end ? log_chunk_at(s, s->first)->last : REGION_NEVER);
	free(chunk);
	(void)sub_relaxed(&pool->chunks, 1);
	(void)sub_relaxed(&log->chunks, 1);
	return changes;
}

static struct log_pool *
largest_pool(const struct region_log *log)
{
	struct log_pool *largest = NULL;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		struct log_pool *pool = load_acquire(&log->pools[slot]);

		if (pool != NULL &&
		    (largest == NULL ||
			load_relaxed(&pool->chunks) > load_relaxed(&largest->chunks)))
			largest = pool;
	}
	return largest;
}

/* The pool that uses the most memory loses its oldest chunk. */
static void
drop_oldest(struct region_log *log)
{
	struct log_pool *pool = largest_pool(log);
	struct log_share *s;

	if (pool == NULL)
		return;
	s = pool->shares;
	for (unsigned i = 1; i < LOG_SHARES; i++)
		if (load_relaxed(&pool->shares[i].oldest) < load_relaxed(&s->oldest))
			s = &pool->shares[i];
	lock_take(&s->lock);
	if (s->first < s->end)
		(void)add_relaxed(&log->overwritten, drop_first(log, pool, s));
	lock_release(&s->lock);
}

void
log_pool_clear(struct region *r, struct log_pool *pool)
{
	for (struct log_share *s = pool->shares; s < pool->shares + LOG_SHARES; s++) {
		lock_take(&s->lock);
		while (s->first < s->end)
			(void)drop_first(r->log, pool, s);
		lose_before(s, region_now(&r->clock));
		lock_release(&s->lock);
	}
}

bool
log_pool_reset(struct region *r, unsigned slot)
{
	struct log_pool *pool = r->log->pools[slot];

	if (pool != NULL) {
		log_pool_clear(r, pool);
		return true;
	}
	if ((pool = aligned_alloc(alignof(struct log_pool), sizeof(*pool))) == NULL)
		return false;
	memset(pool, 0, sizeof(*pool));
	for (unsigned i = 0; i < LOG_SHARES; i++) {
		lock_init(&pool->shares[i].lock, LOCK_REGION_LOG);
		pool->shares[i].oldest = REGION_NEVER;
	}
	store_release(&r->log->pools[slot], pool);
	return true;
}

void
log_pool_free(struct log_pool **pool)
{
	for (unsigned i = 0; *pool != NULL && i < LOG_SHARES; i++) {
		struct log_share *s = &(*pool)->shares[i];

		while (s->first < s->end)
			free(log_chunk_at(s, s->first++));
		free(s->chunks);
		lock_fini(&s->lock);
	}
	free(*pool);
	*pool = NULL;
}

/* ---------------------------------------------------------------- appending */

static bool
grow(struct log_share *s) REQUIRES(s->lock)
{
	const uint64_t room = s->room > 0 ? 2 * s->room : 8;
	struct log_chunk **chunks = calloc(room, sizeof(struct log_chunk *));

	if (chunks == NULL)
		return false;
	for (uint64_t i = s->first; i < s->end; i++)
		chunks[i & (room - 1)] = log_chunk_at(s, i);
	free(s->chunks);
	s->chunks = chunks;
	s->room = room;
	return true;
}

/* NULL if memory is out. */
static struct log_chunk *
add_chunk(struct region_log *log, struct log_pool *pool, struct log_share *s) REQUIRES(s->lock)
{
	struct log_chunk *chunk =
	    s->end - s->first < s->room || grow(s) ? malloc(sizeof(*chunk)) : NULL;

	if (chunk == NULL)
		return NULL;
	chunk->used = chunk->changes = 0;
	s->chunks[s->end++ & (s->room - 1)] = chunk;
	s->read = 0;
	memset(s->recent, 0, sizeof(s->recent));
	(void)add_relaxed(&pool->chunks, 1);
	(void)add_relaxed(&log->chunks, 1);
	return chunk;
}

/* Lets the key's last entry, at the offset RECENT - 1, cover E too. So a hot key takes little room. */
static bool
merge(struct log_share *s, struct log_chunk *chunk, unsigned recent, const struct region_entry *e)
    REQUIRES(s->lock)
{
	struct log_entry *last;

	if (recent <= s->read || e->kind == REGION_FLUSH)
		return false;
	last = (struct log_entry *)(void *)(chunk->bytes + recent - 1);
	if (last->kind != e->kind || e->logged - last->logged > REGION_LOG_MERGE ||
	    !slice_equal(slice_of(last->key, last->nkey), e->key))
		return false;
	last->is_merged = true;
	last->time = e->time > last->time ? e->time : last->time;
	return true;
}

static void
write_entry(struct log_chunk *chunk, const struct region_entry *e)
{
	struct log_entry *to = (struct log_entry *)(void *)(chunk->bytes + chunk->used);

	to->logged = e->logged;
	to->time = e->time;
	to->database = (uint16_t)e->database;
	to->kind = e->kind & 0x7f;
	to->is_merged = false;
	to->nkey = (uint8_t)e->key.len;
	memcpy(to->key, e->key.ptr, e->key.len);
	chunk->used += log_entry_size(e->key.len);
	/* Or the release of the lock after the next entry would wait for that cache line. */
	if (chunk->used + 64 < sizeof(chunk->bytes))
		__builtin_prefetch(chunk->bytes + chunk->used + 64, 1);
}

/* Returns whether the log has grown by a chunk. */
static bool
place(struct region_log *log, struct log_pool *pool, struct log_share *s, uint16_t *recent,
    const struct region_entry *e) REQUIRES(s->lock)
{
	struct log_chunk *chunk = s->first < s->end ? log_chunk_at(s, s->end - 1) : NULL;
	const uint64_t end = s->end;

	if (chunk == NULL || !merge(s, chunk, *recent, e)) {
		if ((chunk == NULL ||
			chunk->used + log_entry_size(e->key.len) > sizeof(chunk->bytes)) &&
		    (chunk = add_chunk(log, pool, s)) == NULL) {
			lose_before(s, e->logged + 1);
			(void)add_relaxed(&log->overwritten, 1);
			return false;
		}
		*recent = (uint16_t)(chunk->used + 1);
		write_entry(chunk, e);
	}
	chunk->last = e->logged;
	chunk->changes++;
	if (s->first + 1 == s->end)
		store_relaxed(&s->oldest, e->logged);
	return s->end != end;
}

/* A cursor that has got a later time from the clock also sees the new VERSION: the fence pairs with
 * that in region_cursor_read, through the clock's word. */
uint64_t
log_append(struct region *r, unsigned slot, uint64_t hash, struct region_entry entry)
{
	struct region_log *log = r->log;
	struct log_pool *pool = load_acquire(&log->pools[slot]);
	struct log_share *s;
	bool has_grown;

	ASSERT(entry.key.len <= UINT8_MAX);
	if (pool == NULL)
		return region_now(&r->clock);
	s = &pool->shares[hash % LOG_SHARES];
	lock_take(&s->lock);
	store_relaxed(&s->version, s->version + 1);
	fence_stores_after(&r->clock.last);
	entry.logged = region_now(&r->clock);
	if (entry.time == 0)
		entry.time = entry.logged;
	has_grown = place(log, pool, s, &s->recent[hash / LOG_SHARES % LOG_RECENT], &entry);
	bump_relaxed(&s->changes, 1);
	lock_release(&s->lock);
	if (has_grown && load_relaxed(&log->chunks) > log->chunks_max)
		drop_oldest(log);
	return entry.time;
}

bool
log_append_chunk(
    struct region *r, unsigned slot, struct log_share *s, const struct log_chunk *chunk)
{
	struct region_log *log = r->log;
	struct log_chunk *copy;

	lock_take(&s->lock);
	if ((copy = add_chunk(log, log->pools[slot], s)) != NULL) {
		*copy = *chunk;
		store_relaxed(&s->oldest, log_chunk_at(s, s->first)->last);
	}
	lock_release(&s->lock);
	if (load_relaxed(&log->chunks) > log->chunks_max)
		drop_oldest(log);
	return copy != NULL;
}

/* ---------------------------------------------------------------- statistics */

struct region_log_stats
region_log_stats(struct region *r)
{
	const struct region_log *log = r->log;
	struct region_log_stats stats = {.bytes = log->chunks_max * LOG_CHUNK_BYTES,
	    .used = load_relaxed(&log->chunks) * LOG_CHUNK_BYTES,
	    .overwritten = load_relaxed(&log->overwritten)};
	uint64_t since = load_relaxed(&log->first_use);
	const uint64_t now = region_now(&r->clock);

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct log_pool *pool = load_acquire(&log->pools[slot]);
		const bool is_shared = load_relaxed(&log->pool_starts[slot]) != 0;

		for (unsigned i = 0; pool != NULL && i < LOG_SHARES; i++) {
			const uint64_t lost = load_relaxed(&pool->shares[i].lost);

			stats.changes += load_relaxed(&pool->shares[i].changes);
			since = is_shared && lost > since ? lost : since;
		}
	}
	stats.used = stats.used < stats.bytes ? stats.used : stats.bytes;
	stats.reach = since != 0 && since < now ? now - since : 0;
	return stats;
}
