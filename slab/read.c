/* slab/read.c: reads without a lock, and pins.
 *
 * index.c proves that a read is sound. A reader takes the stripe's lock for the look-up in two
 * cases: after several torn reads in a row, and for a value above PIN_MIN. In the first it copies
 * with the lock held; in the second it pins the value and unlocks.
 */
#include "slab/compress/hooks.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/ghost.h"
#include "slab/hot.h"
#include "slab/locks/loan.h"
#include "slab/queue.h"
#include "slab/release.h"
#include "slab/strings/tail.h"

#define TRIES_MAX 4
#define HOW_SOUND 0x80u /* in VIEW.how: the view needs no check at the end */

/* ---------------------------------------------------------------- bytes of chunks */

#if defined(TSAN_BUILD)
void
chunk_write(void *to, const void *from, size_t n)
{
	for (size_t i = 0; i < n; i++)
		store_relaxed((char *)to + i, load_relaxed((const char *)from + i));
}

void
chunk_read(void *to, const void *from, size_t n)
{
	for (size_t i = 0; i < n; i++)
		((char *)to)[i] = load_relaxed((const char *)from + i);
}
#endif

#if defined(__SANITIZE_THREAD__)
void
store_copy(void *to, const void *from, size_t n)
{
	chunk_read(to, from, n);
}
#endif

/* ---------------------------------------------------------------- hit counting */

/* True once in N times on average. Each thread has a generator of its own, so that draws do not
 * repeat and no thread writes what others read. This is Knuth's MMIX generator, whose high bits are
 * the good ones. */
static bool
chance_one_in(unsigned n)
{
	static _Thread_local uint64_t state;

	state = state * 6364136223846793005u + 1442695040888963407u;
	return (state >> 33) % n == 0;
}

/* The chance that a read raises the counter falls as the counter grows. The counter fades with each
 * minute without a read, as in Redis. A read writes the counter only where it changes. */
void
item_count_lfu(const struct store *st, struct item *it)
{
	unsigned heat = load_relaxed(&it->heat), count = heat & HEAT_COUNT;
	unsigned idle = (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));

	count -= count < idle / 60 ? count : idle / 60;
	if (count < HEAT_COUNT && (count < LFU_NEW || chance_one_in((count - LFU_NEW) * 10 + 1)))
		count++;
	if (heat == (HEAT_FETCHED | count))
		return;
	if (count != (heat & HEAT_COUNT) && load_relaxed(&st->replicated))
		heat_note(st, it);
	store_relaxed(&it->heat, (uint8_t)(HEAT_FETCHED | count));
}

/* ---------------------------------------------------------------- views */

unsigned
store_view_class(const struct store *st, const struct store_view *view)
{
	/* A loan has no class. */
	const uint32_t id = view->item != NULL ? queue_class_id(st, view->item) : 0;

	return class_id_number(st, id);
}

uint64_t
store_view_seqno(const struct store_view *view)
{
	return item_seqno(view->item);
}

unsigned
store_view_hits(const struct store *st, const struct store_view *view)
{
	const struct item *it = view->item;
	const unsigned hits = load_relaxed(&it->heat) & HEAT_COUNT;

	if (item_is_lfu(st, it))
		return hits > LFU_NEW ? hits - LFU_NEW : 0;
	/* The hits that took an item to the main queue were spent there. */
	if (item_eviction(st, it) == STORE_EVICT_S3FIFO && (load_relaxed(&it->life) & LIFE_MAIN) &&
	    hits < st->options.promote_hits)
		return st->options.promote_hits;
	return hits;
}

bool
store_view_frequency(const struct store *st, const struct store_view *view, unsigned *hits)
{
	const unsigned faded = view->age / 60;

	*hits = store_view_hits(st, view);
	if (!item_is_lfu(st, view->item))
		return false;
	*hits -= *hits < faded ? *hits : faded;
	return true;
}

void
item_view(const struct store *st, uint32_t ref, struct store_view *view)
{
	struct item *it = item_at(st, ref);
	const uint64_t version = view_fill(it, view);

	if (unlikely(view->type == TYPE_COMPRESSED))
		compressed_show(view);
	view_fill_meta(st, it, version, view);
	view->pin = NULL;
	view->item = it;
	view->ref = ref;
	if (item_is_large(it)) {
		view->size = item_aux(it)->size;
		view->value = NULL;
	}
	view->locked = true;
}

