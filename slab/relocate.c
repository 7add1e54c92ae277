/* slab/relocate.c: see relocate.h. */
#include "slab/relocate.h"
#include "slab/compact.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/index.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/stash.h"
#include "slab/strings/seek.h"
#include "slab/thread.h"
#include "slab/tree/due.h"
#include "slab/tree/node.h"
#include "slab/unlink.h"

#define WORK_COPY   2048u /* copied bytes that count as a unit of work */
#define PIECES_MANY 64    /* pieces of a value that only the maintenance thread gives a new owner */

/* Gives TO the key and the ext of IT, and VALUE. */
static void
body_write(struct item *to, const struct item *it, struct slice value)
{
	const uint32_t nkey = load_relaxed(&it->nkey), ext = item_ext_size(item_ext_kind(it));
	const struct aux aux = {.references = 1, .size = (uint32_t)value.len};

	chunk_write(to->data, it->data, nkey + ext);
	if (vlen_pinnable(aux.size))
		chunk_write(aux_at(to, nkey, ext), &aux, sizeof(aux));
	chunk_write((char *)to + value_offset(nkey, ext, aux.size), value.ptr, value.len);
}

/* Copies a detached item into the fresh chunk REF, whose version is 0. A thread that walks over the
 * page knows an item by its key length; so before that, the links must say that the copy is in no
 * queue. A reader with a stale hint may still find the key of an earlier item in the chunk; it does
 * not believe that while the version is 0, so the version comes last.
 * The copy gets VALUE instead of the item's, unless that is NULL. */
static void
item_copy(struct item *to, uint32_t ref, const struct item *it, const struct slice *value)
{
	ASSERT(version_load(to) << 1 == 0);
	store_relaxed(&to->next, ref);
	store_relaxed(&to->prev, ref);
	store_release(&to->nkey, load_relaxed(&it->nkey));
	store_relaxed(&to->life, load_relaxed(&it->life));
	store_relaxed(&to->heat, load_relaxed(&it->heat));
	store_relaxed(&to->vlen, value != NULL ? (uint16_t)value->len : load_relaxed(&it->vlen));
	store_relaxed(&to->atime, load_relaxed(&it->atime));
	if (value != NULL)
		body_write(to, it, *value);
	else
		chunk_write(to->data, it->data, item_head_size(it) - ITEM_HEADER);
	thread_worked += item_head_size(it) / WORK_COPY;
	fence_stores_after(to->version); /* pairs with the one in version_load_first */
	version_store(to, version_load(it));
}

/* Tells the pieces of the large item IT that OWNER is its head. */
static void
pieces_own(struct store *st, struct item *it, uint32_t owner)
{
	uint32_t next;

	for (uint32_t p = item_aux(it)->piece; p != 0; p = next) {
		next = load_relaxed(&piece_at(st, p)->next);
		store_relaxed(&piece_at(st, p)->owner, owner);
		thread_worked++;
	}
}

/* Lets the index and the queues refer to COPY, the finished copy of the detached item REF. */
static void
item_switch(struct store *st, uint32_t ref, uint32_t copy, struct slot slot)
{
	struct item *it = item_at(st, ref), *new = item_at(st, copy);

	thread_count_growth(st, queue_class_id(st, it), item_is_copy(it), -item_asks(it));
	thread_count_growth(st, queue_class_id(st, new), item_is_copy(it), item_asks(new));
	store_relaxed(&slot.bucket->refs[slot.n], copy);
	item_set_version(it, 0);
	queue_attach(st, queue_class(st, new), copy);
	item_note_expiry(st, copy);
	if (item_type(new) == STORE_EXPIRING_HASH)
		due_note(st, copy);
}

/* Copies the detached item REF to COPY, and lets the slot and the pieces refer to that. TOLD: the
 * pieces do so already, and this thread has a hold of the item for that. */
static void
item_transfer(struct store *st, uint32_t ref, uint32_t copy, struct slot slot, bool told)
{
	struct item *it = item_at(st, ref), *new = item_at(st, copy);

	if (told)
		(void)sub_relaxed(&item_aux(it)->references, 1);
	else if (item_is_large(it))
		pieces_own(st, it, copy);
	if (item_is_large(it))
		seek_forget_all(st, ref);
	item_copy(new, copy, it, NULL);
	if (item_is_compressed(it)) {
		compressed_link(st, new);
		compressed_unlink(st, it);
	}
	if (item_is_tree(it))
		store_release(&node_at(st, item_tree(it)->root)->parent, copy);
	item_switch(st, ref, copy, slot);
	compact_follow(st, ref, copy);
}

