/* proto/reply.h: all bytes that the server sends to clients, for all three protocols.
 *
 * A formatter writes at P and returns the end of what it wrote, without a terminating NUL. The caller has reserved as
 * many bytes at P as the _MAX beside the formatter says. Constants are slices whose length the compiler counts.
 */
#ifndef PROTO_REPLY_H
#define PROTO_REPLY_H

#include <endian.h>

#include "base/assert.h"
#include "base/number.h"
#include "proto/binary.h"
#include "proto/command.h"

#define REPLY(symbol, text)                                                                        \
	static const struct slice REPLY_##symbol = {text "\r\n", sizeof(text "\r\n") - 1};
#include "proto/tbl/replies.h"
#undef REPLY

/* ---------------------------------------------------------------- classic */

/* "VALUE <key> <flags> <size>[ <cas>]\r\n" */
#define REPLY_VALUE_MAX (6 + PROTO_KEY_MAX + 1 + 10 + 1 + 10 + 1 + 20 + 2)

/* Writes the line up to the blank in front of its size. */
static ALWAYS_INLINE char *
reply_value_head(char *p, struct slice key, uint32_t flags)
{
	memcpy(p, "VALUE \0", 8); /* the next piece overwrites the two bytes too many, as below */
	/* The comparison of the key has tested the same range, so the compiler merges the tests. */
	if (likely(key.len - 16 <= 16))
		bytes_copy_32(p + 6, key.ptr, key.len);
	else
		(void)slice_copy_short(p + 6, key);
	p += 6 + key.len;
	if (likely(flags == 0)) {
		memcpy(p, " 0 ", 4);
		return p + 3;
	}
	*p++ = ' ';
	p = number_format_u64(p, flags);
	*p++ = ' ';
	return p;
}

static inline char *
reply_line_end(char *p)
{
	memcpy(p, "\r\n", 2);
	return p + 2;
}

static ALWAYS_INLINE char *
reply_value(char *p, struct slice key, uint32_t flags, uint32_t size)
{
	return number_format_line(reply_value_head(p, key, flags), size);
}

static inline char *
reply_value_cas(char *p, struct slice key, uint32_t flags, uint32_t size, uint64_t cas)
{
	p = number_format_u64(reply_value_head(p, key, flags), size);
	*p++ = ' ';
	return number_format_line(p, cas);
}

/* "<number>\r\n", the result of incr and decr. */
#define REPLY_NUMBER_MAX (20 + 2)
char *reply_number(char *p, uint64_t number);

/* "STAT <name> <value>\r\n". P has space for both lengths and REPLY_STAT_EXTRA bytes. */
#define REPLY_STAT_EXTRA 8
char *reply_stat(char *p, struct slice name, struct slice value);

/* Copies S, mostly a constant. */
static inline char *
reply_slice(char *p, struct slice s)
{
	memcpy(p, s.ptr, s.len);
	return p + s.len;
}

/* ---------------------------------------------------------------- meta */

/* What the flags of an answer say of an item. */
struct meta_facts {
	uint64_t cas;    /* c */
	int64_t ttl;     /* t: seconds left; -1 = never expires */
	uint32_t size;   /* s */
	uint32_t flags;  /* f */
	uint32_t age;    /* l: seconds since the last access */
	bool fetched;    /* h: read before */
	bool won;        /* adds W: this client is to recompute the value */
	bool stale;      /* adds X */
	bool others_won; /* adds Z: another client is to recompute the value */
	bool binary_key; /* k: the item was stored with b, so every client gets its key in base64 */
};

enum meta_code { META_HD, META_VA, META_EN, META_NS, META_EX, META_NF };

/* Writes the answer line to COMMAND, a parsed MG, MS, MD or MA: CODE, with facts->size for META_VA, the flags that
 * COMMAND asks for in its order, then Z, X and W as FACTS say. FACTS are NULL where there is no item: the line then has
 * k and O only, and that of MS also the CAS 0 and the size of the refused value. The caller asks reply_meta_quiet
 * first. */
#define REPLY_META_MAX 1024
char *reply_meta(
    char *p, enum meta_code code, const struct command *command, const struct meta_facts *facts);

/* "VA <size>\r\n": the line of a hit where v is the only flag, and the item adds neither Z nor X nor W. */
static inline char *
reply_meta_size(char *p, uint32_t size)
{
	memcpy(p, "VA ", 4);
	return number_format_line(p + 3, size);
}

/* Writes the answer line to an mg of KEY whose FLAGS meta_plain_flags has skipped. FACTS are NULL where there is no
 * item. The caller looks whether q hides a miss. */
