/* proto/meta.c: see meta.h.
 *
 * fast_line takes a good line in one pass. A line that it does not take is split into words and read again, in the
 * order of memcached, so that a line with several faults is refused for the same one: the number of words, the key, the
 * number of flags, then flag by flag; of several bad arguments the last one gives the answer.
 */
#include "proto/meta.h"

#include "base/assert.h"
#include "base/number.h"
#include "proto/base64.h"
#include "proto/escape.h"
#include "proto/text.h"

#define WORDS_MAX 22 /* behind the command's name */
#define FLAGS_MAX 20 /* words of the line, all of them counted */

#define VALID_FLAGS                                                                                \
	(META_FLAG('b') | META_FLAG('N') | META_FLAG('T') | META_FLAG('R') | META_FLAG('l') |      \
	    META_FLAG('O') | META_FLAG('P') | META_FLAG('L') | META_FLAG('k') | META_FLAG('s') |   \
	    META_FLAG('t') | META_FLAG('c') | META_FLAG('f') | META_FLAG('v') | META_FLAG('h') |   \
	    META_FLAG('u') | META_FLAG('q') | META_FLAG('x') | META_FLAG('F') | META_FLAG('C') |   \
	    META_FLAG('E') | META_FLAG('M') | META_FLAG('J') | META_FLAG('D') | META_FLAG('I'))

/* ---------------------------------------------------------------- flags */

/* Returns the answer to a bad argument of FLAG. */
static struct slice
bad_argument(char flag)
{
	switch (flag) {
	case 'F':
		return REPLY_BAD_FORMAT;
	case 'J':
		return REPLY_BAD_INITIAL;
	case 'D':
		return REPLY_BAD_META_DELTA;
	case 'b':
		return REPLY_BAD_KEY;
	default:
		return REPLY_BAD_TOKEN;
	}
}

static bool
decode_key(struct command *command)
{
	size_t len;

	ASSERT(command->meta.wire_key.len <= sizeof(command->meta.key_bytes));
	len = base64_decode(command->meta.key_bytes, command->meta.wire_key);
	command->key = slice_of(command->meta.key_bytes, len);
	return len > 0;
}

/* The flags whose arguments take_flag reads. */
#define ARGUMENT_FLAGS                                                                             \
	(META_FLAG('b') | META_FLAG('T') | META_FLAG('N') | META_FLAG('R') | META_FLAG('F') |      \
	    META_FLAG('C') | META_FLAG('E') | META_FLAG('J') | META_FLAG('D') | META_FLAG('M'))

/* Puts FLAG and its argument into COMMAND; false where the argument is bad. */
static bool
take_flag(struct slice flag, struct command *command)
{
	struct slice arg = slice_of(flag.ptr + 1, flag.len - 1);
	struct meta_request *meta = &command->meta;

	switch (flag.ptr[0]) {
	case 'b':
		return decode_key(command);
	case 'T':
		return text_i32(arg, &meta->ttl);
	case 'N':
		return text_i32(arg, &meta->vivify_ttl);
	case 'R':
		return text_i32(arg, &meta->recache_ttl);
	case 'F':
		return text_u32(arg, &command->client_flags);
	case 'C':
		return text_u64(arg, &meta->compare_cas);
	case 'E':
		return text_u64(arg, &meta->explicit_cas);
	case 'J':
		return text_u64(arg, &meta->initial);
	case 'D':
		return text_u64(arg, &meta->delta);
	case 'M':
		meta->mode = arg.len > 0 ? arg.ptr[0] : ' ';
		return true;
	default:
		return true;
	}
}

/* Puts all FLAGS into COMMAND. Returns an empty reply where they are good. A bad F does not replace the answer to an
 * earlier bad flag. */
static struct slice
take_flags(const struct slice *flags, unsigned count, struct command *command)
{
	struct slice reply = {0};
	uint64_t seen = 0;

	for (unsigned i = 0; i < count; i++) {
		char c = flags[i].ptr[0];
		uint64_t bit = c >= 'A' ? META_FLAG(c) : 0; /* a digit is no flag */

		if ((seen & bit) != 0)
			return REPLY_DUPLICATE_FLAG;
		if ((VALID_FLAGS & bit) == 0)
			return REPLY_INVALID_FLAG;
		seen |= bit;
		if (unlikely(!take_flag(flags[i], command)) && (c != 'F' || reply.len == 0))
			reply = bad_argument(c);
	}
	command->meta.flags = seen;
	return reply;
}

