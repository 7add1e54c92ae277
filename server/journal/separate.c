/* server/journal/separate.c: chooses one state of a mixture, and sets the other aside. See mixture.h.
 *
 * The choice is written to the manifest before the first file moves. Each later step can be repeated,
 * so the start after a crash finishes the same separation. No step deletes or replaces any data.
 *
 * The subdirectory becomes a data directory of its own: it gets a manifest, and copies of the
 * segments that both states need. A hard link would change with the next archive that is unpacked,
 * so it is used only if the disk is short of space. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "server/journal/aside.h"
#include "server/journal/impl.h"
#include "server/journal/mixture.h"
#include "server/journal/peek.h"

#define COPY_NAME  "copy.partial"
#define COPY_BYTES ((size_t)64 << 20)
#define NAME_SIZE  32
#define TIME_SIZE  32

/* The current segment, the spare, and the journal's reserve. */
#define FREE_SEGMENTS 4u

enum choice { USE_RESTORED, USE_CURRENT, USE_EMPTY, UNDECIDED };
static const char *const choice_names[] = {
    MIXTURE_USE_RESTORED, MIXTURE_USE_CURRENT, MIXTURE_USE_EMPTY};

struct separation {
	struct inventory *files;
	struct manifest keeps;
	uint64_t segment_size;
	int directory, aside;
	char name[JOURNAL_RESTORE_SIZE]; /* of ASIDE */
};

static struct tm
parts_of(uint32_t wall)
{
	const time_t time = wall;
	struct tm parts;

	return *gmtime_r(&time, &parts);
}

static const char *
format_time(char text[TIME_SIZE], uint32_t wall)
{
	const struct tm parts = parts_of(wall);

	(void)strftime(text, TIME_SIZE, "%Y-%m-%d %H:%M:%S UTC", &parts);
	return text;
}

/* The archive of another server can have subdirectories of the same time. */
static const char *
name_aside(struct separation *s)
{
	const struct tm parts = parts_of(s->keeps.separated_at);
	char time[TIME_SIZE];

	(void)strftime(time, sizeof(time), "%Y%m%dT%H%M%SZ", &parts);
	(void)snprintf(
	    s->name, sizeof(s->name), JOURNAL_RESTORE_PREFIX "%.16s-%08x", time, s->keeps.tag);
	return s->name;
}

static bool
exists(int directory, const char *name)
{
	struct stat info;

	return fstatat(directory, name, &info, AT_SYMLINK_NOFOLLOW) == 0;
}

/* ---------------------------------------------------------------- choosing */

/* A node's votes were put back too, and do not fit the current log. */
static bool
allows_current(const struct mixture *m, bool clustered)
{
	return !clustered || m->verdict == MIXTURE_UNCLEAR;
}

static enum choice
choose(const struct mixture *m, int directory, bool clustered)
{
	enum choice choice = UNDECIDED;

	if (m->verdict == MIXTURE_SEPARATING)
		return USE_RESTORED;
	for (enum choice c = 0; c < UNDECIDED; c++) {
		if (!exists(directory, choice_names[c]))
			continue;
		if (choice != UNDECIDED || (c == USE_CURRENT && !allows_current(m, clustered)))
			return UNDECIDED;
		choice = c;
	}
	if (choice == UNDECIDED && m->verdict == MIXTURE_RESTORED && !clustered)
		return USE_RESTORED;
	return choice;
}

static struct manifest
files_of(const struct mixture *m, enum choice choice)
{
	if (choice == USE_EMPTY)
		return (struct manifest){.first = 1, .highest = m->current.keeps.highest};
	return choice == USE_CURRENT ? m->current.keeps : m->restored.keeps;
}

/* Quotes the path for a shell if necessary. */
static void
log_choice(const char *path, enum choice choice, const char *purpose, uint32_t wall)
{
	const char *quote = strpbrk(path, " \t\"$&()*;<>?[\\`|") != NULL ? "'" : "";
	char time[TIME_SIZE] = "";

	if (wall != 0)
		(void)format_time(time, wall);
	log_error(
	    "%s%s, run: touch %s%s/%s%s", purpose, time, quote, path, choice_names[choice], quote);
}

