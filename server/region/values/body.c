/* server/region/values/body.c: see body.h. */
#include "server/region/values/body.h"

#include <endian.h>

#define EXPIRY_MAX (UINT64_C(1) << 62)

static char *
put_u64(char *to, uint64_t number)
{
	number = htole64(number);
	return mempcpy(to, &number, sizeof(number));
}

char *
body_begin(struct buffer *to, struct region_record record, const struct body *b)
{
	const bool is_part = b->bytes.len != b->size, is_copy = record.kind == REGION_COPY;
	const uint32_t flags = htole32(b->flags);
	char *p;

	record.body.len = 14u + (is_part ? 8u : 0u) + (is_copy ? 8u : 0u) + b->bytes.len;
	if ((p = region_record_begin(to, &record)) == NULL)
		return NULL;
	*p++ = (char)b->type;
	*p++ = (char)(b->bits | (is_part ? BODY_PART : 0u));
	p = put_u64(mempcpy(p, &flags, sizeof(flags)), b->expiry);
	if (is_part)
		p = put_u64(p, b->size | (uint64_t)b->offset << 32);
	return is_copy ? put_u64(p, b->changed) : p;
}

static bool
is_valid(const struct region_record *record, const struct body *b)
{
	if (b->bits >= BODY_BITS || b->expiry > EXPIRY_MAX || b->offset + b->bytes.len > b->size)
		return false;
	if (record->kind == REGION_TOUCH)
		return b->size == 0 && (!(b->bits & BODY_LIMIT) || b->expiry > 0);
	if (b->type == STORE_STRING)
		return b->size <= STORE_VALUE_MAX && !(b->bits & BODY_LIMIT);
	return b->type < STORE_TYPES && b->type != STORE_STREAM && !(b->bits & BODY_LIMIT) &&
	    b->size <= BODY_STRUCTURE_MAX && b->size > key_name_tail_len(record->key);
}

bool
body_read(const struct region_record *record, struct body *b)
{
	struct slice from = record->body;
	uint64_t extent = 0;

	if (from.len < 6)
		return false;
	*b = (struct body){.type = (uint8_t)from.ptr[0], .bits = (uint8_t)from.ptr[1]};
	memcpy(&b->flags, from.ptr + 2, sizeof(b->flags));
	b->flags = le32toh(b->flags);
	slice_advance(&from, 6);
	if (!slice_take_u64(&from, &b->expiry) ||
	    ((b->bits & BODY_PART) && !slice_take_u64(&from, &extent)) ||
	    (record->kind == REGION_COPY && !slice_take_u64(&from, &b->changed)))
		return false;
	b->bytes = from;
	b->size = (uint32_t)(b->bits & BODY_PART ? extent : from.len);
	b->offset = (uint32_t)(extent >> 32);
	return is_valid(record, b);
}

/* Whole seconds stay whole, so that the item needs no room for milliseconds at the follower either. */
void
body_set_expiry(struct body *b, const struct clock *clock, const struct store_view *view)
{
	int64_t unix_ms = clock_epoch_ms(clock) + (int64_t)store_view_expiry(view);

	if (view->exptime == 0)
		return;
	if (view->ms == 0) {
		b->bits |= BODY_SECONDS;
		unix_ms = (load_relaxed(&clock->wall_zero) + view->exptime) * 1000;
	}
	b->expiry = unix_ms > 0 ? (uint64_t)unix_ms : 1;
}

struct store_head
body_head(const struct body *b, const struct clock *clock)
{
	struct store_head head = {
	    .flags = b->flags, .size = b->size, .tagged = (b->bits & BODY_TAGGED) != 0};
	const int64_t zero =
	    b->bits & BODY_SECONDS ? load_relaxed(&clock->wall_zero) * 1000 : clock_epoch_ms(clock);
	const int64_t at = (int64_t)b->expiry - zero;

	if (b->expiry != 0)
		store_head_expire(&head, at > 0 ? (uint64_t)at : 1);
	if (b->bits & BODY_SECONDS)
		head.ms = 0;
	return head;
}
