/* server/stats/pools.h: the read latency of each pool (slab/quota.h), for `stats pools`.
 *
 * Finding a key's pool costs too much for every read, so reads are sampled, and each sample counts
 * for the reads that it stands for. Only the client's node measures a read. */
#ifndef SERVER_STATS_POOLS_H
#define SERVER_STATS_POOLS_H

#include "server/core/worker.h"

/* C has read N KEYS in this turn, and hotkeys_is_due has returned true. Takes the samples for both
 * hot keys and pools. MISSED is as for hotkeys_count. */
void pools_sample_reads(struct conn *c, const struct store_key *keys, unsigned n, uint64_t missed);

/* Another node has answered READS reads like that of KEY, which arrived at tick BEGUN. */
void pools_sample_forwarded(struct worker *w, struct slice key, uint64_t begun, uint32_t reads);

/* Drops the latency of removed pools. The maintenance thread calls it before latency_second. */
void pools_second(struct server *server);

#endif
