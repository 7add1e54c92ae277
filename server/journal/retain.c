/* server/journal/retain.c: see retain.h. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/log.h"
#include "server/journal/impl.h"
#include "server/journal/reader.h"

/* The history leaves a tenth of the disk free, up to FREE_MAX, and at least FREE_SEGMENTS. */
#define FREE_PART     10u
#define FREE_MAX      (UINT64_C(1) << 30)
#define FREE_SEGMENTS UINT64_C(2)

#define CHECK_US (SECOND_US / 2) /* an idle syncer wakes up once a second */
#define WARN_US  (600 * SECOND_US)

/* ---------------------------------------------------------------- the list */

static struct retained_segment *
entry_at(const struct retention *r, size_t i)
{
	ASSERT(i < r->count);
	return &r->list[r->first + i];
}

static int
by_age(const void *a, const void *b)
{
	const struct retained_segment *x = a, *y = b;

	if (x->left_at != y->left_at)
		return x->left_at < y->left_at ? -1 : 1;
	return (x->number > y->number) - (x->number < y->number);
}

/* Makes room for one more entry. False if memory is out. */
static bool
grow(struct retention *r)
{
	const size_t room = 2 * r->count + 16;
	struct retained_segment *list;

	if (r->first + r->count < r->room)
		return true;
	if ((list = calloc(room, sizeof(*list))) == NULL)
		return false;
	if (r->count > 0)
		memcpy(list, entry_at(r, 0), r->count * sizeof(*list));
	free(r->list);
	r->list = list;
	r->room = room;
	r->first = 0;
	return true;
}

static void
append(struct retention *r, struct retained_segment s)
{
	ASSERT(r->first + r->count < r->room);
	r->list[r->first + r->count] = s;
	r->highest = MAX(r->highest, s.number);
	store_relaxed(&r->count, r->count + 1);
	store_relaxed(&r->bytes, r->bytes + s.size);
}

static void
unlist(struct retention *r, size_t i)
{
	store_relaxed(&r->bytes, r->bytes - entry_at(r, i)->size);
	memmove(entry_at(r, 0) + 1, entry_at(r, 0), i * sizeof(*r->list));
	r->first++;
	store_relaxed(&r->count, r->count - 1);
}

/* S can replace a file of another log, and the system clock can be set back. */
static void
enlist(struct retention *r, struct retained_segment s)
{
	for (size_t i = 0; s.number <= r->highest && i < r->count; i++)
		if (entry_at(r, i)->number == s.number)
			unlist(r, i);
	append(r, s);
	if (r->count > 1 && by_age(entry_at(r, r->count - 2), &s) > 0)
		qsort(entry_at(r, 0), r->count, sizeof(s), by_age);
}

/* ---------------------------------------------------------------- keeping and deleting */

/* A segment is gone that was live until WALL. */
static void
uncover(struct retention *r, uint32_t wall)
{
	store_relaxed(&r->since, MAX(r->since, wall));
}

static uint32_t
covered_seconds(const struct journal *j)
{
	const uint32_t now = j->disk->wall(j->disk), since = load_relaxed(&j->retention.since);
	const uint32_t wanted = load_relaxed(&j->retention.seconds);

	return now > since ? MIN(now - since, wanted) : 0;
}

/* Counts a segment that is deleted before its time. Returns whether to log that. */
static bool
count_early_deletion(struct journal *j)
{
	struct retention *r = &j->retention;
	const uint64_t now = journal_now(j);

	store_relaxed(&r->early_deletions, r->early_deletions + 1);
	if (now < r->warn_at)
		return false;
	r->warn_at = now + WARN_US;
	return true;
}

/* A failing disk leaves a segment every second, of which nothing is synced. */
static bool
has_history(struct journal *j, const struct segment *s)
{
	uint32_t synced;

	lock_take(&j->lock);
	synced = place_segment(j->synced.place);
	lock_release(&j->lock);
	return s->size > 0 && s->number <= synced;
}

/* Without the option, a history still gets the segments that were written under it. They have its
 * newest seconds. */
static bool
is_wanted(const struct retention *r, const struct segment *s)
{
	if (load_relaxed(&r->seconds) > 0)
		return true;
	return r->count > 0 && s->number < r->wanted_below;
}

bool
retain_oldest(struct journal *j)
{
	const struct segment *s = &j->syncer.segments[0];
	const uint32_t now = j->disk->wall(j->disk);
	struct retention *r = &j->retention;
	int result;

	if (!has_history(j, s))
		return false;
	if (!is_wanted(r, s)) {
		uncover(r, now);
		return false;
	}
	result = grow(r) ? j->disk->retain(j->disk, s->number) : -ENOMEM;
	if (result == 0) {
		enlist(r, (struct retained_segment){s->number, now, s->size});
		return true;
	}
	uncover(r, now);
	if (count_early_deletion(j))
		log_warn("journal: cannot move " SEGMENT_NAME " to %s/" RETAINED_NAME
			 ": %s; deleting it, so the history of --journal-retain has a gap",
		    s->number, j->options.directory, strerror(-result));
	return false;
}

