/* server/journal/segments.c: the list of segment files, which belongs to the syncer. */
#include <errno.h>
#include <stdlib.h>

#include "server/journal/impl.h"

struct segment *
segments_add(struct journal *j, uint32_t number)
{
	struct syncer *s = &j->syncer;

	if (s->count == s->room) {
		struct segment *more = reallocarray(s->segments, 2 * s->room + 16, sizeof(*more));

		if (more == NULL)
			return NULL;
		s->segments = more;
		s->room = 2 * s->room + 16;
	}
	s->segments[s->count] = (struct segment){.number = number, .fd = -1};
	store_relaxed(&j->segment_count, s->count + 1);
	return &s->segments[s->count++];
}

void
segments_close_before(struct journal *j, uint32_t number)
{
	struct syncer *s = &j->syncer;

	for (size_t i = segments_first_open(s); i < s->count && s->segments[i].number < number;
	     i++) {
		struct segment *segment = &s->segments[i];

		if (segment->fd < 0)
			continue;
		segment->size = j->disk->shrink(j->disk, segment->fd);
		j->disk->close(j->disk, segment->fd);
		segment->fd = -1;
	}
}

void
segments_shrink_loaded(struct journal *j)
{
	for (size_t i = 0; i < j->syncer.count; i++) {
		uint64_t size;
		const int fd = j->disk->open(j->disk, j->syncer.segments[i].number, &size);

		if (fd < 0)
			continue;
		(void)j->disk->shrink(j->disk, fd);
		j->disk->close(j->disk, fd);
	}
}

/* ---------------------------------------------------------------- deleting */

/* A failed write may have left more bytes than were counted. */
static void
uncount(struct journal *j, uint64_t size)
{
	const uint64_t counted = load_relaxed(&j->disk_bytes);

	(void)sub_relaxed(&j->disk_bytes, size < counted ? size : counted);
}

static int
remove_at(struct journal *j, size_t i)
{
	struct syncer *s = &j->syncer;
	const bool is_retained = i == 0 && retain_oldest(j);
	const int result = is_retained ? 0 : j->disk->remove(j->disk, s->segments[i].number);

	ASSERT(s->segments[i].fd < 0);
	if (result != 0)
		return result;
	uncount(j, s->segments[i].size);
	memmove(&s->segments[i], &s->segments[i + 1], (--s->count - i) * sizeof(*s->segments));
	store_relaxed(&j->segment_count, s->count);
	return 0;
}

/* A power loss may bring back any of these, which is harmless: the synced part of the log follows. */
int
segments_trim(struct journal *j, uint32_t base)
{
	struct syncer *s = &j->syncer;
	const size_t before = s->count;
	int result = 0;

	if (!s->has_unused && s->segments[0].number >= base)
		return 0;
	s->has_unused = false;
	for (size_t i = 0; i < s->count && result == 0;) {
		if (s->segments[i].number < base || s->segments[i].unused)
			result = remove_at(j, i);
		else
			i++;
	}
	return result == 0 && s->count < before ? j->disk->sync_directory(j->disk) : result;
}

/* Oldest first, each with a sync: an older segment without its successors would have stale items. */
bool
segments_remove(struct journal *j, uint32_t first, uint32_t end)
{
	struct syncer *s = &j->syncer;
	bool is_final = j->disk->sync_directory(j->disk) == 0;
	size_t i = 0;

	while (i < s->count && s->segments[i].number < first)
		i++;
	while (i < s->count && s->segments[i].number < end) {
		if (remove_at(j, i) != 0)
			return false;
		is_final = j->disk->sync_directory(j->disk) == 0;
	}
	return is_final;
}

bool
segments_drop_oldest(struct journal *j)
{
	const struct syncer *s = &j->syncer;
	const size_t before = s->count;

	if (retain_give_way(j) || aside_give_way(j))
		return true;
	if (journal_is_strict(j) || before == 0 || s->segments[0].fd >= 0)
		return false;
	(void)segments_remove(j, 0, s->segments[0].number + 1);
	(void)retain_give_way(j); /* the segment may only have moved */
	(void)add_relaxed(&j->dropped_segments, before - s->count);
	return s->count < before;
}

/* ---------------------------------------------------------------- the spare */

static bool
is_full(int result)
{
	return result == -ENOSPC || result == -EDQUOT;
}

/* For these two, the disk is not full while the history takes any of it. */
static int
create_file(struct journal *j)
{
	int result;

	do
		result = j->disk->create(j->disk, j->syncer.next_number);
	while (is_full(result) && retain_give_way(j));
	return result;
}

static int
allocate_file(struct journal *j, int fd)
{
	int result;

	do
		result = j->disk->allocate(j->disk, fd, j->options.segment_size);
	while (is_full(result) && retain_give_way(j));
	return result;
}

/* Returns the descriptor of the next segment, which an earlier attempt may have created. */
static int
create_spare(struct journal *j, bool *full)
{
	struct syncer *s = &j->syncer;
	struct segment *segment;
	int fd;

	if (s->count > 0 && s->segments[s->count - 1].number == s->next_number &&
	    s->segments[s->count - 1].fd >= 0)
		return s->segments[s->count - 1].fd;
	if (s->count > 0 && s->segments[s->count - 1].number >= s->next_number)
		s->next_number++;
	manifest_cover(j, s->next_number);
	while (is_full(fd = create_file(j)) && segments_drop_oldest(j))
		*full = true;
	if (fd < 0)
		return fd;
	if ((segment = segments_add(j, s->next_number)) == NULL) {
		j->disk->close(j->disk, fd);
		(void)j->disk->remove(j->disk, s->next_number);
		return -ENOMEM;
	}
	return segment->fd = fd;
}

/* If nothing is left to drop, the segment does without its reservation, because only a new segment
 * lets the current one go. With --sync=always the run waits for space instead. */
static int
allocate_spare(struct journal *j, int fd, bool fresh, bool *full)
{
	int result;

	while (is_full(result = allocate_file(j, fd))) {
		*full = true;
		if (!segments_drop_oldest(j))
			return fresh || !journal_is_strict(j) ? 0 : result;
	}
	return result;
}

static void
offer_spare(struct journal *j, int fd, bool full)
{
	lock_take(&j->lock);
	j->no_space = full;
	j->spare_failed = fd < 0 && j->spare_fd < 0;
	if (fd >= 0) {
		j->spare_fd = fd;
		j->spare_number = j->syncer.next_number++;
	}
	journal_unlock_and_tell(j);
	bell_ring(&j->writer_bell);
	bell_ring(&j->saver_bell);
}

/* A run continues without a spare, and tries again. A run that cannot begin is a failure. */
bool
segments_make_spare(struct journal *j, bool fresh)
{
	const uint64_t now = journal_now(j);
	bool full = false;
	int fd, result;

	if (now < j->syncer.retry_at)
		return false;
	result = fd = create_spare(j, &full);
	if (fd >= 0 && (result = allocate_spare(j, fd, fresh, &full)) == 0)
		result = j->disk->sync_directory(j->disk);
	offer_spare(j, result == 0 ? fd : -1, full || is_full(result));
	if (result != 0)
		j->syncer.retry_at = now + SECOND_US;
	if (result != 0 && (fresh || (fd >= 0 && !is_full(result))))
		journal_fail(j, "create a segment", -result);
	return true;
}

void
segments_check_space(struct journal *j, int fd)
{
	const uint64_t now = journal_now(j);

	if (now < j->syncer.space_check_at)
		return;
	j->syncer.space_check_at = now + SECOND_US;
	if (allocate_file(j, fd) == 0)
		offer_spare(j, -1, false);
}
