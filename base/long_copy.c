/* base/long_copy.c: see long_copy.h. */
#include "base/long_copy.h"

char *
copy_in_steps(char *to, struct slice from)
{
	while (from.len > 0) {
		const size_t n = from.len < PROGRESS_STEP ? from.len : PROGRESS_STEP;

		to = mempcpy(to, from.ptr, n);
		slice_advance(&from, n);
		progress_add(n);
	}
	return to;
}
