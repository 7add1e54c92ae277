/* slab/flash/move_in.c: loads the value of a stub, or gives the value a new place. */
#include <stdlib.h>

#include "slab/alloc.h"
#include "slab/flash/hooks.h"
#include "slab/index.h"
#include "slab/pending.h"
#include "slab/quota/slot.h"
#include "slab/read.h"
#include "slab/release.h"
#include "slab/relocate.h"
#include "slab/thread.h"

_Thread_local bool thread_loads_value;

/* The item of KEY if it is a stub with PLACE, otherwise 0. The caller holds its stripe. */
static uint32_t
find(const struct store *st, const struct store_key *key, const struct flash_place *place,
    struct slot *slot)
{
	const uint32_t ref = index_find(st, key, slot);
	struct flash_place present;

	if (ref == 0 || !item_is_stub(item_at(st, ref)))
		return 0;
	present = stub_place(item_value(item_at(st, ref)));
	if (present.position != place->position || present.checksum != place->checksum ||
	    present.size != place->size)
		return 0;
	return ref;
}

static unsigned
shared_ext(const struct store *st, uint32_t ref)
{
	return item_ext_kind(item_at(st, ref)) & EXT_SHARED;
}

/* The item was accepted before, so no limit on its size applies. */
static bool
make_item(struct store *st, const struct store_key *key, unsigned ext, const char *value,
    struct store_pending *item)
{
	const uint32_t size = item->size, ext_size = item_ext_size(ext);
	const bool fits_chunk =
	    size < VLEN_LARGE && value_offset(key->len, ext_size, size) + size <= st->chunk_max;
	const uint32_t vlen = fits_chunk ? size : VLEN_LARGE;
	const uint32_t need = value_offset(key->len, ext_size, vlen) + (fits_chunk ? size : 0);

	if ((item->ref = chunk_alloc(st, quota_class_of_key(st, key, need), item)) == 0)
		return false;
	item_init_ext(st, item, key, ext, vlen);
	return store_pending_write(st, item, value, size) == STORE_OK;
}

/* Links the complete ITEM, or frees it. */
static bool
link_item(struct store *st, const struct store_key *key, const struct flash_place *place,
    struct store_pending *item)
{
	struct stripe *s = stripe_of(st, key->hash);
	struct slot slot;
	uint32_t ref;
	bool is_same;

	stripe_lock(s);
	ref = find(st, key, place, &slot);
	if ((is_same = ref != 0 && shared_ext(st, ref) == shared_ext(st, item->ref))) {
		stripe_change(s);
		item_swap(st, key->hash, item->ref, ref, slot, SWAP_ARRIVES);
		item->ref = 0;
	}
	stripe_unlock(s);
	store_abort(st, item);
	return is_same;
}

enum stub_load
store_stub_load(struct store *st, const struct stub *stub, const char *value)
{
	const struct store_key key = stub_key(st, stub);
	struct store_pending item = {.size = stub->place.size};
	struct stripe *s = stripe_of(st, key.hash);
	const uint32_t protected = thread_protected;
	struct slot slot;
	unsigned ext = 0;
	uint32_t ref;
	bool is_made;

	stripe_lock(s);
	if ((ref = find(st, &key, &stub->place, &slot)) != 0)
		ext = shared_ext(st, ref);
	stripe_unlock(s);
	if (ref == 0)
		return LOAD_OUTDATED;
	thread_protected = ref;
	thread_loads_value = true;
	is_made = make_item(st, &key, ext, value, &item);
	thread_loads_value = false;
	thread_protected = protected;
	if (!is_made)
		return store_flash_serves(st, quota_slot(st, &key)) ? LOAD_CROWDED : LOAD_NO_MEMORY;
	return link_item(st, &key, &stub->place, &item) ? LOAD_DONE : LOAD_OUTDATED;
}

bool
store_stub_rewrite(struct store *st, const struct stub *stub, const char *value)
{
	const struct store_key key = stub_key(st, stub);
	struct stripe *s = stripe_of(st, key.hash);
	struct flash_place place;
	struct store_view view;
	bool is_taken = true;
	struct slot slot;
	uint32_t ref;

	stripe_lock(s);
	if ((ref = find(st, &key, &stub->place, &slot)) != 0) {
		item_view(st, ref, &view);
		view.value = value;
		is_taken = st->flash.file.put(st->flash.file.context, &key, &view, &place);
	}
	if (ref != 0 && is_taken) {
		ASSERT(place.size == stub->place.size);
		stripe_change(s);
		stub_set_place(item_value(item_at(st, ref)), &place);
		(void)add_relaxed(&st->flash.totals->bytes_in[place.file], place.size);
		(void)sub_relaxed(&st->flash.totals->bytes_in[stub->place.file], place.size);
		stub_tell(st, &key, ref);
	}
	stripe_unlock(s);
	return is_taken;
}

void
store_load_now(struct store *st, const struct store_key *key)
{
	struct stub stub;
	char *value;

	if (!store_has_flash(st) || !store_find_stub(st, key->hash, &stub))
		return;
	if ((value = st->flash.file.read(st->flash.file.context, &stub.place)) == NULL)
		store_stub_evict(st, &stub, FLASH_EVICTED_ERROR);
	else if (store_stub_load(st, &stub, value) != LOAD_DONE)
		store_stub_evict(st, &stub, FLASH_EVICTED_MEMORY);
	free(value);
}
