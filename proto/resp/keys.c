/* proto/resp/keys.c: see keys.h. */
#include "proto/resp/keys.h"

/* The words of a command: ARGV, or if that is NULL those of READER. */
struct words {
	const struct slice *argv;
	struct resp_reader reader;
	uint32_t argc, taken;
};

/* Each call asks for a later word. */
static ALWAYS_INLINE struct slice
word_at(struct words *w, uint32_t i)
{
	ASSERT(i >= w->taken && i < w->argc);
	if (w->argv != NULL)
		return w->argv[i];
	while (w->taken++ < i)
		(void)resp_read(&w->reader);
	return resp_read(&w->reader);
}

/* The number in word I, or 0 unless STEP words follow it for each. */
static ALWAYS_INLINE uint32_t
number_at(struct words *w, uint32_t i, uint32_t step)
{
	int64_t n;

	if (i >= w->argc || !resp_parse_integer(word_at(w, i), &n) || n < 0 || n >= w->argc - i)
		return 0;
	return n * step < w->argc - i ? (uint32_t)n : 0;
}

/* Options are skipped with their values, because a group or a consumer may be named "streams". */
static struct resp_keys
stream_keys(struct words *w, uint32_t at)
{
	while (at < w->argc) {
		const struct slice word = word_at(w, at++);
		const uint32_t rest = w->argc - at;

		if (resp_word_is(word, "streams"))
			return (struct resp_keys){at, rest % 2 == 0 ? rest / 2 : 0, 0};
		if (resp_word_is(word, "group"))
			at += 2;
		else if (resp_word_is(word, "count") || resp_word_is(word, "block"))
			at++;
		else if (!resp_word_is(word, "noack"))
			break;
	}
	return (struct resp_keys){0};
}

/* For SORT and GEORADIUS. The options follow the words that ROW requires, and the last STORE wins.
 * An option of the other command is a syntax error, so one list serves both. */
static struct resp_keys
store_option_keys(const struct resp_row *row, struct words *w)
{
	struct resp_keys keys = {row->first, 1, 0};

	ASSERT(row->arity < 0 && row->step == 1);
	for (uint32_t at = (uint32_t)-row->arity; at + 1 < w->argc; at++) {
		const struct slice word = word_at(w, at);

		if (resp_word_is(word, "store") || resp_word_is(word, "storedist"))
			keys = (struct resp_keys){row->first, 2, at++ - row->first};
		else if (resp_word_is(word, "by") || resp_word_is(word, "get"))
			at++; /* a pattern may be "store"; the values of other options are numbers */
	}
	return keys;
}

static struct resp_keys
find(const struct resp_row *row, struct words *w)
{
	uint32_t sources;

	if (row->last == RESP_STREAMS)
		return stream_keys(w, row->first);
	if (row->last == RESP_STORE_OPTION)
		return store_option_keys(row, w);
	if (row->last == RESP_NUMKEYS)
		return (struct resp_keys){row->first, number_at(w, row->first - 1u, row->step), 0};
	ASSERT(row->last == RESP_DEST_NUMKEYS);
	sources = number_at(w, row->first + 1u, row->step);
	return (struct resp_keys){row->first, sources > 0 ? 1 + sources : 0, 1};
}

struct resp_keys
resp_movable_keys(const struct resp_row *row, struct resp_reader reader, uint32_t argc)
{
	return find(row, &(struct words){.reader = reader, .argc = argc});
}

struct resp_keys
resp_movable_keys_in(const struct resp_row *row, const struct slice *argv, uint32_t argc)
{
	if (row->last == RESP_NUMKEYS) /* several times for each script */
		return (struct resp_keys){row->first,
		    number_at(
			&(struct words){.argv = argv, .argc = argc}, row->first - 1u, row->step),
		    0};
	return find(row, &(struct words){.argv = argv, .argc = argc});
}
