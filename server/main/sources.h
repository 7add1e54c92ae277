/* server/main/sources.h: merges the sources of options: the file, the environment, the command line.
 *
 * Each line, each variable and the whole command line is parsed into settings of its own, which are
 * then laid over the result so far. A later value replaces an earlier one. Lists grow within one
 * source, and a later source replaces them. The file of --redis-conf has the lowest rank, but comes
 * last, because each of the others can specify it. The main thread only. */
#ifndef SERVER_MAIN_SOURCES_H
#define SERVER_MAIN_SOURCES_H

#include <stdio.h>

#include "base/buffer.h"
#include "base/config_file.h"
#include "server/main/redis_conf/redis_conf.h"
#include "server/settings/settings.h"

#define SOURCES_PREFIX "RINGCACHE_OPT_"

enum source {
	SOURCE_DEFAULT,
	SOURCE_REDIS_CONF,
	SOURCE_FILE,
	SOURCE_ENVIRONMENT,
	SOURCE_COMMAND_LINE
};

struct sources {
	struct settings merged;
	enum source source[SETTING_COUNT];
	char *origin[SETTING_COUNT];  /* "FILE:LINE", a variable's name, or NULL for a default */
	struct buffer remote_origins; /* each remote's name and origin, as counted bytes */
	FILE *notes;                  /* gets a line for each override and each ignored line */
};

/* Starts with the defaults. NOTES must outlive S. */
void sources_init(struct sources *s, FILE *notes);
void sources_fini(struct sources *s);

/* Call these in this order. They return false with the place and the reason in ERROR, which has
 * CONFIG_ERROR_MAX bytes. */
bool sources_add_file(struct sources *s, const char *path, char *error);
bool sources_add_environment(struct sources *s, char *const *variables, char *error);
bool sources_add_command_line(struct sources *s, const struct settings *given, char *error);
bool sources_add_redis_conf(struct sources *s, const struct redis_conf *conf, char *error);

/* Makes the relative paths of S's remotes start at the directory of the file BASE. */
bool sources_resolve_remotes(struct settings *s, const char *base, char *problem);

/* Checks that the files, directories and user exist which the file and the environment specify. */
bool sources_check_files(const struct sources *s, char *error);

/* Runs settings_check() on s->merged. The error starts with the origin of the option at fault,
 * unless that is the command line. */
bool sources_check_conflicts(struct sources *s, char *error);

#endif
