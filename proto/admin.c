/* proto/admin.c: the parser of the text commands that are not about items.
 *
 * It finds the command in the table, and the function of its grammar reads the words. These functions return an empty
 * slice where the line is good, else the answer. They see a line with the first word of the command's name at 0.
 */
#include <stdlib.h>

#include "proto/text.h"

#include "config.h"

static const struct slice good = {0};

/* ---------------------------------------------------------------- finding the command */

/* Whether the line begins with NAME, which has one or two words. */
static bool
name_matches(const char *name, const struct words *words)
{
	struct slice rest = slice_of(name, strlen(name)), word;

	for (unsigned i = 0; proto_token_next(&rest, &word); i++)
		if (i >= words->count || !slice_equal(word, words->word[i]))
			return false;
	return true;
}

static enum opcode
find_opcode(const struct words *words)
{
	for (unsigned op = 0; op < OP_COUNT; op++) {
		const struct command_info *info = &command_infos[op];

#ifndef DEBUG_COMMANDS
		if ((info->flags & CMD_DEBUG) != 0)
			continue;
#endif
		if (info->surface == SURFACE_ADMIN && name_matches(info->name, words))
			return op;
	}
	return OP_COUNT;
}

/* ---------------------------------------------------------------- arguments
 *
 * Each function reads the word I of the line; false where it is missing or something else.
 */

static bool
word_u32(const struct words *words, unsigned i, int64_t *out)
{
	uint32_t v;

	if (i >= words->count || !text_u32(words->word[i], &v))
		return false;
	*out = v;
	return true;
}

static bool
word_i32(const struct words *words, unsigned i, int64_t *out)
{
	int32_t v;

	if (i >= words->count || !text_i32(words->word[i], &v))
		return false;
	*out = v;
	return true;
}

static bool
word_double(const struct words *words, unsigned i, double *out)
{
	char copy[32], *end;
	struct slice word;

	if (i >= words->count || words->word[i].len >= sizeof(copy))
		return false;
	word = words->word[i];
	memcpy(copy, word.ptr, word.len);
	copy[word.len] = '\0';
	*out = strtod(copy, &end);
	return end == copy + word.len;
}

static bool
word_is(const struct words *words, unsigned i, const char *text)
{
	return i < words->count && slice_is(words->word[i], text);
}

/* ---------------------------------------------------------------- grammars */

static struct slice
parse_any(const struct words *words, struct command *command)
{
	(void)words;
	(void)command;
	return good;
}

static struct slice
parse_refused(const struct words *words, struct command *command)
{
	(void)words;
	(void)command;
	return REPLY_ERROR;
}

static struct slice
parse_delay(const struct words *words, struct command *command)
{
	ASSERT(words->count > 0);
	command->exptime = 0;
	if (words->count == (command->noreply ? 2u : 1u))
		return good;
	return text_i32(words->word[1], &command->exptime) ? good : REPLY_BAD_EXPTIME;
}

/* As in `delete noreply`, a single word is the argument. */
static struct slice
parse_prefix(const struct words *words, struct command *command)
{
	command->noreply &= words->count > 2;
	if (words->count != (command->noreply ? 3u : 2u) || words->word[1].len > PROTO_PREFIX_MAX)
		return REPLY_BAD_PREFIX;
	command->key = words->word[1];
	return good;
}

static struct slice
parse_level(const struct words *words, struct command *command)
{
	return word_u32(words, 1, &command->admin.numbers[0]) ? good : REPLY_BAD_FORMAT;
}

/* One word behind a name of two. */
static struct slice
parse_one_word(const struct words *words, struct command *command)
{
	const unsigned of_name = strchr(command_infos[command->op].name, ' ') != NULL ? 2 : 1;

	return words->count == of_name + (command->noreply ? 2u : 1u) ? good : REPLY_ERROR;
}

static struct slice
parse_some_words(const struct words *words, struct command *command)
{
	(void)words;
	return command->admin.count > 0 ? good : REPLY_ERROR;
}

static struct slice
parse_megabytes(const struct words *words, struct command *command)
{
	int64_t *megabytes = &command->admin.numbers[0];

	if (!word_u32(words, 1, megabytes))
		return REPLY_ERROR;
	if (*megabytes < 8)
		return REPLY_MEMLIMIT_TOO_SMALL;
	return *megabytes > 1000000000 ? REPLY_MEMLIMIT_NOT_BYTES : good;
}

