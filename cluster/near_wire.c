/* cluster/near_wire.c: see near_wire.h. */
#include "cluster/near_wire.h"

#include <endian.h>
#include <string.h>

#include "base/assert.h"
#include "base/key_name.h"

/* Groups of fields. */
enum { ASKED = 1, NUMBER = 2, LENGTH = 4, READS = 8, ITEM = 16, WHY = 32, KEY = 64, USER = 128 };

static const uint8_t fields_of[NEAR_KINDS] = {
    [NEAR_NAME] = KEY,
    [NEAR_FETCH] = ASKED | KEY | USER,
    [NEAR_RENEW] = ASKED | READS,
    [NEAR_ACK] = NUMBER,
    [NEAR_DROP] = KEY,
    [NEAR_HEAT] = NUMBER | KEY,
    [NEAR_COPY] = ASKED | ITEM | KEY,
    [NEAR_REFUSED] = ASKED | WHY | KEY,
    [NEAR_LEASE] = ASKED | LENGTH,
    [NEAR_INVALIDATE] = NUMBER | KEY,
    [NEAR_RESET] = NUMBER,
};

size_t
near_wire_size(const struct near_message *m)
{
	const unsigned has = fields_of[m->kind];

	return 1 + 8 * (size_t)__builtin_popcount(has & (ASKED | NUMBER | LENGTH)) +
	    (has & READS ? 16u : 0u) + (has & ITEM ? 28 + m->value.len : 0) +
	    (has & WHY ? 1u : 0u) + (has & KEY ? 1 + m->key.len : 0) +
	    (has & USER ? 1 + m->user.len : 0);
}

/* ---------------------------------------------------------------- writing */

static char *
put_number(char *p, uint64_t number, size_t width)
{
	const uint64_t bytes = htole64(number);

	return mempcpy(p, &bytes, width);
}

static char *
put_bytes(char *p, struct slice bytes, size_t width)
{
	ASSERT(bytes.len < UINT64_C(1) << 8 * width);
	p = put_number(p, bytes.len, width);
	return bytes.ptr != NULL ? mempcpy(p, bytes.ptr, bytes.len) : p + bytes.len;
}

char *
near_wire_put(char *p, const struct near_message *m)
{
	const unsigned has = fields_of[m->kind];

	*p++ = (char)m->kind;
	if (has & ASKED)
		p = put_number(p, m->asked_at, 8);
	if (has & NUMBER)
		p = put_number(p, m->number, 8);
	if (has & LENGTH)
		p = put_number(p, m->length, 8);
	if (has & READS)
		p = put_number(put_number(p, m->hits, 8), m->misses, 8);
	if (has & ITEM) {
		p = put_number(put_number(p, m->version, 8), m->ttl_ms, 8);
		p = put_number(put_number(p, m->flags, 4), m->ms, 2);
		*p++ = (char)m->type;
		*p++ = (char)m->marks;
	}
	if (has & WHY)
		*p++ = (char)m->why;
	if (has & KEY)
		p = put_bytes(p, m->key, 1);
	if (has & USER)
		p = put_bytes(p, m->user, 1);
	return has & ITEM ? put_bytes(p, m->value, 4) : p;
}

/* ---------------------------------------------------------------- reading */

/* After a failure, all fields read as zero. */
struct reader {
	struct slice rest;
	bool failed;
};

static struct slice
take(struct reader *r, size_t n)
{
	struct slice bytes;

	r->failed |= n > r->rest.len;
	if (r->failed)
		return SLICE_LITERAL("");
	bytes = slice_of(r->rest.ptr, n);
	slice_advance(&r->rest, n);
	return bytes;
}

static uint64_t
take_number(struct reader *r, size_t width)
{
	const struct slice bytes = take(r, width);
	uint64_t number = 0;

	memcpy(&number, bytes.ptr, bytes.len);
	return le64toh(number);
}

static void
take_fields(struct reader *r, unsigned has, struct near_message *m)
{
	if (has & ASKED)
		m->asked_at = take_number(r, 8);
	if (has & NUMBER)
		m->number = take_number(r, 8);
	if (has & LENGTH)
		m->length = take_number(r, 8);
	if (has & READS) {
		m->hits = take_number(r, 8);
		m->misses = take_number(r, 8);
	}
	if (has & ITEM) {
		m->version = take_number(r, 8);
		m->ttl_ms = take_number(r, 8);
		m->flags = (uint32_t)take_number(r, 4);
		m->ms = (uint16_t)take_number(r, 2);
		m->type = (uint8_t)take_number(r, 1);
		m->marks = (uint8_t)take_number(r, 1);
	}
	if (has & WHY)
		m->why = (uint8_t)take_number(r, 1);
	if (has & KEY)
		m->key = take(r, (size_t)take_number(r, 1));
	if (has & USER)
		m->user = take(r, (size_t)take_number(r, 1));
	if (has & ITEM)
		m->value = take(r, (size_t)take_number(r, 4));
}

bool
near_wire_take(struct slice *body, struct near_message *m)
{
	struct reader r = {*body, false};
	const uint64_t kind = take_number(&r, 1);

	if (kind >= NEAR_KINDS)
		return false;
	*m = (struct near_message){.kind = (enum near_kind)kind};
	take_fields(&r, fields_of[kind], m);
	*body = r.rest;
	return !r.failed && (!(fields_of[kind] & KEY) || m->key.len - 1 < KEY_NAME_MAX) &&
	    m->why < NEAR_REFUSALS && m->value.len <= NEAR_VALUE_MAX;
}
