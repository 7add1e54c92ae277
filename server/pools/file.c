/* server/pools/file.c: keeps the record in a file. Workers never touch the disk, so the first change
 * starts a thread for that. Helpers return 0 or an errno. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <unistd.h>

#include "base/log.h"
#include "base/replace_file.h"
#include "server/pools/impl.h"
#include "server/settings/settings.h"

#define RETRY_SECONDS 5
#define PATH_FORMAT   "%s%cpools-%016" PRIx64

/* ---------------------------------------------------------------- loading */

/* Takes the record at PATH if it is the latest so far. */
static void
load(struct pools *p, const char *path)
{
	FILE *f = fopen(path, "rbe");
	char bytes[POOLS_FILE_MAX];
	struct pools_record record;
	struct quota_table applied;
	size_t size;

	if (f == NULL) {
		if (errno != ENOENT && errno != ENOTDIR)
			log_warn("ignoring the saved pools in %s: %s", path, strerror(errno));
		return;
	}
	size = fread(bytes, 1, sizeof(bytes), f);
	(void)fclose(f);
	if (!pools_file_decode(&record, &applied, slice_of(bytes, size))) {
		log_warn("ignoring the saved pools in %s: the file is damaged", path);
	} else if (pools_ballot_compare(record.ballot, p->state.record.ballot) > 0) {
		p->state.record = record;
		p->applied = applied;
	}
}

/* The first place gets the file. All are read, because an option may have been added. */
static bool
consider(struct pools *p, const char *place, char separator)
{
	char *path;

	if (place == NULL)
		return true;
	if (asprintf(&path, PATH_FORMAT, place, separator, p->node) < 0)
		return false;
	load(p, path);
	if (p->file.path == NULL)
		p->file.path = path;
	else
		free(path);
	return true;
}

bool
pools_file_init(struct pools *p)
{
	(void)sem_init(&p->file.wake, 0, 0);
	return consider(p, p->settings->data_dir, '/') &&
	    consider(p, p->settings->state_dir, '/') && consider(p, p->settings->memory_file, '.');
}

/* The old name stays if it can, in case the server runs standalone again. */
void
pools_adopt_file(const struct settings *s, uint64_t node)
{
	const char *const places[] = {s->data_dir, s->state_dir, s->memory_file};

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		const char separator = places[i] == s->memory_file ? '.' : '/';
		char from[PATH_MAX], to[PATH_MAX];

		if (places[i] == NULL ||
		    snprintf(from, sizeof(from), PATH_FORMAT, places[i], separator, UINT64_C(0)) >=
			PATH_MAX ||
		    snprintf(to, sizeof(to), PATH_FORMAT, places[i], separator, node) >= PATH_MAX)
			continue;
		if (access(from, F_OK) == 0 && access(to, F_OK) != 0 && link(from, to) != 0 &&
		    rename(from, to) != 0)
			log_warn("ignoring the saved pools in %s: %s", from, strerror(errno));
	}
}

void
pools_file_fini(struct pools *p)
{
	(void)sem_destroy(&p->file.wake);
	free(p->file.path);
}

/* ---------------------------------------------------------------- saving */

/* A node whose disk fails still votes, like one without a disk. */
static void
note_saved(struct pools *p, struct pools_ballot ballot, int error)
{
	if (error != 0 && !p->file.has_failed)
		log_error("cannot save the pools to %s: %s", p->file.path, strerror(error));
	p->file.has_failed = error != 0;
	p->must_send |= pools_ballot_compare(p->state.vote.saved, ballot) != 0;
	p->state.vote.saved = ballot;
	pools_wake(p);
}

static int
save_if_due(struct pools *p, bool *is_last)
{
	struct buffer bytes = {0};
	struct pools_ballot ballot;
	bool is_due;
	int error;

	lock_take(&p->lock);
	*is_last = p->is_stopping;
	is_due = p->file.is_due || p->file.has_failed;
	p->file.is_due = false;
	ballot = p->state.record.ballot;
	if (is_due)
		pools_file_encode(&p->state.record, &p->applied, &bytes);
	lock_release(&p->lock);
	if (!is_due)
		return 0;
	error = bytes.failed ? ENOMEM : replace_file(p->file.path, buffer_bytes(&bytes));
	buffer_fini(&bytes);
	lock_take(&p->lock);
	note_saved(p, ballot, error);
	lock_release(&p->lock);
	return error;
}

static void *
thread_main(void *pools)
{
	struct pools *p = pools;
	int error = 0;

	(void)pthread_setname_np(pthread_self(), "pools");
	for (bool is_last = false; !is_last; error = save_if_due(p, &is_last)) {
		const struct timespec retry = {.tv_sec = time(NULL) + RETRY_SECONDS};

		(void)(error != 0 ? sem_timedwait(&p->file.wake, &retry) : sem_wait(&p->file.wake));
	}
	return NULL;
}

void
pools_file_save(struct pools *p)
{
	struct pools_file *f = &p->file;
	int error = 0;

	if (p->is_stopping)
		return;
	if (f->path != NULL && !f->has_thread) {
		error = pthread_create(&f->thread, NULL, thread_main, p);
		f->has_thread = error == 0;
	}
	if (!f->has_thread) {
		note_saved(p, p->state.record.ballot, error);
		return;
	}
	f->is_due = true;
	(void)sem_post(&f->wake);
}

void
pools_file_stop(struct pools *p)
{
	if (!p->file.has_thread)
		return;
	(void)sem_post(&p->file.wake);
	(void)pthread_join(p->file.thread, NULL);
}
