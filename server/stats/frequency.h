/* server/stats/frequency.h: how often the busiest keys were used in the last minutes, for OBJECT FREQ.
 *
 * The hot-key samples (server/core/hotkeys.h) last two seconds, which is less than a run of
 * `redis-cli --hotkeys`. So they are added up here, in a table whose counts halve every minute.
 */
#ifndef SERVER_STATS_FREQUENCY_H
#define SERVER_STATS_FREQUENCY_H

#include <stdint.h>

struct frequencies;
struct server;

/* NULL if memory is out. */
struct frequencies *frequencies_new(void);
void frequencies_free(struct frequencies **frequencies);

/* Adds the workers' new samples. Any thread that holds no lock, at least once a second. */
void frequencies_update(struct server *server);

/* Estimates the reads and writes of the key with HASH. A rare key can have 0. Any thread. */
uint32_t frequencies_count(const struct frequencies *f, uint64_t hash);

#endif