/* ---------------------------------------------------------------- pins */

static struct store_pin *
item_pin(struct item *it)
{
	uint32_t before = add_relaxed(&item_aux(it)->references, 1);

	ASSERT(before > 0);
	return (struct store_pin *)it;
}

struct store_pin *
store_view_pin(const struct store_view *view)
{
	struct item *it = view->item;

	if (item_is_compressed(it))
		return NULL;
	ASSERT(view->locked && vlen_pinnable(it->vlen));
	return pin_for_view(item_pin(it), view);
}

struct store_pin *
store_entry_pin(struct store_entry *entry)
{
	struct item *it = item_at(entry->store, entry->view.ref);

	ASSERT(entry->found && vlen_pinnable(it->vlen) && !item_is_compressed(it));
	return item_pin(it);
}

bool
store_pin_next(
    struct store *st, struct store_pin *pin, uint32_t *cursor, const char **data, size_t *len)
{
	struct item *it = pin_item(pin);
	struct piece *piece;

	if (unlikely(pin_hides_tail(pin)) && *cursor == 0)
		return tail_skip(st, it, cursor, data, len);
	if (!item_is_large(it)) {
		*data = item_value(it);
		*len = it->vlen;
		return (*cursor)++ == 0;
	}
	*cursor = *cursor == 0 ? item_aux(it)->piece : load_relaxed(&piece_at(st, *cursor)->next);
	if (*cursor == 0)
		return false;
	piece = piece_at(st, *cursor);
	*data = piece->data;
	*len = piece->used;
	return true;
}

void
store_unpin(struct store *st, struct store_pin *pin)
{
	item_release(st, ref_of(st, pin_item(pin)));
}

/* ---------------------------------------------------------------- reading */

static void
class_count_hit(struct store *st, const struct item *it)
{
	uint64_t *hits = &thread_counters(st)->accesses[queue_class_id(st, it)];

	bump_relaxed(hits, 1);
}

void
store_entry_count(struct store_entry *entry)
{
	ASSERT(entry->found);
	if (store_compresses(entry->store) && item_is_compressed(entry->view.item) &&
	    !item_is_stub(entry->view.item))
		compressor_note_read(entry->store, entry->view.ref, entry->key->hash);
	item_count(entry->store, entry->view.item, entry->view.stripe);
	entry->view.fetched = true;
	entry->view.age = 0;
	class_count_hit(entry->store, entry->view.item);
}

static inline bool
is_hidden(const struct store_view *view, unsigned how)
{
	return view->type != STORE_STRING && !(how & STORE_READ_ANY);
}

/* Looks KEY up with its stripe locked. A value that readers copy is copied under the lock, which
 * store_read_end drops; any other is pinned, and the lock dropped here. */
static bool
read_locked(struct store *st, const struct store_key *key, unsigned how,
    struct store_view *view) NO_LOCK_ANALYSIS
{
	struct store_entry entry;
	struct item *it;

	thread_counters(st)->failed = 0;
	store_enter(st, key, &entry);
	*view = entry.view;
	if (entry.found && (how & STORE_READ_VALUE) && item_is_stub(view->item))
		store_entry_miss_stub(&entry);
	if (!entry.found || is_hidden(view, how)) {
		store_leave(&entry);
		return false;
	}
	it = view->item;
	view->how = (uint8_t)how;
	view->stripe = stripe_of(st, key->hash);
	view->sequence =
	    load_relaxed(&stripe_of(st, key->hash)->sequence) ^ 1; /* odd; see store_read_end */
	if (item_is_compressed(it) && (how & STORE_READ_VALUE))
		view->value = compressed_plain(st, it, view->size);
	if (!vlen_pinnable(it->vlen) || item_is_compressed(it))
		return true;
	if (how & STORE_READ_VALUE)
		view->pin = item_pin(it);
	view->value = NULL;
	if (how & STORE_READ_COUNT) {
		item_count(st, it, view->stripe);
		class_count_hit(st, it);
	}
	view->locked = false;
	view->how = HOW_SOUND;
	store_leave(&entry);
	return true;
}

