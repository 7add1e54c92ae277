/* ringctl/remembered.h: connection options from the configuration file and RINGCTL_* variables. */
#ifndef RINGCTL_REMEMBERED_H
#define RINGCTL_REMEMBERED_H

#include "ringctl/server_url.h"
#include "ringctl/usage.h"

struct remembered_option {
	char *value; /* NULL if unset; "yes" or "no" for a flag */
	char *place; /* "FILE:LINE", or the name of the variable */
	enum option_origin origin;
};

/* Returns the options, indexed by letter, that the environment or the file sets and that the command
 * line does not override. GIVEN has the letters on the command line, and PATH is its --config or
 * NULL. --no-tls is reported as a --tls of "no". The result is never freed. Dies on bad input. */
const struct remembered_option *remembered_read(const char *path, const bool given[OPTION_LETTERS]);

/* After remembered_read: the addresses in the file, and before them those of an overridden variable,
 * separated by commas. They may be invalid. */
const char *remembered_servers(void);

/* Whether the result of remembered_read has the option LETTER. */
bool remembered_has(int letter);

/* Returns the path of the configuration file, which need not exist, from malloc. CONFIG is --config
 * or NULL. Returns NULL if nothing specifies a path or a home directory. */
char *remembered_path(const char *config);

#endif
