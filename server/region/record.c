/* server/region/record.c: see record.h. */
#include "server/region/record.h"

#include "slab/flush.h"

enum { HAS_BASE = 1, HAS_AUTHOR = 2, HAS_BODY = 4, FORMS = 8 };

char *
region_record_begin(struct buffer *to, const struct region_record *r)
{
	const unsigned form = (r->stamp.base != r->stamp.time ? HAS_BASE : 0u) |
	    (r->stamp.author != 0 ? HAS_AUTHOR : 0u) | (r->body.len > 0 ? HAS_BODY : 0u);
	const char head[] = {(char)r->kind, (char)form, (char)r->key.len};

	ASSERT(r->key.len <= STORE_KEY_MAX && r->body.len <= REGION_BODY_MAX);
	buffer_append(to, slice_of(head, sizeof(head)));
	buffer_append_u64(to, r->stamp.time);
	if (form & HAS_BASE)
		buffer_append_u64(to, r->stamp.base);
	if (form & HAS_AUTHOR)
		buffer_append_u64(to, r->stamp.author);
	buffer_append(to, r->key);
	return form & HAS_BODY ? buffer_extend_counted(to, r->body.len) : buffer_extend(to, 0);
}

void
region_record_write(struct buffer *to, const struct region_record *r)
{
	char *body = region_record_begin(to, r);

	if (body != NULL && r->body.len > 0)
		memcpy(body, r->body.ptr, r->body.len);
}

static bool
take(struct slice *from, size_t n, struct slice *bytes)
{
	if (from->len < n)
		return false;
	*bytes = slice_of(from->ptr, n);
	*from = slice_of(from->ptr + n, from->len - n);
	return true;
}

static bool
is_valid(const struct region_record *r)
{
	if (r->stamp.base > r->stamp.time || r->stamp.time > INT64_MAX ||
	    r->body.len > REGION_BODY_MAX)
		return false;
	if (r->kind == REGION_FLUSH)
		return r->key.len <= STORE_PREFIX_MAX && r->body.len == sizeof(uint64_t);
	return r->kind >= REGION_DELETE && r->kind <= REGION_COPY && r->key.len > 0 &&
	    r->key.len <= STORE_KEY_MAX && (r->kind == REGION_DELETE) == (r->body.len == 0);
}

bool
region_record_read(struct slice *from, struct region_record *r)
{
	struct slice head;
	unsigned form;

	*r = (struct region_record){.body = SLICE_LITERAL("")};
	if (!take(from, 3, &head) || !slice_take_u64(from, &r->stamp.time))
		return false;
	r->kind = (uint8_t)head.ptr[0];
	r->stamp.base = r->stamp.time;
	form = (uint8_t)head.ptr[1];
	return form < FORMS && (!(form & HAS_BASE) || slice_take_u64(from, &r->stamp.base)) &&
	    (!(form & HAS_AUTHOR) || slice_take_u64(from, &r->stamp.author)) &&
	    take(from, (uint8_t)head.ptr[2], &r->key) &&
	    (!(form & HAS_BODY) || slice_take_counted(from, &r->body)) && is_valid(r);
}