/* ---------------------------------------------------------------- what follows from the flags */

/* Returns meta.mode of a command OP whose flag M has the argument MODE, or 0 without M; 0 where there is no such
 * mode. */
static char
canonical_mode(enum opcode op, char mode)
{
	if (op == OP_MS)
		return mode == 0 ? 'S' : (memchr("SARPE", mode, 5) != NULL ? mode : 0);
	if (op != OP_MA)
		return 'S';
	switch (mode) {
	case 0:
	case 'I':
	case '+':
		return 'I';
	case 'D':
	case '-':
		return 'D';
	default:
		return 0;
	}
}

static bool
opaque_fits(const struct slice *flags, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		if (flags[i].ptr[0] == 'O')
			return flags[i].len - 1 <= PROTO_OPAQUE_MAX;
	return true;
}

/* Returns the exptime with which COMMAND may create an item. */
static int32_t
expiry(const struct command *command)
{
	const struct meta_request *meta = &command->meta;
	bool appends = command->op == OP_MS && (meta->mode == 'A' || meta->mode == 'P');

	if (appends && (meta->flags & META_FLAG('N')) != 0)
		return meta->vivify_ttl;
	return (meta->flags & META_FLAG('T')) != 0 ? meta->ttl : 0;
}

/* Sets what holds without flags. */
static void
reset(struct command *command)
{
	command->meta.mode = 0;
	command->meta.initial = 0;
	command->meta.delta = 1;
	command->client_flags = 0;
}

/* Sets the fields of COMMAND that follow from its good flags. Returns an empty reply where its mode is good, too. */
static struct slice
conclude(enum opcode op, struct command *command)
{
	command->meta.mode = canonical_mode(op, command->meta.mode);
	if (command->meta.mode == 0)
		return op == OP_MA ? REPLY_BAD_MA_MODE : REPLY_BAD_MS_MODE;
	command->exptime = expiry(command);
	command->noreply = (command->meta.flags & META_FLAG('q')) != 0;
	return slice_of(NULL, 0);
}

/* Reads the key and the flags, which begin with the word FIRST_FLAG. Returns an empty reply where they are good. */
static struct slice
take_request(
    enum opcode op, const struct words *words, unsigned first_flag, struct command *command)
{
	const struct slice *flags = &words->word[first_flag];
	unsigned count = words->count - first_flag;
	struct slice reply;

	ASSERT(first_flag <= words->count && words->count <= WORDS_MAX);
	reset(command);
	if (command->key.len > PROTO_KEY_MAX)
		reply = REPLY_BAD_FORMAT;
	else if (words->count + 1 > FLAGS_MAX)
		reply = REPLY_TOO_MANY_FLAGS;
	else
		reply = take_flags(flags, count, command);
	if (reply.len > 0)
		return op == OP_MA ? REPLY_INVALID_OR_DUPLICATE_FLAG : reply;
	reply = conclude(op, command);
	if (reply.len == 0 && (command->meta.flags & META_FLAG('O')) != 0 &&
	    !opaque_fits(flags, count))
		return REPLY_OPAQUE_TOO_LONG;
	return reply;
}

/* ---------------------------------------------------------------- commands */

/* Splits ARGS. False where there are fewer than FIRST_FLAG words, or a word behind them begins with a byte that
 * memcached does not take for a flag. */
static bool
split(struct slice args, unsigned first_flag, struct words *words)
{
	text_split(args, words);
	if (words->count > WORDS_MAX)
		words->count = WORDS_MAX;
	for (unsigned i = first_flag; i < words->count; i++) {
		char c = words->word[i].ptr[0];

		if (!((c >= 'A' && c <= 'z') || (c >= '0' && c <= '9')))
			return false;
	}
	return words->count >= first_flag;
}

/* Splits LINE, whose flags begin with the word FIRST_FLAG behind the name, and takes its key. False where LINE is not
 * of that form. */
static bool
take_words(
    const struct text_line *line, unsigned first_flag, struct words *words, struct command *command)
{
	const char *end = line->args.ptr + line->args.len, *flags = end;

	if (!split(line->args, first_flag, words))
		return false;
	if (words->count > first_flag)
		flags = words->word[first_flag].ptr;
	command->key = command->meta.wire_key = words->word[0];
	command->meta.tokens = slice_of(flags, (size_t)(end - flags));
	return true;
}

