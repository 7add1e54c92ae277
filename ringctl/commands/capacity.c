/* ringctl/commands/capacity.c: the line `capacity:` of `status`. The dashboard has the same text. */
#include <stdio.h>

#include "ringctl/commands/problems.h"

void
status_print_capacity(json_t *status)
{
	const char *text = text_in(json_object_get(status, "capacity"), "text");

	(void)printf(
	    "capacity: %s\n", text != NULL ? text : "unknown (no node with keys has answered)");
}
