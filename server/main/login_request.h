/* server/main/login_request.h: finds out whether input that the server will not use asks for a login.
 *
 * The syntax of such input is unknown, so each line is tried as a line of a redis.conf, of a
 * configuration file or memcached.conf, and of a users file. Errors in a line do not matter.
 * The main thread only, and not inside a loop of getopt(). */
#ifndef SERVER_MAIN_LOGIN_REQUEST_H
#define SERVER_MAIN_LOGIN_REQUEST_H

#include <stdbool.h>

#include "base/config_file.h"

struct login_request {
	const char *option; /* that reads such a file, as in "--config"; NULL if no line asks */
	char reason[CONFIG_ERROR_MAX]; /* the place of that line, or why a file is unreadable */
};

/* Whether TEXT, one line with an option, a directive or words of a command line, asks for a login. */
bool login_request_in_line(const char *text);

/* Searches PATH and the files that it includes. Returns true if they are readable, and do not ask
 * for a login. Otherwise fills R, whose reason never quotes a file. */
bool login_request_rule_out(struct login_request *r, const char *path);

#endif
