/* server/near/table.c: insertion, eviction by the CLOCK algorithm, compaction and cooling. */
#include "server/near/impl.h"
#include "server/settings/settings.h"

#define CREDIT_MAX  3u
#define PASSED_MAX  32u  /* entries that one allocation spares for their credit */
#define STEPS_MAX   512u /* entries that one allocation or one sweep looks at */
#define EMPTIED_MAX 8u   /* segments that either empties */

/* Nothing new is cached while more memory than this waits to be freed. */
#define GARBAGE_MAX ((size_t)8 << 20)

/* Seconds between two visits of an entry. */
#define VISIT_HOT_S     2u
#define VISIT_SIDECAR_S 10u

size_t
near_limit(const struct near *n)
{
	return n->is_sidecar ? load_relaxed(&n->settings->memory_limit)
			     : n->settings->hot_keys_memory;
}

size_t
near_capacity(const struct near *n)
{
	return near_limit(n) / 8 * 7;
}

/* ---------------------------------------------------------------- entries */

void
near_replace(struct near *n, struct near_entry *e, struct near_copy *copy)
{
	lock_assert_held(&n->lock);
	e->session->items += copy != NULL;
	e->session->items -= near_copy_of(e) != NULL;
	if (e->copy != NULL)
		near_block_retire(n, &e->copy->block);
	if (copy != NULL)
		copy->block.owner = e;
	store_release(&e->copy, copy);
}

static struct near_entry **
place_of(const struct near *n, const struct near_entry *e)
{
	struct near_entry **place = &n->buckets[e->hash & n->mask];

	while (*place != e)
		place = &(*place)->next;
	return place;
}

static void
remove_entry(struct near *n, struct near_entry *e)
{
	ASSERT(e->retry_at != NEAR_FETCHING);
	if (near_copy_of(e) != NULL)
		near_note(e, NEAR_DROP, 0);
	near_replace(n, e, NULL);
	store_release(place_of(n, e), e->next);
	TAILQ_REMOVE(&n->entries, e, age);
	near_block_retire(n, &e->block);
}

static void
move_to_end(struct near *n, struct near_entry *e)
{
	TAILQ_REMOVE(&n->entries, e, age);
	TAILQ_INSERT_TAIL(&n->entries, e, age);
}

/* Turns the reads of E into credit, and into heat at the primary. */
static void
take_reads(const struct near *n, struct near_entry *e)
{
	if (load_relaxed(&e->reads) < n->warm_reads)
		return;
	store_relaxed(&e->reads, 0);
	if (e->credit < CREDIT_MAX)
		e->credit++;
	if (near_copy_of(e) != NULL)
		near_note(e, NEAR_HEAT, 0);
}

static bool
make_room(struct near *n, size_t bytes)
{
	const size_t limit = near_capacity(n);

	for (unsigned i = 0; n->bytes + bytes > limit; i++) {
		struct near_entry *e = TAILQ_FIRST(&n->entries);

		if (e == NULL || i == STEPS_MAX)
			return false;
		take_reads(n, e);
		if (e->retry_at == NEAR_FETCHING) {
			move_to_end(n, e);
		} else if (e->credit > 0 && i < PASSED_MAX) {
			e->credit--;
			move_to_end(n, e);
		} else {
			n->evictions += near_copy_of(e) != NULL;
			remove_entry(n, e);
		}
	}
	return true;
}

/* ---------------------------------------------------------------- compaction */

static void
relocate_copy(struct near *n, struct near_entry *e)
{
	const struct near_copy *old = near_copy_of(e);
	struct near_copy *copy = old != NULL ? near_block_new(n, old->block.bytes) : NULL;
	const size_t head = sizeof(struct near_block);

	if (copy != NULL)
		memcpy((char *)copy + head, (const char *)old + head, old->block.bytes - head);
	near_replace(n, e, copy);
}

