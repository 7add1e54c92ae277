/* cluster/logfile.c: see logfile.h. */
#include "cluster/logfile.h"

#include <assert.h>
#include <endian.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "cluster/checksum.h"

/* ---------------------------------------------------------------- the head of a file */

struct wire_head {
	char magic[8];
	uint16_t version, not_version;
	uint8_t purpose, flags;
	uint16_t zero;
	uint64_t id, position, previous, items, bytes, ceiling;
	uint32_t time, wall;
	uint64_t check;
};

static_assert(sizeof(struct wire_head) == LOGFILE_HEAD, "layout");

void
logfile_head_encode(char to[LOGFILE_HEAD], const struct logfile_head *head)
{
	const uint16_t version =
	    head->allows_high_databases ? LOGFILE_VERSION : LOGFILE_VERSION_LOW;
	struct wire_head w = {
	    .version = htole16(version),
	    .not_version = htole16((uint16_t)~version),
	    .purpose = head->purpose,
	    .flags = head->flags,
	    .id = htole64(head->id),
	    .position = htole64(head->position),
	    .previous = htole64(head->previous),
	    .items = htole64(head->items),
	    .bytes = htole64(head->bytes),
	    .ceiling = htole64(head->ceiling),
	    .time = htole32(head->time),
	    .wall = htole32(head->wall),
	};

	memcpy(w.magic, LOGFILE_MAGIC, sizeof(w.magic));
	w.check = htole64(XXH3_64bits(&w, offsetof(struct wire_head, check)));
	memcpy(to, &w, sizeof(w));
}

/* The version is stored twice, so that damage is not taken for a later release. */
static enum logfile_result
check_version(const struct wire_head *w, size_t have)
{
	if (memcmp(w->magic, LOGFILE_MAGIC, have < sizeof(w->magic) ? have : sizeof(w->magic)) != 0)
		return LOGFILE_FOREIGN;
	if (have < offsetof(struct wire_head, purpose))
		return LOGFILE_MORE;
	if ((w->version ^ w->not_version) != UINT16_MAX || w->version == 0)
		return LOGFILE_BAD;
	if (le16toh(w->version) > LOGFILE_VERSION)
		return LOGFILE_NEWER;
	return have < sizeof(*w) ? LOGFILE_MORE : LOGFILE_OK;
}

enum logfile_result
logfile_head_decode(struct logfile_head *head, struct slice bytes)
{
	struct wire_head w = {0};
	enum logfile_result result;

	if (bytes.len > 0)
		memcpy(&w, bytes.ptr, bytes.len < sizeof(w) ? bytes.len : sizeof(w));
	*head = (struct logfile_head){
	    .version = le16toh(w.version),
	    .allows_high_databases = le16toh(w.version) > LOGFILE_VERSION_LOW,
	    .purpose = w.purpose,
	    .flags = w.flags,
	    .id = le64toh(w.id),
	    .position = le64toh(w.position),
	    .previous = le64toh(w.previous),
	    .items = le64toh(w.items),
	    .bytes = le64toh(w.bytes),
	    .ceiling = le64toh(w.ceiling),
	    .time = le32toh(w.time),
	    .wall = le32toh(w.wall),
	};
	result = check_version(&w, bytes.len);
	if (result != LOGFILE_OK)
		return result;
	if (le64toh(w.check) != XXH3_64bits(&w, offsetof(struct wire_head, check)) ||
	    head->ceiling > LOGFILE_SEQNO_MAX)
		return LOGFILE_BAD;
	return LOGFILE_OK;
}

/* ---------------------------------------------------------------- blocks */

struct wire_block {
	char magic[4];
	uint32_t length;
	uint64_t position, synced, ceiling, flushed;
	uint32_t time, wall, flush_at, base;
	uint8_t flags, codec;
	uint16_t phase;
	uint32_t head_check;
	uint64_t check;
};

static_assert(sizeof(struct wire_block) == LOGFILE_BLOCK_HEAD, "layout");

/* Its lower half is the head's check, and all of it seeds the check of the payload. */
static uint64_t
hash_block_head(const struct wire_block *w, uint64_t id)
{
	return XXH3_64bits_withSeed(w, offsetof(struct wire_block, head_check), id);
}

