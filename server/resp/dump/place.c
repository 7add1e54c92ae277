/* server/resp/dump/place.c: see place.h.
 *
 * Servers without a journal may share a directory, so a temporary file is locked while it is in use.
 */
#include "server/resp/dump/place.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/replace_file.h"
#include "proto/resp/rdb_file.h"
#include "server/journal/dump_record.h"
#include "server/resp/admin/tools.h"
#include "server/resp/dump/writer.h"

#define TEMPORARY "temp-ringcache-"
#define ORIGINAL  ".before-ringcache"
#define REPLACED  ".replaced"

#define HEAD_BYTES 128u

/* Whether the first bytes of the file PATH have TEXT. HEAD gets those bytes, or zeros. */
static bool
has_mark(const char *path, const char *text, char head[HEAD_BYTES])
{
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	memset(head, 0, HEAD_BYTES);
	if (fd < 0)
		return false;
	(void)!read(fd, head, HEAD_BYTES);
	(void)close(fd);
	return memmem(head, HEAD_BYTES, text, strlen(text)) != NULL;
}

bool
dump_is_own(const char *path)
{
	return has_mark(path, DUMP_OWN_MARK, (char[HEAD_BYTES]){0});
}

/* Returns whether the file PATH shows which server it is for, and if so sets *IS_VALKEY. Both load
 * the older versions, and Valkey has long called itself Redis in them. */
static bool
shows_its_server(const char *path, bool *is_valkey)
{
	char head[HEAD_BYTES], text[RDB_FILE_MAGIC_SIZE + 1];

	if (has_mark(path, "valkey-ver", head) || memcmp(head, "VALKEY", 6) == 0) {
		*is_valkey = true;
		return true;
	}
	if (memcmp(head, rdb_file_magic(text, RDB_REDIS_7_4).ptr, RDB_FILE_MAGIC_SIZE) < 0 ||
	    dump_is_own(path))
		return false;
	*is_valkey = false;
	return true;
}

void
dump_place_init(
    struct dump_place *p, const char *path, struct dump_record *record, bool is_called_valkey)
{
	char original[PATH_MAX + sizeof(ORIGINAL)];
	const char *slash;

	*p = (struct dump_place){
	    .record = record, .is_for_valkey = is_called_valkey, .directory = "."};
	(void)snprintf(p->path, sizeof(p->path), "%s", path);
	slash = strrchr(p->path, '/');
	p->name = slash != NULL ? slash + 1 : p->path;
	if (slash != NULL)
		memcpy(p->directory, p->path, slash > p->path ? (size_t)(slash - p->path) : 1);
	(void)snprintf(original, sizeof(original), "%s" ORIGINAL, p->path);
	if (!shows_its_server(p->path, &p->is_for_valkey))
		(void)shows_its_server(original, &p->is_for_valkey);
}

void
dump_place_clean(const struct dump_place *p)
{
	DIR *d = opendir(p->directory);

	if (d == NULL)
		return;
	for (const struct dirent *e; (e = readdir(d)) != NULL;) {
		int fd;

		if (!slice_has_prefix(slice_of_string(e->d_name), TEMPORARY))
			continue;
		fd = openat(dirfd(d), e->d_name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		if (fd < 0)
			continue;
		if ((flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) &&
		    unlinkat(dirfd(d), e->d_name, 0) == 0)
			log_notice("deleted the unfinished dump %s/%s", p->directory, e->d_name);
		(void)close(fd);
	}
	(void)closedir(d);
}

/* As in Redis, the umask decides who may read the file. */
int
dump_place_open(struct dump_place *p, int *fd)
{
	char digits[13] = "";

	if (!resp_random_digits(digits, sizeof(digits) - 1))
		return errno;
	(void)snprintf(
	    p->temporary, sizeof(p->temporary), "%s/" TEMPORARY "%s.tmp", p->directory, digits);
	if ((*fd = open(p->temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0666)) < 0)
		return errno;
	(void)flock(*fd, LOCK_EX | LOCK_NB);
	return 0;
}

/* The first such file stays for good, and of the later ones the last. With a hard link, the dump's
 * name never lacks a file. */
static int
keep_foreign(const struct dump_place *p)
{
	char kept[PATH_MAX + sizeof(ORIGINAL)];
	struct stat present, original;

	(void)snprintf(kept, sizeof(kept), "%s" ORIGINAL, p->path);
	if (lstat(p->path, &present) != 0)
		return errno;
	if (S_ISDIR(present.st_mode))
		return EISDIR;
	if (lstat(kept, &original) == 0) {
		if (original.st_ino == present.st_ino)
			return 0;
		(void)snprintf(kept, sizeof(kept), "%s" REPLACED, p->path);
		(void)unlink(kept);
	}
	if (link(p->path, kept) != 0 && rename(p->path, kept) != 0)
		return errno;
	log_notice(
	    "kept the earlier %s as %s; delete it once you no longer need it", p->name, kept);
	return 0;
}

int
dump_place_commit(struct dump_place *p, int fd)
{
	int error = dump_record_is_foreign(p->record) ? keep_foreign(p) : 0;

	if (error != 0 || (error = dump_record_prepare(p->record, fd)) != 0)
		return error;
	if (rename(p->temporary, p->path) != 0)
		return errno;
	p->temporary[0] = '\0';
	error = write_small_file(p->directory, O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""), true);
	dump_record_commit(p->record);
	return error == EINVAL ? 0 : error;
}

void
dump_place_close(struct dump_place *p, int fd)
{
	if (p->temporary[0] != '\0')
		(void)unlink(p->temporary);
	p->temporary[0] = '\0';
	(void)close(fd);
}
