/* ringctl/backup/before_drop.c: see before_drop.h. The name of an entry is what follows the PREFIX
 * "FILE.before-" in its path. */
#include "ringctl/backup/before_drop.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "ringctl/backup/infile.h"
#include "ringctl/backup/retention.h"
#include "ringctl/progress.h"

static char *
concatenate(const char *a, const char *b)
{
	char *text;

	return allocated(asprintf(&text, "%s%s", a, b) < 0 ? NULL : text);
}

/* ---------------------------------------------------------------- earlier drops */

static void
add_entry(struct catalog *c, const char *name)
{
	struct catalog_entry e = {.precedes_drop = true};

	(void)snprintf(e.name, sizeof(e.name), "%s", name);
	catalog_add(c, &e);
}

/* NEWEST comes last, whatever the clock said. */
static void
list_kept(struct catalog *c, const char *prefix, const char *newest)
{
	const char *start = basename(prefix), *suffix = catalog_skip_time(newest);
	char *directory = allocated(strndup(prefix, (size_t)(start - prefix)));
	struct dirent **files = NULL;
	const int count = scandir(start == prefix ? "." : directory, &files, NULL, alphasort);

	for (int i = 0; i < count; i++) {
		struct slice name = slice_of_string(files[i]->d_name);
		const char *rest =
		    slice_take_prefix(&name, start) ? catalog_skip_time(name.ptr) : NULL;

		if (rest != NULL && suffix != NULL && strcmp(rest, suffix) == 0 &&
		    !slice_is(name, newest))
			add_entry(c, name.ptr);
		free(files[i]);
	}
	add_entry(c, newest);
	free(files);
	free(directory);
}

static void
verify(struct catalog_entry *e, const char *prefix)
{
	char *path = concatenate(prefix, e->name);
	const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct infile in;

	e->is_damaged = true;
	if (fd >= 0) {
		infile_init_fd(&in, fd, path);
		e->is_damaged = !infile_check(&in);
		e->totals = in.reader.totals;
		infile_fini(&in);
	}
	free(path);
}

static void
delete_file(const struct catalog_entry *e, const char *prefix, json_t *pruned)
{
	char *path = concatenate(prefix, e->name);

	if (unlink(path) == 0)
		(void)json_array_append_new(pruned, json_of(slice_of_string(path)));
	else
		progress_note("warning: cannot delete %s: %s", path, strerror(errno));
	free(path);
}

/* Returns the paths of the deleted files. */
static json_t *
prune(const char *prefix, const char *newest)
{
	json_t *pruned = allocated(json_array());
	struct catalog c = {0};

	list_kept(&c, prefix, newest);
	if (c.count > RETENTION_DROPS) {
		for (size_t i = 0; i < c.count; i++)
			verify(&c.entries[i], prefix);
		retention_limit_drops(&c);
	}
	for (size_t i = 0; i < c.count; i++)
		if (!c.entries[i].precedes_drop && !c.entries[i].is_damaged)
			delete_file(&c.entries[i], prefix, pruned);
	catalog_fini(&c);
	return pruned;
}

/* ---------------------------------------------------------------- replacing a file */

/* Returns zeros if there is no backup at PATH. */
static struct backup_totals
totals_at(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct backup_totals totals = {0};
	struct infile in;

	if (fd >= 0) {
		infile_init_fd(&in, fd, path);
		totals = infile_totals(&in);
		infile_fini(&in);
	}
	return totals;
}

void
before_drop_keep(const struct output *out, const char *suffix, json_t *result)
{
	const char *path = out->file.path;
	const struct backup_totals before = totals_at(path);
	char *prefix, *kept;

	if (!retention_is_sharp_drop(before, out->totals))
		return;
	prefix = concatenate(path, ".before-");
	kept = catalog_dated_path(prefix, suffix);
	/* Some file systems have no hard links. */
	if (link(path, kept) != 0 && (errno == EEXIST || rename(path, kept) != 0))
		die(STATUS_REFUSED,
		    "the new backup is much smaller than %s, which cannot be kept as %s: %s. No file "
		    "was changed; move the old backup away, and repeat the command",
		    path, kept, strerror(errno));
	retention_report_drop(before, out->totals, kept, result);
	(void)json_object_set_new(
	    result, "kept_before_drop", json_pack("[o]", json_of(slice_of_string(kept))));
	(void)json_object_set_new(result, "pruned", prune(prefix, kept + strlen(prefix)));
	free(kept);
	free(prefix);
}
