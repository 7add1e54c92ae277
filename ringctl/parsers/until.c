/* ringctl/parsers/until.c: see until.h. The parts of a date may come in any order, which covers
 * ISO 8601, RFC 2822, and the output of date(1), journalctl and Redis. */
#include "ringctl/parsers/until.h"

#include <ctype.h>
#include <strings.h>
#include <time.h>

#include "base/number.h"
#include "base/quantity.h"
#include "base/text_file.h"

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyz"
#define BLANKS  " \t"

#define TEXT_MAX 128u
#define UNSET    (-1)

static const char NOT_A_TIME[] = "it is not a time";

static struct slice
take_span(struct slice *text, const char *set)
{
	struct slice span = slice_of(text->ptr, 0);

	while (span.len < text->len && text->ptr[span.len] != '\0' &&
	    strchr(set, text->ptr[span.len]) != NULL)
		span.len++;
	slice_advance(text, span.len);
	return span;
}

static bool
take_one(struct slice *text, const char *set)
{
	struct slice rest = *text;

	if (take_span(&rest, set).len == 0)
		return false;
	slice_advance(text, 1);
	return true;
}

/* Takes one to MOST digits. */
static bool
take_number(struct slice *text, size_t most, int *number)
{
	struct slice rest = slice_of(text->ptr, text->len < most ? text->len : most);
	const struct slice digits = take_span(&rest, DIGITS);

	*number = 0;
	for (size_t i = 0; i < digits.len; i++)
		*number = *number * 10 + (digits.ptr[i] - '0');
	slice_advance(text, digits.len);
	return digits.len > 0;
}

/* ---------------------------------------------------------------- Unix times and durations */

/* Seconds, milliseconds, microseconds or nanoseconds, which their length tells apart. */
static bool
parse_unix(struct slice text, int64_t *time)
{
	const bool is_marked = take_one(&text, "@");
	struct slice digits = take_span(&text, DIGITS);

	if (take_one(&text, ".,"))
		(void)take_span(&text, DIGITS);
	if (digits.len == 13 || digits.len == 16 || digits.len == 19)
		digits.len = 10;
	if (text.len > 0 || digits.len > 10 || (digits.len < 9 && !is_marked))
		return false;
	return number_parse_i64(digits, time);
}

static bool
parse_ago(struct slice text, uint32_t now, int64_t *time)
{
	const size_t suffix = strlen("ago");
	uint64_t ms;

	(void)slice_take_prefix(&text, "now");
	(void)take_span(&text, BLANKS "-");
	if (text.len > suffix && slice_is(slice_of(text.ptr + text.len - suffix, suffix), "ago"))
		text = text_trimmed(slice_of(text.ptr, text.len - suffix));
	/* A plain number is a Unix time. */
	if (text.len == 0 || !isalpha((unsigned char)text.ptr[text.len - 1]) ||
	    !quantity_parse(text, "seconds", "milliseconds", &ms))
		return false;
	*time = (int64_t)now - (int64_t)(ms / 1000);
	return true;
}

/* ---------------------------------------------------------------- the parts of a date */

struct date {
	int year, month, day, hour, minute, second, days_ago, is_summer; /* or UNSET */
	bool has_zone, has_weekday;
	int offset; /* seconds east of UTC */
};

/* Returns the number of the name that WORD abbreviates, from 1; or 0. */
static int
number_of_name(struct slice word, const char *list)
{
	struct slice names = slice_of_string(list);

	for (int number = 1; names.len > 0 && word.len >= 3; number++)
		if (slice_begins_with(slice_take_until(&names, ' '), word))
			return number;
	return 0;
}

static bool
take_zone_name(struct date *d, struct slice word)
{
	if (slice_is(word, "z") || slice_is(word, "utc") || slice_is(word, "gmt")) {
		d->has_zone = true;
		return true;
	}
	tzset();
	for (int i = 0; i < 2; i++)
		if (strlen(tzname[i]) == word.len &&
		    strncasecmp(tzname[i], word.ptr, word.len) == 0) {
			d->is_summer = i;
			return true;
		}
	return d->offset != 0; /* a name after an offset adds nothing */
}

