/* server/journal/reader.c: see reader.h. */
#include "server/journal/reader.h"

#include <stdlib.h>

#define READ_LEAST ((size_t)128 << 10)
#define ROOM       ((size_t)LOGFILE_BLOCK_MAX + LOGFILE_BLOCK_HEAD)

bool
reader_init(struct reader *r, struct journal_disk *disk, uint64_t id)
{
	*r = (struct reader){.disk = disk, .id = id, .bytes = malloc(ROOM), .fd = -1};
	return r->bytes != NULL;
}

/* Once glibc has freed a mapped block, it takes blocks of that size from the heap, where calloc
 * touches them. The server's large and mostly unused tables come after the load, so the block
 * shrinks first. */
void
reader_fini(struct reader *r)
{
	char *rest = r->bytes != NULL ? realloc(r->bytes, 1) : NULL;

	reader_close(r);
	free(rest != NULL ? rest : r->bytes);
	r->bytes = NULL;
}

void
reader_open(struct reader *r, uint32_t number, uint32_t limit)
{
	uint64_t size = 0;

	reader_close(r);
	r->fd = r->disk->open(r->disk, number, &size);
	r->failed = r->fd < 0;
	r->number = number;
	r->end = size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
	if (limit != 0 && limit < r->end)
		r->end = limit;
	r->first = r->have = 0;
}

void
reader_close(struct reader *r)
{
	if (r->fd >= 0)
		r->disk->close(r->disk, r->fd);
	r->fd = -1;
}

/* Reads so that BYTES begins at OFFSET and has the next block's head behind NEED bytes. */
static void
refill(struct reader *r, uint32_t offset, size_t need)
{
	const bool overlaps = offset >= r->first && offset - r->first <= r->have;
	const uint32_t kept = overlaps ? r->have - (offset - r->first) : 0;
	size_t want =
	    need + LOGFILE_BLOCK_HEAD > READ_LEAST ? need + LOGFILE_BLOCK_HEAD : READ_LEAST;
	ssize_t n = 0;

	memmove(r->bytes, r->bytes + r->have - kept, kept);
	if (want > r->end - offset)
		want = r->end - offset;
	if (want > kept)
		n = r->disk->read(
		    r->disk, r->fd, r->bytes + kept, want - kept, (uint64_t)offset + kept);
	r->failed = n < 0;
	r->first = offset;
	r->have = kept + (n > 0 ? (uint32_t)n : 0);
}

/* Returns the bytes from OFFSET on: at least NEED, unless the segment ends or fails before. */
static struct slice
fetch(struct reader *r, uint32_t offset, size_t need)
{
	if (r->failed || offset >= r->end)
		return slice_of(r->bytes, 0);
	if (offset < r->first || offset - r->first + need > r->have)
		refill(r, offset, need);
	return slice_of(r->bytes + (offset - r->first), r->have - (offset - r->first));
}

bool
reader_next(struct reader *r, uint32_t *offset, struct logfile_block *block)
{
	const uint64_t place = (uint64_t)r->number << 32 | *offset;
	size_t size = LOGFILE_BLOCK_HEAD;
	enum logfile_result result =
	    logfile_block_decode(block, fetch(r, *offset, size), r->id, place, &size);

	if (result == LOGFILE_MORE)
		result = logfile_block_decode(block, fetch(r, *offset, size), r->id, place, &size);
	if (result != LOGFILE_OK)
		return false;
	if (r->disk->amend != NULL &&
	    r->disk->amend(r->disk, block, r->bytes + (block->payload.ptr - r->bytes)))
		r->have = 0; /* BYTES no longer match their checksum */
	*offset += (uint32_t)size;
	return true;
}

bool
reader_seek(struct reader *r, uint32_t *offset)
{
	const size_t magic_len = strlen(LOGFILE_BLOCK_MAGIC);
	struct logfile_block block;
	struct slice bytes;

	while ((bytes = fetch(r, *offset, LOGFILE_BLOCK_HEAD)).len >= LOGFILE_BLOCK_HEAD) {
		const char *found = memmem(bytes.ptr, bytes.len, LOGFILE_BLOCK_MAGIC, magic_len);
		uint32_t behind;

		*offset +=
		    (uint32_t)(found != NULL ? (size_t)(found - bytes.ptr) : bytes.len - magic_len);
		behind = *offset;
		if (found != NULL && reader_next(r, &behind, &block))
			return true;
		++*offset;
	}
	return false;
}