void
item_reencode(struct store *st, uint32_t ref, uint32_t copy, struct slot slot, struct slice value)
{
	const struct item *it = item_at(st, ref);

	ASSERT(item_detached(ref, it) && item_type(it) != STORE_STRING && value.len < VLEN_LARGE);
	item_copy(item_at(st, copy), copy, it, &value);
	ASSERT(item_head_size(item_at(st, copy)) <= st->classes[ref_class(st, copy)].chunk_size);
	item_switch(st, ref, copy, slot);
	item_release_later(st, ref);
}

static void
inherit(struct item *to, const struct item *from)
{
	const uint32_t ext_size = item_ext_size(item_ext_kind(from));

	if (ext_size > 1)
		chunk_write(to->data + to->nkey + 1, from->data + from->nkey + 1, ext_size - 1);
	store_relaxed(&to->life, load_relaxed(&from->life));
	store_relaxed(&to->heat, load_relaxed(&from->heat));
	store_relaxed(&to->atime, load_relaxed(&from->atime));
	item_set_version(to, item_version(from));
	item_set_copy(to, item_is_copy(from));
}

/* Queues REF like an item that a client has stored after a miss. */
static void
arrive(struct store *st, uint64_t hash, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);
	const bool has_ghosts = load_relaxed(&st->has_ghosts);

	item_life_change(it, LIFE_MAIN, 0);
	lock_take(&c->lock);
	update_enqueue(
	    st, c, (struct queue_update){hash, ref, has_ghosts ? UPDATE_ASKED : UPDATE_PLAIN});
	lock_release(&c->lock);
}

void
item_swap(struct store *st, uint64_t hash, uint32_t ref, uint32_t old, struct slot slot,
    enum swap_standing standing)
{
	struct item *it = item_at(st, ref), *gone = item_at(st, old);
	struct slab_class *c = queue_class(st, it);

	ASSERT((item_ext_kind(it) & EXT_SHARED) == (item_ext_kind(gone) & EXT_SHARED));
	inherit(it, gone);
	thread_count_bytes(st, queue_class_id(st, it), item_asks(it));
	if (item_is_copy(it))
		item_count_copy(st, it, true);
	if (item_is_compressed(it))
		compressed_link(st, it);
	item_uncount(st, gone, queue_class_id(st, gone), item_is_copy(gone));
	store_relaxed(&slot.bucket->refs[slot.n], ref);
	if (standing == SWAP_ARRIVES)
		arrive(st, hash, ref);
	else if (stash_has_room(st, c) && !vlen_pinnable(it->vlen))
		stash_post(st, c, (struct queue_update){hash, ref, UPDATE_PLAIN});
	else
		queue_attach(st, c, ref);
	item_note_expiry(st, ref);
	item_dequeue(st, old, false);
	sampled_swap(st, hash, it);
}

void
item_put_back(struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool linked;

	ASSERT(item_detached(ref, it));
	stripe_lock(s);
	linked = index_find_ref(st, key.hash, ref, &slot);
	if (linked)
		queue_attach(st, queue_class(st, it), ref);
	stripe_unlock(s);
	if (!linked)
		item_release_detached(st, ref);
}

/* Whether another thread holds the value of IT, whose stripe is locked. TOLD: this thread has a
 * hold itself. Acquire: the threads that have dropped their holds have read the value. */
static bool
item_pinned(struct item *it, bool told)
{
	return vlen_pinnable(it->vlen) && load_acquire(&item_aux(it)->references) != 1u + told;
}

bool
pieces_many(const struct store *st, struct item *it)
{
	return item_is_large(it) &&
	    load_relaxed(&item_aux(it)->size) / st->chunk_max >= PIECES_MANY;
}

/* Tells the pieces of the detached item REF, with no lock held, that COPY will be its head; false =
 * another thread has pinned or unlinked it. A hold keeps the pieces meanwhile. Nothing is found by
 * an owner that is not linked yet. */
static bool
head_announce(struct store *st, uint32_t ref, uint32_t copy)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;
	bool held;

	stripe_lock(s);
	held = index_find_ref(st, key.hash, ref, &slot) && !item_pinned(it, false);
	if (held)
		(void)add_relaxed(&item_aux(it)->references, 1);
	stripe_unlock(s);
	lock_assert_below(LOCK_STRIPE);
	if (held)
		pieces_own(st, it, copy);
	return held;
}

bool
item_relocate(struct store *st, uint32_t ref, uint32_t copy)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slab_class *c = queue_class(st, it);
	bool many = pieces_many(st, it), told = many && head_announce(st, ref, copy);
	bool linked, pinned = false;
	struct slot slot;

	ASSERT(item_detached(ref, it) && copy != ref);
	stripe_lock(s);
	linked = index_find_ref(st, key.hash, ref, &slot);
	if (linked)
		pinned = (many && !told) || item_pinned(it, told) ||
		    item_head_size(it) > st->classes[ref_class(st, copy)].chunk_size;
	if (linked && pinned) {
		queue_attach(st, c, ref);
	} else if (linked) {
		stripe_change(s);
		item_transfer(st, ref, copy, slot, told);
	}
	stripe_unlock(s);
	if (told && (pinned || !linked)) {
		pieces_own(st, it, ref);
		item_release(st, ref);
	}
	chunk_free(st, linked && !pinned ? ref : copy);
	if (!linked)
		item_release_detached(st, ref);
	return !pinned;
}

