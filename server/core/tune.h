/* server/core/tune.h: the settings that clients of any protocol can change while the server runs.
 * They apply to this node until it restarts. Any thread. */
#ifndef SERVER_CORE_TUNE_H
#define SERVER_CORE_TUNE_H

#include <stdbool.h>
#include <stdint.h>

struct server;

#define TUNE_REFUSAL_MAX 160u

/* Returns why a memory limit of BYTES was refused. Above store_limit_max, that is a text in WHY
 * with the highest limit and the remedy. */
const char *tune_memory_refusal(
    const struct server *server, uint64_t bytes, char why[TUNE_REFUSAL_MAX]);

/* False, and nothing is changed, if container_configure refuses BYTES. */
bool tune_memory_limit(const struct server *server, uint64_t bytes);

/* Values above the maximum mean the maximum. */
void tune_slow_threshold(const struct server *server, uint64_t microseconds);
void tune_verbosity(const struct server *server, uint64_t level);

/* The settings that CONFIG SET can change on all nodes. Peers exchange them in this order. */
enum tunable {
	TUNE_MEMORY, /* bytes; with --profile=redis, 0 is all that fits the machine */
	TUNE_CLIENTS,
	TUNE_EVICTION, /* enum store_eviction; s3fifo means lfu unless the node started with it */
	TUNE_IDLE_TIMEOUT,   /* seconds */
	TUNE_SLOW_THRESHOLD, /* Redis' microseconds plus 1, so 0 logs nothing and 1 logs all */
	TUNE_SLOW_LENGTH,
	TUNABLES
};

/* Its name in Redis. */
const char *tune_name(enum tunable what);

/* False, and nothing is changed, if this node cannot have VALUE. */
bool tune(const struct server *server, enum tunable what, uint64_t value);

/* How many of the WANTED clients the limit on open files allows, once it has been raised. */
uint32_t tune_possible_clients(const struct server *server, uint32_t wanted);

#endif
