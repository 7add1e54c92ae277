/* auth/audit.c: see audit.h. */
#include "auth/audit.h"

#include <stdint.h>
#include <stdio.h>

#include "base/atomics.h"
#include "base/monotonic.h"

/* Counts a line. False where it is one too many. Sets *LEFT_OUT to how many there were in the last second that had any. */
static bool
may_write(unsigned *left_out)
{
	/* atomic: the second, and behind it 32 bits that count its lines */
	static uint64_t state;
	uint64_t before = load_relaxed(&state), after, second;

	second = (monotonic_ms() / 1000) << 32;
	do {
		bool same = before >> 32 == second >> 32;
		uint32_t lines = (uint32_t)before;

		*left_out = !same && lines > AUDIT_LINES ? lines - AUDIT_LINES : 0;
		after = same ? before + (lines < UINT32_MAX) : second + 1;
	} while (!__atomic_compare_exchange_n(
	    &state, &before, after, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	return (uint32_t)after <= AUDIT_LINES;
}

void
audit_va(enum log_level level, struct slice user, const char *from, const char *format,
    va_list arguments)
{
	char what[LOG_LINE_MAX];
	unsigned left_out;

	if (level > log_get_level() || !may_write(&left_out))
		return;
	if (left_out > 0)
		log_write(level, "audit: %u lines were suppressed", left_out);
	(void)vsnprintf(what, sizeof(what), format, arguments);
	log_write(level, "audit: %.*s at %s: %s", user.len > 0 ? (int)user.len : 1,
	    user.len > 0 ? user.ptr : "-", from, what);
}

void
audit(enum log_level level, struct slice user, const char *from, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	audit_va(level, user, from, format, arguments);
	va_end(arguments);
}

void
audit_failed_login(const char *from, struct slice name)
{
	const struct slice nobody = SLICE_LITERAL("");

	if (name.len > 0)
		audit(LOG_LEVEL_WARN, nobody, from, "login of '%.*s' refused", (int)name.len,
		    name.ptr);
	else
		audit(LOG_LEVEL_WARN, nobody, from, "login of an unknown user refused");
}
