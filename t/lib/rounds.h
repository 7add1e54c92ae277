/* t/lib/rounds.h: how long a seeded search runs.
 *
 * The plain build runs the most rounds and finds the faults of logic. A sanitizer is several times
 * slower, and needs only enough rounds to reach the code. script/test runs a program that uses
 * UNLESS_SANITIZED in both builds (t/Makefile.inc).
 *
 * SIZED chooses between the short and the full form of a test, as t/lib/forms.py does for scripts.
 * `script/test long` runs the full form of each program whose main source file uses SIZED. */
#ifndef T_LIB_ROUNDS_H
#define T_LIB_ROUNDS_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline bool
is_full_form(void)
{
	const char *form = getenv("TEST_FORM");

	return form != NULL && strcmp(form, "full") == 0;
}

#define SIZED(shortened, full) (is_full_form() ? (full) : (shortened))

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define UNLESS_SANITIZED(full, reduced) (reduced)
#else
#define UNLESS_SANITIZED(full, reduced) (full)
#endif

#endif
