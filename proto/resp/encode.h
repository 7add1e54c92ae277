/* proto/resp/encode.h: appends commands to a buffer. The caller checks whether that has failed. */
#ifndef PROTO_RESP_ENCODE_H
#define PROTO_RESP_ENCODE_H

#include "base/buffer.h"
#include "proto/resp/write.h"

/* Begins a command of COUNT words. */
static inline void
resp_encode_count(struct buffer *b, size_t count)
{
	char *p = buffer_extend(b, RESP_HEAD_MAX);

	if (p != NULL)
		b->len = (size_t)(resp_write_head(p, '*', count) - b->data);
}

static inline void
resp_encode_word(struct buffer *b, struct slice word)
{
	char *p = buffer_extend(b, RESP_HEAD_MAX + word.len + 2);

	if (p != NULL)
		b->len = (size_t)(resp_write_bulk(p, word) - b->data);
}

static inline void
resp_encode(struct buffer *b, const struct slice *words, size_t count)
{
	resp_encode_count(b, count);
	for (size_t i = 0; i < count; i++)
		resp_encode_word(b, words[i]);
}

#endif
