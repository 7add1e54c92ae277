/* proto/classic.c: the parser of text lines.
 *
 * Nearly all lines are a get or a set of the plainest form. They are recognised while their bytes are read once, from
 * left to right: the fast way. Every other line takes the general way: find its end, find its command, split it into
 * words. Both ways must agree; the tests feed them the same lines.
 */
#include "proto/classic.h"

#include <endian.h>

#include "base/assert.h"
#include "proto/meta.h"
#include "proto/text.h"

/* ---------------------------------------------------------------- reading */

/* Whether every word of KEYS can be a key. A longer word is a run of PROTO_KEY_MAX + 1 bytes without a blank. */
static bool
keys_fit(struct slice keys)
{
	const char *p = keys.ptr, *end = p + keys.len;

	while (end - p > (ptrdiff_t)PROTO_KEY_MAX) {
		p = memrchr(p, ' ', PROTO_KEY_MAX + 1);
		if (p == NULL)
			return false;
		p++;
	}
	return true;
}

static enum parse_result
parse_keys(const struct text_line *line, struct command *command, struct parse_error *error)
{
	ASSERT((command_infos[command->op].flags & CMD_KEYS) != 0);
	command->rest = line->args;
	if (!proto_token_next(&command->rest, &command->key) || !keys_fit(line->args))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	return PARSE_COMMAND;
}

/* A line with several faults is refused for the one that memcached finds first. */
static enum parse_result
parse_exptime_keys(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct slice keys = line->args, exptime;

	ASSERT((command_infos[command->op].flags & CMD_KEYS) != 0);
	if (!proto_token_next(&keys, &exptime))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	command->rest = keys;
	if (!proto_token_next(&command->rest, &command->key))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	if (!text_i32(exptime, &command->exptime))
		return text_refuse(command, error, REPLY_BAD_EXPTIME, line->used);
	if (!keys_fit(keys))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	return PARSE_COMMAND;
}

/* ---------------------------------------------------------------- writing */

/* Refuses a storage command whose data block has an unknown length. Like memcached, the server then takes the block for
 * commands, unless it hangs up. */
static enum parse_result
refuse_unknown_length(
    const struct text_line *line, struct command *command, struct parse_error *error)
{
	text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	error->close = line->limits->strict;
	return PARSE_ERROR;
}

/* Refuses a storage command whose data block has a known length: the caller drops the block. */
static enum parse_result
refuse_data(const struct text_line *line, struct command *command, struct parse_error *error)
{
	text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	error->swallow = (uint64_t)command->size + 2;
	error->silent = command->noreply;
	return PARSE_ERROR;
}

/* Reads "<key> <flags> <exptime> <bytes>", WITH_CAS also "<cas>", and the data block. */
static inline enum parse_result
take_data(
    const struct text_line *line, bool with_cas, struct command *command, struct parse_error *error)
{
	struct words words;
	int32_t size;

	text_split(line->text, &words);
	if (words.count < 5 || !text_i32(words.word[4], &size) || size < 0 ||
	    (uint32_t)size > PROTO_VALUE_MAX)
		return refuse_unknown_length(line, command, error);
	command->key = words.word[1];
	command->size = (uint32_t)size;
	command->noreply = text_noreply(&words);
	command->cas = 0;
	if (words.word[1].len > PROTO_KEY_MAX ||
	    !text_lenient_u32(words.word[2], &command->client_flags) ||
	    !text_lenient_i32(words.word[3], &command->exptime) ||
	    (with_cas && (words.count < 6 || !text_u64(words.word[5], &command->cas))))
		return refuse_data(line, command, error);
	return text_data_block(line->window, line->limits, true, command, error);
}

static enum parse_result
parse_data(const struct text_line *line, struct command *command, struct parse_error *error)
{
	return take_data(line, false, command, error);
}

static enum parse_result
parse_data_cas(const struct text_line *line, struct command *command, struct parse_error *error)
{
	return take_data(line, true, command, error);
}

/* ---------------------------------------------------------------- a key and at most one argument */

