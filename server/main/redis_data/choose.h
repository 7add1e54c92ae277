/* server/main/redis_data/choose.h: finds the file that Redis would load. It opens no file. */
#ifndef SERVER_MAIN_REDIS_DATA_CHOOSE_H
#define SERVER_MAIN_REDIS_DATA_CHOOSE_H

#include <limits.h>
#include <stdbool.h>

/* The server's own directory within Redis' "dir". */
#define REDIS_DATA_DIRECTORY "ringcache"

/* What the directives say. An empty name means Redis' default. */
struct redis_files {
	char directory[PATH_MAX];
	char rdb[PATH_MAX], aof[PATH_MAX], aof_directory[PATH_MAX];
	enum { APPENDONLY_UNSET, APPENDONLY_NO, APPENDONLY_YES } appendonly;
	bool refuses_truncated;
};

/* A path is empty if there is no such file. It may also be one that this user cannot reach. */
struct redis_choice {
	char path[PATH_MAX];
	bool is_aof;
	char other[PATH_MAX]; /* of the kind that is not loaded */
};

/* Looks in the directory of FILES, and then in DATA_DIR, because a container often gets the volume
 * that Redis had. Either may be NULL. In DATA_DIR, an AOF counts unless appendonly is "no". */
void redis_choose(struct redis_choice *c, const struct redis_files *files, const char *data_dir);

/* Writes the path of the RDB file in those directories, even if Redis would load the AOF. Without
 * such a file, it is the path at which Redis would save one. One of the two may be NULL. */
void redis_locate_rdb(char path[PATH_MAX], const struct redis_files *files, const char *data_dir);

#endif
