/* slab/strings/string_edit.c: finds the edit that a writer makes, and reports it; see string_edit.h. */
#include "base/progress.h"
#include "slab/ref.h"
#include "slab/strings/concat.h"
#include "slab/strings/patch.h"
#include "slab/tree/encoding.h"

/* Spans that are no further apart are shorter as one. */
#define GAP_MAX 2u

#define COMPARED_AT_ONCE 512u

static_assert(STRING_PATCH_MAX == 1 + STRING_EDIT_SPANS * 2 * VARINT_MAX + STRING_EDIT_BYTES_MAX,
    "every reported edit fits");

/* ---------------------------------------------------------------- spans */

/* Makes one span of the span I and the next one. */
static void
join(struct string_edit *edit, uint32_t i)
{
	struct string_span *s = &edit->spans[i];

	ASSERT(i + 1 < edit->count && s[0].begin <= s[1].begin);
	edit->bytes -= s[0].end - s[0].begin + s[1].end - s[1].begin;
	s[0].end = s[0].end > s[1].end ? s[0].end : s[1].end;
	edit->bytes += s[0].end - s[0].begin;
	edit->count--;
	memmove(s + 1, s + 2, (edit->count - i - 1) * sizeof(*s));
}

static void
join_nearest(struct string_edit *edit)
{
	const struct string_span *s = edit->spans;
	uint32_t best = 0;

	for (uint32_t i = 1; i + 1 < edit->count; i++)
		if (s[i + 1].begin - s[i].end < s[best + 1].begin - s[best].end)
			best = i;
	join(edit, best);
}

void
string_edit_add(struct string_edit *edit, size_t offset, size_t n)
{
	struct string_span *s = edit->spans;
	uint32_t i = edit->count;

	ASSERT(edit->count <= STRING_EDIT_SPANS && offset + n <= STORE_VALUE_MAX);
	if (n == 0)
		return;
	for (; i > 0 && s[i - 1].begin > offset; i--)
		s[i] = s[i - 1];
	s[i] = (struct string_span){(uint32_t)offset, (uint32_t)(offset + n)};
	edit->count++;
	edit->bytes += (uint32_t)n;
	if (i > 0 && s[i].begin <= s[i - 1].end + GAP_MAX)
		join(edit, --i);
	while (i + 1 < edit->count && s[i + 1].begin <= s[i].end + GAP_MAX)
		join(edit, i);
	if (edit->count > STRING_EDIT_SPANS)
		join_nearest(edit);
}

/* ---------------------------------------------------------------- comparing two values */

/* A value, followed by endless zeros. */
struct reader {
	struct store_pin *pin; /* NULL if REST has all that is left */
	uint32_t cursor;
	struct slice rest;
};

static void
reader_fill(struct store *st, struct reader *r)
{
	static const char zeros[COMPARED_AT_ONCE];

	if (r->rest.len > 0 ||
	    (r->pin != NULL && store_pin_next(st, r->pin, &r->cursor, &r->rest.ptr, &r->rest.len)))
		return;
	*r = (struct reader){.rest = {zeros, sizeof(zeros)}};
}

static void
add_differences(struct string_edit *edit, size_t offset, const char *a, const char *b, size_t n)
{
	for (size_t begin = 0, end = 0; begin < n; begin = end + 1) {
		for (end = begin; end < n && a[end] != b[end];)
			end++;
		if (end > begin)
			string_edit_add(edit, offset + begin, end - begin);
	}
}

/* Stops once EDIT is too long to be reported. */
static void
compare(
    struct store *st, struct reader old, struct reader new, size_t size, struct string_edit *edit)
{
	for (size_t at = 0, n; at < size && string_edit_is_reported(st, edit, size); at += n) {
		reader_fill(st, &old);
		reader_fill(st, &new);
		n = old.rest.len < new.rest.len ? old.rest.len : new.rest.len;
		n = n < COMPARED_AT_ONCE ? n : COMPARED_AT_ONCE;
		if (memcmp(old.rest.ptr, new.rest.ptr, n) != 0)
			add_differences(edit, at, old.rest.ptr, new.rest.ptr, n);
		slice_advance(&old.rest, n);
		slice_advance(&new.rest, n);
		progress_add(n);
	}
}

static __attribute__((noinline)) void
compare_with_present(struct store *st, const struct store_key *key,
    const struct store_pending *pending, struct string_edit *edit)
{
	const struct reader new = {.pin = (struct store_pin *)item_at(st, pending->ref)};
	struct old_value old;

	if (old_value_take(st, key, &(struct store_put){0}, &old) != STORE_OK)
		return;
	if (old.view.size <= pending->size) {
		const struct slice copy = {old.copy, old.view.pin == NULL ? old.view.size : 0};

		edit->before = old.seqno;
		compare(st, (struct reader){.pin = old.view.pin, .rest = copy}, new, pending->size,
		    edit);
	}
	old_value_release(st, &old);
}

void
string_edit_find(struct store *st, const struct store_key *key, const struct store_pending *pending,
    struct string_edit *edit)
{
	ASSERT(pending->ref != 0 && pending->written == pending->size);
	string_edit_init(edit, 0);
	if (pending->size >= STRING_EDIT_SIZE_MIN && observed(st))
		compare_with_present(st, key, pending, edit);
}

/* ---------------------------------------------------------------- reporting */

const struct structure_change *
patch_encode(struct patch *p, const struct store *st, struct item *it, uint32_t size,
    const struct string_edit *edit)
{
	const struct store_view view = {.size = size, .locked = true, .item = it};
	char *to = p->bytes;
	uint32_t end = 0;

	ASSERT(edit->bytes <= STRING_EDIT_BYTES_MAX && edit->count <= STRING_EDIT_SPANS);
	if (edit->count > 0)
		*to++ = edit->grows_at_front;
	for (const struct string_span *s = edit->spans; s < edit->spans + edit->count; s++) {
		to = varint_put(varint_put(to, s->begin - end), s->end - s->begin);
		store_view_read(st, &view, s->begin, to, s->end - s->begin);
		to += s->end - s->begin;
		end = s->end;
	}
	p->change = (struct structure_change){edit->before, {p->bytes, (size_t)(to - p->bytes)}};
	return &p->change;
}

struct slice
string_patch_of(char *to, bool grows_at_front, uint32_t offset, struct slice bytes)
{
	char *end;

	ASSERT(bytes.len <= STRING_EDIT_BYTES_MAX);
	*to = grows_at_front;
	end = varint_put(varint_put(to + 1, offset), (uint32_t)bytes.len);
	memcpy(end, bytes.ptr, bytes.len);
	return slice_of(to, (size_t)(end - to) + bytes.len);
}

static __attribute__((noinline)) bool
put_reported(struct store_entry *entry, struct store_pending *pending,
    const struct string_edit *edit, uint64_t version, uint8_t marks)
{
	struct store *st = entry->store;
	struct patch patch;
	bool is_put;

	thread_change = patch_encode(&patch, st, item_at(st, pending->ref), pending->size, edit);
	is_put = store_entry_put(entry, pending, version, marks);
	thread_change = NULL;
	return is_put;
}

bool
string_edit_put(struct store_entry *entry, struct store_pending *pending,
    const struct string_edit *edit, uint64_t version, uint8_t marks)
{
	if (string_edit_is_reported(entry->store, edit, pending->size) &&
	    store_entry_has_string(entry) && store_view_seqno(&entry->view) == edit->before)
		return put_reported(entry, pending, edit, version, marks);
	return store_entry_put(entry, pending, version, marks);
}