/* The stripe keeps the item in the same queue meanwhile. */
bool
item_try_detach(struct store *st, uint32_t ref)
{
	struct item *it = item_at(st, ref);
	const uint64_t hash = item_key(st, it).hash;
	struct stripe *s = stripe_of(st, hash);
	struct slot slot;
	bool held;

	stripe_lock(s);
	held =
	    index_find_ref(st, hash, ref, &slot) && !item_dead(st, it) && queue_try_detach(st, ref);
	stripe_unlock(s);
	return held;
}

bool
item_try_relocate(struct store *st, uint32_t ref, uint32_t copy)
{
	if (item_try_detach(st, ref))
		return item_relocate(st, ref, copy);
	chunk_free(st, copy);
	return false;
}

/* Copies a piece into a fresh chunk, which becomes a piece when all else is there. */
static void
piece_copy(struct piece *to, const struct piece *from)
{
	store_relaxed(&to->next, load_relaxed(&from->next));
	store_relaxed(&to->prev, load_relaxed(&from->prev));
	store_relaxed(&to->owner, load_relaxed(&from->owner));
	store_relaxed(&to->number, load_relaxed(&from->number));
	store_relaxed(&to->used, load_relaxed(&from->used));
	chunk_write(to->data, from->data, from->used);
	thread_worked += from->used / WORK_COPY;
	store_release(&to->kind, (uint16_t)CHUNK_PIECE);
}

/* Whether REF is a piece of OWNER, which is linked and its stripe locked. The pieces of an earlier
 * item in that chunk were freed before it. The lock keeps REF from being reused between the loads. */
static bool
is_piece_of(struct store *st, uint32_t ref, uint32_t owner)
{
	struct slab_class *c = &st->classes[ref_class(st, ref)];
	const struct piece *piece = piece_at(st, ref);
	bool is;

	lock_take(&c->lock);
	is = load_acquire(&piece->kind) == CHUNK_PIECE && load_relaxed(&piece->nkey) == 0 &&
	    load_relaxed(&piece->owner) == owner;
	lock_release(&c->lock);
	return is;
}

/* Puts COPY in the place of REF; false = REF is no piece of OWNER, or does not fit. */
static bool
piece_replace(struct store *st, uint32_t owner, uint32_t ref, uint32_t copy)
{
	struct item *it = item_at(st, owner);
	struct piece *piece = piece_at(st, ref);
	uint32_t prev = load_relaxed(&piece->prev), next = load_relaxed(&piece->next);
	uint32_t *link;

	if (!is_piece_of(st, ref, owner) ||
	    PIECE_HEADER + piece->used > st->classes[ref_class(st, copy)].chunk_size)
		return false;
	link = prev == 0 ? &item_aux(it)->piece : &piece_at(st, prev)->next;
	ASSERT(load_relaxed(link) == ref);
	piece_copy(piece_at(st, copy), piece);
	seek_forget(st, ref);
	store_relaxed(&piece->owner, 0u);
	store_relaxed(link, copy);
	if (next != 0)
		store_relaxed(&piece_at(st, next)->prev, copy);
	return true;
}

uint32_t
part_owner(const struct store *st, uint32_t ref)
{
	if (load_acquire(&piece_at(st, ref)->kind) == CHUNK_PIECE)
		return load_relaxed(&piece_at(st, ref)->owner);
	return node_owner(st, ref);
}

/* The owner may be gone, and the key read there be that of something else. But what the index names,
 * with the stripe of that key locked, is sound. */
bool
part_relocate(struct store *st, uint32_t ref, uint32_t copy)
{
	const uint32_t owner = part_owner(st, ref);
	struct item *it = item_at(st, owner);
	struct stripe *s;
	struct store_key key;
	struct slot slot;
	bool done;

	if (owner == 0) {
		chunk_free(st, copy);
		return false;
	}
	key = item_key(st, it);
	s = stripe_of(st, key.hash);
	stripe_lock(s);
	done = index_find_ref(st, key.hash, owner, &slot) && item_is_large(it) &&
	    !item_pinned(it, false) &&
	    (piece_replace(st, owner, ref, copy) ||
		(item_is_tree(it) && node_replace(st, owner, ref, copy)));
	if (done) {
		strays_note(st, &st->classes[ref_class(st, copy)], it);
		compact_follow(st, ref, copy);
	}
	stripe_unlock(s);
	chunk_free(st, done ? ref : copy);
	return done;
}
