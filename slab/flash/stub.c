/* slab/flash/stub.c: the layout of stubs, their counters, and their eviction. */
#include <endian.h>

#include "slab/entry.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/hot.h"
#include "slab/locks/notes.h"
#include "slab/queue.h"

_Thread_local enum flash_eviction thread_eviction = FLASH_EVICTED_MEMORY;

/* ---------------------------------------------------------------- the layout */

struct flash_place
stub_place(const char *stored)
{
	uint64_t words[2];
	uint32_t size;

	chunk_read(words, stored, sizeof(words));
	chunk_read(&size, stored + sizeof(words), sizeof(size));
	return (struct flash_place){.position = le64toh(words[0]) >> 8,
	    .checksum = le64toh(words[1]),
	    .size = stub_size(stored),
	    .file = le32toh(size) & STUB_NAMES_FILE ? (uint8_t)(le64toh(words[1]) % FLASH_FILES_MAX)
						    : 0,
	    .was_loaded = le32toh(size) & STUB_WAS_LOADED};
}

void
stub_set_place(char *stored, const struct flash_place *place)
{
	const uint64_t words[] = {htole64(place->position << 8), htole64(place->checksum)};
	const uint32_t size = htole32(place->size | (place->was_loaded ? STUB_WAS_LOADED : 0) |
	    (place->file != 0 ? STUB_NAMES_FILE : 0));

	static_assert(sizeof(words) + sizeof(size) == STUB_HEAD, "layout");
	ASSERT(place->position >> 56 == 0 && place->size <= STUB_VALUE_MAX);
	ASSERT(place->file == 0 || place->file == (uint8_t)place->checksum);
	chunk_write(stored, words, sizeof(words));
	chunk_write(stored + sizeof(words), &size, sizeof(size));
}

bool
stub_is_sound(struct item *it)
{
	const size_t tail_len = key_name_tail_len(slice_of(it->data, it->nkey));

	return tail_len <= STUB_TAIL_MAX && it->vlen == STUB_HEAD + tail_len &&
	    stub_place(item_value(it)).size > tail_len;
}

bool
store_item_is_stub(const void *item)
{
	return item != NULL && item_is_stub((struct item *)(uintptr_t)item);
}

struct flash_place
store_view_place(const struct store_view *view)
{
	ASSERT(view->locked && item_is_stub(view->item));
	return stub_place(item_value(view->item));
}

void
stub_of(struct stub *stub, const struct store_key *key, const struct store_view *view)
{
	stub->place = store_view_place(view);
	stub->hash = key->hash;
	stub->seqno = store_view_seqno(view);
	stub->is_copy = view->marks & STORE_COPY;
	stub->name_len = (uint8_t)key->len;
	memcpy(stub->name, key->data, key->len);
}

/* ---------------------------------------------------------------- counting */

/* The default pool counts in a cache line that each move writes anyway. */
static uint64_t *
counter_of(const struct store *st, unsigned slot)
{
	return slot == 0 ? &st->flash.totals->default_items : &st->flash.totals->items_in[slot];
}

void
stub_count(const struct store *st, struct item *it, int sign)
{
	const struct flash_place place = stub_place(item_value(it));
	struct flash_totals *totals = st->flash.totals;

	(void)add_relaxed(counter_of(st, queue_class(st, it)->slot), (uint64_t)sign);
	(void)add_relaxed(&totals->bytes, (uint64_t)sign * place.size);
	(void)add_relaxed(&totals->bytes_in[place.file], (uint64_t)sign * place.size);
}

void
stub_count_eviction(struct store *st, uint64_t hash, struct item *it, enum store_origin origin)
{
	enum flash_eviction reason = thread_eviction;

	/* A peer has decided the eviction, unless this thread has a reason of its own. */
	if (origin != STORE_FROM_SELF && thread_eviction == FLASH_EVICTED_MEMORY)
		return;
	if (!item_is_stub(it))
		reason = item_obstacle(st, hash, it, reason);
	(void)add_relaxed(&st->flash.totals->evictions[reason], 1);
}

struct store_flash_stats
store_flash_stats(const struct store *st)
{
	const struct flash_totals *totals = st->flash.totals;
	struct store_flash_stats stats = {
	    .bytes = load_relaxed(&totals->bytes), .moves = load_relaxed(&totals->moves)};

	for (unsigned slot = 0; slot < slots_made(st); slot++)
		stats.items += store_stubs_in(st, slot);
	for (unsigned reason = 0; reason < FLASH_EVICTIONS; reason++)
		stats.evictions[reason] = load_relaxed(&totals->evictions[reason]);
	return stats;
}

uint64_t
store_stubs_in(const struct store *st, unsigned slot)
{
	return load_relaxed(counter_of(st, slot));
}

uint64_t
store_bytes_in_file(const struct store *st, unsigned file)
{
	return load_relaxed(&st->flash.totals->bytes_in[file]);
}