/* Invalidations will not reach OLD, so a reader that is still there must find no copy. */
static void
relocate_entry(struct near *n, struct near_entry *old)
{
	struct near_entry *e = near_block_new(n, old->block.bytes);

	if (e == NULL)
		return;
	*e = (struct near_entry){.block = {e, e->block.bytes, e->block.offset},
	    .visited = old->visited,
	    .refusals = old->refusals,
	    .credit = old->credit,
	    .retry_at = old->retry_at,
	    .next = old->next,
	    .copy = old->copy,
	    .reads = load_relaxed(&old->reads),
	    .session = old->session,
	    .hash = old->hash,
	    .len = old->len};
	memcpy(e->key, old->key, old->len);
	if (e->copy != NULL)
		e->copy->block.owner = e;
	TAILQ_INSERT_BEFORE(old, e, age);
	TAILQ_REMOVE(&n->entries, old, age);
	store_release(place_of(n, old), e);
	store_release(&old->copy, NULL);
	near_block_retire(n, &old->block);
}

static void
empty_sparse_segment(struct near *n)
{
	for (struct near_block *b = near_sparse_blocks(n); b != NULL; b = near_block_next(b)) {
		if (b->owner == NULL)
			continue;
		if (b != &b->owner->block)
			relocate_copy(n, b->owner);
		else if (b->owner->retry_at != NEAR_FETCHING)
			relocate_entry(n, b->owner);
	}
}

static bool
has_much_garbage(const struct near *n)
{
	const size_t bytes = n->retired.bytes + n->expiring.bytes;

	return bytes > GARBAGE_MAX || bytes > near_limit(n) / 2;
}

/* Returns whether the segments are within the limit. */
static bool
compact(struct near *n)
{
	for (unsigned i = 0; n->index_bytes + n->closed.bytes > near_limit(n); i++) {
		if (i == EMPTIED_MAX || has_much_garbage(n))
			return false;
		empty_sparse_segment(n);
	}
	return true;
}

/* ---------------------------------------------------------------- insertion and cooling */

void *
near_alloc(struct near *n, size_t size)
{
	if (has_much_garbage(n) || !make_room(n, size) || !compact(n))
		return NULL;
	return near_block_new(n, size);
}

struct near_entry *
near_insert(struct near *n, struct near_session *s, const struct store_key *key, uint32_t now)
{
	struct near_entry *e = near_alloc(n, sizeof(*e) + key->len);
	struct near_entry **bucket = &n->buckets[key->hash & n->mask];

	ASSERT(key->len <= STORE_KEY_MAX);
	if (e == NULL)
		return NULL;
	e->block.owner = e;
	e->session = s;
	e->hash = key->hash;
	e->len = (uint8_t)key->len;
	memcpy(e->key, key->data, key->len);
	e->visited = now;
	e->next = *bucket;
	TAILQ_INSERT_TAIL(&n->entries, e, age);
	store_release(bucket, e);
	return e;
}

static bool
is_of_use(const struct near *n, const struct near_entry *e, uint64_t clock)
{
	const struct near_copy *copy = near_copy_of(e);

	return e->retry_at == NEAR_FETCHING || load_relaxed(&e->reads) >= n->warm_reads ||
	    (n->is_sidecar && copy != NULL && clock < copy->deadline);
}

void
near_sweep(struct near *n, uint32_t now)
{
	const uint32_t period = n->is_sidecar ? VISIT_SIDECAR_S : VISIT_HOT_S;
	const uint64_t clock = answer_clock();

	lock_assert_held(&n->lock);
	(void)make_room(n, 0); /* -m may have been lowered */
	(void)compact(n);
	for (unsigned i = 0; i < STEPS_MAX; i++) {
		struct near_entry *e = TAILQ_FIRST(&n->entries);

		if (e == NULL || now < e->visited + period)
			return;
		if (!is_of_use(n, e, clock)) {
			remove_entry(n, e);
			continue;
		}
		take_reads(n, e);
		e->visited = now;
		move_to_end(n, e);
	}
}
