/* proto/command.c: the table of commands as data, and the words of a line. */
#include "proto/command.h"

#include "base/assert.h"
#include "proto/resp/table.h"
#include "proto/text.h"

const struct command_info command_infos[RESP_OP_END] = {
#define COMMAND(symbol, surface, name, arguments, grammar, executor, flags, needs, latency, help)  \
	[OP_##symbol] = {#symbol, name, arguments, help, flags, SURFACE_##surface},
#include "proto/tbl/commands.h"
#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor,       \
    effect, key_flags, traits, arguments, help)                                                    \
	[OP_RESP_##symbol] = {                                                                     \
	    #symbol, name, arguments, help, RESP_COMMAND_FLAGS(first, flags), SURFACE_RESP},
#include "proto/resp/tbl/commands.h"
};

/* ---------------------------------------------------------------- what a command does */

bool
command_only_reads(const struct command *cmd)
{
	const uint64_t changes = META_FLAG('N') | META_FLAG('R') | META_FLAG('T') | META_FLAG('E');
	unsigned flags = command_infos[cmd->op].flags;

	ASSERT(cmd->op < RESP_OP_END);
	if (cmd->op == OP_MG)
		return (cmd->meta.flags & changes) == 0;
	return (flags & CMD_READ) && !(flags & CMD_WRITE);
}

bool
command_is_random(unsigned op)
{
	return op == OP_RESP_HRANDFIELD || op == OP_RESP_SRANDMEMBER || op == OP_RESP_ZRANDMEMBER;
}

/* ---------------------------------------------------------------- words */

bool
proto_token_next(struct slice *rest, struct slice *word)
{
	const char *begin = rest->ptr, *end = begin + rest->len, *p = begin, *stop;

	while (p < end && *p == ' ')
		p++;
	stop = text_find(begin, p, end, ' ', ' ');
	*word = slice_of(p, (size_t)(stop - p));
	*rest = slice_of(stop, (size_t)(end - stop));
	return stop > p;
}

/* An array that text_words fills. */
struct word_array {
	struct slice *next, *end;
};

static ALWAYS_INLINE bool
put_word(void *context, const char *p, size_t len)
{
	struct word_array *array = context;

	*array->next++ = slice_of(p, len);
	return array->next != array->end;
}

unsigned
proto_tokens_next(struct slice *rest, struct slice *words, unsigned max)
{
	struct word_array array = {words, words + max};

	ASSERT(max > 0);
	text_words(rest, put_word, &array);
	return (unsigned)(array.next - words);
}

uint64_t
text_last_blanks(const char *p, const char *end)
{
	size_t n = (size_t)(end - p);
	char copy[64];

	if (n >= sizeof(copy))
		return text_blanks(p);
	memset(copy, 0, sizeof(copy));
	memcpy(copy, p, n);
	copy[n] = ' ';
	return text_blanks(copy);
}
