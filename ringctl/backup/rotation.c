/* ringctl/backup/rotation.c: see rotation.h. */
#include "ringctl/backup/rotation.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "ringctl/backup/infile.h"
#include "ringctl/backup/retention.h"
#include "ringctl/progress.h"

#define LOCK_FILE     ".ringctl-lock"
#define LOCK_RETRY_MS 20u

struct rotation {
	const char *directory;
	struct keep keep;
	DIR *listing;
	int fd, lock_fd; /* FD belongs to LISTING */
	struct catalog catalog;
};

/* ---------------------------------------------------------------- the directory */

static int
open_lock(const struct rotation *r)
{
	int fd = openat(r->fd, LOCK_FILE, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
	const int error = errno;

	/* Root may have created the file. Only NFS needs write access for a lock. */
	if (fd >= 0)
		(void)fchmod(fd, 0644);
	else if (error == EACCES)
		fd = openat(r->fd, LOCK_FILE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		die(STATUS_REFUSED, "cannot write to %s: %s; no file was changed", r->directory,
		    strerror(error));
	return fd;
}

/* The kernel ends the lock with the process, so a killed run blocks nobody. */
static void
lock_directory(struct rotation *r, int wait)
{
	const uint64_t deadline = monotonic_ms() + 1000 * (uint64_t)wait;

	r->lock_fd = open_lock(r);
	for (unsigned tries = 0; flock(r->lock_fd, LOCK_EX | LOCK_NB) != 0; tries++) {
		if (errno != EWOULDBLOCK)
			die(STATUS_REFUSED,
			    "cannot lock " LOCK_FILE
			    " in %s: %s; use a file system with locks, or back up to a file",
			    r->directory, strerror(errno));
		if (monotonic_ms() >= deadline)
			die(STATUS_REFUSED,
			    "another backup to %s is still running after %d s; no file was changed. "
			    "Repeat the command later, or raise --wait",
			    r->directory, wait);
		if (tries == 0)
			progress_note("waiting for another backup to %s", r->directory);
		rest(LOCK_RETRY_MS);
	}
}

/* Returns the next file whose name begins like that of a backup, or NULL. *SUFFIX is the rest. */
static const char *
next_dated_name(struct rotation *r, const char **suffix)
{
	const struct dirent *entry;

	while ((entry = readdir(r->listing)) != NULL) {
		*suffix = catalog_skip_name(entry->d_name);
		if (*suffix != NULL)
			return entry->d_name;
	}
	return NULL;
}

static void
remove_leftovers(struct rotation *r)
{
	const size_t fixed = strcspn(OUTFILE_PARTIAL, "X");
	const char *name, *suffix;

	rewinddir(r->listing);
	while ((name = next_dated_name(r, &suffix)) != NULL) {
		const bool is_partial = strlen(suffix) == strlen(OUTFILE_PARTIAL) &&
		    strncmp(suffix, OUTFILE_PARTIAL, fixed) == 0;

		if (is_partial && unlinkat(r->fd, name, 0) == 0)
			progress_note("removed %s, which an interrupted backup had left", name);
	}
}

/* Counts the files that are named like backups, but are not in the catalog. */
static size_t
count_unlisted(struct rotation *r)
{
	const char *suffix;
	size_t count = 0;

	rewinddir(r->listing);
	while (next_dated_name(r, &suffix) != NULL)
		count += *suffix == '\0';
	return count > r->catalog.count ? count - r->catalog.count : 0;
}

struct rotation *
rotation_new(const char *directory, struct keep keep, int wait)
{
	struct rotation *r = allocated(malloc(sizeof(*r)));

	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		die(STATUS_REFUSED, "cannot create %s: %s", directory, strerror(errno));
	*r = (struct rotation){.directory = directory, .keep = keep, .listing = opendir(directory)};
	if (r->listing == NULL)
		die(STATUS_REFUSED, "cannot open %s: %s", directory, strerror(errno));
	r->fd = dirfd(r->listing);
	lock_directory(r, wait);
	remove_leftovers(r);
	catalog_init(&r->catalog, directory);
	return r;
}

void
rotation_free(struct rotation **r)
{
	catalog_fini(&(*r)->catalog);
	(void)close((*r)->lock_fd);
	(void)closedir((*r)->listing);
	free(*r);
	*r = NULL;
}

/* ---------------------------------------------------------------- verifying files */

static uint64_t
modified_ns(const struct stat *status)
{
	return (uint64_t)status->st_mtim.tv_sec * 1000000000 + (uint64_t)status->st_mtim.tv_nsec;
}

/* Reads the file NAME to its end. Returns NULL if it is the backup of E and intact, and otherwise
 * words that follow the name, which may be in TEXT. */
static const char *
verify(const struct rotation *r, const char *name, struct catalog_entry *e,
    char text[INFILE_FAULT_MAX])
{
	const int fd = openat(r->fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	const char *fault = NULL;
	struct stat status;
	struct infile in;

	e->size = e->modified_ns = 0;
	if (fd < 0) {
		(void)snprintf(text, INFILE_FAULT_MAX, "cannot be opened: %s", strerror(errno));
		return text;
	}
	/* What counts is on the disk, not in the page cache. */
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	infile_init_fd(&in, fd, name);
	if (in.status == BACKUP_OK && in.reader.head.id != e->id) {
		fault = "was replaced by another backup";
	} else if (!infile_check(&in)) {
		fault = infile_fault(&in, text);
	} else if (fstat(fd, &status) == 0) {
		e->size = (uint64_t)status.st_size;
		e->modified_ns = modified_ns(&status);
	}
	infile_fini(&in);
	return fault;
}

static struct catalog_entry
verify_new(const struct rotation *r, struct output *out)
{
	struct catalog_entry e = {.id = out->id, .created = out->created, .totals = out->totals};
	const char *temporary = outfile_close(&out->file), *fault;
	char text[INFILE_FAULT_MAX];

	ASSERT(temporary != NULL);
	fault = verify(r, basename(temporary), &e, text);
	if (fault != NULL)
		die(STATUS_REFUSED,
		    "the new backup in %s failed its verification: it %s. No file was changed; check the disk",
		    r->directory, fault);
	(void)snprintf(e.name, sizeof(e.name), "%s", basename(out->file.path));
	return e;
}

static void
verify_old(const struct rotation *r, struct catalog_entry *e)
{
	char text[INFILE_FAULT_MAX];
	const char *fault = verify(r, e->name, e, text);

	e->is_damaged = fault != NULL;
	if (e->is_damaged)
		progress_note(
		    "warning: %s in %s %s. It does not count as a backup, and stays until you delete it",
		    e->name, r->directory, fault);
}

/* Reads only the files that have changed, so that a run does not take longer with each backup. */
static void
review_old(struct rotation *r)
{
	for (size_t i = 0; i < r->catalog.count; i++) {
		struct catalog_entry *e = &r->catalog.entries[i];
		struct stat status;

		if (fstatat(r->fd, e->name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
			e->is_gone = errno == ENOENT;
			if (!e->is_gone)
				verify_old(r, e);
		} else if (!S_ISREG(status.st_mode)) {
			e->is_gone = true;
		} else if ((uint64_t)status.st_size != e->size ||
		    modified_ns(&status) != e->modified_ns) {
			verify_old(r, e);
		}
	}
	catalog_compact(&r->catalog);
}

/* ---------------------------------------------------------------- keeping and pruning */

/* Returns the last intact backup if NEWEST is a sharp drop from it, and otherwise NULL. Later backups
 * that fail their check stay too, because they may become readable again. */
static const struct catalog_entry *
protect_before_drop(struct rotation *r, struct backup_totals newest)
{
	for (size_t i = r->catalog.count; i-- > 0;) {
		struct catalog_entry *e = &r->catalog.entries[i];

		if (!retention_is_sharp_drop(e->totals, newest))
			return NULL;
		e->precedes_drop = true;
		if (!e->is_damaged)
			verify_old(r, e);
		if (!e->is_damaged)
			return e;
	}
	return NULL;
}

static void
warn_of_clock(const struct rotation *r, uint64_t now)
{
	char ahead[HUMAN_MAX];

	for (size_t i = r->catalog.count; i-- > 0;) {
		const struct catalog_entry *e = &r->catalog.entries[i];

		if (e->created > now) {
			progress_note(
			    "warning: %s is dated %s in the future, so the names in %s are out of order; check the clock",
			    e->name, human_duration(ahead, e->created - now), r->directory);
			return;
		}
	}
}

static bool
delete_obsolete(struct rotation *r)
{
	bool is_done = true;

	for (size_t i = 0; i < r->catalog.count; i++) {
		struct catalog_entry *e = &r->catalog.entries[i];

		if (!e->is_obsolete)
			continue;
		ASSERT(i + 1 < r->catalog.count && !e->precedes_drop && !e->is_damaged);
		e->is_gone = unlinkat(r->fd, e->name, 0) == 0 || errno == ENOENT;
		if (!e->is_gone) {
			progress_note(
			    "cannot delete %s in %s: %s", e->name, r->directory, strerror(errno));
			is_done = false;
		}
	}
	return is_done;
}

static void
report_entries(const struct rotation *r, json_t *result)
{
	json_t *pruned = json_array(), *damaged = json_array(), *before_drop = json_array();

	for (size_t i = 0; i < r->catalog.count; i++) {
		const struct catalog_entry *e = &r->catalog.entries[i];
		char *path = catalog_path(r->directory, e->name);

		if (e->is_gone)
			(void)json_array_append_new(pruned, json_of(slice_of_string(path)));
		else if (e->is_damaged)
			(void)json_array_append_new(damaged, json_of(slice_of_string(path)));
		else if (e->precedes_drop)
			(void)json_array_append_new(before_drop, json_of(slice_of_string(path)));
		free(path);
	}
	put_count(
	    result, "kept", r->catalog.count - json_array_size(pruned) - json_array_size(damaged));
	(void)json_object_set_new(result, "pruned", pruned);
	(void)json_object_set_new(result, "damaged", damaged);
	(void)json_object_set_new(result, "kept_before_drop", before_drop);
}

static bool
prune(struct rotation *r, json_t *result)
{
	const uint64_t now = (uint64_t)time(NULL);
	const size_t count = r->catalog.count;
	bool is_done;

	warn_of_clock(r, now);
	retention_select(&r->catalog, r->keep, now);
	is_done = delete_obsolete(r);
	report_entries(r, result);
	catalog_compact(&r->catalog);
	/* If somebody copies a pruned backup back, that file is theirs. */
	if (r->catalog.count < count)
		(void)catalog_save(&r->catalog, r->directory);
	put_count(result, "unlisted", count_unlisted(r));
	return is_done;
}

bool
rotation_commit(struct rotation *r, struct output *out, json_t *result)
{
	const struct catalog_entry newest = verify_new(r, out);
	const struct catalog_entry *before;
	int error;

	review_old(r);
	before = protect_before_drop(r, newest.totals);
	if (before != NULL)
		retention_report_drop(before->totals, newest.totals, before->name, result);
	retention_limit_drops(&r->catalog);
	catalog_add(&r->catalog, &newest);
	error = catalog_save(&r->catalog, r->directory);
	if (error != 0)
		die(STATUS_REFUSED,
		    "cannot write " CATALOG_FILE " in %s: %s; no backup was added or deleted",
		    r->directory, strerror(error));
	outfile_finish(&out->file);
	return prune(r, result);
}

/* ---------------------------------------------------------------- messages */

void
rotation_print(json_t *result)
{
	const long long kept = number_in(result, "kept"), unlisted = number_in(result, "unlisted");

	if (json_object_get(result, "kept") == NULL)
		return;
	(void)printf(
	    "verified the new file; the directory has %lld backup%s\n", kept, kept == 1 ? "" : "s");
	if (unlisted > 0)
		(void)printf(
		    "left %lld other dated file%s alone, which ringctl has no record of writing\n",
		    unlisted, unlisted == 1 ? "" : "s");
}

bool
rotation_hint_at_files(const char *path)
{
	struct catalog c;
	bool has_backups;

	catalog_init(&c, path);
	has_backups = c.count > 0;
	if (has_backups)
		progress_note("to use a backup in %s, name its file. The newest is %s", path,
		    c.entries[c.count - 1].name);
	catalog_fini(&c);
	return has_backups;
}
