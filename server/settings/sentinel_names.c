/* server/settings/sentinel_names.c: see sentinel_names.h. */
#include "server/settings/sentinel_names.h"

#include <assert.h>

#include "base/assert.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

static_assert(SENTINEL_NAMES_ERROR_MAX <= SETTINGS_ERROR_MAX, "the parser's message fits");

void
sentinel_names_of(const struct settings *s, struct sentinel_names *names)
{
	char error[SETTINGS_ERROR_MAX];

	ASSERT(sentinel_names_parse(names, s->sentinel_names, error));
}

bool
sentinel_names_check(const struct settings *s, char *error)
{
	struct sentinel_names names;

	if (s->sentinel_names != NULL && s->sentinel_port == 0)
		return fail(error, "--sentinel-names requires --sentinel-port");
	if (s->sentinel_anonymous && s->sentinel_port == 0)
		return fail(error, "--sentinel-anonymous requires --sentinel-port");
	return sentinel_names_parse(&names, s->sentinel_names, error);
}
