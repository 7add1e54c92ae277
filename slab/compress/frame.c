/* slab/compress/frame.c: see frame.h. */
#include "slab/compress/frame.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "slab/compress/dictionary.h"
#include "slab/thread.h"

#define MAGIC_BYTES           4u
#define BLOCK_HEADER          3u
#define SINGLE_SEGMENT        0x20u /* in the frame's descriptor: no window size follows */
#define SIZE_IN_4_BYTES       0x80u
#define LAST_COMPRESSED_BLOCK 5u /* the low three bits of a block's header */

static struct lock decoders_lock = LOCK_INITIALIZER(DECODERS);
static struct decoder *decoders[THREADS_MAX]; /* by thread number; never freed */
static bool are_decoders_needed;

static void
put_little_endian(char *to, size_t number, size_t bytes)
{
	const uint32_t word = htole32((uint32_t)number);

	memcpy(to, &word, bytes);
}

static void
put_block_header(char *to, size_t block_len)
{
	put_little_endian(to, block_len << 3 | LAST_COMPRESSED_BLOCK, BLOCK_HEADER);
}

static size_t
frame_header_size(unsigned descriptor)
{
	static const uint8_t id_bytes[] = {0, 1, 2, 4}, size_bytes[] = {0, 2, 4, 8};
	const bool has_window_or_short_size =
	    !(descriptor & SINGLE_SEGMENT) || descriptor >> 6 == 0;

	return MAGIC_BYTES + 1 + has_window_or_short_size + id_bytes[descriptor & 3] +
	    size_bytes[descriptor >> 6];
}

struct slice
frame_compress(
    ZSTD_CCtx *context, const ZSTD_CDict *dictionary, struct slice plain, char room[FRAME_ROOM])
{
	const size_t size =
	    ZSTD_compress_usingCDict(context, room, FRAME_ROOM, plain.ptr, plain.len, dictionary);
	char expected[BLOCK_HEADER];
	size_t at;

	if (ZSTD_isError(size))
		return slice_of(room, 0);
	at = frame_header_size((unsigned char)room[MAGIC_BYTES]) + BLOCK_HEADER;
	ASSERT(at <= size);
	put_block_header(expected, size - at);
	if (memcmp(room + at - BLOCK_HEADER, expected, BLOCK_HEADER) != 0)
		return slice_of(room, 0);
	return slice_of(room + at, size - at);
}

void
frame_decompress(struct decoder *d, const struct codec_dictionary *dictionary, size_t size)
{
	ZSTD_DCtx *context = d->contexts[dictionary->number % DECODER_CONTEXTS];
	size_t result;

	put_little_endian(d->frame, ZSTD_MAGICNUMBER, MAGIC_BYTES);
	put_little_endian(d->frame + MAGIC_BYTES, SINGLE_SEGMENT | SIZE_IN_4_BYTES, 1);
	put_little_endian(d->frame + MAGIC_BYTES + 1, size - d->tail_len, 4);
	put_block_header(d->frame + FRAME_HEADERS - BLOCK_HEADER, d->block_len);
	result = ZSTD_decompress_usingDDict(context, d->plain + d->tail_len,
	    sizeof(d->plain) - d->tail_len, d->frame, FRAME_HEADERS + d->block_len,
	    dictionary->reading);
	if (result != size - d->tail_len)
		panic("a compressed item is corrupt: %s", ZSTD_getErrorName(result));
}

/* ---------------------------------------------------------------- decoders */

static bool
decoder_make(unsigned n) REQUIRES(decoders_lock)
{
	struct decoder *d = decoders[n];

	if (d == NULL && (d = decoders[n] = calloc(1, sizeof(*d))) == NULL)
		return false;
	for (unsigned i = 0; i < DECODER_CONTEXTS; i++)
		if (d->contexts[i] == NULL && (d->contexts[i] = ZSTD_createDCtx()) == NULL)
			return false;
	return true;
}

bool
decoders_provide(void)
{
	bool made = true;

	lock_take(&decoders_lock);
	for (unsigned n = 0; made && n < thread_count(); n++)
		made = decoder_make(n);
	are_decoders_needed |= made;
	lock_release(&decoders_lock);
	return made;
}

void
decoders_join(void)
{
	lock_take(&decoders_lock);
	if (are_decoders_needed && !decoder_make(thread_number - 1))
		panic("out of memory for a new thread");
	lock_release(&decoders_lock);
}

/* The caller has seen a dictionary, and those are published after the decoders. */
struct decoder *
decoder_mine(void)
{
	ASSERT(thread_number != 0);
	return decoders[thread_number - 1];
}
