/* ringctl/backup/destination.c: see destination.h. */
#include "ringctl/backup/destination.h"

#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "ringctl/backup/before_drop.h"
#include "ringctl/backup/catalog.h"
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

/* Scripts may name their backups so, and restore reads them, so this is no error. */
static void
explain_format(const char *path)
{
	const bool is_rdb =
	    ends_with(path, ".rdb") || ends_with(path, ".rdb.zst") || ends_with(path, ".aof");

	if (is_rdb || ends_with(path, ".json") || ends_with(path, ".jsonl"))
		(void)fprintf(stderr,
		    "ringctl: note: a backup has Ringcache's own format, whatever its name, and only "
		    "ringctl restore loads it. For %s, run: ringctl export %s\n",
		    is_rdb ? "an RDB file that Redis loads" : "JSON Lines",
		    is_rdb ? "dump.rdb" : "keys.jsonl");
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
	explain_format(d->path);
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

/* ---------------------------------------------------------------- the outcome */

enum status
destination_commit(struct destination *d, struct output *out, json_t *result)
{
	enum status status = STATUS_OK;

	if (d->rotation == NULL) {
		if (outfile_close(&out->file) != NULL)
			before_drop_keep(out, ends_with(d->path, ".zst") ? ".zst" : "", result);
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
	json_array_foreach(json_object_get(result, "pruned"), i, path)(void)
	    printf("deleted %s\n", json_string_value(path));
	json_array_foreach(json_object_get(result, "kept_before_drop"), i, path)(void) printf(
	    "kept %s, the last backup before a sharp drop; to release it, delete or move the file\n",
	    json_string_value(path));
}
