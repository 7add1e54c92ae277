/* server/resp/admin/monitor_log.h: the latest commands of this node's clients, as lines of text.
 *
 * Monitors on all nodes read the log, each from its own position. A read keeps the log open for a
 * few seconds. A closed log has no memory, takes no lines and leaves the fast path on.
 *
 *	question   [position 8][until 8][room 8]
 *	answer     [next position 8][the node's time 8], and for each line [time 8][size 4][text]
 *
 * Position 0 asks for the end of the log. In an answer it means that lines were lost. Times are Unix
 * times in microseconds. Any worker calls these functions.
 */
#ifndef SERVER_RESP_ADMIN_MONITOR_LOG_H
#define SERVER_RESP_ADMIN_MONITOR_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"

#define MONITOR_LOG_SIZE         ((size_t)16 << 20)
#define MONITOR_LINE_HEAD        (sizeof(uint64_t) + sizeof(uint32_t))
#define MONITOR_LINE_MAX         ((size_t)256 << 10)
#define MONITOR_SIDECAR_LINE_MAX ((size_t)64 << 10)
#define MONITOR_READ_MAX         ((size_t)1 << 20) /* the largest room; one more line may follow */

struct monitor_log;
struct worker;

/* NULL if memory is out. */
struct monitor_log *monitor_log_new(void);
void monitor_log_free(struct monitor_log **log);

/* Appends the counted LINES with the present time. */
void monitor_log_append(struct worker *w, struct slice lines);

/* A line could not be made, so all present readers have lost one. */
void monitor_log_lose(struct worker *w);

/* Whether the options of W's node permit MONITOR. */
bool monitor_log_is_enabled(const struct worker *w);

#endif