void
logfile_block_seal(char to[LOGFILE_BLOCK_HEAD], const struct logfile_block *block, uint64_t id)
{
	struct wire_block w = {
	    .length = htole32((uint32_t)block->payload.len),
	    .position = htole64(block->position),
	    .synced = htole64(block->synced),
	    .ceiling = htole64(block->ceiling),
	    .flushed = htole64(block->flushed),
	    .time = htole32(block->time),
	    .wall = htole32(block->wall),
	    .flush_at = htole32(block->flush_at),
	    .base = htole32(block->base),
	    .flags = block->flags,
	    .phase = htole16(block->phase),
	};
	uint64_t hash;

	ASSERT(block->payload.len <= LOGFILE_PAYLOAD_MAX);
	memcpy(w.magic, LOGFILE_BLOCK_MAGIC, sizeof(w.magic));
	hash = hash_block_head(&w, id);
	w.head_check = htole32((uint32_t)hash);
	w.check = htole64(checksum_of(block->payload.ptr, block->payload.len, hash));
	memcpy(to, &w, sizeof(w));
}

static bool
is_block_head(const struct wire_block *w, uint64_t id, uint64_t position)
{
	return memcmp(w->magic, LOGFILE_BLOCK_MAGIC, sizeof(w->magic)) == 0 &&
	    le64toh(w->position) == position &&
	    le32toh(w->head_check) == (uint32_t)hash_block_head(w, id) &&
	    le32toh(w->length) <= LOGFILE_PAYLOAD_MAX && w->codec == 0 &&
	    le64toh(w->ceiling) <= LOGFILE_SEQNO_MAX && le64toh(w->flushed) <= LOGFILE_SEQNO_MAX;
}

enum logfile_result
logfile_block_decode(
    struct logfile_block *block, struct slice bytes, uint64_t id, uint64_t position, size_t *used)
{
	struct wire_block w;
	struct slice payload;

	*used = sizeof(w);
	if (bytes.len < sizeof(w))
		return LOGFILE_MORE;
	memcpy(&w, bytes.ptr, sizeof(w));
	if (!is_block_head(&w, id, position))
		return LOGFILE_BAD;
	payload = slice_of(bytes.ptr + sizeof(w), le32toh(w.length));
	*used += payload.len;
	if (bytes.len < *used)
		return LOGFILE_MORE;
	if (le64toh(w.check) != checksum_of(payload.ptr, payload.len, hash_block_head(&w, id)))
		return LOGFILE_BAD;
	*block = (struct logfile_block){
	    .position = position,
	    .payload = payload,
	    .synced = le64toh(w.synced),
	    .phase = le16toh(w.phase),
	    .ceiling = le64toh(w.ceiling),
	    .flushed = le64toh(w.flushed),
	    .time = le32toh(w.time),
	    .wall = le32toh(w.wall),
	    .flush_at = le32toh(w.flush_at),
	    .base = le32toh(w.base),
	    .flags = w.flags,
	};
	return LOGFILE_OK;
}

/* ---------------------------------------------------------------- records */

enum { MARKS_ITEM = 15, MARK_VERSION = 16, MARK_IN_PARTS = 32, WARMTH_SHIFT = 6, CAUSE_SHIFT = 4 };

#define KIND_MS 0x80u

static char *
put_u32(char *to, uint32_t value)
{
	value = htole32(value);
	memcpy(to, &value, sizeof(value));
	return to + sizeof(value);
}

static char *
put_u64(char *to, uint64_t value)
{
	value = htole64(value);
	memcpy(to, &value, sizeof(value));
	return to + sizeof(value);
}

static uint32_t
get_u32(const char *from)
{
	uint32_t value;

	memcpy(&value, from, sizeof(value));
	return le32toh(value);
}

static uint64_t
get_u64(const char *from)
{
	uint64_t value;

	memcpy(&value, from, sizeof(value));
	return le64toh(value);
}

void
logfile_record_fill(char *to, const struct logfile_record *r)
{
	uint8_t *kind = (uint8_t *)to + 4;

	*kind = (uint8_t)(r->kind | r->cause << CAUSE_SHIFT);
	to[5] = (char)r->type;
	to[6] = (char)r->key.len;
	to[7] = (char)((r->marks & MARKS_ITEM) | (r->version != 0 ? MARK_VERSION : 0) |
	    (r->in_parts ? MARK_IN_PARTS : 0) | r->warmth << WARMTH_SHIFT);
	to = put_u32(put_u32(put_u64(to + 8, r->seqno), r->expiry), r->flags);
	if (unlikely(r->version != 0))
		to = put_u64(to, r->version);
	if (unlikely(r->in_parts))
		to = put_u32(put_u32(to, r->size), r->offset);
	if (unlikely(r->ms != 0)) {
		*kind |= KIND_MS;
		*to++ = (char)(r->ms & 0xff);
		*to++ = (char)(r->ms >> 8);
	}
	if (unlikely(r->group != 0)) {
		*kind |= LOGFILE_KIND_GROUP;
		to = put_u32(to, r->group);
	}
	bytes_copy(slice_copy_short(to, r->key), r->value.ptr, r->value.len);
}