_Thread_local const struct store_loan *store_lent;

static __attribute__((noinline)) bool
read_lent(struct stripe *s, unsigned how, struct store_view *view)
{
	*view = store_lent->view;
	view->how = HOW_SOUND;
	view->stripe = s;
	return !is_hidden(view, how);
}

/* Whether the reader can use VIEW without the lock. */
static inline bool
is_readable(struct store *st, const struct store_key *key, unsigned how, struct store_view *view)
{
	if (likely(view->type == STORE_STRING))
		return !vlen_pinnable(view->size);
	if (view->type == TYPE_COMPRESSED)
		return compressed_read(st, key, how, view);
	return !vlen_pinnable(view->size) && !is_hidden(view, how);
}

bool
store_read_begin(
    struct store *st, const struct store_key *key, unsigned how, struct store_view *view)
{
	struct stripe *s = stripe_of(st, key->hash);

	if (store_is_lent(key))
		return read_lent(s, how, view);
	for (;;) {
		uint32_t sequence = load_acquire(&s->sequence);
		struct item *it;
		struct slot slot;
		uint64_t version;

		if (unlikely((sequence & 1) || thread_counters(st)->failed >= TRIES_MAX))
			return read_locked(st, key, how, view);
		it = index_find_item(st, key, &slot);
		if (it == NULL) {
			if (likely(load_after_loads(&s->sequence) == sequence))
				return false;
			thread_counters(st)->failed++;
			bump_relaxed(&thread_counters(st)->read_retries, 1);
			continue;
		}
		version = view_fill(it, view);
		if (how & STORE_READ_META)
			view_fill_meta(st, it, version, view);
		view->pin = NULL;
		view->item = it;
		view->how = (uint8_t)how;
		view->locked = false;
		view->sequence = sequence;
		view->stripe = s;
		return likely(!item_dead(st, it) && is_readable(st, key, how, view)) ||
		    read_locked(st, key, how, view);
	}
}

/* The end of a read whose sequence was another: false = the read was torn. */
static bool
read_settled(struct store *st, struct store_view *view) NO_LOCK_ANALYSIS
{
	struct thread_counters *mine = thread_counters(st);
	struct stripe *s = view->stripe;

	if (view->how == HOW_SOUND)
		return true;
	if (!view->locked) {
		mine->failed++;
		bump_relaxed(&mine->read_retries, 1);
		return false;
	}
	if (view->how & STORE_READ_COUNT) {
		item_count(st, view->item, s);
		class_count_hit(st, view->item);
	}
	stripe_unlock(s);
	return true;
}

bool
store_read_end(struct store *st, struct store_view *view)
{
	struct stripe *s = view->stripe;
	struct thread_counters *mine = thread_counters(st);

	/* Pairs with the fence in stripe_change. A view that holds the lock has an odd sequence, so
	 * it differs from what is loaded here. So does a view that needs no check. A writer may
	 * make the sequence the same as that one just now; then nothing below is done, as HOW
	 * says. */
	if (unlikely(load_after_loads(&s->sequence) != view->sequence))
		return read_settled(st, view);
	if (view->how & STORE_READ_COUNT) {
		item_count(st, view->item, s);
		bump_relaxed(&mine->accesses[item_class(st, view->item)], 1);
	}
	if (unlikely(mine->failed != 0))
		mine->failed = 0;
	return true;
}

static inline void
note_wanted(struct store *st, unsigned slot, const struct store_key *key)
{
	if (load_relaxed(&st->has_ghosts)) {
		split_note_miss(st, key->hash);
		ghost_read(st, slot, key->hash);
	}
}

void
store_wanted(struct store *st, const struct store_key *key)
{
	note_wanted(st, quota_slot(st, key), key);
}

void
quota_count_read(struct store *st, const struct store_key *key, bool hit)
{
	bump_relaxed(&thread_counters_unchecked(st)->slot_reads[quota_slot(st, key)][hit], 1);
}

void
store_missed(struct store *st, const struct store_key *key)
{
	const unsigned slot = quota_slot(st, key);

	bump_relaxed(&thread_counters_unchecked(st)->slot_reads[slot][false], 1);
	note_wanted(st, slot, key);
	sampled_miss(st, key->hash);
}
