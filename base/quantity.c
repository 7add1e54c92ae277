/* base/quantity.c: see quantity.h. */
#include "base/quantity.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "base/number.h"

/* More digits behind the point change nothing, and could overflow. */
#define FRACTION_DIGITS 9u

enum dimension { BYTES, TIME, SHARE };

/* What is behind a number: each name that people give a unit, the one of the settings' table first. */
static const struct unit {
	const char *names[6];
	enum dimension dimension;
	uint64_t amount; /* bytes, microseconds, or hundredths */
} units[] = {
    {{"bytes", "byte", "b"}, BYTES, 1},
    {{"kilobytes", "kilobyte", "kib", "ki", "kb", "k"}, BYTES, 1ull << 10},
    {{"megabytes", "megabyte", "mib", "mi", "mb", "m"}, BYTES, 1ull << 20},
    {{"gigabytes", "gigabyte", "gib", "gi", "gb", "g"}, BYTES, 1ull << 30},
    {{"terabytes", "terabyte", "tib", "ti", "tb", "t"}, BYTES, 1ull << 40},
    {{"microseconds", "microsecond", "usec", "us"}, TIME, 1},
    {{"milliseconds", "millisecond", "msec", "ms"}, TIME, 1000},
    {{"seconds", "second", "secs", "sec", "s"}, TIME, 1000000},
    {{"minutes", "minute", "mins", "min", "m"}, TIME, 60 * 1000000ull},
    {{"hours", "hour", "h"}, TIME, 3600 * 1000000ull},
    {{"days", "day", "d"}, TIME, 86400 * 1000000ull},
    {{"weeks", "week", "w"}, TIME, 604800 * 1000000ull},
    {{"percent", "%"}, SHARE, 1},
};

static bool
has_name(const struct unit *unit, struct slice name)
{
	for (size_t i = 0;
	     i < sizeof(unit->names) / sizeof(unit->names[0]) && unit->names[i] != NULL; i++) {
		if (strlen(unit->names[i]) == name.len &&
		    strncasecmp(unit->names[i], name.ptr, name.len) == 0)
			return true;
	}
	return false;
}

/* Finds the unit NAME, which measures the same as LIKE where that is not NULL. */
static const struct unit *
find_unit(struct slice name, const struct unit *like)
{
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if ((like == NULL || like->dimension == units[i].dimension) &&
		    has_name(&units[i], name))
			return &units[i];
	}
	return NULL;
}

/* Takes the digits off the front of TEXT. */
static struct slice
take_digits(struct slice *text)
{
	struct slice digits = slice_of(text->ptr, 0);

	while (
	    digits.len < text->len && text->ptr[digits.len] >= '0' && text->ptr[digits.len] <= '9')
		digits.len++;
	*text = slice_of(text->ptr + digits.len, text->len - digits.len);
	return digits;
}

/* Takes ".5" off the front of TEXT and returns that part of AMOUNT; 0 where there is none. */
static uint64_t
take_fraction(struct slice *text, uint64_t amount)
{
	struct slice rest = *text, digits;
	double part = 0, weight = (double)amount;

	if (rest.len < 2 || *rest.ptr != '.')
		return 0;
	rest = slice_of(rest.ptr + 1, rest.len - 1);
	digits = take_digits(&rest);
	if (digits.len == 0)
		return 0;
	*text = rest;
	for (size_t i = 0; i < digits.len && i < FRACTION_DIGITS; i++) {
		weight /= 10;
		part += weight * (digits.ptr[i] - '0');
	}
	return (uint64_t)(part + 0.5);
}

/* Returns the unit behind a number, of which TEXT has the rest: OWN where there is none. */
static const struct unit *
read_unit(struct slice text, const struct unit *own)
{
	if (text.len == 0)
		return own;
	while (text.len > 1 && *text.ptr == ' ')
		text = slice_of(text.ptr + 1, text.len - 1);
	return find_unit(text, own);
}

/* Adds TEXT, which is one number with or without a unit, to *SUM. */
static bool
add_term(struct slice text, const struct unit *own, uint64_t *sum)
{
	const struct slice digits = take_digits(&text);
	struct slice behind = text;
	const struct unit *given;
	uint64_t whole;

	(void)take_fraction(&behind, 0);
	given = read_unit(behind, own);
	if (given == NULL || !number_parse_u64(digits, &whole))
		return false;
	return !__builtin_mul_overflow(whole, given->amount, &whole) &&
	    !__builtin_add_overflow(whole, take_fraction(&text, given->amount), &whole) &&
	    !__builtin_add_overflow(*sum, whole, sum);
}

/* Takes "1h" off the front of "1h30m" or "1h, 30m". */
static struct slice
take_term(struct slice *text)
{
	struct slice term = slice_of(text->ptr, 0);

	while (term.len < text->len && !isalpha((unsigned char)text->ptr[term.len]))
		term.len++;
	while (term.len < text->len && isalpha((unsigned char)text->ptr[term.len]))
		term.len++;
	slice_advance(text, term.len);
	while (text->len > 0 && (*text->ptr == ' ' || *text->ptr == ','))
		slice_advance(text, 1);
	return term;
}

bool
quantity_parse(struct slice text, const char *unit, const char *result, uint64_t *out)
{
	const struct unit *own = find_unit(slice_of_string(unit), NULL);
	const struct unit *wanted = find_unit(slice_of_string(result), own);
	const bool ends_with_unit = text.len > 0 && isalpha((unsigned char)text.ptr[text.len - 1]);
	uint64_t sum = 0;

	if (own == NULL || wanted == NULL)
		return number_parse_u64(text, out);
	if (own->dimension == TIME && ends_with_unit) {
		while (text.len > 0)
			if (!add_term(take_term(&text), own, &sum))
				return false;
	} else if (!add_term(text, own, &sum)) {
		return false;
	}
	if (sum % wanted->amount != 0)
		return false;
	*out = sum / wanted->amount;
	return true;
}

uint64_t
quantity_unit_bytes(const char *unit)
{
	const struct unit *own = find_unit(slice_of_string(unit), NULL);

	return own != NULL && own->dimension == BYTES ? own->amount : 1;
}