static void
refuse(const struct mixture *m, const struct journal_options *o, const char *path, char *error)
{
	log_error("%s mixes files of two times, as after a restore over newer files: %s", path,
	    m->reason);
	log_choice(path, USE_RESTORED,
	    o->clustered
		? "if all nodes were restored: to load the files that were put back, which end at "
		: "to load the files that were put back, which end at ",
	    m->restored.wall);
	if (allows_current(m, o->clustered))
		log_choice(
		    path, USE_CURRENT, "to load the other files, which end at ", m->current.wall);
	if (o->clustered)
		log_choice(
		    path, USE_EMPTY, "to start empty and get the items from the other nodes", 0);
	(void)snprintf(error, JOURNAL_ERROR_MAX,
	    "refusing to start from a mixture of two times in %.300s. No file has changed. Run exactly "
	    "one of the commands above and start again; the files that are not loaded are then set aside",
	    path);
}

/* A choice counts for one start. */
static int
forget_choice(int directory)
{
	for (enum choice c = 0; c < UNDECIDED; c++)
		if (exists(directory, choice_names[c]) &&
		    unlinkat(directory, choice_names[c], 0) != 0)
			return errno;
	return 0;
}

/* ---------------------------------------------------------------- files; these return 0 or an errno */

static int
sync_directory(int directory)
{
	return fsync(directory) == 0 || errno == EINVAL ? 0 : errno;
}

static int
make_directory(int parent, const char *name, int *fd)
{
	if (mkdirat(parent, name, 0700) != 0 && errno != EEXIST)
		return errno;
	*fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return *fd < 0 ? errno : sync_directory(parent);
}

static int
move_file(int from, int to, const char *name)
{
	if (exists(to, name))
		return EEXIST;
	return renameat(from, name, to, name) == 0 ? 0 : errno;
}

static int
empty_file(int directory, const char *name)
{
	const int fd =
	    openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	const int error = fd >= 0 && fsync(fd) == 0 ? 0 : errno;

	if (fd >= 0)
		(void)close(fd);
	return error;
}

static int
copy_bytes(int from, int to)
{
	ssize_t n;

	while ((n = sendfile(to, from, NULL, COPY_BYTES)) != 0)
		if (n < 0 && errno != EINTR)
			return errno;
	return fdatasync(to) == 0 ? 0 : errno;
}

