/* proto/resp/rdb_pack.c: see rdb_pack.h. */
#include "proto/resp/rdb_pack.h"

#define PACK_END      0xffu
#define COUNT_UNKNOWN 0xffffu
#define ZIPMAP_LONG   0xfeu /* four bytes of length follow */
#define LISTPACK_HEAD 6u
#define STRING_HEAD   5u /* RDB_LENGTH_32 and the length */

/* The first byte of a listpack's element. Below LP_STRING_6 it is the integer itself. */
enum {
	LP_STRING_6 = 0x80,
	LP_INTEGER_13 = 0xc0,
	LP_STRING_12 = 0xe0,
	LP_STRING_32 = 0xf0,
	LP_INTEGER_16,
	LP_INTEGER_24,
	LP_INTEGER_32,
	LP_INTEGER_64,
};

/* The encoding of a ziplist's element. Below ZL_INTEGER_16 it begins an RDB length. */
enum {
	ZL_INTEGER_16 = 0xc0,
	ZL_INTEGER_32 = 0xd0,
	ZL_INTEGER_64 = 0xe0,
	ZL_INTEGER_24 = 0xf0,
	ZL_ZERO = 0xf1, /* up to twelve */
	ZL_INTEGER_8 = 0xfe,
	ZL_LONG_PREVIOUS = 0xfe,
};

/* An integer if string.ptr is NULL. */
struct element {
	struct slice string;
	int64_t integer;
};

/* How many digits of 7 bits N has. */
static unsigned
digits_of(uint64_t n)
{
	unsigned digits = 1;

	while ((n >>= 7) != 0)
		digits++;
	return digits;
}

/* ---------------------------------------------------------------- reading */

static void
check_count(struct rdb_pack *p)
{
	rdb_require(&p->in, !p->is_counted || (p->left == 0) == (p->in.bytes.len == 0), RDB_BAD);
}

static void
remove_end(struct rdb_input *in)
{
	if (in->bytes.len > 0 && (unsigned char)in->bytes.ptr[in->bytes.len - 1] == PACK_END)
		in->bytes.len--;
	else
		in->status = RDB_BAD;
}

static struct rdb_pack
open_zipmap(struct slice bytes)
{
	struct rdb_pack p = {.in.bytes = bytes, .kind = RDB_ZIPMAP};

	p.left = 2 * rdb_take_big(&p.in, 1);
	p.is_counted = p.left < 2 * ZIPMAP_LONG;
	remove_end(&p.in);
	check_count(&p);
	return p;
}

static struct rdb_pack
open_list(enum rdb_pack_kind kind, struct slice bytes)
{
	struct rdb_pack p = {.in.bytes = bytes, .kind = kind};
	const uint64_t first = rdb_take_little(&p.in, 4);

	(void)rdb_take(&p.in, kind == RDB_ZIPLIST ? 4 : 0);
	p.left = rdb_take_little(&p.in, kind == RDB_INTSET ? 4 : 2);
	p.is_counted = kind == RDB_INTSET || p.left != COUNT_UNKNOWN;
	if (kind == RDB_INTSET) {
		p.width = first == 2 || first == 4 ? (unsigned)first : 8;
		rdb_require(&p.in, first == p.width, RDB_BAD);
	} else {
		rdb_require(&p.in, first == bytes.len, RDB_BAD);
		remove_end(&p.in);
	}
	check_count(&p);
	return p;
}

struct rdb_pack
rdb_pack_open(enum rdb_pack_kind kind, struct slice bytes)
{
	return kind == RDB_ZIPMAP ? open_zipmap(bytes) : open_list(kind, bytes);
}

static struct slice
take_from_zipmap(struct rdb_input *in, bool is_value)
{
	const uint64_t first = rdb_take_big(in, 1);
	const uint64_t len = first == ZIPMAP_LONG ? rdb_take_little(in, 4) : first;
	const uint64_t padding = is_value ? rdb_take_big(in, 1) : 0;
	const struct slice string = rdb_take(in, len);

	rdb_require(in, first != PACK_END, RDB_BAD);
	(void)rdb_take(in, padding);
	return string;
}

static struct element
take_from_listpack(struct rdb_input *in)
{
	const size_t before = in->bytes.len;
	const uint64_t first = rdb_take_big(in, 1);
	struct element e = {0};
	unsigned digits;

	if (first < LP_STRING_6)
		e.integer = (int64_t)first;
	else if (first < LP_INTEGER_13)
		e.string = rdb_take(in, first - LP_STRING_6);
	else if (first < LP_STRING_12)
		e.integer =
		    (int64_t)(((first - LP_INTEGER_13) << 8 | rdb_take_big(in, 1)) ^ 4096) - 4096;
	else if (first < LP_STRING_32)
		e.string = rdb_take(in, (first - LP_STRING_12) << 8 | rdb_take_big(in, 1));
	else if (first == LP_STRING_32)
		e.string = rdb_take(in, rdb_take_little(in, 4));
	else if (first < LP_INTEGER_64)
		e.integer = rdb_take_signed(in, (unsigned)(first - LP_INTEGER_16) + 2);
	else
		e.integer = rdb_take_signed(in, 8);
	rdb_require(in, first <= LP_INTEGER_64, RDB_BAD);
	/* The length may have a leading zero: see add_element. */
	digits = digits_of(before - in->bytes.len);
	(void)rdb_take(in, rdb_take_big(in, 1) == 0 ? digits : digits - 1);
	return e;
}