/* Refuses a bad argument. noreply hides the answer. */
static enum parse_result
refuse_argument(struct slice reply, struct command *command, struct parse_error *error)
{
	text_refuse(command, error, reply, command->used);
	error->silent = command->noreply;
	return PARSE_ERROR;
}

/* Splits LINE and takes its key. Refuses it and returns false where it has fewer than LEAST words, or too long a
 * key. */
static inline bool
take_key(const struct text_line *line, unsigned least, struct words *words, struct command *command,
    struct parse_error *error)
{
	text_split(line->text, words);
	if (words->count < least) {
		text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
		return false;
	}
	command->key = words->word[1];
	command->noreply = text_noreply(words);
	if (command->key.len <= PROTO_KEY_MAX)
		return true;
	refuse_argument(REPLY_BAD_FORMAT, command, error);
	return false;
}

static enum parse_result
parse_key(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct words words;

	return take_key(line, 2, &words, command, error) ? PARSE_COMMAND : PARSE_ERROR;
}

static enum parse_result
parse_key_exptime(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct words words;

	if (!take_key(line, 3, &words, command, error))
		return PARSE_ERROR;
	if (!text_i32(words.word[2], &command->exptime))
		return refuse_argument(REPLY_BAD_EXPTIME, command, error);
	return PARSE_COMMAND;
}

static enum parse_result
parse_key_delta(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct words words;

	if (!take_key(line, 3, &words, command, error))
		return PARSE_ERROR;
	if (!text_u64(words.word[2], &command->delta))
		return refuse_argument(REPLY_BAD_DELTA, command, error);
	return PARSE_COMMAND;
}

/* ---------------------------------------------------------------- the general way */

static text_parser *const parsers[OP_COUNT] = {
#define COMMAND_CLASSIC(op, name, arguments, grammar, ...) [op] = parse_##grammar,
#define COMMAND_META(op, ...)                              [op] = meta_parse,
#include "proto/tbl/commands.h"
};

/* Returns the classic or meta command of this NAME, or OP_COUNT. */
static enum opcode
find_opcode(struct slice name)
{
#define COMMAND_CLASSIC(op, text, ...)                                                             \
	if (name.len == sizeof(text) - 1 && memcmp(name.ptr, text, sizeof(text) - 1) == 0)         \
		return op;
#define COMMAND_META COMMAND_CLASSIC
#include "proto/tbl/commands.h"
	return OP_COUNT;
}

/* Parses the line of USED bytes in front of WINDOW. */
static enum parse_result
parse_line(struct slice window, size_t used, const struct parse_limits *limits,
    struct command *command, struct parse_error *error)
{
	const char *begin = window.ptr;
	const char *end = begin + used - (begin[used - 2] == '\r' ? 2 : 1);
	const char *blank = text_find(begin, begin, end, ' ', ' ');
	const struct text_line line = {
	    .text = slice_of(begin, (size_t)(end - begin)),
	    .args = slice_of(blank, (size_t)(end - blank)),
	    .used = used,
	    .window = window,
	    .limits = limits,
	};
	enum opcode op = find_opcode(slice_of(begin, (size_t)(blank - begin)));

	ASSERT(used <= window.len && begin[used - 1] == '\n');
	if (op == OP_COUNT)
		return admin_parse(&line, command, error);
	command->op = (uint16_t)op;
	command->used = used;
	command->noreply = false;
	return parsers[op](&line, command, error);
}

/* Whether the line in front of WINDOW, which has more than PROTO_LINE_MAX bytes, is a get or gets: only those may. Like
 * memcached, it skips up to 100 blanks in front. */
static bool
may_be_long(struct slice window)
{
	size_t i = 0;

	ASSERT(window.len > PROTO_LINE_MAX);
	while (i <= 100 && window.ptr[i] == ' ')
		i++;
	return i <= 100 &&
	    (memcmp(window.ptr + i, "get ", 4) == 0 || memcmp(window.ptr + i, "gets ", 5) == 0);
}

