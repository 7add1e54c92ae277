/* server/main/configuration.h: produces the settings from the command line, the environment and the
 * configuration file, at startup and for each reload. The main thread only. */
#ifndef SERVER_MAIN_CONFIGURATION_H
#define SERVER_MAIN_CONFIGURATION_H

#include <sys/types.h>

#include "auth/acl_file.h"
#include "base/config_file.h"
#include "server/main/redis_conf/arguments.h"
#include "server/settings/redis_tuning.h"
#include "server/settings/settings.h"

struct configuration {
	struct settings command_line;
	struct redis_arguments arguments;
	struct redis_tuning tuning; /* from the last load */
	char **argv;                /* until the first load has found the profile */
	int argc;

	/* What the sources gave, for those settings that the server has applied. Commands such as
	 * cache_memlimit change the server's settings, but not these. */
	struct settings applied;

	struct settings
	    own; /* from the last load, without the values that settings_check() derives */

	char *path;      /* of the file, absolute; NULL if there is none */
	char *directory; /* the working directory at the start, with a final slash; may be NULL */
	char *notes;     /* lines for the log, from the last load */

	/* From the last load of --redis-conf. */
	struct users users;              /* if they are in force, until the logins take them over */
	struct acl_sources user_sources; /* likewise */
	struct redis_files *redis_data;  /* where Redis keeps its data, or NULL */
	char *origin[SETTING_COUNT];     /* where the last load found each option, or NULL */
	struct buffer remote_origins;    /* as in struct sources */
	gid_t socket_group;              /* of "unixsocketgroup" */
	bool has_socket_group;
	bool has_users; /* USERS was filled */
};

/* Fills S, which has its defaults, and checks it. Returns false if the process should exit with
 * *STATUS: after --help, --version or --license, or after printing an error. C needs
 * configuration_fini() in either case. */
bool configuration_init(
    struct configuration *c, struct settings *s, int argc, char **argv, int *status);
void configuration_fini(struct configuration *c);

/* Reads the sources again into S, which has its defaults. On an error, returns false with the
 * reason in ERROR (CONFIG_ERROR_MAX bytes). */
bool configuration_reload(struct configuration *c, struct settings *s, char *error);

/* Logs the overrides and the ignored lines of the last load. */
void configuration_log_notes(const struct configuration *c);

#endif
