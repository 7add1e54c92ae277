/* ringctl/aof/files.c: finds and opens the files of an AOF. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ringctl/aof/impl.h"
#include "ringctl/buffer.h"
#include "ringctl/key_text.h"
#include "ringctl/parsers/rdb_file.h"
#include "ringctl/upstream/spool.h"

#define COPY_BYTES ((size_t)64 << 10)

static bool
has_suffix(const char *name, const char *suffix)
{
	return strlen(name) >= strlen(suffix) &&
	    strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

bool
aof_is_directory(const char *path)
{
	struct stat st;

	return strcmp(path, "-") != 0 && stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static bool
is_manifest(const char *path, const struct file_input *in)
{
	return has_suffix(path, ".manifest") || slice_has_prefix(file_head(in), "file ");
}

/* Behind an RDB preamble, the last command ends with a line end, unless it is truncated. */
bool
aof_is_file(const char *path, const struct file_input *in)
{
	const struct slice head = file_head(in);
	char tail[2];

	if (!rdb_file_has_magic(head))
		return is_manifest(path, in) || slice_has_prefix(head, "#TS:") ||
		    has_suffix(path, ".aof") ||
		    (head.len > 1 && head.ptr[0] == '*' && head.ptr[1] >= '1' &&
			head.ptr[1] <= '9');
	return has_suffix(path, ".aof") ||
	    (in->size > 2 && pread(in->fd, tail, 2, (off_t)in->size - 2) == 2 &&
		memcmp(tail, "\r\n", 2) == 0);
}

ssize_t
aof_read(void *cursor, char *to, size_t most)
{
	struct aof_cursor *c = cursor;
	const uint64_t left = c->end - c->offset;
	const ssize_t n = pread(c->fd, to, left < most ? (size_t)left : most, (off_t)c->offset);

	if (n < 0)
		return n;
	c->offset += (uint64_t)n;
	at_start_drop_pages(c->fd, c->offset, (size_t)n);
	return n;
}

static char *
join(const char *directory, const char *name)
{
	char *path;

	return allocated(
	    asprintf(&path, "%s%s%s", directory, has_suffix(directory, "/") ? "" : "/", name) < 0
		? NULL
		: path);
}

/* For a message with which the program ends. */
static const char *
shown(const char *path)
{
	static json_t *texts[2];
	static unsigned count;

	return json_string_value(texts[count++ % 2] = printable_text(slice_of_string(path)));
}

FILE *
aof_temporary_file(void)
{
	const int fd = spool_open_file();

	if (fd < 0)
		die(STATUS_REFUSED, "cannot create a temporary file in %s: %s; set TMPDIR",
		    shown(spool_directory()), strerror(errno));
	return allocated(fdopen(fd, "w+"));
}

/* ---------------------------------------------------------------- opening */

static void
add_file(struct aof *a, int fd, json_t *name)
{
	struct stat st;

	if (fd < 0 || fstat(fd, &st) != 0)
		die(STATUS_REFUSED, "cannot open %s: %s", json_string_value(name), strerror(errno));
	if (!S_ISREG(st.st_mode))
		die(STATUS_REFUSED, "%s is not a regular file", json_string_value(name));
	a->files[a->count++] = (struct aof_file){fd, name, 0, (uint64_t)st.st_size};
	a->bytes += (uint64_t)st.st_size;
}

static void
add_path(struct aof *a, const char *path)
{
	json_t *name = printable_text(slice_of_string(path));

	add_file(a, open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), name);
}

/* The log is read twice, so a pipe is copied first. */
static void
add_pipe(struct aof *a, const struct file_input *in)
{
	FILE *copy = aof_temporary_file();
	char *chunk = allocated(malloc(COPY_BYTES));
	ssize_t n;

	(void)fwrite(in->head, 1, in->head_len, copy);
	while ((n = file_read(in->fd, chunk, COPY_BYTES)) > 0 &&
	    fwrite(chunk, 1, (size_t)n, copy) == (size_t)n)
		continue;
	if (n != 0 || fflush(copy) != 0)
		die(STATUS_REFUSED, "cannot copy %s to a temporary file: %s",
		    json_string_value(in->name), strerror(errno));
	add_file(a, dup(fileno(copy)), json_incref(in->name));
	(void)fclose(copy);
	free(chunk);
}

