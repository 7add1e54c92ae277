/* slab/pending.c: items in the making. Only their maker sees them until they are linked (entry.c).
 */
#include "slab/pending.h"
#include "slab/alloc.h"
#include "slab/compress/hooks.h"
#include "slab/item_limit.h"
#include "slab/large.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/release.h"
#include "slab/subclass.h"

/* The first value of the hit counter. That of LFU begins where chance comes in, else a new item
 * would always be the next to go. */
static uint8_t
heat_new(const struct store *st, const struct item *it)
{
	return item_is_lfu(st, it) ? LFU_NEW : 0;
}

static ALWAYS_INLINE void
item_init(struct store *st, uint32_t ref, const struct store_key *key,
    const struct store_head *head, unsigned ext, uint32_t vlen)
{
	struct item *it = item_at(st, ref);
	struct aux aux = {.references = 1, .size = (uint32_t)head->size};
	char *p = it->data + key->len;

	version_store(it, ext != 0 ? VERSION_EXT : 0);
	store_relaxed(&it->next, ref);
	store_relaxed(&it->prev, ref);
	/* From here on this is an item: a thread that walks over the page sees that it is in no
	 * queue. */
	store_release(&it->nkey, (uint8_t)key->len);
	store_relaxed(&it->life, expiry_of(head));
	store_relaxed(&it->heat, heat_new(st, it));
	store_relaxed(&it->vlen, (uint16_t)vlen);
	store_relaxed(&it->atime, (uint16_t)load_relaxed(&st->now));
	chunk_write(it->data, key->data, key->len);
	if (ext != 0) {
		store_relaxed((unsigned char *)p, (unsigned char)ext);
		ext_fill(p, head);
		if ((ext & EXT_MS) && !load_relaxed(&st->was_timed))
			store_relaxed(&st->was_timed, true);
	}
	if (vlen_pinnable(vlen))
		chunk_write(aux_at(it, key->len, item_ext_size(ext)), &aux, sizeof(aux));
}

void
item_init_ext(struct store *st, const struct store_pending *pending, const struct store_key *key,
    unsigned ext, uint32_t vlen)
{
	item_init(st, pending->ref, key, &(struct store_head){.size = pending->size}, ext, vlen);
}

static ALWAYS_INLINE enum store_result
alloc(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, bool grows)
{
	unsigned ext = ext_kind_of(head);
	uint32_t ext_size = item_ext_size(ext);
	uint32_t vlen = VLEN_LARGE, need, id;

	ASSERT(key->len > 0 && key->len <= STORE_KEY_MAX);
	*pending = (struct store_pending){.size = (uint32_t)head->size};
	if (item_is_too_large(st, key, head))
		return STORE_TOO_LARGE;
	if (head->size < VLEN_LARGE &&
	    value_offset(key->len, ext_size, (uint32_t)head->size) + head->size <= st->chunk_max)
		vlen = (uint32_t)head->size;
	else if (!pieces_admit(st, key, head->size))
		return STORE_NO_MEMORY;
	need = value_offset(key->len, ext_size, vlen) + (vlen == VLEN_LARGE ? 0 : vlen);
	if (grows && vlen != VLEN_LARGE && !load_relaxed(&st->limit_kept) && !store_has_pools(st))
		need = need + need / SPARE_PART < st->chunk_max ? need + need / SPARE_PART
								: st->chunk_max;
	id = quota_class_of_key(st, key, need);
	pending->ref = store_compresses(st) ? compressor_alloc(st, id, pending, key)
					    : chunk_alloc(st, id, pending);
	if (pending->ref == 0)
		return STORE_NO_MEMORY;
	item_init(st, pending->ref, key, head, ext, vlen);
	return STORE_OK;
}

enum store_result
store_alloc(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head)
{
	return alloc(st, pending, key, head, false);
}

enum store_result
pending_alloc(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, bool grows)
{
	return alloc(st, pending, key, head, grows);
}

bool
store_would_evict(
    const struct store *st, const struct store_key *key, const struct store_head *head)
{
	const uint32_t size = head->size < st->chunk_max ? (uint32_t)head->size : st->chunk_max;
	const uint32_t need = value_offset(key->len, item_ext_size(ext_kind_of(head)), size) + size;
	const struct slab_class *c = &st->classes[quota_class_peek(
	    st, quota_slot(st, key), need < st->chunk_max ? need : st->chunk_max)];

	return class_is_full(st, c) && class_eviction(c) != STORE_EVICT_NONE &&
	    !slot_is_below_min(c->pool) && !subclasses_have_room(st, c);
}

enum store_result
store_offer(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, const char *value)
{
	pending->ref = 0;
	pending->held = 0;
	pending->offer = value;
	pending->head = *head;
	return item_is_too_large(st, key, head) ? STORE_TOO_LARGE : STORE_OK;
}

enum store_result
store_pending_write(struct store *st, struct store_pending *pending, const char *data, size_t n)
{
	struct item *it = item_at(st, pending->ref);

	ASSERT(pending->ref != 0 && n <= pending->size - pending->written);
	if (item_is_large(it))
		return pieces_write(st, pending, data, n);
	chunk_write(item_value(it) + pending->written, data, n);
	pending->written += (uint32_t)n;
	return STORE_OK;
}

void
store_abort(struct store *st, struct store_pending *pending)
{
	pieces_unhold(st, pending);
	if (pending->ref != 0)
		item_release(st, pending->ref);
	pending->ref = 0;
}

void
store_restrict_item_size(struct store *st, bool is_on)
{
	store_relaxed(&st->restricts_items, is_on);
}