static struct slice
parse_shutdown_mode(const struct words *words, struct command *command)
{
	enum shutdown_mode mode = SHUTDOWN_UNKNOWN;

	if (words->count == 1)
		mode = SHUTDOWN_NOW;
	else if (words->count == 2 && word_is(words, 1, "graceful"))
		mode = SHUTDOWN_GRACEFUL;
	command->admin.numbers[0] = mode;
	return good;
}

static struct slice
parse_two_classes(const struct words *words, struct command *command)
{
	int64_t *numbers = command->admin.numbers;

	if (words->count != 4)
		return REPLY_ERROR;
	return word_i32(words, 2, &numbers[0]) && word_i32(words, 3, &numbers[1])
	    ? good
	    : REPLY_BAD_FORMAT;
}

/* "window <number>" of "slabs automove". */
static struct slice
parse_automove_window(const struct words *words, int64_t *level)
{
	int64_t window;

	if (!word_u32(words, 3, &window))
		return REPLY_BAD_FORMAT;
	*level = AUTOMOVE_TUNING;
	return window < 3 || window > 1800 ? REPLY_AUTOMOVE_WINDOW : good;
}

static struct slice
parse_automove(const struct words *words, struct command *command)
{
	int64_t *level = &command->admin.numbers[0];
	double ratio;

	if (words->count < 3)
		return REPLY_ERROR;
	if (word_is(words, 2, "ratio") || word_is(words, 2, "freeratio")) {
		*level = AUTOMOVE_TUNING;
		return word_double(words, 3, &ratio) ? good : REPLY_ERROR;
	}
	if (word_is(words, 2, "window"))
		return parse_automove_window(words, level);
	if (!word_u32(words, 2, level))
		return REPLY_BAD_FORMAT;
	return *level > 2 ? REPLY_ERROR : good;
}

static struct slice
parse_lru_shares(const struct words *words, struct command *command)
{
	int64_t hot, warm;
	double hot_factor, warm_factor;

	(void)command;
	if (!word_u32(words, 2, &hot) || !word_u32(words, 3, &warm) ||
	    !word_double(words, 4, &hot_factor) || !word_double(words, 5, &warm_factor))
		return REPLY_ERROR;
	if (hot + warm > 80)
		return REPLY_LRU_TUNE_PERCENT;
	return hot_factor > 0 && warm_factor > 0 ? good : REPLY_LRU_TUNE_FACTOR;
}

static struct slice
parse_lru_mode(const struct words *words, struct command *command)
{
	(void)command;
	return word_is(words, 2, "flat") || word_is(words, 2, "segmented") ? good : REPLY_ERROR;
}

static struct slice
parse_seconds(const struct words *words, struct command *command)
{
	return word_i32(words, 2, &command->admin.numbers[0]) ? good : REPLY_ERROR;
}

/* Nothing stands behind the name, which has two words. */
static struct slice
parse_bare(const struct words *words, struct command *command)
{
	(void)command;
	return words->count == 2 ? good : REPLY_ERROR;
}

static struct slice
parse_classes(const struct words *words, struct command *command)
{
	(void)command;
	return words->count == 3 ? good : REPLY_ERROR;
}

static struct slice
parse_items(const struct words *words, struct command *command)
{
	if (words->count != 3)
		return REPLY_ERROR;
	return word_u32(words, 2, &command->admin.numbers[0]) ? good : REPLY_BAD_FORMAT;
}

static struct slice
parse_microseconds(const struct words *words, struct command *command)
{
	struct slice reply = parse_items(words, command);

	if (reply.len == 0 && command->admin.numbers[0] > 1000000)
		return REPLY_SLEEP_TOO_LONG;
	return reply;
}

/* Returns 1 << enum watch_stream of each stream of the line; 0 where one of them is unknown. */
static int64_t
watch_streams(const struct words *words)
{
	static const char *const names[WATCH_COUNT] = {
#define WATCH(symbol, name) [WATCH_##symbol] = name,
#include "proto/tbl/watches.h"
#undef WATCH
	};
	int64_t streams = words->count == 1 ? 1 << WATCH_FETCHERS : 0;

	for (unsigned i = 1; i < words->count; i++) {
		unsigned s = 0;

		while (s < WATCH_COUNT && !word_is(words, i, names[s]))
			s++;
		if (s == WATCH_COUNT)
			return 0;
		streams |= (int64_t)1 << s;
	}
	return streams;
}

static struct slice
parse_streams(const struct words *words, struct command *command)
{
	command->admin.numbers[0] = watch_streams(words);
	return good;
}

