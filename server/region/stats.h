/* server/region/stats.h: `stats regions`. See struct region_hooks. */
#ifndef SERVER_REGION_STATS_H
#define SERVER_REGION_STATS_H

struct conn;
struct region;
struct stats_sink;

void region_stats(struct conn *c, struct stats_sink *sink);
void region_stats_reset(struct region *r);

#endif
