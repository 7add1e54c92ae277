/* server/journal/buffer.c: see buffer.h. */
#include "server/journal/buffer.h"

#include <sys/mman.h>

_Thread_local unsigned buffer_thread __attribute__((tls_model("local-exec")));

static size_t
mapped_size(const struct journal_buffer *b)
{
	return b->size + BUFFER_RECORD_MAX + 4096 + BUFFER_HUGE_PAGE;
}

bool
buffer_init(struct journal_buffer *b, size_t size, size_t step)
{
	const bool is_huge = step % BUFFER_HUGE_PAGE == 0;
	void *bytes;

	ASSERT(size > 2 * step && (size & (size - 1)) == 0 && (step & (step - 1)) == 0);
	*b = (struct journal_buffer){.size = size, .step = step, .threads[0].level = size};
	b->blind_max = size / 32 / BUFFER_THREADS; /* 4 KiB at the default size */
	b->capacity = size - step - b->blind_max * BUFFER_THREADS;
	bytes =
	    mmap(NULL, mapped_size(b), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (bytes == MAP_FAILED)
		return false;
	b->mapping = bytes;
	b->bytes = b->mapping + (-(uintptr_t)bytes & (BUFFER_HUGE_PAGE - 1));
	(void)madvise(b->bytes, size, is_huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
	/* A page fault under the lock of a stripe would delay other requests. */
	b->prefaulted = step != 0 ? step : size;
	for (size_t at = 0; at < b->prefaulted; at += 4096)
		store_relaxed(&b->bytes[at], 0);
	return true;
}

void
journal_buffer_fini(struct journal_buffer *b)
{
	if (b->bytes != NULL)
		(void)munmap(b->mapping, mapped_size(b));
	b->bytes = NULL;
}

uint64_t
buffer_claim_checked(struct journal_buffer *b, size_t size, size_t limit)
{
	static uint64_t numbered; /* atomic */
	uint64_t head = load_relaxed(&b->head), tail, n;

	if (buffer_thread == 0 && (n = add_relaxed(&numbered, 1)) < BUFFER_THREADS)
		buffer_thread = (unsigned)n + 1;
	do {
		tail = load_acquire(&b->tail);
		if (unlikely((head & BUFFER_OVERFLOWED) || head + size > tail + limit))
			return BUFFER_OVERFLOWED;
	} while (!__atomic_compare_exchange_n(
	    &b->head, &head, head + size, true, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED));
	if (buffer_thread != 0)
		b->threads[buffer_thread].level = head + size - tail;
	return head;
}

bool
buffer_put_read(struct journal_buffer *b, const struct logfile_record *r, buffer_reader *read,
    const void *context, size_t limit)
{
	const size_t full_parts = (r->size - 1) / BUFFER_PART_MAX;
	const size_t rest = r->size - full_parts * BUFFER_PART_MAX;
	struct logfile_record part = *r;
	size_t head, stride;
	uint64_t position;

	ASSERT(r->size > 0);
	part.in_parts = true;
	part.value = SLICE_LITERAL("");
	head = logfile_record_length(&part);
	stride = logfile_padded(head + BUFFER_PART_MAX);
	if (!buffer_claim(b, full_parts * stride + logfile_padded(head + rest), limit, &position))
		return false;
	for (size_t i = 0; i <= full_parts; i++, position += stride) {
		const size_t n = i < full_parts ? BUFFER_PART_MAX : rest;

		part.kind = r->kind == LOGFILE_PUT && i < full_parts ? LOGFILE_PIECE : r->kind;
		part.offset = (uint32_t)(i * BUFFER_PART_MAX);
		read(context, part.offset, b->bytes + (position & (b->size - 1)) + head, n);
		buffer_publish(b, position, &part, head + n);
	}
	return true;
}

static void
read_memory(const void *bytes, size_t offset, char *to, size_t n)
{
	memcpy(to, (const char *)bytes + offset, n);
}

bool
buffer_put_parts(struct journal_buffer *b, const struct logfile_record *r, size_t limit)
{
	struct logfile_record whole;

	if (likely(r->value.len <= BUFFER_PART_MAX))
		return buffer_put(b, r, limit);
	whole = *r;
	whole.size = (uint32_t)r->value.len;
	return buffer_put_read(b, &whole, read_memory, r->value.ptr, limit);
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

/* Releases the steps that the tail leaves on its way to TAIL, and prefaults the one after the head's.
 * Before Linux 5.14, the producers fault the pages in. */
static void
move_pages(struct journal_buffer *b, uint64_t tail)
{
	const uint64_t step = b->step;
	const uint64_t next = (load_relaxed(&b->head) & -step) + step;

	for (uint64_t at = b->tail & -step; at + step <= tail; at += step)
		(void)madvise(b->bytes + (at & (b->size - 1)), step, MADV_DONTNEED);
	if (b->prefaulted > next)
		return;
	b->prefaulted = next + step;
#ifdef MADV_POPULATE_WRITE
	(void)madvise(b->bytes + (next & (b->size - 1)), step, MADV_POPULATE_WRITE);
#endif
}

void
buffer_take(struct journal_buffer *b, size_t n)
{
	memset(b->bytes + (b->tail & (b->size - 1)), 0, n);
	if (b->step != 0)
		move_pages(b, b->tail + n);
	store_release(&b->tail, b->tail + n);
}

bool
buffer_discard(struct journal_buffer *b)
{
	const uint64_t abandoned = load_acquire(&b->abandoned); /* so HEAD includes these bytes */
	uint64_t head = load_relaxed(&b->head);
	const uint64_t end = (head & ~(uint64_t)BUFFER_OVERFLOWED) - abandoned;
	unsigned kinds;

	while (b->tail < end) {
		const size_t n = buffer_peek(b, b->size, &kinds).len;

		if (n == 0)
			return false;
		buffer_take(b, n);
	}
	if (head != end) {
		if (!__atomic_compare_exchange_n(&b->head, &head, logfile_padded(head), false,
			__ATOMIC_SEQ_CST, __ATOMIC_RELAXED))
			return false;
		store_release(&b->tail, logfile_padded(head));
		(void)sub_relaxed(&b->abandoned, abandoned);
	}
	return true;
}
