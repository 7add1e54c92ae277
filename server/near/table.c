/* server/near/table.c: the memory of entries and copies: insertion, eviction by the CLOCK algorithm,
 * cooling, and freeing. */
#include <stdlib.h>

#include "server/near/impl.h"
#include "server/settings/settings.h"

#define MALLOC_OVERHEAD 16u
#define CREDIT_MAX      3u
#define PASSED_MAX      32u  /* entries that one allocation spares for their credit */
#define STEPS_MAX       512u /* entries that one allocation or one sweep looks at */

/* Seconds between two visits of an entry. */
#define VISIT_HOT_S     2u
#define VISIT_SIDECAR_S 10u

size_t
near_limit(const struct near *n)
{
	return n->is_sidecar ? load_relaxed(&n->settings->memory_limit)
			     : n->settings->hot_keys_memory;
}

/* ---------------------------------------------------------------- freeing */

static void
retire(struct near *n, struct near_block *b)
{
	ASSERT(n->bytes >= b->bytes);
	store_relaxed(&n->bytes, n->bytes - b->bytes);
	b->next_retired = n->retired.first;
	n->retired.first = b;
	n->retired.bytes += b->bytes;
}

static void
free_blocks(struct near_block *b)
{
	for (struct near_block *next; b != NULL; b = next) {
		next = b->next_retired;
		free(b);
	}
}

/* Both orders pair with near_tick. A worker that has seen a round cannot find what was retired
 * before it. */
void
near_collect(struct near *n)
{
	struct near_block *unseen;

	for (uint32_t i = 0; i < n->worker_count; i++)
		if (load_acquire(&n->workers[i].round) != n->round)
			return;
	lock_take(&n->lock);
	unseen = n->expiring.first;
	n->expiring = n->retired;
	n->retired = (struct near_garbage){0};
	store_release(&n->round, n->round + 1);
	lock_release(&n->lock);
	free_blocks(unseen);
}

void
near_free_entries(struct near *n)
{
	for (struct near_entry *e = TAILQ_FIRST(&n->entries), *next; e != NULL; e = next) {
		next = TAILQ_NEXT(e, age);
		free(e->copy);
		free(e);
	}
	free_blocks(n->retired.first);
	free_blocks(n->expiring.first);
}

/* ---------------------------------------------------------------- entries */

void
near_replace(struct near *n, struct near_entry *e, struct near_copy *copy)
{
	lock_assert_held(&n->lock);
	e->session->items += copy != NULL;
	e->session->items -= near_copy_of(e) != NULL;
	if (e->copy != NULL)
		retire(n, &e->copy->block);
	store_release(&e->copy, copy);
}

static void
remove_entry(struct near *n, struct near_entry *e)
{
	struct near_entry **place = &n->buckets[e->hash & n->mask];

	ASSERT(e->retry_at != NEAR_FETCHING);
	if (near_copy_of(e) != NULL)
		near_note(e, NEAR_DROP, 0);
	near_replace(n, e, NULL);
	while (*place != e)
		place = &(*place)->next;
	store_release(place, e->next);
	TAILQ_REMOVE(&n->entries, e, age);
	retire(n, &e->block);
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
	const size_t limit = near_limit(n);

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

void *
near_alloc(struct near *n, size_t size)
{
	const size_t bytes = size + MALLOC_OVERHEAD;
	struct near_block *b;

	lock_assert_held(&n->lock);
	if (n->retired.bytes + n->expiring.bytes > near_limit(n) / 8 || !make_room(n, bytes) ||
	    (b = calloc(1, size)) == NULL)
		return NULL;
	b->bytes = (uint32_t)bytes;
	store_relaxed(&n->bytes, n->bytes + bytes);
	return b;
}

struct near_entry *
near_insert(struct near *n, struct near_session *s, const struct store_key *key, uint32_t now)
{
	struct near_entry *e = near_alloc(n, sizeof(*e) + key->len);
	struct near_entry **bucket = &n->buckets[key->hash & n->mask];

	ASSERT(key->len <= STORE_KEY_MAX);
	if (e == NULL)
		return NULL;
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
