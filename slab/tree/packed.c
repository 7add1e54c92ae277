/* slab/tree/packed.c: see packed.h. */
#include "slab/tree/packed.h"

#include "slab/item.h"

#define RUN_MIN 32u /* entries */

void
packed_detach(struct packed *p)
{
	if (p->is_delayed) {
		memcpy(p->bytes, p->entries, p->cut);
		memcpy(
		    p->bytes + p->cut + p->added, p->entries + p->rest, p->len - p->cut - p->added);
	} else if (p->entries != p->bytes) {
		memcpy(p->bytes, p->entries, p->len);
	}
	p->entries = p->bytes;
	p->is_delayed = false;
}

void
packed_store(struct packed *p, char *to)
{
	uint32_t end;

#if defined(TSAN_BUILD)
	packed_detach(p); /* chunk_write has no form for ranges that overlap */
#endif
	if (!p->is_delayed) {
		if (to != p->entries)
			chunk_write(to, p->entries, p->len);
		return;
	}
	end = p->cut + p->added;
	if (to != p->entries && p->cut > 0)
		chunk_write(to, p->entries, p->cut);
	if (to + end != p->entries + p->rest)
		memmove(to + end, p->entries + p->rest, p->len - end);
	chunk_write(to + p->cut, p->bytes + p->cut, p->added);
}

/* Replaces the bytes from CUT to REST with ADDED. No edit is delayed yet. */
static ALWAYS_INLINE void
replace(struct packed *p, uint32_t cut, uint32_t rest, struct slice added)
{
	const size_t len = p->len - (rest - cut) + added.len;

	ASSERT(len <= sizeof(p->bytes));
	if (p->entries != p->bytes) {
		p->is_delayed = true;
		p->cut = cut;
		p->rest = rest;
		p->added = (uint32_t)added.len;
	} else if (len != p->len && rest < p->len) {
		memmove(p->bytes + cut + added.len, p->bytes + rest, p->len - rest);
	}
	p->len = (uint32_t)len;
	bytes_copy(p->bytes + cut, added.ptr, added.len);
}

/* Whether an entry that begins with HEAD has only a key, and no other head. */
static inline bool
is_short_key(size_t head)
{
	return (head & 0x81) == 0;
}

/* Indexes the entries up to RANK, as long as they have only a short key. While their lengths are the
 * same, no step has to wait for the length before it. */
static inline void
index_run(struct packed *p, const unsigned char *base, uint32_t rank)
{
	uint16_t *offset = p->offsets + p->known, *const last = p->offsets + rank;
	size_t at = *offset;
	const size_t first = base[at];

	if (!is_short_key(first))
		return;
	while (offset < last && base[at] == first)
		*++offset = (uint16_t)(at += 1 + first / 2);
	while (offset < last && is_short_key(base[at]))
		*++offset = (uint16_t)(at += 1 + (size_t)base[at] / 2);
	p->known = (uint32_t)(offset - p->offsets);
}

void
packed_index(struct packed *p, uint32_t rank)
{
	const char *const base = packed_entries(p), *at;
	uint32_t known;

	if (rank > p->known + RUN_MIN)
		index_run(p, (const unsigned char *)base, rank);
	known = p->known;
	at = base + p->offsets[known];
	while (known < rank) {
		const struct entry e = entry_at(at);

		at = e.body + entry_len(e);
		p->offsets[++known] = (uint16_t)(at - base);
	}
	p->known = known;
}

bool
packed_find(struct packed *p, const struct sought *sought, uint32_t *rank)
{
	uint32_t low = 0, high = p->count;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		const struct entry e = packed_entry(p, middle);
		const int order = key_compare(slice_of(e.body, e.key_len), sought);

		if (order == 0) {
			*rank = middle;
			return true;
		}
		low = order < 0 ? middle + 1 : low;
		high = order < 0 ? high : middle;
	}
	*rank = low;
	return false;
}

/* Names that are alike tend to differ at the end. */
static inline bool
has_key(struct entry e, struct slice key)
{
	return e.key_len == key.len &&
	    (key.len == 0 ||
		(e.body[key.len - 1] == key.ptr[key.len - 1] &&
		    memcmp(e.body, key.ptr, key.len) == 0));
}

bool
packed_search(struct packed *p, struct slice key, uint32_t *rank)
{
	const char *const base = packed_entries(p), *at = base;
	uint32_t i = 0;

	while (i < p->count) {
		const struct entry e = entry_at(at);

		if (has_key(e, key))
			break;
		at = e.body + entry_len(e);
		p->offsets[++i] = (uint16_t)(at - base);
	}
	if (i > p->known)
		p->known = i;
	*rank = i;
	return i < p->count;
}

static inline uint32_t
offset_of(struct packed *p, uint32_t rank)
{
	if (rank == p->count)
		return p->len;
	if (rank > p->known)
		packed_index(p, rank);
	return p->offsets[rank];
}

void
packed_splice(struct packed *p, uint32_t rank, uint32_t n, struct slice encoded)
{
	const uint32_t from = offset_of(p, rank), to = offset_of(p, rank + n);

	if (p->is_delayed)
		packed_detach(p);
	replace(p, from, to, encoded);
	p->count = p->count - n + (encoded.len > 0);
	if (p->known > rank)
		p->known = rank;
}

bool
packed_overwrite(struct packed *p, uint32_t rank, struct slice value)
{
	const struct entry e = packed_entry(p, rank);
	const uint32_t at = (uint32_t)(e.body - p->entries) + e.key_len;

	if (e.value_len != value.len)
		return false;
	replace(p, at, at + e.value_len, value);
	return true;
}