static struct element
take_from_ziplist(struct rdb_input *in)
{
	uint64_t first;

	if (rdb_take_big(in, 1) >= ZL_LONG_PREVIOUS)
		(void)rdb_take(in, 4);
	if (in->bytes.len > 0 && (unsigned char)in->bytes.ptr[0] <= RDB_LENGTH_32)
		return (struct element){.string = rdb_take(in, rdb_take_length(in))};
	switch (first = rdb_take_big(in, 1)) {
	case ZL_INTEGER_8:
		return (struct element){.integer = rdb_take_signed(in, 1)};
	case ZL_INTEGER_16:
		return (struct element){.integer = rdb_take_signed(in, 2)};
	case ZL_INTEGER_24:
		return (struct element){.integer = rdb_take_signed(in, 3)};
	case ZL_INTEGER_32:
		return (struct element){.integer = rdb_take_signed(in, 4)};
	case ZL_INTEGER_64:
		return (struct element){.integer = rdb_take_signed(in, 8)};
	default:
		rdb_require(in, first >= ZL_ZERO && first != PACK_END, RDB_BAD);
		return (struct element){.integer = (int64_t)first - ZL_ZERO};
	}
}

static struct element
take_element(struct rdb_pack *p)
{
	struct element e = {0};

	if (p->kind == RDB_INTSET)
		e.integer = rdb_take_signed(&p->in, p->width);
	else if (p->kind == RDB_ZIPMAP)
		e.string = take_from_zipmap(&p->in, p->left % 2 != 0);
	else
		e = p->kind == RDB_LISTPACK ? take_from_listpack(&p->in)
					    : take_from_ziplist(&p->in);
	p->left--;
	check_count(p);
	return e;
}

struct slice
rdb_pack_take(struct rdb_pack *p, char text[RESP_INTEGER_MAX])
{
	const struct element e = take_element(p);

	if (e.string.ptr != NULL)
		return e.string;
	return slice_of(text, (size_t)(resp_format_integer(text, e.integer) - text));
}

int64_t
rdb_pack_take_integer(struct rdb_pack *p)
{
	const struct element e = take_element(p);

	rdb_require(&p->in, e.string.ptr == NULL, RDB_BAD);
	return e.integer;
}

/* ---------------------------------------------------------------- writing */

struct listpack_writer
listpack_begin(struct buffer *out)
{
	const struct listpack_writer w = {.out = out, .begin = out->len};

	(void)buffer_extend(out, STRING_HEAD + LISTPACK_HEAD);
	return w;
}

/* Adds FIRST, NUMBER in WIDTH bytes, and STRING. Redis 7 expects a leading zero in the highest length
 * of two or more digits. */
static void
add_element(
    struct listpack_writer *w, uint64_t first, uint64_t number, unsigned width, struct slice string)
{
	const size_t len = 1 + width + string.len;
	const unsigned digits = len < 128 ? 1 : digits_of(len + 1);
	char *p = buffer_extend(w->out, len + digits);

	if (p == NULL)
		return;
	*p++ = (char)first;
	p = mempcpy(dump_write_little(p, number, width), string.ptr, string.len);
	for (unsigned i = digits; i-- > 0;)
		*p++ = (char)((len >> (7 * i) & 0x7f) | (i + 1 < digits ? 0x80 : 0));
	w->count++;
}

void
listpack_add(struct listpack_writer *w, struct slice string)
{
	if (string.len < 1u << 6)
		add_element(w, LP_STRING_6 + string.len, 0, 0, string);
	else if (string.len < 1u << 12)
		add_element(w, LP_STRING_12 + (string.len >> 8), string.len, 1, string);
	else
		add_element(w, LP_STRING_32, string.len, 4, string);
}

void
listpack_add_integer(struct listpack_writer *w, int64_t integer)
{
	const uint64_t bits = (uint64_t)integer;

	if (bits < LP_STRING_6)
		add_element(w, bits, 0, 0, SLICE_LITERAL(""));
	else if (integer >= -(1 << 23) && integer < 1 << 23)
		add_element(w, LP_INTEGER_24, bits, 3, SLICE_LITERAL(""));
	else
		add_element(w, LP_INTEGER_64, bits, 8, SLICE_LITERAL(""));
}

void
listpack_end(struct listpack_writer *w)
{
	char *p = buffer_extend(w->out, 1);
	const size_t len = w->out->len - w->begin - STRING_HEAD;

	if (p == NULL)
		return;
	*p = (char)PACK_END;
	p = dump_write_big(w->out->data + w->begin, RDB_LENGTH_32, 1);
	p = dump_write_little(dump_write_big(p, len, 4), len, 4);
	(void)dump_write_little(p, w->count < COUNT_UNKNOWN ? w->count : COUNT_UNKNOWN, 2);
}