/* Refuses the first USED bytes of the window without an answer, and closes the connection. */
static enum parse_result
hang_up(size_t used, struct command *command, struct parse_error *error)
{
	text_refuse(command, error, slice_of("", 0), used);
	error->close = true;
	error->oversized = true;
	return PARSE_ERROR;
}

enum parse_result
text_parse(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	const char *eol = memchr(window.ptr, '\n', window.len);
	size_t used;

	ASSERT(window.len > 0);
	if (eol == NULL)
		return window.len <= PROTO_LINE_MAX || may_be_long(window)
		    ? parse_need_more(command, 0)
		    : hang_up(window.len, command, error);
	used = (size_t)(eol + 1 - window.ptr);
	if (used < 4)
		return text_refuse(command, error, REPLY_BAD_FORMAT, used);
	if (unlikely(used > PROTO_LINE_WHOLE) && !may_be_long(window))
		return hang_up(used, command, error);
	return parse_line(window, used, limits, command, error);
}

/* ---------------------------------------------------------------- the fast way
 *
 * Rare cases are in noinline functions: inlined, they would make the fast functions save registers for them.
 */

/* Parses a get or gets with several keys, whose op the caller has set. The first key begins at P and ends at STOP, with
 * a blank. */
static __attribute__((noinline)) enum parse_result
parse_multiget(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error, const char *p, const char *stop)
{
	const char *end = window.ptr + window.len;
	const char *eol = memchr(stop, '\n', (size_t)(end - stop));

	if (eol == NULL || (size_t)(stop - p) - 1 >= PROTO_KEY_MAX)
		return text_parse(window, limits, command, error);
	command->rest = slice_of(stop, (size_t)(eol - stop) - (eol[-1] == '\r'));
	if (!keys_fit(command->rest))
		return text_parse(window, limits, command, error);
	command->noreply = false;
	command->key = slice_of(p, (size_t)(stop - p));
	command->used = (size_t)(eol + 1 - window.ptr);
	return PARSE_COMMAND;
}

size_t
classic_plain_keys(struct slice window, struct slice *keys)
{
	const char *p = window.ptr + 4, *eol;

	if (unlikely(window.len < 6) || memcmp(window.ptr, "get ", 4) != 0 ||
	    (unsigned char)*p <= ' ')
		return 0;
	eol = memchr(p, '\n', window.len - 4);
	if (eol == NULL)
		return 0;
	*keys = slice_of(p, (size_t)(eol - p) - (eol[-1] == '\r'));
	return keys_fit(*keys) ? (size_t)(eol + 1 - window.ptr) : 0;
}

/* Parses the get or gets of WINDOW, whose keys begin at P. */
static ALWAYS_INLINE enum parse_result
fast_get(enum opcode op, struct slice window, const struct parse_limits *limits,
    struct command *command, struct parse_error *error, const char *p)
{
	const char *end = window.ptr + window.len;
	const char *stop = text_break(window.ptr, p, end);
	size_t len = (size_t)(stop - p);

	command->op = (uint16_t)op;
	command->noreply = false;
	if (unlikely(len - 1 >= PROTO_KEY_MAX || end - stop < 2))
		return text_parse(window, limits, command, error);
	if (unlikely(!text_is_end(stop))) {
		if (*stop == ' ')
			return parse_multiget(window, limits, command, error, p, stop);
		return text_parse(window, limits, command, error);
	}
	command->key = slice_of(p, len);
	command->rest = slice_of(stop, 0);
	command->used = (size_t)(stop + 2 - window.ptr);
	return PARSE_COMMAND;
}

/* Bytes that fast_numbers may look at: three numbers, which may be bad, and the end of the line. */
#define NUMBERS_MAX 40

/* Counts the digits with which the four bytes at P begin, and puts the number that they are into *V. It works on all
 * four bytes at once, with the first as the lowest byte of a word. */
