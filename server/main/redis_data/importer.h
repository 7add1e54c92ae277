/* server/main/redis_data/importer.h: runs `ringctl import --at-start` against this process.
 *
 * ringctl makes socket pairs, and sends one end of each through its standard input. So its
 * connections have no address that another process could use, and need no login. The main thread only.
 */
#ifndef SERVER_MAIN_REDIS_DATA_IMPORTER_H
#define SERVER_MAIN_REDIS_DATA_IMPORTER_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/log.h"
#include "base/slice.h"

struct server;
struct store;

struct importer {
	char program[PATH_MAX];
	int program_fd; /* -1: ringctl is not beside this program, so $PATH decides */

	pid_t pid; /* 0: it does not run */
	int connections, output;
	char line[LOG_LINE_MAX / 2];
	size_t line_len;
	struct store *store; /* NULL unless its evictions are reported */
};

struct import_request {
	const char *path;
	bool is_aof, refuses_truncated;
	struct slice renamed; /* a line "COMMAND NAME" for each command with a new name */
	const char *scratch;  /* a directory for unlinked files, if it is writable */
	struct store *store;
	bool is_volatile; /* one policy covers all keys, and it evicts just those with a TTL */
};

/* Finds ringctl. Call it before the switch to the -u user, who may not reach its directory. */
void importer_init(struct importer *i);
void importer_fini(struct importer *i);

/* Returns 0 or an errno. */
int importer_start(struct importer *i, const struct import_request *request);

/* Waits up to MILLISECONDS, gives new connections to the workers of SERVER, and passes each line of
 * output to SHOW. Returns false once ringctl has ended. */
bool importer_serve(struct importer *i, struct server *server, int milliseconds,
    void (*show)(void *context, const char *line), void *context);

/* Returns ringctl's status, as from waitpid; a failure also if ringctl has missed an eviction.
 * Unless importer_serve has returned false, set KILLS. */
int importer_finish(struct importer *i, bool kills);

#endif
