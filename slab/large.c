/* slab/large.c: values that do not fit one chunk: chains of pieces.
 *
 * The pieces of a large value are chunks of the largest class, but for the last, which takes what
 * it needs. The store takes them as the bytes arrive. They are linked both ways, so that the mover
 * can replace one without a walk over all. The item's own chunk holds only the head. In the queues
 * the item stands in the class of its pieces, because evicting it frees their memory.
 */
#include "slab/large.h"
#include "base/progress.h"
#include "slab/alloc.h"
#include "slab/index.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/strings/seek.h"
#include "slab/thread.h"

uint64_t
store_limit(const struct store *st)
{
	return (uint64_t)load_relaxed(&st->pages_limit) << st->page_shift;
}

bool
store_may_hold(const struct store *st, const struct store_pending *pending, size_t n, uint64_t most)
{
	uint64_t all;

	ASSERT(pending->ref != 0 && n <= pending->size - pending->written);
	if (!item_is_large(item_at(st, pending->ref)))
		return true;
	all = load_relaxed(&st->held);
	return all == pending->held || all + n <= most;
}

bool
pieces_admit(struct store *st, const struct store_key *key, size_t size)
{
	struct slab_class *c = slot_class(st, quota_slot(st, key), st->piece_class);

	/* The head and the last piece may need a page each. */
	if (!store_has_pools(st) ||
	    size + (size_t)2 * st->page_size <= quota_capacity(st, c->slot) ||
	    memory_ceiling_covers(st, c->slot))
		return true;
	lock_take(&c->lock);
	c->n.no_memory++;
	lock_release(&c->lock);
	return false;
}

static void
hold(struct store *st, struct store_pending *pending, uint32_t ref)
{
	uint32_t bytes = st->classes[ref_class(st, ref)].chunk_size;

	pending->held += bytes;
	(void)add_relaxed(&st->held, bytes);
}

void
pieces_unhold(struct store *st, struct store_pending *pending)
{
	uint64_t before;

	if (pending->held == 0)
		return;
	before = sub_relaxed(&st->held, pending->held);
	ASSERT(before >= pending->held);
	pending->held = 0;
}

static uint32_t
piece_new(struct store *st, struct store_pending *pending)
{
	uint32_t rest = pending->size - pending->written;
	uint32_t most = piece_capacity(st);
	uint32_t size = PIECE_HEADER + (rest < most ? rest : most);
	uint32_t ref = chunk_alloc(st, quota_class(st, ref_slot(st, pending->ref), size), pending);
	struct piece *piece;

	ASSERT(pending->written < pending->size && pending->ref != 0);
	if (ref == 0)
		return 0;
	progress_add(size);
	hold(st, pending, ref);
	piece = piece_at(st, ref);
	store_relaxed(&piece->next, 0u);
	store_relaxed(&piece->prev, pending->tail);
	store_relaxed(&piece->used, 0u);
	store_relaxed(&piece->number, (uint16_t)(pending->written / most));
	store_relaxed(&piece->owner, pending->ref);
	store_release(&piece->kind, (uint16_t)CHUNK_PIECE);
	if (pending->tail == 0)
		store_relaxed(&item_aux(item_at(st, pending->ref))->piece, ref);
	else
		store_relaxed(&piece_at(st, pending->tail)->next, ref);
	pending->tail = ref;
	if (rest > most)
		chunk_reserve(st, pending);
	return ref;
}

/* Bytes that the last piece can still take. */
static uint32_t
piece_room(const struct store *st, const struct store_pending *pending)
{
	if (pending->tail == 0)
		return 0;
	return piece_capacity(st) - piece_at(st, pending->tail)->used;
}

enum store_result
pieces_write(struct store *st, struct store_pending *pending, const char *data, size_t n)
{
	while (n > 0) {
		uint32_t room = piece_room(st, pending);
		struct piece *piece;
		uint32_t part;

		if (room == 0 && piece_new(st, pending) == 0) {
			store_abort(st, pending);
			return STORE_NO_MEMORY;
		}
		if (room == 0)
			room = piece_room(st, pending);
		piece = piece_at(st, pending->tail);
		part = n < room ? (uint32_t)n : room;
		chunk_write(piece->data + piece->used, data, part);
		store_relaxed(&piece->used, piece->used + part);
		pending->written += part;
		data += part;
		n -= part;
	}
	return STORE_OK;
}

void
pieces_swap_last(struct store *st, uint32_t owner, struct store_pending *pending)
{
	struct aux *aux = item_aux(item_at(st, owner));
	struct aux *other = item_aux(item_at(st, pending->ref));
	const uint32_t last = seek_piece(st, item_at(st, owner), aux->size - 1);
	const uint32_t first = other->piece;
	struct piece *from = piece_at(st, last), *to = piece_at(st, first);

	ASSERT(to->number == from->number && to->used >= from->used);
	chunk_write(to->data, from->data, from->used);
	for (uint32_t p = first; p != 0; p = load_relaxed(&piece_at(st, p)->next))
		store_relaxed(&piece_at(st, p)->owner, owner);
	store_relaxed(&to->prev, from->prev);
	store_relaxed(from->prev == 0 ? &aux->piece : &piece_at(st, from->prev)->next, first);
	seek_forget(st, last);
	store_relaxed(&from->prev, 0u);
	store_relaxed(&from->owner, pending->ref);
	store_relaxed(&other->piece, last);
}

unsigned
pieces_free(struct store *st, uint32_t *first, unsigned most)
{
	unsigned n = 0;

	lock_assert_below(LOCK_STRIPE);
	for (; *first != 0 && n < most; n++) {
		uint32_t next = load_relaxed(&piece_at(st, *first)->next);

		seek_forget(st, *first);
		chunk_free(st, *first);
		*first = next;
	}
	thread_worked += n;
	return n;
}
