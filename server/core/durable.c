/* server/core/durable.c: see durable.h. */
#include "server/core/durable.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"

#ifdef DEBUG_COMMANDS
enum durable_rule durable_rule_left_out = DURABLE_RULES;

/* A constructor, so that unit tests and simulators obey the variable too. */
__attribute__((constructor)) static void
leave_rule_out(void)
{
	static const char *const names[] = {
#define DURABLE_RULE(name, ...) #name,
#include "server/core/tbl/durable_rules.h"
#undef DURABLE_RULE
	};
	const char *name = getenv("RINGCACHED_WITHOUT_RULE");

	if (name == NULL)
		return;
	for (enum durable_rule rule = 0; rule < DURABLE_RULES; rule++)
		if (strcmp(name, names[rule]) == 0)
			durable_rule_left_out = rule;
	if (durable_rule_left_out == DURABLE_RULES) {
		log_error("RINGCACHED_WITHOUT_RULE: there is no rule %s", name);
		_Exit(EXIT_FAILURE);
	}
}
#endif
