/* server/pools/file.c: keeps the pools and the settings in two files, because release 0.3.0 must be
 * able to read the first. Workers never touch the disk, so the first change starts a thread for that.
 * Helpers return 0 or an errno. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "base/log.h"
#include "server/journal/manifest.h"
#include "server/pools/impl.h"
#include "server/settings/settings.h"

static int save_if_due(void *pools, bool *is_last);

/* ---------------------------------------------------------------- loading */

/* The first read can be that of root, in a directory of the -u user: it must not wait for a pipe. */
static bool
read_file(const char *path, const char *kind, char room[POOLS_FILE_MAX], struct slice *bytes)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const ssize_t size = fd >= 0 ? read(fd, room, POOLS_FILE_MAX) : -1;

	if (size < 0 && errno != ENOENT && errno != ENOTDIR)
		log_warn("ignoring the saved %s in %s: %s", kind, path, strerror(errno));
	if (fd >= 0)
		(void)close(fd);
	*bytes = slice_of(room, size > 0 ? (size_t)size : 0);
	return size >= 0;
}

/* These two take the contents of PATH if they are the latest so far. */
static void
load_pools(struct pools_record *latest, struct quota_table *latest_applied, const char *path)
{
	char room[POOLS_FILE_MAX];
	struct pools_record record;
	struct quota_table applied;
	struct slice bytes;

	if (!read_file(path, "pools", room, &bytes))
		return;
	if (!pools_file_decode(&record, &applied, bytes)) {
		log_warn("ignoring the saved pools in %s: the file is damaged", path);
	} else if (pools_ballot_compare(record.ballot, latest->ballot) > 0) {
		*latest = record;
		*latest_applied = applied;
	}
}

static void
load_settings(struct pools_settings *latest, const char *path)
{
	char room[POOLS_FILE_MAX];
	struct pools_settings settings;
	struct slice bytes;

	if (!read_file(path, "settings", room, &bytes))
		return;
	if (!pools_settings_decode(&settings, bytes))
		log_warn("ignoring the saved settings in %s: the file is damaged", path);
	else if (pools_ballot_compare(settings.ballot, latest->ballot) > 0)
		*latest = settings;
}

void
pools_peek_settings(const struct settings *s, struct pools_settings *saved)
{
	char path[PATH_MAX];

	*saved = (struct pools_settings){0};
	for (unsigned i = 0; i < POOLS_PLACES; i++) {
		if (!pools_path_in(s, i, "settings", 0, path))
			continue;
		if (s->peers != NULL || s->join != NULL)
			pools_choose_last_written(path);
		load_settings(saved, path);
	}
}

void
pools_peek_table(const struct settings *s, uint64_t node, struct quota_table *table)
{
	char path[PATH_MAX], ignored[QUOTA_ERROR_SIZE];
	struct pools_record record = {0};
	struct quota_table applied;

	quota_table_init(&record.table);
	quota_table_init(&record.declared);
	quota_table_init(&applied);
	for (unsigned i = 0; i < POOLS_PLACES; i++) {
		if (!pools_path_in(s, i, "pools", node, path))
			continue;
		if (node == POOLS_LAST_NODE)
			pools_choose_last_written(path);
		load_pools(&record, &applied, path);
	}
	settings_pools(s, table);
	if (!pools_tables_equal(table, &applied))
		(void)pools_declare(&record, table, ignored);
	*table = record.table;
}

/* The first place gets the files. All are read, because an option may have been added. */
bool
pools_file_init(struct pools *p)
{
	char pools[PATH_MAX], settings[PATH_MAX];

	p->file.saver = (struct pools_saver){.name = "pools", .save = save_if_due, .context = p};
	for (unsigned i = 0; i < POOLS_PLACES; i++) {
		if (!pools_path_in(p->settings, i, "pools", p->node, pools) ||
		    !pools_path_in(p->settings, i, "settings", p->node, settings))
			continue;
		load_pools(&p->state.record, &p->applied, pools);
		load_settings(&p->state.settings, settings);
		if (p->file.path == NULL &&
		    ((p->file.path = strdup(pools)) == NULL ||
			(p->file.settings_path = strdup(settings)) == NULL))
			return false;
	}
	p->file.has_settings = p->state.settings.ballot.number != 0;
	return true;
}

/* The old name stays if it can, in case the server runs standalone again. */
static void
adopt(const struct settings *s, const char *kind, uint64_t node)
{
	char from[PATH_MAX], to[PATH_MAX];

	for (unsigned i = 0; i < POOLS_PLACES; i++) {
		if (pools_path_in(s, i, kind, 0, from) && pools_path_in(s, i, kind, node, to) &&
		    access(from, F_OK) == 0 && access(to, F_OK) != 0 && link(from, to) != 0 &&
		    rename(from, to) != 0)
			log_warn("ignoring the saved %s in %s: %s", kind, from, strerror(errno));
	}
}

void
pools_adopt_file(const struct settings *s, uint64_t node)
{
	adopt(s, "pools", node);
	adopt(s, "settings", node);
}

void
pools_file_fini(struct pools *p)
{
	free(p->file.path);
	free(p->file.settings_path);
}

/* ---------------------------------------------------------------- saving */

/* A node whose disk fails still votes, like one without a disk. */
static void
note_saved(struct pools *p, struct pools_ballot ballot, int error)
{
	if (error != 0 && !p->file.has_failed)
		log_error("cannot save the pools%s to %s: %s",
		    p->file.has_settings ? " and the settings" : "", p->file.path, strerror(error));
	p->file.has_failed = error != 0;
	p->must_send |= pools_ballot_compare(p->state.vote.saved, ballot) != 0;
	p->state.vote.saved = ballot;
	pools_wake(p);
}

/* Frees BYTES. Without any, there is no file. */
static int
save(const char *path, struct buffer *bytes)
{
	const int error = bytes->failed ? ENOMEM
	    : bytes->len > 0            ? manifest_replace_file(path, buffer_bytes(bytes))
					: 0;

	buffer_fini(bytes);
	return error;
}

static int
save_if_due(void *pools, bool *is_last)
{
	struct pools *p = pools;
	struct buffer bytes = {0}, settings = {0};
	struct pools_ballot ballot;
	bool is_due;
	int error, pools_error;

	lock_take(&p->lock);
	*is_last = p->is_stopping;
	is_due = p->file.is_due || p->file.has_failed;
	p->file.is_due = false;
	ballot = p->state.record.ballot;
	if (is_due)
		pools_file_encode(&p->state.record, &p->applied, &bytes);
	if (is_due && p->file.has_settings)
		pools_settings_encode(&p->state.settings, &settings);
	lock_release(&p->lock);
	if (!is_due)
		return 0;
	error = save(p->file.settings_path, &settings);
	pools_error = save(p->file.path, &bytes);
	error = error != 0 ? error : pools_error;
	lock_take(&p->lock);
	note_saved(p, ballot, error);
	lock_release(&p->lock);
	return error;
}

void
pools_file_save(struct pools *p)
{
	struct pools_file *f = &p->file;
	int error = 0;

	if (p->is_stopping)
		return;
	f->is_due = true;
	if (f->path != NULL)
		error = pools_saver_wake(&f->saver);
	if (f->path == NULL || error != 0)
		note_saved(p, p->state.record.ballot, error);
}
