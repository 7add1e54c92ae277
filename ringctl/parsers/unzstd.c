/* ringctl/parsers/unzstd.c: see unzstd.h. */
#include "ringctl/parsers/unzstd.h"

#include <endian.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define BUFFER_BYTES ((size_t)128 << 10)

static bool
is_magic(struct slice bytes)
{
	uint32_t magic;

	if (bytes.len < sizeof(magic))
		return false;
	memcpy(&magic, bytes.ptr, sizeof(magic));
	magic = le32toh(magic);
	return magic == ZSTD_MAGICNUMBER ||
	    (magic & ZSTD_MAGIC_SKIPPABLE_MASK) == ZSTD_MAGIC_SKIPPABLE_START;
}

static void
refill(struct unzstd *z, size_t size)
{
	z->unread = slice_of(z->buffer, z->source(z->context, z->buffer, size));
}

bool
unzstd_init(struct unzstd *z, unzstd_source *source, void *context)
{
	*z = (struct unzstd){.source = source, .context = context, .buffer = malloc(BUFFER_BYTES)};
	if (z->buffer == NULL)
		return false;
	refill(z, sizeof(uint32_t));
	z->is_compressed = is_magic(z->unread);
	if (!z->is_compressed)
		return true;
	z->decoder = ZSTD_createDCtx();
	return z->decoder != NULL;
}

void
unzstd_fini(struct unzstd *z)
{
	(void)ZSTD_freeDCtx(z->decoder);
	free(z->buffer);
	*z = (struct unzstd){0};
}

static size_t
read_slice(void *slice, char *to, size_t size)
{
	struct slice *bytes = slice;
	const size_t len = bytes->len < size ? bytes->len : size;

	memcpy(to, bytes->ptr, len);
	slice_advance(bytes, len);
	return len;
}

/* Returns false if no more output will come. The decoder may have output left without any input. */
static bool
decode_some(struct unzstd *z, ZSTD_outBuffer *out)
{
	const size_t before = out->pos;
	ZSTD_inBuffer in;
	size_t result;

	if (z->error != NULL || z->is_truncated)
		return false;
	if (z->unread.len == 0)
		refill(z, BUFFER_BYTES);
	if (z->unread.len == 0 && !z->is_in_frame)
		return false;
	in = (ZSTD_inBuffer){.src = z->unread.ptr, .size = z->unread.len};
	result = ZSTD_decompressStream(z->decoder, out, &in);
	if (ZSTD_isError(result)) {
		z->error = ZSTD_getErrorName(result);
		return false;
	}
	slice_advance(&z->unread, in.pos);
	z->is_in_frame = result != 0;
	z->is_truncated = z->is_in_frame && in.size == 0 && out->pos == before;
	return true;
}

size_t
unzstd_read(struct unzstd *z, char *to, size_t size)
{
	ZSTD_outBuffer out = {.dst = to, .size = size};

	if (!z->is_compressed) {
		const size_t have = read_slice(&z->unread, to, size);

		return have + z->source(z->context, to + have, size - have);
	}
	while (out.pos < size && decode_some(z, &out))
		;
	return out.pos;
}

struct slice
unzstd_peek(struct slice head, char *to, size_t size)
{
	struct unzstd z;
	size_t len = 0;

	if (unzstd_init(&z, read_slice, &head))
		len = unzstd_read(&z, to, size);
	unzstd_fini(&z);
	return slice_of(to, len);
}