static enum parse_result
parse_key_flags(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct slice reply;
	struct words words;

	if (!take_words(line, 1, &words, command))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	reply = take_request(command->op, &words, 1, command);
	return reply.len == 0 ? PARSE_COMMAND : text_refuse(command, error, reply, line->used);
}

/* Like memcached, the server takes the data block of a line without a good size for commands, unless it hangs up. */
static enum parse_result
parse_data_flags(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct slice reply;
	struct words words;
	int32_t size;

	if (!take_words(line, 2, &words, command) || !text_i32(words.word[1], &size) || size < 0 ||
	    (uint32_t)size > PROTO_VALUE_MAX) {
		text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
		error->close = line->limits->strict;
		return PARSE_ERROR;
	}
	command->size = (uint32_t)size;
	reply = take_request(command->op, &words, 2, command);
	if (reply.len == 0)
		return text_data_block(line->window, line->limits, false, command, error);
	text_refuse(command, error, reply, line->used);
	error->swallow = (uint64_t)command->size + 2;
	return PARSE_ERROR;
}

static enum parse_result
parse_key_base64(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct words words;
	bool binary;

	if (!take_words(line, 1, &words, command))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	binary = words.count > 1 && slice_is(words.word[1], "b");
	command->meta.flags = binary ? META_FLAG('b') : 0;
	if (command->key.len > PROTO_KEY_MAX || (binary && !decode_key(command)))
		return text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	return PARSE_COMMAND;
}

#define RESTORE_WORDS_MAX 9u

/* Reads one of the words that may follow the size of a restore. */
static bool
take_restore_flag(struct slice word, struct command *command)
{
	struct meta_request *meta = &command->meta;
	const char letter = word.ptr[0];

	if (letter == '\0' || strchr("Cbcdmopr", letter) == NULL ||
	    (meta->flags & META_FLAG(letter)))
		return false;
	meta->flags |= META_FLAG(letter);
	slice_advance(&word, 1);
	if (letter == 'p')
		return number_parse_u64(word, &meta->initial) && meta->initial <= INT64_MAX / 2;
	if (letter == 'o')
		return number_parse_u64(word, &meta->delta);
	if (letter == 'C')
		return number_parse_u64(word, &meta->compare_cas) && (meta->flags & META_FLAG('d'));
	if (letter == 'm')
		return word.len == 0 && (meta->flags & META_FLAG('o'));
	return word.len == 0 && (letter != 'd' || command->size == 0);
}

/* Reads the words of a restore, other than its size, as the ms in add mode that it stands for. */
static bool
take_restore(const struct words *words, struct command *command)
{
	struct meta_request *meta = &command->meta;
	const struct slice key = words->word[0];

	meta->flags = 0;
	for (unsigned i = 4; i < words->count && i < RESTORE_WORDS_MAX; i++)
		if (!take_restore_flag(words->word[i], command))
			return false;
	meta->tokens = slice_of(key.ptr, 0);
	meta->wire_key = key;
	meta->mode = 'E';
	command->key = memchr(key.ptr, '%', key.len) == NULL
	    ? key
	    : slice_of(meta->key_bytes, unescape_key(meta->key_bytes, PROTO_KEY_MAX, key));
	return words->count <= RESTORE_WORDS_MAX && command->key.len - 1 < PROTO_KEY_MAX &&
	    text_u32(words->word[1], &command->client_flags) &&
	    text_i32(words->word[2], &command->exptime);
}

static enum parse_result
parse_escaped_data(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct parse_limits limits = *line->limits;
	struct words words;

	text_split(line->args, &words);
	if (words.count < 4 || !text_u32(words.word[3], &command->size) ||
	    command->size > PROTO_VALUE_MAX) {
		text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
		error->close = line->limits->strict;
		return PARSE_ERROR;
	}
	if (take_restore(&words, command)) {
		const bool is_piece = command->meta.flags & META_FLAG('o');

		/* A piece of a structure is no item, and is never streamed. */
		if (is_piece)
			limits.item_size_max = PROTO_VALUE_MAX;
		if (!is_piece || command->size <= limits.inline_value_max)
			return text_data_block(line->window, &limits, false, command, error);
	}
	text_refuse(command, error, REPLY_BAD_FORMAT, line->used);
	error->swallow = (uint64_t)command->size + 2;
	return PARSE_ERROR;
}

static enum parse_result
parse_bare(const struct text_line *line, struct command *command, struct parse_error *error)
{
	(void)line;
	(void)command;
	(void)error;
	return PARSE_COMMAND;
}

