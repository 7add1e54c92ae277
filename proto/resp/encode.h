/* proto/resp/encode.h: writes commands. The caller checks whether a buffer has failed. */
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

static inline size_t
resp_head_size(size_t n)
{
	size_t size = sizeof("$0\r\n") - 1;

	for (; n >= 10; n /= 10)
		size++;
	return size;
}

/* The bytes that write_words needs for a command of the N WORDS. */
static inline size_t
words_size(const struct slice *words, unsigned n)
{
	size_t size = resp_head_size(n);

	for (unsigned i = 0; i < n; i++)
		size += resp_head_size(words[i].len) + words[i].len + 2;
	return size;
}

/* The writers of numbers may touch bytes behind their end, so heads are copied. */
static inline char *
resp_copy_head(char *p, char type, size_t n)
{
	char head[RESP_HEAD_MAX];

	return mempcpy(p, head, (size_t)(resp_write_head(head, type, n) - head));
}

static inline void
write_words(char *p, const struct slice *words, unsigned n)
{
	p = resp_copy_head(p, '*', n);
	for (unsigned i = 0; i < n; i++) {
		p = resp_write_raw(resp_copy_head(p, '$', words[i].len), words[i]);
		p = resp_write_raw(p, SLICE_LITERAL("\r\n"));
	}
}

#endif
