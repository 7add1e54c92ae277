/* slab/flash/move_out.c: turns eviction victims into stubs.
 *
 * The thread that needs the memory does it, as it would evict. It takes a chunk for the stub without
 * a lock, and then gives the value to the file and links the stub in one hold of the stripe.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "slab/balance/balance.h"
#include "slab/compress/frame.h"
#include "slab/evict.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/ghost.h"
#include "slab/locks/notes.h"
#include "slab/pending.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/read.h"
#include "slab/release.h"
#include "slab/relocate.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/unlink.h"

#define VICTIM_LOOKS 48u
#define QUEUE_LOOKS  4u /* of those; the others are random */
#define BATCH        8u
#define VALUE_DRAWS  4u
#define CHUNK_TRIES  16u
#define PREFETCH_MAX 1024u /* bytes */
#define WORK_BYTES   1024u /* moved for a unit of thread_worked */

struct mover_out {
	struct store *store;
	bool may_claim; /* the thread does not hold MOVE, and may wait for readers */
	bool has_ghost;
	struct store_key key;
	uint32_t ref; /* of the item; 0 = whichever the key has */
	unsigned ext, looks;
	size_t tail_len;
	struct store_pending stub;
	char name[UINT8_MAX];
};

/* ---------------------------------------------------------------- which items move */

/* FLASH_EVICTIONS if IT, which is no stub, can move. */
static inline enum flash_eviction
misfit_of(const struct store *st, struct item *it)
{
	const struct store_flash *file = &st->flash.file;
	const size_t tail_len = key_name_tail_len(slice_of(it->data, it->nkey));
	uint32_t size = load_relaxed(&it->vlen);

	if (item_type(it) != STORE_STRING)
		return FLASH_EVICTED_TYPE;
	if (tail_len > STUB_TAIL_MAX)
		return FLASH_EVICTED_KEY;
	if (item_is_compressed(it))
		size = compressed_size(item_value(it));
	else if (size == VLEN_LARGE)
		size = load_relaxed(&item_aux(it)->size);
	if (size < tail_len + file->value_min || size + it->nkey < file->item_min)
		return FLASH_EVICTED_SMALL;
	return size > file->value_max ? FLASH_EVICTED_LARGE : FLASH_EVICTIONS;
}

bool
item_fits_flash(const struct store *st, struct item *it)
{
	return !item_is_stub(it) && misfit_of(st, it) == FLASH_EVICTIONS;
}

static bool
is_pinned(struct item *it)
{
	return vlen_pinnable(it->vlen) && load_acquire(&item_aux(it)->references) != 1;
}

enum flash_eviction
item_obstacle(struct store *st, uint64_t hash, struct item *it, enum flash_eviction otherwise)
{
	const enum flash_eviction misfit = misfit_of(st, it);

	if (!store_flash_serves(st, queue_class(st, it)->slot))
		return FLASH_EVICTED_POOL;
	if (misfit != FLASH_EVICTIONS)
		return misfit;
	if (is_pinned(it) || keylock_is_in_use(st, stripe_of(st, hash), hash))
		return FLASH_EVICTED_IN_USE;
	return otherwise;
}

/* Looks the item up. The caller holds its stripe. */
static enum flash_move
judge(struct mover_out *m, struct slot *slot)
{
	struct store *st = m->store;
	const uint32_t ref = index_find(st, &m->key, slot);
	struct item *it = item_at(st, ref);

	if (ref == 0 || (m->ref != 0 && ref != m->ref))
		return FLASH_BUSY;
	if (item_dead(st, it) || !store_flash_serves(st, quota_slot(st, &m->key)))
		return FLASH_EVICTS;
	if (!item_fits_flash(st, it))
		return FLASH_UNFIT;
	if (is_pinned(it))
		return FLASH_BUSY;
	m->ref = ref;
	return FLASH_MOVED;
}

/* ---------------------------------------------------------------- a chunk for the stub */

