/* proto/resp/master_names.c: see master_names.h. */
#include "proto/resp/master_names.h"

#include <stdio.h>

#include "base/text_file.h"

#define DEFAULT_NAME       "mymaster"
#define REJECT(error, ...) ((void)snprintf(error, SENTINEL_NAMES_ERROR_MAX, __VA_ARGS__), false)

/* Events separate their words with spaces, and INFO its fields with commas and equals signs. */
static bool
check_name(struct slice name, char *error)
{
	if (name.len > SENTINEL_NAME_MAX)
		return REJECT(error, "--sentinel-names has a name that is longer than %u bytes",
		    SENTINEL_NAME_MAX);
	for (size_t i = 0; i < name.len; i++)
		if (name.ptr[i] < '!' || name.ptr[i] > '~' || strchr("=\"'", name.ptr[i]) != NULL)
			return REJECT(error,
			    "--sentinel-names: \"%.*s\" must be visible ASCII without spaces, quotes or equals signs. Separate names with commas",
			    (int)name.len, name.ptr);
	return true;
}

static bool
contains(const struct sentinel_names *names, struct slice name)
{
	for (unsigned i = 0; i < names->count; i++)
		if (slice_equal(names->list[i], name))
			return true;
	return false;
}

/* Empty and repeated names are skipped, as in a list that a template has joined. */
bool
sentinel_names_parse(
    struct sentinel_names *names, const char *text, char error[SENTINEL_NAMES_ERROR_MAX])
{
	struct slice rest = slice_of_string(text != NULL ? text : DEFAULT_NAME);

	names->count = 0;
	while (rest.len > 0) {
		const struct slice name = text_trimmed(slice_take_until(&rest, ','));

		if (name.len == 0 || contains(names, name))
			continue;
		if (!check_name(name, error))
			return false;
		if (names->count == SENTINEL_NAMES_MAX)
			return REJECT(
			    error, "--sentinel-names accepts at most %u names", SENTINEL_NAMES_MAX);
		names->list[names->count++] = name;
	}
	return names->count > 0 ||
	    REJECT(error, "--sentinel-names requires at least one name, such as " DEFAULT_NAME);
}
