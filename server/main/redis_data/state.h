/* server/main/redis_data/state.h: the file that records the load of Redis' data.
 *
 * From before the journal's first byte until the end of the load, a *fence* lies in the directory:
 * a segment in a format that every release refuses. So a journal beside the fence holds no client's
 * write, and can be deleted. The file has the line "done" from before the fence is removed.
 * A server without persistence writes "unsaved" in place of "done".
 *
 * A file that replaces a journal has two other fences, which name the subdirectory with that journal:
 *
 *	no fence --> LOAD_MOVING <--> LOAD_REPLACING --> no fence
 *	         <--
 *
 * The journal's files move in either direction only under the first, and the load writes only under
 * the second. Release 0.5.0 knows neither, so it refuses the directory and deletes nothing.
 * Functions that return an int return 0 or an errno.
 */
#ifndef SERVER_MAIN_REDIS_DATA_STATE_H
#define SERVER_MAIN_REDIS_DATA_STATE_H

#include <stdbool.h>

#include "server/journal/aside.h"

#define LOAD_STATE_NAME "redis-load"

enum load_state {
	LOAD_NEVER,
	LOAD_UNSAVED,
	LOAD_DONE,
	LOAD_BEGUN, /* from here on, there is a fence */
	LOAD_MOVING,
	LOAD_REPLACING,
	LOAD_UNKNOWN, /* the fence is damaged, or from a later release */
};

/* A file that is damaged or unreadable counts as LOAD_DONE, which neither loads nor deletes. */
enum load_state load_state_read(const char *directory);

/* STATE is LOAD_BEGUN, LOAD_UNSAVED or LOAD_DONE. Creates DIRECTORY if it is missing. */
int load_state_write(const char *directory, enum load_state state);

/* The next two take the journal's lock for a moment. EWOULDBLOCK: a server uses DIRECTORY. */

/* Moves the journal to a new subdirectory NAME, and reaches LOAD_REPLACING. After an error, call
 * load_state_undo. */
int load_state_replace(const char *directory, char name[JOURNAL_RESTORE_SIZE]);

/* Deletes what an unfinished load has left, puts back the journal that it was to replace, and removes
 * the fence. EPROTO: the state is LOAD_UNKNOWN. EEXIST: an operator has put back a journal. */
int load_state_undo(const char *directory);

/* Whether the state is still the one that load_state_replace has reached with NAME. */
bool load_state_replaces(const char *directory, const char *name);

#endif
