/* server/main/redis_conf/redis_conf.h: translates a redis.conf or valkey.conf into options and users.
 *
 * The whole file is read first, because the meaning of a directive depends on others: the last
 * "dir" anchors all paths, and "bind", "port" and "tls-port" make one list of addresses.
 * The main thread only. */
#ifndef SERVER_MAIN_REDIS_CONF_REDIS_CONF_H
#define SERVER_MAIN_REDIS_CONF_REDIS_CONF_H

#include <stdio.h>
#include <sys/types.h>

#include "auth/acl_file.h"
#include "server/main/redis_conf/arguments.h"
#include "server/settings/redis_tuning.h"
#include "server/settings/settings.h"

/* A line of the notes that starts like this is logged as a warning. */
#define NOTE_WARNING "warning: "

/* script/server sets this variable. If nothing else specifies the addresses, they are its value. */
#define DEFAULT_LISTEN_VARIABLE "RINGCACHED_DEFAULT_LISTEN"

struct redis_conf {
	struct settings settings; /* those that the file decides are marked as given */
	char
	    *origin[SETTING_COUNT]; /* "FILE:LINE" of each of these, or "FILE" for Redis' default */
	bool is_argument[SETTING_COUNT]; /* the directive was on the command line */
	struct redis_tuning tuning;
	gid_t socket_group; /* of "unixsocketgroup" */
	bool has_socket_group;
	bool has_directives; /* otherwise only the variables of the image were read */

	/* There are none if every client may do everything. Otherwise settings.users is the file. */
	struct users users;
	struct acl_sources user_sources;

	struct redis_files *data_file; /* where Redis keeps its data; from malloc */
};

/* Reads the file PATH, unless that is NULL, then ARGUMENTS, and in the container image the
 * variables for a password.
 * Relative paths start at DIRECTORY, which ends with a slash, until a
 * "dir" line changes that. ABOVE has the options that override the file, such as the profile, which
 * decides what "port" means. Writes a line to NOTES that lists the directives without effect. Returns
 * false with "FILE:LINE: reason" in ERROR (CONFIG_ERROR_MAX bytes). CONF needs redis_conf_fini() in
 * either case. */
bool redis_conf_init(struct redis_conf *conf, const char *path,
    const struct redis_arguments *arguments, const char *directory, const struct settings *above,
    FILE *notes, char *error);
void redis_conf_fini(struct redis_conf *conf);

#endif
