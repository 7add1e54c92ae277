/* slab/tree/commit.c: turns an edited structure into a change of its item.
 *
 * A tree with nodes keeps its item. Any other structure does so while it fits its chunk, and otherwise moves to
 * the *spare item*, which is in the making until then.
 */
#include "slab/alloc.h"
#include "slab/compact.h"
#include "slab/entry.h"
#include "slab/keyspace.h"
#include "slab/large.h"
#include "slab/maintenance.h"
#include "slab/observe.h"
#include "slab/pending.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/seqno.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/tree/due.h"
#include "slab/tree/state.h"

#define LIST_STEPS_LOG  2u     /* a growing list has 4 sizes for each doubling */
#define DETOUR_SIZE_MAX 16384u /* see class_on_the_way */
#define DETOUR_PART     128u   /* of a page, that items may use in the class of a detour */

/* What a structure that shrinks may leave unused of its chunk: so many bytes, or such a part. */
#define UNUSED_MIN       24u
#define UNUSED_PART      12u
#define LIST_UNUSED_PART 5u /* a list gets room for pushes */

static inline uint32_t
vlen_of(const struct structure *s)
{
	if (s->form == FORM_PLAIN)
		return (uint32_t)s->tail.len + PACKED_HEADER + s->state->packed.len;
	return structure_has_nodes(s) ? VLEN_LARGE : (uint32_t)s->tail.len + s->state->dense.size;
}

/* The bytes that the item of S takes of its chunk. */
static inline uint32_t
size_with(const struct structure *s, uint32_t vlen)
{
	return value_offset(s->key->len, item_ext_size(EXT_MS), vlen) +
	    (vlen == VLEN_LARGE ? (uint32_t)sizeof(struct tree_head) : vlen);
}

static uint32_t
size_of(const struct structure *s)
{
	return size_with(s, vlen_of(s));
}

static uint32_t
chunk_size_of(const struct store *st, uint32_t ref)
{
	return st->classes[ref_class(st, ref)].chunk_size;
}

/* An item cannot gain or lose its aux. */
static ALWAYS_INLINE bool
item_fits(const struct structure *s, uint32_t ref, uint32_t vlen)
{
	const struct item *it = item_at(s->store, ref);
	const uint32_t own = load_relaxed(&it->vlen);

	return (item_type(it) == s->type ||
		   store_type_family(item_type(it)) == store_type_family(s->type)) &&
	    (own == vlen ||
		(vlen_pinnable(own) == vlen_pinnable(vlen) && own != VLEN_LARGE &&
		    vlen != VLEN_LARGE && size_with(s, vlen) <= chunk_size_of(s->store, ref)));
}

/* ---------------------------------------------------------------- the spare item */

void
spare_item_free(struct structure *s)
{
	if (s->spare_item != 0)
		item_release(s->store, s->spare_item);
	s->spare_item = 0;
}

/* Makes the chunk REF the spare item. For a tree with a tail this allocates. */
static ALWAYS_INLINE bool
spare_item_init(struct structure *s, uint32_t ref, uint32_t vlen)
{
	struct store_pending pending = {.ref = ref, .size = (uint32_t)s->tail.len};
	const struct tree_head empty = {0};

	if (ref == 0)
		return false;
	/* The free chunk still names its successor, which the next structure of this size takes. */
	prefetch_chunk(s->store, load_relaxed(&item_at(s->store, ref)->next), size_with(s, vlen));
	item_init_ext(
	    s->store, &pending, s->key, EXT_MS | (unsigned)s->type << EXT_TYPE_SHIFT, vlen);
	if (vlen == VLEN_LARGE)
		chunk_write(item_tree(item_at(s->store, ref)), &empty, sizeof(empty));
	if (s->tail.len > 0 &&
	    store_pending_write(s->store, &pending, s->tail.ptr, s->tail.len) != STORE_OK)
		return false;
	pieces_unhold(s->store, &pending);
	s->spare_item = ref;
	return true;
}

