/* server/pools/saver.c: see saver.h. */
#include "server/pools/saver.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "server/settings/settings.h"

#define RETRY_SECONDS 5
#define ID_DIGITS     16u

bool
pools_path_in(
    const struct settings *s, unsigned i, const char *kind, uint64_t node, char path[PATH_MAX])
{
	const char *const places[POOLS_PLACES] = {s->data_dir, s->state_dir, s->memory_file};

	return places[i] != NULL &&
	    snprintf(path, PATH_MAX, "%s%c%s-%016" PRIx64, places[i],
		i == POOLS_PLACES - 1 ? '.' : '/', kind, node) < PATH_MAX;
}

void
pools_choose_last_written(char path[PATH_MAX])
{
	const size_t stem = strlen(path) - ID_DIGITS;
	char pattern[2 * PATH_MAX], *end = pattern;
	uint64_t last = 0;
	glob_t found = {0};
	struct stat info;

	for (size_t i = 0; i < stem; i++) {
		if (strchr("*?[\\", path[i]) != NULL)
			*end++ = '\\';
		*end++ = path[i];
	}
	memset(end, '?', ID_DIGITS);
	end[ID_DIGITS] = '\0';
	(void)glob(pattern, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		uint64_t written;

		if (stat(found.gl_pathv[i], &info) != 0)
			continue;
		written =
		    (uint64_t)info.st_mtim.tv_sec * 1000000000 + (uint64_t)info.st_mtim.tv_nsec;
		if (written >= last) {
			last = written;
			(void)snprintf(path, PATH_MAX, "%s", found.gl_pathv[i]);
		}
	}
	globfree(&found);
}

static void *
thread_main(void *saver)
{
	struct pools_saver *s = saver;
	int error = 0;

	(void)pthread_setname_np(pthread_self(), s->name);
	for (bool is_last = false; !is_last; error = s->save(s->context, &is_last)) {
		const struct timespec retry = {.tv_sec = time(NULL) + RETRY_SECONDS};

		(void)(error != 0 ? sem_timedwait(&s->wake, &retry) : sem_wait(&s->wake));
	}
	return NULL;
}

int
pools_saver_wake(struct pools_saver *s)
{
	int error;

	if (s->has_thread) {
		(void)sem_post(&s->wake);
		return 0;
	}
	(void)sem_init(&s->wake, 0, 1);
	error = pthread_create(&s->thread, NULL, thread_main, s);
	s->has_thread = error == 0;
	if (error != 0)
		(void)sem_destroy(&s->wake);
	return error;
}

void
pools_saver_stop(struct pools_saver *s)
{
	if (!s->has_thread)
		return;
	(void)sem_post(&s->wake);
	(void)pthread_join(s->thread, NULL);
	(void)sem_destroy(&s->wake);
	s->has_thread = false;
}
