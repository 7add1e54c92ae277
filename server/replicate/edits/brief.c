/* server/replicate/edits/brief.c: see brief.h. */
#include "server/replicate/edits/brief.h"

#include <assert.h>
#include <string.h>

#include "base/assert.h"

#define NUMBER_MAX 10u /* bytes */

/* The frequent ones come first, so that the mask has one byte. */
enum brief_number {
	BRIEF_KIND,
	BRIEF_KEY_LEN,
	BRIEF_EPOCH,
	BRIEF_SEQNO,
	BRIEF_VERSION, /* XOR the sequence number, in a patch */
	BRIEF_SIZE,
	BRIEF_EXPIRY,
	BRIEF_STAMP, /* XOR the sequence number */
	BRIEF_IN_MS,
	BRIEF_SENT,
	BRIEF_MARKS,
	BRIEF_FLAGS,
	BRIEF_RESERVE,
	BRIEF_NUMBERS
};

static char *
put_number(char *to, uint64_t n)
{
	for (; n >= 0x80; n >>= 7)
		*to++ = (char)(n | 0x80);
	*to = (char)n;
	return to + 1;
}

static bool
take_number(struct slice *from, uint64_t *n)
{
	*n = 0;
	for (size_t i = 0; i < NUMBER_MAX && i < from->len; i++) {
		const uint8_t byte = (uint8_t)from->ptr[i];

		*n |= (uint64_t)(byte & 0x7f) << 7 * i;
		if (byte < 0x80) {
			slice_advance(from, i + 1);
			return true;
		}
	}
	return false;
}

/* The VERSION of a patch is its base, which is usually just below SEQNO. */
static uint64_t
version_origin(uint64_t kind, uint64_t seqno)
{
	return kind == RECORD_PATCH ? seqno : 0;
}

size_t
brief_write(char to[BRIEF_MAX], const struct record *r, uint64_t epoch)
{
	const uint64_t numbers[BRIEF_NUMBERS] = {[BRIEF_KIND] = r->kind,
	    [BRIEF_KEY_LEN] = r->key.len,
	    [BRIEF_EPOCH] = epoch,
	    [BRIEF_SEQNO] = r->seqno,
	    [BRIEF_VERSION] = r->version ^ version_origin(r->kind, r->seqno),
	    [BRIEF_SIZE] = r->size,
	    [BRIEF_EXPIRY] = (uint64_t)r->expiry,
	    [BRIEF_STAMP] = r->stamp ^ r->seqno,
	    [BRIEF_IN_MS] = r->in_ms,
	    [BRIEF_SENT] = r->sent,
	    [BRIEF_MARKS] = r->marks,
	    [BRIEF_FLAGS] = r->flags,
	    [BRIEF_RESERVE] = r->reserve};
	uint64_t mask = 0;
	size_t size;
	char *p;

	static_assert((1 + BRIEF_NUMBERS) * NUMBER_MAX <= BRIEF_MAX, "the numbers fit");
	ASSERT(r->offset == 0 && r->warmth == 0);
	for (unsigned i = 0; i < BRIEF_NUMBERS; i++)
		mask |= (uint64_t)(numbers[i] != 0) << i;
	for (p = put_number(to, mask); mask != 0; mask &= mask - 1)
		p = put_number(p, numbers[__builtin_ctzll(mask)]);
	if ((size = (size_t)(p - to) + r->key.len + r->value.len) > BRIEF_MAX)
		return 0;
	memcpy(mempcpy(p, r->key.ptr, r->key.len), r->value.ptr, r->value.len);
	return size;
}

bool
brief_read(struct slice bytes, struct record *r, uint64_t *epoch)
{
	uint64_t n[BRIEF_NUMBERS] = {0}, mask;

	if (!take_number(&bytes, &mask) || mask >> BRIEF_NUMBERS != 0)
		return false;
	for (; mask != 0; mask &= mask - 1)
		if (!take_number(&bytes, &n[__builtin_ctzll(mask)]))
			return false;
	if (!brief_suits(n[BRIEF_KIND]) || n[BRIEF_KEY_LEN] > bytes.len || n[BRIEF_IN_MS] > 1 ||
	    n[BRIEF_RESERVE] > 3 || n[BRIEF_MARKS] > UINT8_MAX ||
	    (n[BRIEF_SIZE] | n[BRIEF_SENT] | n[BRIEF_FLAGS]) > UINT32_MAX)
		return false;
	*epoch = n[BRIEF_EPOCH];
	*r = (struct record){.kind = (enum record_kind)n[BRIEF_KIND],
	    .key = slice_of(bytes.ptr, n[BRIEF_KEY_LEN]),
	    .seqno = n[BRIEF_SEQNO],
	    .version = n[BRIEF_VERSION] ^ version_origin(n[BRIEF_KIND], n[BRIEF_SEQNO]),
	    .size = (uint32_t)n[BRIEF_SIZE],
	    .expiry = (int64_t)n[BRIEF_EXPIRY],
	    .stamp = n[BRIEF_STAMP] ^ n[BRIEF_SEQNO],
	    .in_ms = n[BRIEF_IN_MS] != 0,
	    .sent = (uint32_t)n[BRIEF_SENT],
	    .marks = (uint8_t)n[BRIEF_MARKS],
	    .flags = (uint32_t)n[BRIEF_FLAGS],
	    .reserve = (uint8_t)n[BRIEF_RESERVE],
	    .value = slice_of(bytes.ptr + n[BRIEF_KEY_LEN], bytes.len - n[BRIEF_KEY_LEN])};
	return record_is_valid(r);
}