static const char *
take_word(struct date *d, struct slice word)
{
	const int month = number_of_name(word,
	    "january february march april may june july august september october november december");

	if (slice_is(word, "t") || slice_is(word, "at"))
		return NULL;
	if (number_of_name(word, "monday tuesday wednesday thursday friday saturday sunday") != 0)
		d->has_weekday = true;
	else if (month != 0 && d->month == UNSET)
		d->month = month;
	else if (slice_is(word, "today") || slice_is(word, "yesterday"))
		d->days_ago = slice_is(word, "yesterday");
	else if (d->hour == UNSET)
		return NOT_A_TIME;
	else if ((slice_is(word, "am") || slice_is(word, "pm")) && d->hour <= 12)
		d->hour = d->hour % 12 + (slice_is(word, "pm") ? 12 : 0);
	else if (!take_zone_name(d, word))
		return "its time zone is unknown; write an offset, such as +01:00";
	return NULL;
}

static bool
take_day(struct date *d, struct slice *text)
{
	if (d->month != UNSET || !take_number(text, 4, &d->year))
		return false;
	(void)take_one(text, "-/.");
	if (!take_number(text, 2, &d->month))
		return false;
	(void)take_one(text, "-/.");
	if (!take_number(text, 2, &d->day))
		return false;
	(void)take_one(text, "-");
	return true;
}

/* SEPARATOR is "" in 140509. A fraction is dropped. */
static bool
take_clock(struct date *d, struct slice *text, const char *separator)
{
	if (d->hour != UNSET || !take_number(text, 2, &d->hour))
		return false;
	(void)take_one(text, separator);
	if (!take_number(text, 2, &d->minute))
		return false;
	if (*separator != '\0' && !take_one(text, separator))
		return true;
	if (!take_number(text, 2, &d->second))
		return *separator == '\0';
	if (take_one(text, ".,"))
		(void)take_span(text, DIGITS);
	return true;
}

static bool
take_offset(struct date *d, struct slice *text)
{
	const int sign = *text->ptr == '-' ? -1 : 1;
	int hours, minutes;

	if (d->hour == UNSET || d->offset != 0 || !take_one(text, "+-") ||
	    !take_number(text, 2, &hours))
		return false;
	(void)take_one(text, ":");
	(void)take_number(text, 2, &minutes);
	d->has_zone = true;
	d->offset = sign * (hours * 3600 + minutes * 60);
	return hours <= 14 && minutes < 60;
}

static bool
take_numbers(struct date *d, struct slice *text)
{
	struct slice rest = *text;
	const size_t digits = take_span(&rest, DIGITS).len;

	if (digits == 0)
		return take_offset(d, text);
	if (digits <= 2 && slice_has_prefix(rest, ":"))
		return take_clock(d, text, ":");
	if (d->year != UNSET && d->day != UNSET)
		return take_clock(d, text, digits <= 2 ? "-." : "");
	if (digits >= 8 || (digits == 4 && take_one(&rest, "-/.")))
		return take_day(d, text);
	if (digits == 4 && d->year == UNSET)
		return take_number(text, 4, &d->year);
	return digits <= 2 && d->day == UNSET && take_number(text, 2, &d->day);
}

/* ---------------------------------------------------------------- from a date to a time */

/* Without a date, D is today or yesterday. Without a year, it is in the last twelve months. */
static void
complete_day(struct date *d, uint32_t now)
{
	const time_t shifted = (time_t)now + d->offset;
	struct tm today;

	(void)(d->has_zone ? gmtime_r(&shifted, &today) : localtime_r(&shifted, &today));
	if (d->month == UNSET) {
		today.tm_mday -= d->days_ago == 1;
		(void)timegm(&today);
		d->month = today.tm_mon + 1;
		d->day = today.tm_mday;
	}
	if (d->year == UNSET)
		d->year = today.tm_year + 1900 - (d->month > today.tm_mon + 1);
}

/* False if no clock has shown D. */
static bool
convert(const struct date *d, int is_summer, int64_t *time)
{
	struct tm tm = {.tm_year = d->year - 1900,
	    .tm_mon = d->month - 1,
	    .tm_mday = d->day,
	    .tm_hour = d->hour,
	    .tm_min = d->minute,
	    .tm_sec = d->second,
	    .tm_isdst = is_summer};

	*time = d->has_zone ? timegm(&tm) - d->offset : mktime(&tm);
	return tm.tm_mon == d->month - 1 && tm.tm_mday == d->day && tm.tm_hour == d->hour &&
	    tm.tm_min == d->minute;
}

