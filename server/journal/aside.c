/* server/journal/aside.c: see aside.h. Other threads leave requests; only the syncer touches files. */
#include "server/journal/aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/log.h"
#include "base/number.h"
#include "server/journal/impl.h"

#define ABOUT        "about"
#define ABOUT_NEW    "about.new"
#define ABOUT_MAX    256
#define NAME_SIZE    32
#define ONE_DROP_US  (10 * SECOND_US)
#define SPACE_MARGIN ((uint64_t)1 << 20) /* free bytes beyond the next segment */

struct aside_list {
	struct journal_aside logs[JOURNAL_ASIDES + 1]; /* oldest first */
	unsigned count;
};

struct asides {
	char *parent;

	/* The syncer's. */
	DIR *directory;
	struct aside_list kept;
	uint32_t last_number;
	uint32_t latest; /* the number for the last request; 0 = none */
	uint64_t check_at;
	uint64_t restores_check_at; /* UINT64_MAX if there are none */

	/* The journal's lock guards these. */
	struct aside_list shown;
	struct journal_restores restores;
	struct journal_aside request; /* none if END is 0 */
	uint64_t same_drop_until;
	uint64_t lost; /* not yet added to the latest log */
};

/* ---------------------------------------------------------------- files */

static DIR *
open_at(int parent, const char *name, int flags)
{
	const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;

	if (dir == NULL && fd >= 0)
		(void)close(fd);
	return dir;
}

static const char *
name_of(uint32_t number, char name[NAME_SIZE])
{
	(void)snprintf(name, NAME_SIZE, JOURNAL_ASIDE_NAME, number);
	return name;
}

static DIR *
open_log(const struct asides *a, uint32_t number)
{
	char name[NAME_SIZE];

	return open_at(dirfd(a->directory), name_of(number, name), O_NOFOLLOW);
}

static bool
take_field(struct slice *text, const char *name, uint64_t *value)
{
	return slice_take_prefix(text, name) &&
	    number_parse_u64(slice_take_until(text, '\n'), value);
}

/* A log without a readable description is used to its end. */
static struct journal_aside
read_about(DIR *dir)
{
	const int fd = openat(dirfd(dir), ABOUT, O_RDONLY | O_CLOEXEC);
	char bytes[ABOUT_MAX];
	const ssize_t n = fd >= 0 ? read(fd, bytes, sizeof(bytes)) : 0;
	struct slice text = slice_of(bytes, n > 0 ? (size_t)n : 0);
	struct journal_aside log = {0};

	if (fd >= 0)
		(void)close(fd);
	if (take_field(&text, "end ", &log.end) && take_field(&text, "time ", &log.time) &&
	    take_field(&text, "items ", &log.items) && take_field(&text, "lost ", &log.lost))
		return log;
	return (struct journal_aside){.end = UINT64_MAX};
}

static bool
write_about(DIR *dir, const struct journal_aside *log)
{
	const int at = dirfd(dir);
	const int fd =
	    openat(at, ABOUT_NEW, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	bool is_written;

	if (fd < 0)
		return false;
	is_written = dprintf(fd, "end %llu\ntime %llu\nitems %llu\nlost %llu\n",
			 (unsigned long long)log->end, (unsigned long long)log->time,
			 (unsigned long long)log->items, (unsigned long long)log->lost) > 0 &&
	    fsync(fd) == 0;
	(void)close(fd);
	return is_written && renameat(at, ABOUT_NEW, at, ABOUT) == 0 &&
	    (fsync(at) == 0 || errno == EINVAL);
}

uint64_t
aside_end_of(const char *directory)
{
	DIR *dir = open_at(AT_FDCWD, directory, 0);
	const uint64_t end = dir != NULL ? read_about(dir).end : UINT64_MAX;

	if (dir != NULL)
		(void)closedir(dir);
	return end;
}

static bool
is_segment(const struct dirent *entry)
{
	struct slice name = slice_of_string(entry->d_name);

	return slice_take_prefix(&name, "journal-");
}

/* Updates LOG->bytes, to 0 if an operator has deleted the log. Returns whether deleting it would
 * free any space. */
static bool
measure(const struct asides *a, struct journal_aside *log)
{
	DIR *dir = open_log(a, log->number);
	bool takes_space = false;
	struct stat info;

	if (dir != NULL || errno == ENOENT)
		log->bytes = 0;
	if (dir == NULL)
		return false;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		if (!is_segment(entry) || fstatat(dirfd(dir), entry->d_name, &info, 0) != 0)
			continue;
		log->bytes += (uint64_t)info.st_size;
		takes_space |= info.st_nlink == 1 && info.st_size > 0;
	}
	(void)closedir(dir);
	return takes_space;
}

