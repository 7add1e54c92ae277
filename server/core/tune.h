/* server/core/tune.h: the settings that clients of any protocol can change while the server runs.
 * They apply to this node until it restarts. Any thread. */
#ifndef SERVER_CORE_TUNE_H
#define SERVER_CORE_TUNE_H

#include <stdbool.h>
#include <stdint.h>

struct server;

/* False, and nothing is changed, if store_limit_set refuses BYTES. */
bool tune_memory_limit(const struct server *server, uint64_t bytes);

/* Values above the maximum mean the maximum. */
void tune_slow_threshold(const struct server *server, uint64_t microseconds);
void tune_verbosity(const struct server *server, uint64_t level);

#endif
