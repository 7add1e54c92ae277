/* server/journal/plan.c: finds out which segments make up the log.
 *
 * Each head names the place from which its segment continues. The log is the chain of these links,
 * back from the newest segment. It ends at a segment that continues nothing, or at a missing file.
 * mixture.h has made sure that all segments are of one time. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "server/journal/impl.h"
#include "server/journal/mixture.h"

static int
add_number(void *context, uint32_t number)
{
	struct journal *j = context;

	if (number == MIXTURE_FENCE_NUMBER && j->own_disk != NULL)
		return 0;
	return segments_add(j, number) != NULL ? 0 : -ENOMEM;
}

static int
by_number(const void *a, const void *b)
{
	const struct segment *x = a, *y = b;

	return (x->number > y->number) - (x->number < y->number);
}

static bool
is_head_of(const struct logfile_head *head, uint32_t number)
{
	return head->purpose == LOGFILE_JOURNAL && head->position == place_of(number, 0) &&
	    place_segment(head->previous) < number &&
	    (head->previous == 0 || place_offset(head->previous) >= LOGFILE_HEAD);
}

bool
plan_take_head(struct segment *s, struct slice bytes)
{
	const enum logfile_result result = logfile_head_decode(&s->head, bytes);

	s->has_head = result == LOGFILE_OK && is_head_of(&s->head, s->number);
	return result != LOGFILE_NEWER;
}

/* After kill -9 the last blocks may be only in the kernel's memory, but the next run builds on them.
 * After a failed sync, that memory may even hold bytes that the disk will never have. */
static ssize_t
read_from_disk(struct journal_disk *disk, struct segment *s, int fd, char bytes[LOGFILE_HEAD])
{
	s->is_unsynced = disk->sync(disk, fd) != 0;
	disk->forget(disk, fd, UINT32_MAX);
	return disk->read(disk, fd, bytes, LOGFILE_HEAD, 0);
}

/* Returns 0, -EPROTO for a newer version, or an error that the operator must fix. An I/O error is
 * damage like any other. */
static int
read_head(struct journal *j, struct segment *s)
{
	const int fd = j->disk->open(j->disk, s->number, &s->size);
	char bytes[LOGFILE_HEAD];
	const ssize_t n = fd < 0 ? fd : read_from_disk(j->disk, s, fd, bytes);

	if (fd >= 0)
		j->disk->close(j->disk, fd);
	s->unreadable = n < 0;
	if (n < 0)
		return fd >= 0 || fd == -EIO ? 0 : fd;
	return plan_take_head(s, slice_of(bytes, (size_t)n)) ? 0 : -EPROTO;
}

static bool
read_heads(struct journal *j, char *error)
{
	for (size_t i = 0; i < j->syncer.count; i++) {
		struct segment *s = &j->syncer.segments[i];
		const int result = s->number > SEGMENT_NUMBER_MAX ? -ERANGE : read_head(j, s);

		if (result == -EPROTO)
			(void)snprintf(error, JOURNAL_ERROR_MAX,
			    "%.200s/" SEGMENT_NAME
			    " has format %u, but this release reads only up to format %u. "
			    "Use the release that wrote it, or empty the directory to start with an empty cache",
			    j->options.directory, s->number, s->head.version, LOGFILE_VERSION);
		else if (result != 0)
			(void)snprintf(error, JOURNAL_ERROR_MAX,
			    "cannot use %.300s/" SEGMENT_NAME ": %s", j->options.directory,
			    s->number, strerror(-result));
		if (result != 0)
			return false;
		j->disk_bytes += s->size;
	}
	return true;
}

/* The newest head decides. Segments of another log are like damaged ones. */
static void
choose_id(struct journal *j)
{
	for (size_t i = j->syncer.count; i-- > 0;) {
		struct segment *s = &j->syncer.segments[i];

		if (s->has_head && !j->exists)
			j->id = s->head.id;
		j->exists |= s->has_head;
		s->has_head = s->has_head && s->head.id == j->id;
	}
	if (!j->exists)
		ASSERT(getrandom(&j->id, sizeof(j->id), 0) == (ssize_t)sizeof(j->id));
}

/* A segment without a head is taken to continue the file before it. */
static void
follow_links(struct journal *j, uint32_t first)
{
	bool is_linked = !j->exists;
	uint64_t previous = 0;

	for (size_t i = j->syncer.count; i-- > 0;) {
		struct segment *s = &j->syncer.segments[i];

		s->unused =
		    s->number < first || (is_linked && s->number != place_segment(previous));
		if (s->unused)
			continue;
		s->limit = is_linked ? place_offset(previous) : 0;
		is_linked = s->has_head;
		previous = s->head.previous;
	}
}

bool
plan_make(struct journal *j, uint32_t first, char error[JOURNAL_ERROR_MAX])
{
	struct syncer *s = &j->syncer;
	const int result = j->disk->list(j->disk, add_number, j);

	if (result != 0) {
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot list %.300s: %s",
		    j->options.directory, strerror(-result));
		return false;
	}
	if (s->count > 0)
		qsort(s->segments, s->count, sizeof(*s->segments), by_number);
	if (!read_heads(j, error))
		return false;
	choose_id(j);
	follow_links(j, first);
	s->has_unused = true;
	s->next_number = s->count > 0 ? s->segments[s->count - 1].number + 1 : 1;
	return true;
}
