/* ringctl/commands/users_file.c: reads and replaces the --users file. Servers reload it by themselves.
 * See users.h. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "auth/users_edit.h"
#include "ringctl/buffer.h"
#include "ringctl/commands/users.h"

void
users_file_read(struct user_book *book, bool may_be_new)
{
	char error[USERS_ERROR_MAX];

	book->name = book->o->users;
	if (may_be_new && access(book->name, F_OK) != 0 && errno == ENOENT)
		book->users = (struct users){.file.text = SLICE_LITERAL("")};
	else if (!users_init(&book->users, book->name, error))
		die(STATUS_USAGE, "%s", error);
}

static bool
write_all(int fd, struct slice bytes)
{
	while (bytes.len > 0) {
		ssize_t n = write(fd, bytes.ptr, bytes.len);

		if (n < 0 && errno != EINTR)
			return false;
		slice_advance(&bytes, n < 0 ? 0 : (size_t)n);
	}
	return true;
}

/* Gives FD the owner and the mode of the file that was READ. One that is new is for its owner alone. */
static bool
take_after(int fd, const struct stat *read)
{
	if (read->st_ino == 0)
		return true;
	if ((read->st_uid != geteuid() || read->st_gid != getegid()) &&
	    fchown(fd, read->st_uid, read->st_gid) != 0)
		return false;
	return fchmod(fd, read->st_mode & 07777) == 0;
}

/* The text of a file differs in length from the file only if that has a byte-order mark. UTF-16
 * becomes UTF-8, which an editor on Windows also recognizes by its mark. */
static struct slice
mark_of(const struct text_file *file)
{
	return slice_of_string((size_t)file->stat.st_size != file->text.len ? "\xEF\xBB\xBF" : "");
}

/* A symbolic link stays one. */
static const char *
target_of(const char *path, char resolved[PATH_MAX])
{
	return realpath(path, resolved) != NULL ? resolved : path;
}

bool
users_file_replace(const char *path, const struct stat *model, struct slice text)
{
	char resolved[PATH_MAX], fresh[PATH_MAX + sizeof(".new")];
	bool good;
	int fd, error;

	path = target_of(path, resolved);
	(void)snprintf(fresh, sizeof(fresh), "%s.new", path);
	fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return false;
	good = write_all(fd, text) && take_after(fd, model) && fsync(fd) == 0 &&
	    rename(fresh, path) == 0;
	error = errno;
	(void)close(fd);
	if (!good)
		(void)unlink(fresh);
	errno = error;
	return good;
}

_Noreturn static void
report_unwritten(const char *path, int error)
{
	char resolved[PATH_MAX];

	path = target_of(path, resolved);
	if (error == EEXIST)
		die(STATUS_REFUSED,
		    "%s is being edited by another process; if it is not, remove the leftover file %s.new",
		    path, path);
	die(STATUS_USAGE, "cannot write %s.new: %s", path, strerror(error));
}

void
users_file_edit(const struct user_book *book, struct slice edit)
{
	const struct text_file *file = &book->users.file;
	struct buffer edited = {0}, text = {0};
	struct users_edit_result result;

	if (!users_edit_file(file->text, edit, &edited, &result))
		die(STATUS_USAGE, "%s", result.problem);
	buffer_append(&text, mark_of(file));
	buffer_append(&text, buffer_bytes(&edited));
	(void)allocated(text.failed ? NULL : &text);
	if (!users_file_replace(book->name, &file->stat, buffer_bytes(&text)))
		report_unwritten(book->name, errno);
	buffer_fini(&text);
	buffer_fini(&edited);
}
