/* auth/audit.c: see audit.h. */
#include "auth/audit.h"

#include <stdint.h>
#include <stdio.h>

#include "auth/failed_logins.h"
#include "base/atomics.h"
#include "base/monotonic.h"

/* Each is atomic: the second, and behind it 32 bits that count its lines. */
static uint64_t general_lines, flush_lines, prefix_lines, acl_lines;

/* Counts a line. False where it is one too many. Sets *LEFT_OUT to how many there were in the last second that had any. */
static bool
may_write(uint64_t *state, unsigned *left_out)
{
	uint64_t before = load_relaxed(state), after, second;

	second = (monotonic_ms() / 1000) << 32;
	do {
		bool same = before >> 32 == second >> 32;
		uint32_t lines = (uint32_t)before;

		*left_out = !same && lines > AUDIT_LINES ? lines - AUDIT_LINES : 0;
		after = same ? before + (lines < UINT32_MAX) : second + 1;
	} while (!__atomic_compare_exchange_n(
	    state, &before, after, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	return (uint32_t)after <= AUDIT_LINES;
}

/* Whether a line of LEVEL is within the limit that STATE counts. Reports earlier omissions. */
static bool
admit(uint64_t *state, enum log_level level)
{
	unsigned left_out;

	if (level > log_get_level() || !may_write(state, &left_out))
		return false;
	if (left_out > 0)
		log_write(level, "audit: %u lines were suppressed", left_out);
	return true;
}

static void
write_line(enum log_level level, struct slice user, const char *from, const char *what)
{
	log_write(level, "audit: %.*s at %s: %s", user.len > 0 ? (int)user.len : 1,
	    user.len > 0 ? user.ptr : "-", from, what);
}

void
audit_va(enum log_level level, struct slice user, const char *from, const char *format,
    va_list arguments)
{
	char what[LOG_LINE_MAX];

	if (!admit(&general_lines, level))
		return;
	(void)vsnprintf(what, sizeof(what), format, arguments);
	write_line(level, user, from, what);
}

void
audit_flush(struct slice user, const char *from, const char *command, bool by_prefix)
{
	if (admit(by_prefix ? &prefix_lines : &flush_lines, LOG_LEVEL_NOTICE))
		write_line(LOG_LEVEL_NOTICE, user, from, command);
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
audit_acl_change(struct slice user, const char *from, struct slice edit)
{
	char what[LOG_LINE_MAX];

	(void)snprintf(what, sizeof(what), "acl|%.*s", (int)edit.len, edit.ptr);
	if (admit(&acl_lines, LOG_LEVEL_NOTICE))
		write_line(LOG_LEVEL_NOTICE, user, from, what);
}

void
audit_failed_login(const char *from, struct slice name)
{
	const struct slice nobody = SLICE_LITERAL("");

	failed_logins_add(from, name, monotonic_ms());
	if (name.len > 0)
		audit(LOG_LEVEL_WARN, nobody, from, "login of '%.*s' refused", (int)name.len,
		    name.ptr);
	else
		audit(LOG_LEVEL_WARN, nobody, from, "login of an unknown user refused");
}
