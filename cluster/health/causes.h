/* cluster/health/causes.h: the causes of tbl/causes.h, and sets of them. */
#ifndef CLUSTER_HEALTH_CAUSES_H
#define CLUSTER_HEALTH_CAUSES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/log.h"
#include "base/slice.h"

enum cause {
#define CAUSE(symbol, ...) PROBLEM_##symbol,
#include "cluster/health/tbl/causes.h"
#undef CAUSE
	CAUSES
};

enum severity { SEVERITY_WARNING, SEVERITY_FAILING };

struct cause_row {
	const char *name;
	enum severity severity;
	enum log_level log;
	const char *predicate, *effect, *advice;
};

const struct cause_row *cause_row(enum cause cause);
const char *cause_severity_name(enum cause cause);

/* A set has one bit for each cause. */
static inline uint64_t
cause_bit(enum cause cause)
{
	return UINT64_C(1) << cause;
}

static inline uint64_t
cause_if(enum cause cause, bool holds)
{
	return holds ? cause_bit(cause) : 0;
}

/* Returns SET without PROBLEM_REQUESTS_FAILING if another of its causes explains the failures. */
uint64_t causes_without_symptom(uint64_t set);

/* As text, a set is "none", or names with commas between them. Any other name is PROBLEM_UNKNOWN. */
#define CAUSES_TEXT_MAX 1024u
struct slice causes_write(uint64_t set, char text[CAUSES_TEXT_MAX]);
uint64_t causes_read(struct slice text);

#endif