char *
logfile_record_encode(char *to, const struct logfile_record *r)
{
	const size_t length = logfile_record_length(r), size = logfile_padded(length);

	ASSERT(size <= LOGFILE_PAYLOAD_MAX && r->key.len <= LOGFILE_KEY_MAX &&
	    r->warmth <= LOGFILE_WARMTH_MAX);
	(void)put_u32(to + size - 4, 0);
	(void)put_u32(to, (uint32_t)length);
	logfile_record_fill(to, r);
	return to + size;
}

static bool
has_valid_parts(const struct logfile_record *r)
{
	const uint64_t end = (uint64_t)r->offset + r->value.len;

	if (r->kind == LOGFILE_EDITS || r->kind == LOGFILE_ENTRIES)
		return end <= r->size;
	if (r->size > LOGFILE_VALUE_MAX)
		return false;
	if (r->kind == LOGFILE_PIECE)
		return r->in_parts && end <= r->size;
	return end == r->size && (r->kind == LOGFILE_PUT || !r->in_parts);
}

static bool
is_valid(const struct logfile_record *r)
{
	if (unlikely(r->kind == LOGFILE_COMMIT))
		return r->group != 0 && r->key.len == 0 && !r->in_parts;
	if (r->kind < LOGFILE_PUT || r->kind > LOGFILE_LEAD ||
	    (r->kind >= LOGFILE_EDITS && r->type == LOGFILE_STRING) || r->seqno > LOGFILE_SEQNO_MAX)
		return false;
	return (r->key.len > 0) == (r->kind < LOGFILE_FLUSH || r->kind >= LOGFILE_EDITS) &&
	    r->key.len <= LOGFILE_KEY_MAX && has_valid_parts(r);
}

/* P has LENGTH bytes, at least LOGFILE_RECORD_HEAD. */
static bool
read_fields(struct logfile_record *r, const char *p, size_t length)
{
	const uint8_t kind = (uint8_t)p[4], nkey = (uint8_t)p[6], marks = (uint8_t)p[7];
	const size_t ms_at = LOGFILE_RECORD_HEAD + ((marks & MARK_VERSION) ? 8u : 0u) +
	    ((marks & MARK_IN_PARTS) ? 8u : 0u);
	const size_t head =
	    ms_at + ((kind & KIND_MS) ? 2u : 0u) + (logfile_record_has_group(p) ? 4u : 0u);

	if (head + nkey > length)
		return false;
	r->kind = (uint8_t)logfile_record_kind(p);
	r->cause = (uint8_t)((kind & ~(KIND_MS | LOGFILE_KIND_GROUP)) >> CAUSE_SHIFT);
	r->type = (uint8_t)p[5];
	r->marks = marks & MARKS_ITEM;
	r->warmth = marks >> WARMTH_SHIFT;
	r->in_parts = marks & MARK_IN_PARTS;
	r->seqno = get_u64(p + 8);
	r->expiry = get_u32(p + 16);
	r->flags = get_u32(p + 20);
	r->version = (marks & MARK_VERSION) ? get_u64(p + LOGFILE_RECORD_HEAD) : 0;
	r->group = logfile_record_has_group(p) ? get_u32(p + head - 4) : 0;
	r->key = slice_of(p + head, nkey);
	r->value = slice_of(p + head + nkey, length - head - nkey);
	r->size = r->in_parts ? get_u32(p + ms_at - 8) : (uint32_t)r->value.len;
	r->offset = r->in_parts ? get_u32(p + ms_at - 4) : 0;
	r->ms = (uint16_t)((kind & KIND_MS) ? (uint8_t)p[ms_at] | (uint8_t)p[ms_at + 1] << 8 : 0);
	return !(kind & KIND_MS) || (r->ms >= 1 && r->ms <= 1000 && r->expiry != 0);
}

enum logfile_result
logfile_record_decode(struct logfile_record *r, struct slice *bytes)
{
	size_t length;

	if (bytes->len < LOGFILE_RECORD_HEAD)
		return LOGFILE_MORE;
	length = get_u32(bytes->ptr);
	if (length < LOGFILE_RECORD_HEAD || length > LOGFILE_PAYLOAD_MAX)
		return LOGFILE_BAD;
	if (bytes->len < logfile_padded(length))
		return LOGFILE_MORE;
	if (!read_fields(r, bytes->ptr, length) || !is_valid(r))
		return LOGFILE_BAD;
	slice_advance(bytes, logfile_padded(length));
	return LOGFILE_OK;
}
