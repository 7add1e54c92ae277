/* server/region/log/cursor.c: reading the log.
 *
 * A cursor goes in rounds. Each round reads all shares up to one time, so a flush, which is in the first
 * share, comes before every change that was logged after it. A share with nothing to read costs one load.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/region/log/impl.h"

/* A round covers at most so much of the log, so that a cursor that catches up makes steady progress. */
#define ROUND_SPAN (100 * REGION_MS)

struct place {
	uint64_t chunk;
	uint32_t offset;
	uint64_t from;    /* it needs no entry that was logged before */
	uint64_t due;     /* LOGGED of the entry at this place; REGION_NEVER at the end */
	uint64_t version; /* of the share when DUE was set */
};

struct region_cursor {
	struct region *region;
	struct log_pool *pool;
	uint64_t since, reached, loss;
	uint64_t goal;  /* of the round */
	unsigned share; /* the next one of the round; LOG_SHARES = none has begun */
	struct place places[LOG_SHARES];
};

/* Entries that were copied under the lock. */
struct batch {
	uint32_t used;
	alignas(struct log_entry) char bytes[LOG_CHUNK_BYTES];
};

static void
note_loss(struct region_cursor *c, struct place *p, const struct log_share *s)
{
	if (s->lost > MAX(p->from, c->reached))
		c->loss = MAX(c->loss, s->lost);
	p->from = MAX(p->from, s->lost);
	if (p->chunk < s->first) {
		p->chunk = s->first;
		p->offset = 0;
	}
}

/* The first chunk with a change from SINCE on, or else the last one. */
static uint64_t
find_chunk(const struct log_share *s, uint64_t since)
{
	uint64_t low = s->first, high = s->end;

	while (low + 1 < high) {
		const uint64_t middle = low + (high - low - 1) / 2;

		if (log_chunk_at(s, middle)->last < since)
			low = middle + 1;
		else
			high = middle + 1;
	}
	return low;
}

struct region_cursor *
region_cursor_new(struct region *r, unsigned slot, uint64_t since)
{
	struct log_pool *pool = load_acquire(&r->log->pools[slot]);
	struct region_cursor *c = pool != NULL ? malloc(sizeof(*c)) : NULL;

	if (c == NULL)
		return NULL;
	*c = (struct region_cursor){
	    .region = r, .pool = pool, .since = since, .reached = since, .share = LOG_SHARES};
	for (unsigned i = 0; i < LOG_SHARES; i++) {
		struct log_share *s = &pool->shares[i];

		lock_take(&s->lock);
		c->places[i] = (struct place){.chunk = find_chunk(s, since), .from = since};
		note_loss(c, &c->places[i], s);
		lock_release(&s->lock);
	}
	return c;
}

void
region_cursor_free(struct region_cursor **c)
{
	free(*c);
	*c = NULL;
}

/* Copies up to *LEFT entries of the round from the chunk at P, and finds out what is due after them. */
static void
copy_chunk(const struct region_cursor *c, struct place *p, struct log_share *s, struct batch *b,
    unsigned *left) REQUIRES(s->lock)
{
	const struct log_chunk *chunk = log_chunk_at(s, p->chunk);
	const bool is_last = p->chunk + 1 == s->end;
	const uint32_t begin = p->offset;

	while (p->offset < chunk->used) {
		const struct log_entry *e = (const void *)(chunk->bytes + p->offset);

		if (e->logged >= c->goal || *left == 0) {
			p->due = e->logged;
			break;
		}
		p->offset += log_entry_size(e->nkey);
		--*left;
	}
	b->used = p->offset - begin;
	memcpy(b->bytes, chunk->bytes + begin, b->used);
	if (is_last)
		s->read = MAX(s->read, p->offset);
	if (p->offset < chunk->used)
		return;
	p->from = MAX(p->from, chunk->last + 1);
	if (!is_last)
		*p = (struct place){.chunk = p->chunk + 1, .from = p->from};
}

static void
visit_batch(
    const struct region_cursor *c, const struct batch *b, region_visitor *visit, void *context)
{
	for (uint32_t at = 0; at < b->used;) {
		const struct log_entry *e = (const void *)(b->bytes + at);
		const struct region_entry entry = {.kind = e->kind,
		    .time = e->time,
		    .logged = MAX(e->logged, c->since),
		    .key = slice_of(e->key, e->nkey),
		    .database = e->database};

		if (e->logged + (e->is_merged ? REGION_LOG_MERGE : 0) >= c->since)
			visit(context, &entry);
		at += log_entry_size(e->nkey);
	}
}

static void
read_share(struct region_cursor *c, struct batch *b, unsigned *left)
{
	struct log_share *s = &c->pool->shares[c->share];
	struct place *p = &c->places[c->share];

	b->used = 0;
	lock_take(&s->lock);
	note_loss(c, p, s);
	p->due = REGION_NEVER;
	if (p->chunk < s->end)
		copy_chunk(c, p, s, b, left);
	p->version = s->version;
	lock_release(&s->lock);
}

static bool
has_work(const struct region_cursor *c)
{
	const struct place *p = &c->places[c->share];

	return p->due < c->goal || p->version != load_relaxed(&c->pool->shares[c->share].version);
}

static void
begin_round(struct region_cursor *c, uint64_t until)
{
	uint64_t due = until;

	for (unsigned i = 0; i < LOG_SHARES; i++)
		due = MIN(due, c->places[i].due);
	c->goal = MAX(due, c->reached) + ROUND_SPAN;
	c->share = 0;
}

bool
region_cursor_read(struct region_cursor *c, uint64_t until, region_visitor *visit, void *context)
{
	unsigned left = REGION_CURSOR_ENTRIES;
	struct batch batch;

	if (until <= c->reached)
		return false;
	fence_loads_after(&c->region->clock.last); /* see log_append */
	if (c->share == LOG_SHARES)
		begin_round(c, until);
	c->goal = MIN(c->goal, until);
	for (; c->share < LOG_SHARES; c->share++) {
		for (bool reads = has_work(c); reads; reads = c->places[c->share].due < c->goal) {
			if (left == 0)
				return true;
			read_share(c, &batch, &left);
			visit_batch(c, &batch, visit, context);
		}
	}
	c->reached = c->goal;
	return c->reached < until;
}

uint64_t
region_cursor_reached(const struct region_cursor *c)
{
	return c->reached;
}

uint64_t
region_cursor_take_loss(struct region_cursor *c)
{
	const uint64_t loss = c->loss;

	c->loss = 0;
	return loss;
}