/* A file's time can lag behind the clock by a tick, hence one more second. */
static bool
oldest_has_expired(const struct journal *j)
{
	const uint64_t seconds = load_relaxed(&j->retention.seconds);

	if (seconds == 0)
		return load_relaxed(&j->retention.deletes_all);
	return entry_at(&j->retention, 0)->left_at + seconds + 1 < j->disk->wall(j->disk);
}

/* A file that cannot be deleted must not keep the others. A power loss may bring any of them back,
 * and the next process then deletes them again. */
static void
delete_oldest(struct journal *j)
{
	struct retention *r = &j->retention;
	const struct retained_segment s = *entry_at(r, 0);
	const int result = j->disk->remove_retained(j->disk, s.number);

	if (result != 0)
		log_warn("journal: cannot delete %s/" RETAINED_NAME "/" SEGMENT_NAME
			 ": %s; delete it manually",
		    j->options.directory, s.number, strerror(-result));
	r->excess -= MIN(r->excess, s.size);
	uncover(r, s.left_at);
	unlist(r, 0);
}

bool
retain_give_way(struct journal *j)
{
	bool is_early;

	if (j->retention.count == 0)
		return false;
	is_early = !oldest_has_expired(j);
	delete_oldest(j);
	if (is_early && count_early_deletion(j))
		log_warn(
		    "journal: the disk is nearly full, so the oldest history in %s/" RETAINED_NAME
		    " is deleted early; free some space or lower --journal-retain. "
		    "ringctl status shows the time that is still covered",
		    j->options.directory);
	return true;
}

/* ---------------------------------------------------------------- the step */

/* An operator may delete the history. */
static void
forget_missing(struct journal *j)
{
	struct retention *r = &j->retention;

	while (r->count > 0) {
		struct retained_segment s = *entry_at(r, 0);

		if (j->disk->stat_retained(j->disk, s.number, &s.size, &s.left_at) != -ENOENT)
			return;
		uncover(r, entry_at(r, 0)->left_at);
		unlist(r, 0);
	}
}

/* It is not asked again after each file, because some file systems report freed space late. */
static uint64_t
missing_space(const struct journal *j)
{
	uint64_t available, total, wanted;

	if (!j->disk->space(j->disk, &available, &total))
		return 0;
	wanted = MIN(total / FREE_PART, FREE_MAX);
	wanted = MAX(wanted, FREE_SEGMENTS * j->options.segment_size);
	return available < wanted ? wanted - available : 0;
}

bool
retain_step(struct journal *j, bool needs_space)
{
	struct retention *r = &j->retention;

	if (load_relaxed(&r->seconds) > 0)
		r->wanted_below = j->syncer.next_number;
	if (load_relaxed(&r->writer_waits)) {
		(void)retain_give_way(j);
		store_relaxed(&r->writer_waits, false);
		bell_ring(&j->writer_bell);
		return true;
	}
	if (r->count > 0 && (needs_space || journal_now(j) >= r->check_at)) {
		r->check_at = journal_now(j) + CHECK_US;
		forget_missing(j);
		r->excess = missing_space(j);
	}
	if (r->count == 0) {
		r->excess = 0;
		return false;
	}
	if (r->excess > 0)
		return retain_give_way(j);
	/* Neither a start nor a stop waits for expired files. */
	if (j->settling || !oldest_has_expired(j))
		return false;
	delete_oldest(j);
	return true;
}

/* ---------------------------------------------------------------- other threads */

static void
warn_if_off(const struct journal *j)
{
	const uint64_t bytes = load_relaxed(&j->retention.bytes);

	if (bytes == 0 || load_relaxed(&j->retention.seconds) > 0)
		return;
	if (load_relaxed(&j->retention.deletes_all))
		log_warn("journal: --journal-retain is 0, so the history in %s/" RETAINED_NAME
			 " (%.1f MB) is deleted",
		    j->options.directory, (double)bytes / (1 << 20));
	else
		log_warn("journal: --journal-retain is not set, so the history in %s/" RETAINED_NAME
			 " (%.1f MB) ends here, and stays until the disk is nearly full. "
			 "Set a duration to continue the history, or 0 to delete it",
		    j->options.directory, (double)bytes / (1 << 20));
}

void
journal_retain(struct journal *j, uint32_t seconds, bool is_given)
{
	if (j == NULL)
		return;
	store_relaxed(&j->retention.deletes_all, is_given && seconds == 0);
	store_relaxed(&j->retention.seconds, seconds);
	warn_if_off(j);
	bell_ring(&j->syncer_bell);
}

