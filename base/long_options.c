/* base/long_options.c: see long_options.h. */
#include "base/long_options.h"

#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

void
long_options_add(struct long_options *t, const char *name, int has_arg, int value)
{
	ASSERT(t->count < LONG_OPTIONS_MAX);
	t->rows[t->count++] = (struct option){name, has_arg, NULL, value};
}

/* The index of the row named by the first LEN bytes of NAME, or t->count. */
static size_t
find(const struct long_options *t, const char *name, size_t len)
{
	size_t i = 0;

	while (i < t->count &&
	    (strncmp(t->rows[i].name, name, len) != 0 || t->rows[i].name[len] != '\0'))
		i++;
	return i;
}

static void
mark_released(const struct long_options *t, const char *names, bool *released)
{
	while (*names != '\0') {
		size_t len = strcspn(names, " ");
		size_t row = find(t, names, len);

		ASSERT(row < t->count);
		released[row] = true;
		names += len + strspn(names + len, " ");
	}
}

/* The length of the longest prefix that ROW shares with another option. Only rows that are set in
 * AMONG count, or all rows if AMONG is NULL. */
static size_t
shared_length(const struct long_options *t, size_t row, const bool *among)
{
	const char *name = t->rows[row].name;
	size_t longest = 0;

	for (size_t i = 0; i < t->count; i++) {
		size_t len = 0;

		if (t->rows[i].val == t->rows[row].val || (among != NULL && !among[i]))
			continue;
		while (name[len] != '\0' && name[len] == t->rows[i].name[len])
			len++;
		if (len > longest)
			longest = len;
	}
	return longest;
}

static void
add_abbreviation(struct long_options *t, size_t row, size_t len)
{
	char *name;

	ASSERT(t->abbreviation_count < LONG_OPTIONS_ABBREVIATIONS_MAX);
	ASSERT(len < LONG_OPTIONS_NAME_MAX);
	name = t->abbreviations[t->abbreviation_count++];
	memcpy(name, t->rows[row].name, len);
	name[len] = '\0';
	long_options_add(t, name, t->rows[row].has_arg, t->rows[row].val);
}

/* Adds the prefixes of ROW that are unique among the RELEASED options but not among all. */
static void
keep_row(struct long_options *t, size_t row, const bool *released)
{
	size_t last = shared_length(t, row, NULL);

	for (size_t len = shared_length(t, row, released) + 1; len <= last; len++) {
		if (find(t, t->rows[row].name, len) == t->count)
			add_abbreviation(t, row, len);
	}
}

void
long_options_keep_abbreviations(struct long_options *t, const char *const *releases, size_t count)
{
	bool released[LONG_OPTIONS_MAX] = {false};
	size_t options = t->count;

	for (size_t release = 0; release < count; release++) {
		mark_released(t, releases[release], released);
		for (size_t row = 0; row < options; row++) {
			if (released[row])
				keep_row(t, row, released);
		}
	}
}
