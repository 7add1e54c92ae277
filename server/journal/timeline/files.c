/* server/journal/timeline/files.c: the segments of a directory, as they were at one moment.
 *
 * A running server appends to the newest segment, and moves or deletes the oldest. So the marker is
 * read first, live segments are opened before retained ones, and sizes are taken from the newest
 * segment down. No file then names a place that another one seems to lack. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/monotonic.h"
#include "server/journal/mixture.h"
#include "server/journal/timeline/impl.h"

#define LISTINGS_MAX 16u

static int
by_number(const void *a, const void *b)
{
	const struct timeline_file *x = a, *y = b;

	return (x->segment.number > y->segment.number) - (x->segment.number < y->segment.number);
}

/* Searches the first COUNT files. */
static struct timeline_file *
find(const struct timeline_files *files, size_t count, uint32_t number)
{
	const struct timeline_file wanted = {.segment.number = number};

	return count > 0 ? bsearch(&wanted, files->all, count, sizeof(wanted), by_number) : NULL;
}

static const char *
path_of(const struct timeline *t, uint32_t number, bool is_retained, char path[TIMELINE_PATH_MAX])
{
	(void)snprintf(path, TIMELINE_PATH_MAX, "%.300s/%s" SEGMENT_NAME, t->directory,
	    is_retained ? RETAINED_NAME "/" : "", number);
	return path;
}

const char *
timeline_path(const struct timeline *t, uint32_t segment, char path[TIMELINE_PATH_MAX])
{
	for (size_t i = 0; i < t->files->count; i++)
		if (t->files->all[i].segment.number >= segment)
			return path_of(t, segment, t->files->all[i].is_retained, path);
	return path_of(t, segment, false, path);
}

/* ---------------------------------------------------------------- opening */

/* Returns false. */
static bool
fail(char error[JOURNAL_ERROR_MAX], const char *path, int cause)
{
	const char *remedy = "";

	if (cause == EACCES)
		remedy = "; run ringctl as the server's user or as root";
	if (cause == EMFILE)
		remedy = "; raise ulimit -n above the number of segments";
	(void)snprintf(
	    error, JOURNAL_ERROR_MAX, "cannot read %.400s: %s%s", path, strerror(cause), remedy);
	return false;
}

/* Returns 0 or an errno. A file that has just moved is no error. */
static int
add_file(struct timeline_files *files, DIR *dir, const char *name, bool is_retained)
{
	struct timeline_file *all = timeline_grown(files->all, files->count, sizeof(*all));
	int fd;

	if (all == NULL)
		return ENOMEM;
	files->all = all;
	if ((fd = openat(dirfd(dir), name, O_RDONLY | O_NONBLOCK | O_CLOEXEC)) < 0)
		return errno == ENOENT ? 0 : errno;
	all[files->count++] =
	    (struct timeline_file){.segment = {.number = journal_disk_number_of(name), .fd = fd},
		.is_retained = is_retained};
	return 0;
}

static bool
add_entries(struct timeline *t, DIR *dir, bool is_retained, char *error)
{
	const size_t known = t->files->count;
	char path[TIMELINE_PATH_MAX];
	const struct dirent *entry;
	int cause;

	for (errno = 0; (entry = readdir(dir)) != NULL; errno = 0) {
		const uint32_t number = journal_disk_number_of(entry->d_name);

		if (number == 0 || find(t->files, known, number) != NULL)
			continue;
		if ((cause = add_file(t->files, dir, entry->d_name, is_retained)) != 0)
			return fail(error, path_of(t, number, is_retained, path), cause);
	}
	if (errno != 0)
		return fail(error, t->directory, errno);
	if (t->files->count > known)
		qsort(t->files->all, t->files->count, sizeof(*t->files->all), by_number);
	return true;
}

static bool
add_directory(struct timeline *t, bool is_retained, char *error)
{
	char path[PATH_MAX];
	bool good;
	DIR *dir;

	(void)snprintf(
	    path, sizeof(path), "%s%s", t->directory, is_retained ? "/" RETAINED_NAME : "");
	if ((dir = opendir(path)) == NULL)
		return (is_retained && (errno == ENOENT || errno == ENOTDIR)) ||
		    fail(error, path, errno);
	good = add_entries(t, dir, is_retained, error);
	(void)closedir(dir);
	return good;
}

/* END is that of a log that is set aside. */
static bool
measure(struct timeline *t, struct segment *s, uint64_t end, char *error)
{
	char bytes[LOGFILE_HEAD], path[TIMELINE_PATH_MAX];
	struct stat info;
	ssize_t n;

	if (fstat(s->fd, &info) != 0)
		return fail(error, timeline_path(t, s->number, path), errno);
	s->size = (uint64_t)info.st_size;
	if (s->number == place_segment(end) && s->size > place_offset(end))
		s->size = place_offset(end);
	t->bytes += s->size;
	n = journal_disk_read(NULL, s->fd, bytes, s->size < LOGFILE_HEAD ? 0 : LOGFILE_HEAD, 0);
	if (plan_take_head(s, slice_of(bytes, n > 0 ? (size_t)n : 0)))
		return true;
	(void)snprintf(error, JOURNAL_ERROR_MAX,
	    "%s has format %u, and this ringctl reads up to format %u; use a newer ringctl",
	    timeline_path(t, s->number, path), s->head.version, LOGFILE_VERSION);
	return false;
}