bool
spare_item_alloc(struct structure *s)
{
	/* Other writers keep growing the structure if this is not the first try. */
	const uint32_t size =
	    size_of(s) + (structure_has_nodes(s) || s->tries < 3 ? 0 : size_of(s) / 2);
	const uint32_t most = s->store->chunk_max;
	struct store_pending work = {0};

	if (s->spare_item != 0 && item_fits(s, s->spare_item, vlen_of(s)))
		return true;
	spare_item_free(s);
	return spare_item_init(s,
	    chunk_alloc(
		s->store, quota_class_of_key(s->store, s->key, size < most ? size : most), &work),
	    vlen_of(s));
}

/* Rounds N up to one of 2^STEPS_LOG sizes for each doubling. */
static inline uint32_t
round_coarsely(uint32_t n, unsigned steps_log)
{
	const uint32_t mask = (UINT32_MAX >> 1 >> __builtin_clz(n)) >> steps_log;

	return (n + mask) & ~mask;
}

static inline bool
allows_detours(const struct store *st)
{
	return !load_relaxed(&st->limit_kept) && !store_has_pools(st);
}

/* Apart from so many KNOWN items. */
static inline bool
is_all_but_empty(const struct slab_class *c, uint32_t known)
{
	return load_relaxed(&c->used) <= c->per_page / DETOUR_PART + known;
}

/* Class 0 if no chunk is that large. SIZE is at most DETOUR_SIZE_MAX. */
static inline const struct slab_class *
detour_for(const struct store *st, uint32_t size)
{
	return &st->classes[class_for(st, round_coarsely(size, 0))];
}

/* The class for a structure of SIZE that will probably move again. It makes a *detour* around a class
 * without pages, to the next power of two, so that a few keys do not leave a page in each class as
 * they grow or shrink. Detours end when items stay in the larger class. */
static inline uint32_t
class_on_the_way(const struct store *st, uint32_t size)
{
	const uint32_t own = class_for(st, size < st->chunk_max ? size : st->chunk_max);
	const struct slab_class *detour;

	if (likely(load_relaxed(&st->classes[own].npages) > 0) || size > DETOUR_SIZE_MAX)
		return own;
	detour = detour_for(st, size);
	return detour->id != 0 && is_all_but_empty(detour, 0) ? detour->id : own;
}

/* Growing structures mostly pass through the classes that they open, and leave their pages all but
 * untouched. A free page needs no prefaulting anyway. */
static inline uint32_t
expect_growth(struct store *st, uint32_t id)
{
	if (unlikely(load_relaxed(&st->classes[id].npages) == 0) &&
	    load_relaxed(&st->pages_held) == load_relaxed(&st->pages_made))
		prefault_forgo(st);
	return id;
}

static inline bool
gets_room(const struct structure *s)
{
	return s->type == STORE_LIST && s->form == FORM_PLAIN;
}

/* The class for S, which has the item IT or none. */
static inline uint32_t
class_of(const struct structure *s, const struct item *it, uint32_t vlen)
{
	if (it == NULL || vlen == VLEN_LARGE || vlen <= it->vlen || !allows_detours(s->store))
		return quota_class_of_key(s->store, s->key, size_with(s, vlen));
	if (gets_room(s))
		vlen = round_coarsely(vlen, LIST_STEPS_LOG);
	return expect_growth(s->store, class_on_the_way(s->store, size_with(s, vlen)));
}

/* spare_item_alloc without eviction, for a caller that holds the stripe. */
static bool
spare_item_take(struct structure *s)
{
	struct store *st = s->store;
	const struct item *it = s->found ? s->entry.view.item : NULL;
	const uint32_t vlen = vlen_of(s);

	if (s->spare_item != 0)
		return item_fits(s, s->spare_item, vlen);
	if (structure_has_nodes(s) && s->tail.len > 0)
		return false;
	return spare_item_init(
	    s, chunk_take_for_item(st, &st->classes[class_of(s, it, vlen)]), vlen);
}

/* ---------------------------------------------------------------- writing the item */

void
tree_give(struct structure *s, uint32_t ref)
{
	const struct tree_head *from = &s->state->tree.head;
	struct tree_head *to = item_tree(item_at(s->store, ref));

	store_relaxed(&to->root, from->root);
	store_relaxed(&to->count, from->count);
	tree_set_bytes(to, tree_bytes(from));
	store_relaxed(&to->longest, from->longest);
	store_relaxed(&to->depth, from->depth);
	if (from->root != 0)
		store_release(&node_at(s->store, from->root)->parent, ref);
}