void
store_observe_stubs(struct store *st, stub_observer *observer, void *context)
{
	st->flash.observer = observer;
	st->flash.observer_context = context;
}

void
stub_tell(const struct store *st, const struct store_key *key, uint32_t ref)
{
	struct store_view view;

	if (st->flash.observer == NULL)
		return;
	item_view(st, ref, &view);
	st->flash.observer(st->flash.observer_context, key, &view);
}

/* ---------------------------------------------------------------- finding */

/* After store_admit's fence, this pairs with the one in keylock_is_in_use. */
bool
store_has_stub(struct store *st, const struct store_key *key)
{
	struct stripe *s = stripe_of(st, key->hash);
	const uint32_t sequence = load_acquire(&s->sequence);
	struct slot slot;
	struct item *it;
	bool has;

	if (likely(!(sequence & 1))) {
		it = index_find_item(st, key, &slot);
		if ((it == NULL || !item_is_stub(it)) && load_after_loads(&s->sequence) == sequence)
			return false;
	}
	stripe_lock(s);
	it = index_find_item(st, key, &slot);
	has = it != NULL && item_is_stub(it) && !item_dead(st, it);
	stripe_unlock(s);
	return has;
}

/* The caller holds the stripe of HASH. */
static uint32_t
find_by_hash(const struct store *st, uint64_t hash)
{
	for (const struct bucket *b = bucket_of(st, hash); b != NULL; b = bucket_next(st, b)) {
		for (unsigned hits = bucket_match_hash(b, hash); hits != 0; hits &= hits - 1) {
			const uint32_t ref = b->refs[__builtin_ctz(hits)];

			if (item_is_stub(item_at(st, ref)) &&
			    item_key(st, item_at(st, ref)).hash == hash)
				return ref;
		}
	}
	return 0;
}

/* An expired stub counts, because a transaction may have stopped the clock for its keys. */
bool
store_find_stub(struct store *st, uint64_t hash, struct stub *stub)
{
	struct stripe *s = stripe_of(st, hash);
	struct store_view view;
	uint32_t ref;
	bool found;

	stripe_lock(s);
	ref = find_by_hash(st, hash);
	found = ref != 0 && !item_flushed(st, item_at(st, ref));
	if (found) {
		const struct item *it = item_at(st, ref);

		item_view(st, ref, &view);
		stub_of(stub, &(struct store_key){.data = it->data, .len = it->nkey, .hash = hash},
		    &view);
	}
	stripe_unlock(s);
	return found;
}

/* ---------------------------------------------------------------- evicting */

/* The primary must not lose its item to a fault of a replica's disk, so that eviction counts as the
 * primary's own, which is not reported. */
static void
evict(struct store_entry *entry, enum flash_eviction reason)
{
	const enum store_origin origin = entry->origin;
	const bool is_fault = reason != FLASH_EVICTED_FULL && reason != FLASH_EVICTED_MEMORY;

	ASSERT(entry->found && item_is_stub(entry->view.item));
	entry->origin =
	    is_fault && (entry->view.marks & STORE_COPY) ? STORE_FROM_PEER : STORE_FROM_SELF;
	thread_eviction = reason;
	entry_evict(entry);
	thread_eviction = FLASH_EVICTED_MEMORY;
	entry->origin = origin;
}

static bool
load_has_timed_out(void)
{
	return store_claim_entered() != NULL && store_claim_entered()->lacks_values;
}

void
store_entry_evict_stub(struct store_entry *entry)
{
	evict(entry, load_has_timed_out() ? FLASH_EVICTED_TIMEOUT : FLASH_EVICTED_UNEXPECTED);
}

/* A transaction that writes must not find the item again after its read has missed. A client that
 * watches or tracks the key relies on the miss too. */
void
store_entry_miss_stub(struct store_entry *entry) NO_LOCK_ANALYSIS
{
	struct stripe *s = entry->view.stripe;

	if (load_has_timed_out() && keylock_only_reads(entry->store) &&
	    notes_first(&s->interests, entry->key->hash) == NULL)
		entry->found = false;
	else
		store_entry_evict_stub(entry);
}

void
store_entry_pass_stub(struct store_entry *entry, const uint32_t *exptime)
{
	if (!load_has_timed_out()) {
		store_entry_evict_stub(entry);
		return;
	}
	if (exptime != NULL)
		store_entry_touch(entry, *exptime);
	entry->found = false;
}

void
store_stub_evict(struct store *st, const struct stub *stub, enum flash_eviction reason)
{
	const struct store_key key = stub_key(st, stub);
	struct store_entry entry;

	store_enter(st, &key, &entry);
	if (entry.found && store_view_is_stub(&entry.view) &&
	    store_view_place(&entry.view).position == stub->place.position &&
	    store_view_place(&entry.view).file == stub->place.file)
		evict(&entry, reason);
	store_leave(&entry);
}
