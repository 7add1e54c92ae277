/* server/settings/redis_tuning.c: see redis_tuning.h. */
#include "server/settings/redis_tuning.h"

#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#include "base/number.h"
#include "server/settings/settings_error.h"

/* Stands for a space in a word, and alone for an empty value. */
#define FILLER '~'

static const struct redis_tuning_row rows[TUNING_COUNT] = {
#define TUNING(text, type, ...) {.name = text, .kind = TUNING_##type, .initial = __VA_ARGS__},
#include "server/settings/tbl/redis_tuning.h"
};

static const char *const class_names[LIMITS_CLASSES] = {"normal", "slave", "pubsub"};

static bool
is_word(struct slice word, const char *name)
{
	return word.len == strlen(name) && strncasecmp(word.ptr, name, word.len) == 0;
}

const struct redis_tuning_row *
redis_tuning_row(unsigned id)
{
	ASSERT(id < TUNING_COUNT);
	return &rows[id];
}

unsigned
redis_tuning_find(struct slice name)
{
	for (unsigned id = 0; id < TUNING_COUNT; id++)
		if (is_word(name, rows[id].name) ||
		    (rows[id].alias != NULL && is_word(name, rows[id].alias)))
			return id;
	return TUNING_COUNT;
}

bool
redis_size_parse(struct slice text, uint64_t *bytes)
{
	static const struct {
		const char *name;
		uint64_t bytes;
	} units[] = {{"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1u << 10}, {"m", 1000000},
	    {"mb", 1u << 20}, {"g", 1000000000}, {"gb", 1u << 30}};
	struct slice digits = {text.ptr, 0};

	while (digits.len < text.len && isdigit((unsigned char)text.ptr[digits.len]))
		digits.len++;
	if (!number_parse_u64(digits, bytes))
		return false;
	slice_advance(&text, digits.len);
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
		if (is_word(text, units[i].name))
			return !__builtin_mul_overflow(*bytes, units[i].bytes, bytes);
	return false;
}

/* ---------------------------------------------------------------- output limits */

const char *
redis_limits_parse(struct redis_limits *limits, struct slice text)
{
	while (text.len > 0) {
		struct slice words[4];
		unsigned c = 0;

		for (unsigned i = 0; i < 4; i++) {
			if (text.len == 0)
				return "Wrong number of arguments in buffer limit configuration.";
			words[i] = slice_take_until(&text, ' ');
		}
		while (c < LIMITS_CLASSES && !is_word(words[0], class_names[c]))
			c++;
		if (is_word(words[0], "replica"))
			c = LIMITS_REPLICA;
		if (c == LIMITS_CLASSES)
			return "Invalid client class specified in buffer limit configuration.";
		if (!redis_size_parse(words[1], &limits->classes[c].hard) ||
		    !redis_size_parse(words[2], &limits->classes[c].soft) ||
		    !number_parse_u64(words[3], &limits->classes[c].seconds))
			return "Error in hard, soft or soft_seconds setting in buffer limit configuration.";
		limits->classes[c].is_set = true;
	}
	return NULL;
}

bool
redis_limits_print(const struct redis_limits *limits, char text[TUNING_VALUE_SIZE])
{
	size_t len = 0;

	for (unsigned c = 0; c < LIMITS_CLASSES && len < TUNING_VALUE_SIZE; c++)
		len += (size_t)snprintf(text + len, TUNING_VALUE_SIZE - len,
		    "%s%s %" PRIu64 " %" PRIu64 " %" PRIu64, c > 0 ? " " : "", class_names[c],
		    limits->classes[c].hard, limits->classes[c].soft, limits->classes[c].seconds);
	return len < TUNING_VALUE_SIZE;
}

/* ---------------------------------------------------------------- values */

/* The functions here check TEXT, and replace it by Redis' spelling. */
static bool
check_limits(char *text, const char *previous, char *why)
{
	struct redis_limits limits = {0};
	const char *problem;

	(void)redis_limits_parse(&limits, slice_of_string(previous));
	if ((problem = redis_limits_parse(&limits, slice_of_string(text))) != NULL)
		return fail(why, "%s", problem);
	return redis_limits_print(&limits, text) || fail(why, "the limits are too large");
}

static bool
check_range(const struct redis_tuning_row *row, int64_t number, char *text, char *why)
{
	const int64_t most = row->most != 0 ? row->most : INT64_MAX;

	(void)snprintf(text, TUNING_VALUE_SIZE, "%" PRId64, number);
	return (number >= row->least && number <= most) ||
	    fail(why, "argument must be between %" PRId64 " and %" PRId64 " inclusive", row->least,
		most);
}

static bool
check_size(const struct redis_tuning_row *row, char *text, char *why)
{
	const size_t len = strlen(text);
	const bool is_share = row->kind == TUNING_SHARE;
	uint64_t number;

	if (is_share && len > 1 && text[len - 1] == '%' &&
	    number_parse_u64(slice_of(text, len - 1), &number))
		return number <= 100 ||
		    fail(why, "percentage argument must be less or equal to 100");
	if (!redis_size_parse(slice_of(text, len), &number) || number > INT64_MAX)
		return fail(
		    why, "argument must be a memory%s value", is_share ? " or percent" : "");
	return check_range(row, (int64_t)number, text, why);
}

static bool
is_choice(const char *choices, struct slice word)
{
	for (struct slice rest = slice_of_string(choices); rest.len > 0;)
		if (slice_equal(slice_take_until(&rest, ' '), word))
			return true;
	return false;
}

static bool
check_choices(const struct redis_tuning_row *row, struct slice text, char *why)
{
	const char separator = row->kind == TUNING_CHOICES ? ' ' : '\0';
	bool good = text.len > 0;

	while (good && text.len > 0)
		good = is_choice(row->choices, slice_take_until(&text, separator));
	if (good)
		return true;
	(void)fail(why, "argument(s) must be one of the following:");
	for (struct slice rest = slice_of_string(row->choices); rest.len > 0;) {
		const struct slice word = slice_take_until(&rest, ' ');
		const size_t len = strlen(why);

		(void)snprintf(why + len, SETTINGS_ERROR_MAX - len, " %.*s%s", (int)word.len,
		    word.ptr, rest.len > 0 ? "," : "");
	}
	return false;
}

static bool
has_save_points(struct slice text)
{
	uint64_t seconds, changes;

	while (text.len > 0)
		if (!number_parse_u64(slice_take_until(&text, ' '), &seconds) || seconds == 0 ||
		    text.len == 0 || !number_parse_u64(slice_take_until(&text, ' '), &changes))
			return false;
	return true;
}

static bool
check(const struct redis_tuning_row *row, char *text, const char *previous, char *why)
{
	const struct slice all = slice_of_string(text);
	int64_t number;

	switch (row->kind) {
	case TUNING_BOOL:
		return is_choice("yes no", all) || fail(why, "argument must be 'yes' or 'no'");
	case TUNING_NUMBER:
		if (!number_parse_i64(all, &number))
			return fail(why, "argument couldn't be parsed into an integer");
		return check_range(row, number, text, why);
	case TUNING_SIZE:
	case TUNING_SHARE:
		return check_size(row, text, why);
	case TUNING_CHOICE:
	case TUNING_CHOICES:
		return check_choices(row, all, why);
	case TUNING_NUMBERS:
		return strspn(text, "0123456789.- ") == all.len ||
		    fail(why, "arguments must be numbers");
	case TUNING_SAVE:
		return has_save_points(all) || fail(why, "Invalid save parameters");
	case TUNING_LIMITS:
		return check_limits(text, previous, why);
	default:
		return true;
	}
}

bool
redis_tuning_parse(unsigned id, struct slice text, struct redis_tuning_value *value, char *why)
{
	const struct redis_tuning_row *row = redis_tuning_row(id);
	struct redis_tuning_value next = {.is_set = true};

	if (row->kind == TUNING_SECRET)
		return true;
	if (text.len >= sizeof(next.text))
		return fail(why, "argument must be shorter than %u bytes", TUNING_VALUE_SIZE);
	for (size_t i = 0; i < text.len; i++) {
		const unsigned char byte = (unsigned char)text.ptr[i];

		if (byte < ' ' || byte >= FILLER)
			return fail(why, "argument must be printable ASCII without %c", FILLER);
		next.text[i] = (char)(row->kind == TUNING_TEXT ? byte : tolower(byte));
	}
	if (!check(row, next.text, value->text, why))
		return false;
	*value = next;
	return true;
}

static void
replace_all(char *text, char from, char to)
{
	while ((text = strchr(text, from)) != NULL)
		*text = to;
}

void
redis_tuning_to_word(const struct redis_tuning_value *value, char word[TUNING_VALUE_SIZE])
{
	(void)snprintf(word, TUNING_VALUE_SIZE, "%s", value->text[0] != '\0' ? value->text : " ");
	replace_all(word, ' ', FILLER);
}

bool
redis_tuning_from_word(unsigned id, const char *word, struct redis_tuning_value *value)
{
	char text[TUNING_VALUE_SIZE], why[SETTINGS_ERROR_MAX];

	if ((size_t)snprintf(text, sizeof(text), "%s", word) >= sizeof(text))
		return false;
	replace_all(text, FILLER, ' ');
	return redis_tuning_parse(
	    id, slice_of_string(strcmp(text, " ") != 0 ? text : ""), value, why);
}
