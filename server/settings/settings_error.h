/* server/settings/settings_error.h: reports a rejected setting, or a failed start. */
#ifndef SERVER_SETTINGS_SETTINGS_ERROR_H
#define SERVER_SETTINGS_SETTINGS_ERROR_H

#include <stdarg.h>
#include <stdio.h>

#include "server/settings/settings.h"

/* Writes a message to ERROR, which has SETTINGS_ERROR_MAX bytes, and returns false. */
static inline bool __attribute__((format(printf, 2, 3))) fail(char *error, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(error, SETTINGS_ERROR_MAX, fmt, ap);
	va_end(ap);
	return false;
}

#endif
