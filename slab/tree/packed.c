/* slab/tree/packed.c: see packed.h. */
#include "slab/tree/packed.h"

void
packed_index(struct packed *p, uint32_t rank)
{
	const char *at = p->bytes + p->offsets[p->known];
	uint32_t known = p->known;

	while (known < rank) {
		const struct entry e = entry_at(at);

		at = e.body + entry_len(e);
		p->offsets[++known] = (uint16_t)(at - p->bytes);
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
		const uint64_t word = key_word(e.body, e.key_len);
		int order = word < sought->word ? -1 : 1;

		if (word == sought->word)
			order = key_compare(slice_of(e.body, e.key_len), sought);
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
	const char *at = p->bytes;
	uint32_t i = 0;

	while (i < p->count) {
		const struct entry e = entry_at(at);

		if (has_key(e, key))
			break;
		at = e.body + entry_len(e);
		p->offsets[++i] = (uint16_t)(at - p->bytes);
	}
	if (i > p->known)
		p->known = i;
	*rank = i;
	return i < p->count;
}

static uint32_t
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
	const size_t len = p->len - (to - from) + encoded.len;

	ASSERT(len <= sizeof(p->bytes));
	memmove(p->bytes + from + encoded.len, p->bytes + to, p->len - to);
	bytes_copy(p->bytes + from, encoded.ptr, encoded.len);
	p->len = (uint32_t)len;
	p->count = p->count - n + (encoded.len > 0);
	if (p->known > rank)
		p->known = rank;
}

bool
packed_overwrite(struct packed *p, uint32_t rank, struct slice value)
{
	const struct entry e = packed_entry(p, rank);

	if (e.value_len != value.len)
		return false;
	bytes_copy(p->bytes + (e.body - p->bytes) + e.key_len, value.ptr, value.len);
	return true;
}
