/* server/settings/sentinel_names.c: see sentinel_names.h. */
#include "server/settings/sentinel_names.h"

#include "base/assert.h"
#include "base/text_file.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

/* Events separate their words with spaces, and INFO its fields with commas and equals signs. */
static bool
check_name(struct slice name, char *error)
{
	if (name.len > SENTINEL_NAME_MAX)
		return fail(error, "--sentinel-names has a name that is longer than %u bytes",
		    SENTINEL_NAME_MAX);
	for (size_t i = 0; i < name.len; i++)
		if (name.ptr[i] < '!' || name.ptr[i] > '~' || strchr("=\"'", name.ptr[i]) != NULL)
			return fail(error,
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
static bool
parse(const struct settings *s, struct sentinel_names *names, char *error)
{
	struct slice rest =
	    slice_of_string(s->sentinel_names != NULL ? s->sentinel_names : "mymaster");

	names->count = 0;
	while (rest.len > 0) {
		const struct slice name = text_trimmed(slice_take_until(&rest, ','));

		if (name.len == 0 || contains(names, name))
			continue;
		if (!check_name(name, error))
			return false;
		if (names->count == SENTINEL_NAMES_MAX)
			return fail(
			    error, "--sentinel-names accepts at most %u names", SENTINEL_NAMES_MAX);
		names->list[names->count++] = name;
	}
	return names->count > 0 ||
	    fail(error, "--sentinel-names requires at least one name, such as mymaster");
}

void
sentinel_names_of(const struct settings *s, struct sentinel_names *names)
{
	char error[SETTINGS_ERROR_MAX];

	ASSERT(parse(s, names, error));
}

bool
sentinel_names_check(const struct settings *s, char *error)
{
	struct sentinel_names names;

	if (s->sentinel_names != NULL && s->sentinel_port == 0)
		return fail(error, "--sentinel-names requires --sentinel-port");
	if (s->sentinel_anonymous && s->sentinel_port == 0)
		return fail(error, "--sentinel-anonymous requires --sentinel-port");
	return parse(s, &names, error);
}