char *reply_plain_mg(char *p, struct slice key, struct slice flags, const struct meta_facts *facts);

/* Whether COMMAND has the flag q and it hides an answer with CODE. */
bool reply_meta_quiet(const struct command *command, enum meta_code code);

/* Writes the whole answer to an MA that found or made NUMBER: META_VA and the number, or META_HD without the flag v. It
 * does not read facts->size. P has space for REPLY_META_MAX + REPLY_NUMBER_MAX bytes. */
char *reply_meta_number(
    char *p, const struct command *command, const struct meta_facts *facts, uint64_t number);

/* Writes the answer to an ME that hit. TOTAL are the bytes of the item with its header. A miss is answered with
 * REPLY_META_MISS. */
#define REPLY_ME_MAX (3 + 336 + 160)
char *reply_me(char *p, const struct command *command, const struct meta_facts *facts,
    unsigned slab_class, size_t total);

/* ---------------------------------------------------------------- binary */

/* Writes the header of a reply to REQUEST. All numbers are in host order; body_length counts extras, key and value. */
struct binary_reply {
	uint16_t status;
	uint16_t key_length;
	uint8_t extras_length;
	uint32_t body_length;
	uint64_t cas;
};

static inline char *
reply_binary_head(char *p, const struct binary_request *request, const struct binary_reply *reply)
{
	const uint64_t words[3] = {
	    htobe64((uint64_t)BINARY_RESPONSE_MAGIC << 56 | (uint64_t)request->opcode << 48 |
		(uint64_t)reply->key_length << 32 | (uint64_t)reply->extras_length << 24 |
		reply->status),
	    htobe64((uint64_t)reply->body_length << 32 | request->opaque),
	    htobe64(reply->cas),
	};

	/* One copy of all three would go through the stack. */
	memcpy(p, &words[0], 8);
	memcpy(p + 8, &words[1], 8);
	memcpy(p + 16, &words[2], 8);
	return p + sizeof(words);
}

/* Writes the header of a hit, 4 bytes of flags, and the KEY where REQUEST wants it. The caller adds SIZE bytes of
 * value. A TOUCH that hit gets the same with SIZE 0. */
#define REPLY_BINARY_VALUE_MAX (24 + 4 + PROTO_KEY_MAX)
static inline char *
reply_binary_value(char *p, const struct binary_request *request, struct slice key, uint32_t flags,
    uint32_t size, uint64_t cas)
{
	uint16_t key_length = request->with_key ? (uint16_t)key.len : 0;
	const struct binary_reply reply = {
	    .key_length = key_length,
	    .extras_length = 4,
	    .body_length = 4 + key_length + size,
	    .cas = cas,
	};

	p = reply_binary_head(p, request, &reply);
	flags = htobe32(flags);
	memcpy(p, &flags, 4);
	if (unlikely(key_length > 0))
		return slice_copy_short(p + 4, key);
	return p + 4;
}

/* Writes a whole reply with STATUS. Its body is empty for BINARY_STATUS_OK and the text of the status for an error. A
 * missed GETK or GATK gets its key in place of the text. */
#define REPLY_BINARY_STATUS_MAX (24 + PROTO_KEY_MAX)
char *reply_binary_status(char *p, const struct command *command, uint16_t status, uint64_t cas);

/* Writes the reply to a read of KEY that missed. P has space for REPLY_BINARY_STATUS_MAX bytes. */
char *reply_binary_missed(char *p, const struct binary_request *request, struct slice key);

/* Writes a whole reply with the 64-bit result of an increment or decrement. */
#define REPLY_BINARY_NUMBER_MAX (24 + 8)
char *reply_binary_number(char *p, const struct command *command, uint64_t number, uint64_t cas);

/* Writes a whole reply with a VALUE: the version, or the list of mechanisms. P has space for 24 bytes and its
 * length. */
char *reply_binary_text(char *p, const struct command *command, struct slice value);

/* Writes a whole reply with a STATUS and another TEXT than its own. P has space for 24 bytes and its length. */
char *reply_binary_failure(
    char *p, const struct binary_request *request, uint16_t status, struct slice text);

/* Writes one reply to a STAT; both NAME and VALUE are empty in the last one. P has space for 24 bytes and both
 * lengths. */
char *reply_binary_stat(
    char *p, const struct command *command, struct slice name, struct slice value);

/* If REPLY, which has LEN bytes, wins a stale item, makes it the reply that the next client gets. */
void reply_meta_lose(char *reply, size_t len);

#endif
