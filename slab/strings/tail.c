/* slab/strings/tail.c: hides the tails of long keys from those who want only the value.
 *
 * A view shows the last SIZE bytes of what its item stores. A memcached client can write any value
 * under a long name, so an item may be shorter than its tail. Its value is then empty, and its
 * key ends in zeros.
 */
#include "slab/strings/tail.h"
#include "base/progress.h"
#include "slab/compress/value.h"
#include "slab/ref.h"
#include "slab/strings/seek.h"

static size_t
smaller(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* IT has aux. */
static size_t
stored_size(struct item *it)
{
	return item_is_large(it) ? item_aux(it)->size : it->vlen;
}

/* Finds the bytes of IT from OFFSET, which is below its size, to the end of their piece. Returns the
 * cursor of store_pin_next for them. */
static uint32_t
seek(const struct store *st, struct item *it, size_t offset, struct slice *bytes)
{
	uint32_t ref;

	if (!item_is_large(it)) {
		*bytes = slice_of(item_value(it) + offset, it->vlen - offset);
		return 1;
	}
	ref = seek_piece(st, it, offset);
	offset = (uint32_t)offset % piece_capacity(st);
	*bytes = slice_of(piece_at(st, ref)->data + offset, piece_at(st, ref)->used - offset);
	return ref;
}

void
value_write_at(const struct store *st, struct item *it, size_t offset, struct slice bytes)
{
	while (bytes.len > 0) {
		struct slice room;
		const uint32_t ref = seek(st, it, offset, &room);
		char *start = item_is_large(it) ? piece_at(st, ref)->data : item_value(it);
		const size_t n = smaller(room.len, bytes.len);

		chunk_write(start + (room.ptr - start), bytes.ptr, n);
		slice_advance(&bytes, n);
		offset += n;
	}
}

bool
tail_skip(const struct store *st, struct item *it, uint32_t *cursor, const char **data, size_t *len)
{
	const size_t tail_len = key_name_tail_len(slice_of(it->data, it->nkey));
	struct slice bytes;

	if (tail_len >= stored_size(it))
		return false;
	*cursor = seek(st, it, tail_len, &bytes);
	*data = bytes.ptr;
	*len = bytes.len;
	return true;
}

struct store_pin *
pin_for_view(struct store_pin *pin, const struct store_view *view)
{
	if (likely(view->size == stored_size(view->item)))
		return pin;
	return (struct store_pin *)((char *)pin + PIN_HIDES_TAIL);
}

struct store_view
store_view_skip(const struct store_view *view, size_t tail_len)
{
	const size_t hidden = smaller(tail_len, view->size);
	struct store_view rest = *view;

	rest.size -= (uint32_t)hidden;
	if (rest.value != NULL)
		rest.value += hidden;
	if (rest.pin != NULL)
		rest.pin = pin_for_view(rest.pin, &rest);
	return rest;
}

void
store_view_read(
    const struct store *st, const struct store_view *view, size_t offset, char *to, size_t n)
{
	struct slice bytes;
	uint32_t ref;

	ASSERT(offset <= view->size && n <= view->size - offset);
	if (n == 0)
		return;
	if (view->value != NULL) {
		chunk_read(to, view->value + offset, n);
		return;
	}
	ASSERT(view->locked || view->pin != NULL);
	if (item_is_compressed(view->item)) {
		offset += compressed_size(item_value(view->item)) - view->size;
		memcpy(to, compressed_plain(st, view->item, offset + n) + offset, n);
		return;
	}
	ref = seek(st, view->item, stored_size(view->item) - view->size + offset, &bytes);
	while (n > bytes.len) {
		chunk_read(to, bytes.ptr, bytes.len);
		progress_add(bytes.len);
		to += bytes.len;
		n -= bytes.len;
		ref = load_relaxed(&piece_at(st, ref)->next);
		bytes = slice_of(piece_at(st, ref)->data, piece_at(st, ref)->used);
	}
	chunk_read(to, bytes.ptr, n);
}

size_t
store_view_key(
    const struct store *st, const struct store_key *key, const struct store_view *view, char *to)
{
	const struct key_parts parts = key_name_parse(slice_of(key->data, key->len));
	const size_t stored = smaller(parts.tail_len, view->size);

	to = mempcpy(to, parts.head.ptr, parts.head.len);
	store_view_read(st, view, 0, to, stored);
	memset(to + stored, 0, parts.tail_len - stored);
	return parts.head.len + parts.tail_len;
}

enum store_result
store_alloc_value(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, struct slice tail)
{
	struct store_head whole = *head;
	enum store_result result;

	whole.size += tail.len;
	result = store_alloc(st, pending, key, &whole);
	if (result == STORE_OK && tail.len > 0)
		result = store_pending_write(st, pending, tail.ptr, tail.len);
	return result;
}

enum store_result
store_offer_value(struct store *st, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, struct slice tail, const char *value)
{
	enum store_result result;

	if (likely(tail.len == 0))
		return store_offer(st, pending, key, head, value);
	result = store_alloc_value(st, pending, key, head, tail);
	if (result == STORE_OK && head->size > 0)
		result = store_pending_write(st, pending, value, head->size);
	return result;
}