static bool
make_room_for_stub(const struct mover_out *m, struct slab_class *c)
{
	struct store *st = m->store;

	if (expire_glance(st, c) > 0)
		return true;
	if (!flash_has_surplus(st, c->slot)) {
		if (m->may_claim && load_relaxed(&c->since_grant) > load_relaxed(&c->claim_after) &&
		    balance_claim(st, c, CLAIM_WANT))
			return true;
		if (evict_victim(st, c))
			return true;
	}
	return (m->may_claim && balance_claim(st, c, CLAIM_MUST)) || flash_borrow_page(st, c);
}

/* M->stub stays empty if there is no memory. */
static void
make_stub(struct mover_out *m)
{
	struct store *st = m->store;
	const uint32_t vlen = (uint32_t)(STUB_HEAD + m->tail_len);
	const uint32_t need = value_offset(m->key.len, item_ext_size(m->ext), vlen) + vlen;
	struct slab_class *c = &st->classes[quota_class_of_key(st, &m->key, need)];

	m->stub = (struct store_pending){.size = vlen};
	for (unsigned tries = 0; tries < CHUNK_TRIES; tries++)
		if ((m->stub.ref = chunk_take_for_item(st, c)) != 0 ||
		    !make_room_for_stub(m, subclass_to_evict(st, c)))
			break;
	(void)add_relaxed(&c->compress.arrivals, 1);
	/* A memory file has no pages to borrow. */
	while (m->stub.ref == 0 && c->number + 1u < st->piece_class)
		m->stub.ref = chunk_take_any(st, subclass_with_room(st, ++c));
	if (m->stub.ref != 0)
		item_init_ext(st, &m->stub, &m->key, m->ext, vlen);
}

/* ---------------------------------------------------------------- one item */

/* Gives the value to the file, and completes the stub. A writer may still need the value that is in its
 * own decoder. */
static bool
fill_stub(const struct mover_out *m)
{
	struct store *st = m->store;
	char *stored = item_value(item_at(st, m->stub.ref));
	struct decoder *decoder = NULL;
	char tail[STUB_TAIL_MAX];
	struct flash_place place;
	struct store_view view;
	bool is_taken;

	item_view(st, m->ref, &view);
	if (item_is_compressed(view.item)) {
		if ((decoder = compressed_decode_apart(st, view.item)) == NULL)
			return false;
		view.value = decoder->plain;
	}
	if ((is_taken = st->flash.file.put(st->flash.file.context, &m->key, &view, &place))) {
		stub_set_place(stored, &place);
		store_view_read(st, &view, 0, tail, m->tail_len);
		chunk_write(stored + STUB_HEAD, tail, m->tail_len);
	}
	thread_worked += 4 + view.size / WORK_BYTES;
	free(decoder);
	return is_taken;
}

/* For the balancer, a move is an eviction, and a load is a miss. */
static void
leave_ghost_locked(const struct mover_out *m, struct slab_class *c) REQUIRES(c->lock)
{
	struct store *st = m->store;
	struct item *it = item_at(st, m->ref);

	(void)add_relaxed(&c->since_grant, 1 + (uint32_t)(item_asks(it) / c->chunk_size));
	if (class_leaves_ghosts(st, c))
		ghost_add(st, c, m->key.hash, (load_relaxed(&it->life) & LIFE_MAIN) != 0);
}

static void
leave_ghost(const struct mover_out *m)
{
	struct slab_class *c = queue_class(m->store, item_at(m->store, m->ref));

	lock_take(&c->lock);
	leave_ghost_locked(m, c);
	lock_release(&c->lock);
}

/* The caller holds the stripe. */
static void
replace(struct mover_out *m, struct slot slot)
{
	struct store *st = m->store;
	struct flash_totals *totals = st->flash.totals;

	if (m->stub.ref == 0 || !fill_stub(m)) {
		thread_eviction = m->stub.ref == 0 ? FLASH_EVICTED_MEMORY : FLASH_EVICTED_BEHIND;
		item_unlink(st, &m->key, m->ref, slot, UNLINK_EVICTED, STORE_FROM_SELF);
		thread_eviction = FLASH_EVICTED_MEMORY;
		return;
	}
	if (!m->has_ghost)
		leave_ghost(m);
	item_swap(st, m->key.hash, m->stub.ref, m->ref, slot, SWAP_KEEPS_STANDING);
	stub_tell(st, &m->key, m->stub.ref);
	m->stub.ref = 0;
	(void)add_relaxed(&totals->moves, 1);
}