static text_parser *const parsers[OP_COUNT] = {
#define COMMAND_META(op, name, arguments, grammar, ...) [op] = parse_##grammar,
#include "proto/tbl/commands.h"
};

enum parse_result
meta_parse(const struct text_line *line, struct command *command, struct parse_error *error)
{
	ASSERT(command_infos[command->op].surface == SURFACE_META);
	return parsers[command->op](line, command, error);
}

/* ---------------------------------------------------------------- plain reads */

#define PLAIN_FLAGS                                                                                \
	(META_FLAG('v') | META_FLAG('f') | META_FLAG('s') | META_FLAG('t') | META_FLAG('c') |      \
	    META_FLAG('k') | META_FLAG('q') | META_FLAG('O'))

const char *
meta_plain_flags(const char *p, const char *end)
{
	uint64_t seen = 0;

	while (end - p >= 2 && *p == ' ') {
		const char *flag = p + 1;

		if (*flag < 'A' || *flag > 'z' || (META_FLAG(*flag) & PLAIN_FLAGS & ~seen) == 0)
			return NULL;
		seen |= META_FLAG(*flag);
		p += 2;
		if (*flag == 'O')
			p = text_break(flag, p, end);
		if (p - flag > (ptrdiff_t)PROTO_OPAQUE_MAX + 1)
			return NULL;
	}
	return end - p >= 2 && text_is_end(p) ? p + 2 : NULL;
}

bool
meta_plain_has(struct slice flags, char flag)
{
	struct slice word;

	while (meta_flag_next(&flags, &word))
		if (word.ptr[0] == flag)
			return true;
	return false;
}

/* ---------------------------------------------------------------- the fast way */

/* Returns the '\n' of the line whose first blank or control byte is at STOP. NULL: it is not there yet, or the byte at
 * STOP is neither a blank nor the end of the line. */
static ALWAYS_INLINE const char *
line_end(const char *begin, const char *stop, const char *end)
{
	const char *eol = text_find(begin, stop, end, '\n', '\n');

	return eol != end && (*stop == ' ' || eol - stop <= (*stop == '\r')) ? eol : NULL;
}

/* Reads ARG, which is one to nine digits; false where it is anything else. */
static bool
plain_number(struct slice arg, uint32_t *out)
{
	uint32_t v = 0;

	if (arg.len - 1 >= 9)
		return false;
	for (size_t i = 0; i < arg.len; i++) {
		unsigned digit = (unsigned)(unsigned char)arg.ptr[i] - '0';

		if (digit > 9)
			return false;
		v = v * 10 + digit;
	}
	*out = v;
	return true;
}

/* Reads " <bytes>" at *P, before END, and moves *P behind it; false where there is anything else. */
static ALWAYS_INLINE bool
fast_size(const char **p, const char *end, struct command *command)
{
	const char *s = *p + 1, *stop = s;

	while (stop < end && *stop != ' ')
		stop++;
	*p = stop;
	return s <= end && plain_number(slice_of(s, (size_t)(stop - s)), &command->size);
}

/* Puts FLAG and its argument into COMMAND; false where they are not plainly good. */
static bool
fast_argument(struct slice flag, struct command *command)
{
	uint32_t v;

	switch (flag.ptr[0]) {
	case 'O':
		return flag.len - 1 <= PROTO_OPAQUE_MAX;
	case 'T':
		if (!plain_number(slice_of(flag.ptr + 1, flag.len - 1), &v))
			break;
		command->meta.ttl = (int32_t)v;
		return true;
	case 'F':
		if (!plain_number(slice_of(flag.ptr + 1, flag.len - 1), &v))
			break;
		command->client_flags = v;
		return true;
	default:
		break;
	}
	return take_flag(flag, command);
}

/* Puts the flags from P to END into COMMAND; false where one of them is not plainly good. */
static bool
fast_flags(const char *p, const char *end, struct command *command)
{
	struct slice rest = slice_of(p, (size_t)(end - p)), flag;
	uint64_t seen = 0, bit;
	unsigned count;

	for (count = 0; meta_flag_next(&rest, &flag); count++) {
		if (*flag.ptr < 'A' || *flag.ptr > 'z')
			return false;
		bit = META_FLAG(*flag.ptr);
		if ((bit & VALID_FLAGS & ~seen) == 0)
			return false;
		if ((bit & (ARGUMENT_FLAGS | META_FLAG('O'))) != 0 && !fast_argument(flag, command))
			return false;
		seen |= bit;
	}
	command->meta.flags = seen;
	return count <= FLAGS_MAX - 3;
}

