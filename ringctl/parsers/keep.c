/* ringctl/parsers/keep.c: see keep.h. */
#include "ringctl/parsers/keep.h"

#include <ctype.h>
#include <string.h>

#include "base/number.h"
#include "base/quantity.h"
#include "base/text_file.h"

#define MONTHS_MAX 24u

/* In restic and borg, 6m is six months. As minutes, it would delete nearly all backups. */
static bool
may_mean_months(struct slice age)
{
	uint64_t number;

	return tolower((unsigned char)age.ptr[age.len - 1]) == 'm' &&
	    number_parse_u64(text_trimmed(slice_of(age.ptr, age.len - 1)), &number) &&
	    number <= MONTHS_MAX;
}

static const char *
add_rule(struct keep *keep, struct slice text)
{
	uint64_t number, *rule = &keep->count;

	if (!number_parse_u64(text, &number)) {
		const int last = text.len > 0 ? (unsigned char)text.ptr[text.len - 1] : 0;

		if (!isalpha(last) || !quantity_parse(text, "seconds", "seconds", &number))
			return "expected a count such as 7, an age such as 12h, 30d or 8w, or both as 7,30d";
		if (may_mean_months(text))
			return "m could mean minutes or months; write minutes as 6min, and months as 180d";
		rule = &keep->seconds;
	}
	if (number == 0)
		return "a count or an age must be above 0; to keep all backups, leave the option out";
	if (number > *rule)
		*rule = number;
	return NULL;
}

const char *
keep_parse(struct keep *keep, struct slice text)
{
	*keep = (struct keep){0};
	for (;;) {
		const char *comma = memchr(text.ptr, ',', text.len);
		const size_t len = comma != NULL ? (size_t)(comma - text.ptr) : text.len;
		const char *problem = add_rule(keep, text_trimmed(slice_of(text.ptr, len)));

		if (problem != NULL || comma == NULL)
			return problem;
		slice_advance(&text, len + 1);
	}
}
