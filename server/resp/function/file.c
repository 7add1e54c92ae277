/* server/resp/function/file.c: keeps the libset in a file. Workers never touch the disk, so the first
 * change starts a thread for that.
 *
 *	[magic 8][1 = a standalone server wrote it, or 0][record]
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/log.h"
#include "server/journal/manifest.h"
#include "server/resp/function/impl.h"
#include "server/settings/settings.h"

#define MAGIC         "RCFUNCS1"
#define FILE_MAX      (sizeof(MAGIC) + LIBSET_BYTES_MAX)
#define RETRY_SECONDS 5

/* ---------------------------------------------------------------- loading */

/* A standalone server that becomes a node brings its libraries along, but must not replace those of
 * a cluster. So they get the lowest version. */
static struct libset *
decode(const struct functions *f, struct slice bytes)
{
	char error[LIBRARY_ERROR_MAX];
	struct libset *r, *demoted;

	if (!slice_take_prefix(&bytes, MAGIC) || bytes.len == 0)
		return NULL;
	r = libset_of_record(NULL, slice_of(bytes.ptr + 1, bytes.len - 1));
	if (r == NULL || bytes.ptr[0] == 0 || f->is_standalone)
		return r;
	demoted = libset_new(r, 1, r->libraries, error);
	libset_release(&r);
	return demoted;
}

/* Returns NULL, or what is wrong. */
static const char *
load(struct functions *f)
{
	FILE *file = fopen(f->path, "rbe");
	struct libset *r = NULL;
	const char *why = "out of memory";
	char *bytes;

	if (file == NULL)
		return errno == ENOENT ? NULL : strerror(errno);
	if ((bytes = malloc(FILE_MAX + 1)) != NULL) {
		r = decode(f, slice_of(bytes, fread(bytes, 1, FILE_MAX + 1, file)));
		why = "the file is damaged";
	}
	(void)fclose(file);
	free(bytes);
	if (r == NULL)
		return why;
	lock_take(&f->lock);
	libset_release(&f->libset);
	f->libset = r;
	lock_release(&f->lock);
	return NULL;
}

bool
functions_load(struct server *server)
{
	const struct settings *s = server->settings;
	const char *place = s->data_dir != NULL ? s->data_dir : s->memory_file, *why;
	struct functions *f = server->resp->functions;

	if (place == NULL || s->sidecar)
		return true;
	if (asprintf(&f->path, "%s%cfunctions", place, s->data_dir != NULL ? '/' : '.') < 0) {
		f->path = NULL;
		log_error("out of memory");
		return false;
	}
	f->is_standalone = server->cluster == NULL;
	if ((why = load(f)) != NULL)
		log_error("cannot load the libraries of functions from %s: %s. Remove the file to "
			  "start without them; a node then gets them from its peers",
		    f->path, why);
	return why == NULL;
}

/* ---------------------------------------------------------------- saving */

/* Returns 0 or an errno. */
static int
write_file(const struct functions *f, const struct libset *r)
{
	struct buffer bytes = {0};
	int error;

	buffer_append(&bytes, SLICE_LITERAL(MAGIC));
	buffer_append(&bytes, slice_of(f->is_standalone ? "\1" : "", 1));
	libset_append_record(&bytes, r, 0, libset_record_size(r));
	error = bytes.failed ? ENOMEM : manifest_replace_file(f->path, buffer_bytes(&bytes));
	buffer_fini(&bytes);
	return error;
}

static int
save_if_due(struct functions *f, bool *is_last)
{
	struct libset *r;
	bool is_due;
	int error;

	lock_take(&f->lock);
	*is_last = f->is_stopping;
	is_due = f->file_state != FUNCTIONS_SAVED;
	lock_release(&f->lock);
	if (!is_due)
		return 0;
	r = functions_libset(f);
	error = write_file(f, r);
	lock_take(&f->lock);
	if (r == f->libset)
		f->file_state = error == 0 ? FUNCTIONS_SAVED : FUNCTIONS_UNSAVED;
	lock_release(&f->lock);
	libset_release(&r);
	return error;
}

static void *
thread_main(void *functions)
{
	struct functions *f = functions;
	int error = 0, before;

	(void)pthread_setname_np(pthread_self(), "functions");
	for (bool is_last = false; !is_last;) {
		const struct timespec retry = {.tv_sec = time(NULL) + RETRY_SECONDS};

		(void)(error != 0 ? sem_timedwait(&f->wake, &retry) : sem_wait(&f->wake));
		before = error;
		if ((error = save_if_due(f, &is_last)) != 0 && error != before)
			log_error("cannot save the libraries of functions to %s: %s", f->path,
			    strerror(error));
	}
	return NULL;
}

void
functions_save(struct functions *f)
{
	if (f->path == NULL)
		return;
	if (!f->has_thread)
		f->has_thread = pthread_create(&f->thread, NULL, thread_main, f) == 0;
	f->file_state = f->has_thread ? FUNCTIONS_SAVING : FUNCTIONS_UNSAVED;
	(void)sem_post(&f->wake);
}

void
functions_stop_saving(struct functions *f)
{
	bool has_thread;

	lock_take(&f->lock);
	f->is_stopping = true;
	has_thread = f->has_thread;
	lock_release(&f->lock);
	if (!has_thread)
		return;
	(void)sem_post(&f->wake);
	(void)pthread_join(f->thread, NULL);
}
