/* server/core/switches.c: reads which durable rule (durable.h) and which shortcut (shortcut.h) a test
 * build leaves out. */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "server/core/durable.h"
#include "server/core/shortcut.h"

#ifdef DEBUG_COMMANDS
enum durable_rule durable_rule_left_out = DURABLE_RULES;
enum shortcut shortcut_left_out = SHORTCUTS;

/* The index of the value of VARIABLE among the COUNT NAMES, or COUNT if it is unset. */
static unsigned
read_switch(const char *variable, const char *const *names, unsigned count)
{
	const char *name = getenv(variable);

	if (name == NULL)
		return count;
	for (unsigned i = 0; i < count; i++)
		if (strcmp(name, names[i]) == 0)
			return i;
	log_error("%s: its table in server/core/tbl has no row %s", variable, name);
	_Exit(EXIT_FAILURE);
}

/* A constructor, so that unit tests and simulators obey the variables too. */
__attribute__((constructor)) static void
read_switches(void)
{
	static const char *const rules[] = {
#define DURABLE_RULE(name, ...) #name,
#include "server/core/tbl/durable_rules.h"
#undef DURABLE_RULE
	};
	static const char *const shortcuts[] = {
#define SHORTCUT(name, ...) #name,
#include "server/core/tbl/shortcuts.h"
#undef SHORTCUT
	};

	durable_rule_left_out = read_switch("RINGCACHED_WITHOUT_RULE", rules, DURABLE_RULES);
	shortcut_left_out = read_switch("RINGCACHED_WITHOUT_SHORTCUT", shortcuts, SHORTCUTS);
}
#endif
