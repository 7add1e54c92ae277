/* server/journal/buffer.c: see buffer.h. */
#include "server/journal/buffer.h"

#include <sys/mman.h>

static size_t
mapped_size(const struct journal_buffer *b)
{
	return b->size + BUFFER_RECORD_MAX + 4096;
}

bool
buffer_init(struct journal_buffer *b, size_t size)
{
	void *bytes;

	ASSERT(size > 0 && (size & (size - 1)) == 0);
	*b = (struct journal_buffer){.size = size};
	bytes =
	    mmap(NULL, mapped_size(b), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (bytes == MAP_FAILED)
		return false;
	b->bytes = bytes;
	/* A page fault under the lock of a stripe would delay other requests. */
	(void)madvise(bytes, size, MADV_HUGEPAGE);
	for (size_t at = 0; at < size; at += 4096)
		store_relaxed(&b->bytes[at], 0);
	return true;
}

void
journal_buffer_fini(struct journal_buffer *b)
{
	if (b->bytes != NULL)
		(void)munmap(b->bytes, mapped_size(b));
	b->bytes = NULL;
}

bool
buffer_put_parts(struct journal_buffer *b, const struct logfile_record *r, size_t limit)
{
	struct logfile_record part = *r;
	size_t full_parts, size;
	uint64_t position;

	if (likely(r->value.len <= BUFFER_PART_MAX))
		return buffer_put(b, r, limit);
	full_parts = (r->value.len - 1) / BUFFER_PART_MAX;
	part.in_parts = true;
	part.size = (uint32_t)r->value.len;
	part.value.len -= full_parts * BUFFER_PART_MAX;
	size = logfile_record_size(&part);
	part.value.len = BUFFER_PART_MAX;
	if (!buffer_claim(b, size + full_parts * logfile_record_size(&part), limit, &position))
		return false;
	for (size_t i = 0; i <= full_parts; i++) {
		part.offset = (uint32_t)(i * BUFFER_PART_MAX);
		part.value = slice_of(r->value.ptr + part.offset,
		    i < full_parts ? BUFFER_PART_MAX : part.size - part.offset);
		buffer_publish(b, position, &part, logfile_record_length(&part));
		position += logfile_record_size(&part);
	}
	return true;
}

void
buffer_overflow(struct journal_buffer *b)
{
	if (!buffer_has_overflowed(b))
		(void)__atomic_fetch_or(&b->head, BUFFER_OVERFLOWED, __ATOMIC_SEQ_CST);
}

struct slice
buffer_peek(const struct journal_buffer *b, size_t most, unsigned *kinds)
{
	const size_t offset = b->tail & (b->size - 1);
	const size_t reserved = buffer_used(b) & ~(size_t)BUFFER_OVERFLOWED;
	const char *first = b->bytes + offset;
	unsigned found = 0;
	size_t n = 0;

	while (n < reserved && offset + n < b->size) {
		const size_t size = logfile_padded(
		    le32toh(load_acquire((const uint32_t *)(const void *)(first + n))));

		if (size == 0 || (n > 0 && n + size > most))
			break;
		__builtin_prefetch(first + n + 1024);
		found |= 1u << logfile_record_kind(first + n) | logfile_record_has_group(first + n);
		n += size;
	}
	*kinds = found;
	return slice_of(first, n);
}

void
buffer_take(struct journal_buffer *b, size_t n)
{
	memset(b->bytes + (b->tail & (b->size - 1)), 0, n);
	store_release(&b->tail, b->tail + n);
}

bool
buffer_discard(struct journal_buffer *b)
{
	const uint64_t head = load_relaxed(&b->head), end = head & ~(uint64_t)BUFFER_OVERFLOWED;
	unsigned kinds;

	while (b->tail < end) {
		const size_t n = buffer_peek(b, b->size, &kinds).len;

		if (n == 0)
			return false;
		buffer_take(b, n);
	}
	if (head != end) {
		store_release(&b->tail, logfile_padded(head));
		store_release(&b->head, logfile_padded(head));
	}
	return true;
}
