/* ringctl/backup/destination.c: see destination.h. */
#include "ringctl/backup/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ringctl/backup/infile.h"
#include "ringctl/backup/retention.h"
#include "ringctl/backup/rotation.h"

/* ---------------------------------------------------------------- opening */

static bool
ends_with(const char *path, const char *end)
{
	const size_t len = strlen(path);

	return len >= strlen(end) && strcasecmp(path + len - strlen(end), end) == 0;
}

static bool
means_directory(const char *path, bool has_keep)
{
	struct stat status;

	if (strcmp(path, "-") == 0 || path[0] == '\0')
		return false;
	if (stat(path, &status) == 0)
		return S_ISDIR(status.st_mode);
	if (ends_with(path, ".rcb") || ends_with(path, ".zst"))
		return false;
	return has_keep || ends_with(path, "/");
}

static struct keep
keep_of(const char *text)
{
	struct keep keep = {0};
	const char *problem = text != NULL ? keep_parse(&keep, slice_of_string(text)) : NULL;

	if (problem != NULL)
		die(STATUS_USAGE, "invalid --keep %s: %s", text, problem);
	return keep;
}

void
destination_init(
    struct destination *d, struct output *out, const struct options *o, const char *argument)
{
	const char *keep = option_text(o, OPTION_KEEP);
	const bool has_zstd = option_text(o, OPTION_ZSTD) != NULL;

	*d = (struct destination){0};
	if (means_directory(argument, keep != NULL)) {
		d->rotation = rotation_new(argument, keep_of(keep), o->wait);
		d->path = catalog_new_path(argument, has_zstd);
	} else if (keep != NULL) {
		die(STATUS_USAGE,
		    "--keep requires a directory for the dated files, and \"%s\" is not one",
		    argument);
	} else {
		d->path = allocated(strdup(argument));
	}
	output_init(out, d->path, o->force);
	if (has_zstd || ends_with(d->path, ".zst"))
		outfile_compress(&out->file);
}

void
destination_fini(struct destination *d)
{
	if (d->rotation != NULL)
		rotation_free(&d->rotation);
	free(d->path);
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

/* Gives the file that OUT will replace a second name, if OUT is a sharp drop from it. */
static void
keep_before_drop(const struct output *out, json_t *result)
{
	const char *path = out->file.path;
	const struct backup_totals before = totals_at(path);
	char *prefix, *kept;

	if (!retention_is_sharp_drop(before, out->totals))
		return;
	prefix = allocated(asprintf(&prefix, "%s.before-", path) < 0 ? NULL : prefix);
	kept = catalog_dated_path(prefix, ends_with(path, ".zst") ? ".zst" : "");
	/* Some file systems have no hard links. */
	if (link(path, kept) != 0 && (errno == EEXIST || rename(path, kept) != 0))
		die(STATUS_REFUSED,
		    "the new backup is much smaller than %s, which cannot be kept as %s: %s. No file "
		    "was changed; move the old backup away, and repeat the command",
		    path, kept, strerror(errno));
	retention_report_drop(before, out->totals, kept, result);
	(void)json_object_set_new(
	    result, "kept_before_drop", json_pack("[o]", json_of(slice_of_string(kept))));
	free(kept);
	free(prefix);
}

/* ---------------------------------------------------------------- the outcome */

enum status
destination_commit(struct destination *d, struct output *out, json_t *result)
{
	enum status status = STATUS_OK;

	if (d->rotation == NULL) {
		if (outfile_close(&out->file) != NULL)
			keep_before_drop(out, result);
		outfile_finish(&out->file);
	} else if (!rotation_commit(d->rotation, out, result)) {
		status = STATUS_REFUSED;
	}
	put_count(result, "file_bytes", out->file.size);
	return status;
}

void
destination_print(json_t *result)
{
	json_t *path;
	size_t i;

	rotation_print(result);
	json_array_foreach(json_object_get(result, "kept_before_drop"), i, path)(void) printf(
	    "kept %s, the last backup before a sharp drop; to release it, delete or move the file\n",
	    json_string_value(path));
}
