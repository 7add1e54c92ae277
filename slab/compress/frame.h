/* slab/compress/frame.h: all calls that compress or decompress (frame.c).
 *
 * An item stores only the content of one compressed zstd block. The headers of the frame and of the
 * block (RFC 8878, 3.1.1) follow from the two lengths, so they are cut off and made again.
 */
#ifndef SLAB_COMPRESS_FRAME_H
#define SLAB_COMPRESS_FRAME_H

#include <zstd.h>

#include "slab/compress/codec.h"

#define FRAME_ROOM ZSTD_COMPRESSBOUND(CODEC_VALUE_MAX)

/* Compresses PLAIN and returns the block, which lies in ROOM. It is empty if zstd saves nothing. */
struct slice frame_compress(
    ZSTD_CCtx *context, const ZSTD_CDict *dictionary, struct slice plain, char room[FRAME_ROOM]);

#define FRAME_HEADERS 12u

/* zstd takes a slower path whenever a context changes its dictionary. So the number of a dictionary
 * chooses one of several contexts. */
#define DECODER_CONTEXTS 4u

/* What one thread needs to decompress. */
struct decoder {
	ZSTD_DCtx *contexts[DECODER_CONTEXTS];

	/* While PLAIN is what the block in FRAME yields: its dictionary's serial, else 0. */
	uint64_t serial;
	size_t block_len, tail_len;

	char frame[FRAME_HEADERS + CODEC_VALUE_MAX];
	char plain[CODEC_VALUE_MAX + 64]; /* zstd is faster with room behind its output */
};

/* Gives every thread a decoder, so that no read needs memory. False if memory is out. From then on,
 * decoders_join does the same for threads that join. */
bool decoders_provide(void);
void decoders_join(void);
struct decoder *decoder_mine(void);

/* Decompresses the block behind the headers in D->frame to D->plain, from D->tail_len up to SIZE. */
void frame_decompress(struct decoder *d, const struct codec_dictionary *dictionary, size_t size);

#endif