void
retain_stats(const struct journal *j, struct journal_stats *stats)
{
	const struct retention *r = &j->retention;

	stats->retain_seconds = load_relaxed(&r->seconds);
	stats->retained_seconds = covered_seconds(j);
	stats->retained_bytes = load_relaxed(&r->bytes);
	stats->retained_segments = load_relaxed(&r->count);
	stats->early_deletions = load_relaxed(&r->early_deletions);
}

/* ---------------------------------------------------------------- the start */

/* The history, and then the live log. */
static uint32_t
number_at(const struct journal *j, size_t i)
{
	const struct retention *r = &j->retention;

	return i < r->count ? entry_at(r, i)->number : j->syncer.segments[i - r->count].number;
}

static bool
open_at_head(struct reader *reader, uint32_t number, struct logfile_head *head)
{
	char bytes[LOGFILE_HEAD];

	reader_open(reader, number, 0);
	return !reader->failed &&
	    reader->disk->read(reader->disk, reader->fd, bytes, LOGFILE_HEAD, 0) == LOGFILE_HEAD &&
	    logfile_head_decode(head, slice_of(bytes, LOGFILE_HEAD)) == LOGFILE_OK;
}

/* Reads at most so many BLOCKS of the segment NUMBER, until one needs no segment before OLDEST.
 * Returns the last block that it has read, without a valid payload; all zeros if there is none. */
static struct logfile_block
read_until_base(struct reader *reader, uint32_t number, uint32_t oldest, uint32_t blocks)
{
	struct logfile_block last = {0}, block;
	uint32_t offset = LOGFILE_HEAD;
	struct logfile_head head;

	if (!open_at_head(reader, number, &head))
		return last;
	reader->id = head.id;
	for (; blocks > 0 && last.base < oldest && reader_next(reader, &offset, &block); blocks--)
		last = block;
	reader->disk->forget(reader->disk, reader->fd, UINT32_MAX);
	return last;
}

/* The covered time begins where the oldest whole snapshot ends. The first blocks of the segments
 * show in which segment that is. */
static void
find_since(struct journal *j)
{
	const size_t count = j->retention.count + j->syncer.count;
	uint32_t oldest, before = 0;
	struct logfile_block block;
	struct reader reader;

	if (count == 0 || !reader_init(&reader, j->disk, j->id))
		return;
	oldest = number_at(j, 0);
	for (size_t i = 0; i < count; i++) {
		block = read_until_base(&reader, number_at(j, i), oldest, 1);
		if (block.base >= oldest) {
			j->retention.since = block.wall;
			break;
		}
		if (block.base != 0)
			before = number_at(j, i);
	}
	if (before != 0) {
		block = read_until_base(&reader, before, oldest, UINT32_MAX);
		if (block.base >= oldest)
			j->retention.since = block.wall;
	}
	reader_fini(&reader);
}

/* Whether segments were deleted between the history and the live log. */
static bool
has_gap(struct journal *j)
{
	struct logfile_head head;
	struct reader reader;
	bool has_head;

	if (j->syncer.count == 0 || !reader_init(&reader, j->disk, j->id))
		return false;
	has_head = open_at_head(&reader, j->syncer.segments[0].number, &head);
	reader_fini(&reader);
	return has_head && place_segment(head.previous) > j->retention.highest;
}

static int
add_file(void *context, uint32_t number)
{
	struct journal *j = context;
	struct retained_segment s = {.number = number};

	if (number > INT32_MAX || j->disk->stat_retained(j->disk, number, &s.size, &s.left_at) != 0)
		return 0;
	if (!grow(&j->retention))
		return -ENOMEM;
	append(&j->retention, s);
	return 0;
}

void
retain_init(struct journal *j)
{
	const int result = j->disk->list_retained(j->disk, add_file, j);
	struct retention *r = &j->retention;

	if (result != 0)
		log_warn("journal: cannot list %s/" RETAINED_NAME
			 ": %s; its files will not be deleted automatically",
		    j->options.directory, strerror(-result));
	if (r->count > 0)
		qsort(r->list, r->count, sizeof(*r->list), by_age);
	/* Even a new log takes no name that the history has. */
	j->syncer.next_number = MAX(j->syncer.next_number, r->highest + 1);
	r->seconds = j->options.retain_seconds;
	r->deletes_all = j->options.retain_is_given && r->seconds == 0;
	if (r->count > 0 && !has_gap(j))
		r->wanted_below = j->syncer.next_number;
	r->since = j->disk->wall(j->disk);
	if (r->seconds > 0 || r->wanted_below > 0)
		find_since(j);
	warn_if_off(j);
}

void
retain_fini(struct journal *j)
{
	free(j->retention.list);
}
