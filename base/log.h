/* base/log.h: writes lines of text with a level, to stderr or to syslog.
 *
 * Any thread may log at any time. One call writes one line, whatever bytes of a client are in it: control characters
 * become '?', and a line of more than LOG_LINE_MAX bytes, its newline included, is cut and ends in "...".
 */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_LINE_MAX 1000

/* A warning calls for an operator's attention. A notice records a normal event, such as a start or
 * a membership change, and is the last level that the server logs without -v. */
enum log_level {
	LOG_LEVEL_ERROR,
	LOG_LEVEL_WARN,
	LOG_LEVEL_NOTICE,
	LOG_LEVEL_INFO,
	LOG_LEVEL_DEBUG,
};

/* Sets up the log: lines above LEVEL are left out. With TO_SYSLOG the others go to syslog under the name IDENT, else to
 * stderr with IDENT in front. IDENT must live as long as the process. The caller is the only thread. */
void log_init(const char *ident, enum log_level level, bool to_syslog);

/* Has lines on stderr be JSON objects with "time" (UTC), "level" and "message" from now on. The caller is the only thread. */
void log_set_json(bool json);

/* Has lines of text on stderr begin with the time (UTC) from now on. The caller is the only thread. */
void log_show_time(void);

/* From now on a thread writes the lines, so that no caller ever waits for the log. Lines that the
 * log cannot take are dropped, and reported when it works again. Call it after log_init, and again
 * in a forked child. False if the thread cannot start. */
bool log_start(void);

/* Writes the queued lines before the process exits. Waits at most a second for a blocked log. */
void log_stop(void);

/* Returns how many lines this process and its children have dropped. Any thread. */
uint64_t log_dropped(void);

/* Writes the error with which the process aborts, even if the queue is full, and waits for at most
 * a second until it is written. Any thread. */
void log_last(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Changes and reads the level. Any thread. */
void log_set_level(enum log_level level);
enum log_level log_get_level(void);

/* Writes the text that FMT makes as one line of LEVEL. Keeps errno. Any thread. */
void log_write(enum log_level level, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#define log_error(...)  log_write(LOG_LEVEL_ERROR, __VA_ARGS__)
#define log_warn(...)   log_write(LOG_LEVEL_WARN, __VA_ARGS__)
#define log_notice(...) log_write(LOG_LEVEL_NOTICE, __VA_ARGS__)
#define log_info(...)   log_write(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_debug(...)  log_write(LOG_LEVEL_DEBUG, __VA_ARGS__)

#endif
