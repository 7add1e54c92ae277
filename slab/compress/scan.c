/* slab/compress/scan.c: walks over the pages, compresses idle items and counts the plain ones.
 *
 * Several threads may share a scan: each claims the chunks up to the next candidate by advancing the
 * cursor.
 *
 * An item's header cannot tell a thousand reads per second from three. So if hot items exceed their
 * share, random ones are compressed, and the hottest of those soon come back (heated.c).
 */
#include "slab/compress/policy.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"

#define STEP_CHUNKS      32u
#define ITEMS_PER_SECOND 200000u /* the pause between scans grows with the store */
#define TURNOVER_PART    8       /* of the hot share may be replaced per scan */

void
scan_start(struct store *st)
{
	struct compressor *cr = compressor_of(st);
	uint64_t over = SCAN_OVER;

	if (!__atomic_compare_exchange_n(
		&cr->cursor, &over, 0, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return;
	store_relaxed(&cr->scan_set_bytes, thread_set_bytes(st));
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		store_relaxed(&cr->pools[slot].passed.hot, 0);
		store_relaxed(&cr->pools[slot].passed.other, 0);
	}
}

static void
finish_pool(struct store *st, unsigned slot)
{
	struct compress_pool *pool = pool_in(st, slot);
	const int64_t hot = load_relaxed(&pool->passed.hot), share = pressure_hot_share(st, slot);

	store_relaxed(&pool->plain.hot, hot);
	store_relaxed(&pool->plain.other, load_relaxed(&pool->passed.other));
	store_relaxed(&pool->allowance, (hot < share ? share - hot : 0) + share / TURNOVER_PART);
	store_relaxed(&pool->renews, false);
	quota_grace_shorten(st, slot, 1);
}

static void
finish(struct store *st)
{
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (compressor_is_active(st, slot))
			finish_pool(st, slot);
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct class_compress *c = &st->classes[id].compress;

		store_relaxed(
		    &c->plain_chunks, __atomic_exchange_n(&c->passed_chunks, 0, __ATOMIC_RELAXED));
	}
	store_relaxed(&compressor_of(st)->scan_at,
	    load_relaxed(&st->now) + 1 + (uint32_t)(items_roughly(st) / ITEMS_PER_SECOND));
}

static bool
stays_plain(const struct store *st, unsigned slot, uint32_t ref)
{
	const struct item *it = item_at(st, ref);
	const int64_t hot = load_relaxed(&pool_in(st, slot)->plain.hot);
	uint64_t random;

	if (heated_is_idle(st, it))
		return false;
	if (!pressure_is_high(st, slot))
		return true;
	random = (ref + thread_worked) * 0x9e3779b97f4a7c15u >> 8;
	return heated_is_hot(st, it) &&
	    (hot > 0 ? (int64_t)random % hot : 0) < pressure_hot_limit(st, slot);
}

static void
visit(struct store *st, unsigned slot, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);
	struct compress_pool *pool = pool_in(st, slot);
	const uint32_t size = attempt_size(it);
	const bool was_hot = heated_is_hot(st, it);

	if (c->id == 0)
		return;
	if (size == 0) {
		attempt_renew(st, ref);
	} else if (!attempt_is_due(&c->compress.scanned)) {
		return;
	} else if (!stays_plain(st, slot, ref)) {
		if (!attempt_compress(st, ref | ATTEMPT_SCANNED))
			return;
		/* Ask for another scan: page moves will now put items behind the cursor. */
		(void)add_relaxed(&pool->passed.other, 1);
		if (!was_hot)
			(void)sub_relaxed(&pool->plain.other, size);
	} else if (was_hot) {
		(void)add_relaxed(&pool->passed.hot, size > c->chunk_size ? size : c->chunk_size);
		(void)add_relaxed(&c->compress.passed_chunks, 1 + size / c->chunk_size);
	} else {
		(void)add_relaxed(&pool->passed.other, size);
	}
}

/* Advances *CURSOR within its page, or to the next page. Returns a candidate or 0. */
static uint32_t
find(struct store *st, uint64_t *cursor)
{
	const uint32_t page = (uint32_t)(*cursor >> 32), first = (uint32_t)*cursor;
	const uint32_t id = load_relaxed(&st->page_class[page]);
	struct slab_class *c = &st->classes[id <= classes_made(st) ? id : 0];
	const bool renews = load_relaxed(&pool_in(st, c->slot)->renews);
	uint32_t n = first, found = 0, carved = 0;

	*cursor = (uint64_t)(page + 1) << 32;
	if (c->id == 0 || !compressor_is_active(st, c->slot))
		return 0;
	lock_take(&c->lock);
	if (load_relaxed(&st->page_class[page]) == c->id && st->pages[page].used > 0)
		carved = st->pages[page].carved;
	for (; found == 0 && n < carved && n < first + STEP_CHUNKS; n++) {
		const uint32_t ref = page_chunk(st, page, c, n);
		struct item *it = item_at(st, ref);

		__builtin_prefetch((char *)it + (size_t)8 * c->chunk_size + ITEM_HEADER);
		if (queue_holds(st, ref) &&
		    (item_is_compressed(it) ? renews : attempt_size(it) > 0))
			found = ref;
	}
	lock_release(&c->lock);
	thread_worked += (n - first) / 8;
	if (n < carved)
		*cursor = (uint64_t)page << 32 | n;
	return found;
}

bool
scan_step(struct store *st)
{
	struct compressor *cr = compressor_of(st);
	uint64_t from = load_relaxed(&cr->cursor), to = from;
	uint32_t ref = 0;

	ASSERT(compress_role != ROLE_NONE);
	if (from == SCAN_OVER)
		return false;
	thread_worked++;
	if (from >> 32 < load_relaxed(&st->pages_made))
		ref = find(st, &to);
	else
		to = SCAN_OVER;
	if (!__atomic_compare_exchange_n(
		&cr->cursor, &from, to, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return true;
	if (ref != 0)
		visit(st, ref_slot(st, ref), ref);
	else if (to == SCAN_OVER)
		finish(st);
	return true;
}
