/* ringctl/server_url.h: turns a URL in --server into the options that it stands for. */
#ifndef RINGCTL_SERVER_URL_H
#define RINGCTL_SERVER_URL_H

#include "ringctl/ringctl.h"

/* Where an option comes from. Each overrides those before it. */
enum option_origin { ORIGIN_NONE, ORIGIN_FILE, ORIGIN_VARIABLE, ORIGIN_COMMAND_LINE };

/* Sets --server to TEXT, a list of addresses or a URL. Dies if it is neither. A URL is overwritten,
 * so that the list of processes does not show its password. */
void server_url_take(struct options *o, char *text);

/* Applies the login and the TLS of the URL, if there is one. ORIGINS is indexed by letter: an option
 * overrides the URL unless the URL has a later origin. */
void server_url_apply(struct options *o, const enum option_origin origins[OPTION_LETTERS]);

/* Whether the URL specifies a database, and which. */
bool server_url_database(uint32_t *database);

#endif