/* On a full disk, a link has to do. */
static int
copy_file(const struct separation *s, const char *name)
{
	const int from = openat(s->directory, name, O_RDONLY | O_CLOEXEC);
	const int to = openat(s->aside, COPY_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	const bool is_copied = from >= 0 && to >= 0 && copy_bytes(from, to) == 0;

	if (from >= 0)
		(void)close(from);
	if (to >= 0)
		(void)close(to);
	if (is_copied && renameat(s->aside, COPY_NAME, s->aside, name) == 0)
		return 0;
	(void)unlinkat(s->aside, COPY_NAME, 0);
	return linkat(s->directory, name, s->aside, name, 0) == 0 ? 0 : errno;
}

/* ---------------------------------------------------------------- the steps */

static const char *
name_of(uint32_t number, char name[NAME_SIZE])
{
	(void)snprintf(name, NAME_SIZE, SEGMENT_NAME, number);
	return name;
}

static bool
stays(const struct separation *s, const struct inventory_file *f)
{
	return f->number >= s->keeps.first && f->number <= s->keeps.last && !f->is_bypassed &&
	    (!f->has_head || f->head.id == s->keeps.id);
}

/* Whether the log that stays still has room for a snapshot after a copy of SIZE bytes. */
static bool
has_room_for(const struct separation *s, uint64_t size)
{
	struct journal_disk *disk = s->files->disk;
	uint64_t wanted = size + FREE_SEGMENTS * s->segment_size, available, total;

	for (size_t i = 0; i < s->files->count; i++)
		if (stays(s, &s->files->files[i]))
			wanted += s->files->files[i].size;
	return !disk->space(disk, &available, &total) || available >= wanted;
}

static int
share_segment(const struct separation *s, const char *name, uint64_t size)
{
	if (!has_room_for(s, size) && linkat(s->directory, name, s->aside, name, 0) == 0)
		return 0;
	return copy_file(s, name);
}

/* The last segment that leaves is moved last, so this step finds the same one after a crash. */
static int
complete_other_log(struct separation *s)
{
	struct inventory_file *top = NULL;
	char name[NAME_SIZE];
	uint32_t base;
	int error = 0;

	for (size_t i = 0; i < s->files->count; i++)
		if (s->files->files[i].has_head && !stays(s, &s->files->files[i]))
			top = &s->files->files[i];
	if (top == NULL)
		return 0;
	base = inventory_base(s->files, top);
	for (const struct inventory_file *f = s->files->files; f < top && error == 0; f++) {
		const bool is_shared =
		    stays(s, f) && f->number >= base && top->head.id == s->keeps.id;

		if (is_shared && !exists(s->aside, name_of(f->number, name)))
			error = share_segment(s, name, f->size);
	}
	if (error != 0 || exists(s->aside, MANIFEST_NAME))
		return error;
	/* Only a later restore of the subdirectory needs it, so a full disk may refuse it. */
	(void)manifest_write(
	    &(struct manifest){.id = top->head.id, .last = top->number, .files = SIDE_FILES_ALL},
	    s->aside);
	return 0;
}

static bool
is_of_kept_log(const struct separation *s, int directory, const char *name)
{
	const int fd = openat(directory, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct segment segment = {.number = journal_disk_number_of(name)};
	char bytes[LOGFILE_HEAD];
	const ssize_t n = fd >= 0 ? journal_disk_read(NULL, fd, bytes, sizeof(bytes), 0) : 0;

	if (fd >= 0)
		(void)close(fd);
	(void)plan_take_head(&segment, slice_of(bytes, n > 0 ? (size_t)n : 0));
	return !segment.has_head || segment.head.id == s->keeps.id;
}

/* The history before the first live segment is common to both states. */
static int
move_history(struct separation *s)
{
	DIR *dir = journal_disk_open_directory(s->directory, RETAINED_NAME);
	const struct dirent *entry;
	int error = 0, to = -1;

	if (dir == NULL)
		return errno == ENOENT || errno == ENOTDIR ? 0 : errno;
	while (error == 0 && (entry = readdir(dir)) != NULL) {
		const uint32_t number = journal_disk_number_of(entry->d_name);

		if (number == 0 ||
		    (number < s->keeps.first && is_of_kept_log(s, dirfd(dir), entry->d_name)))
			continue;
		if (to < 0)
			error = make_directory(s->aside, RETAINED_NAME, &to);
		if (error == 0)
			error = move_file(dirfd(dir), to, entry->d_name);
	}
	if (error == 0 && to >= 0 && (error = sync_directory(to)) == 0)
		error = sync_directory(dirfd(dir));
	if (to >= 0)
		(void)close(to);
	(void)closedir(dir);
	return error;
}

/* An empty segment was only created in advance. */
static int
move_segments(struct separation *s)
{
	char name[NAME_SIZE];
	int error = 0;

	for (size_t i = 0; i < s->files->count && error == 0; i++) {
		const struct inventory_file *f = &s->files->files[i];
		struct stat info;

		if (stays(s, f))
			continue;
		if (fstatat(s->directory, name_of(f->number, name), &info, 0) != 0 ||
		    info.st_size > 0)
			error = move_file(s->directory, s->aside, name);
		else if (unlinkat(s->directory, name, 0) != 0)
			error = errno;
	}
	return error;
}

/* A node's later votes are safer than none, unless it starts over. */
static bool
side_file_leaves(const struct separation *s, const char *name)
{
	const enum side_file kind = manifest_kind_of(name);

	if (kind != SIDE_FILES)
		return !(s->keeps.files & 1u << kind);
	return s->keeps.last == 0 &&
	    (slice_has_prefix(slice_of_string(name), "voter-") ||
		slice_has_prefix(slice_of_string(name), "members-"));
}

static int
move_side_files(struct separation *s)
{
	DIR *dir = journal_disk_open_directory(s->directory, ".");
	const struct dirent *entry;
	int error = 0;

	if (dir == NULL)
		return errno;
	while (error == 0 && (entry = readdir(dir)) != NULL)
		if (side_file_leaves(s, entry->d_name))
			error = move_file(s->directory, s->aside, entry->d_name);
	(void)closedir(dir);
	return error;
}

/* A running server's archive can have a marker that promises more than the archive has. */
static int
drop_marker(struct separation *s)
{
	struct inventory_file *top = inventory_last(s->files, s->keeps.id, s->keeps.last);
	struct marker marker = {.id = s->keeps.id};
	bool is_ahead;

	if (top == NULL)
		return 0;
	marker_peek(&marker, s->directory, MARKER_NAME);
	(void)inventory_end(s->files, top);
	is_ahead = !s->keeps.is_stopped && marker.place > place_of(top->number, top->end);
	if (marker.id == s->keeps.id && !is_ahead)
		return 0;
	return empty_file(s->directory, MARKER_NAME);
}

/* The same goes for a seal, which promises the next segment. */
static int
keep_seal(struct separation *s)
{
	struct inventory_file *top = inventory_last(s->files, s->keeps.id, s->keeps.last);
	char name[NAME_SIZE];

	if (top == NULL || s->keeps.is_stopped ||
	    !(inventory_end(s->files, top)->flags & LOGFILE_SEALED))
		return 0;
	if (exists(s->directory, name_of(top->number + 1, name)))
		return 0;
	return empty_file(s->directory, name);
}

static int
sync_both(struct separation *s)
{
	const int error = sync_directory(s->aside);

	return error != 0 ? error : sync_directory(s->directory);
}

/* The names of the subdirectories sort by age, even within a second. */
static bool
is_time_taken(struct separation *s)
{
	DIR *dir = journal_disk_open_directory(s->directory, ".");
	const size_t len = (size_t)(strrchr(name_aside(s), '-') - s->name);
	const struct dirent *entry;
	bool is_taken = false;

	while (dir != NULL && !is_taken && (entry = readdir(dir)) != NULL)
		is_taken = strncmp(entry->d_name, s->name, len) == 0;
	if (dir != NULL)
		(void)closedir(dir);
	return is_taken;
}

static void
choose_name(struct separation *s, uint32_t wall)
{
	ASSERT(getrandom(&s->keeps.tag, sizeof(s->keeps.tag), 0) == (ssize_t)sizeof(s->keeps.tag));
	s->keeps.separated_at = wall;
	while (s->keeps.separated_at < UINT32_MAX && is_time_taken(s))
		s->keeps.separated_at++;
}

static int
begin(struct separation *s)
{
	if (s->keeps.separated_at != 0)
		return 0;
	choose_name(s, s->files->disk->wall(s->files->disk));
	return manifest_write(&s->keeps, s->directory);
}

static int
open_aside(struct separation *s)
{
	return make_directory(s->directory, name_aside(s), &s->aside);
}

static void
report(const struct separation *s, const struct mixture *m, enum choice choice, const char *path)
{
	struct inventory_file *top = inventory_last(s->files, s->keeps.id, s->keeps.last);
	char time[TIME_SIZE];

	log_warn("journal: %s mixes files of two times, as after a restore over newer files: %s",
	    path, m->reason);
	if (top != NULL)
		log_warn("journal: loading the %s state, which ends at %s",
		    choice == USE_CURRENT ? "current" : "restored",
		    format_time(time, inventory_end(s->files, top)->wall));
	if (exists(s->directory, s->name))
		log_warn(
		    "journal: the %s files are set aside in %s/%s, and stay until you delete them; "
		    "ringctl restore reads that directory",
		    choice == USE_RESTORED && top != NULL ? "newer" : "other", path, s->name);
}

static bool
separate(
    struct mixture *m, enum choice choice, uint64_t segment_size, const char *path, char *message)
{
	static int (*const steps[])(struct separation *) = {begin, open_aside, complete_other_log,
	    move_history, move_side_files, sync_both, move_segments, drop_marker, keep_seal,
	    sync_both};
	struct separation s = {.files = &m->inventory,
	    .keeps = files_of(m, choice),
	    .segment_size = segment_size,
	    .directory = journal_disk_descriptor(m->inventory.disk),
	    .aside = -1};
	struct inventory_file *top = inventory_last(s.files, s.keeps.id, s.keeps.last);
	int error = 0;

	if (top != NULL)
		(void)inventory_follow(s.files, top);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && error == 0; i++)
		error = steps[i](&s);
	if (s.aside >= 0)
		(void)close(s.aside);
	/* This fails unless nothing has moved. */
	(void)unlinkat(s.directory, s.name, AT_REMOVEDIR);
	if (error == 0) {
		report(&s, m, choice, path);
		error = forget_choice(s.directory);
	}
	/* No number is used twice, so that an archive of either state can be put back. */
	if (error == 0)
		error = manifest_write(&(struct manifest){.id = s.keeps.id,
					   .last = MAX(s.keeps.highest, s.keeps.last + 1),
					   .files = s.keeps.files},
		    s.directory);
	if (error != 0)
		(void)snprintf(message, JOURNAL_ERROR_MAX,
		    "%.250s mixes files of two times, and those that are not loaded cannot be set aside "
		    "in %s: %s. No data was deleted; remove the cause and start again",
		    path, s.name, strerror(error));
	return error == 0;
}

bool
mixture_separate(struct journal *j, uint32_t *first_needed, char error[JOURNAL_ERROR_MAX])
{
	const int directory = journal_disk_descriptor(j->own_disk);
	char *absolute = realpath(j->options.directory, NULL);
	const char *path = absolute != NULL ? absolute : j->options.directory;
	struct mixture m;
	int cause = mixture_init(&m, j->own_disk, j->options.clustered);
	const enum choice choice = choose(&m, directory, j->options.clustered);
	bool good = false;

	*first_needed = m.first_needed;
	if (cause != 0)
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot use %.300s/" MANIFEST_NAME ": %s",
		    path, strerror(cause));
	else if (m.verdict != MIXTURE_NONE && choice == UNDECIDED)
		refuse(&m, &j->options, path, error);
	else if (m.verdict != MIXTURE_NONE)
		good = separate(&m, choice, j->options.segment_size, path, error);
	else if (!(good = (cause = forget_choice(directory)) == 0))
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot delete %.300s/use-*: %s", path,
		    strerror(cause));
	mixture_fini(&m);
	free(absolute);
	return good;
}

