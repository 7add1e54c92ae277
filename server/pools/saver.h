/* server/pools/saver.h: where a node keeps what it has voted on, and a thread that writes it there,
 * because workers never touch the disk. */
#ifndef SERVER_POOLS_SAVER_H
#define SERVER_POOLS_SAVER_H

#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <stdint.h>

struct settings;

#define POOLS_PLACES 3u /* --data-dir, --state-dir, and beside --memory-file */

/* Writes the path of NODE's file of a KIND, such as "pools", in the place I. False if S lacks that place. */
bool pools_path_in(
    const struct settings *s, unsigned i, const char *kind, uint64_t node, char path[PATH_MAX]);

/* Replaces PATH by the file that was written last among those that differ from it only in the id. */
void pools_choose_last_written(char path[PATH_MAX]);

/* Zero it, and set the first three fields. */
struct pools_saver {
	const char *name; /* of the thread */

	/* Returns 0, or an errno to be called again in a few seconds. *IS_LAST ends the thread. */
	int (*save)(void *context, bool *is_last);
	void *context;

	pthread_t thread;
	sem_t wake;
	bool has_thread;
};

/* Has the thread call SAVE, and starts it if necessary. Returns 0 or an errno. One caller at a time. */
int pools_saver_wake(struct pools_saver *s);

/* Waits for a last call of SAVE, which must set *IS_LAST. */
void pools_saver_stop(struct pools_saver *s);

#endif
