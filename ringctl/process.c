/* ringctl/process.c: ends the process after an error, or makes it wait. */
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "ringctl/progress.h"
#include "ringctl/ringctl.h"

struct error_style error_style;

static void (*die_hook)(void);

void
on_die(void (*clean_up)(void))
{
	die_hook = clean_up;
}

/* One line, so that it also fits among the lines of a command that reports as it goes. */
void
print_json_error(enum status status, const char *text)
{
	json_t *error =
	    json_pack("{s:o, s:i}", "error", json_of(slice_of_string(text)), "status", (int)status);

	flockfile(stdout);
	if (json_dumpf(error, stdout, JSON_PRESERVE_ORDER) == 0)
		(void)putchar('\n');
	json_decref(error);
}

void
die(enum status status, const char *format, ...)
{
	static char text[8192];
	va_list arguments;
	int n = 0;

	progress_erase();
	/* Never unlocked: if several threads fail, only the first one reports. */
	flockfile(stderr);
	if (die_hook != NULL)
		die_hook();
	if (error_style.place != NULL)
		n = snprintf(text, sizeof(text), "%.4096s: ", error_style.place);
	va_start(arguments, format);
	(void)vsnprintf(text + n, sizeof(text) - (size_t)n, format, arguments);
	va_end(arguments);
	(void)fprintf(stderr, "ringctl: %s\n", text);
	if (error_style.is_json)
		print_json_error(status, text);
	(void)fflush(NULL);
	/* At once: what the callers hold is nobody's to free, and no leak. */
	_exit((int)status);
}

void *
allocated(void *memory)
{
	if (memory == NULL)
		die(STATUS_USAGE, "out of memory");
	return memory;
}

void
require_consent(void)
{
	char line[16];

	if (!isatty(STDIN_FILENO))
		die(STATUS_REFUSED,
		    "nothing was changed: to accept this, repeat the command with --yes");
	(void)fputs(CONSENT_PROMPT, stderr);
	if (fgets(line, sizeof(line), stdin) == NULL || strcmp(line, "yes\n") != 0)
		die(STATUS_REFUSED, "nothing was changed");
}

void
rest(unsigned milliseconds)
{
	const struct timespec time = {milliseconds / 1000, (long)(milliseconds % 1000) * 1000000};

	(void)nanosleep(&time, NULL);
}