static ALWAYS_INLINE unsigned
four_digits(const char *p, uint64_t *v)
{
	uint64_t digits, ends;
	uint32_t bytes;
	int last;

	memcpy(&bytes, p, 4);
	digits = le32toh(bytes) ^ 0x30303030u;
	ends = ((digits + 0x76767676u) | digits | UINT64_C(1) << 39) & UINT64_C(0x8080808080);
	last = __builtin_ctzll(ends); /* the highest bit of the first byte that is none */
	digits = (digits << (39 - last)) & UINT32_MAX;
	digits = digits * 10 + (digits >> 8); /* two pairs, in the bytes 0 and 2 */
	*v = (digits & 0xff) * 100 + (digits >> 16 & 0xff);
	return (unsigned)last / 8;
}

/* Reads a number of one to ten digits at *P, behind which the byte LAST stands, and moves *P behind both. False where
 * there is anything else. */
static ALWAYS_INLINE bool
fast_number(const char **p, char last, uint64_t *out)
{
	const char *s = *p;
	unsigned digit, n = four_digits(s, out);

	if (n == 4)
		for (; n < 10 && (digit = (unsigned)(unsigned char)s[n] - '0') <= 9; n++)
			*out = *out * 10 + digit;
	*p = s + n + 1;
	return n > 0 && s[n] == last;
}

/* Reads "<flags> <exptime> <bytes>\r\n", all three of plain digits, at BEGIN, where NUMBERS_MAX bytes can be read.
 * Returns its length, or 0 where there is anything else. */
static ALWAYS_INLINE size_t
fast_numbers(const char *begin, struct plain_set *set, size_t *size)
{
	const char *p = begin;
	uint64_t flags = 0, exptime = 0, number;

	if (likely(memcmp(p, "0 0 ", 4) == 0))
		p += 4;
	else if (!fast_number(&p, ' ', &flags) || !fast_number(&p, ' ', &exptime))
		return 0;
	if (!fast_number(&p, '\r', &number) || *p != '\n' || number > PROTO_VALUE_MAX)
		return 0;
	set->client_flags = (uint32_t)flags; /* the lower bits of both, as in the general way */
	set->exptime = (int32_t)(uint32_t)exptime;
	*size = number;
	return (size_t)(p + 1 - begin);
}

/* fast_numbers where only the bytes up to END can be read, which are at most NUMBERS_MAX. */
static __attribute__((noinline)) size_t
last_numbers(const char *begin, const char *end, struct plain_set *set, size_t *size)
{
	char copy[NUMBERS_MAX] = {0};

	memcpy(copy, begin, (size_t)(end - begin));
	return fast_numbers(copy, set, size);
}

/* Reads "set <key> <flags> <exptime> <bytes>\r\n" in front of WINDOW, which begins with "set ", into *SET, all but the
 * value. Returns the length of the line, or 0 where there is anything else. */
static ALWAYS_INLINE size_t
fast_set_line(struct slice window, struct plain_set *set, size_t *size)
{
	const char *p = window.ptr + 4, *end = window.ptr + window.len;
	const char *stop = text_break(window.ptr, p, end);
	size_t len = (size_t)(stop - p), numbers;

	if (unlikely(stop == end || *stop != ' ' || len - 1 >= PROTO_KEY_MAX))
		return 0;
	set->key = slice_of(p, len);
	numbers = likely(end - stop > NUMBERS_MAX) ? fast_numbers(stop + 1, set, size)
						   : last_numbers(stop + 1, end, set, size);
	return unlikely(numbers == 0) ? 0 : 4 + len + 1 + numbers;
}

size_t
classic_plain_set(struct slice window, const struct parse_limits *limits, struct plain_set *set)
{
	size_t size, head;

	if (unlikely(window.len < 4) || memcmp(window.ptr, "set ", 4) != 0)
		return 0;
	head = fast_set_line(window, set, &size);
	if (unlikely(head == 0 || !text_data_plain(window, limits, head, set->key.len, size)))
		return 0;
	set->value = slice_of(window.ptr + head, size);
	return head + size + 2;
}

static __attribute__((noinline)) enum parse_result
parse_set(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	struct plain_set set;
	size_t size, head = fast_set_line(window, &set, &size);

	if (unlikely(head == 0))
		return text_parse(window, limits, command, error);
	command->op = OP_SET;
	command->noreply = false;
	command->cas = 0;
	command->used = head;
	command->key = set.key;
	command->client_flags = set.client_flags;
	command->exptime = set.exptime;
	command->size = (uint32_t)size;
	return text_data_block(window, limits, true, command, error);
}

