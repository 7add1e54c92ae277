/* ringctl/backup/catalog.c: see catalog.h. */
#include "ringctl/backup/catalog.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/replace_file.h"
#include "ringctl/progress.h"
#include "ringctl/ringctl.h"

#define FORMAT       1
#define ENTRY_LAYOUT "{s:I, s:I, s:I, s:I, s:I, s:I, s:b}"
#define NAME_PREFIX  "ringcache-"
#define TIME_PATTERN "####-##-##T##-##-##.###Z"

/* ---------------------------------------------------------------- names */

char *
catalog_path(const char *directory, const char *name)
{
	const size_t len = strlen(directory);
	const char *slash = len > 0 && directory[len - 1] == '/' ? "" : "/";
	char *path;

	return allocated(asprintf(&path, "%s%s%s", directory, slash, name) < 0 ? NULL : path);
}

char *
catalog_dated_path(const char *prefix, const char *suffix)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	for (long ms = now.tv_nsec / 1000000;; ms++) {
		const time_t second = now.tv_sec + ms / 1000;
		char date[CATALOG_NAME_MAX], *path;
		struct stat status;
		struct tm parts;

		(void)strftime(date, sizeof(date), "%FT%H-%M-%S", gmtime_r(&second, &parts));
		if (asprintf(&path, "%s%s.%03ldZ%s", prefix, date, ms % 1000, suffix) < 0)
			return allocated(NULL);
		if (lstat(path, &status) != 0)
			return path;
		free(path);
	}
}

char *
catalog_new_path(const char *directory, bool is_compressed)
{
	char *prefix = catalog_path(directory, NAME_PREFIX);
	char *path = catalog_dated_path(prefix, is_compressed ? ".rcb.zst" : ".rcb");

	free(prefix);
	return path;
}

/* A # in PATTERN stands for a digit. */
static const char *
skip_pattern(const char *text, const char *pattern)
{
	for (const char *p = pattern; *p != '\0'; p++, text++)
		if (*p == '#' ? !isdigit((unsigned char)*text) : *text != *p)
			return NULL;
	return text;
}

const char *
catalog_skip_time(const char *text)
{
	return skip_pattern(text, TIME_PATTERN);
}

const char *
catalog_skip_name(const char *name)
{
	name = skip_pattern(name, NAME_PREFIX TIME_PATTERN ".rcb");
	if (name == NULL)
		return NULL;
	return slice_has_prefix(slice_of_string(name), ".zst") ? name + strlen(".zst") : name;
}

/* ---------------------------------------------------------------- the list */

void
catalog_add(struct catalog *c, const struct catalog_entry *entry)
{
	if (c->count == c->capacity) {
		c->capacity = 2 * c->capacity + 16;
		c->entries = allocated(reallocarray(c->entries, c->capacity, sizeof(*entry)));
	}
	c->entries[c->count++] = *entry;
}

void
catalog_compact(struct catalog *c)
{
	size_t count = 0;

	for (size_t i = 0; i < c->count; i++)
		if (!c->entries[i].is_gone)
			c->entries[count++] = c->entries[i];
	c->count = count;
}

void
catalog_fini(struct catalog *c)
{
	free(c->entries);
	*c = (struct catalog){0};
}

/* ---------------------------------------------------------------- the file */

static bool
decode_entry(struct catalog_entry *e, const char *name, json_t *fields)
{
	const char *rest = catalog_skip_name(name);
	json_int_t id, created, items, bytes, size, modified;
	int precedes_drop;

	if (rest == NULL || *rest != '\0')
		return false;
	if (json_unpack(fields, ENTRY_LAYOUT, "id", &id, "created", &created, "items", &items,
		"bytes", &bytes, "file_bytes", &size, "modified_ns", &modified, "precedes_drop",
		&precedes_drop) != 0)
		return false;
	*e = (struct catalog_entry){.id = (uint64_t)id,
	    .created = (uint64_t)created,
	    .totals = {.items = (uint64_t)items, .bytes = (uint64_t)bytes},
	    .size = (uint64_t)size,
	    .modified_ns = (uint64_t)modified,
	    .precedes_drop = precedes_drop != 0};
	(void)snprintf(e->name, sizeof(e->name), "%s", name);
	return true;
}

static json_t *
encode_entry(const struct catalog_entry *e)
{
	return json_pack(ENTRY_LAYOUT, "id", (json_int_t)e->id, "created", (json_int_t)e->created,
	    "items", (json_int_t)e->totals.items, "bytes", (json_int_t)e->totals.bytes,
	    "file_bytes", (json_int_t)e->size, "modified_ns", (json_int_t)e->modified_ns,
	    "precedes_drop", (int)e->precedes_drop);
}

static bool
decode(struct catalog *c, json_t *root)
{
	json_t *backups = json_object_get(root, "backups"), *fields;
	struct catalog_entry entry;
	const char *name;

	if (number_in(root, "format") != FORMAT || !json_is_object(backups))
		return false;
	json_object_foreach(backups, name, fields)
	{
		if (!decode_entry(&entry, name, fields))
			return false;
		catalog_add(c, &entry);
	}
	return true;
}

void
catalog_init(struct catalog *c, const char *directory)
{
	char *path = catalog_path(directory, CATALOG_FILE);

	*c = (struct catalog){0};
	if (access(path, F_OK) == 0 || errno != ENOENT) {
		json_error_t error;
		json_t *root = json_load_file(path, JSON_REJECT_DUPLICATES, &error);

		if (!decode(c, root)) {
			progress_note("warning: %s is ignored: %s", path,
			    root == NULL ? error.text : "it is damaged, or from a newer ringctl");
			catalog_fini(c);
		}
		json_decref(root);
	}
	free(path);
}

/* After a run as root, the user of the scheduled job must still be able to read the catalog. */
static void
make_readable(const char *path)
{
	const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

	if (fd >= 0) {
		(void)fchmod(fd, 0644);
		(void)close(fd);
	}
}

int
catalog_save(const struct catalog *c, const char *directory)
{
	json_t *backups = allocated(json_object()), *root;
	char *path = catalog_path(directory, CATALOG_FILE), *text;
	int error;

	for (size_t i = 0; i < c->count; i++)
		(void)json_object_set_new(
		    backups, c->entries[i].name, allocated(encode_entry(&c->entries[i])));
	root = json_pack("{s:i, s:o}", "format", FORMAT, "backups", backups);
	text = allocated(json_dumps(root, JSON_INDENT(1) | JSON_PRESERVE_ORDER));
	error = replace_file(path, slice_of_string(text));
	make_readable(path);
	free(text);
	json_decref(root);
	free(path);
	return error == EINVAL ? 0 : error; /* some file systems cannot sync a directory */
}