static unsigned
ext_of_stub(const struct mover_out *m)
{
	return (item_ext_kind(item_at(m->store, m->ref)) & EXT_SHARED) | EXT_COMPRESSED;
}

static enum flash_move
move(struct mover_out *m)
{
	struct store *st = m->store;
	struct stripe *s = stripe_of(st, m->key.hash);
	enum flash_move result;
	struct slot slot;

	stripe_lock(s);
	if ((result = judge(m, &slot)) == FLASH_MOVED)
		m->ext = ext_of_stub(m);
	stripe_unlock(s);
	if (result != FLASH_MOVED)
		return result;
	m->tail_len = key_name_tail_len(slice_of(m->key.data, m->key.len));
	make_stub(m);
	stripe_lock(s);
	result = judge(m, &slot);
	if (result == FLASH_MOVED &&
	    (m->ext != ext_of_stub(m) || keylock_is_in_use(st, s, m->key.hash)))
		result = FLASH_BUSY;
	if (result == FLASH_MOVED)
		replace(m, slot);
	stripe_unlock(s);
	deferred_free(st);
	store_abort(st, &m->stub);
	return result;
}

/* Without a lock, the name may be nonsense. False if it is no name at all. */
static bool
take_name(struct mover_out *m, uint32_t ref)
{
	const struct item *it = item_at(m->store, ref);
	const size_t len = load_relaxed(&it->nkey);

	if (len == 0 || len > STORE_KEY_MAX)
		return false;
	chunk_read(m->name, it->data, len);
	m->key = store_key(m->store, m->name, len);
	m->ref = ref;
	return true;
}

enum flash_move
flash_move_item(struct store *st, uint32_t ref)
{
	struct mover_out m = {.store = st};

	return take_name(&m, ref) ? move(&m) : FLASH_BUSY;
}

bool
store_move_out(struct store *st, const struct store_key *key)
{
	struct mover_out m = {.store = st, .may_claim = true, .key = *key};

	return move(&m) != FLASH_BUSY || m.ref == 0;
}

/* ---------------------------------------------------------------- the victims of a class */

/* Structures, small values or locked values can fill the queue from which the policy takes victims. */
static uint32_t
draw_value(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	for (unsigned draws = 0; draws < VALUE_DRAWS && class_can_have_values(st, c); draws++) {
		const uint32_t ref = evict_draw(st, c);

		if (ref != 0 && ref != thread_protected && item_fits_flash(st, item_at(st, ref)) &&
		    !item_dead(st, item_at(st, ref)))
			return ref;
	}
	return 0;
}

/* Victims are cold, so a move would mostly wait for memory. NEXT is likely to be the next one. */
static void
prefetch_victim(struct store *st, struct slab_class *c, uint32_t next) REQUIRES(c->lock)
{
	const struct item *it = item_at(st, next);
	const uint32_t size = MIN(c->chunk_size, PREFETCH_MAX);

	if (next == 0)
		return;
	ghost_prefetch_victim(st, c, item_key(st, it).hash);
	__builtin_prefetch(item_at(st, load_relaxed(&it->prev)));
	for (uint32_t at = CACHE_LINE; at < size; at += CACHE_LINE)
		__builtin_prefetch((const char *)it + at, 0, 2);
}

/* Names a value of C in M: the VICTIM's if that can move. VICTIM is 0 if C shields its items. One that
 * is not to be evicted goes to the end of the line, so that another thread or a second try gets the
 * next one. FLASH_BUSY: try again. */
