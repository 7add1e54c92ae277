/* ringctl/commands/capacity.c: the line `capacity:` of `status`. */
#include <stdio.h>

#include "ringctl/commands/problems.h"

#define MEGABYTE 1048576.0

void
status_print_capacity(json_t *status)
{
	json_t *capacity = json_object_get(status, "capacity");

	if (!json_is_object(capacity))
		return;
	(void)printf("capacity: %.1f MB stored, and %.1f MB can still be written",
	    (double)number_in(capacity, "used_bytes") / MEGABYTE,
	    (double)number_in(capacity, "writable_bytes") / MEGABYTE);
	if (text_in(capacity, "limited_by") != NULL)
		(void)printf(" (limited by %s)", text_in(capacity, "limited_by"));
	(void)printf("\n");
}