/* Takes "mg <key> v\r\n", which most clients send. The key begins at P and ends at STOP. */
static ALWAYS_INLINE enum parse_result
take_plain_mg(const char *begin, const char *p, const char *stop, struct command *command)
{
	command->op = OP_MG;
	command->noreply = false;
	command->used = (size_t)(stop + 4 - begin);
	command->exptime = 0;
	command->client_flags = 0;
	command->key = slice_of(p, (size_t)(stop - p));
	command->meta.wire_key = slice_of(p, (size_t)(stop - p));
	command->meta.flags = META_FLAG('v');
	command->meta.tokens = slice_of(stop, 2);
	command->meta.mode = 'S';
	return PARSE_COMMAND;
}

/* Takes the line of OP, whose key is the LEN bytes in front of STOP. False: the general way must look at the line, and
 * sets all of COMMAND again. */
static ALWAYS_INLINE bool
fast_line(
    enum opcode op, struct slice window, const char *stop, size_t len, struct command *command)
{
	const char *begin = window.ptr, *end = begin + window.len, *eol;

	if (len - 1 >= PROTO_KEY_MAX || stop == end || (eol = line_end(begin, stop, end)) == NULL ||
	    eol - begin >= (ptrdiff_t)PROTO_LINE_WHOLE)
		return false;
	command->op = (uint16_t)op;
	command->used = (size_t)(eol + 1 - begin);
	command->key = slice_of(stop - len, len);
	command->meta.wire_key = slice_of(stop - len, len);
	eol -= eol[-1] == '\r';
	if (op == OP_MS && !fast_size(&stop, eol, command))
		return false;
	command->meta.tokens = slice_of(stop, (size_t)(eol - stop));
	reset(command);
	return fast_flags(stop, eol, command) && conclude(op, command).len == 0;
}

/* Returns the first blank or control byte behind "m? ", which is the end of the key. */
static ALWAYS_INLINE const char *
key_end(struct slice window)
{
	return text_break(window.ptr, window.ptr + 3, window.ptr + window.len);
}

enum parse_result
meta_parse_other(enum opcode op, struct slice window, const struct parse_limits *limits,
    struct command *command, struct parse_error *error)
{
	const char *stop = key_end(window);
	size_t len = (size_t)(stop - window.ptr) - 3;

	if (unlikely(!fast_line(op, window, stop, len, command)))
		return text_parse(window, limits, command, error);
	return op == OP_MS ? text_data_block(window, limits, false, command, error) : PARSE_COMMAND;
}

/* Parses an mg with any flags, or with none. STOP and LEN are those of fast_line. */
static __attribute__((noinline)) enum parse_result
parse_mg(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error, const char *stop, size_t len)
{
	if (unlikely(!fast_line(OP_MG, window, stop, len, command)))
		return text_parse(window, limits, command, error);
	return PARSE_COMMAND;
}

enum parse_result
meta_parse_mg(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	const char *p = window.ptr + 3, *stop = key_end(window);
	size_t len = (size_t)(stop - p);

	if (likely(window.ptr + window.len - stop >= 4 && memcmp(stop, " v\r\n", 4) == 0 &&
		len - 1 < PROTO_KEY_MAX))
		return take_plain_mg(window.ptr, p, stop, command);
	return parse_mg(window, limits, command, error, stop, len);
}

bool
meta_reads_primary(const struct command *cmd)
{
	struct slice rest = cmd->meta.tokens, flag;

	if (likely(!(cmd->meta.flags & META_FLAG('P'))))
		return false;
	while (meta_flag_next(&rest, &flag))
		if (slice_is(flag, META_PRIMARY))
			return true;
	return false;
}

unsigned
meta_replicas(const struct command *cmd)
{
	const struct slice name = SLICE_LITERAL("Psync=");
	struct slice rest = cmd->meta.tokens, flag;
	uint32_t number;

	if (likely(!(cmd->meta.flags & META_FLAG('P'))))
		return 0;
	while (proto_token_next(&rest, &flag))
		if (flag.len > name.len && memcmp(flag.ptr, name.ptr, name.len) == 0 &&
		    number_parse_u32(slice_of(flag.ptr + name.len, flag.len - name.len), &number))
			return number;
	return 0;
}
