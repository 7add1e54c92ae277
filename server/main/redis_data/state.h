/* server/main/redis_data/state.h: the file that records the load of Redis' data.
 *
 * From before the journal's first byte until the end of the load, a *fence* lies in the directory:
 * a segment in a format that every release refuses. So a journal beside the fence holds no client's
 * write, and can be deleted. The file has the line "done" from before the fence is removed.
 * A server without persistence writes "unsaved" in place of "done".
 * Functions that return an int return 0 or an errno.
 */
#ifndef SERVER_MAIN_REDIS_DATA_STATE_H
#define SERVER_MAIN_REDIS_DATA_STATE_H

#define LOAD_STATE_NAME "redis-load"

enum load_state { LOAD_NEVER, LOAD_BEGUN, LOAD_UNSAVED, LOAD_DONE };

/* A file that is damaged or unreadable counts as LOAD_DONE, which neither loads nor deletes. */
enum load_state load_state_read(const char *directory);

/* Creates DIRECTORY if it is missing. */
int load_state_write(const char *directory, enum load_state state);

/* If the state is LOAD_BEGUN, deletes what the load has left, and then the fence.
 * EWOULDBLOCK: a server uses DIRECTORY. */
int load_state_undo(const char *directory);

#endif
