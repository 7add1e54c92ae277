/* server/main/redis_data/state.h: the file that records the load of Redis' data.
 *
 * It has the line "begun" from before the journal's first byte, and "done" from before the first
 * client. So a journal beside "begun" holds no client's write, and can be deleted.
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

/* Shows that the load goes on. Call it at least once a second. */
void load_state_touch(const char *directory);

/* If the state is LOAD_BEGUN, deletes what the load has left, and then
 * the state. Returns EEXIST, and deletes nothing, if the journal is much newer than the state: a release
 * before 0.5.0 may have served clients from it. EWOULDBLOCK: a server uses DIRECTORY. */
int load_state_undo(const char *directory);

#endif