/* ---------------------------------------------------------------- a whole log */

void
mixture_name_aside(int directory, char name[JOURNAL_RESTORE_SIZE])
{
	struct separation s = {.directory = directory};

	choose_name(&s, (uint32_t)time(NULL));
	memcpy(name, name_aside(&s), JOURNAL_RESTORE_SIZE);
}

/* Pools, settings and users stay, because an RDB file has none. */
static int
is_of_log(const struct dirent *entry)
{
	const char *name = entry->d_name;

	if (journal_owns_file(name))
		return strcmp(name, MIXTURE_FENCE_NAME) != 0;
	return manifest_kind_of(name) == SIDE_FUNCTIONS || strcmp(name, RETAINED_NAME) == 0;
}

static int
delete_file(int directory, const char *name)
{
	int error, inner;

	if (unlinkat(directory, name, 0) == 0)
		return 0;
	if (errno != EISDIR ||
	    (inner = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) < 0)
		return errno;
	error = mixture_delete_log(inner, 0);
	(void)close(inner);
	return error != 0 || unlinkat(directory, name, AT_REMOVEDIR) == 0 ? error : errno;
}

/* Deletes the files if TO is -1. They go in the order of their names, so that no segment looks as if
 * it had come after a newer one. Sets *HIGHEST to the number of the last segment. */
