/* server/stats/process.h: what the system knows of this process. */
#ifndef SERVER_STATS_PROCESS_H
#define SERVER_STATS_PROCESS_H

#include <stdint.h>

struct stats_sink;

/* Tells SINK the figures of the group "process", which `stats` does not have. STARTED is when the process began, as Unix time. Any thread. */
void process_tell(struct stats_sink *sink, uint64_t started);

/* The bytes of resident memory. Any thread. */
uint64_t process_resident(void);

#endif
