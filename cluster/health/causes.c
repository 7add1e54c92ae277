/* cluster/health/causes.c: see causes.h. */
#include "cluster/health/causes.h"

#include <assert.h>
#include <stdio.h>

#include "base/assert.h"

static_assert(CAUSES <= 64, "a set of causes has 64 bits");

static const struct cause_row rows[] = {
#define CAUSE(symbol, name, severity, log, predicate, effect, advice)                              \
	{name, SEVERITY_##severity, LOG_LEVEL_##log, predicate, effect, advice},
#include "cluster/health/tbl/causes.h"
#undef CAUSE
};

const struct cause_row *
cause_row(enum cause cause)
{
	ASSERT(cause < CAUSES);
	return &rows[cause];
}

const char *
cause_severity_name(enum cause cause)
{
	return cause_row(cause)->severity == SEVERITY_FAILING ? "failing" : "warning";
}

uint64_t
causes_without_symptom(uint64_t set)
{
	const uint64_t others = set & ~cause_bit(PROBLEM_REQUESTS_FAILING);

	for (enum cause cause = 0; cause < CAUSES; cause++)
		if ((others & cause_bit(cause)) && rows[cause].severity == SEVERITY_FAILING)
			return others;
	return set;
}

struct slice
causes_write(uint64_t set, char text[CAUSES_TEXT_MAX])
{
	size_t len = 0;

	for (enum cause cause = 0; cause < CAUSES; cause++) {
		if (set & cause_bit(cause))
			len += (size_t)snprintf(text + len, CAUSES_TEXT_MAX - len, "%s%s",
			    len > 0 ? "," : "", rows[cause].name);
		ASSERT(len < CAUSES_TEXT_MAX);
	}
	return len > 0 ? slice_of(text, len) : SLICE_LITERAL("none");
}

static enum cause
find(struct slice name)
{
	for (enum cause cause = 0; cause < CAUSES; cause++)
		if (slice_is(name, rows[cause].name))
			return cause;
	return PROBLEM_UNKNOWN;
}

uint64_t
causes_read(struct slice text)
{
	uint64_t set = 0;

	while (text.len > 0 && !slice_is(text, "none"))
		set |= cause_bit(find(slice_take_until(&text, ',')));
	return set;
}
