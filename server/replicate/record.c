/* server/replicate/record.c: see record.h. */
#include "server/replicate/record.h"

#include <assert.h>
#include <endian.h>
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "slab/store.h"

#define MARK_IN_MS 16u

/* Release 0.3.0 takes these bits for hits, which does no harm. */
#define RESERVE_SHIFT 6u

struct record_head {
	uint32_t length;
	uint8_t kind, nkey, marks, warmth;
	uint64_t seqno, stamp, version, expiry;
	uint32_t flags, size, offset, sent;
};

static_assert(sizeof(struct record_head) == RECORD_HEAD, "layout");
static_assert(offsetof(struct record_head, seqno) == 8, "layout");
static_assert(offsetof(struct record_head, flags) == 40, "layout");
static_assert(offsetof(struct record_head, offset) == 48, "layout");

char *
record_write(char *to, const struct record *r)
{
	size_t length = RECORD_HEAD + r->key.len + r->value.len;
	struct record_head head = {.length = htole32((uint32_t)length),
	    .kind = (uint8_t)r->kind,
	    .nkey = (uint8_t)r->key.len,
	    .marks = (uint8_t)(r->marks | (r->in_ms ? MARK_IN_MS : 0)),
	    .warmth = (uint8_t)(r->warmth | r->reserve << RESERVE_SHIFT),
	    .seqno = htole64(r->seqno),
	    .stamp = htole64(r->stamp),
	    .version = htole64(r->version),
	    .expiry = htole64((uint64_t)r->expiry),
	    .flags = htole32(r->flags),
	    .size = htole32(r->size),
	    .offset = htole32(r->offset),
	    .sent = htole32(r->sent)};

	ASSERT(r->key.len > 0 && r->key.len <= STORE_KEY_MAX);
	ASSERT(r->seqno > 0 && r->seqno <= STORE_SEQNO_MAX);
	memcpy(to, &head, sizeof(head));
	memcpy(to + sizeof(head), r->key.ptr, r->key.len);
	return to + sizeof(head) + r->key.len;
}

static bool
is_valid_move(const struct record *r)
{
	return r->offset < STORE_TYPES && r->version != 0 &&
	    r->value.len > key_name_tail_len(r->key) && record_source(r).len <= STORE_KEY_MAX;
}

/* Whether a node may have sent the record. The peer is trusted, but not to be free of faults. */
static ALWAYS_INLINE bool
is_valid(const struct record *r)
{
	if (r->kind < RECORD_SET || r->kind > RECORD_MOVE || r->key.len == 0 ||
	    r->key.len > STORE_KEY_MAX)
		return false;
	if (r->seqno == 0 || r->seqno > STORE_SEQNO_MAX || r->stamp > STORE_SEQNO_MAX ||
	    r->version > STORE_VERSION_MAX || r->expiry < 0 ||
	    (r->marks & ~(STORE_STALE | STORE_WON | STORE_TAGGED)) != 0)
		return false;
	if (r->kind >= RECORD_PATCH)
		return r->size <= STORE_VALUE_MAX && (r->kind == RECORD_PATCH || is_valid_move(r));
	if (r->kind >= RECORD_PACKED && r->kind != RECORD_NOTICE)
		return (r->flags & RECORD_TYPE) != STORE_STRING &&
		    (r->flags & RECORD_TYPE) < STORE_TYPES &&
		    r->value.len >= key_name_tail_len(r->key);
	if (r->kind != RECORD_SET)
		return r->value.len == 0;
	return r->size <= STORE_VALUE_MAX && r->offset <= r->size &&
	    r->value.len <= r->size - r->offset;
}

bool
record_is_valid(const struct record *r)
{
	return is_valid(r);
}

bool
record_read(struct slice *from, struct record *r)
{
	struct record_head head;
	size_t length;

	if (from->len < sizeof(head))
		return false;
	memcpy(&head, from->ptr, sizeof(head));
	length = le32toh(head.length);
	if (length > from->len || length < sizeof(head) + head.nkey)
		return false;
	*r = (struct record){.kind = head.kind,
	    .marks = head.marks & (uint8_t)~MARK_IN_MS,
	    .in_ms = head.marks & MARK_IN_MS,
	    .sent = le32toh(head.sent),
	    .warmth = head.warmth & ((1u << RESERVE_SHIFT) - 1),
	    .reserve = head.warmth >> RESERVE_SHIFT,
	    .key = slice_of(from->ptr + sizeof(head), head.nkey),
	    .seqno = le64toh(head.seqno),
	    .stamp = le64toh(head.stamp),
	    .version = le64toh(head.version),
	    .expiry = (int64_t)le64toh(head.expiry),
	    .flags = le32toh(head.flags),
	    .size = le32toh(head.size),
	    .offset = le32toh(head.offset),
	    .value =
		slice_of(from->ptr + sizeof(head) + head.nkey, length - sizeof(head) - head.nkey)};
	*from = slice_of(from->ptr + length, from->len - length);
	return is_valid(r);
}

struct slice
record_timeless_at(const char *bytes)
{
	uint32_t length;

	memcpy(&length, bytes, sizeof(length));
	return slice_of(bytes,
	    (uint8_t)bytes[offsetof(struct record_head, marks)] & MARK_IN_MS ? 0 : le32toh(length));
}