/* Parses a line that begins with "m", any byte and a blank. */
static ALWAYS_INLINE enum parse_result
fast_meta(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	switch (window.ptr[1]) {
	case 'g':
		return meta_parse_mg(window, limits, command, error);
	case 's':
		return meta_parse_other(OP_MS, window, limits, command, error);
	case 'd':
		return meta_parse_other(OP_MD, window, limits, command, error);
	case 'a':
		return meta_parse_other(OP_MA, window, limits, command, error);
	default:
		return text_parse(window, limits, command, error);
	}
}

enum parse_result
classic_parse(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	const char *p = window.ptr;

	if (unlikely(window.len < 6))
		return text_parse(window, limits, command, error);
	if (memcmp(p, "get ", 4) == 0)
		return fast_get(OP_GET, window, limits, command, error, p + 4);
	if (memcmp(p, "set ", 4) == 0)
		return parse_set(window, limits, command, error);
	if (p[0] == 'm' && p[2] == ' ')
		return fast_meta(window, limits, command, error);
	if (memcmp(p, "gets ", 5) == 0)
		return fast_get(OP_GETS, window, limits, command, error, p + 5);
	return text_parse(window, limits, command, error);
}

/* ---------------------------------------------------------------- authentication by a set */

#define AUTH_LOOKED_AT 3u /* bytes that memcached waits for before it looks at a line */
#define AUTH_LINE_MIN  6u /* a line of so many bytes or fewer makes memcached hang up */

/* Takes the data block "user password\r\n", which begins HEAD bytes into WINDOW. */
static enum parse_result
parse_credentials(struct slice window, size_t head, size_t size, struct command *command,
    struct parse_error *error)
{
	const char *p = window.ptr + head, *blank;

	ASSERT(head <= window.len && size <= PROTO_SASL_MAX);
	if (window.len - head < size + 2)
		return parse_need_more(command, head + size + 2);
	command->used = head + size + 2;
	if (p[size] != '\r' || p[size + 1] != '\n')
		return text_refuse(command, error, REPLY_AUTH_TERMINATION, command->used);
	blank = memchr(p, ' ', size);
	if (blank == NULL)
		return text_refuse(command, error, REPLY_AUTH_FORMAT, command->used);
	command->op = OP_SET;
	command->noreply = false;
	command->key = slice_of(p, (size_t)(blank - p));
	command->value = slice_of(blank + 1, size - (size_t)(blank + 1 - p));
	command->size = (uint32_t)command->value.len;
	return PARSE_COMMAND;
}

enum parse_result
classic_parse_auth(struct slice window, struct command *command, struct parse_error *error)
{
	const char *eol = memchr(window.ptr, '\n', window.len);
	struct words words;
	struct slice line;
	uint32_t size;
	size_t used;

	ASSERT(window.len > 0);
	if (eol == NULL && window.len <= PROTO_LINE_MAX)
		return parse_need_more(command, 0);
	if (eol == NULL)
		return hang_up(window.len, command, error);
	if (window.len < AUTH_LOOKED_AT)
		return parse_need_more(command, AUTH_LOOKED_AT);
	used = (size_t)(eol + 1 - window.ptr);
	if (used <= AUTH_LINE_MIN)
		return hang_up(used, command, error);
	line = slice_of(window.ptr, used - 1);
	if (line.len > 0 && eol[-1] == '\r')
		line.len--;
	text_split(line, &words);
	if (words.count < 5 || memcmp(line.ptr, "set", 3) != 0 || !text_u32(words.word[4], &size))
		return text_refuse(command, error, REPLY_UNAUTHENTICATED, used);
	if (size > PROTO_SASL_MAX)
		return text_refuse(command, error, REPLY_AUTH_TOO_LONG, used);
	return parse_credentials(window, used, size, command, error);
}
