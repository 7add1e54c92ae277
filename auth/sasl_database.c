/* auth/sasl_database.c: see sasl_database.h. */
#include "auth/sasl_database.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/log_limit.h"

#define OPEN_FLAGS (O_RDONLY | O_CLOEXEC | O_NONBLOCK)

/* The header of each format (Berkeley DB, GDBM, LMDB) has four zero bytes in a row. Text has not,
 * even in UTF-16. */
static bool
is_database(int fd)
{
	static const char zeros[4];
	char head[64];
	const ssize_t len = pread(fd, head, sizeof(head), 0);

	return len > 0 && memmem(head, (size_t)len, zeros, sizeof(zeros)) != NULL;
}

bool
sasl_database_is_at(const char *path)
{
	struct stat status;
	bool found;
	int fd;

	if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) /* a pipe can be read only once */
		return false;
	fd = open(path, OPEN_FLAGS);
	if (fd < 0)
		return false;
	found = is_database(fd);
	(void)close(fd);
	return found;
}

bool
sasl_database_init(struct sasl_database *db, const char *path)
{
	struct stat status;

	*db = (struct sasl_database){.copy = -1};
	(void)snprintf(db->path, sizeof(db->path), "%s", path);
	db->file = open(path, OPEN_FLAGS);
	if (db->file < 0 && errno == ENOENT) {
		log_warn(
		    "the SASL database %s does not exist, so nobody can log in. Add a user with "
		    "saslpasswd2 and restart, or set MEMCACHED_SASL_PWDB to a file of "
		    "user:password lines",
		    path);
		return true;
	}
	if (db->file < 0 || fstat(db->file, &status) != 0) {
		log_error("cannot read the SASL database %s as uid %u and gid %u: %s. "
			  "Give that user, or one of its groups, the permission to read the file",
		    path, (unsigned)geteuid(), (unsigned)getegid(), strerror(errno));
		return false;
	}
	if (status.st_size > 0 && !is_database(db->file)) {
		log_error("the SASL database %s was not written by saslpasswd2. "
			  "For a file of user:password lines, set MEMCACHED_SASL_PWDB",
		    path);
		return false;
	}
	return true;
}

void
sasl_database_fini(struct sasl_database *db)
{
	if (db->file >= 0)
		(void)close(db->file);
	if (db->copy >= 0)
		(void)close(db->copy);
	db->file = db->copy = -1;
}

/* A file that was deleted or replaced may have users who must not log in any more. */
static bool
copy_file(struct sasl_database *db)
{
	struct stat held, named;
	off_t at = 0;

	if (db->file < 0 || fstat(db->file, &held) != 0 || held.st_nlink == 0)
		return false;
	if (stat(db->path, &named) == 0 && named.st_ino != held.st_ino)
		return false;
	if (db->copy < 0)
		db->copy = memfd_create("sasldb", MFD_CLOEXEC);
	if (db->copy < 0 || fchmod(db->copy, S_IRUSR) != 0 || lseek(db->copy, 0, SEEK_SET) != 0)
		return false;
	while (at < held.st_size) {
		if (sendfile(db->copy, db->file, &at, (size_t)(held.st_size - at)) <= 0)
			return false;
	}
	return ftruncate(db->copy, at) == 0;
}

void
sasl_database_refresh(struct sasl_database *db)
{
	ASSERT(db->path[0] != '\0');
	db->copy_path[0] = '\0';
	if (access(db->path, R_OK) == 0 || errno != EACCES)
		return;
	if (copy_file(db))
		(void)snprintf(db->copy_path, sizeof(db->copy_path), "/proc/self/fd/%d", db->copy);
	else if (log_limit_admits_any((uintptr_t)db))
		log_error("uid %u may not read the SASL database %s, so nobody can log in. "
			  "Change the file's permissions, or restart the server",
		    (unsigned)geteuid(), db->path);
}

const char *
sasl_database_path(const struct sasl_database *db)
{
	return db->copy_path[0] != '\0' ? db->copy_path : db->path;
}
