/* base/log_limit.c: see log_limit.h. */
#include "base/log_limit.h"

#include "base/atomics.h"
#include "base/log.h"
#include "base/monotonic.h"

#define COUNTS       251u /* a prime */
#define SECOND_SHIFT 32u

/* Each word has a second above the number of its lines, so it only rises. It guards no data. */
static uint64_t counts[COUNTS];

bool
log_limit_admits(uintptr_t kind)
{
	return log_get_level() >= LOG_LEVEL_DEBUG && log_limit_admits_any(kind);
}

bool
log_limit_admits_any(uintptr_t kind)
{
	uint64_t *count = &counts[kind % COUNTS];
	uint32_t earlier;

	raise_relaxed(count, (monotonic_ms() / 1000) << SECOND_SHIFT);
	earlier = (uint32_t)add_relaxed(count, 1);
	if (earlier == LOG_LIMIT_LINES)
		log_debug("repeated debug lines are omitted for up to 1 s");
	return earlier < LOG_LIMIT_LINES;
}
