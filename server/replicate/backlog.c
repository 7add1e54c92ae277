/* server/replicate/backlog.c: see backlog.h. */
#include "server/replicate/backlog.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/progress.h"

#define FITTED_MAX ((size_t)1 << 30)

/* The ring is larger than the CPU's cache, so an append prefetches this far ahead. */
#define PREFETCH_BYTES 512u
#define LINE_BYTES     64u

static_assert(offsetof(struct backlog_entry, seqno) == 8, "layout");
static_assert(offsetof(struct backlog_entry, key) == 40, "layout");

bool
backlog_init(struct backlog *b, size_t bytes)
{
	size_t size = BACKLOG_SIZE_MIN;

	while (size * 2 <= bytes)
		size *= 2;
	memset(b, 0, sizeof(*b));
	b->mask = size - 1;
	b->ring = malloc(size);
	return b->ring != NULL;
}

void
backlog_fini(struct backlog *b)
{
	free(b->ring);
	b->ring = NULL;
}

/* The end of a larger ring is also an end of the smaller one, so no entry wraps. */
static void
move_entries(struct backlog *b, char *ring, size_t size)
{
	ASSERT(size > b->mask || b->head == b->tail);
	for (uint64_t at = b->tail, end; at < b->head; at = end) {
		char *to = ring + (at & (size - 1));

		end = (at | b->mask) < b->head ? (at | b->mask) + 1 : b->head;
		if (to != (char *)backlog_at(b, at))
			memcpy(to, backlog_at(b, at), end - at);
	}
	b->ring = ring;
	store_relaxed(&b->mask, size - 1);
}

bool
backlog_resize(struct backlog *b, size_t size)
{
	char *ring = malloc(size), *previous = b->ring;

	if (ring == NULL)
		return false;
	move_entries(b, ring, size);
	free(previous);
	progress_add(size);
	return true;
}

size_t
backlog_fit(struct backlog *b, size_t bytes)
{
	const size_t present = b->mask + 1;
	size_t size = present;

	while (size / 2 < bytes && size < FITTED_MAX)
		size *= 2;
	return size > present && backlog_resize(b, size) ? size - present : 0;
}

/* An entry either stays, or moves behind the end of the smaller ring. */
void
backlog_confine(struct backlog *b, size_t size)
{
	move_entries(b, b->ring, size);
}

/* Gives up the oldest entries until SIZE more bytes fit. */
static void
make_room(struct backlog *b, uint64_t size)
{
	while (b->head + size - b->tail > b->mask + 1)
		store_relaxed(&b->tail, b->tail + backlog_at(b, b->tail)->size);
}

/* Fills the rest of the ring where SIZE bytes do not fit before its end. The rest is a multiple of
 * 8 bytes, so the first fields of the filler fit. */
static inline void
skip_to_start(struct backlog *b, uint64_t size)
{
	uint64_t left = b->mask + 1 - (b->head & b->mask);
	uint32_t filler[2] = {(uint32_t)left, BACKLOG_SKIP};

	if (left >= size)
		return;
	make_room(b, left);
	memcpy(b->ring + (b->head & b->mask), filler, sizeof(filler));
	store_relaxed(&b->head, b->head + left);
}

static inline __attribute__((always_inline)) struct backlog_entry *
append(struct backlog *b, enum backlog_what what, struct slice key, uint64_t seqno, uint32_t writer,
    size_t payload)
{
	uint64_t size =
	    (offsetof(struct backlog_entry, key) + key.len + payload + 7) & ~UINT64_C(7);
	struct backlog_entry *entry;

	ASSERT(key.len <= UINT8_MAX);
	skip_to_start(b, size);
	make_room(b, size);
	entry = backlog_at(b, b->head);
	entry->size = (uint32_t)size;
	entry->what = (uint8_t)what;
	entry->nkey = (uint8_t)key.len;
	entry->skips = 0;
	entry->reserve = 0;
	entry->has_point = false;
	entry->refused = false;
	entry->seqno = seqno;
	entry->time = 0;
	entry->writer = writer;
	entry->number = ++b->number;
	memcpy(entry->key, key.ptr, key.len);
	store_relaxed(&b->head, b->head + size);
	__builtin_prefetch(backlog_at(b, b->head + PREFETCH_BYTES), 1);
	return entry;
}

struct backlog_entry *
backlog_append(
    struct backlog *b, enum backlog_what what, struct slice key, uint64_t seqno, uint32_t writer)
{
	return append(b, what, key, seqno, writer, 0);
}

struct backlog_entry *
backlog_append_with(struct backlog *b, enum backlog_what what, struct slice key, uint64_t seqno,
    uint32_t writer, size_t payload)
{
	ASSERT(payload < b->mask / 2 && payload < UINT32_MAX / 2);
	for (size_t i = 0; i < key.len + payload && i < PREFETCH_BYTES; i += LINE_BYTES)
		__builtin_prefetch(backlog_at(b, b->head + PREFETCH_BYTES + LINE_BYTES + i), 1);
	return append(b, what, key, seqno, writer, payload);
}

void
backlog_prefault(const struct backlog *b UNUSED, uint64_t position UNUSED, size_t len UNUSED)
{
#ifdef MADV_POPULATE_WRITE
	const uintptr_t at = (uintptr_t)b->ring + (position & b->mask);
	const size_t before = at % (uintptr_t)sysconf(_SC_PAGESIZE);
	const size_t left = b->mask + 1 - (position & b->mask);

	(void)madvise(
	    (void *)(at - before), before + (len < left ? len : left), MADV_POPULATE_WRITE);
#endif
}

/* Frees the whole pages among the LEN bytes at AT. Locked memory (-k) stays. */
static void
release_pages(char *at, uint64_t len)
{
	const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE), skip = -(uintptr_t)at % page;

	if (len >= skip + page)
		(void)madvise(at + skip, (len - skip) / page * page, MADV_DONTNEED);
}

void
backlog_release(struct backlog *b, uint64_t position)
{
	const uint64_t size = b->mask + 1, from = b->head & b->mask;
	const uint64_t unused = size - (b->head - position);

	ASSERT(position >= b->tail && position <= b->head);
	store_relaxed(&b->tail, position);
	release_pages(b->ring + from, unused < size - from ? unused : size - from);
	if (unused > size - from)
		release_pages(b->ring, unused - (size - from));
}

struct backlog_entry *
backlog_next(const struct backlog *b, uint64_t *position)
{
	struct backlog_entry *entry;

	do {
		ASSERT(*position >= b->tail && *position <= b->head);
		if (*position == b->head)
			return NULL;
		entry = backlog_at(b, *position);
		*position += entry->size;
	} while (entry->what == BACKLOG_SKIP);
	return entry;
}