static const char *
time_of(const struct date *d, int64_t *time)
{
	int64_t winter = 0, summer = 0;
	const bool has_winter = d->is_summer != 1 && convert(d, 0, &winter);
	const bool has_summer = d->is_summer != 0 && convert(d, 1, &summer);

	if (!has_winter && !has_summer)
		return "there is no such date or time";
	if (has_winter && has_summer && winter != summer)
		return "that local time occurs twice; add an offset, such as +01:00";
	*time = has_winter ? winter : summer;
	return NULL;
}

static const char *
parse_date(struct slice text, uint32_t now, int64_t *time)
{
	struct date d = {.year = UNSET,
	    .month = UNSET,
	    .day = UNSET,
	    .hour = UNSET,
	    .days_ago = UNSET,
	    .is_summer = UNSET};
	const char *why;

	for (; text.len > 0; (void)take_span(&text, BLANKS ",_")) {
		const struct slice word = take_span(&text, LETTERS);

		if (word.len > 0 && (why = take_word(&d, word)) != NULL)
			return why;
		if (word.len == 0 && !take_numbers(&d, &text))
			return NOT_A_TIME;
	}
	if (d.month == UNSET && (d.day != UNSET || d.year != UNSET))
		return NOT_A_TIME;
	if (d.month != UNSET && (d.day == UNSET || d.days_ago != UNSET))
		return NOT_A_TIME;
	if (d.month == UNSET && d.has_weekday)
		return "a weekday needs its date";
	if (d.hour == UNSET)
		return "it lacks the time of day";
	complete_day(&d, now);
	return time_of(&d, time);
}

/* ---------------------------------------------------------------- the whole */

static const char *
parse_time(struct slice rest, uint32_t now, struct until *out)
{
	const struct slice text = text_trimmed(slice_take_until(&rest, '#'));
	const char *why;
	int64_t time;

	out->number = 1;
	if (parse_ago(text, now, &time))
		out->number = UNTIL_LAST;
	else if (!parse_unix(text, &time) && (why = parse_date(text, now, &time)) != NULL)
		return why;
	if (rest.len > 0 && (!number_parse_u32(rest, &out->number) || out->number == 0))
		return "# needs a number from 1 on";
	if (time < 0 || time > UINT32_MAX)
		return "it is before 1970 or after 2105";
	out->time = (uint32_t)time;
	return NULL;
}

/* Takes "flush", "last-flush", "before the last flush" and so on. */
static bool
take_flush(struct slice *text)
{
	static const char *const fillers[] = {"before", "the", "last"};
	struct slice rest = *text;

	for (size_t i = 0; i < sizeof(fillers) / sizeof(fillers[0]); i++)
		if (slice_take_prefix(&rest, fillers[i]))
			(void)take_span(&rest, BLANKS "-_");
	if (!slice_take_prefix(&rest, "flush"))
		return false;
	*text = rest;
	return true;
}

static const char *
parse_flush(struct slice text, uint32_t now, struct until *out)
{
	*out = (struct until){.kind = UNTIL_FLUSH, .number = UNTIL_LAST};
	if (text.len == 0)
		return NULL;
	if (take_span(&text, BLANKS ":#@=").len == 0 || text.len == 0)
		return "write flush for the last flush of any kind, or choose one that --dry-run shows";
	if (text.len < 9 && number_parse_u32(text, &out->number))
		return out->number > 0 ? NULL : "flushes are numbered from 1";
	out->kind = UNTIL_FLUSH_AT;
	return parse_time(text, now, out);
}

const char *
until_parse(struct slice text, uint32_t now, struct until *out)
{
	char lower[TEXT_MAX];

	text = text_trimmed(text);
	if (text.len >= 2 && byte_is_quote(text.ptr[0]) && text.ptr[text.len - 1] == text.ptr[0])
		text = slice_of(text.ptr + 1, text.len - 2);
	text = text_trimmed(slice_take_until(&text, '(')); /* ringctl prints "(45 s old)" */
	if (text.len == 0 || text.len > sizeof(lower))
		return text.len == 0 ? "it is empty" : NOT_A_TIME;
	for (size_t i = 0; i < text.len; i++)
		lower[i] = (char)tolower((unsigned char)text.ptr[i]);
	text.ptr = lower;
	if (take_flush(&text))
		return parse_flush(text, now, out);
	*out = (struct until){.kind = UNTIL_LATEST, .number = UNTIL_LAST};
	if (slice_is(text, "latest") || slice_is(text, "now") || slice_is(text, "end"))
		return NULL;
	out->kind = UNTIL_TIME;
	return parse_time(text, now, out);
}
