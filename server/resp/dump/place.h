/* server/resp/dump/place.h: the directory of dump.rdb, and how a new file takes its place.
 *
 * One thread at a time calls these functions. An int result is 0 or an errno.
 */
#ifndef SERVER_RESP_DUMP_PLACE_H
#define SERVER_RESP_DUMP_PLACE_H

#include <limits.h>
#include <stdbool.h>

struct dump_record;

struct dump_place {
	/* Constant. */
	char path[PATH_MAX], directory[PATH_MAX];
	const char *name; /* within PATH */
	bool is_for_valkey;

	struct dump_record *record;
	char temporary[PATH_MAX + 64]; /* empty if there is none */
};

/* PATH is that of dump.rdb. The file that lies there, or else IS_CALLED_VALKEY, decides for which
 * server the dumps are. */
void dump_place_init(
    struct dump_place *p, const char *path, struct dump_record *record, bool is_called_valkey);

/* Deletes the temporary files that a crash has left. */
void dump_place_clean(const struct dump_place *p);

/* Creates a temporary file, and sets *FD. After success, dump_place_close must follow. */
int dump_place_open(struct dump_place *p, int *fd);

/* Renames the finished and synced file FD into place. A file from elsewhere gets another name. */
int dump_place_commit(struct dump_place *p, int fd);

/* Closes FD, and deletes its file unless that is in place. */
void dump_place_close(struct dump_place *p, int fd);

/* Whether some Ringcache server has saved the file PATH. */
bool dump_is_own(const char *path);

#endif
