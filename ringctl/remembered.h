/* ringctl/remembered.h: connection options from the configuration file and RINGCTL_* variables. */
#ifndef RINGCTL_REMEMBERED_H
#define RINGCTL_REMEMBERED_H

#include "ringctl/usage.h"

struct remembered_option {
	char *value; /* NULL if unset; "yes" or "no" for a flag */
	char *place; /* "FILE:LINE", or the name of the variable */
};

/* Returns the options, indexed by letter, that the environment or the file sets and that the command
 * line does not override. GIVEN has the letters on the command line, and PATH is its --config or
 * NULL. --no-tls is reported as a --tls of "no". The result is never freed. Dies on bad input. */
const struct remembered_option *remembered_read(const char *path, const bool given[OPTION_LETTERS]);

#endif