static int
move_log(int from, int to, uint32_t *highest)
{
	struct dirent **entries = NULL;
	const int count = scandirat(from, ".", &entries, is_of_log, alphasort);
	int error = count < 0 ? errno : 0;

	for (int i = 0; i < count; i++) {
		const char *name = entries[i]->d_name;

		*highest = MAX(*highest, journal_disk_number_of(name));
		if (error == 0)
			error = to < 0 ? delete_file(from, name) : move_file(from, to, name);
		free(entries[i]);
	}
	free((void *)entries);
	if (error == 0 && to >= 0)
		error = sync_directory(to);
	return error != 0 ? error : sync_directory(from);
}

int
mixture_set_aside(int directory, const char *name, uint32_t *highest)
{
	int aside = -1, error = make_directory(directory, name, &aside);

	*highest = 0;
	if (error == 0)
		error = move_log(directory, aside, highest);
	if (aside >= 0)
		(void)close(aside);
	if (error != 0)
		return error;
	/* As after a separation, no number is used twice. */
	return manifest_write(
	    &(struct manifest){.last = *highest + 1, .files = SIDE_FILES_ALL}, directory);
}

int
mixture_put_back(int directory, const char *name)
{
	const int aside = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	uint32_t highest = 0;
	int error;

	if (aside < 0)
		return errno == ENOENT ? 0 : errno;
	if (exists(aside, MANIFEST_NAME))
		(void)unlinkat(directory, MANIFEST_NAME, 0);
	error = move_log(aside, directory, &highest);
	(void)close(aside);
	(void)unlinkat(directory, name, AT_REMOVEDIR);
	return error;
}

int
mixture_delete_log(int directory, uint32_t highest)
{
	DIR *dir = journal_disk_open_directory(directory, ".");
	bool is_mixed = false;

	if (dir == NULL)
		return errno;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		const uint32_t number = journal_disk_number_of(entry->d_name);

		is_mixed |= number > 0 && number <= highest;
	}
	(void)closedir(dir);
	return is_mixed ? EEXIST : move_log(directory, -1, &highest);
}

/* ---------------------------------------------------------------- without the lock of a server */

bool
mixture_drops(const char *directory, bool clustered, enum side_file kind)
{
	struct journal_disk *disk = NULL;
	enum choice choice = UNDECIDED;
	struct mixture m;
	bool drops;

	if (journal_disk_new_read_only(&disk, directory, UINT64_MAX) != 0)
		return false;
	if (mixture_init(&m, disk, clustered) == 0 && m.verdict != MIXTURE_NONE)
		choice = choose(&m, journal_disk_descriptor(disk), clustered);
	drops = choice != UNDECIDED && !(files_of(&m, choice).files & 1u << kind);
	mixture_fini(&m);
	journal_disk_free(&disk);
	return drops;
}