static enum flash_move
choose(struct mover_out *m, struct slab_class *c, uint32_t victim) REQUIRES(c->lock)
{
	struct store *st = m->store;
	struct item *it = item_at(st, victim);
	uint32_t ref = victim != 0 && item_fits_flash(st, it) ? victim : 0, drawn;

	if ((ref == 0 || m->looks >= QUEUE_LOOKS) && (drawn = draw_value(st, c)) != 0)
		ref = drawn;
	class_note_victim(st, c, ref != 0);
	if (ref == 0 && (!class_has_values(st, c) || !flash_has_surplus(st, c->slot)))
		return FLASH_UNFIT;
	if (victim != 0) {
		prefetch_victim(st, c, load_relaxed(&it->prev));
		queue_remove(st, c, victim);
		queue_push(st, c, victim, (load_relaxed(&it->life) & LIFE_MAIN) != 0);
	}
	return ref != 0 && take_name(m, ref) ? FLASH_MOVED : FLASH_BUSY;
}

/* A dead victim is unlinked here, because the policy's next choice may be a live item. */
static enum flash_move
move_victim(struct mover_out *m, struct slab_class *c)
{
	struct store *st = m->store;
	enum flash_move result = FLASH_EVICTS;
	uint32_t ref;
	bool is_dead;

	lock_take(&c->lock);
	ref = evict_choose(st, c);
	if ((is_dead = ref != 0 && item_dead(st, item_at(st, ref))))
		queue_detach(st, c, ref);
	else if (ref != 0 || class_shields_items(st, c))
		result = choose(m, c, ref);
	lock_release(&c->lock);
	if (!is_dead)
		return result == FLASH_MOVED ? move(m) : result;
	item_unlink_detached(st, ref, UNLINK_EXPIRED);
	return FLASH_MOVED;
}

static enum flash_move
move_next(struct store *st, struct slab_class *c, bool may_claim)
{
	enum flash_move result = FLASH_BUSY;
	struct mover_out m;

	if (!store_flash_serves(st, c->slot))
		return FLASH_EVICTS;
	m.store = st;
	m.may_claim = may_claim;
	m.has_ghost = false;
	for (m.looks = 0; m.looks < VICTIM_LOOKS && result == FLASH_BUSY; m.looks++)
		result = move_victim(&m, c);
	return result;
}

enum flash_move
flash_move_next(struct store *st, struct slab_class *c)
{
	return move_next(st, c, false);
}

/* Moves the next few values of a class with stashes, and locks it once for all of them. It stops at a
 * victim that needs a decision. The ghost of a value that turns out to be busy does no harm. */
static void
move_more(struct store *st, struct slab_class *c)
{
	const unsigned most = c->chunk_size <= PIN_MIN ? MIN(stash_size(st, c), BATCH) : 0;
	struct mover_out all[BATCH - 1];
	unsigned count = 0;

	if (most == 0 || st->flash.file.is_busy(st->flash.file.context))
		return;
	lock_take(&c->lock);
	while (count < most - 1) {
		const uint32_t ref = evict_choose(st, c);
		struct mover_out *m = &all[count];

		if (ref == 0 || item_dead(st, item_at(st, ref)) ||
		    !item_fits_flash(st, item_at(st, ref)))
			break;
		*m = (struct mover_out){.store = st, .may_claim = true, .has_ghost = true};
		if (choose(m, c, ref) != FLASH_MOVED)
			break;
		leave_ghost_locked(m, c);
		count++;
	}
	lock_release(&c->lock);
	for (unsigned i = 0; i < count; i++)
		(void)move(&all[i]);
}

/* A load must not evict the values that its own command has locked. */
enum flash_move
flash_make_room(struct store *st, struct slab_class *c)
{
	enum flash_move result;

	flash_limit_debt(st, c->slot);
	result = move_next(st, c, true);
	if (result == FLASH_MOVED)
		move_more(st, c);
	if (result == FLASH_MOVED || result == FLASH_EVICTS)
		return result;
	if (flash_donor_in(st, c->slot, c) != 0 && balance_claim(st, c, CLAIM_MUST))
		return FLASH_MOVED;
	if (result == FLASH_BUSY && thread_loads_value && class_has_values(st, c))
		return FLASH_BUSY;
	return FLASH_EVICTS;
}