static ALWAYS_INLINE void
write_item(struct structure *s, uint32_t ref)
{
	struct packed *p = &s->state->packed;
	const uint16_t count = (uint16_t)p->count;
	struct item *it = item_at(s->store, ref);
	char *to = it->data + s->key->len + item_ext_size(EXT_MS);

	if (structure_has_nodes(s)) {
		tree_give(s, ref);
		return;
	}
	store_relaxed(&it->vlen, (uint16_t)vlen_of(s));
	if (s->form == FORM_DENSE) {
		dense_store(&s->state->dense, item_value(it) + s->tail.len);
		return;
	}
	chunk_write(to + s->tail.len, &count, PACKED_HEADER);
	packed_store(p, to + s->tail.len + PACKED_HEADER);
}

/* Gives the linked item REF the size of S. Returns the growth. */
static ALWAYS_INLINE uint64_t
resize(struct structure *s, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(s->store, ref);
	const uint64_t bytes = tree_bytes(&s->state->tree.head);
	uint64_t before, after;

	if (structure_has_nodes(s) ? tree_bytes(item_tree(it)) == bytes : it->vlen == vlen_of(s))
		return 0;
	before = item_asks(it);
	if (structure_has_nodes(s))
		tree_set_bytes(item_tree(it), bytes);
	else
		store_relaxed(&it->vlen, (uint16_t)vlen_of(s));
	after = item_asks(it);
	thread_count_growth(s->store, c->id, item_is_copy(it), after - before);
	if (structure_has_nodes(s))
		sampled_put(s->store, s->key->hash, it);
	return after > before ? after - before : 0;
}

static void
change_type(struct structure *s)
{
	struct item *it = s->entry.view.item;
	const enum tally before = item_tally(it);

	item_set_type(it, s->entry.view.type = s->type);
	keyspace_count(s->store, it, before, item_tally(it));
}

static void
update_item(struct structure *s)
{
	struct slab_class *c = queue_class(s->store, s->entry.view.item);
	uint64_t growth = 0;

	stripe_change(s->entry.view.stripe);
	if (!structure_has_nodes(s) ||
	    memcmp(item_tree(s->entry.view.item), &s->state->tree.head, sizeof(struct tree_head)) !=
		0) {
		growth = resize(s, c, s->entry.view.ref);
		write_item(s, s->entry.view.ref);
	}
	thread_count_set(s->store, c->id, growth);
	if (structure_has_nodes(s) && unlikely(s->state->tree.needs_home))
		queue_move_tree(s->store, s->entry.view.ref, tree_home(&s->state->tree));
	if (unlikely(s->entry.view.type != s->type))
		change_type(s);
	entry_restamp(&s->entry, s->seqno, s->stamp.exptime, s->stamp.ms, s->stamp.marks);
}

static enum structure_result
link_spare_item(struct structure *s)
{
	struct store_pending pending = {.ref = s->spare_item};

	s->spare_item = 0;
	write_item(s, pending.ref);
	if (structure_has_nodes(s))
		store_relaxed(&item_tree(item_at(s->store, pending.ref))->home,
		    (uint8_t)tree_home(&s->state->tree));
	item_set_type(item_at(s->store, pending.ref), s->type);
	item_set_expiry(item_at(s->store, pending.ref), s->stamp.exptime, s->stamp.ms);
	/* The new nodes are the item's now, and are freed with it if the index has no room. */
	s->state->tree.undo.len = 0;
	return entry_put(&s->entry, &pending, s->seqno, 0, s->stamp.marks) ? STRUCTURE_OK
									   : STRUCTURE_NO_MEMORY;
}

static void
delete_item(struct structure *s)
{
	if (!s->entry.found)
		return;
	/* The edits have dropped its nodes. */
	if (s->found && item_is_tree(s->entry.view.item))
		store_relaxed(&item_tree(s->entry.view.item)->root, 0u);
	entry_delete(&s->entry, s->seqno);
}

/* Whether S, which has shrunk, has got a spare item in a smaller class without evicting. It stays on
 * a detour, to which its next growth would return. */
