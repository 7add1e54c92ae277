/* server/core/stale_rdb.c: see stale_rdb.h. */
#include "server/core/stale_rdb.h"

#include <stddef.h>
#include <sys/stat.h>

#include "base/log.h"

bool
stale_rdb_exists(const char *path, uint64_t *written)
{
	struct stat file;

	if (path == NULL || stat(path, &file) != 0 || !S_ISREG(file.st_mode))
		return false;
	*written = file.st_mtime > 0 ? (uint64_t)file.st_mtime : 0;
	return true;
}

void
stale_rdb_warn(const char *path, const char *writer)
{
	uint64_t written;

	if (stale_rdb_exists(path, &written))
		log_warn(
		    "%s does not update %s, so a backup job that copies this file gets stale data. "
		    "Use \"ringctl backup\" or \"ringctl export\", and move the file away once its keys are imported",
		    writer, path);
}
