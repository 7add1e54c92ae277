/* base/file_watch.c: see file_watch.h. */
#include "base/file_watch.h"

#include <stddef.h>

static bool
is_same_time(struct timespec a, struct timespec b)
{
	return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* Writing to a pipe updates its times, but reading the pipe again could block forever. */
static bool
is_same(const struct stat *a, const struct stat *b)
{
	if (a->st_dev != b->st_dev || a->st_ino != b->st_ino || a->st_mode != b->st_mode)
		return false;
	return S_ISFIFO(a->st_mode) ||
	    (a->st_size == b->st_size && is_same_time(a->st_mtim, b->st_mtim) &&
		is_same_time(a->st_ctim, b->st_ctim));
}

void
file_watch_reset(struct file_watch *w, const char *path)
{
	struct stat now;

	*w = (struct file_watch){0};
	if (path != NULL && stat(path, &now) == 0)
		*w = (struct file_watch){.status = now, .exists = true};
}

bool
file_watch_changed(struct file_watch *w, const char *path)
{
	const struct stat before = w->status;

	file_watch_reset(w, path);
	return !is_same(&before, &w->status);
}

bool
file_watch_settled(struct file_watch *w, const char *path)
{
	const bool was_unsettled = w->unsettled;

	w->unsettled = file_watch_changed(w, path);
	return was_unsettled && !w->unsettled;
}