static __attribute__((noinline)) bool
finds_smaller_item(struct structure *s)
{
	struct store *st = s->store;
	const struct slab_class *own = st->classes[ref_class(st, s->entry.view.ref)].first;
	const uint32_t size = size_of(s);
	uint32_t id = quota_class_peek(st, own->slot, size);

	if (allows_detours(st) && size <= DETOUR_SIZE_MAX) {
		if (detour_for(st, size) == own && is_all_but_empty(own, 1))
			return false;
		if (detour_for(st, size)->id < own->id)
			id = class_on_the_way(st, size);
	}
	if (id >= own->id)
		return false;
	if (s->spare_item != 0 || store_has_pools(st))
		return spare_item_take(s);
	return spare_item_init(s, chunk_take_for_item(st, &st->classes[id]), vlen_of(s));
}

static ALWAYS_INLINE bool
stays_in_place(struct structure *s)
{
	const uint32_t ref = s->entry.view.ref, vlen = vlen_of(s);
	const struct item *it = s->entry.view.item;
	uint32_t chunk_size, unused;

	if (!s->found)
		return false;
	if (it->vlen == vlen && s->entry.view.type == s->type)
		return true;
	if (!item_fits(s, ref, vlen))
		return false;
	if (structure_has_nodes(s) || vlen > it->vlen)
		return true;
	compact_expect(s->store, ref);
	chunk_size = chunk_size_of(s->store, ref);
	unused = chunk_size - size_with(s, vlen);
	return unused < UNUSED_MIN ||
	    unused * (gets_room(s) ? LIST_UNUSED_PART : UNUSED_PART) <= chunk_size ||
	    !finds_smaller_item(s);
}

/* A removal needs no memory, so a dense tree that has shrunk may keep its item's aux. */
static bool
stays_padded(struct structure *s)
{
	if (!s->found || s->form != FORM_DENSE || !s->is_tree || vlen_pinnable(vlen_of(s)) ||
	    !item_fits(s, s->entry.view.ref, PIN_MIN + 1))
		return false;
	s->state->dense.size = PIN_MIN + 1 - (uint32_t)s->tail.len;
	compact_expect(s->store, s->entry.view.ref);
	return true;
}

/* For a structure that does not stay as it is. Sets *STAYS, or else S has a spare item. A draft has
 * its form and its item already. */
static __attribute__((noinline)) enum structure_result
find_item(struct structure *s, bool *stays)
{
	if (s->type == STORE_STRING)
		return STRUCTURE_INVALID;
	*stays = !s->state->tree.is_draft && form_compress(s) && stays_in_place(s);
	if (*stays || spare_item_take(s))
		return STRUCTURE_OK;
	*stays = stays_padded(s);
	return *stays ? STRUCTURE_OK : STRUCTURE_AGAIN;
}

enum structure_result
structure_commit(struct structure *s, const struct structure_change *change)
{
	enum structure_result result = STRUCTURE_OK;
	bool stays;

	ASSERT(s->type < STORE_TYPES && s->stamp.seqno <= STORE_SEQNO_MAX);
	if (unlikely(quota_rules(s->store) != NULL) && structure_is_not_shared(s))
		return STRUCTURE_NOT_SHARED;
	if (s->form == FORM_DENSE &&
	    (s->state->dense.is_reshaped || s->type == STORE_EXPIRING_HASH) && !form_settle(s))
		return s->failure;
	stays = s->count > 0 && stays_in_place(s);
	if (s->count > 0 && !stays && (result = find_item(s, &stays)) != STRUCTURE_OK)
		return result;
	if (unlikely(s->state->tree.undo.len > UNDO_LONG))
		undo_unmark(&s->state->tree);
	if (s->stamp.seqno != 0)
		seqno_raise(s->store, s->stamp.seqno);
	s->seqno = s->stamp.seqno != 0 ? s->stamp.seqno : seqno_next(s->store);
	s->entry.origin = s->stamp.origin;
	thread_change = change;
	if (s->count == 0)
		delete_item(s);
	else if (stays)
		update_item(s);
	else
		result = link_spare_item(s);
	thread_change = NULL;
	if (unlikely(s->type == STORE_EXPIRING_HASH) && s->count > 0 && result == STRUCTURE_OK)
		due_note(s->store, s->entry.view.ref);
	return result;
}