/* Leaves any files that an operator has put there. */
static void
delete_files(const struct asides *a, uint32_t number)
{
	DIR *dir = open_log(a, number);
	char name[NAME_SIZE];

	if (dir == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
		if (is_segment(entry))
			(void)unlinkat(dirfd(dir), entry->d_name, 0);
	(void)unlinkat(dirfd(dir), ABOUT, 0);
	(void)unlinkat(dirfd(dir), ABOUT_NEW, 0);
	(void)closedir(dir);
	(void)unlinkat(dirfd(a->directory), name_of(number, name), AT_REMOVEDIR);
	(void)fsync(dirfd(a->directory));
}

/* Returns 0 or an errno. */
static int
link_files(const struct journal *j, const struct journal_aside *log)
{
	const struct syncer *s = &j->syncer;
	const int parent = dirfd(j->asides->directory);
	char name[NAME_SIZE];
	int error = 0;
	DIR *dir;

	if (mkdirat(parent, name_of(log->number, name), 0700) != 0 ||
	    (dir = open_log(j->asides, log->number)) == NULL)
		return errno;
	for (size_t i = 0; i < s->count && s->segments[i].number <= place_segment(log->end); i++) {
		(void)snprintf(name, sizeof(name), SEGMENT_NAME, s->segments[i].number);
		if (linkat(parent, name, dirfd(dir), name, 0) != 0 && errno != ENOENT)
			error = errno;
	}
	if (error == 0 && !write_about(dir, log))
		error = errno;
	(void)closedir(dir);
	(void)fsync(parent);
	return error;
}

/* ---------------------------------------------------------------- which logs stay */

static void
publish(struct journal *j)
{
	ASSERT(j->asides->kept.count <= JOURNAL_ASIDES);
	lock_take(&j->lock);
	j->asides->shown = j->asides->kept;
	lock_release(&j->lock);
}

static void
unlist(struct aside_list *list, unsigned i)
{
	memmove(&list->logs[i], &list->logs[i + 1], (--list->count - i) * sizeof(*list->logs));
}

static void
delete_log(struct asides *a, unsigned i, const char *why)
{
	log_warn("journal: deleting %s/" JOURNAL_ASIDE_NAME ", because %s", a->parent,
	    a->kept.logs[i].number, why);
	delete_files(a, a->kept.logs[i].number);
	unlist(&a->kept, i);
}

/* Which of the first two logs is worth less. */
static unsigned
lesser(const struct aside_list *list)
{
	const struct journal_aside *older = &list->logs[0], *newer = &list->logs[1];

	if (list->count < 2)
		return 0;
	return newer->lost != older->lost ? newer->lost < older->lost : newer->items < older->items;
}

static void
enlist(struct asides *a, struct journal_aside log)
{
	unsigned i = a->kept.count;

	(void)measure(a, &log);
	if (log.bytes == 0)
		return;
	for (; i > 0 && a->kept.logs[i - 1].number > log.number; i--)
		a->kept.logs[i] = a->kept.logs[i - 1];
	a->kept.logs[i] = log;
	a->kept.count++;
	if (a->kept.count > JOURNAL_ASIDES)
		delete_log(a, lesser(&a->kept), "a later log was set aside");
}

bool
aside_give_way(struct journal *j)
{
	struct asides *a = j->asides;

	/* Two logs can share segments, so only a single one can prove that it takes no space. */
	if (a == NULL || a->kept.count == 0 || (a->kept.count == 1 && !measure(a, a->kept.logs)))
		return false;
	delete_log(a, lesser(&a->kept), "the disk is nearly full");
	publish(j);
	return true;
}

static bool
is_short_of_space(const struct journal *j)
{
	struct statvfs space;

	return fstatvfs(dirfd(j->asides->directory), &space) == 0 && space.f_blocks > 0 &&
	    (uint64_t)space.f_bavail * space.f_frsize < j->options.segment_size + SPACE_MARGIN;
}

/* An operator may have put a log back since the start, or left a link to one. */
static uint32_t
next_free_number(struct asides *a)
{
	char name[NAME_SIZE];
	struct stat info;

	do
		(void)name_of(++a->last_number, name);
	while (fstatat(dirfd(a->directory), name, &info, AT_SYMLINK_NOFOLLOW) == 0);
	return a->last_number;
}

static void
keep(struct journal *j, struct journal_aside log)
{
	struct asides *a = j->asides;
	int error;

	a->latest = log.number = next_free_number(a);
	log.time = j->disk->wall(j->disk);
	if ((error = link_files(j, &log)) != 0) {
		log_warn("journal: cannot set the log in %s aside: %s", a->parent, strerror(error));
		delete_files(a, log.number);
		return;
	}
	log_warn("journal: the log is set aside in %s/" JOURNAL_ASIDE_NAME
		 "; if items are missing, pass that directory to ringctl restore",
	    a->parent, log.number);
	enlist(a, log);
	publish(j);
}

void
aside_keep_all(struct journal *j, uint64_t items, uint64_t lost)
{
	if (j->asides != NULL && j->syncer.count > 0)
		keep(j, (struct journal_aside){.end = UINT64_MAX, .items = items, .lost = lost});
}

static void
refresh(struct journal *j, uint64_t lost)
{
	struct asides *a = j->asides;

	for (unsigned i = a->kept.count; i-- > 0;) {
		struct journal_aside *log = &a->kept.logs[i];
		DIR *dir;

		if (lost > 0 && log->number == a->latest &&
		    (dir = open_log(a, log->number)) != NULL) {
			log->lost += lost;
			(void)write_about(dir, log);
			(void)closedir(dir);
		}
		(void)measure(a, log);
		if (log->bytes == 0)
			unlist(&a->kept, i);
	}
	publish(j);
}

static void
count_restores(struct journal *j)
{
	struct asides *a = j->asides;
	struct journal_restores found = {0};

	rewinddir(a->directory);
	for (const struct dirent *entry; (entry = readdir(a->directory)) != NULL;) {
		const struct slice name = slice_of_string(entry->d_name);

		if (!slice_has_prefix(name, JOURNAL_RESTORE_PREFIX) ||
		    name.len >= sizeof(found.latest))
			continue;
		found.count++;
		if (strcmp(entry->d_name, found.latest) > 0)
			memcpy(found.latest, name.ptr, name.len + 1);
	}
	a->restores_check_at = found.count > 0 ? journal_now(j) + SECOND_US / 2 : UINT64_MAX;
	lock_take(&j->lock);
	a->restores = found;
	lock_release(&j->lock);
}

void
aside_step(struct journal *j, bool needs_space)
{
	struct asides *a = j->asides;
	struct journal_aside request;
	uint64_t lost;
	bool checks;

	if (a == NULL)
		return;
	if (a->restores_check_at != UINT64_MAX && journal_now(j) >= a->restores_check_at)
		count_restores(j);
	checks = a->kept.count > 0 && journal_now(j) >= a->check_at;
	lock_take(&j->lock);
	request = a->request;
	a->request.end = 0;
	lost = checks || j->settling ? a->lost : 0;
	a->lost -= lost;
	lock_release(&j->lock);
	if (request.end != 0)
		keep(j, request);
	if (checks || lost > 0) {
		a->check_at = journal_now(j) + SECOND_US / 2;
		refresh(j, lost);
	}
	while ((checks || needs_space) && a->kept.count > 0 && is_short_of_space(j) &&
	    (retain_give_way(j) || aside_give_way(j)))
		;
}

/* ---------------------------------------------------------------- opening and closing */

static void
find_log(struct asides *a, struct slice name)
{
	struct journal_aside log;
	uint32_t number;
	DIR *dir;

	if (!slice_take_prefix(&name, "set-aside-") || !number_parse_u32(name, &number) ||
	    (dir = open_log(a, number)) == NULL)
		return;
	log = read_about(dir);
	(void)closedir(dir);
	log.number = number;
	if (number > a->last_number)
		a->last_number = number;
	enlist(a, log);
}

bool
aside_init(struct journal *j)
{
	struct asides *a = j->asides = calloc(1, sizeof(*a));

	if (a == NULL || (a->directory = open_at(AT_FDCWD, j->options.directory, 0)) == NULL)
		return false;
	if ((a->parent = realpath(j->options.directory, NULL)) == NULL &&
	    (a->parent = strdup(j->options.directory)) == NULL)
		return false;
	for (const struct dirent *entry; (entry = readdir(a->directory)) != NULL;)
		find_log(a, slice_of_string(entry->d_name));
	publish(j);
	count_restores(j);
	return true;
}

void
aside_fini(struct journal *j)
{
	if (j->asides == NULL)
		return;
	if (j->asides->directory != NULL)
		(void)closedir(j->asides->directory);
	free(j->asides->parent);
	free(j->asides);
	j->asides = NULL;
}

/* ---------------------------------------------------------------- other threads */

void
journal_set_aside(struct journal *j)
{
	struct store_stats live;
	uint64_t now, end;

	if (j == NULL || j->asides == NULL)
		return;
	now = journal_now(j);
	lock_take(&j->lock);
	end = now >= j->asides->same_drop_until ? j->written.place : 0;
	j->asides->same_drop_until = now + ONE_DROP_US;
	lock_release(&j->lock);
	if (end == 0)
		return;
	store_stats(j->store, &live);
	lock_take(&j->lock);
	if (live.items > 0)
		j->asides->request = (struct journal_aside){.end = end, .items = live.items};
	else
		j->asides->same_drop_until = 0;
	lock_release(&j->lock);
	bell_ring(&j->syncer_bell);
}

void
journal_aside_note_lost(struct journal *j, uint64_t items)
{
	if (j == NULL || j->asides == NULL)
		return;
	lock_take(&j->lock);
	j->asides->lost += items;
	lock_release(&j->lock);
}

unsigned
journal_asides(struct journal *j, struct journal_aside list[JOURNAL_ASIDES])
{
	unsigned count;

	if (j == NULL || j->asides == NULL)
		return 0;
	lock_take(&j->lock);
	count = j->asides->shown.count;
	memcpy(list, j->asides->shown.logs, count * sizeof(*list));
	lock_release(&j->lock);
	return count;
}

struct journal_restores
journal_restores(struct journal *j)
{
	struct journal_restores restores = {0};

	if (j == NULL || j->asides == NULL)
		return restores;
	lock_take(&j->lock);
	restores = j->asides->restores;
	lock_release(&j->lock);
	return restores;
}

const char *
journal_aside_parent(const struct journal *j)
{
	return j->asides->parent;
}