static struct slice
parse_replicas_milliseconds(const struct words *words, struct command *command)
{
	int64_t *numbers = command->admin.numbers;

	return word_u32(words, 1, &numbers[0]) && word_u32(words, 2, &numbers[1])
	    ? good
	    : REPLY_BAD_FORMAT;
}

static struct slice
parse_reader(const struct words *words, struct command *command)
{
	command->admin.numbers[0] = word_is(words, 1, "primary");
	return words->count == 2 && (command->admin.numbers[0] || word_is(words, 1, "any"))
	    ? good
	    : REPLY_BAD_FORMAT;
}

static struct slice
parse_backup(const struct words *words, struct command *command)
{
	enum backup_form form = BACKUP_FORM_PLAIN;

	if (word_is(words, 1, "done"))
		form = BACKUP_FORM_DONE;
	else if (word_is(words, 1, "moment"))
		form = BACKUP_FORM_MOMENT;
	else if (word_is(words, 1, "probe"))
		form = BACKUP_FORM_PROBE;
	command->admin.numbers[0] = form;
	return words->count == (form == BACKUP_FORM_PLAIN ? 1 : 2) ? good : REPLY_BAD_FORMAT;
}

static struct slice
parse_clock(const struct words *words, struct command *command)
{
	int64_t *seconds = &command->admin.numbers[0];

	*seconds = 0;
	if (word_is(words, 1, "p") || word_is(words, 1, "r"))
		return good;
	return words->count > 1 && text_i64(words->word[1], seconds) ? good : REPLY_ERROR;
}

/* ---------------------------------------------------------------- the whole */

/* Reads the words of a line into COMMAND by one grammar of proto/tbl/commands.h. Returns an empty reply where they are
 * good. */
typedef struct slice admin_parser(const struct words *words, struct command *command);

static admin_parser *const parsers[OP_COUNT] = {
#define COMMAND_ADMIN(op, name, arguments, grammar, ...) [op] = parse_##grammar,
#include "proto/tbl/commands.h"
};

/* Refuses a line that is no command. It hangs up on web browsers, whose first line ends with the version of HTTP: a web
 * page may have sent them here with commands in the body of a request. */
static enum parse_result
refuse_unknown(const struct text_line *line, const struct words *words, struct command *command,
    struct parse_error *error)
{
	struct slice last;

	text_refuse(command, error, REPLY_ERROR, line->used);
	error->silent = text_noreply(words);
	if (words->count > 0)
		error->close = line->limits->strict && slice_is(words->word[0], "POST");
	if (words->count < 2)
		return PARSE_ERROR;
	last = words->word[words->count - 1];
	if (last.len >= 5 && memcmp(last.ptr, "HTTP/", 5) == 0) {
		error->silent = true;
		error->close = true;
	}
	return PARSE_ERROR;
}

/* Puts into COMMAND what executors see of the line: the words behind the name, and everything behind the first word. */
static void
keep_words(enum opcode op, struct slice line, const struct words *words, struct command *command)
{
	unsigned behind = strchr(command_infos[op].name, ' ') != NULL ? 2 : 1;
	const char *rest = words->word[0].ptr + words->word[0].len;

	ASSERT(words->count >= behind && words->count - behind <= ADMIN_WORDS_MAX);
	command->rest = slice_of(rest, (size_t)(line.ptr + line.len - rest));
	command->admin.count = (uint8_t)(words->count - behind);
	memcpy(command->admin.words, &words->word[behind],
	    command->admin.count * sizeof(words->word[0]));
}

enum parse_result
admin_parse(const struct text_line *line, struct command *command, struct parse_error *error)
{
	struct slice reply;
	struct words words;
	enum opcode op;
	bool unpadded;

	text_split(line->text, &words);
	op = find_opcode(&words);
	if (op == OP_COUNT)
		return refuse_unknown(line, &words, command, error);
	unpadded = (command_infos[op].flags & CMD_UNPADDED) != 0;
	if (unpadded && line->text.ptr[0] == ' ')
		return refuse_unknown(line, &words, command, error);
	command->op = (uint16_t)op;
	command->used = line->used;
	command->noreply = !unpadded && text_noreply(&words);
	keep_words(op, line->text, &words, command);
	reply = parsers[op](&words, command);
	if (reply.len == 0)
		return PARSE_COMMAND;
	text_refuse(command, error, reply, line->used);
	error->silent = command->noreply;
	return PARSE_ERROR;
}
