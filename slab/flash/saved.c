/* slab/flash/saved.c: stubs that outlive their process, in a memory file or in a journal.
 *
 * A journal's record is the file's id in 8 bytes, little endian, followed by the stub's bytes.
 */
#include <endian.h>

#include "slab/alloc.h"
#include "slab/flash/hooks.h"
#include "slab/pending.h"
#include "slab/quota/slot.h"

#define ID_SIZE sizeof(uint64_t)

static_assert(STUB_RECORD_MAX == ID_SIZE + STUB_HEAD + STUB_TAIL_MAX, "layout");
static_assert(FLASH_FILES_MAX <= 32, "a set of files has 32 bits");

/* ---------------------------------------------------------------- a memory file */

struct found {
	uint32_t files; /* a bit for each file that is gone */
	unsigned count;
	struct stub stubs[16];
	bool has_more;
};

static void
collect(void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	struct found *found = context;

	(void)slab_class;
	if (!store_view_is_stub(view) || !(found->files >> store_view_place(view).file & 1))
		return;
	if (found->count < sizeof(found->stubs) / sizeof(found->stubs[0]))
		stub_of(&found->stubs[found->count++], key, view);
	else
		found->has_more = true;
}

/* Dead stubs stay, but nothing reads their values. */
static uint64_t
evict_stubs_of(struct store *st, uint32_t files)
{
	uint64_t cursor = 0, evicted = 0;
	struct found found = {.files = files};
	bool goes_on;

	do {
		const uint64_t before = cursor;

		found.count = 0;
		found.has_more = false;
		goes_on = store_walk(st, &cursor, collect, &found);
		for (unsigned i = 0; i < found.count; i++)
			store_stub_evict(st, &found.stubs[i], FLASH_EVICTED_ERROR);
		evicted += found.count;
		if (found.has_more)
			cursor = before;
	} while (goes_on || found.has_more);
	return evicted;
}

uint64_t
store_flash_attach(
    struct store *st, const struct store_flash *flash, const uint64_t ids[FLASH_FILES_MAX])
{
	const struct slice saved = store_section(st, STORE_SECTION_STUBS);
	uint64_t *own = st->flash.totals->ids;
	uint32_t gone = 0;

	ASSERT(flash == NULL || (flash->value_min > 0 && flash->value_max <= STUB_VALUE_MAX));
	if (flash != NULL) {
		st->flash.file = *flash;
		memcpy(own, ids, sizeof(st->flash.totals->ids));
	}
	for (unsigned n = 0; n < FLASH_FILES_MAX && (n + 1) * ID_SIZE <= saved.len; n++)
		if (memcmp(saved.ptr + n * ID_SIZE, &own[n], ID_SIZE) != 0)
			gone |= 1u << n;
	return gone != 0 ? evict_stubs_of(st, gone) : 0;
}

struct slice
stubs_section(const struct store *st)
{
	const uint64_t *ids = st->flash.totals->ids;
	size_t count = FLASH_FILES_MAX;

	while (count > 1 && ids[count - 1] == 0)
		count--;
	return slice_of((const char *)ids, store_flash_stats(st).items > 0 ? count * ID_SIZE : 0);
}

/* ---------------------------------------------------------------- a journal */

size_t
stub_encode(const struct store *st, const struct store_view *view, char to[STUB_RECORD_MAX])
{
	const uint64_t id = htole64(st->flash.totals->ids[store_view_place(view).file]);
	struct item *it = view->item;

	ASSERT(view->locked && item_is_stub(it) && ID_SIZE + it->vlen <= STUB_RECORD_MAX);
	memcpy(mempcpy(to, &id, ID_SIZE), item_value(it), it->vlen);
	return ID_SIZE + it->vlen;
}

static bool
is_usable(const struct store *st, const struct store_key *key, struct slice record)
{
	const size_t tail_len = key_name_tail_len(slice_of(key->data, key->len));
	struct flash_place place;
	uint64_t id;

	if (!store_has_flash(st) || tail_len > STUB_TAIL_MAX ||
	    record.len != ID_SIZE + STUB_HEAD + tail_len || record.ptr[ID_SIZE] != 0)
		return false;
	place = stub_place(record.ptr + ID_SIZE);
	id = htole64(st->flash.totals->ids[place.file]);
	return id != 0 && memcmp(record.ptr, &id, ID_SIZE) == 0 && place.size > tail_len &&
	    st->flash.file.has(st->flash.file.context, &place);
}

enum store_result
stub_restore(struct store *st, const struct store_key *key, const struct store_head *head,
    const struct store_former *former, struct slice record)
{
	const unsigned ext = ext_kind_of(head) | EXT_COMPRESSED;
	struct store_pending pending = {0};
	enum store_result result;
	struct item *it;
	uint32_t need;

	if (!is_usable(st, key, record))
		return STORE_NOT_FOUND;
	slice_advance(&record, ID_SIZE);
	pending.size = pending.written = (uint32_t)record.len;
	need = value_offset(key->len, item_ext_size(ext), pending.size) + pending.size;
	if ((pending.ref = chunk_alloc(st, quota_class_of_key(st, key, need), &pending)) == 0)
		return STORE_NO_MEMORY;
	it = item_at(st, pending.ref);
	item_init_ext(st, &pending, key, ext, pending.size);
	ext_fill(it->data + key->len, head);
	store_relaxed(&it->life, expiry_of(head));
	chunk_write(item_value(it), record.ptr, record.len);
	if ((result = store_restore(st, key, &pending, former)) == STORE_OK)
		stub_count(st, it, 1);
	return result;
}
