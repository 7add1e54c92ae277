/* proto/plain_read.h: the most frequent requests, recognised without a parser: they read one key and want nothing else.
 *
 *	"get <key>\r\n"    "mg <key>[ <flag>]*\r\n"    GET, GETQ, GETK and GETKQ of the binary protocol
 *
 * Each function takes such a request off P, puts its key into *KEY and returns how many bytes it has. 0: there is
 * something else, which the parsers must look at: another command, several keys, more blanks, a bare LF, a key that is
 * too long, a flag that changes something, or a request that is not whole before END. The parsers take the same
 * requests with the same result.
 *
 * This is the fast path of the server: its instructions are counted (bench/instructions), and it has no asserts.
 */
#ifndef PROTO_PLAIN_READ_H
#define PROTO_PLAIN_READ_H

#include <endian.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/slice.h"
#include "proto/binary.h"
#include "proto/command.h"
#include "proto/meta.h"
#include "proto/text.h"

/* ---------------------------------------------------------------- text */

/* So many bytes can be read behind the key of a plain mg, so one comparison finds " v\r\n". An mg
 * without flags that ends the input is therefore left to the parser. */
#define PLAIN_MG_TAIL 4

/* Returns the end of the key at P, behind which TAIL bytes can be read; NULL where there is no such key. */
static ALWAYS_INLINE const char *
plain_key_end(const char *begin, const char *p, const char *end, ptrdiff_t tail)
{
	const char *stop = text_break(begin, p, end);

	return likely((size_t)(stop - p) - 1 < PROTO_KEY_MAX && end - stop >= tail) ? stop : NULL;
}

static ALWAYS_INLINE size_t
plain_get(const char *p, const char *end, struct slice *key)
{
	const char *stop;

	if (unlikely(end - p < 7) || memcmp(p, "get ", 4) != 0)
		return 0;
	stop = plain_key_end(p, p + 4, end, 2);
	if (unlikely(stop == NULL || !text_is_end(stop)))
		return 0;
	*key = slice_of(p + 4, (size_t)(stop - p) - 4);
	return (size_t)(stop + 2 - p);
}

static ALWAYS_INLINE size_t
plain_mg(const char *p, const char *end, struct slice *key)
{
	const char *stop;

	/* gcc calls the library for a memcmp of 3 bytes if it guesses that the code is cold. */
	if (unlikely(end - p < 6) || memcmp(p, "mg", 2) != 0 || p[2] != ' ')
		return 0;
	stop = plain_key_end(p, p + 3, end, PLAIN_MG_TAIL);
	if (unlikely(stop == NULL))
		return 0;
	*key = slice_of(p + 3, (size_t)(stop - p) - 3);
	if (likely(memcmp(stop, " v\r\n", PLAIN_MG_TAIL) == 0))
		return (size_t)(stop + PLAIN_MG_TAIL - p);
	stop = meta_plain_flags(stop, end);
	return stop == NULL ? 0 : (size_t)(stop - p);
}

/* ---------------------------------------------------------------- binary */

/* GET, GETQ, GETK and GETKQ as bits. */
#define PLAIN_OPCODES                                                                              \
	(1u << BINARY_GET | 1u << BINARY_GETQ | 1u << BINARY_GETK | 1u << BINARY_GETKQ)

/* The bits of the first 8 bytes of a header, read with the first byte as the lowest, that are the same in all these
 * requests: the magic, the high byte of the key length, and the length of the extras. */
#define PLAIN_HEADER_MASK UINT64_C(0x000000ff00ff00ff)

static ALWAYS_INLINE size_t
plain_binary(const char *p, const char *end, struct slice *key)
{
	uint64_t head, length;
	uint32_t body;
	unsigned opcode;

	if (unlikely(end - p < (ptrdiff_t)BINARY_HEADER_SIZE))
		return 0;
	memcpy(&head, p, sizeof(head));
	memcpy(&body, p + 8, sizeof(body));
	head = le64toh(head);
	opcode = head >> 8 & 0xff;
	length = head >> 24 & 0xff;
	if ((head & PLAIN_HEADER_MASK) != PROTO_BINARY_MAGIC || opcode > BINARY_GETKQ ||
	    (PLAIN_OPCODES >> opcode & 1) == 0 || le32toh(body) != length << 24 ||
	    length - 1 >= PROTO_KEY_MAX || (size_t)(end - p) - BINARY_HEADER_SIZE < length)
		return 0;
	*key = slice_of(p + BINARY_HEADER_SIZE, length);
	return BINARY_HEADER_SIZE + length;
}

/* Returns the header of the request whose key, as plain_binary found it, is KEY. */
static ALWAYS_INLINE struct binary_request
plain_binary_request(struct slice key)
{
	const char *head = key.ptr - BINARY_HEADER_SIZE;
	uint32_t opaque;

	memcpy(&opaque, head + 12, sizeof(opaque));
	return (struct binary_request){
	    .opaque = be32toh(opaque),
	    .opcode = (uint8_t)head[1],
	    .with_key = head[1] == BINARY_GETK || head[1] == BINARY_GETKQ,
	};
}

static inline bool
plain_binary_quiet(const struct binary_request *request)
{
	return request->opcode == BINARY_GETQ || request->opcode == BINARY_GETKQ;
}

#endif
