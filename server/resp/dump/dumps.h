/* server/resp/dump/dumps.h: the thread that writes dump.rdb, and the files for `redis-cli --rdb`.
 *
 * It makes one file at a time. Clients that want a save at the same time share the next one.
 * Unless a contract says otherwise, any thread may call these functions.
 */
#ifndef SERVER_RESP_DUMP_DUMPS_H
#define SERVER_RESP_DUMP_DUMPS_H

#include <sys/queue.h>

#include "server/core/worker.h"

#define DUMPS_DEFAULT_POINTS "3600 1 300 100 60 10000"

struct dump_record;

/* ---------------------------------------------------------------- life; the main thread */

/* Sets server->dumps and starts the thread, after all loads and while the workers run. PATH is that
 * of dump.rdb. Returns 0 or an errno. */
int dumps_start(
    struct server *server, const char *path, struct dump_record *record, bool is_called_valkey);

/* The first cancels all work, while the workers still run. The second follows their end. Both do
 * nothing without dumps_start. */
void dumps_stop(struct server *server);
void dumps_free(struct server *server);

/* NULL unless the server runs as Redis, and has loaded its data. Pairs with dumps_start. */
static inline struct dumps *
dumps_of(const struct server *server)
{
	return load_acquire(&server->dumps);
}

/* The same, but also NULL with --no-rdb-file. */
static inline struct dumps *
dumps_saving(const struct server *server)
{
	struct dumps *d = dumps_of(server);

	return d != NULL && load_relaxed(&server->dump_stats.is_on) ? d : NULL;
}

/* W was woken, and its thread calls this. */
void dumps_woken(struct worker *w);

/* ---------------------------------------------------------------- saves */

/* Redis' dir and dbfilename. */
const char *dumps_directory(const struct dumps *d);
const char *dumps_name(const struct dumps *d);

bool dumps_have_save_points(const struct dumps *d);

/* The changes since the moment of the last save. The second function counts one that no counter
 * has; its D may be NULL. */
uint64_t dumps_unsaved(const struct dumps *d);
void dumps_note_change(struct dumps *d);

enum dump_cause {
	DUMP_IN_FOREGROUND,
	DUMP_IN_BACKGROUND,
	DUMP_AFTER_FLUSH, /* cancels a save in the background, as in Redis */
};

/* Asks for a save whose moment follows this call, and returns its ticket. */
uint64_t dumps_request(struct dumps *d, enum dump_cause cause);

/* Whether a save in the background is wanted or running, and if so for how long. */
bool dumps_are_in_background(struct dumps *d);
uint64_t dumps_background_seconds(const struct dumps *d);

enum dump_progress { DUMP_WAITS, DUMP_HAS_MOMENT, DUMP_SAVED, DUMP_FAILED };

/* With DUMP_FAILED, *ERROR is one of file.h. */
enum dump_progress dumps_progress(struct dumps *d, uint64_t ticket, int *error);

/* ---------------------------------------------------------------- the stop */

struct dump_stop {
	bool save, nosave, force; /* as the options of SHUTDOWN */
	bool is_graceful;         /* for server_hooks.shutdown */
};

/* Returns the options that shutdown-on-sigint or shutdown-on-sigterm has. D may be NULL. */
struct dump_stop dumps_stop_of_signal(const struct dumps *d, bool is_sigint);

/* Returns 0 if the server may stop now. Otherwise it pauses the writes, and returns the ticket of a
 * last save, after which the thread calls server_hooks.shutdown. If that save fails, and the keys
 * would be lost or SAVE was asked for, the server goes on instead. D may be NULL. */
uint64_t dumps_delay_stop(struct dumps *d, struct dump_stop how);

/* Whether a stop is under way that has not been given up. */
bool dumps_are_stopping(struct dumps *d);

/* ---------------------------------------------------------------- transfers */

/* A dump in a file without a name. */
struct dump_transfer {
	/* The thread sets these, and then releases IS_DONE. */
	int error, fd;
	uint64_t size;
	bool is_done; /* atomic */

	/* dumps.c's own. */
	bool has_only_functions;
	bool is_cancelled;   /* atomic */
	uint32_t references; /* atomic */
	STAILQ_ENTRY(dump_transfer) entry;
};

/* NULL if memory is out. dumps_end_transfer may come at any time, and takes NULL too. */
struct dump_transfer *dumps_begin_transfer(struct dumps *d, bool has_only_functions);
void dumps_end_transfer(struct dump_transfer **transfer);

#endif