/* A segment exists before the previous one is sealed, so a listing without news has all of them. */
static bool
open_all(struct timeline *t, uint64_t end, char *error)
{
	for (unsigned listing = 0; listing < LISTINGS_MAX; listing++) {
		const size_t known = t->files->count;

		if (!add_directory(t, false, error) || !add_directory(t, true, error))
			return false;
		if (t->files->count == known)
			break;
		t->bytes = 0;
		for (size_t i = t->files->count; i-- > 0;)
			if (!measure(t, &t->files->all[i].segment, end, error))
				return false;
	}
	return true;
}

/* Unlike a server's plan, this keeps the chains that precede the newest one. */
static void
follow_links(struct timeline *t)
{
	const struct logfile_head *next = NULL;

	for (size_t i = t->files->count; i-- > 0;) {
		struct segment *s = &t->files->all[i].segment;
		const uint32_t previous = next != NULL ? place_segment(next->previous) : 0;

		s->unused = previous != 0 && s->number > previous;
		if (s->unused)
			continue;
		if (next != NULL && s->number == previous) {
			s->limit = place_offset(next->previous);
			s->has_head = s->has_head && s->head.id == next->id;
		}
		if (t->id == 0 && s->has_head)
			t->id = s->head.id;
		next = s->has_head ? &s->head : NULL;
	}
}

static void
read_marker(const char *directory, struct marker *marker)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" MARKER_NAME, directory);
	marker_peek(marker, AT_FDCWD, path);
}

bool
timeline_init(struct timeline *t, const char *directory, char error[JOURNAL_ERROR_MAX])
{
	const uint64_t end = aside_end_of(directory);

	*t = (struct timeline){
	    .directory = directory, .files = calloc(1, sizeof(*t->files)), .debts = debts_new()};
	if (t->files == NULL || t->debts == NULL)
		return fail(error, directory, ENOMEM);
	t->files->may_end_sealed = end != UINT64_MAX;
	read_marker(directory, &t->files->marker);
	if (!mixture_is_absent(directory, error) || !open_all(t, end, error))
		return false;
	follow_links(t);
	return true;
}

void
timeline_fini(struct timeline *t)
{
	for (size_t i = 0; t->files != NULL && i < t->files->count; i++)
		(void)close(t->files->all[i].segment.fd);
	if (t->files != NULL)
		free(t->files->all);
	for (size_t i = 0; i < t->flush_count; i++)
		free((void *)(uintptr_t)t->flushes[i].prefix.ptr);
	debts_free(&t->debts);
	free(t->files);
	free(t->flushes);
	free(t->points);
	free(t->taken_along);
	*t = (struct timeline){0};
}

/* ---------------------------------------------------------------- the disk */

static int
list_segments(struct journal_disk *calls, segment_visitor *visit, void *context)
{
	const struct timeline_disk *d = (struct timeline_disk *)calls;
	int result = 0;

	for (size_t i = 0; i < d->files->count && result == 0; i++) {
		const uint32_t number = d->files->all[i].segment.number;

		if (number >= d->first && number <= place_segment(d->end))
			result = visit(context, number);
	}
	return result;
}

static int
open_segment(struct journal_disk *calls, uint32_t number, uint64_t *size)
{
	const struct timeline_disk *d = (struct timeline_disk *)calls;
	const struct timeline_file *file = find(d->files, d->files->count, number);

	if (file == NULL)
		return -ENOENT;
	*size = file->segment.size;
	if (number == place_segment(d->end) && *size > place_offset(d->end))
		*size = place_offset(d->end);
	return file->segment.fd;
}

static int
skip_sync(struct journal_disk *calls UNUSED, int fd UNUSED)
{
	return 0;
}

static void
keep_cached(struct journal_disk *calls UNUSED, int fd UNUSED, uint64_t size UNUSED)
{
}

static void
keep_open(struct journal_disk *calls UNUSED, int fd UNUSED)
{
}

static uint64_t
read_monotonic(struct journal_disk *calls UNUSED)
{
	return monotonic_us();
}

static uint32_t
read_wall(struct journal_disk *calls)
{
	return ((struct timeline_disk *)calls)->wall;
}

struct timeline_disk
timeline_disk_of(const struct timeline_files *files)
{
	static const struct journal_disk calls = {
	    .list = list_segments,
	    .open = open_segment,
	    .read = journal_disk_read,
	    .sync = skip_sync,
	    .forget = keep_cached,
	    .close = keep_open,
	    .now_us = read_monotonic,
	    .wall = read_wall,
	};

	return (struct timeline_disk){.calls = calls, .files = files, .end = UINT64_MAX};
}