static void
open_manifest(struct aof *a, const char *path)
{
	const char *slash = strrchr(path, '/');
	char *directory =
	    allocated(slash != NULL ? strndup(path, (size_t)(slash + 1 - path)) : strdup("."));
	char *text = allocated(malloc(MANIFEST_BYTES_MAX + 1));
	FILE *file = fopen(path, "re");
	const size_t len = file != NULL ? fread(text, 1, MANIFEST_BYTES_MAX + 1, file) : 0;
	struct manifest m;
	const char *why;

	if (file == NULL || ferror(file))
		die(STATUS_REFUSED, "cannot read %s: %s", shown(path), strerror(errno));
	if (len > MANIFEST_BYTES_MAX)
		die(STATUS_REFUSED, "%s: a manifest has at most 1 MiB", shown(path));
	if ((why = manifest_parse(&m, slice_of(text, len))) != NULL && m.line == 0)
		die(STATUS_REFUSED, "%s: %s", shown(path), why);
	if (why != NULL)
		die(STATUS_REFUSED, "%s:%u: %s", shown(path), m.line, why);
	for (unsigned i = 0; i < m.count; i++) {
		char *listed = join(directory, m.names[i]);

		add_path(a, listed);
		free(listed);
	}
	manifest_fini(&m);
	(void)fclose(file);
	free(text);
	free(directory);
}

/* Sets *FOUND to the file with SUFFIX in DIRECTORY. Dies if there are several. With DEPTH 1, it
 * looks in the subdirectories instead. Redis gives its unfinished files the prefix "temp-". */
static void
find(const char *directory, const char *suffix, unsigned depth, char **found)
{
	DIR *listing = opendir(directory);
	const struct dirent *entry;

	while (listing != NULL && (entry = readdir(listing)) != NULL) {
		char *path = join(directory, entry->d_name);
		const bool counts = entry->d_name[0] != '.' &&
		    !slice_has_prefix(slice_of_string(entry->d_name), "temp-");

		if (counts && depth > 0) {
			find(path, suffix, depth - 1, found);
		} else if (counts && has_suffix(path, suffix) && !aof_is_directory(path)) {
			if (*found != NULL)
				die(STATUS_USAGE, "there are both %s and %s; specify one of them",
				    shown(*found), shown(path));
			*found = allocated(strdup(path));
		}
		free(path);
	}
	if (listing != NULL)
		(void)closedir(listing);
}

static void
open_directory(struct aof *a, const char *directory)
{
	char *found = NULL;

	if (access(directory, R_OK | X_OK) != 0)
		die(STATUS_USAGE, "cannot read %s: %s", shown(directory), strerror(errno));
	for (unsigned depth = 0; depth < 2 && found == NULL; depth++)
		find(directory, ".manifest", depth, &found);
	if (found != NULL) {
		open_manifest(a, found);
	} else {
		find(directory, ".aof", 0, &found);
		if (found == NULL || has_suffix(found, ".incr.aof") ||
		    has_suffix(found, ".base.aof"))
			die(STATUS_USAGE,
			    "%s is a directory without an AOF manifest or an appendonly.aof. "
			    "To import an RDB file or JSON Lines, specify the file",
			    shown(directory));
		add_path(a, found);
	}
	free(found);
}

void
aof_open(struct aof *a, const char *path, const struct file_input *in)
{
	if (in == NULL)
		open_directory(a, path);
	else if (is_manifest(path, in) && in->size == 0 && in->head_len > 0)
		die(STATUS_USAGE, "a manifest cannot come from a pipe; specify its directory");
	else if (is_manifest(path, in))
		open_manifest(a, path);
	else if (in->size == 0)
		add_pipe(a, in);
	else
		add_file(a, dup(in->fd), json_incref(in->name));
}

void
aof_close(struct aof *a)
{
	for (unsigned i = 0; i < a->count; i++) {
		(void)close(a->files[i].fd);
		json_decref(a->files[i].name);
	}
}
