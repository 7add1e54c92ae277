/* base/long_copy.h: copies bytes that may be a value of hundreds of MB. One memcpy of that size takes
 * so long that the thread would seem to hang (progress.h). */
#ifndef BASE_LONG_COPY_H
#define BASE_LONG_COPY_H

#include <stdbool.h>
#include <string.h>

#include "base/progress.h"
#include "base/slice.h"

/* Whether N is neither 0 nor long, in one comparison. */
static inline bool
copy_is_short(size_t n)
{
	return __builtin_expect(n - 1 < PROGRESS_STEP, 1);
}

/* The slow half of long_copy. */
char *copy_in_steps(char *to, struct slice from);

/* Returns the end of the copy. */
static inline char *
long_copy(char *to, struct slice from)
{
	if (__builtin_expect(from.len > PROGRESS_STEP, 0))
		return copy_in_steps(to, from);
	return mempcpy(to, from.ptr, from.len);
}

#endif
