/* base/log_queue.h: hands finished log lines to a thread that writes them. Only log.c calls this.
 *
 * A write to stderr or syslog can block for any time: a full pipe, a stopped terminal, a slow disk.
 * O_NONBLOCK does not help with files, and would change a descriptor that other processes share. So
 * one thread does the waiting. Lines that do not fit into the queue are dropped.
 */
#ifndef BASE_LOG_QUEUE_H
#define BASE_LOG_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

/* Writes LEN bytes of whole lines. The writer thread calls it without holding a lock. */
typedef void log_queue_sink(const char *lines, size_t len);

/* Starts the writer thread. False if that fails. A child process of fork has no writer. */
bool log_queue_start(log_queue_sink *sink);

/* Whether this process has a writer thread. */
bool log_queue_runs(void);

/* Appends one line without waiting. False if the queue is full. A LAST line may use a reserve. */
bool log_queue_add(const char *line, size_t len, bool last);

/* Waits until the queue is empty, for at most MILLISECONDS. */
void log_queue_flush(unsigned milliseconds);

/* The same, but after one timeout, callers stop waiting until the writer has caught up. */
void log_queue_follow(unsigned milliseconds);

/* Flushes the queue and ends the writer thread. A thread that is still blocked is left running. */
void log_queue_stop(unsigned milliseconds);

#endif
